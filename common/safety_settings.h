/* safety_settings.h - the settings whose defaults suit a single node or an earlier release, but not
 * a cluster in production. `weftctl init` writes them, `weftd --check-config` advises on them, and
 * docs/operations/production-checklist.md is generated from them.
 * Memory: constant. */
#ifndef WEFT_COMMON_SAFETY_SETTINGS_H
#define WEFT_COMMON_SAFETY_SETTINGS_H

#define SAFETY_DATA_DIR "/var/lib/weft"

enum { SAFETY_SETTINGS_MAX = 32, SAFETY_VALUE_BYTES = 1024 };

enum safety_kind {
    SAFETY_LITERAL, /* `value` is a JSON literal, such as true */
    SAFETY_TEXT,    /* `value` is a string */
    SAFETY_FILE,    /* `value` is the name of a file among the node's data */
    SAFETY_NODES,   /* the number of nodes */
};

struct safety_setting {
    const char *key, *value;
    enum safety_kind kind;
    bool is_in_chart;        /* the Helm chart derives it from its own values */
    const char *consequence; /* of the default, in full sentences */
};

/* The values that depend on the cluster. */
struct safety_site {
    unsigned nodes;
    char file_prefix[240]; /* with a file's name, it fits a setting of 255 bytes */
};

/* Ends with a row whose key is NULL. */
extern const struct safety_setting safety_settings[];

/* Writes the recommended value as JSON, and returns `json`. */
const char *safety_settings_format(const struct safety_setting *setting,
                                   const struct safety_site *site, char json[SAFETY_VALUE_BYTES]);

#endif
