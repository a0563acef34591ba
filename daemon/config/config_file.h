/* config_file.h - reads the configuration file: JSON with comments. Sections are nested or dotted:
 * "gossip": {"period_ms": 400} is the same as "gossip.period_ms": 400. */
#ifndef WEFT_DAEMON_CONFIG_CONFIG_FILE_H
#define WEFT_DAEMON_CONFIG_CONFIG_FILE_H

#include "daemon/config/config.h"

/* Sets the keys from the file; "-" is standard input. Returns false if it is unreadable or invalid,
 * with path, line and column in the error. Earlier keys may then be set. */
bool config_file_read(struct config *config, const char *path, struct config_error *error);

/* Parses a text in memory likewise, and overwrites its comments. text[bytes] must be NUL. */
bool config_file_parse(struct config *config, const char *path, char *text, size_t bytes,
                       struct config_error *error);

#endif
