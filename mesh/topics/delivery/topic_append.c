/* topic_append.c - coalescing of pieces. A header has about 60 bytes and leaves once per reader,
 * while a piece may have five, so values with many readers wait longer.
 *
 * (P1) While a topic has undelivered pieces or late readers, it is queued and the timer is set.
 * (P2) A session that is not late has the first `delivered_bytes` of the value. */
#include "mesh/topics/delivery/topic_append.h"

#include "mesh/queue/frame_builder.h"
#include "mesh/topics/delivery/subscriber_state.h"

/* The delivery interval with few readers, and the longest wait for COALESCE_BYTES with many. At 20
 * updates a second text appears to flow, and at 3 it can still be read as it arrives. With half the
 * longer pause, headers would add 50% to a text of 100 words a second. */
#define PAUSE_NS (50 * MS_NS)
#define PAUSE_NS_MAX (300 * MS_NS)

enum {
    READERS_MANY = 100,
    COALESCE_BYTES = 512, /* makes the header negligible */
    SLICE_TOPICS = 256,   /* per timer; each may have thousands of subscribers */
    SPARE_DIVISOR = 4,    /* 25% spare capacity: each byte is copied about 5 times */
    SPARE_BYTES_MIN = 64,
    UTF8_TAIL_MAX = 3, /* bytes of a character without its last one */
};

/* Returns how many bytes at the end begin a character and do not complete it. */
static size_t partial_utf8_bytes(struct span text)
{
    for (size_t back = 1; back <= UTF8_TAIL_MAX && back <= text.bytes; back++) {
        uint8_t byte = text.data[text.bytes - back];
        size_t length = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1;
        if (byte < 0x80 || byte >= 0xC0)
            return length > back ? back : 0;
    }
    return 0;
}

struct span topic_append_value(const struct topic *topic)
{
    struct span value = topic_tree_value(topic);
    if (topic->append != NULL && topic->value_type == VALUE_STRING)
        value.bytes -= partial_utf8_bytes(value);
    return value;
}

static struct append_buffer *buffer_new(struct topics *topics, struct topic *topic)
{
    struct append_buffer *buffer =
        memory_new(&topics->context->memory, MEMORY_TOPICS, sizeof *buffer);
    if (buffer == NULL)
        return NULL;
    buffer->topic = topic;
    buffer->base_n = topic->version.n;
    buffer->capacity = topic->rest_bytes;
    buffer->delivered = topic->version;
    buffer->delivered_bytes = (uint32_t)topic_tree_value(topic).bytes;
    topic->append = buffer;
    return buffer;
}

bool topic_append_add(struct topics *topics, struct topic *topic, struct span piece)
{
    struct append_buffer *buffer =
        topic->append == NULL ? buffer_new(topics, topic) : topic->append;
    size_t needed = topic->rest_bytes + piece.bytes;
    if (buffer == NULL)
        return false;
    if (needed > buffer->capacity) {
        size_t capacity = needed + needed / SPARE_DIVISOR + SPARE_BYTES_MIN;
        uint8_t *rest = memory_resize(&topics->context->memory, MEMORY_TOPICS, topic->rest,
                                      buffer->capacity, capacity);
        if (rest == NULL)
            return false;
        topic->rest = rest;
        buffer->capacity = (uint32_t)capacity;
    }
    if (piece.bytes > 0)
        memcpy(topic->rest + topic->rest_bytes, piece.data, piece.bytes);
    topic->rest_bytes = (uint32_t)needed;
    return true;
}

static void cancel_delivery(struct append_queue *all, struct append_buffer *buffer)
{
    list_remove(&all->buffers, &buffer->link);
    buffer->due_ns = 0;
}

static void schedule_delivery(struct topics *topics, struct append_buffer *buffer)
{
    struct append_queue *all = &topics->appends;
    if (buffer->due_ns != 0)
        return;
    buffer->due_ns = topics->context->now_ns + PAUSE_NS;
    list_append(&all->buffers, &buffer->link);
    if (all->buffers.count == 1)
        timer_wheel_set(topics->context->deadlines, &all->deadline, buffer->due_ns);
}

static void free_late_reader(struct topics *topics, struct late_reader **at)
{
    struct late_reader *reader = *at;
    *at = reader->next;
    memory_free(&topics->context->memory, MEMORY_TABLES, reader, sizeof *reader);
}

void topic_append_end(struct topics *topics, struct topic *topic)
{
    struct append_buffer *buffer = topic->append;
    topic->append = NULL;
    if (buffer == NULL)
        return;
    cancel_delivery(&topics->appends, buffer);
    while (buffer->late != NULL)
        free_late_reader(topics, &buffer->late);
    memory_free(&topics->context->memory, MEMORY_TOPICS, buffer, sizeof *buffer);
}

/* Returns whether a piece for this session would have to queue behind other messages. */
static bool is_congested(const struct session *session)
{
    const struct send_queue *queue = &session->outbound;
    return !subscriber_state_has_space(session) ||
           (queue->messages > 0 && send_queue_must_wait(queue));
}

void topic_append_mark_late(struct topics *topics, const struct append_buffer *buffer)
{
    for (const struct late_reader *at = buffer->late; at != NULL; at = at->next) {
        /* Another session may have the slot since. */
        if (session_id_equal(sessions_at(topics->sessions, at->slot)->id, at->session))
            subscriber_state_of(topics, at->slot)->late_at = topics->subscribers->changes;
    }
}

bool topic_append_skips(struct topics *topics, struct append_buffer *buffer,
                        const struct session *session, uint32_t from)
{
    if (subscriber_state_of(topics, session->slot)->late_at == topics->subscribers->changes)
        return true;
    if (!is_congested(session))
        return false;
    struct late_reader *reader =
        memory_new(&topics->context->memory, MEMORY_TABLES, sizeof *reader);
    if (reader == NULL)
        return false; /* the piece waits in the queue */
    *reader = (struct late_reader){
        .next = buffer->late, .session = session->id, .slot = session->slot, .from = from};
    buffer->late = reader;
    return true;
}

/* Returns whether the session still receives the topic. If it has resubscribed, the new snapshot
 * brings everything that is missing. */
static bool is_reader(struct topics *topics, const struct late_reader *reader,
                      const struct session *session, struct span path)
{
    return session_id_equal(session->id, reader->session) && session->phase == SESSION_PHASE_OPEN &&
           subscriber_state_receives(topics, session, path);
}

/* Serves the late readers that are no longer congested. Equal offsets share one message. */
static void send_to_late_readers(struct topics *topics, struct append_buffer *buffer)
{
    struct late_reader **at = &buffer->late;
    struct topic_message message = {0};
    uint32_t made_from = UINT32_MAX;
    while (*at != NULL) {
        struct session *session = sessions_at(topics->sessions, (*at)->slot);
        uint32_t from = (*at)->from;
        if (session_id_equal(session->id, (*at)->session) && is_congested(session)) {
            at = &(*at)->next;
            continue;
        }
        if (is_reader(topics, *at, session, topic_tree_path(buffer->topic))) {
            if (from != made_from) {
                delivery_message_clear(topics, &message);
                topic_append_message(&message, buffer->topic, from, 0);
                made_from = from;
            }
            delivery_send(topics, session, &message);
        }
        free_late_reader(topics, at);
    }
    delivery_message_clear(topics, &message);
}

void topic_append_message(struct topic_message *message, const struct topic *topic, uint32_t from,
                          uint8_t marks)
{
    delivery_message_of_value(message, topic, 0);
    struct span value = message->outgoing.body;
    message->value.from = from;
    message->value.grows = from == 0;
    message->value.is_snapshot = (marks & TOPIC_MARK_SNAPSHOT) != 0;
    message->value.is_resync = (marks & TOPIC_MARK_RESYNC) != 0;
    message->update.is_start = true; /* pieces are never conflated */
    message->outgoing.body = span_of(value.data + from, value.bytes - from);
}

/* Delivers the current value to all subscribers, which have its first `from` bytes. */
static void deliver_from(struct topics *topics, struct append_buffer *buffer, uint32_t from,
                         bool is_resync, struct topic_delta *delta)
{
    const struct topic *topic = buffer->topic;
    struct topic_message message, plain;
    bool is_gap = is_resync || topic->version.n != buffer->delivered.n + 1;
    buffer->delivered = topic->version;
    buffer->delivered_bytes = (uint32_t)topic_append_value(topic).bytes;
    buffer->delivered_ns = topics->context->now_ns;
    if (!delivery_has_receivers(topics))
        return;
    const uint64_t *sent = &topics->context->counters[COUNTER_topic_updates_told];
    uint64_t before = *sent;
    topic_append_message(&message, topic, from, is_resync ? TOPIC_MARK_RESYNC : 0);
    delivery_message_of_value(&plain, topic, is_gap ? TOPIC_MARK_RESYNC : 0);
    message.append = buffer;
    message.plain = &plain;
    message.delta = delta;
    delivery_fanout(topics, &message);
    delivery_message_clear(topics, &plain);
    buffer->readers = (uint32_t)(*sent - before);
}

/* Returns whether the readers are many and waiting longer may yield a larger piece. */
static bool should_coalesce(const struct topics *topics, const struct append_buffer *buffer)
{
    size_t bytes = topic_tree_value(buffer->topic).bytes - buffer->delivered_bytes;
    return buffer->readers >= READERS_MANY && bytes > 0 && bytes < COALESCE_BYTES &&
           topics->context->now_ns - buffer->delivered_ns < PAUSE_NS_MAX;
}

static void deliver_now(struct topics *topics, struct append_buffer *buffer)
{
    bool is_first = buffer->delivered_ns == 0;
    cancel_delivery(&topics->appends, buffer);
    if (is_first) { /* readers have retained the value only if it is the base of a delta */
        struct topic_delta delta = delivery_delta_from(buffer->topic);
        deliver_from(topics, buffer, 0, false, &delta);
    } else if (topic_append_value(buffer->topic).bytes > buffer->delivered_bytes) {
        deliver_from(topics, buffer, buffer->delivered_bytes, false, NULL);
    }
    send_to_late_readers(topics, buffer);
    if (buffer->late != NULL)
        schedule_delivery(topics, buffer);
}

void topic_append_deliver(struct topics *topics, struct topic *topic)
{
    struct append_buffer *buffer = topic->append;
    if (buffer->delivered_ns == 0 ||
        (buffer->due_ns == 0 && topics->context->now_ns - buffer->delivered_ns >= PAUSE_NS))
        deliver_now(topics, buffer);
    else
        schedule_delivery(topics, buffer);
}

void topic_append_flush(struct topics *topics, const struct topic *topic)
{
    if (topic->append->due_ns != 0)
        deliver_now(topics, topic->append);
}

void topic_append_deliver_replaced(struct topics *topics, const struct topic *topic, bool is_resync,
                                   struct topic_delta *delta)
{
    struct append_buffer *buffer = topic->append;
    for (struct late_reader *at = buffer->late; at != NULL; at = at->next)
        at->from = 0;
    deliver_from(topics, buffer, 0, is_resync, delta);
    if (buffer->late != NULL)
        schedule_delivery(topics, buffer);
}

static deadline_fn wake_appends;

void topic_append_init(struct topics *topics)
{
    topics->appends.deadline = deadline_make(wake_appends, topics);
}

void topic_append_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->appends.deadline);
}

static void wake_appends(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct append_queue *all = &topics->appends;
    uint64_t now_ns = topics->context->now_ns;
    struct append_buffer *buffer = LIST_ITEM(all->buffers.first, struct append_buffer, link);
    for (int i = 0; i < SLICE_TOPICS && buffer != NULL && buffer->due_ns <= now_ns; i++) {
        bool is_early = should_coalesce(topics, buffer);
        cancel_delivery(all, buffer);
        if (is_early)
            schedule_delivery(topics, buffer);
        else
            deliver_now(topics, buffer);
        buffer = LIST_ITEM(all->buffers.first, struct append_buffer, link);
    }
    if (buffer != NULL)
        timer_wheel_set(topics->context->deadlines, &all->deadline, buffer->due_ns);
}

void topic_append_check(const struct topics *topics)
{
    const struct append_queue *all = &topics->appends;
    for (struct list_node *node = all->buffers.first; node != NULL; node = node->next) {
        const struct append_buffer *at = CONTAINER_OF(node, struct append_buffer, link);
        require(at->due_ns != 0);
        require(topic_tree_has_value(at->topic) && at->topic->append == at);
        require(at->capacity >= at->topic->rest_bytes);
        require(at->delivered_bytes <= topic_tree_value(at->topic).bytes);
    }
    require(all->buffers.count == 0 || timer_wheel_is_set(&all->deadline));
}
