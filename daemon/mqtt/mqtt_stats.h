/* mqtt_stats.h - the node's statistics under $SYS/broker, with mosquitto's names and formats.
 * Memory: fixed-size. */
#ifndef WEFT_DAEMON_MQTT_MQTT_STATS_H
#define WEFT_DAEMON_MQTT_MQTT_STATS_H

#include "proto/span.h"

enum mqtt_stat {
    /* Totals that also have load averages: */
    MQTT_STAT_RECEIVED,
    MQTT_STAT_SENT,
    MQTT_STAT_DROPPED,
    MQTT_STAT_BYTES_RECEIVED,
    MQTT_STAT_BYTES_SENT,
    MQTT_STAT_CONNECTS,
    MQTT_STATS_WITH_LOAD,
    MQTT_STAT_UPTIME_S = MQTT_STATS_WITH_LOAD,
    MQTT_STAT_CLIENTS,
    MQTT_STAT_CLIENTS_OFFLINE,
    MQTT_STAT_CLIENTS_TOTAL,
    MQTT_STAT_CLIENTS_PEAK,
    MQTT_STAT_SUBSCRIPTIONS,
    MQTT_STAT_RETAINED,
    MQTT_STAT_STORED,
    MQTT_STAT_STORED_BYTES,
    MQTT_STAT_HEAP,
    MQTT_STAT_HEAP_PEAK,
    MQTT_STATS,
};

enum { MQTT_STATS_PERIODS = 3, MQTT_STATS_TEXT_BYTES = 64 };

struct mqtt_stats {
    const char *version;
    uint64_t values[MQTT_STATS];
    uint64_t sampled[MQTT_STATS_WITH_LOAD];                 /* the totals at the last sample */
    double loads[MQTT_STATS_WITH_LOAD][MQTT_STATS_PERIODS]; /* per minute, over 1, 5 and 15 min */
};

/* Updates the peaks and the load averages from `values`, so long after the previous sample. */
void mqtt_stats_sample(struct mqtt_stats *stats, double elapsed_s);

/* Returns the path of the topic with that index, or NULL past the last one. */
const char *mqtt_stats_path(size_t topic);

struct span mqtt_stats_format(const struct mqtt_stats *stats, size_t topic,
                              char text[MQTT_STATS_TEXT_BYTES]);

#endif
