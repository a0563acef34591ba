/* test_durable_grants.c - grants that are revoked while messages wait in a durable inbox. */
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/grants/grantees.h"

static uint32_t log_in(uint32_t node)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .principal = span_text("ada"),
                                       .name = span_text("pump"),
                                       .expiry_s = DEVICES_HOUR_S};
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    return client;
}

static void set_up(void)
{
    grantees_begin(0);
    grantees_start();
    grantees_set(0, "ada 1 channel=7,9");
}

TestSuite(revocation, .init = set_up, .fini = cluster_end);

Test(revocation, applies_to_the_inbox_and_the_replay_of_a_login_that_awaits_its_welcome)
{
    uint32_t device = log_in(1), backend = grantees_backends[0];
    cr_assert_str_eq(devices_answer(device), "new");
    EMIT(backend, "ch/7", "stored", .retain = true);
    SUBSCRIBE(device, "ch/+", .delivery = 1, .replay = TOPIC_REPLAY_NEVER);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    emitters_request(device, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("ch/7")});
    cluster_disconnect(device);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    EMIT(backend, "ch/7", "revoked", .delivery = 1);
    EMIT(backend, "ch/9", "granted", .delivery = 1);
    cluster_wait_ms(100);

    cluster_hold(2, 1, CHANNEL_FORWARD);
    device = log_in(1);
    cluster_wait_ms(20);
    grantees_set(0, "ada 2 channel=9");
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(20);
    EXPECT_VALUES(device, "granted");
}

/* The device returns with the first record, and then gets the second one. */
static void return_with(const char *mistake, const char *at_once, const char *later)
{
    uint32_t device = log_in(1), backend = grantees_backends[0];
    cr_assert_str_eq(devices_answer(device), "new");
    SUBSCRIBE(device, "ch/+", .delivery = 1);
    cluster_disconnect(device);
    EMIT(backend, "ch/7", "a", .delivery = 1);
    EMIT(backend, "ch/9", "b", .delivery = 1);
    grantees_set(0, mistake);
    device = log_in(1);
    cr_assert_str_eq(devices_answer(device), "resumed");
    EMIT(backend, "ch/7", "revoked", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, at_once);
    grantees_set(0, "ada 3 channel=7,9");
    cluster_wait_ms(100);
    EXPECT_VALUES(device, later);
}

Test(revocation, of_everything_keeps_the_inbox_until_access_returns)
{
    return_with("ada 2", "", "a b");
    cr_assert_not(cluster_heard(1, NOTICE_MESSAGES_DENIED));
}

Test(revocation, of_one_path_logs_what_it_discards)
{
    return_with("ada 2 channel=9", "b", "");
    cr_assert(cluster_heard(1, NOTICE_MESSAGES_DENIED));
}

Test(suspension, leaves_a_durable_member_in_its_group, .fini = cluster_end)
{
    grantees_begin(2);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    grantees_start();
    grantees_set(0, "ada 1 channel=7");
    uint32_t device = log_in(2);
    cr_assert_str_eq(devices_answer(device), "new");
    SUBSCRIBE(device, "ch/7", .delivery = 1, .group = span_text("workers"));
    cluster_stop(2);
    EMIT(grantees_backends[0], "ch/7", "1", .delivery = 1);
    cluster_wait_ms(2500);
    cluster_go_on(2, true);
    cluster_wait_ms(5000);
    cr_assert(cluster_heard(2, NOTICE_GRANTS_SUSPENDED));
    EXPECT_VALUES(device, "1");
}
