/* durability.h - decides whether the table in docs/concepts/guarantees.md allows the loss of an
 * acknowledged topic write, and counts the verdicts of all topic checkers. It records when each of
 * the table's conditions last held, so only a failure after a write was sent can excuse its loss.
 * Memory: durability_destroy frees it. */
#ifndef WEFT_TESTS_SIM_DURABILITY_H
#define WEFT_TESTS_SIM_DURABILITY_H

#include "tests/sim/devices/promises.h"
#include "tests/sim/world.h"

/* Watches a world whose nodes have not started yet. */
struct durability *durability_new(struct world *world);
void durability_destroy(struct durability **durability);

/* Record that a node's process has ended, and that a stopped node has lost its files. */
void durability_note_end(struct world *world, uint32_t node);
void durability_note_wipe(struct world *world, uint32_t node);

/* Brackets the ends of all nodes in one power cut, which excuses nothing with --fsync. */
void durability_note_power_cut(struct world *world, bool begins);

/* Returns whether the table's column for majority writes applies. */
bool durability_has_majority(const struct world *world);

/* Returns whether the node runs, and has on its disk all that it has confirmed since then. */
bool durability_has_synced(const struct world *world, uint32_t node, uint64_t since_ns);

/* Returns why a write that was first sent at that time may be lost by now, or WAIVER_NONE. */
enum waiver durability_waiver(const struct world *world, uint64_t sent_ns);

/* Counts an acknowledged write that a checker has looked for. */
void durability_count(const struct world *world, enum waiver waiver, bool is_kept);
const struct promises *durability_counts(const struct durability *durability);

#endif
