/* event_loop.h - one iteration of a worker process's event loop. */
#ifndef WEFT_BENCH_EVENT_LOOP_H
#define WEFT_BENCH_EVENT_LOOP_H

#include "bench/bench.h"

enum { REPORT_INTERVAL_MS = 200 }; /* longest wait, and the report interval */

/* Waits for session activity or a command, at most until until_ns, then runs the context. Messages
 * queued earlier are sent at once only if the context has run since. Returns true if a command is
 * ready or the pipe is closed. */
bool event_loop_poll(struct weft_context *context, int commands, uint64_t until_ns);

/* Only waits, for any descriptor. Returns the same. */
bool event_loop_wait(int fd, int commands, uint64_t until_ns);

#endif
