/* last_retained.c - a message is recognized by a digest of its value. */
#include "mesh/emit/recovery/last_retained.h"

#include "mesh/emit/state.h"
#include "mesh/topics/retained_values.h"

enum { RING_ENTRIES = 4096 }; /* as many as retained_values_note_absence passes on */

/* A message and its value arrive within this time. Equal payloads further apart are unrelated. */
enum { TOGETHER_MS = 1000 };

struct last_retained {
    struct hashmap_key path;
    uint64_t digest, arrived_ns;
    uint64_t barrier; /* the last one that had started by then */
    struct retained_receipt receipt;
};

void last_retained_init(struct emitter *emitter)
{
    hashmap_init_trusted(&emitter->last_retained.by_path, &emitter->env.context->memory,
                         MEMORY_TABLES, emitter->retained.by_path.salt);
}

void last_retained_clear(struct emitter *emitter)
{
    hashmap_clear(&emitter->last_retained.by_path);
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, emitter->last_retained.ring,
                RING_ENTRIES * sizeof(struct last_retained));
}

void last_retained_record(struct emitter *emitter, const struct emit_delivery *fields,
                          struct span value, bool is_for_node)
{
    struct hashmap *by_path = &emitter->last_retained.by_path;
    if (emitter->last_retained.ring == NULL)
        emitter->last_retained.ring = memory_new(&emitter->env.context->memory, MEMORY_TABLES,
                                                 RING_ENTRIES * sizeof(struct last_retained));
    if (emitter->last_retained.ring == NULL)
        return;
    uint32_t at = emitter->last_retained.next++ % RING_ENTRIES;
    struct last_retained *entry = &emitter->last_retained.ring[at];
    if (hashmap_get(by_path, entry->path) == at) {
        hashmap_remove(by_path, entry->path);
        count(emitter->env.context, COUNTER_emit_retained_forgotten);
    }
    *entry =
        (struct last_retained){.path = hashmap_key_of_bytes(by_path, fields->path),
                               .digest = hashmap_key_of_bytes(by_path, value).low,
                               .arrived_ns = emit_now_ns(emitter),
                               .barrier = emitter->barrier.started,
                               .receipt = {.origin = fields->origin,
                                           .seq = fields->seq,
                                           .barrier = is_for_node ? emitter->barrier.started : 0}};
    if (!hashmap_put(by_path, entry->path, at))
        hashmap_remove(by_path, entry->path);
}

void last_retained_forget(struct emitter *emitter, struct span path)
{
    struct hashmap *by_path = &emitter->last_retained.by_path;
    if (by_path->count > 0)
        hashmap_remove(by_path, hashmap_key_of_bytes(by_path, path));
}

uint64_t last_retained_barrier(const struct emitter *emitter, struct span path)
{
    const struct hashmap *by_path = &emitter->last_retained.by_path;
    uint32_t at = hashmap_get(by_path, hashmap_key_of_bytes(by_path, path));
    return at == HASHMAP_NONE ? 0 : emitter->last_retained.ring[at].barrier;
}

bool last_retained_is_outdated(const struct emitter *emitter, const struct topic_change *change)
{
    const struct hashmap *by_path = &emitter->last_retained.by_path;
    const struct last_retained *ring = emitter->last_retained.ring;
    uint64_t until_ns = change->merged_ns + TOGETHER_MS * MS_NS;
    uint32_t last = hashmap_get(by_path, hashmap_key_of_bytes(by_path, change->path));
    if (last == HASHMAP_NONE || ring[last].arrived_ns < until_ns)
        return false;
    uint64_t digest = hashmap_key_of_bytes(by_path, change->retained->value).low;
    for (const struct last_retained *at = ring; at < ring + RING_ENTRIES; at++) {
        if (at->digest == digest && at->path.low == ring[last].path.low &&
            at->arrived_ns < until_ns && at->arrived_ns + TOGETHER_MS * MS_NS > change->merged_ns)
            return ring[last].digest != digest;
    }
    return false;
}

struct retained_receipt last_retained_match(struct emitter *emitter,
                                            const struct retained_value *value)
{
    struct hashmap *by_path = &emitter->last_retained.by_path;
    uint32_t at = hashmap_get(by_path, hashmap_key_of_bytes(by_path, value->path));
    struct retained_receipt receipt = {0};
    if (at != HASHMAP_NONE &&
        emitter->last_retained.ring[at].digest == hashmap_key_of_bytes(by_path, value->value).low)
        receipt = emitter->last_retained.ring[at].receipt;
    else
        last_retained_forget(emitter, value->path);
    receipt.level = value->level;
    return receipt;
}

bool last_retained_covers(const struct emitter *emitter, const struct retained_receipt *receipt,
                          const struct emit_subscription *subscription)
{
    if (!subscription->is_addressed || subscription->level == 0 || receipt->level == 0)
        return subscription->first_barrier <= receipt->barrier;
    /* Every node keeps messages for a durable subscription that it knows, also across a partition.
     * They arrive as hints or in a merge, perhaps only after the value. */
    return subscription->first_barrier <= emitter->barrier.whole ||
           !marks_lack(&subscription->recipient->inbox.marks, receipt->origin, receipt->seq);
}
