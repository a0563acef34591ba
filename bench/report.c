#include "bench/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/compare.h"
#include "bench/machine.h"
#include "bench/stop.h"
#include "bench/timeline_chart.h"
#include "bench/workload.h"

static const struct {
    const char *name, *key;
    double share;
} quantiles[] = {{"p50", "p50", 0.50},
                 {"p90", "p90", 0.90},
                 {"p95", "p95", 0.95},
                 {"p99", "p99", 0.99},
                 {"p99.9", "p99_9", 0.999}};

enum { QUANTILES = sizeof quantiles / sizeof quantiles[0] };

const char *report_route_name(enum bench_route route)
{
    static const char *const names[] = {"local", "remote", "mixed", "nowhere"};
    return names[route];
}

const char *report_shape_name(enum bench_shape shape)
{
    static const char *const names[] = {"pairs", "fanout", "shared"};
    return names[shape];
}

const char *report_transport_name(enum bench_transport transport)
{
    return transport == TRANSPORT_ZMQ ? "zmq" : "websocket";
}

static double micros(uint64_t ns)
{
    return (double)ns / 1e3;
}

static size_t host_bytes(const char *name)
{
    const char *port = strrchr(name, ':');
    return port == NULL ? strcspn(name, "/") : (size_t)(port - name);
}

static bool is_one_host(const struct bench_settings *settings)
{
    for (uint32_t i = 1; i < settings->servers_count; i++) {
        const char *a = bench_server_name(settings->servers[0]);
        const char *b = bench_server_name(settings->servers[i]);
        size_t bytes = host_bytes(a);
        if (host_bytes(b) != bytes || strncmp(a, b, bytes) != 0)
            return false;
    }
    return true;
}

void report_print_machine(const struct bench_settings *settings)
{
    struct machine machine;
    machine_read(&machine);
    printf("machine    %u cores, %.1f GiB, linux %s; %" PRIu32 " nodes%s", machine.cores,
           (double)machine.memory_bytes / (1u << 30), machine.kernel, settings->servers_count,
           is_one_host(settings) ? ", all on this host" : "");
}

void report_print_latency(const struct bench_settings *settings, const struct histogram *latency)
{
    printf("latency us mean %.0f  min %.0f", histogram_mean(latency) / 1e3, micros(latency->min));
    for (unsigned i = 0; i < QUANTILES; i++)
        printf("  %s %.0f", quantiles[i].name,
               micros(histogram_quantile(latency, quantiles[i].share)));
    printf("  max %.0f  (%s)\n", micros(latency->max),
           settings->rate > 0 ? "from schedule"
                              : "from send; closed loop: latency understates stalls");
}

void report_print_failures(const struct tally *tally)
{
    for (uint32_t i = 1; i < BENCH_OUTCOMES; i++)
        if (tally->outcomes[i] != 0)
            printf("           %" PRIu64 " %s\n", tally->outcomes[i],
                   weft_error_name((enum weft_error)i));
}

void report_print_checks(const struct bench_checks *checks, const char *lost)
{
    printf("checks     %" PRIu64 " %s, %" PRIu64 " duplicate, %" PRIu64 " reordered, %" PRIu64
           " corrupt, %" PRIu64 " without outcome\n",
           checks->lost, lost, checks->duplicate, checks->reordered, checks->corrupt,
           checks->no_outcome);
}

/* ---- JSON ---- */

void report_json_tally(cJSON *to, const struct tally *tally)
{
    cJSON_AddNumberToObject(to, "sent", (double)tally->sent);
    cJSON *outcomes = cJSON_AddObjectToObject(to, "outcomes");
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++)
        if (tally->outcomes[i] != 0)
            cJSON_AddNumberToObject(outcomes, weft_error_name((enum weft_error)i),
                                    (double)tally->outcomes[i]);
    cJSON *checks = cJSON_AddObjectToObject(to, "checks");
    cJSON_AddNumberToObject(checks, "lost", (double)tally->checks.lost);
    cJSON_AddNumberToObject(checks, "duplicate", (double)tally->checks.duplicate);
    cJSON_AddNumberToObject(checks, "reordered", (double)tally->checks.reordered);
    cJSON_AddNumberToObject(checks, "corrupt", (double)tally->checks.corrupt);
    cJSON_AddNumberToObject(checks, "no_outcome", (double)tally->checks.no_outcome);
}

void report_json_latency(cJSON *to, const struct bench_settings *settings,
                         const struct histogram *latency)
{
    cJSON *object = cJSON_AddObjectToObject(to, "latency_us");
    cJSON_AddStringToObject(object, "from", settings->rate > 0 ? "schedule" : "send");
    cJSON_AddNumberToObject(object, "count", (double)latency->count);
    cJSON_AddNumberToObject(object, "mean", histogram_mean(latency) / 1e3);
    cJSON_AddNumberToObject(object, "min", micros(latency->min));
    for (unsigned i = 0; i < QUANTILES; i++)
        cJSON_AddNumberToObject(object, quantiles[i].key,
                                micros(histogram_quantile(latency, quantiles[i].share)));
    cJSON_AddNumberToObject(object, "max", micros(latency->max));
}

static void add_settings(cJSON *to, const struct bench_settings *settings)
{
    char seed[24];
    snprintf(seed, sizeof seed, "%" PRIu64, settings->seed);
    cJSON *object = cJSON_AddObjectToObject(to, "settings");
    const char *transport = settings->uses_tls ? "tls" : "tcp";
    if (settings->protocol == PROTOCOL_WEFT)
        transport = report_transport_name(settings->transport);
    cJSON_AddStringToObject(object, "transport", transport);
    cJSON_AddStringToObject(object, "loop", settings->rate > 0 ? "open" : "closed");
    cJSON_AddNumberToObject(object, "rate", settings->rate);
    cJSON_AddNumberToObject(object, "clients", settings->clients);
    cJSON_AddNumberToObject(object, "handlers", settings->handlers);
    cJSON_AddNumberToObject(object, "procs", settings->procs);
    cJSON_AddNumberToObject(object, "pipeline", settings->pipeline);
    cJSON_AddNumberToObject(object, "size_bytes", settings->size_bytes);
    cJSON_AddNumberToObject(object, "duration_s", (double)settings->duration_ns / 1e9);
    cJSON_AddNumberToObject(object, "warmup_s", (double)settings->warmup_ns / 1e9);
    cJSON_AddStringToObject(object, "route", report_route_name(settings->route));
    if (settings->hold_ns != UINT64_MAX)
        cJSON_AddNumberToObject(object, "hold_s", (double)settings->hold_ns / 1e9);
    cJSON_AddBoolToObject(object, "check", settings->checks);
    cJSON_AddBoolToObject(object, "follow", settings->follows);
    cJSON_AddBoolToObject(object, "one_handler", settings->has_one_handler);
    cJSON_AddStringToObject(object, "path", settings->path == NULL ? "" : settings->path);
    cJSON_AddStringToObject(object, "seed", seed);
}

static void add_placement(cJSON *to, const struct bench_settings *settings,
                          char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    struct machine machine;
    machine_read(&machine);
    cJSON *object = cJSON_AddObjectToObject(to, "machine");
    cJSON_AddStringToObject(object, "cpu", machine.cpu);
    cJSON_AddNumberToObject(object, "cores", machine.cores);
    cJSON_AddNumberToObject(object, "memory_bytes", (double)machine.memory_bytes);
    cJSON_AddStringToObject(object, "kernel", machine.kernel);
    object = cJSON_AddObjectToObject(to, "placement");
    cJSON_AddBoolToObject(object, "same_host", is_one_host(settings));
    cJSON *nodes = cJSON_AddArrayToObject(object, "nodes");
    for (uint32_t i = 0; i < settings->servers_count; i++) {
        cJSON *node = cJSON_CreateObject();
        cJSON_AddStringToObject(node, "name", names[i]);
        cJSON_AddStringToObject(node, "server", bench_server_name(settings->servers[i]));
        cJSON_AddItemToArray(nodes, node);
    }
}

cJSON *report_json_begin(const struct bench_settings *settings,
                         char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    char when[32];
    time_t now = time(NULL);
    struct tm utc;
    if (strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &utc)) == 0)
        when[0] = '\0';
    cJSON *root = cJSON_CreateObject();
    cJSON_AddStringToObject(root, "bench", settings->subcommand);
    cJSON_AddStringToObject(root, "version", weft_version());
    cJSON_AddStringToObject(root, "time", when);
    add_placement(root, settings, names);
    add_settings(root, settings);
    return root;
}

cJSON *report_json_begin_series(const struct bench_settings *settings, const char *mode)
{
    cJSON *root = cJSON_CreateObject();
    cJSON_AddStringToObject(root, "bench", mode);
    cJSON_AddStringToObject(root, "version", weft_version());
    cJSON_AddStringToObject(root, "workload", settings->subcommand);
    if (settings->mode == MODE_SCALE)
        cJSON_AddStringToObject(root, "unit", settings->workload->unit);
    return root;
}

bool report_write_file(const char *name, const char *text)
{
    FILE *file = strcmp(name, "-") == 0 ? stdout : fopen(name, "we");
    bool is_written = text != NULL && file != NULL && fprintf(file, "%s\n", text) > 0;
    if (file != NULL && file != stdout && fclose(file) != 0)
        is_written = false;
    if (!is_written)
        fprintf(stderr, "weftbench: can't write %s\n", name);
    return is_written;
}

void report_print_verdict(bool has_passed)
{
    printf("%s%s\n", has_passed ? "PASS" : "FAIL",
           stop_is_requested() ? ", as far as it went: a signal ended it early" : "");
}

bool report_table_is_wanted(const struct bench_settings *settings)
{
    return settings->json_file == NULL || strcmp(settings->json_file, "-") != 0;
}

bool report_json_end(cJSON *object, const struct bench_settings *settings, bool has_passed)
{
    cJSON_AddStringToObject(object, "verdict", has_passed ? "PASS" : "FAIL");
    cJSON *older = NULL; /* read first: the new result may overwrite it */
    if (settings->compare_file != NULL)
        older = compare_load(settings->compare_file, settings->subcommand);
    bool is_done = settings->compare_file == NULL || older != NULL;
    if (settings->json_file != NULL) {
        char *text = cJSON_PrintUnformatted(object);
        is_done = report_write_file(settings->json_file, text) && is_done;
        cJSON_free(text);
    }
    if (settings->svg_file != NULL && settings->mode == MODE_SINGLE) {
        char *svg = timeline_chart_draw(cJSON_GetObjectItemCaseSensitive(object, "timeline"));
        is_done = report_write_file(settings->svg_file, svg) && is_done;
        free(svg);
    }
    if (older != NULL) /* beside the table, or, where standard output is JSON, on standard error */
        compare_print(report_table_is_wanted(settings) ? stdout : stderr, older, object);
    cJSON_Delete(older);
    cJSON_Delete(object);
    return is_done;
}
