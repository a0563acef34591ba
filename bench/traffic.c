#include "bench/traffic.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/cost.h"
#include "bench/measurement.h"
#include "bench/report.h"
#include "bench/traffic_worker.h"

struct traffic {
    const struct bench_settings *settings;
    struct measurement measurement;
    struct tally tally;
    struct load_counts counts;
    double seconds; /* from the end of the warm-up to the last receipt; at least --duration */
};

static void add_up(struct traffic *traffic)
{
    uint64_t measure_ns = traffic->measurement.measure_ns;
    uint64_t end_ns = measure_ns + traffic->settings->duration_ns;
    for (uint32_t i = 0; i < traffic->settings->procs; i++) {
        const struct traffic_report *report = procs_head(traffic->measurement.procs, i);
        tally_add(&traffic->tally, &report->common.tally);
        traffic->counts.received += report->counts.received;
        traffic->counts.redelivered += report->counts.redelivered;
        traffic->counts.disconnected += report->counts.disconnected;
        if (report->counts.received_ns > end_ns)
            end_ns = report->counts.received_ns;
    }
    traffic->seconds = (double)(end_ns - measure_ns) / 1e9;
}

static double per_second(const struct traffic *traffic, uint64_t count)
{
    return traffic->seconds > 0 ? (double)count / traffic->seconds : 0;
}

static bool has_passed(const struct traffic *traffic)
{
    return tally_has_passed(&traffic->tally) && traffic->counts.received > 0 &&
           traffic->counts.disconnected == 0;
}

static void print_table(const struct traffic *traffic)
{
    const struct bench_settings *settings = traffic->settings;
    const struct tally *tally = &traffic->tally;
    report_print_machine(settings);
    printf(", %" PRIu32 " bytes\n", settings->size_bytes);
    printf("messages   %" PRIu64 " sent, %.0f/s; %" PRIu32 " publishers, %s, QoS %" PRIu32 "%s\n",
           tally->sent, per_second(traffic, tally->sent), settings->publishers,
           report_shape_name(settings->shape), settings->level,
           settings->is_persistent ? ", persistent" : "");
    report_print_failures(tally);
    printf("receipts   %" PRIu64 " at %" PRIu32 " subscribers, %.0f/s; %" PRIu64 " redelivered\n",
           traffic->counts.received, settings->clients,
           per_second(traffic, traffic->counts.received), traffic->counts.redelivered);
    if (traffic->counts.disconnected > 0)
        printf("           %" PRIu32 " connections failed\n", traffic->counts.disconnected);
    report_print_latency(settings, &tally->latency);
    cost_print(&traffic->measurement.meter, traffic->counts.received);
    report_print_checks(&tally->checks, "lost");
    report_print_verdict(has_passed(traffic));
}

static bool write_json(struct traffic *traffic)
{
    const struct bench_settings *settings = traffic->settings;
    const struct load_counts *counts = &traffic->counts;
    cJSON *object = report_json_begin(settings, traffic->measurement.nodes);
    report_json_tally(object, &traffic->tally);
    cJSON_AddNumberToObject(object, "rate_offered", settings->rate);
    cJSON_AddNumberToObject(object, "rate_done", per_second(traffic, traffic->tally.sent));
    cJSON *receipts = cJSON_AddObjectToObject(object, "receipts");
    cJSON_AddStringToObject(receipts, "shape", report_shape_name(settings->shape));
    cJSON_AddNumberToObject(receipts, "qos", settings->level);
    cJSON_AddBoolToObject(receipts, "persistent", settings->is_persistent);
    cJSON_AddStringToObject(receipts, "payload", settings->sends_json ? "json" : "binary");
    if (settings->protocol == PROTOCOL_MQTT)
        cJSON_AddStringToObject(receipts, "mqtt_version",
                                settings->mqtt_version == 5 ? "5" : "3.1.1");
    cJSON_AddNumberToObject(receipts, "publishers", settings->publishers);
    cJSON_AddNumberToObject(receipts, "received", (double)counts->received);
    cJSON_AddNumberToObject(receipts, "per_s", per_second(traffic, counts->received));
    cJSON_AddNumberToObject(receipts, "redelivered", (double)counts->redelivered);
    cJSON_AddNumberToObject(receipts, "disconnected", counts->disconnected);
    report_json_latency(object, settings, &traffic->tally.latency);
    cost_json(object, &traffic->measurement.meter, counts->received, traffic->seconds);
    timeline_take_json(&traffic->measurement.timeline, object);
    return report_json_end(object, settings, has_passed(traffic));
}

enum bench_exit traffic_run(const struct bench_settings *settings, struct spawn *spawn)
{
    static struct traffic traffic;
    const struct worker_job job = {settings};
    struct procs *procs =
        procs_begin(settings->procs, sizeof(struct traffic_report), traffic_worker_run, &job);
    if (procs == NULL)
        return BENCH_NOT_RUN;
    traffic.settings = settings;
    traffic.measurement = (struct measurement){.settings = settings, .procs = procs};
    bool has_run = measurement_run(&traffic.measurement, spawn);
    measurement_end(&traffic.measurement, has_run);
    procs_end(procs);
    add_up(&traffic);
    procs_destroy(&procs);
    if (has_run && report_table_is_wanted(settings))
        print_table(&traffic);
    if (!has_run || !write_json(&traffic))
        return BENCH_NOT_RUN;
    return has_passed(&traffic) ? BENCH_PASSED : BENCH_FAILED;
}
