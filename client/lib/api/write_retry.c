/* write_retry.c - gives writes an identity, and resends them until they have a final result.
 *
 *     waiting --send_attempt--> in flight --final result--> ended
 *        ^                          |
 *        +-- lost, or transient ----+
 *
 * Each attempt is an ordinary call with its own slot, so a late reply to an earlier one is dropped.
 *
 * (W1) Attempts are encoded only in an open session, and taken back if their connection ends before
 *      they are sent. A node relies on age_ms to decide whether it would remember the write.
 * (W2) A write is not sent while an earlier one to its path waits. Those already in flight are
 *      ordered by the sequencer, through `after`.
 * (W3) A REMOVE is sent once, after all earlier writes have ended and before any later one.
 * (W4) No refusal rules out that an uncertain attempt was executed, not even a failed condition:
 *      it may have run on the other side of a partition, and can still prevail.
 * (W5) Sending runs no callback: a write that cannot be sent ends through its timer.
 * (W6) All EMITs share one lane, because their order spans paths. One of level 2 is resent only to
 *      the inbox generation that knows its key. */
#include "client/lib/api/write_retry.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/path_map.h"
#include "client/lib/core/reactor.h"
#include "common/list.h"
#include "proto/emit.h"
#include "proto/error.h"
#include "proto/topic.h"

enum {
    PAUSE_MS = 10,       /* after the first attempt; doubles */
    PAUSE_DOUBLINGS = 4, /* up to 160 ms, less than the takeover of a crashed sequencer */
    ERRMSG_BYTES = 256,
    /* The duration of a quorum search, and the minimum interval between two. It covers three nodes
     * that each wait 3 s for the session's record. */
    QUORUM_SEARCH_MS = 10000,
};

struct write {
    struct timer timer; /* must be first; the deadline, set while the write waits */
    struct weft_client *client;
    struct list_node link;      /* in write_retry.writes */
    struct list_node lane_link; /* in its lane */
    uint32_t lane;              /* index + 1; 0: it is a REMOVE */
    struct slot *attempt;       /* NULL: it waits */
    uint32_t attempts;          /* that were sent, or are queued */
    struct session_id session;  /* of the first attempt */
    uint32_t generation;        /* of the inbox, at the last attempt */
    uint64_t started_ns, first_attempt_ns, deadline_ns;
    /* The first uncertain outcome, or else the last refusal; WEFT_OK: none yet. */
    enum weft_error error;
    char *errmsg;      /* of that error; may be NULL */
    bool is_abandoned; /* it ends with that error, without another attempt */
    bool is_final;     /* the cluster has no record of the earlier attempts */
    slot_reply_fn *on_reply;
    weft_topic_result_fn *callback;
    void *user;
    struct topic_set fields; /* of a REMOVE: its selector in `path`, and the next write's seq */
    uint8_t kind;
    struct emit emit;  /* of an EMIT, whose `fields` have only lane and seq */
    size_t emit_bytes; /* of those fields, at most */
    struct span body;
    uint8_t memory[]; /* the path, the fields of an EMIT, the body, then the author */
};

/* Returns the size of a write's `memory`. */
static size_t measure_copy(const struct topic_set *fields, size_t emit_bytes, struct span body)
{
    return fields->path.bytes + emit_bytes + body.bytes + fields->author.bytes;
}

/* The unanswered writes to one path. */
struct lane {
    struct list writes;
    uint32_t waiting;
    uint32_t next_free; /* index + 1; 0: none */
};

struct write_retry {
    struct timer timer;        /* must be first; sends the waiting writes */
    struct timer search_timer; /* ends a quorum search; while it is set, no other one begins */
    struct weft_client *client;
    struct session_id producer;
    uint64_t last_seq;
    uint64_t last_key;  /* begins at random, because a durable session outlives its program */
    struct list writes; /* in the order of the calls */
    size_t bytes;       /* of their paths and bodies */
    uint32_t waiting, removals;
    struct path_map paths; /* each value is an index into lanes, from 1 */
    struct lane *lanes;
    uint32_t lanes_count, first_free_lane;
};

static struct write *write_of(struct list_node *link)
{
    return link == NULL ? NULL : CONTAINER_OF(link, struct write, link);
}

static struct write *lane_write_of(struct list_node *link)
{
    return link == NULL ? NULL : CONTAINER_OF(link, struct write, lane_link);
}

/* Returns the oldest unanswered write. There must be one. */
static const struct write *oldest_write(const struct write_retry *retry)
{
    return CONTAINER_OF(retry->writes.first, struct write, link);
}

static bool is_removal(const struct write *write)
{
    return write->lane == 0;
}

static struct lane *lane_of(const struct write *write)
{
    return &write->client->write_retry->lanes[write->lane - 1];
}

/* ---- the list ---- */

/* Returns the index + 1 of the path's lane, which it creates if necessary; 0 without memory. */
static uint32_t acquire_lane(struct write_retry *retry, struct span path)
{
    uint32_t lane = path_map_get(&retry->paths, path);
    if (lane != 0)
        return lane;
    if (retry->first_free_lane == 0) {
        uint32_t count = retry->lanes_count == 0 ? 8 : 2 * retry->lanes_count;
        struct lane *lanes = realloc(retry->lanes, count * sizeof *lanes);
        if (lanes == NULL)
            return 0;
        for (uint32_t i = retry->lanes_count; i < count; i++)
            lanes[i] = (struct lane){.next_free = i + 1 < count ? i + 2 : 0};
        retry->first_free_lane = retry->lanes_count + 1;
        retry->lanes = lanes;
        retry->lanes_count = count;
    }
    lane = retry->first_free_lane;
    if (path_map_put(&retry->paths, path, lane) == NULL)
        return 0;
    retry->first_free_lane = retry->lanes[lane - 1].next_free;
    return lane;
}

static void leave_lane(struct write_retry *retry, struct write *write)
{
    struct lane *lane = lane_of(write);
    list_remove(&lane->writes, &write->lane_link);
    if (lane->writes.count > 0)
        return;
    path_map_remove(&retry->paths, write->fields.path);
    lane->next_free = retry->first_free_lane;
    retry->first_free_lane = write->lane;
}

static void begin_waiting(struct write *write)
{
    write->attempt = NULL;
    write->client->write_retry->waiting++;
    if (!is_removal(write))
        lane_of(write)->waiting++;
    reactor_set_timer(write->client->context, &write->timer, write->deadline_ns);
}

static void end_waiting(struct write *write)
{
    write->client->write_retry->waiting--;
    if (!is_removal(write))
        lane_of(write)->waiting--;
    timer_heap_cancel(&write->timer);
}

/* Sends the waiting writes at this time, or earlier if that is already scheduled. */
static void schedule_sending(struct write_retry *retry, uint64_t due_ns)
{
    if (!retry->timer.is_set || due_ns < retry->timer.due_ns)
        reactor_set_timer(retry->client->context, &retry->timer, due_ns);
}

static void free_write(struct write *write)
{
    struct write_retry *retry = write->client->write_retry;
    struct timer_heap *timers = &write->client->context->timers;
    if (write->attempt == NULL)
        end_waiting(write);
    if (is_removal(write))
        retry->removals--;
    else
        leave_lane(retry, write);
    list_remove(&retry->writes, &write->link);
    retry->bytes -= measure_copy(&write->fields, write->emit_bytes, write->body);
    timer_heap_remove(timers, &write->timer);
    timer_heap_release(timers, 1);
    free(write->errmsg);
    free(write);
}

/* ---- results ---- */

static void release_key(const struct write *write)
{
    struct weft_client *client = write->client;
    const struct emit_ack ack = {.key = write->emit.key};
    if (write->emit.key == 0 || write->attempts == 0 ||
        write->generation != client->inbox.generation || client->state == CLIENT_CLOSED ||
        client->state == CLIENT_CLOSING)
        return;
    (void)send_buffer_put(&client->connection.buffer, &emit_ack_schema, &ack, KIND_ACK,
                          SEND_BUFFER_UNANSWERED, (struct span){0});
    reactor_make_ready(client->context, client);
}

/* Frees the write, then calls its callback. */
static void end_write(struct write *write, struct weft_topic_result result)
{
    struct weft_client *client = write->client;
    struct write_retry *retry = client->write_retry;
    weft_topic_result_fn *callback = write->callback;
    void *user = write->user;
    uint64_t now_ns = reactor_now_ns();
    bool was_barrier = is_removal(write);
    result.took_us = (now_ns - write->started_ns) / 1000;
    release_key(write);
    free_write(write);
    if (was_barrier || (retry->removals > 0 && is_removal(oldest_write(retry))))
        schedule_sending(retry, now_ns);
    callback(client, &result, user);
}

static void fail_write(struct write *write, enum weft_error error)
{
    char errmsg[ERRMSG_BYTES];
    bool has_errmsg = error == write->error && write->errmsg != NULL;
    (void)snprintf(errmsg, sizeof errmsg, "%s",
                   has_errmsg ? write->errmsg : weft_error_sentence(error));
    end_write(write,
              (struct weft_topic_result){.error = error, .text = client_text(span_text(errmsg))});
}

static bool is_uncertain(const struct write *write)
{
    return write->error != WEFT_OK && error_may_have_run(write->error);
}

static void record_error(struct write *write, enum weft_error error, struct weft_text text)
{
    if (is_uncertain(write))
        return;
    write->error = error;
    free(write->errmsg);
    write->errmsg = text.bytes == 0 ? NULL : strndup(text.data, text.bytes);
}

static void on_deadline(struct timer *timer, uint64_t now_ns)
{
    struct write *write = (struct write *)timer;
    bool is_refused = write->error != WEFT_OK && !is_uncertain(write);
    (void)now_ns;
    fail_write(write, write->is_abandoned || is_refused ? write->error : WEFT_TIMEOUT);
}

/* Returns whether another attempt may succeed. Overload is retried only to resolve a doubt, but a
 * rate limit always is: the backlog of a lost connection leaves as one burst, however slowly the
 * program wrote it. */
static bool is_transient(const struct write *write, enum weft_error error)
{
    if (write->client->state == CLIENT_CLOSED || write->client->is_closing)
        return false;
    if (error == WEFT_LIMIT_REACHED && write->client->retry_ns > write->client->last_seen_ns)
        return true;
    if (error == WEFT_SESSION_CLOSED || error == WEFT_CLUSTER_REPARTITION ||
        error == WEFT_OUTCOME_UNKNOWN ||
        (error == WEFT_CLUSTER_ROUTING && write->kind == KIND_EMIT))
        return true;
    return is_uncertain(write) &&
           (error == WEFT_LIMIT_REACHED || error == WEFT_OVERLOADED || error == WEFT_NOT_READY);
}

/* Returns whether a final error of the last attempt also describes the earlier ones (W4). */
static bool is_conclusive(const struct write *write, enum weft_error error)
{
    return !is_uncertain(write) || error_may_have_run(error);
}

/* The pause follows the path's oldest write, so that new writes do not shorten it. */
static uint64_t pause_ns(const struct write *write)
{
    uint32_t attempts =
        CONTAINER_OF(lane_of(write)->writes.first, struct write, lane_link)->attempts;
    uint32_t doublings = attempts > 0 ? attempts - 1 : 0;
    return client_ms_to_ns(PAUSE_MS) << (doublings < PAUSE_DOUBLINGS ? doublings : PAUSE_DOUBLINGS);
}

static void request_search(struct weft_client *client, bool is_wanted)
{
    if (client->wants_quorum_search != is_wanted)
        reactor_make_ready(client->context, client);
    client->wants_quorum_search = is_wanted;
}

static void on_search_timer(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns;
    request_search(CONTAINER_OF(timer, struct write_retry, search_timer)->client, false);
}

bool write_retry_names_min_members(struct span text)
{
    static const char setting[] = "writes.min_members";
    return text.bytes > 0 && memmem(text.data, text.bytes, setting, sizeof setting - 1) != NULL;
}

/* Searches for another node while this one refuses writes for lack of members. Only the text
 * distinguishes that refusal from a change of sequencers. */
static void update_quorum_search(struct weft_client *client, const struct weft_topic_result *result)
{
    struct timer *timer = &client->write_retry->search_timer;
    if (result->error == WEFT_OK)
        request_search(client, false);
    if (result->error != WEFT_CLUSTER_REPARTITION || timer->is_set ||
        !write_retry_names_min_members(span_of(result->text.data, result->text.bytes)))
        return;
    reactor_set_timer(client->context, timer, reactor_now_ns() + client_ms_to_ns(QUORUM_SEARCH_MS));
    request_search(client, true);
}

static void on_attempt_result(struct weft_client *client, const struct weft_topic_result *result,
                              void *user)
{
    struct write *write = user;
    update_quorum_search(client, result);
    /* If all earlier attempts were refused, their records are not needed: the write starts over. */
    bool starts_over = write->is_final && write->attempts > 1 && !is_uncertain(write);
    if (is_transient(write, result->error) && (starts_over || !write->is_final)) {
        uint64_t due_ns = reactor_now_ns() + pause_ns(write);
        write->is_final = false;
        if (starts_over)
            write->attempts = 0;
        else
            record_error(write, result->error, result->text);
        begin_waiting(write);
        schedule_sending(client->write_retry,
                         due_ns > client->retry_ns ? due_ns : client->retry_ns);
    } else if (is_conclusive(write, result->error)) {
        end_write(write, *result);
    } else {
        fail_write(write, write->error);
    }
}

void write_retry_mark_final(const struct slot *slot)
{
    if (slot->of.topic == on_attempt_result)
        ((struct write *)slot->user)->is_final = true;
}

/* ---- sending ---- */

/* Returns whether an attempt would leave now. During a migration, the former node answers first. */
static bool can_send(const struct weft_client *client)
{
    return client->state == CLIENT_OPEN && !client->is_closing &&
           (client->migration == NULL || client->migration->pending_writes == 0);
}

/* Returns whether the write would tie its topic to another session than its caller meant, or could
 * be delivered twice at level 2 (W6). */
static bool has_lost_session(const struct write *write)
{
    if (write->emit.key != 0)
        return is_uncertain(write) && write->generation != write->client->inbox.generation;
    return write->fields.remove_with_session && write->attempts > 0 &&
           !session_id_equal(write->session, write->client->session);
}

static void abandon_write(struct write *write, enum weft_error error)
{
    if (write->error == WEFT_OK)
        write->error = error;
    write->is_abandoned = true;
    write->deadline_ns = 0;
    reactor_set_timer(write->client->context, &write->timer, reactor_now_ns());
}

/* Returns the next attempt. `removal` is storage for the fields of a REMOVE. */
static struct call prepare_attempt(struct write *write, struct topic_remove *removal,
                                   uint64_t now_ns)
{
    const struct write *previous = lane_write_of(write->lane_link.previous);
    uint64_t left_ns = write->deadline_ns > now_ns ? write->deadline_ns - now_ns : 0;
    *removal = (struct topic_remove){.selector = write->fields.path};
    write->fields.after = previous == NULL ? 0 : previous->fields.seq;
    write->fields.settled = oldest_write(write->client->write_retry)->fields.seq;
    write->fields.age_ms =
        write->attempts == 0 ? 0 : 1 + (now_ns - write->first_attempt_ns) / 1000000U;
    struct call call = {
        .slot_kind = SLOT_TOPIC,
        .kind = write->kind,
        .schema = is_removal(write) ? &topic_remove_schema : &topic_set_schema,
        .fields = is_removal(write) ? (const void *)removal : &write->fields,
        .body = write->body,
        .timeout_ms = (uint32_t)(left_ns / 1000000U),
        .on_reply = write->on_reply,
        .user = is_removal(write) ? write->user : write,
    };
    if (write->kind == KIND_EMIT) {
        write->emit.after = previous == NULL ? 0 : previous->emit.seq;
        call.schema = &emit_schema;
        call.fields = &write->emit;
    }
    return call;
}

/* Sends a waiting write. A REMOVE becomes an ordinary call, and is freed. Returns false if the send
 * buffer or the slot table is full. */
static bool send_attempt(struct write *write, uint64_t now_ns)
{
    struct topic_remove removal;
    struct slot *slot = NULL;
    const struct call call = prepare_attempt(write, &removal, now_ns);
    enum weft_error error = calls_send(write->client, &call, &slot);
    if (error == WEFT_OVERLOADED)
        return false;
    if (error != WEFT_OK) { /* this node has a lower size limit */
        abandon_write(write, error);
        return true;
    }
    if (is_removal(write)) {
        slot->of.topic = write->callback;
        slot->started_ns = write->started_ns;
        free_write(write);
        return true;
    }
    slot->of.topic = on_attempt_result;
    end_waiting(write);
    write->attempt = slot;
    write->generation = write->client->inbox.generation;
    if (write->attempts++ == 0) {
        write->first_attempt_ns = now_ns;
        write->session = write->client->session;
    }
    return true;
}

/* Sends the waiting writes in order, up to a REMOVE whose turn has not come. */
static void send_waiting(struct write_retry *retry, uint64_t now_ns)
{
    if (retry->client->state != CLIENT_OPEN || retry->client->is_closing)
        return; /* write_retry_on_open continues */
    bool has_room = can_send(retry->client);
    struct write *next = write_of(retry->writes.first);
    while (has_room && next != NULL && retry->waiting > 0) {
        struct write *write = next;
        next = write_of(write->link.next);
        if (write->attempt != NULL || write->deadline_ns <= now_ns)
            continue;
        if (is_removal(write) && write->link.previous != NULL)
            return; /* end_write continues */
        if (has_lost_session(write))
            abandon_write(write, WEFT_SESSION_CLOSED);
        else
            has_room = send_attempt(write, now_ns);
    }
    if (!has_room && retry->waiting > 0)
        schedule_sending(retry, now_ns + client_ms_to_ns(PAUSE_MS));
}

static void on_send_timer(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns; /* earlier timers may have run slow callbacks, and age_ms must not be too low */
    send_waiting((struct write_retry *)timer, reactor_now_ns());
}

/* ---- new writes ---- */

enum weft_error weft_set_retry(struct weft_client *client, bool retry)
{
    if (client->write_retry == NULL && retry) {
        struct session_id producer;
        if (getrandom(&producer, sizeof producer, 0) != (ssize_t)sizeof producer)
            return WEFT_INTERNAL;
        struct write_retry *state = malloc(sizeof *state);
        if (state == NULL || !timer_heap_reserve(&client->context->timers, 2)) {
            free(state);
            return WEFT_OVERLOADED;
        }
        *state = (struct write_retry){.timer.fire = on_send_timer,
                                      .search_timer.fire = on_search_timer,
                                      .client = client,
                                      .producer = producer,
                                      .last_key = producer.serial >> 8};
        client->write_retry = state;
    }
    client->is_retry_enabled = retry;
    return WEFT_OK;
}

bool write_retry_applies(const struct weft_client *client, const struct call *call)
{
    const struct write_retry *retry = client->write_retry;
    if (retry == NULL)
        return false;
    if (call->kind == KIND_EMIT)
        return client->is_retry_enabled && ((const struct emit *)call->fields)->delivery > 0;
    return call->kind == KIND_SET ? client->is_retry_enabled
                                  : call->kind == KIND_REMOVE && retry->writes.count > 0;
}

/* Checks the limits of calls_send for the largest attempt, and those of the retained copies. */
static enum weft_error check_limits(const struct weft_client *client, const struct call *call,
                                    struct topic_set fields, size_t emit_bytes)
{
    const struct write_retry *retry = client->write_retry;
    fields.after = fields.settled = fields.age_ms = UINT64_MAX;
    if (call->timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return last_error_timeout(client, call->timeout_ms);
    size_t head_bytes = emit_bytes > 0 ? MESSAGE_HEADER_BYTES + emit_bytes
                                       : message_measure(&topic_set_schema, &fields);
    enum weft_error error = calls_check(client, head_bytes + call->body.bytes);
    if (error != WEFT_OK)
        return error;
    bool is_full = client->slots.used + retry->waiting >= client->options.in_flight_max ||
                   retry->bytes + measure_copy(&fields, emit_bytes, call->body) >
                       client->options.queue_bytes_max;
    return is_full ? WEFT_OVERLOADED : WEFT_OK;
}

/* Allocates a write with copies of its path and body, and reserves its timer. NULL: no memory. */
static struct write *copy_write(struct weft_client *client, const struct call *call,
                                const struct topic_set *fields, const struct emit *emit,
                                size_t emit_bytes)
{
    size_t bytes = measure_copy(fields, emit_bytes, call->body);
    struct write *write = malloc(sizeof *write + bytes);
    if (write == NULL || !timer_heap_reserve(&client->context->timers, 1)) {
        free(write);
        return NULL;
    }
    uint64_t now_ns = reactor_now_ns();
    *write = (struct write){
        .timer.fire = on_deadline,
        .client = client,
        .started_ns = now_ns,
        .deadline_ns = now_ns + client_ms_to_ns(call->timeout_ms),
        .on_reply = call->on_reply,
        .user = call->user,
        .fields = *fields,
        .kind = call->kind,
        .emit = *emit,
        .emit_bytes = emit_bytes,
    };
    struct writer writer;
    writer_init(&writer, write->memory, bytes);
    writer_span(&writer, fields->path);
    write->emit.path.data = writer.next;
    writer_span(&writer, emit->path);
    write->emit.headers.data = writer.next;
    writer_span(&writer, emit->headers);
    write->body = span_of(writer.next, call->body.bytes);
    writer_span(&writer, call->body);
    write->fields.author.data = writer.next;
    writer_span(&writer, fields->author);
    write->fields.path = span_of(write->memory, fields->path.bytes);
    return write;
}

enum weft_error write_retry_add(struct weft_client *client, const struct call *call,
                                weft_topic_result_fn *callback)
{
    struct write_retry *retry = client->write_retry;
    bool has_lane = call->kind != KIND_REMOVE;
    struct topic_set fields = {.path = span_text("/")}; /* no path has this lane */
    struct emit emit = {0};
    if (call->kind == KIND_SET)
        fields = *(const struct topic_set *)call->fields;
    else if (call->kind == KIND_EMIT)
        emit = *(const struct emit *)call->fields;
    else
        fields.path = ((const struct topic_remove *)call->fields)->selector;
    emit.seq = emit.after = ++retry->last_key; /* `after` only so that it is measured */
    emit.key = emit.delivery == EMIT_EXACTLY_ONCE ? emit.seq : 0;
    size_t emit_bytes = call->kind == KIND_EMIT ? schema_measure(&emit_schema, &emit) : 0;
    fields.producer = retry->producer;
    fields.seq = retry->last_seq + 1;
    enum weft_error error = check_limits(client, call, fields, emit_bytes);
    if (error != WEFT_OK)
        return error;
    struct write *write = copy_write(client, call, &fields, &emit, emit_bytes);
    if (write == NULL)
        return WEFT_OVERLOADED;
    if (has_lane && (write->lane = acquire_lane(retry, fields.path)) == 0) {
        timer_heap_release(&client->context->timers, 1);
        free(write);
        return WEFT_OVERLOADED;
    }
    write->callback = callback;
    if (has_lane)
        list_append(&lane_of(write)->writes, &write->lane_link);
    list_append(&retry->writes, &write->link);
    retry->bytes += measure_copy(&fields, emit_bytes, call->body);
    retry->last_seq += call->kind == KIND_SET;
    retry->removals += !has_lane;
    begin_waiting(write);
    if (retry->removals > 0)
        return WEFT_OK;
    bool is_next = lane_of(write)->waiting == 1;
    if (is_next && can_send(client) && send_attempt(write, write->started_ns))
        return WEFT_OK;
    if (!retry->timer.is_set)
        schedule_sending(retry, write->started_ns + client_ms_to_ns(PAUSE_MS));
    return WEFT_OK;
}

/* ---- the session ---- */

static void drop_attempt(struct write *write)
{
    slot_table_release(&write->client->slots, write->attempt);
    begin_waiting(write);
}

/* Takes unsent attempts out of the send buffer (W1), and those whose call has ended. */
static bool keep_message(void *user, uint8_t kind, uint64_t correlation)
{
    const struct weft_client *client = user;
    if ((kind != KIND_SET && kind != KIND_EMIT) || correlation == SEND_BUFFER_UNANSWERED)
        return true;
    const struct slot *slot = slot_table_find(&client->slots, correlation, SLOT_TOPIC);
    if (slot == NULL || slot->of.topic != on_attempt_result)
        return slot != NULL;
    struct write *write = slot->user;
    write->attempts--;
    drop_attempt(write);
    return false;
}

void write_retry_on_open(struct weft_client *client)
{
    struct write_retry *retry = client->write_retry;
    if (retry == NULL)
        return;
    client->wants_quorum_search = false;
    send_buffer_filter(&client->connection.buffer, keep_message, client);
    for (struct list_node *link = retry->writes.first; link != NULL; link = link->next) {
        struct write *write = write_of(link);
        if (write->attempt == NULL || write->attempt->route != SLOT_LOST)
            continue;
        record_error(write, WEFT_SESSION_CLOSED, (struct weft_text){0});
        drop_attempt(write);
    }
    send_waiting(retry, reactor_now_ns());
}

bool write_retry_has_waiting(const struct weft_client *client)
{
    return client->write_retry != NULL && client->write_retry->waiting > 0;
}

void write_retry_flush(struct weft_client *client)
{
    enum { NO_SLOT = 1 }; /* a correlation that no call has */
    if (!write_retry_has_waiting(client))
        return;
    uint64_t now_ns = reactor_now_ns();
    for (struct list_node *link = client->write_retry->writes.first; link != NULL;
         link = link->next) {
        struct write *write = write_of(link);
        struct topic_remove removal;
        if (write->attempt != NULL || write->deadline_ns <= now_ns || has_lost_session(write))
            continue;
        const struct call call = prepare_attempt(write, &removal, now_ns);
        (void)send_buffer_put(&client->connection.buffer, call.schema, call.fields, call.kind,
                              NO_SLOT, call.body);
    }
}

void write_retry_end_all(struct weft_client *client, enum weft_error outcome)
{
    if (client->is_destroyed || !write_retry_has_waiting(client))
        return;
    /* A closing client accepts no write, so a callback changes the list only by destroying it. */
    struct write *next = write_of(client->write_retry->writes.first);
    while (next != NULL && !client->is_destroyed) {
        struct write *write = next;
        next = write_of(write->link.next);
        if (write->attempt == NULL)
            fail_write(write, outcome);
    }
}

void write_retry_clear(struct weft_client *client)
{
    struct write_retry *retry = client->write_retry;
    if (retry == NULL)
        return;
    for (struct write *write = write_of(retry->writes.first), *next; write != NULL; write = next) {
        next = write_of(write->link.next);
        free_write(write);
    }
    timer_heap_remove(&client->context->timers, &retry->timer);
    timer_heap_remove(&client->context->timers, &retry->search_timer);
    timer_heap_release(&client->context->timers, 2);
    path_map_clear(&retry->paths);
    free(retry->lanes);
    free(retry);
    client->write_retry = NULL;
}
