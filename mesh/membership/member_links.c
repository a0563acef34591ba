/* member_links.c - links are closed by a sweep once per second and not at each death, so that acks
 * to a leaving node are still sent and a returning member finds its link. */
#include "mesh/membership/member_links.h"

#include "mesh/membership/internal.h"

enum { IDLE_MS = 5000 }; /* ten periods, to avoid redialing a member that is soon probed again */

bool member_links_is_full_mesh(const struct membership *membership)
{
    bool is_alone = membership->shares_descriptors;
    return !is_alone || members_live(&membership->members) <= FULL_MESH_MAX;
}

uint32_t member_links_members_max(const struct membership *membership)
{
    uint32_t max = membership_config(membership)->members_max;
    return membership->shares_descriptors || max < FULL_MESH_MAX ? max : FULL_MESH_MAX;
}

struct link *member_links_get(struct membership *membership, uint32_t slot)
{
    if (slot == membership->members.self)
        return NULL;
    struct peer *peer = members_peer(&membership->members, slot);
    if (peer != NULL)
        peer->used_ns = membership->context->now_ns;
    struct links *links = membership->context->links;
    const struct descriptor *descriptor = members_descriptor(&membership->members, slot);
    struct link *link = links_of_instance(links, descriptor->instance);
    if (link != NULL)
        return link;
    link =
        links_open_to(links, span_text(descriptor->gossip_address), descriptors_name(descriptor));
    if (link != NULL)
        links_bind(links, link, descriptor->instance);
    return link;
}

/* Opens both channels to a member, if they are not open yet. */
static void dial_both_channels(struct membership *membership, uint32_t slot)
{
    struct link *link = member_links_get(membership, slot);
    if (link == NULL)
        return;
    const struct descriptor *descriptor = members_descriptor(&membership->members, slot);
    link->progress.is_enabled = true;
    (void)links_open_forward(membership->context->links, link,
                             span_text(descriptor->forward_address));
}

static struct link *find_trial(struct membership *membership, uint64_t instance)
{
    struct link *link = NULL;
    while (membership->has_trials &&
           (link = links_next(membership->context->links, link)) != NULL) {
        if (link->instance == 0 && link->gossip_envelope.receiver == instance)
            break;
    }
    return link;
}

struct link *member_links_trial(struct membership *membership, uint64_t instance, uint64_t round)
{
    struct context *context = membership->context;
    uint32_t slot = members_find(&membership->members, instance);
    if (members_entry(&membership->members, slot).state != MEMBER_DEAD)
        return NULL;
    struct link *link = find_trial(membership, instance);
    if (link != NULL && link->trial.round >= round)
        return link;
    if (link != NULL)
        links_close(context->links, link);
    const struct descriptor *descriptor = members_descriptor(&membership->members, slot);
    link = links_open_to(context->links, span_text(descriptor->gossip_address),
                         descriptors_name(descriptor));
    if (link == NULL ||
        !links_open_forward(context->links, link, span_text(descriptor->forward_address)))
        return NULL;
    link->gossip_envelope.receiver = link->forward_envelope.receiver = instance;
    link->trial.round = round;
    link->trial.until_ns = context->now_ns + context_stretch_ns(context, LINK_TRIAL_MS);
    membership->has_trials = true;
    return link;
}

void member_links_connect(struct membership *membership, uint32_t slot)
{
    uint64_t instance = members_descriptor(&membership->members, slot)->instance;
    struct link *link = find_trial(membership, instance);
    if (link != NULL) /* if it connected late, it would supersede the member's forward link */
        links_close(membership->context->links, link);
    if ((link = links_of_instance(membership->context->links, instance)) != NULL)
        link->progress.received = 0; /* no call awaits the frames of its earlier membership */
    struct peer *peer = members_peer_if_any(&membership->members, slot);
    if (peer != NULL) { /* discard the state from before it was lost */
        peer->is_link_lost = false;
        peer->asked_ns = peer->tested_ns = peer->echoed_ns = 0;
        member_links_reset_health(peer);
    }
    if (member_links_is_full_mesh(membership))
        dial_both_channels(membership, slot); /* otherwise it is dialed on demand */
}

uint32_t member_links_member(const struct membership *membership, const struct link *link)
{
    return link->instance == 0 ? MEMBER_NONE : members_find(&membership->members, link->instance);
}

/* Returns whether an outgoing join handshake uses the link. */
static bool member_links_is_dialing(const struct membership *membership, uint32_t link)
{
    for (uint32_t i = 0; i < membership->join_out.count; i++) {
        if (membership->join_out.list[i].link == link)
            return true;
    }
    return false;
}

static bool link_is_accepting(const struct membership *membership, uint32_t link)
{
    for (uint32_t i = 0; i < membership->join_in.count; i++) {
        if (membership->join_in.list[i].link == link)
            return true;
    }
    return false;
}

/* Returns whether a link stays open. One with a forward channel does, so that a single node too
 * many does not disconnect all others. */
static bool is_in_use(const struct membership *membership, const struct link *link, uint32_t slot)
{
    if (member_links_is_full_mesh(membership) || link->forward_open)
        return true;
    const struct peer *peer = members_peer_if_any(&membership->members, slot);
    return peer != NULL && membership->context->now_ns - peer->used_ns < IDLE_MS * MS_NS;
}

static bool is_wanted(const struct membership *membership, const struct link *link)
{
    uint32_t slot = member_links_member(membership, link);
    return (slot != MEMBER_NONE && members_is_live(&membership->members, slot) &&
            is_in_use(membership, link, slot)) ||
           member_links_is_dialing(membership, link->number) ||
           link_is_accepting(membership, link->number);
}

/* Opens forward links to members that came while the mesh was too large. */
static void dial_missing(struct membership *membership)
{
    for (uint32_t slot = members_next(&membership->members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(&membership->members, slot)) {
        if (members_is_live(&membership->members, slot))
            dial_both_channels(membership, slot);
    }
}

void member_links_sweep(struct membership *membership)
{
    struct links *links = membership->context->links;
    struct link *link = links_next(links, NULL);
    uint32_t reached = 1; /* this node itself */
    membership->has_trials = false;
    while (link != NULL) {
        struct link *next = links_next(links, link);
        if (link->trial.until_ns > membership->context->now_ns)
            membership->has_trials = true;
        else if (is_wanted(membership, link))
            reached += link->forward_open;
        else
            links_close(links, link);
        link = next;
    }
    uint32_t live = members_live(&membership->members);
    if (reached < live && member_links_is_full_mesh(membership) &&
        !membership_is_leaving(membership))
        dial_missing(membership);
}

void member_links_reset_health(struct peer *peer)
{
    peer->faults = 0;
    peer->is_relayed = false;
    peer->is_misrouted = false;
    peer->reports_misrouted = false;
    peer->reports_stalled = false;
    peer->is_link_failed = false;
}

bool member_links_is_misrouted(const struct membership *membership, const struct peer *peer,
                               uint64_t instance)
{
    return peer->is_misrouted && !admission_has_forward_connection(membership->admission, instance);
}
