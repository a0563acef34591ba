/* replay.c - round-robin over the sessions, one subscription of each at a time.
 *
 * A selector such as `+/17/state` visits every top-level path to find its few values. If a session
 * has many of them, one joint scan instead matches each topic against all its subscriptions.
 *
 * A replay also has the values that its session has missed while grants were suspended. */
#include "mesh/emit/subscriptions/replay.h"

#include "mesh/emit/delivery/broadcasts.h"
#include "mesh/emit/delivery/following.h"
#include "mesh/emit/delivery/holdback.h"
#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/recovery/last_retained.h"
#include "mesh/emit/state.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/topics/retained_values.h"
#include "proto/hash.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    ROUND_BUDGET = 2048, /* topics visited in a millisecond, which takes about as long */
    SLICE_BUDGET = 256,
    JOINT_MIN = 32,    /* fewer subscriptions are always replayed in the order of subscribing */
    BURST_GAP_MS = 50, /* between SUBSCRIBEs of a client that awaits each reply */
    BLOCKED_MS = 5,
};

struct missed_value {
    struct list_node link;
    struct emit_message *message; /* nullptr: the value was set, and is read when it is sent */
    uint32_t slot;                /* in replay.slots */
    uint16_t bytes;
    uint8_t path[];
};

struct replay {
    struct recipient *recipient;
    struct list *list; /* of emitter->replays that `link` is in; NULL: none */
    struct list_node link;
    struct list due;             /* subscriptions; the first is being sent, unless .. */
    struct list joint;           /* .. these are */
    struct list missed;          /* struct missed_value, oldest first */
    struct missed_value **slots; /* the same, in no order */
    uint32_t slots_capacity;
    struct hashmap slot_of;  /* by path */
    uint32_t joint_serial;   /* from this replay_serial on, they lack the cursor's topic; 0: none */
    uint64_t scans, skipped; /* single scans, and the topics that they visited in vain */
    uint32_t expected;       /* subscriptions that await their reply */
    uint32_t started;        /* all that have become due .. */
    uint64_t started_ns;     /* .. and when the last one did */
    uint64_t barrier;        /* none of them waits for an earlier one */
    struct hashmap passed;   /* from a path to recipient->subscribes at its last live value */
    uint64_t position;       /* in the inbox, of the last value that was put there */
    bool wants_end;
    uint64_t late_until_ns; /* its barrier left writes open: see replay_late_value */
    /* What was queued at level 0 since all earlier ones had left, and queued_total after it. */
    uint32_t queued;
    uint64_t queued_bytes, queued_total;
    struct retained_cursor cursor;
};

static void move_replay(struct replay *replay, struct list *list)
{
    if (replay->list != NULL)
        list_remove(replay->list, &replay->link);
    if (list != NULL)
        list_append(list, &replay->link);
    replay->list = list;
}

bool replay_reserve(struct emitter *emitter, struct recipient *recipient)
{
    struct memory *memory = &emitter->env.context->memory;
    if (recipient->replay != NULL)
        return true;
    struct replay *replay = memory_new(memory, MEMORY_TABLES, sizeof *replay);
    if (replay == NULL)
        return false;
    replay->recipient = recipient;
    hashmap_init_trusted(&replay->passed, memory, MEMORY_TABLES, emitter->index.trie.nodes.salt);
    hashmap_init_trusted(&replay->slot_of, memory, MEMORY_TABLES, emitter->index.trie.nodes.salt);
    recipient->replay = replay;
    move_replay(replay, &emitter->replays.ready); /* which frees it if it stays unused */
    return true;
}

static struct hashmap_key key_of_missed(const struct replay *replay,
                                        const struct missed_value *missed)
{
    return hashmap_key_of_bytes(&replay->slot_of, span_of(missed->path, missed->bytes));
}

static void release_missed(struct emitter *emitter, struct replay *replay,
                           struct missed_value *missed)
{
    list_remove(&replay->missed, &missed->link);
    emit_message_release(&emitter->store.pool, missed->message);
    emit_message_pool_release(&emitter->store.pool, missed);
}

static void free_missed(struct emitter *emitter, struct replay *replay, struct missed_value *missed)
{
    struct missed_value *last = replay->slots[replay->missed.count - 1];
    replay->slots[missed->slot] = last;
    *hashmap_slot(&replay->slot_of, key_of_missed(replay, last)) = last->slot = missed->slot;
    hashmap_remove(&replay->slot_of, key_of_missed(replay, missed));
    release_missed(emitter, replay, missed);
}

static void clear_missed(struct emitter *emitter, struct replay *replay)
{
    while (replay->missed.first != nullptr)
        release_missed(emitter, replay, EMIT_ITEM(replay->missed.first, missed_value, link));
    hashmap_clear(&replay->slot_of);
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, (void *)replay->slots,
                replay->slots_capacity * sizeof(struct missed_value *));
    replay->slots = nullptr;
    replay->slots_capacity = 0;
}

static void forget_missed(struct emitter *emitter, struct replay *replay, struct span path)
{
    if (replay == nullptr || replay->missed.count == 0)
        return;
    uint32_t slot = hashmap_get(&replay->slot_of, hashmap_key_of_bytes(&replay->slot_of, path));
    if (slot != HASHMAP_NONE)
        free_missed(emitter, replay, replay->slots[slot]);
}

void replay_clear(struct emitter *emitter, struct recipient *recipient)
{
    struct replay *replay = recipient->replay;
    if (replay == NULL)
        return;
    clear_missed(emitter, replay);
    move_replay(replay, NULL);
    hashmap_clear(&replay->passed);
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, replay, sizeof *replay);
    recipient->replay = NULL;
}

void replay_wake(struct emitter *emitter, struct recipient *recipient)
{
    struct replay *replay = recipient->replay;
    if (replay != NULL && (replay->list == NULL || replay->list == &emitter->replays.late))
        move_replay(replay, &emitter->replays.ready);
}

/* Returns whether the cursor belongs to the subscription. */
static bool is_being_sent(const struct replay *replay, const struct emit_subscription *subscription)
{
    return replay->joint.count > 0 ? subscription->replay_state == REPLAY_JOINT
                                   : replay->due.first == &subscription->of_replay;
}

void replay_cancel(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct replay *replay = subscription->recipient->replay;
    if (subscription->replay_state == REPLAY_NONE)
        return;
    if (is_being_sent(replay, subscription) && replay->joint.count <= 1)
        replay->cursor.bytes = 0;
    list_remove(subscription->replay_state == REPLAY_JOINT ? &replay->joint : &replay->due,
                &subscription->of_replay);
    replay->expected -= subscription->replay_state == REPLAY_AWAITS_REPLY;
    subscription->replay_state = REPLAY_NONE;
    emit_note_subscription(subscription);
    emit_note_change(emitter, subscription->recipient,
                     RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
    replay_wake(emitter, subscription->recipient);
}

void replay_expect(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct replay *replay = subscription->recipient->replay;
    replay_cancel(emitter, subscription);
    subscription->replay_state = REPLAY_AWAITS_REPLY;
    emit_note_subscription(subscription);
    subscription->replay_serial = subscription->recipient->subscribes;
    if (replay->expected++ == 0)
        replay->barrier = emitter->barrier.started + 1;
}

static void send_end(struct emitter *emitter, const struct recipient *recipient)
{
    sessions_send(emitter->env.sessions, recipient->session,
                  &(struct outgoing){.kind = KIND_SNAPSHOTS_SENT});
}

void replay_start(struct emitter *emitter, struct recipient *recipient,
                  struct emit_subscription *subscription, bool wants_end)
{
    struct replay *replay = recipient->replay;
    if (replay == NULL) {
        if (wants_end)
            send_end(emitter, recipient);
        return;
    }
    if (subscription != NULL && subscription->replay_state == REPLAY_AWAITS_REPLY) {
        subscription->replay_state = REPLAY_DUE;
        replay->expected--;
        replay->started++;
        replay->started_ns = emit_now_ns(emitter);
        list_append(&replay->due, &subscription->of_replay);
        /* Later barriers may have started or passed since its own. */
        subscription->may_be_stale = emitter->barrier.incomplete >= replay->barrier ||
                                     emitter->barrier.at_retry >= replay->barrier;
        if (subscription->may_be_stale)
            emitter->replays.late_until_ns = replay->late_until_ns =
                emit_now_ns(emitter) + RETAINED_LATE_MS * MS_NS;
    }
    replay->wants_end = replay->wants_end || wants_end;
    replay_wake(emitter, recipient);
}

void replay_withdraw(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    const struct inbox *inbox = &recipient->inbox;
    uint32_t left = inbox->replays_waiting;
    forget_missed(emitter, recipient->replay, path);
    for (uint64_t at = inbox->cursor; left > 0; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || !entry->is_replay)
            continue;
        left--;
        if (!entry->was_sent && span_equal(emit_message_path(entry->message), path))
            recipient_settle(emitter, recipient, at);
    }
}

void replay_supersede(struct emitter *emitter, struct recipient *recipient, struct span path,
                      bool is_overtaking)
{
    struct replay *replay = recipient->replay;
    if (is_overtaking)
        replay_withdraw(emitter, recipient, path);
    else
        forget_missed(emitter, replay, path);
    if (replay != NULL && !hashmap_put(&replay->passed, hashmap_key_of_bytes(&replay->passed, path),
                                       recipient->subscribes))
        sessions_close(emitter->env.sessions, recipient->session, CLOSE_REASON_QUEUE_LIMIT_REACHED,
                       span_text("the node has no memory left for the replay of a subscription"));
}

static bool is_superseded(const struct replay *replay, const struct emit_subscription *subscription,
                          struct span path)
{
    if (replay->passed.count == 0)
        return false;
    uint32_t serial = hashmap_get(&replay->passed, hashmap_key_of_bytes(&replay->passed, path));
    return serial != HASHMAP_NONE && serial >= subscription->replay_serial;
}

static bool has_queue_space(struct replay *replay)
{
    const struct send_queue *queue = &replay->recipient->session->outbound;
    if (queue->sent_total >= replay->queued_total)
        replay->queued = 0, replay->queued_bytes = 0;
    return replay->queued < queue->messages_max / 4 &&
           replay->queued_bytes < queue->bytes_max / 4 &&
           queue->messages < queue->messages_max / 4 * 3 && queue->bytes < queue->bytes_max / 4 * 3;
}

static bool has_inbox_space(struct emitter *emitter, struct recipient *recipient, size_t bytes)
{
    const struct mesh_inbox_limits max = inbox_limits_of(emitter, recipient->session);
    const struct inbox *inbox = &recipient->inbox;
    const struct quota_account *account = recipient->session->quota.account;
    uint64_t quota = account->limits.inbox_bytes;
    /* Live messages may keep more than a quarter filled, so then one value at a time passes. It
     * takes its space until the client has acknowledged it. */
    bool is_short = inbox->count < max.messages / 4 && inbox->bytes < max.bytes / 4 &&
                    (quota == 0 || account->used[QUOTA_INBOX_BYTES] < quota / 4);
    return (is_short || inbox_at(inbox, recipient->replay->position) == NULL) &&
           inbox_limits_has_space(emitter, recipient, bytes);
}

static struct emit_message *message_of_value(struct emitter *emitter,
                                             const struct retained_value *value, uint8_t level)
{
    const struct emit_delivery fields = {.path = value->path,
                                         .type = value->type,
                                         .headers = value->headers,
                                         .principal = value->principal,
                                         .ttl_ms = value->ttl_ms,
                                         .is_retained = value->is_emitted};
    return emit_message_new(&emitter->store.pool, &fields, value->value, level,
                            emit_message_expiry_ns(emit_now_ns(emitter), value->ttl_ms, 0));
}

/* Queues one value. Returns false if it has to wait. */
static bool send_value(struct emitter *emitter, struct replay *replay,
                       const struct emit_subscription *subscription,
                       const struct retained_value *value)
{
    struct recipient *recipient = replay->recipient;
    uint8_t level = emit_lower_level(subscription->level, value->level);
    size_t bytes = value->path.bytes + value->headers.bytes + value->value.bytes;
    if (!large_messages_fits(recipient->session, value->value.bytes))
        level = 0; /* it becomes MISSED, and must not wait for space in the inbox */
    if (level == 0 ? !has_queue_space(replay) : !has_inbox_space(emitter, recipient, bytes))
        return false;

    struct emit_message *message = message_of_value(emitter, value, level);
    if (level == 0) {
        const struct emit_delivery own = {.is_replay = true, .tag = subscription->tag};
        recipient_send(emitter, recipient, emit_message_fields(message), &own, value->value);
        replay->queued++;
        replay->queued_bytes += message->bytes;
        replay->queued_total = recipient->session->outbound.queued_total;
    } else {
        const struct inbox_entry entry = {
            .message = message, .tag = subscription->tag, .level = level, .is_replay = true};
        replay->position = recipient->inbox.next;
        recipient_append(emitter, recipient, &entry);
    }
    emit_message_release(&emitter->store.pool, message);
    return true;
}

/* Sends a value unless the subscription must not get it. Returns false if it has to wait. */
static bool offer_value(struct emitter *emitter, struct replay *replay,
                        const struct emit_subscription *subscription,
                        const struct retained_value *value, uint32_t *budget)
{
    if (!interest_index_is_hidden(emit_selector_text(subscription->selector), value->path) &&
        recipient_may_read(emitter, replay->recipient, value->path, false) &&
        !is_superseded(replay, subscription, value->path) &&
        !send_value(emitter, replay, subscription, value))
        return false;
    uint32_t cost = (uint32_t)(value->value.bytes / 1024);
    *budget -= cost < *budget ? cost : *budget;
    return true;
}

static struct emit_subscription *first_of(const struct list *list)
{
    return CONTAINER_OF(list->first, struct emit_subscription, of_replay);
}

/* Starts a joint scan if the scans so far predict that it visits fewer topics. */
static void consider_joint_scan(const struct emitter *emitter, struct replay *replay)
{
    uint64_t predicted = replay->skipped / ++replay->scans * replay->due.count;
    if (replay->due.count < JOINT_MIN || predicted <= retained_values_count(emitter->env.topics))
        return;
    replay->joint = replay->due;
    replay->due = (struct list){0};
    replay->joint_serial = 0;
    for (struct list_node *at = replay->joint.first; at != NULL; at = at->next)
        CONTAINER_OF(at, struct emit_subscription, of_replay)->replay_state = REPLAY_JOINT;
}

/* Returns whether the next scan should wait for the rest of a burst of expensive subscriptions.
 * Otherwise every few of them would cause a scan. Each batch doubles their number. */
static bool awaits_burst(const struct emitter *emitter, const struct replay *replay)
{
    return replay->cursor.bytes == 0 && replay->skipped > ROUND_BUDGET &&
           (replay->due.count <= JOINT_MIN || replay->due.count < replay->started / 2) &&
           emit_now_ns(emitter) - replay->started_ns < BURST_GAP_MS * MS_NS;
}

static bool step_single(struct emitter *emitter, struct replay *replay, uint32_t *budget)
{
    if (awaits_burst(emitter, replay))
        return false;
    struct emit_subscription *subscription = first_of(&replay->due);
    struct retained_value value;
    uint32_t before = *budget;
    enum retained_scan scan =
        retained_values_next(emitter->env.topics, emit_selector_text(subscription->selector),
                             &replay->cursor, budget, &value);
    replay->skipped += before - *budget > 2 ? before - *budget : 0; /* any scan takes two steps */
    if (scan == RETAINED_END) {
        replay_cancel(emitter, subscription);
        consider_joint_scan(emitter, replay);
    } else if (scan == RETAINED_FOUND) {
        if (!offer_value(emitter, replay, subscription, &value, budget))
            return false;
        retained_values_pass(&replay->cursor, value.path);
    }
    return true;
}

/* Returns the next subscription of the joint scan that matches the path; NULL: none. */
static const struct emit_subscription *find_joint(struct emitter *emitter,
                                                  const struct replay *replay, struct span path)
{
    const struct emit_subscription *next = NULL;
    const struct selector_node *node = interest_index_match(&emitter->index, path);
    for (; node != NULL; node = node->trie.next) {
        const struct emit_subscription *own =
            node->local == NULL ? NULL
                                : emit_subscription_of(emitter, replay->recipient, node->local->id);
        if (own != NULL && own->replay_state == REPLAY_JOINT &&
            own->replay_serial >= replay->joint_serial &&
            (next == NULL || own->replay_serial < next->replay_serial))
            next = own;
    }
    return next;
}

static bool step_joint(struct emitter *emitter, struct replay *replay, uint32_t *budget)
{
    struct retained_value value;
    if (replay->joint_serial == 0) {
        enum retained_scan scan = retained_values_next(emitter->env.topics, span_text("**"),
                                                       &replay->cursor, budget, &value);
        while (scan == RETAINED_END && replay->joint.first != NULL)
            replay_cancel(emitter, first_of(&replay->joint));
        if (scan != RETAINED_FOUND)
            return true;
        retained_values_pass(&replay->cursor, value.path);
        replay->joint_serial = 1;
    }
    struct span path = span_of(replay->cursor.path, replay->cursor.bytes);
    const struct emit_subscription *subscription = find_joint(emitter, replay, path);
    if (subscription == NULL || !retained_values_find(emitter->env.topics, path, &value)) {
        replay->joint_serial = 0;
        return true;
    }
    if (!offer_value(emitter, replay, subscription, &value, budget))
        return false;
    replay->joint_serial = subscription->replay_serial + 1;
    *budget -= *budget > 0;
    return true;
}

static bool has_due(const struct replay *replay)
{
    return replay->due.count + replay->joint.count > 0;
}

/* Sends values within the budget. Returns false if the next one has to wait. */
static bool send_slice(struct emitter *emitter, struct replay *replay, uint32_t *budget)
{
    bool has_space = true;
    while (has_space && *budget > 0 && has_due(replay))
        has_space = replay->joint.count > 0 ? step_joint(emitter, replay, budget)
                                            : step_single(emitter, replay, budget);
    return has_space;
}

void replay_late_value(struct emitter *emitter, struct emit_subscription *subscription,
                       const struct retained_value *value)
{
    struct recipient *recipient = subscription->recipient;
    struct replay *replay = recipient->replay;
    if (subscription->may_be_stale)
        broadcasts_catch_up(emitter, recipient);
    if (!subscription->may_be_stale || replay == NULL || !recipient_is_listening(recipient) ||
        subscription->replay_state == REPLAY_AWAITS_REPLY ||
        !recipient_may_read(emitter, recipient, value->path, false) ||
        is_superseded(replay, subscription, value->path))
        return;
    /* If the replay has yet to reach the path, it sends this value. */
    if (subscription->replay_state != REPLAY_NONE &&
        (!is_being_sent(replay, subscription) ||
         !retained_values_has_passed(&replay->cursor, value->path)))
        return;
    replay_withdraw(emitter, recipient, value->path);
    if (send_value(emitter, replay, subscription, value))
        return;
    replay_expect(emitter, subscription); /* there is no space now, so all is replayed again */
    replay_start(emitter, recipient, subscription, false);
    subscription->may_be_stale = true;
}

/* Sends or holds back a replayed message of level 0. Returns false if there is no space. */
static bool send_behind_inbox(struct emitter *emitter, const struct emit_subscription *subscription,
                              struct emit_message *message)
{
    struct recipient *recipient = subscription->recipient;
    if (!holdback_is_needed(recipient) &&
        send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) > 0) {
        const struct emit_delivery own = {.is_replay = true, .tag = subscription->tag};
        recipient_send(emitter, recipient, emit_message_fields(message), &own,
                       emit_message_value(message));
        return true;
    }
    following_stop(emitter, recipient); /* a batch would overtake it */
    recipient_wake(emitter, recipient);
    return holdback_push(emitter, recipient, message, true, subscription);
}

void replay_message(struct emitter *emitter, const struct emit_subscription *subscription,
                    struct emit_message *message)
{
    struct recipient *recipient = subscription->recipient;
    const struct span path = emit_message_path(message);
    const struct inbox_entry entry = {.message = message,
                                      .tag = subscription->tag,
                                      .level =
                                          emit_lower_level(message->level, subscription->level),
                                      .is_replay = true};
    if (!recipient_may_read(emitter, recipient, path, false) ||
        (entry.level == 0 && !recipient_is_listening(recipient)))
        return;
    if (entry.level > 0 && !inbox_limits_admit(emitter, recipient, message)) {
        emit_note_refusal(emitter, recipient->session, message);
        return;
    }
    replay_supersede(emitter, recipient, path, entry.level == 0);
    if (entry.level > 0)
        recipient_append(emitter, recipient, &entry);
    else if (!send_behind_inbox(emitter, subscription, message))
        recipient_note_loss(emitter, recipient, path);
}

static bool is_stored(struct emitter *emitter, const struct emit_message *message)
{
    struct emit_delivery fields;
    struct retained_value stored;
    const struct span value = emit_message_decode(message, &fields);
    if (!retained_values_find(emitter->env.topics, fields.path, &stored))
        return fields.clears;
    return !fields.clears && span_equal(stored.value, value);
}

void replay_retry(struct emitter *emitter, const struct recipient *recipient,
                  const struct selector_node *matches, struct emit_message *message)
{
    uint64_t barrier = last_retained_barrier(emitter, emit_message_path(message));
    const struct emit_subscription *best = nullptr;
    for (const struct selector_node *node = matches; node != nullptr; node = node->trie.next) {
        const struct emit_subscription *own =
            node->local == nullptr ? nullptr
                                   : emit_subscription_of(emitter, recipient, node->local->id);
        /* One that may be stale gets the value from replay_late_value. */
        if (own != nullptr && own->wants_replay && !own->may_be_stale &&
            own->unknown_until > barrier && (best == nullptr || own->level > best->level))
            best = own;
    }
    if (best != nullptr && !is_stored(emitter, message))
        replay_message(emitter, best, message);
}

/* -- suspended grants -- */

/* Replays a subscription that matches the path from the start. */
static void replay_again(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        struct emit_subscription *own = CONTAINER_OF(at, struct emit_subscription, of_recipient);
        const struct span selector = emit_selector_text(own->selector);
        if (own->group_bytes > 0 || !selector_matches(selector, path) ||
            interest_index_is_hidden(selector, path))
            continue;
        if (own->replay_state == REPLAY_NONE ||
            (own->replay_state != REPLAY_AWAITS_REPLY && recipient->replay->cursor.bytes > 0 &&
             is_being_sent(recipient->replay, own))) {
            replay_expect(emitter, own);
            replay_start(emitter, recipient, own, false);
        }
        return;
    }
}

/* Returns false without memory. */
static bool add_missed(struct emitter *emitter, struct replay *replay, struct span path,
                       struct emit_message *message)
{
    uint32_t slot = (uint32_t)replay->missed.count;
    if (!memory_grow(&emitter->env.context->memory, MEMORY_TABLES, (void *)&replay->slots,
                     sizeof(struct missed_value *), slot, &replay->slots_capacity, 4) ||
        !hashmap_put(&replay->slot_of, hashmap_key_of_bytes(&replay->slot_of, path), slot))
        return false;
    struct missed_value *missed =
        emit_message_pool_take(&emitter->store.pool, sizeof *missed + path.bytes);
    missed->message = message == nullptr ? nullptr : emit_message_hold(message);
    missed->slot = slot;
    missed->bytes = (uint16_t)path.bytes;
    memcpy(missed->path, path.data, path.bytes);
    list_append(&replay->missed, &missed->link);
    replay->slots[slot] = missed;
    return true;
}

/* MQTT has no notice of a loss, but a client that is disconnected knows that it has missed what was
 * sent at level 0. A durable session stays. */
static void report_lost_value(struct emitter *emitter, struct recipient *recipient,
                              struct span path)
{
    inbox_limits_count_drop(emitter, recipient, path);
    if (recipient->session->transport == MESH_TRANSPORT_MQTT) {
        sessions_close(emitter->env.sessions, recipient->session, CLOSE_REASON_QUEUE_LIMIT_REACHED,
                       span_text("the node had no memory for a change of a retained message while "
                                 "grants were suspended; raise memory.inboxes"));
        return;
    }
    /* It may turn out not to be readable, so its path is not disclosed. */
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct emit_subscription *own =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        const struct span selector = emit_selector_text(own->selector);
        if (own->group_bytes == 0 && selector_matches(selector, path))
            recipient_report_missed(emitter, recipient, selector, !selector_is_path(selector));
    }
}

static bool is_clearing(const struct emit_message *message)
{
    struct emit_delivery fields = {};
    if (message != nullptr)
        (void)emit_message_decode(message, &fields);
    return fields.clears;
}

void replay_note_missed(struct emitter *emitter, struct recipient *recipient, struct span path,
                        struct emit_message *message)
{
    const struct context *context = emitter->env.context;
    if (!replay_reserve(emitter, recipient)) {
        report_lost_value(emitter, recipient, path);
        return;
    }
    struct replay *replay = recipient->replay;
    forget_missed(emitter, replay, path);
    /* A replay can stand in for a value, but not for a clearing, which therefore gets more. */
    bool clears = is_clearing(message);
    uint64_t bytes_max = context->config->inbox_memory_max / (clears ? 1 : 2);
    if (context->memory.used[MEMORY_INBOXES] <= bytes_max &&
        add_missed(emitter, replay, path, message))
        return;
    if (clears) {
        report_lost_value(emitter, recipient, path);
        return;
    }
    hashmap_remove(&replay->passed, hashmap_key_of_bytes(&replay->passed, path));
    replay_again(emitter, recipient, path);
}

/* Returns a reference to the message of a missed value; nullptr: the topic has no value now. */
static struct emit_message *hold_missed(struct emitter *emitter, const struct missed_value *missed)
{
    struct retained_value value;
    if (missed->message != nullptr)
        return emit_message_hold(missed->message);
    if (!retained_values_find(emitter->env.topics, span_of(missed->path, missed->bytes), &value))
        return nullptr;
    return message_of_value(emitter, &value, 0);
}

/* Sends the readable ones as live messages. They wait for the inbox, which may have older messages
 * of their paths. Returns false if the next one has to wait. */
static bool send_missed(struct emitter *emitter, struct replay *replay, uint32_t *budget)
{
    struct recipient *recipient = replay->recipient;
    uint64_t now_ns = emit_now_ns(emitter);
    struct missed_value *missed;
    for (; *budget > 0 && (missed = EMIT_ITEM(replay->missed.first, missed_value, link)) != nullptr;
         --*budget) {
        if (holdback_is_needed(recipient) ||
            send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) == 0)
            return false;
        struct emit_message *message = hold_missed(emitter, missed);
        free_missed(emitter, replay, missed);
        if (message != nullptr && !emit_message_is_expired(message, now_ns) &&
            recipient_may_read(emitter, recipient, emit_message_path(message), false)) {
            const struct emit_delivery own = {.age_ms = emit_message_age_ms(message, now_ns)};
            replay_supersede(emitter, recipient, emit_message_path(message), true);
            recipient_send(emitter, recipient, emit_message_fields(message), &own,
                           emit_message_value(message));
        }
        emit_message_release(&emitter->store.pool, message);
    }
    return true;
}

/* -- turns -- */

static void end_replay(struct emitter *emitter, struct recipient *recipient)
{
    for (struct list_node *at = recipient->subscriptions.first;
         recipient->replay->late_until_ns != 0 && at != NULL; at = at->next)
        CONTAINER_OF(at, struct emit_subscription, of_recipient)->may_be_stale = false;
    replay_clear(emitter, recipient);
    following_update(emitter, recipient);
}

static void serve_replay(struct emitter *emitter, struct replay *replay)
{
    struct recipient *recipient = replay->recipient;
    broadcasts_catch_up(emitter, recipient); /* they may supersede stored values */
    if (!recipient_is_listening(recipient))  /* they could be outdated when it is back */
        clear_missed(emitter, replay);
    if (!recipient_can_send(emitter, recipient)) {
        move_replay(replay, NULL);
        return;
    }
    uint32_t *round = &emitter->replays.budget;
    uint32_t budget = *round < SLICE_BUDGET ? *round : SLICE_BUDGET;
    *round -= budget;
    bool has_space = send_missed(emitter, replay, &budget);
    has_space &= send_slice(emitter, replay, &budget);
    *round += budget;
    recipient_update(emitter);

    if (has_space && (has_due(replay) || replay->missed.count > 0)) {
        move_replay(replay, &emitter->replays.ready);
    } else if (!has_space || recipient->inbox.replays_waiting > 0) {
        move_replay(replay, &emitter->replays.blocked);
    } else if (replay->expected > 0) {
        move_replay(replay, NULL);
    } else {
        if (replay->wants_end)
            send_end(emitter, recipient);
        replay->wants_end = false;
        if (replay->late_until_ns > emit_now_ns(emitter))
            move_replay(replay, &emitter->replays.late);
        else
            end_replay(emitter, recipient);
    }
}

static void continue_replays(struct deadline *due)
{
    replay_update(due->owner);
}

void replay_update(struct emitter *emitter)
{
    uint64_t now_ns = emit_now_ns(emitter);
    struct list *ready = &emitter->replays.ready, *blocked = &emitter->replays.blocked;
    if (now_ns >= emitter->replays.round_ns) {
        emitter->replays.round_ns = now_ns + MS_NS;
        emitter->replays.budget = ROUND_BUDGET;
    }
    if (now_ns >= emitter->replays.blocked_ns) {
        emitter->replays.blocked_ns = now_ns + BLOCKED_MS * MS_NS;
        while (blocked->first != NULL)
            move_replay(EMIT_ITEM(blocked->first, replay, link), ready);
    }
    struct replay *late;
    while ((late = EMIT_ITEM(emitter->replays.late.first, replay, link)) != NULL &&
           late->late_until_ns <= now_ns)
        move_replay(late, ready);
    while (ready->first != NULL && emitter->replays.budget > 0)
        serve_replay(emitter, EMIT_ITEM(ready->first, replay, link));
    if (ready->first != NULL)
        emit_wake_at(emitter, EMIT_TIMER_REPLAY, continue_replays, emitter->replays.round_ns);
    else if (blocked->first != NULL)
        emit_wake_at(emitter, EMIT_TIMER_REPLAY, continue_replays, emitter->replays.blocked_ns);
    if ((late = EMIT_ITEM(emitter->replays.late.first, replay, link)) != NULL)
        emit_wake_at(emitter, EMIT_TIMER_REPLAY, continue_replays, late->late_until_ns);
}
