#include "daemon/config/config_check.h"

#include <stdio.h>
#include <sys/stat.h>

#include "common/permission_hint.h"
#include "daemon/config/config_gossip.h"
#include "daemon/config/state_folder.h"
#include "proto/envelope.h"

enum { SESSION_HOLDERS_MAX = 4 }; /* a session has a host and at most three replicas */

static bool check_names(const struct config *config, struct config_error *error)
{
    const char *names[] = {config->name, config->cluster, config->zone};
    static const enum config_key keys[] = {CONFIG_NAME, CONFIG_CLUSTER, CONFIG_ZONE};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (!envelope_mesh_name_is_valid(span_text(names[i])))
            return config_fail_key(config, keys[i], error,
                                   "%s is '%.130s'; it must not contain spaces, quotes or commas",
                                   config_key_name(keys[i]), names[i]);
    }
    return true;
}

/* Removes tcp:// from the settings that take one HOST:PORT, so that no reader has to expect it. */
static void remove_schemes(struct config *config)
{
    char *const texts[] = {config->host, config->advertise, config->mqtt_ws_address,
                           config->mqtt_wss_address};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const char *rest = address_skip_scheme(texts[i]);
        memmove(texts[i], rest, strlen(rest) + 1);
    }
}

/* Parses `host` with address_parse. A port in it counts as if `port` had the same origin. */
static bool parse_host(struct config *config, struct config_error *error)
{
    struct address address;
    enum config_origin host = config->origins[CONFIG_HOST], port = config->origins[CONFIG_PORT];
    if (!address_parse(config->host, 0, &address))
        return config_fail_key(config, CONFIG_HOST, error,
                               "host is '%.100s'; it must be a name or an address to listen on, as "
                               "in 10.0.0.11 or ::1",
                               config->host);
    memcpy(config->host, address.host, sizeof(address.host));
    if (address.port == 0 || address.port == config->port || port > host)
        return true;
    if (port == host)
        return config_fail_key(config, CONFIG_HOST, error,
                               "host has the port %u, and port is %u; specify it only once",
                               address.port, config->port);
    if (address.port > CONFIG_PORT_MAX)
        return config_fail_key(config, CONFIG_HOST, error,
                               "host has the port %u; %u is the maximum", address.port,
                               CONFIG_PORT_MAX);
    config->port = address.port;
    config->origins[CONFIG_PORT] = host;
    return true;
}

#define CONFIG_LINE_KEYS                                                                           \
    "\n  \"curve\": {\"key_file\": \"NAME.key_secret\", \"peers\": \"peers\", \"clients\": "       \
    "\"clients\"}"
#define CONFIG_LINE_CURVE                                                                          \
    CONFIG_LINE_KEYS                                                                               \
    "   (keys, see weftctl key new --help; or, on a private network, \"insecure\": "               \
    "true or --insecure: then nothing is encrypted)"
#define CONFIG_LINE_AUTH                                                                           \
    "\n  \"auth\": {\"anonymous_roles\": [\"guest\"]}   (who may connect: here everyone; for "     \
    "logins, set auth.users_file or jwt.keys instead)"
#define CONFIG_LINE_PERMISSIONS                                                                    \
    "\n  \"permissions\": {\"guest\": [\"send_to_handler\"]}   (what they may do)"

/* Beyond loopback a node needs keys, or `insecure` for a private network; and it needs auth and
 * permissions. */
static bool check_host(const struct config *config, struct config_error *error)
{
    bool has_auth = !config->mesh.lacks_auth, has_permissions = config_has_permissions(config);
    bool is_guarded = config->insecure || config_has_curve(config);
    if (address_is_loopback(config->host) || (is_guarded && has_auth && has_permissions))
        return true;
    return config_fail_key(config, CONFIG_HOST, error,
                           "host %.100s is not a loopback address; add these lines to the "
                           "configuration, with your own values:%s%s%s",
                           config->host, is_guarded ? "" : CONFIG_LINE_CURVE,
                           has_auth ? "" : CONFIG_LINE_AUTH,
                           has_permissions ? "" : CONFIG_LINE_PERMISSIONS);
}

/* A wildcard address is valid for listening, but others cannot connect to it. */
static bool check_advertise(const struct config *config, struct config_error *error)
{
    struct address advertised;
    const char *text = config->advertise;
    if (text[0] == '\0')
        return true;
    if (!address_parse(text, CONFIG_PORT_CLIENTS, &advertised) || address_is_any(advertised.host))
        return config_fail_key(config, CONFIG_ADVERTISE, error,
                               "advertise is '%.200s'; it must be a host that others can reach, as "
                               "in 10.0.0.11 or 10.0.0.11:%d",
                               text, CONFIG_PORT_CLIENTS);
    return advertised.port <= CONFIG_PORT_MAX ||
           config_fail_key(config, CONFIG_ADVERTISE, error,
                           "advertise has the port %u; %u is the maximum, because gossip and "
                           "forward use the next two",
                           advertised.port, CONFIG_PORT_MAX);
}

static bool check_cluster_key(const struct config *config, struct config_error *error)
{
    if (config->curve_key_file[0] != '\0')
        return config_fail_key(config, CONFIG_CURVE_KEY_FILE, error,
                               "curve.key_file and curve.cluster_key_file exclude each other; to "
                               "accept a cluster key during a migration, use curve.cluster_keys");
    return config->curve_clients[0] != '\0' ||
           config_fail_key(config, CONFIG_CURVE_CLUSTER_KEY_FILE, error,
                           "curve.cluster_key_file also requires curve.clients: a directory of "
                           "public keys, or any");
}

/* All three or none: without one of them a port would accept no key, or every key. */
static bool check_curve(const struct config *config, struct config_error *error)
{
    bool has_key = config->curve_key_file[0] != '\0', has_peers = config->curve_peers[0] != '\0';
    bool has_clients = config->curve_clients[0] != '\0';
    if (config->curve_cluster_key_file[0] != '\0')
        return check_cluster_key(config, error);
    if (!has_key && config->curve_client_key_file[0] != '\0')
        return config_fail_key(config, CONFIG_CURVE_CLIENT_KEY_FILE, error,
                               "curve.client_key_file also requires curve.key_file, the node's own "
                               "key, or curve.cluster_key_file");
    if (!has_key && config->curve_cluster_keys[0] != '\0')
        return config_fail_key(
            config, CONFIG_CURVE_CLUSTER_KEYS, error,
            "curve.cluster_keys also requires curve.cluster_key_file or curve.key_file");
    if (has_key == has_peers && has_key == has_clients)
        return true;
    return config_fail_key(config,
                           has_key     ? CONFIG_CURVE_KEY_FILE
                           : has_peers ? CONFIG_CURVE_PEERS
                                       : CONFIG_CURVE_CLIENTS,
                           error,
                           "CURVE needs three settings, and this configuration lacks%s%s%s; add, "
                           "with your own values:\n"
                           "  \"curve\": {\"key_file\": \"NAME.key_secret\", \"peers\": \"DIR\", "
                           "\"clients\": \"DIR or any\"}",
                           has_key ? "" : " curve.key_file", has_peers ? "" : " curve.peers",
                           has_clients ? "" : " curve.clients");
}

static bool check_shared(const struct config *config, struct config_error *error)
{
    if (config->shared_file[0] == '\0' || config_allows_shared_file(config))
        return true;
    return config_fail_key(
        config, CONFIG_SHARED_FILE, error,
        "shared.file requires CURVE keys if host %.100s is not a loopback address, because any "
        "program on the network could read the cluster's password hashes and change its "
        "permissions; remove it, or add with your own values:%s",
        config->host, CONFIG_LINE_KEYS);
}

/* Returns the key that a message from the core begins with, such as "auth.chain: ..". */
static enum config_key key_of_message(const char *errmsg)
{
    char name[CONFIG_TEXT_BYTES];
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(errmsg, ":"), errmsg);
    return config_find(name);
}

/* Returns the first auth key that is set. */
static enum config_key first_auth_key(const struct config *config)
{
    unsigned key = CONFIG_AUTH_CHAIN;
    while (key < CONFIG_CLIENT_PROPERTIES && config->origins[key] == CONFIG_DEFAULT)
        key++;
    return (enum config_key)key;
}

#define CONFIG_LINE_AUDIENCE                                                                       \
    "\n  \"jwt\": {\"audience\": \"live\"}   (the tokens' aud claim; any: it is not "              \
    "checked)"

/* Checks the settings of the step `jwt`, and warns if permissions rely on unverified names. */
static bool check_jwt(struct config *config, struct config_error *error)
{
    char roles[2 * CONFIG_LIST_BYTES];
    bool has_step = mesh_config_has_step(&config->mesh, "jwt");
    if (mesh_config_has_step(&config->mesh, "allow") &&
        strstr(config->permissions.text, "$Principal") != NULL)
        config_warn(config, "permissions uses $Principal, and auth.chain has the step allow: "
                            "anyone can log in under any name and access its paths");
    if (!has_step && config->jwt_keys[0] != '\0')
        config_warn(config, "jwt.keys has no effect: auth.chain has no step jwt");
    if (!has_step && config->jwt_jwks_url[0] != '\0')
        config_warn(config, "jwt.jwks_url has no effect: auth.chain has no step jwt");
    if (!has_step)
        return true;
    if (config->jwt_keys[0] == '\0' && config->jwt_jwks_url[0] == '\0' &&
        !config_names_shared_file(config))
        return config_fail_key(
            config, CONFIG_AUTH_CHAIN, error,
            "auth.chain has the step jwt; set jwt.keys to the file with its keys, or "
            "jwt.jwks_url to the identity provider's key set");
    if (config->jwt_audience[0] == '\0')
        return config_fail_key(config, CONFIG_AUTH_CHAIN, error,
                               "auth.chain has the step jwt%s; set the audience, so that tokens "
                               "issued for other services are rejected:%s",
                               config_derives_chain(config) ? ", because it has keys" : "",
                               CONFIG_LINE_AUDIENCE);
    bool has_both = config->jwt_default_roles[0] != '\0' && config->jwt_allowed_roles[0] != '\0';
    snprintf(roles, sizeof(roles), "%s%s%s", config->jwt_default_roles, has_both ? "," : "",
             config->jwt_allowed_roles);
    if (!mesh_config_validate_roles(roles))
        return config_fail_key(
            config, CONFIG_JWT_ALLOWED_ROLES, error,
            "jwt.default_roles and jwt.allowed_roles have at most 32 roles together, each of 1 to "
            "64 bytes without spaces, quotes, backslashes, brackets and commas, and not *");
    return mesh_config_validate_keys(config->jwt_properties) ||
           config_fail_key(
               config, CONFIG_JWT_PROPERTIES, error,
               "jwt.properties has at most 128 claims, each of 1 to 128 bytes without spaces, "
               "quotes, parentheses, brackets and commas, and not beginning with $");
}

/* What is not permitted is denied. So auth without permissions would make the node useless. */
static bool check_access(const struct config *config, struct config_error *error)
{
    char errmsg[MESH_CONFIG_ERRMSG_BYTES];
    if (config_has_auth(config) && !config_has_permissions(config))
        return config_fail_key(config, first_auth_key(config), error,
                               "auth is configured but permissions is not, so nobody could do "
                               "anything; add to the configuration, with your own values:%s",
                               CONFIG_LINE_PERMISSIONS);
    if (!mesh_config_validate(&config->mesh, errmsg))
        return config_fail_key(config, key_of_message(errmsg), error, "%s", errmsg);
    if (strcmp(config->on_timeout, "deny") != 0 && strcmp(config->on_timeout, "abstain") != 0)
        return config_fail_key(config, CONFIG_ON_TIMEOUT, error,
                               "auth.on_timeout is '%.16s'; it must be deny or abstain",
                               config->on_timeout);
    if (config->mesh.auth_on_missing == MESH_MISSING_AUTO &&
        strcmp(config->on_missing, "auto") != 0)
        return config_fail_key(config, CONFIG_ON_MISSING, error,
                               "auth.on_missing is '%.16s'; it must be auto, deny or abstain",
                               config->on_missing);
    if (!config->mesh.inbox_drops_oldest && strcmp(config->inbox_overflow, "drop_newest") != 0)
        return config_fail_key(
            config, CONFIG_INBOX_OVERFLOW, error,
            "sessions.inbox_overflow is '%.16s'; it must be drop_newest or drop_oldest",
            config->inbox_overflow);
    struct mesh_prefix_quota prefixes[MESH_PREFIX_QUOTAS_MAX];
    uint32_t valid;
    if (!role_limits_parse_prefixes(config->topics_quotas, prefixes, &valid))
        return config_fail_key(config, CONFIG_TOPICS_QUOTAS, error,
                               "topics.quotas: entry %u is invalid; expected at most 64 of the "
                               "form PREFIX=SIZE, such as teams/+=64MiB, without ** or #",
                               valid + 1);
    if (mesh_config_has_step(&config->mesh, "users") && config->users_file[0] == '\0' &&
        !config_names_shared_file(config))
        return config_fail_key(config, CONFIG_AUTH_CHAIN, error,
                               "auth.chain has the step users; set auth.users_file");
    return true;
}

/* Returns whether `permissions` lets a session with these roles (a,b) decide logins. */
static bool may_authenticate(const struct config *config, const char *roles)
{
    for (uint32_t i = 0; i < config->permissions.count; i++) {
        const struct mesh_permission *granted = &config->permissions.entries[i];
        bool has_role = strcmp(granted->role, "*") == 0;
        for (struct span rest = span_text(roles); !has_role && rest.bytes > 0;)
            has_role = span_equal(span_split(&rest, ','), span_text(granted->role));
        if (has_role &&
            (strcmp(granted->entry, "*") == 0 || strcmp(granted->entry, "authenticate") == 0))
            return true;
    }
    return false;
}

/* Warns if no step before the first mandatory handler can admit that handler's own program. */
static void warn_handler_lockout(struct config *config)
{
    const char *handler = strstr(config->mesh.auth_chain, "handler:");
    if (handler == NULL || config->mesh.auth_on_missing != MESH_MISSING_DENIES)
        return;
    struct span before =
        span_of(config->mesh.auth_chain, (size_t)(handler - config->mesh.auth_chain));
    while (before.bytes > 0) {
        struct span step = span_split(&before, ',');
        if (span_equal(step, span_text("anonymous"))
                ? may_authenticate(config, config->mesh.anonymous_roles)
                : !span_equal(step, span_text("certificate"))) /* that is only for MQTT */
            return;
    }
    config_warn(config,
                "auth.on_missing is deny, and no step before %.*s admits a client with the "
                "permission authenticate, so the handler's own program is locked out; put its "
                "step (curve, users or jwt) first in auth.chain",
                (int)strcspn(handler, ","), handler);
}

/* Warns of entries in an MQTT broker's syntax, or with a misspelled variable. */
static void warn_foreign_syntax(struct config *config)
{
    char hint[PERMISSION_HINT_BYTES];
    unsigned found = 0;
    for (uint32_t i = 0; i < config->permissions.count && found < CONFIG_WARNINGS_MAX / 2; i++) {
        const struct mesh_permission *given = &config->permissions.entries[i];
        if (!permission_hint_format(given->role, given->entry, config->mqtt_on, hint))
            continue;
        config_warn(config, "%s", hint);
        found++;
    }
}

/* Warns if a token gets a device's permissions merely by having its name as the subject. */
static void warn_shared_names(struct config *config)
{
    if (!mesh_config_has_step(&config->mesh, "certificate") ||
        !mesh_config_has_step(&config->mesh, "jwt"))
        return;
    for (uint32_t i = 0; i < config->permissions.count; i++) {
        const struct mesh_permission *given = &config->permissions.entries[i];
        if (strncmp(given->role, "user ", strlen("user ")) != 0 &&
            (strcmp(given->role, "*") != 0 || strstr(given->entry, "$Principal") == NULL))
            continue;
        config_warn(config,
                    "permissions: %.100s of %.64s also applies to a token whose subject is the "
                    "name in a certificate; give the paths of devices to the role certificate",
                    given->entry, given->role);
        return;
    }
}

/* Returns whether jwt.claims has an entry NAME or NAME=PATH. */
static bool lists_claim(const struct config *config, struct span name)
{
    for (struct span rest = span_text(config->jwt_claims); rest.bytes > 0;) {
        struct span entry = span_split(&rest, ',');
        if (span_equal(span_split(&entry, '='), name))
            return true;
    }
    return false;
}

/* Warns of the first claim in the permissions that no login can have. */
static void warn_unset_claims(struct config *config)
{
    static const char start[] = "*{claim.";
    bool has_jwt = mesh_config_has_step(&config->mesh, "jwt");
    if (strstr(config->mesh.auth_chain, "handler:") != NULL)
        return;
    for (uint32_t i = 0; i < config->permissions.count; i++) {
        const char *at = strstr(config->permissions.entries[i].entry, start);
        for (; at != NULL; at = strstr(at + 1, start)) {
            const char *name = at + strlen(start);
            size_t bytes = strcspn(name, "}");
            if (has_jwt && lists_claim(config, span_of(name, bytes)))
                continue;
            config_warn(config,
                        "permissions uses *{claim.%.*s}, which matches nothing: claims come only "
                        "from jwt.claims, with the step jwt, or from an authentication handler",
                        (int)bytes, name);
            return;
        }
    }
}

/* Warns of settings with which writes or grants are lost, or grants outlive their revocation. */
static void warn_weak_guarantees(struct config *config)
{
    bool uses_grants = false;
    for (uint32_t i = 0; i < config->permissions.count; i++)
        uses_grants =
            uses_grants || strstr(config->permissions.entries[i].entry, "*{grant.") != NULL;
    if (config->mesh.sessions_need_majority && config->mesh.expect >= 2 * SESSION_HOLDERS_MAX)
        config_warn(config, "sessions.safety majority supports up to seven nodes, but expect is "
                            "higher: a partition can lose acknowledged data");
    else if (uses_grants && config->mesh.expect >= 3 &&
             config->mesh.min_members <= config->mesh.expect / 2)
        config_warn(config,
                    "permissions uses grants, and writes.min_members is not a majority of expect: "
                    "a partitioned node honors revoked grants; set it to %u",
                    config->mesh.expect / 2 + 1);
    else if (config->mesh.min_members > 1 && config->mesh.min_members <= config->mesh.expect / 2)
        config_warn(config,
                    "writes.min_members is not a majority of expect: a partition can lose "
                    "acknowledged writes; set it to %u",
                    config->mesh.expect / 2 + 1);
    if (uses_grants && mesh_config_has_step(&config->mesh, "allow"))
        config_warn(config, "permissions uses grants, and auth.chain has the step allow: anyone "
                            "can log in under any name and use its grants");
}

static bool check_seed(const struct config *config, const struct address *seed,
                       struct config_error *error)
{
    char text[ADDRESS_TEXT_BYTES];
    address_format(seed, text);
    bool is_own_host = config->port != 0 && strcmp(seed->host, config->host) == 0;
    if (seed->port == CONFIG_PORT_CLIENTS || (is_own_host && seed->port == config->port))
        return config_fail_key(config, CONFIG_SEEDS, error, "%s is a client port; gossip is %u",
                               text, seed->port + 1U);
    if (is_own_host && seed->port == config->port + 2)
        return config_fail_key(config, CONFIG_SEEDS, error, "%s is a forward port; gossip is %u",
                               text, seed->port - 1U);
    return true;
}

/* Reads one entry of `seeds`. */
static bool parse_seed(struct config *config, const char *at, size_t bytes,
                       struct config_error *error)
{
    char entry[ADDRESS_TEXT_BYTES];
    struct address *seed = &config->seed[config->mesh.seeds];
    snprintf(entry, sizeof(entry), "%.*s", (int)(bytes < sizeof(entry) ? bytes : 0), at);
    const char *text = address_skip_scheme(entry);
    if (config->mesh.seeds == MESH_SEEDS_MAX)
        return config_fail_key(config, CONFIG_SEEDS, error, "seeds has more than %d entries",
                               MESH_SEEDS_MAX);
    if (!address_parse(text, CONFIG_PORT_GOSSIP, seed))
        return config_fail_key(config, CONFIG_SEEDS, error,
                               "seeds contains '%.*s'; it must be HOST:PORT, as in 10.0.0.11:%d",
                               (int)(bytes < 80 ? bytes : 80), at, CONFIG_PORT_GOSSIP);
    config->mesh.seeds++;
    if (!check_seed(config, seed, error))
        return false;
    /* ::1:7311 is an address, but may be meant as [::1]:7311. Both are tried. */
    struct address other;
    if (!address_is_v6(text) || !address_parse_bare_port(text, &other) ||
        config->mesh.seeds == MESH_SEEDS_MAX)
        return true;
    config->seed[config->mesh.seeds++] = other;
    return check_seed(config, &other, error);
}

static bool parse_seeds(struct config *config, struct config_error *error)
{
    config->mesh.seeds = 0;
    const char *at = config->seeds;
    while (*at != '\0') {
        size_t bytes = strcspn(at, ",");
        if (!parse_seed(config, at, bytes, error))
            return false;
        at += bytes;
        at += *at == ',';
    }
    return true;
}

/* Sets a switch such as web.on if any key after it in its section is set, with the same origin. */
static void enable_if_configured(struct config *config, enum config_key on, bool *is_on)
{
    const char *name = config_key_name(on);
    for (unsigned key = on + 1U; key < CONFIG_KEYS && config->origins[on] == CONFIG_DEFAULT;
         key++) {
        if (config->origins[key] == CONFIG_DEFAULT ||
            strncmp(config_key_name((enum config_key)key), name, strcspn(name, ".") + 1) != 0)
            continue;
        *is_on = true;
        config->origins[on] = config->origins[key];
        config->positions[on] = config->positions[key];
    }
}

#define CONFIG_LINE_CERTIFICATE                                                                    \
    "\n  \"web\": {\"certificate\": \"fullchain.pem\", \"certificate_key\": \"privkey.pem\"}"      \
    "   (or \"proxies\": [\"10.0.0.5\"], if a proxy encrypts; or, on a private network, "          \
    "\"insecure\": true)"

/* Browsers have no CURVE keys, and without a certificate their traffic is unencrypted. Where other
 * clients need a key, browsers are therefore admitted only with web.clients or a certificate.
 * Beyond loopback, they and the HTTP API also need auth and permissions. */
static bool check_web(struct config *config, struct config_error *error)
{
    bool has_certificate = config->web_certificate[0] != '\0';
    if (has_certificate != (config->web_certificate_key[0] != '\0'))
        return config_fail_key(
            config, has_certificate ? CONFIG_WEB_CERTIFICATE : CONFIG_WEB_CERTIFICATE_KEY, error,
            "web.certificate and web.certificate_key must be set together");
    bool is_inside = address_is_loopback(config->web_host);
    bool has_auth = !config->mesh.lacks_auth, has_permissions = config_has_permissions(config);
    /* With proxies, others may not connect. */
    bool is_private = has_certificate || config->insecure || config->web_proxies[0] != '\0';
    bool is_safe = is_inside || (is_private && has_auth && has_permissions);
    /* An `auth` section that admits nobody in particular is an error, and closes no port. */
    bool is_wanted = is_safe || (is_private && config_has_auth(config) && has_permissions);
    if (config->web_on && config->origins[CONFIG_WEB_CLIENTS] == CONFIG_DEFAULT)
        config->web_clients = has_certificate || (is_wanted && !config_has_curve(config));
    if (!config_accepts_web_sessions(config) || is_safe)
        return true;
    enum config_key key = has_certificate ? CONFIG_WEB_CERTIFICATE : CONFIG_WEB_CLIENTS;
    return config_fail_key(config, config->web_api ? CONFIG_WEB_API : key, error,
                           "anyone who can reach %.100s can open sessions%s; add these lines to "
                           "the configuration, with your own values%s:%s%s%s",
                           config->web_host, is_private ? "" : ", and nothing is encrypted there",
                           has_certificate && !config->web_api ? ", or web.clients false" : "",
                           is_private ? "" : CONFIG_LINE_CERTIFICATE,
                           has_auth ? "" : CONFIG_LINE_AUTH,
                           has_permissions ? "" : CONFIG_LINE_PERMISSIONS);
}

#define CONFIG_LINE_MQTT_CERTIFICATE                                                               \
    "\n  \"mqtt\": {\"certificate\": \"fullchain.pem\", \"certificate_key\": \"privkey.pem\"}"     \
    "   (without mqtt.port; or \"proxies\": [\"10.0.0.5\"], if a proxy encrypts; or, on a "        \
    "private "                                                                                     \
    "network, \"insecure\": true)"

static bool check_mqtt_websocket(const struct config *config, bool is_tls,
                                 struct config_error *error)
{
    enum config_key key = is_tls ? CONFIG_MQTT_WSS_ADDRESS : CONFIG_MQTT_WS_ADDRESS;
    const char *text = is_tls ? config->mqtt_wss_address : config->mqtt_ws_address;
    struct address address;
    if (!config->mqtt_on || text[0] == '\0')
        return true;
    if (!address_parse(text, 0, &address) || text[strspn(text, "0123456789")] == '\0')
        return config_fail_key(config, key, error,
                               "%s is '%.100s'; it must be HOST:PORT, as in 0.0.0.0:9001",
                               config_key_name(key), text);
    if (is_tls)
        return (config->web_on && config->web_certificate[0] != '\0') ||
               config_fail_key(config, key, error,
                               "mqtt.wss_address also requires the web port with web.certificate");
    return address_is_loopback(address.host) || config->insecure ||
           config_fail_key(config, key, error,
                           "mqtt.ws_address is not encrypted; use mqtt.wss_address, or on a "
                           "private network add \"insecure\": true");
}

/* A selector in MQTT's notation would match nothing, and leave its topics unprotected. */
static bool is_exact_selector(struct span text)
{
    struct span parsed;
    return selector_parse(text, &parsed) == ERROR_OK && span_equal(text, parsed) &&
           text.data[text.bytes - 1] != '#' && !byte_is_blank(text.data[0]) &&
           !byte_is_blank(text.data[text.bytes - 1]) &&
           memmem(text.data, text.bytes, "$Principal", strlen("$Principal")) == NULL;
}

static bool check_selectors(const struct config *config, enum config_key key, const char *list,
                            struct config_error *error)
{
    for (struct span rest = span_text(list); rest.bytes > 0;) {
        struct span text = span_split(&rest, ',');
        if (!is_exact_selector(text))
            return config_fail_key(config, key, error,
                                   "%s has '%.*s', which is not a selector such as "
                                   "devices/+/rpc/**; write ** for #, and + for a variable",
                                   config_key_name(key), text.bytes < 128 ? (int)text.bytes : 128,
                                   (const char *)text.data);
    }
    return true;
}

/* Beyond loopback, MQTT needs auth and permissions, and encryption unless `insecure` is set. */
static bool check_mqtt(const struct config *config, struct config_error *error)
{
    bool has_certificate = config->mqtt_certificate[0] != '\0';
    bool has_auth = !config->mesh.lacks_auth, has_permissions = config_has_permissions(config);
    if (!check_selectors(config, CONFIG_MQTT_REQUESTS, config->mqtt_requests, error) ||
        !check_selectors(config, CONFIG_MQTT_CALLS, config->mqtt_calls, error))
        return false;
    if (strcmp(config->mqtt_payloads, "auto") != 0 &&
        strcmp(config->mqtt_payloads, "binary") != 0 &&
        strcmp(config->mqtt_payloads, "content_type") != 0)
        return config_fail_key(config, CONFIG_MQTT_PAYLOADS, error,
                               "mqtt.payloads is '%.16s'; it must be content_type, auto or binary",
                               config->mqtt_payloads);
    if (has_certificate != (config->mqtt_certificate_key[0] != '\0'))
        return config_fail_key(
            config, has_certificate ? CONFIG_MQTT_CERTIFICATE : CONFIG_MQTT_CERTIFICATE_KEY, error,
            "mqtt.certificate and mqtt.certificate_key must be set together");
    if (!has_certificate && config->mqtt_client_ca[0] != '\0')
        return config_fail_key(config, CONFIG_MQTT_CLIENT_CA, error,
                               "mqtt.client_ca also requires mqtt.certificate and "
                               "mqtt.certificate_key");
    enum config_key needs_ca = config->mqtt_requires_certificate ? CONFIG_MQTT_REQUIRE_CERTIFICATE
                                                                 : CONFIG_MQTT_USE_IDENTITY;
    if ((config->mqtt_requires_certificate || config->mesh.prefers_certificates) &&
        config->mqtt_client_ca[0] == '\0')
        return config_fail_key(config, needs_ca, error, "%s also requires mqtt.client_ca",
                               config_key_name(needs_ca));
    if (!check_mqtt_websocket(config, false, error) || !check_mqtt_websocket(config, true, error))
        return false;
    const char *exposed = config_exposed_mqtt_host(config);
    bool is_private = config_has_plain_mqtt(config) ||
                      strcmp(config->mqtt_plain_host, "none") == 0 ||
                      (has_certificate && config->origins[CONFIG_MQTT_PORT] == CONFIG_DEFAULT &&
                       config->mqtt_plain_host[0] == '\0');
    if (exposed == NULL || (is_private && has_auth && has_permissions))
        return true;
    return config_fail_key(config, CONFIG_MQTT_HOST, error,
                           "anyone who can reach %.100s can connect over MQTT%s; add these lines "
                           "to the configuration, with your own values:%s%s%s",
                           exposed, is_private ? "" : ", and mqtt.port is not encrypted",
                           is_private ? "" : CONFIG_LINE_MQTT_CERTIFICATE,
                           has_auth ? "" : CONFIG_LINE_AUTH,
                           has_permissions ? "" : CONFIG_LINE_PERMISSIONS);
}

static void warn_mqtt(struct config *config)
{
    bool has_step = mesh_config_has_step(&config->mesh, "certificate");
    bool has_ca = config->mqtt_on && config->mqtt_client_ca[0] != '\0';
    if (has_step && !has_ca)
        config_warn(config, "the step certificate of auth.chain has no effect without "
                            "mqtt.client_ca");
    if (has_ca && !has_step && !config->mqtt_requires_certificate)
        config_warn(config, "mqtt.client_ca is set, but auth.chain has no step certificate: "
                            "clients can log in without one");
}

/* Warns of files with secrets that every user of this machine can read. */
static void warn_readable_secrets(struct config *config)
{
    const char *files[] = {config->users_file, config->web_token_file};
    static const enum config_key keys[] = {CONFIG_USERS_FILE, CONFIG_WEB_TOKEN_FILE};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct stat status;
        if (files[i][0] != '\0' && stat(files[i], &status) == 0 && (status.st_mode & S_IROTH) != 0)
            config_warn(config, "%s: every user of this machine can read %.200s; chmod o= %.100s",
                        config_key_name(keys[i]), files[i], files[i]);
    }
}

static bool check_fsync(struct config *config, struct config_error *error)
{
    bool is_auto = strcmp(config->topics_fsync, "auto") == 0;
    bool has_file = config->topics_file[0] != '\0';
    config->mesh.syncs_always = strcmp(config->topics_fsync, "always") == 0;
    config->mesh.syncs_alone = is_auto && has_file;
    if (!is_auto && !config->mesh.syncs_always && strcmp(config->topics_fsync, "interval") != 0)
        return config_fail_key(config, CONFIG_TOPICS_FSYNC, error,
                               "topics.fsync is '%.16s'; it must be auto, interval or always",
                               config->topics_fsync);
    if (config->mesh.syncs_always && !has_file)
        return config_fail_key(config, CONFIG_TOPICS_FSYNC, error,
                               "topics.fsync is always, which needs a file; set topics.file");
    return true;
}

static bool check_session_safety(const struct config *config, struct config_error *error)
{
    uint32_t members = config->mesh.min_members;
    if (!config->mesh.sessions_need_majority)
        return strcmp(config->sessions_safety, "available") == 0 ||
               config_fail_key(config, CONFIG_SESSIONS_SAFETY, error,
                               "sessions.safety is '%.16s'; it must be available or majority",
                               config->sessions_safety);
    return (members >= 2 && members <= SESSION_HOLDERS_MAX) ||
           config_fail_key(config, CONFIG_SESSIONS_SAFETY, error,
                           "sessions.safety is majority, but writes.min_members is %u; set that to "
                           "a majority of at most seven nodes: 2 of 3, 3 of 5, or 4 of 7",
                           members);
}

/* Warns if failures that topic writes survive can lose durable sessions. */
static void warn_few_copies(struct config *config)
{
    const struct mesh_config *mesh = &config->mesh;
    if (mesh_config_session_replicas(mesh) + 1 >= mesh->min_members)
        return;
    config_warn(config,
                "copies.number is %u, so fewer nodes hold a durable session than the %u of "
                "writes.min_members, and the loss of a minority can lose it; %s",
                mesh->copies_number, mesh->min_members,
                mesh->min_members <= SESSION_HOLDERS_MAX
                    ? "set sessions.safety to majority"
                    : "sessions.safety majority prevents that with up to seven nodes");
}

/* The default of `expect` implies nothing about the number of nodes. */
static void warn_high_quorum(struct config *config)
{
    const struct mesh_config *mesh = &config->mesh;
    if (mesh->expect > 1 && mesh->min_members > mesh->expect)
        config_warn(config,
                    "writes.min_members is %u, but expect is %u: with that many nodes, none is "
                    "ready or accepts writes; take both from `weftctl cluster plan --nodes N`",
                    mesh->min_members, mesh->expect);
}

#define ABOVE_MEMORY                                                                               \
    "inbox_bytes is above memory.inboxes, so messages are dropped before it is reached; lower "    \
    "it, or raise memory.inboxes"

/* Warns of the first such role in `limits` or `quotas`. */
static void warn_large_role_inbox(struct config *config, enum config_key key,
                                  const struct role_limits *limits)
{
    for (uint32_t i = 0; i < limits->count; i++) {
        const struct role_limit *given = &limits->given[i];
        uint64_t bytes = limits->are_quotas ? given->quota.inbox_bytes : given->inbox.bytes;
        if (bytes <= config->mesh.inbox_memory_max)
            continue;
        config_warn(config, "%s: role %s: " ABOVE_MEMORY, config_key_name(key), given->role);
        return;
    }
}

static void warn_large_inboxes(struct config *config)
{
    if (config->origins[CONFIG_INBOX_BYTES] != CONFIG_DEFAULT &&
        config->mesh.inbox_bytes > config->mesh.inbox_memory_max)
        config_warn(config, "sessions." ABOVE_MEMORY);
    warn_large_role_inbox(config, CONFIG_LIMITS, &config->limits);
    warn_large_role_inbox(config, CONFIG_QUOTAS, &config->quotas);
}

/* Checks that a limit holds so many messages above 1 MiB. */
static bool check_holds(struct config *config, enum config_key key, uint64_t bytes,
                        unsigned messages, struct config_error *error)
{
    uint32_t message_bytes = config->mesh.message_bytes_max;
    return message_bytes == CLIENT_MESSAGE_BYTES_MAX || bytes / messages >= message_bytes ||
           config_fail_key(
               config, key, error,
               "%s must be at least %u times messages.max_bytes; raise it, or leave it unset",
               config_key_name(key), messages);
}

/* Derives the default sizes of queues and inboxes, and checks those that are set. */
static bool check_sizes(struct config *config, struct config_error *error)
{
    struct mesh_config *mesh = &config->mesh;
    uint32_t fitting = 8 * mesh->message_bytes_max;
    if (config->origins[CONFIG_QUEUE_BYTES] == CONFIG_DEFAULT &&
        mesh->session_queue_bytes < fitting)
        mesh->session_queue_bytes = fitting;
    if (config->origins[CONFIG_INBOX_BYTES] == CONFIG_DEFAULT && mesh->inbox_bytes < fitting)
        mesh->inbox_bytes = fitting;
    if (config->origins[CONFIG_QUEUE_MESSAGES] == CONFIG_DEFAULT) /* more than can fit */
        mesh->mqtt_queue_messages = mesh->session_queue_bytes / MESSAGE_HEADER_BYTES;
    for (uint32_t i = 0; i < config->limits.count; i++) {
        const struct role_limit *given = &config->limits.given[i];
        if (given->inbox.bytes != 0 && mesh->message_bytes_max != CLIENT_MESSAGE_BYTES_MAX &&
            given->inbox.bytes / 4 < mesh->message_bytes_max)
            return config_fail_key(
                config, CONFIG_LIMITS, error,
                "limits: role %s: inbox_bytes must be at least 4 times messages.max_bytes",
                given->role);
    }
    return check_holds(config, CONFIG_QUEUE_BYTES, mesh->session_queue_bytes, 4, error) &&
           check_holds(config, CONFIG_INBOX_BYTES, mesh->inbox_bytes, 4, error) &&
           check_holds(config, CONFIG_QUEUES, mesh->queue_memory_max, 16, error);
}

bool config_check_files(struct config *config, struct config_error *error)
{
    remove_schemes(config);
    return check_names(config, error) && parse_host(config, error) &&
           state_folder_resolve(config, error);
}

bool config_check_all(struct config *config, struct config_error *error)
{
    const struct gossip_config *gossip = &config->mesh.gossip;
    if (!config_check_files(config, error))
        return false;
    enable_if_configured(config, CONFIG_WEB_ON, &config->web_on);
    enable_if_configured(config, CONFIG_MQTT_ON, &config->mqtt_on);
    config_apply_reloadable(config);
    if (!check_host(config, error) || !check_advertise(config, error) ||
        !check_curve(config, error) || !check_shared(config, error) ||
        !check_access(config, error) || !check_jwt(config, error) || !check_web(config, error) ||
        !check_mqtt(config, error) || !parse_seeds(config, error) || !check_fsync(config, error) ||
        !check_session_safety(config, error))
        return false;
    if (!check_sizes(config, error))
        return false;
    if (gossip->gap_min_ms > gossip->gap_max_ms)
        return config_fail_key(config, CONFIG_G_GAP_MIN, error,
                               "gossip.gap_min_ms is %u and gossip.gap_max_ms %u; the first must "
                               "not be greater",
                               gossip->gap_min_ms, gossip->gap_max_ms);
    if (config->mesh.expect > gossip->members_max)
        return config_fail_key(config, CONFIG_EXPECT, error,
                               "expect is %u, but gossip.members_max allows only %u",
                               config->mesh.expect, gossip->members_max);
    warn_readable_secrets(config);
    warn_foreign_syntax(config);
    warn_shared_names(config);
    warn_unset_claims(config);
    warn_handler_lockout(config);
    warn_weak_guarantees(config);
    warn_few_copies(config);
    warn_high_quorum(config);
    warn_large_inboxes(config);
    warn_mqtt(config);
    config_gossip_warn(config);
    config->mesh.name = config->name;
    config->mesh.cluster = config->cluster;
    config->mesh.zone = config->zone;
    return true;
}
