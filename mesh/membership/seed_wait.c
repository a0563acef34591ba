/* seed_wait.c - a name that does not resolve counts as a silent seed. */
#include "mesh/membership/seed_wait.h"

#include "mesh/membership/internal.h"

static bool has_live_member_at(const struct members *members, struct span address)
{
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (members_is_live(members, slot) &&
            span_equal(address, span_text(members_descriptor(members, slot)->gossip_address)))
            return true;
    }
    return false;
}

void seed_wait_update(struct membership *membership)
{
    const struct known_peers *peers = &membership->join.peers;
    if (membership->seed_wait.has_found_all)
        return;
    for (uint32_t i = 0; i < membership->context->config->seeds && i < MESH_SEEDS_MAX; i++) {
        if (!membership->seeds.list[i].is_complete)
            return;
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        if (!has_live_member_at(&membership->members, peers->addresses[i]))
            return;
    }
    membership->seed_wait.has_found_all = true;
}
