/* concurrency.h - enforces a handler's `concurrency`. Its node does so too, but not for direct
 * requests, and a new node does not know what still runs.
 *
 * Each request or login for such a handler is a job, to which `user` of its slot points:
 *
 *     WAITING -> RUNNING -> CANCELLED
 *
 * A job in the last two states counts against the limit. Every job ends with exactly one answer to
 * the node, unless its connection is lost or closed, because that answer frees the node's slot.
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
    struct list ready; /* limiters that can start a waiting job, in turn */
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

/* Makes a job of a new slot. Returns true if it is to start now. Otherwise it waits with a copy of
 * the message, or it was refused and the slot is released. timeout_ms 0: no deadline. */
bool concurrency_admit(struct limiter *limiter, struct slot *slot, const struct message *message,
                       uint32_t timeout_ms);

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
