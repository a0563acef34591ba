/* state_folder.h - the default location of a node's files:
 *
 *     BASE/CLUSTER_HOST_PORT/topics, shared
 *
 * BASE is systemd's $STATE_DIRECTORY, or else `weft` in the user's XDG state directory. HOST is the
 * configured one, because a detected address can change between two starts. */
#ifndef WEFT_DAEMON_CONFIG_STATE_FOLDER_H
#define WEFT_DAEMON_CONFIG_STATE_FOLDER_H

#include "daemon/config/config.h"

/* Gives topics.file and shared.file their defaults, and sets config->state_folder if topics.file
 * has one. Their origin stays `default`. Call it after `host` is parsed. It does not access the
 * disk. Returns false if the environment names no base, or a path would be too long. */
bool state_folder_resolve(struct config *config, struct config_error *error);

/* Creates the folder and its missing parents with mode 0700. Does nothing if the node has none. */
bool state_folder_create(const struct config *config, struct config_error *error);

/* Returns whether state_folder_create would succeed, without creating anything. */
bool state_folder_check(const struct config *config, struct config_error *error);

/* Returns whether the node has a default folder that does not exist yet. */
bool state_folder_is_missing(const struct config *config);

/* Returns whether the node has a default folder, and another process has locked its topics file. */
bool state_folder_is_in_use(const struct config *config);

#endif
