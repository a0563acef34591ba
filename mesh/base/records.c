/* records.c - slots below `used` have been allocated at least once, and the free ones among them
 * form a list. Slots from `used` on are untouched. */
#include "mesh/base/records.h"

#include <stddef.h>

#include "mesh/base/require.h"

#define RECORDS_NONE UINT32_MAX

struct records {
    struct memory *memory;
    size_t bytes; /* of a record */
    uint32_t max, used, count, first_free;
    alignas(max_align_t) uint8_t slots[];
};

static struct record *slot_at(const struct records *records, uint32_t slot)
{
    return (struct record *)(uintptr_t)(records->slots + slot * records->bytes);
}

struct records *records_new(struct memory *memory, size_t bytes, uint32_t max)
{
    require(bytes >= sizeof(struct record) && bytes % alignof(struct record) == 0);
    struct records *records = memory_new(memory, MEMORY_TABLES, sizeof *records + max * bytes);
    if (records != NULL)
        *records = (struct records){
            .memory = memory, .bytes = bytes, .max = max, .first_free = RECORDS_NONE};
    return records;
}

void records_destroy(struct records **records)
{
    struct records *self = *records;
    if (self != NULL)
        memory_free(self->memory, MEMORY_TABLES, self, sizeof *self + self->max * self->bytes);
    *records = NULL;
}

void *records_take(struct records *records)
{
    if (records->count == records->max)
        return NULL;
    bool is_new = records->first_free == RECORDS_NONE;
    uint32_t slot = is_new ? records->used++ : records->first_free;
    struct record *record = slot_at(records, slot);
    if (!is_new)
        records->first_free = record->next_free;
    record->slot = slot;
    record->is_used = true;
    records_renumber(record);
    records->count++;
    return record;
}

void records_release(struct records *records, void *record)
{
    struct record *self = record;
    require(self->is_used && slot_at(records, self->slot) == self);
    self->is_used = false;
    self->next_free = records->first_free;
    records->first_free = self->slot;
    records->count--;
}

void records_renumber(void *record)
{
    struct record *self = record;
    self->generation = self->generation % INT32_MAX + 1;
}

uint64_t records_number(const void *record)
{
    const struct record *self = record;
    return (uint64_t)self->generation << 32 | self->slot;
}

void *records_find(const struct records *records, uint64_t number)
{
    uint32_t slot = (uint32_t)number;
    if (slot >= records->used)
        return NULL;
    struct record *record = slot_at(records, slot);
    return record->is_used && records_number(record) == number ? record : NULL;
}

void *records_at(const struct records *records, uint32_t slot)
{
    require(slot < records->used && slot_at(records, slot)->is_used);
    return slot_at(records, slot);
}

void *records_next(const struct records *records, const void *after)
{
    uint32_t slot = after == NULL ? 0 : ((const struct record *)after)->slot + 1;
    for (; records->count > 0 && slot < records->used; slot++) {
        if (slot_at(records, slot)->is_used)
            return slot_at(records, slot);
    }
    return NULL;
}

uint32_t records_count(const struct records *records)
{
    return records->count;
}

void records_check(const struct records *records)
{
    uint32_t used = 0, unused = 0;
    for (uint32_t slot = 0; slot < records->used; slot++) {
        require(slot_at(records, slot)->slot == slot);
        used += slot_at(records, slot)->is_used;
    }
    for (uint32_t slot = records->first_free; slot != RECORDS_NONE;
         slot = slot_at(records, slot)->next_free)
        unused++;
    require(used == records->count && used + unused == records->used);
}
