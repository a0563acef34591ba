/* publishing.h - what mesh/emit offers for durable sessions as publishers: their wills, their level
 * 2 keys, and their messages that are still in the window when they move. */
#ifndef WEFT_MESH_EMIT_API_PUBLISHING_H
#define WEFT_MESH_EMIT_API_PUBLISHING_H

#include "mesh/emit/publish/publish.h" /* validating and emitting a will */
#include "mesh/emit/publish/window.h"  /* keys, and messages that are left behind */

#endif
