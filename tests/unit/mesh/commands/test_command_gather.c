/* test_command_gather.c - a command by filter changes exactly the sessions that match, on every
 * node, and reports each node's part. With an expected count, it changes nothing unless the count
 * holds. */
#include <criterion/criterion.h>

#include "proto/topic.h"
#include "tests/unit/mesh/heard_events.h"

TestSuite(command_gather, .init = cluster_begin, .fini = cluster_end);

static struct result tell(uint32_t client, const struct command *command, uint64_t correlation)
{
    return cluster_command(client, command, correlation);
}

static struct result close_matching(uint32_t client, const char *filter, uint64_t correlation)
{
    struct command command = {.verb = COMMAND_CLOSE, .filter = span_text(filter)};
    return tell(client, &command, correlation);
}

Test(command_gather, close_those_that_match_on_every_node_and_no_others)
{
    cluster_pair();
    uint32_t trial_a = cluster_open(0, "tier", "trial"), gold_a = cluster_open(0, "tier", "gold");
    uint32_t trial_b = cluster_open(1, "tier", "trial"), none_b = cluster_open(1, NULL, NULL);
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct result result = close_matching(asker, "tier is 'trial'", 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.matched, 2);
    cr_assert_eq(result.applied, 2);
    cr_assert_eq(result.failed, 0);
    cr_assert_eq(result.nodes_asked, 2);
    cr_assert(result.is_complete);
    cr_assert(cluster_clients[trial_a].is_cut && cluster_clients[trial_b].is_cut);
    cr_assert_not(cluster_clients[gold_a].is_cut || cluster_clients[none_b].is_cut);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    cr_assert_eq(answers[0].applied, 1);
    cr_assert_eq(answers[1].applied, 1);
    cr_assert_eq(close_matching(asker, "tier is 'trial'", 3).matched, 0);
}

Test(command_gather, that_fix_a_principal_find_its_sessions_and_no_others)
{
    cluster_pair();
    uint32_t trial_a = cluster_open(0, "tier", "trial"), gold_a = cluster_open(0, "tier", "gold");
    uint32_t trial_b = cluster_open(1, "tier", "trial"), asker = cluster_open(0, NULL, NULL);
    cr_assert_eq(close_matching(asker, "$Principal is 'ada'", 2).matched, 0);
    struct result result =
        close_matching(asker, "$Principal in ['', 'ada', 'bob'] and tier is 'trial'", 3);
    cr_assert_eq(result.applied, 2);
    cr_assert(cluster_clients[trial_a].is_cut && cluster_clients[trial_b].is_cut);
    cr_assert_not(cluster_clients[gold_a].is_cut);
    cr_assert_eq(close_matching(asker, "$Principal is '' and has tier", 4).applied, 1);
    cr_assert(cluster_clients[gold_a].is_cut);
}

Test(command_gather, a_filter_that_cannot_be_read_is_refused_with_its_place_and_no_peer_hears_of_it)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.filter = span_text("all and\nTier is Gold")};
    static const uint8_t verbs[] = {COMMAND_CLOSE, COMMAND_SET_CONFLATED, COMMAND_LIST_SESSIONS};
    for (size_t i = 0; i < sizeof verbs; i++) {
        struct client_error error;
        command.verb = verbs[i];
        cluster_say(asker, KIND_COMMAND, 10 + i, &command_schema, &command, (struct span){0});
        const struct message *message = cluster_find(asker, KIND_ERROR, 10 + i);
        cr_assert_not_null(message);
        cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
        cr_assert_eq(error.code, ERROR_INVALID_FILTER);
        cr_assert_eq(error.line, 2);
        cr_assert_eq(error.column, 9);
    }
    command.verb = COMMAND_LIST_SESSIONS;
    command.filter = (struct span){0};
    cluster_say(asker, KIND_COMMAND, 20, &command_schema, &command, (struct span){0});
    cr_assert_not_null(cluster_find(asker, KIND_ERROR, 20));
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 0);
}

Test(command_gather, arguments_are_judged_before_any_peer_hears_of_them)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_SET_PROPERTIES, .filter = span_text("all")};
    cr_assert_eq(tell(asker, &command, 2).code, ERROR_INVALID_ARGUMENT);
    command.verb = COMMAND_CHANGE_ROLES;
    cr_assert_eq(tell(asker, &command, 3).code, ERROR_INVALID_ARGUMENT);
    command.verb = COMMAND_CLOSE;
    command.session = cluster_clients[asker].session;
    cr_assert_eq(tell(asker, &command, 4).code, ERROR_INVALID_ARGUMENT);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 0);
}

Test(command_gather, the_asker_itself_is_closed_last_behind_its_answer)
{
    cluster_pair();
    uint32_t other = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct result result = close_matching(asker, "all", 2);
    cr_assert_eq(result.applied, 3);
    cr_assert(cluster_clients[other].is_cut && cluster_clients[far].is_cut &&
              cluster_clients[asker].is_cut);
    size_t last = cluster_clients[asker].unacked_count - 1;
    cr_assert_eq(cluster_clients[asker].letters[last].message.kind, KIND_GOODBYE);
    cr_assert_eq(cluster_clients[asker].letters[last - 1].message.kind, KIND_RESULT);
}

Test(command_gather, a_dry_run_counts_and_changes_nothing)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), far = cluster_open(1, "tier", "trial");
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .dry_run = true};
    struct result result = tell(asker, &command, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.matched, 2);
    cr_assert_eq(result.applied, 0);
    command.expect_max = 1;
    result = tell(asker, &command, 3);
    cr_assert_eq(result.code, ERROR_LIMIT_REACHED);
    cr_assert_eq(result.matched, 2);
    cr_assert_not(cluster_clients[near].is_cut || cluster_clients[far].is_cut);
    cr_assert_eq(cluster_count(0, COUNTER_commands_applied), 0);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), 0);
}

Test(command_gather, an_expectation_that_holds_is_applied_in_a_second_round)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), far = cluster_open(1, "tier", "trial");
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .expect_max = 2};
    struct result result = tell(asker, &command, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.matched, 2);
    cr_assert_eq(result.applied, 2);
    cr_assert(result.is_complete);
    cr_assert(cluster_clients[near].is_cut && cluster_clients[far].is_cut);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 2);
}

Test(command_gather, answers_that_come_twice_count_in_their_own_round)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), far = cluster_open(1, "tier", "trial");
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .expect_max = 2};
    cluster_repeats = true;
    struct result result = tell(asker, &command, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.matched, 2);
    cr_assert_eq(result.applied, 2);
    cr_assert_eq(result.failed, 0);
    cr_assert(cluster_clients[near].is_cut && cluster_clients[far].is_cut);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), 1);
}

Test(command_gather, an_expectation_that_is_passed_changes_nothing_anywhere)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), far = cluster_open(1, "tier", "trial");
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .expect_max = 1};
    struct result result = tell(asker, &command, 2);
    cr_assert_eq(result.code, ERROR_LIMIT_REACHED);
    cr_assert_eq(result.matched, 2);
    cr_assert_eq(result.applied, 0);
    cr_assert_not(cluster_clients[near].is_cut || cluster_clients[far].is_cut);
    cluster_wait_ms(
        6000); /* the pins are forgotten; the test cluster checks its nodes at each step */
}

Test(command_gather, with_an_expectation_and_a_silent_node_nothing_changes_anywhere)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), asker = cluster_open(0, NULL, NULL);
    cluster_break_forward(0, 1);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .expect_max = 9};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(asker, KIND_RESULT, 2));
    cluster_wait_ms(5000);
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_CLUSTER_ROUTING);
    cr_assert_not(result.is_complete);
    cr_assert_not(cluster_clients[near].is_cut);
}

Test(command_gather, a_silent_node_is_named_and_the_others_have_done_it)
{
    cluster_pair();
    uint32_t near = cluster_open(0, "tier", "trial"), asker = cluster_open(0, NULL, NULL);
    cluster_break_forward(0, 1);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'"), .timeout_ms = 1000};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert(cluster_clients[near].is_cut);
    cluster_wait_ms(1500);
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.applied, 1);
    cr_assert_not(result.is_complete);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    cr_assert(span_equal(answers[1].node, span_text("b")));
    cr_assert_eq(answers[1].code, ERROR_CLUSTER_ROUTING);
}

Test(command_gather, a_node_that_dies_ends_the_wait_at_once)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    cluster_break_forward(0, 1);
    struct command command = {.verb = COMMAND_SET_CONFLATED, .filter = span_text("all")};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(asker, KIND_RESULT, 2));
    cluster_crash(1);
    cr_assert_not_null(cluster_find(asker, KIND_RESULT, 2));
}

Test(command_gather, fixing_the_id_asks_one_session_and_changes_it)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), asker = cluster_open(0, NULL, NULL);
    char filter[] = "$SessionId is '0123456789abcdef-0123456789abcdef'";
    static const char digits[] = "0123456789abcdef";
    uint64_t halves[] = {cluster_clients[far].session.instance,
                         cluster_clients[far].session.serial};
    char *at = strchr(filter, '\'') + 1;
    for (size_t i = 0; i < 32; i++)
        at[i + i / 16] = digits[halves[i / 16] >> (60 - 4 * (i % 16)) & 15];
    struct result result = close_matching(asker, filter, 2);
    cr_assert_eq(result.applied, 1);
    cr_assert(cluster_clients[far].is_cut);
    cr_assert_eq(close_matching(asker, "$SessionId is 'nobody'", 3).matched, 0);
}

Test(command_gather, properties_roles_and_switches_are_changed_everywhere)
{
    cluster_pair();
    cluster_open(0, "tier", "trial");
    cluster_open(1, "tier", "trial");
    uint32_t asker = cluster_open(0, NULL, NULL);
    uint8_t bytes[64];
    struct writer writer;
    struct role role = {.name = span_text("guest")};
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&role_schema, &role, &writer);
    struct command command = {
        .verb = COMMAND_CHANGE_ROLES,
        .filter = span_text("tier is 'trial'"),
        .add_roles = span_of(bytes, sizeof bytes - writer.left),
    };
    cr_assert_eq(tell(asker, &command, 2).applied, 2);
    struct property property = {.key = span_text("tier"), .value = span_text("gold")};
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&property_schema, &property, &writer);
    command =
        (struct command){.verb = COMMAND_SET_PROPERTIES, .filter = span_text("hasRoles 'guest'")};
    cluster_say(asker, KIND_COMMAND, 3, &command_schema, &command,
                span_of(bytes, sizeof bytes - writer.left));
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 3);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.applied, 2);
    command = (struct command){.verb = COMMAND_SET_CONFLATED,
                               .filter = span_text("tier is 'gold' and hasRoles 'guest'"),
                               .is_conflated = true};
    result = tell(asker, &command, 4);
    cr_assert_eq(result.applied, 2);
    cr_assert_eq(result.removed, 0);
}

Test(command_gather, a_listing_is_of_what_matches_sorted_and_counted)
{
    cluster_pair();
    static const char *const desks[] = {"7", "30", "1", "5"};
    for (size_t i = 0; i < 4; i++)
        cluster_open(0, "desk", desks[i]);
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS,
        .filter = span_text("has desk"),
        .keys = span_text("desk"),
        .sort = span_text("desk"),
        .limit = 3,
    };
    struct result result = tell(asker, &command, 2);
    cr_assert_eq(result.total, 4);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    static const char *const sorted[] = {"1", "30", "5"};
    struct session_row row;
    struct property property;
    enum error error;
    for (size_t i = 0; i < 3; i++) {
        cr_assert(schema_group_next(&session_row_schema, &answers[0].rows, &row, &error));
        cr_assert(schema_group_next(&property_schema, &row.properties, &property, &error));
        cr_assert(span_equal(property.value, span_text(sorted[i])));
    }
    cr_assert_eq(answers[0].rows.bytes, 0);
    command.filter = span_text("all");
    command.limit = 1;
    cr_assert_eq(tell(asker, &command, 3).total, 5); /* without it first */
    cluster_answers(asker, 3, answers, 4);
    cr_assert(schema_group_next(&session_row_schema, &answers[0].rows, &row, &error));
    cr_assert(session_id_equal(row.id, cluster_clients[asker].session));
}

Test(command_gather, a_listing_by_lag_begins_with_the_session_that_is_furthest_behind)
{
    cluster_pair();
    uint32_t clients[4];
    for (size_t i = 0; i < 4; i++)
        clients[i] = cluster_open(0, NULL, NULL);
    const struct client_grant nothing = {.received_seq = 0};
    const struct subscription subscription = {.selector = span_text("a")};
    for (size_t i = 2; i > 0; i--) { /* their answers wait, the second one's for longer */
        cluster_say(clients[i], KIND_GRANT, 0, &client_grant_schema, &nothing, (struct span){0});
        cluster_say(clients[i], KIND_SUBSCRIBE, 2, &subscription_schema, &subscription,
                    (struct span){0});
        cluster_wait_ms(100);
    }
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS, .filter = span_text("all"), .sort = span_text("$Lag")};
    cr_assert_eq(tell(clients[3], &command, 2).total, 4);
    struct node_answer answers[4];
    cluster_answers(clients[3], 2, answers, 4);
    static const size_t order[] = {2, 1, 0, 3};
    struct session_row row;
    enum error error;
    for (size_t i = 0; i < 4; i++) {
        cr_assert(schema_group_next(&session_row_schema, &answers[0].rows, &row, &error));
        cr_assert(session_id_equal(row.id, cluster_clients[clients[order[i]]].session));
    }
}

Test(command_gather, a_listing_by_lag_ends_with_sessions_whose_client_is_away)
{
    cluster_nodes[0].config.session_reconnect_ms = 60000;
    cluster_pair();
    uint32_t away = cluster_connect(0), here = cluster_open(0, NULL, NULL);
    const struct client_hello hello = {.version_min = 1, .version_max = 1, .reconnect_ms = 60000};
    const struct client_grant nothing = {.received_seq = 0};
    const struct subscription subscription = {.selector = span_text("a")};
    cluster_say(away, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cluster_say(away, KIND_GRANT, 0, &client_grant_schema, &nothing, (struct span){0});
    cluster_say(away, KIND_SUBSCRIBE, 2, &subscription_schema, &subscription, (struct span){0});
    cluster_disconnect(away);
    cluster_wait_ms(1000);
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS, .filter = span_text("all"), .sort = span_text("$Lag")};
    cr_assert_eq(tell(here, &command, 2).total, 2);
    struct node_answer answers[2];
    struct session_row row;
    enum error error;
    cr_assert_eq(cluster_answers(here, 2, answers, 2), 2);
    cr_assert(schema_group_next(&session_row_schema, &answers[0].rows, &row, &error));
    cr_assert(session_id_equal(row.id, cluster_clients[here].session));
    cr_assert(schema_group_next(&session_row_schema, &answers[0].rows, &row, &error));
    cr_assert_eq(row.state, SESSION_DISCONNECTED);
    cr_assert_geq(row.lag_ms, 1000);
}

/* Says HELLO at a node. Returns the session's id, which is another one if it could not go on. */
static struct session_id hello_at(uint32_t node, struct client_hello *hello)
{
    static uint8_t token[TOKEN_BYTES];
    struct client_welcome welcome;
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, hello, (struct span){0});
    cluster_wait_ms(2000);
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    if (message == NULL)
        return (struct session_id){0};
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    if (welcome.token.bytes > 0)
        memcpy(token, welcome.token.data, sizeof token);
    hello->token = span_of(token, sizeof token);
    hello->session = welcome.session;
    return welcome.session;
}

/* Its client would find it again at another node, which has a copy. */
Test(command_gather, a_session_of_a_lost_node_is_closed_too)
{
    for (unsigned is_closed = 0; is_closed < 2; is_closed++) {
        struct client_hello hello = {
            .version_min = 1, .version_max = 1, .reconnect_ms = 60000, .can_move = true};
        cluster_end();
        cluster_begin();
        for (uint32_t i = 0; i < 3; i++) {
            cluster_nodes[i].config.copies_number = 2;
            cluster_nodes[i].config.session_reconnect_ms = 60000;
            cluster_start(i);
        }
        cluster_wait_ms(8000);
        struct session_id before = hello_at(2, &hello);
        uint32_t asker = cluster_open(0, NULL, NULL);
        cluster_crash(2);
        cluster_wait_ms(10000);
        struct command command = {.verb = is_closed ? COMMAND_CLOSE : COMMAND_SET_CONFLATED,
                                  .filter = span_text("$ServerName is 'c'")};
        cr_assert_eq(tell(asker, &command, 2).code, ERROR_OK);
        cr_assert_eq(session_id_equal(hello_at(1, &hello), before), is_closed == 0);
    }
}

static bool presumes_crashed(uint32_t asker, const char *names)
{
    const struct command command = {.verb = COMMAND_SET_CONFLATED, .filter = span_text("all")};
    cluster_forget(asker);
    return span_equal(tell(asker, &command, 2).presumed_crashed, span_text(names));
}

Test(command_gather, a_refusing_node_is_named_for_as_long_as_a_silent_one_is_awaited)
{
    for (uint32_t i = 0; i < 3; i++) {
        cluster_nodes[i].config.session_reconnect_ms = 60000;
        cluster_start(i);
    }
    cluster_wait_ms(8000);
    for (uint32_t i = 1; i < 3; i++) {
        cluster_crash(i);
        cluster_refuse(i);
        cluster_wait_ms(20000);
    }
    cr_assert(presumes_crashed(cluster_open(0, NULL, NULL), "b,c"));
    cluster_wait_ms(35000);
    cr_assert(presumes_crashed(cluster_open(0, NULL, NULL), "c"));
    cluster_wait_ms(20000);
    cr_assert(presumes_crashed(cluster_open(0, NULL, NULL), ""));
}

enum { MANY = 300 }; /* more than two slices */

/* A pair with room for them. */
static void large_pair(void)
{
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.sessions_max = 1024;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
}

Test(command_gather, many_are_changed_in_slices_and_sessions_that_closed_by_then_have_failed)
{
    large_pair();
    uint32_t asker = cluster_open(0, NULL, NULL), last = asker;
    for (uint32_t i = 0; i < MANY; i++)
        last = cluster_open(0, "tier", "trial");
    struct command command = {.verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'")};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(asker, KIND_RESULT, 2), "there is more than one turn's work");
    cr_assert_not(cluster_clients[last].is_cut);
    uint32_t late = cluster_open(0, "tier", "trial"); /* matches, but opened after that instant */
    cluster_disconnect(last);                         /* matched, and is gone */
    cluster_wait_ms(100);
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.matched, MANY);
    cr_assert_eq(result.applied + result.failed, MANY);
    cr_assert_leq(result.failed, 1); /* none, where a lost session waits for its client */
    cr_assert_eq(result.ended, result.failed);
    cr_assert_not(cluster_clients[late].is_cut);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    cr_assert_eq(answers[0].text.bytes + answers[1].text.bytes, 0, "a reason means that it exists");
}

Test(command_gather, many_on_another_node_are_changed_in_turns_too)
{
    large_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < MANY; i++)
        cluster_open(1, "tier", "trial");
    struct command command = {
        .verb = COMMAND_SET_CONFLATED, .filter = span_text("tier is 'trial'"), .expect_max = MANY};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cluster_wait_ms(100);
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.applied, MANY);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), MANY);
}

/* Returns node 0's part of the answer. */
static struct node_answer part_of_first(uint32_t asker, const char *filter, uint64_t correlation)
{
    struct node_answer answers[4];
    (void)close_matching(asker, filter, correlation);
    cr_assert_eq(cluster_answers(asker, correlation, answers, 4), 2);
    return span_equal(answers[0].node, span_text(cluster_nodes[0].config.name)) ? answers[0]
                                                                                : answers[1];
}

Test(command_gather, whose_patterns_cost_too_much_change_nothing_and_only_delay_the_next_ones)
{
    const char *bomb = heard_events_bomb();
    cluster_pair();
    uint32_t victim = cluster_open(0, "tier", HEARD_EVENTS_BAIT);
    uint32_t asker = cluster_open(0, NULL, NULL);
    cr_assert_eq(part_of_first(asker, bomb, 2).code, ERROR_LIMIT_REACHED);
    const struct command next = {.verb = COMMAND_CLOSE, .filter = span_text("tier matches 'a+'")};
    cluster_say(asker, KIND_COMMAND, 3, &command_schema, &next, (struct span){0});
    cr_assert_not(cluster_clients[victim].is_cut);
    cluster_wait_ms(250);
    cr_assert(cluster_clients[victim].is_cut);
}
