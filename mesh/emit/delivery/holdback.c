#include "mesh/emit/delivery/holdback.h"

#include "mesh/emit/state.h"

enum {
    RECORD_BYTES = 128, /* the pool's smallest block */
    /* So many pass the node's limit. They cover a commit, so stalled sessions harm no others. */
    GUARANTEED_MESSAGES = 16,
};

bool holdback_push(struct emitter *emitter, struct recipient *recipient,
                   struct emit_message *message, bool is_shared,
                   const struct emit_subscription *tagged)
{
    const struct send_queue *queue = &recipient->session->outbound;
    uint32_t messages = recipient->held.messages.count, share = message->is_retained ? 1 : 2;
    if (messages >= queue->messages_max / share ||
        recipient->held.bytes >= queue->bytes_max / share ||
        (messages >= GUARANTEED_MESSAGES &&
         emitter->holdback.bytes >= emitter->env.context->config->inbox_memory_max / 8))
        return false;
    struct held_message *held = emit_message_pool_take(&emitter->store.pool, sizeof *held);
    *held = (struct held_message){.message = emit_message_hold(message),
                                  .position = recipient->inbox.next,
                                  .tag = tagged == NULL ? 0 : tagged->tag,
                                  .cost = RECORD_BYTES + (is_shared ? 0 : message->bytes),
                                  .is_group = tagged != NULL && tagged->group_bytes > 0,
                                  .is_replay = tagged != NULL && tagged->group_bytes == 0};
    list_append(&recipient->held.messages, &held->link);
    recipient->held.bytes += message->bytes;
    emitter->holdback.bytes += held->cost;
    return true;
}

void holdback_remove(struct emitter *emitter, struct recipient *recipient,
                     struct held_message *held)
{
    list_remove(&recipient->held.messages, &held->link);
    recipient->held.bytes -= held->message->bytes;
    emitter->holdback.bytes -= held->cost;
    emit_message_release(&emitter->store.pool, held->message);
    emit_message_pool_release(&emitter->store.pool, held);
}

void holdback_clear(struct emitter *emitter, struct recipient *recipient)
{
    struct held_message *held;
    while ((held = holdback_first(recipient)) != NULL)
        holdback_remove(emitter, recipient, held);
}
