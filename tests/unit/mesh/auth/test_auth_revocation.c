/* test_auth_revocation.c - sessions end when their credential is revoked. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/visitors.h"

enum { OLD = 7, NEW = 8, RECONNECT_MS = 60000 };

static uint32_t guests[3];

static void begin(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.session_reconnect_ms = RECONNECT_MS;
        cluster_nodes[i].config.copies_number = 2;
        cluster_nodes[i].config.sessions_max = 64;
    }
    visitors_city(3, "anonymous,users");
    for (uint32_t i = 0; i < 3; i++)
        guests[i] = cluster_open(i, NULL, NULL);
}

TestSuite(auth_revocation, .init = begin, .fini = cluster_end);

static void revoke_at(uint32_t node)
{
    static const uint64_t revoked[] = {3, OLD, 9};
    cluster_nodes[node].config.revoked = revoked;
    cluster_nodes[node].config.revoked_count = 3;
    cluster_tell(guests[node], MESH_RECONFIGURED);
}

/* Sends HELLO for a new session, or for the one that `last` has opened. */
static uint32_t hello(uint32_t node, const struct client_welcome *last)
{
    const struct client_hello hello = {
        .version_min = 1,
        .version_max = 1,
        .principal = span_text("ada"),
        .reconnect_ms = RECONNECT_MS,
        .can_move = true,
        .session = last->session,
        .token = last->token,
        .epoch = last->epoch,
    };
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    return client;
}

static uint32_t log_in(uint64_t credential)
{
    uint32_t client = hello(0, &(struct client_welcome){.epoch = 0});
    cluster_check_credential(0, credential);
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

/* Crashes node 0, and resumes the client's session at node 1 from its copy. */
static uint32_t fail_over(uint32_t client)
{
    struct client_welcome welcome;
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cluster_wait_ms(1000);
    cluster_crash(0);
    cluster_wait_ms(3000);
    client = hello(1, &welcome);
    cluster_wait_ms(1000);
    return client;
}

Test(auth_revocation, ends_only_the_sessions_of_that_credential)
{
    uint32_t old = log_in(OLD), fresh = log_in(NEW);
    revoke_at(0);
    cluster_wait_ms(1);
    cr_assert(cluster_clients[old].is_cut);
    cr_assert_null(cluster_find(old, KIND_GOODBYE, 0), "so the client logs in again");
    cr_assert(!cluster_clients[fresh].is_cut && !cluster_clients[guests[0]].is_cut);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_revoked), 1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_expired), 0);
}

Test(auth_revocation, spares_a_session_that_has_logged_in_again)
{
    uint32_t client = log_in(OLD);
    visitors_reauthenticate(client, 5, "ada", "new");
    cluster_check_credential(0, NEW);
    revoke_at(0);
    cluster_wait_ms(3000);
    cr_assert_not(cluster_clients[client].is_cut);
}

Test(auth_revocation, is_not_delayed_by_a_login_in_progress)
{
    uint32_t client = log_in(OLD);
    visitors_reauthenticate(client, 5, "ada", "guess");
    revoke_at(0);
    cluster_wait_ms(1);
    cr_assert(cluster_clients[client].is_cut);
}

Test(auth_revocation, follows_a_session_to_another_node)
{
    uint32_t client = fail_over(log_in(OLD));
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    cluster_say(client, KIND_PING, 2, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    revoke_at(1);
    cluster_wait_ms(1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_revoked), 1);
}

Test(auth_revocation, keeps_a_copy_from_being_resumed)
{
    uint32_t client = log_in(OLD);
    revoke_at(1);
    cr_assert_eq(visitors_answer(fail_over(client)), ERROR_NO_SUCH_SESSION);
}

Test(auth_revocation, a_session_that_fails_over_gets_the_roles_that_its_node_has_missed)
{
    const struct mesh_user ada = {
        .name = mesh_config_user_fingerprint(span_text("ada")), .password = OLD, .roles = "guest"};
    uint32_t client = log_in(OLD);
    cluster_nodes[1].config.users = &ada;
    cluster_nodes[1].config.users_count = 1;
    cluster_tell(guests[1], MESH_RECONFIGURED);
    client = fail_over(client);
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    cr_assert_str_eq(visitors_property(client, "$Roles"), "\"guest\"");
    cluster_nodes[1].config.users_count = 0;
}
