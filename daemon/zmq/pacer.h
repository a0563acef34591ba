/* pacer.h - backpressure from the libzmq threads that write to clients.
 *
 * Frames for clients pass through such a thread in order, and it needs longer for one than the
 * loop. With thousands of subscribers, frames of updates would pile up there, and a response to any
 * other client would wait behind them. So marks go through the thread and come back:
 *
 *     loop -- frames, mark, frames, mark --> libzmq's thread --> clients
 *      ^                                          |
 *      '------------------ marks -----------------'
 *
 * While PACER_MARKS_MAX of them are in flight, the core withholds frames that contain only updates.
 * With several threads, each has a lane for its own copy of a mark, and the slowest one counts.
 * Memory: a socket, and for each lane another one and an abstract Unix socket. */
#ifndef WEFT_DAEMON_ZMQ_PACER_H
#define WEFT_DAEMON_ZMQ_PACER_H

#include "daemon/base/core_input.h"
#include "daemon/base/poller.h"
#include "daemon/zmq/socket_threads.h"

struct pacer {
    struct pacer_lane {
        void *out;
        uint32_t marks; /* in flight */
    } lanes[SOCKET_THREADS_CLIENTS_MAX];
    uint8_t lanes_count; /* 0: there are no sockets, and nothing is paced */
    void *back;          /* receives the marks of all lanes, each the number of its lane */
    uint64_t given;      /* update frames produced when the last mark was sent */
    uint64_t bypassed;   /* update frames of this pull that went to the web port */
    uint64_t marked_ns;
    uint32_t marks; /* in flight on the slowest lane */
};

/* Without sockets the pacer does nothing. */
void pacer_open(struct pacer *pacer, void *context, struct poller *poller);
void pacer_close(struct pacer *pacer);

/* Sends a mark if enough updates were pulled since the last one. */
void pacer_after_pull(struct pacer *pacer, struct core_input *core);

/* Receives returned marks. */
void pacer_on_readable(struct pacer *pacer, struct core_input *core);

#endif
