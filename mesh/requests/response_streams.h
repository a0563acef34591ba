/* response_streams.h - relays the pieces of streamed responses and their acknowledgements, and
 * enforces the window and the timeouts. A stream is an in-flight request like any other, so losses,
 * cancellations and drains need nothing of their own, and its RESPONSE is its only end. */
#ifndef WEFT_MESH_REQUESTS_RESPONSE_STREAMS_H
#define WEFT_MESH_REQUESTS_RESPONSE_STREAMS_H

#include "mesh/requests/requests.h"

/* Handle STREAM_DATA and STREAM_ACK. After an error the message is malformed. */
enum error response_streams_from_session(struct requests *requests, struct session *session,
                                         const struct message *message);
enum error response_streams_from_node(struct requests *requests, const struct node *node,
                                      const struct message *message);

/* Ends the request of a STREAM_DATA that the node does not accept from its handler. */
void response_streams_refuse(struct requests *requests, const struct session *session,
                             uint64_t number, const char *why);

/* Ends the streams that the session may no longer call or serve. Unlike other requests, they could
 * otherwise continue without a limit. */
void response_streams_recheck(struct requests *requests, const struct session *session);

/* Frees the state of all streams, before the table of requests is destroyed. */
void response_streams_clear(struct requests *requests);

#endif
