/* scatter.h - scatter-gather for requests to a filter, on the caller's node. Every node counts its
 * matching sessions, then sends them the request as fast as the caller reads. The caller receives
 * the number of sessions, then each session's response, then the final outcome.
 * Memory: a fixed table (mesh/base/records.h), and about 200 bytes of MEMORY_QUEUES per node and
 * request. */
#ifndef WEFT_MESH_REQUESTS_SCATTER_H
#define WEFT_MESH_REQUESTS_SCATTER_H

#include "mesh/base/records.h"
#include "mesh/requests/requests.h"
#include "mesh/service_base/reply_tracker.h"

enum {
    SCATTER_MAX = 256, /* requests that began here; each has a share on every node */
    SCATTER_PER_SESSION_MAX = 16,
    SCATTER_SENT_MAX = 1 << 24, /* sessions of one node; a larger number is invalid */
};

/* One node's part: PENDING until it has counted its sessions, then RECEIVED. */
struct scatter_node {
    struct tracked_node tracked;
    char name[NAME_BYTES_MAX];
    const char *reason;
    uint32_t sent, allowed, answered, failed;
    uint8_t *received; /* a bit per session with an outcome, to detect duplicates */
};

struct scatter {
    struct record record;
    bool is_sending;
    uint32_t requester; /* slot of the caller's session */
    uint8_t *path;
    size_t path_bytes;
    uint64_t correlation;
    uint64_t started_ns, ends_ns;
    uint8_t gaps; /* bits of enum result_gap: matching sessions may not have been counted */
    struct deadline deadline;     /* the next poll of the queue, or the timeout */
    struct reply_tracker replies; /* struct scatter_node */
    uint32_t next_node;
    uint32_t sent, ended;          /* sums over the nodes */
    uint32_t allowed, outstanding; /* sessions released for sending; those without an outcome */
    uint32_t window;
    size_t largest_bytes; /* largest PART so far */
};

bool scatter_init(struct requests *requests);
void scatter_clear(struct requests *requests);

/* Finds a session's request by any of `count` consecutive numbers, or returns NULL. */
struct scatter *scatter_find(const struct requests *requests, uint32_t requester,
                             uint64_t correlation, uint32_t count);

void scatter_check(const struct requests *requests);

enum {
    SCATTER_GRACE_MS = 250,   /* added to the deadline, for the nodes' last responses */
    SCATTER_POLL_MS = 20,     /* poll interval while the caller's queue is full */
    SCATTER_WINDOW_FIRST = 8, /* initial window, in sessions; it doubles as responses arrive */
};

/* Handles a local session's REQUEST to a filter. It gets a RESPONSE, or ERROR for a bad filter. */
void scatter_from_session(struct requests *requests, struct session *session,
                          struct request *request, struct payload *payload, uint64_t number,
                          uint32_t timeout_ms);

/* Handles CANCEL from the caller. Does nothing if there is no such request. */
void scatter_cancel(struct requests *requests, const struct session *session, uint64_t number);

/* Handle SPREAD and PART from another node. An error is a protocol violation. */
enum error scatter_spread_from_node(struct requests *requests, const struct node *node,
                                    const struct message *message);
enum error scatter_part_from_node(struct requests *requests, const struct node *node,
                                  const struct message *message);

/* Records the outcome of one session on `node`, which may be this node. */
void scatter_part(struct requests *requests, const struct node *node, uint64_t number,
                  const struct part *part, struct span body);

/* Fails the outstanding part of a node after it, or the link to it, is lost. */
void scatter_node_lost(struct requests *requests, const struct node *node);
void scatter_session_ended(struct requests *requests, const struct session *session);

/* Ends the requests that the session is no longer permitted to send. Their recipients get a
 * CANCEL. */
void scatter_permissions_changed(struct requests *requests, const struct session *session);

#endif
