/* storage_check.h - the part of `weftctl check cluster` that --storage adds. */
#ifndef WEFT_CLIENT_CTL_STORAGE_CHECK_H
#define WEFT_CLIENT_CTL_STORAGE_CHECK_H

#include "client/weft_nodes.h"

/* The values are Nagios exit codes. */
enum storage_health { STORAGE_OK, STORAGE_WARNING, STORAGE_CRITICAL };

/* Evaluates the counters of all nodes, of which `expected` should be members, and appends the
 * findings to the text. */
enum storage_health storage_check(const struct weft_result *counters, uint32_t expected, char *text,
                                  size_t text_bytes);

#endif
