/* scan_queue.h - decides when a command or a request may scan the sessions.
 *
 * While scans have used their share of the time (mesh/filter/filter_pacer.h), the next one stays in
 * the backlog, before anything has been done for it. The callers then take turns, one scan each.
 * What a caller sends later waits behind it: on its own node all of its input, on the other nodes
 * its commands and requests. A scan that does not get its turn in time is answered with an error.
 * Memory: fixed size, part of struct backlog, which holds the messages. */
#ifndef WEFT_MESH_LOOP_SCAN_QUEUE_H
#define WEFT_MESH_LOOP_SCAN_QUEUE_H

#include "mesh/filter/filter.h"
#include "mesh/mesh.h"
#include "mesh/sessions/sessions.h"

/* With this many, a round of scans of 1 ms each takes a third of the default timeout. */
enum { SCAN_QUEUE_CALLERS_MAX = 1024 };

/* The scan that one caller waits for. */
struct scan_waiter {
    uint8_t kind; /* of its message; 0: none */
    uint64_t correlation;
    uint64_t pinged_ns; /* when it began to wait, or its client was last pinged */
};

struct scan_queue {
    struct filter_pacer *pacer;
    uint64_t turn_ns;      /* when the last scan ran, or the first caller began to wait */
    uint64_t due_ns;       /* of the next turn; 0: not known until the last scan has been charged */
    uint64_t poll_ns;      /* when a waiting caller may have to give up, or needs a ping */
    uint32_t peer_callers; /* sources of the stream BACKLOG_CALLS */
    uint32_t pack_left;    /* the last requests of the client's current pack, which must wait */
    bool is_serving;       /* the current source comes from the queue .. */
    bool has_turn;         /* .. and may run one scan */
    bool is_blocked;       /* the message just checked must wait */
    struct scan_waiter newcomer; /* of that message, if its caller has no source yet */
};

/* A message that may have to scan, and its situation in the backlog. */
struct scan_call {
    struct session *session; /* NULL: it comes from the peer `sender` */
    uint64_t sender;
    const struct message *message;
    struct scan_waiter *waiter;
    bool is_first;       /* no caller is waiting */
    bool is_crowded_out; /* it cannot wait */
    /* The caller's queued input, or NULL, and whether it has a CANCEL with that number. */
    const void *source;
    bool (*has_cancel)(const void *source, uint64_t correlation);
};

enum scan_verdict {
    SCAN_RUN,   /* handle the message now; this is also the verdict on all that do not scan */
    SCAN_WAIT,  /* keep it, and check it again */
    SCAN_TAKEN, /* skip it: its caller has the answer */
};

void scan_queue_init(struct scan_queue *queue, struct filter_engine *filters);

/* Decides on a message, and sends the error if it is refused. Malformed ones get SCAN_RUN. */
enum scan_verdict scan_queue_check(struct mesh *mesh, const struct scan_call *call);

/* Returns whether a peer's message must stay behind its caller's scans, and sets its key. */
bool scan_queue_find_caller(uint64_t sender, const struct message *message, uint64_t *caller);

/* Sets and returns has_turn: whether the caller that has waited longest may scan now. */
bool scan_queue_grant_turn(struct scan_queue *queue, uint64_t now_ns);

/* Returns whether all waiting messages must be checked again now. */
bool scan_queue_begin_poll(struct scan_queue *queue, uint64_t now_ns);

/* Returns when the queue or the pacer needs a tick; UINT64_MAX: never. */
uint64_t scan_queue_deadline_ns(const struct scan_queue *queue, bool has_callers);

#endif
