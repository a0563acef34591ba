/* test_handler_load.c - tests the load of each path, in the metrics and in HANDLER_STATS. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/envelope.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(handler_load, .init = cluster_begin, .fini = cluster_end);

static struct mesh_stats stats;

static void sample(uint32_t node)
{
    cluster_wait_ms(1000); /* as the daemon does */
    mesh_get_stats(cluster_nodes[node].mesh, &stats);
}

/* Returns the values of the path's own series in a new sample, or NULL. */
static const uint64_t *values_of(uint32_t node, const char *path)
{
    sample(node);
    for (uint32_t i = 0; i < stats.paths_count; i++) {
        if (span_equal(span_of(stats.paths[i].path, stats.paths[i].path_bytes), span_text(path)))
            return stats.paths[i].values;
    }
    return NULL;
}

static void send_register(uint32_t client, uint8_t kind, const char *path, uint16_t concurrency)
{
    const struct registration registration = {
        .kind = kind, .path = span_text(path), .concurrency = concurrency};
    cluster_say(client, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){0});
}

static uint32_t open_worker(uint32_t node, const char *path, uint16_t concurrency)
{
    uint32_t worker = cluster_open(node, NULL, NULL);
    send_register(worker, HANDLER_REQUEST, path, concurrency);
    cluster_wait_ms(500);
    cr_assert_not_null(cluster_find(worker, KIND_DONE, 1));
    return worker;
}

/* Opens a session that registers the paths PREFIX/0 and so on. */
static uint32_t open_with_paths(const char *prefix, int count, uint16_t concurrency)
{
    static uint8_t frame[64 * 1024];
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct writer writer;
    uint32_t client = cluster_open(0, NULL, NULL);
    cluster_clients[client].discards = true;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (int i = 0; i < count; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "%s/%d", prefix, i);
        const struct registration registration = {
            .kind = HANDLER_REQUEST, .path = span_text(path), .concurrency = concurrency};
        message_encode(&registration_schema, &registration, KIND_REGISTER, 0, 1, 0, &writer);
    }
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
    return client;
}

static void start_alone(void)
{
    cluster_start(0);
    cluster_wait_ms(3000);
}

static void close_session(uint32_t client)
{
    const struct command command = {.verb = COMMAND_CLOSE,
                                    .session = cluster_clients[client].session};
    cr_assert_eq(cluster_command(cluster_open(0, NULL, NULL), &command, 2).code, ERROR_OK);
}

static void answer(uint32_t worker, enum error outcome)
{
    const struct response response = {.outcome = outcome, .type = VALUE_STRING};
    const struct message *request = cluster_find(worker, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    uint64_t correlation = request->correlation;
    cluster_forget(worker);
    cluster_say(worker, KIND_RESPONSE, correlation, &response_schema, &response, (struct span){0});
}

static void call(uint32_t caller, uint64_t correlation, uint32_t timeout_ms)
{
    const struct request request = {
        .path = span_text("jobs/7"), .type = VALUE_STRING, .timeout_ms = timeout_ms};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text("x"));
}

/* Returns how many rows of HANDLER_STATS have that subject, and the last of them in *last. */
static unsigned count_rows(uint32_t node, bool with_details, enum handler_row_subject subject,
                           struct handler_row *last)
{
    const struct command command = {.verb = COMMAND_HANDLER_STATS, .with_details = with_details};
    struct node_answer answers[CLUSTER_NODES];
    struct handler_row row;
    enum error error;
    unsigned count = 0;
    uint32_t asker = cluster_open(node, NULL, NULL);
    cr_assert(cluster_command(asker, &command, 2).is_complete);
    for (size_t i = cluster_answers(asker, 2, answers, CLUSTER_NODES); i-- > 0;) {
        while (schema_group_next(&handler_row_schema, &answers[i].rows, &row, &error)) {
            if (row.subject == subject) {
                *last = row;
                count++;
            }
        }
        cr_assert_eq(error, ERROR_OK);
    }
    return count;
}

Test(handler_load, counters_continue_when_workers_are_replaced)
{
    start_alone();
    uint32_t caller = cluster_open(0, NULL, NULL);
    for (uint64_t round = 1; round <= 3; round++) {
        uint32_t worker = open_worker(0, "jobs", 4);
        call(caller, round, 5000);
        const uint64_t *values = values_of(0, "jobs");
        cr_assert_eq(values[PATH_WORKERS], 1);
        cr_assert_eq(values[PATH_CONCURRENCY], 4);
        cr_assert_eq(values[PATH_BUSY], 1);
        answer(worker, ERROR_REJECTED);
        sample(0);
        close_session(worker);
        values = values_of(0, "jobs");
        for (int gauge = 0; gauge < PATH_GAUGES; gauge++)
            cr_assert_eq(values[gauge], 0);
        cr_assert_eq(values[PATH_REQUESTS], round);
        cr_assert_eq(values[PATH_ERRORS], round);
        cr_assert_eq(values[PATH_BUSY_US], round * 1000000);
    }
    cluster_wait_ms(11 * 60 * 1000);
    cr_assert_null(values_of(0, "jobs"));
    cr_assert_eq(stats.ended_paths[0].values[PATH_REQUESTS], 3);
}

Test(handler_load, a_running_job_counts_as_busy_time)
{
    start_alone();
    uint32_t worker = open_worker(0, "jobs", 1);
    call(cluster_open(0, NULL, NULL), 1, 60000);
    for (uint64_t second = 1; second <= 3; second++) {
        /* The node's clock stands at its last input. */
        uint64_t busy_us = values_of(0, "jobs")[PATH_BUSY_US];
        cr_assert(busy_us > (second - 1) * 1000000 && busy_us <= second * 1000000);
    }
    answer(worker, ERROR_OK);
    cr_assert_eq(values_of(0, "jobs")[PATH_BUSY_US], 3000000);
}

Test(handler_load, many_paths_are_summed_up_and_leave_room_for_limited_ones)
{
    char long_path[STATS_PATH_BYTES_MAX + 2] = {0};
    memset(long_path, 'x', STATS_PATH_BYTES_MAX + 1);
    long_path[100] = '/';
    start_alone();
    open_worker(0, long_path, 1);
    send_register(cluster_open(0, NULL, NULL), HANDLER_DIRECT, "chat", 0);
    open_with_paths("devices", 200, 0);
    sample(0);
    cr_assert_eq(stats.paths_count, STATS_PATHS_MAX / 2);
    cr_assert_eq(stats.other_paths[0].values[PATH_WORKERS], 151);
    open_with_paths("jobs", 60, 2);
    cr_assert_eq(values_of(0, "jobs/0")[PATH_CONCURRENCY], 2);
    cr_assert_eq(stats.paths_count, STATS_PATHS_MAX);
    cr_assert_eq(stats.other_paths[0].values[PATH_WORKERS], 161);
    cr_assert_eq(stats.other_paths[0].values[PATH_CONCURRENCY], 21);
}

Test(handler_load, a_path_that_gets_a_series_late_leaves_its_past_in_the_sum)
{
    start_alone();
    uint32_t devices = open_with_paths("devices", STATS_PATHS_MAX, 1);
    uint32_t worker = open_worker(0, "jobs", 1), caller = cluster_open(0, NULL, NULL);
    call(caller, 1, 5000);
    answer(worker, ERROR_OK);
    cr_assert_null(values_of(0, "jobs"));
    close_session(devices);
    sample(0);
    for (int second = 0; second < 11 * 60; second++) {
        cluster_say(worker, KIND_PING, 2, NULL, NULL, (struct span){0});
        cluster_forget(worker);
        sample(0);
    }
    cr_assert_not_null(values_of(0, "jobs"));
    cr_assert_eq(stats.paths[0].values[PATH_REQUESTS], 0);
    cr_assert_eq(stats.other_paths[0].values[PATH_REQUESTS], 1);
    cr_assert_eq(stats.other_paths[0].values[PATH_WORKERS], 0);
}

static uint64_t sample_all_workers(void)
{
    sample(0);
    uint64_t workers = stats.other_paths[0].values[PATH_WORKERS];
    for (uint32_t i = 0; i < stats.paths_count; i++)
        workers += stats.paths[i].values[PATH_WORKERS];
    return workers;
}

Test(handler_load, thousands_of_workers_take_several_samples_and_stay_counted)
{
    uint32_t clients[5];
    start_alone();
    for (int i = 0; i < 5; i++)
        clients[i] = open_with_paths("devices", 1000, 0);
    cr_assert_lt(sample_all_workers(), 5000);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(sample_all_workers(), 5000);
    close_session(clients[1]);
    sample(0);
    cr_assert_eq(sample_all_workers(), 4000);
}

Test(handler_load, requests_wait_and_are_refused_on_the_node_of_their_caller)
{
    struct handler_row row = {0};
    cluster_pair();
    uint32_t worker = open_worker(1, "jobs", 1), caller = cluster_open(0, NULL, NULL);
    send_register(worker, HANDLER_DIRECT, "chat", 0);
    call(caller, 1, 60000);
    cluster_wait_ms(1000);
    answer(worker, ERROR_OK);
    for (uint64_t correlation = 2; correlation <= 4; correlation++)
        call(caller, correlation, 60000);
    call(caller, 5, 200);
    cluster_wait_ms(300);
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_OVERLOADED);

    const uint64_t *values = values_of(0, "jobs");
    cr_assert_eq(values[PATH_WORKERS], 0);
    cr_assert_eq(values[PATH_WAITING], 2);
    cr_assert_geq(values[PATH_QUEUED], 2);
    cr_assert_eq(values[PATH_REFUSED], 1);
    values = values_of(1, "jobs");
    cr_assert_eq(values[PATH_BUSY], 1);
    cr_assert_eq(values[PATH_WAITING] + values[PATH_REFUSED], 0);

    cr_assert_eq(count_rows(1, true, HANDLER_ROW_QUEUE, &row), 1);
    cr_assert(row.waiting == 2 && row.refused == 1);
    cr_assert_eq(count_rows(0, true, HANDLER_ROW_REGISTRATION, &row), 1);
    cr_assert(row.concurrency == 1 && row.in_flight == 1);
    /* Released clients would take a queue for a handler. */
    cr_assert_eq(count_rows(0, false, HANDLER_ROW_QUEUE, &row), 0);
    cr_assert_eq(count_rows(0, false, HANDLER_ROW_REGISTRATION, &row), 2);
}

Test(handler_load, a_failing_worker_is_reported_by_the_node_that_avoids_it)
{
    struct handler_row row = {0};
    cluster_pair();
    uint32_t good = open_worker(1, "jobs", 0), bad = open_worker(1, "jobs", 0);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cr_assert_eq(count_rows(1, true, HANDLER_ROW_AVOIDED, &row), 0);
    for (uint64_t correlation = 1; correlation <= 100; correlation++) {
        cluster_forget(caller);
        call(caller, correlation, 5000);
        cluster_wait_ms(10);
        bool is_bad = cluster_find(bad, KIND_REQUEST, 0) != NULL;
        answer(is_bad ? bad : good, is_bad ? ERROR_HANDLER_ERROR : ERROR_OK);
    }
    cr_assert_eq(count_rows(1, true, HANDLER_ROW_AVOIDED, &row), 1);
    cr_assert_eq(row.session.serial, cluster_clients[bad].session.serial);
    cr_assert_eq(count_rows(1, false, HANDLER_ROW_AVOIDED, &row), 0);
}

/* ---- outcomes and durations (mesh/requests/request_metrics.h) ---- */

/* Returns the totals of a series in the last sample, or NULL. */
static const struct request_totals *totals_of(const struct request_stats *table, const char *path,
                                              const char *version)
{
    for (const struct request_series *at = table->series; at < table->series + table->count; at++) {
        if (span_equal(span_of(at->path, at->path_bytes), span_text(path)) &&
            span_equal(span_of(at->version, at->version_bytes), span_text(version)))
            return &at->totals;
    }
    return NULL;
}

#define OUTCOMES(totals, name) ((totals)->outcomes[COUNTER_requests_##name - COUNTER_requests_ok])

static void call_path(uint32_t caller, uint64_t correlation, const char *path, uint8_t type)
{
    const struct request request = {.path = span_text(path), .type = type, .timeout_ms = 500};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text("x"));
}

Test(handler_load, outcomes_count_under_the_registered_path_from_zero)
{
    cluster_pair();
    uint32_t worker = open_worker(1, "jobs", 1), caller = cluster_open(0, NULL, NULL);
    sample(0);
    cr_assert_eq(OUTCOMES(totals_of(&stats.callers, "jobs", ""), ok), 0);
    call(caller, 1, 60000);
    call(caller, 2, 200);                        /* waits for the only slot */
    call_path(caller, 3, "jobs/8", VALUE_INT64); /* is refused on arrival */
    call_path(caller, 4, "invented/by/the/caller", VALUE_STRING);
    cluster_wait_ms(300);
    answer(worker, ERROR_OK);
    cluster_wait_ms(10);
    const struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text("jobs")};
    cluster_say(worker, KIND_UNREGISTER, 2, &registration_schema, &registration, (struct span){});
    cluster_wait_ms(1000);
    call(caller, 5, 200);
    sample(0);
    const struct request_totals *jobs = totals_of(&stats.callers, "jobs", "");
    cr_assert_eq(stats.callers.count, 1);
    cr_assert(OUTCOMES(jobs, ok) == 1 && OUTCOMES(jobs, overloaded) == 1);
    cr_assert(OUTCOMES(jobs, other) == 1 && OUTCOMES(jobs, no_handler) == 1);
    cr_assert_eq(OUTCOMES(&stats.callers.sums[REQUEST_SUM_UNKNOWN], no_handler), 1);
    cr_assert_geq(jobs->durations.sum_ns, UINT64_C(300000000));
    uint64_t sum_ns = stats.requests.sum_ns;

    cluster_wait_ms(11 * 60 * 1000);
    sample(0);
    cr_assert_eq(stats.callers.count, 0);
    cr_assert_eq(OUTCOMES(&stats.callers.sums[REQUEST_SUM_ENDED], ok), 1);
    cr_assert(sum_ns > 0 && stats.requests.sum_ns == sum_ns);
}

Test(handler_load, a_path_that_is_called_replaces_an_idle_one)
{
    start_alone();
    open_with_paths("devices", 200, 0);
    sample(0);
    uint32_t worker = open_worker(0, "jobs", 0), caller = cluster_open(0, NULL, NULL);
    sample(0);
    cr_assert_null(totals_of(&stats.callers, "jobs", ""));
    call(caller, 1, 5000);
    answer(worker, ERROR_OK);
    for (int i = 199; i >= 0; i--) {
        char path[32];
        (void)snprintf(path, sizeof path, "devices/%d", i);
        call_path(caller, 2 + (uint64_t)i, path, VALUE_STRING);
        cluster_say(caller, KIND_CANCEL, 2 + (uint64_t)i, NULL, NULL, (struct span){});
        cluster_forget(caller);
    }
    call_path(caller, 1, "devices/0", VALUE_INT64); /* is refused on arrival */
    sample(0);
    cr_assert_eq(OUTCOMES(&stats.callers.sums[REQUEST_SUM_OTHER], other), 1);
    cr_assert_eq(stats.callers.count, STATS_PATHS_MAX / 2);
    cr_assert_eq(OUTCOMES(totals_of(&stats.callers, "jobs", ""), ok), 1);
    cr_assert_eq(OUTCOMES(&stats.callers.sums[REQUEST_SUM_OTHER], cancelled), 151);
    open_with_paths("pools", 60, 1);
    sample(0);
    cr_assert(stats.callers.count == STATS_PATHS_MAX && stats.workers.count == STATS_PATHS_MAX);
}

Test(handler_load, each_version_has_its_own_series_including_its_crash)
{
    start_alone();
    const struct registration registration = {
        .kind = HANDLER_REQUEST, .path = span_text("jobs"), .version = span_text("2.0")};
    uint32_t canary = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_say(canary, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){});
    cluster_wait_ms(500);
    call(caller, 1, 5000);
    answer(canary, ERROR_HANDLER_ERROR);
    call(caller, 2, 5000);
    close_session(canary);
    uint32_t worker = open_worker(0, "jobs", 0);
    call(caller, 3, 5000);
    answer(worker, ERROR_OK);
    sample(0);
    const struct request_totals *totals = totals_of(&stats.workers, "jobs", "2.0");
    cr_assert(OUTCOMES(totals, handler_error) == 1 && OUTCOMES(totals, handler_lost) == 1);
    cr_assert(OUTCOMES(totals, ok) == 0 &&
              OUTCOMES(totals_of(&stats.workers, "jobs", ""), ok) == 1);
    for (int second = 0; second < 11 * 60; second++) {
        cluster_say(worker, KIND_PING, 2, NULL, NULL, (struct span){});
        cluster_forget(worker);
        sample(0);
    }
    cr_assert(stats.workers.count == 1 && totals_of(&stats.workers, "jobs", "") != NULL);
}
