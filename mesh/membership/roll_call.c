/* roll_call.c - the ping is an empty NEWS with a correlation, which every release acknowledges. It
 * carries no updates, whose limited retransmissions would be wasted on members that are gone. */
#include "mesh/membership/roll_call.h"

#include "mesh/membership/internal.h"

enum {
    /* One per period: 4.5 s by default. With up to 3.5 s until a first probe fails and 1.5 s of
     * suspicion, the loss is known within 10 s. */
    ROUNDS = 9,
    /* Its verdicts follow that of the first failed probe by its length, and must be within
     * PAUSE_PARTITION_MS of it. Overload therefore at most triples it. */
    STRETCH_MAX = 3,
    /* Packet loss looks similar at first, and more frames on stalled links would delay refutations.
     * It also causes so much gossip that listening for a while usually ends the roll call. */
    LISTENING_ROUNDS = 3,
    DIRECT_ROUNDS = 6, /* helpers are asked only after these */
    CORRELATION = 1,   /* below the numbers of probes, so that no ACK completes one */
    ABSENT_MIN = 2,    /* the other members confirm the loss of a single one */
    ABSENT_SHARE = 3,  /* heavy packet loss silences a few members for that long, but not a third */
    SUSPECTED_SHARE = 8, /* with fewer than an eighth lost, enough helpers and observers remain */
};

static bool is_absent(const struct members *members, uint32_t slot)
{
    const struct peer *peer = members_peer_if_any(members, slot);
    return peer != NULL && peer->is_absent;
}

/* Also counts those that were declared dead since the roll call began. */
static uint32_t count_absent(const struct members *members)
{
    uint32_t count = 0;
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot))
        count += is_absent(members, slot) && members_entry(members, slot).state != MEMBER_LEFT;
    return count;
}

/* Returns the next member after `slot` that has responded, in a circle; MEMBER_NONE: none has. */
static uint32_t next_helper(const struct members *members, uint32_t slot)
{
    for (uint32_t i = 1; slot != MEMBER_NONE && i <= members->capacity; i++) {
        uint32_t next = (slot + i) % members->capacity;
        if (next != members->self && members_is_live(members, next) && !is_absent(members, next))
            return next;
    }
    return MEMBER_NONE;
}

static void ping_absent(struct membership *membership)
{
    const struct members *members = &membership->members;
    uint32_t helper = members_random(members, &membership->random);
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (!is_absent(members, slot) || !members_is_live(members, slot))
            continue;
        const struct gossip_swim request = {
            .target = members_descriptor(members, slot)->instance,
            .target_incarnation = members_entry(members, slot).incarnation,
            .budget_ms = membership_config(membership)->period_ms,
        };
        gossip_send_plain(membership, slot, KIND_SWIM_NEWS, CORRELATION, &(struct gossip_swim){0});
        helper = next_helper(members, helper);
        if (helper != MEMBER_NONE && membership->roll_call.rounds > DIRECT_ROUNDS)
            gossip_send_plain(membership, helper, KIND_SWIM_PING_REQUEST, CORRELATION, &request);
    }
}

static void suspect_absent(struct membership *membership)
{
    const struct members *members = &membership->members;
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (is_absent(members, slot) && members_is_live(members, slot))
            membership->roll_call.on_absent(membership, slot);
    }
    if (next_helper(members, members->self) != MEMBER_NONE)
        local_health_reset(&membership->health); /* its probes did not fail for its own slowness */
}

/* Returns whether crashes explain all suspicions. They are detected without a roll call, in which
 * every member of a large cluster would ping most others. */
static bool has_only_crashes(const struct membership *membership)
{
    for (uint32_t i = 0; i < membership->suspects.count; i++) {
        if (membership->suspects.list[i].suspicion.refused.count == 0)
            return false;
    }
    return membership_is_large(membership);
}

static uint64_t round_ns(const struct membership *membership)
{
    uint32_t stretch = context_stretch(membership->context);
    return membership_config(membership)->period_ms * MS_NS *
           (stretch < STRETCH_MAX ? stretch : STRETCH_MAX);
}

/* Overload beyond STRETCH_MAX reduces the pings to one without helpers, and one with them. */
static bool is_ping_due(const struct membership *membership)
{
    uint32_t round = membership->roll_call.rounds;
    if (context_stretch(membership->context) <= STRETCH_MAX)
        return round > LISTENING_ROUNDS;
    return round == DIRECT_ROUNDS || round == ROUNDS;
}

static void run_round(struct deadline *due)
{
    struct membership *membership = due->owner;
    struct roll_call *call = &membership->roll_call;
    if (!call->is_running || membership_is_leaving(membership) ||
        count_absent(&membership->members) < call->absent_min ||
        (call->rounds == LISTENING_ROUNDS && has_only_crashes(membership))) {
        call->is_running = false;
    } else if (call->rounds++ == ROUNDS) {
        suspect_absent(membership);
        call->is_running = false;
    } else {
        if (is_ping_due(membership))
            ping_absent(membership);
        membership_set_deadline(membership, due, run_round,
                                membership->context->now_ns + round_ns(membership));
    }
}

void roll_call_start(struct membership *membership)
{
    struct members *members = &membership->members;
    struct roll_call *call = &membership->roll_call;
    if (call->is_running || members_live(members) <= ABSENT_MIN ||
        !member_links_is_full_mesh(membership))
        return;
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        bool is_called = slot != members->self && members_is_live(members, slot);
        struct peer *peer =
            is_called ? members_peer(members, slot) : members_peer_if_any(members, slot);
        if (peer != NULL)
            peer->is_absent = is_called;
    }
    uint32_t share = members_live(members) / ABSENT_SHARE;
    call->absent_min = share > ABSENT_MIN ? share : ABSENT_MIN;
    call->rounds = 0;
    call->is_running = true;
    membership_set_deadline(membership, &call->deadline, run_round, membership->context->now_ns);
}

void roll_call_member_suspected(struct membership *membership)
{
    uint32_t suspects = membership->members.in_state[MEMBER_SUSPECT];
    if (suspects >= ABSENT_MIN && suspects >= members_live(&membership->members) / SUSPECTED_SHARE)
        roll_call_start(membership);
}

void roll_call_heard(struct membership *membership, uint32_t slot)
{
    struct peer *peer = members_peer_if_any(&membership->members, slot);
    if (peer != NULL)
        peer->is_absent = false;
}

void roll_call_cancel(struct membership *membership)
{
    membership->roll_call.is_running = false;
    timer_wheel_cancel(membership->context->deadlines, &membership->roll_call.deadline);
}
