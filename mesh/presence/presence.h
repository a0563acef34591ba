/* presence.h - the state of the presence service: room membership and room watchers. */
#ifndef WEFT_MESH_PRESENCE_PRESENCE_H
#define WEFT_MESH_PRESENCE_PRESENCE_H

#include "mesh/service_base/service_env.h"
#include "proto/event.h"

struct presence {
    struct service_env env;
    struct room_members *members;
    struct room_watchers *watchers;
};

#endif
