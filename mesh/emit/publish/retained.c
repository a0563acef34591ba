/* retained.c - a path has at most one write in progress, so a retry cannot overtake a later value.
 * That allows one write per round trip to the sequencer; a longer backlog is conflated. */
#include "mesh/emit/publish/retained.h"

#include "mesh/emit/publish/window.h"
#include "mesh/emit/recovery/session_names.h"
#include "mesh/emit/routing/routing.h"
#include "mesh/emit/state.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/retained_values.h"

enum {
    BACKLOG_MAX = 64, /* with more values of a path waiting, only the newest is written */
    RETRY_MS = 50,
};

struct retained_path {
    struct list_node link; /* in retained.due or retained.failed, unless it is being written */
    struct list entries;
    struct window_entry *written; /* the entry of the last attempt; NULL: none yet */
    struct hashmap_key key;
    uint32_t number;
    enum error code; /* of that attempt */
};

void retained_init(struct emitter *emitter)
{
    struct context *context = emitter->env.context;
    slots_init(&emitter->retained.paths, &context->memory);
    hashmap_init_trusted(&emitter->retained.by_path, &context->memory, MEMORY_INBOXES,
                         random_u64(&context->random));
}

void retained_clear(struct emitter *emitter)
{
    struct retained_path *path;
    for (uint32_t number = 0; (path = slots_next(&emitter->retained.paths, &number)) != NULL;)
        emit_message_pool_release(&emitter->store.pool, path);
    slots_clear(&emitter->retained.paths);
    hashmap_clear(&emitter->retained.by_path);
}

static struct retained_path *get_path(struct emitter *emitter, struct span text)
{
    struct hashmap_key key = hashmap_key_of_bytes(&emitter->retained.by_path, text);
    uint32_t number = hashmap_get(&emitter->retained.by_path, key);
    if (number != HASHMAP_NONE)
        return slots_get(&emitter->retained.paths, number);
    struct retained_path *path = emit_message_pool_take(&emitter->store.pool, sizeof *path);
    if (!slots_add(&emitter->retained.paths, path, &path->number)) {
        emit_message_pool_release(&emitter->store.pool, path);
        return NULL;
    }
    if (!hashmap_put(&emitter->retained.by_path, key, path->number))
        require_memory_failed();
    path->key = key;
    list_append(&emitter->retained.due, &path->link);
    return path;
}

/* Records that a routed message was not stored. LIMIT_REACHED would mean that nothing was
 * delivered, so a publisher that needs the value stored gets OUTCOME_UNKNOWN. */
static void fail_entry(struct emitter *emitter, struct window_entry *entry, enum error code)
{
    struct sessions *sessions = emitter->env.sessions;
    count(emitter->env.context, COUNTER_emit_retain_failed);
    if (code != ERROR_LIMIT_REACHED) {
        entry->code = (uint16_t)code;
        return;
    }
    entry->is_unstored = true;
    if (!entry->may_be_unstored)
        entry->code = ERROR_OUTCOME_UNKNOWN;
    const struct session *session = sessions_find(sessions, entry->sender);
    const uint64_t values[4] = {entry->sender.instance, entry->sender.serial};
    struct span texts[3] = {{0}, emit_message_path(entry->message)};
    if (session != NULL)
        texts[0] = session_table_principal(session);
    struct trace_row row = {.path = texts[1],
                            .reason = span_text("not_retained"),
                            .detail = span_text("it was delivered, but the topic store is full")};
    client_events_identify(sessions, session, &row);
    client_events_dropped_in_transit(sessions, row);
    if (quotas_may_log(&sessions->quotas, session, span_text("retain")))
        client_events_log(sessions, session, NOTICE_RETAIN_FAILED, values, texts);
}

void retained_add(struct emitter *emitter, struct window_entry *entry)
{
    struct retained_path *path = get_path(emitter, emit_message_path(entry->message));
    if (path == NULL) {
        fail_entry(emitter, entry, ERROR_LIMIT_REACHED);
        return;
    }
    entry->pending++;
    entry->write_number = ++emitter->retained.write_number;
    list_append(&path->entries, &entry->queued);
    list_append(&emitter->retained.pending, &entry->of_write);
}

bool retained_is_settled(const struct emitter *emitter, uint64_t write_number)
{
    const struct window_entry *oldest =
        EMIT_ITEM(emitter->retained.pending.first, window_entry, of_write);
    return oldest == NULL || oldest->write_number > write_number;
}

static bool is_transient(enum error code)
{
    return code == ERROR_CLUSTER_REPARTITION || code == ERROR_CLUSTER_ROUTING ||
           code == ERROR_OUTCOME_UNKNOWN;
}

static deadline_fn allow_retries;

void retained_written(struct emitter *emitter, uint64_t token, enum error code)
{
    struct retained_path *path = slots_get(&emitter->retained.paths, (uint32_t)token);
    require(path != NULL && path->written != NULL);
    struct window_entry *entry = path->written;
    path->code = entry->is_unstored && !is_transient(code) ? ERROR_LIMIT_REACHED : code;
    if (code == ERROR_LIMIT_REACHED && entry->may_be_unstored && entry->may_modify &&
        !entry->is_unstored) {
        /* Nobody will retry, so the previous value would pass for current forever. It is removed
         * instead, unless the publisher could not create the topic again. */
        entry->is_unstored = true;
        path->written = NULL;
        list_append(&emitter->retained.due, &path->link);
    } else if (is_transient(code) && emit_now_ns(emitter) < entry->deadline_ns) {
        path->written = NULL;
        list_append(&emitter->retained.failed, &path->link);
        emit_wake_in(emitter, EMIT_TIMER_RETAINED, allow_retries, RETRY_MS);
    } else {
        list_append(&emitter->retained.due, &path->link);
    }
}

/* A member that returned while the value was being written has missed the message, and would skip
 * the value as already delivered. */
static void resend_to_returned(struct emitter *emitter, const struct window_entry *entry)
{
    uint64_t span_ns = (emitter->env.context->config->emit_timeout_ms + RETAINED_RESYNC_MS) * MS_NS;
    uint64_t since_ns = entry->deadline_ns > span_ns ? entry->deadline_ns - span_ns : 0;
    if (emitter->absence.returned_ns > since_ns)
        routing_send_to_returned(emitter, entry->message, since_ns);
}

/* Ends the entries up to the one that was written. */
static void finish_entries(struct emitter *emitter, struct retained_path *path)
{
    emitter->retained.recent_until_ns = emit_now_ns(emitter) + RETAINED_RECENT_MS * MS_NS;
    if (path->code == ERROR_OK && path->entries.last == &path->written->queued)
        resend_to_returned(emitter, path->written);
    while (path->written != NULL) {
        struct window_entry *entry = EMIT_ITEM(path->entries.first, window_entry, queued);
        require(entry != NULL); /* `written` is still in the list */
        if (entry == path->written)
            path->written = NULL;
        list_remove(&path->entries, &entry->queued);
        list_remove(&emitter->retained.pending, &entry->of_write);
        /* The publisher's retry will store the value, but receivers will drop its message as a
         * duplicate. Subscriptions made in between must therefore watch for late values. */
        if (is_transient(path->code) && entry->message->level == EMIT_EXACTLY_ONCE)
            emitter->retained.retry_until_ns = emitter->retained.recent_until_ns;
        if (path->code != ERROR_OK)
            fail_entry(emitter, entry,
                       is_transient(path->code) ? ERROR_OUTCOME_UNKNOWN : path->code);
        window_release(emitter, entry);
    }
}

/* Returns the time that orders a value among those of another side of a partition, or 0 to leave
 * that to its sequencer. A will can fall due long after its client has moved to the other side. It
 * gets the lowest time, which its sequencer raises to that of the value that it replaces. */
static uint64_t published_ms(struct emitter *emitter, const struct window_entry *entry)
{
    struct context *context = emitter->env.context;
    if (entry->token != 0)
        return 1;
    if (!lost_nodes_any_since(&emitter->env, 0, UINT64_MAX))
        return 0;
    uint64_t added_ns = entry->deadline_ns - context->config->emit_timeout_ms * MS_NS;
    return shared_clock_arrival_ms(context) - (context->now_ns - added_ns) / MS_NS;
}

static void start_write(struct emitter *emitter, struct retained_path *path)
{
    struct list_node *node =
        path->entries.count > BACKLOG_MAX ? path->entries.last : path->entries.first;
    struct window_entry *entry = CONTAINER_OF(node, struct window_entry, queued);
    const struct emit_message *message = entry->message;
    struct emit_delivery fields;
    struct retained_value value = {.value = emit_message_decode(message, &fields)};
    value.path = fields.path;
    value.type = fields.type;
    value.principal = fields.principal;
    value.headers = fields.headers;
    value.level = message->level;
    value.sender = entry->sender;
    value.published_ms = published_ms(emitter, entry);
    value.ttl_ms = message->ttl_ms - emit_message_age_ms(message, emit_now_ns(emitter));
    if (message->ttl_ms != 0 && value.ttl_ms == 0)
        value.ttl_ms = 1; /* it still replaces the previous value */
    path->written = entry;
    /* All at once: the first failure ends the session, and then its name cannot be looked up. */
    if (!entry->is_withdrawn && session_names_is_replaced(emitter->env.directory, entry->sender,
                                                          emitter->env.context->instance))
        window_withdraw(emitter, entry->sender);
    /* After emit.timeout, its publisher may have stored a newer value through another node. For a
     * will, the check above rules that out, but only while its session exists. */
    bool is_overdue =
        emit_now_ns(emitter) >= entry->deadline_ns &&
        (entry->token == 0 || sessions_find(emitter->env.sessions, entry->sender) == NULL);
    if (entry->is_withdrawn || is_overdue) {
        path->code = ERROR_OUTCOME_UNKNOWN;
        list_append(&emitter->retained.due, &path->link);
    } else if (emitter->hooks.may_lack_logins != NULL &&
               emitter->hooks.may_lack_logins(emitter->hooks.owner)) {
        /* The sender may have logged in elsewhere, and have written a newer value there. */
        retained_written(emitter, path->number, ERROR_CLUSTER_REPARTITION);
    } else if (entry == emitter->window.routing && node == path->entries.first) {
        /* Its message is still being routed in slices. A node that got only the value before a
         * partition would take it for delivered, and its subscribers would keep the old one. */
        path->written = NULL;
        list_append(&emitter->retained.failed, &path->link);
        emit_wake_in(emitter, EMIT_TIMER_RETAINED, allow_retries, 1);
    } else if (fields.clears || entry->is_unstored) {
        retained_values_remove(emitter->env.topics, fields.path, path->number);
    } else {
        retained_values_write(emitter->env.topics, &value, entry->may_modify, path->number);
    }
}

void retained_update(struct emitter *emitter)
{
    struct retained_path *path;
    while ((path = EMIT_ITEM(emitter->retained.due.first, retained_path, link)) != NULL) {
        list_remove(&emitter->retained.due, &path->link);
        if (path->written != NULL)
            finish_entries(emitter, path);
        if (path->entries.count > 0) {
            start_write(emitter, path);
            continue;
        }
        hashmap_remove(&emitter->retained.by_path, path->key);
        slots_remove(&emitter->retained.paths, path->number);
        emit_message_pool_release(&emitter->store.pool, path);
    }
}

/* Lets the next retained_update retry the writes that failed. */
static void allow_retries(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct list_node *node;
    while ((node = emitter->retained.failed.first) != NULL) {
        list_remove(&emitter->retained.failed, node);
        list_append(&emitter->retained.due, node);
    }
}

void retained_node_gone(struct emitter *emitter)
{
    emitter->retained.recipients_at_loss = emitter->recipients.made;
    emitter->retained.barrier_at_loss = emitter->barrier.started;
}

void retained_stay_recent(struct emitter *emitter, uint64_t until_ns)
{
    emitter->retained.recent_until_ns = until_ns;
}
