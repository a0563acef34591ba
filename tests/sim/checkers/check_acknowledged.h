/* check_acknowledged.h - checks that a cluster keeps what it has acknowledged, from the history of
 * the clients' writes and the values that they finally read. It has no waivers.
 * Memory: the caller's; nothing to free. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_ACKNOWLEDGED_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_ACKNOWLEDGED_H

#include "tests/sim/checkers/devices/promises.h"
#include "tests/sim/simulator/world.h"

#define ACKNOWLEDGED_SELECTOR "d/**"

enum {
    ACKNOWLEDGED_WRITES_MAX = 16384,
    ACKNOWLEDGED_TOPICS_MAX = 1024, /* of each family */
    ACKNOWLEDGED_PATH_BYTES = 32,
};

/* Which writes a topic receives. */
enum topic_family : uint8_t {
    FAMILY_REGISTER, /* sets and removals */
    FAMILY_LOG,      /* appends */
    FAMILY_MIXED,    /* sets and appends */
    FAMILY_CHAIN,    /* compare-and-sets */
    FAMILY_INBOX,    /* no topic, but messages for a durable session */
    FAMILIES
};

enum write_kind : uint8_t { WRITE_SET, WRITE_REMOVE, WRITE_APPEND, WRITE_SWAP, WRITE_EMIT };

enum write_outcome : uint8_t {
    WRITE_OPEN,
    WRITE_ACKNOWLEDGED,
    WRITE_REFUSED, /* it must never take effect */
    WRITE_UNKNOWN, /* it may take effect at any time */
};

/* The value of a write is its number, in four bytes. Number 0 stands for an absent topic. */
struct recorded_write {
    enum topic_family family;
    enum write_kind kind;
    enum write_outcome outcome;
    bool is_delivered, is_counted;
    uint16_t code; /* of its last answer */
    uint32_t topic;
    uint32_t base; /* WRITE_SWAP: the write whose value or version is its condition */
    uint32_t client;
    uint32_t node; /* of its last attempt */
    uint32_t seen; /* the last inspection that has found it */
    uint64_t invoked_ns, ended_ns;
};

struct check_acknowledged {
    struct promises *promises;
    uint32_t count; /* the last write's number */
    uint32_t inspection;
    struct recorded_write writes[ACKNOWLEDGED_WRITES_MAX];
    struct span values[FAMILY_INBOX][ACKNOWLEDGED_TOPICS_MAX]; /* during an inspection */
};

struct span check_acknowledged_path(const struct recorded_write *write,
                                    char text[ACKNOWLEDGED_PATH_BYTES]);

/* Checks all topics against the history, in which no write may be open.
 *   rows  the body of the answer to a FETCH of ACKNOWLEDGED_SELECTOR */
void check_acknowledged_topics(struct check_acknowledged *check, struct world *world,
                               struct span rows);

/* Records a message that the durable session has received. */
void check_acknowledged_delivery(struct check_acknowledged *check, struct world *world,
                                 struct span value);

/* Returns an acknowledged message that the durable session has not received, or 0. */
uint32_t check_acknowledged_missing(const struct check_acknowledged *check);

/* Fails if there is such a message. */
void check_acknowledged_inbox(struct check_acknowledged *check, struct world *world);

#endif
