/* releases.c - positions are skipped instead of mapped to other identifiers, so that a session
 * keeps its identifiers when it moves to a node of an earlier release. */
#include "mesh/emit/delivery/releases.h"

#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "proto/hash.h"

enum {
    /* A skip is between half of its limit and that limit, depending on the node, so that two nodes
     * which adopt the same replica differ too. A merge can still take over the positions. */
    FREE_SKIP_MAX = RELEASES_AHEAD_MAX / 2,
    /* Behind an entry, each skipped position costs a slot of the ring until that entry is settled.
     * An adoption gets a small share of a quarter of memory.inboxes, because there may be many. */
    HOLES_MAX = 1000,
    HOLES_SHARE = 4096,
    FOREIGN_MAX = 2 * RECIPIENT_WINDOW_DEFAULT,
};

void releases_begin_cycle(struct recipient *recipient)
{
    recipient->releases_until = recipient->inbox.next + EMIT_POSITIONS_SPAN;
}

bool releases_are_used(const struct recipient *recipient)
{
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        if (CONTAINER_OF(at, struct emit_subscription, of_recipient)->level == EMIT_EXACTLY_ONCE)
            return true;
    }
    return false;
}

static uint64_t skip_limit(const struct context *context, const struct inbox *inbox,
                           uint32_t messages_max)
{
    uint64_t budget = context->config->inbox_memory_max / 4;
    uint64_t used = context->memory.used[MEMORY_INBOXES];
    if (inbox->count == 0)
        return FREE_SKIP_MAX;
    /* An offline session with a backlog keeps the holes of all its adoptions. */
    if (used >= budget || inbox->next - inbox->first - inbox->count > FREE_SKIP_MAX)
        return 0;
    uint64_t holes = (budget - used) / HOLES_SHARE / sizeof *inbox->ring;
    /* More holes than messages would make a full inbox move its entries to new positions. */
    uint64_t most = messages_max / 4 < HOLES_MAX ? messages_max / 4 : HOLES_MAX;
    return holes < most ? holes : most;
}

void releases_skip_positions(struct emitter *emitter, struct recipient *recipient)
{
    const struct context *context = emitter->env.context;
    struct inbox *inbox = &recipient->inbox;
    uint64_t half =
        skip_limit(context, inbox, inbox_limits_of(emitter, recipient->session).messages) / 2;
    if (half == 0)
        return;
    uint64_t hash =
        hash_fnv1a(HASH_FNV1A_SEED, span_of(&context->instance, sizeof context->instance));
    inbox_skip_to(&emitter->store, inbox, inbox->next + half + hash % half);
}

void releases_add_foreign(struct recipient *recipient, uint64_t from, uint64_t end)
{
    struct foreign_positions *foreign = &recipient->foreign;
    if (from == 0 || from >= end || end > recipient->inbox.next)
        return;
    if (foreign->end != 0) {
        from = from < foreign->from ? from : foreign->from;
        end = end > foreign->end ? end : foreign->end;
    }
    from = end - from > FOREIGN_MAX ? end - FOREIGN_MAX : from;
    *foreign = (struct foreign_positions){.from = from, .cursor = from, .end = end};
}

static void forget_foreign(struct emitter *emitter, struct recipient *recipient)
{
    recipient->foreign = (struct foreign_positions){};
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

bool releases_send_foreign(struct emitter *emitter, struct recipient *recipient)
{
    struct foreign_positions *foreign = &recipient->foreign;
    const struct inbox *inbox = &recipient->inbox;
    /* The answer to a stub would settle a later entry with the same identifier. Such an entry is
     * about to get a stub of its own. */
    if (inbox->next + recipient_window(recipient) - foreign->from >= EMIT_POSITIONS_SPAN) {
        forget_foreign(emitter, recipient);
        return true;
    }
    for (; foreign->cursor < foreign->end && inbox->first >= foreign->end; foreign->cursor++) {
        const struct emit_delivery stub = {.position = foreign->cursor, .is_stub = true};
        if (send_queue_share_left(&recipient->session->outbound, QUEUE_FOR_DEFERRABLE) == 0)
            return false;
        recipient_send(emitter, recipient, (struct span){}, &stub, (struct span){});
    }
    return true;
}

void releases_acknowledge(struct emitter *emitter, struct recipient *recipient,
                          const struct emit_ack *ack)
{
    const struct foreign_positions *foreign = &recipient->foreign;
    bool covers_last =
        ack->position < foreign->end && ack->position + ack->more + 1 >= foreign->end;
    if (foreign->cursor == foreign->end && covers_last && !ack->is_received)
        forget_foreign(emitter, recipient);
    else if (foreign->cursor < foreign->end && recipient->wait == RECIPIENT_IDLE)
        recipient_wake(emitter, recipient);
}
