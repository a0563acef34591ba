/* pending_writes.h - the table of SETs and REMOVEs ("operations") that await their reply.
 *
 *     ACTIVE <-> FORWARDED       sent to the sequencer, whose result is outstanding
 *     ACTIVE <-> AWAITS_LOG      succeeded; waits until the sequencer's log is here up to it
 *     ACTIVE <-> AWAITS_OTHERS   that log came without the entry; waits for the superseding one
 *     ACTIVE <-> AWAITS_PEER     executed here; waits until a peer has this node's log up to it
 *     ACTIVE <-> AWAITS_SIDE     likewise, until the larger side has; see larger_side.h
 *     ACTIVE <-> PARKED          not executed; its sequencer is collecting or unreachable
 *     any     -> FREE            pending_writes_finish, pending_writes_release
 *
 * Memory: a fixed table in MEMORY_TABLES, touched as used; stored messages in MEMORY_QUEUES. */
#ifndef WEFT_MESH_TOPICS_WRITE_PENDING_WRITES_H
#define WEFT_MESH_TOPICS_WRITE_PENDING_WRITES_H

#include "mesh/topics/internal.h"

enum {
    OPERATIONS_MAX = 16384,       /* then LIMIT_REACHED; a power of two, see `number` */
    OPERATIONS_OF_ONE_MAX = 4096, /* per session */
    OPERATIONS_OF_NODE_OWN_MAX = OPERATIONS_MAX / 2, /* beyond it, retained messages are retried */
    PARKED_MAX = 1024,                               /* then CLUSTER_REPARTITION */
    PARKED_BYTES_MAX = 16 * 1024 * 1024 + MESSAGE_FIELDS_BYTES_MAX,
    WALKING_MAX = 64, /* REMOVEs that scan in slices; then LIMIT_REACHED */
    /* per session, so that one cannot starve the others */
    WALKING_OF_ONE_MAX = 16,
};

enum operation_state {
    OPERATION_FREE,
    OPERATION_ACTIVE,
    OPERATION_PARKED,
    OPERATION_FORWARDED,
    OPERATION_AWAITS_LOG,
    OPERATION_AWAITS_OTHERS,
    OPERATION_AWAITS_PEER,
    OPERATION_AWAITS_SIDE,
    OPERATION_AWAITS_DISK,
};

struct pending_write {
    enum operation_state state;
    uint32_t slot;
    /* correlation when forwarded: ascends, with the slot in its low bits */
    uint64_t number;
    uint64_t from;        /* the node that sent it; 0: a session here */
    uint32_t session;     /* its slot */
    uint64_t correlation; /* of the message that it answers */
    uint64_t target;      /* the node that it was forwarded to */
    uint64_t position;    /* position in the target's log that includes the write */
    uint64_t batch;       /* of disk_sync.h, which includes the write; 0: none is requested */
    uint64_t era,
        written;          /* the view in which this node executed it (0: none), and its head then */
    uint64_t term;        /* REMOVE: a topic with a higher term was created since */
    uint64_t ends_ns;     /* AWAITS_OTHERS: ends then with OUTCOME_UNKNOWN */
    uint64_t reach_by_ns; /* PARKED: the target must be reached by then; 0: it is reached */
    uint64_t until_ms;    /* a SET executes by then or never; on this node's clock */
    /* FORWARDED: the target will not execute it later. REMOVE: nor will the next round start
     * later. */
    uint64_t begin_by_ns;
    uint64_t written_ms; /* AWAITS_SIDE: the time of the write to the topic with this key */
    uint32_t topic_key;
    struct topic_result result;
    struct deadline deadline;
    struct list_node link; /* in the list of free, parked or waiting ones */
    /* PARKED: fields and body. REMOVE: the selector, and the cursor at offset PATH_BYTES_MAX. */
    uint8_t *bytes;
    size_t bytes_count;
    size_t first_bytes; /* length of the fields, or of the selector */
    uint8_t *forwarded; /* SET: the path; REMOVE: the topics' keys, as uint32_t */
    size_t forwarded_bytes;
    bool is_remove;
    bool is_identified; /* FORWARDED: a retry can be deduplicated */
    bool is_misrouted;  /* FORWARDED: the path has another sequencer by now */
    bool is_keep;       /* a KEEP, which is answered by DONE or ERROR */
    bool keeps_era;     /* PARKED: a later change of the topic supersedes it */
    bool is_walking;    /* a REMOVE that needs more than one slice */
    uint16_t cursor_bytes;
};

/* Error messages for CLUSTER_REPARTITION. */
extern const char *const pending_was_not_sent;
extern const char *const pending_waited_too_long;
extern const char *const pending_was_superseded;
extern const char *const pending_disk_fails;

bool pending_writes_init(struct topics *topics);
void pending_writes_clear(struct topics *topics);

/* Allocates an ACTIVE operation for a session, or for a peer (NULL). Returns NULL at a limit. */
struct pending_write *pending_writes_take(struct topics *topics, struct session *session,
                                          uint64_t correlation);

/* The same for a REMOVE, with a copy of its selector. */
struct pending_write *pending_writes_take_removal(struct topics *topics, struct session *session,
                                                  uint64_t correlation, struct span selector);

/* Returns the local time by which a write that just arrived must execute, or 0 if it has expired.
 * `until_ms` is the deadline in the message; 0: none. */
uint64_t pending_writes_until_ms(const struct topics *topics, uint64_t until_ms);

/* Assigns a correlation above all earlier ones, since peers drop lower ones as duplicates. */
uint64_t pending_writes_renumber(struct topics *topics, struct pending_write *operation);

/* Finishes the operations whose batch is on disk. */
void pending_writes_finish_synced(struct topics *topics);

/* Free the operation. pending_writes_finish first sends its result to the session. If
 * writes wait for the disk (disk_sync.h), it defers both until a successful one is there. */
void pending_writes_release(struct topics *topics, struct pending_write *operation);
void pending_writes_finish(struct topics *topics, struct pending_write *operation);

/* Fails an operation that could not be sent because the link is down or its queue is full. */
void pending_writes_finish_unsent(struct topics *topics, struct pending_write *operation,
                                  uint64_t target);

/* Ends an operation that was executed here with OUTCOME_UNKNOWN, because no peer confirmed it. */
void pending_writes_finish_unconfirmed(struct topics *topics, struct pending_write *operation);

/* Returns the operation's session; NULL: it is a peer's, or this node's own. */
struct session *pending_writes_session(const struct topics *topics,
                                       const struct pending_write *operation);

/* Sends TOPIC to a session, or (NULL) reports the result of an own write to the observer. */
void pending_writes_reply(struct topics *topics, struct session *session, uint64_t correlation,
                          const struct topic_result *result);

/* Sends TOPIC to the node that forwarded a write. With awaits_disk, it waits for an fsync. */
void pending_writes_reply_to_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                                  struct topic_result *result, bool awaits_disk);

/* Sends the message to `target` and stores `forwarded`. On failure the operation stays ACTIVE. */
bool pending_writes_forward(struct topics *topics, struct pending_write *operation, uint64_t target,
                            const struct outgoing *message, struct span forwarded);

/* Makes the operation ACTIVE: unlinks it from any queue and cancels its timer. */
void pending_writes_activate(struct topics *topics, struct pending_write *operation);

/* Waits until this writer's log is here up to the operation's position. */
void pending_writes_await_log(struct topics *topics, struct pending_write *operation,
                              struct log_writer *log_writer);

/* Waits until a peer has this node's log up to the operation's position. */
void pending_writes_await_peer(struct topics *topics, struct pending_write *operation);

/* Waits until the larger side has this node's log up to the operation's position. */
void pending_writes_await_side(struct topics *topics, struct pending_write *operation);

/* Returns the oldest operation that waits for a peer, if its position is at most `position`. */
struct pending_write *pending_writes_next_confirmed(struct topics *topics, uint64_t position);

/* Polls for entries of other logs. Returns false, leaving it ACTIVE, once that has timed out. */
bool pending_writes_await_others(struct topics *topics, struct pending_write *operation);

/* Activates and returns the next operation whose log position has arrived, or NULL. */
struct pending_write *pending_writes_next_applied(struct topics *topics,
                                                  struct log_writer *log_writer);

/* Store the operation's message (false at a limit), and decode it again. The decoded message is
 * valid until the operation is released. */
bool pending_writes_store_message(struct topics *topics, struct pending_write *operation,
                                  const struct schema *schema, const void *fields,
                                  struct span body);
void pending_writes_load_message(const struct pending_write *operation, const struct schema *schema,
                                 void *fields, struct span *body);

/* Parks a stored operation, or a local REMOVE, until writes_unpark. Returns false at a limit. */
bool pending_writes_park(struct topics *topics, struct pending_write *operation);

/* Parks it for up to a second while `target` is unreachable, if pending_writes_may_await agrees. */
bool pending_writes_park_unsent(struct topics *topics, struct pending_write *operation,
                                uint64_t target);

/* Parks it for up to a second while the topic's sequencer changes. */
bool pending_writes_park_briefly(struct topics *topics, struct pending_write *operation);

/* Marks the forwarded SETs that their target may return, because their paths have moved. Later SETs
 * of such a path must be parked meanwhile, or they would overtake them. O(table). */
void pending_writes_mark_misrouted(struct topics *topics);
bool pending_writes_has_misrouted(const struct topics *topics, uint64_t path_hash);

/* Parks a stored SET behind misrouted ones, at most until `until_ms`. */
bool pending_writes_park_behind(struct topics *topics, struct pending_write *operation,
                                uint64_t until_ms);

/* Returns whether the node is unreachable or retiring, and no write has yet timed out on it. */
bool pending_writes_may_await(struct topics *topics, uint64_t target);

/* Moves the operation parked last ahead of those that were forwarded after it. */
void pending_writes_put_in_order(struct topics *topics, struct pending_write *operation);

uint32_t pending_writes_parked_count(const struct topics *topics);

/* Returns whether parked operations take half of either limit. */
bool pending_writes_has_many_parked(const struct topics *topics);

/* Activates and returns the oldest parked operation, or NULL. */
struct pending_write *pending_writes_first_parked(struct topics *topics);

/* Continues a REMOVE later through writes_on_timer, about one per tick. Returns false at a
 * limit. */
bool pending_writes_yield(struct topics *topics, struct pending_write *operation);

uint32_t pending_writes_count(const struct topics *topics);

/* Finds an operation by its number. NULL: none. */
struct pending_write *pending_writes_find(const struct topics *topics, uint64_t number);

/* Iterate, from *slot == 0, over the operations that wait for a node or belong to a session. The
 * caller may release each. O(table). */
struct pending_write *pending_writes_next_forwarded(struct topics *topics, uint64_t target,
                                                    uint32_t *slot);
struct pending_write *pending_writes_next_of_session(struct topics *topics, uint32_t session,
                                                     uint32_t *slot);

void pending_writes_check(const struct topics *topics);

#endif
