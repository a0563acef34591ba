/* fleet_client.h - what one MQTT connection of `weftbench fleet` sends and verifies, as a device or
 * as the backend that collects telemetry and wills. fleet_worker.c decides when it connects.
 *
 * All messages have QoS 1. A client's tasks survive a lost connection, and are sent again. */
#ifndef WEFT_BENCH_FLEET_CLIENT_H
#define WEFT_BENCH_FLEET_CLIENT_H

#include "bench/fleet_ledger.h"
#include "bench/sockets.h"

/* X(name), which is also the key in the JSON result. The first ones are failed checks. */
#define FLEET_COUNTS(X)                                                                            \
    X(sessions_lost)                                                                               \
    X(commands_lost)                                                                               \
    X(broadcasts_lost)                                                                             \
    X(telemetry_lost)                                                                              \
    X(statuses_lost)                                                                               \
    X(corrupt)                                                                                     \
    X(checked)                                                                                     \
    X(connects)                                                                                    \
    X(connections_lost)                                                                            \
    X(wills) X(commands) X(broadcasts) X(telemetry) X(telemetry_received) X(redelivered)

enum fleet_count {
#define FLEET_COUNT(name) FLEET_##name,
    FLEET_COUNTS(FLEET_COUNT)
#undef FLEET_COUNT
        FLEET_COUNTS_END
};

/* Each task is one packet, whose identifier is the task's value. */
enum fleet_task {
    TASK_SUBSCRIBE_FIRST = 1 << 0,
    TASK_SUBSCRIBE_SECOND = 1 << 1,
    TASK_SUBSCRIBE_STATUS = 1 << 2,
    TASK_STATUS = 1 << 3,
    TASK_CLEAR_STATUS = 1 << 4,
    TASK_TELEMETRY = 1 << 5,
    TASK_COMMAND = 1 << 6,
    TASK_BROADCAST = 1 << 7,
};

enum fleet_state { CLIENT_OFFLINE, CLIENT_CONNECTING, CLIENT_ONLINE, CLIENT_CLOSING };

struct fleet_device {
    struct fleet_ledger telemetry, commands, broadcasts;
    bool has_session; /* the broker has acknowledged a subscription */
    bool has_status;  /* its retained message was read back */
};

/* The devices of one process. */
struct fleet_part {
    const struct bench_settings *settings;
    struct sockets *sockets;
    uint32_t process, count;
    struct fleet_device *devices; /* `count` of them, and then the backend */
    uint8_t *payload;
    uint64_t *counts;
    bool is_denied; /* the broker has refused the login or a topic, so retrying is useless */
};

struct fleet_client {
    struct fleet_part *part;
    struct connection socket;
    enum fleet_state state;
    uint32_t device;
    uint32_t addressee; /* of TASK_COMMAND */
    uint32_t tasks;     /* not yet acknowledged */
};

/* Connects. A clean connection only removes the session. */
void fleet_client_connect(struct fleet_client *client, uint32_t server, bool is_clean);

/* Adds those of the tasks that are not pending. They are sent as soon as the client is online. */
void fleet_client_start(struct fleet_client *client, uint32_t tasks);

/* Handles the first packet of the input. Returns its size, or 0 if it is incomplete. */
size_t fleet_client_receive(struct fleet_client *client, const uint8_t *input, size_t bytes);

#endif
