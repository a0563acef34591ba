/* isolation.c - front ends answer the core's pings themselves, so only native sessions can be
 * probed. MQTT clients show themselves by their own packets, which set emitter.status.heard_ns. */
#include "mesh/durable/recovery/isolation.h"

#include "mesh/durable/durable_state.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/index/views.h"

static bool is_native(const struct session *session)
{
    return session->transport == MESH_TRANSPORT_ZMQ ||
           session->transport == MESH_TRANSPORT_WEBSOCKET;
}

/* Returns the slot's session if it is connected and uses emitted messages, or NULL. */
static struct session *client_at(const struct durable *durable, uint32_t slot)
{
    const struct recipient *recipient = durable->emitter->recipients.by_slot[slot];
    bool is_connected = recipient != NULL && recipient->session->phase == SESSION_PHASE_OPEN &&
                        sessions_is_attached(recipient->session);
    return is_connected ? recipient->session : NULL;
}

static bool is_recent(const struct durable *durable, uint64_t at_ns)
{
    return at_ns + ISOLATION_RECENT_MS * MS_NS >= durable->isolation.since_ns;
}

/* The end of a login also sets last_seen_ns, although its client may have been gone for seconds. */
static bool has_sent_recently(const struct durable *durable, const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    return is_native(session) && is_recent(durable, session->last_seen_ns) &&
           (named == NULL || session->last_seen_ns > named->host.connected_ns);
}

/* In a large cluster, a member's frame counts like a client's. Otherwise all nodes would probe all
 * others at each loss, and again whenever that load makes a replica late. */
static bool has_recent_input(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    const struct link *link = NULL;
    while (context_is_large(context) && (link = links_next(context->links, link)) != NULL) {
        if (link->forward_up && is_recent(durable, link->received_ns))
            return true;
    }
    return is_recent(durable, durable->emitter->status.heard_ns);
}

static bool has_contact(const struct durable *durable)
{
    const struct durable_peer *peer;
    if (has_recent_input(durable))
        return true;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && peer->sync.answered == peer->sync.probe)
            return true;
    }
    return false;
}

/* Returns whether the next slice of sessions has a client that shows contact. If it has none, its
 * clients are pinged, once. */
static bool probe_clients(struct durable *durable, uint64_t waited_ns)
{
    enum { VISITED_AT_ONCE = 2048 };
    struct isolation *isolation = &durable->isolation;
    uint32_t used = sessions_used(durable->env.sessions), begin = isolation->slot;
    uint32_t end = used - begin > VISITED_AT_ONCE ? begin + VISITED_AT_ONCE : used;
    /* An event stream sends nothing, but a broken connection would have timed out by now. */
    bool is_late = waited_ns > SESSION_IDLE_TIMEOUT_NS;
    bool pings = waited_ns >= ISOLATION_PING_MS * MS_NS && isolation->pinged >= begin;
    isolation->slot = end < used ? end : 0;
    for (uint32_t slot = begin; slot < end; slot++) {
        const struct session *session = client_at(durable, slot);
        if (session != NULL && (is_late || has_sent_recently(durable, session)))
            return true;
    }
    while (pings && isolation->pinged < end) {
        struct session *session = client_at(durable, isolation->pinged++);
        if (session != NULL && is_native(session))
            sessions_send(durable->env.sessions, session, &(struct outgoing){.kind = KIND_PING});
    }
    return false;
}

static void suspect_isolation(struct durable *durable)
{
    struct isolation *isolation = &durable->isolation;
    if (durable->table.named.count == 0 || isolation->lacks_contact)
        return;
    *isolation =
        (struct isolation){.since_ns = durable_now_ns(durable),
                           .until_ns = isolation->until_ns,
                           .rejoin_ns = isolation->rejoin_ns,
                           .death_ns = isolation->death_ns,
                           .silent_ns = durable_now_ns(durable) + ISOLATION_ANSWER_MS * MS_NS,
                           .lacks_contact = true};
    commit_gate_hold(&durable->emitter->gate, durable->emitter->window.seq);
    durable_request_update(durable);
    if (!has_recent_input(durable))
        peer_sync_probe_members(durable);
}

static void ask_members(struct durable *durable)
{
    durable->isolation.death_ns = 0;
    peer_sync_await_answers(durable);
    peer_sync_probe_members(durable);
}

void isolation_note_silence(struct durable *durable)
{
    if (durable->env.context->config->min_members <= 1)
        suspect_isolation(durable);
    else if (!durable->sync.lacks_answers || durable->isolation.death_ns != 0)
        ask_members(durable);
}

void isolation_note_death(struct durable *durable)
{
    const struct context *context = durable->env.context;
    const struct topics *topics = durable->env.topics;
    if (durable->table.named.count == 0 && context->peers >= context->config->direct_collect_max)
        return;
    if (!context_is_large(context) || !(views_is_serving(topics) || views_is_changing(topics))) {
        isolation_note_silence(durable);
    } else if (!durable->sync.lacks_answers) {
        peer_sync_await_answers(durable);
        durable_request_update(durable);
        durable->isolation.death_ns = context->now_ns;
    }
}

/* Returns whether a quorum has just installed a view with this node and without those that it has
 * lost. They are then the ones that are cut off. The view may arrive shortly before the verdict. */
static bool is_confirmed_by_view(const struct durable *durable)
{
    const struct view_record *view = views_newest(durable->env.topics);
    if (!views_is_serving(durable->env.topics) || view != durable->env.topics->views.served ||
        view->received_ns + ISOLATION_RECENT_MS * MS_NS <
            durable->isolation.death_ns + view->fields.age_ms * MS_NS)
        return false;
    for (uint32_t i = 0; i < view->member_count; i++) {
        if (peers_find(durable->env.peers, view->members[i]) == NULL)
            return false;
    }
    return true;
}

void isolation_count_members(struct durable *durable)
{
    uint64_t death_ns = durable->isolation.death_ns;
    if (death_ns == 0) {
        peer_sync_count_answers(durable);
    } else if (is_confirmed_by_view(durable)) {
        durable->isolation.death_ns = 0;
        peer_sync_waive_answers(durable);
    } else if (durable_now_ns(durable) - death_ns >=
               context_stretch_ns(durable->env.context, VIEW_CUT_MS + VIEW_POLL_MS)) {
        ask_members(durable);
    } else {
        durable_tick_at(durable, durable_poll_ns(durable, death_ns));
    }
}

static void look_for_contact(struct durable *durable)
{
    struct isolation *isolation = &durable->isolation;
    uint64_t now_ns = durable_now_ns(durable), waited_ns = now_ns - isolation->since_ns;
    isolation->poll_ns = durable_poll_ns(durable, isolation->since_ns);
    if (has_contact(durable) || probe_clients(durable, waited_ns)) {
        /* The longer it has lasted, the more likely others have acted for this node's sessions. */
        uint64_t until_ns =
            now_ns +
            (waited_ns < ISOLATION_REJOIN_MS * MS_NS ? waited_ns : ISOLATION_REJOIN_MS * MS_NS);
        isolation->until_ns = until_ns > isolation->until_ns ? until_ns : isolation->until_ns;
        isolation->lacks_contact = false;
        if (waited_ns >= ISOLATION_RECENT_MS * MS_NS)
            isolation->rejoin_ns = now_ns + ISOLATION_ANSWER_MS * MS_NS;
    } else if (isolation->slot != 0) {
        isolation->poll_ns = now_ns + 5 * MS_NS; /* several times what a slice takes */
    }
}

/* Returns whether a member may still report what it has done for this node's sessions. */
static bool awaits_member(const struct durable *durable)
{
    const struct durable_peer *peer;
    if (durable_now_ns(durable) >= durable->isolation.rejoin_ns)
        return false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && !peer_sync_is_current(durable, peer))
            return true;
    }
    return false;
}

static void end_isolation(struct durable *durable)
{
    durable->isolation.since_ns = durable->isolation.rejoin_ns = 0;
    commit_gate_release(&durable->emitter->gate);
}

void isolation_update(struct durable *durable)
{
    struct isolation *isolation = &durable->isolation;
    if (isolation->lacks_contact && durable_now_ns(durable) >= isolation->poll_ns)
        look_for_contact(durable);
    if (isolation->lacks_contact)
        durable_tick_at(durable, isolation->poll_ns);
    else if (durable_now_ns(durable) < isolation->until_ns)
        durable_tick_at(durable, isolation->until_ns);
    else if (awaits_member(durable))
        durable_tick_at(durable, durable_poll_ns(durable, isolation->since_ns));
    else
        end_isolation(durable);
}

bool isolation_holds_wills(const struct durable *durable)
{
    const struct durable_peer *peer;
    bool has_member = false;
    if (isolation_is_suspected(&durable->isolation))
        return true;
    if (durable_now_ns(durable) >= durable->isolation.silent_ns)
        return false;
    /* Clients prove nothing if the network came back before this node noticed its loss. */
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member)
            continue;
        if (!peer->out.has_failed)
            return false;
        has_member = true;
    }
    return has_member;
}
