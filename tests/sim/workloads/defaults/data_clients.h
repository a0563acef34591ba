/* data_clients.h - the clients of --defaults, which record their writes for check_acknowledged.h.
 * Each node has a writer, which stays there and never resends. As many producers resend one write
 * at a time with a retry identity, also at other nodes. One subscriber has a durable session.
 * Memory: the caller's; data_clients_clear frees what it holds. The world owns the connections. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEFAULTS_DATA_CLIENTS_H
#define WEFT_TESTS_SIM_WORKLOADS_DEFAULTS_DATA_CLIENTS_H

#include "proto/topic.h"
#include "tests/sim/checkers/check_acknowledged.h"

enum {
    DATA_CLIENTS_NODES_MAX = 7,
    DATA_CLIENTS_TIMEOUT_MS = 30000, /* of a writer's call */
};

enum data_client_state : uint8_t { DATA_CLIENT_AWAY, DATA_CLIENT_GREETING, DATA_CLIENT_OPEN };

struct data_client {
    enum data_client_state state;
    uint32_t node;
    uint64_t received; /* numbered messages of this session */
    uint64_t sent_ns;  /* of the HELLO, or of a producer's last attempt */
    /* of a producer: */
    uint32_t write; /* the open one; 0: none */
    bool is_awaiting, is_retry, may_have_run;
    struct topic_version version; /* the condition of that write; term 0: its base's value is */
    /* of a writer: its node's answer to data_clients_fetch_all; NULL: none */
    uint8_t *rows;
    size_t rows_bytes;
};

struct data_clients {
    struct world *world;
    struct check_acknowledged *check;
    uint32_t gap_ms; /* between two writes of all clients together, on average; 0: no writes */
    uint32_t oldest_open;
    uint32_t counts[FAMILIES]; /* of writes */
    bool is_subscribed;
    struct data_client all[2 * DATA_CLIENTS_NODES_MAX + 1];
};

void data_clients_init(struct data_clients *clients, struct world *world,
                       struct check_acknowledged *check);
void data_clients_clear(struct data_clients *clients);

/* Sets gap_ms. Unless it is 0, every client also writes at once. */
void data_clients_set_pace(struct data_clients *clients, uint32_t gap_ms);

/* Starts one write at a node's writer. Returns its number, or 0 if the writer has no session. */
uint32_t data_clients_write(struct data_clients *clients, uint32_t node, enum topic_family family);

/* Returns whether any write is open. */
bool data_clients_are_busy(struct data_clients *clients);

/* Lets each writer read all topics of its node into `rows`. */
void data_clients_fetch_all(struct data_clients *clients);

/* Connects the subscriber, which subscribes only in its first connection, and disconnects it. */
void data_clients_attach(struct data_clients *clients, uint32_t node);
void data_clients_detach(struct data_clients *clients);
bool data_clients_is_attached(const struct data_clients *clients);

#endif
