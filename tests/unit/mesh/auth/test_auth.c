/* test_auth.c - logins that the password file or a handler decides, on this node or
 * another one, and their faults. No client gets in without an "allow". */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "mesh/auth/pending_logins.h"
#include "tests/unit/mesh/visitors.h"

TestSuite(auth, .init = cluster_begin, .fini = cluster_end);

/* ---- passwords ---- */

Test(auth, the_right_password_gives_the_principal_and_its_roles)
{
    visitors_city(1, "users,deny");
    uint32_t ada = visitors_hello(0, "ada", "lovelace");
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY, "nobody has said anything yet");
    cr_assert_eq(cluster_checks_count, 1);
    cr_assert_str_eq(cluster_checks[0].principal, "ada");
    cr_assert_str_eq(cluster_checks[0].credentials, "lovelace");
    cluster_check(0, MESH_PASSWORD_VALID, "desk,eu");
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_str_eq(visitors_property(ada, "$Principal"), "ada");
    cr_assert_str_eq(visitors_property(ada, "$Roles"), "\"desk\",\"eu\"");
    cr_assert_eq(cluster_count(0, COUNTER_authentications_allowed), 1);
    cr_assert_gt(cluster_nodes[0].wipes, 0, "what held credentials is wiped");
}

Test(auth, a_wrong_password_is_refused_and_counted_against_the_address)
{
    visitors_city(1, "users,allow");
    uint32_t ada = visitors_hello(0, "ada", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cr_assert(cluster_clients[ada].is_cut);
    cr_assert_eq(cluster_nodes[0].logins_failed, 1);
    cr_assert_eq(cluster_count(0, COUNTER_authentications_denied), 1);
}

Test(auth, a_wrong_password_shows_no_other_node)
{
    visitors_city(2, "users");
    uint32_t eve = visitors_hello(0, "eve", "x"), ada = visitors_hello(0, "ada", "x");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_eq(visitors_answer(eve), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_find(eve, KIND_REFUSED, 0)->body.bytes, 0);
    cluster_tell(ada, MESH_STOP);
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    cr_assert_gt(cluster_find(ada, KIND_REFUSED, 0)->body.bytes, 0, "another node may take ada");
}

/* Requires that the client's refusal has these words. */
static void expect_advice(uint32_t client, const char *words)
{
    struct client_refused refused;
    char text[200];
    cr_assert_eq(visitors_answer(client), ERROR_ACCESS_DENIED);
    const struct message *message = cluster_find(client, KIND_REFUSED, 0);
    cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
    snprintf(text, sizeof text, "%.*s", (int)refused.text.bytes, (const char *)refused.text.data);
    cr_assert_not_null(strstr(text, words), "%s", text);
}

Test(auth, a_refusal_says_what_is_missing)
{
    visitors_city(1, "users");
    expect_advice(visitors_hello(0, "", ""), "requires a principal");
    uint32_t without = visitors_hello(0, "ada", ""), with = visitors_hello(0, "ada", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    expect_advice(without, "requires a password");
    expect_advice(with, "with these credentials");
}

Test(auth, a_node_without_users_says_so)
{
    visitors_city(1, "anonymous");
    expect_advice(visitors_hello(0, "ada", "lovelace"), "connect without one");
}

Test(auth, a_password_that_could_not_be_checked_is_refused_for_now)
{
    visitors_city(1, "users,allow");
    for (uint64_t i = 1; i <= 2; i++) {
        uint32_t ada = visitors_hello(0, "ada", "lovelace");
        cluster_check(0, MESH_PASSWORD_UNCHECKED, "");
        cr_assert_eq(visitors_answer(ada), ERROR_LIMIT_REACHED);
        cr_assert_eq(cluster_count(0, COUNTER_authentications_refused), i);
    }
    cr_assert_eq(cluster_nodes[0].logins_failed, 0, "nobody guessed");
    cr_assert(cluster_heard(0, NOTICE_PASSWORD_UNCHECKED));
}

Test(auth, a_name_that_is_not_in_the_file_gets_the_same_answer_as_one_that_is)
{
    visitors_city(1, "users");
    uint32_t known = visitors_hello(0, "ada", "wrong");
    uint32_t unknown = visitors_hello(0, "eve", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cluster_check(0, MESH_PASSWORD_UNKNOWN, "");
    cr_assert(span_equal(cluster_find(known, KIND_REFUSED, 1)->fields,
                         cluster_find(unknown, KIND_REFUSED, 1)->fields));
}

Test(auth, the_log_names_only_principals_that_the_node_knows)
{
    visitors_city(1, "users,handler:corporate");
    (void)visitors_hello(0, "ada", "wrong");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "ada|"));
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "|users"));
    (void)visitors_hello(0, "her-password", "ada");
    cluster_check(0, MESH_PASSWORD_UNKNOWN, "");
    cr_assert_eq(strncmp(cluster_said(0, NOTICE_LOGIN_DENIED), "?|", 2), 0);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "|end"));
    uint32_t ada = visitors_hello(0, "ada", "lovelace");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cluster_nodes[0].config.auth_chain = "deny";
    cluster_tell(ada, MESH_RECONFIGURED);
    (void)visitors_hello(0, "ada", "lovelace");
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "ada|"), "she has a session");
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "|deny"));
}

Test(auth, invalid_roles_in_the_file_deny)
{
    visitors_city(1, "users,allow");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_check(0, MESH_PASSWORD_VALID, "(bad");
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
}

Test(auth, passwords_are_checked_two_at_a_time_in_the_order_they_came)
{
    visitors_city(1, "users");
    uint32_t a = visitors_hello(0, "a", "x"), b = visitors_hello(0, "b", "x");
    uint32_t c = visitors_hello(0, "c", "x"), d = visitors_hello(0, "d", "x");
    cr_assert_eq(cluster_checks_count, MESH_PASSWORDS_AT_ONCE);
    cluster_tell(c, MESH_CONNECTION_LOST); /* at no cost: it was in line */
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(cluster_checks_count, MESH_PASSWORDS_AT_ONCE);
    cr_assert_str_eq(cluster_checks[1].principal, "d");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(visitors_answer(a), ERROR_OK);
    cr_assert_eq(visitors_answer(b), ERROR_OK);
    cr_assert_eq(visitors_answer(d), ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_authentications_abandoned), 1);
}

Test(auth, a_check_for_a_client_that_is_gone_admits_no_client)
{
    visitors_city(1, "users");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_tell(ada, MESH_CONNECTION_LOST);
    uint32_t eve = visitors_hello(0, "eve", "x"); /* in the same slot */
    cr_assert_eq(cluster_checks_count, 2);
    cluster_check(0, MESH_PASSWORD_VALID, "admin");
    cr_assert_eq(visitors_answer(eve), ERROR_NOT_READY);
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_eq(visitors_answer(eve), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 0);
}

Test(auth, a_daemon_that_never_answers_admits_no_client)
{
    visitors_city(1, "users,allow");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_wait_ms(29000);
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    cluster_wait_ms(2000);
    cr_assert_eq(visitors_answer(ada), ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_count(0, COUNTER_authentications_refused), 1);
}

Test(auth, a_client_that_sends_before_its_welcome_is_refused)
{
    visitors_city(1, "users");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_request(ada, 7, "a", "x");
    cr_assert_eq(visitors_answer(ada), ERROR_INVALID_MESSAGE);
    uint32_t twice = visitors_hello(0, "ada", "x");
    struct client_hello hello = {.version_min = 1, .version_max = 1};
    cluster_say(twice, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_eq(visitors_answer(twice), ERROR_INVALID_MESSAGE);
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 0);
}

/* Sends HELLO and a request in one frame. If the node admits at once, it takes both; else
 * neither. */
static uint32_t hello_and_request(const char *principal)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .principal = span_text(principal),
                                       .credentials = span_text("x")};
    const struct request request = {.path = span_text("nobody/serves"), .timeout_ms = 1000};
    uint8_t frame[512];
    struct writer writer;
    uint32_t client = cluster_connect(0);
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    message_encode(&client_hello_schema, &hello, KIND_HELLO, MESSAGE_WANTS_ANSWER, 1, 0, &writer);
    message_encode(&request_schema, &request, KIND_REQUEST, MESSAGE_WANTS_ANSWER, 2, 0, &writer);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
    return client;
}

Test(auth, what_is_said_behind_hello_in_its_frame_is_heard_or_refused)
{
    visitors_city(1, "anonymous,users");
    uint32_t nobody = hello_and_request("");
    cr_assert_eq(visitors_answer(nobody), ERROR_OK);
    cr_assert_not_null(cluster_find(nobody, KIND_RESPONSE, 2));
    uint32_t ada = hello_and_request("ada");
    cr_assert_eq(visitors_answer(ada), ERROR_INVALID_MESSAGE);
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 1);
}

Test(auth, an_address_that_failed_too_often_is_refused_without_a_check)
{
    visitors_city(1, "anonymous,users");
    cluster_excess = MESH_LIMIT_FAILURES;
    uint32_t ada = visitors_hello(0, "ada", "x");
    cr_assert_eq(visitors_answer(ada), ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_checks_count, 0);
    cr_assert_eq(cluster_count(0, COUNTER_authentications_refused_address), 1);
    uint32_t nobody = visitors_hello(0, "", "");
    cr_assert_eq(visitors_answer(nobody), ERROR_OK, "the chain needs nobody's word for that");
    cluster_excess = MESH_LIMIT_NONE;
}

/* Returns the answer to a login, which the handler decides in this way if it is asked. */
static enum error try_login(uint32_t handler, const char *principal, const char *password,
                            struct decision decision)
{
    cluster_forget(handler);
    uint32_t client = visitors_hello(0, principal, password);
    const struct message *request = cluster_find(handler, KIND_AUTHENTICATE, 0);
    if (request != NULL)
        cluster_say(handler, KIND_DECISION, request->correlation, &decision_schema, &decision,
                    (struct span){0});
    return visitors_answer(client);
}

Test(auth, a_known_login_passes_a_blocked_address_but_helps_no_guesser)
{
    const struct decision allow = {.code = DECISION_ALLOW}, deny = {.code = DECISION_DENY};
    const struct decision fail = {.code = DECISION_DENY, .retry = DECISION_RETRY_FAILED};
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    cr_assert_eq(try_login(handler, "ada", "x", allow), ERROR_OK);
    cr_assert_eq(try_login(handler, "bob", "y", allow), ERROR_OK);
    cr_assert_eq(try_login(handler, "ada", "x", fail), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_nodes[0].logins_failed, 0);
    cluster_excess = MESH_LIMIT_FAILURES;
    cr_assert_eq(try_login(handler, "eve", "x", allow), ERROR_LIMIT_REACHED);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(try_login(handler, "ada", "former", allow), ERROR_LIMIT_REACHED);
    cr_assert_eq(try_login(handler, "ada", "x", allow), ERROR_OK);
    cr_assert_eq(try_login(handler, "ada", "first guess", allow), ERROR_LIMIT_REACHED);
    cr_assert_eq(try_login(handler, "ada", "second guess", allow), ERROR_LIMIT_REACHED);
    cr_assert_eq(try_login(handler, "ada", "x", allow), ERROR_LIMIT_REACHED);
    cr_assert_eq(try_login(handler, "bob", "y", deny), ERROR_ACCESS_DENIED);
    cr_assert_eq(try_login(handler, "bob", "y", deny), ERROR_LIMIT_REACHED);
    cluster_excess = MESH_LIMIT_NONE;
}

Test(auth, repeated_denials_leave_what_an_address_regains_to_other_logins)
{
    const struct decision allow = {.code = DECISION_ALLOW}, deny = {.code = DECISION_DENY};
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    for (int i = 0; i < 2; i++)
        cr_assert_eq(try_login(handler, "ada", "former", deny), ERROR_ACCESS_DENIED);
    cluster_excess = MESH_LIMIT_FAILURES;
    cr_assert_eq(try_login(handler, "ada", "former", deny), ERROR_LIMIT_REACHED);
    cluster_excess = MESH_LIMIT_NONE;
    cr_assert_eq(try_login(handler, "ada", "former", deny), ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_nodes[0].logins_failed, 2);
    cr_assert_eq(try_login(handler, "bob", "y", allow), ERROR_OK, "a neighbor");
    cr_assert_eq(try_login(handler, "ada", "x", allow), ERROR_OK, "the corrected password");
    cluster_wait_ms(21000);
    cr_assert_eq(try_login(handler, "ada", "former", allow), ERROR_OK, "it is valid again");
}

Test(auth, denials_that_need_no_check_do_not_prolong_the_block_of_an_address)
{
    visitors_city(1, "users");
    cr_assert_eq(visitors_answer(visitors_hello(0, "", "")), ERROR_ACCESS_DENIED);
    cluster_excess = MESH_LIMIT_FAILURES;
    cr_assert_eq(visitors_answer(visitors_hello(0, "", "")), ERROR_ACCESS_DENIED);
    cluster_excess = MESH_LIMIT_NONE;
    cr_assert_eq(visitors_answer(visitors_hello(0, "", "")), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_nodes[0].logins_failed, 1);
}

Test(auth, waiting_strangers_are_limited_by_address_and_their_properties)
{
    static uint8_t groups[LOGIN_OFFERED_BYTES_MAX + 200];
    char value[PROPERTY_VALUE_BYTES_MAX + 1];
    cluster_nodes[0].config.sessions_max = 512;
    visitors_city(1, "users");
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    struct property property = {.key = span_text("k"), .value = span_text(value)};
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    schema_group_encode(&property_schema, &property, &writer);
    uint32_t rich =
        visitors_hello_with(0, "ada", "x", span_of(groups, sizeof groups - writer.left));
    cr_assert_eq(visitors_answer(rich), ERROR_LIMIT_REACHED);
    uint32_t last = 0;
    for (uint32_t i = 0; i < LOGINS_OF_ADDRESS_MAX; i++)
        last = visitors_hello(0, "ada", "x");
    cr_assert_eq(visitors_answer(last), ERROR_NOT_READY, "it waits");
    cr_assert_eq(visitors_answer(visitors_hello(0, "ada", "x")), ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_count(0, COUNTER_authentications_refused), 2);
}

Test(auth, under_overload_the_newest_login_displaces_the_oldest_and_is_checked_first)
{
    uint32_t clients[LOGINS_OF_ADDRESS_MAX];
    visitors_city(1, "users");
    for (uint32_t i = 0; i < LOGINS_OF_ADDRESS_MAX; i++)
        clients[i] = visitors_hello(0, "ada", "x");
    cluster_wait_ms(1000);
    cr_assert_eq(visitors_answer(visitors_hello(0, "bob", "x")), ERROR_NOT_READY, "it waits");
    cr_assert_eq(visitors_answer(clients[MESH_PASSWORDS_AT_ONCE]), ERROR_LIMIT_REACHED);
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_str_eq(cluster_checks[cluster_checks_count - 1].principal, "bob");
}

Test(auth, a_new_chain_applies_to_logins_that_wait)
{
    visitors_city(1, "users");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_nodes[0].config.auth_chain = "deny";
    uint32_t other = cluster_connect(0);
    cluster_tell(other, MESH_RECONFIGURED);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 0);
}

Test(auth, a_node_that_stops_refuses_the_logins_that_wait)
{
    visitors_city(1, "users");
    uint32_t ada = visitors_hello(0, "ada", "x");
    uint32_t other = cluster_connect(0);
    cluster_tell(other, MESH_STOP);
    cr_assert_not_null(cluster_find(ada, KIND_REFUSED, 1));
    cr_assert_eq(cluster_count(0, COUNTER_authentications_refused), 1);
}

/* ---- handlers ---- */

Test(auth, a_handler_here_decides_and_sets_what_it_wants)
{
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello_with(0, "ada", "secret", visitors_group("tier", "bronze"));
    struct authenticate asked = visitors_asked(handler);
    cr_assert(span_equal(asked.name, span_text("corp")));
    cr_assert(span_equal(asked.principal, span_text("ada")));
    cr_assert(span_equal(asked.credentials, span_text("secret")));
    cr_assert_eq(asked.timeout_ms, 2000);
    cr_assert(visitors_was_shown(handler, "$Transport", "zmq"));
    cr_assert(visitors_was_shown(handler, "tier", "bronze"));
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    visitors_decide_with(handler, DECISION_ALLOW,
                         "$Principal=ada@corp\n$Roles=\"eu\",\"desk\"\n$Country=ch\ntier=gold");
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_str_eq(visitors_property(ada, "$Principal"), "ada@corp");
    cr_assert_str_eq(visitors_property(ada, "$Roles"), "\"desk\",\"eu\"");
    cr_assert_str_eq(visitors_property(ada, "$Country"), "CH");
    cr_assert_str_eq(visitors_property(ada, "tier"), "gold");
}

Test(auth, what_a_handler_does_not_pass_on_is_dropped)
{
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello_with(0, "ada", "secret", visitors_group("tier", "bronze"));
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_str_eq(visitors_property(ada, "$Principal"), "ada");
    cr_assert_str_eq(visitors_property(ada, "$Roles"), "");
    cr_assert_null(visitors_property(ada, "tier"));
}

Test(auth, deny_keeps_out_and_abstain_goes_on)
{
    visitors_city(1, "anonymous,handler:corp,handler:other,allow");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t denied = visitors_hello(0, "ada", "x");
    visitors_decide(handler, DECISION_DENY);
    cr_assert_eq(visitors_answer(denied), ERROR_ACCESS_DENIED);
    cluster_forget(handler);
    uint32_t passed = visitors_hello(0, "ada", "x");
    visitors_decide(handler, DECISION_ABSTAIN);
    cr_assert_eq(visitors_answer(passed), ERROR_OK, "a name registered nowhere abstains");
}

Test(auth, a_temporary_denial_ends_the_chain_and_only_a_failure_counts)
{
    visitors_city(2, "anonymous,handler:corp,allow");
    uint32_t handler = visitors_handler(0, "corp");
    for (uint32_t node = 0; node < 2; node++) {
        cluster_nodes[node].config.auth_timeout_abstains = true;
        for (uint8_t retry = DECISION_RETRY_LATER; retry <= DECISION_RETRY_FAILED + 1; retry++) {
            const struct decision decision = {.code = DECISION_DENY, .retry = retry};
            struct client_refused refused;
            cluster_forget(handler);
            uint32_t ada = visitors_hello(node, "ada", "x");
            cluster_say(handler, KIND_DECISION,
                        cluster_find(handler, KIND_AUTHENTICATE, 0)->correlation, &decision_schema,
                        &decision, (struct span){0});
            cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
            const struct message *message = cluster_find(ada, KIND_REFUSED, 0);
            cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused),
                         ERROR_OK);
            cr_assert_gt(refused.retry_after_ms, 0);
            cr_assert_eq(cluster_nodes[node].logins_failed, retry - 1U);
        }
    }
}

Test(auth, silence_is_what_on_timeout_says)
{
    visitors_city(1, "anonymous,handler:corp,allow");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_wait_ms(2500);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_count(0, COUNTER_authenticators_silent), 1);
    cluster_nodes[0].config.auth_timeout_abstains = true;
    uint32_t bob = visitors_hello(0, "bob", "x");
    cluster_wait_ms(2500);
    cr_assert_eq(visitors_answer(bob), ERROR_OK, "the next step allows");
    visitors_decide(handler, DECISION_ALLOW); /* to the first question: too late */
    cr_assert_eq(cluster_count(0, COUNTER_authentication_answers_late), 1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_opened), 2, "handler and bob");
}

Test(auth, late_answers_change_nothing)
{
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t other = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    bool is_first = cluster_find(handler, KIND_AUTHENTICATE, 0) != NULL;
    uint32_t asked = is_first ? handler : other, stranger = is_first ? other : handler;
    uint64_t number = cluster_find(asked, KIND_AUTHENTICATE, 0)->correlation;
    visitors_say_decision(stranger, number, DECISION_ALLOW, (struct span){0});
    visitors_say_decision(asked, number + 1, DECISION_ALLOW, (struct span){0});
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    visitors_say_decision(asked, number, DECISION_DENY, (struct span){0});
    visitors_say_decision(asked, number, DECISION_ALLOW, (struct span){0});
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_count(0, COUNTER_authentication_answers_late), 3);
}

Test(auth, an_answer_that_is_none_leaves_the_question_open)
{
    visitors_city(1, "anonymous,handler:corp");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    visitors_decide(handler, (enum decision_code)9);
    cr_assert_not_null(cluster_find(handler, KIND_ERROR, 0));
    visitors_decide_with(handler, DECISION_ALLOW, "$Roles=(bad");
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(auth, lost_is_nothing_that_a_handler_may_say)
{
    visitors_city(1, "anonymous,handler:corp,allow");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    visitors_decide(handler, DECISION_LOST);
    cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY);
    cr_assert_not_null(cluster_find(handler, KIND_ERROR, 0));
}

Test(auth, a_handler_that_goes_is_replaced_once_and_then_it_is_silence)
{
    visitors_city(1, "anonymous,handler:corp,allow");
    uint32_t a = visitors_handler(0, "corp"), b = visitors_handler(0, "corp");
    uint32_t c = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    for (int i = 0; i < 2; i++) {
        uint32_t asked = visitors_whoever_was_asked((uint32_t[]){a, b, c}, 3);
        cluster_disconnect(asked);
        cluster_forget(asked);
    }
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED, "the third is not asked");
    cr_assert_eq(cluster_count(0, COUNTER_authenticators_asked), 2);
    cr_assert_eq(cluster_count(0, COUNTER_authenticators_lost), 2);
}

Test(auth, a_handler_that_was_asked_and_is_gone_has_not_abstained)
{
    visitors_city(1, "anonymous,handler:corp,allow");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada = visitors_hello(0, "ada", "x");
    cluster_disconnect(handler);
    cr_assert_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cr_assert_eq(visitors_answer(visitors_hello(0, "ada", "x")), ERROR_OK,
                 "now it is registered nowhere");
}

Test(auth, only_names_of_the_chain_can_be_registered)
{
    visitors_city(1, "anonymous,handler:corp");
    uint32_t client = cluster_open(0, NULL, NULL);
    cr_assert_eq(visitors_register(client, "corporate"), ERROR_INVALID_ARGUMENT);
    cr_assert_eq(visitors_register(client, "corp"), ERROR_OK);
    cr_assert_eq(visitors_register(client, "corp"), ERROR_HANDLER_CONFLICT);
    cluster_nodes[0].config.auth_chain = "anonymous";
    cluster_tell(client, MESH_RECONFIGURED);
    cr_assert_not_null(cluster_find(client, KIND_UNREGISTER, 0), "nobody asks for it any more");
}

/* ---- REAUTHENTICATE ---- */

static void set_property(uint32_t client, const char *key, const char *value)
{
    struct command command = {.verb = COMMAND_SET_PROPERTIES,
                              .session = cluster_clients[client].session};
    cluster_say(client, KIND_COMMAND, 90, &command_schema, &command, visitors_group(key, value));
}

Test(auth, an_open_session_changes_its_principal)
{
    visitors_city(1, "anonymous,users,deny");
    uint32_t client = cluster_open(0, NULL, NULL);
    visitors_reauthenticate(client, 5, "ada", "x");
    visitors_reauthenticate(client, 6, "ada", "x");
    cr_assert_eq(visitors_error(client, 6), ERROR_LIMIT_REACHED, "one at a time");
    cluster_check(0, MESH_PASSWORD_VALID, "desk");
    cr_assert_not_null(cluster_find(client, KIND_DONE, 5));
    cr_assert_str_eq(visitors_property(client, "$Principal"), "ada");
    cr_assert_str_eq(visitors_property(client, "$Roles"), "\"desk\"");
    visitors_reauthenticate(client, 7, "eve", "x");
    cluster_check(0, MESH_PASSWORD_WRONG, "");
    cr_assert_eq(visitors_error(client, 7), ERROR_ACCESS_DENIED);
    cr_assert_str_eq(visitors_property(client, "$Principal"), "ada", "nothing has changed");
    cr_assert_eq(cluster_nodes[0].logins_failed, 1);
}

Test(auth, new_roles_take_back_what_they_do_not_allow)
{
    static const struct mesh_permission permissions[] = {
        {"desk", "register_handler"}, {"*", "view_session"}, {"*", "send_to_handler"}};
    cluster_nodes[0].config.permissions = permissions;
    cluster_nodes[0].config.permissions_count = 3;
    cluster_nodes[0].config.anonymous_roles = "desk";
    visitors_city(1, "anonymous,users");
    uint32_t client = cluster_open(0, NULL, NULL);
    cluster_register(client, "a/b");
    visitors_reauthenticate(client, 5, "ada", "x");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_not_null(cluster_find(client, KIND_UNREGISTER, 0));
}

Test(auth, what_a_handler_gave_ends_with_its_principal)
{
    cluster_nodes[0].config.client_properties = "color";
    visitors_city(1, "anonymous,handler:corp,users");
    uint32_t handler = visitors_handler(0, "corp");
    uint32_t ada =
        visitors_hello_with(0, "ada", "x", visitors_group("color", "red")); /* the client's own */
    visitors_decide_with(handler, DECISION_ALLOW, "tenant=a\ndesk=7\n$Country=ch\n$Roles=eu");
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    set_property(ada, "desk", "8");
    cluster_forget(handler);
    visitors_reauthenticate(ada, 5, "ada", "y");
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_str_eq(visitors_property(ada, "tenant"), "a", "it is still ada");
    cluster_forget(handler);
    visitors_reauthenticate(ada, 6, "ben", "x");
    visitors_decide_with(handler, DECISION_ALLOW, "tier=gold");
    cr_assert_str_eq(visitors_property(ada, "$Principal"), "ben");
    cr_assert_null(visitors_property(ada, "tenant"));
    cr_assert_null(visitors_property(ada, "$Country"));
    cr_assert_str_eq(visitors_property(ada, "tier"), "gold");
    cr_assert_str_eq(visitors_property(ada, "color"), "red");
    cr_assert_str_eq(visitors_property(ada, "desk"), "8", "a command has set it since");
    cluster_forget(handler);
    visitors_reauthenticate(ada, 7, "", "");
    cr_assert_null(visitors_property(ada, "tier"), "other steps end it as well");
}

Test(auth, a_session_that_ends_meanwhile_is_forgotten)
{
    visitors_city(1, "anonymous,users");
    uint32_t client = cluster_open(0, NULL, NULL);
    visitors_reauthenticate(client, 5, "ada", "x");
    cluster_disconnect(client);
    cluster_check(0, MESH_PASSWORD_VALID, "desk");
    cr_assert_eq(cluster_count(0, COUNTER_authentications_abandoned), 1);
}

/* Returns the first byte of `dropped` in the client's WELCOME. */
static uint8_t dropped_of(uint32_t client)
{
    struct client_welcome welcome;
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    cr_assert_eq(schema_decode(&client_welcome_schema,
                               cluster_find(client, KIND_WELCOME, 1)->fields, &welcome),
                 ERROR_OK);
    return welcome.dropped.bytes == 0 ? 0 : welcome.dropped.data[0];
}

static uint32_t hello_with_two(const char *principal)
{
    static uint8_t groups[256];
    struct span color = visitors_group("color", "red");
    memcpy(groups, color.data, color.bytes);
    struct span tier = visitors_group("tier", "gold");
    memcpy(groups + color.bytes, tier.data, tier.bytes);
    return visitors_hello_with(0, principal, "x", span_of(groups, color.bytes + tier.bytes));
}

Test(auth, takes_the_properties_that_clients_may_set)
{
    cluster_nodes[0].config.trusts_anonymous = false;
    cluster_nodes[0].config.client_properties = "size,color";
    visitors_city(1, "anonymous,users");
    uint32_t nobody = hello_with_two("");
    cr_assert_eq(dropped_of(nobody), 2, "the second one");
    cr_assert_str_eq(visitors_property(nobody, "color"), "red");
    cr_assert_null(visitors_property(nobody, "tier"));
    uint32_t ada = hello_with_two("ada");
    cluster_check(0, MESH_PASSWORD_VALID, "desk");
    cr_assert_eq(dropped_of(ada), 2, "for users as well");
    cr_assert_str_eq(visitors_property(ada, "color"), "red");
}

Test(auth, says_nothing_of_properties_if_all_are_taken)
{
    visitors_city(1, "anonymous");
    cr_assert_eq(dropped_of(hello_with_two("")), 0);
}

Test(auth, a_handler_overrides_what_the_client_may_set)
{
    cluster_nodes[0].config.client_properties = "color,tier";
    visitors_city(1, "anonymous,handler:corporate");
    uint32_t handler = visitors_handler(0, "corporate");
    uint32_t ada = hello_with_two("ada");
    visitors_decide_with(handler, DECISION_ALLOW, "tier=trial");
    cr_assert_eq(dropped_of(ada), 0);
    cr_assert_str_eq(visitors_property(ada, "tier"), "trial");
    cr_assert_str_eq(visitors_property(ada, "color"), "red");
}
