/* window.c - an entry counts what it waits for. A level 2 retry waits for the previous attempt, and
 * a message for a group waits for its reassignment, by being their `parent`.
 *
 * (W1) An entry is answered at most once, and only on the connection that sent it. */
#include "mesh/emit/publish/window.h"

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"
#include "mesh/topics/topics.h"

void window_init(struct emitter *emitter)
{
    struct context *context = emitter->env.context;
    slots_init(&emitter->window.keys, &context->memory);
    hashmap_init(&emitter->window.by_key, &context->memory, MEMORY_TABLES,
                 random_u64(&context->random));
}

static size_t bytes_of(const struct window_entry *entry)
{
    return entry->message == NULL ? 0 : entry->message->bytes;
}

static void free_entry(struct emitter *emitter, struct window_entry *entry)
{
    if (emitter->window.timed == entry)
        emitter->window.timed = EMIT_ITEM(entry->of_window.next, window_entry, of_window);
    list_remove(&emitter->window.entries, &entry->of_window);
    emitter->window.bytes -= bytes_of(entry);
    emitter->window.left_behind -= entry->is_left_behind;
    emit_message_release(&emitter->store.pool, entry->message);
    emit_message_pool_release(&emitter->store.pool, entry);
}

void window_clear(struct emitter *emitter)
{
    while (emitter->window.entries.first != NULL)
        free_entry(emitter, EMIT_ITEM(emitter->window.entries.first, window_entry, of_window));
    slots_clear(&emitter->window.keys);
    hashmap_clear(&emitter->window.by_key);
}

static deadline_fn expire_entries;

struct window_entry *window_add(struct emitter *emitter, struct emit_message *message, uint64_t seq)
{
    struct window_entry *entry = emit_message_pool_take(&emitter->store.pool, sizeof *entry);
    if (message != NULL) {
        entry->message = emit_message_hold(message);
        entry->level = message->level;
    }
    entry->seq = seq;
    entry->pending = 1;
    entry->deadline_ns =
        emit_now_ns(emitter) + emitter->env.context->config->emit_timeout_ms * MS_NS;
    list_append(&emitter->window.entries, &entry->of_window);
    emitter->window.bytes += bytes_of(entry);
    if (emitter->window.timed == NULL) {
        emitter->window.timed = entry;
        emit_wake_at(emitter, EMIT_TIMER_WINDOW, expire_entries, entry->deadline_ns);
    }
    return entry;
}

void window_enqueue(struct emitter *emitter, struct window_entry *entry)
{
    list_append(&emitter->window.unrouted, &entry->queued);
}

void window_set_owner(struct window_entry *entry, struct recipient *recipient, uint64_t correlation,
                      bool is_awaited)
{
    entry->owner = emit_ref_of(recipient);
    entry->sender = recipient->session->id;
    entry->correlation = correlation;
    entry->is_awaited = is_awaited;
    recipient->emitting++;
    recipient->unanswered += is_awaited;
}

struct window_entry *window_reassign(struct emitter *emitter, struct emit_message *message,
                                     uint64_t group, uint8_t level, struct session_id member)
{
    /* The other member's mark may be above the message's own seq. */
    struct window_entry *entry = window_add(emitter, message, window_next_seq(emitter));
    entry->group = group;
    entry->level = level;
    entry->sender = member;
    entry->is_answered = true;
    window_enqueue(emitter, entry);
    count(emitter->env.context, COUNTER_emit_reassigned);
    return entry;
}

/* -- keys -- */

struct window_key *window_find_key(const struct emitter *emitter, const struct recipient *recipient,
                                   uint64_t key)
{
    uint32_t number = hashmap_get(&emitter->window.by_key, emit_key_of(recipient, key));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->window.keys, number);
}

struct window_key *window_add_key(struct emitter *emitter, struct recipient *recipient,
                                  uint64_t key)
{
    struct hashmap *by_key = &emitter->window.by_key;
    if (recipient->keys.count >= WINDOW_KEYS_OF_SESSION_MAX ||
        !hashmap_reserve(by_key, by_key->count + 1))
        return NULL;
    struct window_key *added = emit_message_pool_take(&emitter->store.pool, sizeof *added);
    if (!slots_add(&emitter->window.keys, added, &added->number)) {
        emit_message_pool_release(&emitter->store.pool, added);
        return NULL;
    }
    require(hashmap_put(by_key, emit_key_of(recipient, key), added->number));
    added->key = key;
    list_append(&recipient->keys, &added->of_recipient);
    return added;
}

void window_add_choice(struct emitter *emitter, struct window_key *key, struct window_choice choice)
{
    struct window_choice *added = emit_message_pool_take(&emitter->store.pool, sizeof *added);
    *added = choice;
    list_append(&key->choices, &added->of_key);
}

/* Removes the choice of one group, or (0) of all. */
static void remove_choices(struct emitter *emitter, struct window_key *key, uint64_t group)
{
    for (struct list_node *next, *at = key->choices.first; at != NULL; at = next) {
        struct window_choice *choice = CONTAINER_OF(at, struct window_choice, of_key);
        next = at->next;
        if (group != 0 && choice->group != group)
            continue;
        list_remove(&key->choices, at);
        emit_message_pool_release(&emitter->store.pool, choice);
    }
}

struct window_key *window_key_of(const struct emitter *emitter, const struct window_entry *entry)
{
    const struct recipient *owner = entry->key == 0 ? NULL : emit_deref(emitter, entry->owner);
    struct window_key *key = owner == NULL ? NULL : window_find_key(emitter, owner, entry->key);
    return key != NULL && entry->message != NULL && key->origin == entry->message->origin &&
                   key->seq == entry->message->seq
               ? key
               : NULL;
}

const struct window_choice *window_find_choice(const struct window_key *key, uint64_t group)
{
    for (struct list_node *at = key == NULL ? NULL : key->choices.first; at != NULL;
         at = at->next) {
        const struct window_choice *choice = CONTAINER_OF(at, struct window_choice, of_key);
        if (choice->group == group)
            return choice;
    }
    return NULL;
}

void window_revoke_choice(struct emitter *emitter, const struct window_entry *entry, uint64_t group)
{
    struct recipient *owner = emit_deref(emitter, entry->owner);
    struct window_key *key = window_key_of(emitter, entry);
    if (owner == NULL || key == NULL || key->choices.count == 0)
        return;
    remove_choices(emitter, key, group);
    emit_note_change(emitter, owner, RECIPIENT_CHANGED_KEYS);
}

void window_remove_key(struct emitter *emitter, struct recipient *recipient, struct window_key *key)
{
    remove_choices(emitter, key, 0);
    list_remove(&recipient->keys, &key->of_recipient);
    hashmap_remove(&emitter->window.by_key, emit_key_of(recipient, key->key));
    slots_remove(&emitter->window.keys, key->number);
    emit_message_pool_release(&emitter->store.pool, key);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_KEYS);
}

/* Records the outcome for retries. A refusal frees the key. After an unknown outcome, the retry is
 * routed again as the same message. */
static void settle_key(struct emitter *emitter, struct recipient *recipient,
                       const struct window_entry *entry)
{
    struct window_key *key = window_find_key(emitter, recipient, entry->key);
    if (key == NULL || key->entry != entry)
        return;
    key->entry = NULL;
    key->dropped = entry->dropped;
    if (entry->code == ERROR_OK) {
        key->origin = 0;
        remove_choices(emitter, key, 0);
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_KEYS | RECIPIENT_CHANGED_LAZILY);
    } else if (entry->code == ERROR_OUTCOME_UNKNOWN) {
        /* With enough members, only its retained write is in doubt. */
        key->has_served_groups = topics_has_min_members(emitter->env.topics);
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_KEYS | RECIPIENT_CHANGED_LAZILY);
    } else {
        window_remove_key(emitter, recipient, key);
    }
}

/* -- replies -- */

void window_send_result(struct emitter *emitter, struct session *session, uint64_t correlation,
                        struct emit_result result)
{
    const struct outgoing message = {.kind = KIND_EMITTED,
                                     .correlation = correlation,
                                     .schema = result.dropped == 0 ? NULL : &emit_result_schema,
                                     .fields = &result};
    sessions_send(emitter->env.sessions, session, &message);
}

bool window_may_report(struct emitter *emitter, struct recipient *recipient)
{
    if (recipient == NULL || emit_now_ns(emitter) < recipient->next_error_ns)
        return false;
    recipient->next_error_ns = emit_now_ns(emitter) + 1000 * MS_NS;
    return true;
}

static void answer_entry(struct emitter *emitter, struct window_entry *entry, enum error code,
                         const char *text)
{
    struct recipient *recipient = emit_deref(emitter, entry->owner);
    if (entry->is_answered)
        return;
    entry->is_answered = true;
    if (entry->token != 0)
        emitter->hooks.on_finished(emitter->hooks.owner, entry->token, code);
    if (recipient == NULL || recipient->connection != entry->owner.connection)
        return;
    recipient->unanswered -= entry->is_awaited;
    if (code == ERROR_OK && entry->is_awaited)
        window_send_result(emitter, recipient->session, entry->correlation,
                           (struct emit_result){.dropped = entry->dropped});
    else if (code != ERROR_OK && (entry->is_awaited || window_may_report(emitter, recipient)))
        sessions_send_error(emitter->env.sessions, recipient->session, entry->correlation, code,
                            span_text(text));
}

/* Ends the inbox entry that was reassigned. If no other member took it, its own gets it back. */
static void finish_reassignment(struct emitter *emitter, struct recipient *recipient,
                                const struct window_entry *entry)
{
    struct inbox *inbox = &recipient->inbox;
    const struct inbox_entry *reassigned = inbox_at(inbox, entry->position);
    if (reassigned != NULL && entry->dropped > 0)
        recipient->has_stranded = recipient->has_returned = true;
    if (reassigned != NULL) /* first, so that a backup still sees the reassignment */
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    recipient->reassigning--;
    if (reassigned == NULL)
        return;
    if (entry->dropped > 0) {
        struct inbox_entry returned = *reassigned;
        returned.is_reassigned = false;
        (void)inbox_put(&emitter->store, inbox, inbox->next, &returned);
    }
    inbox_settle(&emitter->store, inbox, entry->position);
    recipient_state_wake_idle(&emitter->recipients, recipient);
}

static void finish_entry(struct emitter *emitter, struct window_entry *entry)
{
    struct recipient *recipient = emit_deref(emitter, entry->owner);
    if (entry->code == ERROR_OK && !topics_has_min_members(emitter->env.topics))
        entry->code = ERROR_OUTCOME_UNKNOWN;
    answer_entry(emitter, entry, (enum error)entry->code,
                 entry->code == ERROR_OUTCOME_UNKNOWN && !entry->is_unstored
                     ? "members were lost or did not respond; the message may have been delivered"
                     : "the value could not be retained; the message may have been delivered");
    if (recipient != NULL && entry->position != 0) {
        finish_reassignment(emitter, recipient, entry);
    } else if (recipient != NULL) {
        recipient->emitting--;
        if (entry->key != 0)
            settle_key(emitter, recipient, entry);
    }
}

void window_release(struct emitter *emitter, struct window_entry *entry)
{
    while (entry != NULL && --entry->pending == 0) {
        struct window_entry *parent = entry->parent;
        finish_entry(emitter, entry);
        if (parent != NULL) {
            parent->dropped += entry->dropped;
            parent->code = parent->code == ERROR_OK ? entry->code : parent->code;
        }
        free_entry(emitter, entry);
        entry = parent;
    }
}

void window_cancel_unrouted(struct emitter *emitter, struct recipient *recipient, uint64_t version)
{
    struct list_node *next;
    bool has_cancelled = false;
    for (struct list_node *at = emitter->window.unrouted.first; at != NULL; at = next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, queued);
        next = at->next;
        if (entry->owner.number != recipient->number || entry->group != 0 || entry->token != 0)
            continue;
        const struct window_key *key =
            entry->key == 0 ? NULL : window_find_key(emitter, recipient, entry->key);
        bool would_overtake = has_cancelled && entry->level == EMIT_AT_LEAST_ONCE;
        if (!would_overtake && (key == NULL || key->version <= version))
            continue;
        has_cancelled = true;
        list_remove(&emitter->window.unrouted, at);
        entry->code = ERROR_CLUSTER_ROUTING;
        window_release(emitter, entry);
    }
}

/* If no other member takes the message, it follows its previous one like any for the group. */
static void detach_reassignment(struct recipient *recipient, struct window_entry *entry)
{
    recipient->reassigning--;
    entry->owner = (struct recipient_ref){0};
    entry->sender = (struct session_id){0};
    entry->position = 0;
}

void window_detach_reassignments(struct emitter *emitter, struct recipient *recipient)
{
    for (struct list_node *at = emitter->window.entries.first;
         at != NULL && recipient->reassigning > 0; at = at->next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_window);
        if (entry->owner.number == recipient->number && entry->position != 0)
            detach_reassignment(recipient, entry);
    }
}

void window_report_left_behind(struct emitter *emitter, struct session_id session,
                               uint32_t messages)
{
    struct context *context = emitter->env.context;
    const uint64_t values[4] = {session.instance, session.serial, messages};
    context->counters[COUNTER_emit_left_behind] += messages;
    if (messages > 0)
        outbox_notice(context->outbox, NOTICE_MESSAGES_LEFT_BEHIND, values, NULL);
}

static bool is_level_2_of(const struct window_entry *entry, const struct recipient *recipient)
{
    return entry->owner.number == recipient->number && entry->level == EMIT_EXACTLY_ONCE;
}

bool window_has_group_messages(const struct emitter *emitter, const struct recipient *recipient)
{
    uint32_t count = 0;
    if (recipient->reassigning + recipient->emitting == 0 ||
        slots_next(&emitter->index.groups, &(uint32_t){0}) == NULL)
        return false;
    for (struct list_node *at = emitter->window.entries.first; at != NULL; at = at->next)
        count += is_level_2_of(CONTAINER_OF(at, struct window_entry, of_window), recipient);
    for (struct list_node *at = emitter->window.unrouted.first; at != NULL; at = at->next) {
        const struct window_entry *entry = CONTAINER_OF(at, struct window_entry, queued);
        count -= is_level_2_of(entry, recipient) && entry->position != 0; /* see recall_unrouted */
    }
    return count > 0;
}

/* Returns to the inbox the level 2 messages that no other member can have yet. */
static void recall_unrouted(struct emitter *emitter, const struct recipient *recipient)
{
    for (struct list_node *next, *at = emitter->window.unrouted.first; at != NULL; at = next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, queued);
        next = at->next;
        if (!is_level_2_of(entry, recipient) || entry->position == 0)
            continue;
        list_remove(&emitter->window.unrouted, at);
        entry->dropped++;
        window_release(emitter, entry);
    }
}

void window_leave_behind(struct emitter *emitter, struct recipient *recipient)
{
    uint32_t earlier = emitter->window.left_behind;
    if (recipient->reassigning == 0 && recipient->emitting == 0)
        return;
    recall_unrouted(emitter, recipient);
    for (struct list_node *at = emitter->window.entries.first; at != NULL; at = at->next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_window);
        if (!is_level_2_of(entry, recipient))
            continue;
        struct window_key *key = window_key_of(emitter, entry);
        if (key != NULL) /* the next host would not learn of a reassignment */
            remove_choices(emitter, key, 0);
        if (entry->position != 0 && inbox_at(&recipient->inbox, entry->position) != NULL)
            inbox_settle(&emitter->store, &recipient->inbox, entry->position);
        if (entry->position != 0)
            detach_reassignment(recipient, entry);
        else if (key != NULL && key->origin == emitter->env.context->instance)
            key->has_served_groups = true;
        else
            continue;
        emitter->window.left_behind += !entry->is_left_behind;
        entry->is_left_behind = true;
    }
    window_report_left_behind(emitter, recipient->session->id,
                              emitter->window.left_behind - earlier);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX | RECIPIENT_CHANGED_KEYS);
}

/* Returns whether a session may have messages or its will in the window. */
static bool may_have_entries(const struct emitter *emitter, struct session_id sender)
{
    const struct session *session = sessions_find(emitter->env.sessions, sender);
    const struct recipient *recipient =
        session == NULL ? NULL : emitter->recipients.by_slot[session->slot];
    return recipient == NULL || recipient->emitting > 0 || will_state_of(session) != WILL_NONE;
}

void window_withdraw(struct emitter *emitter, struct session_id sender)
{
    /* Routing pauses at the end of a partition, which is just when replaced logins are found. */
    struct list_node *unrouted =
        may_have_entries(emitter, sender) ? emitter->window.unrouted.first : NULL;
    for (; unrouted != NULL; unrouted = unrouted->next) {
        struct window_entry *entry = CONTAINER_OF(unrouted, struct window_entry, queued);
        entry->is_withdrawn = entry->is_withdrawn || session_id_equal(entry->sender, sender);
    }
    for (struct list_node *at = emitter->retained.pending.first; at != NULL; at = at->next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_write);
        entry->is_withdrawn = entry->is_withdrawn || session_id_equal(entry->sender, sender);
    }
}

void window_withdraw_abandoned(struct emitter *emitter)
{
    for (struct list_node *at = emitter->retained.pending.first; at != NULL; at = at->next) {
        struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_write);
        const struct recipient *recipient = emit_deref(emitter, entry->owner);
        if (entry->owner.number != 0 &&
            (recipient == NULL || recipient->connection != entry->owner.connection))
            entry->is_withdrawn = true;
    }
}

/* Answers the entries that have reached emit.timeout with OUTCOME_UNKNOWN. They stay. */
static void expire_entries(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct window_entry *entry;
    while ((entry = emitter->window.timed) != NULL && entry->deadline_ns <= emit_now_ns(emitter)) {
        emitter->window.timed = EMIT_ITEM(entry->of_window.next, window_entry, of_window);
        if (!entry->is_answered)
            count(emitter->env.context, COUNTER_emit_timeouts);
        answer_entry(emitter, entry, ERROR_OUTCOME_UNKNOWN,
                     "an interested node has not acknowledged the message within emit.timeout; it "
                     "may still be delivered");
    }
    if (entry != NULL)
        emit_wake_at(emitter, EMIT_TIMER_WINDOW, expire_entries, entry->deadline_ns);
}

void window_drop_for_group(struct emitter *emitter, struct window_entry *entry)
{
    const struct trace_row row = {.path = emit_message_path(entry->message),
                                  .reason = span_text("inbox_full"),
                                  .detail = span_text("no member of the group has space for it")};
    entry->dropped++;
    count(emitter->env.context, COUNTER_emit_dropped_inbox);
    client_events_dropped_in_transit(emitter->env.sessions, row);
}
