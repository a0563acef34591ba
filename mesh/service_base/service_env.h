/* service_env.h - the modules that all services share. */
#ifndef WEFT_MESH_SERVICE_BASE_SERVICE_ENV_H
#define WEFT_MESH_SERVICE_BASE_SERVICE_ENV_H

#include "mesh/directory/directory.h"
#include "mesh/service_base/peers.h"
#include "mesh/sessions/sessions.h"
#include "proto/kind.h"

struct filter_engine;
struct topics;

/* Node state from modules that the services do not use; report.c maintains it. */
struct node_status {
    bool is_synced; /* has synchronized once; only then may NO_HANDLER be returned */
    bool is_ready;
    uint32_t members;
    uint64_t members_hash;
    uint32_t topics, topics_full; /* full: percent of the limit */
    uint64_t topics_hash, topics_behind;
    struct span shared_versions; /* valid during the current command */
    bool shared_is_refused;
};

/* Each service embeds its own copy, which saves an indirection. */
struct service_env {
    struct context *context;
    struct sessions *sessions;
    struct directory *directory;
    struct topics *topics;
    struct filter_engine *filters;
    struct peers *peers;
    struct lost_nodes *lost_nodes;
    struct last_members *last_members;
    struct tombstones *tombstones;
    const struct node_status *status;
};

#endif
