#include "daemon/gateway/mqtt_shared.h"

#include <stdio.h>

#define LOG_INTERVAL_NS (60 * CLOCK_S_NS)

void mqtt_shared_init(struct mqtt_shared *shared)
{
    *shared = (struct mqtt_shared){.started_ns = clock_now_ns(), .lock = PTHREAD_MUTEX_INITIALIZER};
    shared->sampled_ns = shared->started_ns;
    shared->stats.version = WEFT_VERSION;
}

void mqtt_shared_open(struct mqtt_shared *shared, const struct config *config)
{
    mqtt_shared_configure(shared, config);
    memcpy(shared->request_selectors, config->mqtt_requests, sizeof(shared->request_selectors));
    memcpy(shared->call_selectors, config->mqtt_calls, sizeof(shared->call_selectors));
}

void mqtt_shared_configure(struct mqtt_shared *shared, const struct config *config)
{
    atomic_store(&shared->takes_websockets, config->mqtt_on && config->mqtt_websocket);
    pthread_mutex_lock(&shared->lock);
    shared->settings = (struct mqtt_settings){
        .packet_bytes_max = config->mesh.message_bytes_max - MQTT_RESERVED_BYTES,
        .keepalive_max_s = (uint16_t)config->mqtt_keepalive_max,
        .receive_max = (uint16_t)config->mqtt_receive_max,
        .inflight_max = (uint16_t)config->mqtt_inflight_max,
        .aliases_max = (uint16_t)config->mqtt_aliases_max,
        .payloads = strcmp(config->mqtt_payloads, "auto") == 0     ? MQTT_PAYLOADS_AUTO
                    : strcmp(config->mqtt_payloads, "binary") == 0 ? MQTT_PAYLOADS_BINARY
                                                                   : MQTT_PAYLOADS_CONTENT_TYPE,
        .closes_silently = config->mqtt_closes_silently,
    };
    pthread_mutex_unlock(&shared->lock);
}

struct mqtt_settings mqtt_shared_settings(struct mqtt_shared *shared)
{
    pthread_mutex_lock(&shared->lock);
    struct mqtt_settings settings = shared->settings;
    pthread_mutex_unlock(&shared->lock);
    return settings;
}

void mqtt_shared_add_incident(struct mqtt_shared *shared, enum mqtt_incident incident,
                              enum mqtt_reason reason, const union socket_address *address,
                              struct span why)
{
    struct mqtt_incidents *incidents = &shared->incidents[incident];
    pthread_mutex_lock(&shared->lock);
    if (incidents->count++ == 0) {
        if (why.bytes >= sizeof(incidents->why))
            why.bytes = sizeof(incidents->why) - 1;
        while (!span_is_text(why)) /* it ends within a character */
            why.bytes--;
        if (why.bytes > 0)
            memcpy(incidents->why, why.data, why.bytes);
        incidents->why[why.bytes] = '\0';
        incidents->reason = reason;
        incidents->address = *address;
    }
    pthread_mutex_unlock(&shared->lock);
}

/* Updates the statistics that the I/O threads count. The caller holds the lock. */
static void sample_threads(struct mqtt_shared *shared)
{
    uint64_t *values = shared->stats.values, now_ns = clock_now_ns();
    values[MQTT_STAT_RECEIVED] = atomic_load(&shared->counters[MQTT_COUNT_RECEIVED]);
    values[MQTT_STAT_SENT] = atomic_load(&shared->counters[MQTT_COUNT_SENT]);
    values[MQTT_STAT_BYTES_RECEIVED] = atomic_load(&shared->counters[MQTT_COUNT_BYTES_RECEIVED]);
    values[MQTT_STAT_BYTES_SENT] = atomic_load(&shared->counters[MQTT_COUNT_BYTES_SENT]);
    values[MQTT_STAT_CONNECTS] = atomic_load(&shared->counters[MQTT_COUNT_CONNECTS]);
    values[MQTT_STAT_UPTIME_S] = (now_ns - shared->started_ns) / CLOCK_S_NS;
    values[MQTT_STAT_CLIENTS] = atomic_load(&shared->clients);
    values[MQTT_STAT_CLIENTS_TOTAL] = values[MQTT_STAT_CLIENTS] + values[MQTT_STAT_CLIENTS_OFFLINE];
    mqtt_stats_sample(&shared->stats, (double)(now_ns - shared->sampled_ns) / CLOCK_S_NS);
    shared->sampled_ns = now_ns;
}

struct mqtt_stats mqtt_shared_stats(struct mqtt_shared *shared)
{
    pthread_mutex_lock(&shared->lock);
    sample_threads(shared);
    struct mqtt_stats stats = shared->stats;
    pthread_mutex_unlock(&shared->lock);
    return stats;
}

void mqtt_shared_sample(struct mqtt_shared *shared, const struct mesh *mesh, uint32_t topics)
{
    uint64_t *values = shared->stats.values;
    pthread_mutex_lock(&shared->lock);
    values[MQTT_STAT_DROPPED] = mesh_counter(mesh, COUNTER_emit_dropped_queue) +
                                mesh_counter(mesh, COUNTER_emit_dropped_inbox) +
                                mesh_counter(mesh, COUNTER_emit_dropped_link);
    values[MQTT_STAT_CLIENTS_OFFLINE] = mesh_counter(mesh, COUNTER_sessions_offline);
    values[MQTT_STAT_SUBSCRIPTIONS] = mesh_counter(mesh, COUNTER_emit_subscriptions);
    values[MQTT_STAT_RETAINED] = topics;
    values[MQTT_STAT_STORED] = mesh_counter(mesh, COUNTER_inbox_messages);
    values[MQTT_STAT_STORED_BYTES] = mesh_counter(mesh, COUNTER_inbox_bytes);
    values[MQTT_STAT_HEAP] = mesh_counter(mesh, COUNTER_memory_bytes);
    sample_threads(shared);
    pthread_mutex_unlock(&shared->lock);
}

void mqtt_shared_report(struct mqtt_shared *shared, struct core_input *core)
{
    static const enum counter counters[MQTT_COUNTERS] = {
        [MQTT_COUNT_CONNECTS] = COUNTER_mqtt_connects,
        [MQTT_COUNT_REFUSED] = COUNTER_mqtt_refused,
        [MQTT_COUNT_INVALID] = COUNTER_mqtt_packets_invalid,
        [MQTT_COUNT_TIMEOUTS] = COUNTER_mqtt_keepalive_timeouts,
        [MQTT_COUNT_RECEIVED] = COUNTER_mqtt_messages_received,
        [MQTT_COUNT_SENT] = COUNTER_mqtt_messages_sent,
        [MQTT_COUNT_REJECTED] = COUNTER_mqtt_messages_rejected,
        [MQTT_COUNT_OVERSIZED] = COUNTER_mqtt_messages_oversized,
        [MQTT_COUNT_WITHHELD] = COUNTER_mqtt_messages_withheld,
        [MQTT_COUNT_MISSED] = COUNTER_mqtt_messages_missed,
        [MQTT_COUNT_REQUESTS] = COUNTER_mqtt_requests,
        [MQTT_COUNT_CALLS] = COUNTER_mqtt_calls,
        [MQTT_COUNT_BYTES_RECEIVED] = COUNTER_mqtt_bytes_received,
        [MQTT_COUNT_BYTES_SENT] = COUNTER_mqtt_bytes_sent,
        [MQTT_COUNT_READ_AHEAD_FULL] = COUNTER_mqtt_read_ahead_full,
    };
    struct io_counters *listeners = &shared->listener_counters;
    for (size_t i = 0; i < MQTT_COUNTERS; i++) {
        uint64_t total = atomic_load(&shared->counters[i]);
        core_input_count(core, counters[i], total - shared->reported[i]);
        shared->reported[i] = total;
    }
    core_input_count(core, COUNTER_mqtt_refused, atomic_exchange(&listeners->refused, 0));
    core_input_count(core, COUNTER_mqtt_evicted, atomic_exchange(&listeners->evicted, 0));
    /* A gauge: the core only adds, modulo 2^64. */
    core_input_count(core, COUNTER_mqtt_clients,
                     atomic_load(&shared->clients) -
                         mesh_counter(core->mesh, COUNTER_mqtt_clients));
}

static void log_withheld(const struct mqtt_incidents *incidents, struct logger *logger,
                         uint64_t wall_ms)
{
    struct logger_line line;
    logger_begin(logger, &line, LOGGER_WARN, "mqtt-withheld", wall_ms);
    logger_number(&line, "messages", incidents->count);
    logger_text(&line, "path", incidents->why);
    logger_text(&line, "why", "MQTT clients receive only requests on the topics of mqtt.requests");
    logger_end(&line);
}

static void log_incidents(enum mqtt_incident incident, const struct mqtt_incidents *incidents,
                          struct logger *logger, uint64_t wall_ms)
{
    struct logger_line line;
    struct address address;
    char code[8];
    address_of_socket(&incidents->address, &address);
    snprintf(code, sizeof(code), "0x%02X", (uint8_t)incidents->reason);
    if (incident == MQTT_INCIDENT_CLOSED) {
        logger_begin(logger, &line, LOGGER_INFO, "mqtt-closed", wall_ms);
        logger_number(&line, "connections", incidents->count);
    } else if (incident == MQTT_INCIDENT_UNREAD) {
        logger_begin(logger, &line, LOGGER_INFO, "mqtt-unread", wall_ms);
        logger_number(&line, "connections", incidents->count);
    } else {
        logger_begin(logger, &line, LOGGER_INFO, "mqtt-rejected", wall_ms);
        logger_number(&line, "messages", incidents->count);
    }
    logger_text(&line, "address", address.host);
    if (incident != MQTT_INCIDENT_UNREAD)
        logger_text(&line, "code", code);
    logger_text(&line, "why", incidents->why);
    logger_end(&line);
}

void mqtt_shared_log(struct mqtt_shared *shared, struct logger *logger, uint64_t now_ns,
                     uint64_t wall_ms)
{
    for (unsigned i = 0; i < MQTT_INCIDENTS; i++) {
        if (now_ns < shared->next_log_ns[i])
            continue;
        pthread_mutex_lock(&shared->lock);
        struct mqtt_incidents incidents = shared->incidents[i];
        shared->incidents[i].count = 0;
        pthread_mutex_unlock(&shared->lock);
        if (incidents.count == 0)
            continue;
        if (i == MQTT_INCIDENT_WITHHELD)
            log_withheld(&incidents, logger, wall_ms);
        else
            log_incidents((enum mqtt_incident)i, &incidents, logger, wall_ms);
        shared->next_log_ns[i] = now_ns + LOG_INTERVAL_NS;
    }
}
