/* lost_sessions.h - what mesh/emit offers for sessions whose host is unreachable: finding them by
 * name, learning their fate, and keeping their messages until they continue elsewhere. */
#ifndef WEFT_MESH_EMIT_API_LOST_SESSIONS_H
#define WEFT_MESH_EMIT_API_LOST_SESSIONS_H

#include "mesh/emit/recovery/hints.h"         /* accounting for stored hints and their losses */
#include "mesh/emit/recovery/lost_hosts.h"    /* fates, and the shards that are kept */
#include "mesh/emit/recovery/routing_pause.h" /* the pause at the end of a partition */
#include "mesh/emit/recovery/session_names.h" /* names, tombstones and stubs in the directory */
#include "mesh/emit/routing/session_routes.h" /* adopting the hints of a lost node */

#endif
