#include "tests/sim/checkers/devices/checks.h"

/* Only --emit is checked: where a durable session lives while its client is away is not visible. */

enum {
    LINGER_MS = 5000 + FLEET_HALF_OPEN_MS + 1000, /* interest outlasts its last subscriber by 5 s */
    ADOPTED_MS = 45000, /* a lost node's group members are addressed at their adopters */
};

void check_interest_note(struct fleet *fleet, const struct device *device)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        if (device->slots[slot].state != SLOT_NONE)
            fleet->interest_ns[device->node][device->index][slot] = fleet->world->now_ns;
}

static bool has_interest(const struct fleet *fleet, uint32_t node, const struct entry *entry,
                         uint64_t since_ns)
{
    bool may_adopt = fleet->incidents.loss_ns >= fleet_before(entry->sent_ns, ADOPTED_MS);
    for (uint32_t i = 0; i < fleet->count; i++)
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            if (ledger_matches(i, slot, entry) &&
                (fleet->interest_ns[node][i][slot] >= since_ns ||
                 (slot >= SLOT_GROUP && may_adopt && fleet->devices[i].slots[slot].is_wanted)))
                return true;
    return false;
}

void check_interest_forwarded(void *state, struct world *world, uint32_t node,
                              const struct envelope *envelope, const struct message *message)
{
    struct fleet *fleet = state;
    struct reader body;
    struct message delivery;
    enum error error;
    reader_init(&body, message->body);
    if (message->kind != KIND_EMIT_FORWARD || world->subject != SUBJECT_EMIT ||
        !message_next(&body, &delivery, &error))
        return;
    const struct entry *entry = ledger_find(&fleet->ledger, delivery.body);
    for (uint32_t to = 0; to < world->nodes_count && entry != NULL; to++) {
        if (world->nodes[to].instance != envelope->receiver || !world_is_running(world, to))
            continue;
        uint64_t since_ns = fleet_before(entry->sent_ns, LINGER_MS);
        fleet_update(fleet);
        struct scope scope = scope_of_nodes(fleet, NODE_BIT(node) | NODE_BIT(to), since_ns);
        fleet_verify(fleet, PROMISE_INTEREST, has_interest(fleet, to, entry, since_ns),
                     scope_impairment_waiver(fleet, scope),
                     "n%u sends m%u to n%u, which has no subscriber for it", node, entry->number,
                     to);
    }
}
