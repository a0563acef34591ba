/* pending_writes.c - every operation in use has a timer, unless it is parked for a collection, a
 * view or an agreement of the larger side, whose timers then expire it. */
#include "mesh/topics/write/pending_writes.h"

#include "mesh/node/links.h"
#include "mesh/node/peer_clock.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/quotas.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/write/writes.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"

static_assert(PARKED_BYTES_MAX >= SETTING_MESSAGE_BYTES_MAX + MESSAGE_FIELDS_BYTES_MAX,
              "the largest write can wait for its sequencer");

static_assert(OPERATIONS_MAX == 16384 && OPERATIONS_OF_ONE_MAX == 4096, "refusals say the numbers");

const char *const pending_was_not_sent =
    "the topic's sequencer is changing, and nothing was done; try again";
const char *const pending_waited_too_long =
    "the update waited for its sequencer for 5 s, and nothing was done; try again";
const char *const pending_was_superseded =
    "the topic has been changed under another sequencer since the update was sent; nothing was "
    "done; try again";

const char *const pending_disk_fails =
    "the write must be synced to disk, but this node or the topic's sequencer cannot write its "
    "files; the log event topics-not-kept has the cause; nothing was done";

enum { MISROUTED_BUCKETS = 1024 }; /* paths that share one wait for a round trip needlessly */

struct operations {
    struct pending_write *slots;
    uint32_t used; /* slots from here on were never touched */
    uint32_t count;
    struct list free, parked, unsynced;
    size_t parked_bytes;
    uint32_t walking;
    uint64_t number;
    uint16_t misrouted[MISROUTED_BUCKETS]; /* operations, by path hash */
};

bool pending_writes_init(struct topics *topics)
{
    struct memory *memory = &topics->context->memory;
    struct operations *all = memory_new(memory, MEMORY_TABLES, sizeof *all);
    topics->operations = all;
    if (all == NULL)
        return false;
    all->slots = memory_new(memory, MEMORY_TABLES, OPERATIONS_MAX * sizeof all->slots[0]);
    return all->slots != NULL;
}

static void bytes_free(struct topics *topics, uint8_t **bytes, size_t *count)
{
    memory_free(&topics->context->memory, MEMORY_QUEUES, *bytes, *count);
    *bytes = NULL;
    *count = 0;
}

void pending_writes_clear(struct topics *topics)
{
    struct operations *all = topics->operations;
    if (all == NULL)
        return;
    for (uint32_t i = 0; i < all->used; i++) {
        if (all->slots[i].state != OPERATION_FREE)
            pending_writes_release(topics, &all->slots[i]);
    }
    struct memory *memory = &topics->context->memory;
    memory_free(memory, MEMORY_TABLES, all->slots, OPERATIONS_MAX * sizeof all->slots[0]);
    memory_free(memory, MEMORY_TABLES, all, sizeof *all);
    topics->operations = NULL;
}

static struct pending_write *write_at(struct list_node *node)
{
    return LIST_ITEM(node, struct pending_write, link);
}

static uint32_t count_writes(const void *unused, const struct session *session)
{
    (void)unused;
    return session->operations;
}

static uint32_t count_removals(const void *unused, const struct session *session)
{
    (void)unused;
    return session->removals;
}

struct pending_write *pending_writes_take(struct topics *topics, struct session *session,
                                          uint64_t correlation)
{
    struct operations *all = topics->operations;
    struct pending_write *operation = write_at(all->free.first);
    const struct quota_share share = {QUOTA_TABLE_WRITES, all->count, OPERATIONS_MAX, count_writes,
                                      NULL};
    if (session != NULL && (session->operations == OPERATIONS_OF_ONE_MAX ||
                            !quotas_take_share(topics->context, session, &share, 1)))
        return NULL;
    if (operation != NULL)
        list_remove(&all->free, &operation->link);
    else if (all->used < OPERATIONS_MAX)
        operation = &all->slots[all->used++];
    else
        return NULL;
    all->count++;
    if (session != NULL)
        session->operations++;
    *operation = (struct pending_write){
        .state = OPERATION_ACTIVE,
        .slot = (uint32_t)(operation - all->slots),
        .session = session == NULL ? SESSION_NONE : session->slot,
        .correlation = correlation,
        .deadline = deadline_make(topics->on_write_timer, topics),
    };
    (void)pending_writes_renumber(topics, operation);
    return operation;
}

uint64_t pending_writes_until_ms(const struct topics *topics, uint64_t until_ms)
{
    uint32_t left_ms = peer_clock_left_ms(topics->context, SET_BEGIN_MS, until_ms);
    return left_ms == 0 ? 0 : topics->context->now_ns / MS_NS + left_ms;
}

uint64_t pending_writes_renumber(struct topics *topics, struct pending_write *operation)
{
    operation->number = ++topics->operations->number * OPERATIONS_MAX + operation->slot;
    return operation->number;
}

struct pending_write *pending_writes_take_removal(struct topics *topics, struct session *session,
                                                  uint64_t correlation, struct span selector)
{
    struct pending_write *operation = pending_writes_take(topics, session, correlation);
    if (operation == NULL)
        return NULL;
    operation->is_remove = true;
    operation->bytes_count = (size_t)2 * PATH_BYTES_MAX;
    operation->bytes = memory_new(&topics->context->memory, MEMORY_QUEUES, operation->bytes_count);
    if (operation->bytes == NULL) {
        operation->bytes_count = 0;
        pending_writes_release(topics, operation);
        return NULL;
    }
    memcpy(operation->bytes, selector.data, selector.bytes);
    operation->first_bytes = selector.bytes;
    return operation;
}

static void unpark(struct topics *topics, struct pending_write *operation)
{
    struct operations *all = topics->operations;
    list_remove(&all->parked, &operation->link);
    all->parked_bytes -= operation->bytes_count;
}

static uint64_t path_hash_of(const struct pending_write *operation)
{
    return topic_path_hash(span_of(operation->forwarded, operation->forwarded_bytes));
}

static void set_misrouted(struct topics *topics, struct pending_write *operation, bool is_misrouted)
{
    if (operation->is_misrouted == is_misrouted)
        return;
    uint16_t *count = &topics->operations->misrouted[path_hash_of(operation) % MISROUTED_BUCKETS];
    operation->is_misrouted = is_misrouted;
    *count = (uint16_t)(is_misrouted ? *count + 1 : *count - 1);
    if (*count == 0)
        topics->sequencers.has_changed = true;
}

void pending_writes_mark_misrouted(struct topics *topics)
{
    struct operations *all = topics->operations;
    for (uint32_t slot = 0; all->count > 0 && slot < all->used; slot++) {
        struct pending_write *operation = &all->slots[slot];
        if (operation->state != OPERATION_FORWARDED || operation->is_remove)
            continue;
        const struct log_writer *target = log_writers_find(topics, operation->target);
        set_misrouted(topics, operation,
                      target != NULL && (target->is_live || target->is_retired) &&
                          sequencer_map_find(topics, path_hash_of(operation)) != operation->target);
    }
}

bool pending_writes_has_misrouted(const struct topics *topics, uint64_t path_hash)
{
    return topics->operations->misrouted[path_hash % MISROUTED_BUCKETS] > 0;
}

void pending_writes_activate(struct topics *topics, struct pending_write *operation)
{
    struct log_writer *log_writer = operation->state == OPERATION_AWAITS_LOG
                                        ? log_writers_find(topics, operation->target)
                                        : NULL;
    set_misrouted(topics, operation, false);
    if (operation->state == OPERATION_PARKED)
        unpark(topics, operation);
    if (operation->state == OPERATION_AWAITS_DISK)
        list_remove(&topics->operations->unsynced, &operation->link);
    if (operation->state == OPERATION_AWAITS_PEER)
        list_remove(&topics->own.waiting, &operation->link);
    if (operation->state == OPERATION_AWAITS_SIDE)
        list_remove(&topics->side.waiting, &operation->link);
    if (log_writer != NULL)
        list_remove(&log_writer->waiting, &operation->link);
    timer_wheel_cancel(topics->context->deadlines, &operation->deadline);
    operation->state = OPERATION_ACTIVE;
}

void pending_writes_release(struct topics *topics, struct pending_write *operation)
{
    struct operations *all = topics->operations;
    pending_writes_activate(topics, operation);
    bytes_free(topics, &operation->bytes, &operation->bytes_count);
    bytes_free(topics, &operation->forwarded, &operation->forwarded_bytes);
    if (operation->session != SESSION_NONE)
        sessions_at(topics->sessions, operation->session)->operations--;
    if (operation->is_walking) {
        sessions_at(topics->sessions, operation->session)->removals--;
        all->walking--;
    }
    operation->state = OPERATION_FREE;
    operation->number = 0;
    list_prepend(&all->free, &operation->link);
    all->count--;
}

struct session *pending_writes_session(const struct topics *topics,
                                       const struct pending_write *operation)
{
    return operation->session == SESSION_NONE ? NULL
                                              : sessions_at(topics->sessions, operation->session);
}

void pending_writes_reply(struct topics *topics, struct session *session, uint64_t correlation,
                          const struct topic_result *result)
{
    if (session == NULL) {
        if (correlation != WRITES_NO_TOKEN)
            topics->observer.written(topics->observer.self, correlation, (enum error)result->code);
        return;
    }
    struct topic_result fields = *result;
    struct outgoing message = {.kind = KIND_TOPIC,
                               .correlation = correlation,
                               .schema = &topic_result_schema,
                               .fields = &fields};
    fields.position = fields.era = 0; /* these fields are for nodes only */
    if (result->code == ERROR_ACCESS_DENIED)
        client_events_publish_refused(topics->sessions, session, span_of(NULL, 0), result->code,
                                      result->text);
    else
        sessions_note_failure(topics->sessions, session, result->code, result->text);
    sessions_send(topics->sessions, session, &message);
}

void pending_writes_reply_to_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                                  struct topic_result *result, bool awaits_disk)
{
    struct outgoing outgoing = {.kind = KIND_TOPIC,
                                .correlation = correlation,
                                .schema = &topic_result_schema,
                                .fields = result};
    result->position = log_head(&topics->log);
    log_push_to(&topics->log, instance); /* the sender replies only once it has that position */
    /* If it can't be sent, the sender's own deadline ends the operation. */
    if (awaits_disk)
        disk_sync_send(topics->context, instance, &outgoing);
    else
        (void)links_send(topics->context->links, instance, &outgoing);
}

static void send_result(struct topics *topics, struct pending_write *operation)
{
    struct session *session = pending_writes_session(topics, operation);
    const struct topic_result *result = &operation->result;
    if (operation->from != 0)
        pending_writes_reply_to_node(topics, operation->from, operation->correlation,
                                     &operation->result, false);
    else if (!operation->is_keep)
        pending_writes_reply(topics, session, operation->correlation, result);
    else if (result->code == ERROR_OK)
        sessions_send_done(topics->sessions, session, operation->correlation);
    else
        sessions_send_error(topics->sessions, session, operation->correlation,
                            (enum error)result->code, result->text);
    pending_writes_release(topics, operation);
}

void pending_writes_finish_unconfirmed(struct topics *topics, struct pending_write *operation)
{
    operation->result = (struct topic_result){
        .code = ERROR_OUTCOME_UNKNOWN,
        .text = span_text("the write was executed, but too few other members confirmed it; "
                          "it may be lost"),
        .count = operation->result.count};
    pending_writes_finish(topics, operation);
}

void pending_writes_finish_unsent(struct topics *topics, struct pending_write *operation,
                                  uint64_t target)
{
    struct strbuf text;
    const struct link *link = links_of_instance(topics->context->links, target);
    uint32_t removed = operation->is_remove ? operation->result.count : 0;
    const char *done = removed > 0 ? "only some of the topics were removed" : "nothing was done";
    if (link == NULL || !link->forward_up) {
        links_format_unreachable(&text, done, span_text(link == NULL ? "" : link->name),
                                 "which sequences the topic");
    } else {
        strbuf_start(&text, done);
        strbuf_add(&text, ": too many writes are waiting for the topic's sequencer; try again");
    }
    operation->result = (struct topic_result){
        .code = removed > 0 ? ERROR_OUTCOME_UNKNOWN : ERROR_CLUSTER_REPARTITION,
        .text = strbuf_span(&text),
        .count = removed,
    };
    pending_writes_finish(topics, operation);
}

static void set_timeout(struct topics *topics, struct pending_write *operation, uint64_t ns)
{
    struct context *context = topics->context;
    context_set_timer(context, &operation->deadline, ns);
}

void pending_writes_finish(struct topics *topics, struct pending_write *operation)
{
    struct context *context = topics->context;
    struct list *unsynced = &topics->operations->unsynced;
    if (operation->result.code == ERROR_OK && operation->batch == 0)
        operation->batch = disk_sync_request(context, MESH_FILE_TOPICS);
    bool is_synced = disk_sync_is_done(context, MESH_FILE_TOPICS, operation->batch);
    /* A success does not overtake earlier ones, which may be for the same path. */
    if (operation->result.code != ERROR_OK || (is_synced && unsynced->count == 0)) {
        send_result(topics, operation);
        return;
    }
    pending_writes_activate(topics, operation);
    operation->state = OPERATION_AWAITS_DISK;
    list_append(unsynced, &operation->link);
    set_timeout(topics, operation, SET_REPLY_MS * MS_NS);
}

void pending_writes_finish_synced(struct topics *topics)
{
    struct pending_write *operation;
    while ((operation = write_at(topics->operations->unsynced.first)) != NULL &&
           disk_sync_is_done(topics->context, MESH_FILE_TOPICS, operation->batch))
        send_result(topics, operation);
}

static bool store_forwarded(struct topics *topics, struct pending_write *operation,
                            struct span forwarded)
{
    bytes_free(topics, &operation->forwarded, &operation->forwarded_bytes);
    operation->forwarded = memory_new(&topics->context->memory, MEMORY_QUEUES, forwarded.bytes);
    if (operation->forwarded == NULL)
        return false;
    memcpy(operation->forwarded, forwarded.data, forwarded.bytes);
    operation->forwarded_bytes = forwarded.bytes;
    return true;
}

bool pending_writes_forward(struct topics *topics, struct pending_write *operation, uint64_t target,
                            const struct outgoing *message, struct span forwarded)
{
    struct link *link = links_of_instance(topics->context->links, target);
    const struct log_writer *log_writer = log_writers_find(topics, target);
    bool is_retired = log_writer != NULL && log_writer->is_retired;
    if (link == NULL || !link->forward_up || is_retired ||
        !store_forwarded(topics, operation, forwarded) ||
        send_queue_send(&link->forward, message) != ERROR_OK)
        return false;
    operation->target = target;
    operation->state = OPERATION_FORWARDED;
    operation->ends_ns = operation->reach_by_ns = 0;
    operation->begin_by_ns = topics->context->now_ns + SET_UNBEGUN_MS * MS_NS;
    count(topics->context, COUNTER_topic_updates_forwarded);
    /* An own write is retried as soon as that is safe, because barriers wait for it. */
    uint64_t wait_ms = operation->session == SESSION_NONE ? SET_UNBEGUN_MS : SET_REPLY_MS;
    set_timeout(topics, operation, wait_ms * MS_NS);
    return true;
}

void pending_writes_await_log(struct topics *topics, struct pending_write *operation,
                              struct log_writer *log_writer)
{
    operation->state = OPERATION_AWAITS_LOG;
    list_append(&log_writer->waiting, &operation->link);
    set_timeout(topics, operation, SET_REPLY_MS * MS_NS);
}

void pending_writes_await_peer(struct topics *topics, struct pending_write *operation)
{
    operation->batch = disk_sync_request(topics->context, MESH_FILE_TOPICS); /* in parallel */
    operation->state = OPERATION_AWAITS_PEER;
    list_append(&topics->own.waiting, &operation->link);
    set_timeout(topics, operation, SET_REPLY_MS * MS_NS);
}

void pending_writes_await_side(struct topics *topics, struct pending_write *operation)
{
    operation->batch = disk_sync_request(topics->context, MESH_FILE_TOPICS); /* in parallel */
    operation->state = OPERATION_AWAITS_SIDE;
    list_append(&topics->side.waiting, &operation->link);
    topics->side.last_waiting = operation->position;
    set_timeout(topics, operation, SET_REPLY_MS * MS_NS);
}

struct pending_write *pending_writes_next_confirmed(struct topics *topics, uint64_t position)
{
    struct pending_write *operation = write_at(topics->own.waiting.first);
    return operation != NULL && operation->position <= position ? operation : NULL;
}

bool pending_writes_await_others(struct topics *topics, struct pending_write *operation)
{
    uint64_t now_ns = topics->context->now_ns;
    if (operation->ends_ns == 0)
        operation->ends_ns = now_ns + SET_REPLY_MS * MS_NS;
    if (now_ns >= operation->ends_ns)
        return false;
    operation->state = OPERATION_AWAITS_OTHERS;
    set_timeout(topics, operation, SET_LOGS_RETRY_MS * MS_NS);
    return true;
}

struct pending_write *pending_writes_next_applied(struct topics *topics,
                                                  struct log_writer *log_writer)
{
    struct pending_write *operation = write_at(log_writer->waiting.first);
    if (operation == NULL || operation->position > log_writer->replica.have)
        return NULL; /* the queue is in position order */
    pending_writes_activate(topics, operation);
    return operation;
}

bool pending_writes_store_message(struct topics *topics, struct pending_write *operation,
                                  const struct schema *schema, const void *fields, struct span body)
{
    size_t fields_bytes = schema_measure(schema, fields);
    size_t bytes = fields_bytes + body.bytes;
    if (bytes > PARKED_BYTES_MAX - topics->operations->parked_bytes)
        return false;
    operation->bytes = memory_new(&topics->context->memory, MEMORY_QUEUES, bytes);
    if (operation->bytes == NULL)
        return false;
    struct writer writer;
    writer_init(&writer, operation->bytes, bytes);
    schema_encode(schema, fields, &writer);
    writer_span(&writer, body);
    operation->bytes_count = bytes;
    operation->first_bytes = fields_bytes;
    count(topics->context, COUNTER_topic_updates_parked);
    return true;
}

bool pending_writes_park(struct topics *topics, struct pending_write *operation)
{
    struct operations *all = topics->operations;
    if (all->parked.count >= PARKED_MAX ||
        operation->bytes_count > PARKED_BYTES_MAX - all->parked_bytes)
        return false;
    operation->state = OPERATION_PARKED;
    list_append(&all->parked, &operation->link);
    all->parked_bytes += operation->bytes_count;
    return true;
}

bool pending_writes_park_briefly(struct topics *topics, struct pending_write *operation)
{
    if (!pending_writes_park(topics, operation))
        return false;
    operation->target = 0;
    context_set_timer(topics->context, &operation->deadline, SET_REACH_MS * MS_NS);
    return true;
}

bool pending_writes_park_behind(struct topics *topics, struct pending_write *operation,
                                uint64_t until_ms)
{
    if (!pending_writes_park_briefly(topics, operation))
        return false;
    timer_wheel_set(topics->context->deadlines, &operation->deadline, until_ms * MS_NS);
    return true;
}

bool pending_writes_may_await(struct topics *topics, uint64_t target)
{
    const struct link *link = links_of_instance(topics->context->links, target);
    const struct log_writer *log_writer = log_writers_find(topics, target);
    return log_writer != NULL && !log_writer->is_unreachable &&
           (link == NULL || !link->forward_up || log_writer->is_retired);
}

bool pending_writes_park_unsent(struct topics *topics, struct pending_write *operation,
                                uint64_t target)
{
    uint64_t now_ns = topics->context->now_ns;
    if (!pending_writes_may_await(topics, target) || !pending_writes_park(topics, operation))
        return false;
    operation->target = target;
    if (operation->begin_by_ns == 0)
        operation->begin_by_ns = now_ns + SET_UNBEGUN_MS * MS_NS;
    if (operation->reach_by_ns == 0)
        operation->reach_by_ns = now_ns + SET_REACH_MS * MS_NS;
    timer_wheel_set(topics->context->deadlines, &operation->deadline, operation->reach_by_ns);
    return true;
}

void pending_writes_put_in_order(struct topics *topics, struct pending_write *operation)
{
    struct list *parked = &topics->operations->parked;
    struct list_node *before = operation->link.previous;
    while (before != NULL && write_at(before)->number > operation->number)
        before = before->previous;
    list_remove(parked, &operation->link);
    list_insert_after(parked, before, &operation->link);
}

struct pending_write *pending_writes_first_parked(struct topics *topics)
{
    struct pending_write *operation = write_at(topics->operations->parked.first);
    if (operation != NULL)
        pending_writes_activate(topics, operation);
    return operation;
}

uint32_t pending_writes_parked_count(const struct topics *topics)
{
    return topics->operations->parked.count;
}

bool pending_writes_has_many_parked(const struct topics *topics)
{
    const struct operations *all = topics->operations;
    return all->parked.count >= PARKED_MAX / 2 || all->parked_bytes >= PARKED_BYTES_MAX / 2;
}

uint32_t pending_writes_count(const struct topics *topics)
{
    return topics->operations->count;
}

void pending_writes_load_message(const struct pending_write *operation, const struct schema *schema,
                                 void *fields, struct span *body)
{
    struct span encoded = span_of(operation->bytes, operation->first_bytes);
    enum error error = schema_decode(schema, encoded, fields);
    require(error == ERROR_OK); /* it was encoded here */
    *body = span_of(operation->bytes + operation->first_bytes,
                    operation->bytes_count - operation->first_bytes);
}

bool pending_writes_yield(struct topics *topics, struct pending_write *operation)
{
    struct operations *all = topics->operations;
    if (!operation->is_walking) {
        struct session *session = sessions_at(topics->sessions, operation->session);
        const struct quota_share share = {QUOTA_TABLE_REMOVALS, all->walking, WALKING_MAX,
                                          count_removals, NULL};
        if (all->walking == WALKING_MAX || session->removals == WALKING_OF_ONE_MAX ||
            !quotas_take_share(topics->context, session, &share, 1))
            return false;
        operation->is_walking = true;
        all->walking++;
        session->removals++;
    }
    operation->state = OPERATION_ACTIVE;
    operation->begin_by_ns = topics->context->now_ns + SET_UNBEGUN_MS * MS_NS;
    set_timeout(topics, operation, (all->walking - 1) * MS_NS);
    return true;
}

struct pending_write *pending_writes_find(const struct topics *topics, uint64_t number)
{
    uint32_t slot = (uint32_t)(number % OPERATIONS_MAX);
    if (number == 0 || slot >= topics->operations->used)
        return NULL;
    struct pending_write *operation = &topics->operations->slots[slot];
    return operation->number == number ? operation : NULL;
}

struct pending_write *pending_writes_next_forwarded(struct topics *topics, uint64_t target,
                                                    uint32_t *slot)
{
    struct operations *all = topics->operations;
    while (all->count > 0 && *slot < all->used) {
        struct pending_write *operation = &all->slots[(*slot)++];
        bool waits =
            operation->state == OPERATION_FORWARDED || operation->state == OPERATION_AWAITS_LOG;
        if (waits && operation->target == target)
            return operation;
    }
    return NULL;
}

struct pending_write *pending_writes_next_of_session(struct topics *topics, uint32_t session,
                                                     uint32_t *slot)
{
    struct operations *all = topics->operations;
    while (all->count > 0 && *slot < all->used) {
        struct pending_write *operation = &all->slots[(*slot)++];
        if (operation->state != OPERATION_FREE && operation->session == session)
            return operation;
    }
    return NULL;
}

void pending_writes_check(const struct topics *topics)
{
    const struct operations *all = topics->operations;
    uint32_t count = 0;
    uint32_t parked = 0, collecting = 0, walking = 0;
    size_t bytes = 0;
    for (uint32_t i = 0; i < all->used; i++) {
        const struct pending_write *operation = &all->slots[i];
        bool is_parked = operation->state == OPERATION_PARKED;
        count += operation->state != OPERATION_FREE ? 1 : 0;
        parked += is_parked ? 1 : 0;
        collecting += is_parked && !timer_wheel_is_set(&operation->deadline) ? 1 : 0;
        walking += operation->state != OPERATION_FREE && operation->is_walking ? 1 : 0;
        bytes += is_parked ? operation->bytes_count : 0;
        require(operation->state == OPERATION_FREE || is_parked ||
                timer_wheel_is_set(&operation->deadline));
        require(operation->state == OPERATION_FREE || operation->session == SESSION_NONE ||
                sessions_at(topics->sessions, operation->session)->operations > 0);
    }
    require(count == all->count && parked == all->parked.count && bytes == all->parked_bytes);
    require(collecting == 0 || topics->is_sealed || topics->views.is_enabled ||
            topics->side.held_paths != 0 || topics->sequencers.has_changed ||
            sequencer_map_is_collecting(topics));
    require(walking == all->walking);
}
