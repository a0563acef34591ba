/* forwarded.h - the handler's side of a request whose caller is on another node. That node has
 * selected the handler. This one never forwards: if it cannot deliver the request, it replies
 * "moved", which returns the request for another selection. */
#ifndef WEFT_MESH_REQUESTS_FORWARDED_H
#define WEFT_MESH_REQUESTS_FORWARDED_H

#include "mesh/requests/requests.h"

/* Handles REQUEST from a node. An error is a protocol violation. */
enum error forwarded_request(struct requests *requests, struct node *node,
                             const struct message *message);

/* Delivers a node's pack as one entry and one message. Returns false, and changes nothing, if its
 * requests must be handled singly. */
bool forwarded_pack(struct requests *requests, const struct node *node, const struct message *pack);

/* Reroutes another node's reclaimed request to another local handler, or returns it. */
void forwarded_reroute(struct requests *requests, struct inflight *inflight,
                       const struct payload *payload);

#endif
