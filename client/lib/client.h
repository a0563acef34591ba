/* client.h - the state of a client, shared by all layers of libweft.
 *
 * Each directory calls only itself and those below it:
 *     .        construction, event loop, message dispatch, blocking calls
 *     session  handshake, keepalive, failover, migration, shutdown, teardown
 *     api      handlers, topics, subscriptions, emitted messages, rooms, events, control commands
 *     core     calls in flight, send buffer, dialling, timers
 *     net      transports, TLS, name resolution, server list
 * Memory: the client owns all of its state; teardown_free frees it. */
#ifndef WEFT_CLIENT_LIB_CLIENT_H
#define WEFT_CLIENT_LIB_CLIENT_H

#include "client/lib/api/backlog.h"
#include "client/lib/api/concurrency.h"
#include "client/lib/api/credentials.h"
#include "client/lib/api/deltas.h"
#include "client/lib/api/emit_subscriptions.h"
#include "client/lib/api/events.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/hints.h"
#include "client/lib/api/inbox.h"
#include "client/lib/api/known_sessions.h"
#include "client/lib/api/receipts.h"
#include "client/lib/api/rooms.h"
#include "client/lib/api/stream_reader.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/api/until_complete.h"
#include "client/lib/core/app_code.h"
#include "client/lib/core/connection.h"
#include "client/lib/core/dial_limiter.h"
#include "client/lib/core/dialer.h"
#include "client/lib/core/failure_rank.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/core/timer_heap.h"
#include "client/lib/net/servers.h"
#include "client/lib/session/destination.h"
#include "client/lib/session/keepalive.h"
#include "client/lib/session/migration.h"
#include "client/lib/session/session.h"
#include "client/lib/session/shutdown.h"
#include "client/weft.h"
#include "client/weft_topics.h"
#include "common/list.h"
#include "proto/client.h"

/* The unread messages of a frame in which a callback threw an exception. */
struct pending_input {
    uint8_t *data;
    size_t bytes;
};

enum {
    CLIENT_FAILURE_BYTES = 256,
    CLIENT_GRACE_MS = 500, /* after a deadline, for the node's answer to arrive */
};

enum client_state {
    CLIENT_WAITING,   /* until it is time to dial */
    CLIENT_RESOLVING, /* until the server's name has been looked up */
    CLIENT_DIALING,   /* until the connection is up */
    CLIENT_GREETING,  /* until WELCOME comes */
    CLIENT_OPEN,
    CLIENT_CLOSING, /* until the node has received what was queued: session.h */
    CLIENT_CLOSED,  /* permanently */
};

/* What the last *_wait call returned. */
struct wait_result {
    bool is_complete;
    void *memory;
    struct weft_response response;
    struct weft_rows headers; /* of the response */
    struct app_code app_code;
    struct weft_end end;
    weft_part_fn *part; /* the caller's, while it waits for that end */
    struct weft_stream_result stream;
    struct weft_result result;
    struct weft_topic_result topic;
    struct weft_topics topics;
};

/* The options of weft_set_name and weft_set_will, to which `hello` points. */
struct named_session {
    char *name; /* NULL: the session has none */
    uint8_t *will;
    bool is_resumed;
    bool is_discarded; /* the program has called weft_close, which ends even a durable session */
};

struct weft_client {
    struct timer timer; /* must be first; its meaning depends on the state */
    struct weft_context *context;
    struct list_node link;       /* in context->clients, later in context->destroyed */
    struct list_node ready_link; /* in context->ready, while is_ready */
    bool wants_quorum_search;    /* set by write_retry.c for migration.h */
    bool is_retry_enabled;       /* weft_set_retry */
    bool owns_context, is_counted, is_ready, is_woken, is_destroyed, is_closing;
    bool is_disowned; /* closing or closed because of a fork: ownership.h */
    enum client_state state;
    struct dial_ticket dial_ticket;
    struct connection connection; /* the current one */
    struct session_close closing;
    struct shutdown shutdown;
    struct migration *migration;    /* while the node drains; NULL: none */
    struct merge *ended_merge;      /* the versions of the last migration; NULL: none */
    struct weft_client *scouts_for; /* see migration.h; NULL: not a scout */
    enum slot_route reading_from;   /* the connection of the message being handled */
    const struct reader *unread;    /* the rest of that message's frame */
    struct pending_input pending;
    struct servers servers;
    struct destination destination;
    struct dialer dialer; /* for the current server */
    struct keys keys;
    struct slot_table slots;
    struct retry *retries;           /* requests that wait for a handler */
    struct write_retry *write_retry; /* NULL: weft_set_retry was never on */
    struct until_complete until_complete;
    struct stream_readers streams;
    struct handlers handlers;
    struct concurrency concurrency;
    struct listening listening[LISTENINGS];
    struct known_sessions known_sessions;
    struct subscriptions subscriptions;
    struct backlog backlog;
    struct deltas deltas;
    struct emit_subscriptions emit_subscriptions;
    struct inbox inbox;
    struct receipts receipts;
    struct rooms rooms;
    struct hints hints;

    struct weft_options options;    /* of its pointers, only callbacks and user are valid */
    struct client_hello hello;      /* points into hello_memory */
    struct credentials credentials; /* override those of `hello` */
    void *hello_memory;
    size_t hello_bytes;
    struct span hello_properties;
    char *dropped; /* comma-separated keys of properties that the node dropped, or NULL */

    struct named_session named;

    uint32_t resumes; /* consecutive resume attempts that lost their connection */
    bool has_session; /* one that can be resumed, with this token */
    struct session_id session;
    uint32_t epoch; /* of the last WELCOME: it counts the session's nodes */
    uint8_t token[TOKEN_BYTES];
    char node[NAME_BYTES_MAX + 1];
    uint32_t message_bytes_max;
    uint64_t last_seen_ns; /* when the last frame was read */
    uint64_t retry_ns;     /* the node rate-limits calls until then */
    struct keepalive keepalive;

    enum weft_close_reason close_reason; /* if CLOSED */
    enum weft_error close_error;
    enum weft_error refusal;            /* with which a node refused the last attempt, or WEFT_OK */
    char failure[CLIENT_FAILURE_BYTES]; /* why the last attempt failed, or the session ended */
    struct ranked_failure {             /* see failure_rank.h */
        enum failure_rank rank;
        uint32_t round;
        uint64_t server; /* a hash of its address */
        char text[CLIENT_FAILURE_BYTES];
    } best_failure;
    struct config_versions config_versions;
    struct result_coverage coverage;
    struct wait_result wait_result;
    bool *is_gone; /* set by teardown_release for a running *_wait call; NULL: none */
    struct span part_name, part_principal; /* during the callback for a part */
};

/* Returns whether a message queued now reaches the current session, perhaps only after a resume. */
static inline bool client_is_in_session(const struct weft_client *client)
{
    return client->state == CLIENT_OPEN || (client->has_session && client->state != CLIENT_CLOSED);
}

/* Returns whether the client accepts new calls. After a fork, this decides its owner. */
static inline bool client_accepts_calls(const struct weft_client *client)
{
    reactor_claim(client->context);
    return client->state != CLIENT_CLOSED && !client->is_closing;
}

/* Returns whether an update can bypass the backlog: delivery is not paused, and the callbacks of
 * this frame have been fast. A migration delivers held updates without updating delay_ns. */
static inline bool client_is_keeping_up(const struct weft_client *client)
{
    return !client->backlog.pause.is_set && client->context->delay_ns == 0 &&
           client->migration == NULL;
}

/* Queues the pending ACK of emitted messages, if there is one. */
static inline void client_flush_acks(struct weft_client *client)
{
    if (client->inbox.run.position != 0)
        inbox_send_ack(client);
}

/* Returns the connection that a slot's route names. */
static inline struct connection *client_connection(struct weft_client *client,
                                                   enum slot_route route)
{
    return route == SLOT_FORMER ? &client->migration->former : &client->connection;
}

/* Subtracts from a timeout (0: none) how long the message being handled has waited since it was
 * read. Returns false if it has expired. */
static inline bool client_time_left(struct weft_client *client, uint32_t *timeout_ms)
{
    uint64_t read_ns = client_connection(client, client->reading_from)->transport.frame_ns;
    uint64_t now_ns = reactor_callback_ns(client->context);
    if (now_ns <= read_ns || read_ns == 0 || *timeout_ms == 0)
        return true;
    uint64_t waited_ms = (now_ns - read_ns) / 1000000U;
    if (waited_ms >= *timeout_ms)
        return false;
    *timeout_ms -= (uint32_t)waited_ms;
    return true;
}

static inline uint64_t client_ms_to_ns(uint64_t ms)
{
    return ms * 1000000U;
}

static inline struct weft_text client_text(struct span span)
{
    struct weft_text text = {(const char *)span.data, span.bytes};
    return text;
}

static inline struct weft_session_id client_id(struct session_id id)
{
    struct weft_session_id public_id = {id.instance, id.serial};
    return public_id;
}

static inline struct weft_rows client_rows(struct span groups)
{
    return (struct weft_rows){.data = groups.data, .bytes = groups.bytes};
}

#endif
