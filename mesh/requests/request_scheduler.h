/* request_scheduler.h - gives free slots (handler_slots.h) to waiting requests (request_queues.h),
 * and sheds those whose time has run out. It runs between frames, so that no routing nests within
 * the handling of a response. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_SCHEDULER_H
#define WEFT_MESH_REQUESTS_REQUEST_SCHEDULER_H

#include "mesh/requests/requests.h"

/* Assigns the slots that local handlers have freed. O(1) if there are none. */
void request_scheduler_update(struct requests *requests);

/* Handles OFFER: sends a waiting request, or declines. An error is a protocol violation. */
enum error request_scheduler_offer(struct requests *requests, const struct node *node,
                                   const struct message *message);

/* Serves all lanes, because workers may have come or gone, and sheds late requests. */
deadline_fn request_scheduler_poll;

#endif
