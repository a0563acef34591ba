/* history_merge.c - each message is a log entry, so joiners, lagging nodes and new sequencers
 * receive messages as they receive values. Only the sequencer expires messages by age or memory,
 * and replicates that decision as a floor. */
#include "mesh/topics/store/history_merge.h"

#include "mesh/base/slots.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/delivery/live_delivery.h"
#include "mesh/topics/index/retention_rules.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/amendments.h"
#include "mesh/topics/store/history_store.h"
#include "mesh/topics/store/topic_merge.h"

/* Interval between sweeps for expired messages. */
#define SWEEP_NS (UINT64_C(10) * 1000 * 1000 * 1000)

#define SECOND_NS (UINT64_C(1000) * 1000 * 1000)

enum {
    SWEEP_SLICE = 4096, /* entries of the tree, or comparisons with rules: some 100 us */
    CRASH_INSTANCE =
        1, /* of a crash stub, so that nodes that restart together write the same one */
};

void history_merge_drop(struct topics *topics, struct topic *topic)
{
    struct history *history = topic->history;
    if (topic->type == TOPIC_ENTRY_MESSAGE)
        history_store_drop(topics, topic);
    else
        history_store_drop_floor(topics, history);
    if (history->oldest == NULL && history->floor == NULL)
        history_store_destroy(topics, history);
}

/* Returns whether a message or stub adds nothing to the history. */
static bool is_superseded(const struct topics *topics, const struct history *history,
                          const struct topic_version *version, bool is_stub)
{
    if (topic_version_compare(version, &history->base.version) <= 0 ||
        topic_version_compare(version, &history->removal) <= 0)
        return true;
    if (!is_stub && topic_version_compare(version, &history->dropped) > 0)
        return false;
    const struct topic *newer = history_message_after(topics, history, version);
    return newer != NULL && history_is_same_run(version, &newer->version);
}

bool history_merge_is_superseded(struct topics *topics, struct span path,
                                 const struct topic_version *version)
{
    const struct topic *head = topic_tree_find(&topics->tree, TREE_HISTORY, path);
    if (history_at(head) != NULL)
        return is_superseded(topics, history_at(head), version, false);
    return head != NULL && topic_version_compare(version, &head->version) <= 0;
}

enum history_verdict history_merge_prepare(struct topics *topics, const struct topic_entry *entry)
{
    struct topic_version version = {
        .term = entry->term, .instance = entry->instance, .n = entry->n};
    struct topic *head = topic_tree_find(&topics->tree, TREE_HISTORY, entry->path);
    struct history *history = history_at(head);
    bool is_stub = entry->type == TOPIC_ENTRY_STUB && !entry->is_erased;
    if (entry->type == TOPIC_ENTRY_AMENDMENT && !history_reserve_amendment(topics))
        return HISTORY_NO_MEMORY;
    if (history != NULL)
        return entry->type != TOPIC_ENTRY_FLOOR && is_superseded(topics, history, &version, is_stub)
                   ? HISTORY_SUPERSEDED
                   : HISTORY_READY;
    /* A crash stub is no write, so it displaces nothing. */
    if (head != NULL && (topic_version_compare(&version, &head->version) <= 0 ||
                         (is_stub && entry->instance == CRASH_INSTANCE)))
        return HISTORY_SUPERSEDED;
    history = history_store_create(topics, head, entry->path, &version);
    return history == NULL ? HISTORY_NO_MEMORY : HISTORY_READY;
}

void history_merge_end(struct topics *topics, struct topic *head, const struct topic_entry *entry)
{
    struct history *history = head->history;
    head->version =
        (struct topic_version){.term = entry->term, .instance = entry->instance, .n = entry->n};
    if (history_exists(history))
        delivery_fanout_removed(topics, history->head);
    history_store_free(topics, history);
}

static void sweep_in(struct topics *topics, uint64_t wait_ns)
{
    struct context *context = topics->context;
    context_set_timer(context, &topics->histories.sweep, wait_ns);
}

static void trim_history(struct topics *topics, struct history *history)
{
    history_store_trim(topics, history);
    if (topics->histories.has_excess && !timer_wheel_is_set(&topics->histories.sweep))
        sweep_in(topics, SWEEP_NS);
}

bool history_merge_raise_floor(struct topics *topics, struct history *history,
                               const struct topic_version *version, uint64_t number)
{
    struct topic_parts parts = {.number = number,
                                .removal_term = history->removal.term,
                                .removal_instance = history->removal.instance};
    struct topic_entry entry = {.type = TOPIC_ENTRY_FLOOR,
                                .path = history_path(history),
                                .term = version->term,
                                .instance = version->instance,
                                .n = version->n};
    return topic_merge_write_parts(topics, &entry, &parts) == ERROR_OK;
}

static void expire_gaps(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct history *history;
    while ((history = live_delivery_next_expired(topics)) != NULL) {
        live_delivery_report_late(topics, history);
        live_delivery_advance(topics, history, LIVE_DELIVERY_GAP_EXPIRED);
        trim_history(topics, history);
    }
}

void history_merge_confirmed(struct topics *topics, uint64_t before)
{
    const struct topic *first = NULL, *entry = topics->own.newest;
    for (; topics->histories.count > 0 && entry != NULL && entry->position > before;
         entry = entry->older)
        first = entry;
    /* Delivery leaves the list as it is, but trimming does not, so that comes afterwards. */
    struct history *touched = NULL;
    for (entry = first; entry != NULL && entry->position <= topics->confirmed;
         entry = entry->newer) {
        struct history *history = entry->type == TOPIC_ENTRY_MESSAGE ? entry->history : NULL;
        if (history == NULL || history->is_touched)
            continue;
        history->is_touched = true;
        history->next_touched = touched;
        touched = history;
        live_delivery_advance(topics, history, LIVE_DELIVERY_NORMAL);
    }
    for (; touched != NULL; touched = touched->next_touched) {
        touched->is_touched = false;
        trim_history(topics, touched);
    }
}

static void message_merged(struct topics *topics, struct history *history, struct topic *message,
                           uint8_t entry_type)
{
    struct context *context = topics->context;
    struct topic_parts parts = history_parts(message);
    bool is_stub = entry_type == TOPIC_ENTRY_STUB && !parts.is_erased;
    bool is_crash = is_stub && parts.is_unknown;
    /* Any write with an idempotency key may be a retry. */
    bool is_retry =
        parts.is_retry || (parts.is_keyed && message->version.n <= HISTORY_ATTEMPT_SCAN);
    bool is_old = !sequencer_map_is_synced(topics) && parts.at_ms < context->wall_ms;
    uint64_t age_s = is_old && !is_stub ? (context->wall_ms - parts.at_ms) / 1000 : 0;
    message->marks = (uint8_t)((is_stub ? HISTORY_STUB : 0) | (is_crash ? HISTORY_CRASH : 0) |
                               (is_retry ? HISTORY_RETRY : 0));
    if (entry_type != TOPIC_ENTRY_MESSAGE && !is_stub) {
        message->marks |= entry_type == TOPIC_ENTRY_STUB ? HISTORY_ERASED : HISTORY_AMENDMENT;
        message->marks |= parts.is_uncounted ? HISTORY_UNCOUNTED : 0;
        history->has_amendments = true;
    }
    if (!is_stub && message->log_writer->instance == topics->persist.writer)
        history->awaits_rule = parts.last != 0 && !history->retains;
    message->number = parts.number;
    message->arrived_s = (uint32_t)(context->now_ns / SECOND_NS - age_s);
    history_store_link(topics, history, message);
    history->has_retries = history->has_retries || is_retry;
    if (is_retry)
        history_hide_earlier_attempt(message);
    if (history->has_amendments && !amendments_apply(topics, message))
        return;
    if (!is_crash && topic_version_compare(&message->version, &history->head->version) > 0)
        history->head->version = message->version;
    history->is_removed = history->is_removed && is_crash;
    if (topic_version_compare(&message->version, &history->delivered.version) <= 0) {
        message->marks |= sequencer_map_is_synced(topics) ? HISTORY_LATE : 0;
        live_delivery_note_late(topics, history);
    } else if (history->has_retries && message->newer_message != NULL) {
        live_delivery_note_late(topics, history); /* its retry may be among the newer ones */
    }
    live_delivery_advance(topics, history, LIVE_DELIVERY_NORMAL);
    trim_history(topics, history);
}

/* Drops the entries up to the removal that the floor is or names. */
static void apply_removal(struct topics *topics, struct history *history,
                          const struct topic_parts *parts)
{
    struct topic_version removal = {parts->removal_term, parts->removal_instance, 1};
    if (parts->is_removed || topic_version_compare(&removal, &history->floor->version) > 0)
        removal = history->floor->version;
    if (removal.term == 0 || topic_version_compare(&removal, &history->removal) <= 0)
        return;
    history->removal = removal;
    while (history->oldest != NULL &&
           topic_version_compare(&history->oldest->version, &removal) <= 0)
        history_store_drop(topics, history->oldest);
    if (!sequencer_map_is_synced(topics))
        history_reset_numbers(topics, history);
}

static void floor_merged(struct topics *topics, struct history *history, struct topic *floor)
{
    struct topic_parts parts = history_parts(floor);
    bool existed = history_exists(history);
    if (history->floor == NULL)
        topics->histories.entries++;
    history->floor = floor;
    history->floor_number = parts.number;
    history->floor_is_removal = parts.is_removed;
    history->is_disordered = true;
    floor->history = history;
    apply_removal(topics, history, &parts);
    if (!parts.is_removed && topic_version_compare(&floor->version, &history->dropped) > 0)
        history->dropped = floor->version;
    if (topic_version_compare(&floor->version, &history->head->version) > 0)
        history->head->version = floor->version;
    history->is_removed =
        parts.is_removed && topic_version_compare(&floor->version, &history->head->version) == 0;
    live_delivery_pass_floor(topics, history);
    if (existed && history->is_removed) {
        delivery_fanout_removed(topics, history->head);
        topic_tree_rekey(&topics->tree, history->head); /* invalidates queued messages */
        history->key = history->head->key;
    }
    trim_history(topics, history);
    live_delivery_advance(topics, history, LIVE_DELIVERY_NORMAL);
    trim_history(topics, history); /* what it has delivered counts from now on */
}

void history_merge_commit(struct topics *topics, struct topic *topic, uint8_t entry_type)
{
    struct history *history = history_find(topics, topic_tree_path(topic));
    require(history != NULL); /* history_merge_prepare made it */
    history_store_touch(topics, history);
    if (topic->type == TOPIC_ENTRY_MESSAGE)
        message_merged(topics, history, topic, entry_type);
    else
        floor_merged(topics, history, topic);
}

static void refuse(struct topic_result *result, enum error code, const char *text)
{
    result->code = (uint16_t)code;
    result->text = span_text(text);
}

/* Adds what the path's rule asks for. A rule of the shared configuration is not in the topics file,
 * so the message itself records that it is retained; see `awaits_rule`. */
static void apply_rule(const struct topics *topics, struct history *history,
                       const struct topic_set *set, struct topic_parts *parts)
{
    const struct topic_rule *rule =
        history == NULL ? retention_rules_of_path(topics, set->path) : NULL;
    if (history != NULL)
        history_store_refresh_rule(topics, history);
    parts->last =
        topics->rules.configured > 0 && (history == NULL ? rule != NULL : history->retains);
    if (history == NULL ? rule != NULL && rule->authors : history->authors) {
        parts->principal = set->principal;
        parts->session = set->asker;
    }
}

/* Returns whether the SET may be published. If not, `result` is the answer. */
static bool may_publish(struct topics *topics, const struct topic *head,
                        const struct topic_set *set, struct topic_result *result)
{
    struct history *history = history_at(head);
    if (set->amends && history != NULL)
        trim_history(topics, history); /* the rule may have just changed */
    if ((set->rights & (set->amends ? TOPIC_PERMISSION_MODIFY : TOPIC_PERMISSION_UPDATE)) == 0)
        *result = (struct topic_result){
            .code = ERROR_ACCESS_DENIED,
            .text = sessions_describe_required(
                topics->sessions, "this write requires",
                set->amends ? PERMISSION_MODIFY_TOPIC : PERMISSION_UPDATE_TOPIC, set->path)};
    else if (topic_tree_has_value(head))
        refuse(result, ERROR_TOPIC_EXISTS_MISMATCH,
               set->amends ? "the topic holds a value, not messages: use set or remove"
                           : "the topic holds a value: use set, or remove it before you publish");
    else if (set->amends && !amendments_has_target(topics, history, set))
        refuse(result, ERROR_NO_SUCH_TOPIC,
               "the path's history has no message with that version; it may be erased or trimmed");
    return result->code == ERROR_OK;
}

/* Returns whether the next message may follow the newest one directly, if this node wrote that. */
static bool continues_run(const struct history *history)
{
    return history != NULL && !history->is_removed &&
           (history->newest == NULL || (history->newest->marks & HISTORY_CRASH) == 0);
}

void history_merge_publish(struct topics *topics, const struct topic_set *set, struct span body,
                           struct topic_result *result)
{
    const struct topic *head = topic_tree_find(&topics->tree, TREE_HISTORY, set->path);
    struct history *history = history_at(head);
    struct topic_parts parts = {.type = set->type, .number = 1, .at_ms = topics->context->wall_ms};
    struct topic_entry entry = {.type = TOPIC_ENTRY_MESSAGE, .path = set->path, .value = body};
    if (!may_publish(topics, head, set, result))
        return;
    if (set->amends) {
        entry.type = TOPIC_ENTRY_AMENDMENT;
        amendments_prepare(topics, history, set, &parts);
    }
    if (history != NULL)
        parts.number = history_number(history) + 1;
    topic_entry_identify(&parts, set);
    apply_rule(topics, history, set, &parts);
    topic_merge_next_version(topics, continues_run(history) ? head : NULL, &entry);
    if (topic_merge_write_parts(topics, &entry, &parts) != ERROR_OK) {
        refuse(result, ERROR_LIMIT_REACHED, "the node has no memory for the message");
        return;
    }
    result->term = entry.term;
    result->instance = entry.instance;
    result->n = entry.n;
    result->number = parts.number;
    count(topics->context, COUNTER_topic_updates);
    if (set->amends)
        count(topics->context, COUNTER_messages_amended);
}

enum error history_merge_remove(struct topics *topics, struct history *history)
{
    struct topic_parts parts = {.number = history_number(history), .is_removed = true};
    struct topic_entry entry = {.type = TOPIC_ENTRY_FLOOR, .path = history_path(history)};
    live_delivery_advance(topics, history, LIVE_DELIVERY_UNCONFIRMED); /* before the removal */
    topic_merge_next_version(topics, NULL, &entry); /* a new term: see removals_are_applied */
    return topic_merge_write_parts(topics, &entry, &parts);
}

void history_merge_mark_crash(struct topics *topics, uint64_t term)
{
    struct history *history = topics->histories.oldest;
    for (uint32_t left = topics->histories.count; left > 0; left--) {
        struct history *next = history->newer; /* the write moves it to the end of the list */
        const struct topic_parts parts = {.is_unknown = true};
        struct topic_entry entry = {.type = TOPIC_ENTRY_STUB,
                                    .path = history_path(history),
                                    .term = term,
                                    .instance = CRASH_INSTANCE,
                                    .n = HISTORY_CRASH_SPAN};
        if (history_exists(history))
            (void)topic_merge_write_parts(topics, &entry, &parts);
        history = next;
    }
}

/* Returns the newest message that is too old, or NULL. */
static const struct topic *last_expired(const struct topics *topics, const struct history *history)
{
    uint32_t now_s = (uint32_t)(topics->context->now_ns / SECOND_NS);
    const struct topic *old = NULL;
    for (const struct topic *at = history_oldest_message(history);
         at != NULL && history->age_ms > 0; at = at->newer_message) {
        if (history_is_stub(at))
            continue;
        if ((uint64_t)(now_s - at->arrived_s) * 1000 < history->age_ms)
            break;
        old = at;
    }
    return old;
}

/* Raises the floor above the messages that are too old, if this node is the path's sequencer.
 * Without memory, the next sweep retries. */
static void expire_by_age(struct topics *topics, struct history *history)
{
    uint64_t hash = history->head->path_hash;
    const struct topic *old = last_expired(topics, history);
    if (old != NULL && sequencer_map_find(topics, hash) == topics->own.instance &&
        !sequencer_map_must_wait(topics, hash))
        (void)history_merge_raise_floor(topics, history, &old->version, old->number);
}

/* After a rule was created or widened, makes what the old one trimmed stay gone. A joiner could
 * otherwise get some of those messages from a log's ring, with holes between them. */
static void seal_trimmed(struct topics *topics, struct history *history)
{
    uint64_t hash = history->head->path_hash;
    if (history_length(history) >= history->last || history->dropped.term == 0 ||
        (history->floor != NULL &&
         topic_version_compare(&history->floor->version, &history->dropped) >= 0))
        return;
    if (sequencer_map_find(topics, hash) == topics->own.instance &&
        !sequencer_map_must_wait(topics, hash))
        (void)history_merge_raise_floor(topics, history, &history->dropped,
                                        history_number_at(topics, history, &history->dropped));
}

void history_merge_rules_changed(struct topics *topics)
{
    retention_rules_rebuild(topics);
    topics->histories.swept = 0;
    sweep_in(topics, 0);
}

void history_merge_open(struct topics *topics)
{
    for (struct history *history = topics->histories.oldest; history != NULL;
         history = history->newer) {
        trim_history(topics, history);
        const struct topic *old = last_expired(topics, history);
        if (old != NULL)
            history_store_trim_until(topics, history, old);
    }
    topics->histories.is_open = true;
    if (topics->histories.count > 0)
        history_merge_rules_changed(topics); /* the sweep writes the floors */
}

static void sweep_histories(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct topic *topic = NULL;
    if (topics->histories.swept == 0)
        topics->histories.has_excess = false;
    for (uint32_t work = 0; work < SWEEP_SLICE && topics->histories.count > 0; work++) {
        topic = slots_next(&topics->tree.slots, &topics->histories.swept);
        struct history *history = history_at(topic);
        if (topic == NULL)
            break;
        if (history == NULL)
            continue;
        if (history->rule_number != topics->rules.number)
            work += topics->rules.count;
        trim_history(topics, history);
        expire_by_age(topics, history);
        seal_trimmed(topics, history);
    }
    if (topic != NULL)
        sweep_in(topics, 0);
    else if (topics->rules.count > 0 || topics->histories.has_excess)
        sweep_in(topics, SWEEP_NS);
    if (topic == NULL)
        topics->histories.swept = 0;
}

void history_merge_init(struct topics *topics)
{
    topics->histories.sweep = deadline_make(sweep_histories, topics);
    topics->histories.deadline = deadline_make(expire_gaps, topics);
    hashmap_init(&topics->histories.amendments, &topics->context->memory, MEMORY_TABLES,
                 topics->tree.salt);
}

void history_merge_clear(struct topics *topics)
{
    while (topics->histories.oldest != NULL)
        history_store_destroy(topics, topics->histories.oldest);
    hashmap_clear(&topics->histories.amendments);
    timer_wheel_cancel(topics->context->deadlines, &topics->histories.deadline);
    timer_wheel_cancel(topics->context->deadlines, &topics->histories.sweep);
}
