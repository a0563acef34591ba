/* result_coverage.h - keeps the fields of results for which the released structs have no room.
 * Memory: owns its texts, until result_coverage_clear. */
#ifndef WEFT_CLIENT_LIB_CORE_RESULT_COVERAGE_H
#define WEFT_CLIENT_LIB_CORE_RESULT_COVERAGE_H

#include "proto/command.h"

/* The texts are lists of nodes, or NULL. */
struct result_coverage {
    bool is_gone; /* of the last RESULT */
    /* Of the last RESULT from all nodes. */
    uint32_t ended;
    char *presumed_crashed;
    /* Of that RESULT or the last request to a filter, whichever has ended later. */
    char *silent_nodes;
    /* Of the last request to a filter. */
    char *stranded_nodes;
    uint32_t stranded_sessions;
};

void result_coverage_of_result(struct result_coverage *coverage, const struct result *result);
void result_coverage_of_response(struct result_coverage *coverage, const struct response *response);
void result_coverage_clear(struct result_coverage *coverage);

#endif
