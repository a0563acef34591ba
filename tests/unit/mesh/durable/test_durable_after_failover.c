/* test_durable_after_failover.c - a lost node still lists its sessions. What they hold must neither
 * end before their clients are back, nor outlast them afterwards. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/listed_users.h"
#include "tests/unit/mesh/returners.h"

TestSuite(after_failover, .fini = cluster_end);

enum { CLIENT_NOTICES_MS = 12000 };

static void enter_room(uint32_t client)
{
    const struct registration room = {.kind = HANDLER_ROOM, .path = span_text("hall")};
    cluster_say(client, KIND_REGISTER, 9, &registration_schema, &room, (struct span){0});
    cluster_wait_ms(100);
}

static void expect_users(const char *expected)
{
    const char *users = listed_users(cluster_nodes[0].mesh->directory, "hall");
    cr_assert_str_eq(users, expected, "%s", users);
}

static void lose_node(bool is_killed)
{
    cluster_crash(2);
    if (is_killed)
        cluster_refuse(2);
    cluster_wait_ms(CLIENT_NOTICES_MS);
}

Test(after_failover, a_user_is_in_its_room_until_its_next_session_ends)
{
    for (unsigned i = 0; i < 4; i++) {
        const struct device terms = {.principal = "ada", .expiry_s = i % 2 * DEVICES_HOUR_S};
        devices_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            cluster_nodes[node].config.auth_chain = "jwt,anonymous";
        devices_start(3);
        enter_room(devices_open(2, terms));
        lose_node(i >= 2);
        expect_users("ada 1 ");
        uint32_t client = terms.expiry_s > 0 ? devices_resume(1, terms) : devices_open(1, terms);
        enter_room(client);
        cluster_wait_ms(3000);
        expect_users("ada 1 ");
        devices_goodbye(client, (struct client_goodbye){0});
        cluster_wait_ms(100);
        expect_users("");
        cluster_end();
    }
}

static void own_topic(uint32_t client)
{
    const struct topic_set set = {
        .path = span_text("own"), .type = VALUE_STRING, .remove_with_session = true};
    cr_assert_eq(pubsub_set_as(client, &set, "yes").code, ERROR_OK);
    cluster_wait_ms(1000);
}

static void expect_removal_with(uint32_t client)
{
    char value[64];
    uint32_t reader = emitters_open(0);
    cluster_wait_ms(3000);
    cr_assert_eq(pubsub_fetch(reader, "own", value), 1);
    devices_goodbye(client, (struct client_goodbye){0});
    cluster_wait_ms(2000);
    cr_assert_eq(pubsub_fetch(reader, "own", value), 0);
}

Test(after_failover, the_topics_of_a_durable_session_end_with_it)
{
    devices_begin();
    devices_start(3);
    own_topic(devices_open(2, DURABLE()));
    lose_node(false);
    expect_removal_with(devices_resume(1, DURABLE()));
}

Test(after_failover, the_topics_of_an_unnamed_session_end_with_it)
{
    returners_cluster(3, 2);
    struct returner client = returners_open(2, "fx");
    own_topic(client.connection);
    lose_node(false);
    returners_move(&client, 1);
    expect_removal_with(client.connection);
}

Test(after_failover, a_node_that_is_cut_off_keeps_the_topics_of_the_others_sessions)
{
    returners_cluster(3, 1);
    uint32_t client = emitters_open(1);
    own_topic(client);
    cluster_cut_off(2);
    for (int s = 0; s < 400; s++) {
        emitters_ack(client, (struct emit_ack){0});
        cluster_wait_ms(1000);
    }
    cluster_heal(2);
    cluster_wait_ms(20000);
    expect_removal_with(client);
}
