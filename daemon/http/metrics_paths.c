#include "daemon/http/metrics_paths.h"

#include <inttypes.h>
#include <string.h>

#include "daemon/http/metrics_text.h"
#include "proto/request.h"

/* No registered path begins with a slash, so none can be mistaken for one of these. */
static const char *const sum_names[REQUEST_SUM_ENDED] = {
    [REQUEST_SUM_SESSION] = "/session",
    [REQUEST_SUM_UNKNOWN] = "/unknown",
    [REQUEST_SUM_OTHER] = "/other",
};

/* -- the load of each path -- */

static const struct load_family {
    enum path_value value;
    const char *name, *help;
} load_families[] = {
    {PATH_WORKERS, "handler_workers", "Connected handlers of the path on this node."},
    {PATH_SILENT, "handler_workers_silent",
     "Those of them that answer not even a ping. Their concurrency and requests are not counted."},
    {PATH_CONCURRENCY, "handler_concurrency",
     "Requests that the path's workers on this node serve at once; +Inf if one has no limit."},
    {PATH_BUSY, "handler_requests_active",
     "Requests that occupy the path's workers on this node, including cancelled ones that still "
     "run."},
    {PATH_WAITING, "handler_requests_waiting",
     "Requests of this node's clients that wait for a free worker of the path."},
    {PATH_REQUESTS, "handler_requests_total",
     "Requests that have ended at the path's workers on this node."},
    {PATH_ERRORS, "handler_errors_total",
     "Requests that have ended at the path's workers on this node with another outcome than OK."},
    {PATH_BUSY_US, "handler_busy_seconds_total",
     "Time that requests have spent at the path's workers on this node, including running ones."},
    {PATH_QUEUED, "handler_requests_queued_total",
     "Requests of this node's clients that had to wait for a free worker of the path."},
    {PATH_REFUSED, "handler_requests_refused_total",
     "Requests that this node refused with OVERLOADED because the path's workers were busy."},
};

static void write_load_series(struct bytebuf *out, const struct load_family *family, unsigned kind,
                              struct span path, const uint64_t *values)
{
    uint64_t value = values[family->value];
    bytebuf_printf(out, "weft_%s{kind=\"%s\",", family->name,
                   kind == HANDLER_REQUEST ? "request" : "auth");
    metrics_text_label(out, "path", path);
    if (family->value == PATH_CONCURRENCY && values[PATH_UNLIMITED] > 0)
        bytebuf_printf(out, "} +Inf\n");
    else if (family->value == PATH_BUSY_US)
        bytebuf_printf(out, "} %.15g\n", (double)value / 1e6);
    else
        bytebuf_printf(out, "} %" PRIu64 "\n", value);
}

static bool has_load(const struct mesh_stats *mesh, struct span path)
{
    for (const struct path_stats *at = mesh->paths; at < mesh->paths + mesh->paths_count; at++) {
        if (at->kind == HANDLER_REQUEST && span_equal(span_of(at->path, at->path_bytes), path))
            return true;
    }
    return false;
}

/* A path whose workers are all elsewhere has no load here until a request waits, and its first
 * sample would then contain a whole spike. Lists the paths whose queue is reported as zeros until
 * then, as far as they could get a series, and returns their number. */
static unsigned find_unqueued(const struct mesh_stats *mesh, struct span paths[STATS_PATHS_MAX])
{
    unsigned count = 0;
    for (uint32_t i = 0; mesh->paths_count < STATS_PATHS_MAX && i < mesh->callers.count; i++) {
        const struct request_series *series = &mesh->callers.series[i];
        paths[count] = span_of(series->path, series->path_bytes);
        count += !has_load(mesh, paths[count]);
    }
    return count;
}

static void add_load(struct path_stats *sum, const struct path_stats *part)
{
    for (unsigned value = 0; value < PATH_VALUES; value++)
        sum->values[value] += part->values[value];
}

static void write_load(struct bytebuf *out, const struct mesh_stats *mesh, bool names_paths)
{
    static const uint64_t zeros[PATH_VALUES];
    const struct path_stats *unnamed = mesh->paths + (names_paths ? mesh->paths_count : 0);
    struct span unqueued[STATS_PATHS_MAX];
    unsigned unqueued_count = names_paths ? find_unqueued(mesh, unqueued) : 0;
    struct path_stats sums[STATS_PATH_KINDS];
    memcpy(sums, mesh->other_paths, sizeof sums);
    for (const struct path_stats *at = unnamed; at < mesh->paths + mesh->paths_count; at++)
        add_load(&sums[at->kind - 1], at);
    for (unsigned i = 0; !names_paths && i < STATS_PATH_KINDS; i++)
        add_load(&sums[i], &mesh->ended_paths[i]);
    for (size_t i = 0; i < sizeof load_families / sizeof load_families[0]; i++) {
        const struct load_family *family = &load_families[i];
        bool is_of_queue = family->value == PATH_WAITING || family->value == PATH_QUEUED ||
                           family->value == PATH_REFUSED;
        metrics_text_start(out, family->name, family->value < PATH_GAUGES ? "gauge" : "counter",
                           family->help);
        for (const struct path_stats *at = mesh->paths; at < unnamed; at++)
            write_load_series(out, family, at->kind, span_of(at->path, at->path_bytes), at->values);
        for (unsigned k = 0; is_of_queue && k < unqueued_count; k++)
            write_load_series(out, family, HANDLER_REQUEST, unqueued[k], zeros);
        for (unsigned kind = 1; kind <= STATS_PATH_KINDS; kind++)
            write_load_series(out, family, kind, span_text(sum_names[REQUEST_SUM_OTHER]),
                              sums[kind - 1].values);
    }
}

/* -- outcomes and durations -- */

struct request_family {
    const char *name, *help;
    bool is_histogram;
    bool is_of_workers;
};

static const struct request_family request_families[] = {
    {"path_requests_total",
     "Completed requests of this node's clients, including those that reached no worker.", false,
     false},
    {"path_request_duration_seconds",
     "Time from the arrival of a client's request at this node to its outcome, by path.", true,
     false},
    {"worker_requests_total", "Requests that have ended at this node's workers, by their version.",
     false, true},
    {"worker_request_duration_seconds",
     "Time from the delivery to a worker on this node to the outcome, by the worker's version.",
     true, true},
};

/* Returns false for the outcomes that mean that no worker had the request. */
static bool can_end_at_worker(enum counter outcome)
{
    return outcome != COUNTER_requests_no_handler && outcome != COUNTER_requests_no_such_session &&
           outcome != COUNTER_requests_denied && outcome != COUNTER_requests_overloaded;
}

/* labels: scratch space */
static void write_totals(struct bytebuf *out, const struct request_family *family, struct span path,
                         struct span version, const struct request_totals *totals,
                         struct bytebuf *labels)
{
    bytebuf_reset(labels);
    metrics_text_label(labels, "path", path);
    if (family->is_of_workers) {
        bytebuf_append(labels, ",", 1);
        metrics_text_label(labels, "version", version);
    }
    out->has_failed |= labels->has_failed;
    if (labels->has_failed)
        return;
    if (family->is_histogram) {
        metrics_text_histogram(out, family->name, span_of(labels->data, labels->bytes),
                               &totals->durations);
        return;
    }
    for (unsigned i = 0; i < STATS_OUTCOMES; i++) {
        enum counter outcome = (enum counter)(COUNTER_requests_ok + i);
        if (!family->is_of_workers || can_end_at_worker(outcome) || totals->outcomes[i] > 0)
            bytebuf_printf(out, "weft_%s{%.*s,outcome=\"%s\"} %" PRIu64 "\n", family->name,
                           (int)labels->bytes, labels->data,
                           counters_name(outcome) + strlen("requests_"), totals->outcomes[i]);
    }
}

static void write_requests(struct bytebuf *out, const struct request_family *family,
                           const struct request_stats *stats, bool names_paths)
{
    struct bytebuf labels = {};
    struct request_totals other = stats->sums[REQUEST_SUM_OTHER];
    metrics_text_start(out, family->name, family->is_histogram ? "histogram" : "counter",
                       family->help);
    for (uint32_t i = 0; i < stats->count; i++) {
        const struct request_series *at = &stats->series[i];
        if (names_paths)
            write_totals(out, family, span_of(at->path, at->path_bytes),
                         span_of(at->version, at->version_bytes), &at->totals, &labels);
        else
            stats_add_totals(&other, &at->totals);
    }
    if (!names_paths)
        stats_add_totals(&other, &stats->sums[REQUEST_SUM_ENDED]);
    for (unsigned sum = 0; sum < REQUEST_SUM_ENDED; sum++) {
        if (sum != REQUEST_SUM_UNKNOWN || !family->is_of_workers)
            write_totals(out, family, span_text(sum_names[sum]), (struct span){},
                         sum == REQUEST_SUM_OTHER ? &other : &stats->sums[sum], &labels);
    }
    bytebuf_clear(&labels);
}

void metrics_paths_write(struct bytebuf *out, const struct mesh_stats *mesh, bool names_paths)
{
    if (!names_paths)
        bytebuf_printf(out, "# All paths are summed up as /other. Their names require a token from "
                            "web.token_file.\n");
    write_load(out, mesh, names_paths);
    for (size_t i = 0; i < sizeof request_families / sizeof request_families[0]; i++) {
        const struct request_family *family = &request_families[i];
        write_requests(out, family, family->is_of_workers ? &mesh->workers : &mesh->callers,
                       names_paths);
    }
}
