/* weft.h - the C client library of weft. A client is one session in the cluster (the mesh).
 *
 * Most programs need only these twelve functions:
 *
 *     weft_new               creates a client from struct weft_options
 *     weft_connect           waits until its session is open
 *     weft_string            makes a value; so do weft_json, weft_binary and weft_int64
 *     weft_request_wait      sends a request to a path, and returns the response
 *     weft_handle_wait       serves a path for the whole cluster
 *     weft_respond           answers a request
 *     weft_set_topic_wait    sets a topic (<weft_topics.h>)
 *     weft_subscribe_with    receives topics and their changes (<weft_topics.h>)
 *     weft_run               waits for work, and calls your callbacks
 *     weft_error_sentence    describes an error
 *     weft_shutdown_wait     finishes the requests in progress, and closes the session
 *     weft_destroy           frees the client
 *
 * A function that ends in _wait blocks. Without that suffix it returns at once, and passes its
 * result to a callback.
 *
 *     struct weft_options options = {0};
 *     options.servers = "127.0.0.1:7310";
 *     struct weft_client *client = weft_new(&options);
 *     weft_connect(client, 5000);
 *     struct weft_value name = weft_string("Ada");
 *     const struct weft_response *response = weft_request_wait(client, "greet", &name, NULL);
 *     if (response->outcome == WEFT_OK)
 *         printf("%.*s\n", (int)response->value.bytes, (const char *)response->value.data);
 *     weft_destroy(&client);
 *
 * After errors, texts and values, this header has one section for each task: connecting, running
 * the event loop, sending requests, serving requests, closing, the state of the session, diagnosing
 * failures, finding and closing sessions, inspecting the cluster, and many clients in one event
 * loop. The other tasks have their own headers:
 *
 *     <weft_requests.h>      requests to a session or a filter; workers with a concurrency
 *     <weft_streams.h>       streamed responses
 *     <weft_topics.h>        topics, stored messages and subscriptions
 *     <weft_emit.h>          emitted messages and durable sessions
 *     <weft_control.h>       changing the roles, properties and conflation of sessions
 *     <weft_auth.h>          authentication handlers, tokens, grants and missing-topic handlers
 *     <weft_events.h>        member and session events
 *     <weft_rooms.h>         presence
 *     <weft_config.h>        the shared configuration
 *     <weft_nodes.h>         the settings and logs of nodes, and rebalancing
 *
 * Reconnecting. The library finds a node and opens the session. If the connection is lost, the
 * session resumes at the same node or fails over to another, where the library restores handlers,
 * subscriptions and listeners. For requests in flight, see docs/concepts/sessions.md.
 *
 * Events. Callbacks are called only inside weft_progress, weft_run and the blocking calls. With
 * your own event loop, poll weft_fd for reading and call weft_progress when it is readable. It
 * stays readable as long as there is work, timers included. Messages queued between two calls of
 * weft_progress are batched into as few frames as possible. If callbacks take longer than about a
 * millisecond, messages are flushed between them.
 *
 * Threads. The library starts a thread only to resolve a server's name; with CURVE keys, ZeroMQ
 * starts two. A context and its clients belong to one thread at a time. Different contexts are
 * independent. Other threads may call weft_post, and functions that take no client, such as
 * weft_string and weft_error_name.
 *
 * Forks. After fork(), the first process that runs a context or makes a call on it owns its
 * connections; with CURVE keys, the parent always does. In other processes its clients close, calls
 * fail with WEFT_SESSION_CLOSED, and weft_destroy only frees memory. weft_destroy counts as a call
 * in the parent, but not in a child. Once the parent owns a connection, no child keeps it open.
 *
 * Callbacks may call every function, also weft_destroy, for any client of the context. The
 * functions that run the context are not reentrant: in a callback, weft_progress and weft_run do
 * nothing and return 0; weft_connect and *_wait do nothing and report WEFT_INVALID_ARGUMENT. If a
 * callback destroys the client that a *_wait call waits for, that call reports WEFT_SESSION_CLOSED.
 *
 * Exceptions. A callback in C++ may throw. The exception propagates out of weft_run, weft_progress
 * or the blocking call, and the next progress call continues where it stopped. Do not leave a
 * callback with longjmp.
 *
 * Memory. The library copies what you pass in before the call returns. What a callback receives is
 * valid until the callback returns. What a *_wait call returns is valid until the next *_wait call
 * of that client. Free only what a _new function returned, with its _destroy function.
 *
 * Units. Times are milliseconds unless the name says otherwise. Texts that you pass in are
 * NUL-terminated UTF-8. Texts that you receive are struct weft_text, without NUL: see
 * weft_text_equals and weft_text_copy.
 *
 * Errors. If a call returns anything but WEFT_OK, it did nothing, and its callback will not be
 * called. If it returns WEFT_OK, the callback is called exactly once, unless you destroy the
 * client. A callback that receives a result may be NULL: the call is made all the same, and its
 * result is discarded, even an error. Handlers and listeners need their callback. */
#ifndef WEFT_H
#define WEFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(WEFT_BUILDING)
#define WEFT_EXPORT __attribute__((visibility("default")))
#else
#define WEFT_EXPORT
#endif

struct weft_context; /* a set of clients that make progress together */
struct weft_client;  /* one session */

/* ---- errors ----
 * The numbers are those of the wire protocol and never change. 0 to 10 are the outcomes of a
 * request; each comment states whether a handler may have executed it. */
enum weft_error {
    WEFT_OK = 0,
    WEFT_REJECTED = 1,        /* the handler rejected it, with its own message */
    WEFT_HANDLER_ERROR = 2,   /* the handler failed; perhaps executed */
    WEFT_NO_HANDLER = 3,      /* no session in the mesh serves the path; not executed */
    WEFT_UNHANDLED = 4,       /* the target session does not serve the path; not executed */
    WEFT_NO_SUCH_SESSION = 5, /* not executed */
    WEFT_DENIED = 6,          /* no permission; not executed */
    WEFT_OVERLOADED = 7,      /* a limit was reached; not executed */
    WEFT_HANDLER_LOST = 8,    /* the handler was lost after it got the request; perhaps executed */
    WEFT_TIMEOUT = 9,         /* the deadline passed; perhaps executed */
    WEFT_CANCELLED = 10,      /* the caller cancelled; perhaps executed */
    WEFT_OFFLINE = 11,        /* the target is an MQTT device that is not connected; not executed */
    WEFT_SESSION_CLOSED = 32, /* this session ended first; a request: perhaps executed */
    WEFT_ACCESS_DENIED = 33,
    WEFT_INVALID_ARGUMENT = 34,
    WEFT_INVALID_FILTER = 35,
    WEFT_INVALID_PATH = 36,
    WEFT_INVALID_MESSAGE = 37,
    WEFT_HANDLER_CONFLICT = 38,      /* this session already has a handler on that path */
    WEFT_TOPIC_EXISTS_MISMATCH = 39, /* the topic exists with another type, policy or owner */
    WEFT_NO_SUCH_TOPIC = 40,
    WEFT_UNSATISFIED_CONSTRAINT = 41,
    WEFT_CLUSTER_ROUTING = 42,     /* the responsible node is unreachable; retry */
    WEFT_CLUSTER_REPARTITION = 43, /* the mesh is changing, nothing was done; retry */
    WEFT_OUTCOME_UNKNOWN = 44,     /* perhaps executed: the responsible node did not reply */
    WEFT_NOT_READY = 45,           /* the node has not synchronized yet */
    WEFT_VERSION_MISMATCH = 46,
    WEFT_NAME_IN_USE = 47,
    WEFT_LIMIT_REACHED = 48,
    WEFT_INTERNAL = 49,
    WEFT_WRONG_MESH = 50, /* the node belongs to a mesh of another name */
};

/* Returns the name without WEFT_, such as "NO_HANDLER"; "UNKNOWN_ERROR" for an unknown number. */
WEFT_EXPORT const char *weft_error_name(enum weft_error error);

/* Returns a human-readable description. */
WEFT_EXPORT const char *weft_error_sentence(enum weft_error error);

/* Returns whether a call that completed with this error may have been executed. Check it before
 * retrying a call that is not idempotent. True for WEFT_OK and for unknown numbers. A call that
 * returned an error immediately did nothing, regardless of this result. */
WEFT_EXPORT bool weft_may_have_run(enum weft_error error);

/* ---- texts, session ids and values ---- */

struct weft_text {
    const char *data; /* not NUL-terminated */
    size_t bytes;
};

/* Returns whether a received text equals the string, byte for byte. False if string is NULL. */
WEFT_EXPORT bool weft_text_equals(struct weft_text text, const char *string);

/* Copies a received text into the buffer and adds a NUL, so that you can keep it or pass it as an
 * argument. Returns false, with "" in the buffer, if the text does not fit or contains a NUL. It
 * never truncates, because the beginning of a path or name may be another valid one. */
WEFT_EXPORT bool weft_text_copy(struct weft_text text, char *buffer, size_t buffer_bytes);

/* A session id, which is never reused. All zero means none. */
struct weft_session_id {
    uint64_t instance; /* of the node that created the session */
    uint64_t serial;
};

enum { WEFT_SESSION_ID_BYTES = 34 }; /* "hhhhhhhhhhhhhhhh-hhhhhhhhhhhhhhhh" and NUL */

/* Writes the id as text and returns `text`. */
WEFT_EXPORT char *weft_session_id_format(struct weft_session_id id,
                                         char text[WEFT_SESSION_ID_BYTES]);

/* Parses an id. Returns false, with *id unchanged, if the text is NULL or malformed. */
WEFT_EXPORT bool weft_session_id_parse(const char *text, struct weft_session_id *id);

enum weft_value_type {
    WEFT_JSON = 1,
    WEFT_STRING = 2,
    WEFT_BINARY = 3,
    WEFT_INT64 = 4,
    WEFT_DOUBLE = 5,
};

/* A value with its type. The mesh does not change its bytes. All zero is an empty binary. */
struct weft_value {
    enum weft_value_type type;
    const void *data; /* of JSON, STRING and BINARY */
    size_t bytes;
    int64_t int64; /* of INT64 */
    double number; /* of DOUBLE */
};

/* Construct a value. It points to your text or data, which must stay valid until it has been used.
 * Strings must be UTF-8, and JSON must be valid and at most 960 levels deep, because receivers in
 * many languages cannot read anything else. A call that is given an invalid value, or one made from
 * NULL text, returns WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT struct weft_value weft_json(const char *text);
WEFT_EXPORT struct weft_value weft_string(const char *text);
WEFT_EXPORT struct weft_value weft_json_of(const char *text, size_t bytes); /* no NUL needed */
WEFT_EXPORT struct weft_value weft_string_of(const char *text, size_t bytes);
WEFT_EXPORT struct weft_value weft_binary(const void *data, size_t bytes);
WEFT_EXPORT struct weft_value weft_int64(int64_t value);
WEFT_EXPORT struct weft_value weft_double(double value);

/* Returns the bytes of a string, JSON or binary value as a text; empty for a number or NULL. */
WEFT_EXPORT struct weft_text weft_value_text(const struct weft_value *value);

/* Rows inside a result. Read them with the weft_next_.. function that the result names. To read
 * them again, copy the struct first. */
struct weft_rows {
    const void *data;
    size_t bytes;
};

/* ---- connecting ---- */

struct weft_property {
    const char *key;
    const char *value;
};

/* The session is open. */
struct weft_opened {
    struct weft_session_id session;
    struct weft_text node;    /* name of the node that hosts it */
    struct weft_text mesh;    /* the cluster's name */
    struct weft_text address; /* of the connection: host:port, or wss://host:port/path */
    bool is_resumed;          /* it is the same session as before, perhaps at another node */
    bool is_recovered;        /* and no message was lost in between: it is the same node */
};

/* Why a session ended. */
enum weft_close_reason {
    WEFT_CLOSED_BY_CLIENT = 1,
    WEFT_CLOSED_BY_CONTROLLER = 2,
    WEFT_CLOSED_CONNECTION_LOST = 3,
    WEFT_CLOSED_QUEUE_LIMIT_REACHED = 4,
    WEFT_CLOSED_MESSAGE_TOO_LARGE = 5,
    WEFT_CLOSED_INVALID_MESSAGE = 6,
    WEFT_CLOSED_ACCESS_DENIED = 7,
    WEFT_CLOSED_EXPIRED = 8,
    WEFT_CLOSED_INTERNAL_ERROR = 9,
    WEFT_CLOSED_NODE_STOPPING = 10,
    WEFT_CLOSED_MOVED = 11,    /* its client continues it at another node */
    WEFT_CLOSED_REPLACED = 12, /* another connection has taken its name */
};

/* Returns the lower-case name, such as "closed_by_client". */
WEFT_EXPORT const char *weft_close_reason_name(enum weft_close_reason reason);

/* The session has ended permanently. Free the client with weft_destroy. */
struct weft_closed {
    enum weft_close_reason reason;
    enum weft_error error; /* why no session could be opened; else WEFT_SESSION_CLOSED */
    struct weft_text text; /* human-readable; may be empty */
};

typedef void weft_opened_fn(struct weft_client *client, const struct weft_opened *opened,
                            void *user);
/* Called when the connection is lost or an attempt to connect fails. The library keeps retrying.
 * Requests in flight still get their responses if the session resumes at the same node; otherwise
 * they end with WEFT_SESSION_CLOSED when it continues elsewhere. */
typedef void weft_lost_fn(struct weft_client *client, struct weft_text why, void *user);
typedef void weft_closed_fn(struct weft_client *client, const struct weft_closed *closed,
                            void *user);

/* Zero the struct, then set what you need. NULL or 0 selects the default. */
struct weft_options {
    struct weft_context *context; /* to share with other clients; NULL: one of its own */
    /* "[tcp://]host[:port], .."; default host 127.0.0.1, port 7310. Or WebSocket ports of nodes or
     * proxies: "wss://host[:port][/path]", default port 443, path /weft; ws:// is unencrypted.
     * Tried in this order (see weft_begin_anywhere). A reconnect tries the last server, then the
     * others in random order, then nodes that are not in this list. */
    const char *servers;
    const char *mesh; /* the cluster name to require; NULL: any */
    /* Your secret key, from `weftctl key new`. NULL: with server_keys, an ephemeral key pair;
     * otherwise no encryption. */
    const char *key_file;
    const char *server_keys; /* the nodes' public keys: comma-separated files, folders or keys */
    const char *principal;   /* the user's name; NULL: anonymous */
    const void *credentials;
    size_t credentials_bytes;
    /* Offered to the node, which may drop them: see weft_dropped_properties. */
    const struct weft_property *properties;
    size_t properties_count;
    const char *client_type;   /* $ClientType: c (default), javascript, python, cli, other */
    const char *environment;   /* $Environment; NULL: the library's name and version */
    uint32_t reconnect_ms;     /* how long the session outlives a lost connection; 0: 60000 */
    bool ends_with_connection; /* the session does not outlive its connection */
    bool no_reconnect;         /* nor does the client: it closes, with connection_lost */
    /* For a name lookup, and for each attempt at one address until the session is open; 0: 5000. */
    uint32_t connect_timeout_ms;
    uint32_t request_timeout_ms; /* default for requests and commands; 0: 10000 */
    /* Keepalive (heartbeat) interval: the node is pinged after this idle time. After half as long
     * again the connection is dropped, unless it is transferring data. 0: 5000, or 60000 if no
     * other node is known. */
    uint32_t silence_ms;
    uint32_t in_flight_max;   /* requests and commands, sent and received; 0: 65536 */
    uint32_t queue_bytes_max; /* limit of the send queue, without responses; 0: 16 MiB */
    uint32_t grant_messages;  /* flow control: messages the node may send ahead; 0: 2048 */
    uint32_t grant_bytes;     /* and their bytes; 0: 2 MiB */
    weft_opened_fn *opened;
    weft_lost_fn *lost;
    weft_closed_fn *closed;
    void *user; /* passed to the three callbacks */
};

/* Creates a client, which connects during the next progress call. Free it with weft_destroy. On
 * failure returns NULL and sets errno: EINVAL for an invalid option, EKEYREJECTED for unusable keys
 * (weft_check_options gives the reason), ENOMEM, or EMFILE if descriptors have run out or the
 * context is full. */
WEFT_EXPORT struct weft_client *weft_new(const struct weft_options *options);

/* Blocks for up to timeout_ms (negative: indefinitely) until the session is open. Returns WEFT_OK,
 * the error of a permanent refusal, or WEFT_TIMEOUT. After a timeout weft_last_failure gives the
 * reason, and the client keeps retrying. */
WEFT_EXPORT enum weft_error weft_connect(struct weft_client *client, int timeout_ms);

/* Makes a new client start with a random server instead of the first, so that clients with the same
 * list, or with a name that has several addresses, spread over the nodes. Call it right after
 * weft_new. Does nothing if client is NULL or has had a session. */
WEFT_EXPORT void weft_begin_anywhere(struct weft_client *client);

/* Verifies wss:// servers against the CA certificates in a PEM file instead of the system's. Call
 * it right after weft_new. Returns WEFT_OK, or WEFT_INVALID_ARGUMENT if the file is unusable:
 * weft_last_mistake gives the reason. */
WEFT_EXPORT enum weft_error weft_trust(struct weft_client *client, const char *authorities_file);

/* Validates the options for weft_new, including the keys. On failure returns false and writes a
 * message that names the invalid option into `why`, a buffer of why_bytes including the NUL. */
WEFT_EXPORT bool weft_check_options(const struct weft_options *options, char *why,
                                    size_t why_bytes);

/* Like weft_check_options, but validates only key_file and server_keys. */
WEFT_EXPORT bool weft_check_keys(const struct weft_options *options, char *why, size_t why_bytes);

/* ---- running the event loop ---- */

/* Waits up to timeout_ms (-1: indefinitely) for work, then acts and returns as weft_progress does.
 * May return 0 early, after a signal or a timer. Call it in a loop. */
WEFT_EXPORT int weft_run(struct weft_client *client, int timeout_ms);

/* For your own event loop: returns the descriptor to poll for reading. Do not read from it or close
 * it. Clients that share a context have the same one. */
WEFT_EXPORT int weft_fd(const struct weft_client *client);

/* Does all work that is ready, for every client of the context, and calls their callbacks. Never
 * blocks. Returns how many clients had work. */
WEFT_EXPORT int weft_progress(struct weft_client *client);

typedef void weft_posted_fn(struct weft_client *client, void *user);

/* Schedules callback(client, user) for the next progress call, in the thread that runs the context,
 * and wakes weft_run and weft_fd. This is the only client function that other threads may call at
 * any time: a worker thread responds by posting a callback that calls weft_respond. The posts of
 * one thread run in order. A NULL callback only wakes the loop, and is allowed in a signal handler.
 * Returns WEFT_OK, or WEFT_OVERLOADED without memory or with 1,048,576 posts pending. It must not
 * be called during or after weft_destroy, which discards pending posts. */
WEFT_EXPORT enum weft_error weft_post(struct weft_client *client, weft_posted_fn *callback,
                                      void *user);

/* ---- sending requests ---- */

struct weft_request_options {
    uint32_t timeout_ms; /* 0: the client's request_timeout_ms; at most 300000 */
    bool is_idempotent;  /* safe to execute twice: the mesh retries if a node is lost */
};

struct weft_response {
    enum weft_error outcome;  /* usually 0 to 10; see weft_may_have_run */
    struct weft_value value;  /* with WEFT_OK */
    struct weft_text message; /* the handler's text, or a description of the error */
    uint64_t took_us; /* from the call until its answer was read, without later callbacks. For a
                         request made in a callback it may include up to 10 ms before the call */
    uint64_t at_ns;   /* when the answer was read or the deadline passed, by CLOCK_MONOTONIC; 0 if
                         the request was not made, or the client was destroyed meanwhile */
};

typedef void weft_response_fn(struct weft_client *client, const struct weft_response *response,
                              void *user);

/* Sends a request to the path's handler, anywhere in the mesh. May be called before the session is
 * open.
 *   value     NULL: an empty binary
 *   options   NULL: the defaults
 *   callback  gets the one response, at the latest half a second after the deadline
 *   request   gets a number for weft_cancel; may be NULL
 * Returns WEFT_OK, WEFT_INVALID_PATH, WEFT_INVALID_ARGUMENT, WEFT_LIMIT_REACHED (the value exceeds
 * the node's size limit), WEFT_OVERLOADED (queue_bytes_max or in_flight_max) or
 * WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_request(struct weft_client *client, const char *path,
                                         const struct weft_value *value,
                                         const struct weft_request_options *options,
                                         weft_response_fn *callback, void *user, uint64_t *request);

/* Sends a request and blocks until its response. Never returns NULL. If the request could not be
 * sent, `outcome` is the error of weft_request. */
WEFT_EXPORT const struct weft_response *
weft_request_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                  const struct weft_request_options *options);

/* Asks the node to cancel a request or a stream. Its callback still runs, with whichever outcome
 * came first. Returns WEFT_INVALID_ARGUMENT if it has ended, WEFT_LIMIT_REACHED without memory. */
WEFT_EXPORT enum weft_error weft_cancel(struct weft_client *client, uint64_t request);

/* ---- serving requests ---- */

/* An incoming request. Answer it once, in the callback or later. */
struct weft_incoming {
    uint64_t responder; /* its number, for weft_respond, weft_reject and weft_fail */
    struct weft_text path;
    struct weft_value value;
    struct weft_session_id sender;
    uint32_t timeout_ms;         /* time left to answer */
    bool is_direct;              /* sent to this session itself, see <weft_requests.h> */
    struct weft_rows properties; /* of the sender, those that the handler asked for (see
                                    <weft_requests.h>); for weft_next_property */
};

typedef void weft_request_fn(struct weft_client *client, const struct weft_incoming *incoming,
                             void *user);
/* Reports the node's reply to a registration: after weft_handle, and at each new node. An error,
 * such as WEFT_ACCESS_DENIED, is not retried at that node, but you can register the path again.
 * WEFT_ACCESS_DENIED may also come after WEFT_OK, if the session's roles or the node's permissions
 * change. The library then registers the handler again every 1 to 5 s, without further reports,
 * until that succeeds or you remove the handler. Registering the path yourself replaces it. */
typedef void weft_registered_fn(struct weft_client *client, enum weft_error error,
                                struct weft_text text, void *user);

/* Serves the path and everything below it until weft_unhandle. The library registers the handler
 * again at each new node. If several handlers match a request, the most specific gets it.
 * registered may be NULL. Returns WEFT_OK, WEFT_INVALID_PATH, WEFT_INVALID_ARGUMENT (no callback),
 * WEFT_HANDLER_CONFLICT, WEFT_LIMIT_REACHED (4096 handlers) or WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_handle(struct weft_client *client, const char *path,
                                        weft_request_fn *callback, weft_registered_fn *registered,
                                        void *user);

/* Like weft_handle, but blocks until the node replies, for up to the client's request_timeout_ms.
 * After an error there is no handler. */
WEFT_EXPORT enum weft_error weft_handle_wait(struct weft_client *client, const char *path,
                                             weft_request_fn *callback, void *user);

/* Answers a request. value NULL: an empty binary. Returns WEFT_OK; WEFT_CANCELLED if the request
 * was answered, cancelled or has expired, or its session is gone; WEFT_LIMIT_REACHED if the value
 * exceeds the node's size limit (you can still send another answer); or WEFT_INVALID_ARGUMENT if
 * the value is invalid: the caller then receives WEFT_HANDLER_ERROR with the reason. */
WEFT_EXPORT enum weft_error weft_respond(struct weft_client *client, uint64_t responder,
                                         const struct weft_value *value);

/* Reject a request (WEFT_REJECTED), or report a failure (WEFT_HANDLER_ERROR). The caller receives
 * the first 1024 bytes of the text. Return the same as weft_respond; a text that is not UTF-8
 * counts as an invalid value. */
WEFT_EXPORT enum weft_error weft_reject(struct weft_client *client, uint64_t responder,
                                        const char *text);
WEFT_EXPORT enum weft_error weft_fail(struct weft_client *client, uint64_t responder,
                                      const char *text);

/* Stops serving exactly that path at once. The library rejects requests that are still in transit;
 * weft_stop_handler serves them. Returns WEFT_OK, WEFT_INVALID_PATH, WEFT_INVALID_ARGUMENT (no such
 * handler) or WEFT_LIMIT_REACHED. */
WEFT_EXPORT enum weft_error weft_unhandle(struct weft_client *client, const char *path);

/* Called when a request no longer needs an answer, so that you can stop working on it: it was
 * cancelled, it timed out, its caller is gone, or the session that received it has ended. */
typedef void weft_cancelled_fn(struct weft_client *client, uint64_t responder, void *user);

/* Sets the cancellation callback; NULL: none. It is called at most once for each unanswered
 * request, and never for one that you have answered. Pending logins (<weft_auth.h>) count as
 * requests. Those that end together, as with a lost node, are reported in any order. A handler with
 * `concurrency` (<weft_requests.h>) still answers, once it has stopped. */
WEFT_EXPORT void weft_watch_cancelled(struct weft_client *client, weft_cancelled_fn *callback,
                                      void *user);

/* ---- closing ---- */

/* Ends the session, frees the client and sets *client to NULL. A durable session remains, unless
 * weft_close came first. No further callback is called. It may be called in a callback. Queued
 * messages are still sent, as with weft_close. If the client has its own context, this function
 * waits for that and frees the context. */
WEFT_EXPORT void weft_destroy(struct weft_client **client);

/* Closes the session gracefully. During the next progress call, calls in flight end with
 * WEFT_CANCELLED. `closed` is then called with WEFT_CLOSED_BY_CLIENT as soon as the node has
 * received all queued messages. On a slow network that may take up to 10 s; the wait ends after 1 s
 * without progress. A client with a durable session or a will also reconnects for up to 5 s until a
 * node confirms the close. A program may therefore exit after `closed`, or after weft_destroy. */
WEFT_EXPORT void weft_close(struct weft_client *client);

/* Like weft_close, but blocks for up to timeout_ms (negative: indefinitely) until the node confirms
 * all queued messages. If the connection is lost, it first waits for the reconnect. Returns
 * WEFT_OK, WEFT_TIMEOUT (some may be undelivered), or WEFT_SESSION_CLOSED if the session had
 * already ended. WEFT_TIMEOUT also follows an earlier failover that dropped unconfirmed emitted
 * messages of level 0. Afterwards the client is closed and can only be destroyed. */
WEFT_EXPORT enum weft_error weft_close_wait(struct weft_client *client, int timeout_ms);

/* Stops a worker gracefully. Withdraws all handlers, serves what arrives until the node has
 * confirmed that, waits until every request and login is answered, and then closes as weft_detach
 * does, ending with `closed`. In a durable session or a group, it also waits for the messages that
 * weft_manual_ack holds, and leaves further ones of levels 1 and 2 to its successor. After
 * timeout_ms (negative: never) it closes anyway, which cancels the rest. Calls still work
 * meanwhile, but registering a handler returns WEFT_SESSION_CLOSED. It may be called in a callback,
 * and repeatedly: the earliest time limit applies. */
WEFT_EXPORT void weft_shutdown(struct weft_client *client, int timeout_ms);

/* Like weft_shutdown, but blocks until the client is closed. Returns WEFT_OK if all was finished,
 * or WEFT_TIMEOUT if the time limit or a close came first. If the client was already closed, as by
 * a controller, WEFT_TIMEOUT means that this cancelled a request or login. Like other blocking
 * calls, it returns WEFT_INVALID_ARGUMENT in a callback, and WEFT_SESSION_CLOSED if one destroys
 * the client. */
WEFT_EXPORT enum weft_error weft_shutdown_wait(struct weft_client *client, int timeout_ms);

/* ---- the state of the session ---- */

/* Returns whether the session is open and connected. */
WEFT_EXPORT bool weft_is_open(const struct weft_client *client);

/* Returns whether the session has ended permanently. */
WEFT_EXPORT bool weft_is_closed(const struct weft_client *client);

/* Returns the id of the current or last session; all zero before the first. */
WEFT_EXPORT struct weft_session_id weft_session(const struct weft_client *client);

/* Returns the name of the node that hosts the session; "" before the first session. Valid until the
 * next progress. */
WEFT_EXPORT const char *weft_node(const struct weft_client *client);

/* Returns the principal of the current or last session, also one that a token has named; "" if it
 * is anonymous. Valid until the next progress call. */
WEFT_EXPORT const char *weft_principal(const struct weft_client *client);

/* Returns the comma-separated keys of the properties in weft_options that the node dropped; the
 * setting auth.client_properties lists those that clients may set. "": none. Valid until the next
 * progress call. */
WEFT_EXPORT const char *weft_dropped_properties(const struct weft_client *client);

/* ---- diagnosing failures ---- */

/* Returns why the client is not connected, or "". Of the latest failures at its addresses, this is
 * the most informative, such as a wrong key before a node that is down. Valid until the next
 * progress call. */
WEFT_EXPORT const char *weft_last_failure(const struct weft_client *client);

/* Returns the error with which a node refused the last attempt, such as WEFT_NOT_READY. Returns
 * WEFT_OK if the attempt did not fail, or failed without an answer of a node. */
WEFT_EXPORT enum weft_error weft_last_refusal(const struct weft_client *client);

/* Returns the error message of this context's last call that returned WEFT_INVALID_ARGUMENT,
 * WEFT_INVALID_PATH or WEFT_INVALID_FILTER; "" if none did. Blocking calls also include it in their
 * result. Blocking registrations and subscriptions, such as weft_handle_wait, set it after every
 * error, to the node's reason if it gave one. Valid until the next such call. */
WEFT_EXPORT const char *weft_last_mistake(const struct weft_client *client);

/* Returns how many ms the client should back off because its session exceeds the node's rate limit,
 * or 0. Call it after a call has completed with WEFT_LIMIT_REACHED. After a login has failed with
 * WEFT_ACCESS_DENIED, it is above 0 if no authentication handler could decide. */
WEFT_EXPORT uint32_t weft_retry_after_ms(const struct weft_client *client);

/* Returns the library's version, as "MAJOR.MINOR.PATCH". */
WEFT_EXPORT const char *weft_version(void);

/* ---- commands and queries ----
 * They act on a session or query the mesh. All take:
 *   timeout_ms  how long to wait; 0: the client's request_timeout_ms
 *   callback    gets the one result; its error is WEFT_TIMEOUT or WEFT_SESSION_CLOSED if none came
 * They return the same errors as weft_request. */

enum weft_member_state {
    WEFT_MEMBER_ALIVE = 1,
    WEFT_MEMBER_SUSPECT = 2,
    WEFT_MEMBER_DEAD = 3,
    WEFT_MEMBER_LEFT = 4,
};

struct weft_result {
    enum weft_error error; /* WEFT_OK even if a node did not answer: see is_complete */
    struct weft_text text;
    uint32_t line, column; /* of the error in a filter, from 1 */
    struct weft_session_id session;
    struct weft_text node;                             /* that executed or answered it */
    uint32_t matched, applied, failed, total, removed; /* removed: see weft_set_conflated */
    uint8_t id[16]; /* of a command by filter, for deduplication */
    uint32_t nodes_asked, nodes_answered;
    bool is_complete;                    /* every live member answered; by id: it succeeded */
    uint64_t took_us;                    /* from the call until the result */
    enum weft_member_state member_state; /* of weft_verdicts */
    struct weft_rows rows;               /* from one node: a command by id, or a local query */
    struct weft_rows nodes;              /* from every node: their answers, for weft_next_node */
};

typedef void weft_result_fn(struct weft_client *client, const struct weft_result *result,
                            void *user);

/* ---- finding and closing sessions ---- */

/* Closes this or another session. Its client receives the reason; NULL: none. */
WEFT_EXPORT enum weft_error weft_close_session(struct weft_client *client,
                                               struct weft_session_id session, const char *reason,
                                               uint32_t timeout_ms, weft_result_fn *callback,
                                               void *user);

/* Gets properties of a session: one row in `rows`, for weft_next_session.
 *   keys  property keys joined by ','; *F means all fixed ones, *U all others; NULL: all */
WEFT_EXPORT enum weft_error weft_get_properties(struct weft_client *client,
                                                struct weft_session_id session, const char *keys,
                                                uint32_t timeout_ms, weft_result_fn *callback,
                                                void *user);

/* Lists sessions of the whole mesh: in `nodes`, each node's rows are for weft_next_session.
 *   filter  which sessions; NULL: all
 *   keys    as in weft_get_properties
 *   sort    a property key, $Lag (most lagging first), $Calls (most calls per second first) or
 *           $Inbox (longest inbox first); NULL: oldest first
 *   limit   maximum rows per node; 0: 100 */
WEFT_EXPORT enum weft_error weft_list_sessions(struct weft_client *client, const char *filter,
                                               const char *keys, const char *sort, uint32_t limit,
                                               uint32_t timeout_ms, weft_result_fn *callback,
                                               void *user);

/* Blocking variants. They never return NULL. If the command could not be sent, `error` is the error
 * of the asynchronous call. */
WEFT_EXPORT const struct weft_result *weft_close_session_wait(struct weft_client *client,
                                                              struct weft_session_id session,
                                                              const char *reason,
                                                              uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_get_properties_wait(struct weft_client *client,
                                                               struct weft_session_id session,
                                                               const char *keys,
                                                               uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_list_sessions_wait(struct weft_client *client,
                                                              const char *filter, const char *keys,
                                                              const char *sort, uint32_t limit,
                                                              uint32_t timeout_ms);

/* ---- inspecting the cluster ---- */

/* Lists the members as this session's node sees them: `rows`, for weft_next_member. also_gone: with
 * dead members and those that left. */
WEFT_EXPORT enum weft_error weft_members(struct weft_client *client, bool also_gone,
                                         uint32_t timeout_ms, weft_result_fn *callback, void *user);

/* Lists the mesh's handlers as this session's node knows them: `rows`, for weft_next_handler.
 * is_complete: the node lacks nothing that other nodes have announced. */
WEFT_EXPORT enum weft_error weft_handlers(struct weft_client *client, uint32_t timeout_ms,
                                          weft_result_fn *callback, void *user);

/* Asks every node for its readiness and its hashes: in `nodes`, one row each, for
 * weft_next_status. */
WEFT_EXPORT enum weft_error weft_status(struct weft_client *client, uint32_t timeout_ms,
                                        weft_result_fn *callback, void *user);

/* Asks for the counters of the named node, or of every node (NULL): in `nodes`, rows for
 * weft_next_counter. */
WEFT_EXPORT enum weft_error weft_counters(struct weft_client *client, const char *node,
                                          uint32_t timeout_ms, weft_result_fn *callback,
                                          void *user);

/* Queries why this session's node considers the named member alive, suspect or dead: member_state,
 * and its last 64 observations in `rows`, for weft_next_verdict. The result's error for an unknown
 * name is WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT enum weft_error weft_verdicts(struct weft_client *client, const char *node,
                                          uint32_t timeout_ms, weft_result_fn *callback,
                                          void *user);

/* Blocking variants. They never return NULL. If the command could not be sent, `error` is the error
 * of the asynchronous call. */
WEFT_EXPORT const struct weft_result *weft_members_wait(struct weft_client *client, bool also_gone,
                                                        uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_handlers_wait(struct weft_client *client,
                                                         uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_status_wait(struct weft_client *client,
                                                       uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_counters_wait(struct weft_client *client,
                                                         const char *node, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_verdicts_wait(struct weft_client *client,
                                                         const char *node, uint32_t timeout_ms);

/* ---- many clients in one event loop ----
 * A context lets many clients share one descriptor and one event loop. A program with a single
 * session needs none: weft_new creates one for it. */

/* Creates a context for up to clients_max clients at a time (0: 1024; at most 10000). Returns NULL
 * if memory or descriptors have run out. Each client uses one descriptor; with keys it uses 2, and
 * 4 while it connects. Free it with weft_context_destroy. */
WEFT_EXPORT struct weft_context *weft_context_new(uint32_t clients_max);

/* Destroys the remaining clients without callbacks, then the context, and sets *context to NULL.
 * Waits until queued messages are delivered, with the limits of weft_close. Do not call it in a
 * callback. */
WEFT_EXPORT void weft_context_destroy(struct weft_context **context);

/* Returns the descriptor to poll for reading. Do not read from it or close it. */
WEFT_EXPORT int weft_context_fd(const struct weft_context *context);

/* Does all work that is ready, for every client, and calls their callbacks. Never blocks. Returns
 * how many clients had work. If there is none, it costs one system call. */
WEFT_EXPORT int weft_context_progress(struct weft_context *context);

/* Waits up to timeout_ms (-1: indefinitely) for work, then acts and returns as
 * weft_context_progress does. May return 0 early, after a signal or a timer. */
WEFT_EXPORT int weft_context_run(struct weft_context *context, int timeout_ms);

/* Returns the client's context: its own, or the one in its options. */
WEFT_EXPORT struct weft_context *weft_context_of(struct weft_client *client);

#ifdef __cplusplus
}
#endif

#include "weft_rows.h"

#endif
