/* expiry.c - overdue sessions wait in the order of their censuses. */
#include "mesh/durable/host/expiry.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_terms.h"

enum {
    WOKEN_AT_ONCE = 256, /* ending them takes a few milliseconds */
    EVICTED_SHARE = 64, /* a full node frees this fraction of sessions.max, for a burst of logins */
};

static struct named *first_overdue(const struct durable *durable)
{
    return EMIT_ITEM(durable->overdue.waiting.first, named, host.overdue.in_waiting);
}

/* Returns whether the expiry of this copy could lose anything that was confirmed to a client. Its
 * unanswered messages and level 2 keys count too: the client may retry through another copy, and
 * only a meeting with that one keeps those messages from being delivered twice. */
static bool needs_proof(const struct durable *durable, const struct named *named)
{
    const struct recipient *recipient = named_recipient(durable, named);
    return (recipient->inbox.count > 0 || recipient->subscriptions.count > 0 ||
            recipient->emitting > 0 || recipient->keys.count > 0) &&
           durable->env.context->config->hint_window_ms != 0;
}

/* Returns whether a member has the session's name, or still lists the session. The second covers a
 * copy that has moved during the census, to a node that had already answered (H2). */
static bool is_listed_elsewhere(const struct durable *durable, const struct named *named)
{
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && name_index_is_listed_by(durable, named->id, peer->instance))
            return true;
    }
    return holders.live.instance != 0 || holders.has_pending;
}

/* Reports a session that ends without proof that its client has not used another copy. */
static void report_unconfirmed(struct durable *durable, const struct named *named)
{
    const struct inbox *inbox = &named_recipient(durable, named)->inbox;
    const struct member_query others = {
        .sender = named->id, .omits_sender = true, .rank_min = MEMBER_ORPHANED};
    uint32_t lost = inbox->count - inbox->stubs;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        /* It is not lost if the end of the session passes it to another member of its group. */
        lost -= entry != NULL && recipient_may_reassign(entry) &&
                groups_has_member(durable->emitter, entry->group, &others);
    }
    hints_note_loss(durable->emitter, named->id, HINTS_UNCONFIRMED, lost);
}

static void await_census(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (host->overdue.since_ns == 0) {
        host->overdue.since_ns = durable_now_ns(durable);
        durable->env.context->counters[COUNTER_sessions_overdue]++;
        named->session->is_overdue = true;
        quotas_assign(&durable->env.sessions->quotas, named->session);
    }
    host->overdue.census = census_request(durable);
    list_remove(&durable->overdue.waiting, &host->overdue.in_waiting);
    list_append(&durable->overdue.waiting, &host->overdue.in_waiting);
    /* The end of the session cuts its will's delay short. That end can be as far away as that of a
     * partition, and subscribers should not see the client as online all that time. */
    if (host->expires_ns + EXPIRY_WILL_MS * MS_NS < host->will_ns)
        host->will_ns = host->expires_ns + EXPIRY_WILL_MS * MS_NS;
}

bool expiry_review(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint64_t window_ns = durable->env.context->config->hint_window_ms * MS_NS;
    if (!needs_proof(durable, named) && !context_has_stepped_out(durable->env.context))
        return true;
    bool has_passed = host->overdue.census != 0 && census_has_passed(durable, host->overdue.census);
    if (has_passed && !is_listed_elsewhere(durable, named)) {
        /* The census has not covered a node that has been absent for longer than the window. */
        if (host->name.number < lost_nodes_given_up_ms(&durable->env))
            report_unconfirmed(durable, named);
        else /* an adopter only guesses when the connection has ended */
            host->has_expired = host->name.is_served;
        return true;
    }
    if (host->overdue.is_evicted ||
        (host->overdue.since_ns != 0 &&
         durable_now_ns(durable) >= host->overdue.since_ns + window_ns)) {
        report_unconfirmed(durable, named);
        return true;
    }
    if (has_passed || host->overdue.census == 0)
        await_census(durable, named);
    durable_arm(durable, &named->timer, host->overdue.since_ns + window_ns);
    return false;
}

uint64_t expiry_offline_ms(const void *owner, const struct session *session)
{
    const struct durable *durable = owner;
    const struct named *named = durable->table.by_slot[session->slot];
    if (named == NULL || named->host.life != HOST_OFFLINE)
        return 0;
    uint64_t end_ns = durable_now_ns(durable) + (uint64_t)session->terms->expiry_s * 1000 * MS_NS;
    return end_ns > named->host.expires_ns ? (end_ns - named->host.expires_ns) / MS_NS : 0;
}

void expiry_merge(struct durable *durable, struct named *named, const struct durable_record *record)
{
    struct hosted_part *host = &named->host;
    uint64_t left_ms =
        record->is_connected ? (uint64_t)record->expiry_s * 1000 : record->expires_in_ms;
    uint64_t expires_ns = durable_now_ns(durable) + left_ms * MS_NS;
    expiry_reset(named);
    named_wake(durable, named);
    /* An adopter only guesses when a connection has ended, so for the same login the host wins. */
    bool is_outranked = record->number < host->name.number ||
                        (record->number == host->name.number && host->adopted_from == 0);
    bool lasts_longer = left_ms > 0 && expires_ns > host->expires_ns;
    if (host->life != HOST_OFFLINE || is_outranked || !lasts_longer)
        return;
    host->expires_ns = expires_ns;
    named_clear_overdue(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
}

void expiry_update(struct durable *durable)
{
    struct named *named = first_overdue(durable);
    uint32_t evictable = 0;
    if (named == NULL)
        return;
    /* Overdue sessions must not cost other sessions their logins or their messages. */
    if (!session_capacity_has_room(durable->env.sessions) ||
        inbox_limits_is_tight(durable->emitter))
        evictable = 1 + durable->env.context->config->sessions_max / EVICTED_SHARE;
    for (uint32_t woken = 0; named != NULL; named = first_overdue(durable), woken++) {
        struct overdue *overdue = &named->host.overdue;
        bool has_passed = census_has_passed(durable, overdue->census);
        /* A census in a healthy cluster frees the slot within milliseconds, and reports no loss. */
        if (!has_passed && (woken >= evictable ||
                            durable_now_ns(durable) - overdue->since_ns < EXPIRY_FULL_MS * MS_NS))
            return;
        if (woken == WOKEN_AT_ONCE ||
            (woken == 0 && !durable_admit_slice(durable, &durable->overdue.round))) {
            durable_tick_in(durable, 0);
            return;
        }
        overdue->is_evicted = !has_passed;
        list_remove(&durable->overdue.waiting, &overdue->in_waiting);
        named_wake(durable, named);
    }
}
