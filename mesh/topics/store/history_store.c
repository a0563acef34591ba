/* history_store.c - every node trims by count on its own, with the same result.
 *
 * (R1) A history holds the messages of its path above its floor, in version order, except the
 *      oldest that retention has trimmed, and a stub for each of the last trimmed runs. */
#include "mesh/topics/store/history_store.h"

#include "mesh/topics/delivery/live_delivery.h"
#include "mesh/topics/index/retention_rules.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"

#define SECOND_NS (UINT64_C(1000) * 1000 * 1000)

enum {
    GRACE_S = 5,
    GRACE_MESSAGES = 64, /* of one path */
};

static void lru_remove(struct histories *all, struct history *history)
{
    if (all->next_evicted == history)
        all->next_evicted = history->newer;
    *(history->older == NULL ? &all->oldest : &history->older->newer) = history->newer;
    *(history->newer == NULL ? &all->newest : &history->newer->older) = history->older;
}

static void lru_append(struct topics *topics, struct history *history)
{
    struct histories *all = &topics->histories;
    history->changed_ns = topics->context->now_ns;
    history->older = all->newest;
    history->newer = NULL;
    *(all->newest == NULL ? &all->oldest : &all->newest->newer) = history;
    all->newest = history;
}

void history_store_touch(struct topics *topics, struct history *history)
{
    if (history->newer == NULL) {
        history->changed_ns = topics->context->now_ns;
        return;
    }
    lru_remove(&topics->histories, history);
    lru_append(topics, history);
}

static void add_cost(struct topics *topics, const struct topic *message)
{
    message->history->bytes += history_store_cost(message);
    topics->histories.bytes += history_store_cost(message);
}

static void subtract_cost(struct topics *topics, const struct topic *message)
{
    message->history->bytes -= history_store_cost(message);
    topics->histories.bytes -= history_store_cost(message);
}

static uint32_t count_uncounted(const struct topic *entry)
{
    return (entry->marks & (HISTORY_UNCOUNTED | HISTORY_STUB)) == HISTORY_UNCOUNTED ? 1 : 0;
}

/* Adds an entry to the pending counts, or removes it with a `sign` of -1, if it belongs there. */
static void count_pending(struct history_pending *pending, const struct topic *entry, int sign)
{
    if (history_is_stub(entry) || topic_version_compare(&entry->version, &pending->after) <= 0)
        return;
    pending->count += (uint32_t)sign;
    pending->uncounted += (uint32_t)sign * count_uncounted(entry);
}

void history_store_drop(struct topics *topics, struct topic *entry)
{
    struct history *history = entry->history;
    *(entry->older_message == NULL ? &history->oldest : &entry->older_message->newer_message) =
        entry->newer_message;
    *(entry->newer_message == NULL ? &history->newest : &entry->newer_message->older_message) =
        entry->older_message;
    (*(history_is_stub(entry) ? &history->stubs : &history->count))--;
    history->uncounted -= count_uncounted(entry);
    count_pending(&history->pending, entry, -1);
    topics->histories.entries--;
    subtract_cost(topics, entry);
    history_forget_amendment(topics, entry);
    topic_merge_drop(topics, entry);
}

void history_store_link(struct topics *topics, struct history *history, struct topic *entry)
{
    struct topic *newer = entry->next[0];
    if (newer != NULL && (newer->type != TOPIC_ENTRY_MESSAGE || newer->history != history))
        newer = NULL;
    struct topic *older = newer == NULL ? history->newest : newer->older_message;
    entry->history = history;
    entry->newer_message = newer;
    entry->older_message = older;
    *(older == NULL ? &history->oldest : &older->newer_message) = entry;
    *(newer == NULL ? &history->newest : &newer->older_message) = entry;
    history_number_entry(history, entry);
    history->is_disordered = history->is_disordered || newer != NULL ||
                             topic_version_compare(&entry->version, &history->dropped) <= 0;
    (*(history_is_stub(entry) ? &history->stubs : &history->count))++;
    history->uncounted += count_uncounted(entry);
    count_pending(&history->pending, entry, 1);
    topics->histories.entries++;
    add_cost(topics, entry);
    if (older != NULL && history_is_stub(older) &&
        history_is_same_run(&older->version, &entry->version))
        history_store_drop(topics, older); /* no longer the end of its run */
}

void history_store_drop_floor(struct topics *topics, struct history *history)
{
    if (history->floor == NULL)
        return;
    topic_merge_drop(topics, history->floor);
    history->floor = NULL;
    topics->histories.entries--;
}

void history_store_free(struct topics *topics, struct history *history)
{
    while (history->oldest != NULL)
        history_store_drop(topics, history->oldest);
    history_store_drop_floor(topics, history);
    live_delivery_cancel(topics, history);
    lru_remove(&topics->histories, history);
    history->head->history = NULL;
    topics->histories.count--;
    memory_free(&topics->context->memory, MEMORY_TOPICS, history, sizeof *history);
}

void history_store_destroy(struct topics *topics, struct history *history)
{
    struct topic *head = history->head;
    history_store_free(topics, history);
    topic_tree_remove(&topics->tree, head);
}

struct history *history_store_create(struct topics *topics, struct topic *head, struct span path,
                                     const struct topic_version *version)
{
    struct memory *memory = &topics->context->memory;
    struct history *history = memory_new(memory, MEMORY_TOPICS, sizeof *history);
    if (history == NULL)
        return NULL;
    if (head != NULL)
        topic_merge_end_value(topics, head, version);
    else
        head = topic_tree_add(&topics->tree, TREE_HISTORY, path);
    if (head == NULL) {
        memory_free(memory, MEMORY_TOPICS, history, sizeof *history);
        return NULL;
    }
    topic_tree_rekey(&topics->tree, head);
    head->policy = TOPIC_POLICY_OFF;
    head->history = history;
    history->head = head;
    history->key = head->key;
    lru_append(topics, history);
    topics->histories.count++;
    return history;
}

static bool is_in_grace(const struct topics *topics, const struct topic *message)
{
    return (uint32_t)(topics->context->now_ns / SECOND_NS) - message->arrived_s < GRACE_S;
}

/* A path without a rule holds messages for its number, not for readers. */
static void drop_unruled(const struct topics *topics, struct history *history)
{
    for (const struct topic *at = history_oldest_message(history);
         at != NULL && !is_in_grace(topics, at) &&
         topic_version_compare(&at->version, &history->delivered.version) <= 0;
         at = at->newer_message) {
        if (!history_is_stub(at) && topic_version_compare(&at->version, &history->dropped) > 0)
            history->dropped = at->version;
    }
}

void history_store_refresh_rule(const struct topics *topics, struct history *history)
{
    if (history->rule_number == topics->rules.number)
        return;
    const struct topic_rule *rule = retention_rules_of_path(topics, history_path(history));
    bool retains = rule != NULL && (rule->last > 0 || rule->age_ms > 0);
    /* Until a node admits clients, rules and messages arrive in any order. */
    if (retains && !history->retains && topics->histories.is_open && !history->awaits_rule)
        drop_unruled(topics, history);
    history->awaits_rule = history->awaits_rule && rule == NULL;
    history->rule_number = topics->rules.number;
    history->retains = retains;
    history->last = !history->retains ? 1
                    : rule->last > 0  ? rule->last
                                      : (uint32_t)HISTORY_MESSAGES_MAX;
    history->age_ms = history->retains ? rule->age_ms : 0;
    history->authors = rule != NULL && rule->authors;
}

/* Logs arrive in any order, both at a joiner and at a node that has served apart from the others.
 * The shared configuration is complete only when the node admits clients. */
static bool may_lack_rule(const struct topics *topics, const struct history *history)
{
    return !sequencer_map_is_synced(topics) || history->awaits_rule ||
           (!history->retains && (topics->sequencers.gained_all || !topics->histories.is_open));
}

/* Returns whether the oldest message must stay beyond the rule's count: it is undelivered, or this
 * node may lack the rule. Without a rule, messages get a grace period, because a
 * publish can overtake the rule that precedes it. */
static bool is_needed(const struct topics *topics, const struct history *history,
                      const struct topic *oldest)
{
    return topic_version_compare(&oldest->version, &history->delivered.version) > 0 ||
           (may_lack_rule(topics, history) && history_length(history) <= HISTORY_MESSAGES_MAX) ||
           (!history->retains && history->count <= GRACE_MESSAGES && is_in_grace(topics, oldest));
}

bool history_store_rewrite(struct topics *topics, struct topic *message,
                           const struct topic_parts *parts, struct span value)
{
    struct memory *memory = &topics->context->memory;
    size_t parts_bytes = schema_measure(&topic_parts_schema, parts);
    size_t bytes = 2 + parts_bytes + value.bytes;
    uint8_t *rest = memory_new(memory, MEMORY_TOPICS, bytes);
    struct writer writer;
    if (rest == NULL)
        return false;
    writer_init(&writer, rest, bytes);
    writer_u16(&writer, (uint16_t)parts_bytes);
    schema_encode(&topic_parts_schema, parts, &writer);
    writer_span(&writer, value);
    require(!writer.is_bad);
    subtract_cost(topics, message);
    memory_free(memory, MEMORY_TOPICS, message->rest, message->rest_bytes);
    message->rest = rest;
    message->rest_bytes = (uint32_t)bytes;
    message->value_at = (uint16_t)(bytes - value.bytes);
    add_cost(topics, message);
    return true;
}

/* Replaces a message's parts and payload by its number. Returns false without memory. */
static bool reduce_to_stub(struct topics *topics, struct topic *message)
{
    const struct topic_parts parts = {.number = message->number};
    history_forget_amendment(topics, message);
    if (!history_store_rewrite(topics, message, &parts, (struct span){0}))
        return false;
    message->history->uncounted -= count_uncounted(message);
    count_pending(&message->history->pending, message, -1);
    message->marks |= HISTORY_STUB;
    message->history->count--;
    message->history->stubs++;
    return true;
}

static void trim_message(struct topics *topics, struct history *history, struct topic *message)
{
    struct topic *newer = message->newer_message;
    history_order_numbers(history, newer); /* the number must outlive the message */
    if (topic_version_compare(&message->version, &history->dropped) > 0)
        history->dropped = message->version;
    if ((newer != NULL && history_is_same_run(&message->version, &newer->version)) ||
        !reduce_to_stub(topics, message))
        history_store_drop(topics, message);
}

/* Removes what was delivered since the last call from the pending counts. */
static void advance_pending(const struct topics *topics, struct history *history)
{
    struct history_pending *pending = &history->pending;
    const struct topic_version *delivered = &history->delivered.version;
    if (topic_version_compare(delivered, &pending->after) <= 0)
        return;
    if (history->newest == NULL ||
        topic_version_compare(&history->newest->version, delivered) <= 0) {
        *pending = (struct history_pending){.after = *delivered};
        return;
    }
    for (const struct topic *at = history_message_after(topics, history, &pending->after);
         at != NULL && topic_version_compare(&at->version, delivered) <= 0; at = at->newer_message)
        count_pending(pending, at, -1);
    pending->after = *delivered;
}

/* A path without a rule retains no amendments either. */
static bool has_excess(const struct history *history)
{
    return (history->retains ? history_length(history) : history->count) > history->last;
}

void history_store_trim(struct topics *topics, struct history *history)
{
    struct topic *oldest;
    history_store_refresh_rule(topics, history);
    advance_pending(topics, history);
    while ((oldest = history_oldest_message(history)) != NULL &&
           (topic_version_compare(&oldest->version, &history->dropped) <= 0 ||
            (has_excess(history) && !is_needed(topics, history, oldest))))
        trim_message(topics, history, oldest);
    while (history->stubs > HISTORY_STUBS_MAX && history_is_stub(oldest = history->oldest) &&
           topic_version_compare(&oldest->version, &history->delivered.version) <= 0) {
        history_order_numbers(history, oldest);
        history->base =
            (struct history_cursor){.version = oldest->version, .number = oldest->number};
        history_store_drop(topics, oldest);
    }
    topics->histories.has_excess = topics->histories.has_excess || has_excess(history);
}

void history_store_trim_until(struct topics *topics, struct history *history,
                              const struct topic *last)
{
    if (topic_version_compare(&last->version, &history->dropped) > 0)
        history->dropped = last->version;
    history_store_trim(topics, history);
}

static uint32_t check_history(const struct history *history)
{
    struct history_pending pending = history->pending;
    uint32_t count = 0, uncounted = 0;
    uint64_t bytes = 0;
    const struct topic *message = history->oldest;
    require(history_at(history->head) == history && history->key == history->head->key);
    for (; message != NULL; message = message->newer_message, count++) {
        const struct topic *newer = message->newer_message;
        require(message->history == history && message->type == TOPIC_ENTRY_MESSAGE);
        require(newer == NULL ? history->newest == message
                              : topic_version_compare(&message->version, &newer->version) < 0);
        require((message->marks & HISTORY_ERASED) == 0 || topic_tree_value(message).bytes == 0);
        bytes += history_store_cost(message);
        uncounted += count_uncounted(message);
        count_pending(&pending, message, -1);
    }
    require(uncounted == history->uncounted && pending.count == 0 && pending.uncounted == 0);
    require(count == history->count + history->stubs && bytes == history->bytes);
    message = history->floor_is_removal ? history->oldest : history_oldest_message(history);
    require(history->floor == NULL || message == NULL ||
            topic_version_compare(&history->floor->version, &message->version) < 0);
    return count + (history->floor == NULL ? 0 : 1);
}

void history_store_check(const struct topics *topics)
{
    const struct histories *all = &topics->histories;
    uint32_t entries = 0;
    uint32_t count = 0;
    for (const struct history *history = all->oldest; history != NULL;
         history = history->newer, count++)
        entries += check_history(history);
    require(count == all->count && entries == all->entries);
    require(all->waiting.first == NULL || timer_wheel_is_set(&all->deadline));
}
