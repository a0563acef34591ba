#include "client/ctl/mosquitto_listeners.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

#define LOOPBACK "127.0.0.1"

enum { CHAIN_MAX = 3 }; /* a cafile with more certificates is a trust store, not a chain */

struct listener {
    unsigned number;
    struct source_line line;
    const char *host;
    long port;
    const struct directive *certfile, *keyfile;
    bool is_tls, is_websocket, requires_certificate;
    struct mosquitto_policy policy;
    const char *why_omitted; /* NULL: it can be translated */
};

/* ---- reading ---- */

static bool is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "localhost") == 0 ||
           strcmp(host, "::1") == 0;
}

static void read_address(struct mosquitto_conf *conf, struct listener *listener)
{
    unsigned number = listener->number;
    const struct directive *port = number == 0 ? mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "port")
                                               : mosquitto_conf_find(conf, number, "listener");
    const struct directive *host =
        number == 0 ? mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "bind_address") : NULL;
    const struct directive *interface = mosquitto_conf_find(conf, number, "bind_interface");
    const struct directive *domain = mosquitto_conf_find(conf, number, "socket_domain");
    char *end, *rest = conversion_format(conf->conversion, "%s", port ? port->value : "1883");
    const char *digits = conversion_next_word(&rest);
    if (port != NULL)
        listener->line = port->line;
    listener->port = strtol(digits, &end, 10);
    if (end == digits || *end != '\0' || listener->port < 0 || listener->port > 65535)
        conversion_fail(conf->conversion, &listener->line, "expected a port from 0 to 65535");
    if (host != NULL)
        rest = conversion_format(conf->conversion, "%s", host->value);
    listener->host = port == NULL && host == NULL ? LOOPBACK : conversion_next_word(&rest);
    if (listener->host[0] == '\0' || listener->host[0] == '#')
        listener->host =
            domain != NULL && strncmp(domain->value, "ipv6", 4) == 0 ? "::" : "0.0.0.0";
    if (interface != NULL) {
        listener->host = LOOPBACK;
        conversion_report(conf->conversion, &interface->line, FINDING_NARROWED,
                          "bound to loopback; give the listener this interface's address instead");
    }
}

static struct mosquitto_policy read_policy(struct mosquitto_conf *conf, unsigned number,
                                           bool is_local_only)
{
    unsigned scope = mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, "per_listener_settings", false)
                         ? number
                         : MOSQUITTO_GLOBAL;
    const struct directive *obstacles[] = {
        mosquitto_conf_find(conf, scope, "plugin"), mosquitto_conf_find(conf, scope, "auth_plugin"),
        mosquitto_conf_find(conf, number, "plugin_use"),
        mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "global_plugin"),
        mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "clientid_prefixes")};
    struct mosquitto_policy policy = {
        .password_file = mosquitto_conf_find(conf, scope, "password_file"),
        .acl_file = mosquitto_conf_find(conf, scope, "acl_file"),
        .uses_name_as_id = mosquitto_conf_is_on(conf, number, "use_username_as_clientid", false),
    };
    bool is_open = mosquitto_conf_is_on(conf, scope, "allow_anonymous",
                                        is_local_only && policy.password_file == NULL);
    policy.allows_anonymous =
        mosquitto_conf_is_on(conf, number, "listener_allow_anonymous", is_open);
    for (size_t i = 0; i < sizeof obstacles / sizeof obstacles[0] && policy.obstacle == NULL; i++)
        policy.obstacle = obstacles[i];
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
    if (listener->port == 0)
        return "weft does not listen on Unix sockets";
    if (mosquitto_conf_is_on(conf, listener->number, "use_subject_as_username", false) &&
        !listener->policy.uses_identity)
        return "weft takes the user name from a certificate's common name, not its whole subject";
    if ((listener->certfile == NULL) != (listener->keyfile == NULL))
        return "it needs both certfile and keyfile";
    if (listener->requires_certificate && listener->is_websocket)
        return "weft verifies client certificates only for MQTT over TLS, without WebSocket";
    return NULL;
}

static struct listener read_listener(struct mosquitto_conf *conf, unsigned number,
                                     bool is_local_only)
{
    const struct directive *protocol = mosquitto_conf_find(conf, number, "protocol");
    struct listener listener = {
        .number = number,
        .line = {.file = conf->conversion->path, .text = "default listener"},
        .certfile = mosquitto_conf_find(conf, number, "certfile"),
        .keyfile = mosquitto_conf_find(conf, number, "keyfile"),
        .is_websocket = protocol != NULL && strncmp(protocol->value, "websockets", 10) == 0,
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

static bool is_same_file(const struct directive *a, const struct directive *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a->value, b->value) == 0;
}

static bool admits_anyone(const struct mosquitto_policy *policy)
{
    return policy->allows_anonymous && policy->password_file == NULL;
}

/* Orders listeners by which should be kept: usable, reachable, protected. */
static unsigned rank_listener(const struct listener *listener)
{
    const struct mosquitto_policy *policy = &listener->policy;
    const bool merits[] = {listener->why_omitted == NULL,
                           policy->obstacle == NULL,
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
    if (chosen->obstacle != NULL || own->obstacle != NULL)
        return chosen->obstacle != NULL; /* it admits nobody */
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
                          "only on loopback, as in mosquitto 2; otherwise add `listener 1883`");
    qsort(listeners, count, sizeof listeners[0], compare_listeners);
    return count;
}

struct mosquitto_policy mosquitto_listeners_translate(struct mosquitto_conf *conf)
{
    struct conversion *conversion = conf->conversion;
    struct listener listeners[MOSQUITTO_LISTENERS_MAX] = {{0}};
    size_t count = read_listeners(conf, listeners);
    struct mosquitto_policy chosen = listeners[0].policy;
    bool is_taken[2][2] = {{false}}, has_logins = false;
    chosen.uses_identity = chosen.allows_anonymous = false;
    chosen.password_file = NULL;
    conversion_set_text(conversion, "mqtt.plain_host", "none");
    conversion_set(conversion, "mqtt.websocket", cJSON_CreateFalse());
    conversion_set(conversion, "mqtt.silent_close", cJSON_CreateTrue()); /* as mosquitto does */
    for (struct listener *at = listeners; at < listeners + count; at++) {
        struct mosquitto_policy next = chosen;
        next.uses_identity |= at->policy.uses_identity;
        if (!has_logins && !at->policy.uses_identity) { /* the first to use them decides these */
            next.password_file = at->policy.password_file;
            next.allows_anonymous = at->policy.allows_anonymous;
        }
        if (at->why_omitted == NULL && is_taken[at->is_tls][at->is_websocket])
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
        is_taken[at->is_tls][at->is_websocket] = true;
        add_listener(conf, at);
    }
    return chosen;
}
