/* reference_data.c - prints the daemon's settings, log events, counters and metrics for
 * references.py, as tab-separated rows followed by the text of /metrics. */
#include <inttypes.h>
#include <stdio.h>

#include "common/deployment_settings.h"
#include "common/units.h"
#include "daemon/base/log_catalog.h"
#include "daemon/config/config.h"
#include "daemon/http/metrics.h"
#include "mesh/output.h"

static void print_bound(enum config_type type, uint64_t bound)
{
    char text[UNITS_TEXT_BYTES];
    if (type == CONFIG_DURATION)
        units_format_duration_ms(bound, text);
    else if (type == CONFIG_SIZE || type == CONFIG_SIZE64)
        units_format_size(bound, text);
    else
        snprintf(text, sizeof(text), "%" PRIu64, bound);
    printf("\t%s", text);
}

static void print_settings(void)
{
    static const struct {
        const char *type, *description;
        uint64_t min, max;
    } rows[] = {
#define SETTING_ROW(NAME, key, type, applies, member, min, max, description)                       \
    {#type, description, min, max},
        CONFIG_LIST(SETTING_ROW)
#undef SETTING_ROW
    };
    static struct config config;
    static char value[CONFIG_VALUE_BYTES];
    config_defaults(&config);
    for (enum config_key key = 0; key < CONFIG_KEYS; key++) {
        config_get(&config, key, value);
        printf("setting\t%s\t%s\t%s", config_key_name(key), rows[key].type, value);
        print_bound(config_key_type(key), rows[key].min);
        print_bound(config_key_type(key), rows[key].max);
        printf("\t%s\t%s\n", config_is_reloadable(key) ? "yes" : "", rows[key].description);
    }
}

static void print_deployment_settings(void)
{
    for (const struct deployment_setting *row = deployment_settings; row->key != nullptr; row++)
        printf("deployment\t%s\t%s\t%s\n", row->key, row->json, row->consequence);
}

static void print_events(void)
{
    static const char *const rows[][5] = {
#define EVENT_ROW(level, event, keys, meaning, hint) {event, #level, keys, meaning, hint},
#define NOTICE_ROW(name, ...) EVENT_ROW(__VA_ARGS__)
        NOTICE_LIST(NOTICE_ROW) LOG_CATALOG_LIST(EVENT_ROW)
#undef NOTICE_ROW
#undef EVENT_ROW
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        printf("event\t%s\t%s\t%s\t%s\t%s\n", rows[i][0], rows[i][1], rows[i][2], rows[i][3],
               rows[i][4]);
}

/* Labels whose values depend on the node are empty. */
static void print_metrics(void)
{
    static struct node_stats stats = {.certificate_ends_s = 1, .mqtt_certificate_ends_s = 1};
    const struct node_identity identity = {.name = "", .cluster = "", .zone = ""};
    struct bytebuf out = {0};
    for (enum counter counter = 0; counter < COUNTERS; counter++)
        printf("counter\t%s\t%s\n", counters_name(counter), counters_help(counter));
    for (int i = 0; i < STATS_MEMORY_KINDS; i++)
        stats.mesh.memory[i].kind = "";
    bytebuf_reset(&out);
    metrics_write(&out, &identity, &stats, 0, true);
    fwrite(out.data, 1, out.bytes, stdout);
    bytebuf_clear(&out);
}

int main(void)
{
    print_settings();
    print_deployment_settings();
    print_events();
    print_metrics();
    return 0;
}
