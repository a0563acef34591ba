/* dialect.h - encodes a device's calls, and decodes what it receives, in one protocol.
 * Encoders write to fleet->writer. Memory: spans point into the frame. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_DIALECT_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_DIALECT_H

#include "tests/sim/workloads/devices/fleet.h"

enum reply_kind {
    REPLY_ACCEPTED,     /* is_resumed */
    REPLY_REFUSED,      /* code */
    REPLY_CLOSED,       /* code, is_replaced */
    REPLY_ANSWER,       /* id, code, may_be_dropped: to a publish */
    REPLY_RELEASED,     /* id: the second answer at level 2 */
    REPLY_SUBSCRIBED,   /* id: the slot; code */
    REPLY_UNSUBSCRIBED, /* id: the slot */
    REPLY_DELIVERY,     /* delivery */
    REPLY_RELEASE,      /* delivery.position */
    REPLY_MALFORMED,
};

struct reply {
    enum reply_kind kind;
    uint16_t id, code; /* code 0: success */
    bool is_resumed, is_replaced, may_be_dropped;
    struct delivery delivery;
};

typedef void reply_handler(struct fleet *fleet, struct device *device, const struct reply *reply);

struct dialect {
    void (*connect)(struct fleet *fleet, struct device *device, const struct entry *will);
    void (*disconnect)(struct fleet *fleet, struct device *device, bool fires_will);
    void (*publish)(struct fleet *fleet, struct device *device, const struct entry *entry,
                    uint16_t id);
    void (*release)(struct fleet *fleet, struct device *device, const struct inflight *inflight);
    void (*subscribe)(struct fleet *fleet, struct device *device, uint32_t slot, bool is_leaving);
    void (*acknowledge)(struct fleet *fleet, struct device *device, struct held_ack ack);
    void (*give_credit)(struct fleet *fleet, struct device *device); /* NULL: it has none */
    /* Calls `handle` for each reply in the frame, until the connection ends. */
    void (*decode)(struct fleet *fleet, struct device *device, struct span frame,
                   reply_handler *handle);
};

/* The name of the header that repeats a message's path. */
#define DIALECT_HEADER "path"

extern const struct dialect dialect_native, dialect_mqtt;

#endif
