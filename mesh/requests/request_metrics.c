/* request_metrics.c - names, starts and ends the series.
 *
 * (M1) the totals of a table, including REQUEST_SUM_ENDED, never decrease
 * (M2) a workers' series is not ended while a local handler has its number */
#include "mesh/requests/request_metrics.h"

#include "mesh/requests/handler_value.h"
#include "mesh/requests/requests.h"
#include "proto/path.h"

enum {
    /* Only paths with a concurrency or a version get a series beyond this many, so that devices
     * with a path each cannot crowd out the services. */
    ORDINARY_SERIES_MAX = STATS_PATHS_MAX / 2,
    /* A report visits this many paths of the directory, and local handlers. Either takes about a
     * tenth of a millisecond. */
    PATHS_PER_REPORT = 512,
    HANDLERS_PER_REPORT = 4096,
    NO_SERIES = REQUEST_METRICS_SERIES,
};

/* A series outlives its last worker, so that it continues after a deployment, and counts the
 * requests that fail meanwhile. */
constexpr uint64_t KEEP_NS = 10 * 60 * 1000 * MS_NS;

static_assert(NO_SERIES <= UINT8_MAX, "a byte has the number of any series");
static_assert((int)STATS_VERSION_BYTES_MAX == (int)REGISTRATION_VERSION_BYTES_MAX);

/* ---- a table ---- */

/* Returns a hash that is not 0. It needs no salt, because a table has only 100 names to compare. */
static uint8_t tag_of(struct span path)
{
    constexpr uint64_t golden_ratio = 0x9e3779b97f4a7c15;
    uint64_t hash = 0, word;
    size_t at = 0;
    for (; at + sizeof word <= path.bytes; at += sizeof word) {
        memcpy(&word, path.data + at, sizeof word);
        hash = (hash ^ word) * golden_ratio;
    }
    for (; at < path.bytes; at++)
        hash = (hash ^ path.data[at]) * golden_ratio;
    return (uint8_t)(hash >> 56) | 1;
}

static uint8_t find_series(const struct request_metrics_table *table, struct span path,
                           struct span version)
{
    if (path.bytes > STATS_PATH_BYTES_MAX)
        return NO_SERIES;
    const uint8_t tag = tag_of(path), *end = table->tags + REQUEST_METRICS_SERIES;
    for (const uint8_t *at = table->tags; (at = memchr(at, tag, (size_t)(end - at))) != nullptr;
         at++) {
        const struct request_series *series = &table->series[at - table->tags];
        if (span_equal(span_of(series->path, series->path_bytes), path) &&
            span_equal(span_of(series->version, series->version_bytes), version))
            return (uint8_t)(at - table->tags);
    }
    return NO_SERIES;
}

static uint64_t count_requests(const struct request_totals *totals)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < STATS_OUTCOMES; i++)
        count += totals->outcomes[i];
    return count;
}

static void end_series(struct request_metrics_table *table, unsigned number)
{
    stats_add_totals(&table->series[REQUEST_SUM_ENDED].totals, &table->series[number].totals);
    table->series[number] = (struct request_series){};
    table->tags[number] = 0;
    table->count--;
}

static bool has_room(const struct request_metrics_table *table, bool is_preferred)
{
    return table->count < (is_preferred ? STATS_PATHS_MAX : ORDINARY_SERIES_MAX);
}

/* Starts a series in a table that is not full. */
static uint8_t start_series(struct request_metrics_table *table, struct span path,
                            struct span version)
{
    uint8_t number = REQUEST_SUMS;
    while (table->tags[number] != 0)
        number++;
    struct request_series *series = &table->series[number];
    memcpy(series->path, path.data, path.bytes);
    series->path_bytes = (uint16_t)path.bytes;
    if (version.bytes > 0)
        memcpy(series->version, version.data, version.bytes);
    series->version_bytes = (uint8_t)version.bytes;
    table->uses[number] = (struct request_metrics_use){};
    table->tags[number] = tag_of(path);
    table->count++;
    return number;
}

/* Returns the series of a name that is registered now, which is started if there is room. */
static uint8_t get_series(struct request_metrics_table *table, struct span path,
                          struct span version, bool is_preferred, uint64_t now_ns)
{
    uint8_t number = find_series(table, path, version);
    if (number == NO_SERIES) {
        if (path.bytes > STATS_PATH_BYTES_MAX || !has_room(table, is_preferred))
            return REQUEST_SUM_OTHER;
        number = start_series(table, path, version);
    }
    table->uses[number].is_preferred |= is_preferred;
    table->uses[number].registered_ns = now_ns;
    return number;
}

/* ---- the callers' series ---- */

static bool is_idle(const struct request_metrics_table *table, unsigned number, uint64_t now_ns)
{
    const struct request_metrics_use *use = &table->uses[number];
    return (use->active_ns == 0 || now_ns - use->active_ns >= KEEP_NS) &&
           use->requests == count_requests(&table->series[number].totals);
}

/* The directory may fill the table with paths that this node's clients never call. One that they do
 * call takes the place of such a series. Returns REQUEST_SUM_OTHER if there is none. */
static uint8_t replace_spare(struct request_metrics_table *table, struct span path,
                             bool is_preferred, uint64_t now_ns)
{
    if (table->lacks_spare[is_preferred] || path.bytes > STATS_PATH_BYTES_MAX)
        return REQUEST_SUM_OTHER;
    for (unsigned number = REQUEST_SUMS; number < REQUEST_METRICS_SERIES; number++) {
        if (table->tags[number] == 0 || (table->uses[number].is_preferred && !is_preferred) ||
            !is_idle(table, number, now_ns))
            continue;
        end_series(table, number);
        (void)start_series(table, path, (struct span){});
        return get_series(table, path, (struct span){}, is_preferred, now_ns);
    }
    table->lacks_spare[is_preferred] = true;
    return REQUEST_SUM_OTHER;
}

uint8_t request_metrics_search(struct request_metrics *metrics, struct span path, bool is_limited,
                               uint64_t now_ns)
{
    struct request_metrics_table *table = &metrics->callers;
    uint8_t number = get_series(table, path, (struct span){}, is_limited, now_ns);
    if (number == REQUEST_SUM_OTHER)
        number = replace_spare(table, path, is_limited, now_ns);
    table->uses[number].active_ns = now_ns; /* its first request has not ended yet */
    table->last_found = number;
    return number;
}

uint8_t request_metrics_of_unserved(const struct requests *requests, struct span path)
{
    for (; path.bytes > 0; path = path_parent(path)) {
        uint8_t number = find_series(&requests->metrics->callers, path, (struct span){});
        if (number != NO_SERIES)
            return number;
        if (directory_registered_at(requests->env.directory, HANDLER_REQUEST, path) != nullptr)
            return get_series(&requests->metrics->callers, path, (struct span){}, false,
                              requests->env.context->now_ns);
    }
    return REQUEST_SUM_UNKNOWN;
}

void request_metrics_refused(const struct requests *requests, const struct message *message,
                             enum counter outcome)
{
    struct request request;
    struct span path;
    uint8_t number = REQUEST_SUM_UNKNOWN;
    if (request_read(message, &request) != ERROR_OK || request.filter.bytes > 0)
        return;
    if (!session_id_is_none(request.to))
        number = REQUEST_SUM_SESSION;
    else if (path_parse(request.path, &path) == ERROR_OK)
        number = request_metrics_of_unserved(requests, path);
    requests->metrics->callers.series[number].totals.outcomes[outcome - COUNTER_requests_ok]++;
}

static void sweep_directory(struct request_metrics *metrics, const struct directory *directory,
                            uint64_t now_ns)
{
    for (unsigned budget = PATHS_PER_REPORT; budget > 0; budget--) {
        const struct handler_path *path = directory_next_path(directory, &metrics->next_path);
        if (path == nullptr) {
            metrics->next_path = 0;
            return;
        }
        if (path->kind != HANDLER_REQUEST)
            continue;
        bool is_limited = handler_value_decode(handler_index_value(path->at[0])).concurrency > 0;
        (void)get_series(&metrics->callers, span_of(path->text, path->bytes), (struct span){},
                         is_limited, now_ns);
    }
}

static void review_callers(struct request_metrics_table *table, const struct directory *directory,
                           uint64_t now_ns)
{
    table->lacks_spare[false] = table->lacks_spare[true] = false;
    table->last_found = 0; /* the next request marks its series as active */
    for (unsigned number = REQUEST_SUMS; number < REQUEST_METRICS_SERIES; number++) {
        if (table->tags[number] == 0)
            continue;
        const struct request_series *series = &table->series[number];
        struct request_metrics_use *use = &table->uses[number];
        uint64_t requests = count_requests(&series->totals);
        if (requests != use->requests)
            use->active_ns = now_ns;
        use->requests = requests;
        if (directory_registered_at(directory, HANDLER_REQUEST,
                                    span_of(series->path, series->path_bytes)) != nullptr)
            use->registered_ns = now_ns;
        if (now_ns - use->registered_ns >= KEEP_NS && is_idle(table, number, now_ns))
            end_series(table, number);
    }
}

/* ---- the workers' series ---- */

uint8_t request_metrics_of_worker(struct request_metrics *metrics, struct span path,
                                  struct span version, bool is_limited, uint64_t now_ns)
{
    return get_series(&metrics->workers, path, version, is_limited || version.bytes > 0, now_ns);
}

static void sweep_workers(struct request_metrics *metrics, const struct local_handlers *handlers,
                          uint64_t now_ns)
{
    if (metrics->swept == nullptr)
        metrics->sweep_ns = now_ns;
    for (unsigned budget = HANDLERS_PER_REPORT; budget > 0; budget--) {
        metrics->swept = local_handlers_next(handlers, metrics->swept);
        if (metrics->swept == nullptr) {
            metrics->complete_sweep_ns = metrics->sweep_ns;
            return;
        }
        metrics->workers.uses[metrics->swept->series].registered_ns = now_ns;
    }
}

static void review_workers(struct request_metrics *metrics)
{
    struct request_metrics_table *table = &metrics->workers;
    for (unsigned number = REQUEST_SUMS; number < REQUEST_METRICS_SERIES; number++) {
        if (table->tags[number] != 0 &&
            table->uses[number].registered_ns + KEEP_NS <= metrics->complete_sweep_ns)
            end_series(table, number);
    }
}

/* ---- the report ---- */

static void report_table(const struct request_metrics_table *table, struct arena *scratch,
                         struct request_stats *stats)
{
    struct request_series *named =
        table->count == 0 ? nullptr : arena_new(scratch, table->count * sizeof *named);
    *stats = (struct request_stats){.series = named};
    for (unsigned number = 0; number < REQUEST_METRICS_SERIES; number++) {
        const struct request_series *series = &table->series[number];
        if (number < REQUEST_SUMS)
            stats->sums[number] = series->totals;
        else if (table->tags[number] != 0 && named != nullptr)
            named[stats->count++] = *series;
        else if (table->tags[number] != 0) /* no memory: it is missing from this report */
            stats_add_totals(&stats->sums[REQUEST_SUM_ENDED], &series->totals);
    }
}

void request_metrics_report(struct requests *requests, struct mesh_stats *stats)
{
    struct request_metrics *metrics = requests->metrics;
    struct context *context = requests->env.context;
    if (metrics->reported_ns != context->now_ns) { /* the daemon asks once for each thread */
        metrics->reported_ns = context->now_ns;
        sweep_directory(metrics, requests->env.directory, context->now_ns);
        review_callers(&metrics->callers, requests->env.directory, context->now_ns);
        sweep_workers(metrics, requests->local_handlers, context->now_ns);
        review_workers(metrics);
    }
    report_table(&metrics->callers, &context->scratch, &stats->callers);
    report_table(&metrics->workers, &context->scratch, &stats->workers);
    struct request_totals all = {};
    for (unsigned sum = 0; sum < REQUEST_SUMS; sum++)
        stats_add_totals(&all, &stats->callers.sums[sum]);
    for (unsigned i = 0; i < stats->callers.count; i++)
        stats_add_totals(&all, &stats->callers.series[i].totals);
    stats->requests = all.durations;
}
