/* foreign_prefix.h - warns of MQTT clients that use EMQX's $queue/ or $delayed/. These are ordinary
 * levels here, so such a client would otherwise miss its messages without any error. */
#ifndef WEFT_MESH_EMIT_PUBLISH_FOREIGN_PREFIX_H
#define WEFT_MESH_EMIT_PUBLISH_FOREIGN_PREFIX_H

#include "mesh/sessions/sessions.h"

/* Logs a warning if the parsed path or selector has such a prefix, once per connection. */
void foreign_prefix_check(struct context *context, const struct session *session, struct span path);

#endif
