/* hint_queues.c - a hint takes two inbox entries. The one at an odd position has the address, and
 * the hint's serial number as its tag. The next has the message, and the group as its tag. The
 * origin of the address and the serial number identify a hint, however often it is adopted. */
#include "mesh/durable/replicas/hint_queues.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/disk_commit.h"
#include "mesh/durable/storage/session_backup.h"
#include "mesh/durable/storage/survivors.h"
#include "mesh/emit/api/lost_sessions.h"

enum {
    /* A queue is written or adopted in one step, which these limit to about a millisecond. */
    QUEUE_HINTS_MAX = 1024,
    QUEUE_BYTES_MAX = 1024 * 1024,
    REVIEW_MS = 100,
    RECORD_BYTES_MAX = 192,
    SHARING_CELLS = 64,
};

struct queue_holder {
    uint64_t instance;
    uint64_t stream; /* that has carried the whole queue */
};

struct hint_queue {
    struct list_node link, in_dirty;
    struct named *named;
    uint64_t bytes;      /* of the messages that it was the first to hold */
    uint64_t ring_bytes; /* as charged */
    uint64_t placed;     /* the ticket with which its current holders have it */
    uint64_t ticket;     /* of its last change */
    struct state_cursor replicated;
    bool has_shrunk; /* since it was last written to them */
    uint32_t holder_count;
    struct queue_holder holders[HOLDERS_MAX];
};

static struct hint_queue *queue_at(struct list_node *node)
{
    return EMIT_ITEM(node, hint_queue, link);
}

static struct named *replica_at(struct list_node *node)
{
    return EMIT_ITEM(node, named, replica.in_queues);
}

static struct hashmap_key identify(const struct inbox_entry *address)
{
    return (struct hashmap_key){.high = address->message->origin, .low = address->tag};
}

/* ---- this node's queues ---- */

/* All queues of a node share one bucket. An adopter then has them all, and sends their hints in
 * order, while different nodes still choose different holders. */
static uint8_t own_bucket(const struct durable *durable)
{
    return (uint8_t)(durable->env.context->instance % RECORD_BUCKETS);
}

/* The record lists the holders, so that a restarted node leaves the queue to those that run. */
static void update_record(struct durable *durable, const struct hint_queue *queue)
{
    uint8_t nodes[DURABLE_NODES_MAX * sizeof(uint64_t)], bytes[RECORD_BYTES_MAX];
    struct named *named = queue->named;
    struct writer writer;
    writer_init(&writer, nodes, sizeof nodes);
    writer_u64(&writer, durable->env.context->instance);
    for (uint32_t i = 0; i < queue->holder_count; i++)
        writer_u64(&writer, queue->holders[i].instance);
    const struct durable_record record = {.session = named->id,
                                          .key = name_key_span(&named->key),
                                          .nodes = span_of(nodes, sizeof nodes - writer.left),
                                          .placement = UINT64_MAX};
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&durable_record_schema, &record, &writer);
    require(!writer.is_bad);
    const struct span encoded = span_of(bytes, sizeof bytes - writer.left);
    if (span_equal(encoded, named->replica.record))
        return;
    named_keep(durable, &named->replica.record, encoded);
    named->record_count++;
    named_mark_unsaved(durable, named);
}

/* Returns the queue that takes the next hint; NULL without memory. */
static struct hint_queue *open_queue(struct durable *durable)
{
    struct memory *memory = &durable->env.context->memory;
    struct hint_queue *queue = queue_at(durable->hints.queues.last);
    if (queue != NULL && queue->named->replica.inbox.next / 2 < QUEUE_HINTS_MAX &&
        queue->bytes < QUEUE_BYTES_MAX)
        return queue;
    queue = memory_new(memory, MEMORY_TABLES, sizeof *queue);
    struct named *named =
        queue == NULL ? NULL : named_new_replica(durable, NULL, durable_new_handle(durable));
    if (named == NULL) {
        memory_free(memory, MEMORY_TABLES, queue, sizeof *queue);
        return NULL;
    }
    named->id = (struct session_id){durable->env.context->instance,
                                    named->handle * RECORD_BUCKETS + own_bucket(durable)};
    named->key = name_index_queue_key(named->id);
    queue->named = named;
    update_record(durable, queue);
    list_append(&durable->hints.queues, &queue->link);
    durable_tick_in(durable, REVIEW_MS);
    return queue;
}

static void free_queue(struct durable *durable, struct hint_queue *queue)
{
    hints_charge_ring(&durable->emitter->hints, queue->ring_bytes, 0);
    list_remove(&durable->hints.queues, &queue->link);
    list_remove(&durable->hints.dirty, &queue->in_dirty);
    named_destroy(durable, queue->named);
    memory_free(&durable->env.context->memory, MEMORY_TABLES, queue, sizeof *queue);
}

static void mark_dirty(struct durable *durable, struct hint_queue *queue)
{
    if (!list_has(&durable->hints.dirty, &queue->in_dirty))
        list_append(&durable->hints.dirty, &queue->in_dirty);
    durable->hints.ticket = queue->ticket = durable_take_ticket(durable);
}

static uint64_t add_hint(void *self, struct target *target, struct emit_message *address,
                         uint64_t serial)
{
    struct durable *durable = self;
    struct emitter *emitter = durable->emitter;
    struct hint_queue *queue = open_queue(durable);
    if (queue == NULL)
        return 0;
    const struct inbox_entry entries[2] = {
        {.message = address, .tag = serial != 0 ? serial : durable_new_handle(durable), .level = 1},
        {.message = target->message, .tag = target->group, .level = target->level},
    };
    struct inbox *inbox = &queue->named->replica.inbox;
    if (serial != 0) /* without memory, another adoption repeats it */
        (void)hashmap_put(&durable->hints.adopted, identify(&entries[0]), 0);
    target->queue = queue;
    target->position = (uint16_t)inbox->next;
    queue->bytes += target->message->hints == 0 ? target->message->bytes : 0;
    for (int i = 0; i < 2; i++)
        hints_charge(emitter, inbox_put(&emitter->store, inbox, inbox->next, &entries[i])->message);
    hints_charge_ring(&emitter->hints, queue->ring_bytes, inbox->capacity * sizeof *inbox->ring);
    queue->ring_bytes = inbox->capacity * sizeof *inbox->ring;
    named_mark_unsaved(durable, queue->named);
    mark_dirty(durable, queue);
    if (durable->replicator.targets[0].count == 0)
        disk_commit_await(durable, queue->ticket);
    return durable->serials.ticket;
}

/* Holders learn of it with the next review. Until then, an adopter would only repeat the hint. */
static void remove_hint(void *self, const struct target *target)
{
    struct durable *durable = self;
    struct inbox *inbox = &target->queue->named->replica.inbox;
    session_backup_preserve(durable, target->queue->named);
    for (uint64_t at = target->position; at < target->position + 2u; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        require(entry != NULL);
        if (at == target->position)
            hashmap_remove(&durable->hints.adopted, identify(entry));
        hints_discharge(durable->emitter, entry->message);
        inbox_settle(&durable->emitter->store, inbox, at);
    }
    target->queue->has_shrunk = true;
    named_mark_unsaved(durable, target->queue->named);
}

/* ---- replication ---- */

struct holder_choice {
    uint32_t count;
    uint64_t instances[TARGETS_OF_BUCKET_MAX];
};

static struct holder_choice choose_holders(const struct durable *durable)
{
    struct holder_choice choice;
    uint32_t copies = durable_replicas_wanted(durable);
    if (copies == 0 && durable->node.stage >= DURABLE_LEAVING)
        copies = 1; /* which adopts the hints when this node has left */
    choice.count =
        replicator_rank_for_hints(durable, own_bucket(durable), choice.instances, copies);
    return choice;
}

static bool is_chosen(const struct holder_choice *choice, uint64_t instance)
{
    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->instances[i] == instance)
            return true;
    }
    return false;
}

/* Returns the holder's peer, unless the stream that carried the queue was abandoned. */
static struct durable_peer *peer_of(const struct durable *durable,
                                    const struct queue_holder *holder)
{
    struct durable_peer *peer = durable_peer_of(durable, holder->instance);
    return peer != NULL && peer->out.stream == holder->stream ? peer : NULL;
}

static bool has_holder(const struct durable *durable, const struct hint_queue *queue,
                       uint64_t instance)
{
    for (uint32_t i = 0; i < queue->holder_count; i++) {
        if (queue->holders[i].instance == instance && peer_of(durable, &queue->holders[i]) != NULL)
            return true;
    }
    return false;
}

static bool is_placed(const struct durable *durable, const struct hint_queue *queue,
                      const struct holder_choice *choice)
{
    for (uint32_t i = 0; i < choice->count; i++) {
        if (!has_holder(durable, queue, choice->instances[i]))
            return false;
    }
    return true;
}

/* Forgets failed holders, and releases former ones once their successors have the queue. */
static void release_holders(struct durable *durable, struct hint_queue *queue,
                            const struct holder_choice *choice)
{
    bool is_empty = queue->named->replica.inbox.count == 0;
    bool is_safe = choice->count > 0 && choice->count >= durable->quorum.replicas &&
                   is_placed(durable, queue, choice) &&
                   queue->placed <= durable->emitter->gate.committed;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < queue->holder_count; i++) {
        struct durable_peer *peer = peer_of(durable, &queue->holders[i]);
        bool may_go = is_safe || kept >= HOLDERS_MAX - TARGETS_OF_BUCKET_MAX;
        if (peer != NULL && (is_empty || (may_go && !is_chosen(choice, peer->instance))))
            peer_stream_send(
                durable, peer->instance,
                &(struct durable_op){.type = DURABLE_DROP, .handle = queue->named->handle});
        else if (peer != NULL)
            queue->holders[kept++] = queue->holders[i];
    }
    queue->holder_count = kept;
}

static void write_queue(struct durable *durable, struct hint_queue *queue,
                        const struct holder_choice *choice)
{
    static const struct state_cursor nothing;
    uint32_t earlier = queue->holder_count;
    for (uint32_t i = 0; i < choice->count; i++) {
        const struct durable_peer *peer = durable_peer_of(durable, choice->instances[i]);
        if (peer == NULL || has_holder(durable, queue, peer->instance))
            continue;
        queue->holders[queue->holder_count++] =
            (struct queue_holder){peer->instance, peer->out.stream};
        queue->placed = durable_take_ticket(durable);
    }
    update_record(durable, queue);
    for (uint32_t i = 0; i < queue->holder_count; i++)
        state_codec_write(durable, queue->named,
                          peer_stream_writer(durable, peer_of(durable, &queue->holders[i]), true),
                          i < earlier ? &queue->replicated : &nothing, 0, DURABLE_STAYS);
    queue->replicated = state_codec_cursor(durable, queue->named);
    queue->has_shrunk = false;
}

void hint_queues_flush(struct durable *durable)
{
    struct hint_queue *queue;
    if (durable->hints.dirty.count == 0)
        return;
    const struct holder_choice choice = choose_holders(durable);
    while ((queue = EMIT_ITEM(durable->hints.dirty.first, hint_queue, in_dirty)) != NULL) {
        list_remove(&durable->hints.dirty, &queue->in_dirty);
        release_holders(durable, queue, &choice);
        if (queue->named->replica.inbox.count > 0)
            write_queue(durable, queue, &choice);
        else
            free_queue(durable, queue);
    }
    if (durable->hints.adopted.count == 0)
        hashmap_clear(&durable->hints.adopted);
}

void hint_queues_resend(struct durable *durable)
{
    for (struct hint_queue *queue = queue_at(durable->hints.queues.first); queue != NULL;
         queue = queue_at(queue->link.next)) {
        if (queue->ticket > durable->emitter->gate.committed)
            mark_dirty(durable, queue);
    }
}

bool hint_queues_refused(struct durable *durable, struct durable_peer *peer, uint64_t handle)
{
    struct hint_queue *queue = queue_at(durable->hints.queues.first);
    while (queue != NULL && queue->named->handle != handle)
        queue = queue_at(queue->link.next);
    if (queue == NULL)
        return false;
    peer->out.refusals++;
    peer->out.hints_full_ns = durable_now_ns(durable) + REPLICA_HINTS_FULL_MS * MS_NS;
    for (uint32_t i = queue->holder_count; i-- > 0;) {
        if (queue->holders[i].instance == peer->instance)
            queue->holders[i] = queue->holders[--queue->holder_count];
    }
    mark_dirty(durable, queue);
    return true;
}

/* Schedules the queues that their holders lack or have in an older state. Only one is placed per
 * commit, because other commits wait behind it. Returns whether all are placed. */
static bool review_queues(struct durable *durable)
{
    const struct holder_choice choice = choose_holders(durable);
    bool are_placed = true;
    for (struct hint_queue *queue = queue_at(durable->hints.queues.first); queue != NULL;
         queue = queue_at(queue->link.next)) {
        if (is_placed(durable, queue, &choice)) {
            if (queue->has_shrunk || (queue->holder_count > choice.count && choice.count > 0))
                mark_dirty(durable, queue);
            continue;
        }
        are_placed = false;
        if (durable->hints.placed <= peer_stream_committed(durable)) {
            durable->hints.placed = durable->serials.ticket;
            mark_dirty(durable, queue);
        }
    }
    return are_placed;
}

/* ---- other nodes' queues ---- */

static bool is_orphaned(const struct named *replica)
{
    return replica->replica.source == NULL || !replica->replica.source->is_member;
}

static void adopt_hints(struct durable *durable, const struct inbox *inbox)
{
    for (uint64_t at = inbox->first | 1; at < inbox->next; at += 2) {
        const struct inbox_entry *address = inbox_at(inbox, at), *hint = inbox_at(inbox, at + 1);
        if (address == NULL || hint == NULL || address->message == NULL || hint->message == NULL)
            continue; /* it was delivered */
        /* This node has kept its own hints while others considered it dead. */
        if (address->message->origin != durable->env.context->instance &&
            hashmap_get(&durable->hints.adopted, identify(address)) == HASHMAP_NONE)
            session_routes_adopt(durable->emitter, address, hint);
    }
}

/* Adopts an orphaned queue. It stays until its hints have committed in this node's queues. */
static void adopt_queue(struct durable *durable, struct named *named)
{
    struct replica_part *replica = &named->replica;
    const struct durable_record record = state_codec_record(durable, named);
    session_backup_preserve(durable, named);
    if (replica->source != NULL || !survivors_include(durable, named, &record, 0))
        adopt_hints(durable, &replica->inbox);
    replica->adopted_ticket = durable_take_ticket(durable);
    if (replica->source != NULL) /* if it returns, it must send the whole queue again */
        replica->source->in.is_broken = true;
}

/* Estimates a replica's memory. The hints of a broadcast share their message, and are adjacent. */
static uint64_t measure_replica(const struct inbox *inbox)
{
    const struct emit_message *seen[2][SHARING_CELLS] = {{NULL}};
    uint64_t bytes = inbox->capacity * sizeof *inbox->ring;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        const struct emit_message *message = entry == NULL ? NULL : entry->message;
        if (message == NULL || seen[at % 2][message->seq % SHARING_CELLS] == message)
            continue;
        seen[at % 2][message->seq % SHARING_CELLS] = message;
        bytes += hints_measure(message);
    }
    return bytes;
}

/* Adopts at most one queue, and returns whether it did. */
static bool review_replicas(struct durable *durable)
{
    bool may_adopt = durable->node.restored_ns != 0 && !named_commit_is_blocked(durable);
    bool has_adopted = false;
    struct named *next;
    hints_recount_replicas(&durable->emitter->hints);
    for (struct named *named = replica_at(durable->hints.replicas.first); named != NULL;
         named = next) {
        struct replica_part *replica = &named->replica;
        next = replica_at(replica->in_queues.next);
        if (replica->queue_bytes == 0)
            replica->queue_bytes = measure_replica(&replica->inbox);
        hints_count_replica(&durable->emitter->hints, replica->queue_bytes);
        if (replica->adopted_ticket != 0) {
            if (replica->adopted_ticket <= durable->emitter->gate.committed)
                named_destroy(durable, named);
        } else if (is_orphaned(named) && may_adopt && !has_adopted) {
            adopt_queue(durable, named);
            has_adopted = true;
        }
    }
    return has_adopted;
}

void hint_queues_update(struct durable *durable)
{
    uint64_t now_ns = durable_now_ns(durable);
    if (durable->hints.queues.count + durable->hints.replicas.count == 0) {
        hints_recount_replicas(&durable->emitter->hints);
        return;
    }
    if (now_ns >= durable->hints.review_ns) {
        bool has_adopted = review_replicas(durable), are_placed = review_queues(durable);
        durable->hints.review_ns = now_ns + (has_adopted || !are_placed ? 2 : REVIEW_MS) * MS_NS;
    }
    durable_tick_at(durable, durable->hints.review_ns);
}

bool hint_queues_are_flushed(const struct durable *durable)
{
    const struct named *replica = replica_at(durable->hints.replicas.first);
    while (replica != NULL && !is_orphaned(replica))
        replica = replica_at(replica->replica.in_queues.next);
    if (replica != NULL || durable->hints.queues.count == 0)
        return replica == NULL;
    const struct holder_choice choice = choose_holders(durable);
    const struct hint_queue *queue = queue_at(durable->hints.queues.first);
    while (queue != NULL && is_placed(durable, queue, &choice))
        queue = queue_at(queue->link.next);
    return queue == NULL && durable->hints.ticket <= peer_stream_committed(durable);
}

static bool has_staying_holder(const struct durable *durable, const struct hint_queue *queue)
{
    for (uint32_t i = 0; i < queue->holder_count; i++) {
        const struct durable_peer *peer = peer_of(durable, &queue->holders[i]);
        if (peer != NULL && member_status_is_staying(peer))
            return queue->placed <= peer_stream_committed(durable);
    }
    return false;
}

uint32_t hint_queues_report_stranded(struct durable *durable)
{
    const struct route *route;
    uint32_t sessions = 0;
    for (uint32_t slot = 0; (route = slots_next(&durable->emitter->routes.slots, &slot)) != NULL;) {
        uint32_t stranded = 0;
        for (struct list_node *at = route->targets.first; at != NULL; at = at->next) {
            const struct hint_queue *queue = CONTAINER_OF(at, struct target, of_route)->queue;
            stranded += queue != NULL && !has_staying_holder(durable, queue);
        }
        if (stranded > 0)
            hints_note_loss(durable->emitter, route->session, HINTS_STRANDED, stranded);
        sessions += stranded > 0;
    }
    return sessions;
}

void hint_queues_init(struct durable *durable)
{
    hashmap_init_trusted(&durable->hints.adopted, &durable->env.context->memory, MEMORY_TABLES,
                         durable->table.by_handle.salt);
    hints_attach_queues(durable->emitter, add_hint, remove_hint);
}

void hint_queues_clear(struct durable *durable)
{
    hints_detach_queues(durable->emitter);
    while (durable->hints.queues.first != NULL)
        free_queue(durable, queue_at(durable->hints.queues.first));
    hashmap_clear(&durable->hints.adopted);
}
