/* descriptors.h - the immutable attributes of each node instance: name, addresses and versions.
 * Each instance has a slot, a small integer that indexes all tables in this directory. Descriptors
 * are reference-counted, because the memberships of a simulation share one store.
 * Memory: MEMORY_MEMBERS, rows in chunks that never move. */
#ifndef WEFT_MESH_MEMBERSHIP_DESCRIPTORS_H
#define WEFT_MESH_MEMBERSHIP_DESCRIPTORS_H

#include "mesh/base/hashmap.h"
#include "proto/gossip.h"

#define MEMBER_NONE UINT32_MAX

enum { DESCRIPTORS_MAX = 17 << 16, DESCRIPTORS_CHUNK = 256, DESCRIPTOR_STRINGS = 6 };

struct descriptor {
    uint64_t instance; /* 0: a free row */
    const char *name, *gossip_address, *forward_address, *client_address, *zone, *version;
    uint16_t lengths[DESCRIPTOR_STRINGS]; /* of the strings, in that order */
    char *text;                           /* the block that they are in */
    uint32_t text_bytes;
    uint32_t references;
    uint32_t next_of_name; /* another instance of that name, or the next free row */
    uint32_t message_bytes_max;
    uint8_t wire_min, wire_max;
};

struct descriptors {
    struct memory *memory;
    struct descriptor *chunks[DESCRIPTORS_MAX / DESCRIPTORS_CHUNK];
    uint32_t count;      /* rows ever used */
    uint32_t first_free; /* MEMBER_NONE: none */
    struct hashmap by_instance;
    struct hashmap by_name; /* the first of each name */
};

void descriptors_init(struct descriptors *store, struct memory *memory, uint64_t salt);
void descriptors_clear(struct descriptors *store);

/* Returns whether a descriptor can be made from the record. It needs a name, a gossip address and a
 * forward address. All strings must be valid names, with at most METADATA_BYTES_MAX in total. */
bool descriptors_is_complete(const struct member_record *record);

/* Finds or creates the descriptor of a complete record and takes a reference. Returns its slot, or
 * MEMBER_NONE if the store is full or the instance is known under another name. */
uint32_t descriptors_hold(struct descriptors *store, const struct member_record *record);

/* Releases a reference. The last one frees the descriptor. */
void descriptors_drop(struct descriptors *store, uint32_t slot);

uint32_t descriptors_find(const struct descriptors *store, uint64_t instance); /* or MEMBER_NONE */

/* Returns the first instance of a name; next_of_name leads to the others. MEMBER_NONE: none. */
uint32_t descriptors_named(const struct descriptors *store, struct span name);

const struct descriptor *descriptors_at(const struct descriptors *store, uint32_t slot);

struct span descriptors_name(const struct descriptor *descriptor);

/* Fills in a record, except for incarnation, state and witnesses. Its spans point into the
 * store. */
void descriptors_describe(const struct descriptors *store, uint32_t slot, bool is_full,
                          struct member_record *record);

#endif
