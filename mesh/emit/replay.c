/* replay.c - round-robin over the sessions, one subscription of each at a time. */
#include "mesh/emit/replay.h"

#include "mesh/emit/following.h"
#include "mesh/emit/recipient.h"
#include "mesh/topics/retained_values.h"
#include "proto/path.h"

enum {
    ROUND_BUDGET = 2048, /* topics visited in a millisecond, which takes about as long */
    SLICE_BUDGET = 256,
    BLOCKED_MS = 5,
    LATE_MS =
        15000, /* a write whose sequencer was lost succeeds at its successor within this time */
};

struct replay {
    struct recipient *recipient;
    struct list *list; /* of emitter->replays that `link` is in; NULL: none */
    struct list_node link;
    struct list due;       /* subscriptions; the first is being sent */
    uint32_t expected;     /* subscriptions that await their reply */
    uint64_t barrier;      /* none of them waits for an earlier one */
    struct hashmap passed; /* from a path to recipient->subscribes at its last live value */
    bool wants_end;
    uint64_t late_until_ns; /* its barrier was incomplete: see replay_late_value */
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
    hashmap_init_trusted(&replay->passed, memory, MEMORY_TABLES,
                         emitter->index.trie.by_segment.salt);
    recipient->replay = replay;
    move_replay(replay, &emitter->replays.ready); /* which frees it if it stays unused */
    return true;
}

void replay_clear(struct emitter *emitter, struct recipient *recipient)
{
    struct replay *replay = recipient->replay;
    if (replay == NULL)
        return;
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

void replay_cancel(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct replay *replay = subscription->recipient->replay;
    if (subscription->replay_state == REPLAY_NONE)
        return;
    if (replay->due.first == &subscription->of_replay)
        replay->cursor.bytes = 0;
    list_remove(&replay->due, &subscription->of_replay);
    replay->expected -= subscription->replay_state == REPLAY_AWAITS_REPLY;
    subscription->replay_state = REPLAY_NONE;
    emit_note_change(emitter, subscription->recipient,
                     RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
    replay_wake(emitter, subscription->recipient);
}

void replay_expect(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct replay *replay = subscription->recipient->replay;
    replay_cancel(emitter, subscription);
    subscription->replay_state = REPLAY_AWAITS_REPLY;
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
        list_append(&replay->due, &subscription->of_replay);
        /* Later barriers may have started or passed since its own. */
        subscription->may_be_stale = emitter->barrier.incomplete >= replay->barrier;
        if (subscription->may_be_stale)
            emitter->replays.late_until_ns = replay->late_until_ns =
                emit_now_ns(emitter) + LATE_MS * MS_NS;
    }
    replay->wants_end = replay->wants_end || wants_end;
    replay_wake(emitter, recipient);
}

void replay_withdraw(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    const struct inbox *inbox = &recipient->inbox;
    uint32_t left = inbox->replays_waiting;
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
    const struct mesh_config *config = emitter->env.context->config;
    const struct inbox *inbox = &recipient->inbox;
    /* Live messages may keep more than a quarter filled, so then one value at a time passes. */
    bool is_short =
        inbox->count < config->inbox_messages / 4 && inbox->bytes < config->inbox_bytes / 4;
    return (is_short || inbox->replays_waiting == 0) &&
           recipient_has_space(emitter, recipient, bytes);
}

/* Queues one value. Returns false if it has to wait. */
static bool send_value(struct emitter *emitter, struct replay *replay,
                       const struct emit_subscription *subscription,
                       const struct retained_value *value)
{
    struct recipient *recipient = replay->recipient;
    uint8_t level = emit_lower_level(subscription->level, value->level);
    size_t bytes = value->path.bytes + value->headers.bytes + value->value.bytes;
    if (level == 0 ? !has_queue_space(replay) : !has_inbox_space(emitter, recipient, bytes))
        return false;

    const struct emit_delivery fields = {.path = value->path,
                                         .type = value->type,
                                         .headers = value->headers,
                                         .ttl_ms = value->ttl_ms,
                                         .is_retained = value->is_emitted};
    struct emit_message *message =
        emit_message_new(&emitter->store.pool, &fields, value->value, level,
                         emit_message_expiry_ns(emit_now_ns(emitter), value->ttl_ms, 0));
    if (level == 0) {
        const struct emit_delivery own = {.is_replay = true, .tag = subscription->tag};
        recipient_send(emitter, recipient, emit_message_fields(message), &own, value->value);
        replay->queued++;
        replay->queued_bytes += message->bytes;
        replay->queued_total = recipient->session->outbound.queued_total;
    } else {
        const struct inbox_entry entry = {
            .message = message, .tag = subscription->tag, .level = level, .is_replay = true};
        recipient_append(emitter, recipient, &entry);
    }
    emit_message_release(&emitter->store.pool, message);
    return true;
}

/* Sends values within the budget. Returns false if the session has no space for the next one. */
static bool send_slice(struct emitter *emitter, struct replay *replay, uint32_t *budget)
{
    struct emit_subscription *subscription;
    while (*budget > 0 &&
           (subscription = EMIT_ITEM(replay->due.first, emit_subscription, of_replay)) != NULL) {
        struct span selector = emit_selector_text(subscription->selector);
        struct retained_value value;
        enum retained_scan scan =
            retained_values_next(emitter->env.topics, selector, &replay->cursor, budget, &value);
        if (scan == RETAINED_END)
            replay_cancel(emitter, subscription);
        if (scan != RETAINED_FOUND)
            continue;
        if (!interest_index_is_hidden(selector, value.path) &&
            recipient_may_read(emitter, replay->recipient, value.path) &&
            !is_superseded(replay, subscription, value.path) &&
            !send_value(emitter, replay, subscription, &value))
            return false;
        retained_values_pass(&replay->cursor, value.path);
        uint32_t cost = (uint32_t)(value.value.bytes / 1024);
        *budget -= cost < *budget ? cost : *budget;
    }
    return true;
}

void replay_late_value(struct emitter *emitter, struct emit_subscription *subscription,
                       const struct retained_value *value)
{
    struct recipient *recipient = subscription->recipient;
    struct replay *replay = recipient->replay;
    if (!subscription->may_be_stale || replay == NULL || !recipient_is_listening(recipient) ||
        subscription->replay_state == REPLAY_AWAITS_REPLY ||
        !recipient_may_read(emitter, recipient, value->path) ||
        is_superseded(replay, subscription, value->path))
        return;
    /* If the replay has yet to reach the path, it sends this value. */
    if (subscription->replay_state == REPLAY_DUE &&
        (replay->due.first != &subscription->of_replay ||
         !retained_values_has_passed(&replay->cursor, value->path)))
        return;
    replay_withdraw(emitter, recipient, value->path);
    if (send_value(emitter, replay, subscription, value))
        return;
    replay_expect(emitter, subscription); /* there is no space now, so all is replayed again */
    replay_start(emitter, recipient, subscription, false);
    subscription->may_be_stale = true;
}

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
    if (!recipient_can_send(emitter, recipient)) {
        move_replay(replay, NULL);
        return;
    }
    uint32_t *round = &emitter->replays.budget;
    uint32_t budget = *round < SLICE_BUDGET ? *round : SLICE_BUDGET;
    *round -= budget;
    bool has_space = send_slice(emitter, replay, &budget);
    *round += budget;
    recipient_update(emitter);

    if (has_space && replay->due.count > 0) {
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
