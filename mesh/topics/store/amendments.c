/* amendments.c - the outcome is independent of the order of arrival.
 *
 * (N1) Of a target's amendments, one is current: the newest erasure, or else the newest
 *      replacement. The others are erased.
 * (N2) A target has the content of its current amendment, unless it is erased. Erasure is final. */
#include "mesh/topics/store/amendments.h"

#include "mesh/topics/store/history_store.h"

#define LOG_INTERVAL_NS (60000 * MS_NS)

bool amendments_has_target(const struct topics *topics, const struct history *history,
                           const struct topic_set *set)
{
    const struct topic_version version = {
        .term = set->term, .instance = set->instance, .n = set->n};
    if (history == NULL)
        return set->notify;
    const struct topic *target = topic_tree_find_message(&topics->tree, set->path, &version);
    if (!set->notify)
        return history->retains && target != NULL && history_is_listed(target);
    const struct topic_version *newest = &history->head->version;
    unsigned marks = target == NULL ? 0 : target->marks;
    if ((marks & (HISTORY_AMENDMENT | HISTORY_UNCOUNTED)) != 0 ||
        (history_is_same_run(&version, newest) && version.n > newest->n))
        return false;
    const struct topic *current = history_find_amendment(topics, history, &version);
    return set->is_erased || ((marks & HISTORY_ERASED) == 0 &&
                              (current == NULL || !history_parts(current).is_erased)); /* (N2) */
}

void amendments_prepare(struct topics *topics, const struct history *history,
                        const struct topic_set *set, struct topic_parts *parts)
{
    struct context *context = topics->context;
    parts->amends_term = set->term;
    parts->amends_instance = set->instance;
    parts->amends_n = set->n;
    parts->is_erased = set->is_erased;
    parts->is_uncounted = true;
    topics->has_logged_parts = true; /* joiners must not get the original from the ring */
    if (history == NULL || history->uncounted < HISTORY_UNCOUNTED_MAX)
        return;
    count(context, COUNTER_amendments_over_limit);
    if (context->now_ns < topics->histories.next_warning_ns)
        return;
    const uint64_t values[4] = {0};
    const struct span texts[3] = {set->path, set->principal};
    topics->histories.next_warning_ns = context->now_ns + LOG_INTERVAL_NS;
    outbox_notice(context->outbox, NOTICE_AMENDMENTS_OVER_LIMIT, values, texts);
}

/* Returns false if the message was dropped instead. */
static bool rewrite_or_drop(struct topics *topics, struct topic *message,
                            const struct topic_parts *parts, struct span value)
{
    if (history_store_rewrite(topics, message, parts, value))
        return true;
    history_store_drop(topics, message);
    return false;
}

/* The identity stays, because it hides an earlier attempt of the same write. */
static bool erase_message(struct topics *topics, struct topic *message)
{
    if ((message->marks & (HISTORY_STUB | HISTORY_ERASED)) != 0)
        return true;
    const struct topic_parts before = history_parts(message);
    const struct topic_parts parts = {.number = before.number,
                                      .at_ms = before.at_ms,
                                      .producer = before.producer,
                                      .seq = before.seq,
                                      .is_retry = before.is_retry,
                                      .is_keyed = before.is_keyed,
                                      .is_uncounted = before.is_uncounted,
                                      .is_erased = true};
    history_forget_amendment(topics, message);
    message->marks |= HISTORY_ERASED;
    message->history->has_amendments = true;
    return rewrite_or_drop(topics, message, &parts, (struct span){0});
}

void amendments_erase_copy(struct topics *topics, struct topic *message)
{
    (void)erase_message(topics, message);
}

/* (N2) Returns false if the target was dropped. */
static bool amend_target(struct topics *topics, struct topic *target, const struct topic *amendment)
{
    const struct topic_parts change = history_parts(amendment);
    if ((target->marks & (HISTORY_STUB | HISTORY_ERASED | HISTORY_AMENDMENT)) != 0 ||
        topic_version_compare(&target->version, &amendment->version) >= 0)
        return true;
    if (change.is_erased)
        return erase_message(topics, target);
    struct topic_parts parts = history_parts(target);
    parts.type = change.type;
    parts.amended_ms = change.at_ms;
    return rewrite_or_drop(topics, target, &parts, topic_tree_value(amendment));
}

/* (N1) */
static bool supersedes(const struct topic *amendment, const struct topic *other)
{
    bool erases = history_parts(amendment).is_erased;
    return erases != history_parts(other).is_erased
               ? erases
               : topic_version_compare(&amendment->version, &other->version) > 0;
}

static bool apply_amendment(struct topics *topics, struct topic *amendment)
{
    const struct topic_parts parts = history_parts(amendment);
    const struct topic_version version = history_target_of(&parts);
    struct topic *current = history_find_amendment(topics, amendment->history, &version);
    struct topic *target =
        topic_tree_find_message(&topics->tree, topic_tree_path(amendment), &version);
    bool is_void = !parts.is_erased && target != NULL && (target->marks & HISTORY_ERASED) != 0;
    if (is_void || (current != NULL && !supersedes(amendment, current)))
        return erase_message(topics, amendment);
    if (target != NULL)
        (void)amend_target(topics, target, amendment);
    if (current != NULL)
        (void)erase_message(topics, current);
    history_index_amendment(topics, amendment);
    return true;
}

bool amendments_apply(struct topics *topics, struct topic *entry)
{
    if ((entry->marks & HISTORY_AMENDMENT) != 0)
        return apply_amendment(topics, entry);
    const struct topic *current = history_find_amendment(topics, entry->history, &entry->version);
    return current == NULL || amend_target(topics, entry, current);
}
