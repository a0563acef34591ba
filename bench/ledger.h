/* ledger.h - records which messages were accepted and which arrived, for exact counts of loss,
 * duplicates and reordering. A consumer is a subscriber, or a whole group of them.
 * Memory: one bit per message and consumer; ledger_clear frees it. */
#ifndef WEFT_BENCH_LEDGER_H
#define WEFT_BENCH_LEDGER_H

#include "bench/tally.h"

struct ledger_bits {
    uint64_t *words; /* by sequence number */
    size_t count;
};

struct ledger {
    enum bench_shape shape;
    uint32_t publishers, subscribers;
    uint32_t consumers;           /* of each message */
    uint32_t receivers;           /* subscribers that can get one publisher's messages */
    struct ledger_bits *accepted; /* by publisher */
    struct ledger_bits *arrived;  /* by publisher and consumer */
    uint64_t *last;               /* by publisher and receiver: the highest sequence number */
};

/* Returns false without memory. ledger_clear must be called in any case. */
bool ledger_init(struct ledger *ledger, enum bench_shape shape, uint32_t publishers,
                 uint32_t subscribers);
void ledger_clear(struct ledger *ledger);

/* Records that the broker has accepted a message, which must therefore arrive. */
void ledger_accept(struct ledger *ledger, uint32_t publisher, uint64_t sequence);

/* Records the arrival of a message that was sent. With pairs, both numbers must be equal. */
enum tally_verdict ledger_admit(struct ledger *ledger, uint32_t publisher, uint32_t subscriber,
                                uint64_t sequence);

/* Returns the number of arrivals that accepted messages still lack. O(messages / 64). */
uint64_t ledger_missing(const struct ledger *ledger);

#endif
