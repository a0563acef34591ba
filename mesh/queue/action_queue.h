/* action_queue.h - FIFOs of notices and of actions for the daemon that carry no frame. Early
 * actions leave before all frames, late ones after them.
 * Memory: MEMORY_TABLES. Strings are copied. */
#ifndef WEFT_MESH_QUEUE_ACTION_QUEUE_H
#define WEFT_MESH_QUEUE_ACTION_QUEUE_H

#include "mesh/output.h"
#include "mesh/queue/chain.h"

struct action_queue {
    struct chain_pool pool; /* separate from that of messages, so full queues block no action */
    struct chain early, late;
    struct chain *returned; /* holds the last action returned, which the next call pops */
    uint32_t notices;       /* waiting */
    bool is_stopping;       /* MESH_STOPPED was queued */
};

void action_queue_init(struct action_queue *actions, struct memory *memory);
void action_queue_clear(struct action_queue *actions);

/* Queues an action. Disconnects and MESH_STOPPED are late, all others early. Strings are truncated
 * to 255 bytes. Never fails, because losing an action on a link would make core and daemon
 * disagree. */
void action_queue_add(struct action_queue *actions, const struct mesh_output *action);

/* Adds a notice. Returns false if 65,536 notices wait; this one is then lost. */
bool action_queue_add_notice(struct action_queue *actions, const struct mesh_notice *notice);

/* Return the next action, whose strings live until the next call of either. Return false if there
 * is none, or if it is MESH_STOPPED and may_stop is false. Always call action_queue_next_early
 * first. */
bool action_queue_next_early(struct action_queue *actions, struct mesh_output *output);
bool action_queue_next_late(struct action_queue *actions, bool may_stop,
                            struct mesh_output *output);

bool action_queue_is_empty(const struct action_queue *actions);

#endif
