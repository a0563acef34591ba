/* settings.h - loads the configuration of weft-hooks, a JSON file that may have comments.
 * Memory: the struct owns everything; settings_clear frees it and wipes the secrets. */
#ifndef WEFT_CLIENT_HOOKS_SETTINGS_H
#define WEFT_CLIENT_HOOKS_SETTINGS_H

#include <cjson/cJSON.h>
#include <stddef.h>

#include "client/hooks/egress_filter.h"
#include "client/hooks/signature.h"
#include "common/text_file.h"

enum {
    SETTINGS_NETWORKS_MAX = 64,
    SETTINGS_HOOKS_MAX = 256,
    SETTINGS_CONCURRENCY_MAX = 1024, /* each post takes a file descriptor */
};

enum hook_kind { HOOK_REQUEST, HOOK_LOGIN, HOOK_MISSING, HOOK_ROOM };

struct hook_setting {
    enum hook_kind kind;
    const char *name; /* the path, or the name of a step */
    const char *url;
    uint16_t concurrency; /* of a request or login hook; 0: not set */
    bool is_sticky;       /* of a request hook, like the following */
    bool has_share;
    uint16_t share;      /* in hundredths of a percent */
    const char *version; /* NULL: none */
};

struct settings {
    cJSON *root; /* owns the strings */
    const char *servers, *mesh, *principal, *password_file, *key_file, *server_keys;
    const char *ca_file; /* of https and wss servers; NULL: those of the system */
    const char *sign_file;
    bool exposes_errors; /* callers receive the reason of an unexpected failure */
    struct signature_secrets secrets;
    struct network networks[SETTINGS_NETWORKS_MAX];
    size_t networks_count;
    struct hook_setting hooks[SETTINGS_HOOKS_MAX];
    size_t hooks_count;
};

/* Returns the prefix of such a hook's key in the file, such as "request ". */
const char *settings_kind(enum hook_kind kind);

/* Loads the file and the secrets that it names. On error returns false, with a message and its
 * location in `errmsg`; nothing needs clearing then. */
bool settings_load(const char *path, struct settings *settings,
                   char errmsg[TEXT_FILE_ERRMSG_BYTES]);
void settings_clear(struct settings *settings);

#endif
