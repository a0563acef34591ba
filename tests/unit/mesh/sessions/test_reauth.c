/* test_reauth.c - a login that ends is renewed in time, or ends its session. A handler at node 1
 * decides about ada, whose session is at node 0 at first. */
#include "mesh/sessions/reauth.h"

#include <criterion/criterion.h>

#include "tests/unit/mesh/visitors.h"

enum { LOGIN_MS = 40000, GRACE_MS = 25000, RECONNECT_MS = 60000 };

static uint32_t handler, operator_;
static struct {
    uint32_t connection;
    struct session_id session;
    uint8_t token[TOKEN_BYTES];
    uint32_t epoch;
} ada;

static void hello(uint32_t node, const char *secret)
{
    const struct client_hello hello = {
        .version_min = 1,
        .version_max = 1,
        .client_type = span_text("c"),
        .principal = span_text("ada"),
        .credentials = span_text(secret),
        .reconnect_ms = RECONNECT_MS,
        .can_move = true,
        .session = ada.session,
        .token = span_of(ada.token, session_id_is_none(ada.session) ? 0 : TOKEN_BYTES),
        .epoch = ada.epoch,
    };
    ada.connection = cluster_connect(node);
    cluster_say(ada.connection, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
}

/* Requires that the last HELLO was answered with WELCOME. */
static void welcomed(void)
{
    const struct message *message = cluster_find(ada.connection, KIND_WELCOME, 1);
    struct client_welcome welcome;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    if (welcome.token.bytes > 0)
        memcpy(ada.token, welcome.token.data, TOKEN_BYTES);
    ada.session = welcome.session;
    ada.epoch = welcome.epoch;
    cluster_clients[ada.connection].session = welcome.session;
}

/* Has the handler answer the question that waits. lasts_ms: as in DECISION. */
static void decide(enum decision_code code, uint64_t lasts_ms, const char *key, const char *value)
{
    const struct message *message = cluster_find(handler, KIND_AUTHENTICATE, 0);
    cr_assert_not_null(message);
    const struct decision decision = {.code = (uint8_t)code, .lasts_ms = lasts_ms};
    cluster_say(handler, KIND_DECISION, message->correlation, &decision_schema, &decision,
                key == NULL ? (struct span){0} : visitors_group(key, value));
    cluster_forget(handler);
}

static void allow(uint64_t lasts_ms)
{
    decide(DECISION_ALLOW, lasts_ms, "$Roles", "\"desk\"");
}

/* Lets time pass in which all clients give signs of life. */
static void pass(uint32_t ms)
{
    const uint32_t step_ms = 30000;
    for (; ms > step_ms; ms -= step_ms) {
        cluster_wait_ms(step_ms);
        for (uint32_t i = 0; i <= ada.connection; i++)
            if (!cluster_clients[i].is_cut)
                cluster_say(i, KIND_PING, 1, NULL, NULL, (struct span){0});
    }
    cluster_wait_ms(ms);
}

static size_t asked(void)
{
    return cluster_letters(ada.connection, KIND_RENEW);
}

static void renew(uint64_t correlation, const char *principal, const char *secret)
{
    const struct reauthenticate said = {
        .principal = span_text(principal), .credentials = span_text(secret), .is_renewal = true};
    cluster_say(ada.connection, KIND_REAUTHENTICATE, correlation, &reauthenticate_schema, &said,
                (struct span){0});
}

static bool is_done(uint64_t correlation)
{
    return cluster_find(ada.connection, KIND_DONE, correlation) != NULL;
}

static void change_role(const char *role, bool is_added)
{
    const struct role change = {.name = span_text(role)};
    static uint64_t correlation = 1000;
    uint8_t group[80];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&role_schema, &change, &writer);
    struct span roles = span_of(group, sizeof group - writer.left);
    struct command command = {.verb = COMMAND_CHANGE_ROLES, .session = ada.session};
    *(is_added ? &command.add_roles : &command.remove_roles) = roles;
    cr_assert_eq(cluster_command(operator_, &command, ++correlation).code, ERROR_OK);
}

static void city(void)
{
    cluster_begin();
    memset(&ada, 0, sizeof ada);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.session_reconnect_ms = RECONNECT_MS;
        cluster_nodes[i].config.copies_number = 1;
        cluster_nodes[i].config.sessions_max = 64;
    }
    visitors_city(3, "anonymous,handler:corp");
    handler = visitors_handler(1, "corp");
    operator_ = cluster_open(1, NULL, NULL);
    hello(0, "first");
    allow(LOGIN_MS + 1);
    welcomed();
}

TestSuite(reauth, .init = city, .fini = cluster_end);

Test(reauth, is_asked_for_after_70_to_75_percent_of_the_time)
{
    cluster_wait_ms(LOGIN_MS / 100 * 70 - 10);
    cr_assert_eq(asked(), 0);
    cluster_wait_ms(LOGIN_MS / 100 * 5 + 20);
    cr_assert_eq(asked(), 1);
    renew(20, "ada", "second");
    allow(LOGIN_MS + 1);
    cr_assert(is_done(20));
    pass(LOGIN_MS / 100 * 75 + 10);
    cr_assert_eq(asked(), 2);
    renew(21, "ada", "third");
    allow(LOGIN_MS + 1);
    cr_assert(is_done(21));
    pass(GRACE_MS);
    cr_assert(!cluster_clients[ada.connection].is_cut, "all stays");
}

Test(reauth, that_never_comes_ends_the_session_after_the_grace_without_a_word)
{
    pass(LOGIN_MS + GRACE_MS - 10);
    cr_assert(!cluster_clients[ada.connection].is_cut);
    cr_assert_geq(asked(), 4, "after 75 %% of the rest, but 10 s apart");
    cr_assert_leq(asked(), 5);
    pass(20);
    cr_assert(cluster_clients[ada.connection].is_cut);
    cr_assert_null(cluster_find(ada.connection, KIND_GOODBYE, 0));
    cr_assert_eq(cluster_count(0, COUNTER_sessions_expired), 1);
    hello(0, "late");
    cluster_wait_ms(100);
    cr_assert_not_null(cluster_find(ada.connection, KIND_REFUSED, 1), "a new session is needed");
}

Test(reauth, has_the_same_end_if_the_wall_clock_jumps)
{
    const uint64_t day_ms = UINT64_C(24) * 3600 * 1000;
    cluster_wall_ms += day_ms;
    pass(LOGIN_MS / 2);
    cr_assert_eq(asked(), 0);
    cluster_wall_ms -= 2 * day_ms;
    pass(LOGIN_MS / 2 + GRACE_MS - 10);
    cr_assert(!cluster_clients[ada.connection].is_cut);
    pass(20);
    cr_assert(cluster_clients[ada.connection].is_cut);
}

Test(reauth, with_the_old_credentials_is_asked_for_again_10_s_later)
{
    const uint32_t first_ms = LOGIN_MS / 100 * 75 + 10;
    pass(first_ms);
    for (uint32_t i = 1; i < 3; i++) {
        uint32_t passed_ms = first_ms + (i - 1) * 10000;
        cr_assert_eq(asked(), i);
        renew(20 + i, "ada", "first");
        allow(passed_ms < LOGIN_MS ? LOGIN_MS - passed_ms + 1 : 1);
        cr_assert(is_done(20 + i));
        pass(7900);
        cr_assert_eq(asked(), i);
        pass(2100);
    }
}

Test(reauth, may_come_within_the_grace)
{
    pass(LOGIN_MS + 20000);
    renew(20, "ada", "second");
    allow(LOGIN_MS + 1);
    cr_assert(is_done(20));
    pass(GRACE_MS);
    cr_assert(!cluster_clients[ada.connection].is_cut);
}

Test(reauth, for_another_user_changes_nothing)
{
    pass(LOGIN_MS / 100 * 75 + 10);
    uint32_t failed = cluster_nodes[0].logins_failed;
    renew(20, "ada", "of bob");
    decide(DECISION_ALLOW, LOGIN_MS + 1, "$Principal", "bob");
    cr_assert_eq(visitors_error(ada.connection, 20), ERROR_ACCESS_DENIED);
    cr_assert_str_eq(visitors_property(ada.connection, "$Principal"), "ada");
    cr_assert_eq(cluster_nodes[0].logins_failed, failed, "it does not count for the address");
    renew(21, "ada", "a guess");
    decide(DECISION_DENY, 0, NULL, NULL);
    cr_assert_eq(visitors_error(ada.connection, 21), ERROR_ACCESS_DENIED);
    cr_assert_eq(cluster_nodes[0].logins_failed, failed + 1, "once for each RENEW");
    pass(10100);
    renew(22, "bob", "a guess");
    decide(DECISION_DENY, 0, NULL, NULL);
    cr_assert_eq(cluster_nodes[0].logins_failed, failed + 2, "only under the session's name");
}

Test(reauth, works_while_the_address_is_shut_out_for_others_failures)
{
    pass(LOGIN_MS / 100 * 75 + 10);
    cluster_excess = MESH_LIMIT_FAILURES;
    renew(20, "ada", "second");
    allow(LOGIN_MS + 1);
    cr_assert(is_done(20));
    renew(21, "ada", "third"); /* neither due, nor a known login */
    cr_assert_eq(visitors_error(ada.connection, 21), ERROR_LIMIT_REACHED);
    cluster_excess = MESH_LIMIT_NONE;
}

Test(reauth, changes_only_what_differs_from_the_last_login)
{
    change_role("desk", false);
    change_role("extra", true);
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(20, "ada", "second");
    decide(DECISION_ALLOW, LOGIN_MS + 1, "$Roles", "\"desk\",\"eu\"");
    cr_assert_str_eq(visitors_property(ada.connection, "$Roles"), "\"eu\",\"extra\"",
                     "what an operator did holds");
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(21, "ada", "third");
    decide(DECISION_ALLOW, LOGIN_MS + 1, "tier", "gold");
    cr_assert_str_eq(visitors_property(ada.connection, "$Roles"), "\"extra\"",
                     "roles that the login lacks are gone at once");
    cr_assert_str_eq(visitors_property(ada.connection, "tier"), "gold");
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(22, "ada", "fourth");
    allow(LOGIN_MS + 1);
    cr_assert_null(visitors_property(ada.connection, "tier"));
    cr_assert_str_eq(visitors_property(ada.connection, "$Roles"), "\"extra\"",
                     "a removed role stays removed, even if it is granted anew");
}

static void set_tier(const char *value)
{
    const struct property tier = {
        .key = span_text("tier"), .value = span_text(value), .is_absent = value[0] == '\0'};
    const struct command command = {.verb = COMMAND_SET_PROPERTIES, .session = ada.session};
    uint8_t group[80];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&property_schema, &tier, &writer);
    cluster_say(operator_, KIND_COMMAND, 30, &command_schema, &command,
                span_of(group, sizeof group - writer.left));
    cluster_wait_ms(100);
}

static const char *tier_after_login(const char *principal, bool is_renewal, const char *granted)
{
    const struct reauthenticate login = {.principal = span_text(principal),
                                         .credentials = span_text("second"),
                                         .is_renewal = is_renewal};
    cluster_forget(ada.connection);
    cluster_say(ada.connection, KIND_REAUTHENTICATE, 20, &reauthenticate_schema, &login,
                (struct span){0});
    decide(DECISION_ALLOW, LOGIN_MS + 1, "tier", granted);
    cr_assert(is_done(20));
    const char *tier = visitors_property(ada.connection, "tier");
    return tier == NULL ? "" : tier;
}

Test(reauth, keeps_the_properties_that_a_controller_has_set_or_removed)
{
    static const char *const values[] = {"suspended", "", "new"};
    cr_assert_str_eq(tier_after_login("ada", false, "new"), "new");
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        set_tier(values[i]);
        cr_expect_str_eq(tier_after_login("ada", false, "new"), values[i]);
        cr_expect_str_eq(tier_after_login("ada", true, "changed"), values[i]);
    }
    cr_expect_str_eq(tier_after_login("bob", false, "other"), "new");
}

Test(reauth, shows_the_handler_the_properties_that_the_client_offers)
{
    for (uint64_t is_renewal = 0; is_renewal < 2; is_renewal++) {
        const struct reauthenticate said = {.principal = span_text("ada"),
                                            .credentials = span_text("second"),
                                            .is_renewal = is_renewal};
        cluster_say(ada.connection, KIND_REAUTHENTICATE, 7 + is_renewal, &reauthenticate_schema,
                    &said, visitors_group("exam", "math"));
        cr_assert(visitors_was_shown(handler, "exam", "math"));
        allow(LOGIN_MS + 1);
        cr_assert(is_done(7 + is_renewal));
    }
}

Test(reauth, that_is_decided_after_the_grace_counts)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.auth_step_timeout_ms = 5000;
    pass(LOGIN_MS + GRACE_MS - 1000);
    renew(20, "ada", "second");
    pass(3000);
    cr_assert(!cluster_clients[ada.connection].is_cut);
    allow(LOGIN_MS + 1);
    cr_assert(is_done(20));
    pass(GRACE_MS);
    cr_assert(!cluster_clients[ada.connection].is_cut);
}

Test(reauth, that_is_denied_after_the_grace_ends_the_session)
{
    pass(LOGIN_MS + GRACE_MS - 1000);
    renew(20, "ada", "second");
    pass(1500);
    cr_assert(!cluster_clients[ada.connection].is_cut);
    decide(DECISION_DENY, 0, NULL, NULL);
    pass(1000);
    cr_assert(cluster_clients[ada.connection].is_cut);
}

Test(reauth, is_asked_for_again_if_the_handler_is_silent)
{
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(20, "ada", "second");
    pass(2100);
    cr_assert_eq(visitors_error(ada.connection, 20), ERROR_ACCESS_DENIED);
    pass(8000);
    cr_assert_eq(asked(), 2);
}

Test(reauth, ends_with_a_login_that_has_no_end)
{
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(20, "ada", "password");
    allow(0);
    cr_assert(is_done(20));
    cluster_forget(ada.connection);
    pass(3 * LOGIN_MS);
    cr_assert_eq(asked(), 0);
    cr_assert(!cluster_clients[ada.connection].is_cut);
}

Test(reauth, waits_for_a_client_that_is_away)
{
    cluster_disconnect(ada.connection);
    pass(LOGIN_MS / 100 * 75 + 10);
    hello(0, "");
    welcomed();
    cr_assert_eq(asked(), 1, "it is asked when it comes back");
    cluster_disconnect(ada.connection);
    pass(LOGIN_MS / 4 + GRACE_MS - 1000);
    hello(0, "fresh");
    welcomed();
    allow(LOGIN_MS + 1);
    cr_assert_eq(asked(), 1, "the first one again: the credentials of HELLO are enough");
    cluster_disconnect(ada.connection);
    pass(RECONNECT_MS - 1000);
    hello(0, "fresh");
    welcomed();
    cluster_disconnect(ada.connection);
    pass(GRACE_MS);
    hello(0, "fresh");
    cr_assert_null(cluster_find(ada.connection, KIND_WELCOME, 1), "its login has ended");
}

Test(reauth, is_not_asked_of_all_clients_at_once)
{
    enum { CLIENTS = 40 };
    uint32_t clients[CLIENTS], asked_early = 0;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = visitors_hello(2, "ben", "x");
        allow(LOGIN_MS + 1);
    }
    pass(LOGIN_MS / 1000 * 725);
    for (uint32_t i = 0; i < CLIENTS; i++)
        asked_early += (uint32_t)cluster_letters(clients[i], KIND_RENEW);
    cr_assert_gt(asked_early, CLIENTS / 5);
    cr_assert_lt(asked_early, CLIENTS * 4 / 5);
    pass(LOGIN_MS / 1000 * 275 + GRACE_MS + 2);
    uint64_t ended = cluster_count(2, COUNTER_sessions_expired);
    cr_assert(ended > 0 && ended < CLIENTS, "some sessions end at once, %lu", ended);
    pass(3000);
    cr_assert_eq(cluster_count(2, COUNTER_sessions_expired), CLIENTS, "and all soon");
}

Test(reauth, has_the_same_end_at_another_node)
{
    pass(10000);
    cluster_crash(0);
    pass(10000);
    hello(2, "");
    cluster_wait_ms(500);
    welcomed();
    cluster_say(ada.connection, KIND_PING, 9, NULL, NULL, (struct span){0});
    pass(LOGIN_MS - 20500 - 10);
    cr_assert_eq(asked(), 1, "in time");
    pass(GRACE_MS);
    cr_assert(!cluster_clients[ada.connection].is_cut);
    pass(500);
    cr_assert(cluster_clients[ada.connection].is_cut);
}

Test(reauth, knows_at_another_node_what_the_login_gave)
{
    change_role("desk", false);
    hello(2, "");
    cluster_wait_ms(100);
    welcomed();
    cluster_say(ada.connection, KIND_PING, 9, NULL, NULL, (struct span){0});
    pass(LOGIN_MS / 100 * 75 + 10);
    renew(20, "ada", "second");
    decide(DECISION_ALLOW, LOGIN_MS + 1, "$Roles", "\"desk\",\"eu\"");
    cr_assert_str_eq(visitors_property(ada.connection, "$Roles"), "\"eu\"");
}

Test(reauth, that_the_session_leaves_behind_comes_at_its_next_node)
{
    pass(LOGIN_MS / 100 * 75 + 10);
    uint32_t before = ada.connection;
    renew(20, "ada", "second");
    hello(2, "");
    cluster_wait_ms(100);
    welcomed();
    cluster_say(ada.connection, KIND_PING, 9, NULL, NULL, (struct span){0});
    cluster_wait_ms(500);
    allow(LOGIN_MS + 1);
    cr_assert_null(cluster_find(before, KIND_DONE, 20), "its node has the session no more");
    pass(LOGIN_MS / 4);
    cr_assert_geq(asked(), 1);
    renew(21, "ada", "third");
    allow(LOGIN_MS + 1);
    cr_assert(is_done(21));
    pass(GRACE_MS);
    cr_assert(!cluster_clients[ada.connection].is_cut);
}

Test(reauth, does_not_bring_back_a_user_who_is_shut_out)
{
    const struct span names[] = {span_text("ada")};
    pass(1000);
    cluster_crash(0);
    for (uint32_t i = 1; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.banned = names;
        cluster_nodes[i].config.banned_count = 1;
    }
    pass(10000);
    hello(2, "fresh");
    cluster_wait_ms(1000);
    const struct message *message = cluster_find(ada.connection, KIND_REFUSED, 1);
    struct client_refused refused;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
    cr_assert_eq(refused.code, ERROR_NO_SUCH_SESSION, "no copy is used");
}

Test(reauth, takes_the_age_of_a_record_off_its_time)
{
    const struct mesh_config config = {.auth_grace_ms = GRACE_MS};
    const struct context context = {.config = &config};
    struct session_record record = {.lasts_ms = 60001};
    reauth_age(&context, &record, RECORD_AGE_NONE);
    cr_assert_eq(record.lasts_ms, 60001);
    reauth_age(&context, &record, 20001);
    cr_assert_eq(record.lasts_ms, 40001);
    reauth_age(&context, &record, 0);
    cr_assert_eq(record.lasts_ms, GRACE_MS + 1, "an old node kept it: the login counts as ended");
    reauth_age(&context, &record, 60000);
    cr_assert(reauth_is_expired(&record));
    record.lasts_ms = 0;
    reauth_age(&context, &record, 0);
    cr_assert_eq(record.lasts_ms, 0, "without end");
}
