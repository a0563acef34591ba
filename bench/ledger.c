#include "bench/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Sets a bit and returns its previous value. Exits without memory, since no count would hold. */
static bool set_bit(struct ledger_bits *bits, uint64_t number)
{
    size_t word = (size_t)(number / 64);
    if (word >= bits->count) {
        size_t count = 2 * word + 1;
        uint64_t *words = reallocarray(bits->words, count, sizeof *words);
        if (words == NULL) {
            perror("weftbench: cannot record the messages");
            _exit(BENCH_NOT_RUN);
        }
        memset(words + bits->count, 0, (count - bits->count) * sizeof *words);
        bits->words = words;
        bits->count = count;
    }
    uint64_t mask = UINT64_C(1) << number % 64;
    bool was_set = (bits->words[word] & mask) != 0;
    bits->words[word] |= mask;
    return was_set;
}

bool ledger_init(struct ledger *ledger, enum bench_shape shape, uint32_t publishers,
                 uint32_t subscribers)
{
    *ledger = (struct ledger){.shape = shape,
                              .publishers = publishers,
                              .subscribers = subscribers,
                              .consumers = shape == SHAPE_FANOUT ? subscribers : 1,
                              .receivers = shape == SHAPE_PAIRS ? 1 : subscribers};
    ledger->accepted = calloc(publishers, sizeof *ledger->accepted);
    ledger->arrived = calloc((size_t)publishers * ledger->consumers, sizeof *ledger->arrived);
    ledger->last = calloc((size_t)publishers * ledger->receivers, sizeof *ledger->last);
    return ledger->accepted != NULL && ledger->arrived != NULL && ledger->last != NULL;
}

static void free_bits(struct ledger_bits *all, size_t count)
{
    for (size_t i = 0; all != NULL && i < count; i++)
        free(all[i].words);
    free(all);
}

void ledger_clear(struct ledger *ledger)
{
    free_bits(ledger->accepted, ledger->publishers);
    free_bits(ledger->arrived, (size_t)ledger->publishers * ledger->consumers);
    free(ledger->last);
}

void ledger_accept(struct ledger *ledger, uint32_t publisher, uint64_t sequence)
{
    (void)set_bit(&ledger->accepted[publisher], sequence);
}

enum tally_verdict ledger_admit(struct ledger *ledger, uint32_t publisher, uint32_t subscriber,
                                uint64_t sequence)
{
    size_t consumer = ledger->shape == SHAPE_FANOUT ? subscriber : 0;
    size_t receiver = ledger->shape == SHAPE_PAIRS ? 0 : subscriber;
    if (set_bit(&ledger->arrived[(size_t)publisher * ledger->consumers + consumer], sequence))
        return TALLY_DUPLICATE;
    uint64_t *last = &ledger->last[(size_t)publisher * ledger->receivers + receiver];
    if (sequence < *last)
        return TALLY_REORDERED;
    *last = sequence;
    return TALLY_FRESH;
}

uint64_t ledger_missing(const struct ledger *ledger)
{
    uint64_t missing = 0;
    for (size_t i = 0; i < (size_t)ledger->publishers * ledger->consumers; i++) {
        const struct ledger_bits *accepted = &ledger->accepted[i / ledger->consumers];
        const struct ledger_bits *arrived = &ledger->arrived[i];
        for (size_t j = 0; j < accepted->count; j++)
            missing += (uint64_t)__builtin_popcountll(
                accepted->words[j] & ~(j < arrived->count ? arrived->words[j] : 0));
    }
    return missing;
}
