/* tally.h - counts request outcomes and reconciles them with what the handlers received.
 * Memory: plain structs; the caller owns the marks. */
#ifndef WEFT_BENCH_TALLY_H
#define WEFT_BENCH_TALLY_H

#include "bench/bench.h"

struct bench_checks {
    uint64_t lost, duplicate, reordered, corrupt, no_outcome;
    uint64_t changed_sessions; /* reconnects that got a new session ID; only with --failover */
};

/* Measured requests. The checks also count requests of the warm-up. */
struct tally {
    uint64_t sent;
    uint64_t outcomes[BENCH_OUTCOMES];  /* by number; the last entry counts all higher ones */
    uint64_t answered[BENCH_NODES_MAX]; /* requests that ended OK, by the server of the handler */
    struct histogram latency;           /* of requests that ended as expected or timed out */
    uint64_t reconnects;                /* of callers and handlers */
    uint64_t pieces, piece_bytes;       /* of the streams that ended OK */
    struct histogram first_piece;       /* the latency until a stream's first piece */
    struct bench_checks checks;
};

/* Adds all of `from`. */
void tally_add(struct tally *tally, const struct tally *from);

void tally_outcome(struct tally *tally, uint32_t outcome);

/* Counts a session that has opened again, on the same node or another. */
void tally_reconnect(struct tally *tally, const struct bench_settings *settings,
                     const struct weft_opened *opened);

/* Returns whether no check failed and at least one request was counted. */
bool tally_has_passed(const struct tally *tally);

/* ---- what a handler saw of one caller ---- */

/* The last 64 sequence numbers of one caller. Its requests are seldom out of order by more. */
struct tally_window {
    uint64_t highest, seen; /* bit 0: the highest one */
};

enum tally_verdict { TALLY_FRESH, TALLY_DUPLICATE, TALLY_REORDERED };

/* Checks and records one sequence number (from 1). One that is older than the window counts as
 * reordered. */
enum tally_verdict tally_window_admit(struct tally_window *window, uint64_t sequence);

/* ---- lost ---- */

/* For each caller and each server: requests that were answered OK, and requests that the
 * handlers received. Each process fills in its part. Both arrays have `cells` entries. */
struct tally_marks {
    uint64_t *answered, *seen;
};

/* Returns the number of answered requests that no handler received. */
uint64_t tally_lost(const struct tally_marks *marks, size_t cells);

#endif
