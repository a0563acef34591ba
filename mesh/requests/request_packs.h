/* request_packs.h - forwards a client's pack to one path (proto/pack.h) as one entry and one
 * message, without a copy, at the cost of one request. request_batch.h makes packs of other
 * requests. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_PACKS_H
#define WEFT_MESH_REQUESTS_REQUEST_PACKS_H

#include "mesh/requests/requests.h"

/* Sends the pack on the cached route, and removes what it has sent from *pack. That may be only a
 * part, if the handler's run ends. Returns false, and changes nothing, if the pack does not match
 * the route. The caller then handles the first request alone, which caches its route, and retries
 * the rest. */
bool request_packs_from_session(struct requests *requests, const struct session *session,
                                struct message *pack);

#endif
