/* backlog.c - conflates the updates that wait for a slow watcher. A leaky bucket of the time in
 * watchers decides when delivery pauses. The Python and JavaScript clients use the same
 * constants. */
#include "client/lib/api/backlog.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "proto/path.h"

enum {
    /* A watcher that is this fast passes a whole window in 0.2 s, so it gets every update. */
    ALLOWANCE_NS = 100 * 1000,
    LAG_NS_MAX = 25 * 1000 * 1000,
    PAUSE_DIVISOR = 10,              /* a pause takes a tenth of the lag that causes it */
    PAUSE_NS_MAX = 20 * 1000 * 1000, /* enough to read a window */
    WAITING_MAX = 2048,
    /* One message can add an entry for each subscriber before backlog_trim runs. */
    RING_ENTRIES = WAITING_MAX + SUBSCRIPTIONS_MAX + 1,
    KEY_BYTES_MAX = sizeof(uintptr_t) + PATH_BYTES_MAX,
};

struct backlog_entry {
    struct backlog_call call; /* points at the members below */
    struct topic_update fields;
    struct weft_topic_value topic;
    bool has_spare_turn; /* the update after it was merged into an earlier position */
    uint8_t bytes[];     /* value, path and principal */
};

/* ---- the queue ---- */

static struct span key_of(const struct backlog_call *call, uint8_t key[KEY_BYTES_MAX])
{
    uintptr_t subscriber = (uintptr_t)call->subscriber;
    struct writer writer;
    writer_init(&writer, key, KEY_BYTES_MAX);
    writer_span(&writer, span_of(&subscriber, sizeof subscriber));
    writer_span(&writer, call->fields->path);
    return span_of(key, KEY_BYTES_MAX - writer.left);
}

static struct span copy_span(struct writer *writer, struct span bytes)
{
    struct span copy = span_of(writer->next, bytes.bytes);
    writer_span(writer, bytes);
    return copy;
}

static struct backlog_entry *entry_new(const struct backlog_call *call)
{
    struct span value = span_of(call->topic->value.data, call->topic->value.bytes);
    size_t bytes = value.bytes + call->fields->path.bytes + call->fields->principal.bytes;
    struct backlog_entry *entry = malloc(sizeof *entry + bytes);
    struct writer writer;
    if (entry == NULL)
        return NULL;
    entry->call =
        (struct backlog_call){call->subscriber, call->kind, &entry->fields, &entry->topic};
    entry->has_spare_turn = false;
    entry->fields = *call->fields;
    entry->topic = *call->topic;
    writer_init(&writer, entry->bytes, bytes);
    entry->topic.value.data = copy_span(&writer, value).data;
    entry->fields.path = copy_span(&writer, call->fields->path);
    entry->fields.principal = copy_span(&writer, call->fields->principal);
    entry->topic.path = client_text(entry->fields.path);
    return entry;
}

static void entry_free(struct backlog_entry **entry)
{
    free(*entry);
}

/* Removes the entry at an index of the ring, and returns it. */
static struct backlog_entry *take_entry(struct backlog *backlog, uint32_t index)
{
    struct backlog_entry *entry = backlog->ring[index];
    uint8_t buffer[KEY_BYTES_MAX];
    if (entry == NULL)
        return NULL;
    struct span key = key_of(&entry->call, buffer);
    if (path_map_get(&backlog->open, key) == index + 1)
        path_map_remove(&backlog->open, key);
    backlog->ring[index] = NULL;
    backlog->bytes -= entry->topic.value.bytes;
    return entry;
}

static struct backlog_entry *pop_entry(struct backlog *backlog)
{
    struct backlog_entry *entry = take_entry(backlog, backlog->first);
    backlog->first = (backlog->first + 1) % RING_ENTRIES;
    backlog->count--;
    return entry;
}

/* Appends or merges a copy of the call. Returns false without memory. */
static bool push_call(struct backlog *backlog, const struct backlog_call *call)
{
    if (backlog->ring == NULL)
        backlog->ring = calloc(RING_ENTRIES, sizeof(struct backlog_entry *));
    struct backlog_entry *entry =
        backlog->ring == NULL || backlog->count == RING_ENTRIES ? NULL : entry_new(call);
    uint8_t buffer[KEY_BYTES_MAX];
    if (entry == NULL)
        return false;
    struct span key = key_of(call, buffer);
    uint32_t open = call->kind == BACKLOG_MERGEABLE ? path_map_get(&backlog->open, key) : 0;
    uint32_t index = open > 0 ? open - 1 : (backlog->first + backlog->count++) % RING_ENTRIES;
    struct backlog_entry *older = backlog->ring[index];
    if (older != NULL) {
        entry->topic.is_snapshot = entry->topic.is_snapshot || older->topic.is_snapshot;
        entry->topic.is_resync = entry->topic.is_resync || older->topic.is_resync;
        entry->has_spare_turn = older->has_spare_turn;
        backlog->bytes -= older->topic.value.bytes;
        free(older);
    } else if (call->kind == BACKLOG_MERGEABLE) {
        (void)path_map_put(&backlog->open, key, index + 1);
    } else {
        path_map_remove(&backlog->open, key); /* later values must not overtake this one */
    }
    backlog->ring[index] = entry;
    backlog->bytes += entry->topic.value.bytes;
    struct backlog_entry *last =
        backlog->ring[(backlog->first + backlog->count - 1) % RING_ENTRIES];
    if (open > 0 && last != NULL)
        last->has_spare_turn = true;
    return true;
}

/* Moves the oldest mergeable update that is the only one of its topic to the front, into the slot
 * that pop_entry has just freed. */
static void use_spare_turn(struct backlog *backlog)
{
    struct path_map passed = {0};
    for (uint32_t i = 0; i < backlog->count; i++) {
        uint32_t index = (backlog->first + i) % RING_ENTRIES;
        struct backlog_entry *entry = backlog->ring[index];
        uint8_t buffer[KEY_BYTES_MAX];
        if (entry == NULL)
            continue;
        struct span key = key_of(&entry->call, buffer);
        if (path_map_get(&passed, key) > 0)
            continue;
        if (path_map_get(&backlog->open, key) == index + 1) {
            entry->has_spare_turn = false;
            if (i == 0)
                break;
            backlog->first = (backlog->first + RING_ENTRIES - 1) % RING_ENTRIES;
            backlog->count++;
            backlog->ring[index] = NULL;
            backlog->ring[backlog->first] = entry;
            path_map_remove(&backlog->open, key);
            (void)path_map_put(&backlog->open, key, backlog->first + 1);
            break;
        }
        if (!path_map_put(&passed, key, 1))
            break;
    }
    path_map_clear(&passed);
}

void backlog_forget(struct backlog *backlog, const struct subscriber *subscriber)
{
    for (uint32_t i = 0; i < backlog->count; i++) {
        uint32_t index = (backlog->first + i) % RING_ENTRIES;
        if (backlog->ring[index] != NULL && backlog->ring[index]->call.subscriber == subscriber)
            free(take_entry(backlog, index));
    }
}

void backlog_clear(struct weft_client *client)
{
    struct backlog *backlog = &client->backlog;
    if (!backlog->has_timer)
        return;
    while (backlog->count > 0)
        free(pop_entry(backlog));
    free(backlog->ring);
    path_map_clear(&backlog->open);
    timer_heap_remove(&client->context->timers, &backlog->pause);
    timer_heap_release(&client->context->timers, 1);
    *backlog = (struct backlog){0};
}

/* ---- delivery ---- */

/* Stores what weft_told_message and weft_told_marks return. */
static void store_message(struct subscriptions *subscriptions, const struct topic_update *fields,
                          const struct weft_topic_value *topic)
{
    subscriptions->message.number = fields->number;
    if (fields->number == 0)
        return;
    subscriptions->marks = (struct weft_marks){
        .is_late = fields->is_late,
        .is_amendment = fields->amends_term != 0,
        .is_erased = fields->is_erased,
        .amends = {fields->amends_term, fields->amends_instance, fields->amends_n},
    };
    subscriptions->message = (struct weft_message_row){
        .path = topic->path,
        .value = topic->value,
        .version = topic->version,
        .number = fields->number,
        .at_ms = fields->at_ms,
        .principal = client_text(fields->principal),
        .session = client_id(fields->session),
    };
}

static void call_watcher(struct weft_client *client, const struct backlog_call *call)
{
    const struct weft_watcher *watcher = &call->subscriber->watcher;
    if (call->kind != BACKLOG_REMOVAL) {
        store_message(&client->subscriptions, call->fields, call->topic);
        if (watcher->value != NULL)
            watcher->value(client, call->topic, watcher->user);
    } else if (watcher->removed != NULL) {
        const struct weft_topic_removed removed = {.path = call->topic->path,
                                                   .version = call->topic->version};
        watcher->removed(client, &removed, watcher->user);
    }
}

/* A watcher that destroys the client empties the backlog, which ends the callers' loops. */
static void deliver_oldest(struct weft_client *client)
{
    __attribute__((cleanup(entry_free))) struct backlog_entry *entry = pop_entry(&client->backlog);
    if (entry == NULL || client->is_closing || client->state == CLIENT_CLOSED)
        return;
    if (entry->has_spare_turn)
        use_spare_turn(&client->backlog);
    call_watcher(client, &entry->call);
    reactor_after_callback(client->context);
}

static void on_pause_over(struct timer *timer, uint64_t now_ns);

static void begin_pause(struct weft_client *client, uint64_t lag_ns)
{
    struct backlog *backlog = &client->backlog;
    uint64_t pause_ns = lag_ns / PAUSE_DIVISOR;
    if (client->is_destroyed)
        return;
    backlog->has_timer = backlog->has_timer || timer_heap_reserve(&client->context->timers, 1);
    backlog->pause.fire = on_pause_over;
    if (backlog->has_timer)
        reactor_set_timer(client->context, &backlog->pause,
                          reactor_now_ns() + (pause_ns < PAUSE_NS_MAX ? pause_ns : PAUSE_NS_MAX));
}

/* Delivers for one time slice. It is longer if the timer is late, because a program that seldom
 * runs its loop would otherwise get only a few updates each time. */
static void on_pause_over(struct timer *timer, uint64_t now_ns)
{
    struct weft_client *client = CONTAINER_OF(timer, struct weft_client, backlog.pause);
    uint64_t slice_ns = LAG_NS_MAX + (now_ns - timer->due_ns);
    uint64_t begun_ns = reactor_now_ns(), took_ns = 0;
    begin_pause(client, LAG_NS_MAX); /* for the rest, if a watcher throws an exception */
    while (client->backlog.count > 0 && took_ns < slice_ns) {
        deliver_oldest(client);
        took_ns = reactor_now_ns() - begun_ns;
    }
    if (took_ns >= LAG_NS_MAX)
        begin_pause(client, took_ns);
    else
        backlog_clear(client);
}

void backlog_measure(struct weft_client *client)
{
    struct backlog *backlog = &client->backlog;
    uint64_t now_ns = reactor_now_ns(), frame_ns = client->context->recent_ns;
    uint64_t since_ns = frame_ns > backlog->measured_ns ? frame_ns : backlog->measured_ns;
    uint64_t lag_ns = backlog->lag_ns + (now_ns - since_ns);
    uint64_t allowed_ns = (uint64_t)backlog->unmeasured * ALLOWANCE_NS;
    backlog->lag_ns = lag_ns > allowed_ns ? lag_ns - allowed_ns : 0;
    backlog->measured_ns = now_ns;
    backlog->unmeasured = 0;
    if (backlog->lag_ns > LAG_NS_MAX)
        begin_pause(client, backlog->lag_ns);
}

void backlog_deliver(struct weft_client *client, const struct backlog_call *call)
{
    struct backlog *backlog = &client->backlog;
    bool is_mergeable = call->kind == BACKLOG_MERGEABLE;
    if (backlog->unmeasured > 0 && !client_is_keeping_up(client))
        backlog_measure(client);
    bool must_wait = backlog->count > 0 || (is_mergeable && backlog->pause.is_set);
    if (must_wait && (push_call(backlog, call) || backlog->count > 0))
        return;
    backlog->unmeasured += is_mergeable;
    call_watcher(client, call);
}

void backlog_trim(struct weft_client *client)
{
    const struct backlog *backlog = &client->backlog;
    while (backlog->count > 1 &&
           (backlog->count > WAITING_MAX || backlog->count > client->options.grant_messages ||
            backlog->bytes > client->options.grant_bytes))
        deliver_oldest(client);
}

bool backlog_flush(struct weft_client *client)
{
    while (client->backlog.count > 0)
        deliver_oldest(client);
    return !client->is_destroyed;
}

void backlog_flush_path(struct weft_client *client, const struct subscriber *subscriber,
                        struct span path)
{
    const struct topic_update fields = {.path = path};
    const struct backlog_call call = {.subscriber = subscriber, .fields = &fields};
    uint8_t buffer[KEY_BYTES_MAX];
    uint32_t open = path_map_get(&client->backlog.open, key_of(&call, buffer));
    if (open == 0 || client->is_closing)
        return;
    __attribute__((cleanup(entry_free))) struct backlog_entry *entry =
        take_entry(&client->backlog, open - 1);
    call_watcher(client, &entry->call);
}
