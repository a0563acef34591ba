/* session_stats.h - the statistics and details of a session in `session ls` and `session get`. */
#ifndef WEFT_CLIENT_CTL_SESSION_STATS_H
#define WEFT_CLIENT_CTL_SESSION_STATS_H

#include "client/ctl/ctl.h"

/* A key for --sort and --keys that is not a property. */
struct session_stat {
    const char *key;
    struct output_column column;
};

/* Returns the i-th statistic, or the one with that key; NULL if there is none. */
const struct session_stat *session_stats_at(size_t i);
const struct session_stat *session_stats_find(const char *key);

/* Adds the statistics of the first of these session rows, if its node reports any. */
void session_stats_fill(cJSON *entry, struct weft_rows rows);

/* Adds its subscriptions' options, keepalive, will and grants. */
void session_stats_fill_details(cJSON *entry, struct weft_rows rows);

/* Adds what both have filled in to a table of keys and values. */
void session_stats_add_rows(cJSON *table, const cJSON *entry);

#endif
