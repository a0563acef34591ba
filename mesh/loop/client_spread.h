/* client_spread.h - how the connected clients are spread over the members, and why unevenly.
 *
 * The counts come from this node's copy of the directory, so they are current and cost no message.
 * A session that has just moved counts at both nodes, until its calls have ended at the first. */
#ifndef WEFT_MESH_LOOP_CLIENT_SPREAD_H
#define WEFT_MESH_LOOP_CLIENT_SPREAD_H

#include "mesh/base/strbuf.h"

struct mesh;
struct node;

/* Why a default round leaves a client where it is. */
enum stay_reason {
    STAY_NAMED,
    STAY_ONE_NODE,
    STAY_NOT_RESUMABLE,
    STAY_HANDLER,
    STAY_EMITTED,
    STAY_LISTENER,
    STAY_EXCLUDED,
    STAY_BUSY,
    STAY_UNREACHABLE,
    STAY_REASONS,
    STAY_NONE = STAY_REASONS,
};

struct client_spread {
    uint32_t members, own, fewest, most;
    uint64_t total;
    const struct node *emptiest;
    bool is_even; /* by the measure of rounds; see command_is_balanced */
};

/* Returns the number of a member's connected clients. */
uint32_t client_spread_count(const struct mesh *mesh, uint64_t instance);

/* Counts the clients of the members in this node's zone, or of all. O(members). */
struct client_spread client_spread_measure(const struct mesh *mesh, bool is_by_zone);

/* Logs the cause and the remedy if the clients are unevenly spread. */
void client_spread_log(struct mesh *mesh);

/* Writes the same for STATUS, but only on a node that has more than the mean. Otherwise the text is
 * empty. `owner` is the mesh. */
void client_spread_describe(void *owner, struct strbuf *why, const char **remedy);

#endif
