/* test_quorum_freezes.c - with a majority, no number of freezes repeats a level 2 message. */
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2, FREEZE_MS = 8000, FREEZES = 24 };

static void begin(void)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
}

TestSuite(quorum_freezes, .init = begin, .fini = cluster_end);

/* Sends a message that the session gets, after one that it does not get. */
static void publish(uint32_t publisher)
{
    EMIT(publisher, "other", "", .delivery = 1);
    devices_await(publisher, KIND_EMITTED);
    cluster_forget(publisher);
    devices_emit(publisher, 2, "1");
}

static void thaw(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].reconnections++; /* links may have been closed and opened again */
    cluster_go_on(HOST, true);
    cluster_wait_ms(FREEZE_MS);
}

/* Each adoption adds a gap to the session's marks, and the messages lie between those gaps. */
Test(quorum_freezes, a_host_that_thaws_repeats_nothing_that_its_client_has_received_meanwhile)
{
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(HOST, 2));
    for (uint32_t i = 0; i < FREEZES; i++) {
        cluster_stop(HOST);
        cluster_wait_ms(FREEZE_MS);
        publish(publisher);
        thaw();
    }
    cluster_stop(HOST);
    cluster_wait_ms(FREEZE_MS);
    uint32_t device = devices_resume(0, DURABLE(.window = FREEZES));
    cluster_wait_ms(100);
    cr_assert_eq(strlen(devices_values(device)), 2 * FREEZES - 1);
    for (uint64_t at = 1; at <= FREEZES; at++) {
        emitters_ack(device, (struct emit_ack){.position = at, .is_received = true});
        emitters_ack(device, (struct emit_ack){.position = at});
    }
    cluster_wait_ms(100);
    cluster_forget(device);
    thaw();
    cr_assert_eq(devices_total(COUNTER_sessions_merged), FREEZES + 1);
    EXPECT_VALUES(device, "");
}

/* The host thaws with a connection that its client has left, and only a replica knows of the next
 * login. The key of the client's unreleased message must come from that replica. */
Test(quorum_freezes, a_host_that_thaws_takes_the_keys_of_a_later_login_whose_node_is_lost)
{
    uint32_t witness = emitters_open(0);
    SUBSCRIBE(witness, "jobs/+", .delivery = 2);
    (void)devices_subscriber(HOST, 1);
    cluster_stop(HOST);
    cluster_wait_ms(FREEZE_MS);
    uint32_t device = devices_resume(1, DURABLE());
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(device, KIND_EMITTED);
    cluster_wait_ms(1000);
    cluster_crash(1);
    cluster_refuse(1);
    thaw();
    device = devices_resume(HOST, DURABLE());
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(device, KIND_EMITTED);
    EXPECT_VALUES(witness, "1");
}

/* The client has given up on its node, and repeated the calls elsewhere, followed by newer ones. */
Test(quorum_freezes, a_node_that_thaws_executes_no_old_message_or_command_of_an_unnamed_session)
{
    uint32_t witness = devices_witness(0), client = emitters_open(HOST);
    const struct command command = {.verb = COMMAND_DISCONNECT,
                                    .session = cluster_clients[witness].session,
                                    .timeout_ms = 30000};
    cluster_stop(HOST);
    EMIT(client, "status", "0", .retain = true);
    EMIT(client, "status", "1", .delivery = 1);
    EMIT(client, "status", "2", .delivery = 2, .key = 7);
    cluster_say(client, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    cluster_wait_ms(FREEZE_MS);
    cluster_go_on(HOST, true);
    cluster_wait_ms(10000);
    EXPECT_VALUES(witness, "");
    cr_assert_eq(cluster_count(HOST, COUNTER_emit_accepted), 0);
    cr_assert_not_null(cluster_find(client, KIND_RESULT, 5));
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
}

/* The write cannot be confirmed, and the minority closes the connection. The client has no session
 * left there, so nothing shows that it has stored a newer value through the majority. */
Test(quorum_freezes, a_minority_retries_no_retained_write_of_a_client_that_it_has_disconnected)
{
    char value[64];
    uint32_t device = devices_open(HOST, (struct device){0});
    cluster_cut_off(HOST);
    EMIT(device, "status", "old", .delivery = 1, .retain = true);
    cluster_wait_ms(12000);
    cr_assert_neq(devices_closed(device), 0);
    cluster_disconnect(device);
    cluster_wait_ms(100);
    device = devices_open(0, (struct device){.name = "other"});
    EMIT(device, "status", "new", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    cluster_heal(HOST);
    cluster_wait_ms(15000);
    cr_assert_eq(pubsub_fetch(emitters_open(1), "status", value), 1);
    cr_assert_str_eq(value, "new");
}
