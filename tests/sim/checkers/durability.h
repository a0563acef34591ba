/* durability.h - decides whether the table in docs/reference/guarantees.md allows the loss of an
 * acknowledged topic write, and counts the verdicts of all topic checkers. A verdict depends on
 * the processes and files that held that very write, and on the writes that it competed with.
 * Memory: durability_destroy frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DURABILITY_H
#define WEFT_TESTS_SIM_CHECKERS_DURABILITY_H

#include "proto/topic.h"
#include "tests/sim/checkers/devices/promises.h"
#include "tests/sim/simulator/world.h"

/* Watches a world whose nodes have not started yet. */
struct durability *durability_new(struct world *world);
void durability_destroy(struct durability **durability);

/* Record that a process is about to read its files, that it has written its changes to them and
 * synced the previous ones, that it has ended, and that a stopped node has lost its files. */
void durability_note_start(struct world *world, uint32_t node);
void durability_note_flush(struct world *world, uint32_t node);
void durability_note_end(struct world *world, uint32_t node);
void durability_note_wipe(struct world *world, uint32_t node);

/* Returns whether the table's column for majority writes applies. */
bool durability_has_majority(const struct world *world);

/* Returns whether the node runs, and has on its disk all that it has confirmed since then. */
bool durability_has_synced(const struct world *world, uint32_t node, uint64_t since_ns);

enum durability_kind {
    DURABILITY_MESSAGE, /* it may be lost only with all its copies, because histories merge */
    DURABILITY_HISTORY, /* a message that also depends on a retention rule */
    DURABILITY_VALUE,   /* it may also yield to a write on another side of a partition */
    DURABILITY_TTL,     /* a value that a wrong clock may also expire early */
};

/* Returns why the write with that version may be lost by now, or WAIVER_NONE. */
enum waiver durability_waiver(const struct world *world, enum durability_kind kind,
                              struct span path, const struct topic_version *version);

/* Returns a waiver if the version restores a value above a removal from the other side of a
 * partition. Nodes that get the removal first show it for a moment. */
enum waiver durability_restored_waiver(const struct world *world, struct span path,
                                       const struct topic_version *version);

/* Does the same for the removal of a value, whose answer has no version. */
enum waiver durability_removal_waiver(const struct world *world, struct span path, uint64_t sent_ns,
                                      uint64_t answered_ns);

/* Returns whether a write with an unknown outcome and an acknowledged one were made on different
 * sides of a partition, without majority writes. Either can then prevail. */
bool durability_were_partitioned(const struct world *world, struct span path,
                                 const struct topic_version *unknown,
                                 const struct topic_version *acknowledged);

/* Returns whether a node has removed the path's value or messages with that version. */
bool durability_is_removal(const struct world *world, struct span path,
                           const struct topic_version *version);

/* Counts an acknowledged write that a checker has looked for. */
void durability_count(const struct world *world, enum waiver waiver, bool is_kept);
const struct promises *durability_counts(const struct durability *durability);

#endif
