/* dispatch.h - queues a request to a local handler or to the handler's node, and reclaims it while
 * it is unsent. The body is not copied here; the queue copies what outlives its frame.
 * Memory: reclaimed messages are copies in scratch memory. */
#ifndef WEFT_MESH_REQUESTS_DISPATCH_H
#define WEFT_MESH_REQUESTS_DISPATCH_H

#include "mesh/node/context.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/requests.h"

void dispatch_deadline(struct requests *requests, struct inflight *inflight, uint32_t timeout_ms);

/* Returns the properties of a local caller that `keys` names, up to REQUEST_PROPERTIES_BYTES_MAX;
 * none without keys. The result is valid until the next call. */
struct span dispatch_properties(struct requests *requests, const struct session *session,
                                struct span keys);

/* Drops the headers if the fields would not fit into a message. That needs both headers and
 * properties near their limits, and handlers authorize by the properties. */
static inline void dispatch_fit_headers(struct request *request)
{
    if (request->headers.bytes > 0 &&
        schema_measure(&request_schema, request) > MESSAGE_FIELDS_BYTES_MAX)
        request->headers = (struct span){0};
}

/* Returns how many replies the node owes a local session. */
static inline uint32_t dispatch_replies_owed(const struct requests *requests,
                                             const struct session *session)
{
    return inflight_of_session(requests->table, session->slot) + session->operations;
}

/* Returns whether a session's queue accepts a message of that size for one of its handlers. Such
 * messages leave space for the replies to the session's own calls, which would close it. */
bool dispatch_has_space(const struct requests *requests, const struct session *session,
                        size_t bytes);

/* Queues the request to a local session, for that registration. Returns ERROR_LIMIT_REACHED, and
 * changes nothing, if its queue is full. */
enum error dispatch_to_session(struct requests *requests, struct inflight *inflight,
                               const struct payload *payload, struct session *session,
                               struct local_handler *local_handler);

static inline enum error dispatch_to_handler(struct requests *requests, struct inflight *inflight,
                                             const struct payload *payload,
                                             struct local_handler *local_handler)
{
    struct session *session = sessions_at(requests->env.sessions, local_handler->session);
    return dispatch_to_session(requests, inflight, payload, session, local_handler);
}

/* Queues the request, with payload->properties and its claim to a slot, to the handler's
 * node. Changes nothing on ERROR_LIMIT_REACHED (the queue is full) and ERROR_CLUSTER_ROUTING (there
 * is no link). */
enum error dispatch_to_node(struct requests *requests, struct inflight *inflight,
                            const struct payload *payload, const struct node *node,
                            struct session_id handler, struct slot_claim claim);

/* Queues the request, or a pack's whole body, on a route that must still be valid
 * (route_cache_matches). Errors as above. */
enum error dispatch_by_route(struct requests *requests, struct inflight *inflight,
                             const struct cached_route *route, struct span body);

/* Cancels the requests in `which`, bits of inflight->open. If those are all open ones and still
 * queued, they are removed from the queue. Otherwise a CANCEL follows each. */
void dispatch_cancel(struct requests *requests, struct inflight *inflight, uint64_t which);

/* Does the same because the caller no longer waits, which counts against the handler's health. */
void dispatch_abandon(struct requests *requests, struct inflight *inflight, uint64_t which);

/* Undoes the dispatch of a single request that never left the queue, including its statistics. */
void dispatch_withdrawn(struct requests *requests, struct inflight *inflight);

struct reclaimed {
    struct reclaimed *next;
    struct message message;
};

/* Removes the REQUESTs and COMMANDs from a link's queue and returns them in order, or NULL. Without
 * memory a message is dropped as if sent. O(queued); copies nothing if there are none. */
struct reclaimed *dispatch_reclaim_link(struct context *context, struct send_queue *queue);

/* Returns whether to reclaim a queued request or pack. */
typedef bool reclaim_predicate(void *user, const struct message *message);

/* Removes the REQUESTs that `predicate` selects (NULL: all) from a session's queue, in order, and
 * replaces each by a CANCEL. Without memory a request stays and is sent. */
struct reclaimed *dispatch_reclaim_session(struct context *context, struct send_queue *queue,
                                           reclaim_predicate *predicate, void *user);

#endif
