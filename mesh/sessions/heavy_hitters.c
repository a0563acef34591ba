/* heavy_hitters.c - a key that finds its bucket full lowers the weight of all keys there. */
#include "mesh/sessions/heavy_hitters.h"

#include "mesh/base/heapsort.h"

static void take_slot(struct heavy_hitters *hitters, struct heavy_hitter *slot, uint64_t key,
                      const struct trace_row *label)
{
    struct writer writer;
    writer_init(&writer, hitters->labels[slot - hitters->slots], HEAVY_HITTERS_LABEL_BYTES);
    schema_encode(&trace_row_schema, label, &writer);
    *slot = (struct heavy_hitter){.key = key};
    if (!writer.is_bad)
        slot->label_bytes = (uint32_t)(HEAVY_HITTERS_LABEL_BYTES - writer.left);
}

void heavy_hitters_add(struct heavy_hitters *hitters, uint64_t key, const struct trace_row *label,
                       uint64_t bytes)
{
    struct heavy_hitter *bucket =
        &hitters->slots[(key ^ key >> 32) * HEAVY_HITTERS_WAYS % HEAVY_HITTERS_MAX];
    struct heavy_hitter *slot = NULL, *spare = NULL;
    for (int i = 0; i < HEAVY_HITTERS_WAYS; i++) {
        if (bucket[i].key == key && bucket[i].count > 0)
            slot = &bucket[i];
        else if (bucket[i].weight == 0 && (spare == NULL || bucket[i].count < spare->count))
            spare = &bucket[i];
    }
    if (slot == NULL && spare != NULL) {
        slot = spare;
        take_slot(hitters, slot, key, label);
    }
    if (slot == NULL) {
        for (int i = 0; i < HEAVY_HITTERS_WAYS; i++)
            bucket[i].weight--;
        return;
    }
    slot->weight++;
    slot->count++;
    slot->bytes += bytes;
}

static int compare_counts(const void *a, const void *b, const void *context)
{
    const struct heavy_hitter *slots = context;
    uint64_t left = slots[*(const uint16_t *)a].count, right = slots[*(const uint16_t *)b].count;
    return left > right ? -1 : left < right;
}

uint32_t heavy_hitters_rank(const struct heavy_hitters *hitters, uint16_t slots[HEAVY_HITTERS_MAX])
{
    uint32_t used = 0;
    for (uint32_t i = 0; i < HEAVY_HITTERS_MAX; i++) {
        if (hitters->slots[i].count > 0)
            slots[used++] = (uint16_t)i;
    }
    heapsort_items(slots, used, sizeof slots[0], compare_counts, hitters->slots);
    return used;
}

bool heavy_hitters_read(const struct heavy_hitters *hitters, uint16_t slot, struct trace_row *row)
{
    const struct heavy_hitter *hitter = &hitters->slots[slot];
    struct span label = span_of(hitters->labels[slot], hitter->label_bytes);
    if (schema_decode(&trace_row_schema, label, row) != ERROR_OK)
        return false;
    row->count = hitter->count;
    row->bytes = hitter->bytes;
    return true;
}
