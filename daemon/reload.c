#include "daemon/reload.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "daemon/base/logger.h"
#include "daemon/loop.h"
#include "daemon/stored_roles.h"
#include "daemon/zmq/zap.h"

/* Values name files and never include their content. random_seed is hidden, because session
 * resumption tokens could be derived from it. auth.chain has its effective steps, so that nodes can
 * be compared, and `expect` its effective number, because released tools compute with it. */
static void format_exported_value(const struct config *config, enum config_key key,
                                  char text[CONFIG_VALUE_BYTES])
{
    config_get(config, key, text);
    if (key == CONFIG_AUTH_CHAIN)
        snprintf(text, CONFIG_VALUE_BYTES, "%s", config->mesh.auth_chain);
    if (key == CONFIG_EXPECT)
        snprintf(text, CONFIG_VALUE_BYTES, "%u", config->mesh.expect);
    enum { SHOWN_BYTES = 32 * 1024 }; /* released clients decode no longer value */
    if (strlen(text) >= SHOWN_BYTES)
        memcpy(text, "(too long to show)", sizeof("(too long to show)"));
    if (key == CONFIG_RANDOM_SEED && config->random_seed != 0)
        memcpy(text, "(secret)", sizeof("(secret)"));
}

void reload_export_update(struct exported_settings *exported, struct config *config)
{
    char value[CONFIG_VALUE_BYTES];
    size_t bytes = 0, used = 0;
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        format_exported_value(config, (enum config_key)key, value);
        bytes += strlen(value) + 1;
    }
    free(exported->text);
    exported->text = malloc(bytes);
    config->mesh.settings = exported->rows;
    config->mesh.settings_count = exported->text == NULL ? 0 : CONFIG_KEYS;
    for (unsigned key = 0; key < config->mesh.settings_count; key++) {
        format_exported_value(config, (enum config_key)key, value);
        exported->rows[key] = (struct mesh_setting){
            .name = config_key_name((enum config_key)key),
            .value = memcpy(exported->text + used, value, strlen(value) + 1),
            .from = config_origin_names[config->origins[key]],
        };
        used += strlen(value) + 1;
    }
}

void reload_export_clear(struct exported_settings *exported)
{
    free(exported->text);
    exported->text = NULL;
}

/* -- logging -- */

static void log_keys(struct loop *loop)
{
    struct logger_line line;
    const struct keyring *keyring = loop->keyring;
    logger_begin(&loop->logger, &line, LOGGER_INFO, "keys", clock_wall_ms());
    logger_text(&line, "own", keyring->own.public_key);
    logger_number(&line, "peers", keyring->peers.count);
    if (keyring->accepts_any_client)
        logger_text(&line, "clients", "any");
    else
        logger_number(&line, "clients", keyring->clients.count);
    logger_end(&line);
}

static void warn_ignored_key_files(struct loop *loop, const struct keystore *keys)
{
    static const char exposed[] =
        "a secret key is in a directory of public keys: anyone who can read it can impersonate "
        "its owner; remove it, and create a new pair if the directory was copied";
    if (keys->misnamed.names[0] != '\0')
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "key-ignored", "files", keys->misnamed.names, "why",
                   "only files that end in .key are read: rename them");
    if (keys->secrets.names[0] != '\0')
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "key-ignored", "files", keys->secrets.names, "why",
                   exposed);
}

/* Warns about empty lists, which admit nobody. */
static void warn_empty_lists(struct loop *loop)
{
    const struct keyring *keyring = loop->keyring;
    const struct shared_acl *acl = loop->shared.acl;
    bool has_users = loop->users.count > 0 || (acl != NULL && acl->users_count > 0);
    bool expects_users = config_derives_chain(loop->config)
                             ? loop->config->users_file[0] != '\0'
                             : mesh_config_has_step(&loop->config->mesh, "users");
    if (expects_users && !has_users)
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "empty", "list", "auth.users_file", "why",
                   "no user can log in");
    if (keyring != NULL && keyring->peers.count == 0)
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "empty", "list", "curve.peers", "why",
                   "no other node can connect");
    if (keyring != NULL && !keyring->accepts_any_client && keyring->clients.count == 0 &&
        keyring->named.count == 0)
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "empty", "list", "curve.clients", "why",
                   "no client can connect");
}

/* Logs keys and warnings, at start and at each reload. config: as it was just read. */
static void log_keys_and_warnings(struct loop *loop, const struct config *config)
{
    if (loop->keyring != NULL) {
        log_keys(loop);
        warn_ignored_key_files(loop, &loop->keyring->peers);
        warn_ignored_key_files(loop, &loop->keyring->clients);
    }
    warn_empty_lists(loop);
    jwt_verifier_log_keys(&loop->jwt);
    for (unsigned i = 0; i < config->warnings_count; i++)
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "config", "why", config->warnings[i]);
}

static void warn_open_access(struct loop *loop)
{
    LOGGER_LOG(&loop->logger, LOGGER_WARN, "open", "why",
               "neither auth nor permissions is configured: every client has all permissions; use "
               "this on loopback only");
}

void reload_log_settings(struct loop *loop)
{
    static const char insecure[] =
        "nothing is encrypted, and any program that reaches the gossip and forward "
        "ports is trusted as a node: keep them on a private network";
    if (loop->keyring == NULL && !address_is_loopback(loop->config->host))
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "insecure", "host", loop->config->host, "why",
                   insecure);
    log_keys_and_warnings(loop, loop->config);
    if (config_is_open(loop->config))
        warn_open_access(loop);
}

/* -- reload -- */

/* What a reload has read and not applied yet. */
struct settings_fresh {
    struct config *config;
    struct users users;
    struct access_tokens tokens;
    struct jwt_policy *jwt; /* NULL: auth.chain has no step `jwt` */
    struct keyring *keys;   /* NULL: none are in use, before or now */
    struct shared_acl *acl; /* from the shared configuration; NULL: there is none */
    bool has_pipe;          /* a file cannot be reread, which is no obstacle to a restart */
};

/* Returns whether the file can be read a second time, or none is set. Reading a pipe again would
 * block the loop. */
static bool is_rereadable(struct settings_fresh *fresh, const char *file,
                          struct config_error *error)
{
    struct stat status = {.st_mode = 0};
    if (file == NULL || file[0] == '\0')
        return true;
    if (strcmp(file, "-") != 0 && stat(file, &status) != 0)
        return true; /* the reader reports the error */
    fresh->has_pipe = !S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode);
    return S_ISREG(status.st_mode) ||
           config_fail(error, "%.300s is not a regular file, so it can't be reloaded", file);
}

/* The bound host stays until a restart, so new settings must be safe for it: see config_check.c. */
static bool check_bound_host(const struct loop *loop, const struct config *fresh,
                             struct config_error *error)
{
    const struct config *now = loop->config;
    bool is_web_open = config_accepts_web_sessions(now) && !address_is_loopback(now->web_host);
    bool is_mqtt_open = config_exposed_mqtt_host(now) != NULL;
    if ((address_is_loopback(now->host) && !is_web_open && !is_mqtt_open) ||
        (config_has_chain(fresh, now) && config_has_permissions(fresh)))
        return true;
    return config_fail(error,
                       "host %.100s stays reachable from the network until the node is restarted, "
                       "so it needs permissions, and auth that says who may connect",
                       is_web_open    ? now->web_host
                       : is_mqtt_open ? config_exposed_mqtt_host(now)
                                      : now->host);
}

/* Refuses a file that ends within a hash. The rest would pass for a new password. */
static bool check_complete(const struct users *old, const struct users *now,
                           struct config_error *error)
{
    for (const struct user *user = now->rows; user < now->rows + now->count; user++) {
        const struct user *former =
            user->roles[0] == '\0' ? users_find(old, user->principal) : NULL;
        size_t bytes = strlen(user->hash);
        if (former != NULL && strlen(former->hash) > bytes &&
            memcmp(former->hash, user->hash, bytes) == 0)
            return config_fail(error, "auth.users_file, line %u: the hash is cut off", user->line);
    }
    return true;
}

static bool read_files(const struct loop *loop, struct settings_fresh *fresh,
                       struct config_error *error)
{
    if (!is_rereadable(fresh, loop->options->file, error) ||
        !options_load(loop->options, fresh->config, error) ||
        !check_bound_host(loop, fresh->config, error) ||
        !is_rereadable(fresh, fresh->config->users_file, error) ||
        !users_read(&fresh->users, fresh->config->users_file, error) ||
        !check_complete(&loop->users, &fresh->users, error) ||
        !is_rereadable(fresh, fresh->config->web_token_file, error) ||
        !access_tokens_read(&fresh->tokens, fresh->config->web_token_file, error) ||
        !is_rereadable(fresh, fresh->config->jwt_keys, error) ||
        !jwt_verifier_read(fresh->config, shared_reload_documents(&loop->shared), &fresh->jwt,
                           error))
        return false;
    if (loop->keyring == NULL || !config_has_curve(fresh->config))
        return true;
    fresh->keys = keyring_read(fresh->config, error);
    return fresh->keys != NULL && (keyring_accept_running_key(fresh->keys, loop->keyring) ||
                                   config_fail(error, "no memory"));
}

static struct shared_files local_files_of(const struct loop *loop,
                                          const struct settings_fresh *fresh)
{
    return (struct shared_files){
        .config = fresh->config,
        .users = &fresh->users,
        .keyring = fresh->keys != NULL ? fresh->keys : loop->keyring,
    };
}

/* Derives the ACL from the new files and the shared configuration. */
static bool rebuild_acl(struct loop *loop, struct settings_fresh *fresh, struct config_error *error)
{
    const struct shared_files files = local_files_of(loop, fresh);
    if (!shared_reload_rebuild_acl(&loop->shared, &files, fresh->config, &fresh->acl, error))
        return false;
    return fresh->keys == NULL || fresh->acl == NULL ||
           keyring_set_shared_clients(fresh->keys, fresh->acl) || config_fail(error, "no memory");
}

/* Key directories are reloadable only if the node had keys before and still has them. */
static bool is_reloadable(enum config_key key, const struct keyring *keys)
{
    bool is_of_keys = key == CONFIG_CURVE_PEERS || key == CONFIG_CURVE_CLIENTS ||
                      key == CONFIG_CURVE_CLUSTER_KEYS;
    return config_is_reloadable(key) && (keys != NULL || !is_of_keys);
}

/* Applies the reloadable settings, and lists all changes. */
static void apply_config(struct loop *loop, const struct settings_fresh *fresh,
                         struct settings_changes *changes)
{
    struct config_error error;
    if (fresh->keys != NULL &&
        strcmp(fresh->keys->own.public_key, loop->keyring->own.public_key) != 0)
        logger_name_list_add(changes->restart, fresh->keys->own.name[0] == '\0'
                                                   ? "curve.cluster_key_file"
                                                   : "curve.key_file");
    if (fresh->keys != NULL &&
        strcmp(fresh->keys->shared.public_key, loop->keyring->shared.public_key) != 0)
        logger_name_list_add(changes->restart, "curve.client_key_file");
    for (unsigned i = 0; i < CONFIG_KEYS; i++) {
        enum config_key key = (enum config_key)i;
        char now[CONFIG_VALUE_BYTES], then[CONFIG_VALUE_BYTES];
        config_get(loop->config, key, now);
        config_get(fresh->config, key, then);
        bool is_live = is_reloadable(key, fresh->keys);
        if (is_live) /* some defaults depend on whether other keys are set */
            loop->config->origins[key] = fresh->config->origins[key];
        bool is_name = key == CONFIG_NAME && then[0] == '\0'; /* the node has chosen its name */
        if (strcmp(now, then) == 0 || is_name)
            continue;
        logger_name_list_add(is_live ? changes->applied : changes->restart, config_key_name(key));
        if (is_live)
            config_set(loop->config, key, then, fresh->config->origins[key], &error);
    }
    loop->config->local_expect = fresh->config->local_expect;
    config_apply_reloadable(loop->config);
}

static bool is_same_bytes(const void *a, size_t a_bytes, const void *b, size_t b_bytes)
{
    return a_bytes == b_bytes && (a_bytes == 0 || memcmp(a, b, a_bytes) == 0);
}

static void compare_keys(const struct keystore *before, const struct keystore *now,
                         struct settings_files *files)
{
    files->count_before = before->count;
    files->count = now->count;
    files->is_changed = !is_same_bytes(before->list, before->count * sizeof(before->list[0]),
                                       now->list, now->count * sizeof(now->list[0]));
}

/* Compares the contents: a changed password or key counts, although the number is the same. */
static void compare_files(const struct loop *loop, const struct settings_fresh *fresh,
                          struct settings_files files[SETTINGS_FILES])
{
    const struct text_file *before = &loop->users.file, *now = &fresh->users.file;
    files[0] = (struct settings_files){
        .key = CONFIG_USERS_FILE,
        .name = "users",
        .name_before = "users_before",
        .count = fresh->users.count,
        .count_before = loop->users.count,
        .is_changed = !is_same_bytes(before->text, before->bytes, now->text, now->bytes),
    };
    const struct access_tokens *tokens = &loop->gateway.tokens;
    files[3] = (struct settings_files){
        .key = CONFIG_WEB_TOKEN_FILE,
        .name = "tokens",
        .name_before = "tokens_before",
        .count = fresh->tokens.count,
        .count_before = tokens->count,
        .is_changed = !is_same_bytes(tokens, sizeof(*tokens), &fresh->tokens, sizeof(*tokens)),
    };
    files[1] = (struct settings_files){
        .key = CONFIG_CURVE_PEERS, .name = "peers", .name_before = "peers_before"};
    files[2] = (struct settings_files){
        .key = CONFIG_CURVE_CLIENTS, .name = "clients", .name_before = "clients_before"};
    if (fresh->keys == NULL)
        return;
    if (fresh->config->curve_peers[0] != '\0')
        compare_keys(&loop->keyring->peers, &fresh->keys->peers, &files[1]);
    compare_keys(&loop->keyring->clients, &fresh->keys->clients, &files[2]);
}

void reload_update_revoked(struct loop *loop)
{
    const struct jwks_set *fetched = loop->jwt.jwks.set;
    revocation_update(&loop->revocation, &loop->users, loop->shared.acl, loop->jwt.policy,
                      fetched == NULL ? NULL : &fetched->keys, &loop->config->mesh);
}

void reload_poll_jwt_keys(struct loop *loop)
{
    bool has_changed = jwt_verifier_poll_file(
        &loop->jwt, loop->config, shared_reload_documents(&loop->shared), loop->core.now_ns);
    if (!has_changed && !loop->jwt.jwks.has_changed)
        return;
    loop->jwt.jwks.has_changed = false;
    reload_update_revoked(loop);
    core_input_simple(&loop->core, MESH_RECONFIGURED);
    gateway_set_tokens(&loop->gateway, &loop->gateway.tokens); /* HTTP calls log in again */
}

void reload_apply_keys(struct loop *loop, struct keyring *fresh)
{
    struct keyring *old = loop->keyring;
    if (fresh == NULL)
        return;
    fresh->own = old->own;
    loop->keyring = fresh;
    zap_set_keyring(&loop->zap, fresh);
    guard_keys_close_revoked(&loop->guard, fresh, &loop->core);
    dealers_set_keyring(&loop->dealers, fresh, &loop->core);
    keyring_destroy(&old);
}

void reload_log_done(struct loop *loop)
{
    struct settings_changes *changes = &loop->reloaded.changes;
    const struct settings_files *files = loop->reloaded.files;
    struct logger_line line;
    loop->reloaded.is_due = false;
    for (int i = 0; i < SETTINGS_FILES; i++) {
        if (files[i].is_changed)
            logger_name_list_add(changes->applied, config_key_name(files[i].key));
    }
    logger_begin(&loop->logger, &line, LOGGER_INFO, "reloaded", clock_wall_ms());
    logger_text(&line, "changed", changes->applied[0] != '\0' ? changes->applied : "nothing");
    if (changes->restart[0] != '\0')
        logger_text(&line, "needs_restart", changes->restart);
    if (changes->overridden[0] != '\0')
        logger_text(&line, "overruled", changes->overridden);
    for (int i = 0; i < SETTINGS_FILES; i++) {
        if (!files[i].is_changed)
            continue;
        logger_number(&line, files[i].name_before, files[i].count_before);
        logger_number(&line, files[i].name, files[i].count);
    }
    logger_end(&line);
}

/* Applies all that was read, and logs it. */
static void apply_reload(struct loop *loop, struct settings_fresh *fresh)
{
    struct settings_changes changes = {.applied = ""};
    struct settings_files files[SETTINGS_FILES];
    const struct shared_files now = local_files_of(loop, fresh);
    bool was_open = config_is_open(loop->config);
    compare_files(loop, fresh, files);
    shared_reload_list_overridden(loop, &now, changes.overridden);
    apply_config(loop, fresh, &changes);
    shared_reload_replace_acl(&loop->shared, loop->config, fresh->acl);
    reload_export_update(&loop->exported_settings, loop->config);
    users_clear(&loop->users);
    loop->users = fresh->users;
    gateway_set_tokens(&loop->gateway, &fresh->tokens);
    gateway_reload(&loop->gateway, loop->config);
    jwt_verifier_set(&loop->jwt, fresh->jwt);
    loop->guard.address_limits.failures_per_min = loop->config->failures_per_address;
    reload_update_revoked(loop);
    core_input_simple(&loop->core, MESH_RECONFIGURED);
    reload_apply_keys(loop, fresh->keys);
    stored_roles_warn(fresh->config, &loop->config->mesh, &loop->users, loop->keyring,
                      loop->shared.acl);
    log_keys_and_warnings(loop, fresh->config);
    if (config_is_open(loop->config) && !was_open)
        warn_open_access(loop);
    if (changes.overridden[0] != '\0')
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "overruled", "entries", changes.overridden, "why",
                   "their local change has no effect, because the shared configuration has them");
    loop->logger.level = loop->config->log_level;
    loop->logger.is_json = loop->config->log_json;
    if (loop->reloaded.is_due) /* the core has just completed the previous reload */
        reload_log_done(loop);
    loop->reloaded = (struct reload_report){.is_due = true, .changes = changes};
    memcpy(loop->reloaded.files, files, sizeof(files));
    if (!mesh_is_reloading(loop->core.mesh))
        reload_log_done(loop);
    shared_reload_retry(loop);
}

void reload_count_errors(struct loop *loop)
{
    uint64_t errors = loop->is_config_invalid;
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        errors += loop->gateway.certificates[i].refused.text[0] != '\0';
    core_input_count(&loop->core, COUNTER_config_errors,
                     errors - mesh_counter(loop->core.mesh, COUNTER_config_errors));
}

void reload_config(struct loop *loop)
{
    static struct config config;
    struct config_error error;
    struct settings_fresh fresh = {.config = &config};
    loop->file_stamp = options_file_stamp(loop->options);
    bool is_valid = read_files(loop, &fresh, &error) && rebuild_acl(loop, &fresh, &error);
    loop->is_config_invalid = !is_valid && !fresh.has_pipe;
    reload_count_errors(loop);
    if (is_valid) {
        apply_reload(loop, &fresh);
        return;
    }
    users_clear(&fresh.users);
    jwt_policy_release(fresh.jwt);
    keyring_destroy(&fresh.keys);
    core_input_count(&loop->core, COUNTER_reloads_failed, 1);
    LOGGER_LOG(&loop->logger, LOGGER_ERROR, "reload-failed", "why", error.text);
}

void reload_poll_file(struct loop *loop)
{
    uint64_t interval_ns = loop->config->reload_interval_ms * CLOCK_MS_NS;
    if (interval_ns == 0 || loop->core.now_ns < loop->file_polled_ns + interval_ns)
        return;
    loop->file_polled_ns = loop->core.now_ns;
    if (options_file_stamp(loop->options) != loop->file_stamp)
        reload_config(loop);
}
