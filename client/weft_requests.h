/* weft_requests.h - requests to sessions by id or by filter (scatter-gather), retries, affinity
 * keys, headers, and handler options. See weft.h for the rules on threads, memory, callbacks and
 * errors.
 *
 *     static void on_part(struct weft_client *client, const struct weft_part *part, void *user) ..
 *     static void on_end(struct weft_client *client, const struct weft_end *end, void *user) ..
 *
 *     static const struct weft_matching_calls calls = {.part = on_part, .end = on_end};
 *     struct weft_value hello = weft_string("hello");
 *     weft_request_matching(client, "tier is 'gold'", "chat", &hello, NULL, &calls, NULL, NULL); */
#ifndef WEFT_REQUESTS_H
#define WEFT_REQUESTS_H

#include "weft.h"
#include "weft_emit.h" /* struct weft_header, weft_header_of and weft_next_header */

#ifdef __cplusplus
extern "C" {
#endif

/* ---- requests to a path that may not be served yet ---- */

/* Like weft_request, but retries for up to wait_ms while the path has no handler, or its client is
 * disconnected; after that the outcome is WEFT_NO_HANDLER or WEFT_CLUSTER_ROUTING.
 * options.timeout_ms applies to each attempt. *request stays the same, for weft_cancel. */
WEFT_EXPORT enum weft_error weft_request_when_handled(struct weft_client *client, const char *path,
                                                      const struct weft_value *value,
                                                      const struct weft_request_options *options,
                                                      uint32_t wait_ms, weft_response_fn *callback,
                                                      void *user, uint64_t *request);

/* ---- requests to one session ---- */

/* Sends a request to a session, which must serve exactly that path (weft_handle_with, is_direct).
 * Arguments and errors are those of weft_request; is_idempotent has no effect. The outcome can also
 * be WEFT_UNHANDLED (it does not serve the path), WEFT_NO_SUCH_SESSION, or WEFT_CLUSTER_ROUTING
 * (its node is unreachable). */
WEFT_EXPORT enum weft_error
weft_request_to(struct weft_client *client, struct weft_session_id session, const char *path,
                const struct weft_value *value, const struct weft_request_options *options,
                weft_response_fn *callback, void *user, uint64_t *request);

/* Blocking variant. Never returns NULL. If the request could not be sent, `outcome` is the error of
 * weft_request_to. */
WEFT_EXPORT const struct weft_response *
weft_request_to_wait(struct weft_client *client, struct weft_session_id session, const char *path,
                     const struct weft_value *value, const struct weft_request_options *options);

/* ---- requests to all sessions that match a filter ---- */

/* How many sessions will get the request. */
struct weft_sent {
    uint32_t sent;
    uint32_t nodes_asked, nodes_answered;
    struct weft_rows nodes; /* for weft_next_node: `matched` of each */
};

/* The outcome at one session. */
struct weft_part {
    struct weft_session_id session;
    enum weft_error outcome; /* as in weft_response; WEFT_OUTCOME_UNKNOWN: its response did not
                                fit into the queue */
    struct weft_value value; /* with WEFT_OK */
    struct weft_text message;
};

/* Returns the name of the part's session, such as an MQTT client identifier, inside the callback
 * `part`. It is empty for an unnamed session, and if the caller lacks view_session. */
WEFT_EXPORT struct weft_text weft_part_name(const struct weft_client *client);

/* Returns the principal of the part's session, inside the callback `part`. Unlike the name, the
 * client cannot choose it. It is empty for an anonymous session, and if the caller lacks
 * view_session. */
WEFT_EXPORT struct weft_text weft_part_principal(const struct weft_client *client);

/* The end of the request. Even WEFT_OK does not cover the sessions that weft_silent_nodes and
 * weft_stranded_nodes (weft_control.h) report. */
struct weft_end {
    enum weft_error outcome; /* WEFT_OK: there was a part for every session that got the request.
                                WEFT_HANDLER_LOST: a node was lost or did not do its part, see
                                `nodes`; sessions may have executed the request.
                                WEFT_CLUSTER_ROUTING: the same, and no session was asked. Else
                                WEFT_TIMEOUT, WEFT_CANCELLED, WEFT_SESSION_CLOSED,
                                WEFT_INVALID_FILTER, .. */
    struct weft_text message;
    uint32_t line, column; /* of the error in a filter, from 1 */
    uint32_t sent, answered;
    uint32_t nodes_asked, nodes_answered;
    struct weft_rows nodes; /* for weft_next_node: of its sessions, `matched` got the request,
                               `applied` answered and `failed` did not; error and text say why */
    uint64_t took_us;       /* from the call until the end */
};

typedef void weft_sent_fn(struct weft_client *client, const struct weft_sent *sent, void *user);
typedef void weft_part_fn(struct weft_client *client, const struct weft_part *part, void *user);
typedef void weft_end_fn(struct weft_client *client, const struct weft_end *end, void *user);

/* The callbacks of one request. Each may be NULL, and so may the pointer to this struct. It is not
 * copied: it must live until the request has ended. */
struct weft_matching_calls {
    weft_sent_fn *sent;
    weft_part_fn *part;
    weft_end_fn *end;
};

/* Sends a request to every session of the mesh that matches the filter, this one included. `sent`
 * is called at most once, then `part` once for each session, in any order, then `end` exactly once.
 * The other arguments and the errors are those of weft_request; also WEFT_INVALID_FILTER.
 * Backpressure applies: if this client reads responses slowly, the requests are sent more
 * slowly. */
WEFT_EXPORT enum weft_error weft_request_matching(struct weft_client *client, const char *filter,
                                                  const char *path, const struct weft_value *value,
                                                  const struct weft_request_options *options,
                                                  const struct weft_matching_calls *calls,
                                                  void *user, uint64_t *request);

/* Blocking variant. Calls `part` (may be NULL) for each session while it waits, and returns the
 * end. Never returns NULL. If the request could not be sent, `outcome` is the error of
 * weft_request_matching. */
WEFT_EXPORT const struct weft_end *
weft_request_matching_wait(struct weft_client *client, const char *filter, const char *path,
                           const struct weft_value *value,
                           const struct weft_request_options *options, weft_part_fn *part,
                           void *user);

/* ---- requests and responses with affinity keys and headers ----
 * Headers are those of emitted messages, at most 32 KiB. Names that begin with ':' or "weft-", in
 * any case, are reserved and WEFT_INVALID_ARGUMENT. */

/* All zero means the defaults. */
struct weft_call_options {
    uint32_t timeout_ms;       /* 0: the client's request_timeout_ms; at most 300000 */
    bool is_idempotent;        /* as in weft_request_options */
    uint32_t wait_ms;          /* as in weft_request_when_handled */
    struct weft_session_id to; /* as in weft_request_to; all zero: the path's handler */
    /* Requests with the same key and path reach the same handler while the path's handlers stay the
     * same. At most 256 bytes, and not with `to` or a filter. NULL or "": none. */
    const char *affinity;
    const struct weft_header *headers;
    size_t headers_count;
    uint64_t reserved[6]; /* must be 0, except for what weft_set_parent stores */
};

/* A request that a handler makes in its callback, before it answers, is a child of the incoming
 * request. Its timeout and wait_ms end at that request's deadline at the latest, and it is
 * cancelled with it; through a client of another context it inherits only the deadline. If the
 * parent has expired or was cancelled, the call returns WEFT_TIMEOUT or WEFT_CANCELLED. Once the
 * parent has been answered, its children run on.
 *
 * This function names the parent in the options instead, for a handler that answers after its
 * callback. `receiver` is the client that has received it. That must still exist when the options
 * are used, and have the context of the client that uses them. A parent that has been answered has
 * no effect. With NULL and 0, the request has no parent, which suits background work. */
WEFT_EXPORT void weft_set_parent(struct weft_call_options *options, struct weft_client *receiver,
                                 uint64_t responder);

/* Like weft_request, weft_request_matching and their blocking variants, with all options (NULL: the
 * defaults). A request to a filter cannot have wait_ms, `to` or `affinity`. */
WEFT_EXPORT enum weft_error weft_request_with(struct weft_client *client, const char *path,
                                              const struct weft_value *value,
                                              const struct weft_call_options *options,
                                              weft_response_fn *callback, void *user,
                                              uint64_t *request);
WEFT_EXPORT const struct weft_response *
weft_request_with_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                       const struct weft_call_options *options);
WEFT_EXPORT enum weft_error
weft_request_matching_with(struct weft_client *client, const char *filter, const char *path,
                           const struct weft_value *value, const struct weft_call_options *options,
                           const struct weft_matching_calls *calls, void *user, uint64_t *request);
WEFT_EXPORT const struct weft_end *
weft_request_matching_with_wait(struct weft_client *client, const char *filter, const char *path,
                                const struct weft_value *value,
                                const struct weft_call_options *options, weft_part_fn *part,
                                void *user);

/* All zero is equivalent to weft_respond. */
struct weft_response_options {
    /* WEFT_OK; or, without the value, WEFT_REJECTED, WEFT_HANDLER_ERROR or WEFT_OVERLOADED. The
     * last one means that the handler is too busy and has not executed the request; its caller
     * receives no headers. Never copy the outcome of a nested request here: the outer one may have
     * had effects, so that is WEFT_HANDLER_ERROR. */
    enum weft_error outcome;
    const char *message; /* with an error: the text of weft_reject and weft_fail */
    const struct weft_header *headers;
    size_t headers_count;
    uint64_t reserved[4]; /* must be 0, except for what weft_set_app_code stores */
};

/* Gives WEFT_REJECTED or WEFT_HANDLER_ERROR a code of the application, such as "OUT_OF_STOCK": 1 to
 * 64 ASCII letters, digits, '_', '.' and '-'. NULL or "": none. The text must live until
 * weft_respond_with or weft_stream_end has validated and copied it. */
WEFT_EXPORT void weft_set_app_code(struct weft_response_options *options, const char *code);

/* Like weft_respond, weft_reject or weft_fail, with options (NULL: none). Invalid options have the
 * same effect as an invalid value in weft_respond. */
WEFT_EXPORT enum weft_error weft_respond_with(struct weft_client *client, uint64_t responder,
                                              const struct weft_value *value,
                                              const struct weft_response_options *options);

/* Returns headers, for weft_next_header. In a callback, they are those of the request, response or
 * part that it has received. Outside of callbacks, they are those of the response that the client's
 * last *_wait call returned. They are valid for as long as that request, response or part. */
WEFT_EXPORT struct weft_rows weft_received_headers(const struct weft_client *client);

/* Returns the application's code of an error, or "" if it has none; never NULL. In a callback, it
 * is that of the response, part or end of a stream that it has received. Outside of callbacks, it
 * is that of the client's last *_wait call. It is valid for as long as that result. */
WEFT_EXPORT const char *weft_received_app_code(const struct weft_client *client);

/* Returns the affinity key of the request, inside a handler's callback; empty if it has none. The
 * key is the caller's claim, and never an identity. */
WEFT_EXPORT struct weft_text weft_received_affinity(const struct weft_client *client);

/* ---- handlers ---- */

/* All zero is equivalent to weft_handle. */
struct weft_serve_options {
    /* How many requests the handler serves at once, up to 65535; 0: no limit. Further requests go
     * to other handlers or wait, at a node or in the library. A request counts from its callback
     * until you answer it. Answer it even after it was cancelled (weft_watch_cancelled): the call
     * then returns WEFT_CANCELLED, and frees its place. Otherwise that takes 30 s. */
    uint32_t concurrency;
    bool is_direct; /* as in weft_handler_options; excludes is_shared and is_sticky */
    bool is_shared; /* as with weft_handle_shared */
    /* Keeps each caller with one handler, by making its session id the default affinity key. If one
     * handler is sticky, that applies to all of the path. */
    bool is_sticky;
    const char *keys;     /* as in weft_handler_options; 480 bytes if sticky or limited */
    uint64_t reserved[6]; /* must be 0, except for what the next two functions store */
};

/* Gives the handler only this share of its path's requests, or of their affinity keys: a fraction
 * from 0 to 1 in steps of 0.0001, so 0.1 is 10%. With 0 it is a standby. It serves everything while
 * the path has no other handler. weft_serve validates it; not with is_direct. */
WEFT_EXPORT void weft_set_share(struct weft_serve_options *options, double share);

/* Sets the program's version, which `weftctl handler ls` shows: at most 64 bytes of UTF-8. NULL or
 * "": none. The text must live until weft_serve has validated and copied it; not with is_direct. */
WEFT_EXPORT void weft_set_version(struct weft_serve_options *options, const char *version);

/* Like weft_handle_with and weft_handle_with_wait, with all options (NULL: none). */
WEFT_EXPORT enum weft_error weft_serve(struct weft_client *client, const char *path,
                                       const struct weft_serve_options *options,
                                       weft_request_fn *callback, weft_registered_fn *registered,
                                       void *user);
WEFT_EXPORT enum weft_error weft_serve_wait(struct weft_client *client, const char *path,
                                            const struct weft_serve_options *options,
                                            weft_request_fn *callback, void *user);

/* All zero is equivalent to weft_handle. */
struct weft_handler_options {
    bool is_direct;   /* serve requests that are sent to this session and exactly that path, instead
                         of requests to the path from anywhere */
    const char *keys; /* properties of the sender that requests come with: keys joined by ',', *F
                         for all fixed ones, *U for all others; at most 512 bytes; NULL: none */
};

/* Like weft_handle, with options (NULL: none). A path can have one direct and one ordinary
 * handler. */
WEFT_EXPORT enum weft_error weft_handle_with(struct weft_client *client, const char *path,
                                             const struct weft_handler_options *options,
                                             weft_request_fn *callback,
                                             weft_registered_fn *registered, void *user);

/* Like weft_handle_with, but load-balanced: requests go to a random handler of the path in the
 * whole mesh, and busy ones get fewer. Otherwise each node prefers its local handlers. If one
 * handler is shared, that applies to all of the path. options->keys is limited to 504 bytes;
 * is_direct is WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT enum weft_error weft_handle_shared(struct weft_client *client, const char *path,
                                               const struct weft_handler_options *options,
                                               weft_request_fn *callback,
                                               weft_registered_fn *registered, void *user);

/* Like weft_handle_with, but blocks until the node replies, for up to the client's
 * request_timeout_ms. After an error there is no handler. */
WEFT_EXPORT enum weft_error weft_handle_with_wait(struct weft_client *client, const char *path,
                                                  const struct weft_handler_options *options,
                                                  weft_request_fn *callback, void *user);

/* Stops a direct handler. Returns the same as weft_unhandle. */
WEFT_EXPORT enum weft_error weft_unhandle_direct(struct weft_client *client, const char *path);

/* Stops a handler gracefully: unlike after weft_unhandle, it serves what is in transit. Once the
 * node has confirmed, the handler is removed and `stopped` (may be NULL) is called with WEFT_OK and
 * the handler's `user`. It is not called if the client closes or weft_unhandle is called first.
 * Returns the same as weft_unhandle, or WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_stop_handler(struct weft_client *client,
                                              enum weft_handler_kind kind, const char *path,
                                              weft_registered_fn *stopped);

/* Queries every node's handler statistics: in `nodes`, rows with counts, for weft_next_handler.
 * Arguments and errors are those of the commands in weft.h. */
WEFT_EXPORT enum weft_error weft_handler_stats(struct weft_client *client, uint32_t timeout_ms,
                                               weft_result_fn *callback, void *user);

/* Blocking variant. Never returns NULL. If nothing could be sent, `error` is the error of
 * weft_handler_stats. */
WEFT_EXPORT const struct weft_result *weft_handler_stats_wait(struct weft_client *client,
                                                              uint32_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
