/* writers.h - sends writes without waiting for their replies, and injects the failures that
 * durability tests need.
 * Memory: the cluster's. */
#ifndef WEFT_TESTS_UNIT_MESH_TOPICS_WRITERS_H
#define WEFT_TESTS_UNIT_MESH_TOPICS_WRITERS_H

#include "tests/unit/mesh/topics/messages.h"

enum { WRITERS_PENDING = UINT16_MAX };

/* Sends a SET of a string. Returns its correlation. */
uint64_t writers_send(uint32_t client, struct topic_set set, const char *value);

/* Returns the reply to a SET or REMOVE; its code is WRITERS_PENDING if there is none yet. */
struct topic_result writers_result(uint32_t client, uint64_t correlation);

/* Returns a path that node `first` sequences, and node `then` once `first` is lost. */
struct span writers_path(uint32_t first, uint32_t then);

/* Delays all forwarded frames from a node to the others, or stops doing so. */
void writers_silence(uint32_t node, bool is_silent);

/* Crashes a node, and waits until the others have taken over its paths. */
void writers_kill(uint32_t node);

/* Starts a crashed node as a new instance, and waits until it is ready. */
void writers_restart(uint32_t node);

/* Returns a node's topics file, in one block. It is valid until the next call for that node. */
struct span writers_save(uint32_t node);

/* As writers_restart, with that file. */
void writers_restart_with(uint32_t node, struct span file);

/* Crashes all nodes, starts them together with their files, and waits until they are ready. */
void writers_restart_all(void);

/* Requires that each running node has this value. */
void writers_expect_value(struct span path, const char *value);

#endif
