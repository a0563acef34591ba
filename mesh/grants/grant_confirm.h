/* grant_confirm.h - holds back the result of a grant write until it is in effect on every member.
 *
 *     writer                                  each live member
 *     LOG_ENTRIES, then GRANTS_CHECK  ----->  has these versions or higher ones, is not suspended,
 *                     GRANTS_CHECKED  <-----  and has the same members
 *
 * Members compare versions, not log positions: a snapshot omits an entry that another log has
 * superseded, so a position does not prove that a node has either of them. Equal members ensure
 * that no confirming node still replicates to a node that the writer did not ask.
 *
 * A member that is still joining confirms at once, because it collects before it admits clients.
 * If no other member confirms, the write waits until one of them has the log, as a topic write
 * does.
 * Memory: a fixed table of MEMORY_TABLES; each pending write has blocks of MEMORY_QUEUES. */
#ifndef WEFT_MESH_GRANTS_GRANT_CONFIRM_H
#define WEFT_MESH_GRANTS_GRANT_CONFIRM_H

#include "mesh/grants/grant_batch.h"
#include "mesh/service_base/command_result.h"
#include "mesh/service_base/service_env.h"

enum {
    GRANT_WRITES_PENDING_MAX = 4096,
    /* Longer than a member may hold log entries back for slow subscribers (1 s), and than it takes
     * to declare a silent member dead (about 2 s), so that neither fails a write. */
    GRANT_CONFIRM_MS = 3000,
};

struct pending_grants;

struct grants {
    struct service_env env;
    struct records *pending;
    uint64_t confirmed_ns; /* when this node last confirmed a write; 0: never */
};

bool grant_confirm_init(struct grants *grants); /* false: no memory */
void grant_confirm_clear(struct grants *grants);

/* Allocates a pending write with space for the batch's records, before any is written. Returns NULL
 * at the limit or without memory. grant_confirm_begin or grant_confirm_fail must follow. */
struct pending_grants *grant_confirm_new(struct grants *grants, const struct session *session,
                                         uint64_t correlation, const struct grant_batch *batch);

/* Adds the version that is stored for one record of the batch. */
void grant_confirm_add(struct pending_grants *pending, const struct stored_grants *record,
                       bool is_stale);

/* Starts waiting, for at most GRANT_CONFIRM_MS or timeout_ms. May send the result at once. */
void grant_confirm_begin(struct grants *grants, struct pending_grants *pending,
                         uint32_t timeout_ms);

/* Ends the write with OUTCOME_UNKNOWN and that reason. */
void grant_confirm_fail(struct grants *grants, struct pending_grants *pending, struct span reason);

/* Sends RESULT to a session. */
void grant_confirm_reply(struct grants *grants, struct session *session, uint64_t correlation,
                         struct command_result *reply);

/* Handles GRANTS_CHECK or GRANTS_CHECKED from a member. An error is a protocol violation. */
enum error grant_confirm_from_node(struct grants *grants, const struct node *node,
                                   const struct message *message);

/* Warns a lost node that returns, if it may have missed a write that grant_log.h knows nothing of:
 * that module forgets a node after ten minutes, and this node may have started after the write.
 * Call it while lost_nodes.h still has the node. */
void grant_confirm_node_joined(struct grants *grants, uint64_t instance);

/* Returns how many of a session's writes are pending. O(pending writes). */
uint32_t grant_confirm_in_flight(const struct grants *grants, const struct session *session);

#endif
