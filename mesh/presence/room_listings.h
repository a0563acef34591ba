/* room_listings.h - the queries ROOM_USERS and ROOMS. Their rows are in scratch memory. */
#ifndef WEFT_MESH_PRESENCE_ROOM_LISTINGS_H
#define WEFT_MESH_PRESENCE_ROOM_LISTINGS_H

#include "mesh/presence/presence.h"
#include "mesh/service_base/command_result.h"

/* Executes the query on this node's view, with as many rows as fit. `total` counts all. */
void room_listings_query(struct presence *presence, const struct session *requester,
                         const struct command *command, struct command_result *reply);

#endif
