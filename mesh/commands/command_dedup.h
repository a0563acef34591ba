/* command_dedup.h - at-most-once execution of other nodes' mutating commands. Their ids and results
 * are retained for a minute, or until later ones need the space, and a duplicate gets the first
 * result, byte for byte.
 * Memory: a fixed table; the results are in MEMORY_QUEUES, within a limit. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_DEDUP_H
#define WEFT_MESH_COMMANDS_COMMAND_DEDUP_H

#include "mesh/node/context.h"
#include "proto/command.h"

struct command_dedup;

enum command_dedup_verdict {
    COMMAND_DEDUP_FRESH,   /* apply it, then call command_dedup_store */
    COMMAND_DEDUP_RUNNING, /* begun, without a result yet: the node gets that one result */
    COMMAND_DEDUP_DONE,    /* command_dedup_recall returns the result */
    COMMAND_DEDUP_FULL,    /* too many are running: not recorded, do not apply it */
};

struct command_dedup *command_dedup_new(struct context *context);
void command_dedup_destroy(struct command_dedup **dedup);

/* Records a command by its id, of COMMAND_ID_BYTES, and sets *entry for the functions below.
 * reply_bytes is the maximum size of the result's fields and rows. O(1). */
enum command_dedup_verdict command_dedup_begin(struct command_dedup *dedup, struct span id,
                                               size_t reply_bytes, uint32_t *entry);

/* Returns whether a command with that id has begun, and is still recorded. O(1). */
bool command_dedup_has(struct command_dedup *dedup, struct span id);

/* Stores the result of a command, which may then be evicted. */
void command_dedup_store(struct command_dedup *dedup, uint32_t entry, const struct result *result,
                         struct span rows);

/* Fills in the stored result, except kind and correlation. The spans live until the pull ends. */
void command_dedup_recall(struct command_dedup *dedup, uint32_t entry, struct outgoing *message);

void command_dedup_check(const struct command_dedup *dedup);

#endif
