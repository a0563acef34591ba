/* send_queue.c - a queue is a chain of records. Each precedes its message's head and locates its
 * body.
 *
 *            +--------+------+--------+------+--------+------+
 *     chain  | record | head | record | head | record | head |   oldest first
 *            +---|----+------+---|----+------+---|----+------+
 *                v kept          v kept          v referenced
 *             own copy        own copy        input frame, until the pull ends
 *
 * A queue that keeps what it sent has held messages in front, and all its bodies are copied at
 * once:
 *
 *            | held | held | waits again | waits | waits |
 *                          ^ waiting
 *     send_queue_acknowledge   takes held messages away, from the left
 *     frame_builder_write          moves `waiting` to the right
 *     send_queue_rewind        moves `waiting` back to the left end
 *
 * Held and waiting messages share one chain, because a second chain would cost a copy of each
 * message. Credit is counted here and not in the session: messages without credit keep their
 * positions, so there is one order and one limit.
 *
 * (Q1) bytes = heads and bodies of all waiting messages = what is written for them
 * (Q2) the first copied_messages no longer refer to the input; `uncopied` follows them
 * (Q3) every byte of a body counts once as MEMORY_QUEUES, referenced or copied
 * (Q4) queued_total - sent_total = messages
 * (Q5) credit counts what left in a frame, never what was dropped
 * (Q6) held are the newest sent_messages of the first credit_messages_sent; `waiting` comes after
 *      them, and is zero if there are none
 * (Q7) waiting and held messages together stay within the limits and their extension
 * (Q8) others and others_bytes = the waiting messages that are not updates */
#include "mesh/queue/send_queue.h"

#include "mesh/queue/conflation.h"
#include "mesh/queue/credit.h"
#include "mesh/queue/entry.h"
#include "mesh/queue/extension.h"
#include "mesh/queue/fanout.h"
#include "mesh/queue/internal.h"
#include "proto/kind.h"

void send_queue_init(struct send_queue *queue, struct outbox *outbox, enum mesh_output_type type,
                     uint32_t number, struct envelope *envelope, uint32_t messages_max,
                     size_t bytes_max)
{
    require(queue->list == SCHEDULE_NONE && queue->messages == 0 && queue->congestion == NULL);
    *queue = (struct send_queue){
        .outbox = outbox,
        .output_type = type,
        .number = number,
        .envelope = envelope,
        .frame_bytes_aim = (uint32_t)outgoing_frame_aim(envelope->channel),
        .message_bytes_max = (uint32_t)outgoing_bytes_max(envelope->channel),
        .messages_max = messages_max,
        .bytes_max = bytes_max,
        .credit_messages_limit = UINT64_MAX,
        .credit_bytes_limit = UINT64_MAX,
        .weight_limit = SIZE_MAX,
    };
}

void send_queue_raise_limits(struct send_queue *queue, uint32_t messages_max,
                             uint32_t body_bytes_max)
{
    if (messages_max > queue->messages_max)
        queue->messages_max = messages_max;
    if (body_bytes_max > CLIENT_MESSAGE_BYTES_MAX)
        queue->message_bytes_max = body_bytes_max + FRAME_MARGIN_BYTES;
}

static struct queue_neighbors *neighbors_of(struct send_queue *queue, enum queues_kind kind)
{
    return kind == QUEUES_SCHEDULED
               ? &queue->scheduled
               : &send_queue_edit_congestion(queue)->in[kind - QUEUES_BY_WEIGHT];
}

void send_queue_list_append(struct queues *list, enum queues_kind kind, struct send_queue *queue)
{
    *neighbors_of(queue, kind) = (struct queue_neighbors){.previous = list->last};
    if (list->last == NULL)
        list->first = queue;
    else
        neighbors_of(list->last, kind)->next = queue;
    list->last = queue;
}

void send_queue_list_remove(struct queues *list, enum queues_kind kind, struct send_queue *queue)
{
    const struct queue_neighbors *own = neighbors_of(queue, kind);
    struct send_queue *next = own->next, *previous = own->previous;
    if (previous == NULL)
        list->first = next;
    else
        neighbors_of(previous, kind)->next = next;
    if (next == NULL)
        list->last = previous;
    else
        neighbors_of(next, kind)->previous = previous;
}

void send_queue_free_body(struct send_queue *queue, struct queued *record)
{
    struct chain_pool *pool = &queue->outbox->pool;
    if (record->is_secret)
        outbox_wipe_bytes(record->head, record->head_bytes);
    switch ((enum queued_storage)record->where) {
    case QUEUED_REFERENCED:
        memory_release(pool->memory, pool->kind, record->body_bytes);
        break;
    case QUEUED_COPIED:
        memory_free(pool->memory, pool->kind, record->copy, record->body_bytes);
        break;
    case QUEUED_WHOLE:
        break;
    case QUEUED_SHARED:
        shared_message_release(&queue->outbox->shared, record->shared);
        break;
    case QUEUED_BATCH:
        fanout_release(queue->outbox, record->batch);
        break;
    }
}

/* Drops the oldest waiting message, or batch. */
static void oldest_pop(struct send_queue *queue, struct queued *record)
{
    uint32_t messages = queued_messages(record);
    if (record->where == QUEUED_SHARED)
        conflation_left(queue, record);
    queue->others -= record->where < QUEUED_SHARED;
    queue->batches -= record->where == QUEUED_BATCH;
    send_queue_free_body(queue, record);
    queue->bytes -= queued_bytes(record);
    queue->messages -= messages;
    queue->sent_total += messages;
    queue->copied_messages -= queue->copied_messages < messages ? queue->copied_messages : messages;
    if (queue->copied_messages == 0)
        queue->uncopied = (struct chain_cursor){0};
    chain_pop(&queue->outbox->pool, &queue->chain);
}

static void urgent_pop(struct send_queue *queue)
{
    const struct queued *record = chain_front(&queue->urgent);
    queue->urgent_bytes -= queued_bytes(record);
    queue->urgent_messages--;
    chain_pop(&queue->outbox->pool, &queue->urgent);
}

static void urgent_drop(struct send_queue *queue)
{
    while (queue->urgent_messages > 0)
        urgent_pop(queue);
}

/* Resets `waiting` if it is now at the very front: nothing is held, or only a part of the first
 * batch. */
static void held_popped(struct send_queue *queue)
{
    const struct queued *front = chain_front(&queue->chain);
    if (queue->sent_messages == 0 || (front->where == QUEUED_BATCH && front->left < front->end))
        queue->waiting = (struct chain_cursor){0};
}

/* Releases at most `max` held updates of a batch. Returns true if nothing of the batch is left. */
static bool batch_pop(struct send_queue *queue, struct queued *record, uint64_t max)
{
    uint32_t held = record->left - record->from, messages = held < max ? held : (uint32_t)max;
    queue->sent_bytes -= fanout_bytes(record->batch, record->from, record->from + messages);
    queue->sent_messages -= messages;
    record->from += messages;
    return record->from == record->end;
}

/* Releases the oldest held message; of a batch, at most `max` updates. */
static void held_pop(struct send_queue *queue, uint64_t max)
{
    struct queued *record = chain_front(&queue->chain);
    if (record->where == QUEUED_BATCH) {
        if (batch_pop(queue, record, max)) {
            queue->outbox->held_bytes -= queued_held_bytes(record);
            send_queue_free_body(queue, record);
            chain_pop(&queue->outbox->pool, &queue->chain);
        }
        held_popped(queue);
        return;
    }
    size_t bytes = queued_bytes(record);
    queue->sent_bytes -= bytes;
    queue->sent_messages--;
    queue->outbox->held_bytes -= queued_held_bytes(record);
    send_queue_free_body(queue, record);
    chain_pop(&queue->outbox->pool, &queue->chain);
    held_popped(queue);
}

void send_queue_trim_held(struct send_queue *queue, uint64_t max)
{
    while (queue->sent_messages > 0 && queue->outbox->held_bytes > max)
        held_pop(queue, UINT32_MAX);
}

static void held_drop(struct send_queue *queue)
{
    while (queue->sent_messages > 0)
        held_pop(queue, UINT32_MAX);
}

bool send_queue_drop_sent(struct send_queue *queue)
{
    bool has_some = queue->sent_messages > 0;
    held_drop(queue);
    return has_some;
}

void send_queue_drop_all(struct send_queue *queue)
{
    if (queue->outbox == NULL)
        return;
    require(!outbox_is_pulled(queue->outbox, queue));
    urgent_drop(queue);
    held_drop(queue);
    conflation_drop_index(queue);
    while (queue->messages > 0)
        oldest_pop(queue, chain_front(&queue->chain));
    queue->others_bytes = 0;
    queue->resend_messages = 0;
    extension_end(queue);
    if (queue->merging == MERGING_FULL)
        queue->merging = MERGING_ON;
    outbox_schedule(queue->outbox, queue);
}

void send_queue_clear(struct send_queue *queue)
{
    if (queue->outbox == NULL)
        return;
    send_queue_drop_all(queue);
    outbox_forget(queue->outbox, queue);
    if (queue->congestion != NULL)
        records_release(queue->outbox->congestions, queue->congestion);
    *queue = (struct send_queue){0};
}

bool send_queue_find_memory(struct send_queue *queue)
{
    if (outbox_reclaim(queue->outbox))
        return true;
    if (queue->sent_messages == 0)
        return false;
    held_pop(queue, UINT32_MAX);
    return true;
}

/* Urgent messages have equal limits of their own, so that a full queue can still send WELCOME. They
 * need no credit, because a client that received no PONG would consider its node dead. */
static bool has_urgent_space(const struct send_queue *queue, size_t bytes)
{
    return queue->urgent_messages < queue->messages_max &&
           queue->urgent_bytes <= queue->bytes_max &&
           bytes <= queue->bytes_max - queue->urgent_bytes;
}

/* Held messages give way to waiting ones. */
bool send_queue_reserve(struct send_queue *queue, uint32_t messages, size_t bytes,
                        size_t replaced_bytes)
{
    size_t others = queue->bytes - replaced_bytes, bytes_max = send_queue_capacity_bytes(queue);
    uint32_t free = send_queue_capacity(queue) - queue->messages;
    if (messages > free || bytes > bytes_max || others > bytes_max - bytes)
        return false;
    uint32_t max = free - messages;
    while (queue->sent_messages > max)
        held_pop(queue, queue->sent_messages - max);
    while (queue->sent_messages > 0 && queue->sent_bytes + others + bytes > bytes_max)
        held_pop(queue, 1);
    return true;
}

struct queued *send_queue_push_record(struct send_queue *queue, size_t record_bytes)
{
    return chain_push(&queue->outbox->pool, &queue->chain, record_bytes);
}

void send_queue_grown(struct send_queue *queue)
{
    if (queue->bytes + queue->sent_bytes >= queue->weight_limit)
        outbox_weights_raise(&queue->outbox->weights, queue);
    if (queue->followers != NULL || queue->reading != READING_SHORT)
        fanout_slow_update(&queue->outbox->batches.readers, queue, false);
}

void send_queue_pushed(struct send_queue *queue, size_t bytes)
{
    queue->messages++;
    queue->bytes += bytes;
    queue->queued_total++;
    send_queue_grown(queue);
    outbox_charge(queue->outbox, OUTBOX_MESSAGE_WORK);
    /* Only the first message, one after paced ones, or a reply after updates moves a queue to
     * another list. */
    if (queue->list == SCHEDULE_NONE || queue->list == SCHEDULE_PACED ||
        (queue->list == SCHEDULE_UPDATES && queue->others > 0))
        outbox_schedule(queue->outbox, queue);
}

static void urgent_pushed(struct send_queue *queue, size_t bytes)
{
    queue->urgent_messages++;
    queue->urgent_bytes += bytes;
    outbox_schedule(queue->outbox, queue); /* it may leave while the others must wait */
}

static bool find_space(struct send_queue *queue, const struct outgoing *message, size_t head_bytes)
{
    size_t bytes = head_bytes + message->body.bytes;
    if (queue->state != QUEUE_OPEN ||
        !outgoing_fits(queue->message_bytes_max, head_bytes, message->body.bytes))
        return false;
    if (message->is_urgent)
        return has_urgent_space(queue, bytes);
    while (!send_queue_reserve(queue, 1, bytes, 0)) {
        if (!conflation_reclaim(queue))
            return false;
    }
    return true;
}

/* Appends a record with space for the head. Returns NULL if out of memory. The body of an urgent
 * message, or in a queue that holds sent messages, is copied after the head at once. Any other body
 * stays in its input frame until send_queue_copy_bodies. */
static struct queued *push_message(struct send_queue *queue, const struct outgoing *message,
                                   size_t head_bytes)
{
    struct chain_pool *pool = &queue->outbox->pool;
    bool is_whole = message->is_urgent || message->is_copied || queue->keeps_sent;
    size_t beside_bytes = is_whole ? 0 : message->body.bytes;
    size_t bytes = head_bytes + message->body.bytes - beside_bytes;
    if (!memory_reserve(pool->memory, pool->kind, beside_bytes))
        return NULL;
    struct queued *record = chain_push(pool, message->is_urgent ? &queue->urgent : &queue->chain,
                                       sizeof *record + bytes);
    if (record == NULL) {
        memory_release(pool->memory, pool->kind, beside_bytes);
        return NULL;
    }
    *record = (struct queued){
        .body = is_whole ? NULL : message->body.data,
        .where = is_whole ? QUEUED_WHOLE : QUEUED_REFERENCED,
        .head_bytes = (uint32_t)head_bytes,
        .body_bytes = (uint32_t)message->body.bytes,
        .queued_ms = outbox_now_ms(queue->outbox),
        .consumes_credit = message->consumes_credit,
        .is_secret = kind_is_secret(message->kind),
    };
    if (is_whole && message->body.bytes > 0)
        memcpy(record->head + head_bytes, message->body.data, message->body.bytes);
    return record;
}

/* Frees memory of all queues until the message fits. Returns NULL if it never does. */
__attribute__((noinline)) static struct queued *
push_with_reclaim(struct send_queue *queue, const struct outgoing *message, size_t head_bytes)
{
    struct queued *record = NULL;
    while (record == NULL && send_queue_find_memory(queue) && queue->state == QUEUE_OPEN)
        record = push_message(queue, message, head_bytes);
    return record;
}

enum error send_queue_send(struct send_queue *queue, const struct outgoing *message)
{
    size_t head_bytes = outgoing_measure_head(message);
    size_t bytes = head_bytes + message->body.bytes;
    require(!queue->keeps_sent || message->is_urgent || message->consumes_credit);
    if (!message->is_urgent)
        fanout_catch_up(queue);
    if (!find_space(queue, message, head_bytes))
        return ERROR_LIMIT_REACHED;
    struct queued *record = push_message(queue, message, head_bytes);
    if (record == NULL)
        record = push_with_reclaim(queue, message, head_bytes);
    if (record == NULL)
        return ERROR_LIMIT_REACHED;
    outgoing_encode_head(message, record->head, head_bytes);
    if (message->is_urgent) {
        urgent_pushed(queue, bytes);
    } else {
        queue->is_paced = message->is_paced && (queue->messages == 0 || queue->is_paced);
        queue->others++;
        queue->others_bytes += bytes;
        send_queue_pushed(queue, bytes);
    }
    return ERROR_OK;
}

void send_queue_block(struct send_queue *queue)
{
    queue->is_blocked = true;
    outbox_schedule(queue->outbox, queue);
}

void send_queue_unblock(struct send_queue *queue)
{
    queue->is_blocked = false;
    fanout_wake(queue);
    outbox_schedule(queue->outbox, queue);
}

/* The messages that waited have perhaps left their memory with the outbox. */
static struct send_queue *detach_queue(struct send_queue *queue)
{
    struct send_queue *detached = outbox_detach(queue->outbox, queue);
    while (detached == NULL && outbox_reclaim(queue->outbox))
        detached = outbox_detach(queue->outbox, queue);
    return detached;
}

void send_queue_finish(struct send_queue *queue, const struct outgoing *last, enum queue_state end)
{
    require(end > QUEUE_EVICTED);
    if (send_queue_must_wait(queue))
        send_queue_drop_all(queue);
    held_drop(queue);
    conflation_drop_index(queue);
    outbox_forget(queue->outbox, queue);
    struct send_queue *detached = detach_queue(queue);
    if (detached != NULL) {
        if (end == QUEUE_DISCONNECT_PACED && !send_queue_is_empty(detached))
            end = QUEUE_DISCONNECT;
        if (last != NULL)
            (void)send_queue_send(detached,
                                  last); /* refused only when queues have no memory left */
        send_queue_set_state(detached, end);
        outbox_schedule(detached->outbox, detached);
    } else if (end != QUEUE_KEEP_CONNECTION) {
        outbox_action(queue->outbox, &(struct mesh_output){
                                         .type = MESH_DISCONNECT,
                                         .channel = queue->envelope->channel,
                                         .connection = queue->number,
                                     });
    }
    send_queue_clear(queue);
}

void send_queue_grant(struct send_queue *queue, uint64_t messages_limit, uint64_t bytes_limit)
{
    queue->credit_messages_limit = messages_limit;
    queue->credit_bytes_limit = bytes_limit;
    fanout_wake(queue);
    outbox_schedule(queue->outbox, queue);
}

void send_queue_keep_sent(struct send_queue *queue)
{
    require(queue->messages == 0);
    queue->keeps_sent = true;
}

bool send_queue_acknowledge(struct send_queue *queue, uint64_t received)
{
    if (received > queue->credit_messages_sent)
        return false;
    while (queue->sent_messages > 0 &&
           queue->credit_messages_sent - queue->sent_messages < received)
        held_pop(queue, received - (queue->credit_messages_sent - queue->sent_messages));
    return true;
}

uint64_t send_queue_rewind(struct send_queue *queue, uint64_t received, uint32_t number)
{
    require(!outbox_is_pulled(queue->outbox, queue));
    fanout_wake(queue);
    require(send_queue_acknowledge(queue, received));
    urgent_drop(queue);
    queue->number = number;
    queue->credit_messages_sent -= queue->sent_messages;
    queue->credit_bytes_sent -= queue->sent_bytes;
    queue->sent_total -= queue->sent_messages;
    queue->messages += queue->sent_messages;
    queue->bytes += queue->sent_bytes;
    queue->resend_messages += queue->sent_messages;
    struct chain_cursor cursor = {0};
    while (queue->sent_messages > 0) {
        struct queued *record = chain_next(&queue->chain, &cursor);
        uint32_t messages = 1;
        if (record->where != QUEUED_BATCH || record->left == record->end)
            queue->outbox->held_bytes -= queued_held_bytes(record);
        if (record->where == QUEUED_BATCH) {
            messages = record->left - record->from;
            queue->batches += record->left == record->end;
            record->left = record->from;
            record->body_bytes = fanout_bytes(record->batch, record->from, record->end);
        }
        queue->sent_messages -= messages;
    }
    queue->sent_bytes = 0;
    queue->waiting = (struct chain_cursor){0};
    conflation_rewound(queue);
    outbox_schedule(queue->outbox, queue);
    return queue->credit_messages_sent;
}

uint32_t send_queue_lag_ms(const struct send_queue *queue)
{
    const struct queued *record = queue->messages == 0 ? NULL : queued_first(queue);
    return record == NULL ? 0 : outbox_now_ms(queue->outbox) - record->queued_ms;
}

bool send_queue_is_empty(const struct send_queue *queue)
{
    return queue->messages == 0 && queue->urgent_messages == 0;
}

bool send_queue_is_copied(const struct send_queue *queue)
{
    return queue->keeps_sent || queue->copied_messages == queue->messages;
}

bool send_queue_must_wait(const struct send_queue *queue)
{
    struct credit credit = credit_of(queue);
    if (queue->is_blocked)
        return true;
    return queue->urgent_messages == 0 && queue->messages > 0 &&
           !credit_take(&credit, queued_first(queue));
}

void send_queue_copy_bodies(struct send_queue *queue)
{
    struct chain_pool *pool = &queue->outbox->pool;
    struct queued *record;
    if (queue->keeps_sent)
        return;
    while ((record = chain_next(&queue->chain, &queue->uncopied)) != NULL) {
        if (record->body_bytes == 0 || record->where != QUEUED_REFERENCED)
            continue;
        memory_release(pool->memory, pool->kind, record->body_bytes);
        uint8_t *copy = memory_new(pool->memory, pool->kind, record->body_bytes);
        /* The limit was checked when the message was queued, so the system itself has no memory.
         * Stopping is better than losing a message that was accepted. */
        require_memory(copy);
        memcpy(copy, record->body, record->body_bytes);
        record->copy = copy;
        record->where = QUEUED_COPIED;
    }
    queue->copied_messages = queue->messages;
}

/* Search depth limit. Callers may cancel thousands of requests at once, and unbounded searches for
 * them would take seconds. Twice the depth costs four times the work. */
enum { WAITING_DEPTH_MAX = 1024 };

/* Moves to the next record of any kind. Returns NULL at the end. */
static struct queued *next_record(const struct send_queue *queue, struct waiting *walk)
{
    if (walk->cursor.block == NULL)
        walk->cursor = queue->waiting;
    struct queued *record = chain_next(&queue->chain, &walk->cursor);
    walk->record = record;
    if (record != NULL)
        walk->position += queued_messages(record);
    return record;
}

static bool is_message(const struct queued *record, struct message *message)
{
    return record->where < QUEUED_SHARED &&
           message_of_parts(span_of(record->head, record->head_bytes), queued_body(record),
                            message);
}

bool send_queue_waiting_next(const struct send_queue *queue, struct waiting *walk,
                             struct message *message)
{
    const struct queued *record;
    while ((record = next_record(queue, walk)) != NULL) {
        if (is_message(record, message))
            return true;
    }
    return false;
}

bool send_queue_waiting_is_resend(const struct send_queue *queue, const struct waiting *walk)
{
    return walk->position <= queue->resend_messages;
}

/* Finds a message by its number. Its distance from the front is its number less that of the last
 * message that left. If updates were merged away in between, that is only a limit, and all messages
 * are compared. */
static struct queued *find_message(const struct send_queue *queue, uint64_t number, uint8_t kind,
                                   uint64_t correlation)
{
    bool is_exact = send_queue_congestion(queue)->conflated_total == 0;
    struct waiting walk = {.position = 0};
    struct queued *record;
    if (is_exact && (number <= queue->sent_total || number > queue->queued_total ||
                     number - queue->sent_total > WAITING_DEPTH_MAX))
        return NULL;
    while (walk.position < WAITING_DEPTH_MAX && (record = next_record(queue, &walk)) != NULL) {
        struct message message;
        if (is_exact && queue->sent_total + walk.position < number)
            continue;
        if (is_message(record, &message) && message.kind == kind &&
            message.correlation == correlation)
            return send_queue_waiting_is_resend(queue, &walk) ? NULL : record;
        if (is_exact)
            return NULL;
    }
    return NULL;
}

static void replace_message(struct send_queue *queue, struct queued *record, uint64_t correlation,
                            uint8_t instead)
{
    send_queue_free_body(queue, record);
    queue->bytes -= queued_bytes(record) - MESSAGE_HEADER_BYTES;
    queue->others_bytes -= queued_bytes(record) - MESSAGE_HEADER_BYTES;
    if (record->where == QUEUED_COPIED)
        record->where = QUEUED_REFERENCED; /* to nothing */
    record->body = NULL;
    record->body_bytes = 0;
    record->head_bytes = MESSAGE_HEADER_BYTES;
    const struct outgoing message = {.kind = instead, .correlation = correlation};
    outgoing_encode_head(&message, record->head, MESSAGE_HEADER_BYTES);
}

void send_queue_waiting_replace_this(struct send_queue *queue, const struct waiting *walk,
                                     uint64_t correlation, uint8_t instead)
{
    require(walk->record != NULL);
    replace_message(queue, walk->record, correlation, instead);
}

bool send_queue_waiting_replace(struct send_queue *queue, uint64_t number, uint8_t kind,
                                uint64_t correlation, uint8_t instead)
{
    struct queued *record = find_message(queue, number, kind, correlation);
    if (record != NULL)
        replace_message(queue, record, correlation, instead);
    return record != NULL;
}

/* The labels below name invariants of this file, conflation.c and outbox.c. */

struct sums {
    uint32_t messages, others, ending_updates;
    size_t bytes, others_bytes;
};

void send_queue_audit_count(const struct send_queue *queue)
{
    struct chain_cursor cursor = {0};
    const struct queued *record;
    while ((record = chain_next(&queue->chain, &cursor)) != NULL) {
        if (record->where == QUEUED_SHARED)
            record->shared->counted++;
    }
}

/* Decrements the count, which reaches 0 once all its queues are verified. Between two inputs of the
 * core, only queues reference shared messages. */
static void verify_shared(const struct queued *record)
{
    struct shared_message *message = record->shared;
    require(message->counted > 0 && message->counted <= message->references);
    require(queued_bytes(record) == message->bytes + topic_marks_encoded(record->marks).bytes);
    require(record->consumes_credit);
    message->counted--;
}

static void sums_add(struct sums *sums, const struct queued *record)
{
    sums->messages++;
    sums->bytes += queued_bytes(record);
    sums->others += record->where < QUEUED_SHARED;
    sums->others_bytes += record->where < QUEUED_SHARED ? queued_bytes(record) : 0;
    if (record->where == QUEUED_SHARED)
        sums->ending_updates += record->policy == TOPIC_POLICY_UNSUBSCRIBE && !record->is_end;
}

void send_queue_audit_verify(const struct send_queue *queue)
{
    struct chain_cursor cursor = {0};
    const struct queued *record;
    struct sums held = {0}, waits = {0};
    uint32_t batches = 0, merged = 0;
    while ((record = chain_next(&queue->chain, &cursor)) != NULL) {
        if (record->where == QUEUED_SHARED)
            verify_shared(record);
        if (record->where == QUEUED_BATCH) {
            batches += record->left < record->end;
            merged = record->left < record->end && record->batch->is_merged;
            held.messages += record->left - record->from;
            held.bytes += fanout_bytes(record->batch, record->from, record->left);
            waits.messages += record->end - record->left;
            waits.bytes += fanout_bytes(record->batch, record->left, record->end);
            require(record->body_bytes == fanout_bytes(record->batch, record->left, record->end));
            continue;
        }
        sums_add(held.messages < queue->sent_messages ? &held : &waits, record);
    }
    require(held.messages == queue->sent_messages && held.bytes == queue->sent_bytes); /* Q6 */
    require(queue->waiting.block == NULL || queue->sent_messages > 0);
    require(batches == queue->batches);
    require(queue->merging != MERGING_FULL || batches == merged);              /* U1 */
    require(waits.messages == queue->messages && waits.bytes == queue->bytes); /* Q1 */
    require(waits.others == queue->others);                                    /* Q8 */
    require(waits.others_bytes == queue->others_bytes);                        /* Q8 */
    require(waits.ending_updates == queue->ending_updates);                    /* U2 */
    require(queue->queued_total - queue->sent_total == queue->messages);       /* Q4 */
    require(queue->resend_messages <= queue->messages);
    require(queue->copied_messages <= queue->messages);                            /* Q2 */
    require(queue->sent_messages + queue->messages <= send_queue_capacity(queue)); /* Q7 */
    require(queue->sent_bytes + queue->bytes <= send_queue_capacity_bytes(queue));
    require(queue->sent_bytes + queue->bytes < queue->weight_limit); /* W1 */
    require(queue->state != QUEUE_EVICTED || (queue->messages == 0 && queue->sent_messages == 0));
    conflation_check(queue);
}
