/* test_direct_target.c - tests that, on a protected path, a session without read_topic receives no
 * request, and a caller without view_session cannot tell it from one that does not exist. Callers
 * are on node 2. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_grants.h"
#include "tests/unit/mesh/heard_events.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/tenants.h"

#define PATH "rpc/acme/open"

enum { CALL = 9 };

static const struct mesh_permission rules[] = {
    {"*", "send_to_session"},
    {"*", "modify_session"},
    {"*", "modify_grants"},
    {"acme", "read:rpc/acme/**"},
    {"member", "read:rpc/*{claim.team}/**"},
    {"guest", "read:rpc/*{grant.team}/**"},
    {"viewer", "view_session"},
};

/* `blind` and `twin` lack view_session. The twin asks about a session that does not exist. */
static uint32_t blind, twin, viewer;

static void configure(const char *chain, const char *mqtt_requests, bool requires_read)
{
    tenants_configure(rules, sizeof rules / sizeof *rules);
    for (uint32_t node = 0; node < 3; node++) {
        struct mesh_config *config = &cluster_nodes[node].config;
        config->auth_chain = chain;
        config->mqtt_requests = mqtt_requests;
        config->requests_require_read = requires_read;
        config->drain_limit_ms = 30000;
        cluster_tell(cluster_connect(node), MESH_RECONFIGURED);
    }
}

static void start_cluster(void)
{
    returners_cluster(3, 2);
    configure("jwt,anonymous", "rpc/**", false);
    blind = cluster_open(2, NULL, NULL);
    twin = cluster_open(2, NULL, NULL);
    viewer = tenants_login(2, "root", "viewer", "");
}

static void restart_cluster(void)
{
    cluster_end();
    start_cluster();
}

TestSuite(direct_target, .init = start_cluster, .fini = cluster_end);

static uint32_t listen_on(uint32_t client, const char *path)
{
    const struct registration direct = {.kind = HANDLER_DIRECT, .path = span_text(path)};
    cluster_say(client, KIND_REGISTER, 7001, &registration_schema, &direct, (struct span){0});
    return client;
}

static struct returner open_page(uint32_t node, const char *role)
{
    struct returner page = returners_open(node, "a");
    returners_change_roles(blind, &page, role, "");
    (void)listen_on(page.connection, PATH);
    cluster_wait_ms(500);
    return page;
}

static void send_request(uint32_t caller, const char *path, struct session_id to,
                         const char *filter)
{
    const struct request request = {.path = span_text(path),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 1000,
                                    .to = to,
                                    .filter = span_text(filter)};
    cluster_forget(caller);
    cluster_say(caller, KIND_REQUEST, CALL, &request_schema, &request, span_text("4711"));
}

static void ask_filter(uint32_t caller, const char *filter)
{
    send_request(caller, PATH, (struct session_id){0}, filter);
}

static void ask_session(uint32_t caller, struct session_id id)
{
    send_request(caller, PATH, id, "");
}

static void probe_filter(void)
{
    ask_filter(blind, "desk is 'a'");
    ask_filter(twin, "desk is 'z'");
    ask_filter(viewer, "desk is 'a'");
}

static void probe_id(struct session_id id)
{
    ask_session(blind, id);
    ask_session(twin, (struct session_id){id.instance, id.serial + 1000});
    ask_session(viewer, id);
}

static bool has_same_reply(uint32_t a, uint32_t b, enum kind kind)
{
    const struct message *x = cluster_find(a, kind, CALL), *y = cluster_find(b, kind, CALL);
    return x == NULL || y == NULL
               ? x == y
               : span_equal(x->fields, y->fields) && span_equal(x->body, y->body);
}

static bool has_same_replies(uint32_t a, uint32_t b)
{
    cr_assert_not_null(cluster_find(a, KIND_RESPONSE, CALL));
    return has_same_reply(a, b, KIND_SPREAD) && has_same_reply(a, b, KIND_PART) &&
           has_same_reply(a, b, KIND_RESPONSE);
}

/* The viewer's replies prove that there was something to hide. */
static void expect_hidden(void)
{
    cluster_wait_ms(1500);
    cr_assert(has_same_replies(blind, twin));
    cr_assert_not(has_same_replies(viewer, twin));
}

static struct part only_part(uint32_t caller)
{
    struct part part;
    cr_assert_eq(cluster_letters(caller, KIND_PART), 1);
    cr_assert_eq(schema_decode(&part_schema, cluster_find(caller, KIND_PART, CALL)->fields, &part),
                 ERROR_OK);
    return part;
}

static void respond(uint32_t client)
{
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    cluster_respond(client, cluster_find(client, KIND_REQUEST, 0)->correlation, "done");
    cluster_forget(client);
}

static bool receives(uint32_t client, const char *path)
{
    send_request(blind, path, cluster_clients[client].session, "");
    if (cluster_letters(client, KIND_REQUEST) > 0)
        respond(client);
    enum error outcome = cluster_outcome(blind, CALL);
    cr_assert(outcome == ERROR_OK || outcome == ERROR_NO_SUCH_SESSION, "%s", error_name(outcome));
    return outcome == ERROR_OK;
}

Test(direct_target, a_session_without_read_receives_nothing_and_looks_absent)
{
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t node = i % 2 * 2;
        struct returner page = open_page(node, "beta");
        if (i >= 2)
            cluster_tell(page.connection, MESH_CONNECTION_LOST);
        probe_filter();
        expect_hidden();
        cr_assert_eq(only_part(viewer).outcome, ERROR_UNHANDLED);
        probe_id(page.session);
        expect_hidden();
        cr_assert_eq(cluster_outcome(viewer, CALL), ERROR_UNHANDLED);
        cr_assert_eq(cluster_letters(page.connection, KIND_REQUEST), 0);
        cr_assert(cluster_heard(node, NOTICE_RECIPIENT_DENIED));
        /* The twin's scan counts too, because its filter is not evaluated on the page. */
        cr_assert_eq(cluster_count(node, COUNTER_request_recipients_denied), 5);
        restart_cluster();
    }
}

Test(direct_target, a_session_that_does_not_listen_is_hidden_but_not_logged)
{
    struct returner page = returners_open(0, "a");
    probe_filter();
    expect_hidden();
    probe_id(page.session);
    expect_hidden();
    cr_assert_not(cluster_heard(0, NOTICE_RECIPIENT_DENIED));
}

Test(direct_target, other_paths_are_protected_only_with_the_setting)
{
    uint32_t client = listen_on(tenants_login(0, "bob", "beta", ""), "chat");
    cr_assert(receives(client, "chat"));
    configure("jwt,anonymous", "", true);
    cr_assert_not(receives(client, "chat"));
    configure("jwt,anonymous", "", false);
    cr_assert(receives(client, "chat"));
}

Test(direct_target, claims_and_grants_apply_at_each_request)
{
    uint32_t member = listen_on(tenants_login(0, "ada", "member", "team=acme"), PATH);
    cr_assert(receives(member, PATH));
    tenants_renew(member, "ada", "member", "team=beta");
    cr_assert_not(receives(member, PATH));
    uint32_t guest = listen_on(tenants_login(1, "bob", "guest", ""), PATH);
    cr_assert_not(receives(guest, PATH));
    tenants_grant(twin, "bob", "team=acme");
    cr_assert(receives(guest, PATH));
    tenants_grant(twin, "bob", "team=beta");
    cr_assert_not(receives(guest, PATH));
}

Test(direct_target, a_result_is_incomplete_while_grants_are_suspended)
{
    (void)listen_on(tenants_login(0, "bob", "guest", ""), PATH);
    tenants_grant(twin, "bob", "team=acme");
    session_grants_suspend(cluster_nodes[0].mesh->sessions, true);
    ask_filter(blind, "$Principal is 'bob'");
    cr_assert_eq(cluster_outcome(blind, CALL), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(cluster_letters(blind, KIND_PART), 0);
}

Test(direct_target, a_queued_request_ends_with_the_permission)
{
    for (uint32_t i = 0; i < 4; i++) {
        struct returner page = open_page(i % 2 * 2, "acme");
        cluster_tell(page.connection, MESH_CONNECTION_FULL);
        if (i < 2)
            ask_session(blind, page.session);
        else
            ask_filter(blind, "desk is 'a'");
        cr_assert_null(cluster_find(blind, KIND_RESPONSE, CALL));
        returners_change_roles(twin, &page, "", "acme");
        cluster_tell(page.connection, MESH_CONNECTION_WRITABLE);
        cr_assert_eq(cluster_letters(page.connection, KIND_REQUEST), 0);
        cr_assert_eq(i < 2 ? cluster_outcome(blind, CALL) : only_part(blind).outcome,
                     ERROR_UNHANDLED);
        restart_cluster();
    }
}

/* The link that is held decides who counts the session: nobody, both nodes, or only the old one. */
static const uint32_t held_links[][2] = {{2, 0}, {2, 1}, {1, 2}};

static void move_while_held(struct returner *page)
{
    returners_move(page, 1);
    (void)listen_on(page->connection, PATH);
    cluster_wait_ms(100);
    cluster_release_all();
}

Test(direct_target, a_move_during_the_count_reveals_nothing)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct returner page = open_page(0, "beta");
        cluster_hold(held_links[i][0], held_links[i][1], CHANNEL_FORWARD);
        probe_filter();
        move_while_held(&page);
        expect_hidden();
        cr_assert_eq(cluster_letters(page.connection, KIND_REQUEST), 0);
        restart_cluster();
    }
}

Test(direct_target, a_permitted_session_is_followed_through_a_move)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct returner page = open_page(0, "acme");
        cluster_hold(held_links[i][0], held_links[i][1], CHANNEL_FORWARD);
        ask_filter(blind, "desk is 'a'");
        move_while_held(&page);
        cluster_wait_ms(300);
        respond(page.connection);
        cr_assert_eq(only_part(blind).outcome, ERROR_OK);
        restart_cluster();
    }
}

static void drain_until_closed(uint32_t client)
{
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    for (int i = 0; i < 30000 && cluster_letters(client, KIND_GOODBYE) == 0; i++)
        cluster_wait_ms(1);
    cr_assert_gt(cluster_letters(client, KIND_GOODBYE), 0);
}

Test(direct_target, a_session_that_a_drain_has_closed_is_hidden)
{
    drain_until_closed(open_page(0, "beta").connection);
    probe_filter();
    expect_hidden();
}

Test(direct_target, no_request_waits_for_a_disconnected_client_without_read)
{
    struct returner page = open_page(0, "beta");
    const struct command disconnect = {.verb = COMMAND_DISCONNECT, .session = page.session};
    cr_assert_eq(cluster_command(twin, &disconnect, 5).code, ERROR_OK);
    cluster_wait_ms(300);
    probe_id(page.session);
    expect_hidden();
}

Test(direct_target, only_permitted_sessions_of_a_crashed_node_make_a_result_incomplete)
{
    for (uint32_t may_read = 0; may_read < 2; may_read++) {
        (void)open_page(0, may_read ? "acme" : "beta");
        cluster_crash(0);
        cluster_refuse(0);
        cluster_wait_ms(12000);
        probe_filter();
        cluster_wait_ms(1500);
        cr_assert_eq(cluster_outcome(twin, CALL), ERROR_OK);
        cr_assert_eq(cluster_outcome(viewer, CALL), ERROR_CLUSTER_ROUTING);
        cr_assert_eq(cluster_outcome(blind, CALL), may_read ? ERROR_CLUSTER_ROUTING : ERROR_OK);
        cr_assert_eq(has_same_replies(blind, twin), !may_read);
        restart_cluster();
    }
}

/* Opens a page on node 0 for which the filter of heard_events_bomb exceeds the budget. */
static struct returner open_bait(const char *role)
{
    struct returner page = open_page(0, role);
    returners_set_property(twin, &page, "tier", HEARD_EVENTS_BAIT);
    cluster_wait_ms(500);
    return page;
}

static enum error outcome_of(uint32_t caller, const char *filter)
{
    ask_filter(caller, filter);
    cluster_wait_ms(1500);
    return cluster_outcome(caller, CALL);
}

Test(direct_target, a_costly_filter_is_not_evaluated_on_a_hidden_session)
{
    (void)open_bait("beta");
    cr_assert_eq(outcome_of(blind, heard_events_bomb()), ERROR_OK);
    cr_assert_eq(outcome_of(viewer, heard_events_bomb()), ERROR_LIMIT_REACHED);
}

Test(direct_target, a_costly_filter_is_not_evaluated_on_a_hidden_session_that_has_left)
{
    drain_until_closed(open_bait("beta").connection);
    cr_assert_eq(outcome_of(blind, heard_events_bomb()), ERROR_OK);
    cr_assert_eq(outcome_of(viewer, heard_events_bomb()), ERROR_LIMIT_REACHED);
}

/* The caller's own session makes the filter fail if a lookup includes it. */
Test(direct_target, the_choice_of_an_index_reveals_no_hidden_session)
{
    static char filter[FILTER_BYTES_MAX];
    const char *const principals[] = {"bob", "nobody"};
    enum error outcomes[2];
    struct strbuf id = {0};
    strbuf_add_id(&id, open_bait("acme").session);
    (void)tenants_login(0, "bob", "beta", "");
    (void)tenants_login(0, "bob", "beta", "");
    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(filter, sizeof filter,
                       "(%s) and $SessionId is '%.*s' and $Principal is '%s'", heard_events_bomb(),
                       (int)id.bytes, id.text, principals[i]);
        outcomes[i] = outcome_of(blind, filter);
    }
    cr_assert_eq(outcomes[0], outcomes[1]);
}

static void expect_principal(enum error outcome, const char *principal)
{
    cr_assert_eq(only_part(viewer).outcome, outcome);
    cr_assert(span_equal(only_part(viewer).principal, span_text(principal)));
}

Test(direct_target, only_a_viewer_gets_the_principal_also_of_a_session_that_has_ended)
{
    for (uint32_t node = 0; node < 3; node += 2) {
        uint32_t client = listen_on(tenants_login(node, "ada", "acme", ""), PATH);
        ask_filter(blind, "$Principal is 'ada'");
        respond(client);
        cr_assert_eq(only_part(blind).principal.bytes, 0);
        ask_filter(viewer, "$Principal is 'ada'");
        respond(client);
        expect_principal(ERROR_OK, "ada");
        ask_filter(viewer, "$Principal is 'ada'");
        cluster_disconnect(client);
        expect_principal(ERROR_HANDLER_LOST, "ada");
    }
}

Test(direct_target, a_part_has_the_principal_of_a_session_that_no_node_has_counted)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .principal = span_text("ada"),
                                       .reconnect_ms = RETURNER_RECONNECT_MS,
                                       .can_move = true};
    configure("allow", "", false);
    uint32_t client = cluster_connect(0);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    (void)listen_on(client, PATH);
    cluster_wait_ms(500);
    drain_until_closed(client);
    ask_filter(viewer, "$Principal is 'ada'");
    cluster_wait_ms(1500);
    expect_principal(ERROR_CLUSTER_ROUTING, "ada");
}

Test(direct_target, a_costly_filter_is_not_evaluated_on_a_hidden_replica)
{
    (void)open_bait("beta");
    cluster_crash(0);
    cluster_refuse(0);
    cluster_wait_ms(12000);
    cr_assert_eq(outcome_of(viewer, heard_events_bomb()), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(outcome_of(blind, heard_events_bomb()), ERROR_OK);
}
