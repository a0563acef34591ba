/* responses.h - completes requests, with the handler's response or an error of weft's own. Every
 * in-flight entry ends in this file, so each request has exactly one outcome. */
#ifndef WEFT_MESH_REQUESTS_RESPONSES_H
#define WEFT_MESH_REQUESTS_RESPONSES_H

#include "mesh/requests/requests.h"

#define RESPONSES_TIMED_OUT "no response before the request's deadline"

/* Handles RESPONSE from a local handler. A late or duplicate one is dropped and counted, with
 * ERROR_OK. After an error the message is malformed and the request stays open. */
enum error responses_from_session(struct requests *requests, struct session *session,
                                  const struct message *message);

/* Handles RESPONSE from the handler's node. As above; an error is a protocol violation. */
enum error responses_from_node(struct requests *requests, struct node *node,
                               const struct message *message);

/* Relays RESPONSES unchanged if they complete all open requests of a pack. Returns false, and
 * changes nothing, if they must be handled one by one. */
bool responses_pack(struct requests *requests, enum inflight_end_type end_type, uint32_t slot,
                    const struct message *pack);

/* Finds the entry with that open request, if this end serves it; else returns NULL. */
struct inflight *responses_find_served(struct requests *requests, enum inflight_end_type end_type,
                                       uint32_t slot, uint64_t number);

/* Sends the outcome to the caller, once for each open request, and releases the entry. */
void responses_end(struct requests *requests, struct inflight *inflight, enum error outcome,
                   struct span text);

/* Releases the entry without a response. Counts the outcome if the request began here. */
void responses_forget(struct requests *requests, struct inflight *inflight, enum error outcome);

/* Detaches the entry from a lost handler, so that it can be retried. */
void responses_lost(struct requests *requests, struct inflight *inflight);

/* Returns the request to the caller's node, because the selected handler is no longer here. The
 * response carries path, type and value; for a direct request also the known owner, or 0. */
void responses_end_moved(struct requests *requests, struct inflight *inflight,
                         const struct payload *payload, uint64_t owner, enum hand_back reason);

/* Sends the outcome of a request that never got an entry. */
void responses_refuse(struct requests *requests, struct session *session, uint64_t correlation,
                      enum error outcome, struct span text);

/* Returns the counter of an outcome. Outcomes without a counter of their own share one. */
enum counter responses_counter(enum error outcome);

#endif
