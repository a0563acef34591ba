/* emit_subscriptions.c - subscriptions to emitted messages.
 *
 * A tag is the hash of group and selector, so the entries of a resumed inbox find their
 * subscription in a new process, and a path finds its exact subscription with one lookup.
 *
 * (S1) Entries are removed only while a reply or WELCOME is handled, never in a callback, so a
 *      delivery can iterate by index.
 * (S2) An ended entry stays until its UNSUBSCRIBE is answered, because a durable session would
 *      otherwise keep it.
 * (S3) A retained message that was cleared while the client was away is reported as removed. The
 *      node is asked for those that no replay has brought again, one page at a time and with
 *      pauses, so that the program keeps its share of a rate limit.
 * (S4) With conflation, only mergeable values wait in the backlog, so at most one for each path. It
 *      is delivered before anything else of its path, and before that is acknowledged.
 * (S5) A durable session queues no values, so each resumption asks for a replay. That has no
 *      versions, so a subscription keeps a digest of each path's value, and skips an equal one. */
#include "client/lib/api/emit_subscriptions.h"

#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/backlog.h"
#include "client/lib/api/emit.h"
#include "client/lib/api/inbox.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/api/topics.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/last_error.h"
#include "common/array.h"
#include "proto/hash.h"
#include "proto/selector.h"

static_assert((int)WEFT_REPLAY_IF_NEW == (int)TOPIC_REPLAY_IF_NEW &&
                  (int)WEFT_REPLAY_NEVER == (int)TOPIC_REPLAY_NEVER,
              "the public numbers are those of the wire");

enum {
    RETAINED_MAX = 100000, /* paths that a subscription remembers */
    MISSED_MAX = 1024,     /* paths whose losses wait for the program's callback */
    COMPARE_MS = 250,
    PAGE_ROWS = 10000,
};

/* Represents a subscription in the backlog, because its entry moves. */
struct emit_conflation {
    struct subscriber subscriber;
    uint64_t tag;
};

/* ---- the list ---- */

static uint64_t tag_of(struct span group, struct span selector)
{
    uint64_t hash = hash_fnv1a(hash_fnv1a(HASH_FNV1A_SEED, group), span_of("", 1));
    return hash_fnv1a(hash, selector) & ((UINT64_C(1) << 53) - 1); /* as in JavaScript */
}

static struct emit_subscription *find_tagged(const struct emit_subscriptions *all, uint64_t tag)
{
    uint32_t index = path_map_get(&all->tags, span_of(&tag, sizeof tag));
    return index == 0 ? NULL : &all->entries[index - 1];
}

static struct emit_subscription *find_entry(const struct emit_subscriptions *all, struct span group,
                                            struct span selector)
{
    struct emit_subscription *entry = find_tagged(all, tag_of(group, selector));
    bool is_same = entry != NULL && span_equal(entry->fields.selector, selector) &&
                   span_equal(entry->fields.group, group);
    return is_same ? entry : NULL;
}

static bool map_tag(struct emit_subscriptions *all, uint64_t tag, uint32_t index)
{
    return path_map_put(&all->tags, span_of(&tag, sizeof tag), index + 1) != NULL;
}

static bool is_unclaimed(const struct emit_subscription *entry)
{
    return entry->claim == 0 && !entry->is_ending;
}

static void set_state(struct emit_subscriptions *all, struct emit_subscription *entry,
                      uint64_t claim, bool is_ending)
{
    all->unclaimed -= is_unclaimed(entry);
    entry->claim = claim;
    entry->is_ending = is_ending;
    all->unclaimed += is_unclaimed(entry);
}

/* Adds an entry in the state `ending`. Returns NULL at the limit or without memory. */
static struct emit_subscription *add_entry(struct emit_subscriptions *all, struct span group,
                                           struct span selector)
{
    uint64_t tag = tag_of(group, selector);
    if (all->count == SUBSCRIPTIONS_MAX || find_tagged(all, tag) != NULL)
        return NULL;
    if (!ARRAY_RESERVE(all->entries, &all->capacity, all->count + 1))
        return NULL;
    char *memory = calloc(1, selector.bytes + group.bytes + 2);
    const bool is_pattern = group.bytes == 0 && !selector_is_path(selector);
    if (memory == NULL || !map_tag(all, tag, all->count) ||
        (is_pattern && !selector_index_put(&all->by_pattern, selector, all->count + 1))) {
        path_map_remove(&all->tags, span_of(&tag, sizeof tag));
        free(memory);
        return NULL;
    }
    struct writer writer;
    writer_init(&writer, memory, selector.bytes + 1 + group.bytes);
    writer_span(&writer, selector);
    writer_u8(&writer, 0);
    writer_span(&writer, group);
    all->has_had_group |= group.bytes > 0;
    struct emit_subscription *entry = &all->entries[all->count++];
    *entry = (struct emit_subscription){
        .fields = {.selector = span_of(memory, selector.bytes),
                   .group = span_of(memory + selector.bytes + 1, group.bytes),
                   .emitted = true,
                   .tag = tag},
        .memory = memory,
        .is_pattern = is_pattern,
        .is_ending = true,
        .round = 1,
    };
    all->patterns += entry->is_pattern;
    return entry;
}

static void forget_digests(struct emit_subscription *entry)
{
    path_map_clear(&entry->digests[0]);
    path_map_clear(&entry->digests[1]);
}

static void remove_entry(struct emit_subscriptions *all, struct emit_subscription *entry)
{
    all->unclaimed -= is_unclaimed(entry);
    all->patterns -= entry->is_pattern;
    if (entry->is_pattern)
        selector_index_remove(&all->by_pattern, entry->fields.selector);
    path_map_remove(&all->tags, span_of(&entry->fields.tag, sizeof entry->fields.tag));
    free(entry->memory);
    free(entry->reason);
    path_map_clear(&entry->retained);
    forget_digests(entry);
    *entry = all->entries[--all->count]; /* the last one fills the gap */
    const uint32_t index = (uint32_t)(entry - all->entries);
    if (index == all->count)
        return;
    (void)map_tag(all, entry->fields.tag, index);
    if (entry->is_pattern)
        (void)selector_index_put(&all->by_pattern, entry->fields.selector, index + 1);
}

void emit_subscriptions_clear(struct emit_subscriptions *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        free(all->entries[i].memory);
        free(all->entries[i].reason);
        free(all->entries[i].conflation);
        path_map_clear(&all->entries[i].retained);
        forget_digests(&all->entries[i]);
    }
    free(all->entries);
    free(all->comparison.after);
    path_map_clear(&all->tags);
    selector_index_clear(&all->by_pattern);
    path_map_clear(&all->missed[0]);
    path_map_clear(&all->missed[1]);
    *all = (struct emit_subscriptions){0};
}

/* ---- values of a durable session (S5) ---- */

static bool compares_values(const struct weft_client *client, const struct emit_subscription *entry)
{
    return client->hello.expiry_s > 0 && entry->fields.replay == TOPIC_REPLAY_ALWAYS &&
           entry->fields.group.bytes == 0;
}

static uint64_t digest_of(const struct weft_value *value)
{
    const uint8_t *bytes = value->data;
    uint64_t digest = hash_mix(value->bytes << 8 | value->type);
    size_t at = 0;
    for (uint64_t word; value->bytes - at >= sizeof word; at += sizeof word) {
        memcpy(&word, bytes + at, sizeof word);
        digest = hash_mix(digest ^ word);
    }
    return at == value->bytes
               ? digest
               : hash_mix(hash_fnv1a(digest, span_of(bytes + at, value->bytes - at)));
}

/* Records a value or its removal. Returns whether it differs from the path's last one. */
static bool note_value(struct emit_subscription *entry, const struct weft_emitted *message)
{
    const struct span path = span_of(message->path.data, message->path.bytes);
    const uint64_t digest = digest_of(&message->value);
    bool is_new = message->is_removed;
    for (unsigned i = 0; i < 2; i++) {
        struct path_map *halves = &entry->digests[i];
        uint32_t half = (uint32_t)(digest >> 32 * i) | 1, last = path_map_get(halves, path);
        is_new |= half != last;
        if (message->is_removed)
            path_map_remove(halves, path);
        else if (last != 0 || halves->count < RETAINED_MAX)
            (void)path_map_put(halves, path, half);
    }
    return is_new;
}

/* ---- retained messages (S3) ---- */

static void note_retained(struct emit_subscription *entry, struct span path, bool is_removed)
{
    uint32_t round = path_map_get(&entry->retained, path);
    entry->unseen -= round != 0 && round != entry->round;
    if (is_removed)
        path_map_remove(&entry->retained, path);
    else if (round != 0 || entry->retained.count < RETAINED_MAX)
        (void)path_map_put(&entry->retained, path, entry->round);
}

static bool is_unseen(const struct path_entry *topic, void *entry)
{
    return topic->value != ((const struct emit_subscription *)entry)->round;
}

static void report_cleared(struct weft_client *client, struct emit_subscription *entry)
{
    struct path_entry *cleared = path_map_extract(&entry->retained, is_unseen, entry);
    const struct emit_audience audience = {.is_tagged = true, .tag = entry->fields.tag};
    entry->unseen = 0;
    for (const struct path_entry *topic = cleared; topic != NULL && !client->is_destroyed;
         topic = topic->next) {
        const struct weft_emitted message = {.path = client_text(span_text(topic->path)),
                                             .value.type = WEFT_BINARY,
                                             .is_emitted = true,
                                             .is_retained = true,
                                             .is_removed = true};
        (void)emit_subscriptions_deliver(client, &audience, &message, 0);
    }
    path_map_free_list(cleared);
}

static void schedule_comparison(struct weft_client *client);

static void on_page(struct weft_client *client, const struct weft_topics *page, void *number)
{
    struct emit_subscriptions *all = &client->emit_subscriptions;
    struct emit_subscription *entry = find_tagged(all, all->comparison.tag);
    struct weft_rows rows = page->rows;
    struct weft_text last = {0};
    uint32_t count = 0;
    if ((uintptr_t)number != all->comparison.number)
        return;
    schedule_comparison(client); /* first, because a callback may destroy the client */
    if (entry != NULL && page->error == WEFT_ACCESS_DENIED) {
        path_map_clear(&entry->retained);
        entry->unseen = 0;
    }
    if (entry == NULL || page->error != WEFT_OK)
        return;
    for (struct weft_topic_row row; weft_next_topic(&rows, &row); count++) {
        last = row.path;
        if (path_map_get(&entry->retained, span_of(last.data, last.bytes)) != 0)
            note_retained(entry, span_of(last.data, last.bytes), false);
    }
    free(all->comparison.after);
    all->comparison.after =
        count > 0 && count < page->total ? strndup(last.data, last.bytes) : NULL;
    if (count >= page->total)
        report_cleared(client, entry);
}

/* Fetches the next page of the first subscription that is in effect and has unseen paths. */
static void on_comparison_due(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct emit_subscriptions *all = &client->emit_subscriptions;
    void *number = slot->user;
    (void)now_ns;
    slot_table_release(&client->slots, slot);
    if ((uintptr_t)number != all->comparison.number)
        return;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct emit_subscription *entry = &all->entries[i];
        if (entry->unseen == 0 || !entry->is_answered || entry->answer != WEFT_OK)
            continue;
        if (entry->fields.tag != all->comparison.tag) {
            free(all->comparison.after);
            all->comparison.after = NULL;
        }
        const struct topic_fetch fields = {.selector = entry->fields.selector,
                                           .after = span_text(all->comparison.after),
                                           .limit = PAGE_ROWS,
                                           .without_values = true};
        all->comparison.tag = entry->fields.tag;
        if (topics_fetch(client, &fields, 0, on_page, number) != WEFT_OK)
            schedule_comparison(client);
        return;
    }
    all->comparison.is_running = false;
}

static void schedule_comparison(struct weft_client *client)
{
    struct emit_subscriptions *all = &client->emit_subscriptions;
    struct slot *slot = NULL;
    if (client_is_in_session(client) && !client->is_closing)
        slot = slot_table_acquire(&client->slots, &client->context->timers, client,
                                  SLOT_SUBSCRIPTION, NULL);
    all->comparison.is_running = slot != NULL;
    if (slot == NULL)
        return;
    slot->user = (void *)(uintptr_t)all->comparison.number;
    slot->timer.fire = on_comparison_due;
    reactor_set_timer(client->context, &slot->timer,
                      reactor_now_ns() + client_ms_to_ns(COMPARE_MS));
}

/* ---- subscribing ---- */

/* Resolves the option `delivery`. The program may name its session after it has subscribed. */
static uint8_t level_of(const struct weft_client *client, const struct subscription *fields)
{
    if (fields->delivery == WEFT_FORCE_AT_MOST_ONCE)
        return WEFT_AT_MOST_ONCE;
    if (fields->delivery == 0 && (client->hello.expiry_s > 0 || fields->group.bytes > 0))
        return WEFT_AT_LEAST_ONCE;
    return fields->delivery;
}

void emit_subscriptions_note_gap(struct emit_subscriptions *all, bool is_inbox_kept)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct emit_subscription *entry = &all->entries[i];
        entry->has_gap |=
            entry->has_begun && !entry->is_ending && !(is_inbox_kept && entry->level > 0);
    }
}

/* The callback may destroy the client, or move the entry by subscribing. */
static void report_gap(struct weft_client *client, struct emit_subscription *entry)
{
    char selector[PATH_BYTES_MAX + 1];
    if (!entry->has_gap || !entry->is_answered || entry->answer != WEFT_OK ||
        entry->callback == NULL)
        return;
    entry->has_gap = false;
    (void)snprintf(selector, sizeof selector, "%s", entry->memory);
    subscriptions_report_missed(client, span_text(selector), 1, true);
}

void emit_subscriptions_report_gaps(struct weft_client *client)
{
    for (uint32_t i = 0; !client->is_destroyed && i < client->emit_subscriptions.count; i++)
        report_gap(client, &client->emit_subscriptions.entries[i]);
}

void emit_subscriptions_on_missed(struct weft_client *client, const struct topic_missed *missed)
{
    struct path_map *kept = &client->emit_subscriptions.missed[missed->is_selector];
    if (client->subscriptions.missed != nullptr || client->emit_subscriptions.unclaimed == 0) {
        subscriptions_report_missed(client, missed->path, missed->count, missed->is_selector);
        return;
    }
    uint32_t before = path_map_get(kept, missed->path), count;
    if (ckd_add(&count, before, missed->count))
        count = UINT32_MAX;
    if (before > 0 || kept->count < MISSED_MAX)
        (void)path_map_put(kept, missed->path, count);
}

static void report_kept_losses(struct weft_client *client, bool is_unknown)
{
    struct path_map *kept = &client->emit_subscriptions.missed[is_unknown];
    while (!client->is_destroyed && client->subscriptions.missed != nullptr && kept->count > 0) {
        const struct path_entry *loss = path_map_any(kept);
        const uint32_t count = loss->value;
        char path[PATH_BYTES_MAX + 1];
        (void)snprintf(path, sizeof path, "%s", loss->path);
        path_map_remove(kept, span_of(loss->path, loss->path_bytes));
        subscriptions_report_missed(client, span_text(path), count, is_unknown);
    }
}

static bool send_subscribe(struct weft_client *client, struct emit_subscription *entry,
                           struct subscription fields);

static void on_retry(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct emit_subscription *entry =
        find_tagged(&client->emit_subscriptions, slot->of.subscription);
    bool is_latest = entry != NULL && entry->slot == slot_table_number(slot);
    (void)now_ns;
    if (!restoration_is_due(slot, false) || !is_latest)
        return;
    struct subscription fields = entry->fields;
    if (fields.replay == TOPIC_REPLAY_ALWAYS && !compares_values(client, entry))
        fields.replay = TOPIC_REPLAY_IF_NEW; /* the node may have kept the subscription */
    (void)send_subscribe(client, entry, fields);
}

static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_client *client = slot->client;
    struct emit_subscriptions *all = &client->emit_subscriptions;
    uint64_t tag = slot->of.subscription;
    struct emit_subscription *entry = find_tagged(all, tag);
    bool is_latest = entry != NULL && entry->slot == slot_table_number(slot);
    enum restoration_outcome outcome = RESTORATION_FINAL;
    if (is_latest && !entry->is_ending)
        outcome = restoration_on_reply(&entry->restoration, slot, reply, on_retry);
    if (outcome == RESTORATION_FINAL)
        slot_table_release(&client->slots, slot);
    if (!is_latest || outcome == RESTORATION_RETRYING)
        return;
    client->inbox.is_releasing = client->inbox.first != NULL; /* even if a callback throws */
    if (entry->is_ending) {
        remove_entry(all, entry);
    } else {
        char selector[PATH_BYTES_MAX + 1];
        if (entry->claim == 0)
            set_state(all, entry, ++all->claims, false);
        entry->is_answered = true;
        entry->answer = (enum weft_error)reply->code;
        const struct weft_text reason = client_text(reply->text);
        last_error_store_reason(&entry->reason, reply->text);
        entry->has_begun = entry->has_begun || entry->answer == WEFT_OK;
        if (entry->unseen > 0 && !all->comparison.is_running)
            schedule_comparison(client);
        (void)snprintf(selector, sizeof selector, "%s", entry->memory);
        if (entry->subscribed != NULL)
            entry->subscribed(client, client_text(span_text(selector)), entry->answer, reason,
                              entry->user);
        if (!client->is_destroyed && (entry = find_tagged(all, tag)) != NULL)
            report_gap(client, entry);
        report_kept_losses(client, false);
        report_kept_losses(client, true);
    }
    inbox_release(client);
}

/* Sends SUBSCRIBE or UNSUBSCRIBE. Returns false without a free slot or memory. */
static bool send_entry(struct weft_client *client, struct emit_subscription *entry, enum kind kind,
                       const struct subscription *fields)
{
    struct slot *slot = calls_send_untimed(client, SLOT_SUBSCRIPTION, on_reply, kind,
                                           &subscription_schema, fields, (struct span){0});
    if (slot == NULL)
        return false;
    slot->of.subscription = fields->tag;
    entry->slot = slot_table_number(slot);
    return true;
}

static bool send_subscribe(struct weft_client *client, struct emit_subscription *entry,
                           struct subscription fields)
{
    fields.delivery = entry->level = level_of(client, &fields);
    fields.wants_end = client->subscriptions.snapshots_sent != NULL && fields.group.bytes == 0;
    return send_entry(client, entry, KIND_SUBSCRIBE, &fields);
}

static bool send_unsubscribe(struct weft_client *client, struct emit_subscription *entry)
{
    const struct subscription fields = {.selector = entry->fields.selector,
                                        .group = entry->fields.group,
                                        .emitted = true,
                                        .tag = entry->fields.tag};
    return send_entry(client, entry, KIND_UNSUBSCRIBE, &fields);
}

void emit_subscriptions_renew(struct weft_client *client, enum emit_renewal renewal)
{
    struct emit_subscriptions *all = &client->emit_subscriptions;
    path_map_clear(&client->inbox.overtaken); /* the replays that follow are current */
    all->comparison.number++;
    all->comparison.is_running = false;
    all->comparison.tag = 0;
    for (uint32_t i = all->count; i > 0; i--) /* SUBSCRIPTIONS lists them again */
        if (all->entries[i - 1].callback == NULL && !all->entries[i - 1].is_ending)
            remove_entry(all, &all->entries[i - 1]);
    for (uint32_t i = 0; i < all->count; i++) {
        struct emit_subscription *entry = &all->entries[i];
        struct subscription fields = entry->fields;
        fields.restores = entry->has_begun;
        if (renewal == EMIT_RENEW_AFTER_GAP)
            forget_digests(entry);
        else if (entry->has_begun && !compares_values(client, entry))
            fields.replay = TOPIC_REPLAY_NEVER;
        if (renewal != EMIT_RENEW_MOVED) {
            entry->round++;
            entry->unseen = (uint32_t)entry->retained.count;
        }
        restoration_begin(&entry->restoration);
        entry->is_answered = false;
        (void)(entry->is_ending ? send_unsubscribe(client, entry)
                                : send_subscribe(client, entry, fields));
    }
}

void emit_subscriptions_on_list(struct weft_client *client, struct span groups)
{
    struct emit_subscriptions *all = &client->emit_subscriptions;
    struct subscription listed;
    enum error error;
    while (schema_group_next(&subscription_schema, &groups, &listed, &error)) {
        struct emit_subscription *entry = add_entry(all, listed.group, listed.selector);
        if (entry != NULL)
            set_state(all, entry, 0, false);
    }
}

static enum weft_error check_options(const struct weft_client *client, struct span selector,
                                     const struct weft_emitted_options *options)
{
    static const uint64_t zeroes[4];
    const struct span group = span_text(options->group);
    if (memcmp(options->reserved, zeroes, sizeof zeroes) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved subscription options are not 0; zero the struct first");
    bool is_level =
        (unsigned)options->delivery < EMIT_LEVELS || options->delivery == WEFT_FORCE_AT_MOST_ONCE;
    if (!is_level || (unsigned)options->replay >= TOPIC_REPLAYS)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "delivery or replay is not a value of its enum");
    if (group.bytes + selector.bytes > PATH_BYTES_MAX || !span_is_text(group))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the group is not valid UTF-8, or exceeds %d bytes with its selector",
                              PATH_BYTES_MAX);
    return client_accepts_calls(client) ? WEFT_OK : WEFT_SESSION_CLOSED;
}

enum weft_error weft_subscribe_emitted(struct weft_client *client, const char *selector,
                                       const struct weft_emitted_options *options,
                                       weft_emitted_fn *callback, weft_subscribed_fn *subscribed,
                                       void *user)
{
    static const struct weft_emitted_options defaults;
    struct emit_subscriptions *all = &client->emit_subscriptions;
    struct span normal;
    options = options == NULL ? &defaults : options;
    if (!arguments_normalize_path(selector, &normal))
        return last_error_path(client, selector);
    if (callback == NULL)
        return last_error_callback(client);
    enum weft_error error = check_options(client, normal, options);
    if (error != WEFT_OK)
        return error;
    hints_selector(client, normal);
    struct emit_subscription *entry = find_entry(all, span_text(options->group), normal);
    if (entry == NULL && (entry = add_entry(all, span_text(options->group), normal)) == NULL)
        return WEFT_LIMIT_REACHED;
    struct subscription fields = entry->fields;
    fields.delivery = (uint8_t)options->delivery;
    fields.replay = (uint8_t)options->replay;
    fields.skip_own = options->skip_own;
    if (client_is_in_session(client) && !send_subscribe(client, entry, fields))
        return WEFT_LIMIT_REACHED;
    entry->fields = fields;
    forget_digests(entry);
    entry->callback = callback;
    entry->subscribed = subscribed;
    entry->max_attempts = 0;
    entry->user = user;
    entry->is_answered = entry->has_begun = false;
    entry->restoration = (struct restoration){0};
    if (entry->is_ending) /* an unclaimed one waits for the reply, which releases its messages */
        set_state(all, entry, ++all->claims, false);
    return WEFT_OK;
}

static struct emit_subscription *find_active(const struct weft_client *client, const char *selector,
                                             const char *group)
{
    struct span normal;
    struct emit_subscription *entry = NULL;
    if (arguments_normalize_path(selector, &normal))
        entry = find_entry(&client->emit_subscriptions, span_text(group), normal);
    return entry == NULL || entry->is_ending ? NULL : entry;
}

/* Removes the callback, and discards the values that wait for it. */
static void drop_callback(struct weft_client *client, struct emit_subscription *entry)
{
    if (entry->conflation != NULL)
        backlog_forget(&client->backlog, &entry->conflation->subscriber);
    free(entry->conflation);
    entry->conflation = NULL;
    entry->callback = NULL;
}

enum weft_error weft_unsubscribe_emitted(struct weft_client *client, const char *selector,
                                         const char *group)
{
    struct span normal;
    if (!arguments_normalize_path(selector, &normal))
        return last_error_path(client, selector);
    struct emit_subscription *entry = find_active(client, selector, group);
    if (entry == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "there is no subscription to emitted messages of '%.100s' %s",
                              selector, group == NULL ? "outside a group" : "in that group");
    if (client_is_in_session(client) && !send_unsubscribe(client, entry))
        return WEFT_LIMIT_REACHED;
    set_state(&client->emit_subscriptions, entry, 0, true);
    entry->has_gap = false;
    drop_callback(client, entry);
    path_map_clear(&entry->retained);
    entry->unseen = 0;
    if (client->emit_subscriptions.ended != NULL)
        client->emit_subscriptions.ended(client, entry->fields.tag);
    return WEFT_OK;
}

enum weft_error weft_set_max_attempts(struct weft_client *client, const char *selector,
                                      const char *group, uint32_t max_attempts,
                                      weft_dead_letter_fn *dead_letter)
{
    struct emit_subscription *entry = find_active(client, selector, group);
    if (entry == NULL || entry->callback == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "no subscription has this selector and group; call "
                              "weft_subscribe_emitted first");
    if ((max_attempts == 0) != (dead_letter == NULL))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "max_attempts and dead_letter must be given together");
    entry->max_attempts = max_attempts;
    entry->dead_letter = dead_letter;
    return WEFT_OK;
}

static void on_conflated_value(struct weft_client *client, const struct weft_topic_value *topic,
                               void *user)
{
    const struct emit_conflation *conflation = user;
    const struct emit_audience audience = {.is_tagged = true, .tag = conflation->tag};
    const struct weft_emitted message = {.path = topic->path, .value = topic->value};
    (void)emit_subscriptions_deliver(client, &audience, &message, 0);
}

enum weft_error weft_conflate_emitted(struct weft_client *client, const char *selector)
{
    struct emit_subscription *entry = find_active(client, selector, NULL);
    if (entry == NULL || entry->callback == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "no subscription outside a group has this selector; call "
                              "weft_subscribe_emitted first");
    if (entry->conflation == NULL &&
        (entry->conflation = calloc(1, sizeof *entry->conflation)) == NULL)
        return WEFT_OVERLOADED;
    entry->conflation->subscriber.watcher =
        (struct weft_watcher){.value = on_conflated_value, .user = entry->conflation};
    entry->conflation->tag = entry->fields.tag;
    return WEFT_OK;
}

void emit_subscriptions_abandon(struct weft_client *client, const char *selector, const char *group,
                                enum weft_error error)
{
    struct emit_subscription *entry = find_active(client, selector, group);
    bool may_exist = error == WEFT_TIMEOUT || error == WEFT_LIMIT_REACHED;
    if (entry == NULL || !may_exist || client->hello.expiry_s == 0) {
        (void)weft_unsubscribe_emitted(client, selector, group);
        return;
    }
    set_state(&client->emit_subscriptions, entry, 0, false);
    drop_callback(client, entry);
    entry->slot = 0;
}

bool emit_subscriptions_is_answered(const struct weft_client *client, const char *selector,
                                    const char *group, enum weft_error *answer)
{
    const struct emit_subscription *entry = find_active(client, selector, group);
    if (entry == NULL || !entry->is_answered)
        return false;
    *answer = last_error_explain(client, entry->answer, entry->reason);
    return true;
}

bool weft_unclaimed(const struct weft_client *client, size_t index, const char **selector,
                    const char **group)
{
    const struct emit_subscriptions *all = &client->emit_subscriptions;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct emit_subscription *entry = &all->entries[i];
        if (entry->callback != NULL || entry->is_ending || index-- > 0)
            continue;
        *selector = entry->memory;
        *group = entry->fields.group.bytes == 0 ? NULL : (const char *)entry->fields.group.data;
        return true;
    }
    return false;
}

/* ---- delivery ---- */

/* A leading wildcard does not match a leading '$'. */
static bool is_hidden(struct span selector, struct span path)
{
    if (path.bytes == 0 || path.data[0] != '$')
        return false;
    const struct span first = selector_segment(&selector);
    return selector_is_any(first) || selector_is_rest(first);
}

static bool is_from_step(uint32_t index, const void *step)
{
    return index >= *(const uint32_t *)step;
}

/* Finds the subscription of a tagged message. Those that an MQTT client made have other tags. */
static const struct emit_subscription *find_addressed(const struct emit_subscriptions *all,
                                                      const struct emit_audience *audience)
{
    uint32_t index = path_map_get(&all->tags, span_of(&audience->tag, sizeof audience->tag));
    for (uint32_t i = 0; index == 0 && i < all->count; i++) {
        const struct subscription *fields = &all->entries[i].fields;
        if ((fields->group.bytes > 0) == audience->is_group &&
            !is_hidden(fields->selector, audience->path) &&
            selector_matches(fields->selector, audience->path))
            index = i + 1;
    }
    return index == 0 ? NULL : &all->entries[index - 1];
}

/* Returns the next subscription of the audience, or NULL. *step starts at 0. */
static const struct emit_subscription *next_entry(const struct emit_subscriptions *all,
                                                  const struct emit_audience *audience,
                                                  uint32_t *step)
{
    if (audience->is_tagged)
        return (*step)++ == 0 ? find_addressed(all, audience) : NULL;
    if (*step == 0) {
        uint64_t tag = all->count == all->patterns ? 0 : tag_of((struct span){0}, audience->path);
        uint32_t index = tag == 0 ? 0 : path_map_get(&all->tags, span_of(&tag, sizeof tag));
        *step = 1;
        if (index != 0 && !all->entries[index - 1].is_pattern &&
            span_equal(all->entries[index - 1].fields.selector, audience->path))
            return &all->entries[index - 1];
    }
    while (all->patterns > 0 && *step <= all->count) {
        uint32_t index = selector_index_find(&all->by_pattern, audience->path, is_from_step, step);
        if (index == 0)
            break;
        *step = index + 1;
        if (!is_hidden(all->entries[index - 1].fields.selector, audience->path))
            return &all->entries[index - 1];
    }
    return NULL;
}

const struct emit_subscription *emit_subscriptions_find(const struct emit_subscriptions *all,
                                                        uint64_t tag)
{
    const struct emit_subscription *entry = find_tagged(all, tag);
    return entry != NULL && entry->callback != NULL ? entry : NULL;
}

bool emit_subscriptions_has_unclaimed(const struct emit_subscriptions *all,
                                      const struct emit_audience *audience)
{
    const struct emit_subscription *entry;
    uint32_t step = 0;
    while (all->unclaimed > 0 && (entry = next_entry(all, audience, &step)) != NULL)
        if (is_unclaimed(entry))
            return true;
    return false;
}

bool emit_subscriptions_has_callback(const struct emit_subscriptions *all,
                                     struct emit_audience audience)
{
    const struct emit_subscription *entry = find_addressed(all, &audience);
    return entry != NULL && entry->callback != NULL;
}

bool emit_subscriptions_flush(struct weft_client *client, struct span path)
{
    const struct emit_audience audience = {.path = path};
    const struct emit_subscription *entry;
    uint32_t step = 0;
    while (!client->is_destroyed &&
           (entry = next_entry(&client->emit_subscriptions, &audience, &step)) != NULL)
        if (entry->conflation != NULL)
            backlog_flush_path(client, &entry->conflation->subscriber, path);
    return !client->is_destroyed;
}

static void deliver_conflated(struct weft_client *client, const struct emit_subscription *entry,
                              struct backlog_call call)
{
    call.subscriber = &entry->conflation->subscriber;
    backlog_deliver(client, &call);
}

bool emit_subscriptions_deliver(struct weft_client *client, const struct emit_audience *audience,
                                const struct weft_emitted *message, uint64_t after_claim)
{
    const struct emit_subscriptions *all = &client->emit_subscriptions;
    const struct emit_subscription *entry;
    uint64_t last_claim = all->claims; /* a subscription made in a callback begins later */
    uint32_t step = 0;
    bool has_any = false;
    while (!client->is_destroyed && (entry = next_entry(all, audience, &step)) != NULL) {
        has_any = true;
        if (message == NULL || entry->claim <= after_claim || entry->claim > last_claim)
            continue;
        struct emit_subscription *own = &all->entries[entry - all->entries];
        if ((message->is_retained || message->is_removed) && !audience->is_group)
            note_retained(own, span_of(message->path.data, message->path.bytes),
                          message->is_removed);
        bool is_value = message->is_emitted ? message->is_retained : !audience->is_published;
        if (is_value && compares_values(client, entry) && !note_value(own, message) &&
            message->is_replay)
            continue;
        client->emit_subscriptions.called_tag = entry->fields.tag;
        if (audience->mergeable != NULL && entry->conflation != NULL)
            deliver_conflated(client, entry, *audience->mergeable);
        else
            entry->callback(client, message, entry->user);
    }
    return has_any;
}
