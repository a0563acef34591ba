/* config_check.h - validates the combination of settings. */
#ifndef WEFT_DAEMON_CONFIG_CONFIG_CHECK_H
#define WEFT_DAEMON_CONFIG_CONFIG_CHECK_H

#include "daemon/config/config.h"

/* Checks that the values fit together, and parses the seeds. Call it after all keys are set. */
bool config_check_all(struct config *config, struct config_error *error);

/* The part of config_check_all that determines the node's files, for backups and restores. */
bool config_check_files(struct config *config, struct config_error *error);

#endif
