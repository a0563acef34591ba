/* events.h - the state of the event service, which streams member and session events to clients. */
#ifndef WEFT_MESH_EVENTS_EVENTS_H
#define WEFT_MESH_EVENTS_EVENTS_H

#include "mesh/service_base/service_env.h"
#include "proto/event.h"

struct event_service {
    struct service_env env;
    struct listener *listeners; /* by session slot */
    struct list listening;
    struct event_subscriptions *subscriptions; /* of local sessions, to session events */
    struct event_sender *sender;               /* streams of local sessions' events, to all nodes */
};

#endif
