/* meter.h - measures a run's cost: CPU time of nodes and workers, and messages per frame.
 * CPU time comes from the kernel. A node's process is known if weftbench spawned it; otherwise it
 * is found by its address and port, if it runs on this machine as the same user. Other nodes
 * report their own CPU time, less exactly. Message and frame counts come from the nodes.
 * Memory: the caller owns the struct; meter_end frees its contents. */
#ifndef WEFT_BENCH_METER_H
#define WEFT_BENCH_METER_H

#include <sys/types.h>

#include "bench/machine.h"
#include "bench/procs.h"
#include "bench/spawn.h"

enum meter_channel {
    METER_CLIENTS, /* in and out together */
    METER_PEERS,   /* the same on the forward channel */
    METER_SENT,    /* only out, on the forward and gossip channels */
    METER_CHANNELS,
};

struct meter_flow {
    uint64_t messages, frames;
};

struct meter_node {
    pid_t pid;                  /* 0: not known */
    uint64_t cpu_ns;            /* between the two readings */
    uint64_t busiest_thread_ns; /* of it, by the thread that used most; 0: not known */
    bool is_repeated;           /* an earlier server is the same node, and has its figures */
    bool has_cpu;               /* cpu_ns is known */
    bool has_ended;             /* ended between them, so only --follow knows its CPU time */
    bool has_restarted;         /* between them */
    uint64_t served_s;          /* with --follow, for how long it was seen to run */
    bool has_flows;             /* its counters were read both times */
    struct meter_flow flows[METER_CHANNELS];
};

struct meter {
    const struct bench_settings *settings;
    const struct spawn *spawn;
    char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]; /* of the nodes, by server */
    const char *server;   /* through which the counters are read; NULL: they are not */
    bool is_intermittent; /* set by a caller whose load pauses for each reading */
    struct weft_client *client;
    struct meter_node nodes[BENCH_NODES_MAX]; /* by server */
    uint64_t clients_cpu_ns;                  /* of all client processes */
    uint64_t busiest_cpu_ns;                  /* of the process that used most */
    uint64_t took_ns;                         /* between the two readings */
    struct machine_ticks ticks;
    uint32_t queries; /* for counters, whose messages the readings have counted */
    struct meter_reading *before;
};

/* Finds the nodes' processes. Never fails: unavailable metrics are omitted from the result.
 *   names  of the nodes, by server. With NULL, the meter opens no session on running nodes, where
 *          it would count against the limits that a workload of logins is testing */
void meter_begin(struct meter *meter, const struct bench_settings *settings,
                 const struct spawn *spawn, char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]);

/* Asks the nodes on other machines for their names, so that their counters are read after all. */
void meter_identify_remote_nodes(struct meter *meter);

/* Open and close the session that reads the counters, for which a reading otherwise has to wait.
 * It must be closed before a fork. */
void meter_connect(struct meter *meter);
void meter_disconnect(struct meter *meter);

/* Takes a reading. Every second one adds the differences to the totals. Querying the nodes takes a
 * few ms.
 *   clients  the worker processes; NULL: they have not started yet */
void meter_read(struct meter *meter, const struct procs *clients);

/* Keeps the meter's session alive. Must be called from time to time. */
void meter_keepalive(struct meter *meter);

void meter_end(struct meter *meter);

/* Returns microseconds of CPU per request, or 0 if unknown. */
double meter_us_each(uint64_t cpu_ns, uint64_t requests);

/* Returns messages per frame, or 0 if unknown. */
double meter_batch(const struct meter_flow *flow);

/* Returns a process's user and system time so far, or 0 without such a process. */
uint64_t meter_cpu_ns(pid_t pid);

/* Returns the process that accepts connections to a local IP address, or 0 if none is visible. */
pid_t meter_listener(const char *host, uint16_t port);

/* Returns a counter's increase. A restarted node counts from 0. */
uint64_t meter_since(uint64_t before, uint64_t now);

#endif
