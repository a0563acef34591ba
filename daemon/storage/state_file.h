/* state_file.h - what a node remembers about its previous run: its peers, and whether it stopped
 * cleanly. The file is FILE.state, where FILE is topics.file or else shared.file.
 *
 *     "WEFTSTA1", identity (u64), is_clean (u8), mark (u64), bytes (u64), peers, sum (u64)
 *
 * Mark and bytes identify the topics file as a clean stop left it, so that a restored backup or a
 * run of an older release does not pass for a clean stop. The peers are host:port lines and the
 * cluster's lineage (mesh/membership/known_peers.h). The sum is the FNV-1a of all that precedes it.
 * Numbers are little-endian. The file is replaced atomically. A restore writes one without an
 * identity, whose mark and bytes are the I and N of `--shard I/N`.
 * Memory: fixed size. The struct must not move after state_file_start. */
#ifndef WEFT_DAEMON_STORAGE_STATE_FILE_H
#define WEFT_DAEMON_STORAGE_STATE_FILE_H

#include "daemon/storage/disk.h"
#include "daemon/storage/topics_file.h"

enum { STATE_FILE_BYTES_MAX = 8 + 8 + 1 + 8 + 8 + MESH_PEERS_BYTES_MAX + 8 };

struct node_state {
    uint64_t identity; /* hash of cluster, gossip address and seeds, for which the peers hold */
    bool is_clean;     /* the node has stopped, and the topics file had all changes */
    struct topics_file_end topics; /* if is_clean */
    size_t peers_bytes;
    char peers[MESH_PEERS_BYTES_MAX];
};

enum state_file_status {
    STATE_FILE_VALID,
    STATE_FILE_DAMAGED, /* or of a later version; it is replaced */
    STATE_FILE_FOREIGN, /* not a state file; it is left alone */
};

/* Returns the size of the encoded state. */
size_t state_file_encode(const struct node_state *state, uint8_t bytes[STATE_FILE_BYTES_MAX]);

/* Decodes a whole file. Unless it is valid, the state is that of an unclean stop without peers. */
enum state_file_status state_file_decode(struct span bytes, struct node_state *state);

/* The thread's while `is_in_progress`. */
struct state_job {
    char path[DISK_PATH_BYTES]; /* empty: the node has no state file */
    struct node_state state;
    int reason; /* errno; 0: written */
};

struct state_file {
    struct state_job job;
    struct worker worker;
    struct node_state previous; /* the core borrows its peers */
    bool is_restored;           /* state_file_restore has taken over the file */
    bool is_in_progress;
    bool is_gap_pending; /* the previous run crashed, and this one has not become ready yet */
    uint64_t next_ns;    /* no write before; set after a failure */
};

/* Writes the path of the node's state file. Returns false if the node has no disk. */
bool state_file_path(const struct config *config, char path[DISK_PATH_BYTES]);

/* Removes the file at that path, unless it is not a state file. */
void state_file_remove(const char *path);

/* Starts the thread if the node has a disk. Call it before any port is open: see worker_open. */
bool state_file_start(struct state_file *file, const struct config *config, struct poller *poller);

/* Reads the file, sets config->mesh.has_crashed, passes the peers to the core, and records on disk
 * that the node runs. Call it after topics_file_restore and before the core's first input. Problems
 * are logged, and never prevent the start. */
void state_file_restore(struct state_file *file, struct config *config,
                        const struct topics_file *topics, struct mesh *mesh, struct logger *logger);

/* Writes the peers in the background if they have changed. Call it once a second. */
void state_file_persist(struct state_file *file, struct core_input *core, struct logger *logger);

/* Handles a notice of the core. */
void state_file_on_notice(struct state_file *file, const struct mesh_notice *notice);

/* Handles the result of a write. */
void state_file_on_complete(struct state_file *file, uint64_t now_ns, struct logger *logger);

/* Records the stop, and ends the thread. Call it between topics_file_flush and topics_file_close,
 * whose lock keeps the next run from reading the file too early. mesh may be NULL. Returns false if
 * the thread hangs; the process must then use _exit. */
bool state_file_close(struct state_file *file, const struct topics_file *topics,
                      const struct mesh *mesh, struct logger *logger);

#endif
