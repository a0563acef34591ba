/* population.h - durable clients with wills, behind a simulated load balancer, and their checker.
 * Client 0 broadcasts numbered level 1 messages, one at a time, and subscribes to the wills. Any
 * lost session, skipped number or will fails the run; there are no waivers.
 * Memory: the caller's; the world owns the connections. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_ELASTIC_POPULATION_H
#define WEFT_TESTS_SIM_WORKLOADS_ELASTIC_POPULATION_H

#include "proto/command.h"
#include "tests/sim/simulator/world.h"

enum { POPULATION_MAX = 1024, POPULATION_PAYLOAD_BYTES_MAX = 16 * 1024 };

enum balancing { BALANCING_LEAST, BALANCING_RANDOM, BALANCING_FIXED };

struct resident {
    bool is_wanted, is_dialed, is_open, is_subscribed;
    uint32_t node;
    uint32_t received; /* the highest number */
    uint32_t parcels;  /* a bit for each message to it alone that it has not received yet */
    uint32_t evictions;
};

struct population {
    struct world *world;
    enum balancing balancing;
    bool omits_wills;               /* a partition would make each side emit those of the other */
    bool is_publishing, is_waiting; /* waiting: for the answer to a broadcast */
    uint32_t acknowledged;          /* broadcasts */
    uint32_t answers;               /* to parcels and commands */
    uint32_t count;
    struct resident all[POPULATION_MAX];
};

void population_init(struct population *population, struct world *world);

/* Opens the sessions. Those from `online` on then disconnect without their will. */
void population_create(struct population *population, uint32_t count, uint32_t online);

/* Sends a large message to one client, or a command, and waits for the answer. */
void population_send_parcel(struct population *population, uint32_t client);
void population_command(struct population *population, const struct command *command);

uint32_t population_connected_at(const struct population *population, uint32_t node);

/* Brings all clients online, and requires that they receive every acknowledged message. */
void population_verify(struct population *population);

#endif
