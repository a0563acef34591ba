/* reload.h - applies a change of the reloadable configuration to the modules and sessions.
 *
 * Handlers, listeners, rooms, subscriptions and groups rely on an earlier check of permissions, so
 * each connected session must be visited. That happens in slices. Until its turn, a session keeps
 * the old rules as a whole, and the reload is reported only after the last one has switched.
 *
 * Parked sessions (sessions.h) can be far more, and have each message checked. They get the new
 * rules at their next check, so nothing waits for the sweep that does the rest. */
#ifndef WEFT_MESH_LOOP_RELOAD_H
#define WEFT_MESH_LOOP_RELOAD_H

#include "mesh/base/strbuf.h"
#include "mesh/base/timer_wheel.h"

struct mesh;

/* Sessions that the log reports when the sweep has ended. */
struct reload_tally {
    uint64_t sessions;
    struct strbuf principal; /* of the first */
};

struct reload {
    struct deadline timer;
    uint32_t switched;  /* slots below this have the new rules, unless they are parked */
    uint64_t documents; /* the number of the MESH_SHARED that waits for the switch; 0: none */
    uint32_t slot, slots, left; /* the sweep goes once around the session table */
    struct reload_tally suspended;
};

/* documents: the number of the MESH_SHARED that has caused the change; 0: it is a local one. */
void reload_apply(struct mesh *mesh, uint64_t documents);

/* Switches a connection's session out of turn, so that its own calls never use the old rules. */
void reload_switch_client(struct mesh *mesh, uint32_t connection);

/* Loads the retention rules from the shared configuration; in a conflict, the highest version. */
void reload_retention(struct mesh *mesh);

#endif
