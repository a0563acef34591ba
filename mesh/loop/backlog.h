/* backlog.h - input scheduling and backpressure. Each loop iteration has a work budget; frames,
 * partial frames and connection losses beyond it are queued per connection, in order. A client that
 * sends 40,000 messages at once therefore delays neither other clients nor gossip.
 *
 *     frame -> [budget left] -> processed message by message -> [budget spent] -> rest is queued
 *           -> [its connection has queued input] -------------------------------> queued after it
 *     tick --> backlog_process: processes queued input until the budget is spent
 *
 * Some messages are held even with budget left:
 *     - a topic update, while its subscribers lag (mesh/topics/read/subscribers.h)
 *     - an emitted message, while they do, or a link or the window is full (publish.h)
 *     - a client's message, while its send queue has no space for the reply
 *     - a command, while too many earlier ones wait for other nodes (mesh/commands/commands.h)
 *     - a command or request that must scan the sessions, until its turn (scan_queue.h)
 *     - a client's message over its session's rate limit (mesh/sessions/rate_limits.h)
 *     - a call of a client that is about to be moved, until its earlier ones end (drain.c)
 *     - a client's frame, while a node without seeds starts (lifecycle_holds_clients)
 *     - a request from a node that is not yet known as a member
 *     - a peer's data, while a revocation that this node has missed is due (command_hints.h)
 *     - everything, while a suspension of grants has yet to reach some sessions
 *
 * The budget counts work (outbox_charge), not time, so equal inputs stop at the same message.
 * Memory: copies in MEMORY_QUEUES, valid until the end of the pull that processes them. Without
 * memory, an input is processed at once, after the queued input of its source. */
#ifndef WEFT_MESH_LOOP_BACKLOG_H
#define WEFT_MESH_LOOP_BACKLOG_H

#include "common/list.h"
#include "mesh/base/hashmap.h"
#include "mesh/base/records.h"
#include "mesh/base/slots.h"
#include "mesh/loop/scan_queue.h"
#include "mesh/mesh.h"
#include "mesh/node/context.h"
#include "mesh/sessions/sessions.h"
#include "proto/kind.h"

struct backlog_entry;
struct backlog_source;

/* Sources are served round-robin. */
struct backlog_list {
    struct list sources;
    size_t bytes;
};

struct backlog {
    struct slots sources;        /* queued input, one entry per connection */
    struct hashmap by_key;       /* sources */
    struct backlog_list waiting; /* deferred because the budget was spent */
    struct backlog_list held;    /* retried every millisecond, or sooner: see is_ready */
    struct backlog_list limited; /* rate-limited until limited_to_ns */
    uint64_t limited_to_ns;
    struct backlog_list scanning; /* their next message waits for its turn to scan */
    struct scan_queue scans;
    struct backlog_source *current;  /* source of the input being processed; NULL: new input */
    struct backlog_entry *processed; /* freed when the pull ends */
    bool was_lagging;                /* some subscribers lagged when the last pull ended */
    bool is_ready;                   /* held messages may proceed now */
    bool is_limited;                 /* the message just checked is held by a rate limit */
    bool has_stop;                   /* MESH_STOP follows all queued input, by stop_by_ns */
    uint64_t stop_by_ns;
    uint64_t work_max; /* work limit while queued input is processed; else 0 */
    /* What timers have charged in this iteration. It does not count against the budget, because
     * background tasks would otherwise leave none for the acknowledgments that they wait for. */
    uint64_t timer_work;
};

void backlog_init(struct backlog *backlog, struct context *context);
void backlog_clear(struct mesh *mesh);

/* Returns whether this iteration's budget allows another message of the channel. */
bool backlog_has_time(const struct mesh *mesh, enum channel channel);

enum backlog_verdict {
    BACKLOG_ACCEPT,
    BACKLOG_HOLD,  /* despite budget left; the rest of the frame is held too */
    BACKLOG_SPLIT, /* a pack over the rate limit: its requests are checked one by one */
    BACKLOG_REFUSE,
};

/* Begins a shutdown that first processes the backlog. Returns false if that is empty. */
bool backlog_defer_stop(struct mesh *mesh);

/* Applies backpressure and rate limits to a client's message. */
enum backlog_verdict backlog_check(struct mesh *mesh, const struct mesh_input *input,
                                   struct session *session, const struct message *message);

/* Returns whether input younger than max_ms may be held, with the rest of its frame. */
bool backlog_may_wait(const struct mesh *mesh, const struct mesh_input *input, uint32_t max_ms);

/* Returns whether backlog_check is needed. Most messages are accepted without it. */
static inline bool backlog_must_check(const struct session *session, const struct message *message)
{
    return message->kind == KIND_SET || message->kind == KIND_EMIT || message->kind == KIND_ACK ||
           message->kind == KIND_COMMAND || session->emitted_subscriptions > 0 ||
           session->leaving.is_paused || session->outbound.others >= session->admission_threshold;
}

/* Holds one message of a peer, bytes from .. to of its frame. Later requests overtake it, because
 * logs and SETs are not ordered with other messages. Returns false if it must be processed now. */
bool backlog_defer_message(struct mesh *mesh, const struct mesh_input *input, uint64_t sender,
                           const struct message *message, size_t from, size_t to);

/* Returns whether the next two functions are needed. Otherwise every scan runs at once. */
static inline bool backlog_paces_scans(const struct backlog *backlog)
{
    return backlog->scans.peer_callers > 0 || backlog->scanning.sources.first != NULL ||
           backlog->scans.is_serving || !filter_pacer_has_credit(backlog->scans.pacer);
}

/* Checks a client's message. After SCAN_WAIT, it and the rest of its frame must stay unread. */
enum scan_verdict backlog_check_scan(struct mesh *mesh, struct session *session,
                                     const struct message *message);

/* Does the same for a peer's message, bytes from .. to of its frame. It returns SCAN_TAKEN also if
 * it has queued the message, so that those of the peer's other callers go on. */
enum scan_verdict backlog_check_call(struct mesh *mesh, const struct mesh_input *input,
                                     uint64_t sender, const struct message *message, size_t from,
                                     size_t to);

/* Returns whether the connection's next message waits for its turn to scan. */
bool backlog_awaits_scan(const struct backlog *backlog, uint32_t connection);

/* Returns whether receive_client_held has applied the acknowledgements of the current frame. */
bool backlog_has_applied_acks(const struct backlog *backlog);

/* Returns whether the message being processed is one that backlog_defer_message has held. */
bool backlog_is_processing_deferred(const struct backlog *backlog);

/* A connection's frames form one stream. A peer's held updates have one stream per kind, because
 * sequencers drop overtaken operations and logs are read in order. A peer's caller has
 * one from its first waiting scan on, for its commands and requests. During a pause for hints, a
 * peer has one for its emitted messages and requests. */
enum backlog_stream {
    BACKLOG_FRAMES,
    BACKLOG_OPERATIONS,
    BACKLOG_LOGS,
    BACKLOG_CALLS,
    BACKLOG_PAUSED
};

static inline struct hashmap_key backlog_key(enum backlog_stream stream, enum channel channel,
                                             uint64_t from)
{
    return (struct hashmap_key){.high = (uint64_t)stream << 8 | (uint64_t)channel, .low = from};
}

/* Returns whether the connection has queued input. */
static inline bool backlog_has(const struct backlog *backlog, enum channel channel,
                               uint32_t connection)
{
    return hashmap_get(&backlog->by_key, backlog_key(BACKLOG_FRAMES, channel, connection)) !=
           HASHMAP_NONE;
}

/* Returns when queued input may be processed; UINT64_MAX if there is none. */
uint64_t backlog_deadline_ns(const struct mesh *mesh);

/* Returns whether frames of the channel should stay unread until the next pull. */
bool backlog_is_full(const struct mesh *mesh, enum channel channel);

/* Queues an input if the budget is spent, its connection has queued input, or it is a MESH_STOP
 * that must come last. Returns false if it must be processed now. */
bool backlog_hold(struct mesh *mesh, const struct mesh_input *input);

/* Queues the rest of a frame of which `read` bytes were processed. */
void backlog_defer_rest(struct mesh *mesh, const struct mesh_input *input, size_t read);

/* Processes queued input round-robin until the budget is spent; at least one message. */
void backlog_process(struct mesh *mesh);

/* Frees the processed copies, which no output references any more. */
void backlog_pull_ended(struct mesh *mesh);

#endif
