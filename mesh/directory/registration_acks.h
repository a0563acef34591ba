/* registration_acks.h - delays the confirmation of a registration until all live nodes have
 * replicated it, so that requests on any node find the handler.
 *
 *   REGISTER -> log_append -> LOG_ENTRIES, then LOG_PULL of our own log, with our head
 *   LOG_ENTRIES without entries, with the peer's head -> registration_acks_next
 *
 * Nodes of all versions answer such a pull. Unreachable nodes are not awaited. An unresponsive node
 * is awaited once, for REGISTRATION_ACKS_WAIT_MS.
 * Memory: a fixed table, MEMORY_TABLES. */
#ifndef WEFT_MESH_DIRECTORY_REGISTRATION_ACKS_H
#define WEFT_MESH_DIRECTORY_REGISTRATION_ACKS_H

#include "mesh/directory/directory_host.h"
#include "mesh/node/retry.h"
#include "mesh/replication/replica_set.h"

enum {
    REGISTRATION_ACKS_MAX = 4096,     /* pending; further ones are confirmed at once */
    REGISTRATION_ACKS_WAIT_MS = 1000, /* half the time after which a silent node is declared dead */
    REGISTRATION_ACKS_RETRY_MS = 50,  /* retry interval, in case a queue was full */
};

struct registration_ack {
    struct session_id session;
    uint64_t correlation;
    uint64_t version; /* in this node's log; 0: only keeps its position */
    uint64_t since_ns;
};

/* A ring, oldest first. */
struct registration_acks {
    struct registration_ack *all;
    uint32_t first, count;
    uint64_t requested; /* the version last requested from the other nodes */
    bool is_changed;    /* the oldest one may be known by now */
    struct deadline retry;
    struct retry repeats;
};

bool registration_acks_init(struct registration_acks *acks,
                            struct replica_set *replicas); /* false: no memory */
void registration_acks_clear(struct registration_acks *acks, struct log *log);

/* Queues a confirmation. Returns false if it is confirmed now: it need not wait or the ring is
 * full. */
bool registration_acks_add(struct registration_acks *acks, const struct replica_set *replicas,
                           const struct registration_ack *ack);

/* Requests the other nodes' positions in this node's log, if a confirmation is pending and all
 * entries have been pushed. Call it after log_push. */
void registration_acks_request(struct registration_acks *acks, const struct replica_set *replicas);

/* Records that the host has replicated this node's log up to `head`. */
void registration_acks_answered(struct registration_acks *acks, struct host *host, uint64_t head);

/* Takes the oldest one, if it is confirmed. O(1) if none can be. */
bool registration_acks_next(struct registration_acks *acks, const struct replica_set *replicas,
                            struct registration_ack *ack);

#endif
