/* test_command_coverage_lost.c - tests what results report once a node is lost for
 * sessions.reconnect. The client's session is on LOST, and both other nodes have a replica. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/returners.h"

enum { NEAR, OTHER, LOST, CALL = 2, DETECTION_MS = 10000 };

static struct returner client;
static uint32_t asker;

static void begin(void)
{
    returners_cluster(3, 2);
    asker = cluster_open(NEAR, NULL, NULL);
    client = returners_open(LOST, "fx");
    cluster_wait_ms(500);
}

TestSuite(lost_node_results, .init = begin, .fini = cluster_end);

static void call(enum kind kind, const struct schema *schema, const void *fields, struct span body,
                 enum kind reply_kind, const struct schema *reply_schema, void *reply)
{
    cluster_forget(asker);
    cluster_say(asker, kind, CALL, schema, fields, body);
    for (int ms = 0; ms < 12000 && cluster_find(asker, reply_kind, CALL) == NULL; ms += 10)
        cluster_wait_ms(10);
    const struct message *message = cluster_find(asker, reply_kind, CALL);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(reply_schema, message->fields, reply), ERROR_OK);
}

static struct result run(struct command command)
{
    struct result result;
    if (session_id_is_none(command.session))
        command.filter = span_text("desk is 'fx'");
    call(KIND_COMMAND, &command_schema, &command, (struct span){0}, KIND_RESULT, &result_schema,
         &result);
    return result;
}

#define RUN(...) run((struct command){__VA_ARGS__})

static struct response broadcast(void)
{
    const struct request request = {.path = span_text("notice"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 1000,
                                    .filter = span_text("desk is 'fx'")};
    struct response response;
    call(KIND_REQUEST, &request_schema, &request, span_text("x"), KIND_RESPONSE, &response_schema,
         &response);
    return response;
}

static void crash(void)
{
    cluster_crash(LOST);
    cluster_refuse(LOST);
    cluster_wait_ms(DETECTION_MS);
}

static void crash_long_ago(void)
{
    crash();
    cluster_wait_ms(RETURNER_RECONNECT_MS);
}

static enum error return_late(void)
{
    returners_hello(&client, OTHER);
    cluster_wait_ms(4000);
    return returners_answer(&client);
}

Test(lost_node_results, a_client_that_never_returns_is_awaited_only_for_the_reconnect_time)
{
    crash();
    cr_expect_eq(broadcast().outcome, ERROR_CLUSTER_ROUTING);
    cr_expect_not(RUN(.verb = COMMAND_LIST_SESSIONS).is_complete);
    cluster_wait_ms(RETURNER_RECONNECT_MS);
    cr_expect_eq(broadcast().outcome, ERROR_OK);
    cr_expect(RUN(.verb = COMMAND_LIST_SESSIONS).is_complete);
    cr_expect(RUN(.verb = COMMAND_CLOSE, .dry_run = true).is_complete);
    cr_expect_eq(return_late(), ERROR_OK, "queries leave the replica alone");
}

Test(lost_node_results, a_late_client_continues_with_the_changes_made_meanwhile)
{
    uint8_t role[16];
    struct writer roles;
    writer_init(&roles, role, sizeof role);
    schema_group_encode(&role_schema, &(struct role){span_text("op")}, &roles);
    crash_long_ago();
    cr_assert(
        RUN(.verb = COMMAND_CHANGE_ROLES, .add_roles = span_of(role, sizeof role - roles.left))
            .is_complete);
    returners_move(&client, OTHER);
    cluster_wait_ms(500);
    cr_assert_str_eq(returners_property(asker, &client, "$Roles"), "\"op\"");
}

/* Returns whether a node reports, in the last result, that it has changed replicas. */
static bool has_changed_replicas(void)
{
    struct node_answer answers[CLUSTER_NODES];
    bool has_changed = false;
    for (size_t i = cluster_answers(asker, CALL, answers, CLUSTER_NODES); i > 0; i--)
        has_changed = has_changed || answers[i - 1].has_changed_replicas;
    return has_changed;
}

Test(lost_node_results, a_change_of_replicas_is_reported_although_they_are_not_counted)
{
    crash();
    (void)RUN(.verb = COMMAND_CLOSE, .dry_run = true);
    cr_expect_not(has_changed_replicas());
    (void)RUN(.verb = COMMAND_DISCONNECT);
    cr_expect_not(has_changed_replicas());
    cr_expect_eq(RUN(.verb = COMMAND_SET_CONFLATED).matched, 0);
    cr_expect(has_changed_replicas());
    cr_expect_eq(RUN(.verb = COMMAND_CLOSE).matched, 0);
    cr_expect(has_changed_replicas());
    (void)RUN(.verb = COMMAND_CLOSE);
    cr_expect_not(has_changed_replicas(), "the session has ended");
}

Test(lost_node_results, a_late_client_does_not_undo_a_close)
{
    crash_long_ago();
    cr_assert(RUN(.verb = COMMAND_CLOSE).is_complete);
    cr_assert_neq(return_late(), ERROR_OK);
}

/* The replica was not counted, so it gets neither a tombstone nor the change. */
Test(lost_node_results, a_late_client_does_not_undo_a_close_with_an_expected_count)
{
    crash_long_ago();
    const struct result result = RUN(.verb = COMMAND_CLOSE, .expect_max = 5);
    cr_assert(result.code == ERROR_OK && result.is_complete);
    cr_assert_eq(return_late(), ERROR_NO_SUCH_SESSION);
}

Test(lost_node_results, a_late_client_does_not_continue_without_a_change_that_has_succeeded)
{
    crash_long_ago();
    const struct result result = RUN(.verb = COMMAND_SET_CONFLATED, .expect_max = 5);
    cr_assert(result.code == ERROR_OK && result.is_complete);
    cr_assert_eq(return_late(), ERROR_NO_SUCH_SESSION);
}

static void expect_silent(const char *names, bool is_complete)
{
    const struct result result = RUN(.verb = COMMAND_SET_CONFLATED);
    cr_expect_eq(result.is_complete, is_complete);
    cr_expect(span_equal(result.silent_nodes, span_text(names)));
    cr_expect(span_equal(RUN(.verb = COMMAND_LIST_SESSIONS).silent_nodes, span_text(names)));
    const struct response response = broadcast();
    cr_expect_eq(response.outcome == ERROR_OK, is_complete);
    cr_expect(span_equal(response.silent_nodes, span_text(names)));
}

Test(lost_node_results, a_silent_node_is_named_until_it_returns)
{
    cluster_cut_off(LOST);
    cluster_wait_ms(DETECTION_MS);
    expect_silent("c", false);
    cluster_wait_ms(RETURNER_RECONNECT_MS);
    expect_silent("c", true);
    cluster_heal(LOST);
    cluster_wait_ms(60000);
    expect_silent("", true);
}

Test(lost_node_results, a_crashed_node_is_not_silent)
{
    crash_long_ago();
    expect_silent("", true);
}

Test(lost_node_results, a_node_that_restarts_after_the_reconnect_time_names_a_silent_one_too)
{
    cluster_cut_off(LOST);
    cluster_wait_ms(DETECTION_MS + RETURNER_RECONNECT_MS);
    cluster_crash(OTHER);
    cluster_refuse(OTHER);
    cluster_wait_ms(DETECTION_MS);
    cluster_nodes[OTHER].config.random_seed[1]++; /* a new instance */
    cluster_start(OTHER);
    cluster_wait_ms(30000);
    asker = cluster_open(OTHER, NULL, NULL);
    expect_silent("c", true);
}

Test(lost_node_results, a_session_of_a_silent_node_is_gone_but_not_denied)
{
    const struct command by_id = {.verb = COMMAND_GET_PROPERTIES, .session = client.session};
    cluster_cut_off(LOST);
    cluster_wait_ms(DETECTION_MS);
    struct result result = run(by_id);
    cr_expect(result.code == ERROR_CLUSTER_ROUTING && !result.is_gone);
    cluster_wait_ms(RETURNER_RECONNECT_MS);
    result = run(by_id);
    cr_expect(result.code == ERROR_CLUSTER_ROUTING && result.is_gone);
    cluster_heal(LOST);
    cluster_wait_ms(60000);
    result = run(by_id);
    cr_expect(result.code == ERROR_OK && !result.is_gone);
}
