/* test_auth_handlers.c - authentication handlers on other nodes decide as those on this node
 * do. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/visitors.h"

TestSuite(auth_handlers, .init = cluster_begin, .fini = cluster_end);

#define CHAIN "anonymous,handler:corp,allow"

Test(auth_handlers, a_handler_on_another_node_decides)
{
    visitors_city(3, CHAIN);
    uint32_t handler = visitors_handler(2, "corp");
    uint32_t ada = visitors_hello_with(0, "ada", "secret", visitors_group("tier", "bronze"));
    struct authenticate asked = visitors_asked(handler);
    cr_assert(span_equal(asked.credentials, span_text("secret")));
    cr_assert(visitors_was_shown(handler, "$ServerName", "a"));
    cr_assert(visitors_was_shown(handler, "tier", "bronze"));
    visitors_decide_with(handler, DECISION_ALLOW, "$Roles=desk\ntier=gold");
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_str_eq(visitors_property(ada, "$Principal"), "ada");
    cr_assert_str_eq(visitors_property(ada, "$Roles"), "\"desk\"");
    cr_assert_str_eq(visitors_property(ada, "tier"), "gold");
    uint32_t eve = visitors_hello(1, "eve", "x");
    cluster_forget(ada);
    const struct message *second = cluster_find(handler, KIND_AUTHENTICATE, 0);
    cr_assert_not_null(second);
    cluster_forget(handler);
    uint32_t bob = visitors_hello(0, "bob", "x");
    visitors_decide(handler, DECISION_DENY);
    cr_assert_eq(visitors_answer(bob), ERROR_ACCESS_DENIED);
    cr_assert_eq(visitors_answer(eve), ERROR_NOT_READY);
    cr_assert_gt(cluster_nodes[0].wipes, 0);
    cr_assert_gt(cluster_nodes[2].wipes, 0, "the handler's node wipes what came in");
}

Test(auth_handlers, see_no_fixed_properties_that_the_client_offers)
{
    static const char forged[] = "forged\n$Roles=forged\n$Country=forged\n$x=forged\ntier=gold";
    visitors_city(2, CHAIN);
    uint32_t handler = visitors_handler(1, "corp");
    for (uint32_t node = 0; node < 2; node++) {
        (void)visitors_hello_with(node, "ada", "x", visitors_group("$ClientIP", forged));
        struct span rest = cluster_find(handler, KIND_AUTHENTICATE, 0)->body;
        struct property property;
        enum error error;
        while (schema_group_next(&property_schema, &rest, &property, &error))
            cr_expect_not(span_equal(property.value, span_text("forged")));
        cr_assert(visitors_was_shown(handler, "$Transport", "zmq"));
        cr_assert(visitors_was_shown(handler, "tier", "gold"));
        cluster_forget(handler);
    }
}

Test(auth_handlers, one_on_this_node_comes_first)
{
    visitors_city(2, CHAIN);
    uint32_t far = visitors_handler(1, "corp"), near = visitors_handler(0, "corp");
    (void)visitors_hello(0, "ada", "x");
    cr_assert_not_null(cluster_find(near, KIND_AUTHENTICATE, 0));
    cr_assert_null(cluster_find(far, KIND_AUTHENTICATE, 0));
}

Test(auth_handlers, a_node_that_dies_is_replaced_by_another_once)
{
    visitors_city(3, CHAIN);
    uint32_t first = visitors_handler(1, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cr_assert_not_null(cluster_find(first, KIND_AUTHENTICATE, 0));
    uint32_t second = visitors_handler(2, "corp");
    cluster_crash(1);
    cluster_wait_ms(1000);
    cr_assert_not_null(cluster_find(second, KIND_AUTHENTICATE, 0));
    visitors_decide(second, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_authenticators_lost), 1);
}

Test(auth_handlers, a_node_that_dies_with_the_last_handler_counts_as_silence_and_not_as_abstention)
{
    visitors_city(2, CHAIN);
    (void)visitors_handler(1, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_crash(1);
    cluster_wait_ms(1500);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
}

Test(auth_handlers, a_handler_that_ends_elsewhere_is_told_as_lost)
{
    visitors_city(2, CHAIN);
    uint32_t a = visitors_handler(1, "corp"), b = visitors_handler(1, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    uint32_t asked = visitors_whoever_was_asked((uint32_t[]){a, b}, 2);
    cluster_disconnect(asked);
    cluster_forget(asked);
    uint32_t next = visitors_whoever_was_asked((uint32_t[]){a, b}, 2);
    cr_assert_neq(next, asked);
    visitors_decide(next, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(auth_handlers, frames_that_come_twice_ask_and_decide_once)
{
    visitors_city(2, CHAIN);
    uint32_t handler = visitors_handler(1, "corp");
    cluster_repeats = true;
    uint32_t ada = visitors_hello(0, "ada", "x");
    cr_assert_eq(cluster_letters(handler, KIND_AUTHENTICATE), 1);
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_authentication_answers_late), 1);
    cluster_repeats = false;
}

Test(auth_handlers, a_late_answer_of_another_node_admits_no_client)
{
    visitors_city(2, CHAIN);
    uint32_t handler = visitors_handler(1, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_wait_ms(2500);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 0);
    cr_assert_eq(cluster_count(1, COUNTER_authentication_answers_late), 1);
}

Test(auth_handlers, a_node_cut_off_keeps_people_out)
{
    visitors_city(2, CHAIN);
    (void)visitors_handler(1, "corp");
    cluster_break_forward(0, 1);
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_wait_ms(3000);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cluster_mend_forward(0, 1);
}

Test(auth_handlers, a_newcomer_is_served_by_those_that_are_there)
{
    visitors_city(2, CHAIN);
    uint32_t handler = visitors_handler(0, "corp");
    cluster_nodes[2].config.auth_chain = CHAIN;
    cluster_start(2);
    cluster_wait_ms(5000);
    uint32_t ada = visitors_hello(2, "ada", "x");
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(auth_handlers, what_handlers_were_asked_is_counted_for_each)
{
    visitors_city(2, CHAIN);
    uint32_t handler = visitors_handler(1, "corp"), watcher = cluster_open(0, NULL, NULL);
    (void)visitors_hello(0, "ada", "x");
    cr_assert_eq(cluster_handler_stats(watcher, 50, "corp").in_flight, 1);
    visitors_decide(handler, DECISION_DENY);
    struct handler_row row = cluster_handler_stats(watcher, 51, "corp");
    cr_assert_eq(row.kind, HANDLER_AUTHENTICATION);
    cr_assert_eq(row.requests, 1);
    cr_assert_eq(row.errors, 0, "a no is an answer");
    cr_assert_eq(row.in_flight, 0);
    (void)visitors_hello(0, "bob", "x");
    cluster_wait_ms(2500);
    row = cluster_handler_stats(watcher, 52, "corp");
    cr_assert_eq(row.errors, 1);
    cr_assert(span_equal(row.last_error, span_text("TIMEOUT")));
    cluster_disconnect(visitors_hello(1, "eve", "x"));
    row = cluster_handler_stats(watcher, 53, "corp");
    cr_assert_eq(row.requests, 3);
    cr_assert_eq(row.errors, 2);
    cr_assert_eq(row.in_flight, 0);
    cr_assert(span_equal(row.last_error, span_text("CANCELLED")), "nobody waits any more");
    cr_assert_gt(row.mean_us, 0);
}

/* Starts three nodes on which new sessions have the role `gate`, and only that role may answer. */
static void gated_city(void)
{
    static const struct mesh_permission entries[] = {
        {"gate", "authenticate"}, {"*", "view_session"}, {"*", "modify_session"}};
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.permissions = entries;
        cluster_nodes[i].config.permissions_count = 3;
        cluster_nodes[i].config.anonymous_roles = "gate";
    }
    visitors_city(CLUSTER_NODES, CHAIN);
}

/* Takes the role from a handler, which then lets the client in as an admin. */
static void decide_without_role(uint32_t handler)
{
    uint64_t number = cluster_find(handler, KIND_AUTHENTICATE, 0)->correlation;
    uint32_t controller = cluster_open(2, NULL, NULL);
    struct role gate = {.name = span_text("gate")};
    uint8_t group[32];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&role_schema, &gate, &writer);
    struct command command = {.verb = COMMAND_CHANGE_ROLES,
                              .session = cluster_clients[handler].session,
                              .remove_roles = span_of(group, sizeof group - writer.left)};
    cr_assert_eq(cluster_command(controller, &command, 9).code, ERROR_OK);
    visitors_say_decision(handler, number, DECISION_ALLOW, visitors_group("$Roles", "admin"));
}

Test(auth_handlers, without_their_permission_decide_nothing_any_more)
{
    for (uint32_t node = 0; node < 2; node++) {
        cluster_end();
        cluster_begin();
        gated_city();
        uint32_t handler = visitors_handler(node, "corp");
        uint32_t ada = visitors_hello(0, "ada", "x");
        decide_without_role(handler);
        cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED, "as if the handler were lost");
        cr_assert_eq(cluster_count(node, COUNTER_authentication_answers_late), 1);
    }
}

Test(auth_handlers, without_their_permission_leave_the_question_to_others)
{
    gated_city();
    uint32_t first = visitors_handler(1, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    uint32_t second = visitors_handler(2, "corp");
    decide_without_role(first);
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    visitors_decide_with(second, DECISION_ALLOW, "$Roles=desk");
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_str_eq(visitors_property(ada, "$Roles"), "\"desk\"");
}

/* The node takes the permission from two handlers at once. The third one gets the question. */
Test(auth_handlers, that_a_new_configuration_excludes_are_asked_no_more)
{
    static const struct mesh_permission after[] = {{"gate", "view_mesh"},
                                                   {"guard", "authenticate"}};
    enum { LOGINS = 4 };
    gated_city();
    uint32_t handlers[3];
    handlers[0] = visitors_handler(0, "corp");
    handlers[1] = visitors_handler(0, "corp");
    cluster_nodes[1].config.anonymous_roles = "guard,gate";
    cluster_tell(cluster_open(1, NULL, NULL), MESH_RECONFIGURED);
    uint32_t logins[LOGINS];
    for (size_t i = 0; i < LOGINS; i++)
        logins[i] = visitors_hello(0, "ada", "x");
    handlers[2] = visitors_handler(1, "corp");
    cluster_nodes[0].config.permissions = after;
    cluster_nodes[0].config.permissions_count = 2;
    cluster_tell(handlers[0], MESH_RECONFIGURED);
    for (size_t i = 0; i < LOGINS; i++)
        cr_assert_eq(visitors_answer(logins[i]), ERROR_NOT_READY, "login %zu", i);
    cr_assert_geq(cluster_letters(handlers[2], KIND_AUTHENTICATE), LOGINS);
}

enum handler_state { IS_MISSING, IS_SILENT, ABSTAINS, HANDLER_STATES };

/* Guests of node 1 may register handlers, and those of node 0 may not. */
static enum error log_in_without_principal(enum handler_state state, uint32_t node,
                                           const char *credentials)
{
    static const struct mesh_permission entries[] = {{"gate", "authenticate"}};
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.permissions = entries;
        cluster_nodes[i].config.permissions_count = 1;
        cluster_nodes[i].config.anonymous_roles = i == 0 ? "guest" : "gate";
        cluster_nodes[i].config.auth_timeout_abstains = true;
    }
    visitors_city(2, "handler:corp,anonymous");
    uint32_t handler = state == IS_MISSING ? 0 : visitors_handler(1, "corp");
    uint32_t client = visitors_hello(node, "", credentials);
    if (state == ABSTAINS)
        visitors_decide(handler, DECISION_ABSTAIN);
    cluster_wait_ms(2500);
    return visitors_answer(client);
}

Test(auth_handlers, a_token_that_no_handler_has_decided_on_does_not_make_a_guest)
{
    for (enum handler_state state = IS_MISSING; state < HANDLER_STATES; state++) {
        cr_assert_eq(log_in_without_principal(state, 0, ""), ERROR_OK, "state %d", state);
        cr_assert_eq(log_in_without_principal(state, 1, "token"), ERROR_OK, "state %d", state);
        cr_assert_eq(log_in_without_principal(state, 0, "token"),
                     state == ABSTAINS ? ERROR_OK : ERROR_ACCESS_DENIED, "state %d", state);
        cr_assert_eq(cluster_count(0, COUNTER_authentications_undecided), state != ABSTAINS);
    }
}
