#include "bench/pubsub.h"

/* The publishers' process counts confirmed updates, the subscribers' processes received ones.
 * This process starts all at one moment. When the publishers are done, it waits until every
 * subscriber has every confirmed update, or the time for that is over. With --conflate updates
 * may be merged: then only the last one of each topic must arrive. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cost.h"
#include "bench/machine.h"
#include "bench/measurement.h"
#include "bench/pubsub_worker.h"
#include "bench/report.h"
#include "bench/stop.h"

static const uint64_t SETTLE_NS = 15000000000; /* for confirmed updates to arrive */

struct pubsub {
    const struct bench_settings *settings;
    struct worker_job job;
    struct procs *procs;
    struct measurement measurement;
    uint64_t *sums; /* PUBSUB_MARKS for each topic, of all processes */
    struct tally tally;
    uint64_t received, resyncs;
    uint32_t closed[SUBSCRIBERS_REASONS]; /* ended sessions of subscribers */
    double seconds, receiving_seconds;    /* to the last confirmation; to the last receipt */
};

static const struct pubsub_report *report_of(const struct pubsub *pubsub, uint32_t number)
{
    return procs_head(pubsub->procs, number);
}

/* ---- per-topic results ---- */

static uint64_t mark(const struct pubsub *pubsub, enum pubsub_marks which, uint32_t topic)
{
    return pubsub->sums[(size_t)which * pubsub->settings->topics + topic];
}

static void add_marks(struct pubsub *pubsub, const uint64_t *marks)
{
    size_t topics = pubsub->settings->topics;
    for (size_t i = 0; i < PUBSUB_LOWEST * topics; i++)
        pubsub->sums[i] += marks[i];
    for (size_t i = PUBSUB_LOWEST * topics; i < PUBSUB_MARKS * topics; i++)
        if (marks[i] < pubsub->sums[i])
            pubsub->sums[i] = marks[i];
}

static void sum_marks(struct pubsub *pubsub)
{
    size_t topics = pubsub->settings->topics;
    size_t cells = PUBSUB_MARKS * topics;
    memset(pubsub->sums, 0, cells * sizeof *pubsub->sums);
    for (size_t i = PUBSUB_LOWEST * topics; i < cells; i++)
        pubsub->sums[i] = UINT64_MAX;
    for (uint32_t i = 0; i < pubsub->settings->procs; i++) {
        size_t bytes;
        const uint64_t *marks = procs_tail(pubsub->procs, i, &bytes);
        if (bytes == cells * sizeof *marks)
            add_marks(pubsub, marks);
    }
}

/* Returns how many confirmed updates of the topic are missing at some subscriber. With
 * --conflate, returns 1 if a subscriber lacks the last one. */
static uint64_t missing(const struct pubsub *pubsub, uint32_t topic)
{
    uint64_t due = mark(pubsub, PUBSUB_CONFIRMED, topic) * pubsub->settings->clients;
    uint64_t came = mark(pubsub, PUBSUB_RECEIVED, topic);
    if (pubsub->settings->conflates)
        return mark(pubsub, PUBSUB_LOWEST, topic) < mark(pubsub, PUBSUB_HIGHEST, topic);
    return due > came ? due - came : 0;
}

static uint64_t missing_in_all(struct pubsub *pubsub)
{
    uint64_t all = 0;
    sum_marks(pubsub);
    for (uint32_t topic = 0; topic < pubsub->settings->topics; topic++)
        all += missing(pubsub, topic);
    return all;
}

/* ---- the run ---- */

/* Subscribers whose session has ended get no more updates. */
static bool is_any_closed(const struct pubsub *pubsub)
{
    for (uint32_t i = 0; i < pubsub->settings->procs; i++)
        for (uint32_t j = 0; j < SUBSCRIBERS_REASONS; j++)
            if (report_of(pubsub, i)->closed[j] > 0)
                return true;
    return false;
}

static bool wait_for_delivery(struct pubsub *pubsub)
{
    uint64_t deadline_ns = machine_now_ns() + SETTLE_NS;
    while (missing_in_all(pubsub) > 0 && !is_any_closed(pubsub) && machine_now_ns() < deadline_ns)
        if (!procs_pump(pubsub->procs, MEASUREMENT_POLL_MS) || stop_is_requested())
            return false;
    return true;
}

static void add_up(struct pubsub *pubsub)
{
    const struct bench_settings *settings = pubsub->settings;
    uint64_t received_ns = pubsub->measurement.measure_ns;
    for (uint32_t i = 0; i < settings->procs; i++) {
        const struct pubsub_report *report = report_of(pubsub, i);
        tally_add(&pubsub->tally, &report->common.tally);
        pubsub->received += report->received;
        pubsub->resyncs += report->resyncs;
        if (report->common.stopped_ns > pubsub->measurement.measure_ns)
            pubsub->seconds =
                (double)(report->common.stopped_ns - pubsub->measurement.measure_ns) / 1e9;
        if (report->received_ns > received_ns)
            received_ns = report->received_ns;
        for (uint32_t j = 0; j < SUBSCRIBERS_REASONS; j++)
            pubsub->closed[j] += report->closed[j];
    }
    pubsub->receiving_seconds = (double)(received_ns - pubsub->measurement.measure_ns) / 1e9;
    if (pubsub->receiving_seconds < pubsub->seconds)
        pubsub->receiving_seconds = pubsub->seconds;
    pubsub->tally.checks.lost = missing_in_all(pubsub);
}

/* ---- the report ---- */

static double per_second(uint64_t count, double seconds)
{
    return seconds > 0 ? (double)count / seconds : 0;
}

static bool has_passed(const struct pubsub *pubsub)
{
    return tally_has_passed(&pubsub->tally) && pubsub->received > 0;
}

/* Where no update may be merged, a node ends sessions that read more slowly than updates come. */
static void print_closed(const struct pubsub *pubsub)
{
    for (uint32_t i = 0; i < SUBSCRIBERS_REASONS; i++)
        if (pubsub->closed[i] > 0)
            printf("           %" PRIu32 " subscribers' sessions ended: %s\n", pubsub->closed[i],
                   weft_close_reason_name((enum weft_close_reason)i));
}

static void print_table(const struct pubsub *pubsub)
{
    const struct bench_settings *settings = pubsub->settings;
    const struct tally *tally = &pubsub->tally;
    uint64_t ok = tally->outcomes[WEFT_OK];
    report_print_machine(settings);
    printf(", %" PRIu32 " client process%s, %" PRIu32 " bytes\n", settings->procs,
           settings->procs == 1 ? "" : "es", settings->size_bytes);
    printf("updates    %" PRIu64 " sent, %" PRIu64 " OK, %.0f/s; %" PRIu32 " publishers, %" PRIu32
           " topics%s\n",
           tally->sent, ok, per_second(ok, pubsub->seconds), settings->publishers, settings->topics,
           settings->conflates ? ", conflated" : "");
    report_print_failures(tally);
    printf("receipts   %" PRIu64 " at %" PRIu32 " subscribers, %.0f/s; %" PRIu64 " marked resync\n",
           pubsub->received, settings->clients,
           per_second(pubsub->received, pubsub->receiving_seconds), pubsub->resyncs);
    print_closed(pubsub);
    report_print_latency(settings, &tally->latency);
    cost_print(&pubsub->measurement.meter, pubsub->received);
    report_print_checks(&tally->checks,
                        settings->conflates ? "topics without their last value" : "lost");
    report_print_verdict(has_passed(pubsub));
}

static bool write_json(struct pubsub *pubsub)
{
    const struct bench_settings *settings = pubsub->settings;
    const struct tally *tally = &pubsub->tally;
    cJSON *object = report_json_begin(settings, pubsub->measurement.nodes);
    report_json_tally(object, tally);
    cJSON_AddNumberToObject(object, "rate_offered", settings->rate);
    cJSON_AddNumberToObject(object, "rate_done",
                            per_second(tally->outcomes[WEFT_OK], pubsub->seconds));
    cJSON *receipts = cJSON_AddObjectToObject(object, "receipts");
    cJSON_AddNumberToObject(receipts, "publishers", settings->publishers);
    cJSON_AddNumberToObject(receipts, "topics", settings->topics);
    cJSON_AddBoolToObject(receipts, "conflate", settings->conflates);
    cJSON_AddBoolToObject(receipts, "retry", settings->retries);
    cJSON_AddNumberToObject(receipts, "received", (double)pubsub->received);
    cJSON_AddNumberToObject(receipts, "per_s",
                            per_second(pubsub->received, pubsub->receiving_seconds));
    cJSON_AddNumberToObject(receipts, "resyncs", (double)pubsub->resyncs);
    cJSON *closed = cJSON_AddObjectToObject(receipts, "closed");
    for (uint32_t i = 0; i < SUBSCRIBERS_REASONS; i++)
        if (pubsub->closed[i] > 0)
            cJSON_AddNumberToObject(closed, weft_close_reason_name((enum weft_close_reason)i),
                                    pubsub->closed[i]);
    report_json_latency(object, settings, &tally->latency);
    cost_json(object, &pubsub->measurement.meter, pubsub->received, pubsub->receiving_seconds);
    timeline_take_json(&pubsub->measurement.timeline, object);
    return report_json_end(object, settings, has_passed(pubsub));
}

static enum bench_exit report_results(struct pubsub *pubsub)
{
    if (report_table_is_wanted(pubsub->settings))
        print_table(pubsub);
    if (!write_json(pubsub))
        return BENCH_NOT_RUN;
    return has_passed(pubsub) ? BENCH_PASSED : BENCH_FAILED;
}

enum bench_exit pubsub_run(const struct bench_settings *settings, struct spawn *spawn)
{
    static struct pubsub pubsub;
    pubsub = (struct pubsub){.settings = settings, .job = {settings}};
    pubsub.sums = calloc((size_t)PUBSUB_MARKS * settings->topics, sizeof *pubsub.sums);
    if (pubsub.sums != NULL)
        pubsub.procs = procs_begin(settings->procs, sizeof(struct pubsub_report), pubsub_worker_run,
                                   &pubsub.job);
    if (pubsub.procs == NULL) {
        free(pubsub.sums);
        return BENCH_NOT_RUN;
    }
    pubsub.measurement = (struct measurement){.settings = settings, .procs = pubsub.procs};
    bool has_run = measurement_run(&pubsub.measurement, spawn) && wait_for_delivery(&pubsub);
    measurement_end(&pubsub.measurement, has_run);
    procs_end(pubsub.procs);
    enum bench_exit code = BENCH_NOT_RUN;
    if (has_run) {
        add_up(&pubsub);
        code = report_results(&pubsub);
    }
    procs_destroy(&pubsub.procs);
    free(pubsub.sums);
    return code;
}
