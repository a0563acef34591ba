/* test_permission_recheck_values.c - what subscribers receive when claims or grants change. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/delivery/subscriber_state.h"
#include "tests/unit/mesh/tenants.h"
#include "tests/unit/mesh/topics/readers.h"

static const struct mesh_permission chat[] = {
    {"*", "update"},
    {"*", "modify"},
    {"backend", "*"},
    {"member", "read:teams/*{claim.team}/public/**"},
    {"member", "read:teams/*{claim.team}/ch/*{grant.channel}/**"},
    {"member", "read:teams/*{claim.team}/ch/*{grant.owns}/**"},
};

static uint32_t backend, ada;

static void set(const char *path, const char *value)
{
    cluster_forget(backend);
    cr_assert_eq(pubsub_set(backend, path, value).code, ERROR_OK);
}

static void set_up(void)
{
    cluster_begin();
    tenants_configure(chat, sizeof chat / sizeof chat[0]);
    pubsub_open();
    backend = tenants_login(0, "backend", "backend", "");
    set("teams/acme/public", "1");
    set("teams/acme/ch/7", "1");
    set("teams/acme/ch/9", "1");
    set("teams/beta/public", "1");
    set("teams/beta/ch/7", "1");
    tenants_grant(backend, "ada", "channel=7");
    ada = tenants_login(1, "ada", "member", "team=acme");
}

TestSuite(permission_recheck_values, .init = set_up, .fini = cluster_end);

/* Returns and forgets what the client has received: `path=value`, and `-path` for lost access. */
static const char *received(uint32_t client)
{
    static char text[1024];
    struct pubsub_event event;
    size_t bytes = 0;
    text[0] = '\0';
    cluster_wait_ms(50);
    for (size_t i = 0; pubsub_event(client, i, &event); i++) {
        cr_assert(!event.is_end || event.ended.reason == UNSUBSCRIBED_AUTHORIZATION);
        bytes += (size_t)snprintf(&text[bytes], sizeof text - bytes, "%s%s%s%s%s", i > 0 ? " " : "",
                                  event.is_end ? "-" : "", event.path + strlen("teams/"),
                                  event.is_end ? "" : "=", event.value);
    }
    cluster_forget(client);
    return text;
}

static const struct session *session_of(uint32_t client)
{
    const struct mesh *mesh = cluster_nodes[cluster_clients[client].node].mesh;
    const struct session *session = sessions_find(mesh->sessions, cluster_clients[client].session);
    cr_assert_not_null(session);
    return session;
}

static bool is_grouped(uint32_t client)
{
    const struct topics *topics = cluster_nodes[cluster_clients[client].node].mesh->topics;
    return subscription_index_follows(subscriber_state_of(topics, session_of(client)->slot)->first);
}

Test(permission_recheck_values, a_wildcard_subscription_follows_the_grants)
{
    cr_assert_eq(pubsub_subscribe(ada, "teams/+/ch/+"), ERROR_OK);
    cr_expect_str_eq(received(ada), "acme/ch/7=1");
    cr_expect_not(is_grouped(ada));
    tenants_grant(backend, "ada", "channel=7 channel=9");
    cr_expect_str_eq(received(ada), "acme/ch/9=1");
    tenants_grant(backend, "ada", "channel=9");
    set("teams/acme/ch/7", "2");
    set("teams/acme/ch/9", "2");
    cr_expect_str_eq(received(ada), "-acme/ch/7 acme/ch/9=2");
}

Test(permission_recheck_values, a_granted_path_is_grouped_until_it_is_revoked)
{
    uint32_t tabs[] = {ada, tenants_login(1, "ada", "member", "team=acme")};
    cr_expect_eq(session_of(tabs[0])->permissions.grants, session_of(tabs[1])->permissions.grants);
    cr_expect_null(session_of(backend)->permissions.grants);
    cr_expect_eq(pubsub_subscribe(ada, "teams/acme/ch/9"), ERROR_ACCESS_DENIED);
    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(pubsub_subscribe(tabs[i], "teams/acme/ch/7"), ERROR_OK);
        cr_expect_str_eq(received(tabs[i]), "acme/ch/7=1");
        cr_expect(is_grouped(tabs[i]));
    }
    tenants_grant(backend, "ada", "channel=7 channel=8");
    cr_expect(is_grouped(ada), "another channel does not concern this subscription");
    tenants_grant(backend, "ada", "");
    set("teams/acme/ch/7", "2");
    for (size_t i = 0; i < 2; i++) {
        cr_expect_str_eq(received(tabs[i]), "-acme/ch/7");
        cr_expect_not(is_grouped(tabs[i]));
    }
    tenants_grant(backend, "ada", "channel=7");
    cr_expect_str_eq(received(ada), "acme/ch/7=2");
    cr_expect(is_grouped(ada));
}

Test(permission_recheck_values, overlapping_rules_and_subscriptions_report_a_topic_once)
{
    cr_assert_eq(pubsub_subscribe(ada, "**"), ERROR_OK);
    cr_assert_eq(pubsub_subscribe(ada, "teams/acme/ch/+"), ERROR_OK);
    (void)received(ada);
    tenants_grant(backend, "ada", "channel=9 owns=7 owns=9");
    cr_expect_str_eq(received(ada), "acme/ch/9=1");
    tenants_grant(backend, "ada", "owns=7");
    cr_expect_str_eq(received(ada), "-acme/ch/9");
}

Test(permission_recheck_values, a_renewal_moves_a_subscription_to_another_team)
{
    cr_assert_eq(pubsub_subscribe(ada, "teams/**"), ERROR_OK);
    cr_expect_str_eq(received(ada), "acme/ch/7=1 acme/public=1");
    tenants_renew(ada, "ada", "member", "team=beta");
    cr_expect_str_eq(received(ada), "beta/public=1 -acme/public beta/ch/7=1 -acme/ch/7");
}

Test(permission_recheck_values, another_principal_does_not_inherit_the_grants)
{
    cr_assert_eq(pubsub_subscribe(ada, "teams/acme/ch/+"), ERROR_OK);
    (void)received(ada);
    tenants_grant(backend, "bob", "channel=9");
    visitors_reauthenticate(ada, 9, "", "eyJhbGciOiJFUzI1NiJ9.e30.c2ln");
    tenants_verify("bob", "member", "team=acme");
    cr_expect_str_eq(received(ada), "acme/ch/9=1 -acme/ch/7");
}

Test(permission_recheck_values, a_change_scans_only_the_paths_under_the_changed_value)
{
    const struct snapshot_delivery *delivery =
        &cluster_nodes[1].mesh->topics->subscribers->delivery;
    pubsub_fill("teams/acme/ch", "other", 300);
    cr_assert_eq(pubsub_subscribe(ada, "**"), ERROR_OK);
    (void)received(ada);
    tenants_grant(backend, "ada", "channel=7 channel=0123");
    cr_expect_str_eq(received(ada), "acme/ch/0123/other=v");
    cr_expect(delivery->left.scans < 4096 && delivery->left.scans > 4096 - 10,
              "%d of a round's 4,096 are left", (int)delivery->left.scans);
}

Test(permission_recheck_values, a_revocation_stops_the_replay_of_a_history)
{
    static char large[20 * 1024];
    const char *path = "teams/acme/ch/7/messages";
    memset(large, 'x', sizeof large - 1);
    cr_assert_eq(readers_keep(backend, path, 100), ERROR_OK);
    for (unsigned i = 0; i < 12; i++) {
        cluster_forget(backend);
        cr_assert_eq(pubsub_publish(backend, path, large).code, ERROR_OK);
    }
    cluster_wait_ms(100);
    cluster_tell(ada, MESH_CONNECTION_FULL);
    const struct subscription subscription = {.selector = span_text(path), .last = 12};
    cluster_say(ada, KIND_SUBSCRIBE, 9, &subscription_schema, &subscription, (struct span){0});
    cluster_wait_ms(50);
    uint32_t queued = session_of(ada)->outbound.messages;
    tenants_grant(backend, "ada", "");
    cluster_tell(ada, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(500);
    cr_expect(queued > 1 && queued < 12, "the replay was in progress: %u", queued);
    cr_expect_lt(cluster_letters(ada, KIND_UPDATE), queued);
    cr_expect_eq(cluster_letters(ada, KIND_UNSUBSCRIBED), 1);
}

Test(permission_recheck_values, a_session_cannot_be_subscribed_to_what_it_may_not_read)
{
    struct command command = {.verb = COMMAND_SUBSCRIBE,
                              .session = cluster_clients[ada].session,
                              .selector = span_text("teams/acme/ch/9")};
    cluster_forget(backend);
    cr_expect_eq(cluster_command(backend, &command, 1).code, ERROR_ACCESS_DENIED);
    command.session = (struct session_id){0};
    command.filter = span_text("$Principal is 'ada'");
    struct result result = cluster_command(backend, &command, 2);
    cr_expect(result.applied == 0 && result.failed == 1);
    command.selector = span_text("teams/acme/ch/+");
    cr_expect_eq(cluster_command(backend, &command, 3).applied, 1);
    cr_expect_str_eq(received(ada), "acme/ch/7=1");
}
