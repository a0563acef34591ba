/* streams.h - tells subscribers of the HTTP API what comes, as server-sent events. Each has a
 * session of its own, so that a slow one delays nobody.
 *
 *     id: k3Vd9QmX2aL                          where to go on after a lost connection
 *     data: {"path":"shop/tea","value":12,..}  a value, a change or a message
 *     event: added                             what follows the value that came before
 *     event: ready                             all that there was has come
 *     event: gone, event: missed               a topic is removed; so many messages are lost
 *     event: list, entered, updated, left      of a room: see room_events.h
 *
 * Functions: stream_.
 * Memory: what its client has not taken, and up to STREAM_PLACES paths. */
#ifndef WEFT_DAEMON_WEB_API_STREAMS_H
#define WEFT_DAEMON_WEB_API_STREAMS_H

#include "daemon/web/api/callers.h"
#include "daemon/web/api/room_events.h"

enum {
    STREAM_PLACES = 16, /* paths whose last message an id names */
    STREAM_ID_BYTES_MAX = 4096,
};

#define STREAM_ID_IS_NONE "Last-Event-ID must be the last id of an earlier stream"

struct stream_place {
    uint64_t term, instance, n, number;
    uint16_t path_bytes;
    char path[PATH_BYTES_MAX];
};

struct stream {
    struct caller *caller; /* NULL: it has ended */
    struct page out;       /* to be written */
    unsigned unanswered;   /* subscriptions */
    bool is_open;          /* the node has accepted all */
    int status;            /* else: why not; `out` has the answer */
    bool is_over;          /* nothing follows what is in `out` */
    uint64_t wrote_ns;
    struct stream_place *places; /* the newest last */
    unsigned places_count;
    struct selectors selectors; /* the texts are the caller's .. */
    struct span room;           /* .. as is this; empty: none */
    uint32_t last;              /* as in SUBSCRIBE */
    bool takes_pieces;          /* gets `added` */
    struct room_events users;
    void (*wants_out)(struct stream *stream); /* `out` has something */
};

/* Begins a stream. Set selectors, room, last, takes_pieces and wants_out before. id: of the last
 * event that its client got; empty: none. Returns why that can't be, or the code ERROR_OK. */
struct call_failure stream_open(struct stream *stream, struct callers *callers, struct span token,
                                const union socket_address *address, struct span id);

/* Call it when `out` was written: it is emptied, and more may come. */
void stream_written(struct stream *stream, uint64_t now_ns);

/* Says something if there was nothing for a while, so that proxies keep the connection. */
void stream_keep(struct stream *stream, uint64_t now_ns);

void stream_close(struct stream *stream);

#endif
