/* inbox_stage.c - holds the inboxes that are being received or freed in slices. A discarded inbox
 * is a stage without a peer, in a list of its own. */
#include "mesh/durable/replicas/inbox_stage.h"

#include "mesh/durable/durable_state.h"
#include "mesh/emit/api/inboxes.h"

static struct inbox_stage *stage_at(struct list_node *node)
{
    return EMIT_ITEM(node, inbox_stage, link);
}

static struct inbox_stage *add_stage(struct durable *durable, struct list *list)
{
    struct inbox_stage *stage =
        memory_new(&durable->env.context->memory, MEMORY_INBOXES, sizeof *stage);
    require_memory(stage);
    list_append(list, &stage->link);
    return stage;
}

static void free_stage(struct durable *durable, struct list *list, struct inbox_stage *stage)
{
    inbox_clear(&durable->emitter->store, &stage->inbox);
    inbox_limits_end_exemption(durable->emitter, stage->charged_bytes);
    list_remove(list, &stage->link);
    memory_free(&durable->env.context->memory, MEMORY_INBOXES, stage, sizeof *stage);
}

struct inbox_stage *inbox_stage_new(struct durable *durable, uint64_t peer, uint64_t id)
{
    inbox_stage_drop(durable, peer, id);
    struct inbox_stage *stage = add_stage(durable, &durable->staging.stages);
    stage->peer = peer;
    stage->id = id;
    inbox_init(&stage->inbox, 1);
    return stage;
}

struct inbox_stage *inbox_stage_find(const struct durable *durable, uint64_t peer, uint64_t id)
{
    struct inbox_stage *stage = stage_at(durable->staging.stages.last);
    while (stage != NULL && (stage->peer != peer || stage->id != id))
        stage = stage_at(stage->link.previous);
    return stage;
}

void inbox_stage_share(struct durable *durable, struct inbox_stage *stage, const struct inbox *from,
                       uint64_t position)
{
    const struct inbox_entry *entry = inbox_at(from, position);
    if (entry != NULL)
        (void)inbox_put(&durable->emitter->store, &stage->inbox, position,
                        &(struct inbox_entry){.message = entry->message,
                                              .tag = entry->tag,
                                              .group = entry->group,
                                              .level = entry->level,
                                              .is_replay = entry->is_replay,
                                              .was_sent = entry->message == NULL});
}

void inbox_stage_charge(struct durable *durable, struct inbox_stage *stage)
{
    inbox_limits_end_exemption(durable->emitter, stage->charged_bytes);
    stage->charged_bytes =
        inbox_cost(&stage->inbox) + stage->inbox.capacity * sizeof *stage->inbox.ring;
    inbox_limits_exempt(durable->emitter, stage->charged_bytes);
}

bool inbox_stage_take(struct durable *durable, uint64_t peer, uint64_t id, struct inbox *into)
{
    struct inbox_stage *stage = inbox_stage_find(durable, peer, id);
    if (stage == NULL)
        return false;
    *into = stage->inbox;
    inbox_init(&stage->inbox, 1);
    free_stage(durable, &durable->staging.stages, stage);
    return true;
}

void inbox_stage_drop(struct durable *durable, uint64_t peer, uint64_t id)
{
    struct inbox inbox;
    if (inbox_stage_take(durable, peer, id, &inbox))
        inbox_stage_discard(durable, &inbox);
}

void inbox_stage_discard(struct durable *durable, struct inbox *inbox)
{
    if (inbox->count <= ENTRIES_AT_ONCE || durable->file.is_restoring) {
        inbox_clear(&durable->emitter->store, inbox);
        return;
    }
    struct inbox_stage *stage = add_stage(durable, &durable->staging.discarded);
    stage->inbox = *inbox;
    inbox_init(inbox, inbox->next);
    inbox_stage_charge(durable, stage);
    durable->staging.discarded_bytes += stage->charged_bytes;
    durable_request_flush(durable);
}

static bool is_abandoned(const struct durable *durable, const struct inbox_stage *stage)
{
    const struct durable_peer *peer = durable_peer_of(durable, stage->peer);
    return stage->stream != 0 && (peer == NULL || !peer->is_member || peer->in.is_broken ||
                                  peer->in.stream != stage->stream);
}

void inbox_stage_update(struct durable *durable)
{
    struct inbox_stage *stage, *next;
    for (stage = stage_at(durable->staging.stages.first); stage != NULL; stage = next) {
        next = stage_at(stage->link.next);
        if (!is_abandoned(durable, stage))
            continue;
        struct durable_peer *peer = durable_peer_of(durable, stage->peer);
        if (peer != NULL && peer->in.stream == stage->stream)
            peer->in.is_broken = true; /* if it returns, it must not continue this copy */
        inbox_stage_drop(durable, stage->peer, stage->id);
    }
    while ((stage = stage_at(durable->staging.discarded.first)) != NULL &&
           durable_admit_entry(durable)) {
        inbox_settle(&durable->emitter->store, &stage->inbox, stage->inbox.first);
        if (stage->inbox.count > 0)
            continue;
        durable->staging.discarded_bytes -= stage->charged_bytes;
        free_stage(durable, &durable->staging.discarded, stage);
    }
}

void inbox_stage_clear(struct durable *durable)
{
    struct list *lists[] = {&durable->staging.stages, &durable->staging.discarded};
    for (int i = 0; i < 2; i++) {
        while (lists[i]->first != NULL)
            free_stage(durable, lists[i], stage_at(lists[i]->first));
    }
}
