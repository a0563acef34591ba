/* read_ahead.h - the frames that were read from a connection before their turn.
 *
 * Requests collect in the socket while a handler blocks, and the CANCEL of one that expires there
 * is behind it in the stream. A client that has fallen behind therefore reads all that has arrived
 * before it starts a request. The frames wait here with the time at which they were read, and their
 * CANCELs are noted. They are still dispatched in order and use credit only then, so the order of
 * callbacks, flow control and resumption are as if they had stayed in the socket.
 * Memory: none unless frames wait; then about a flow control window. Empty when zeroed. */
#ifndef WEFT_CLIENT_LIB_NET_READ_AHEAD_H
#define WEFT_CLIENT_LIB_NET_READ_AHEAD_H

#include <zmq.h>

#include "proto/span.h"

struct read_ahead_frame {
    zmq_msg_t bytes;
    uint64_t read_ns;
    struct read_ahead_frame *next;
};

struct read_ahead_cancel {
    uint64_t correlation;
    bool is_recall;
};

struct read_ahead {
    struct read_ahead_frame *first, *last;
    size_t bytes;
    struct read_ahead_cancel *cancels; /* those that have not been dispatched, in order */
    size_t cancels_begin, cancels_end, cancels_capacity;
};

/* Appends a frame that was allocated with malloc, and notes its CANCELs. */
void read_ahead_push(struct read_ahead *ahead, struct read_ahead_frame *frame);

/* Moves the oldest frame, which must exist, into `bytes`. Returns when it was read. */
uint64_t read_ahead_pop(struct read_ahead *ahead, zmq_msg_t *bytes);

/* Notes the CANCELs among these messages. Without memory, some are left out. */
void read_ahead_note_cancels(struct read_ahead *ahead, struct span messages);

/* Returns the first CANCEL with this correlation that is yet to be dispatched, or NULL. */
static inline const struct read_ahead_cancel *read_ahead_find_cancel(const struct read_ahead *ahead,
                                                                     uint64_t correlation)
{
    for (size_t i = ahead->cancels_begin; i < ahead->cancels_end; i++) {
        if (ahead->cancels[i].correlation == correlation)
            return &ahead->cancels[i];
    }
    return nullptr;
}

/* Returns whether a CANCEL with these fields is a recall. */
bool read_ahead_is_recall(struct span fields);

/* Forgets a CANCEL that is being dispatched: a reassigned request may return with that number. */
void read_ahead_on_cancel(struct read_ahead *ahead, uint64_t correlation);

/* Frees everything. Frames are wiped, because they may have credentials. */
void read_ahead_clear(struct read_ahead *ahead);

#endif
