/* resolver.h - resolves seed names on a worker thread, because getaddrinfo can block. */
#ifndef WEFT_DAEMON_BASE_RESOLVER_H
#define WEFT_DAEMON_BASE_RESOLVER_H

#include "daemon/base/address.h"
#include "daemon/base/core_input.h"
#include "daemon/base/logger.h"
#include "daemon/base/poller.h"
#include "daemon/base/worker.h"
#include "mesh/mesh_config.h"

struct resolver {
    struct worker worker;
    uint32_t pending; /* lookups in progress */
    struct logger *logger;
    const struct address *seeds;             /* the caller's, as configured */
    uint64_t quiet_until_ns[MESH_SEEDS_MAX]; /* rate limit of warnings, by seed */
};

/* Starts the thread: see worker_open. */
bool resolver_open(struct resolver *resolver, struct poller *poller, struct logger *logger,
                   const struct address *seeds);

/* Stops the thread. Returns false if it hangs in a lookup; the process must then use _exit. */
bool resolver_clear(struct resolver *resolver);

/* Resolves one seed. MESH_SEED_RESOLVED follows, immediately for a numeric address. */
void resolver_submit(struct resolver *resolver, struct core_input *core, struct input_batch *batch,
                     uint32_t seed, const struct address *name);

/* Submits the finished lookups to the core. */
void resolver_on_complete(struct resolver *resolver, struct core_input *core,
                          struct input_batch *batch);

#endif
