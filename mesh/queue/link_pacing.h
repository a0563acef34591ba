/* link_pacing.h - decides when frames that hold only paced messages may leave. A frame wakes three
 * threads on two nodes, which costs far more than its messages. Under sustained load, such frames
 * therefore leave together, once per period. Idle links and short bursts are not delayed.
 * Memory: the caller's; zeroed, nothing is paced. */
#ifndef WEFT_MESH_QUEUE_LINK_PACING_H
#define WEFT_MESH_QUEUE_LINK_PACING_H

#include <stdint.h>

/* A link with this much sends at once: its frame is worth its cost. */
enum { LINK_PACING_MESSAGES_MAX = 32, LINK_PACING_BYTES_MAX = 32 * 1024 };

struct link_pacing {
    uint64_t period_ns; /* 0: off */
    uint64_t until_ns;  /* paced messages wait until then */
    uint64_t sent_ns;   /* when some last left */
    uint64_t resume_ns; /* none waits before then */
    uint32_t busy;      /* consecutive sends in quick succession */
    uint32_t lonely;    /* consecutive waits that gathered only one message */
};

/* Records that a pull has sent this many paced messages, at least one. */
void link_pacing_sent(struct link_pacing *pacing, uint64_t now_ns, uint32_t messages);

#endif
