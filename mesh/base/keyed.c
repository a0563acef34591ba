/* keyed.c - stores heap records under 128-bit keys. The hash map leads to a record's number, and
 * the slots to its address. */
#include "mesh/base/keyed.h"

void keyed_init(struct keyed *table, struct memory *memory, uint64_t salt)
{
    slots_init(&table->records, memory);
    hashmap_init_trusted(&table->by_key, memory, MEMORY_TABLES, salt);
}

void keyed_clear(struct keyed *table)
{
    void *record;
    for (uint32_t cursor = 0; (record = keyed_next(table, &cursor)) != NULL;)
        keyed_remove(table, record);
    slots_clear(&table->records);
    hashmap_clear(&table->by_key);
}

void *keyed_add(struct keyed *table, struct hashmap_key key, size_t bytes)
{
    struct memory *memory = table->records.memory;
    struct keyed_record *record = memory_new(memory, MEMORY_TABLES, bytes);
    if (record == NULL || !slots_add(&table->records, record, &record->number)) {
        memory_free(memory, MEMORY_TABLES, record, bytes);
        return NULL;
    }
    record->key = key;
    record->bytes = (uint32_t)bytes;
    if (hashmap_put(&table->by_key, key, record->number))
        return record;
    keyed_remove(table, record);
    return NULL;
}

void keyed_remove(struct keyed *table, void *record)
{
    const struct keyed_record *header = record;
    (void)hashmap_remove(&table->by_key, header->key);
    slots_remove(&table->records, header->number);
    memory_free(table->records.memory, MEMORY_TABLES, record, header->bytes);
}

void *keyed_find(const struct keyed *table, struct hashmap_key key)
{
    uint32_t number = hashmap_get(&table->by_key, key);
    return number == HASHMAP_NONE ? NULL : slots_get(&table->records, number);
}
