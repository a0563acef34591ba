/* test_command_order.c - a command does not overtake its caller's acknowledged write. The caller is
 * on node 0, the topic's sequencer is node 1, and its link to the user's node 2 lags. */
#include "tests/unit/mesh/emit/emitters.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/topics/writers.h"

static uint32_t caller, user;
static struct span path;

TestSuite(command_order, .fini = cluster_end);

static void write_behind_slow_link(void)
{
    returners_cluster(3, 1);
    caller = cluster_open(0, nullptr, nullptr);
    user = cluster_open(2, "desk", "fx");
    path = writers_path(1, 0);
    cluster_say(user, KIND_SUBSCRIBE, 5, &subscription_schema,
                &(struct subscription){.selector = path}, (struct span){});
    cluster_wait_ms(100);
    cluster_forget(user);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    uint64_t write = writers_send(caller, (struct topic_set){.path = path}, "expired");
    cluster_wait_ms(5);
    cr_assert_eq(writers_result(caller, write).code, ERROR_OK);
    cr_assert_eq(cluster_letters(user, KIND_UPDATE), 0);
}

static void send_command(struct command command, uint64_t correlation)
{
    if (command.filter.bytes == 0)
        command.session = cluster_clients[user].session;
    cluster_say(caller, KIND_COMMAND, correlation, &command_schema, &command, (struct span){});
}

static void expect_success(uint64_t correlation)
{
    struct result result;
    const struct message *message = cluster_find(caller, KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_OK);
}

Test(command_order, the_user_receives_the_value_first)
{
    static const uint8_t verbs[] = {COMMAND_CLOSE, COMMAND_DISCONNECT, COMMAND_UNSUBSCRIBE};
    for (unsigned i = 0; i < 9; i++) {
        write_behind_slow_link();
        const struct command command = {
            .verb = verbs[i % 3],
            .selector = verbs[i % 3] == COMMAND_UNSUBSCRIBE ? path : (struct span){},
            .filter = span_text(i < 3 ? "" : "desk is 'fx'"),
            .expect_max = i >= 6};
        send_command(command, 9);
        cluster_wait_ms(100);
        cluster_release_all();
        cluster_wait_ms(100);
        expect_success(9);
        cr_assert_eq(cluster_letters(user, KIND_UPDATE), 1, "case %u", i);
        cr_assert_eq(cluster_count(2, COUNTER_commands_unordered), 0);
        cluster_end();
    }
}

Test(command_order, later_commands_of_the_caller_stay_behind)
{
    write_behind_slow_link();
    send_command((struct command){.verb = COMMAND_UNSUBSCRIBE, .selector = path}, 9);
    send_command((struct command){.verb = COMMAND_SUBSCRIBE, .selector = path}, 10);
    cluster_wait_ms(100);
    cluster_release_all();
    cluster_wait_ms(100);
    expect_success(10);
    cluster_forget(user);
    (void)writers_send(caller, (struct topic_set){.path = path}, "renewed");
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(user, KIND_UPDATE), 1);
}

Test(command_order, a_close_on_a_node_that_stays_behind_runs_but_is_no_success)
{
    for (unsigned i = 0; i < 3; i++) {
        struct node_answer answers[CLUSTER_NODES];
        struct result result;
        write_behind_slow_link();
        send_command((struct command){.verb = COMMAND_CLOSE,
                                      .filter = span_text(i == 0 ? "" : "desk is 'fx'"),
                                      .expect_max = i == 2,
                                      .timeout_ms = 200},
                     9);
        cluster_wait_ms(150);
        cr_assert_eq(cluster_count(2, COUNTER_commands_applied), 1);
        cr_assert_eq(cluster_count(2, COUNTER_commands_unordered), 1);
        cr_assert(cluster_heard(2, NOTICE_FIXED_LIMIT));
        const struct message *message = cluster_find(caller, KIND_RESULT, 9);
        cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
        cr_assert_eq(result.code, i == 0 ? ERROR_OUTCOME_UNKNOWN : ERROR_OK, "case %u", i);
        cr_assert(result.applied == 1 && !result.is_complete, "case %u", i);
        if (i > 0) {
            cr_assert_eq(cluster_answers(caller, 9, answers, CLUSTER_NODES), 3);
            cr_assert_eq(answers[2].code, ERROR_OUTCOME_UNKNOWN);
        }
        cluster_end();
    }
}

Test(command_order, a_node_that_stays_behind_and_has_no_match_reports_no_error)
{
    write_behind_slow_link();
    const struct command close = {
        .verb = COMMAND_CLOSE, .filter = span_text("desk is 'other'"), .timeout_ms = 200};
    struct result result;
    send_command(close, 9);
    cluster_wait_ms(150);
    const struct message *message = cluster_find(caller, KIND_RESULT, 9);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert(result.is_complete);
}
