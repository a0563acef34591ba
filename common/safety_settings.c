/* safety_settings.c - lists the settings whose defaults do not suit a cluster in production. */
#include "common/safety_settings.h"

#include <cjson/cJSON.h>
#include <stdio.h>

const struct safety_setting safety_settings[] = {
    {"expect", "", SAFETY_NODES, .is_in_chart = true,
     .consequence = "A starting node that finds no member serves alone, and its writes can be lost "
                    "when it meets the cluster."},
    {"expect_strict", "true", SAFETY_LITERAL,
     .consequence = "A node that starts with an empty `topics.file` during a partition serves "
                    "after `topics.wait`, without the cluster's topics and sessions."},
    {"topics.file", "topics", SAFETY_FILE, .is_in_chart = true,
     .consequence =
         "Topics, retained messages and durable sessions are lost when the last node stops."},
    {"shared.file", "shared", SAFETY_FILE, .is_in_chart = true,
     .consequence = "The node ignores the shared configuration, so a user or permission is revoked "
                    "only by editing the files of every node."},
    {"stop.delay", "3s", SAFETY_TEXT, .is_in_chart = true,
     .consequence =
         "A load balancer still sends new connections to a node that is stopping, and they fail."},
    {"drain.limit", "25s", SAFETY_TEXT, .is_in_chart = true,
     .consequence = "A node stops without handing over its named clients and offline sessions, so "
                    "removing several nodes at once can lose durable sessions."},
    {"rebalance.auto", "true", SAFETY_LITERAL,
     .consequence = "A new or restarted node gets only clients that were given several nodes, and "
                    "no named, MQTT or offline sessions. With false, it gets no share at all."},
    {0},
};

static_assert(sizeof safety_settings / sizeof safety_settings[0] <= SAFETY_SETTINGS_MAX,
              "raise SAFETY_SETTINGS_MAX");

const char *safety_settings_format(const struct safety_setting *setting,
                                   const struct safety_site *site, char json[SAFETY_VALUE_BYTES])
{
    char text[SAFETY_VALUE_BYTES];
    cJSON value = {.type = cJSON_Raw, .valuestring = text};
    if (setting->kind == SAFETY_NODES)
        (void)snprintf(text, sizeof text, "%u", site->nodes);
    else
        (void)snprintf(text, sizeof text, "%s%s",
                       setting->kind == SAFETY_FILE ? site->file_prefix : "", setting->value);
    if (setting->kind == SAFETY_TEXT || setting->kind == SAFETY_FILE)
        value.type = cJSON_String;
    if (!cJSON_PrintPreallocated(&value, json, SAFETY_VALUE_BYTES, false))
        json[0] = '\0';
    return json;
}
