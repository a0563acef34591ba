/* scatter_unreached.h - the lost nodes and stranded sessions that the RESPONSE of a request to a
 * filter reports. They do not affect its outcome. They are recorded when the request begins,
 * because a node that returns later takes no part in it.
 * Memory: MEMORY_QUEUES, for the names; none while the cluster is whole. */
#ifndef WEFT_MESH_REQUESTS_SCATTER_UNREACHED_H
#define WEFT_MESH_REQUESTS_SCATTER_UNREACHED_H

#include "mesh/requests/requests.h"

struct scatter_unreached;

/* Sets *unreached to the present state, or to NULL if there is nothing to report. Returns false
 * without memory. */
bool scatter_unreached_new(struct requests *requests, struct scatter_unreached **unreached);
void scatter_unreached_destroy(struct requests *requests, struct scatter_unreached **unreached);

/* Fills in the fields of the caller's RESPONSE, which then point into `unreached`. Accepts NULL. */
void scatter_unreached_report(struct requests *requests, const struct scatter_unreached *unreached,
                              struct session *caller, struct response *response);

#endif
