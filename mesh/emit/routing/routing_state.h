/* routing_state.h - the part of struct emitter that routing.h owns. */
#ifndef WEFT_MESH_EMIT_ROUTING_ROUTING_STATE_H
#define WEFT_MESH_EMIT_ROUTING_ROUTING_STATE_H

#include "mesh/emit/records.h"

struct routing {
    struct emit_peer *selected; /* the peers with transfers of the entry being routed */
    bool is_congested;          /* some link may be down or congested; see routing_find_obstacle */
    uint64_t inspected_ns;      /* when that was last verified */
    uint64_t link_log_ns;       /* when a loss may be logged again */
};

/* Records that a link may be down or congested, so that publishers are checked for obstacles. */
static inline void routing_state_suspect_links(struct routing *routing)
{
    routing->is_congested = true;
}

#endif
