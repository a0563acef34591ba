/* recipient.c - the inbox fills at most half of the outbound queue, so replies never wait behind a
 * slow consumer.
 *
 * (R1) An entry is sent only after its ticket has committed, and in the order of positions.
 * (R2) read_topic is checked whenever a message leaves the inbox, which it does only if the client
 *      can receive it.
 * (R3) A durable session is sent only entries that are within its window at the replicas too, which
 *      learn of acknowledgements late. They can thus tell what its client may have. Replicas do not
 *      know which entries were reassigned or withheld, so while those extend the window, they are
 *      sent its end.
 * (R4) Copies of a session number their entries independently. A client that comes from another
 *      copy may still hold a level 2 position, and would discard a different message at it as a
 *      repeat. A stub therefore releases each position below releases_until before its first
 *      use. releases.h has the other precautions. */
#include "mesh/emit/delivery/recipient.h"

#include "mesh/emit/delivery/denials.h"
#include "mesh/emit/delivery/holdback.h"
#include "mesh/emit/delivery/losses.h"
#include "mesh/emit/delivery/releases.h"
#include "mesh/emit/publish/window.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/routing/group_load.h"
#include "mesh/emit/routing/groups.h"
#include "mesh/emit/subscriptions/cancellations.h"
#include "mesh/emit/subscriptions/downgrades.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

enum {
    CONGESTED_MS = 10,    /* a client reads half a default queue in about this time */
    PREFETCH_ENTRIES = 8, /* messages have left the cache when they are acknowledged */
    SHRINK_MS = 5000,     /* bursts that are closer together reuse their ring */
    /* A session that fails over gets an empty inbox. Its positions begin above the old ones, which
     * late ACKs may still name. */
    EPOCH_POSITION_BITS = 36,
    STALLED_MS = 1000,     /* a client that acknowledges nothing for this long may never do so */
    SHARED_AT_ONCE = 2048, /* entries that recipient_share_backlog visits */
};

struct recipient *recipient_get(struct emitter *emitter, struct session *session)
{
    struct recipient *recipient = recipient_find(emitter, session);
    if (recipient != NULL)
        return recipient;
    recipient = memory_new(&emitter->env.context->memory, MEMORY_TABLES, sizeof *recipient);
    if (recipient == NULL)
        return NULL;
    recipient->session = session;
    recipient->number = ++emitter->recipients.made;
    inbox_init(&recipient->inbox, ((uint64_t)(uint16_t)session->epoch << EPOCH_POSITION_BITS) + 1);
    return emitter->recipients.by_slot[session->slot] = recipient;
}

static void wake_congested(struct deadline *due)
{
    recipient_wake_all(due->owner, RECIPIENT_CONGESTED);
}

static void wake_slow(struct deadline *due)
{
    recipient_wake_all(due->owner, RECIPIENT_SLOW);
}

static inline void set_wait(struct emitter *emitter, struct recipient *recipient,
                            enum recipient_wait wait)
{
    if (recipient->wait == wait)
        return;
    if (recipient->wait != RECIPIENT_IDLE)
        list_remove(&emitter->recipients.waiting[recipient->wait], &recipient->waiting);
    if (wait != RECIPIENT_IDLE)
        list_append(&emitter->recipients.waiting[wait], &recipient->waiting);
    recipient->wait = wait;
    if (wait == RECIPIENT_CONGESTED)
        emit_wake_in(emitter, EMIT_TIMER_CONGESTED, wake_congested, CONGESTED_MS);
    if (wait == RECIPIENT_SLOW)
        emit_wake_in(emitter, EMIT_TIMER_SLOW, wake_slow, SLOW_START_STALL_MS / 4);
}

void recipient_free(struct emitter *emitter, struct recipient *recipient)
{
    require(recipient->subscriptions.count == 0 && recipient->replay == NULL);
    set_wait(emitter, recipient, RECIPIENT_IDLE);
    list_remove(&emitter->recipients.shrinking, &recipient->shrinking);
    group_load_forget(&emitter->group_load, recipient);
    holdback_clear(emitter, recipient);
    inbox_clear(&emitter->store, &recipient->inbox);
    losses_clear(emitter, recipient);
    downgrades_forget(emitter, recipient, UINT64_MAX);
    cancellations_drop(emitter, recipient, cancellations_count(recipient));
    while (recipient->keys.first != NULL)
        window_remove_key(emitter, recipient,
                          EMIT_ITEM(recipient->keys.first, window_key, of_recipient));
    emitter->recipients.by_slot[recipient->session->slot] = NULL;
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, recipient, sizeof *recipient);
}

bool recipient_is_paused(const struct emitter *emitter, const struct recipient *recipient)
{
    (void)sessions_permissions_of(emitter->env.sessions, recipient->session);
    return recipient->session->permissions.awaits_grants;
}

void recipient_wake(struct emitter *emitter, struct recipient *recipient)
{
    set_wait(emitter, recipient, RECIPIENT_READY);
}

void recipient_wake_all(struct emitter *emitter, enum recipient_wait wait)
{
    struct recipient *recipient;
    while ((recipient = EMIT_ITEM(emitter->recipients.waiting[wait].first, recipient, waiting)) !=
           NULL)
        recipient_wake(emitter, recipient);
}

/* -- level 0 -- */

void recipient_send_update(struct emitter *emitter, struct recipient *recipient,
                           const struct update *update)
{
    struct session *session = recipient->session;
    if (session->outbound.followers != NULL)
        fanout_catch_up(&session->outbound);
    sessions_send_update(emitter->env.sessions, session, update);
}

void recipient_send(struct emitter *emitter, struct recipient *recipient, struct span fields,
                    const struct emit_delivery *own, struct span value)
{
    struct writer writer;
    writer_init(&writer, emitter->tables.scratch, EMIT_SCRATCH_BYTES);
    writer_span(&writer, fields);
    schema_encode(&emit_delivery_schema, own, &writer);
    const struct outgoing message = {
        .kind = KIND_DELIVER,
        .encoded_fields = span_of(emitter->tables.scratch, EMIT_SCRATCH_BYTES - writer.left),
        .body = value,
        .is_copied = true,
    };
    sessions_send(emitter->env.sessions, recipient->session, &message);
    recipient->session->outbound.deliveries += !own->is_stub;
    if (!own->is_stub)
        count(emitter->env.context, COUNTER_emit_delivered);
}

void recipient_report_missed(struct emitter *emitter, struct recipient *recipient, struct span path,
                             bool is_selector)
{
    losses_add(emitter, recipient, path, is_selector, 1);
    if (recipient->wait == RECIPIENT_IDLE)
        set_wait(emitter, recipient, RECIPIENT_CONGESTED);
}

void recipient_note_loss(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    recipient_report_missed(emitter, recipient, path, false);
    count(emitter->env.context, COUNTER_emit_dropped_queue);
    recipient_note_drop(emitter, recipient, DROP_QUEUE_FULL, path);
}

/* -- the inbox -- */

static deadline_fn shrink_inboxes;

void recipient_charge(struct emitter *emitter, const struct recipient *recipient)
{
    quotas_set_usage(&emitter->env.sessions->quotas, recipient->session, QUOTA_INBOX_BYTES,
                     inbox_cost(&recipient->inbox));
}

void recipient_settle(struct emitter *emitter, struct recipient *recipient, uint64_t position)
{
    inbox_settle(&emitter->store, &recipient->inbox, position);
    recipient_charge(emitter, recipient);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX | RECIPIENT_CHANGED_LAZILY);
    if (recipient->inbox.count > 0 ||
        list_has(&emitter->recipients.shrinking, &recipient->shrinking))
        return;
    list_append(&emitter->recipients.shrinking, &recipient->shrinking);
    emit_wake_in(emitter, EMIT_TIMER_SHRINK, shrink_inboxes, SHRINK_MS);
}

/* Frees the rings of inboxes that are empty. */
static void shrink_inboxes(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct recipient *recipient;
    uint32_t left = context_slice(emitter->env.context, 8); /* about two milliseconds */
    while ((recipient = EMIT_ITEM(emitter->recipients.shrinking.first, recipient, shrinking)) !=
           NULL) {
        if (left-- == 0) {
            emit_wake_in(emitter, EMIT_TIMER_SHRINK, shrink_inboxes, 0);
            return;
        }
        list_remove(&emitter->recipients.shrinking, &recipient->shrinking);
        inbox_shrink(&emitter->store, &recipient->inbox);
    }
}

static bool is_expired(const struct emitter *emitter, const struct inbox_entry *entry)
{
    return !entry->was_sent && emit_message_is_expired(entry->message, emit_now_ns(emitter));
}

void recipient_drop_message(struct emitter *emitter, struct recipient *recipient, uint64_t position)
{
    struct inbox_entry *entry = inbox_at(&recipient->inbox, position);
    require(entry != NULL && entry->was_sent);
    inbox_release_message(&emitter->store, &recipient->inbox, entry);
    recipient_charge(emitter, recipient);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    entry->ticket = recipient->ticket;
}

void recipient_drop_expired(struct emitter *emitter, struct recipient *recipient, uint64_t from)
{
    const struct inbox *inbox = &recipient->inbox;
    for (uint64_t at = from > inbox->first ? from : inbox->first; at <= inbox->sent; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->message == NULL ||
            !emit_message_is_expired(entry->message, emit_now_ns(emitter)))
            continue;
        count(emitter->env.context, COUNTER_emit_expired);
        recipient_note_drop(emitter, recipient, DROP_EXPIRED, emit_message_path(entry->message));
        if (entry->level == EMIT_EXACTLY_ONCE)
            recipient_drop_message(emitter, recipient, at);
        else
            recipient_settle(emitter, recipient, at);
    }
}

static void trace_entry(const struct emitter *emitter, const struct recipient *recipient,
                        const char *event, uint64_t position)
{
    const struct inbox_entry *entry = inbox_at(&recipient->inbox, position);
    if (entry == NULL || entry->message == NULL)
        return;
    struct trace_row row = {.event = span_text(event),
                            .path = emit_message_path(entry->message),
                            .delivery = entry->level,
                            .position = position};
    if (!entry->was_sent)
        row.reason =
            span_text(sessions_is_attached(recipient->session) ? "unacknowledged" : "offline");
    client_events_trace(emitter->env.sessions, recipient->session, row);
}

void recipient_append(struct emitter *emitter, struct recipient *recipient,
                      const struct inbox_entry *entry)
{
    struct inbox *inbox = &recipient->inbox;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    if (inbox->count == 0 ||
        (recipient->admitted == inbox->next && inbox->count < recipient_window(recipient)))
        recipient->admitted = inbox->next + 1;
    if (inbox->first > recipient->timed_position) {
        recipient->timed_position = inbox->next;
        recipient->timed_ns = emit_now_ns(emitter);
    }
    inbox_put(&emitter->store, inbox, inbox->next, entry)->ticket = recipient->ticket;
    recipient_charge(emitter, recipient);
    if (entry->message != NULL && entry->message->queued_s == 0)
        entry->message->queued_s = context_now_s(emitter->env.context);
    if (client_events_are_traced(emitter->env.sessions) &&
        (!sessions_is_attached(recipient->session) || inbox->count > recipient_window(recipient)))
        trace_entry(emitter, recipient, "queued", inbox->next - 1);
    outbox_charge(emitter->env.context->outbox, OUTBOX_MESSAGE_WORK);
    if (recipient->wait == RECIPIENT_IDLE)
        recipient_wake(emitter, recipient);
}

static void send_entry(struct emitter *emitter, struct recipient *recipient, uint64_t position,
                       struct inbox_entry *entry)
{
    const struct emit_message *message = entry->message;
    recipient->progress_ns = emit_now_ns(emitter);
    entry->awaits_stub_ack = position < recipient->releases_until && message != NULL &&
                             entry->level == EMIT_EXACTLY_ONCE && !entry->was_sent; /* (R4) */
    if (message == NULL || entry->awaits_stub_ack) {
        const struct emit_delivery stub = {.position = position, .is_stub = true};
        recipient_send(emitter, recipient, (struct span){0}, &stub, (struct span){0});
    }
    if (message == NULL)
        return;
    if (entry->group != 0 && entry->tag == 0) { /* it may have come before its subscription */
        const struct emit_subscription *member =
            emit_subscription_of(emitter, recipient, entry->group);
        entry->tag = member == NULL ? 0 : member->tag;
    }
    const struct emit_delivery own = {.position = position,
                                      .delivery = entry->level,
                                      .age_ms = emit_message_age_ms(message, emit_now_ns(emitter)),
                                      .is_replay = entry->is_replay,
                                      .is_redelivery = entry->was_sent,
                                      .is_group = entry->group != 0,
                                      .tag = entry->tag};
    recipient_send(emitter, recipient, emit_message_fields(message), &own,
                   emit_message_value(message));
    entry->was_sent = true;
    if (position > recipient->inbox.sent)
        recipient->inbox.sent = position;
}

/* Returns what an entry that is due has to wait for; RECIPIENT_READY: nothing. */
static enum recipient_wait wait_of(const struct emitter *emitter, const struct recipient *recipient,
                                   const struct inbox_entry *entry)
{
    if (entry->ticket > emitter->gate.committed)
        return RECIPIENT_COMMITTING;
    return send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) == 0
               ? RECIPIENT_CONGESTED
               : RECIPIENT_READY;
}

/* Sends the held level 0 messages that are due. If the client has stopped acknowledging, all are
 * due up to the first retained one, whose value must come last. Returns false if one must wait. */
static bool send_held(struct emitter *emitter, struct recipient *recipient, bool is_stalled)
{
    uint64_t now_ns = emit_now_ns(emitter);
    struct held_message *held;
    while ((held = holdback_first(recipient)) != NULL &&
           (held->position <= recipient->inbox.cursor ||
            (is_stalled && !held->message->is_retained))) {
        const struct emit_message *message = held->message;
        const struct emit_delivery own = {.age_ms = emit_message_age_ms(message, now_ns),
                                          .is_group = held->is_group,
                                          .is_replay = held->is_replay,
                                          .tag = held->tag};
        if (send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) == 0 ||
            !emit_admit_copy(emitter, message))
            return false;
        if (emit_message_is_expired(message, now_ns)) {
            count(emitter->env.context, COUNTER_emit_expired);
            recipient_note_drop(emitter, recipient, DROP_EXPIRED, emit_message_path(message));
        } else if (!recipient_may_read(emitter, recipient, emit_message_path(message),
                                       message->is_event)) {
            count(emitter->env.context, COUNTER_emit_denied);
            recipient_note_drop(emitter, recipient, DROP_NOT_PERMITTED, emit_message_path(message));
        } else {
            recipient_send(emitter, recipient, emit_message_fields(message), &own,
                           emit_message_value(message));
        }
        holdback_remove(emitter, recipient, held);
    }
    return true;
}

/* Sends the due stubs from a position on. */
static enum recipient_wait send_stubs(struct emitter *emitter, struct recipient *recipient,
                                      uint64_t from, uint64_t to)
{
    struct inbox *inbox = &recipient->inbox;
    for (uint64_t at = from; inbox->stubs_due > 0 && at < to; at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || !entry->is_stub_due)
            continue;
        enum recipient_wait wait = wait_of(emitter, recipient, entry);
        if (wait != RECIPIENT_READY)
            return wait;
        send_entry(emitter, recipient, at, entry);
        entry->is_stub_due = false;
        inbox->stubs_due--;
    }
    return RECIPIENT_READY;
}

/* Decides on the entry at the cursor, and settles it if it must never be sent. */
static enum entry_verdict review_entry(struct emitter *emitter, struct recipient *recipient,
                                       const struct inbox_entry *entry)
{
    if (entry->message == NULL)
        return ENTRY_SENDABLE;
    if (is_expired(emitter, entry))
        count(emitter->env.context, COUNTER_emit_expired);
    else if (recipient_may_read(emitter, recipient, emit_message_path(entry->message),
                                entry->message->is_event))
        return ENTRY_SENDABLE;
    else
        return denials_review(emitter, recipient);
    recipient_note_drop(emitter, recipient, DROP_EXPIRED, emit_message_path(entry->message));
    recipient_settle(emitter, recipient, recipient->inbox.cursor);
    return ENTRY_DISCARDED;
}

/* Makes the entries that have entered the window wait for the acknowledgements before them (R3). */
static void admit_entries(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    uint32_t left = recipient_window(recipient) + inbox->skipped - inbox->in_flight;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    for (recipient->admitted = inbox->cursor; left > 0 && recipient->admitted < inbox->next;) {
        struct inbox_entry *entry = inbox_at(inbox, recipient->admitted++);
        if (entry == NULL)
            continue;
        entry->ticket = recipient->ticket;
        left--;
    }
    if (inbox->skipped > 0 && inbox->sent < recipient->admitted)
        inbox->sent = recipient->admitted - 1;
}

static bool is_stalled(const struct emitter *emitter, const struct recipient *recipient)
{
    return emit_now_ns(emitter) - recipient->progress_ns >= STALLED_MS * MS_NS;
}

/* Frees the oldest position, whose MQTT packet identifier the next entry needs, if the client has
 * evidently received that entry and skipped its acknowledgement. At level 1 it is delivered again,
 * unless it could replace a newer retained value. At level 2 it must not be, so it becomes a stub.
 * Returns RECIPIENT_READY if the position is free. */
static enum recipient_wait release_oldest(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    struct inbox_entry *entry = inbox_at(inbox, inbox->first);
    if (entry != NULL && inbox_is_withheld(entry))
        return denials_free_positions(emitter, recipient);
    if (entry == NULL || recipient->acknowledged < inbox->first + EMIT_POSITIONS_SPAN / 2)
        return RECIPIENT_IDLE;
    if (entry->is_overdue && (entry->is_stub_due || !is_stalled(emitter, recipient)))
        return RECIPIENT_CONGESTED; /* the answer to its stub would settle the next entry */
    emitter->env.context->counters[COUNTER_emit_ack_overdue] += !entry->is_overdue;
    sessions_log_congested(emitter->env.sessions, recipient->session,
                           "it has left a message unacknowledged while 65,535 others followed");
    if (entry->level == EMIT_EXACTLY_ONCE && (entry->message != NULL || entry->is_stub_due)) {
        inbox_make_stub(&emitter->store, inbox, inbox->first);
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
        entry->ticket = recipient->ticket;
        entry->is_overdue = true;
        return RECIPIENT_CONGESTED;
    }
    struct inbox_entry again = *entry;
    again.was_sent = false;
    if (again.message != NULL && !again.message->is_retained && !again.is_reassigned)
        recipient_append(emitter, recipient, &again);
    recipient_settle(emitter, recipient, inbox->first);
    recipient->admitted = 0; /* the replicas must know that before its identifier is reused */
    return RECIPIENT_READY;
}

/* A mosquitto bridge discards what exceeds its max_inflight_messages at QoS 2, without an error.
 * Before MQTT 5 it cannot announce that limit, so its default applies. */
static bool overruns_bridge(const struct recipient *recipient, const struct inbox_entry *entry)
{
    enum { BRIDGE_IN_FLIGHT_MAX = 20 };
    const struct session_terms *terms = recipient->session->terms;
    return entry->level == EMIT_EXACTLY_ONCE && terms != NULL && terms->is_old_bridge &&
           recipient->inbox.in_flight - recipient->inbox.skipped >= BRIDGE_IN_FLIGHT_MAX;
}

/* Returns whether a client with a keepalive has as many messages as it can process in time.
 * Otherwise the entry at the cursor is about to be sent. */
static bool is_at_slow_start_limit(struct emitter *emitter, struct recipient *recipient)
{
    struct slow_start *start = &recipient->slow_start;
    uint32_t in_flight = recipient->inbox.in_flight - recipient->inbox.skipped;
    if (in_flight + 1 < SLOW_START_MESSAGES || recipient->session->stats.keepalive_s == 0)
        return false;
    uint64_t now_ns = emit_now_ns(emitter);
    if (in_flight >= slow_start_limit(start) &&
        slow_start_note_silence(start, (now_ns - recipient->progress_ns) / MS_NS,
                                recipient->session->stats.keepalive_s,
                                recipient->acknowledged != 0 || recipient->has_published)) {
        recipient->progress_ns = now_ns;
        count(emitter->env.context, COUNTER_emit_limits_raised);
        sessions_log_congested(emitter->env.sessions, recipient->session,
                               "it has acknowledged none of its messages in flight, so it gets "
                               "more in case it collects a batch");
    }
    if (in_flight < slow_start_limit(start)) {
        slow_start_note_sent(start, recipient->inbox.cursor, in_flight + 1, now_ns);
        return false;
    }
    if (start->is_slow && !start->is_reported) {
        start->is_reported = true;
        count(emitter->env.context, COUNTER_emit_slow_clients);
        sessions_log_congested(emitter->env.sessions, recipient->session,
                               "it acknowledges slowly, so it gets only as many messages as it can "
                               "process in a third of its keepalive");
    }
    return true;
}

static enum recipient_wait send_waiting(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    uint32_t window = recipient_window(recipient);
    enum recipient_wait rest = RECIPIENT_READY;
    while (inbox->cursor < inbox->next && inbox->in_flight - inbox->skipped < window) {
        if (inbox->cursor - inbox->first >= EMIT_POSITIONS_SPAN) {
            enum recipient_wait wait = release_oldest(emitter, recipient);
            if (wait == RECIPIENT_IDLE)
                break;
            if (wait != RECIPIENT_READY)
                return wait;
        }
        if (holdback_first(recipient) != NULL && !send_held(emitter, recipient, false))
            return RECIPIENT_CONGESTED;
        struct inbox_entry *entry = inbox_at(inbox, inbox->cursor);
        if (entry != NULL && entry->is_reassigned && entry->group == 0) {
            recipient_settle(emitter, recipient, inbox->cursor); /* see recipient_reassign */
            continue;
        }
        if (entry != NULL && !entry->is_reassigned) {
            rest = is_at_slow_start_limit(emitter, recipient) ? RECIPIENT_SLOW : RECIPIENT_READY;
            if (rest == RECIPIENT_SLOW || overruns_bridge(recipient, entry))
                break;
            if (inbox->cursor >= recipient->admitted && recipient->session->is_durable)
                admit_entries(emitter, recipient);
            enum recipient_wait wait = wait_of(emitter, recipient, entry);
            if (wait != RECIPIENT_READY)
                return wait;
            enum entry_verdict verdict = review_entry(emitter, recipient, entry);
            if (verdict == ENTRY_WAITING)
                break;
            if (verdict != ENTRY_SENDABLE)
                continue;
            if (!emit_admit_copy(emitter, entry->message))
                return RECIPIENT_CONGESTED;
            send_entry(emitter, recipient, inbox->cursor, entry);
            if (entry->message != NULL &&
                !large_messages_fits(recipient->session,
                                     emit_message_value(entry->message).bytes)) {
                recipient_settle(emitter, recipient, inbox->cursor); /* it got MISSED instead */
                continue;
            }
        }
        inbox_advance(inbox);
    }
    if (holdback_first(recipient) == NULL)
        return rest;
    /* A stall raises the limit of the slow start, so level 0 need not overtake yet. */
    bool may_overtake = rest != RECIPIENT_SLOW && is_stalled(emitter, recipient);
    bool must_retry = !send_held(emitter, recipient, may_overtake);
    const struct held_message *held = holdback_first(recipient);
    return must_retry || (held != NULL && !held->message->is_retained) ? RECIPIENT_CONGESTED : rest;
}

bool recipient_can_send(const struct emitter *emitter, const struct recipient *recipient)
{
    return sessions_state(recipient->session) == SESSION_ACTIVE &&
           !recipient_is_frozen(recipient) && !recipient->holds_welcome &&
           recipient->hangup < HANGUP_LOST && !recipient_is_paused(emitter, recipient);
}

static enum recipient_wait serve_recipient(struct emitter *emitter, struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    recipient_charge(emitter, recipient); /* window.c may have settled a reassigned entry */
    if (!recipient_can_send(emitter, recipient)) {
        if (!sessions_is_attached(recipient->session) && recipient->session->is_durable)
            holdback_clear(emitter, recipient);
        return RECIPIENT_IDLE;
    }
    if (recipient->losses.first != NULL)
        losses_send(emitter, recipient);
    enum recipient_wait stubs = inbox->stubs_due == 0
                                    ? RECIPIENT_READY
                                    : send_stubs(emitter, recipient, inbox->first, inbox->cursor);
    enum recipient_wait others = send_waiting(emitter, recipient);
    if (recipient->foreign.end != 0 && !releases_send_foreign(emitter, recipient))
        return RECIPIENT_CONGESTED;
    if (recipient->losses.first != NULL || stubs == RECIPIENT_CONGESTED ||
        others == RECIPIENT_CONGESTED)
        return RECIPIENT_CONGESTED;
    if (stubs != RECIPIENT_READY)
        return stubs;
    return others == RECIPIENT_READY ? RECIPIENT_IDLE : others;
}

void recipient_update(struct emitter *emitter)
{
    const struct list *ready = &emitter->recipients.waiting[RECIPIENT_READY];
    struct recipient *recipient;
    while ((recipient = EMIT_ITEM(ready->first, recipient, waiting)) != NULL)
        set_wait(emitter, recipient, serve_recipient(emitter, recipient));
}

/* Returns whether the entry is a group's message that no other member may get, because this one's
 * client may have processed it. */
static bool is_bound_to_member(const struct inbox_entry *entry)
{
    return entry->group != 0 && entry->message != NULL && !entry->is_reassigned &&
           !recipient_may_reassign(entry);
}

void recipient_report_abandoned(struct emitter *emitter, const struct recipient *recipient)
{
    const struct session *session = recipient->session;
    uint64_t values[4] = {session->id.instance, session->id.serial, 0};
    for (uint64_t at = recipient->inbox.first; at < recipient->inbox.next; at++) {
        const struct inbox_entry *entry = inbox_at(&recipient->inbox, at);
        values[2] += entry != NULL && is_bound_to_member(entry);
    }
    emitter->env.context->counters[COUNTER_emit_unreached] += values[2];
    if (values[2] > 0)
        client_events_log(emitter->env.sessions, session, NOTICE_MESSAGES_ABANDONED, values,
                          (struct span[3]){session_table_principal(session)});
}

void recipient_mark_unread(struct recipient *recipient, uint64_t from)
{
    struct inbox *inbox = &recipient->inbox;
    for (uint64_t at = from > inbox->first ? from : inbox->first; at < inbox->cursor; at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && is_bound_to_member(entry))
            entry->was_sent = false;
    }
    inbox->unsent = 0; /* it is searched for again */
}

void recipient_acknowledge(struct emitter *emitter, struct recipient *recipient,
                           const struct emit_ack *ack)
{
    struct inbox *inbox = &recipient->inbox;
    if (ack->position >= inbox->next)
        return;
    uint64_t from = ack->position > inbox->first ? ack->position : inbox->first;
    uint64_t to = ack->position + ack->more + 1;
    to = to < inbox->next ? to : inbox->next;
    if (to - 1 > recipient->acknowledged)
        recipient->acknowledged = to - 1;
    if (inbox->cursor < inbox->next)
        recipient->progress_ns = emit_now_ns(emitter);
    if (recipient->slow_start.position != 0 && !ack->is_received)
        slow_start_note_acknowledged(&recipient->slow_start, to - 1,
                                     recipient->session->stats.keepalive_s, emit_now_ns(emitter));
    bool had_stubs = inbox->stubs_due > 0;
    for (uint64_t at = from; at < to; at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        const struct inbox_entry *later = inbox_at(inbox, at + PREFETCH_ENTRIES);
        if (later != NULL && later->message != NULL) { /* it may span two cache lines */
            __builtin_prefetch(CONTAINER_OF(later->message, struct shared_message, content));
            __builtin_prefetch(&later->message->bytes);
        }
        if (entry == NULL || !entry->was_sent)
            continue;
        bool is_for_stub = entry->awaits_stub_ack && !ack->is_received;
        entry->awaits_stub_ack = false;
        if (is_for_stub)
            continue;
        if (client_events_are_traced(emitter->env.sessions))
            trace_entry(emitter, recipient, "ack", at);
        if (!ack->is_received) {
            recipient_settle(emitter, recipient, at);
        } else if (entry->level == EMIT_EXACTLY_ONCE) {
            if (ack->is_declined && is_bound_to_member(entry))
                (void)window_reassign(emitter, entry->message, entry->group, entry->level,
                                      recipient->session->id);
            inbox_make_stub(&emitter->store, inbox, at);
            recipient_charge(emitter, recipient);
            emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
            entry->ticket = recipient->ticket;
        }
    }
    if (recipient->reported.count > 0)
        losses_confirm(emitter, recipient);
    if (recipient->foreign.end != 0)
        releases_acknowledge(emitter, recipient, ack);
    outbox_charge(emitter->env.context->outbox, from < to ? (uint32_t)(to - from) / 8 : 0);
    if (!had_stubs && recipient_can_send(emitter, recipient)) /* spares a scan of those in flight */
        (void)send_stubs(emitter, recipient, from, to);
    if (recipient->wait != RECIPIENT_COMMITTING &&
        (inbox->cursor < inbox->next || inbox->stubs_due > 0 || holdback_first(recipient) != NULL))
        recipient_wake(emitter, recipient);
}

static void note_stranded(struct emitter *emitter, struct recipient *recipient)
{
    if (recipient->has_stranded)
        return;
    recipient->has_stranded = true;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_LAZILY);
}

/* Keeps a reassigned entry in the inbox until another member has it. */
static void await_reassignment(struct recipient *recipient, struct inbox_entry *entry,
                               uint64_t position, struct window_entry *reassigned)
{
    recipient->reassigning++;
    reassigned->owner = emit_ref_of(recipient);
    reassigned->position = position;
    entry->is_reassigned = true;
}

/* Returns whether another node may have adopted the session and passed its messages on. After a
 * stall or a partition, this node can learn of a group's members before it learns of that copy. */
static bool may_have_other_copy(const struct emitter *emitter, const struct recipient *recipient)
{
    return recipient->session->is_durable &&
           (recipient->is_refusing || routing_pause_is_active(emitter) ||
            (emitter->hooks.may_lack_logins != NULL &&
             emitter->hooks.may_lack_logins(emitter->hooks.owner)));
}

static void reassign_from(struct emitter *emitter, struct recipient *recipient, uint64_t from,
                          uint64_t group, enum reassignment how)
{
    struct inbox *inbox = &recipient->inbox;
    const struct member_query query = {
        .sender = recipient->session->id, .omits_sender = true, .rank_min = MEMBER_CONNECTED};
    for (uint64_t at = from; at < inbox->next; at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        /* A connected client counts what it was sent toward its window until it acknowledges. */
        bool is_in_flight = at < inbox->cursor && entry != NULL && !entry->is_skipped &&
                            sessions_state(recipient->session) == SESSION_ACTIVE;
        if (entry == NULL || !recipient_may_reassign(entry) ||
            (group != 0 && entry->group != group) || (how == REASSIGN_IF_CONNECTED && is_in_flight))
            continue;
        if (how == REASSIGN_IF_CONNECTED && (may_have_other_copy(emitter, recipient) ||
                                             !groups_has_member(emitter, entry->group, &query))) {
            note_stranded(emitter, recipient);
            continue;
        }
        struct window_entry *reassigned =
            window_reassign(emitter, entry->message, entry->group, entry->level, query.sender);
        /* The window has no replica, so the entry must outlive this node until it is passed on. */
        if (how != REASSIGN_ALL || (recipient->is_tracked && !is_in_flight)) {
            await_reassignment(recipient, entry, at, reassigned);
        } else if (is_in_flight) { /* it only awaits its ACK, and is never sent again */
            entry->is_reassigned = true;
            entry->group = 0;
        } else {
            recipient_settle(emitter, recipient, at);
        }
    }
    recipient_wake(emitter, recipient);
}

void recipient_reassign(struct emitter *emitter, struct recipient *recipient, uint64_t group,
                        enum reassignment how)
{
    if (how == REASSIGN_IF_CONNECTED &&
        recipient_is_frozen(recipient)) /* its next host has them too */
        return;
    reassign_from(emitter, recipient, recipient->inbox.first, group, how);
}

void recipient_reassign_last(struct emitter *emitter, struct recipient *recipient)
{
    reassign_from(emitter, recipient, recipient->inbox.next - 1, 0, REASSIGN_IF_CONNECTED);
}

void recipient_reassign_stranded(struct emitter *emitter, struct recipient *recipient)
{
    /* A member that is still busy would refuse the same messages every second. */
    const struct member_query query = {.sender = recipient->session->id,
                                       .omits_sender = true,
                                       .rank_min = recipient->has_returned ? MEMBER_AVAILABLE
                                                                           : MEMBER_CONNECTED};
    for (struct list_node *at = recipient->subscriptions.first; at != NULL; at = at->next) {
        const struct emit_subscription *member =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        if (member->group_bytes > 0 && groups_has_member(emitter, member->id, &query)) {
            recipient->has_stranded = recipient->has_returned = false;
            recipient_reassign(emitter, recipient, 0, REASSIGN_IF_CONNECTED);
            return;
        }
    }
}

void recipient_share_backlog(struct emitter *emitter, struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    const struct member_query query = {
        .sender = recipient->session->id, .omits_sender = true, .rank_min = MEMBER_AVAILABLE};
    uint32_t left = (inbox->count - inbox->in_flight + 1) / 2, visits = 0;
    uint64_t at = inbox->cursor, busy_group = 0;
    if (recipient->reassigning > 0)
        return;
    for (; at < inbox->next && left > 0 && visits < SHARED_AT_ONCE && !window_is_full(emitter);
         at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        visits += entry != NULL;
        if (entry == NULL || entry->was_sent || entry->level != EMIT_AT_LEAST_ONCE ||
            !recipient_may_reassign(entry) || entry->group == busy_group)
            continue;
        if (!groups_has_member(emitter, entry->group, &query)) {
            busy_group = entry->group;
            continue;
        }
        await_reassignment(
            recipient, entry, at,
            window_reassign(emitter, entry->message, entry->group, entry->level, query.sender));
        left--;
    }
    outbox_charge(emitter->env.context->outbox, (uint32_t)(at - inbox->cursor) / 8);
}

void recipient_restart(struct emitter *emitter, struct recipient *recipient)
{
    recipient->connection++;
    recipient->is_being_replaced = false;
    recipient->hangup = HANGUP_NONE;
    recipient->unanswered = 0;
    recipient->fence = ERROR_OK;
    recipient->accepted_seq = 0;
    recipient->has_stranded = recipient->has_returned = false;
    recipient->admitted = 0; /* its window may differ */
    losses_clear(emitter, recipient);
    holdback_clear(emitter, recipient);
    recipient->acknowledged = recipient->withheld.from = 0;
    recipient->foreign.cursor = recipient->foreign.from;
    recipient->slow_start = (struct slow_start){0};
    inbox_rewind(&recipient->inbox);
    recipient_wake(emitter, recipient);
}

static size_t table_bytes(const struct emitter *emitter)
{
    return sessions_capacity(emitter->env.sessions) * sizeof(struct recipient *);
}

void recipient_init_table(struct emitter *emitter)
{
    emitter->recipients.by_slot =
        memory_new(&emitter->env.context->memory, MEMORY_TABLES, table_bytes(emitter));
}

void recipient_clear_table(struct emitter *emitter)
{
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, emitter->recipients.by_slot,
                table_bytes(emitter));
}
