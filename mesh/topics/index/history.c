/* history.c - lookups in message histories, and message numbers. */
#include "mesh/topics/index/history.h"

enum {
    PARTS_AT = 2,     /* the parts follow their two-byte length */
    KEYED_SCAN = 256, /* a key has no earlier writes at which the search could stop */
};

struct history *history_find(const struct topics *topics, struct span path)
{
    return history_at(topic_tree_find(&topics->tree, TREE_HISTORY, path));
}

struct history *history_of_key(const struct topics *topics, uint32_t key)
{
    return history_at(topic_tree_of_key(&topics->tree, key));
}

struct topic *history_message_after(const struct topics *topics, const struct history *history,
                                    const struct topic_version *version)
{
    struct topic *topic;
    if (history->newest == NULL || topic_version_compare(&history->newest->version, version) <= 0)
        return NULL;
    topic = topic_tree_next_after_message(&topics->tree, history_path(history), version);
    require(topic != NULL && topic->history == history);
    return topic;
}

struct topic *history_oldest_message(const struct history *history)
{
    struct topic *entry = history->oldest;
    while (entry != NULL && history_is_stub(entry))
        entry = entry->newer_message;
    return entry;
}

/* Returns how many messages must lie above one version, up to and including a later one. */
static uint64_t count_between(const struct topic_version *from, const struct topic_version *to)
{
    return history_is_same_run(from, to) ? to->n - from->n : to->n;
}

/* Returns the number that follows for a version from the last entry or floor at or below it.
 * `older` is that entry; NULL: none. */
static uint64_t implied_number(const struct history *history, const struct topic *older,
                               const struct topic_version *version, bool with_floor)
{
    struct history_cursor known = history->base;
    const struct topic *floor = with_floor ? history->floor : NULL;
    if (older != NULL)
        known = (struct history_cursor){.version = older->version, .number = older->number};
    if (floor != NULL && topic_version_compare(&floor->version, &known.version) >= 0 &&
        topic_version_compare(&floor->version, version) <= 0)
        known = (struct history_cursor){.version = floor->version, .number = history->floor_number};
    if (topic_version_compare(&known.version, version) > 0)
        return 0; /* below the base */
    return known.number + count_between(&known.version, version);
}

static void raise_number(uint64_t *number, uint64_t least)
{
    if (*number < least)
        *number = least;
}

void history_number_entry(const struct history *history, struct topic *entry)
{
    raise_number(&entry->number,
                 implied_number(history, entry->older_message, &entry->version, true));
}

void history_order_numbers(struct history *history, const struct topic *until)
{
    if (!history->is_disordered)
        return;
    const struct topic *floor = history->floor_is_removal ? NULL : history->floor, *older = NULL;
    for (struct topic *at = history->oldest;; older = at, at = at->newer_message) {
        if (floor != NULL &&
            (at == NULL || topic_version_compare(&floor->version, &at->version) <= 0)) {
            raise_number(&history->floor_number,
                         implied_number(history, older, &floor->version, false));
            floor = NULL;
        }
        if (at == NULL)
            break;
        history_number_entry(history, at);
        if (at == until)
            return;
    }
    history->is_disordered = false;
}

static const struct topic *last_until(const struct topics *topics, const struct history *history,
                                      const struct topic_version *version)
{
    const struct topic *after = history_message_after(topics, history, version);
    return after == NULL ? history->newest : after->older_message;
}

uint64_t history_number_at(const struct topics *topics, struct history *history,
                           const struct topic_version *version)
{
    history_order_numbers(history, NULL);
    return implied_number(history, last_until(topics, history, version), version, true);
}

void history_reset_numbers(const struct topics *topics, struct history *history)
{
    for (struct topic *at = history->oldest; at != NULL; at = at->newer_message)
        at->number = history_parts(at).number;
    history->is_disordered = true;
    history->delivered.number = history_number_at(topics, history, &history->delivered.version);
}

bool history_knows_run(const struct topics *topics, const struct history *history,
                       const struct topic_version *version)
{
    const struct topic *after = history_message_after(topics, history, version);
    const struct topic *before = after == NULL ? history->newest : after->older_message;
    const struct topic *floor = history->floor;
    return (after != NULL && history_is_same_run(&after->version, version)) ||
           (before != NULL && history_is_same_run(&before->version, version)) ||
           topic_version_compare(version, &history->base.version) <= 0 ||
           (floor != NULL && (topic_version_compare(version, &floor->version) <= 0 ||
                              history_is_same_run(version, &floor->version)));
}

/* Counts a crash stub as one message. */
static void discount_crash(struct history_loss *loss)
{
    raise_number(&loss->count, HISTORY_CRASH_SPAN);
    loss->count -= HISTORY_CRASH_SPAN - 1;
    loss->is_unknown = true;
}

void history_step(struct history_cursor *cursor, const struct topic *entry, bool is_delivered,
                  struct history_loss *loss)
{
    uint64_t number = cursor->number + 1;
    raise_number(&number, entry->number);
    struct history_loss step = {.count = number - cursor->number};
    raise_number(&step.count, count_between(&cursor->version, &entry->version));
    if ((entry->marks & HISTORY_CRASH) != 0)
        discount_crash(&step);
    else if (history_is_void(entry) || (is_delivered && !history_is_stub(entry)))
        step.count--;
    loss->count += step.count;
    loss->is_unknown = loss->is_unknown || step.is_unknown;
    *cursor = (struct history_cursor){.version = entry->version, .number = number};
}

void history_hide_earlier_attempt(const struct topic *retry)
{
    struct topic_parts parts = history_parts(retry);
    struct topic *at = retry->older_message;
    uint32_t decoded = 0, decoded_max = parts.is_keyed ? KEYED_SCAN : HISTORY_ATTEMPT_SCAN;
    for (uint32_t i = 0; at != NULL && i < HISTORY_ATTEMPT_SCAN && decoded < decoded_max;
         i++, at = at->older_message) {
        if (history_is_same_run(&at->version, &retry->version))
            continue;
        struct topic_parts other = history_parts(at);
        decoded++;
        if (!session_id_equal(other.producer, parts.producer))
            continue;
        if (other.seq == parts.seq)
            at->marks |= HISTORY_DUPLICATE;
        if (other.seq <= parts.seq)
            break;
    }
}

uint64_t history_duplicates_before(const struct history *history,
                                   const struct topic_version *version)
{
    const struct topic_version start = {.term = version->term, .instance = version->instance};
    const struct topic *last = history->has_retries ? history->newest : NULL;
    uint64_t count = 0;
    while (last != NULL && topic_version_compare(&last->version, &start) > 0)
        last = last->older_message;
    for (const struct topic *at = last;
         at != NULL && history_is_same_run(&at->version, &last->version); at = at->older_message)
        count += (at->marks & HISTORY_DUPLICATE) != 0 ? 1 : 0;
    return count;
}

struct history_loss history_loss_below(const struct history *history,
                                       const struct topic_version *version, uint64_t numbers)
{
    struct history_loss loss = {.count = numbers};
    for (const struct topic *at = history->oldest;
         at != NULL && loss.count > HISTORY_CRASH_SPAN / 2 &&
         topic_version_compare(&at->version, version) <= 0;
         at = at->newer_message) {
        if ((at->marks & HISTORY_CRASH) != 0)
            discount_crash(&loss);
    }
    return loss;
}

uint64_t history_number(struct history *history)
{
    history_order_numbers(history, NULL);
    uint64_t number = history->floor == NULL ? history->base.number : history->floor_number;
    if (history->newest != NULL)
        raise_number(&number, history->newest->number);
    return number;
}

struct topic_parts history_parts(const struct topic *topic)
{
    struct topic_parts parts;
    struct span fields = span_of(topic->rest + PARTS_AT, topic->value_at - (size_t)PARTS_AT);
    enum error error = schema_decode(&topic_parts_schema, fields, &parts);
    require(error == ERROR_OK); /* it was decoded before it was merged */
    return parts;
}

void history_message_fields(const struct topic *message, struct topic_update *update)
{
    struct topic_parts parts = history_parts(message);
    history_order_numbers(message->history, NULL);
    *update = (struct topic_update){.path = topic_tree_path(message),
                                    .type = parts.type,
                                    .term = message->version.term,
                                    .instance = message->version.instance,
                                    .n = message->version.n,
                                    .number = message->number,
                                    .at_ms = parts.at_ms,
                                    .principal = parts.principal,
                                    .session = parts.session};
    if ((message->marks & HISTORY_AMENDMENT) == 0)
        return;
    update->is_erased = parts.is_erased;
    update->amends_term = parts.amends_term;
    update->amends_instance = parts.amends_instance;
    update->amends_n = parts.amends_n;
}

void history_reset_ages(struct topics *topics, uint64_t wall_ms)
{
    uint64_t now_s = topics->context->now_ns / MS_NS / 1000;
    for (struct history *history = topics->histories.oldest; history != NULL;
         history = history->newer) {
        for (struct topic *at = history->oldest; at != NULL; at = at->newer_message) {
            uint64_t at_ms = history_is_stub(at) ? wall_ms : history_parts(at).at_ms;
            at->arrived_s = (uint32_t)(now_s - (at_ms < wall_ms ? (wall_ms - at_ms) / 1000 : 0));
        }
    }
}

bool history_exists(const struct history *history)
{
    return history->count > 0 || !history->is_removed;
}

static struct hashmap_key target_key(const struct history *history,
                                     const struct topic_version *target)
{
    return (struct hashmap_key){.high = target->term,
                                .low = topic_weight(history->head->path_hash, target->instance) +
                                       target->n};
}

static struct hashmap_key amendment_key(const struct topic *amendment)
{
    const struct topic_parts parts = history_parts(amendment);
    const struct topic_version target = history_target_of(&parts);
    return target_key(amendment->history, &target);
}

bool history_reserve_amendment(struct topics *topics)
{
    struct hashmap *amendments = &topics->histories.amendments;
    return hashmap_reserve(amendments, amendments->count + 1);
}

void history_index_amendment(struct topics *topics, const struct topic *amendment)
{
    require(hashmap_put(&topics->histories.amendments, amendment_key(amendment), amendment->slot));
}

struct topic *history_find_amendment(const struct topics *topics, const struct history *history,
                                     const struct topic_version *target)
{
    uint32_t slot = hashmap_get(&topics->histories.amendments, target_key(history, target));
    struct topic *amendment = slot == HASHMAP_NONE ? NULL : slots_get(&topics->tree.slots, slot);
    return amendment != NULL && amendment->history == history ? amendment : NULL;
}

void history_forget_amendment(struct topics *topics, struct topic *entry)
{
    struct hashmap *amendments = &topics->histories.amendments;
    if ((entry->marks & HISTORY_AMENDMENT) == 0)
        return;
    struct hashmap_key key = amendment_key(entry);
    if (hashmap_get(amendments, key) == entry->slot)
        hashmap_remove(amendments, key);
    entry->marks &= (uint8_t)~HISTORY_AMENDMENT;
}
