#include "mesh/emit/delivery/denials.h"

#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/publish/window.h"
#include "mesh/emit/routing/groups.h"
#include "mesh/queue/outbox.h"

enum {
    /* An inbox can withhold more than EMIT_POSITIONS_SPAN entries, and must then move them all for
     * each readable one. These pauses per entry limit that to a few percent of the time. */
    SCAN_PAUSE_NS = 2000,
    MOVE_PAUSE_NS = 50000,
    VISITS_PER_WORK = 8, /* entries or subscriptions that cost one unit of outbox_charge */
};

bool denials_are_in_doubt(const struct emitter *emitter, const struct session *session)
{
    (void)sessions_permissions_of(emitter->env.sessions, session);
    return session->is_durable && session->permissions.has_undefined_role;
}

bool denials_spare_subscriptions(const struct emitter *emitter, const struct session *session)
{
    return denials_are_in_doubt(emitter, session) && !session->permissions.uses_grants;
}

static void charge_visits(const struct emitter *emitter, uint64_t visits)
{
    outbox_charge(emitter->env.context->outbox, (uint32_t)(visits / VISITS_PER_WORK));
}

static void log_message(struct emitter *emitter, const struct session *session,
                        enum mesh_notice_code code, struct span path)
{
    struct span kind = span_text(code == NOTICE_MESSAGES_DENIED ? "read_topic" : "withheld");
    if (quotas_may_log(&emitter->env.sessions->quotas, session, kind))
        client_events_log(emitter->env.sessions, session, code,
                          (uint64_t[4]){session->id.instance, session->id.serial},
                          (struct span[3]){session_table_principal(session), path});
}

/* -- new messages -- */

/* Returns whether the session could always read only a part of a matching subscription. */
static bool has_wide_subscription(const struct emitter *emitter, const struct recipient *recipient,
                                  const struct permissions *rules,
                                  const struct selector_node *matches)
{
    for (const struct selector_node *node = matches; node != nullptr; node = node->trie.next) {
        const struct emit_subscription *own =
            node->local == nullptr ? nullptr
                                   : emit_subscription_of(emitter, recipient, node->local->id);
        if (own != nullptr && own->access == ACCESS_PARTIAL &&
            permissions_allow_within(rules, &recipient->session->permissions, PERMISSION_READ_TOPIC,
                                     emit_selector_text(node->local)))
            return true;
    }
    return false;
}

/* Each device of a fleet may subscribe to devices/+/commands, and rely on its permissions to get
 * only its own. If their tokens carry an unused role, each must not store those of all others. */
bool denials_accept(struct emitter *emitter, const struct recipient *recipient, struct span path,
                    const struct selector_node *matches)
{
    const struct session *session = recipient->session;
    const struct permissions *rules = sessions_permissions_of(emitter->env.sessions, session);
    if (!denials_are_in_doubt(emitter, session) || emit_is_reserved(path))
        return false;
    if (permissions_is_for_others(rules, &session->permissions, PERMISSION_READ_TOPIC, path) &&
        (!denials_spare_subscriptions(emitter, session) ||
         has_wide_subscription(emitter, recipient, rules, matches)))
        return false;
    log_message(emitter, session, NOTICE_MESSAGES_WITHHELD, path);
    return true;
}

/* -- entries of the inbox -- */

static bool may_read(const struct emitter *emitter, const struct recipient *recipient,
                     const struct inbox_entry *entry)
{
    return recipient_may_read(emitter, recipient, emit_message_path(entry->message),
                              entry->message->is_event);
}

static bool may_read_nothing(const struct emitter *emitter, const struct session *session)
{
    return !permissions_allow_within(sessions_permissions_of(emitter->env.sessions, session),
                                     &session->permissions, PERMISSION_READ_TOPIC, span_text("**"));
}

/* Returns the entry at a position if its message has yet to be sent on this connection. */
static struct inbox_entry *pending_at(const struct inbox *inbox, uint64_t position)
{
    struct inbox_entry *entry = inbox_at(inbox, position);
    return entry != nullptr && entry->message != nullptr && !entry->is_reassigned &&
                   (position >= inbox->cursor || entry->is_skipped)
               ? entry
               : nullptr;
}

static bool has_other_member(struct emitter *emitter, const struct recipient *recipient,
                             uint64_t group, enum member_rank rank_min)
{
    const struct member_query query = {
        .sender = recipient->session->id, .omits_sender = true, .rank_min = rank_min};
    return groups_has_member(emitter, group, &query);
}

void denials_report_missed(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    charge_visits(emitter, recipient->subscriptions.count);
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct emit_subscription *own =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        struct span selector = emit_selector_text(own->selector);
        if (own->level > 0 && selector_matches(selector, path))
            recipient_report_missed(emitter, recipient, selector, !selector_is_path(selector));
    }
}

static void discard_entry(struct emitter *emitter, struct recipient *recipient,
                          const struct inbox_entry *entry)
{
    struct span path = emit_message_path(entry->message);
    bool is_lost = !recipient_may_reassign(entry) ||
                   !has_other_member(emitter, recipient, entry->group, MEMBER_REFUSING);
    if (recipient_may_reassign(entry))
        (void)window_reassign(emitter, entry->message, entry->group, entry->level,
                              recipient->session->id);
    if (is_lost) {
        count(emitter->env.context, COUNTER_emit_denied);
        log_message(emitter, recipient->session, NOTICE_MESSAGES_DENIED, path);
        denials_report_missed(emitter, recipient, path);
    }
    recipient_note_drop(emitter, recipient, DROP_NOT_PERMITTED, path);
    recipient_settle(emitter, recipient, recipient->inbox.cursor);
}

enum entry_verdict denials_review(struct emitter *emitter, struct recipient *recipient)
{
    const struct session *session = recipient->session;
    const struct inbox_entry *entry = inbox_at(&recipient->inbox, recipient->inbox.cursor);
    require(entry != nullptr);
    bool is_in_doubt = denials_are_in_doubt(emitter, session);
    if (is_in_doubt)
        log_message(emitter, session, NOTICE_MESSAGES_WITHHELD, emit_message_path(entry->message));
    /* No other entry could be sent instead, and the permission may return. */
    if (session->is_durable && entry->group == 0 && !entry->message->is_event &&
        !(is_in_doubt && recipient->has_had_group) && may_read_nothing(emitter, session))
        return ENTRY_WAITING;
    if (!is_in_doubt) {
        discard_entry(emitter, recipient, entry);
        return ENTRY_DISCARDED;
    }
    inbox_withhold(&recipient->inbox);
    return ENTRY_WITHHELD;
}

uint64_t denials_find_withheld(const struct emitter *emitter, struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    uint64_t *at = &recipient->withheld.from;
    if (!denials_are_in_doubt(emitter, recipient->session) ||
        recipient_is_paused(emitter, recipient))
        return 0;
    for (*at = *at > inbox->first ? *at : inbox->first; *at < inbox->next; ++*at) {
        const struct inbox_entry *entry = pending_at(inbox, *at);
        if (entry != nullptr && !may_read(emitter, recipient, entry))
            return *at;
    }
    return 0;
}

/* Moves the pending entries to the end of the inbox, in order. The client may remember the position
 * of a level 2 message from an earlier connection, so a stub stays to release that. */
static void move_pending(struct emitter *emitter, struct recipient *recipient, bool moves_readable)
{
    struct inbox *inbox = &recipient->inbox;
    for (uint64_t at = inbox->first, end = inbox->next; at < end; at++) {
        const struct inbox_entry *entry = pending_at(inbox, at);
        if (entry == nullptr || (!moves_readable && may_read(emitter, recipient, entry)))
            continue;
        bool needs_stub = entry->was_sent && entry->level == EMIT_EXACTLY_ONCE;
        const struct inbox_entry moved = {.message = entry->message,
                                          .tag = entry->tag,
                                          .group = entry->group,
                                          .level = entry->level,
                                          .is_replay = entry->is_replay};
        recipient_append(emitter, recipient, &moved);
        if (needs_stub) {
            recipient_drop_message(emitter, recipient, at);
            inbox_make_stub(&emitter->store, inbox, at);
            inbox_slot(inbox, at)->is_overdue = true; /* its position stays until the answer */
        } else {
            recipient_settle(emitter, recipient, at);
        }
    }
}

enum recipient_wait denials_free_positions(struct emitter *emitter, struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    uint64_t now_ns = emit_now_ns(emitter), at = inbox->cursor;
    if (now_ns < recipient->withheld.next_move_ns)
        return RECIPIENT_CONGESTED;
    for (; at < inbox->next; at++) {
        const struct inbox_entry *entry = pending_at(inbox, at);
        if (entry != nullptr && may_read(emitter, recipient, entry))
            break;
    }
    charge_visits(emitter, at - inbox->cursor);
    recipient->withheld.next_move_ns = now_ns + (at - inbox->cursor) * SCAN_PAUSE_NS;
    if (at == inbox->next)
        return RECIPIENT_IDLE;
    recipient->withheld.next_move_ns += (uint64_t)inbox->count * MOVE_PAUSE_NS;
    move_pending(emitter, recipient, false);
    return RECIPIENT_CONGESTED;
}

bool denials_hold_jobs(const struct emitter *emitter, const struct recipient *recipient)
{
    if (!recipient->has_had_group || !denials_are_in_doubt(emitter, recipient->session))
        return false;
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct emit_subscription *member =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        if (member->is_withholding || member->is_suspended)
            return true;
    }
    return false;
}

void denials_pass_on(struct emitter *emitter, struct recipient *recipient)
{
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct emit_subscription *member =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        if ((member->is_withholding || member->is_suspended) &&
            has_other_member(emitter, recipient, member->id, MEMBER_AVAILABLE))
            recipient_reassign(emitter, recipient, member->id, REASSIGN_IF_CONNECTED);
    }
}

void denials_permissions_changed(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    uint64_t at = inbox->first;
    recipient->withheld.from = 0;
    if (inbox->skipped == 0 || recipient_is_frozen(recipient))
        return;
    bool is_in_doubt = denials_are_in_doubt(emitter, recipient->session);
    for (; at < inbox->cursor; at++) {
        const struct inbox_entry *entry = pending_at(inbox, at);
        if (entry != nullptr && (!is_in_doubt || may_read(emitter, recipient, entry)))
            break;
    }
    charge_visits(emitter, at - inbox->first);
    if (at == inbox->cursor)
        return;
    /* A rewind would repeat the entries in flight, which MQTT forbids within a connection. */
    if (inbox->in_flight == inbox->skipped)
        inbox_rewind(inbox);
    else
        move_pending(emitter, recipient, true);
}
