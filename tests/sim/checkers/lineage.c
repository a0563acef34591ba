#include "tests/sim/checkers/lineage.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/hash.h"

void lineage_init(struct lineage *lineage)
{
    *lineage = (struct lineage){.memory.limit[MEMORY_TABLES] = UINT64_MAX};
    hashmap_init_trusted(&lineage->by_version, &lineage->memory, MEMORY_TABLES, 1);
}

void lineage_clear(struct lineage *lineage)
{
    for (uint32_t i = 0; i < lineage->count; i++) {
        struct lineage_copy *next;
        for (struct lineage_copy *copy = lineage->writes[i]->copies; copy != NULL; copy = next) {
            next = copy->next;
            free(copy);
        }
        free(lineage->writes[i]);
    }
    free(lineage->writes);
    hashmap_clear(&lineage->by_version);
}

static struct hashmap_key key_of(struct span path, const struct topic_version *version,
                                 bool is_removal)
{
    return (struct hashmap_key){topic_path_hash(path) ^ hash_mix(version->term),
                                version->instance ^ hash_mix(2 * version->n + is_removal)};
}

struct lineage_write *lineage_find(const struct lineage *lineage, struct span path,
                                   const struct topic_version *version, bool is_removal)
{
    uint32_t at = hashmap_get(&lineage->by_version, key_of(path, version, is_removal));
    return at == HASHMAP_NONE ? NULL : lineage->writes[at];
}

struct lineage_write *lineage_add(struct lineage *lineage, struct span path,
                                  const struct lineage_write *fields)
{
    size_t count = lineage->count++;
    if ((count & (count - 1)) == 0) /* it doubles at each power of two */
        lineage->writes = realloc(lineage->writes, (2 * count + 1) * sizeof(void *));
    struct lineage_write *write = malloc(sizeof *write);
    require(lineage->writes != NULL && write != NULL);
    *write = *fields;
    write->number = (uint32_t)count;
    write->path_hash = topic_path_hash(path);
    require(hashmap_put(&lineage->by_version, key_of(path, &write->version, write->is_removal),
                        (uint32_t)count));
    lineage->writes[count] = write;
    return write;
}

bool lineage_was_held(const struct lineage_write *write, const struct lineage_index *index,
                      uint32_t number)
{
    uint32_t next_number = write->number < index->capacity ? index->next_numbers[write->number] : 0;
    return next_number != 0 && next_number <= number;
}

static void grow_index(struct lineage_index *index, uint32_t capacity)
{
    index->next_numbers = realloc(index->next_numbers, capacity * sizeof *index->next_numbers);
    require(index->next_numbers != NULL);
    memset(index->next_numbers + index->capacity, 0,
           (capacity - index->capacity) * sizeof *index->next_numbers);
    index->capacity = capacity;
}

void lineage_add_copy(const struct lineage *lineage, struct lineage_write *write,
                      const struct lineage_process *process, struct lineage_index *index,
                      uint64_t now_ns)
{
    if (index->capacity < lineage->count)
        grow_index(index, 2 * lineage->count);
    for (; write != NULL && !lineage_was_held(write, index, UINT32_MAX); write = write->base) {
        struct lineage_copy *copy = malloc(sizeof *copy);
        require(copy != NULL);
        *copy = (struct lineage_copy){process, now_ns, lineage->count, write->copies};
        write->copies = copy;
        index->next_numbers[write->number] = copy->next_number;
    }
}

void lineage_index_clear(struct lineage_index *index)
{
    free(index->next_numbers);
    *index = (struct lineage_index){0};
}
