/* procs.h - forks worker processes, reads their reports, sends them commands and stops them.
 * A worker repeatedly sends one kind of report: a fixed-size head (its counters so far) and an
 * optional variable-size tail.
 * Memory: the table owns heads and tails. Fork before this process has a weft context, because a
 * context must not be copied. */
#ifndef WEFT_BENCH_PROCS_H
#define WEFT_BENCH_PROCS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct procs;

/* The work of a process. Returns its exit code.
 *   number    from 0
 *   commands  what procs_command sends; closed at the other end when the process should end
 *   reports   for procs_send_report */
typedef int procs_work(const void *job, uint32_t number, int commands, int reports);

/* Forks `count` processes that each run `work` and exit. They ignore INT and TERM, which a
 * terminal sends to all: this process decides when they end. They see `job` as it was at the
 * fork. Returns NULL and prints the reason on stderr if that fails; no process is left then. */
struct procs *procs_begin(uint32_t count, size_t head_bytes, procs_work *work, const void *job);

/* Reads the workers' reports, waiting at most timeout_ms for one. Returns false, after printing the
 * reason, if a worker exited without a final report. */
bool procs_pump(struct procs *procs, int timeout_ms);

uint32_t procs_count(const struct procs *procs);
pid_t procs_pid(const struct procs *procs, uint32_t number);

/* Return the last report of process `number`, all zero before the first one. The tail is the
 * last one sent, even if heads without a tail came later; NULL and 0: none. Both are valid until
 * the next procs_pump. */
const void *procs_head(const struct procs *procs, uint32_t number);
const void *procs_tail(const struct procs *procs, uint32_t number, size_t *bytes);

/* Sends every process the same bytes. Returns false if one no longer reads. */
bool procs_command(struct procs *procs, const void *data, size_t bytes);

/* Close the commands and wait until every process has sent its last report and ended.
 * procs_end_first does so for the first `count`, while the others continue. */
void procs_end(struct procs *procs);
void procs_end_first(struct procs *procs, uint32_t count);

void procs_destroy(struct procs **procs);

/* ---- inside a process ---- */

/* Returns `memory`, or ends the process with an error if that is NULL. */
void *procs_require(void *memory);

/* Sends one head and its tail (NULL, 0: none). Returns false if the parent no longer reads.
 *   is_last  the process is about to end, as it should */
bool procs_send_report(int reports, const void *head, size_t head_bytes, const void *tail,
                       size_t tail_bytes, bool is_last);

/* Raises the limit for descriptors as far as allowed. Returns false and prints a line on stderr
 * if that is less than `needed`.
 *   what  what they are for, such as "4000 sessions" */
bool procs_reserve_descriptors(uint64_t needed, const char *what);

#endif
