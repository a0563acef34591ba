/* bases.h - private copies of the values that one node sends differences for, and the reassembly
 * of whole values from appended pieces and from deltas.
 * Memory: each appended value plus a quarter, and with deltas each value of at least 4 KiB. */
#ifndef WEFT_CLIENT_LIB_API_BASES_H
#define WEFT_CLIENT_LIB_API_BASES_H

#include "client/lib/core/path_map.h"
#include "proto/topic.h"

/* Beyond this, the client asks for whole values. */
enum { BASES_BYTES_MAX = 32 * 1024 * 1024 };

struct base {
    const struct path_entry *topic; /* its path */
    struct topic_version version;
    uint8_t *data;
    size_t bytes, capacity;
    bool grows; /* pieces may follow, so it stays without deltas too */
};

/* Valid and empty when zeroed. */
struct bases {
    struct path_map paths; /* each value is an index into items, from 1 */
    struct base *items;
    size_t capacity;
    uint32_t count;
    bool takes_deltas;   /* large values become bases */
    size_t delta_bytes;  /* of the bases that do not grow */
    uint8_t *delivering; /* the value being delivered; a callback may drop its base */
    uint8_t *dropped;    /* the same value once dropped, freed after delivery */
};

/* Space for a value that a delta yields. Clients that are run together can share it. */
struct bases_scratch {
    uint8_t *data;
    size_t capacity;
};

enum bases_verdict {
    BASES_WHOLE,    /* *value is the whole value */
    BASES_STALE,    /* this version is known, or a piece follows a loss and a whole value follows */
    BASES_MISMATCH, /* the delta is malformed or for another base: fetch the value */
};

/* Frees all bases; takes_deltas stays. */
void bases_clear(struct bases *bases);

void bases_drop(struct bases *bases, struct span path);

/* Drops the bases whose paths match the selector, unless `stays` returns true. */
void bases_drop_matching(struct bases *bases, struct span selector,
                         bool (*stays)(struct span path, void *user), void *user);

/* Drops the bases that only deltas need, and keeps no more of them. */
void bases_end_deltas(struct bases *bases);

/* Applies an UPDATE, and replaces a piece or delta in *value by the whole value, which is valid
 * until the next call. */
enum bases_verdict bases_apply(struct bases *bases, struct bases_scratch *scratch,
                               const struct topic_update *fields, struct span *value);

#endif
