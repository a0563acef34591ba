/* timeline.c - records and prints a run's figures second by second. */
#include "bench/timeline.h"

#include <inttypes.h>
#include <math.h>

#include "bench/workload.h"

static const uint64_t SECOND_NS = 1000000000;

enum { LINE_BYTES = 2048, HEADING_LINES = 40 };

struct sample {
    double at_s, per_s;
    uint64_t p50_ns, p99_ns, failed, moved;
    uint64_t outcomes[BENCH_OUTCOMES]; /* of the failures */
    uint32_t members;                  /* 0: unknown */
    const struct members_node *busiest;
};

void timeline_begin(struct timeline *timeline, uint64_t begin_ns)
{
    timeline->begin_ns = timeline->sampled_ns = begin_ns;
    for (uint32_t i = 0; i < BENCH_PROCS_MAX; i++)
        timeline->processes[i].at_ns = begin_ns;
    timeline->json = cJSON_CreateObject();
    cJSON_AddStringToObject(timeline->json, "unit", timeline->settings->workload->unit);
    cJSON_AddArrayToObject(timeline->json, "seconds");
    cJSON_AddArrayToObject(timeline->json, "events");
}

uint64_t timeline_due_ns(const struct timeline *timeline)
{
    uint64_t seconds = (timeline->sampled_ns - timeline->begin_ns) / SECOND_NS;
    return timeline->begin_ns + (seconds + 1) * SECOND_NS;
}

static double seconds_at(const struct timeline *timeline, uint64_t now_ns)
{
    return now_ns < timeline->begin_ns ? 0
                                       : round((double)(now_ns - timeline->begin_ns) / 1e8) / 10;
}

/* Returns a new entry of a list, or NULL, which cJSON ignores, if the list is full. */
static cJSON *add_entry(struct timeline *timeline, const char *list, uint32_t *count, double at_s)
{
    if ((*count)++ >= TIMELINE_ENTRIES_MAX || timeline->json == NULL)
        return NULL;
    cJSON *entry = cJSON_CreateObject();
    cJSON_AddItemToArray(cJSON_GetObjectItemCaseSensitive(timeline->json, list), entry);
    cJSON_AddNumberToObject(entry, "at_s", at_s);
    return entry;
}

static void print_heading_if_due(struct timeline *timeline)
{
    char unit[BENCH_NAME_BYTES];
    if (timeline->out == NULL || timeline->has_heading || timeline->samples % HEADING_LINES != 0)
        return;
    timeline->has_heading = true;
    snprintf(unit, sizeof unit, "%ss/s", timeline->settings->workload->unit);
    fprintf(timeline->out, "%7s %12s %9s %9s %9s %9s  %s\n", "second", unit, "p50 us", "p99 us",
            "failed", "members", "busiest node");
}

/* ---- events ---- */

void timeline_add_event(struct timeline *timeline, uint64_t now_ns, const char *event,
                        const char *node)
{
    double at_s = seconds_at(timeline, now_ns);
    cJSON *entry = add_entry(timeline, "events", &timeline->events, at_s);
    cJSON_AddStringToObject(entry, "event", event);
    if (node != NULL)
        cJSON_AddStringToObject(entry, "node", node);
    print_heading_if_due(timeline);
    if (timeline->out != NULL && node == NULL)
        fprintf(timeline->out, "%7.1f  -- lost contact with the cluster\n", at_s);
    else if (timeline->out != NULL)
        fprintf(timeline->out, "%7.1f  -- node %s %s\n", at_s, node, event);
}

static void add_moves(struct timeline *timeline, const struct sample *sample)
{
    cJSON *entry = add_entry(timeline, "events", &timeline->events, sample->at_s);
    cJSON_AddStringToObject(entry, "event", "moved");
    cJSON_AddNumberToObject(entry, "sessions", (double)sample->moved);
    print_heading_if_due(timeline);
    if (timeline->out != NULL)
        fprintf(timeline->out, "%7.1f  -- %" PRIu64 " session%s moved or reconnected\n",
                sample->at_s, sample->moved, sample->moved == 1 ? "" : "s");
}

/* ---- samples ---- */

/* Counts what the summary's cost counts: receipts, or successful calls times their recipients. */
static uint64_t count_done(const struct bench_settings *settings, const struct tally *tally)
{
    enum workload_engine engine = settings->workload->engine;
    if (engine == ENGINE_PUBSUB || engine == ENGINE_TRAFFIC)
        return tally->latency.count;
    return tally->outcomes[bench_wanted(settings)] * bench_recipients(settings);
}

/* Reports are up to 200 ms old, so each process's rate is taken between its own reports. */
static double measure_rate(struct timeline *timeline, uint32_t process,
                           const struct worker_report *report)
{
    uint64_t before_ns = timeline->processes[process].at_ns;
    bool has_stopped =
        report->stopped_ns != 0 && timeline->settings->workload->engine == ENGINE_CALLS;
    uint64_t at_ns = has_stopped ? report->stopped_ns : report->at_ns;
    if (at_ns <= before_ns)
        return 0;
    uint64_t done = count_done(timeline->settings, &report->tally);
    uint64_t added = done - timeline->processes[process].done;
    timeline->processes[process].at_ns = at_ns;
    timeline->processes[process].done = done;
    return (double)added * 1e9 / (double)(at_ns - before_ns);
}

static void take_differences(struct timeline *timeline, struct sample *sample)
{
    const struct tally *sum = &timeline->sum;
    struct tally *before = &timeline->before;
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++) {
        if (i != bench_wanted(timeline->settings))
            sample->outcomes[i] = sum->outcomes[i] - before->outcomes[i];
        sample->failed += sample->outcomes[i];
    }
    sample->moved = sum->reconnects - before->reconnects;
    struct histogram *latency = &before->latency; /* becomes that of this sample */
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        latency->counts[i] = sum->latency.counts[i] - latency->counts[i];
    latency->count = sum->latency.count - latency->count;
    latency->max = sum->latency.max;
    sample->p50_ns = histogram_quantile(latency, 0.50);
    sample->p99_ns = histogram_quantile(latency, 0.99);
    *before = *sum;
}

static void keep_sample(struct timeline *timeline, const struct sample *sample)
{
    cJSON *entry = add_entry(timeline, "seconds", &timeline->samples, sample->at_s);
    cJSON_AddNumberToObject(entry, "per_s", round(sample->per_s * 10) / 10);
    if (sample->p99_ns > 0) {
        cJSON_AddNumberToObject(entry, "p50_us", (double)sample->p50_ns / 1e3);
        cJSON_AddNumberToObject(entry, "p99_us", (double)sample->p99_ns / 1e3);
    }
    cJSON_AddNumberToObject(entry, "failed", (double)sample->failed);
    cJSON *outcomes = sample->failed == 0 ? NULL : cJSON_AddObjectToObject(entry, "outcomes");
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++)
        if (sample->outcomes[i] > 0)
            cJSON_AddNumberToObject(outcomes, weft_error_name((enum weft_error)i),
                                    (double)sample->outcomes[i]);
    if (sample->members > 0)
        cJSON_AddNumberToObject(entry, "members", sample->members);
    if (sample->busiest != NULL) {
        cJSON_AddStringToObject(entry, "busiest_node", sample->busiest->name);
        cJSON_AddNumberToObject(entry, "busiest_node_share", sample->busiest->load);
    }
}

static void print_figure(FILE *out, uint64_t figure)
{
    if (figure == 0)
        fprintf(out, " %9s", "-");
    else
        fprintf(out, " %9" PRIu64, figure);
}

/* Writes the line at once, because other programs may share the terminal. */
static void print_sample(const struct timeline *timeline, const struct sample *sample)
{
    char line[LINE_BYTES] = "";
    FILE *out = fmemopen(line, sizeof line - 1, "w");
    if (out == NULL)
        return;
    fprintf(out, "%7.1f %12.0f", sample->at_s, sample->per_s);
    print_figure(out, (sample->p50_ns + 999) / 1000);
    print_figure(out, (sample->p99_ns + 999) / 1000);
    fprintf(out, " %9" PRIu64, sample->failed);
    print_figure(out, sample->members);
    if (sample->busiest == NULL)
        fputs("  -", out);
    else
        fprintf(out, "  %s %.0f%%", sample->busiest->name, 100 * sample->busiest->load);
    for (uint32_t i = 0; i < BENCH_OUTCOMES; i++)
        if (sample->outcomes[i] > 0)
            fprintf(out, "  %" PRIu64 " %s", sample->outcomes[i],
                    weft_error_name((enum weft_error)i));
    (void)fclose(out);
    fprintf(timeline->out, "%s\n", line);
}

/* A run ends a little after its duration, and that delay alone does not deserve a line. */
static bool is_rest_short(const struct timeline *timeline, uint64_t now_ns)
{
    uint64_t tenth_ns = timeline->sampled_ns + SECOND_NS / 10;
    bool has_load = timeline->settings->duration_ns >= tenth_ns - timeline->begin_ns;
    return now_ns < (has_load ? tenth_ns : timeline->sampled_ns + SECOND_NS / 2);
}

void timeline_sample(struct timeline *timeline, const struct worker_report *const *reports,
                     uint64_t now_ns, bool is_last)
{
    struct sample sample = {.at_s = seconds_at(timeline, now_ns),
                            .members = members_count_live(timeline->members),
                            .busiest = members_find_busiest(timeline->members)};
    if (timeline->samples > 0 && sample.at_s <= timeline->sampled_s) /* no two have one time */
        sample.at_s = (round(timeline->sampled_s * 10) + 1) / 10;
    memset(&timeline->sum, 0, sizeof timeline->sum);
    for (uint32_t i = 0; i < timeline->settings->procs; i++) {
        tally_add(&timeline->sum, &reports[i]->tally);
        sample.per_s += measure_rate(timeline, i, reports[i]);
    }
    take_differences(timeline, &sample);
    if (sample.moved > 0)
        add_moves(timeline, &sample);
    if (is_last && is_rest_short(timeline, now_ns) && sample.failed == 0 && timeline->samples > 0)
        return;
    print_heading_if_due(timeline);
    if (timeline->out != NULL)
        print_sample(timeline, &sample);
    keep_sample(timeline, &sample);
    timeline->sampled_ns = now_ns;
    timeline->sampled_s = sample.at_s;
    timeline->has_heading = false;
}

void timeline_take_json(struct timeline *timeline, cJSON *result)
{
    if (timeline->json != NULL && !cJSON_AddItemToObject(result, "timeline", timeline->json))
        cJSON_Delete(timeline->json);
    timeline->json = NULL;
}
