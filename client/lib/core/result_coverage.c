/* result_coverage.c - stores the fields of results for which the released structs have no room. It
 * allocates only while nodes are lost. */
#include "client/lib/core/result_coverage.h"

#include <stdlib.h>
#include <string.h>

static void store_names(char **stored, struct span names)
{
    free(*stored);
    *stored = names.bytes == 0 ? NULL : strndup((const char *)names.data, names.bytes);
}

void result_coverage_of_result(struct result_coverage *coverage, const struct result *result)
{
    coverage->is_gone = result->is_gone;
    if (result->nodes_asked == 0)
        return;
    coverage->ended = result->ended;
    store_names(&coverage->presumed_crashed, result->presumed_crashed);
    store_names(&coverage->silent_nodes, result->silent_nodes);
}

void result_coverage_of_response(struct result_coverage *coverage, const struct response *response)
{
    store_names(&coverage->silent_nodes, response->silent_nodes);
    store_names(&coverage->stranded_nodes, response->stranded_nodes);
    coverage->stranded_sessions = response->stranded_sessions;
}

void result_coverage_clear(struct result_coverage *coverage)
{
    free(coverage->presumed_crashed);
    free(coverage->silent_nodes);
    free(coverage->stranded_nodes);
    *coverage = (struct result_coverage){0};
}
