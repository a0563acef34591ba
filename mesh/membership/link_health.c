/* link_health.c - detects, replaces and reports broken links to live members. The states of a link
 * in the log:
 *   ok --3 consecutive sweeps find a fault--> failed --a sweep finds none--> ok
 * Each transition is logged once. Sweeps are counted instead of time, because a stalled node has
 * not checked meanwhile. Suspects are skipped: if one is dead, its death is logged. */
#include "mesh/membership/link_health.h"

#include "mesh/membership/internal.h"

/* Sweeps run once per second, or twice on a busy node. Before the third, a crashed member is
 * declared dead and a new one's link is up, unless a SYN was lost. With 1, every restart of a node
 * would be logged as a link failure. A later reset of a silent link lets a sequencer's collection
 * reach SET_COLLECT_ALONE_MS, which can lose a write. */
enum { SWEEPS_WITH_FAULT = 3 };

enum {
    OVERDUE_MS = 1000, /* far more than a round trip */
    SILENT_MS = 3000,
    /* An idle node sends fewer frames between two of SWIM's pings, and so needs no others. */
    BUSY_FRAMES = 4,
    BUSY_MS_PER_MEMBER = 100, /* traffic in one direction costs a node at most ten pings a second */
    RETEST_MS = 3500,
    VERIFIED_MS = 6000,
    TESTED_MS = 30000,
};

static bool has_lasted(const struct membership *membership, uint64_t since_ns, uint64_t ms)
{
    return since_ns != 0 &&
           membership->context->now_ns - since_ns >= context_stretch_ns(membership->context, ms);
}

/* ---- progress ---- */

static void ask_member(struct membership *membership, uint32_t slot, struct peer *peer)
{
    if (peer->asked_ns == 0)
        peer->asked_ns = membership->context->now_ns;
    probe_ping(membership, slot);
}

/* Returns whether a confirmation is so late that SWIM's next ping is too far off. */
static bool needs_confirmation(const struct membership *membership, const struct link *link,
                               const struct peer *peer)
{
    const struct link_progress *progress = &link->progress;
    if (progress->denied_ns != 0)
        return has_lasted(membership, progress->denied_ns, link_progress_allowance_ms(progress));
    if (!has_lasted(membership, progress->waiting_ns, OVERDUE_MS))
        return false;
    return peer->tested_ns > peer->echoed_ns ||
           link->received_ns >= progress->waiting_ns + OVERDUE_MS * MS_NS ||
           (link->forward_envelope.sequence - progress->confirmed >= BUSY_FRAMES &&
            has_lasted(membership, progress->waiting_ns,
                       (uint64_t)members_live(&membership->members) * BUSY_MS_PER_MEMBER));
}

/* Only time in which the member answers pings counts, and up to the moment that the ping left. A
 * pause of either process, or a queue that both channels share, therefore replaces nothing. */
void link_health_answered(struct membership *membership, uint32_t slot)
{
    struct context *context = membership->context;
    struct peer *peer = members_peer_if_any(&membership->members, slot);
    struct link *link =
        links_of_instance(context->links, members_descriptor(&membership->members, slot)->instance);
    if (peer == NULL || link == NULL)
        return;
    struct link_progress *progress = &link->progress;
    peer->is_relayed = false;
    peer->asked_ns = 0;
    if (progress->waiting_ns == 0 || peer->reports_misrouted ||
        peer->answered_ns < progress->waiting_ns + OVERDUE_MS * MS_NS)
        return;
    if (progress->denied_ns == 0) {
        progress->denied_ns = context->now_ns;
        /* The member has not counted frames that came before it knew this node, but will this
         * one. */
        (void)send_queue_send(&link->forward, &(struct outgoing){.kind = KIND_LINK_TEST});
    } else if (peer->answered_ns >=
                   progress->denied_ns +
                       context_stretch_ns(context, link_progress_allowance_ms(progress)) &&
               member_events_has_space(&membership->events)) {
        const uint64_t values[4] = {(context->now_ns - progress->waiting_ns) / MS_NS};
        const struct span texts[3] = {span_text(link->name), span_text(link->forward_address)};
        count(context, COUNTER_links_replaced);
        if (!progress->is_stalled)
            outbox_notice(context->outbox, NOTICE_LINK_STALLED, values, texts);
        member_events_add(&membership->events, MEMBER_EVENT_STALLED, link->instance, 0);
    }
}

/* ---- faults ---- */

struct fault {
    const char *why; /* NULL: there is none */
    const char *address;
};

/* The forward link comes first: requests, commands and topics need it. */
static struct fault fault_find(const struct membership *membership, const struct link *link,
                               const struct peer *peer)
{
    if (link->forward_open && !link->forward_up)
        return (struct fault){"this node can't connect to its forward port", link->forward_address};
    if (!link->gossip_up)
        return (struct fault){"this node can't connect to its gossip port", link->gossip_address};
    if (link->forward_up && peer->reports_misrouted)
        return (struct fault){
            "its forward address leads to another node; fix advertise on that node",
            link->forward_address};
    if (peer->is_relayed)
        return (struct fault){"it is alive, but does not respond to this node",
                              link->gossip_address};
    const char *own =
        members_descriptor(&membership->members, membership->members.self)->forward_address;
    if (member_links_is_misrouted(membership, peer, link->instance))
        return (struct fault){"this address leads it to another node; fix advertise on this node",
                              own};
    if (link->forward_open && !peer->forward_up && member_links_is_full_mesh(membership))
        return (struct fault){"it can't connect to this node's forward port", own};
    if (link->progress.is_stalled)
        return (struct fault){"its forward port accepts connections, but full-sized frames do not "
                              "arrive; check the MTU and any proxy",
                              link->forward_address};
    if (peer->reports_stalled)
        return (struct fault){"its full-sized frames do not arrive at this node's forward port; "
                              "check the MTU and any proxy",
                              own};
    return (struct fault){0};
}

static void log_link(const struct membership *membership, uint32_t slot, enum mesh_notice_code code,
                     const struct fault *fault)
{
    const struct descriptor *descriptor = members_descriptor(&membership->members, slot);
    const char *address = fault->address == NULL ? descriptor->gossip_address : fault->address;
    const uint64_t values[4] = {0};
    const struct span texts[3] = {span_text(descriptor->name), span_text(address),
                                  span_text(fault->why == NULL ? "" : fault->why)};
    outbox_notice(membership->context->outbox, code, values, texts);
}

/* Returns whether the fault has lasted long enough. A busy node sweeps up to twice as often, and
 * would otherwise reset a link that only waited a second for the retransmission of a SYN. */
static bool count_fault(const struct membership *membership, struct peer *peer)
{
    uint64_t now_ns = membership->context->now_ns;
    uint64_t sweep_ns =
        context_stretch_ns(membership->context, membership_config(membership)->redial_ms);
    if (peer->faults++ == 0)
        peer->faulty_since_ns = now_ns;
    return peer->faults >= SWEEPS_WITH_FAULT &&
           now_ns - peer->faulty_since_ns >= (SWEEPS_WITH_FAULT - 1) * sweep_ns;
}

/* Without a measurement, the deadlines of requests rest on a timestamp that may have been seconds
 * late, and the member refuses them as expired. In a large cluster, its next probe is too far
 * off. */
static bool needs_clock(const struct membership *membership, const struct link *link)
{
    return link->clock.measured_ms == 0 && link->clock.has_offset_min &&
           membership_is_large(membership);
}

static void check_link(struct membership *membership, uint32_t slot, const struct link *link)
{
    struct peer *peer = members_peer(&membership->members, slot);
    if (peer == NULL)
        return;
    struct fault fault = fault_find(membership, link, peer);
    if (fault.why == NULL) {
        if (peer->is_link_failed)
            log_link(membership, slot, NOTICE_LINK_RESTORED, &fault);
        member_links_reset_health(peer);
        if (needs_clock(membership, link))
            probe_greet(membership, slot);
        return;
    }
    /* An answer may end the fault. Every member finds one with a slow joiner or a crashed node, so
     * only its observers involve helpers. */
    if ((peer->is_link_failed || peer->is_link_lost) && suspicion_is_checked_here(membership, slot))
        probe_now(membership, slot);
    else
        probe_greet(membership, slot);
    if (peer->is_link_failed || !count_fault(membership, peer))
        return;
    peer->is_link_failed = true;
    log_link(membership, slot, NOTICE_LINK_FAILED, &fault);
    if (peer->is_relayed &&
        member_events_has_space(&membership->events)) /* TCP may never notice it */
        member_events_add(&membership->events, MEMBER_EVENT_SILENT, link->instance, 0);
}

void link_health_sweep(struct membership *membership)
{
    struct links *links = membership->context->links;
    uint64_t failed = 0;
    bool is_due = ++membership->probes.sweeps % context_stretch(membership->context) == 0;
    membership->has_link_trouble = false;
    for (struct link *link = links_next(links, NULL); link != NULL;
         link = links_next(links, link)) {
        uint32_t slot = member_links_member(membership, link);
        if (slot == MEMBER_NONE || !members_is_live(&membership->members, slot))
            continue;
        if (is_due && members_entry(&membership->members, slot).state == MEMBER_ALIVE)
            check_link(membership, slot, link);
        struct peer *peer = members_peer_if_any(&membership->members, slot);
        if (peer == NULL)
            continue;
        if (is_due && peer->faults == 0 &&
            (peer->asked_ns != 0 || needs_confirmation(membership, link, peer)))
            ask_member(membership, slot, peer);
        failed += peer->is_link_failed;
        membership->has_link_trouble |=
            peer->is_link_failed || link->progress.is_stalled || peer->reports_stalled;
    }
    membership->context->counters[COUNTER_links_failed] = failed;
    membership->context->counters[COUNTER_timer_stretch] = context_stretch(membership->context);
}

bool link_health_has_trouble(const struct membership *membership)
{
    return membership->has_link_trouble;
}

/* ---- tests ---- */

static struct peer *find_live_peer(const struct membership *membership, uint64_t instance)
{
    uint32_t slot = members_find(&membership->members, instance);
    return slot != MEMBER_NONE && members_is_live(&membership->members, slot)
               ? members_peer_if_any(&membership->members, slot)
               : NULL;
}

enum link_health link_health_of(const struct membership *membership, uint64_t instance)
{
    const struct link *link = links_of_instance(membership->context->links, instance);
    const struct peer *peer = find_live_peer(membership, instance);
    if (link == NULL || peer == NULL)
        return LINK_DOUBTFUL;
    if (peer->is_link_failed || has_lasted(membership, peer->asked_ns, SILENT_MS))
        return LINK_BROKEN;
    if (fault_find(membership, link, peer).why != NULL)
        return LINK_DOUBTFUL;
    if (peer->tested_ns == 0 || has_lasted(membership, peer->tested_ns, TESTED_MS))
        return LINK_UNTESTED;
    uint64_t passed_ns = peer->echoed_ns < peer->answered_ns ? peer->echoed_ns : peer->answered_ns;
    if ((peer->tested_ns > peer->echoed_ns &&
         has_lasted(membership, peer->tested_ns, OVERDUE_MS)) ||
        has_lasted(membership, peer->asked_ns, OVERDUE_MS))
        return LINK_DOUBTFUL;
    return passed_ns != 0 && membership->context->now_ns - passed_ns < VERIFIED_MS * MS_NS
               ? LINK_VERIFIED
               : LINK_TESTED;
}

bool link_health_is_answering(const struct membership *membership, uint64_t instance)
{
    const struct peer *peer = find_live_peer(membership, instance);
    return peer != NULL && !peer->is_relayed && !has_lasted(membership, peer->asked_ns, OVERDUE_MS);
}

void link_health_test(struct membership *membership, uint64_t instance)
{
    struct link *link = links_of_instance(membership->context->links, instance);
    struct peer *peer = find_live_peer(membership, instance);
    if (link == NULL || peer == NULL || !link->progress.is_enabled || !link->forward_up ||
        link->progress.denied_ns != 0 ||
        (peer->tested_ns != 0 && !has_lasted(membership, peer->tested_ns, RETEST_MS)))
        return;
    peer->tested_ns = membership->context->now_ns;
    link_progress_send_test(&link->forward, peer->tested_ns, true);
    ask_member(membership, peer->slot, peer);
}

void link_health_receive_test(struct membership *membership, uint64_t sender,
                              const struct message *message)
{
    struct peer *peer = find_live_peer(membership, sender);
    if ((message->flags & MESSAGE_WANTS_ANSWER) == 0) {
        if (peer != NULL && message->correlation == peer->tested_ns)
            peer->echoed_ns = peer->tested_ns;
        return;
    }
    struct link *link = peer != NULL ? links_of_instance(membership->context->links, sender)
                                     : member_links_trial(membership, sender, message->correlation);
    if (link != NULL && (peer == NULL || link->forward_up))
        link_progress_send_test(&link->forward, message->correlation, false);
}
