/* arrival.h - hands a message, or a topic's change, to the subscriptions of this node's sessions.
 * Memory: an arrival is the caller's. It encodes each form of its message at most once. */
#ifndef WEFT_MESH_EMIT_DELIVERY_ARRIVAL_H
#define WEFT_MESH_EMIT_DELIVERY_ARRIVAL_H

#include "mesh/emit/recovery/last_retained.h"
#include "mesh/topics/retained_values.h"

/* This module's part of struct emitter. */
struct arrival_walks {
    uint64_t stamp; /* counts walks over matches */
};

struct arrival {
    struct emitter *emitter;
    const struct emit_delivery *fields; /* without per-receiver ones; the path is parsed */
    struct span value;
    struct span encoded; /* both as a DELIVER message; may be empty */
    uint8_t level;
    bool is_stored;    /* it is the path's value here, so a replay has nothing older */
    bool is_uncharged; /* `message` exists, but no limit will count it once it is held back */
    bool is_recorded;  /* in last_retained.h, for its targets */
    const struct retained_receipt *receipt; /* with is_stored */
    uint64_t expires_ns;
    struct session_id sender;            /* for skip_own; none if it is on another node */
    uint64_t origin, seq;                /* compared with the marks; seq 0: it comes only once */
    const struct selector_node *matches; /* of the path */

    struct emit_message *message;  /* holds a reference; NULL: not needed yet */
    struct shared_message *shared; /* likewise */
    uint64_t ticket;               /* what must commit before the arrival is acknowledged */
};

/* Returns a level 0 arrival of a stored message, without taking a reference. Fills in `fields`,
 * which must outlive the arrival. */
static inline struct arrival arrival_of_message(struct emitter *emitter,
                                                struct emit_message *message,
                                                struct emit_delivery *fields)
{
    *fields = (struct emit_delivery){.path = emit_message_path(message),
                                     .origin = message->origin,
                                     .seq = message->seq,
                                     .is_retained = message->is_retained,
                                     .is_event = message->is_event};
    return (struct arrival){.emitter = emitter,
                            .fields = fields,
                            .value = emit_message_value(message),
                            .encoded = emit_message_encoded(message),
                            .expires_ns = message->expires_ns,
                            .message = message};
}

/* Returns the DELIVER message of level 0; NULL if queue memory is exhausted. */
struct shared_message *arrival_share(struct arrival *arrival);

/* Delivers to one session by address. Returns ERROR_OK, or a code of struct emit_exception. */
enum error arrival_deliver_target(struct arrival *arrival, const struct emit_target *target);

/* Delivers to the subscriptions that need no address, after all targets. Returns how many sessions
 * had a full inbox. A broadcast counts the others later, and changes `ticket` (broadcasts.h). */
uint32_t arrival_deliver_node(struct arrival *arrival);

/* Releases the encoded forms. */
void arrival_clear(struct arrival *arrival);

/* Delivers a value or a published message to the sessions that lack an ordinary subscription. */
void arrival_deliver_change(struct emitter *emitter, const struct topic_change *change);

/* Begins a walk over matches. Returns the stamp that marks whom it has visited. */
static inline uint64_t arrival_next_stamp(struct arrival_walks *walks)
{
    return ++walks->stamp;
}

#endif
