/* peer.h - has the common parts of the programs that measure other systems: client processes
 * that end with their parent, CPU time of the nodes, latencies, and one line with the result. */
#ifndef WEFT_BENCH_PEERS_PEER_H
#define WEFT_BENCH_PEERS_PEER_H

#include <stdint.h>
#include <sys/types.h>

enum { PEER_NODES_MAX = 4 };

/* One run. Times are those of weftbench: the warm-up is not counted. */
struct peer_run {
    uint32_t size_bytes, outstanding;
    uint32_t rate; /* not 0: so many updates a second, instead of `outstanding` */
    uint64_t warmup_ns, duration_ns;
    pid_t nodes[PEER_NODES_MAX]; /* processes whose CPU time counts as the nodes' */
    uint32_t nodes_count;
    double client_bytes; /* memory of the nodes a client; 0: not measured */
};

/* Forks a process that runs `role`, which never returns. It ends with this process. If the fork
 * fails, ends the program. */
pid_t peer_fork(void (*role)(const struct peer_run *run), const struct peer_run *run);

/* ---- fan-out: one publishes, PEER_SUBSCRIBERS are told ----------------------------------------*/

enum { PEER_SUBSCRIBERS = 100 };

/* Counts one more update at one subscriber. Each subscriber gets updates in the order of
 * publishing. Returns how many updates have now reached all of them for the first time. That
 * many more may be published. */
uint32_t peer_fan_received(uint32_t subscriber);

/* ---- one measurement -------------------------------------------------------------------------*/

/* Returns the CPU time of all threads of the nodes so far, as the kernel's scheduler counts it. */
uint64_t peer_nodes_cpu_ns(const struct peer_run *run);

/* Writes the time of sending into the first bytes of a request. */
void peer_stamp(void *payload);

/* Counts one answer if measuring has begun. Returns true when measuring is over. */
bool peer_answered(const struct peer_run *run, const void *payload);

/* Prints {"rate","p50_us","p99_us","nodes_cpu_us","client_bytes","clients_cpu_us","mean_us"}; CPU
 * times are those of a request. Ends the program and all that it forked, with 0, or with 1 if no
 * request was answered. To be called after peer_answered has returned true. */
_Noreturn void peer_finish(const struct peer_run *run);

/* Prints what failed, with errno's text, and ends the program and all that it forked. */
_Noreturn void peer_fail(const char *what);

/* Reads BYTES, OUTSTANDING or RATE/s, and SECONDS from the command line. Returns false if one is
 * not a number. */
bool peer_parse(struct peer_run *run, char **words);

#endif
