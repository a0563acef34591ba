#include "client/ctl/mosquitto_listeners.h"

#include <fnmatch.h>
#include <glob.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#define LOOPBACK "*%lo" /* see daemon/gateway/gateway_ports.h for such patterns */

enum { CHAIN_MAX = 3 }; /* a cafile with more certificates is a trust store, not a chain */

struct listener {
    struct source_line line;
    const char *host;
    long port;
    const struct directive *certfile, *keyfile;
    unsigned number;
    bool is_tls, is_websocket, requires_certificate;
    struct mosquitto_policy policy;
    const char *why_omitted; /* NULL: it can be translated */
};

/* ---- reading ---- */

static bool is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, LOOPBACK) == 0 || strcmp(host, "::1") == 0;
}

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[strspn(text, characters)] == '\0';
}

/* Returns whether a name is that of an interface. The result may be meant for another machine, so
 * the usual names count even if this one lacks them. */
static bool is_interface(const char *name)
{
    return matches(name, "@(lo|@(eth|en[ops]|wlan|wl[ops]|br|bond|docker|tun|tap|wg)[0-9]*([a-z0-9]"
                         ")?(.+([0-9])))") ||
           if_nametoindex(name) != 0;
}

/* Sets the host that has the same addresses. Unlike weft's ::, mosquitto's excludes IPv4. */
static void translate_host(struct mosquitto_conf *conf, struct listener *listener, const char *host)
{
    const char *domain = mosquitto_conf_word(conf, listener->number, "socket_domain", "");
    const char *interface = mosquitto_conf_word(conf, listener->number, "bind_interface", NULL);
    /* libwebsockets takes an interface in place of the address, and binds its IPv4 address. */
    if (listener->is_websocket && is_interface(host)) {
        interface = host;
        host = "";
        domain = *domain == '\0' ? "ipv4" : domain;
    }
    bool is_any = host[0] == '#' || consists_of(host, "0.:*");
    bool is_v6 = host[0] != '#' && strchr(host, ':') != NULL;
    bool is_v4 = host[0] != '\0' && consists_of(host, "0123456789.");
    bool is_local = interface != NULL ? matches(interface, "lo") : matches(host, "localhost");
    bool is_name = !is_v4 && !is_v6 && !is_any && !is_local && interface == NULL;
    const char *family = is_v6 || matches(domain, "ipv6") ? "6"
                         : is_v4 || *domain != '\0'       ? "4"
                                                          : "";
    if (!matches(domain, "?(ipv[46])") || matches(host, "[!#]*%*") ||
        (is_name && *domain != '\0') ||
        (interface != NULL && matches(interface, "?(*[![:alnum:]_.-]*)")))
        listener->why_omitted = "its address, socket_domain or bind_interface cannot be translated";
    else if (is_name)
        conversion_report(conf->conversion, &listener->line, FINDING_NOTE,
                          listener->is_websocket
                              ? "weft listens only on the first address of a name; if this is an "
                                "interface, write *4%NAME"
                              : "weft listens only on the first address of a name");
    if (is_local)
        listener->host = *family == '4' ? "127.0.0.1" : *family == '6' ? "::1" : LOOPBACK;
    else if (interface != NULL)
        listener->host = conversion_format(conf->conversion, "*%s%%%s", family, interface);
    else
        listener->host = !is_any ? host : *family == '4' ? "0.0.0.0" : *family == '6' ? "*6" : "*";
}

static void read_address(struct mosquitto_conf *conf, struct listener *listener)
{
    unsigned number = listener->number;
    const struct directive *port = number == 0 ? mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "port")
                                               : mosquitto_conf_find(conf, number, "listener");
    const struct directive *host =
        number == 0 ? mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "bind_address") : NULL;
    char *end, *rest = conversion_format(conf->conversion, "%s", port ? port->value : "1883");
    const char *digits = conversion_next_word(&rest);
    if (port != NULL)
        listener->line = port->line;
    listener->port = strtol(digits, &end, 10);
    if (end == digits || *end != '\0' || listener->port < 0 || listener->port > 65535)
        conversion_fail(conf->conversion, &listener->line, "expected a port from 0 to 65535");
    if (host != NULL)
        rest = conversion_format(conf->conversion, "%s", host->value);
    listener->host = LOOPBACK;
    if (port != NULL || host != NULL)
        translate_host(conf, listener, conversion_next_word(&rest));
}

static bool is_same_file(const struct directive *a, const struct directive *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a->value, b->value) == 0;
}

/* Returns whether the directive loads mosquitto's own plugin of that name. */
static bool is_plugin(struct mosquitto_conf *conf, const struct directive *load, const char *name)
{
    return matches(load->value,
                   conversion_format(conf->conversion, "?(*[/\\\\ ])mosquitto_%s.@(so|dll)", name));
}

/* Sets *file if the plugin has that name, and only the option of the same name. Of two files for
 * the same purpose, mosquitto reads one, which depends on how they were loaded. */
static bool read_plugin_file(struct mosquitto_conf *conf, const struct directive *load,
                             const char *name, const struct directive **file)
{
    struct directive *option = NULL;
    if (!is_plugin(conf, load, name))
        return false;
    for (struct directive *at = load->next; at != NULL; at = at->next) {
        if (at->plugin == load && strcmp(strstr(at->key, "_opt_") + strlen("_opt_"), name) != 0)
            return false;
        option = at->plugin == load ? at : option;
    }
    if (option == NULL || (*file != NULL && !is_same_file(*file, option)))
        return false;
    option->is_translated = true;
    *file = option;
    return true;
}

/* Adds a plugin to the policy of a listener that uses it. Returns false if it is not understood. */
static bool read_plugin(struct mosquitto_conf *conf, struct directive *use,
                        struct mosquitto_policy *policy)
{
    struct directive *load = mosquitto_conf_is(use, "plugin_use") ? NULL : use;
    size_t bytes = strlen(use->value);
    for (struct directive *at = conf->first; at != use && load == NULL; at = at->next) {
        if (strcmp(at->key, "plugin_load") == 0 && strncmp(at->value, use->value, bytes) == 0 &&
            at->value[bytes] == ' ')
            load = at;
    }
    if (load == NULL)
        return false;
    use->is_translated = load->is_translated = true;
    if (is_plugin(conf, load, "persist_sqlite"))
        conf->persistence = load;
    return conf->persistence == load ||
           read_plugin_file(conf, load, "password_file", &policy->password_file) ||
           read_plugin_file(conf, load, "acl_file", &policy->acl_file);
}

static struct mosquitto_policy read_policy(struct mosquitto_conf *conf, unsigned number,
                                           bool is_local_only)
{
    bool is_separate = mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, "per_listener_settings", false);
    unsigned scope = is_separate ? number : MOSQUITTO_GLOBAL;
    struct mosquitto_policy policy = {
        .password_file = mosquitto_conf_find(conf, scope, "password_file"),
        .acl_file = mosquitto_conf_find(conf, scope, "acl_file"),
        .uses_name_as_id = mosquitto_conf_is_on(conf, number, "use_username_as_clientid", false),
    };
    for (struct directive *at = conf->first; at != NULL; at = at->next) {
        bool applies =
            mosquitto_conf_is(at, "?(auth_)plugin")
                ? !is_separate || at->listener == number
                : mosquitto_conf_is(at, at->listener == number ? "@(global_plugin|plugin_use)"
                                                               : "global_plugin");
        if (applies && !read_plugin(conf, at, &policy))
            policy.has_obstacle = at->is_obstacle = true;
    }
    bool is_open = mosquitto_conf_is_on(conf, scope, "allow_anonymous",
                                        is_local_only && policy.password_file == NULL);
    policy.allows_anonymous = mosquitto_conf_is_on(
        conf, number, is_separate ? "?(listener_)allow_anonymous" : "listener_allow_anonymous",
        is_open);
    return policy;
}

static const char *find_unsupported(struct mosquitto_conf *conf, const struct listener *listener)
{
    static const char *const keys[] = {"mount_point", "psk_hint", "tls_engine", "websockets_origin",
                                       "enable_proxy_protocol"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (mosquitto_conf_find(conf, listener->number, keys[i]) != NULL)
            return conversion_format(conf->conversion, "its %s cannot be translated", keys[i]);
    }
    if (!matches(mosquitto_conf_word(conf, listener->number, "protocol", "mqtt"),
                 "@(mqtt|websockets)"))
        return "its protocol is neither mqtt nor websockets";
    if (!matches(mosquitto_conf_word(conf, listener->number, "tls_version", ""),
                 "?(tlsv1?(.[1-3]))"))
        return "its tls_version cannot be translated";
    if (listener->port == 0)
        return "weft does not listen on Unix sockets";
    if (mosquitto_conf_is_on(conf, listener->number, "use_subject_as_username", false) &&
        !listener->policy.uses_identity)
        return "weft takes the user name from a certificate's common name, not its whole subject";
    if ((listener->certfile == NULL) != (listener->keyfile == NULL))
        return "it needs both certfile and keyfile";
    if (listener->requires_certificate && listener->is_websocket)
        return "weft verifies client certificates only for MQTT over TLS, without WebSocket";
    return listener->why_omitted;
}

static struct listener read_listener(struct mosquitto_conf *conf, unsigned number,
                                     bool is_local_only)
{
    struct listener listener = {
        .number = number,
        .line = {.file = conf->conversion->path, .text = "default listener"},
        .certfile = mosquitto_conf_find(conf, number, "certfile"),
        .keyfile = mosquitto_conf_find(conf, number, "keyfile"),
        .is_websocket = matches(mosquitto_conf_word(conf, number, "protocol", ""), "websockets"),
        .policy = read_policy(conf, number, is_local_only),
    };
    listener.is_tls = listener.certfile != NULL;
    listener.requires_certificate =
        listener.is_tls && mosquitto_conf_is_on(conf, number, "require_certificate", false);
    /* mosquitto then refuses every client without a certificate. */
    if (listener.is_tls && mosquitto_conf_is_on(conf, number, "use_identity_as_username", false))
        listener.requires_certificate = listener.policy.uses_identity = true;
    read_address(conf, &listener);
    listener.why_omitted = find_unsupported(conf, &listener);
    return listener;
}

/* ---- one policy for all ---- */

static bool admits_anyone(const struct mosquitto_policy *policy)
{
    return policy->allows_anonymous && policy->password_file == NULL;
}

/* Orders listeners by which should be kept: usable, reachable, protected. */
static unsigned rank_listener(const struct listener *listener)
{
    const struct mosquitto_policy *policy = &listener->policy;
    const bool merits[] = {listener->why_omitted == NULL,
                           !policy->has_obstacle,
                           policy->password_file != NULL || policy->allows_anonymous ||
                               policy->uses_identity,
                           !is_loopback(listener->host),
                           policy->acl_file != NULL,
                           policy->password_file != NULL,
                           !policy->allows_anonymous};
    unsigned rank = 0;
    for (size_t i = 0; i < sizeof merits / sizeof merits[0]; i++)
        rank = 2 * rank + merits[i];
    return rank;
}

static int compare_listeners(const void *one, const void *other)
{
    const struct listener *a = one, *b = other;
    int order = (int)rank_listener(b) - (int)rank_listener(a);
    return order != 0 ? order : (int)a->number - (int)b->number;
}

/* Returns whether the chosen policy permits nothing that a listener's own does not. */
static bool is_within(const struct mosquitto_policy *chosen, const struct mosquitto_policy *own)
{
    if (chosen->has_obstacle || own->has_obstacle)
        return chosen->has_obstacle; /* it admits nobody */
    if ((own->acl_file != NULL && !is_same_file(own->acl_file, chosen->acl_file)) ||
        own->uses_name_as_id != chosen->uses_name_as_id)
        return false;
    return own->uses_identity || admits_anyone(own) ||
           (is_same_file(own->password_file, chosen->password_file) &&
            (own->allows_anonymous || !chosen->allows_anonymous));
}

static bool is_same_policy(const struct mosquitto_policy *chosen,
                           const struct mosquitto_policy *own)
{
    return is_same_file(own->acl_file, chosen->acl_file) &&
           (own->uses_identity || (is_same_file(own->password_file, chosen->password_file) &&
                                   own->allows_anonymous == chosen->allows_anonymous));
}

/* Gives a listener both address families, if it differs from its twin only in the family. */
static bool merge_twin(struct mosquitto_conf *conf, struct listener *listener,
                       const struct listener *twin)
{
    static const char *const keys[] = {
        "certfile",
        "keyfile",
        "cafile",
        "capath",
        "crlfile",
        "require_certificate",
        "use_identity_as_username",
    };
    const char *hosts = conversion_format(conf->conversion, "%s %s", listener->host, twin->host);
    bool is_twin = listener->port == twin->port &&
                   matches(hosts, "@(0.0.0.0 [*]6|[*]6 0.0.0.0|127.0.0.1 ::1|::1 127.0.0.1)");
    for (size_t i = 0; i < sizeof keys / sizeof keys[0] && is_twin && listener->is_tls; i++)
        is_twin = is_same_file(mosquitto_conf_find(conf, listener->number, keys[i]),
                               mosquitto_conf_find(conf, twin->number, keys[i]));
    if (is_twin)
        listener->host = is_loopback(twin->host) ? LOOPBACK : "*";
    return is_twin;
}

/* ---- writing ---- */

static unsigned count_certificates(const char *pem)
{
    unsigned count = 0;
    for (const char *at = pem; (at = strstr(at, "-BEGIN CERTIFICATE-")) != NULL; at++)
        count++;
    return count;
}

static void add_pem(struct conversion *conversion, const char *key, const char *name,
                    const char *pem)
{
    conversion_set_file(conversion, name, pem);
    conversion_set_text(conversion, key, name);
}

static void add_client_ca(struct mosquitto_conf *conf, const struct listener *listener,
                          const char *pem)
{
    struct conversion *conversion = conf->conversion;
    const struct directive *capath = mosquitto_conf_find(conf, listener->number, "capath");
    const struct directive *crlfile = mosquitto_conf_find(conf, listener->number, "crlfile");
    glob_t found = {0};
    if (capath != NULL) { /* OpenSSL trusts only the files that `openssl rehash` has linked */
        const char *folder = conversion_locate(conversion, &capath->line, capath->value);
        (void)glob(conversion_format(conversion, "%s/????????.[0-9]", folder), 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
            pem = conversion_format(conversion, "%s\n%s", pem,
                                    conversion_load(conversion, &capath->line, found.gl_pathv[i]));
        globfree(&found);
    }
    if (count_certificates(pem) == 0)
        conversion_fail(conversion, &listener->line,
                        "it requires certificates, but cafile and capath contain no authority");
    if (crlfile != NULL) {
        pem = conversion_format(conversion, "%s\n%s", pem, mosquitto_conf_load(conf, crlfile));
        conversion_report(conversion, &crlfile->line, FINDING_NOTE,
                          "copied into client-ca.crt; renew it there before it expires");
    }
    add_pem(conversion, "mqtt.client_ca", "client-ca.crt", pem);
    conversion_set(conversion, "mqtt.require_certificate", cJSON_CreateTrue());
    if (listener->policy.uses_identity)
        conversion_set(conversion, "mqtt.use_identity_as_username", cJSON_CreateTrue());
}

/* Without a list, mosquitto has OpenSSL's default. weft has one list for both TLS listeners. */
static void add_ciphers(struct mosquitto_conf *conf, const struct listener *listener)
{
    struct conversion *conversion = conf->conversion;
    const struct directive *list = mosquitto_conf_find(conf, listener->number, "ciphers");
    const char *version = mosquitto_conf_word(conf, listener->number, "tls_version", "tlsv1.2");
    const char *own = matches(version, "tlsv1.3") ? "none" : list != NULL ? list->value : "DEFAULT";
    const char *other =
        cJSON_GetStringValue(cJSON_GetObjectItem(conversion->settings, "mqtt.ciphers"));
    if (other != NULL && strcmp(other, own) != 0)
        conversion_report(conversion, &listener->line, FINDING_NARROWED,
                          "its ciphers or tls_version differ from another listener's, and "
                          "mqtt.ciphers applies to both");
    else if (matches(version, "tlsv1?(.1)"))
        conversion_report(conversion, &listener->line, FINDING_NARROWED, "weft requires TLS 1.2");
    else if (matches(own, "DEFAULT"))
        conversion_report(conversion, &listener->line, FINDING_NOTE,
                          "mqtt.ciphers keeps mosquitto's older cipher suites; remove it if all "
                          "devices have ECDHE with AES-GCM or ChaCha20");
    if (other == NULL || matches(other, "DEFAULT") || matches(own, "none"))
        conversion_set_text(conversion, "mqtt.ciphers", own);
}

/* Without require_certificate, cafile only completes the chain that the server presents. */
static void add_certificates(struct mosquitto_conf *conf, const struct listener *listener)
{
    struct conversion *conversion = conf->conversion;
    const struct directive *cafile = mosquitto_conf_find(conf, listener->number, "cafile");
    const char *authorities = cafile == NULL ? "" : mosquitto_conf_load(conf, cafile);
    const char *chain = mosquitto_conf_load(conf, listener->certfile);
    const char *key = mosquitto_conf_load(conf, listener->keyfile);
    bool is_web = listener->is_websocket;
    if (count_certificates(chain) == 1 && count_certificates(authorities) <= CHAIN_MAX &&
        strcmp(chain, authorities) != 0)
        chain = conversion_format(conversion, "%s\n%s", chain, authorities);
    add_pem(conversion, is_web ? "web.certificate" : "mqtt.certificate",
            is_web ? "web.crt" : "mqtt.crt", chain);
    add_pem(conversion, is_web ? "web.certificate_key" : "mqtt.certificate_key",
            is_web ? "web.key" : "mqtt.key", key);
    conversion_report(conversion, &listener->certfile->line, FINDING_NOTE,
                      is_web ? "copied to web.crt, which the web port also uses; renew it there"
                             : "copied to mqtt.crt; renew it there");
    if (listener->requires_certificate)
        add_client_ca(conf, listener, authorities);
}

static void add_listener(struct mosquitto_conf *conf, const struct listener *listener)
{
    struct conversion *conversion = conf->conversion;
    const char *host = listener->host;
    bool is_tls = listener->is_tls;
    if (listener->is_websocket) {
        conversion_set_text(conversion, is_tls ? "mqtt.wss_address" : "mqtt.ws_address",
                            conversion_format(conversion, strchr(host, ':') ? "[%s]:%ld" : "%s:%ld",
                                              host, listener->port));
    } else {
        conversion_set_text(conversion, is_tls ? "mqtt.host" : "mqtt.plain_host", host);
        conversion_set(conversion, is_tls ? "mqtt.tls_port" : "mqtt.port",
                       cJSON_CreateNumber((double)listener->port));
    }
    if (is_tls) {
        add_certificates(conf, listener);
        add_ciphers(conf, listener);
    } else if (!is_loopback(host)) {
        conversion_set(conversion, "insecure", cJSON_CreateTrue());
        conversion_report(conversion, &listener->line, FINDING_NOTE,
                          "not encrypted, so insecure is set");
    }
}

static size_t read_listeners(struct mosquitto_conf *conf,
                             struct listener listeners[MOSQUITTO_LISTENERS_MAX])
{
    bool has_default = mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "port") != NULL ||
                       mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "bind_address") != NULL;
    bool is_local_only = !has_default && conf->listeners == 0;
    size_t count = 0;
    for (unsigned i = has_default || is_local_only ? 0 : 1; i <= conf->listeners; i++)
        listeners[count++] = read_listener(conf, i, is_local_only);
    if (is_local_only)
        conversion_report(conf->conversion, &listeners[0].line, FINDING_NOTE,
                          "only on loopback, as in mosquitto 2 without a listener");
    qsort(listeners, count, sizeof listeners[0], compare_listeners);
    return count;
}

struct mosquitto_policy mosquitto_listeners_translate(struct mosquitto_conf *conf)
{
    struct conversion *conversion = conf->conversion;
    struct listener listeners[MOSQUITTO_LISTENERS_MAX] = {{.number = 0}};
    bool has_obstacle = mosquitto_conf_mark_obstacles(conf);
    size_t count = read_listeners(conf, listeners);
    struct mosquitto_policy chosen = listeners[0].policy;
    const struct listener *taken[2][2] = {{NULL}};
    bool has_logins = false;
    chosen.has_obstacle |= has_obstacle;
    chosen.uses_identity = chosen.allows_anonymous = false;
    chosen.password_file = NULL;
    conversion_set_text(conversion, "mqtt.plain_host", "none");
    conversion_set(conversion, "mqtt.websocket", cJSON_CreateFalse());
    for (struct listener *at = listeners; at < listeners + count; at++) {
        struct mosquitto_policy next = chosen;
        next.uses_identity |= at->policy.uses_identity;
        if (!has_logins && !at->policy.uses_identity) { /* the first to use them decides these */
            next.password_file = at->policy.password_file;
            next.allows_anonymous = at->policy.allows_anonymous;
        }
        const struct listener *rival = taken[at->is_tls][at->is_websocket];
        if (at->why_omitted == NULL && rival != NULL && !merge_twin(conf, at, rival))
            at->why_omitted =
                "weft has one listener each for TCP, TLS, WebSocket and secure WebSocket";
        if (at->why_omitted == NULL && !is_within(&next, &at->policy))
            at->why_omitted = "its access settings conflict with another listener's, and weft has "
                              "the same for all";
        if (at->why_omitted != NULL) {
            conversion_report(conversion, &at->line, FINDING_OMITTED, at->why_omitted);
            continue;
        }
        if (!is_same_policy(&next, &at->policy))
            conversion_report(conversion, &at->line, FINDING_NARROWED,
                              "it gets the stricter passwords and access list of another listener");
        chosen = next;
        chosen.has_listener = true;
        has_logins = has_logins || !at->policy.uses_identity;
        taken[at->is_tls][at->is_websocket] = at;
        add_listener(conf, at);
    }
    return chosen;
}
