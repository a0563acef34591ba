/* mqtt_shared.h - what the MQTT connections of all I/O threads share with the core's thread:
 * reloadable settings, counters, and incidents for the log.
 * Memory: fixed-size. */
#ifndef WEFT_DAEMON_GATEWAY_MQTT_SHARED_H
#define WEFT_DAEMON_GATEWAY_MQTT_SHARED_H

#include "daemon/base/core_input.h"
#include "daemon/config/config.h"
#include "daemon/mqtt/mqtt_state.h"
#include "daemon/stream/io_context.h"

#include <pthread.h>

enum { MQTT_SHARED_WHY_BYTES = 256 };

struct mqtt_incidents {
    uint64_t count; /* since the last log line; the rest describes the first of them */
    enum mqtt_reason reason;
    union socket_address address;
    char why[MQTT_SHARED_WHY_BYTES];
};

struct mqtt_shared {
    uint64_t started_ns;
    bool needs_proxy; /* unencrypted clients from other machines must come through a proxy */
    /* mqtt.requests and mqtt.calls, which never change */
    char request_selectors[CONFIG_LIST_BYTES], call_selectors[CONFIG_LIST_BYTES];
    atomic_bool takes_websockets;
    atomic_uint clients;
    _Atomic uint64_t counters[MQTT_COUNTERS];
    struct io_counters listener_counters;
    pthread_mutex_t lock; /* of the next four */
    uint64_t sampled_ns;
    struct mqtt_stats stats;
    struct mqtt_settings settings;
    struct mqtt_incidents incidents[MQTT_INCIDENTS];
    /* The core's: */
    uint64_t reported[MQTT_COUNTERS];
    uint64_t next_log_ns[MQTT_INCIDENTS];
};

void mqtt_shared_init(struct mqtt_shared *shared);

/* Applies all settings, before the I/O threads start. */
void mqtt_shared_open(struct mqtt_shared *shared, const struct config *config);

/* Applies the reloadable settings, for new connections. */
void mqtt_shared_configure(struct mqtt_shared *shared, const struct config *config);
struct mqtt_settings mqtt_shared_settings(struct mqtt_shared *shared);

void mqtt_shared_add_incident(struct mqtt_shared *shared, enum mqtt_incident incident,
                              enum mqtt_reason reason, const union socket_address *address,
                              struct span why);

/* Returns the statistics for $SYS. Those that the core supplies are up to a second old. */
struct mqtt_stats mqtt_shared_stats(struct mqtt_shared *shared);

/* Records the core's part of those statistics. */
void mqtt_shared_sample(struct mqtt_shared *shared, const struct mesh *mesh, uint32_t topics);

/* Passes the counters to the core. */
void mqtt_shared_report(struct mqtt_shared *shared, struct core_input *core);

/* Logs each kind of incident at most once a minute. */
void mqtt_shared_log(struct mqtt_shared *shared, struct logger *logger, uint64_t now_ns,
                     uint64_t wall_ms);

#endif
