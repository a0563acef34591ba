/* caller_filter.h - checks a caller's filter on its own node, before it is forwarded. */
#ifndef WEFT_MESH_SERVICE_BASE_CALLER_FILTER_H
#define WEFT_MESH_SERVICE_BASE_CALLER_FILTER_H

#include "mesh/service_base/service_env.h"

enum filter_use { FILTER_USE_READ, FILTER_USE_CHANGE };

/* Validates a local session's filter before it is forwarded. That of a change must not negate a
 * misspelled fixed key. On ERROR_INVALID_FILTER the session has received the diagnostic; other
 * errors mean no memory or no budget. For an HTTP API call, *text is narrowed to exclude the
 * sessions of such calls, and is valid until the pull ends. */
enum error caller_filter_validate(struct service_env *env, struct session *session,
                                  enum filter_use use, struct span *text, uint64_t correlation);

/* Narrows a filter as caller_filter_validate does. Returns false without memory. */
bool caller_filter_narrow(struct service_env *env, const struct session *session,
                          struct span *text);

#endif
