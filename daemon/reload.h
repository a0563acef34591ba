/* reload.h - configuration reload on SIGHUP: applies settings, users and keys, and logs changes. */
#ifndef WEFT_DAEMON_RELOAD_H
#define WEFT_DAEMON_RELOAD_H

#include "daemon/base/logger.h"
#include "daemon/config/config.h"

/* The current settings as text, for sessions to query. */

struct exported_settings {
    struct mesh_setting rows[CONFIG_KEYS];
    char *text; /* all values */
};

/* Publishes the current settings, without secrets, to the core; none without memory. Call it after
 * each change. The struct is initially zeroed. */
void reload_export_update(struct exported_settings *exported, struct config *config);
void reload_export_clear(struct exported_settings *exported);

/* The keys whose value or files changed. */
struct settings_changes {
    char applied[NAME_LIST_BYTES], restart[NAME_LIST_BYTES];
    char overridden[NAME_LIST_BYTES]; /* names that the shared configuration overrides */
};

/* A list that is read from files, before and after the reload. */
struct settings_files {
    enum config_key key;
    const char *name, *name_before; /* in the log */
    size_t count, count_before;
    bool is_changed;
};

enum { SETTINGS_FILES = 4 };

/* The content of the log event `reloaded`, which waits until the reload is in effect. */
struct reload_report {
    bool is_due;
    struct settings_changes changes;
    struct settings_files files[SETTINGS_FILES];
};

struct keyring;
struct loop;

/* Logs the keys, and warns about settings that are valid but probably unintended. */
void reload_log_settings(struct loop *loop);

/* Rereads the configuration, applies the reloadable settings, and logs those that need a restart.
 * After any error, nothing changes. */
void reload_config(struct loop *loop);

/* Updates the gauge config_errors, which raises the condition config-invalid. */
void reload_count_errors(struct loop *loop);

/* Logs loop->reloaded. Call it when that is due and mesh_is_reloading has become false. */
void reload_log_done(struct loop *loop);

/* Reloads if reload.interval has passed, and the configuration file has changed. */
void reload_poll_file(struct loop *loop);

/* Takes ownership of a keyring (NULL: does nothing) and applies it to handshakes, then closes
 * connections and links with revoked keys. This node's own key stays until a restart, because
 * libzmq fixes a port's key at bind. */
void reload_apply_keys(struct loop *loop, struct keyring *fresh);

/* Lists the revoked credentials for the core. Call it at the start, and after each change of users
 * or JWT keys before the core is notified. */
void reload_update_revoked(struct loop *loop);

/* Applies changes of jwt.keys and of the keys from jwt.jwks_url, with the same effect on sessions
 * as HUP. Call it after the verifier has run: it reads the file once a minute. */
void reload_poll_jwt_keys(struct loop *loop);

#endif
