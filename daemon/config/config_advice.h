/* config_advice.h - the advice of --check-config on common/deployment_settings.h. */
#ifndef WEFT_DAEMON_CONFIG_CONFIG_ADVICE_H
#define WEFT_DAEMON_CONFIG_CONFIG_ADVICE_H

#include <stdio.h>

#include "daemon/config/config.h"

/* Prints the deployment settings that a checked configuration does not mention, as lines for its
 * file. Prints nothing if there are none, or if the node is not configured for a cluster. */
void config_advice_print(const struct config *config, FILE *out);

#endif
