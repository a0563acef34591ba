/* caller.h - a blocking client: each call runs the world until its answer has arrived. A call that
 * is not answered fails the run.
 * Memory: the caller's; the world owns the connection. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_CHURN_CALLER_H
#define WEFT_TESTS_SIM_WORKLOADS_CHURN_CALLER_H

#include "proto/kind.h"
#include "tests/sim/simulator/world.h"

enum { CALLER_ANSWER_BYTES = CLIENT_FRAME_BYTES_MAX };

struct caller {
    struct world *world;
    uint64_t correlation;
    uint32_t deliveries; /* emitted messages on all connections, each acknowledged */
    struct session_id session;
    struct message answer; /* to the last call; its kind is 0 until it arrives */
    uint8_t bytes[CALLER_ANSWER_BYTES];
};

void caller_init(struct caller *caller, struct world *world);

/* Opens a session at a node. With a name, it is durable. */
void caller_open(struct caller *caller, uint32_t node, const char *name);
void caller_close(struct caller *caller);

/* Lets a new session receive more than its initial credit of 1 MiB. */
void caller_grant_all(struct caller *caller);

/* Returns the answer, which is valid until the next call. */
const struct message *caller_call(struct caller *caller, enum kind kind,
                                  const struct schema *schema, const void *fields,
                                  struct span body);

#endif
