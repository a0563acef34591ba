/* event_sender.c - a stream starts with a snapshot of all matching sessions in slot order, in
 * slices that the listener's node requests. Events of sessions that no slice has reached are
 * omitted, because their slice will contain the change. Others are sent at once, in the same
 * numbered stream. A bit per session records whether the listener knows it as matching.
 *
 *     bit   matches now   event
 *     0     yes           opened, or entered if the session has changed
 *     1     yes           disconnected, reconnected, updated
 *     1     no            left, or closed if the session has ended
 *     0     no            left, if a move to this node may have ended a match at the former one
 *
 * A restarted stream first sends the recently closed sessions, so a listener that missed such an
 * event gets it with its reason. The others ignore it.
 *
 * (X1) by_listener has exactly the records in use
 * (X2) a stream that is ON has filter, keys and bits; a bit is set only for an open session
 * (X3) a STARTING stream has a deadline; so has one that is ON, if a slice waits for filter
 *      budget */
#include "mesh/events/event_sender.h"

#include "mesh/base/records.h"
#include "mesh/events/event_subscriptions.h"
#include "mesh/filter/filter.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_resume.h"

#define RETRY_NS (2000 * MS_NS)     /* as in event_receiver.c */
#define RETRY_SOON_NS (100 * MS_NS) /* a full queue has space again by then */
#define PAUSE_NS (10 * MS_NS)       /* between attempts while scans have overdrawn their time */

/* Limits of a slice: slots scanned, sessions and bytes sent. With a filter of three clauses it
 * takes 0.5 ms at most, and a request may have to wait that long. */
enum { SLICE_SLOTS = 1024, SLICE_ITEMS = 128, SLICE_BYTES = 64 * 1024 };

enum event_stream_state { STREAM_STARTING, STREAM_ON, STREAM_REFUSED };

struct event_stream {
    struct record record;
    struct deadline deadline;
    enum event_stream_state state;
    bool is_listed; /* event_sender_update has found it in the directory */
    uint64_t node;  /* instance; the listener's */
    struct session_id listener;
    uint64_t number; /* of its LISTEN */
    uint32_t epoch, slice;
    uint32_t items_max; /* sessions per slice: what fits into the listener's queue */
    uint64_t sequence;
    bool is_complete; /* the last slice was sent */
    uint32_t reached; /* the slot that the next slice starts with */
    struct filter *filter;
    uint8_t *keys_text;
    size_t keys_bytes;
    struct property_keys keys; /* into keys_text */
    uint64_t *matched;         /* a bit for each slot of a session */
};

struct closed {
    struct session_id id;
    uint8_t reason;
};

struct event_sender {
    struct records *records; /* of struct event_stream */
    struct hashmap by_listener;
    uint64_t changes; /* of the directory's listeners, at the last update */
    struct closed closed[EVENT_SENDER_CLOSED_MAX];
    uint64_t closed_total;
};

bool event_sender_init(struct event_service *events)
{
    struct context *context = events->env.context;
    struct event_sender *sender = memory_new(&context->memory, MEMORY_TABLES, sizeof *sender);
    events->sender = sender;
    if (sender == NULL)
        return false;
    sender->records = records_new(&context->memory, sizeof(struct event_stream), EVENT_SENDER_MAX);
    hashmap_init(&sender->by_listener, &context->memory, MEMORY_TABLES,
                 random_u64(&context->random));
    return sender->records != NULL;
}

static size_t matched_bytes(const struct event_service *events)
{
    return ((size_t)sessions_capacity(events->env.sessions) + 63) / 64 * sizeof(uint64_t);
}

/* Frees what a stream that is ON has beside its record. */
static void free_filter(struct event_service *events, struct event_stream *stream)
{
    struct memory *memory = &events->env.context->memory;
    filter_destroy(&stream->filter);
    memory_free(memory, MEMORY_TABLES, stream->keys_text, stream->keys_bytes);
    memory_free(memory, MEMORY_TABLES, stream->matched, matched_bytes(events));
    stream->keys_text = NULL;
    stream->keys_bytes = 0;
    stream->matched = NULL;
}

static void release_stream(struct event_service *events, struct event_stream *stream)
{
    free_filter(events, stream);
    timer_wheel_cancel(events->env.context->deadlines, &stream->deadline);
    hashmap_remove(&events->sender->by_listener, hashmap_key_of_id(stream->listener));
    records_release(events->sender->records, stream);
}

void event_sender_clear(struct event_service *events)
{
    struct event_sender *sender = events->sender;
    struct event_stream *stream = NULL;
    if (sender == NULL)
        return;
    while (sender->records != NULL && (stream = records_next(sender->records, stream)) != NULL)
        release_stream(events, stream);
    records_destroy(&sender->records);
    hashmap_clear(&sender->by_listener);
    memory_free(&events->env.context->memory, MEMORY_TABLES, sender, sizeof *sender);
    events->sender = NULL;
}

/* Returns the next stream that is ON; NULL starts, NULL ends. */
static struct event_stream *stream_next(const struct event_service *events,
                                        const struct event_stream *after)
{
    struct event_stream *stream = records_next(events->sender->records, after);
    while (stream != NULL && stream->state != STREAM_ON)
        stream = records_next(events->sender->records, stream);
    return stream;
}

static struct event_stream *stream_find(const struct event_service *events,
                                        struct session_id listener)
{
    uint32_t slot = hashmap_get(&events->sender->by_listener, hashmap_key_of_id(listener));
    return slot == HASHMAP_NONE ? NULL : records_at(events->sender->records, slot);
}

/* Sends an event to the listener's node. Returns false if it could not be queued. */
static bool send_event(struct event_service *events, uint64_t instance, const struct event *event,
                       struct span items)
{
    if (instance == events->env.context->instance)
        return event_subscriptions_event(events, instance, event, items) == ERROR_OK;
    const struct node *node = peers_find(events->env.peers, instance);
    struct outgoing message = {
        .kind = KIND_EVENT, .schema = &event_schema, .fields = event, .body = items};
    return peers_send(events->env.peers, node, &message);
}

static struct event event_of(const struct event_stream *stream)
{
    return (struct event){
        .what = LISTEN_SESSION,
        .session = stream->listener,
        .number = stream->number,
        .epoch = stream->epoch,
    };
}

/* Makes the listener's node start or restart the stream. */
static void request_restart(struct event_service *events, struct event_stream *stream,
                            uint64_t retry_ns)
{
    stream->state = STREAM_STARTING;
    context_set_timer(events->env.context, &stream->deadline, retry_ns);
    struct event event = event_of(stream);
    event.epoch = 0;
    (void)send_event(events, stream->node, &event, (struct span){0});
}

static void refuse_stream(struct event_service *events, struct event_stream *stream,
                          enum error code)
{
    struct event event = event_of(stream);
    event.code = (uint16_t)code;
    stream->state = STREAM_REFUSED;
    (void)send_event(events, stream->node, &event, (struct span){0});
}

/* Sends the next event of a stream that is ON. If that fails, the stream restarts. */
static void send_sequenced(struct event_service *events, struct event_stream *stream,
                           struct event *event, struct span items)
{
    event->sequence = ++stream->sequence;
    if (send_event(events, stream->node, event, items))
        return;
    stream->state = STREAM_STARTING;
    context_set_timer(events->env.context, &stream->deadline, RETRY_SOON_NS);
}

static deadline_fn wake_stream;

static void add_stream(struct event_service *events, const struct listener_entry *entry)
{
    struct event_sender *sender = events->sender;
    struct event_stream *stored = records_take(sender->records);
    struct event_stream stream = {
        .is_listed = true,
        .node = entry->instance,
        .listener = entry->session,
        .number = entry->number,
    };
    if (stored == NULL || !hashmap_put(&sender->by_listener, hashmap_key_of_id(entry->session),
                                       stored->record.slot)) {
        if (stored != NULL)
            records_release(sender->records, stored);
        refuse_stream(events, &stream, ERROR_LIMIT_REACHED);
        return;
    }
    stream.record = stored->record;
    stream.deadline = deadline_make(wake_stream, events);
    *stored = stream;
    request_restart(events, stored, RETRY_NS);
}

static void update_stream(struct event_service *events, const struct listener_entry *entry)
{
    struct event_stream *stream = stream_find(events, entry->session);
    if (stream != NULL && stream->node == entry->instance && stream->number == entry->number) {
        stream->is_listed = true;
        return;
    }
    if (stream != NULL)
        release_stream(events, stream); /* that session has sent another LISTEN */
    add_stream(events, entry);
}

void event_sender_update(struct event_service *events)
{
    struct event_sender *sender = events->sender;
    uint64_t changes = directory_listeners_changes(events->env.directory);
    struct event_stream *stream = NULL;
    struct listener_entry entry;
    uint32_t cursor = 0;
    if (changes == sender->changes)
        return;
    sender->changes = changes;
    while ((stream = records_next(sender->records, stream)) != NULL)
        stream->is_listed = false;
    while (directory_next_listener(events->env.directory, &cursor, &entry))
        update_stream(events, &entry);
    while ((stream = records_next(sender->records, stream)) != NULL) {
        if (!stream->is_listed)
            release_stream(events, stream);
    }
}

static bool bit_get(const struct event_stream *stream, uint32_t slot)
{
    return (stream->matched[slot / 64] >> (slot % 64) & 1) != 0;
}

static void bit_set(struct event_stream *stream, uint32_t slot, bool is_set)
{
    uint64_t bit = UINT64_C(1) << (slot % 64);
    if (is_set)
        stream->matched[slot / 64] |= bit;
    else
        stream->matched[slot / 64] &= ~bit;
}

/* Builds an item with the properties that the listener requested. False: no memory. */
static bool make_item(struct event_service *events, const struct event_stream *stream,
                      const struct session *session, enum event_session type,
                      struct session_item *item)
{
    *item = (struct session_item){
        .id = session->id,
        .event = (uint8_t)type,
        .state = (uint8_t)sessions_state(session),
        .reason = (uint8_t)session->reason,
        .hosts = session->epoch + 1,
    };
    if (type == EVENT_SESSION_CLOSED || type == EVENT_SESSION_LEFT)
        return true;
    size_t bytes = properties_measure(&session->properties, &stream->keys);
    struct writer writer;
    uint8_t *picked = arena_new_writer(&events->env.context->scratch, bytes, &writer);
    if (picked == NULL)
        return false;
    properties_encode(&session->properties, &stream->keys, &writer);
    item->properties = span_of(picked, bytes);
    return true;
}

/* Encodes items in scratch memory. Returns false if that is used up. */
static bool encode_items(struct event_service *events, const struct session_item *items,
                         uint32_t count, struct span *encoded)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += 4 + schema_measure(&session_item_schema, &items[i]);
    struct writer writer;
    uint8_t *memory = arena_new_writer(&events->env.context->scratch, bytes, &writer);
    if (memory == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        schema_group_encode(&session_item_schema, &items[i], &writer);
    *encoded = span_of(memory, bytes);
    return true;
}

static void send_session_event(struct event_service *events, struct event_stream *stream,
                               const struct session *session, enum event_session type)
{
    struct event event = event_of(stream);
    struct session_item item;
    struct span items;
    if (make_item(events, stream, session, type, &item) && encode_items(events, &item, 1, &items))
        send_sequenced(events, stream, &event, items);
    else
        request_restart(events, stream, RETRY_SOON_NS); /* the new start will contain the change */
}

static bool matches(const struct event_stream *stream, const struct session *session,
                    struct filter_budget *budget)
{
    return filter_matches(stream->filter, session->properties.subject, budget);
}

/* The filter has spent its budget. If that was a whole budget, the stream ends. If it was a
 * short one, the stream restarts later, and so misses nothing. */
static void handle_spent_budget(struct event_service *events, struct event_stream *stream,
                                const struct filter_budget *budget)
{
    if (budget->is_short)
        request_restart(events, stream, RETRY_NS);
    else
        refuse_stream(events, stream, ERROR_LIMIT_REACHED);
}

/* Returns whether the session matches. The stream may have ended or restart after that. */
static bool matches_now(struct event_service *events, struct event_stream *stream,
                        const struct session *session)
{
    struct filter_budget budget;
    filter_budget_share_event(&budget, events->env.filters, events->env.context->now_ns);
    bool is_match = matches(stream, session, &budget);
    if (budget.is_spent)
        handle_spent_budget(events, stream, &budget);
    return is_match && !budget.is_spent;
}

/* Sends the sessions that closed last, as the listener may have missed those events. */
static void send_recently_closed(struct event_service *events, struct event_stream *stream)
{
    const struct event_sender *sender = events->sender;
    struct event event = event_of(stream);
    uint64_t retained = sender->closed_total < EVENT_SENDER_CLOSED_MAX ? sender->closed_total
                                                                       : EVENT_SENDER_CLOSED_MAX;
    struct session_item items[EVENT_SENDER_CLOSED_MAX];
    struct span encoded;
    for (uint64_t i = 0; i < retained; i++) {
        const struct closed *closed =
            &sender->closed[(sender->closed_total - retained + i) % EVENT_SENDER_CLOSED_MAX];
        items[i] = (struct session_item){
            .id = closed->id,
            .event = EVENT_SESSION_CLOSED,
            .state = SESSION_CLOSED,
            .reason = closed->reason,
        };
    }
    if (retained > 0 && encode_items(events, items, (uint32_t)retained, &encoded))
        send_sequenced(events, stream, &event, encoded);
}

/* Collects the next slice. Returns the number of items. */
static uint32_t collect_slice(struct event_service *events, struct event_stream *stream,
                              struct session_item items[SLICE_ITEMS])
{
    struct filter_budget budget;
    uint32_t end = sessions_used(events->env.sessions);
    uint32_t count = 0;
    size_t bytes = 0;
    filter_budget_share(&budget, events->env.filters, events->env.context->now_ns);
    for (uint32_t scanned = 0; scanned < SLICE_SLOTS && stream->reached < end &&
                               count < stream->items_max && bytes < SLICE_BYTES && !budget.is_spent;
         scanned++) {
        uint32_t slot = stream->reached++;
        const struct session *session = sessions_at(events->env.sessions, slot);
        if (session->phase != SESSION_PHASE_OPEN || sessions_drain_has_moved(session) ||
            bit_get(stream, slot) || !matches(stream, session, &budget))
            continue;
        if (!make_item(events, stream, session, EVENT_SESSION_OPENED, &items[count])) {
            stream->reached--;
            break;
        }
        bit_set(stream, slot, true);
        bytes += items[count++].properties.bytes;
    }
    if (budget.is_spent)
        handle_spent_budget(events, stream, &budget);
    stream->is_complete = stream->reached >= end;
    return count;
}

static void send_slice(struct event_service *events, struct event_stream *stream)
{
    struct session_item items[SLICE_ITEMS];
    struct span encoded = {0};
    if (filter_pacer_is_overdrawn(filter_engine_pacer(events->env.filters))) {
        context_set_timer(events->env.context, &stream->deadline, PAUSE_NS);
        return;
    }
    uint32_t reached = stream->reached, count = collect_slice(events, stream, items);
    if (stream->state != STREAM_ON)
        return;
    if (stream->reached == reached &&
        !stream->is_complete) { /* it would be requested again at once */
        context_set_timer(events->env.context, &stream->deadline, PAUSE_NS);
        return;
    }
    if (!encode_items(events, items, count, &encoded)) {
        request_restart(events, stream, RETRY_SOON_NS);
        return;
    }
    struct event event = event_of(stream);
    event.is_slice = true;
    event.is_last = stream->is_complete;
    send_sequenced(events, stream, &event, encoded);
}

/* Makes filter, keys and bits. A stream that restarts has them, as its LISTEN is the same. */
static enum error prepare_filter(struct event_service *events, struct event_stream *stream,
                                 const struct listen *listen)
{
    struct memory *memory = &events->env.context->memory;
    struct diagnostics diagnostics;
    if (stream->matched != NULL) {
        memset(stream->matched, 0, matched_bytes(events));
        return ERROR_OK;
    }
    enum error error = filter_parse_shared(events->env.filters, events->env.context->now_ns,
                                           listen->filter, &stream->filter, &diagnostics);
    if (error != ERROR_OK)
        return error;
    stream->keys_text = memory_new(memory, MEMORY_TABLES, listen->keys.bytes);
    stream->keys_bytes = stream->keys_text == NULL ? 0 : listen->keys.bytes;
    stream->matched = memory_new(memory, MEMORY_TABLES, matched_bytes(events));
    if (stream->keys_text == NULL || stream->matched == NULL)
        return ERROR_LIMIT_REACHED;
    if (listen->keys.bytes > 0)
        memcpy(stream->keys_text, listen->keys.data, listen->keys.bytes);
    return properties_keys_parse(&stream->keys, span_of(stream->keys_text, stream->keys_bytes));
}

static void start_stream(struct event_service *events, struct event_stream *stream,
                         const struct listen *listen)
{
    timer_wheel_cancel(events->env.context->deadlines, &stream->deadline);
    stream->epoch = listen->epoch;
    stream->slice = 0;
    stream->sequence = 0;
    stream->is_complete = false;
    stream->reached = 0;
    enum error error = prepare_filter(events, stream, listen);
    if (error == ERROR_LIMIT_REACHED && stream->filter == NULL) {
        request_restart(events, stream, RETRY_NS); /* no memory or time for the filter just now */
        return;
    }
    if (error != ERROR_OK) {
        free_filter(events, stream);
        refuse_stream(events, stream, error);
        return;
    }
    stream->state = STREAM_ON;
    if (stream->epoch > 1)
        send_recently_closed(events, stream);
    if (stream->state == STREAM_ON)
        send_slice(events, stream);
}

void event_sender_listen(struct event_service *events, uint64_t instance,
                         const struct listen *listen)
{
    struct event_stream *stream = stream_find(events, listen->listener);
    bool is_known = stream != NULL && stream->node == instance && stream->number == listen->number;
    if (!is_known)
        return; /* its directory entry is gone, or comes later and starts the stream */
    bool is_few = listen->most > 0 && listen->most < SLICE_ITEMS;
    stream->items_max = is_few ? listen->most : SLICE_ITEMS;
    if (listen->slice == 0) {
        start_stream(events, stream, listen);
        return;
    }
    bool is_next = stream->state == STREAM_ON && listen->epoch == stream->epoch &&
                   listen->slice == stream->slice + 1 && !stream->is_complete;
    if (!is_next)
        return;
    stream->slice++;
    send_slice(events, stream);
}

/* A move changes only fixed properties, such as $ServerName. */
static bool may_have_left(const struct event_stream *stream, const struct session *session)
{
    if (session->epoch == 0 || stream->state != STREAM_ON)
        return false;
    struct span text = filter_print(stream->filter);
    return memchr(text.data, '$', text.bytes) != NULL;
}

void event_sender_session_opened(struct event_service *events, const struct session *session)
{
    struct event_stream *stream = NULL;
    while ((stream = stream_next(events, stream)) != NULL) {
        if (matches_now(events, stream, session)) {
            bit_set(stream, session->slot, true);
            send_session_event(events, stream, session, EVENT_SESSION_OPENED);
        } else if (may_have_left(stream, session)) {
            send_session_event(events, stream, session, EVENT_SESSION_LEFT);
        }
    }
}

/* Returns whether a later slice will reach that session. */
static bool is_ahead(const struct event_stream *stream, const struct session *session)
{
    return !stream->is_complete && session->slot >= stream->reached;
}

static void send_change(struct event_service *events, struct event_stream *stream,
                        const struct session *session, unsigned changes)
{
    bool was = bit_get(stream, session->slot);
    bool is_away = sessions_state(session) == SESSION_DISCONNECTED;
    if (!was && is_ahead(stream, session))
        return;
    uint32_t epoch = stream->epoch;
    bool is_match = matches_now(events, stream, session);
    if (stream->state != STREAM_ON || stream->epoch != epoch)
        return; /* it ends or restarts, or has done so */
    bit_set(stream, session->slot, is_match);
    if (was != is_match) {
        send_session_event(events, stream, session,
                           was ? EVENT_SESSION_LEFT : EVENT_SESSION_ENTERED);
        return;
    }
    if (is_match && (changes & SESSION_CHANGED_STATE) != 0)
        send_session_event(events, stream, session,
                           is_away ? EVENT_SESSION_DISCONNECTED : EVENT_SESSION_RECONNECTED);
    if (is_match && (changes & (SESSION_CHANGED_PROPERTIES | SESSION_CHANGED_ROLES)) != 0 &&
        stream->state == STREAM_ON)
        send_session_event(events, stream, session, EVENT_SESSION_UPDATED);
}

void event_sender_session_changed(struct event_service *events, const struct session *session,
                                  unsigned changes)
{
    struct event_stream *stream = NULL;
    while ((stream = stream_next(events, stream)) != NULL)
        send_change(events, stream, session, changes);
}

void event_sender_session_ended(struct event_service *events, const struct session *session)
{
    struct event_sender *sender = events->sender;
    struct event_stream *stream = NULL;
    bool has_moved = session_import_continues_elsewhere(events->env.sessions, session);
    if (!has_moved)
        sender->closed[sender->closed_total++ % EVENT_SENDER_CLOSED_MAX] =
            (struct closed){.id = session->id, .reason = (uint8_t)session->reason};
    while ((stream = stream_next(events, stream)) != NULL) {
        bool was = bit_get(stream, session->slot);
        bit_set(stream, session->slot, false);
        if (has_moved)
            continue; /* its new node sends its events */
        /* The listener may know the session from an earlier epoch, before a slice reaches it. */
        if (was || (stream->epoch > 1 && is_ahead(stream, session)))
            send_session_event(events, stream, session, EVENT_SESSION_CLOSED);
    }
}

void event_sender_link_lost(struct event_service *events, uint64_t instance)
{
    struct event_stream *stream = NULL;
    while ((stream = stream_next(events, stream)) != NULL) {
        if (stream->node == instance)
            request_restart(events, stream, RETRY_NS);
    }
}

static void wake_stream(struct deadline *due)
{
    struct event_service *events = due->owner;
    struct event_stream *stream = CONTAINER_OF(due, struct event_stream, deadline);
    if (stream->state == STREAM_STARTING)
        request_restart(events, stream, RETRY_NS);
    else if (stream->state == STREAM_ON)
        send_slice(events, stream);
}

void event_sender_check(const struct event_service *events)
{
    const struct event_sender *sender = events->sender;
    const struct event_stream *stream = NULL;
    records_check(sender->records);
    require(records_count(sender->records) == sender->by_listener.count);
    while ((stream = records_next(sender->records, stream)) != NULL) {
        require(stream_find(events, stream->listener) == stream);
        require(stream->state != STREAM_STARTING || timer_wheel_is_set(&stream->deadline));
        require(stream->state != STREAM_ON || stream->filter != NULL);
    }
}
