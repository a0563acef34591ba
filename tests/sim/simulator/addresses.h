/* addresses.h - converts between simulated nodes, their names and their addresses. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_ADDRESSES_H
#define WEFT_TESTS_SIM_SIMULATOR_ADDRESSES_H

#include <stdint.h>

#include "proto/span.h"

enum { ADDRESSES_BYTES = 32, ADDRESSES_NAME_BYTES = 16 };

/* A node's host number is its node number + 1. Each move to another address adds the step. */
enum { ADDRESSES_STEP = 16384 };

/* Writes a host's addresses. NULL for those that are not wanted. */
void addresses_print(uint32_t host, char client[ADDRESSES_BYTES], char gossip[ADDRESSES_BYTES],
                     char forward[ADDRESSES_BYTES]);

/* Returns the host of "10.a.b.c:port", or UINT32_MAX. */
uint32_t addresses_host(struct span address);

/* Returns the node that has, or once had, this host, or UINT32_MAX. */
uint32_t addresses_node(uint32_t host);

/* Write a node's name, and return the node of a name, or UINT32_MAX. */
void addresses_name(uint32_t node, char name[ADDRESSES_NAME_BYTES]);
uint32_t addresses_named(struct span name);

#endif
