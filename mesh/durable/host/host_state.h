/* host_state.h - the two state machines of a session that this node hosts.
 *
 * Its life (enum host_life, in struct hosted_part):
 *
 *     opened or adopted
 *             |      connection ends
 *             v      <--------------
 *          OFFLINE   -------------->  CONNECTED
 *           |   |    a login completes
 *           |   |
 *           |   +-- it expires, or is closed or replaced --> ENDING
 *           |                                                  |  its will, and the messages that
 *           | another node has taken it                        |  it passes to its groups, are done
 *           v                                                  |
 *          OVER <----------------------------------------------+
 *
 * Its handover (enum recipient_handover, in struct recipient, because mesh/emit must neither add to
 * a session that is being copied nor deliver from it). In every state but NONE it is *frozen*:
 *
 *               sent to a member           the directory shows the receiver's copy
 *     NONE -----------------------> SENT -----------------------------------------> ADOPTED
 *       ^                            | |                                              | |
 *       +-- refused, or no RELEASE --+-|----------------------------------------------+ |
 *                                      +--> RELEASED <----------------------------------+
 *                                           a RELEASE whose barrier skipped a member
 *
 * A RELEASE whose barrier reached all members makes the session OVER at once. A frozen session that
 * loses its name to yet another node is sent again, and is then SENT.
 *
 * (S1) A connected session is never frozen. Its client would acknowledge messages and change
 *      subscriptions that the receiver's copy does not know.
 * (S2) Only an offline session is sent. It can still begin to end while it is frozen, for example
 *      when its principal is banned, but an ending one has nothing left to hand over.
 * (S3) A released session is neither replicated nor stored, because the receiver's copy is. */
#ifndef WEFT_MESH_DURABLE_HOST_HOST_STATE_H
#define WEFT_MESH_DURABLE_HOST_HOST_STATE_H

#include "mesh/durable/durable_state.h"
#include "mesh/sessions/will_state.h"

/* The only setters. Each stops the process on a transition that the diagrams lack. */
void host_state_set_life(struct durable *durable, struct named *named, enum host_life life);
void host_state_set_handover(struct durable *durable, struct named *named,
                             enum recipient_handover handover);

/* Asserts the combinations that can occur between two inputs. */
void host_state_check(const struct durable *durable, const struct named *named);

static inline enum recipient_handover host_state_handover(const struct durable *durable,
                                                          const struct named *named)
{
    return (enum recipient_handover)durable->emitter->recipients.by_slot[named->session->slot]
        ->handover;
}

static inline bool host_state_is_frozen(const struct durable *durable, const struct named *named)
{
    return host_state_handover(durable, named) != HANDOVER_NONE;
}

static inline bool host_state_is_released(const struct durable *durable, const struct named *named)
{
    return host_state_handover(durable, named) == HANDOVER_RELEASED;
}

/* Returns whether the session is offline, and is neither moving, ending nor closing. */
static inline bool host_state_is_at_rest(const struct durable *durable, const struct named *named)
{
    return named->host.life == HOST_OFFLINE && !host_state_is_frozen(durable, named) &&
           named->session->phase == SESSION_PHASE_OPEN;
}

/* Returns whether a will, a settlement or a group's message of the session awaits its answer. */
static inline bool host_state_awaits_answers(const struct durable *durable,
                                             const struct named *named)
{
    return will_state_of(named->session) == WILL_EMITTING || named->host.settling > 0 ||
           durable->emitter->recipients.by_slot[named->session->slot]->reassigning > 0;
}

/* Returns the member to which a frozen session was sent, or 0 if it is not frozen. */
static inline uint64_t host_state_receiver(const struct durable *durable, const struct named *named)
{
    return host_state_is_frozen(durable, named) ? named->host.transfer.receiver : 0;
}

/* Returns whether the session ends on this node. One that is over because its handover has
 * succeeded does not end: it continues at the receiver. */
static inline bool host_state_ends_here(const struct durable *durable, const struct named *named)
{
    return named->host.life == HOST_ENDING ||
           (named->host.life == HOST_OVER && !host_state_is_frozen(durable, named));
}

#endif
