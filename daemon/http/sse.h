/* sse.h - translates a subscription into server-sent events. Each stream has a session of its own,
 * so that a slow one delays no other.
 *
 *     id: k3Vd9QmX2aL                          where to resume after a lost connection
 *     data: {"path":"shop/tea","value":12,..}  a value, a change or a message
 *     event: added                             what follows the value that came before
 *     event: emitted                           an emitted message
 *     event: ready                             the snapshot is complete
 *     event: gone, event: missed               a topic is removed; a count of lost messages
 *     event: list, entered, updated, left      of a room: see sse_presence.h
 *
 * Memory: unsent output, and up to SSE_CURSORS_MAX paths. */
#ifndef WEFT_DAEMON_HTTP_SSE_H
#define WEFT_DAEMON_HTTP_SSE_H

#include "daemon/http/api_sessions.h"
#include "daemon/http/sse_presence.h"

enum {
    SSE_CURSORS_MAX = 16, /* paths whose last message an id names */
    SSE_ID_BYTES_MAX = 4096,
    SSE_CACHE_ENTRIES = 64,
};

/* The updates of the latest shared frame as JSON, so that a thread renders each once and not once
 * per subscriber. Zeroed: empty. */
struct sse_cache {
    struct sse_rendered {
        uint64_t payload_id;
        unsigned index;
        struct bytebuf json;
    } entries[SSE_CACHE_ENTRIES];
};

struct sse_stream {
    /* Set before sse_open: */
    struct selectors selectors; /* the texts are borrowed .. */
    struct span room;           /* .. as is this; empty: none */
    uint32_t last;              /* as in SUBSCRIBE */
    bool takes_pieces;          /* gets `added` */
    bool late, amendments;      /* as in SUBSCRIBE */
    bool emitted;               /* gets emitted messages too */
    struct sse_cache *cache;
    /* Called when `out` is to be written, or the stream is over. It may free a stream that is over
     * and not open. */
    void (*output)(struct sse_stream *stream);
    bool (*is_blocked)(const struct sse_stream *stream); /* until sse_resume */
    /* The stream's own: */
    struct local_session *session; /* NULL: it has ended */
    struct bytebuf out;
    unsigned unanswered; /* subscriptions */
    bool is_open;        /* the core has accepted all of them */
    bool is_over;        /* nothing follows what is in `out` */
    int status;          /* if it is over and not open: the HTTP status; `out` has the error */
    uint64_t written_ns;
    struct sse_cursor *cursors[SSE_CURSORS_MAX]; /* the newest last */
    unsigned cursors_count;
    struct sse_presence users;
};

struct sse_client {
    const union socket_address *address;
    struct span token, cookie; /* at most one of them */
    struct span last_id;       /* of the last event that it received; empty: none */
};

/* Begins a stream. Returns an error, whose code is ERROR_OK on success. */
struct api_error sse_open(struct sse_stream *stream, struct io_context *io,
                          const struct sse_client *client);

/* Ends the stream with an error, and calls `output`. */
void sse_fail(struct sse_stream *stream, const struct api_error *error);

/* Replaces `out` by an event that only sets the client's reconnection delay. */
void sse_set_retry_only(struct sse_stream *stream);

/* Empties `out` after it was written. */
void sse_written(struct sse_stream *stream);

/* Continues after the stream was blocked. */
void sse_resume(struct sse_stream *stream);

/* Sends a comment if the stream has been quiet, so that proxies keep the connection. */
void sse_heartbeat(struct sse_stream *stream, uint64_t now_ns);

void sse_close(struct sse_stream *stream);
void sse_clear_cache(struct sse_cache *cache);

#endif
