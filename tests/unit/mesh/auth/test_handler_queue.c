/* test_handler_queue.c - tests that logins wait for limited and slow handlers, and are shed in
 * time. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/visitors.h"

enum { DECIDERS_MAX = 3, JOBS_MAX = 512, LOGINS_AT_MOST = 128 };

/* A handler of an older library: it decides every login in order, however late. */
struct decider {
    uint32_t client, workers, takes_ms;
    struct decision decision;
    uint32_t received, answered, most; /* most: unanswered at once */
    uint64_t numbers[JOBS_MAX], done_ms[JOBS_MAX];
};

static struct decider deciders[DECIDERS_MAX];
static uint32_t deciders_count, logins[LOGINS_AT_MOST], logins_count;

static void begin(void)
{
    cluster_begin();
    deciders_count = logins_count = 0;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.sessions_max = 512;
}

TestSuite(handler_queue, .init = begin, .fini = cluster_end);

#define CHAIN "anonymous,handler:corp,allow"

static struct decider *register_decider(uint32_t client, uint16_t concurrency, uint32_t workers,
                                        uint32_t takes_ms)
{
    const struct registration registration = {
        .kind = HANDLER_AUTHENTICATION, .path = span_text("corp"), .concurrency = concurrency};
    struct decider *decider = &deciders[deciders_count++];
    *decider = (struct decider){client, workers, takes_ms, .decision = {.code = DECISION_ALLOW}};
    cluster_say(client, KIND_REGISTER, 7, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(500);
    cr_assert_not_null(cluster_find(client, KIND_DONE, 7));
    cluster_forget(client);
    return decider;
}

static struct decider *add_decider(uint32_t node, uint16_t concurrency, uint32_t workers,
                                   uint32_t takes_ms)
{
    return register_decider(cluster_open(node, NULL, NULL), concurrency, workers, takes_ms);
}

static void receive_logins(struct decider *decider)
{
    const struct cluster_client *client = &cluster_clients[decider->client];
    for (size_t i = 0; i < client->unacked_count; i++) {
        uint32_t job = decider->received;
        uint64_t start_ms = cluster_now_ns / MS_NS;
        if (client->letters[i].message.kind != KIND_AUTHENTICATE)
            continue;
        cr_assert_lt(job, JOBS_MAX);
        if (job >= decider->workers && decider->done_ms[job - decider->workers] > start_ms)
            start_ms = decider->done_ms[job - decider->workers];
        decider->numbers[job] = client->letters[i].message.correlation;
        decider->done_ms[decider->received++] = start_ms + decider->takes_ms;
    }
    cluster_forget(decider->client);
    if (decider->received - decider->answered > decider->most)
        decider->most = decider->received - decider->answered;
}

static void run_ms(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += 5) {
        for (struct decider *at = deciders; at < deciders + deciders_count; at++) {
            receive_logins(at);
            while (at->answered < at->received &&
                   at->done_ms[at->answered] <= cluster_now_ns / MS_NS)
                cluster_say(at->client, KIND_DECISION, at->numbers[at->answered++],
                            &decision_schema, &at->decision, (struct span){0});
        }
        cluster_wait_ms(5);
    }
}

static void log_in(uint32_t node, uint32_t count)
{
    while (count-- > 0)
        logins[logins_count++] = visitors_hello(node, "device", "x");
}

static uint32_t count_answers(enum error answer)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < logins_count; i++)
        found += visitors_answer(logins[i]) == answer;
    return found;
}

/* Requires a denial, and returns its retry delay. */
static uint32_t retry_delay_of(uint32_t client)
{
    struct client_refused refused;
    cr_assert_eq(visitors_answer(client), ERROR_ACCESS_DENIED);
    cr_assert_eq(schema_decode(&client_refused_schema,
                               cluster_find(client, KIND_REFUSED, 0)->fields, &refused),
                 ERROR_OK);
    return refused.retry_after_ms;
}

/* ---- concurrency ---- */

Test(handler_queue, concurrency_holds_for_the_logins_of_all_nodes)
{
    visitors_city(3, CHAIN);
    const struct decider *decider = add_decider(0, 2, JOBS_MAX, 100);
    for (uint32_t node = 0; node < 3; node++)
        log_in(node, 10);
    run_ms(1800);
    cr_assert_eq(count_answers(ERROR_OK), 30);
    cr_assert_eq(decider->most, 2);
    cr_assert_eq(decider->received, 30);
}

Test(handler_queue, a_login_goes_to_whichever_handler_is_free)
{
    visitors_city(3, CHAIN);
    for (uint32_t node = 0; node < 3; node++)
        (void)add_decider(node, 1, JOBS_MAX, 1500);
    log_in(1, 1); /* node 0 does not know that this handler is busy */
    log_in(0, 2);
    run_ms(1700);
    cr_assert_eq(count_answers(ERROR_OK), 3);
}

Test(handler_queue, a_flood_at_the_handlers_node_does_not_starve_another_node)
{
    visitors_city(2, CHAIN);
    (void)add_decider(0, 1, 1, 100);
    log_in(0, 60);
    uint32_t ada = visitors_hello(1, "ada", "x");
    run_ms(100);
    log_in(0, 60);
    run_ms(2000);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(handler_queue, a_slot_stays_taken_until_the_answer_or_the_end_of_its_grace)
{
    visitors_city(1, CHAIN);
    struct decider *decider = add_decider(0, 1, JOBS_MAX, 500);
    cluster_disconnect(visitors_hello(0, "gone", "x"));
    log_in(0, 1);
    run_ms(1100);
    cr_assert(decider->most == 1 && count_answers(ERROR_OK) == 1);
    decider->takes_ms = 100000;
    log_in(0, 1);
    run_ms(2100);
    log_in(0, 1);
    run_ms(2100);
    cr_assert_eq(decider->received, 3, "the login that has timed out still runs");
    cluster_wait_ms(REGISTRATION_SLOT_GRACE_MS);
    log_in(0, 1);
    run_ms(10);
    cr_assert_eq(decider->received, 4);
}

Test(handler_queue, the_end_of_a_busy_handler_admits_no_waiting_login)
{
    visitors_city(2, CHAIN);
    const struct decider *decider = add_decider(0, 1, 1, 1000);
    log_in(0, 12);
    log_in(1, 12);
    run_ms(50);
    cluster_disconnect(decider->client);
    cluster_wait_ms(100);
    cr_assert_eq(count_answers(ERROR_ACCESS_DENIED), 24);
}

Test(handler_queue, addresses_take_turns)
{
    visitors_city(1, CHAIN);
    (void)add_decider(0, 1, 1, 100);
    log_in(0, 60);
    cluster_address = "192.0.2.1";
    uint32_t ada = visitors_hello(0, "ada", "x");
    run_ms(350);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

/* ---- pacing ---- */

Test(handler_queue, a_serial_handler_gets_only_what_it_can_decide_in_time)
{
    visitors_city(3, CHAIN);
    const struct decider *decider = add_decider(0, 0, 1, 50);
    for (uint32_t node = 0; node < 3; node++)
        log_in(node, 40);
    run_ms(1900);
    cr_assert_eq(count_answers(ERROR_NOT_READY), decider->received - decider->answered,
                 "the others were denied early");
    run_ms(200);
    cr_assert_geq(count_answers(ERROR_OK), 30);
    cr_assert_leq(decider->received, count_answers(ERROR_OK) + 2, "hardly any work is wasted");
    uint32_t earliest_ms = UINT32_MAX, latest_ms = 0;
    for (uint32_t i = 0; i < logins_count; i++) {
        uint32_t ms = visitors_answer(logins[i]) == ERROR_OK ? 2000 : retry_delay_of(logins[i]);
        earliest_ms = ms < earliest_ms ? ms : earliest_ms;
        latest_ms = ms > latest_ms ? ms : latest_ms;
    }
    cr_assert(earliest_ms >= 1000 && earliest_ms < 1500 && latest_ms > 2500, "retries are spread");
    cr_assert_gt(cluster_count(1, COUNTER_logins_shed), 0);
    cr_assert_eq(cluster_nodes[1].logins_failed, 0);
}

Test(handler_queue, a_slow_parallel_handler_is_not_throttled)
{
    for (uint32_t node = 0; node < 2; node++) {
        cluster_end();
        begin();
        visitors_city(2, CHAIN);
        (void)add_decider(0, 0, JOBS_MAX, 1800);
        static const uint32_t bursts[] = {60, 1, 1, 1, 60};
        for (size_t i = 0; i < sizeof bursts / sizeof bursts[0]; i++) {
            log_in(node, bursts[i]);
            run_ms(2000);
            cr_assert_eq(count_answers(ERROR_OK), logins_count, "burst %zu", i);
        }
    }
}

Test(handler_queue, a_backend_that_becomes_slow_but_stays_parallel_is_not_throttled)
{
    visitors_city(1, CHAIN);
    struct decider *decider = add_decider(0, 0, JOBS_MAX, 10);
    for (uint32_t i = 0; i < 120; i++) {
        decider->takes_ms = i < 10 ? 10 : 1500;
        log_in(0, 1);
        run_ms(50);
    }
    run_ms(2000);
    cr_assert_geq(count_answers(ERROR_OK), 120);
}

Test(handler_queue, abstaining_never_comes_early)
{
    cluster_nodes[0].config.auth_timeout_abstains = true;
    visitors_city(1, CHAIN);
    struct decider *decider = add_decider(0, 1, 1, 600);
    decider->decision.code = DECISION_DENY;
    log_in(0, 20);
    run_ms(1990);
    cr_assert_eq(count_answers(ERROR_OK), 0);
    run_ms(50);
    cr_assert_eq(count_answers(ERROR_OK), 20 - decider->answered);
    cr_assert_gt(cluster_count(0, COUNTER_logins_shed), 0);
}

Test(handler_queue, overload_does_not_reveal_which_users_exist)
{
    visitors_city(1, "anonymous,users,handler:corp");
    struct decider *decider = add_decider(0, 1, 1, 600);
    decider->decision.code = DECISION_DENY;
    for (uint32_t i = 0; i < 10; i++) {
        log_in(0, 1);
        cluster_check(0, MESH_PASSWORD_UNKNOWN, "");
    }
    run_ms(2500);
    cr_assert_gt(cluster_count(0, COUNTER_logins_shed), 0);
    uint32_t failures = cluster_nodes[0].logins_failed, ada = visitors_hello(0, "ada", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    uint32_t nobody = visitors_hello(0, "nobody", "wrong");
    cluster_check(0, MESH_PASSWORD_UNKNOWN, "");
    run_ms(700);
    cr_assert(retry_delay_of(ada) > 0 && retry_delay_of(nobody) > 0);
    cr_assert_eq(cluster_nodes[0].logins_failed, failures + 2, "guesses still count");
    cluster_wait_ms(6000);
    ada = visitors_hello(0, "ada", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_eq(retry_delay_of(ada), 0);
}

Test(handler_queue, only_the_handlers_program_passes_its_overloaded_step)
{
    visitors_city(1, "handler:corp,users");
    uint32_t program = visitors_hello(0, "gate", "x");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(visitors_answer(program), ERROR_OK);
    (void)register_decider(program, 1, 1, 1500);
    log_in(0, 5);
    uint32_t second = visitors_hello(0, "gate", "x"), ada = visitors_hello(0, "ada", "x");
    run_ms(2100);
    cr_assert_gt(retry_delay_of(ada), 0);
    cr_assert_eq(cluster_checks_count, 1);
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(visitors_answer(second), ERROR_OK);
}

Test(handler_queue, a_guest_that_may_be_the_handlers_program_does_not_wait_for_the_queue)
{
    visitors_city(1, "handler:corp,anonymous");
    (void)add_decider(0, 1, 1, 100);
    log_in(0, 60);
    uint32_t program = visitors_hello(0, "", "");
    run_ms(250);
    cr_assert_eq(visitors_answer(program), ERROR_OK);
}

/* ---- "retry later" ---- */

static const struct decision later = {.code = DECISION_DENY, .retry = DECISION_RETRY_LATER};

/* Starts a city in which any step without a decision would admit the login. */
static struct decider *begin_open_city(struct decision local, uint32_t takes_ms)
{
    cluster_end();
    begin();
    cluster_nodes[0].config.auth_timeout_abstains = true;
    visitors_city(2, CHAIN);
    add_decider(0, 0, 1, 500)->decision = local;
    return add_decider(1, 0, 1, takes_ms);
}

Test(handler_queue, after_retry_later_another_handler_decides)
{
    (void)begin_open_city(later, 10);
    log_in(0, 1);
    run_ms(600);
    cr_assert_eq(count_answers(ERROR_OK), 1);
    begin_open_city(later, 10)->decision.code = DECISION_DENY;
    log_in(0, 1);
    run_ms(600);
    cr_assert_eq(retry_delay_of(logins[0]), 0);
}

Test(handler_queue, retry_later_stands_unless_the_other_handler_decides)
{
    enum { IS_SLOW, IS_LOST, POSTPONES, CASES };
    for (int other = 0; other < CASES; other++) {
        struct decider *second = begin_open_city(later, other == POSTPONES ? 10 : 1700);
        if (other == POSTPONES)
            second->decision = later;
        log_in(0, 1);
        run_ms(600);
        cr_assert_eq(second->received, 1);
        if (other == IS_LOST)
            cluster_disconnect(second->client);
        cluster_wait_ms(1450); /* both handlers share one timeout */
        cr_assert_gt(retry_delay_of(logins[0]), 0, "case %d", other);
        cr_assert(deciders[0].received == 1 && cluster_nodes[0].logins_failed == 0);
    }
}

Test(handler_queue, a_failure_is_not_retried)
{
    const struct decision failure = {.code = DECISION_DENY, .retry = DECISION_RETRY_FAILED};
    const struct decider *second = begin_open_city(failure, 10);
    log_in(0, 1);
    run_ms(600);
    cr_assert_gt(retry_delay_of(logins[0]), 0);
    cr_assert(second->received == 0 && cluster_nodes[0].logins_failed == 1);
}

/* Logs in once a second, and returns whether the condition is active in the end. */
static bool are_logins_refused_after(uint32_t seconds)
{
    struct mesh *mesh = cluster_nodes[0].mesh;
    unsigned number = 0;
    while (seconds-- > 0) {
        log_in(0, 1);
        run_ms(20);
        cluster_wait_ms(980);
        conditions_review(mesh);
    }
    while (strcmp(conditions_name(number), "logins-refused") != 0)
        number++;
    return mesh->conditions.all[number].state == CONDITION_ACTIVE;
}

Test(handler_queue, lasting_refusals_raise_a_condition)
{
    visitors_city(1, CHAIN);
    struct decider *decider = add_decider(0, 0, 1, 5);
    decider->decision = later;
    cr_assert_not(are_logins_refused_after(15));
    cr_assert(are_logins_refused_after(20));
    decider->decision.retry = DECISION_RETRY_NEVER;
    cr_assert_not(are_logins_refused_after(21), "wrong passwords are no outage");
}

Test(handler_queue, the_metrics_show_waiting_and_shed_logins_by_handler)
{
    static struct mesh_stats stats;
    visitors_city(2, CHAIN);
    (void)add_decider(1, 1, JOBS_MAX, 60000);
    log_in(0, 5);
    run_ms(500);
    mesh_get_stats(cluster_nodes[0].mesh, &stats);
    cr_assert(stats.paths_count == 1 && stats.paths[0].kind == HANDLER_AUTHENTICATION);
    cr_assert_geq(stats.paths[0].values[PATH_WAITING], 3);
    run_ms(2000);
    mesh_get_stats(cluster_nodes[0].mesh, &stats);
    cr_assert_eq(stats.paths[0].values[PATH_WAITING], 0);
    cr_assert_eq(stats.paths[0].values[PATH_REFUSED], cluster_count(0, COUNTER_logins_shed));
    cr_assert_geq(stats.paths[0].values[PATH_REFUSED], 3);
}
