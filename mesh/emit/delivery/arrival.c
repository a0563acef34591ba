/* arrival.c - first collects the matching sessions with their highest level, and then delivers.
 *
 * (A1) Outside groups, a session receives a message once, however many subscriptions match.
 * (A2) A durable session receives levels 1 and 2 only by address, so that they can follow it.
 * (A3) Its level 0 subscriptions are served with the node's. A sender that assumes a higher level
 *      addresses it too, and then the copy that comes second is dropped. */
#include "mesh/emit/delivery/arrival.h"

#include "mesh/emit/delivery/broadcasts.h"
#include "mesh/emit/delivery/denials.h"
#include "mesh/emit/delivery/holdback.h"
#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/routing/group_load.h"
#include "mesh/emit/routing/groups.h"
#include "mesh/emit/state.h"
#include "mesh/emit/subscriptions/cancellations.h"
#include "mesh/emit/subscriptions/downgrades.h"
#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/emit/subscriptions/replay.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/sessions/session_terms.h"
#include "proto/hash.h"

struct shared_message *arrival_share(struct arrival *arrival)
{
    if (arrival->shared != NULL)
        return arrival->shared;
    struct outgoing message = {.kind = KIND_DELIVER, .body = arrival->value};
    if (arrival->encoded.bytes == 0) {
        message.schema = &emit_delivery_schema;
        message.fields = arrival->fields;
    } else {
        message.encoded_fields =
            span_of(arrival->encoded.data + MESSAGE_HEADER_BYTES,
                    arrival->encoded.bytes - MESSAGE_HEADER_BYTES - arrival->value.bytes);
    }
    return arrival->shared = conflation_share(arrival->emitter->env.context->outbox, &message);
}

static struct emit_message *hold_message(struct arrival *arrival)
{
    if (arrival->message == NULL)
        arrival->message = emit_message_new(&arrival->emitter->store.pool, arrival->fields,
                                            arrival->value, arrival->level, arrival->expires_ns);
    return arrival->message;
}

void arrival_clear(struct arrival *arrival)
{
    conflation_unshare(arrival->emitter->env.context->outbox, &arrival->shared);
    emit_message_release(&arrival->emitter->store.pool, arrival->message);
    arrival->message = NULL;
}

static bool is_expired(const struct arrival *arrival)
{
    if (arrival->expires_ns == 0 || arrival->expires_ns > emit_now_ns(arrival->emitter))
        return false;
    count(arrival->emitter->env.context, COUNTER_emit_expired);
    return true;
}

static bool is_retry(const struct arrival *arrival)
{
    const struct emit_delivery *fields = arrival->fields;
    return fields->origin != 0 &&
           (fields->origin != arrival->origin || fields->seq != arrival->seq);
}

/* A retry keeps the identity of its first attempt, and either of them may come first. */
static bool has_other_attempt(const struct arrival *arrival, const struct marks *marks)
{
    uint64_t origin = arrival->fields->origin, seq = arrival->fields->seq;
    return is_retry(arrival) ? !marks_lack(marks, origin, seq)
                             : marks_have_retry(marks, origin, seq);
}

/* A retained retry that fills a gap is older than messages that came here before it, so it leaves
 * its subscribers with an outdated value. The publisher retries those too, and their duplicates are
 * then replayed. Such a path is recorded as a retry, under an origin that no node has. */
static struct mark_retry outdated_path_of(const struct arrival *arrival)
{
    return (struct mark_retry){.origin = arrival->fields->origin + arrival->origin,
                               .seq = hash_fnv1a(HASH_FNV1A_SEED, arrival->fields->path)};
}

static bool is_path_outdated(const struct arrival *arrival, const struct marks *marks)
{
    const struct mark_retry path = outdated_path_of(arrival);
    return marks_have_retry(marks, path.origin, path.seq);
}

static void note_retry(const struct arrival *arrival, struct marks *marks)
{
    struct context *context = arrival->emitter->env.context;
    const struct emit_delivery *fields = arrival->fields;
    const struct mark *mark = marks_find(marks, fields->origin);
    if (fields->is_retained && mark != NULL && mark->seq > fields->seq) {
        const struct mark_retry path = outdated_path_of(arrival);
        marks_add_retry(marks, context, path.origin, path.seq);
    }
    marks_add_retry(marks, context, fields->origin, fields->seq);
}

static bool is_first_attempt(const struct arrival *arrival, struct marks *marks)
{
    if (has_other_attempt(arrival, marks))
        return false;
    if (is_retry(arrival))
        note_retry(arrival, marks);
    return true;
}

static inline bool is_duplicate(const struct arrival *arrival, struct marks *marks,
                                bool is_continued, bool is_for_group)
{
    struct context *context = arrival->emitter->env.context;
    return arrival->seq != 0 &&
           !(marks_admit(marks, context, arrival->origin, arrival->seq, is_continued) &&
             (is_for_group || is_first_attempt(arrival, marks)));
}

/* A retained message may fill the whole queue, because its subscribers would keep an old value. */
static struct update update_of(struct arrival *arrival)
{
    return (struct update){.message = arrival_share(arrival),
                           .key = UPDATE_KEY_EMITTED,
                           .policy = TOPIC_POLICY_OFF,
                           .is_deferrable = !arrival->fields->is_retained};
}

static bool has_replay(const struct recipient *recipient)
{
    return recipient->replay != NULL || recipient->inbox.replays_waiting > 0;
}

static inline void supersede_replay(const struct arrival *arrival, struct recipient *recipient)
{
    if (arrival->is_stored)
        replay_withdraw(arrival->emitter, recipient, arrival->fields->path);
    else if (arrival->fields->is_retained && has_replay(recipient))
        replay_supersede(arrival->emitter, recipient, arrival->fields->path, true);
}

static void hold_back(struct arrival *arrival, struct recipient *recipient,
                      const struct emit_subscription *member)
{
    struct emitter *emitter = arrival->emitter;
    bool is_shared = arrival->message != NULL && arrival->level == 0 && !arrival->is_uncharged;
    arrival->is_uncharged = false;
    if (!holdback_push(emitter, recipient, hold_message(arrival), is_shared, member))
        recipient_note_loss(emitter, recipient, arrival->fields->path);
    else if (member == NULL)
        supersede_replay(arrival, recipient);
    if (recipient->wait == RECIPIENT_IDLE)
        recipient_wake(emitter, recipient);
}

static void send_at_most_once(struct arrival *arrival, struct recipient *recipient,
                              const struct emit_subscription *member)
{
    struct emitter *emitter = arrival->emitter;
    const struct update update = update_of(arrival);
    bool is_full = send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) == 0;
    if (update.message == NULL || (is_full && (update.is_deferrable || member != NULL))) {
        recipient_note_loss(emitter, recipient, arrival->fields->path);
    } else if (member != NULL) {
        const struct emit_delivery own = {.is_group = true, .tag = member->tag};
        struct span fields = span_of(update.message->content + MESSAGE_HEADER_BYTES,
                                     update.message->head_bytes - MESSAGE_HEADER_BYTES);
        recipient_send(emitter, recipient, fields, &own, arrival->value);
    } else {
        supersede_replay(arrival, recipient);
        recipient_send_update(emitter, recipient, &update);
        count(emitter->env.context, COUNTER_emit_delivered);
    }
}

static bool awaits_grants(const struct emitter *emitter, const struct recipient *recipient,
                          struct span path)
{
    return recipient_is_listening(recipient) &&
           sessions_awaits_grants(emitter->env.sessions, recipient->session, PERMISSION_READ_TOPIC,
                                  path);
}

/* Drops a message that the session may not read, unless its inbox is to keep it until the
 * permission is checked again. */
static bool drop_denied(struct arrival *arrival, struct recipient *recipient, uint8_t level,
                        bool is_for_group)
{
    struct emitter *emitter = arrival->emitter;
    if (level > 0 && recipient_is_paused(emitter, recipient)) {
        if (recipient->unchecked == 0)
            recipient->unchecked = recipient->inbox.next;
        return false;
    }
    if (level > 0 && (is_for_group ? denials_spare_subscriptions(emitter, recipient->session)
                                   : denials_accept(emitter, recipient, arrival->fields->path,
                                                    arrival->matches)))
        return false;
    if (arrival->fields->is_retained && !is_for_group &&
        awaits_grants(emitter, recipient, arrival->fields->path))
        replay_note_missed(emitter, recipient, arrival->fields->path, hold_message(arrival));
    count(emitter->env.context, COUNTER_emit_denied);
    recipient_note_drop(emitter, recipient, DROP_NOT_PERMITTED, arrival->fields->path);
    return true;
}

/* Delivers to a session, or to its subscription in a group. */
static enum error deliver(struct arrival *arrival, struct recipient *recipient, uint8_t level,
                          const struct emit_subscription *member)
{
    struct emitter *emitter = arrival->emitter;
    if (!recipient_may_read(emitter, recipient, arrival->fields->path, arrival->fields->is_event) &&
        drop_denied(arrival, recipient, level, member != NULL))
        return ERROR_UNHANDLED;
    if (member != NULL) {
        if (level > 0 && sessions_is_attached(recipient->session) &&
            !large_messages_fits(recipient->session, arrival->value.bytes)) {
            large_messages_report(emitter->env.sessions, recipient->session);
            return ERROR_LIMIT_REACHED; /* another member may take it */
        }
        group_load_watch(emitter, recipient);
    }
    if (level == 0) {
        /* A group has chosen this member, so nobody else would get the message. */
        if (!recipient_is_listening(recipient) || (recipient->skips_level_0 && member == NULL))
            return ERROR_UNHANDLED;
        if (holdback_is_needed(recipient))
            hold_back(arrival, recipient, member);
        else
            send_at_most_once(arrival, recipient, member);
        return ERROR_OK;
    }
    const struct inbox_entry entry = {.message = hold_message(arrival),
                                      .tag = member == NULL ? 0 : member->tag,
                                      .group = member == NULL ? 0 : member->id,
                                      .level = level};
    /* Another member of the group may take it. */
    if (member != NULL ? !inbox_limits_has_space(emitter, recipient, entry.message->bytes)
                       : !inbox_limits_admit(emitter, recipient, entry.message)) {
        if (member == NULL)
            emit_note_refusal(emitter, recipient->session, entry.message);
        return ERROR_LIMIT_REACHED;
    }
    if (member == NULL && arrival->fields->is_retained && recipient->replay != NULL)
        replay_supersede(emitter, recipient, arrival->fields->path, false);
    recipient_append(emitter, recipient, &entry);
    if (member != NULL &&
        !sessions_is_attached(recipient->session)) /* the sender didn't know yet */
        recipient_reassign_last(emitter, recipient);
    return ERROR_OK;
}

/* Returns whether this copy may be older than its session's membership in a group that has no other
 * member. A merge will bring the membership, but not the messages that were refused. */
static bool may_be_only_member(struct emitter *emitter, const struct recipient *recipient,
                               uint64_t group)
{
    const struct member_query others = {
        .sender = recipient->session->id, .omits_sender = true, .rank_min = MEMBER_REFUSING};
    /* If no other session is a member, any member that is listed is another copy of this one. */
    const struct member_query any = {.rank_min = MEMBER_REFUSING};
    return recipient->session->is_durable &&
           emit_subscription_of(emitter, recipient, group) == NULL &&
           cancellations_find(recipient, group) == 0 &&
           !groups_has_member(emitter, group, &others) &&
           (recipient->may_be_outdated || groups_has_member(emitter, group, &any));
}

/* Returns whether a message that matches none of a session's subscriptions may be for one that
 * another copy has. A merge will bring that subscription, but not the messages that were dropped.
 * If the client has never unsubscribed, nothing else explains why the sender has addressed it. */
static bool may_lack_subscription(const struct arrival *arrival, const struct recipient *recipient)
{
    if (recipient->may_be_outdated)
        return true;
    if (cancellations_count(recipient) == 0)
        return recipient->session->is_durable && recipient->session->terms->expiry_s > 0;
    return emit_subscriptions_is_listed(recipient, arrival->matches, arrival->fields->path);
}

static enum error deliver_addressed(struct arrival *arrival, struct recipient *recipient,
                                    const struct emit_target *target)
{
    if (target->group != 0) {
        const struct emit_subscription *member =
            emit_subscription_of(arrival->emitter, recipient, target->group);
        if (target->is_dropped && member != NULL)
            inbox_limits_report_group_drop(arrival->emitter, recipient, hold_message(arrival));
        if (target->is_dropped)
            return ERROR_LIMIT_REACHED;
        if (member != NULL && !member->is_suspended)
            return deliver(arrival, recipient, emit_lower_level(target->delivery, member->level),
                           member);
    }
    if (target->is_inherited)
        return deliver(arrival, recipient, target->delivery, NULL);
    if (target->group != 0 && may_be_only_member(arrival->emitter, recipient, target->group))
        return deliver(arrival, recipient, target->delivery,
                       &(struct emit_subscription){.id = target->group});
    if (target->group != 0)
        return ERROR_UNHANDLED;
    if (arrival->fields->is_retained && !arrival->is_recorded) {
        arrival->is_recorded = true;
        last_retained_record(arrival->emitter, arrival->fields, arrival->value, false);
    }
    int level = emit_subscriptions_level(arrival->emitter, recipient, arrival->matches);
    if (level < 0 && !may_lack_subscription(arrival, recipient))
        return ERROR_UNHANDLED;
    if (level < 0)
        return deliver(arrival, recipient, target->delivery, NULL);
    if (level == 0 &&
        !marks_lack(&arrival->emitter->marks, arrival->fields->origin, arrival->fields->seq)) {
        count(arrival->emitter->env.context, COUNTER_emit_deduplicated); /* (A3) */
        return ERROR_OK;
    }
    if (level == 0)
        level = downgrades_level(arrival->emitter, recipient, arrival->fields->path);
    return deliver(arrival, recipient, emit_lower_level(target->delivery, (uint8_t)level), NULL);
}

/* Checks a hint that arrives out of order. Its origin's mark shows whether that node has delivered
 * it too, unless the message was addressed to an earlier session. */
static bool is_repeated_hint(const struct arrival *arrival, struct marks *marks,
                             const struct emit_target *target)
{
    uint64_t origin = arrival->fields->origin, seq = arrival->fields->seq;
    if (target->is_inherited ? marks_have_retry(marks, origin, seq)
                             : !marks_lack(marks, origin, seq)) {
        count(arrival->emitter->env.context, COUNTER_emit_deduplicated);
        return true;
    }
    marks_add_retry(marks, arrival->emitter->env.context, origin, seq);
    return false;
}

/* A member that considered this node dead has sent the session's messages to another copy. That one
 * may merge only after newer messages have raised the mark here, so the mark needs a gap. */
static void note_link_breaks(struct emitter *emitter, struct recipient *recipient)
{
    struct marks *marks = &recipient->inbox.marks;
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        if (recipient->session->is_durable && peer->in.last_break > recipient->link_breaks &&
            (peer->returned_ns != 0 || marks_find(marks, peer->instance) != NULL))
            marks_list_gap(marks, emitter->env.context, peer->instance);
    }
    recipient->link_breaks = emitter->receiver.link_breaks;
}

/* Replays a duplicate to the matching subscription with the highest level that wants replays.
 * With must_be_newer, it does so only above level 0, and if none is older than the last loss. */
static void replay_duplicate(struct arrival *arrival, const struct recipient *recipient,
                             bool must_be_newer)
{
    struct emitter *emitter = arrival->emitter;
    const struct emit_subscription *best = NULL;
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        const struct emit_subscription *own =
            node->local == NULL ? NULL : emit_subscription_of(emitter, recipient, node->local->id);
        if (own == NULL)
            continue;
        if (must_be_newer && own->unknown_until <= emitter->retained.barrier_at_loss)
            return;
        if (own->wants_replay && (best == NULL || own->level > best->level))
            best = own;
    }
    if (best != NULL && (best->level > 0 || !must_be_newer))
        replay_message(emitter, best, hold_message(arrival));
}

/* Returns whether a duplicate is a retained message whose value some subscribers may lack, because
 * its origin was lost or its path is outdated. It returns true once per message. */
static bool admit_duplicate(const struct arrival *arrival, struct marks *marks)
{
    struct emitter *emitter = arrival->emitter;
    const struct emit_delivery *fields = arrival->fields;
    if (!fields->is_retained || marks_have_retry(marks, fields->origin, fields->seq) ||
        (emit_peer_of(emitter, fields->origin) != NULL && !is_path_outdated(arrival, marks)) ||
        is_expired(arrival))
        return false;
    marks_add_retry(marks, emitter->env.context, fields->origin, fields->seq);
    return true;
}

/* Returns whether a duplicate is the retry of a retained message whose write has failed at a node
 * that is still a member. It can come at any time after the first attempt. */
static bool is_retry_of_write(const struct arrival *arrival)
{
    return arrival->fields->is_retained && is_retry(arrival) &&
           emit_peer_of(arrival->emitter, arrival->fields->origin) != NULL && !is_expired(arrival);
}

/* Does for a durable session what deliver_to_newer does for others. Its mark has passed the first
 * attempt, but a subscription made since then may have had neither that nor the value. */
static void replay_to_newer(struct arrival *arrival, struct recipient *recipient)
{
    struct marks *marks = &recipient->inbox.marks;
    if (!is_retry(arrival) || !admit_duplicate(arrival, marks)) {
        if (is_retry_of_write(arrival))
            replay_retry(arrival->emitter, recipient, arrival->matches, hold_message(arrival));
        return;
    }
    bool is_outdated = is_path_outdated(arrival, marks);
    if (is_outdated || arrival->value.bytes > 0)
        replay_duplicate(arrival, recipient, !is_outdated);
}

/* Returns whether a member has accepted another attempt of a level 2 message's publisher. A message
 * that another member passes on is no attempt: it can return to one that has had it before. */
static bool has_group_attempt(const struct arrival *arrival, const struct marks *marks,
                              const struct emit_target *target)
{
    uint64_t origin = arrival->fields->origin, seq = arrival->fields->seq;
    if (is_retry(arrival) && !target->is_repeat)
        return false;
    return marks_have_retry(marks, marks_group_origin(origin, target->group), seq) ||
           (target->is_repeat && marks_have_passed(marks, origin, seq) &&
            !marks_have_refusal(marks, origin, seq, target->group));
}

/* Returns whether a job that is passed on still waits in this inbox. A failure can leave it with
 * several members or copies, which then pass it on within moments of each other. */
static bool holds_job(const struct arrival *arrival, const struct inbox *inbox, uint64_t group)
{
    enum { SEARCHED_MAX = 1024 };
    uint64_t origin = arrival->fields->origin, seq = arrival->fields->seq;
    if (!is_retry(arrival) ||
        !marks_have_retry(&inbox->marks, marks_group_origin(origin, group), seq))
        return false;
    for (uint64_t at = inbox->next; at > inbox->first && inbox->next - at < SEARCHED_MAX; at--) {
        const struct inbox_entry *entry = inbox_at(inbox, at - 1);
        if (entry != NULL && entry->group == group && entry->message != NULL &&
            !entry->is_reassigned && entry->message->origin == origin && entry->message->seq == seq)
            return true;
    }
    return false;
}

/* The sender repeats a target at the session's next host if it lacks the acknowledgement. It must
 * get a group's refusal again, or no other member would receive the message. */
static enum error deliver_once(struct arrival *arrival, struct recipient *recipient,
                               const struct emit_target *target)
{
    struct emitter *emitter = arrival->emitter;
    struct marks *marks = &recipient->inbox.marks;
    uint64_t group = target->group;
    if (recipient->link_breaks != emitter->receiver.link_breaks)
        note_link_breaks(emitter, recipient);
    if (arrival->seq == 0 && group == 0 && is_repeated_hint(arrival, marks, target))
        return ERROR_OK;
    if (is_duplicate(arrival, marks, target->is_continued, group != 0) &&
        !marks_admit_overtaken(marks, emitter->env.context, arrival->origin, arrival->seq, group)) {
        count(emitter->env.context, COUNTER_emit_deduplicated);
        if (group == 0)
            replay_to_newer(arrival, recipient);
        if (group == 0 || !marks_have_refusal(marks, arrival->origin, arrival->seq, group))
            return ERROR_OK;
        const struct emit_subscription *member = emit_subscription_of(emitter, recipient, group);
        return member == NULL || member->is_suspended ? ERROR_UNHANDLED : ERROR_LIMIT_REACHED;
    }
    bool is_once = group != 0 && arrival->level == EMIT_EXACTLY_ONCE;
    if ((is_once && has_group_attempt(arrival, marks, target)) ||
        (group != 0 && holds_job(arrival, &recipient->inbox, group))) {
        count(emitter->env.context, COUNTER_emit_deduplicated);
        return ERROR_OK;
    }
    enum error code =
        is_expired(arrival) ? ERROR_OK : deliver_addressed(arrival, recipient, target);
    if (code == ERROR_OK && group != 0 && is_retry(arrival) &&
        (recipient->session->is_durable || target->is_repeat))
        marks_add_group_arrival(marks, emitter->env.context, arrival->fields->origin,
                                arrival->fields->seq, group);
    if (code != ERROR_OK && group != 0 && arrival->seq != 0 && (recipient->is_tracked || is_once))
        marks_add_refusal(marks, emitter->env.context, arrival->origin, arrival->seq, group);
    return code;
}

/* Returns the origin's mark if it stands at this message, or NULL. */
static struct mark *find_mark(const struct arrival *arrival, struct recipient *recipient)
{
    struct mark *mark = marks_find(&recipient->inbox.marks, arrival->origin);
    return mark != NULL && mark->seq == arrival->seq ? mark : NULL;
}

/* Returns whether the sender may know a subscription of the session that this node has yet to
 * learn. After a partition, it can reach both copies before they reach each other. */
static bool may_be_for_other_copy(const struct arrival *arrival, struct recipient *recipient,
                                  const struct emit_target *target)
{
    struct emitter *emitter = arrival->emitter;
    if (!routing_pause_is_active(emitter) || !recipient->is_tracked ||
        !recipient->session->is_durable || recipient->may_be_outdated || target->is_inherited)
        return false;
    return target->group != 0 ? emit_subscription_of(emitter, recipient, target->group) == NULL
                              : emit_subscriptions_level(emitter, recipient, arrival->matches) < 0;
}

enum error arrival_deliver_target(struct arrival *arrival, const struct emit_target *target)
{
    struct emitter *emitter = arrival->emitter;
    struct session *session = sessions_find(emitter->env.sessions, target->session);
    if (session == NULL || session->epoch != target->epoch || sessions_drain_has_moved(session))
        return ERROR_MOVED;
    struct recipient *recipient = recipient_find(emitter, session);
    if (recipient == NULL)
        return ERROR_UNHANDLED;
    /* After a stall, the sender may have sent this message to another copy of the session, which
     * has passed it to another member. No merge could undo that, so it must confirm it first.
     * A member's other targets are refused too, or they would raise its mark past the message. */
    if ((target->group != 0 || recipient->has_had_group) && session->is_durable &&
        emitter->hooks.may_lack_logins != NULL &&
        emitter->hooks.may_lack_logins(emitter->hooks.owner))
        recipient->is_refusing = true;
    if (!recipient->awaits_logs && may_be_for_other_copy(arrival, recipient, target)) {
        recipient->is_refusing = recipient->awaits_logs = true;
        emitter->hooks.on_refusing(emitter->hooks.owner, session);
    }
    if (recipient_is_frozen(recipient) || recipient->is_refusing) {
        recipient->has_refused = true;
        return ERROR_MOVED;
    }
    broadcasts_catch_up(emitter, recipient);
    enum error code = deliver_once(arrival, recipient, target);
    /* (A3) Other origins' messages can arrive before the last slice of this one. */
    struct mark *mark = target->group == 0 ? find_mark(arrival, recipient) : NULL;
    if (mark != NULL)
        mark->was_addressed = true;
    /* Also of a duplicate, whose first copy may not have committed yet. If that came with an
     * adopted replica, no ticket of this node covers it so far. */
    if (recipient->ticket == 0 && emitter->env.context->config->min_members > 1)
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    if (recipient->ticket > arrival->ticket)
        arrival->ticket = recipient->ticket;
    return code;
}

/* Adds a session to the list of matches, or raises its level there. */
static void add_match(const struct emitter *emitter, struct recipient **matches,
                      struct recipient *recipient, uint8_t level)
{
    if (recipient->stamp != emitter->walks.stamp) {
        recipient->stamp = emitter->walks.stamp;
        recipient->level = level;
        recipient->next = *matches;
        *matches = recipient;
    } else if (level > recipient->level) {
        recipient->level = level;
    }
}

/* Returns whether the session gets the message by address: earlier, now, or after it has moved. */
static bool is_addressed_to(const struct arrival *arrival, struct recipient *recipient)
{
    bool is_local = arrival->origin == arrival->emitter->env.context->instance;
    /* After a refusal, the sender withholds targets, so the lack of one proves nothing. */
    uint64_t passed =
        is_local || recipient->has_refused ? UINT64_MAX : arrival->emitter->barrier.passed;
    const struct mark *mark = find_mark(arrival, recipient);
    if (mark != NULL && mark->was_addressed)
        return true;
    if (has_other_attempt(arrival, &recipient->inbox.marks))
        return true;
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        const struct emit_subscription *other =
            node->local == NULL
                ? NULL
                : emit_subscription_of(arrival->emitter, recipient, node->local->id);
        if (other != NULL && other->level > 0 && other->raised_until <= passed &&
            (other->is_restored || other->unknown_until <= passed) &&
            !(other->skip_own && session_id_equal(recipient->session->id, arrival->sender)))
            return true;
    }
    return false;
}

static inline void collect_one(const struct arrival *arrival,
                               const struct emit_subscription *subscription,
                               struct recipient **matches)
{
    const struct emitter *emitter = arrival->emitter;
    struct recipient *recipient = subscription->recipient;
    uint8_t level = emit_lower_level(arrival->level, subscription->level);
    if (subscription->skip_own && session_id_equal(recipient->session->id, arrival->sender))
        return;
    if (arrival->is_stored && last_retained_covers(emitter, arrival->receipt, subscription))
        return;
    if (subscription->is_addressed && arrival->level > 0) { /* (A2) */
        if ((level > 0 && subscription->raised_until <= emitter->barrier.passed) ||
            is_addressed_to(arrival, recipient))
            return;
        level = 0;
    }
    add_match(emitter, matches, recipient, level);
}

static void collect_listed(const struct arrival *arrival, const struct local_selector *selector,
                           struct recipient **matches)
{
    for (struct list_node *at = selector->listed.last; at != NULL; at = at->previous)
        collect_one(arrival, CONTAINER_OF(at, struct emit_subscription, of_selector), matches);
}

/* Collects the subscriptions of large selectors that cannot wait for a broadcast above level 0:
 * those of durable sessions, because (A3) depends on the moment of arrival, and those of sessions
 * that are served at once, because they may raise the level. */
static void collect_unsliced(const struct arrival *arrival, struct recipient **matches)
{
    const struct emitter *emitter = arrival->emitter;
    const struct emit_subscription *own;
    const struct selector_node *node;
    for (node = arrival->matches; node != NULL; node = node->trie.next) {
        if (node->local == NULL || node->local->references == node->local->node_references)
            continue;
        for (struct list_node *at = node->local->listed.last; at != NULL; at = at->previous) {
            if ((own = CONTAINER_OF(at, struct emit_subscription, of_selector))->is_addressed)
                collect_one(arrival, own, matches);
        }
    }
    for (node = arrival->matches; node != NULL; node = node->trie.next) {
        for (struct recipient *at = *matches; node->local != NULL && at != NULL; at = at->next) {
            if ((own = emit_subscription_of(emitter, at, node->local->id)) != NULL)
                collect_one(arrival, own, matches);
        }
    }
}

static void send_to_followers(struct arrival *arrival, const struct local_selector *selector)
{
    struct context *context = arrival->emitter->env.context;
    const struct update update = update_of(arrival);
    if (update.message != NULL) {
        fanout_append(context->outbox, selector->batches, &update);
        context->counters[COUNTER_emit_delivered] += selector->following.count;
        return;
    }
    for (struct list_node *at = selector->following.first; at != NULL; at = at->next)
        recipient_note_loss(arrival->emitter,
                            CONTAINER_OF(at, struct emit_subscription, of_selector)->recipient,
                            arrival->fields->path);
}

static void collect_all(const struct emitter *emitter, const struct list *subscriptions,
                        struct recipient **matches)
{
    for (struct list_node *at = subscriptions->last; at != NULL; at = at->previous)
        add_match(emitter, matches,
                  CONTAINER_OF(at, struct emit_subscription, of_selector)->recipient, 0);
}

/* Handles a duplicate. If it is the retry of a retained message whose origin was lost, its value
 * may not be stored yet, so the sessions that have subscribed since have had neither. */
static uint32_t deliver_to_newer(struct arrival *arrival)
{
    struct emitter *emitter = arrival->emitter;
    struct recipient *matches = NULL;
    uint32_t dropped = 0;
    bool is_admitted = admit_duplicate(arrival, &emitter->marks);
    if (!is_admitted && !is_retry_of_write(arrival))
        return 0;
    bool is_origin_lost = emit_peer_of(emitter, arrival->fields->origin) == NULL;
    bool is_outdated = is_path_outdated(arrival, &emitter->marks);
    (void)arrival_next_stamp(&emitter->walks);
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        if (node->local != NULL) {
            collect_listed(arrival, node->local, &matches);
            collect_all(emitter, &node->local->following, &matches);
        }
    }
    for (; matches != NULL; matches = matches->next) {
        broadcasts_catch_up(emitter, matches);
        if (!is_admitted)
            replay_retry(emitter, matches, arrival->matches, hold_message(arrival));
        else if (is_origin_lost && matches->number > emitter->retained.recipients_at_loss)
            dropped += deliver(arrival, matches, matches->level, NULL) == ERROR_LIMIT_REACHED;
        else if (is_outdated || (is_origin_lost && arrival->value.bytes > 0))
            replay_duplicate(arrival, matches, !is_outdated);
    }
    return dropped;
}

static void deliver_broadcast(struct emitter *emitter, struct broadcast *broadcast,
                              struct recipient *recipient, uint8_t level)
{
    struct emit_delivery fields;
    struct arrival arrival = arrival_of_message(emitter, broadcast->message, &fields);
    arrival.level = broadcast->level;
    arrival.is_stored = broadcast->is_stored;
    arrival.is_uncharged = broadcast->is_uncharged;
    arrival.shared = broadcast->shared;
    broadcast->dropped += deliver(&arrival, recipient, level, NULL) == ERROR_LIMIT_REACHED;
    broadcast->shared = arrival.shared;
    broadcast->is_uncharged = arrival.is_uncharged;
}

static void begin_broadcast(struct arrival *arrival, struct recipient *served)
{
    struct broadcast broadcast = {.deliver = deliver_broadcast,
                                  .message = emit_message_hold(hold_message(arrival)),
                                  .sender = arrival->sender,
                                  .is_stored = arrival->is_stored,
                                  .is_uncharged = true,
                                  .level = arrival->level,
                                  .origin = arrival->origin,
                                  .ticket = arrival->ticket};
    if (arrival->is_stored)
        broadcast.receipt = *arrival->receipt;
    arrival->ticket = broadcasts_add(arrival->emitter, broadcast, arrival->matches, served);
}

uint32_t arrival_deliver_node(struct arrival *arrival)
{
    struct emitter *emitter = arrival->emitter;
    struct recipient *matches = NULL;
    uint32_t dropped = 0;
    bool is_broadcast = false;
    if (is_duplicate(arrival, &emitter->marks, false, false)) {
        count(emitter->env.context, COUNTER_emit_deduplicated);
        return deliver_to_newer(arrival);
    }
    if (is_expired(arrival))
        return 0;
    if (arrival->fields->is_retained && !arrival->is_stored)
        last_retained_record(emitter, arrival->fields, arrival->value, true);
    (void)arrival_next_stamp(&emitter->walks);
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        if (node->local == NULL)
            continue;
        if (broadcasts_is_large(emitter, node->local))
            is_broadcast = true;
        else
            collect_listed(arrival, node->local, &matches);
        if (node->local->batches == NULL ||
            (arrival->is_stored && node->local->last_barrier <= arrival->receipt->barrier))
            continue;
        /* A batch must suit all followers, and they were only checked for read_topic. */
        if (arrival->value.bytes > TOPIC_VALUE_BYTES_MAX || emit_is_reserved(arrival->fields->path))
            collect_all(emitter, &node->local->following, &matches);
        else
            send_to_followers(arrival, node->local);
    }
    if (is_broadcast && arrival->level > 0)
        collect_unsliced(arrival, &matches);
    for (struct recipient *at = matches; at != NULL; at = at->next) {
        broadcasts_catch_up(emitter, at);
        dropped += deliver(arrival, at, at->level, NULL) == ERROR_LIMIT_REACHED;
    }
    if (is_broadcast)
        begin_broadcast(arrival, matches);
    return dropped;
}

/* -- changes of topics -- */

/* Delivers a retained value to the subscriptions that may have missed its message. */
static void deliver_missed(struct emitter *emitter, const struct retained_value *value)
{
    const struct emit_delivery fields = {.path = value->path,
                                         .type = value->type,
                                         .headers = value->headers,
                                         .principal = value->principal,
                                         .ttl_ms = value->ttl_ms,
                                         .is_retained = true};
    const struct retained_receipt receipt = last_retained_match(emitter, value);
    struct arrival arrival = {.emitter = emitter,
                              .fields = &fields,
                              .value = value->value,
                              .receipt = &receipt,
                              .is_stored = true,
                              .matches = interest_index_match(&emitter->index, value->path)};
    (void)arrival_deliver_node(&arrival);
    arrival_clear(&arrival);
}

static void deliver_late(struct emitter *emitter, const struct retained_value *value)
{
    const struct selector_node *node = interest_index_match(&emitter->index, value->path);
    for (; node != NULL; node = node->trie.next) {
        struct list_node *at = node->local == NULL ? NULL : node->local->listed.first;
        for (; at != NULL; at = at->next)
            replay_late_value(emitter, CONTAINER_OF(at, struct emit_subscription, of_selector),
                              value);
    }
}

void arrival_deliver_change(struct emitter *emitter, const struct topic_change *change)
{
    struct outbox *outbox = emitter->env.context->outbox;
    struct recipient *matches = NULL;
    struct update update = change->update;
    if (change->retained != NULL) {
        if (change->is_missed)
            deliver_missed(emitter, change->retained);
        else if (emit_now_ns(emitter) < emitter->replays.late_until_ns)
            deliver_late(emitter, change->retained);
        return;
    }
    (void)arrival_next_stamp(&emitter->walks);
    const struct selector_node *node = interest_index_match(&emitter->index, change->path);
    for (; node != NULL; node = node->trie.next) {
        if (node->local != NULL) {
            collect_all(emitter, &node->local->listed, &matches);
            collect_all(emitter, &node->local->following, &matches);
        }
    }
    if (matches != NULL)
        last_retained_forget(emitter, change->path);
    for (; matches != NULL; matches = matches->next) {
        broadcasts_catch_up(emitter, matches);
        if (!recipient_is_listening(matches) ||
            retained_values_is_subscribed(emitter->env.topics, matches->session, change->path))
            continue;
        if (!recipient_may_read(emitter, matches, change->path, false)) {
            if (awaits_grants(emitter, matches, change->path))
                replay_note_missed(emitter, matches, change->path, nullptr);
            continue;
        }
        if (update.message == NULL)
            update.message = conflation_share(outbox, change->message);
        if (update.message == NULL) {
            recipient_note_loss(emitter, matches, change->path);
            continue;
        }
        if (!update.is_deferrable && has_replay(matches))
            replay_supersede(emitter, matches, change->path, true);
        recipient_send_update(emitter, matches, &update);
        count(emitter->env.context, COUNTER_topic_updates_told);
    }
    conflation_unshare(outbox, &update.message);
}
