/* session_file.h - the blocks of the sessions file: the sessions that this node hosts or
 * replicates, as two streams of operations. One has the net changes of each round. The other has
 * whole sessions, for a file that replaces an older one; both go into that file meanwhile.
 *
 * A restored session is a replica without a source, so orphan_review.h decides on its use. See
 * mesh_persist_changes for the functions. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SESSION_FILE_H
#define WEFT_MESH_DURABLE_STORAGE_SESSION_FILE_H

#include "mesh/durable/storage/state_draft.h"
#include "mesh/node/disk_sync.h"

struct session_file {
    struct list unsaved;
    struct disk_progress tickets;
    uint64_t unreplicated;    /* the last ticket with a change that no replica will confirm */
    struct disk_progress own; /* of such tickets */
    struct op_writer writers[DURABLE_CHANNELS];
    struct op_reader readers[DURABLE_CHANNELS];
    struct state_draft drafts[DURABLE_CHANNELS];
    uint64_t age_ms;  /* of the last block that was restored */
    uint64_t read_ms; /* the wall clock when it was read */
    uint32_t holes;   /* the damaged places before that block */
    bool is_restoring, has_sessions;
    bool is_emptied;     /* by a drain */
    bool is_continuing;  /* the last block of changes was full */
    uint32_t round_left; /* sessions */
    uint64_t written_ns; /* of the last block */
    uint64_t batch;      /* the one that syncs it, if commits wait for that */
    uint64_t dumping;    /* handle of the session whose dump spans blocks; 0: none */
    uint32_t dumping_slot;
    bool is_dump_outdated;
    uint64_t nodes_saved[DURABLE_CHANNELS];   /* 1 + lost_nodes.changes then; 0: not yet */
    uint64_t members_saved[DURABLE_CHANNELS]; /* last_members.changes then */
    uint64_t run_base_ms, run_since_ns;       /* see durable_run_ms */
};

void session_file_init(struct durable *durable, uint64_t salt);
void session_file_clear(struct durable *durable);

/* Queues a session for the next block of changes, unless the file is being read or was emptied. */
static inline void session_file_queue(struct session_file *file, struct named *named)
{
    if (!file->is_restoring && !file->is_emptied && !list_has(&file->unsaved, &named->in_unsaved))
        list_append(&file->unsaved, &named->in_unsaved);
}

static inline void session_file_unqueue(struct session_file *file, struct named *named)
{
    list_remove(&file->unsaved, &named->in_unsaved);
}

/* Writes that the session with this handle has left the file. */
static inline void session_file_drop(struct session_file *file, uint64_t handle)
{
    op_stream_write(&file->writers[DURABLE_CHANGES],
                    &(struct durable_op){.type = DURABLE_DROP, .handle = handle});
}

/* Records whether a drain has left nothing for the file to keep. */
static inline void session_file_end_drain(struct session_file *file, bool is_emptied)
{
    file->is_emptied = is_emptied;
}

size_t session_file_changes(struct durable *durable, uint8_t *block);
size_t session_file_all(struct durable *durable, uint8_t *block, uint32_t *cursor);
bool session_file_restore(struct durable *durable, struct span block);

/* Ends the restoration, if there was one: its sessions become orphans. */
void session_file_restored(struct durable *durable);

/* Takes back the downtime that a wall clock added by being ahead of all members' at the start.
 * Otherwise, queued messages would expire early. Call it once, before any session is adopted. */
void session_file_correct_downtime(struct durable *durable);

#endif
