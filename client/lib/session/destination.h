/* destination.h - the nodes to which MOVE sends a client.
 *
 * Connection attempts overlap, so in an ordinary search the nearest node wins. The search after
 * such a MOVE therefore begins with a round in which HELLO repeats the names, and all other nodes
 * refuse. It covers the addresses of those nodes, and the configured ones that may lead to them.
 * Memory: owns a copy of the MOVE until destination_clear. */
#ifndef WEFT_CLIENT_LIB_SESSION_DESTINATION_H
#define WEFT_CLIENT_LIB_SESSION_DESTINATION_H

#include "proto/client.h"

struct weft_client;

struct destination {
    uint8_t *memory; /* NULL: any node will do */
    struct span nodes, addresses;
    bool is_optional;
    uint32_t candidates; /* the servers of that round, at the start of the list */
    uint64_t until_ns;   /* when the round stops waiting for slow attempts; 0: it has not begun */
};

/* Replaces the destination. There is none afterwards if MOVE names no node, if the client's only
 * address may be a load balancer, or without memory. */
void destination_set(struct weft_client *client, const struct client_move *move,
                     struct span addresses);

void destination_clear(struct destination *destination);

/* Begins the round, if there is a destination. Call it after servers_restart. */
void destination_begin(struct weft_client *client);

/* Sets `takes_any_node` and `nodes`. */
void destination_fill_hello(const struct weft_client *client, struct client_hello *hello);

enum destination_step {
    DESTINATION_DIAL,   /* the current server */
    DESTINATION_WAIT,   /* for the slow attempts of the round */
    DESTINATION_STAY,   /* an optional move has reached none of its nodes */
    DESTINATION_SEARCH, /* the round has failed; begin an ordinary search */
};

/* Returns what to do before the current server is dialled. */
enum destination_step destination_advance(struct weft_client *client);

#endif
