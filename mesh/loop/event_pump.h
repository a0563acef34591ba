/* event_pump.h - delivers member and session events to the other modules, in a fixed order. */
#ifndef WEFT_MESH_LOOP_EVENT_PUMP_H
#define WEFT_MESH_LOOP_EVENT_PUMP_H

#include "mesh/loop/core.h"

void event_pump_init(struct mesh *mesh);

/* Delivers all pending events. Costs a dozen instructions if there are none, as is usual. */
void event_pump_dispatch(struct mesh *mesh);

/* Delivers all events, then lets each module react to changes elsewhere. Called after every message
 * and timer, so that no module works with another's stale state. */
void event_pump_run(struct mesh *mesh);

/* Runs the pump only if an event is pending, and returns whether one was. Sufficient after a
 * request or a response, which change nothing that other modules poll. */
bool event_pump_run_if_pending(struct mesh *mesh);

/* Lets topics and services reclaim what was not sent on the forward link, and fail the rest. */
void event_pump_link_lost(struct mesh *mesh, uint64_t instance);

/* Makes topics and services recheck the permissions of a session. */
void event_pump_permissions_changed(struct mesh *mesh, struct session *session);

#endif
