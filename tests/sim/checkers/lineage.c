#include "tests/sim/checkers/lineage.h"

#include <stdlib.h>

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

bool lineage_was_held(const struct lineage_write *write, const struct lineage_process *process,
                      uint32_t number)
{
    for (const struct lineage_copy *copy = write->copies; copy != NULL; copy = copy->next)
        if (copy->process == process)
            return copy->next_number <= number;
    return false;
}

void lineage_add_copy(const struct lineage *lineage, struct lineage_write *write,
                      const struct lineage_process *process, uint64_t now_ns)
{
    for (; write != NULL && !lineage_was_held(write, process, UINT32_MAX); write = write->base) {
        struct lineage_copy *copy = malloc(sizeof *copy);
        require(copy != NULL);
        *copy = (struct lineage_copy){process, now_ns, lineage->count, write->copies};
        write->copies = copy;
    }
}
