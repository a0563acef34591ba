/* resolver.h - asynchronous DNS resolution. Each lookup runs in its own thread, because getaddrinfo
 * can take many seconds and cannot be interrupted. Clients share the lookup of a name.
 * Memory: a fixed table, reference-counted by the context and the running threads. */
#ifndef WEFT_CLIENT_LIB_NET_RESOLVER_H
#define WEFT_CLIENT_LIB_NET_RESOLVER_H

#include <stdint.h>

enum {
    RESOLVER_ADDRESSES_MAX = 16, /* per name; others are ignored */
    RESOLVER_ADDRESS_BYTES = 64, /* of an IP address, with its interface if it is link-local */
    RESOLVER_NAMES_MAX = 32,     /* concurrent; beyond it a client skips to its next server */
};

struct resolver;

struct resolver_answer {
    char addresses[RESOLVER_ADDRESSES_MAX][RESOLVER_ADDRESS_BYTES]; /* v6 ones in brackets */
    uint32_t count;
    const char *reason; /* the error if count is 0 */
};

/* Returns NULL if memory or descriptors have run out. */
struct resolver *resolver_new(void);

/* Fails the lookups whose threads stayed in the parent. Call it in the child; NULL is ignored. */
void resolver_after_fork(struct resolver *resolver);

/* Releases the resolver and sets *resolver to NULL. Does not wait for threads. */
void resolver_destroy(struct resolver **resolver);

/* Returns the descriptor that becomes readable when a lookup ends. */
int resolver_fd(const struct resolver *resolver);

/* Drains the descriptor. Call it before resolver_read. */
void resolver_on_readable(struct resolver *resolver);

/* Starts a lookup, or joins a running or recent one for that name. Returns its number, or 0 with
 * *reason set if no entry or thread is available. */
uint32_t resolver_lookup(struct resolver *resolver, const char *host, const char **reason);

/* Copies the result. Returns false while the lookup is running. */
bool resolver_read(struct resolver *resolver, uint32_t number, struct resolver_answer *answer);

#endif
