/* api_sessions.h - the sessions that make the calls of the HTTP API. All calls with the same token
 * share one, so that a call costs no login. Only the first I/O thread has them.
 *
 *     api_sessions_submit -> (login) -> `authenticated` -> api_sessions_send -> `completed`
 *                               \--refused-------------------------------------^
 *
 * Memory: a record for each token in use, and for up to API_SESSIONS_IDLE_MAX idle ones. */
#ifndef WEFT_DAEMON_HTTP_API_SESSIONS_H
#define WEFT_DAEMON_HTTP_API_SESSIONS_H

#include "daemon/http/api_routes.h"
#include "daemon/http/api_stream.h"
#include "daemon/http/api_until_complete.h"
#include "daemon/stream/local_session.h"

enum {
    API_SESSIONS_IDLE_MAX = 4096, /* so that tokens that were used once do not fill sessions.max */
    API_SESSIONS_BUCKETS = 4096,
    API_SESSIONS_CALLS_MAX = 1024, /* of one session at a time */
    API_KEY_BYTES = 32,
    API_CLUSTER_KEY_BYTES = 32, /* hexadecimal digits of a hash */
};

/* A keyed hash of a token, or of an anonymous client's address. */
struct api_key {
    uint8_t bytes[API_KEY_BYTES];
};

/* Shared by all threads. */
struct api_tokens {
    uint8_t secret[API_KEY_BYTES];
    /* A direct-mapped cache of the tokens whose last login succeeded. It grants no access. */
    atomic_uint_least64_t verified[API_SESSIONS_BUCKETS];
};

struct api_request {
    const struct api_route *route;
    struct api_params params;
    struct api_message message;
    void (*authenticated)(struct api_request *call);
    void (*streamed)(struct api_request *call); /* `stream` has further pieces */
    void (*completed)(struct api_request *call);
    /* The response: */
    int status;              /* 0: there is none yet */
    bool has_not_run;        /* nothing was done, so it may be retried .. */
    uint32_t retry_after_ms; /* .. then; 0: not known */
    struct bytebuf response;
    struct api_parts parts;   /* of a request to a filter: each session's response */
    struct api_stream stream; /* replaces `response` if it is wanted, and the status is 200 */
    /* While it has a session: */
    struct api_session *session;
    struct list_node in_session, in_retries, in_flight;
    uint64_t correlation; /* 0: the core does not have it */
    uint64_t wait_end_ns; /* until then a request waits for a handler, or a write is retried */
    uint64_t resend_ns;   /* in `retries`. All but repeated changes go with the earliest */
    struct api_attempts attempts; /* of a change with untilComplete */
    /* Of a write whose Idempotency-Key holds on all nodes; otherwise empty. */
    char cluster_key[2 * API_CLUSTER_KEY_BYTES + 1]; /* a second hash: a guest's address */
    uint32_t members;                                /* that were alive at its first attempt */
    bool is_uncertain;       /* an earlier attempt of that call may have been executed */
    struct api_batch *batch; /* if the call is a batch; see api_batch.h */
    /* See idempotency.h: */
    struct idempotency_entry *entry;
    struct api_request *next_waiting;
};

struct api_sessions {
    struct io_context *io;
    struct api_tokens *tokens;
    struct list all, idle;
    struct list
        retries; /* requests that wait for a handler, and writes and changes that are retried */
    uint64_t retry_ns;
    struct list by_key[API_SESSIONS_BUCKETS], by_correlation[API_SESSIONS_BUCKETS];
};

/* Any thread may call these four. An empty token is that of an anonymous client. */
struct api_key api_sessions_key(const struct api_tokens *tokens, struct span token,
                                const union socket_address *address);
bool api_sessions_is_verified(const struct api_tokens *tokens, const struct api_key *key);

/* Returns a HELLO without credentials. It names the user if the token is an API key. */
struct client_hello api_sessions_hello(struct span token, const char *environment);

/* Sets the call's response to an error. */
void api_sessions_refuse(struct api_request *call, enum error code, const char *errmsg);

/* Returns an error if the core would reject the message as malformed; otherwise NULL. Three such
 * messages would end the session, which other calls share. Any thread may call it. */
const char *api_sessions_validate(const struct api_message *message, size_t bytes_max,
                                  char errmsg[PARAMS_ERRMSG_BYTES]);

/* Gives a valid call to the session of its token. A callback follows, perhaps at once. */
void api_sessions_submit(struct api_sessions *sessions, struct api_request *call,
                         const struct api_key *key, struct span token,
                         const union socket_address *address);

/* Sends the message of an authenticated call. A write with a cluster_key is retried while the
 * cluster fails over; if the cluster cannot deduplicate it, it is sent once without the key. */
void api_sessions_send(struct api_request *call);

/* Sends a further call in the session of an authenticated one, regardless of its limit. If that
 * session ends, later calls complete before earlier ones. */
void api_sessions_send_with(struct api_request *call, const struct api_request *authenticated);

/* Returns the number of calls in the session of an authenticated one. */
unsigned api_sessions_count_calls(const struct api_request *authenticated);

/* Lets the handler continue a stream, because all that was taken from it has been written. Without
 * memory the call fails. */
void api_sessions_acknowledge(struct api_request *call);

/* Takes the call from its session without a callback. A request is cancelled. */
void api_sessions_withdraw(struct api_request *call);

/* Returns when api_sessions_retry has work next; UINT64_MAX: never. */
static inline uint64_t api_sessions_wake_ns(const struct api_sessions *sessions)
{
    return sessions->retries.first == NULL ? UINT64_MAX : sessions->retry_ns;
}

/* Resends the calls in `retries`, if that is due. */
void api_sessions_retry(struct api_sessions *sessions);

/* Makes each token log in again at its next call, because users or permissions may have changed. */
void api_sessions_renew(struct api_sessions *sessions);

/* Closes sessions that have been idle for five minutes. Call it once a second. */
void api_sessions_expire(struct api_sessions *sessions, uint64_t now_ns);

void api_sessions_close_all(struct api_sessions *sessions);

#endif
