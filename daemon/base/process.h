/* process.h - resource usage of this process (memory, descriptors, CPU time), and a CPU timer.
 * Each thread that measures needs its own struct process. */
#ifndef WEFT_DAEMON_BASE_PROCESS_H
#define WEFT_DAEMON_BASE_PROCESS_H

#include <stdint.h>
#include <time.h>

struct process {
    int statm; /* /proc/self/statm; valid if has_statm */
    bool has_statm;
    uint64_t page_bytes;
    uint64_t started_ns;        /* when it was opened */
    uint32_t descriptors;       /* in use, at the end of the last count */
    uint32_t counted, position; /* progress of an incremental count */
};

/* Current usage. Values that the system does not report are 0. */
struct process_use {
    uint64_t resident_bytes; /* RSS */
    uint32_t descriptors, descriptors_max;
    uint64_t cpu_us; /* since the start, of all threads */
};

/* Opens statm, and records the current time as the start of the process. */
void process_open(struct process *process);
void process_close(struct process *process);

/* Returns the resident memory; 0 if unknown. */
uint64_t process_resident_bytes(const struct process *process);

/* Measures everything in a few microseconds, however many descriptors are open. */
struct process_use process_measure(struct process *process);

/* For kernels before 6.2, which do not report the number of open descriptors: scans the next
 * PROCESS_SCAN_MAX entries of the descriptor table, and sets `descriptors` after the last one. */
enum { PROCESS_SCAN_MAX = 8192 }; /* takes half a millisecond if all are in use */
void process_count_descriptors(struct process *process, uint32_t positions);

/* Raises SIGALRM (see signals.h) once all threads together have used a given amount of CPU time. It
 * therefore never wakes an idle node. */

struct cpu_timer {
    timer_t timer; /* valid if is_open */
    bool is_open;
};

/* Opens the timer. SIGALRM must be blocked. Where the system has no such timer, it stays closed. */
void process_cpu_timer_open(struct cpu_timer *cpu_timer);
void process_cpu_timer_close(struct cpu_timer *cpu_timer);

/* Arms the timer for work_ns of CPU time, replacing an earlier setting. It fires up to a kernel
 * tick late. Returns false if the timer is closed. */
bool process_cpu_timer_arm(struct cpu_timer *cpu_timer, uint64_t work_ns);

#endif
