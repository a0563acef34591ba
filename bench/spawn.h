/* spawn.h - starts a private local mesh for --spawn, using the weftd beside this program and free
 * ports. The caller owns the struct. */
#ifndef WEFT_BENCH_SPAWN_H
#define WEFT_BENCH_SPAWN_H

#include <sys/types.h>

#include "bench/bench.h"

struct spawn {
    uint32_t count;
    bool has_web;     /* clients use the nodes' web ports */
    bool has_mqtt;    /* or their MQTT ports */
    bool has_handler; /* auth.chain begins with the handler of the workload auth */
    bool is_limited;  /* by --cpu-limit */
    pid_t limiter;    /* the process that enforces it */
    char folder[64];  /* holds their logs; removed at the end */
    struct {
        pid_t pid;
        char name[16], clients[64];       /* the latter is the address for ZeroMQ clients */
        char address[64], gossip[64];     /* for clients, as in the settings; host:port for peers */
        uint64_t empty_bytes, full_bytes; /* resident memory, read by spawn_read_memory */
    } nodes[BENCH_NODES_MAX];
};

/* Starts settings->spawn nodes, waits until all are ready, sets them as the servers, and applies
 * the CPU limit. Returns false and prints the reason on stderr if that fails. spawn_end must be
 * called in any case. */
bool spawn_begin(struct spawn *spawn, struct bench_settings *settings);

/* Reads each node's memory: before there are sessions, or (is_full) with all of them. */
void spawn_read_memory(struct spawn *spawn, bool is_full);

/* Ends the nodes and waits for them. */
void spawn_end(struct spawn *spawn);

#endif
