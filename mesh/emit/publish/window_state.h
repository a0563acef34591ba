/* window_state.h - the part of struct emitter that window.h owns. */
#ifndef WEFT_MESH_EMIT_PUBLISH_WINDOW_STATE_H
#define WEFT_MESH_EMIT_PUBLISH_WINDOW_STATE_H

#include "mesh/emit/records.h"

struct window {
    struct list entries, unrouted;
    struct window_entry *routing; /* a broadcast between two slices; NULL: none */
    struct window_entry *timed;   /* the oldest whose deadline has not passed */
    uint64_t bytes;
    uint32_t left_behind; /* entries */
    struct slots keys;
    struct hashmap by_key;
    uint64_t seq; /* of the last message that was accepted here */
};

#endif
