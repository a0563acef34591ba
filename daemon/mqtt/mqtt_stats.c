#include "daemon/mqtt/mqtt_stats.h"

#include <inttypes.h>
#include <stdio.h>

enum format { LOAD_1, LOAD_5, LOAD_15, NUMBER, SECONDS, VERSION };

#define TOPIC(name, stat, format)                                                                  \
    {                                                                                              \
        "$SYS/broker/" name, MQTT_STAT_##stat, format                                              \
    }
#define LOADS(name, stat)                                                                          \
    TOPIC("load/" name "/1min", stat, LOAD_1), TOPIC("load/" name "/5min", stat, LOAD_5),          \
        TOPIC("load/" name "/15min", stat, LOAD_15)

static const struct {
    const char *path;
    enum mqtt_stat stat;
    enum format format;
} topics[] = {
    TOPIC("version", UPTIME_S, VERSION),
    TOPIC("uptime", UPTIME_S, SECONDS),
    TOPIC("clients/connected", CLIENTS, NUMBER),
    TOPIC("messages/received", RECEIVED, NUMBER),
    TOPIC("messages/sent", SENT, NUMBER),
    TOPIC("messages/stored", STORED, NUMBER),
    TOPIC("clients/active", CLIENTS, NUMBER),
    TOPIC("clients/disconnected", CLIENTS_OFFLINE, NUMBER),
    TOPIC("clients/inactive", CLIENTS_OFFLINE, NUMBER),
    TOPIC("clients/total", CLIENTS_TOTAL, NUMBER),
    TOPIC("clients/maximum", CLIENTS_PEAK, NUMBER),
    TOPIC("publish/messages/received", RECEIVED, NUMBER),
    TOPIC("publish/messages/sent", SENT, NUMBER),
    TOPIC("publish/messages/dropped", DROPPED, NUMBER),
    TOPIC("bytes/received", BYTES_RECEIVED, NUMBER),
    TOPIC("bytes/sent", BYTES_SENT, NUMBER),
    TOPIC("subscriptions/count", SUBSCRIPTIONS, NUMBER),
    TOPIC("retained messages/count", RETAINED, NUMBER),
    TOPIC("store/messages/count", STORED, NUMBER),
    TOPIC("store/messages/bytes", STORED_BYTES, NUMBER),
    TOPIC("heap/current", HEAP, NUMBER),
    TOPIC("heap/maximum", HEAP_PEAK, NUMBER),
    LOADS("messages/received", RECEIVED),
    LOADS("messages/sent", SENT),
    LOADS("publish/received", RECEIVED),
    LOADS("publish/sent", SENT),
    LOADS("publish/dropped", DROPPED),
    LOADS("bytes/received", BYTES_RECEIVED),
    LOADS("bytes/sent", BYTES_SENT),
    LOADS("connections", CONNECTS),
};

void mqtt_stats_sample(struct mqtt_stats *stats, double elapsed_s)
{
    static const double periods_s[MQTT_STATS_PERIODS] = {60, 300, 900};
    uint64_t *values = stats->values;
    if (values[MQTT_STAT_CLIENTS] > values[MQTT_STAT_CLIENTS_PEAK])
        values[MQTT_STAT_CLIENTS_PEAK] = values[MQTT_STAT_CLIENTS];
    if (values[MQTT_STAT_HEAP] > values[MQTT_STAT_HEAP_PEAK])
        values[MQTT_STAT_HEAP_PEAK] = values[MQTT_STAT_HEAP];
    for (size_t stat = 0; stat < MQTT_STATS_WITH_LOAD; stat++) {
        double added = (double)(values[stat] - stats->sampled[stat]);
        double *loads = stats->loads[stat];
        stats->sampled[stat] = values[stat];
        /* An exponential moving average in which the sample has the weight of its duration. */
        for (size_t i = 0; i < MQTT_STATS_PERIODS; i++)
            loads[i] = (loads[i] * periods_s[i] + 60 * added) / (periods_s[i] + elapsed_s);
    }
}

const char *mqtt_stats_path(size_t topic)
{
    return topic < sizeof(topics) / sizeof(topics[0]) ? topics[topic].path : NULL;
}

struct span mqtt_stats_format(const struct mqtt_stats *stats, size_t topic,
                              char text[MQTT_STATS_TEXT_BYTES])
{
    enum mqtt_stat stat = topics[topic].stat;
    enum format format = topics[topic].format;
    if (format == VERSION)
        snprintf(text, MQTT_STATS_TEXT_BYTES, "weft version %s",
                 stats->version != NULL ? stats->version : "unknown");
    else if (format <= LOAD_15)
        snprintf(text, MQTT_STATS_TEXT_BYTES, "%.2f", stats->loads[stat][format]);
    else
        snprintf(text, MQTT_STATS_TEXT_BYTES, "%" PRIu64 "%s", stats->values[stat],
                 format == SECONDS ? " seconds" : "");
    return span_text(text);
}
