/* stream_backlog.c - one FIFO of copied messages for each congested session or link.
 *
 * (B1) a stream's messages enter the queue in their order: none bypasses the backlog while an
 *      earlier one is in it */
#include "mesh/requests/stream_backlog.h"

#include "mesh/requests/stream_state.h"
#include "mesh/service_base/peers.h"
#include "mesh/sessions/sessions.h"
#include "proto/kind.h"
#include "proto/response_stream.h"

enum {
    MEMORY_SHARE = 4, /* of memory.queues */
    /* A queue with less than a frame is not congested: the next pull takes all of it. */
    CONGESTED_BYTES = CLIENT_FRAME_BYTES_AIM,
    PORTION_BYTES = STREAM_WINDOW_BYTES_DEFAULT,
    /* A message up to this size bypasses the pieces of other streams, so that progress reports and
     * generated text do not wait for downloads. */
    SHORT_BYTES = 1024,
};

/* A queue stalls only with a megabyte or more in transit, which outlasts this delay. */
constexpr uint64_t POLL_NS = 4 * MS_NS;

struct held_message {
    struct held_message *next;
    uint64_t number, correlation;
    uint32_t fields_bytes, body_bytes;
    uint8_t kind;
    uint8_t content[];
};

struct stream_backlog {
    struct keyed_record header; /* its key is the caller's end type and slot */
    struct list_node node;
    bool is_stalled;
    struct held_message *first, *last;
    uint64_t bytes;
    uint64_t portion_end; /* the queue's number for the last message of the previous portion */
};

static struct hashmap_key key_of(const struct inflight *inflight)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    return (struct hashmap_key){caller->end_type, caller->slot};
}

static struct stream_backlog *find_backlog(const struct stream_backlogs *backlogs,
                                           struct hashmap_key key)
{
    return backlogs->bytes == 0 ? nullptr : keyed_find(&backlogs->table, key);
}

/* Returns the queue of a caller's end, or NULL if it accepts no messages now. */
static struct send_queue *queue_of(const struct stream_backlogs *backlogs, struct hashmap_key key)
{
    const struct service_env *env = backlogs->env;
    if (key.high == INFLIGHT_AT_NODE)
        return peers_queue(env->peers, &env->peers->slots[key.low]);
    struct session *session = sessions_at(env->sessions, (uint32_t)key.low);
    return session->phase == SESSION_PHASE_OPEN ? &session->outbound : nullptr;
}

/* Pieces can wait, so they leave half of the queue to the messages that cannot. Updates of topics
 * do not count, because a subscriber that always lags would never get a piece. */
static bool has_space(const struct send_queue *queue, size_t bytes)
{
    return queue->messages < send_queue_capacity(queue) &&
           queue->others < send_queue_share(queue->messages_max, QUEUE_FOR_DEFERRABLE) &&
           (queue->others == 0 || queue->others_bytes + bytes <=
                                      send_queue_share(queue->bytes_max, QUEUE_FOR_DEFERRABLE)) &&
           send_queue_admits(queue, QUEUE_FOR_REPLIES, bytes, 0);
}

static bool enqueue_message(struct send_queue *queue, struct outgoing message)
{
    message.consumes_credit = queue->output_type == MESH_REPLY;
    return has_space(queue, message.encoded_fields.bytes + message.body.bytes) &&
           send_queue_send(queue, &message) == ERROR_OK;
}

static size_t held_bytes(const struct held_message *held)
{
    return sizeof *held + held->fields_bytes + held->body_bytes;
}

/* Frees the message that *link points to. */
static void free_held(struct stream_backlogs *backlogs, struct stream_backlog *backlog,
                      struct held_message **link)
{
    struct held_message *held = *link;
    *link = held->next;
    backlog->bytes -= held_bytes(held);
    backlogs->bytes -= held_bytes(held);
    memory_free(&backlogs->env->context->memory, MEMORY_QUEUES, held, held_bytes(held));
}

static struct list *list_of(struct stream_backlogs *backlogs, const struct stream_backlog *backlog)
{
    return backlog->is_stalled ? &backlogs->stalled : &backlogs->moving;
}

static void free_backlog(struct stream_backlogs *backlogs, struct stream_backlog *backlog)
{
    while (backlog->first != nullptr)
        free_held(backlogs, backlog, &backlog->first);
    list_remove(list_of(backlogs, backlog), &backlog->node);
    keyed_remove(&backlogs->table, backlog);
}

/* Appends a copy to the backlog of the request's caller. Returns false without memory. */
static bool hold_message(struct stream_backlogs *backlogs, struct inflight *inflight,
                         const struct outgoing *message)
{
    struct memory *memory = &backlogs->env->context->memory;
    size_t fields_bytes = outgoing_measure_head(message) - MESSAGE_HEADER_BYTES;
    size_t bytes = sizeof(struct held_message) + fields_bytes + message->body.bytes;
    struct stream_backlog *backlog = find_backlog(backlogs, key_of(inflight));
    struct held_message *held = memory_new(memory, MEMORY_QUEUES, bytes);
    if (held != nullptr && backlog == nullptr &&
        (backlog = keyed_add(&backlogs->table, key_of(inflight), sizeof *backlog)) != nullptr)
        list_append(&backlogs->moving, &backlog->node);
    if (held == nullptr || backlog == nullptr) {
        memory_free(memory, MEMORY_QUEUES, held, bytes);
        return false;
    }
    held->number = inflight->stream->last_held = ++backlogs->held_total;
    held->correlation = message->correlation;
    held->kind = message->kind;
    held->fields_bytes = (uint32_t)fields_bytes;
    held->body_bytes = (uint32_t)message->body.bytes;
    struct writer writer;
    writer_init(&writer, held->content, fields_bytes + message->body.bytes);
    if (message->schema != nullptr)
        schema_encode(message->schema, message->fields, &writer);
    else
        writer_span(&writer, message->encoded_fields);
    writer_span(&writer, message->body);
    *(backlog->first == nullptr ? &backlog->first : &backlog->last->next) = held;
    backlog->last = held;
    backlog->bytes += bytes;
    backlogs->bytes += bytes;
    return true;
}

bool stream_backlog_has_pieces(const struct stream_backlogs *backlogs,
                               const struct inflight *inflight)
{
    const struct stream_backlog *backlog = find_backlog(backlogs, key_of(inflight));
    return backlog != nullptr && inflight->stream->last_held >= backlog->first->number;
}

const char *stream_backlog_send(struct stream_backlogs *backlogs, struct inflight *inflight,
                                const struct outgoing *message)
{
    struct context *context = backlogs->env->context;
    struct send_queue *queue = queue_of(backlogs, key_of(inflight));
    const struct stream_backlog *backlog = find_backlog(backlogs, key_of(inflight));
    size_t bytes = message->encoded_fields.bytes + message->body.bytes;
    if (queue == nullptr)
        return "the connection to the caller is closed";
    if (message->body.bytes > CLIENT_MESSAGE_BYTES_MAX &&
        send_queue_is_oversized(queue, message->body.bytes))
        return "a piece was too large for the caller's library or queue";
    bool may_pass = bytes <= SHORT_BYTES ? !stream_backlog_has_pieces(backlogs, inflight)
                                         : backlog == nullptr && queue->bytes < CONGESTED_BYTES;
    if (may_pass && enqueue_message(queue, *message))
        return nullptr;
    uint64_t own_bytes = backlog == nullptr ? 0 : backlog->bytes;
    if (own_bytes + backlogs->bytes + bytes <=
            context->memory.limit[MEMORY_QUEUES] / MEMORY_SHARE &&
        hold_message(backlogs, inflight, message)) {
        count(context, COUNTER_stream_messages_held);
        return nullptr;
    }
    const char *why = "too many pieces of streams wait for slow connections (memory.queues)";
    count(context, COUNTER_streams_overflowed);
    outbox_notice(context->outbox, NOTICE_STREAM_OVERFLOWED, nullptr,
                  (struct span[3]){span_of(inflight->stream->path, inflight->stream->path_bytes),
                                   span_text(why)});
    return why;
}

bool stream_backlog_hold_end(struct stream_backlogs *backlogs, struct inflight *inflight,
                             const struct outgoing *message)
{
    if (!stream_backlog_has_pieces(backlogs, inflight))
        return false;
    if (hold_message(backlogs, inflight, message))
        return true;
    struct stream_backlog *backlog = find_backlog(backlogs, key_of(inflight));
    for (struct held_message **link = &backlog->first; *link != nullptr;) {
        if ((*link)->correlation == message->correlation) {
            free_held(backlogs, backlog, link);
        } else {
            backlog->last = *link;
            link = &(*link)->next;
        }
    }
    if (backlog->first == nullptr)
        free_backlog(backlogs, backlog);
    return false;
}

bool stream_backlog_exists(const struct stream_backlogs *backlogs, enum inflight_end_type end_type,
                           uint32_t slot)
{
    return find_backlog(backlogs, (struct hashmap_key){end_type, slot}) != nullptr;
}

void stream_backlog_drop(struct stream_backlogs *backlogs, enum inflight_end_type end_type,
                         uint32_t slot)
{
    struct stream_backlog *backlog = find_backlog(backlogs, (struct hashmap_key){end_type, slot});
    if (backlog != nullptr)
        free_backlog(backlogs, backlog);
}

/* Queues the next portion if the previous one has left. Returns whether it has queued anything. */
static bool send_portion(struct stream_backlogs *backlogs, struct stream_backlog *backlog)
{
    struct send_queue *queue = queue_of(backlogs, backlog->header.key);
    if (queue == nullptr || (queue->messages > 0 && queue->sent_total < backlog->portion_end))
        return false;
    size_t bytes = 0, bytes_max = queue->messages == 0 ? CONGESTED_BYTES : PORTION_BYTES;
    while (backlog->first != nullptr && bytes < bytes_max) {
        const struct held_message *held = backlog->first;
        const struct outgoing message = {
            .kind = held->kind,
            .correlation = held->correlation,
            .encoded_fields = span_of(held->content, held->fields_bytes),
            .body = span_of(held->content + held->fields_bytes, held->body_bytes),
            .is_copied = true,
        };
        if (!enqueue_message(queue, message))
            break;
        backlog->portion_end = queue->queued_total;
        bytes += held_bytes(held);
        free_held(backlogs, backlog, &backlog->first);
    }
    return bytes > 0;
}

static void continue_list(struct stream_backlogs *backlogs, const struct list *list)
{
    for (struct list_node *node = list->first, *next; node != nullptr; node = next) {
        struct stream_backlog *backlog = CONTAINER_OF(node, struct stream_backlog, node);
        next = node->next;
        bool is_stalled = !send_portion(backlogs, backlog);
        if (backlog->first == nullptr) {
            free_backlog(backlogs, backlog);
        } else if (is_stalled != backlog->is_stalled) {
            list_remove(list_of(backlogs, backlog), node);
            backlog->is_stalled = is_stalled;
            list_append(list_of(backlogs, backlog), node);
        }
    }
    if (backlogs->stalled.first != nullptr && !timer_wheel_is_set(&backlogs->poll))
        context_set_timer(backlogs->env->context, &backlogs->poll, POLL_NS);
}

void stream_backlog_continue(struct stream_backlogs *backlogs)
{
    continue_list(backlogs, &backlogs->moving);
}

static void poll_stalled(struct deadline *due)
{
    struct stream_backlogs *backlogs = due->owner;
    continue_list(backlogs, &backlogs->stalled);
}

void stream_backlog_init(struct stream_backlogs *backlogs, const struct service_env *env)
{
    *backlogs = (struct stream_backlogs){.env = env, .poll = deadline_make(poll_stalled, backlogs)};
    keyed_init(&backlogs->table, &env->context->memory, env->context->instance);
}

void stream_backlog_clear(struct stream_backlogs *backlogs)
{
    struct stream_backlog *backlog;
    for (uint32_t cursor = 0; (backlog = keyed_next(&backlogs->table, &cursor)) != nullptr;)
        free_backlog(backlogs, backlog);
    keyed_clear(&backlogs->table);
    timer_wheel_cancel(backlogs->env->context->deadlines, &backlogs->poll);
}
