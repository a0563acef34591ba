/* lineage.h - records each version of each topic: who wrote it, on which version it builds, and
 * which processes have received it. A process that receives a value also holds its ancestors.
 * Memory: lineage_clear frees it. Pointers stay valid until then. */
#ifndef WEFT_TESTS_SIM_CHECKERS_LINEAGE_H
#define WEFT_TESTS_SIM_CHECKERS_LINEAGE_H

#include "mesh/base/hashmap.h"
#include "proto/topic_entry.h"

struct lineage_process; /* the caller's */

struct lineage_copy {
    const struct lineage_process *process;
    uint64_t since_ns;
    uint32_t next_number; /* of the first write that was made after it */
    struct lineage_copy *next;
};

/* Indexes one process's copies by the number of their write. In a large cluster, searching a
 * write's list of copies instead would take most of a run's time. It begins zeroed. */
struct lineage_index {
    uint32_t *next_numbers; /* as in the copy; 0: the process has none */
    uint32_t capacity;
};

struct lineage_write {
    uint32_t number; /* orders all writes, because a waking node makes many at the same time */
    uint64_t path_hash;
    struct topic_version version;
    bool is_removal;
    uint64_t written_ns;
    struct lineage_write *base;  /* the value or tombstone that it replaced; NULL: none */
    struct lineage_copy *copies; /* the newest first */
    /* The caller records the writer's situation here. */
    const struct lineage_process *writer;
    uint64_t other_side; /* a bit for each node that it was partitioned from */
    uint64_t cut_off;    /* a bit for each node that the network kept it from reaching */
    uint64_t unseen;     /* a bit for each node whose process it did not know as a live member */
};

struct lineage {
    struct memory memory;
    struct hashmap by_version;
    struct lineage_write **writes; /* the oldest first */
    uint32_t count;
};

void lineage_init(struct lineage *lineage);
void lineage_clear(struct lineage *lineage);

/* Returns the write or NULL. An expiry and a value can have the same version. */
struct lineage_write *lineage_find(const struct lineage *lineage, struct span path,
                                   const struct topic_version *version, bool is_removal);
struct lineage_write *lineage_add(struct lineage *lineage, struct span path,
                                  const struct lineage_write *fields);

/* Records that the process holds the write and its ancestors, also in the process's index. */
void lineage_add_copy(const struct lineage *lineage, struct lineage_write *write,
                      const struct lineage_process *process, struct lineage_index *index,
                      uint64_t now_ns);

/* Returns whether the index's process had received the write before the one with that number was
 * made. */
bool lineage_was_held(const struct lineage_write *write, const struct lineage_index *index,
                      uint32_t number);

void lineage_index_clear(struct lineage_index *index);

#endif
