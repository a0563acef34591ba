#include "bench/req_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/cost.h"
#include "bench/report.h"
#include "bench/workload.h"

/* Returns how many requests ended as expected. */
static uint64_t done(const struct bench_settings *settings, const struct req_report *report)
{
    return report->tally.outcomes[bench_wanted(settings)];
}

static bool has_payload(const struct bench_settings *settings)
{
    return workload_is_listed("req, stream, direct, broadcast and nats", settings->subcommand);
}

static double rate_of(const struct bench_settings *settings, const struct req_report *report)
{
    return report->seconds > 0 ? (double)done(settings, report) / report->seconds : 0;
}

/* Returns the number of the workload's units, whose cost is reported. */
static uint64_t units(const struct bench_settings *settings, const struct req_report *report)
{
    return bench_is(settings, "stream") ? report->tally.pieces
                                        : done(settings, report) * bench_recipients(settings);
}

static double per_second(const struct req_report *report, uint64_t count)
{
    return report->seconds > 0 ? (double)count / report->seconds : 0;
}

/* Returns the mean over the phases, if there are any. */
static double offered_rate(const struct bench_settings *settings)
{
    const struct bench_pool *pool = &settings->pool;
    double rate = 0;
    for (uint32_t i = 0; i < pool->phases_count; i++)
        rate += pool->phases[i].rate *
                ((double)pool->phases[i].duration_ns / (double)settings->duration_ns);
    return pool->phases_count > 0 ? rate : settings->rate;
}

static double failed_percent(const struct bench_settings *settings, const struct req_report *report)
{
    uint64_t sent = report->tally.sent;
    return sent == 0 ? 0 : 100 * (double)(sent - done(settings, report)) / (double)sent;
}

bool req_report_has_passed(const struct bench_settings *settings, const struct req_report *report)
{
    return tally_has_passed(&report->tally) && done(settings, report) > 0 &&
           failed_percent(settings, report) <= settings->failed_percent_max;
}

/* ---- the table ---- */

static void print_requests(const struct bench_settings *settings, const struct req_report *report)
{
    const struct tally *tally = &report->tally;
    enum weft_error wanted = bench_wanted(settings);
    uint64_t others = tally->sent - tally->outcomes[wanted] - tally->checks.no_outcome;
    printf("requests   %" PRIu64 " sent, %" PRIu64 " %s, %" PRIu64 " other; ", tally->sent,
           tally->outcomes[wanted], weft_error_name(wanted), others);
    if (settings->rate > 0)
        printf("%.0f/s offered, %.0f/s done\n", offered_rate(settings), rate_of(settings, report));
    else
        printf("%.0f/s done, %" PRIu32 " x %" PRIu32 " outstanding\n", rate_of(settings, report),
               settings->clients, settings->pipeline);
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++)
        if (tally->outcomes[i] != 0 && i != wanted)
            printf("           %" PRIu64 " %s\n", tally->outcomes[i],
                   weft_error_name((enum weft_error)i));
}

static void print_pieces(const struct bench_settings *settings, const struct req_report *report)
{
    const struct tally *tally = &report->tally;
    printf("pieces     %" PRIu64 ", %.0f/s, %.1f MB/s; window %" PRIu32 " bytes\n", tally->pieces,
           per_second(report, tally->pieces), per_second(report, tally->piece_bytes) / 1e6,
           settings->window_bytes);
    printf("first us   p50 %.0f  p99 %.0f  max %.0f  (until the first piece; latency: the end)\n",
           (double)histogram_quantile(&tally->first_piece, 0.5) / 1e3,
           (double)histogram_quantile(&tally->first_piece, 0.99) / 1e3,
           (double)tally->first_piece.max / 1e3);
}

static void print_checks(const struct bench_settings *settings, const struct bench_checks *checks)
{
    if (settings->checks)
        printf("checks     %" PRIu64 " lost, %" PRIu64 " duplicate, %" PRIu64 " reordered, %" PRIu64
               " corrupt, ",
               checks->lost, checks->duplicate, checks->reordered, checks->corrupt);
    else
        printf("checks     ");
    if (settings->fails_over)
        printf("%" PRIu64 " changed session IDs, ", checks->changed_sessions);
    printf("%" PRIu64 " without outcome\n", checks->no_outcome);
}

static void print_failed(const struct bench_settings *settings, const struct req_report *report)
{
    uint64_t failed = report->tally.sent - done(settings, report);
    if (failed == 0)
        return;
    printf("failed     %.2f%% of requests (%" PRIu64 " of %" PRIu64 "); --max-failed is %g\n",
           failed_percent(settings, report), failed, report->tally.sent,
           settings->failed_percent_max);
}

void req_report_print(const struct bench_settings *settings, const struct req_report *report)
{
    report_print_machine(settings);
    if (settings->path != NULL)
        printf(", path %s", settings->path);
    else if (settings->follows)
        printf(", one path on all members");
    else if (settings->has_one_handler)
        printf(", one handler");
    else if (!bench_is(settings, "auth"))
        printf(", route %s", report_route_name(settings->route));
    if (has_payload(settings))
        printf(", %" PRIu32 " bytes", settings->size_bytes);
    puts("");
    print_requests(settings, report);
    if (bench_is(settings, "broadcast"))
        printf("recipients %" PRIu32 " per request, %.0f/s\n", bench_recipients(settings),
               rate_of(settings, report) * bench_recipients(settings));
    if (bench_is(settings, "stream"))
        print_pieces(settings, report);
    report_print_latency(settings, &report->tally.latency);
    if (report->pool != NULL)
        pool_report_print(report->pool);
    cost_print(&report->meter, units(settings, report));
    print_checks(settings, &report->tally.checks);
    if (settings->checks && settings->follows)
        puts("           order not checked, because several handlers share the requests");
    else if (settings->checks && report->tally.reconnects > 0)
        printf("           order not checked, because sessions reconnected %" PRIu64 " times\n",
               report->tally.reconnects);
    print_failed(settings, report);
    report_print_verdict(req_report_has_passed(settings, report));
}

/* ---- JSON ---- */

static void add_pieces(cJSON *to, const struct bench_settings *settings,
                       const struct req_report *report)
{
    const struct tally *tally = &report->tally;
    cJSON_AddNumberToObject(to, "bytes_per_s", per_second(report, tally->piece_bytes));
    cJSON *pieces = cJSON_AddObjectToObject(to, "pieces");
    cJSON_AddNumberToObject(pieces, "received", (double)tally->pieces);
    cJSON_AddNumberToObject(pieces, "per_s", per_second(report, tally->pieces));
    cJSON_AddNumberToObject(pieces, "per_stream", settings->pieces);
    cJSON_AddNumberToObject(pieces, "window_bytes", settings->window_bytes);
    report_json_latency(cJSON_AddObjectToObject(pieces, "first"), settings, &tally->first_piece);
}

static void add_requests(cJSON *to, const struct bench_settings *settings,
                         const struct req_report *report)
{
    const struct tally *tally = &report->tally;
    cJSON_AddNumberToObject(to, "sent", (double)tally->sent);
    cJSON *outcomes = cJSON_AddObjectToObject(to, "outcomes");
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++)
        if (tally->outcomes[i] != 0 || i == WEFT_OK)
            cJSON_AddNumberToObject(outcomes, weft_error_name((enum weft_error)i),
                                    (double)tally->outcomes[i]);
    cJSON_AddNumberToObject(to, "failed_percent", failed_percent(settings, report));
    cJSON_AddNumberToObject(to, "reconnects", (double)tally->reconnects);
    cJSON_AddNumberToObject(to, "rate_offered", offered_rate(settings));
    cJSON_AddNumberToObject(to, "rate_done", rate_of(settings, report));
    if (bench_is(settings, "stream"))
        add_pieces(to, settings, report);
    else if (has_payload(settings))
        cJSON_AddNumberToObject(to, "bytes_per_s",
                                rate_of(settings, report) * settings->size_bytes);
    report_json_latency(to, settings, &tally->latency);
    if (bench_is(settings, "broadcast"))
        cJSON_AddNumberToObject(to, "recipients", bench_recipients(settings));
    if (settings->by != SELECT_MANY)
        cJSON_AddStringToObject(to, "by", bench_selection_name(settings->by));
    if (settings->command != NULL)
        cJSON_AddStringToObject(to, "command", settings->command);
    if (report->pool != NULL)
        pool_report_json(to, report->pool);
    if (!bench_is(settings, "req") || settings->path != NULL || report->pool != NULL ||
        settings->follows)
        return;
    cJSON *spread = cJSON_AddObjectToObject(to, "spread");
    for (uint32_t i = 0; i < settings->servers_count; i++)
        cJSON_AddNumberToObject(spread, report->nodes[i], (double)tally->answered[i]);
}

static void add_checks(cJSON *to, const struct bench_settings *settings,
                       const struct bench_checks *counted)
{
    cJSON *checks = cJSON_AddObjectToObject(to, "checks");
    cJSON_AddNumberToObject(checks, "lost", (double)counted->lost);
    cJSON_AddNumberToObject(checks, "duplicate", (double)counted->duplicate);
    cJSON_AddNumberToObject(checks, "reordered", (double)counted->reordered);
    cJSON_AddNumberToObject(checks, "corrupt", (double)counted->corrupt);
    cJSON_AddNumberToObject(checks, "no_outcome", (double)counted->no_outcome);
    if (settings->fails_over)
        cJSON_AddNumberToObject(checks, "changed_sessions", (double)counted->changed_sessions);
}

bool req_report_write(const struct bench_settings *settings, struct req_report *report)
{
    cJSON *object = report_json_begin(settings, report->nodes);
    add_requests(object, settings, report);
    cost_json(object, &report->meter, units(settings, report), report->seconds);
    add_checks(object, settings, &report->tally.checks);
    timeline_take_json(report->timeline, object);
    return report_json_end(object, settings, req_report_has_passed(settings, report));
}
