/* cpu_limit.h - limits processes to a share of a core, so that one machine can stand in for several
 * slow ones. It pauses them with SIGSTOP, which unlike a cgroup needs no privileges. */
#ifndef WEFT_BENCH_CPU_LIMIT_H
#define WEFT_BENCH_CPU_LIMIT_H

#include <stdint.h>
#include <sys/types.h>

enum { CPU_LIMIT_PROCESSES_MAX = 64 };

/* A token bucket of CPU time. It is zeroed at first, apart from the share. */
struct cpu_limit_bucket {
    double share; /* of a core, for all threads together */
    double credit_ns;
};

/* Accounts for an interval in which the process has used used_ns. Returns whether it may run. */
bool cpu_limit_charge(struct cpu_limit_bucket *bucket, uint64_t interval_ns, uint64_t used_ns);

/* Starts a child that limits each of the processes to `share`, and returns its ID, or -1 with errno
 * set. The child resumes the processes and exits if the caller ends. */
pid_t cpu_limit_begin(const pid_t *pids, uint32_t count, double share);

/* Lifts the limit, and waits for the child. Does nothing unless `limiter` is positive. */
void cpu_limit_end(pid_t limiter);

#endif
