/* scatter_unreached.c - records the nodes and sessions that a request to a filter cannot reach. It
 * keeps both lists of names in one block of their size. */
#include "mesh/requests/scatter_unreached.h"

#include <string.h>

#include "mesh/service_base/lost_names.h"

struct scatter_unreached {
    uint32_t stranded_sessions;
    size_t silent_bytes, stranded_bytes;
    uint8_t names[]; /* the silent nodes, then the stranded ones */
};

bool scatter_unreached_new(struct requests *requests, struct scatter_unreached **unreached)
{
    struct lost_names silent, stranded;
    uint32_t sessions = requests->count_stranded(requests->gaps_owner, &stranded);
    size_t bytes = lost_names_silent(&requests->env, &silent).bytes + stranded.bytes;
    *unreached = NULL;
    if (bytes == 0 && sessions == 0)
        return true;
    struct scatter_unreached *self =
        memory_new(&requests->env.context->memory, MEMORY_QUEUES, sizeof *self + bytes);
    if (self == NULL)
        return false;
    self->stranded_sessions = sessions;
    self->silent_bytes = silent.bytes;
    self->stranded_bytes = stranded.bytes;
    memcpy(self->names, silent.text, silent.bytes);
    memcpy(self->names + silent.bytes, stranded.text, stranded.bytes);
    *unreached = self;
    return true;
}

void scatter_unreached_destroy(struct requests *requests, struct scatter_unreached **unreached)
{
    struct scatter_unreached *self = *unreached;
    *unreached = NULL;
    if (self != NULL)
        memory_free(&requests->env.context->memory, MEMORY_QUEUES, self,
                    sizeof *self + self->silent_bytes + self->stranded_bytes);
}

void scatter_unreached_report(struct requests *requests, const struct scatter_unreached *unreached,
                              struct session *caller, struct response *response)
{
    if (unreached == NULL)
        return;
    response->silent_nodes = span_of(unreached->names, unreached->silent_bytes);
    response->stranded_nodes =
        span_of(unreached->names + unreached->silent_bytes, unreached->stranded_bytes);
    /* No filter or permission can be tested on these sessions, so the number includes those of all
     * tenants. */
    if (sessions_is_permitted(requests->env.sessions, caller, PERMISSION_VIEW_SESSION,
                              (struct span){0}))
        response->stranded_sessions = unreached->stranded_sessions;
}
