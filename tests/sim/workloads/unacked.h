/* unacked.h - keeps the messages of a session that the node may not have. After a resume the
 * client sends them again.
 * Memory: unacked_clear frees all. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_UNACKED_H
#define WEFT_TESTS_SIM_WORKLOADS_UNACKED_H

#include "proto/span.h"

struct unacked_message {
    uint64_t asked; /* as in sim_clients_ask; 0: not reported */
    uint8_t *bytes; /* header, fields and body */
    size_t size;
};

struct unacked {
    struct unacked_message *kept;
    uint32_t count, capacity;
    uint64_t acknowledged; /* numbered messages that the node has: kept[0] is the next one */
};

void unacked_keep(struct unacked *unacked, uint64_t asked, struct span message);

/* Drops the messages that the node has. Returns false if the count is higher than ever sent, or
 * lower than before. */
bool unacked_acknowledge(struct unacked *unacked, uint64_t received);

void unacked_clear(struct unacked *unacked); /* back to the state without messages */

#endif
