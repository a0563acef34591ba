#include "mesh/emit/routing/group_load.h"

#include "mesh/emit/delivery/denials.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/state.h"
#include "mesh/emit/subscriptions/emit_subscriptions.h"

enum {
    REVIEW_MS = 200, /* above the round trip of most clients, so distance does not count as load */
    /* Fewer may be messages whose handler has failed, and which are never acknowledged. They count
     * only while the client has sent nothing since its last delivery, because it may be frozen. */
    OVERDUE_MIN = 8,
};

/* Returns whether messages from before the previous review are still pending. */
static bool is_behind(const struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    uint64_t reviewed = recipient->load.position;
    if (send_queue_lag_ms(&recipient->session->outbound) >= REVIEW_MS)
        return true;
    bool is_silent = recipient->session->last_seen_ns < recipient->progress_ns;
    if (inbox->count >= recipient_window(recipient) || (is_silent && inbox->count > 0))
        return inbox->first < reviewed;
    return inbox->count >= inbox->next - reviewed + OVERDUE_MIN;
}

static void review_members(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    for (struct list_node *at = emitter->group_load.loaded.first, *next; at != NULL; at = next) {
        struct recipient *member = CONTAINER_OF(at, struct recipient, load.link);
        bool is_served = recipient_can_send(emitter, member);
        bool is_busy = is_served && is_behind(member);
        next = at->next;
        if (is_busy != member->load.is_busy) {
            member->load.is_busy = is_busy;
            if (!recipient_is_frozen(member) && !sessions_is_remnant(member->session))
                emit_subscriptions_announce_load(emitter, member);
        } else if (is_busy) { /* by now, the others have announced whether they are busy too */
            recipient_share_backlog(emitter, member);
        }
        if (member->has_stranded && !sessions_is_attached(member->session) &&
            !member->session->is_durable)
            recipient_reassign_stranded(emitter, member); /* mesh/durable does it for the others */
        else if (sessions_is_attached(member->session) && member->inbox.count > 0 &&
                 denials_hold_jobs(emitter, member))
            denials_pass_on(emitter, member);
        else if (!is_served || (!is_busy && member->load.position == member->inbox.next &&
                                member->session->outbound.messages == 0))
            list_remove(&emitter->group_load.loaded, at);
        member->load.position = member->inbox.next;
    }
    if (emitter->group_load.loaded.first != NULL)
        emit_wake_in(emitter, EMIT_TIMER_LOAD, review_members, REVIEW_MS);
}

void group_load_watch(struct emitter *emitter, struct recipient *recipient)
{
    if (list_has(&emitter->group_load.loaded, &recipient->load.link))
        return;
    list_append(&emitter->group_load.loaded, &recipient->load.link);
    emit_wake_in(emitter, EMIT_TIMER_LOAD, review_members, REVIEW_MS);
}
