/* service_env.h - the modules and the timers that all services share. */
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

/* The purpose of a DEADLINE_ROUTING timer, by which services_due dispatches it. */
enum service_timer {
    SERVICE_TIMER_REQUEST,
    SERVICE_TIMER_COMMAND,
    SERVICE_TIMER_FEED,
    SERVICE_TIMER_STREAM,
    SERVICE_TIMER_COMMAND_JOB,
    SERVICE_TIMER_SCATTER,
    SERVICE_TIMER_SCATTER_LOCAL,
    SERVICE_TIMER_LOGIN,
    SERVICE_TIMER_AUTH_REQUEST,
    SERVICE_TIMER_ARRIVAL,
    SERVICE_TIMER_REPLICATOR, /* send this node's session records */
    SERVICE_TIMER_REPLICAS,   /* sweep the replicas held here */
    SERVICE_TIMER_EMIT,
    SERVICE_TIMER_PRESENCE,
    SERVICE_TIMER_ROOM,   /* notify the watchers of a room */
    SERVICE_TIMER_GRANTS, /* repeat the confirmation of a grant write */
};

/* Each service embeds its own copy, which saves an indirection. */
struct service_env {
    struct context *context;
    struct sessions *sessions;
    struct directory *directory;
    struct topics *topics;
    struct filter_engine *filters;
    struct peers *peers;
    const struct node_status *status;
};

#endif
