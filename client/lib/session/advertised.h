/* advertised.h - adds the addresses that nodes advertise to a client's list of servers. */
#ifndef WEFT_CLIENT_LIB_SESSION_ADVERTISED_H
#define WEFT_CLIENT_LIB_SESSION_ADVERTISED_H

#include "proto/span.h"

struct weft_client;

/* Adds these groups of node_address, and removes none. */
void advertised_add(struct weft_client *client, struct span addresses);

/* Replaces the advertised addresses by these groups of node_address, unless there are none, as over
 * a WebSocket. */
void advertised_replace(struct weft_client *client, struct span addresses);

#endif
