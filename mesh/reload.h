/* reload.h - applies a change of the reloadable configuration to the modules and sessions.
 *
 * No session may receive anything under a permission that it has lost. Handlers, listeners, rooms,
 * topic subscriptions, groups and batches rely on an earlier check, so sessions that may have any
 * are updated at once. Parked sessions (sessions.h) and ordinary MQTT clients, which can be far
 * more, have each message checked against the new rules, and so the rest can follow in slices. */
#ifndef WEFT_MESH_RELOAD_H
#define WEFT_MESH_RELOAD_H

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
    uint32_t slot, slots, left; /* the sweep goes once around the session table */
    struct reload_tally suspended, with_removed_role;
};

void reload_apply(struct mesh *mesh);

#endif
