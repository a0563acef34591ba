/* test_request_history.c - what the history keeps when it is flooded. */
#include <criterion/criterion.h>

#include "mesh/sessions/request_history.h"

static struct context context;
static struct request_history *history;
static uint64_t last_request;

static void set_up(void)
{
    context = (struct context){.instance = 7, .memory.limit[MEMORY_TABLES] = UINT64_MAX};
    history = request_history_new(&context);
    cr_assert_not_null(history);
}

static void tear_down(void)
{
    request_history_destroy(&history);
    cr_assert_eq(context.memory.used[MEMORY_TABLES], 0);
}

TestSuite(request_history, .init = set_up, .fini = tear_down);

static void wait_ms(uint64_t ms)
{
    context.now_ns += ms * MS_NS;
    context.wall_ms += ms;
}

/* The row has its outcome as `cause`, and its key as `position`. */
static void offer(enum error outcome, uint64_t key, uint64_t took_us)
{
    const struct request_category category = {outcome, key};
    if (request_history_admit(history, category, took_us, 1))
        request_history_add(history, category,
                            &(struct trace_row){.event = span_text("e"),
                                                .at_ms = context.wall_ms,
                                                .request = ++last_request,
                                                .cause = (uint8_t)outcome,
                                                .position = key,
                                                .took_us = took_us});
}

struct tally {
    uint64_t records, requests, fastest_us;
};

static struct tally tally(enum error outcome, uint64_t key)
{
    struct tally sum = {.fastest_us = UINT64_MAX};
    const struct trace_entry *entry;
    struct trace_row row;
    for (uint32_t i = 0; (entry = request_history_at(history, i)) != nullptr; i++) {
        cr_assert(trace_buffer_decode(entry, &row));
        if (row.cause != outcome || row.position != key)
            continue;
        sum.records++;
        sum.requests += row.count;
        sum.fastest_us = row.took_us < sum.fastest_us ? row.took_us : sum.fastest_us;
    }
    return sum;
}

static void flood(enum error outcome, uint64_t key, uint64_t keys)
{
    for (uint64_t i = 0; i < 3 * REQUEST_HISTORY_RECORDS; i++) {
        wait_ms(REQUEST_HISTORY_INTERVAL_MS);
        offer(outcome, key + i % keys, 20000);
    }
}

Test(request_history, a_flood_on_any_number_of_paths_spares_other_outcomes)
{
    offer(ERROR_TIMEOUT, 1, 1);
    flood(ERROR_REJECTED, 1, 1);
    flood(ERROR_NO_HANDLER, 1, UINT64_MAX);
    flood(ERROR_OK, 1, UINT64_MAX);
    cr_assert_eq(tally(ERROR_TIMEOUT, 1).records, 1);
    cr_assert_gt(tally(ERROR_REJECTED, 1).records, REQUEST_HISTORY_RECORDS / 4);
}

Test(request_history, a_flood_on_one_path_spares_the_others)
{
    offer(ERROR_TIMEOUT, 1, 1);
    flood(ERROR_TIMEOUT, 2, 1);
    flood(ERROR_TIMEOUT, 3, 1);
    offer(ERROR_TIMEOUT, 4, 1);
    flood(ERROR_TIMEOUT, 5, 2);
    cr_assert(tally(ERROR_TIMEOUT, 1).records == 1 && tally(ERROR_TIMEOUT, 4).records == 1);
    cr_assert_gt(tally(ERROR_TIMEOUT, 6).records, REQUEST_HISTORY_RECORDS / 5);
}

Test(request_history, failures_beyond_the_rate_are_counted)
{
    for (int i = 0; i < 10000; i++)
        offer(ERROR_OVERLOADED, 1, 1);
    cr_assert_eq(tally(ERROR_OVERLOADED, 1).records, REQUEST_HISTORY_BURST);
    cr_assert_eq(tally(ERROR_OVERLOADED, 1).requests, 10000);
    wait_ms(REQUEST_HISTORY_INTERVAL_MS);
    offer(ERROR_OVERLOADED, 1, 1);
    cr_assert_eq(tally(ERROR_OVERLOADED, 1).records, REQUEST_HISTORY_BURST + 1);
}

Test(request_history, each_path_keeps_its_slowest_of_each_period)
{
    offer(ERROR_OK, 2, 5);
    for (uint64_t i = 0; i < 1000; i++)
        offer(ERROR_OK, 1, 1000 + i * 7 % 1000);
    cr_assert_eq(tally(ERROR_OK, 1).records, REQUEST_HISTORY_SLOWEST);
    cr_assert_eq(tally(ERROR_OK, 1).fastest_us, 2000 - REQUEST_HISTORY_SLOWEST);
    cr_assert_eq(tally(ERROR_OK, 2).records, 1);
    wait_ms(REQUEST_HISTORY_PERIOD_MS);
    offer(ERROR_OK, 1, 9);
    cr_assert_eq(tally(ERROR_OK, 1).records, REQUEST_HISTORY_SLOWEST + 1);
}

Test(request_history, the_longest_row_fits_and_can_be_amended)
{
    static uint8_t letters[1024];
    for (size_t i = 0; i < sizeof letters; i += 2)
        memcpy(letters + i, "é", 2);
    const struct span text = span_of(letters, sizeof letters), word = span_of(letters, 128);
    const struct session_id id = {UINT64_MAX, UINT64_MAX};
    struct trace_row row = {.event = span_text(TRACE_CALL_FAILED),
                            .at_ms = UINT64_MAX,
                            .reason = span_text(error_name(ERROR_UNSATISFIED_CONSTRAINT)),
                            .traceparent = span_of(letters, TRACE_PARENT_BYTES - 1),
                            .request = UINT64_MAX};
    row.session = row.worker = id;
    row.path = row.detail = row.principal = row.name = row.address = row.transport = text;
    row.worker_node = word;
    row.took_us = row.waited_us = UINT64_MAX;
    request_history_add(history, (struct request_category){ERROR_TIMEOUT, 1}, &row);
    cr_assert_not(request_history_find(history, 1, &row));
    cr_assert(request_history_find(history, UINT64_MAX, &row));
    row.worker_name = row.worker_principal = word;
    row.ran_us = row.travelled_us = UINT64_MAX;
    request_history_amend(history, &row);
    cr_assert(request_history_find(history, UINT64_MAX, &row));
    cr_assert(row.ran_us == UINT64_MAX && row.path.bytes > 0 && row.worker_name.bytes > 0);
}
