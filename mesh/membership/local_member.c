/* local_member.c - a suspicion at incarnation i is refuted by i + 1 (SWIM, 4.2). Duplicates have no
 * effect, because the incarnation is above i by then. If the name has a dead instance elsewhere,
 * this node joined through a node unaware of it, and starts a new epoch. */
#include "mesh/membership/local_member.h"

#include "mesh/membership/internal.h"

bool local_member_init(struct membership *membership)
{
    const struct mesh_config *config = membership->context->config;
    struct member_record record = {
        .name = span_text(config->name),
        .instance = membership->context->instance,
        .gossip_address = span_text(config->gossip_address),
        .forward_address = span_text(config->forward_address),
        .client_address = span_text(config->client_address),
        .zone = span_text(config->zone),
        .version = span_text(config->version),
        .wire_min = WIRE_VERSION_MIN,
        .wire_max = WIRE_VERSION_MAX,
        .message_bytes_max = config->message_bytes_max,
    };
    uint32_t slot = members_add(&membership->members, &record);
    if (slot == MEMBER_NONE)
        return false;
    membership->members.self = slot;
    members_set(&membership->members, slot, MEMBER_ALIVE, EPOCH_ONE);
    return members_peer(&membership->members, slot) != NULL;
}

uint64_t local_member_incarnation(const struct membership *membership)
{
    return members_entry(&membership->members, membership->members.self).incarnation;
}

void local_member_raise_incarnation(struct membership *membership, uint64_t above,
                                    bool is_new_epoch)
{
    uint64_t next = is_new_epoch ? (above / EPOCH_ONE + 1) * EPOCH_ONE : above + 1;
    if (above < local_member_incarnation(membership) || membership_is_leaving(membership))
        return;
    members_set(&membership->members, membership->members.self, MEMBER_ALIVE, next);
    gossip_put(membership, membership->members.self, UPDATE_URGENT, is_new_epoch);
}

void local_member_describe(const struct membership *membership, struct member_record *record)
{
    members_describe(&membership->members, membership->members.self, true, record);
}
