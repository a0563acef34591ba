/* thread_load.h - the CPU time of the node's threads. One saturated thread limits a node long
 * before the process uses all cores, so the process's total hides the bottleneck. */
#ifndef WEFT_DAEMON_BASE_THREAD_LOAD_H
#define WEFT_DAEMON_BASE_THREAD_LOAD_H

#include <stddef.h>

/* Threads are recognized by their names, which `top -H` shows too. */
#define THREAD_LOAD_WEB_PREFIX "web-" /* a number follows */
#define THREAD_LOAD_PASSWORDS "passwords"

enum { THREAD_LOAD_NAME_BYTES = 16, THREAD_LOADS_MAX = 80 };

struct thread_load {
    char name[THREAD_LOAD_NAME_BYTES];
    double cpu_s; /* since the start */
};

/* Lists `main`, each thread of libzmq and of the web port, and the sums of the password hashers and
 * of all other threads. Returns their number, or 0 without /proc or a free descriptor. */
size_t thread_load_measure(struct thread_load loads[THREAD_LOADS_MAX]);

#endif
