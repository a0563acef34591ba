/* seed_wait.c - a name that does not resolve counts as a silent seed. */
#include "mesh/membership/seed_wait.h"

#include "mesh/membership/internal.h"

bool seed_wait_has_member_at(const struct membership *membership, struct span address)
{
    const struct members *members = &membership->members;
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (members_is_live(members, slot) &&
            span_equal(address, span_text(members_descriptor(members, slot)->gossip_address)))
            return true;
    }
    return false;
}

static bool is_live_instance(const struct membership *membership, uint64_t instance)
{
    uint32_t slot = members_find(&membership->members, instance);
    return instance != 0 && slot != MEMBER_NONE && members_is_live(&membership->members, slot);
}

bool seed_wait_has_found(const struct membership *membership, const struct seed *seed,
                         struct span address)
{
    if (span_equal(address, span_text(membership->context->config->gossip_address)))
        return true;
    const struct link *link = links_at_address(membership->context->links, address);
    if (link != NULL && is_live_instance(membership, link->instance))
        return true;
    uint64_t hash = envelope_mesh_name_hash(address);
    for (uint32_t i = 0; i < seed->addresses_count; i++) {
        if (seed->addresses[i].address == hash &&
            is_live_instance(membership, seed->addresses[i].instance))
            return true;
    }
    return false;
}

bool seed_wait_has_known_peers(const struct membership *membership)
{
    const struct known_peers *peers = &membership->join.peers;
    for (uint32_t i = 0; i < peers->count; i++) {
        if (!seed_wait_has_member_at(membership, peers->addresses[i]))
            return false;
    }
    return true;
}

void seed_wait_update(struct membership *membership)
{
    if (membership->seed_wait.has_found_all)
        return;
    for (uint32_t i = 0; i < membership->context->config->seeds && i < MESH_SEEDS_MAX; i++) {
        if (!membership->seeds.list[i].is_complete)
            return;
    }
    membership->seed_wait.has_found_all = seed_wait_has_known_peers(membership);
}

/* Seeds that stop in the middle of a handshake look like ones that reject the key. A refusal
 * therefore lasts only if another follows within this range, as after the next attempt. */
enum { REPEATED_MIN_MS = 1000, REPEATED_MAX_MS = 6000 };

void seed_wait_refused(struct membership *membership, const char address[ADDRESS_BYTES_MAX + 1])
{
    struct seed_wait *wait = &membership->seed_wait;
    uint64_t now_ns = membership->context->now_ns;
    for (uint32_t i = 0; i < SEED_WAIT_REFUSERS_MAX; i++) {
        struct refusing_seed *seed = &wait->refusers[i];
        if (seed->address[0] == '\0') {
            memcpy(seed->address, address, sizeof seed->address);
            seed->first_ns = now_ns;
        }
        if (strcmp(seed->address, address) == 0) {
            seed->has_repeated = now_ns - seed->first_ns >= REPEATED_MIN_MS * MS_NS;
            break;
        }
    }
    if (members_live(&membership->members) > 1)
        return;
    if (now_ns >= wait->refused_until_ns)
        wait->refused_until_ns = now_ns + REPEATED_MAX_MS * MS_NS;
    else if (wait->refused_until_ns - now_ns <= (REPEATED_MAX_MS - REPEATED_MIN_MS) * MS_NS)
        wait->refused_until_ns = UINT64_MAX;
    memcpy(wait->refusing, address, sizeof wait->refusing);
}

static bool leads_to_other_member(const struct membership *membership, struct span address)
{
    const struct context *context = membership->context;
    const struct link *link = links_at_address(context->links, address);
    if (link != NULL && link->instance != context->instance &&
        is_live_instance(membership, link->instance))
        return true;
    return !span_equal(address, span_text(context->config->gossip_address)) &&
           seed_wait_has_member_at(membership, address);
}

void seed_wait_met_ready_member(struct membership *membership)
{
    const struct seed_report *report = &membership->seed_report;
    struct seed_wait *wait = &membership->seed_wait;
    for (uint32_t i = 0; i < report->count && !wait->has_joined_ready; i++)
        wait->has_joined_ready =
            leads_to_other_member(membership, span_text(report->list[i].address));
}

const char *seed_wait_refusing(const struct membership *membership)
{
    const struct seed_wait *wait = &membership->seed_wait;
    uint64_t now_ns = membership->context->now_ns;
    uint32_t live = members_live(&membership->members), refusers = 0;
    uint32_t expect = membership->context->config->expect;
    if (now_ns < wait->refused_until_ns)
        return wait->refusing;
    if (live == 1 || wait->has_joined_ready)
        return NULL;
    /* The default of `expect` is met by any group, so only a higher value decides a tie. */
    uint32_t refusers_min = expect > 1 && live >= expect ? live + 1 : live;
    for (uint32_t i = 0; i < SEED_WAIT_REFUSERS_MAX && wait->refusers[i].address[0] != '\0'; i++) {
        const struct refusing_seed *seed = &wait->refusers[i];
        if ((seed->has_repeated || now_ns - seed->first_ns < REPEATED_MAX_MS * MS_NS) &&
            !seed_wait_has_member_at(membership, span_text(seed->address)) &&
            ++refusers == refusers_min)
            return seed->address;
    }
    return NULL;
}

bool seed_wait_is_starting(const struct membership *membership)
{
    const struct seed_wait *wait = &membership->seed_wait;
    return !wait->is_established || (!wait->is_ready && seed_wait_refusing(membership) != NULL);
}

enum {
    ANSWER_MS = 200,     /* above the round trip to a seed that keeps up */
    DEFERRED_MS = 2000,  /* covers the pause between two handshakes */
    SLOW_SEED_MS = 8000, /* about as long as its own members would wait for a silent node */
};

bool seed_wait_is_for_slow_seed(const struct membership *membership,
                                const struct handshake *handshake)
{
    const struct link *link = links_find(membership->context->links, handshake->link);
    const struct join *join = &membership->join;
    uint64_t since_ns =
        handshake->phase == HANDSHAKE_CONFIRMING ? handshake->answered_ns : join->started_ns;
    return !join->has_joined && handshake->seed < MESH_SEEDS_MAX && !handshake->has_same_name &&
           link != NULL && link->gossip_up &&
           membership->context->now_ns - since_ns <
               context_stretch_ns(membership->context, SLOW_SEED_MS);
}

bool seed_wait_is_deferred(const struct membership *membership)
{
    const struct join *join = &membership->join;
    uint64_t now_ns = membership->context->now_ns;
    for (uint32_t i = 0; i < membership->join_out.count; i++) {
        if (seed_wait_is_for_slow_seed(membership, &membership->join_out.list[i]) &&
            members_live(&membership->members) == 1)
            return true;
    }
    return join->deferred_ns != 0 &&
           now_ns - join->deferred_ns < context_stretch_ns(membership->context, DEFERRED_MS) &&
           (members_live(&membership->members) == 1 ||
            now_ns - join->started_ns < SEED_WAIT_SEARCH_MS * MS_NS);
}

void seed_wait_challenged(struct membership *membership, struct handshake *handshake,
                          struct span referral)
{
    struct member_record other;
    enum error error;
    uint64_t now_ns = membership->context->now_ns;
    uint64_t due_ns = handshake->asked_ns + ANSWER_MS * MS_NS;
    if (handshake->asked_ns != 0 && now_ns > due_ns && !membership->join.has_joined)
        lateness_note(&membership->context->lateness, now_ns, now_ns - due_ns);
    handshake->asked_ns = 0;
    handshake->answered_ns = now_ns;
    if (!schema_group_next(&member_record_schema, &referral, &other, &error) ||
        other.gossip_address.bytes == 0 || other.gossip_address.bytes > ADDRESS_BYTES_MAX)
        return;
    memcpy(membership->join.referral, other.gossip_address.data, other.gossip_address.bytes);
    membership->join.referral[other.gossip_address.bytes] = '\0';
}

bool seed_wait_needs_referral(const struct membership *membership)
{
    const struct context *context = membership->context;
    for (uint32_t i = 0; i < membership->join_out.count; i++) {
        uint64_t answered_ns = membership->join_out.list[i].answered_ns;
        if (answered_ns != 0 &&
            context->now_ns - answered_ns < context_stretch_ns(context, DEFERRED_MS))
            return false;
    }
    return !membership->join.has_joined && membership->join.referral[0] != '\0';
}
