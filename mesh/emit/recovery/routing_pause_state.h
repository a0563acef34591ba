/* routing_pause_state.h - the part of struct emitter that routing_pause.h owns. */
#ifndef WEFT_MESH_EMIT_RECOVERY_ROUTING_PAUSE_STATE_H
#define WEFT_MESH_EMIT_RECOVERY_ROUTING_PAUSE_STATE_H

#include "mesh/emit/records.h"

struct routing_pause {
    uint64_t survey_ns;  /* when the members are surveyed again; 0: routing is not paused */
    uint64_t barrier;    /* the first of the current survey */
    uint64_t divided_ns; /* the nodes that were lost since then are expected back .. */
    bool is_overdue;     /* .. unless they have had their time */
};

#endif
