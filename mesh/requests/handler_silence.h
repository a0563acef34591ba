/* handler_silence.h - finds local workers whose process is frozen, and publishes that in the
 * directory (handler_value.h). All nodes then rank such a worker alike, so its affinity keys can
 * move, which the opinions of handler_health.h do not allow.
 *
 *                 a job is unanswered, or the worker     no frame for 5 s, and the jobs that
 *                 is idle and its path has others        may block it are past their deadlines
 *         ALIVE -----------------------------------> PINGED -------------------------> SILENT
 *           ^                                          |                                 |
 *           +--------------- any frame ----------------+---------------------------------+
 *
 * A client whose handler blocks answers no PING either. It can only be blocked by a job that it
 * had when the PING arrived, so later jobs are no excuse. That is why idle workers are pinged. A
 * PING just ahead of each job would not do, because libraries read both before they write.
 *
 * A session is watched from its first request. An idle one stays so only while another worker
 * could replace it, so devices that have a path each cost nothing between their requests.
 * Memory: a bit per session slot, and 48 bytes per watched session, in MEMORY_TABLES. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_SILENCE_H
#define WEFT_MESH_REQUESTS_HANDLER_SILENCE_H

#include "mesh/node/context.h"

enum { HANDLER_SILENCE_PING = (1 << 30) + 1 }; /* its correlation */

struct requests;

struct handler_silence {
    uint64_t *is_watched; /* a bit for each session slot */
    struct silence_watch *watches;
    uint32_t count, capacity;
    struct deadline tick;
};

/* Returns false without memory. */
bool handler_silence_init(struct requests *requests);
void handler_silence_clear(struct requests *requests);

/* The slow path of handler_silence_watch. */
void handler_silence_add(struct handler_silence *silence, uint32_t slot);

/* Starts to watch the session in that slot, which has been sent a request to a path. */
static inline void handler_silence_watch(struct handler_silence *silence, uint32_t slot)
{
    if ((silence->is_watched[slot / 64] >> slot % 64 & 1) == 0)
        handler_silence_add(silence, slot);
}

#endif
