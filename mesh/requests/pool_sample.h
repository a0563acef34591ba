/* pool_sample.h - completes the sample of a path that has more request handlers than a pool holds.
 * A lone canary among a thousand workers would be in few samples, and so miss its share. */
#ifndef WEFT_MESH_REQUESTS_POOL_SAMPLE_H
#define WEFT_MESH_REQUESTS_POOL_SAMPLE_H

#include "mesh/requests/requests.h"

/* Replaces entries of a full pool, so that it has some of the connected handlers of each share and
 * version, and some without a share. O(registrations of the path) if one has a share, or handlers
 * have changed; otherwise O(1). */
void pool_sample_include_shares(struct requests *requests, struct handler_pool *pool);

#endif
