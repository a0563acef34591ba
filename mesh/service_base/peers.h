/* peers.h - the table of live members that the services route to; services.c maintains it. A slot
 * is a small number for a node, valid while it is a member.
 * Memory: a fixed table of members_max slots, touched as used. */
#ifndef WEFT_MESH_SERVICE_BASE_PEERS_H
#define WEFT_MESH_SERVICE_BASE_PEERS_H

#include "mesh/base/hashmap.h"
#include "mesh/node/context.h"

#define NODE_NONE UINT32_MAX

/* The member as a receiver of session records; see mesh/failover/copy_window.h. */
struct copy_window {
    size_t bytes; /* sent since the last acknowledgment */
    uint32_t doublings;
    uint64_t closed_ns; /* when it became full, which is also the correlation; 0: it is open */
    uint64_t active_ns; /* of the last record, request or acknowledgment */
};

struct node {
    uint64_t instance;    /* 0: the slot is free */
    uint64_t joined_ns;   /* when it became a member here */
    uint64_t refused_ns;  /* when its host last refused a connection; 0: never */
    uint64_t returned_ns; /* when it came back after a loss; 0: it has closed its outdated copies */
    uint32_t slot;
    uint32_t next_free;
    bool is_in_zone; /* in this node's zone; a zone without a name does not count */
    bool is_suspected;
    bool is_retired; /* it has announced that it has closed its sessions and is about to leave */
    uint8_t name_bytes, zone_bytes;
    char name[NAME_BYTES_MAX], zone[NAME_BYTES_MAX];
    struct copy_window copies;
    char gossip_address[ADDRESS_BYTES_MAX + 1]; /* empty: not known */
};

struct peers {
    struct context *context;
    struct node *slots; /* slot 0 is this node */
    uint32_t capacity, used, first_free, count;
    uint64_t departures; /* members removed so far */
    struct hashmap by_instance;
    struct node *last_sender; /* cache of peers_sender */
};

bool peers_init(struct peers *peers, struct context *context);
void peers_clear(struct peers *peers);

/* Adds a member, or updates the names of a known one. Returns false if the table is full. */
bool peers_joined(struct peers *peers, uint64_t instance, struct span name, struct span zone);

/* Sets `gossip_address`, to an empty one if the text is too long. */
void peers_set_address(struct node *node, struct span address);

/* Removes a member. Does nothing if there is none. */
void peers_gone(struct peers *peers, uint64_t instance);

/* Find a live member by instance, O(1), or by name, O(nodes); NULL if there is none. */
struct node *peers_find(const struct peers *peers, uint64_t instance);
struct node *peers_named(const struct peers *peers, struct span name);

/* As peers_find, with the last result cached. */
struct node *peers_sender(struct peers *peers, uint64_t instance);

/* Iterates by slot, this node first. Starts and ends with NULL. */
struct node *peers_next(const struct peers *peers, const struct node *after);

/* Return a peer's link and its forward queue; NULL for this node, or if the channel is not open. */
struct link *peers_link(const struct peers *peers, const struct node *node);
struct send_queue *peers_queue(const struct peers *peers, const struct node *node);

/* Queues a message for a node. Returns false, and changes nothing, if `node` is NULL or this node,
 * if there is no open link to it, or if the link's queue is full. */
bool peers_send(const struct peers *peers, const struct node *node, const struct outgoing *message);

struct span peers_name(const struct node *node);
struct span peers_zone(const struct node *node);

/* Returns whether a member has this node's zone. Unlike for is_in_zone, both may have none. */
bool peers_shares_zone(const struct peers *peers, const struct node *node);

#endif
