/* subscriptions.c - subscriptions and update delivery.
 *
 * An UPDATE names only its path and arrives once even if two selectors match, so the client finds
 * the watchers of weft_subscribe_with itself. The common watcher gets everything else, including
 * topics that another session subscribed this one to.
 *
 * After a reconnect, SUBSCRIBE carries the subscriber's cursors. Messages that arrive before its
 * reply are dropped, because the node replays them in order. */
#include "client/lib/api/subscriptions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/hints.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/slot_table.h"
#include "common/array.h"
#include "proto/path.h"
#include "proto/selector.h"

#define REASON_SAME(name)                                                                          \
    static_assert((int)WEFT_UNSUBSCRIBED_##name == (int)UNSUBSCRIBED_##name, #name " differs")
REASON_SAME(REQUESTED);
REASON_SAME(AUTHORIZATION);
REASON_SAME(BACK_PRESSURE);

/* ---- subscribers ---- */

static struct subscriber *subscriber_new(struct subscriptions *subscriptions,
                                         const struct weft_watcher *watcher)
{
    struct subscriber *subscriber = calloc(1, sizeof *subscriber);
    if (subscriber == NULL)
        return NULL;
    subscriber->watcher = *watcher;
    subscriptions->removed_wanted += watcher->removed != NULL;
    return subscriber;
}

static void subscriber_free(struct subscriptions *subscriptions, struct subscriber *subscriber)
{
    if (subscriber == NULL)
        return;
    subscriptions->removed_wanted -= subscriber->watcher.removed != NULL;
    backlog_forget(&CONTAINER_OF(subscriptions, struct weft_client, subscriptions)->backlog,
                   subscriber);
    cursors_clear(&subscriber->cursors);
    free(subscriber);
}

static bool wants_removed(const struct subscriptions *subscriptions)
{
    return subscriptions->common.watcher.removed != NULL || subscriptions->removed_wanted > 0;
}

/* An iteration over the subscribers of a path. */
struct search {
    struct span path;
    uint64_t round;
    uint64_t seq; /* as in subscriptions_deliver */
    bool is_message;
    bool is_late;   /* the message is late; the node never replays it */
    unsigned flags; /* only subscriptions with all of these count */
};

static struct search search_begin(struct subscriptions *subscriptions, struct span path,
                                  uint64_t seq, bool is_message)
{
    return (struct search){
        .path = path, .round = ++subscriptions->search_round, .seq = seq, .is_message = is_message};
}

/* Returns whether a message with this seq continues from the subscriber's cursor. */
static bool is_in_order(const struct subscription_entry *entry, uint64_t seq)
{
    if (entry->last == 0)
        return true;
    return seq == 0 ? entry->is_at_former : entry->is_answered && seq > entry->answered_seq;
}

static struct subscription_entry *find_entry(const struct subscriptions *subscriptions,
                                             struct span selector)
{
    uint32_t index = path_map_get(&subscriptions->selectors, selector);
    return index == 0 ? NULL : &subscriptions->entries[index - 1];
}

/* Returns the first entry for the path that the filter accepts, or NULL. The filter receives an
 * index from 1. */
static struct subscription_entry *find_matching(const struct subscriptions *subscriptions,
                                                struct span path, selector_index_filter *accepts,
                                                const void *user)
{
    uint32_t index = path_map_get(&subscriptions->selectors, path);
    if (index == 0 || !accepts(index, user))
        index = selector_index_find(&subscriptions->patterns, path, accepts, user);
    return index == 0 ? NULL : &subscriptions->entries[index - 1];
}

static bool accepts_any(uint32_t, const void *)
{
    return true;
}

/* Returns whether only a controller can have subscribed the session to the topic. */
static bool is_pushed(const struct subscriptions *subscriptions, struct span path)
{
    return find_matching(subscriptions, path, accepts_any, NULL) == NULL;
}

struct candidates {
    const struct subscriptions *all;
    const struct search *search;
    bool *has_any; /* set once a selector matches, even if its subscriber is not due */
};

/* Returns whether the update should be delivered to the entry's subscriber now. */
static bool is_due(uint32_t index, const void *user)
{
    const struct candidates *candidates = user;
    const struct search *search = candidates->search;
    const struct subscription_entry *entry = &candidates->all->entries[index - 1];
    const struct subscriber *subscriber =
        entry->own == NULL ? &candidates->all->common : entry->own;
    *candidates->has_any = true;
    if (subscriber->round == search->round || (search->flags & ~entry->flags) != 0)
        return false;
    return !search->is_message || (search->is_late && entry->has_begun) ||
           is_in_order(entry, search->seq);
}

/* Returns the next subscriber, each once; NULL at the end. Callbacks between two calls may change
 * the list. */
static struct subscriber *next_subscriber(struct subscriptions *all, const struct search *search)
{
    bool is_ours = false;
    const struct candidates candidates = {all, search, &is_ours};
    const struct subscription_entry *entry =
        all->made_with > 0 ? find_matching(all, search->path, is_due, &candidates) : NULL;
    if (entry == NULL && (is_ours || search->flags != 0 || all->common.round == search->round))
        return NULL;
    struct subscriber *found = entry == NULL || entry->own == NULL ? &all->common : entry->own;
    found->round = search->round;
    return found;
}

/* ---- the list ---- */

void subscriptions_clear(struct subscriptions *subscriptions)
{
    for (uint32_t i = 0; i < subscriptions->count; i++) {
        subscriber_free(subscriptions, subscriptions->entries[i].own);
        free(subscriptions->entries[i].selector);
        free(subscriptions->entries[i].reason);
    }
    free(subscriptions->entries);
    cursors_clear(&subscriptions->common.cursors);
    path_map_clear(&subscriptions->selectors);
    selector_index_clear(&subscriptions->patterns);
    path_map_clear(&subscriptions->known);
    *subscriptions = (struct subscriptions){0};
}

static struct subscription_entry *find_numbered(const struct subscriptions *subscriptions,
                                                uint64_t number)
{
    for (uint32_t i = 0; i < subscriptions->count; i++) {
        if (subscriptions->entries[i].number == number)
            return &subscriptions->entries[i];
    }
    return NULL;
}

static bool is_pattern(struct span selector)
{
    return memchr(selector.data, '*', selector.bytes) != NULL ||
           memchr(selector.data, '+', selector.bytes) != NULL;
}

/* Records where an entry is. Returns false without memory, which a moved entry does not need. */
static bool index_entry(struct subscriptions *all, const struct subscription_entry *entry)
{
    const struct span selector = span_text(entry->selector);
    const uint32_t index = (uint32_t)(entry - all->entries) + 1;
    return path_map_put(&all->selectors, selector, index) != NULL &&
           (!entry->is_pattern || selector_index_put(&all->patterns, selector, index));
}

/* Adds an entry for the selector. Returns NULL at the limit or without memory. */
static struct subscription_entry *add_entry(struct subscriptions *subscriptions,
                                            struct span selector)
{
    if (subscriptions->count == SUBSCRIPTIONS_MAX ||
        !ARRAY_RESERVE(subscriptions->entries, &subscriptions->capacity, subscriptions->count + 1))
        return NULL;
    struct subscription_entry *entry = &subscriptions->entries[subscriptions->count];
    *entry = (struct subscription_entry){
        .selector = strndup((const char *)selector.data, selector.bytes),
        .number = ++subscriptions->last_number,
        .is_pattern = is_pattern(selector),
    };
    if (entry->selector == NULL || !index_entry(subscriptions, entry)) {
        path_map_remove(&subscriptions->selectors, selector);
        free(entry->selector);
        return NULL;
    }
    subscriptions->count++;
    return entry;
}

static void remove_entry(struct subscriptions *subscriptions, struct subscription_entry *entry)
{
    subscriptions->made_with -= entry->last > 0;
    selector_index_remove(&subscriptions->patterns, span_text(entry->selector));
    subscriber_free(subscriptions, entry->own);
    path_map_remove(&subscriptions->selectors, span_text(entry->selector));
    free(entry->selector);
    free(entry->reason);
    *entry = subscriptions->entries[--subscriptions->count]; /* the last one fills the gap */
    if (entry != &subscriptions->entries[subscriptions->count])
        (void)index_entry(subscriptions, entry);
}

/* ---- subscribing ---- */

static bool send_subscribe(struct weft_client *client, struct subscription_entry *entry);

/* A merge may hold an earlier SNAPSHOTS_SENT, which would seem to cover this selector too. */
static void on_retry(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct subscription_entry *entry = find_numbered(&client->subscriptions, slot->of.subscription);
    bool is_merging = client->migration != NULL && !client->migration->merge.is_done;
    (void)now_ns;
    if (restoration_is_due(slot, is_merging) && entry != NULL &&
        restoration_is_pending(&entry->restoration))
        (void)send_subscribe(client, entry);
}

/* Handles the reply to SUBSCRIBE, or to UNSUBSCRIBE, which has no entry. */
static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_client *client = slot->client;
    struct subscription_entry *entry = find_numbered(&client->subscriptions, slot->of.subscription);
    enum restoration_outcome outcome =
        entry == NULL ? RESTORATION_FINAL
                      : restoration_on_reply(&entry->restoration, slot, reply, on_retry);
    if (outcome == RESTORATION_FINAL)
        slot_table_release(&client->slots, slot);
    if (entry == NULL || outcome == RESTORATION_RETRYING)
        return;
    entry->is_answered = outcome == RESTORATION_FINAL;
    entry->answered_seq = client->connection.credit.received_seq;
    entry->answer = (enum weft_error)reply->code;
    last_error_store_reason(&entry->reason, reply->text);
    entry->has_begun = entry->has_begun || entry->answer == WEFT_OK;
    if (entry->subscribed == NULL)
        return;
    char selector[PATH_BYTES_MAX + 1]; /* the callback may end the entry */
    (void)snprintf(selector, sizeof selector, "%s", entry->selector);
    entry->subscribed(client, client_text(span_text(selector)), entry->answer,
                      client_text(reply->text), entry->user);
}

/* Sends SUBSCRIBE or UNSUBSCRIBE. number: of the entry that gets the answer; 0: none. */
static bool send_subscription(struct weft_client *client, enum kind kind,
                              const struct subscription *fields, struct span cursors,
                              uint64_t number)
{
    struct slot *slot = calls_send_untimed(client, SLOT_SUBSCRIPTION, on_reply, kind,
                                           &subscription_schema, fields, cursors);
    if (slot != NULL)
        slot->of.subscription = number;
    return slot != NULL;
}

static bool send_subscribe(struct weft_client *client, struct subscription_entry *entry)
{
    const struct subscriptions *all = &client->subscriptions;
    const struct subscriber *subscriber = entry->own == NULL ? &all->common : entry->own;
    bool resumes = entry->last > 0 && entry->has_begun;
    const struct subscription fields = {
        .selector = span_text(entry->selector),
        .wants_end =
            all->compared != all->round || all->snapshots_sent != NULL || client->migration != NULL,
        .restores = entry->has_begun,
        .last = resumes ? UINT32_MAX : entry->last,
        .late = (entry->flags & WEFT_SUBSCRIBE_LATE) != 0,
        .amendments = (entry->flags & WEFT_SUBSCRIBE_AMENDMENTS) != 0,
    };
    size_t most = client->message_bytes_max / 2, bytes = 0;
    if (most > CURSORS_BYTES_MAX)
        most = CURSORS_BYTES_MAX;
    uint8_t *cursors =
        resumes ? cursors_encode(&subscriber->cursors, fields.selector, most, &bytes) : NULL;
    entry->is_answered = false;
    bool is_sent =
        send_subscription(client, KIND_SUBSCRIBE, &fields, span_of(cursors, bytes), entry->number);
    free(cursors);
    return is_sent;
}

void subscriptions_renew(struct weft_client *client, bool resends_pushed)
{
    struct subscriptions *subscriptions = &client->subscriptions;
    subscriptions->round++;
    if (!wants_removed(subscriptions) || subscriptions->known.count == 0)
        subscriptions->compared = subscriptions->round; /* no removals to report */
    subscriptions->compares_pushed = resends_pushed;
    if (resends_pushed && subscriptions->count == 0 &&
        subscriptions->compared != subscriptions->round) {
        const struct subscription end = {
            .selector = span_text("**"), .wants_end = true, .only_end = true};
        (void)send_subscription(client, KIND_SUBSCRIBE, &end, (struct span){0}, 0);
    }
    for (uint32_t i = 0; i < subscriptions->count; i++) {
        restoration_begin(&subscriptions->entries[i].restoration);
        (void)send_subscribe(client, &subscriptions->entries[i]);
    }
}

void subscriptions_mark_former(struct subscriptions *subscriptions)
{
    for (uint32_t i = 0; i < subscriptions->count; i++) {
        struct subscription_entry *entry = &subscriptions->entries[i];
        entry->is_at_former = entry->is_answered && entry->answer == WEFT_OK;
    }
}

/* Subscribes with the options of `wanted`. watcher NULL: the common one. */
static enum weft_error add_subscription(struct weft_client *client, const char *selector,
                                        const struct subscription_entry *wanted,
                                        const struct weft_watcher *watcher)
{
    struct subscriptions *all = &client->subscriptions;
    struct span normal;
    if (!arguments_normalize_path(selector, &normal))
        return last_error_path(client, selector);
    if (!client_accepts_calls(client))
        return WEFT_SESSION_CLOSED;
    hints_selector(client, normal);
    uint32_t index = path_map_get(&all->selectors, normal);
    struct subscription_entry *entry =
        index == 0 ? add_entry(all, normal) : &all->entries[index - 1];
    if (entry == NULL)
        return WEFT_LIMIT_REACHED;
    const struct subscription_entry before = *entry;
    *entry = *wanted; /* an answer of an earlier session no longer counts */
    entry->selector = before.selector;
    entry->is_pattern = before.is_pattern;
    entry->number = before.number;
    entry->own = watcher == NULL ? NULL : subscriber_new(all, watcher);
    if (client->migration != NULL)
        client->migration->merge.has_new_subscription = true;
    if ((watcher != NULL && entry->own == NULL) ||
        (client_is_in_session(client) && !send_subscribe(client, entry))) {
        subscriber_free(all, entry->own);
        *entry = before;
        if (index == 0)
            remove_entry(all, entry);
        return WEFT_LIMIT_REACHED;
    }
    all->made_with += wanted->last > 0;
    all->made_with -= before.last > 0;
    subscriber_free(all, before.own);
    return WEFT_OK;
}

enum weft_error weft_subscribe(struct weft_client *client, const char *selector,
                               weft_subscribed_fn *subscribed, void *user)
{
    const struct subscription_entry wanted = {.subscribed = subscribed, .user = user};
    return add_subscription(client, selector, &wanted, NULL);
}

enum weft_error weft_subscribe_with(struct weft_client *client, const char *selector, uint32_t last,
                                    const struct weft_watcher *watcher,
                                    weft_subscribed_fn *subscribed, void *user)
{
    return weft_subscribe_messages(client, selector, last, 0, watcher, subscribed, user);
}

enum weft_error weft_subscribe_messages(struct weft_client *client, const char *selector,
                                        uint32_t last, unsigned flags,
                                        const struct weft_watcher *watcher,
                                        weft_subscribed_fn *subscribed, void *user)
{
    const struct subscription_entry wanted = {
        .subscribed = subscribed, .user = user, .last = last + 1, .flags = flags};
    struct span normal;
    enum weft_error error = arguments_check_last(client, last);
    if (error != WEFT_OK)
        return error;
    if ((flags & ~(unsigned)(WEFT_SUBSCRIBE_LATE | WEFT_SUBSCRIBE_AMENDMENTS)) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "unknown subscription flags in 0x%x",
                              flags);
    if (watcher == NULL && arguments_normalize_path(selector, &normal)) /* they may come again */
        cursors_drop_matching(&client->subscriptions.common.cursors, normal, NULL, NULL);
    return add_subscription(client, selector, &wanted, watcher);
}

static bool is_accepted(uint32_t index, const void *entries)
{
    return ((const struct subscription_entry *)entries)[index - 1].answer == WEFT_OK;
}

static bool is_subscribed(const struct subscriptions *subscriptions, struct span path)
{
    return find_matching(subscriptions, path, is_accepted, subscriptions->entries) != NULL;
}

static bool is_still_subscribed(struct span path, void *user)
{
    return is_subscribed(user, path);
}

struct ended_selector {
    const struct subscriptions *subscriptions;
    struct span text;
};

static bool is_left(const struct path_entry *topic, void *user)
{
    const struct ended_selector *ended = user;
    struct span path = span_of(topic->path, topic->path_bytes);
    return selector_matches(ended->text, path) && !is_subscribed(ended->subscriptions, path);
}

/* Forgets the topics of a selector that has ended, which would later seem to have vanished. */
static void forget_topics(struct subscriptions *subscriptions, struct span selector)
{
    struct ended_selector ended = {subscriptions, selector};
    if (is_pattern(selector)) {
        cursors_drop_matching(&subscriptions->common.cursors, selector, is_still_subscribed,
                              subscriptions);
        path_map_free_list(path_map_extract(&subscriptions->known, is_left, &ended));
    } else if (!is_subscribed(subscriptions, selector)) {
        cursors_drop(&subscriptions->common.cursors, selector);
        path_map_remove(&subscriptions->known, selector);
    }
}

enum weft_error weft_unsubscribe(struct weft_client *client, const char *selector)
{
    struct span normal;
    if (!arguments_normalize_path(selector, &normal))
        return last_error_path(client, selector);
    struct subscription_entry *entry = find_entry(&client->subscriptions, normal);
    if (entry == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "there is no subscription to '%.100s'",
                              selector);
    const struct subscription fields = {
        .selector = normal, .keeps_pushed = true, .replay = TOPIC_REPLAY_IF_NEW};
    if (client_is_in_session(client) &&
        !send_subscription(client, KIND_UNSUBSCRIBE, &fields, (struct span){0}, 0))
        return WEFT_LIMIT_REACHED;
    remove_entry(&client->subscriptions, entry);
    deltas_drop_matching(&client->deltas, normal, is_still_subscribed, &client->subscriptions);
    forget_topics(&client->subscriptions, normal);
    return WEFT_OK;
}

void weft_watch(struct weft_client *client, const struct weft_watcher *watcher)
{
    static const struct weft_watcher none;
    client->subscriptions.common.watcher = watcher == NULL ? none : *watcher;
}

void weft_watch_missed(struct weft_client *client, weft_missed_fn *callback, void *user)
{
    client->subscriptions.missed = callback;
    client->subscriptions.missed_user = user;
}

/* ---- delivery ---- */

bool subscriptions_is_answered(const struct weft_client *client, const char *selector,
                               enum weft_error *answer)
{
    struct span normal;
    const struct subscription_entry *entry = NULL;
    if (arguments_normalize_path(selector, &normal))
        entry = find_entry(&client->subscriptions, normal);
    if (entry == NULL || !entry->is_answered)
        return false;
    *answer = last_error_explain(client, entry->answer, entry->reason);
    return true;
}

const struct weft_message_row *weft_told_message(const struct weft_client *client)
{
    const struct weft_message_row *message = &client->subscriptions.message;
    return message->number == 0 ? NULL : message;
}

const struct weft_marks *weft_told_marks(const struct weft_client *client)
{
    static const struct weft_marks none;
    return client->subscriptions.message.number == 0 ? &none : &client->subscriptions.marks;
}

bool weft_missed_is_unknown(const struct weft_client *client)
{
    return client->subscriptions.is_unknown;
}

void subscriptions_report_missed(struct weft_client *client, struct span path, uint64_t count,
                                 bool is_unknown)
{
    struct subscriptions *all = &client->subscriptions;
    all->is_unknown = is_unknown;
    if (count > 0 && backlog_flush(client) && all->missed != NULL)
        all->missed(client, client_text(path), count, all->missed_user);
}

/* Returns whether the message comes from the node that a migration is leaving. */
static bool is_of_former(const struct weft_client *client, uint64_t seq)
{
    return seq == 0 || (client->migration != NULL && client->migration->scout != NULL);
}

/* Reports the gap before a replayed message, if it was lost while access was revoked. The node
 * sends no MISSED for it, because it does not know what the client had. */
static void report_gap(struct weft_client *client, const struct topic_update *fields, uint64_t seq)
{
    struct subscriptions *all = &client->subscriptions;
    const struct search search = search_begin(all, fields->path, seq, true);
    const struct subscriber *subscriber;
    uint64_t count = 0;
    while ((subscriber = next_subscriber(all, &search)) != NULL) {
        uint64_t lost = cursors_lost_before(&subscriber->cursors, fields);
        count = lost > count ? lost : count;
    }
    subscriptions_report_missed(client, fields->path, count, false);
}

/* Returns the flags that a subscription needs to receive this update, apart from its lateness. */
static unsigned flags_needed(const struct topic_update *fields)
{
    return fields->amends_term != 0 ? WEFT_SUBSCRIBE_AMENDMENTS : 0;
}

/* Delivers a value without the backlog. This is the fast path for high-rate updates. */
static void deliver_directly(struct weft_client *client, const struct weft_watcher *watcher,
                             const struct weft_topic_value *topic, bool is_mergeable)
{
    client->subscriptions.message.number = 0;
    client->backlog.unmeasured += is_mergeable;
    watcher->value(client, topic, watcher->user);
}

/* Delivers an update to its subscribers. Those that do not accept an amendment only move their
 * cursor: the node sends it to the whole session if any subscription has asked for amendments. */
static void deliver_to_all(struct weft_client *client, const struct topic_update *fields,
                           const struct weft_topic_value *topic, uint64_t seq,
                           enum backlog_kind kind)
{
    struct subscriptions *all = &client->subscriptions;
    bool is_message = fields->number > 0;
    if (is_message && fields->is_snapshot)
        report_gap(client, fields, seq);
    struct search search = search_begin(all, fields->path, seq, is_message);
    struct subscriber *subscriber;
    search.flags = flags_needed(fields);
    while (!client->is_destroyed && (subscriber = next_subscriber(all, &search)) != NULL) {
        if (is_message && !cursors_advance(&subscriber->cursors, fields, is_of_former(client, seq)))
            continue;
        struct weft_topic_value marked = *topic; /* a new node does not know of the gap */
        marked.is_resync = topic->is_resync || (is_message && subscriber->cursors.has_skipped);
        if (is_message || !client_is_keeping_up(client))
            backlog_deliver(client, &(struct backlog_call){subscriber, kind, fields, &marked});
        else if (subscriber->watcher.value != NULL)
            deliver_directly(client, &subscriber->watcher, topic, kind == BACKLOG_MERGEABLE);
    }
    if (search.flags == 0)
        return;
    search.flags = 0;
    while (!client->is_destroyed && (subscriber = next_subscriber(all, &search)) != NULL)
        (void)cursors_advance(&subscriber->cursors, fields, is_of_former(client, seq));
}

/* Delivers a late message to the subscribers that accept it, and reports it as missed if others
 * would have received it in time. No cursor moves. */
static void deliver_late(struct weft_client *client, const struct topic_update *fields,
                         const struct weft_topic_value *topic, uint64_t seq)
{
    struct subscriptions *all = &client->subscriptions;
    struct search search = search_begin(all, fields->path, seq, true);
    const struct subscriber *subscriber;
    search.is_late = true;
    search.flags = flags_needed(fields) | WEFT_SUBSCRIBE_LATE;
    while (!client->is_destroyed && (subscriber = next_subscriber(all, &search)) != NULL)
        backlog_deliver(client, &(struct backlog_call){subscriber, BACKLOG_PLAIN, fields, topic});
    search.flags = flags_needed(fields);
    if (!client->is_destroyed && next_subscriber(all, &search) != NULL)
        subscriptions_report_missed(client, fields->path, 1, false);
}

void subscriptions_on_update(struct weft_client *client, const struct topic_update *fields,
                             struct span body, uint64_t seq, bool is_mergeable)
{
    struct subscriptions *all = &client->subscriptions;
    struct weft_topic_value topic = {
        .path = client_text(fields->path),
        .version = {fields->term, fields->instance, fields->n},
        .is_snapshot = fields->is_snapshot,
        .is_resync = fields->is_resync,
    };
    if (deltas_are_involved(&client->deltas, fields, body) &&
        !deltas_apply(client, fields, seq == 0, true, &body))
        return;
    calls_value_decode(&topic.value, fields->type, body);
    if (client->emit_subscriptions.count > 0 &&
        inbox_on_update(client, fields, &topic, is_mergeable) &&
        (client->is_destroyed || !is_subscribed(all, fields->path)))
        return;
    if (all->common.watcher.value == NULL && all->made_with == 0)
        return;
    if ((fields->is_snapshot || fields->is_resync || fields->n == 1) && fields->number == 0 &&
        wants_removed(all))
        (void)path_map_put(&all->known, fields->path, all->round);
    enum backlog_kind kind = is_mergeable ? BACKLOG_MERGEABLE : BACKLOG_PLAIN;
    if (fields->is_late) {
        deliver_late(client, fields, &topic, seq);
    } else if (fields->number > 0 || all->made_with > 0) {
        deliver_to_all(client, fields, &topic, seq, kind);
    } else if (is_mergeable ? !client_is_keeping_up(client) : client->backlog.count > 0) {
        backlog_deliver(client, &(struct backlog_call){&all->common, kind, fields, &topic});
    } else {
        deliver_directly(client, &all->common.watcher, &topic, is_mergeable);
        return;
    }
    backlog_trim(client);
}

static void on_update(struct weft_client *client, const struct message *message, uint64_t seq)
{
    struct topic_update decoded;
    if (schema_decode(&topic_update_schema, message->fields, &decoded) == ERROR_OK)
        subscriptions_on_update(client, &decoded, message->body, seq,
                                (message->flags & MESSAGE_MERGEABLE) != 0);
}

void subscriptions_buffer_value(struct weft_client *client, const struct message *message)
{
    struct topic_update decoded;
    struct span value = message->body;
    if (message->kind == KIND_UPDATE &&
        schema_decode(&topic_update_schema, message->fields, &decoded) == ERROR_OK)
        (void)deltas_apply(client, &decoded, false, false, &value);
}

/* Returns whether the subscriber's cursor is before the version in MISSED. */
static bool is_lagging(const struct subscriber *subscriber, const struct topic_missed *fields)
{
    const struct topic_version version = {fields->term, fields->instance, fields->n};
    const struct cursor *cursor = cursors_find(&subscriber->cursors, fields->path);
    return cursor == NULL || topic_version_compare(&cursor->version, &version) < 0;
}

bool subscriptions_is_lagging(struct weft_client *client, struct span path,
                              const struct topic_version *version)
{
    struct subscriptions *all = &client->subscriptions;
    const struct topic_missed fields = {
        .path = path, .term = version->term, .instance = version->instance, .n = version->n};
    const struct search search =
        search_begin(all, path, client->connection.credit.received_seq, true);
    const struct subscriber *subscriber;
    bool is_lacking = false;
    while (!is_lacking && (subscriber = next_subscriber(all, &search)) != NULL)
        is_lacking = is_lagging(subscriber, &fields);
    return is_lacking;
}

bool subscriptions_lacks_message(const struct weft_client *client, struct span path,
                                 uint64_t number)
{
    const struct subscriptions *all = &client->subscriptions;
    const struct cursor *cursor = cursors_find(&all->common.cursors, path);
    if (cursor != NULL)
        return cursor->number < number;
    /* The path's first messages may still be on the former connection. */
    for (uint32_t i = 0; number > 0 && i < all->count; i++) {
        const struct subscription_entry *entry = &all->entries[i];
        if (entry->last == 0 && entry->is_at_former &&
            selector_matches(span_text(entry->selector), path))
            return true;
    }
    return false;
}

/* Returns whether the former node has delivered what the new one reports as missed. */
static bool is_covered_by_former(const struct weft_client *client,
                                 const struct subscriber *subscriber,
                                 const struct topic_missed *fields, uint64_t seq)
{
    const struct cursor *cursor = cursors_find(&subscriber->cursors, fields->path);
    return client->migration != NULL && !is_of_former(client, seq) && cursor != NULL &&
           cursor->is_former && !is_lagging(subscriber, fields);
}

/* Reports lost messages. If a subscriber lags, MISSED is for that one. Otherwise the node itself
 * has lost messages, and all cursors move back. */
static void on_missed(struct weft_client *client, const struct message *message, uint64_t seq)
{
    struct subscriptions *all = &client->subscriptions;
    struct topic_missed decoded;
    struct subscriber *subscriber;
    bool is_one_lagging = false;
    uint64_t count = 0;
    if (schema_decode(&topic_missed_schema, message->fields, &decoded) != ERROR_OK)
        return;
    if (decoded.term == 0 && decoded.number == 0 && client->emit_subscriptions.count > 0) {
        emit_subscriptions_on_missed(client, &decoded);
        return;
    }
    struct search search = search_begin(all, decoded.path, seq, true);
    while ((subscriber = next_subscriber(all, &search)) != NULL)
        is_one_lagging = is_one_lagging || is_lagging(subscriber, &decoded);
    search = search_begin(all, decoded.path, seq, true);
    while ((subscriber = next_subscriber(all, &search)) != NULL) {
        if ((is_one_lagging && !is_lagging(subscriber, &decoded)) ||
            is_covered_by_former(client, subscriber, &decoded, seq))
            continue;
        uint64_t lost =
            cursors_on_missed(&subscriber->cursors, &decoded, is_of_former(client, seq));
        count = lost > count ? lost : count;
    }
    subscriptions_report_missed(client, decoded.path, count, decoded.is_unknown);
}

static void deliver_removal(struct weft_client *client, const struct unsubscribed *fields)
{
    struct subscriptions *all = &client->subscriptions;
    const struct topic_update removal = {.path = fields->path};
    const struct weft_topic_value topic = {
        .path = client_text(fields->path),
        .version = {fields->term, fields->instance, fields->n},
    };
    const struct search search = search_begin(all, fields->path, 0, false);
    struct subscriber *subscriber;
    while (!client->is_destroyed && (subscriber = next_subscriber(all, &search)) != NULL) {
        cursors_drop(&subscriber->cursors, fields->path);
        backlog_deliver(client,
                        &(struct backlog_call){subscriber, BACKLOG_REMOVAL, &removal, &topic});
    }
    backlog_trim(client);
}

/* Notifies the watchers of a topic that its subscription has ended. */
static void deliver_unsubscribed(struct weft_client *client,
                                 const struct weft_topic_unsubscribed *topic, struct span path)
{
    struct subscriptions *all = &client->subscriptions;
    const struct search search = search_begin(all, path, 0, false);
    struct subscriber *subscriber;
    while (!client->is_destroyed && (subscriber = next_subscriber(all, &search)) != NULL) {
        struct cursor *cursor = cursors_find(&subscriber->cursors, path);
        if (cursor != NULL && topic->reason == WEFT_UNSUBSCRIBED_AUTHORIZATION)
            cursor->is_revoked = true;
        if (subscriber->watcher.unsubscribed != NULL)
            subscriber->watcher.unsubscribed(client, topic, subscriber->watcher.user);
    }
}

static void on_unsubscribed(struct weft_client *client, const struct message *message, uint64_t seq)
{
    struct subscriptions *all = &client->subscriptions;
    struct unsubscribed decoded;
    if (schema_decode(&unsubscribed_schema, message->fields, &decoded) != ERROR_OK)
        return;
    if (decoded.path.bytes > 0) {
        path_map_remove(&all->known, decoded.path);
        deltas_drop(&client->deltas, decoded.path, seq == 0);
    }
    if (decoded.reason == UNSUBSCRIBED_REMOVED) {
        if (!inbox_on_removal(client, decoded.path) || is_subscribed(all, decoded.path))
            deliver_removal(client, &decoded);
        return;
    }
    if (!backlog_flush(client))
        return;
    const struct weft_topic_unsubscribed topic = {
        .path = client_text(decoded.path),
        .selector = client_text(decoded.selector),
        .reason = (enum weft_unsubscribed_reason)decoded.reason,
    };
    if (decoded.path.bytes > 0) {
        deliver_unsubscribed(client, &topic, decoded.path);
        return;
    }
    struct subscription_entry *entry = find_entry(all, decoded.selector);
    const struct weft_watcher watcher =
        entry == NULL || entry->own == NULL ? all->common.watcher : entry->own->watcher;
    if (entry != NULL && entry->is_answered) /* otherwise it was resubscribed meanwhile */
        remove_entry(all, entry);
    forget_topics(all, decoded.selector);
    if (watcher.unsubscribed != NULL)
        watcher.unsubscribed(client, &topic, watcher.user);
}

static bool is_old(const struct path_entry *topic, void *user)
{
    const struct subscriptions *subscriptions = user;
    return topic->value != subscriptions->round;
}

/* Reports the known topics that were missing from the snapshots as removed. */
static void report_vanished(struct weft_client *client)
{
    struct subscriptions *all = &client->subscriptions;
    all->compared = all->round;
    struct path_entry *gone = path_map_extract(&all->known, is_old, all);
    while (gone != NULL && !client->is_destroyed) {
        struct path_entry *topic = gone;
        const struct unsubscribed fields = {.path = span_of(topic->path, topic->path_bytes)};
        gone = topic->next;
        if (is_subscribed(all, fields.path) ||
            (all->compares_pushed && is_pushed(all, fields.path)))
            deliver_removal(client, &fields);
        free(topic);
    }
    path_map_free_list(gone);
}

static void on_snapshots_sent(struct weft_client *client)
{
    const struct subscriptions *all = &client->subscriptions;
    if (all->snapshots_sent != NULL && !backlog_flush(client))
        return;
    for (uint32_t i = 0; i < all->count; i++) {
        if (!all->entries[i].is_answered)
            return; /* another SNAPSHOTS_SENT follows */
    }
    if (all->compared != all->round)
        report_vanished(client);
    if (all->snapshots_sent != NULL && !client->is_destroyed)
        all->snapshots_sent(client, all->snapshots_user);
}

void subscriptions_deliver(struct weft_client *client, const struct message *message, uint64_t seq)
{
    if (message->kind == KIND_UPDATE)
        on_update(client, message, seq);
    else if (message->kind == KIND_MISSED)
        on_missed(client, message, seq);
    else if (message->kind == KIND_UNSUBSCRIBED)
        on_unsubscribed(client, message, seq);
    else
        on_snapshots_sent(client);
}

void subscriptions_mark_seen(struct weft_client *client, struct span path)
{
    if (wants_removed(&client->subscriptions))
        path_map_put(&client->subscriptions.known, path, client->subscriptions.round);
}

void weft_watch_snapshots(struct weft_client *client, weft_snapshots_fn *callback, void *user)
{
    client->subscriptions.snapshots_sent = callback;
    client->subscriptions.snapshots_user = user;
}
