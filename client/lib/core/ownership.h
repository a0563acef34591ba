/* ownership.h - decides which process keeps a context's connections after fork().
 *
 * If both processes used the sockets, each could read the other's responses. The first one to use
 * the context claims them, which lets a program connect and then daemonize. Every other process
 * disowns its copy: the context gets new descriptors, and its clients close without any I/O. A
 * child has the sockets only after its claim (net/escrow.h).
 * Memory: one shared page per context, which is not touched before a fork. */
#ifndef WEFT_CLIENT_LIB_CORE_OWNERSHIP_H
#define WEFT_CLIENT_LIB_CORE_OWNERSHIP_H

#include <stdatomic.h>

struct weft_context;

struct ownership {
    atomic_uint *shared_claims; /* counts the claims of all processes; NULL: no child can claim */
    unsigned claims;            /* its value when this process or its ancestor last claimed */
    unsigned forks;             /* ownership_forks at that time */
    unsigned generation;        /* of the process that made that claim */
};

/* Incremented by each fork, in the parent and in the child. */
extern atomic_uint ownership_forks;

/* Makes this process the owner. Returns false without memory. */
bool ownership_init(struct ownership *ownership);
void ownership_clear(struct ownership *ownership);

/* Returns whether a fork has left the owner undecided. */
static inline bool ownership_is_undecided(const struct ownership *ownership)
{
    return ownership->forks != atomic_load(&ownership_forks);
}

/* Returns whether this process is a child that has not used the context yet. */
bool ownership_is_inherited(const struct ownership *ownership);

/* Claims an undecided context, or disowns it if another process was first. Runs no callback. */
void ownership_claim(struct weft_context *context);

/* Disowns an undecided context, and leaves the claim to other processes. Runs no callback. */
void ownership_renounce(struct weft_context *context);

#endif
