/* weft_streams.h - streamed responses: a handler answers with any number of pieces, which the
 * caller receives in order, each once, followed by exactly one end. A slow caller slows the handler
 * down. See weft.h for the rules on threads, memory, callbacks and errors.
 *
 * The caller:
 *
 *     static void on_piece(struct weft_client *client, const struct weft_piece *piece, void *user)
 *     ..
 *     if (weft_stream_wait(client, "report", NULL, NULL, on_piece, NULL)->outcome == WEFT_OK)
 *         puts("complete");
 *
 * The handler, whose request callback calls this function once:
 *
 *     static void send_rows(struct weft_client *client, uint64_t responder, enum weft_error error,
 *                           void *user)
 *     {
 *         struct report *report = user;
 *         while (error == WEFT_OK && report->next < report->count) {
 *             error = weft_stream_write(client, responder, &report->rows[report->next], send_rows,
 *                                       report);
 *             report->next += error == WEFT_OK;
 *         }
 *         if (error == WEFT_OVERLOADED)
 *             return; // the window is full, and this function will be called again
 *         weft_stream_end(client, responder, NULL);
 *         free(report);
 *     } */
#ifndef WEFT_STREAMS_H
#define WEFT_STREAMS_H

#include "weft.h"
#include "weft_requests.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- receiving a stream ---- */

enum { WEFT_WINDOW_BYTES_DEFAULT = 64 * 1024, WEFT_WINDOW_BYTES_MAX = 4 * 1024 * 1024 };

/* All zero means the defaults. */
struct weft_stream_options {
    /* As for a request. timeout_ms covers the first piece, and then each gap in which the caller is
     * ready for the next. Nothing is retried once a piece has arrived. */
    struct weft_call_options call;
    uint32_t total_timeout_ms; /* limit of the whole stream, with wait_ms and pauses; 0: none */
    /* How far the handler may run ahead of the program, plus one piece; 0: the default. A larger
     * window is faster over long distances, but can delay the client's other calls. */
    uint32_t window_bytes;
    uint64_t reserved[4]; /* must be 0 */
};

struct weft_piece {
    uint64_t stream; /* its number, for weft_stream_pause and weft_cancel */
    uint64_t index;  /* from 0 */
    struct weft_value value;
    bool is_plain; /* it is the value of an ordinary response, and so the only piece */
};

/* The end of a stream. */
struct weft_stream_result {
    enum weft_error outcome; /* as in weft_response. Only WEFT_OK means that no piece is missing */
    /* It failed after it had begun. weft_may_have_run(outcome) is then true, and the message starts
     * with "the stream is incomplete after N pieces: ". */
    bool is_incomplete;
    struct weft_text message;
    uint64_t pieces;  /* that the callback has received */
    uint64_t took_us; /* from the call until the end arrived */
};

typedef void weft_piece_fn(struct weft_client *client, const struct weft_piece *piece, void *user);
typedef void weft_stream_result_fn(struct weft_client *client,
                                   const struct weft_stream_result *result, void *user);

/* Sends a request whose response may be a stream. `piece` is called for each piece, and then `end`
 * exactly once; each may be NULL. An error follows all pieces that arrived before it. In both,
 * weft_received_headers returns the response's headers so far.
 *   options  NULL: the defaults
 *   stream   gets its number; may be NULL
 * After weft_cancel with that number, or weft_close, no further piece is delivered, and the outcome
 * is WEFT_CANCELLED. The other arguments and the errors are those of weft_request. */
WEFT_EXPORT enum weft_error weft_stream(struct weft_client *client, const char *path,
                                        const struct weft_value *value,
                                        const struct weft_stream_options *options,
                                        weft_piece_fn *piece, weft_stream_result_fn *end,
                                        void *user, uint64_t *stream);

/* Blocking variant. Calls `piece` while it waits, and returns the end. Never returns NULL. If the
 * request could not be sent, `outcome` is the error of weft_stream. */
WEFT_EXPORT const struct weft_stream_result *
weft_stream_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                 const struct weft_stream_options *options, weft_piece_fn *piece, void *user);

/* Stop and continue the callbacks of one stream, including `end`, so that a slow consumer need not
 * block in them. Meanwhile at most a window of pieces waits in the library, the handler waits for
 * space, and only total_timeout_ms applies. Pauses do not nest. Return WEFT_OK, or
 * WEFT_INVALID_ARGUMENT if the stream has ended. */
WEFT_EXPORT enum weft_error weft_stream_pause(struct weft_client *client, uint64_t stream);
WEFT_EXPORT enum weft_error weft_stream_resume(struct weft_client *client, uint64_t stream);

/* ---- answering with a stream ----
 * Any handler can. After the first piece, the request's timeout_ms no longer applies: the node
 * cancels the request if the handler leaves too long a gap. */

/* Returns whether the request waits for an answer, and its caller takes a stream. */
WEFT_EXPORT bool weft_stream_is_accepted(const struct weft_client *client, uint64_t responder);

/* Sets the headers that the caller receives with the first piece, so call it before that. Returns
 * the same as weft_respond. */
WEFT_EXPORT enum weft_error weft_stream_set_headers(struct weft_client *client, uint64_t responder,
                                                    const struct weft_header *headers,
                                                    size_t headers_count);

/* Reports that the window has space again (WEFT_OK), or that the request was cancelled
 * (WEFT_CANCELLED). In the latter case it replaces the callback of weft_watch_cancelled. */
typedef void weft_space_fn(struct weft_client *client, uint64_t responder, enum weft_error error,
                           void *user);

/* Queues one piece (NULL: an empty binary). Never blocks. Returns
 *   WEFT_OK
 *   WEFT_OVERLOADED        the window is full, and the piece was not taken. `space` (may be NULL)
 *                          is called once, unless you end the stream or write again first
 *   WEFT_CANCELLED         as weft_respond does; stop producing
 *   WEFT_INVALID_ARGUMENT  the value is invalid, or the caller does not take a stream
 *   WEFT_LIMIT_REACHED     the piece exceeds the node's size limit, or memory has run out
 * After the last two, the caller has received WEFT_HANDLER_ERROR with the reason, which is also in
 * weft_last_mistake. A stream therefore never succeeds without one of its pieces. */
WEFT_EXPORT enum weft_error weft_stream_write(struct weft_client *client, uint64_t responder,
                                              const struct weft_value *value, weft_space_fn *space,
                                              void *user);

/* Blocking variant, for use after the request's callback has returned. Waits for space instead of
 * returning WEFT_OVERLOADED, and sends the piece at once. */
WEFT_EXPORT enum weft_error weft_stream_write_wait(struct weft_client *client, uint64_t responder,
                                                   const struct weft_value *value);

/* Sends the queued pieces now. They leave anyway when the callback returns, or in the next progress
 * call, so only a handler that blocks between two pieces needs this. */
WEFT_EXPORT void weft_stream_flush(struct weft_client *client, uint64_t responder);

/* Ends the stream, which may have no pieces. It needs no space. With options (NULL: none) it adds
 * headers or reports a failure, as weft_fail does; after the first piece, a rejection or an
 * overload is WEFT_HANDLER_ERROR, too. A handler with `concurrency` calls it also after a
 * cancellation, to free its place. Returns the same as weft_respond. */
WEFT_EXPORT enum weft_error weft_stream_end(struct weft_client *client, uint64_t responder,
                                            const struct weft_response_options *options);

#ifdef __cplusplus
}
#endif

#endif
