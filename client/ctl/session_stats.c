#include "client/ctl/session_stats.h"

#include <stdarg.h>
#include <stdlib.h>

#include "client/ctl/trace_rows.h"
#include "client/ctl/values.h"
#include "client/lib/core/query.h"
#include "proto/topic.h"

static const struct session_stat stats[] = {
    {"$Inbox", {"inbox_messages", "INBOX", NULL, OUTPUT_NUMBER, true}},
    {"$Calls", {"peak_calls", "CALLS/S", NULL, OUTPUT_NUMBER, true}},
    {"$Received", {"received", "RECEIVED", NULL, OUTPUT_NUMBER, true}},
    {"$Sent", {"sent", "SENT", NULL, OUTPUT_NUMBER, true}},
    {"$Dropped", {"dropped", "DROPPED", NULL, OUTPUT_NUMBER, true}},
    {"$InFlight", {"in_flight", "IN-FLIGHT", NULL, OUTPUT_NUMBER, true}},
    {"$LastActivity", {"last_activity", "LAST-ACTIVITY", NULL, OUTPUT_TEXT, true}},
    {"$DisconnectReason", {"disconnect_reason", "DISCONNECT-REASON", NULL, OUTPUT_TEXT, true}},
};

const struct session_stat *session_stats_at(size_t i)
{
    return i < sizeof stats / sizeof stats[0] ? &stats[i] : NULL;
}

const struct session_stat *session_stats_find(const char *key)
{
    const struct session_stat *stat;
    for (size_t i = 0; key != NULL && (stat = session_stats_at(i)) != NULL; i++) {
        if (strcmp(stat->key, key) == 0)
            return stat;
    }
    return NULL;
}

void session_stats_fill(cJSON *entry, struct weft_rows rows)
{
    struct session_row row;
    if (!query_next_row(&session_row_schema, &rows, &row))
        return;
    if (row.peak_calls == 0 && row.calls > 0)
        cJSON_AddNumberToObject(entry, "peak_calls", row.calls);
    cJSON_AddNumberToObject(entry, "received", (double)row.received);
    cJSON_AddNumberToObject(entry, "sent", (double)row.sent);
    cJSON_AddNumberToObject(entry, "dropped", (double)row.dropped);
    cJSON_AddNumberToObject(entry, "in_flight", row.in_flight);
    if (row.active_ms != 0)
        values_add_time(entry, "last_activity", row.active_ms);
    trace_rows_add_text(entry, "disconnect_reason", row.disconnect_reason);
    if (row.inbox_messages > 0 || row.queue_messages > 0)
        cJSON_AddNumberToObject(entry, "oldest_ms", (double)row.oldest_ms);
    if (row.inbox_messages_max == 0)
        return;
    cJSON_AddNumberToObject(entry, "inbox_messages_max", row.inbox_messages_max);
    cJSON_AddNumberToObject(entry, "inbox_bytes_max", row.inbox_bytes_max);
    cJSON_AddBoolToObject(entry, "dormant", row.is_dormant);
}

static void fill_grants(cJSON *entry, const struct session_row *row)
{
    cJSON *grants = cJSON_AddObjectToObject(entry, "grants");
    struct span groups = row->grants;
    struct property grant;
    enum error error;
    while (schema_group_next(&property_schema, &groups, &grant, &error)) {
        char key[PROPERTY_KEY_BYTES_MAX + 1];
        (void)snprintf(key, sizeof key, "%.*s", (int)grant.key.bytes, (const char *)grant.key.data);
        cJSON *list = cJSON_GetObjectItemCaseSensitive(grants, key);
        values_append_text(list != NULL ? list : cJSON_AddArrayToObject(grants, key),
                           (struct weft_text){(const char *)grant.value.data, grant.value.bytes});
    }
    cJSON_AddNumberToObject(entry, "grants_total", row->grants_total);
}

void session_stats_fill_details(cJSON *entry, struct weft_rows rows)
{
    struct session_row row;
    struct subscription subscription;
    enum error error;
    if (!query_next_row(&session_row_schema, &rows, &row))
        return;
    cJSON *list = cJSON_AddArrayToObject(entry, "subscription_options");
    while (schema_group_next(&subscription_schema, &row.selectors, &subscription, &error)) {
        cJSON *options = values_add_row(list);
        trace_rows_add_text(options, "selector", subscription.selector);
        if (subscription.emitted)
            cJSON_AddNumberToObject(options, "qos", subscription.delivery);
        trace_rows_add_text(options, "group", subscription.group);
    }
    if (row.keepalive_s > 0)
        cJSON_AddNumberToObject(entry, "keepalive_ms", 1000.0 * row.keepalive_s);
    if (row.will_path.bytes > 0) {
        cJSON *will = cJSON_AddObjectToObject(entry, "will");
        trace_rows_add_text(will, "path", row.will_path);
        cJSON_AddNumberToObject(will, "qos", row.will_delivery);
        cJSON_AddBoolToObject(will, "retain", row.will_retain);
        cJSON_AddNumberToObject(will, "delay_ms", 1000.0 * row.will_delay_s);
        trace_rows_add_payload(will, row.will_type, row.will_value);
    }
    if (row.grants_total > 0)
        fill_grants(entry, &row);
}

__attribute__((format(printf, 3, 4))) static void add_row(cJSON *table, const char *key,
                                                          const char *format, ...)
{
    char *value;
    va_list arguments;
    va_start(arguments, format);
    int bytes = vasprintf(&value, format, arguments);
    va_end(arguments);
    if (bytes < 0)
        return;
    cJSON *row = values_add_row(table);
    cJSON_AddStringToObject(row, "key", key);
    cJSON_AddStringToObject(row, "value", value);
    free(value);
}

static void add_will_rows(cJSON *table, const cJSON *will)
{
    add_row(table, "will", "%s, QoS %.0f%s, after %.0f s", trace_rows_text(will, "path"),
            trace_rows_number(will, "qos"),
            cJSON_IsTrue(cJSON_GetObjectItem(will, "retain")) ? ", retained" : "",
            trace_rows_number(will, "delay_ms") / 1000);
    add_row(table, "will payload", "%s",
            cJSON_HasObjectItem(will, "payload") ? trace_rows_text(will, "payload")
                                                 : "(requires read_topic for its path)");
}

static void add_grant_rows(cJSON *table, const cJSON *entry)
{
    const cJSON *grants = cJSON_GetObjectItem(entry, "grants");
    double left = trace_rows_number(entry, "grants_total");
    for (const cJSON *list = grants == NULL ? NULL : grants->child; list != NULL;
         list = list->next) {
        for (const cJSON *value = list->child; value != NULL; value = value->next, left--)
            add_row(table, "grant", "%s=%s", list->string, value->valuestring);
    }
    if (left > 0)
        add_row(table, "grant", "and %.0f more; see weftctl grant ls", left);
}

void session_stats_add_rows(cJSON *table, const cJSON *entry)
{
    const cJSON *list = cJSON_GetObjectItem(entry, "subscription_options");
    const struct session_stat *stat;
    for (const cJSON *each = list == NULL ? NULL : list->child; each != NULL; each = each->next) {
        const char *group = trace_rows_text(each, "group");
        if (cJSON_HasObjectItem(each, "qos"))
            add_row(table, "delivery", "%s: QoS %.0f%s%s", trace_rows_text(each, "selector"),
                    trace_rows_number(each, "qos"), group[0] == '\0' ? "" : ", group ", group);
    }
    if (cJSON_HasObjectItem(entry, "keepalive_ms"))
        add_row(table, "keepalive", "%.0f s", trace_rows_number(entry, "keepalive_ms") / 1000);
    if (cJSON_HasObjectItem(entry, "will"))
        add_will_rows(table, cJSON_GetObjectItem(entry, "will"));
    add_grant_rows(table, entry);
    for (size_t i = 0; list != NULL && (stat = session_stats_at(i)) != NULL; i++) {
        const char *name = stat->column.name;
        if (stat->column.style == OUTPUT_NUMBER)
            add_row(table, stat->key, "%.0f", trace_rows_number(entry, name));
        else if (cJSON_HasObjectItem(entry, name))
            add_row(table, stat->key, "%s", trace_rows_text(entry, name));
    }
    if (cJSON_HasObjectItem(entry, "oldest_ms"))
        add_row(table, "oldest queued", "%.0f s", trace_rows_number(entry, "oldest_ms") / 1000);
    if (cJSON_HasObjectItem(entry, "inbox_messages_max"))
        add_row(table, "inbox limit", "%.0f messages, %.0f bytes%s",
                trace_rows_number(entry, "inbox_messages_max"),
                trace_rows_number(entry, "inbox_bytes_max"),
                cJSON_IsTrue(cJSON_GetObjectItem(entry, "dormant")) ? " (dormant)" : "");
}
