#include "common/deployment_settings.h"

const struct deployment_setting deployment_settings[] = {
    {"stop.delay", "\"3s\"", .is_in_chart = true,
     .consequence =
         "A load balancer still sends new connections to a node that is stopping, and they fail."},
    {"drain.limit", "\"25s\"", .is_in_chart = true,
     .consequence = "A node stops without handing over its named clients and offline sessions, so "
                    "removing several nodes at once can lose durable sessions."},
    {"rebalance.auto", "true",
     .consequence = "A new or restarted node gets only clients that were given several nodes, and "
                    "no named, MQTT or offline sessions. With false, it gets no share at all."},
    {},
};

static_assert(sizeof deployment_settings / sizeof deployment_settings[0] <= DEPLOYMENT_SETTINGS_MAX,
              "raise DEPLOYMENT_SETTINGS_MAX");
