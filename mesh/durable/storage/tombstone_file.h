/* tombstone_file.h - stores the tombstones of closes and of names in the sessions file.
 *
 * A session that has ended leaves nothing in the files of its host and replicas. If all of them
 * restarted, the file of a node that had stopped earlier would therefore bring it back. A node
 * stores the tombstones that it writes, and with a majority (quorum.h) also those of all others,
 * because any majority may have to continue alone. After a restart, it writes them as its own.
 * Memory: about 60 bytes of MEMORY_TABLES for each tombstone, and the reason of a close. */
#ifndef WEFT_MESH_DURABLE_STORAGE_TOMBSTONE_FILE_H
#define WEFT_MESH_DURABLE_STORAGE_TOMBSTONE_FILE_H

#include "mesh/durable/named_state.h"

/* The tombstones of one kind that belong into the file. */
struct tombstone_log {
    struct list all;           /* the oldest first */
    struct list_node *unsaved; /* the first of them that the file lacks; NULL: none */
    uint64_t first, next;      /* the lowest valid number in the file, and the next one to give */
};

enum { TOMBSTONE_KINDS = 2 }; /* closes and names */

struct tombstone_file {
    struct tombstone_log logs[TOMBSTONE_KINDS];
};

/* Notes a new directory entry of OWNERSHIP_KIND_NAME, if it is a tombstone to be stored. */
void tombstone_file_note(struct durable *durable, const struct handler *handler);

/* Writes the changes since the last call, or to DURABLE_DUMP all tombstones. */
void tombstone_file_write(struct durable *durable, enum durable_channel channel,
                          struct op_writer *ops);

/* Reads a DURABLE_TOMBSTONE of the file. */
void tombstone_file_read(struct durable *durable, const struct durable_op *op);

/* Adds the tombstones to the directory, once the whole file is read. */
void tombstone_file_restore(struct durable *durable);

void tombstone_file_clear(struct durable *durable);

#endif
