/* concurrency.h - enforces a handler's `concurrency`. Its node does so too, but it sends requests
 * ahead, and does not count direct ones.
 *
 * Each request or login for such a handler is a job, to which `user` of its slot points:
 *
 *     WAITING -> RUNNING -> CANCELLED
 *
 * A job in the last two states counts against the limit. Every job ends with exactly one answer to
 * the node, unless its connection is lost or closed, because that answer frees the node's slot.
 * A waiting job can also be handed back to its node, which gives it to another worker.
 *
 * A node counts only the jobs that it has sent to the present registration, and forgets the
 * cancelled ones when the session resumes. The others are reported to it as `occupied`.
 * Memory: a slot owns its job. A limiter lives until its handler and its jobs have gone. */
#ifndef WEFT_CLIENT_LIB_API_CONCURRENCY_H
#define WEFT_CLIENT_LIB_API_CONCURRENCY_H

#include "client/lib/core/slot_table.h"
#include "common/list.h"
#include "proto/envelope.h"
#include "proto/request.h"

/* Beyond this, a client's further requests are refused instead of waiting. Their number is limited
 * by in_flight_max. */
enum { CONCURRENCY_WAITING_BYTES_MAX = 64 << 20 };

struct limiter; /* the limit and the FIFO of one handler */

struct concurrency {
    /* The client has had a limiter. It then answers whatever it drops, because a request does not
     * show for which registration the node counts it: that one may have been removed since. */
    bool is_used;
    /* A job's callback has taken long, so its response must leave, and recalls must be read, before
     * the next one starts. */
    bool has_blocked;
    bool is_report_due; /* `occupied` of a limiter may have changed */
    struct list ready;  /* limiters that can start a waiting job, in turn */
    size_t waiting_bytes;
};

/* A job that has left its FIFO, for its handler's callback. */
struct turn {
    struct slot *slot;
    enum handler_kind kind; /* of the handler */
    struct span path;
    uint32_t timeout_ms;      /* what is left */
    struct span fields, body; /* of its message, in `memory` */
    uint8_t *memory;
};

/* Creates the limiter of a handler, whose path must outlive it. Returns NULL without memory. */
struct limiter *concurrency_attach(struct weft_client *client, enum handler_kind kind,
                                   const char *path, uint16_t limit);

/* Ends the limiter (NULL: none) of a handler that is removed, and refuses its waiting jobs. */
void concurrency_detach(struct limiter *limiter);

bool concurrency_has_waiting(const struct limiter *limiter);

/* Hands back the waiting jobs that were sent ahead, because the handler is being unregistered, and
 * later ones that would have to wait. limiter may be NULL. */
void concurrency_stop(struct limiter *limiter);

/* Returns how many jobs of a limiter (NULL: none) the present node does not count. */
uint16_t concurrency_occupied(const struct limiter *limiter);

/* Notes a new connection, before the handlers are registered at a new node. */
void concurrency_on_open(struct weft_client *client, bool is_same_node);

/* Notes that the node counts none of the present jobs, because the handler is registered again. */
void concurrency_on_register(struct limiter *limiter);

/* Makes a job of a new slot. Returns true if it is to start now. Otherwise it waits with a copy of
 * the message, or it was refused or handed back and the slot is released. timeout_ms 0: no
 * deadline. */
bool concurrency_admit(struct limiter *limiter, struct slot *slot, const struct message *message,
                       uint32_t timeout_ms, bool may_hand_back);

/* Sets has_blocked if the callback of a job that began then has taken long. */
void concurrency_after_callback(struct weft_client *client, uint64_t started_ns);

/* Sets run_us and wait_us of the response of a job that ends now, if its handler reports them. */
void concurrency_set_times(const struct slot *slot, struct response *response);

/* Removes the deadline of a request's job, if it has a job, because its stream has begun. */
void concurrency_drop_deadline(const struct slot *slot);

/* Hands back a recalled request, unless it has started. */
void concurrency_recall(struct slot *slot);

/* Hands back the request being read, which has no slot. */
void concurrency_hand_back_unread(struct weft_client *client, uint64_t correlation);

/* Takes the next job that can start, and drops expired ones on the way. Returns false if there is
 * none. Otherwise call concurrency_end_turn after the callback. */
bool concurrency_next(struct weft_client *client, uint64_t now_ns, struct turn *turn);
void concurrency_end_turn(struct turn *turn);

/* Ends a job that the program has answered, and releases its slot. Returns WEFT_CANCELLED if it had
 * been cancelled, otherwise WEFT_OK. */
enum weft_error concurrency_finish(struct slot *slot);

/* Cancels a request or login, with or without a job. Its slot is released, unless it is a job that
 * has started. Returns whether the program is to be notified. */
bool concurrency_cancel(struct slot *slot);

/* Returns whether the slot of a request or login remains only to count against a limit. */
bool concurrency_is_cancelled(const struct slot *slot);

/* Answers the request or login being read, which is dropped without a slot, if `is_used`. */
void concurrency_drop(struct weft_client *client, enum slot_kind kind, uint64_t correlation);

/* Frees all jobs without answering them. Call it before the slots are freed. */
void concurrency_clear(struct weft_client *client);

#endif
