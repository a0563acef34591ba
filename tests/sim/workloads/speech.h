/* speech.h - encodes and sends the messages of simulated clients, each in a frame of its own. A
 * client that reads packs sends requests or responses in a row as packs, as libweft does,
 * between speech_gather and speech_end.
 * Memory: the result of speech_new is freed with free. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_SPEECH_H
#define WEFT_TESTS_SIM_WORKLOADS_SPEECH_H

#include "tests/sim/workloads/sim_clients.h"

enum { SPEECH_FRAME_BYTES = 128 * 1024 };

struct saying {
    enum kind kind;
    uint64_t correlation;
    const struct schema *schema;
    const void *fields;
    struct span body;
    uint64_t asked; /* reported by on_delivered; 0: not reported */
    uint8_t flags;
};

/* One number stands for all messages of a pack: the first correlation, and how many follow. */
static inline uint64_t speech_asked_first(uint64_t asked)
{
    return asked & (UINT64_MAX >> 16);
}

static inline uint64_t speech_asked_count(uint64_t asked)
{
    return 1 + (asked >> 48);
}

struct speech *speech_new(void);

/* Sends a message. Does nothing while the client is away. Messages of a session wait for it. */
void speech_say(struct sim_clients *clients, struct world *world, uint32_t client,
                const struct saying *saying);

/* Lets this client's messages share packs until speech_end, which must follow in the same
 * moment. */
void speech_gather(struct sim_clients *clients, uint32_t client);
void speech_end(struct sim_clients *clients, struct world *world);

/* Build and send a frame by hand. */
void speech_begin(struct writer *writer, uint8_t *frame);
void speech_write(struct writer *writer, struct sim_client *record, const struct saying *saying);
void speech_send(struct sim_clients *clients, struct world *world, uint32_t client,
                 const struct writer *writer, const uint8_t *frame, uint64_t number);

#endif
