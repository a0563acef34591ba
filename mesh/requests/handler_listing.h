/* handler_listing.h - updates what the directory says about a local request handler. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_LISTING_H
#define WEFT_MESH_REQUESTS_HANDLER_LISTING_H

#include "mesh/requests/requests.h"

/* Returns the `identity` of struct handler_value for a session's handlers. */
uint64_t handler_listing_identity(const struct session *session);

/* Brings a request handler's value in the directory up to date with its record. One log entry
 * replaces the value, so no node misses the handler. Does nothing if the value is the same, if the
 * handler is unlisted, or without memory. Invalidates pointers into the directory, such as those of
 * a handler_pool. */
void handler_listing_update(struct requests *requests, const struct local_handler *local_handler);

#endif
