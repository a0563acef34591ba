/* rewrite.h - translates comparisons with $ClientIP for nodes before 0.8.0, which compare its text
 * exactly, including the port. An address without a port becomes a regular expression:
 *
 *     $ClientIP ne '10.1.4.17'     not ($ClientIP matches '10.1.4.17(:\\d+)?')
 *
 * Memory: from the arena, in proportion to the text. */
#ifndef WEFT_MESH_FILTER_REWRITE_H
#define WEFT_MESH_FILTER_REWRITE_H

#include "mesh/base/arena.h"
#include "mesh/filter/filter.h"

struct rewrite {
    struct span text;
    uint64_t steps; /* an upper estimate of what the new patterns cost per session */
    bool has_own_patterns;
};

/* Translates a text that filter_parse has accepted. If it needs no change, rewrite->text is that
 * text. Returns false without memory, or if the result would exceed a limit of filters. */
bool rewrite_client_ip(struct filter_engine *engine, struct arena *arena, struct span text,
                       struct rewrite *rewrite);

#endif
