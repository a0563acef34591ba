/* options.h - parses weftd's command line, and merges defaults, file, environment and flags.
 * Memory: points into argv, which must stay valid. */
#ifndef WEFT_DAEMON_CONFIG_OPTIONS_H
#define WEFT_DAEMON_CONFIG_OPTIONS_H

#include "daemon/config/config.h"

enum { OPTIONS_SETTINGS_MAX = 256 };

enum options_action {
    OPTIONS_RUN,
    OPTIONS_CHECK,
    OPTIONS_CHECK_TOKEN,
    OPTIONS_PRINT,
    OPTIONS_BACKUP,
    OPTIONS_VERIFY,
    OPTIONS_RESTORE,
};

struct options {
    enum options_action action;
    const char *file;              /* NULL: none */
    const char *token_file;        /* of --check-token */
    const char *backup_path;       /* of --backup, --verify or --restore; NULL: none */
    const char *shard;             /* of --shard; NULL: none */
    bool accepts_stale;            /* --stale */
    uint64_t file_stamp;           /* options_file_stamp before the file was first read */
    char seeds[CONFIG_LIST_BYTES]; /* all --seed together */
    size_t count;
    struct options_setting {
        char name[64];
        const char *value;
    } settings[OPTIONS_SETTINGS_MAX]; /* in the order of the command line */
};

/* Reads the command line. Ends the process, as argp does, after a usage error (exit 2) and after
 * --help and --version (exit 0). */
void options_read(struct options *options, int argc, char **argv);

/* Returns a number that changes when the configuration file is written or replaced. Returns 0 if
 * there is no regular file. */
uint64_t options_file_stamp(const struct options *options);

/* Applies defaults, file, environment and flags. After an error, the config must not be used. */
bool options_merge(const struct options *options, struct config *config,
                   struct config_error *error);

/* Calls options_merge, then config_check_all. */
bool options_load(const struct options *options, struct config *config, struct config_error *error);

#endif
