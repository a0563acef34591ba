/* downgrades.c - a list in the order of tickets, which is empty within a round trip. */
#include "mesh/emit/subscriptions/downgrades.h"

#include "proto/selector.h"

struct downgrade {
    struct list_node link;
    uint64_t ticket;
    uint16_t bytes;
    uint8_t level;
    uint8_t selector[];
};

void downgrades_add(struct emitter *emitter, struct recipient *recipient, struct span selector,
                    uint8_t level)
{
    if (level == 0 || !recipient->session->is_durable ||
        recipient->ticket <= emitter->gate.committed)
        return;
    struct downgrade *added =
        emit_message_pool_take(&emitter->store.pool, sizeof *added + selector.bytes);
    added->ticket = recipient->ticket;
    added->bytes = (uint16_t)selector.bytes;
    added->level = level;
    memcpy(added->selector, selector.data, selector.bytes);
    list_append(&recipient->downgrades, &added->link);
}

uint8_t downgrades_level(const struct emitter *emitter, const struct recipient *recipient,
                         struct span path)
{
    uint8_t level = 0;
    for (struct list_node *at = recipient->downgrades.first; at != NULL; at = at->next) {
        const struct downgrade *downgrade = CONTAINER_OF(at, struct downgrade, link);
        struct span selector = span_of(downgrade->selector, downgrade->bytes);
        if (downgrade->ticket > emitter->gate.committed && downgrade->level > level &&
            selector_matches(selector, path) && !interest_index_is_hidden(selector, path))
            level = downgrade->level;
    }
    return level;
}

void downgrades_forget(struct emitter *emitter, struct recipient *recipient, uint64_t ticket)
{
    struct downgrade *oldest;
    while ((oldest = EMIT_ITEM(recipient->downgrades.first, downgrade, link)) != NULL &&
           oldest->ticket <= ticket) {
        list_remove(&recipient->downgrades, &oldest->link);
        emit_message_pool_release(&emitter->store.pool, oldest);
    }
}
