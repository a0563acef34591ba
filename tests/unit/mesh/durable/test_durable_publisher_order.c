/* test_durable_publisher_order.c - a level 0 message waits for its publisher's earlier messages,
 * and holds back the input behind it. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(publisher_order, .init = devices_begin, .fini = cluster_end);

/* A message for many durable sessions is routed in slices, and reaches ordinary subscribers last.
 * The publisher's next message has level 0 and another path, and must not overtake it. */
Test(publisher_order, level_0_waits_for_a_message_that_is_routed_in_slices)
{
    enum { DEVICES = 6 };
    cluster_nodes[0].config.emit_slice = 2;
    devices_start(2);
    uint32_t publisher = emitters_open(0), reader = emitters_open(1);
    for (uint32_t i = 0; i < DEVICES; i++) {
        const char name[] = {(char)('a' + i), '\0'};
        SUBSCRIBE(devices_open(i % 2, DURABLE(.name = name)), "all", .delivery = 1);
    }
    SUBSCRIBE(reader, "+", .delivery = 1);
    EMIT(publisher, "all", "1", .delivery = 1);
    cr_assert_eq(cluster_letters(reader, KIND_DELIVER), 0, "the last slice is still to come");
    EMIT(publisher, "one", "2", .delivery = 0);
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(100);
    EXPECT_VALUES(reader, "1 2");
}

static uint32_t witness, reader;

/* Leaves a level 0 message of a client on node 0 waiting. The level 2 message before it cannot be
 * routed, because the acknowledgement of the session's replica is held back. */
static uint32_t hold_level_0(void)
{
    devices_start(2);
    witness = devices_witness(0);
    reader = emitters_open(0);
    SUBSCRIBE(reader, "jobs/+", .delivery = 1);
    uint32_t device = devices_open(0, DURABLE(.has_will = true));
    devices_await_replicas();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 1);
    EMIT(device, "jobs/a", "2", .delivery = 0);
    cluster_wait_ms(10);
    EXPECT_VALUES(reader, "");
    return device;
}

static void release_replica(void)
{
    cluster_release_all();
    cluster_wait_ms(1000);
}

/* The client says goodbye behind the waiting message, and connects again. The takeover discards
 * what the old connection still has waiting, so the node must read the goodbye first. Otherwise it
 * would emit the will of a client that has left cleanly. */
Test(publisher_order, a_goodbye_behind_a_waiting_message_cancels_the_will_at_a_takeover)
{
    uint32_t device = hold_level_0();
    devices_goodbye(device, (struct client_goodbye){.detach = true});
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0, "the goodbye waits too");
    uint32_t successor = devices_hello(0, DURABLE());
    cluster_wait_ms(1500);
    release_replica();
    cr_assert_str_eq(devices_answer(successor), "resumed");
    EXPECT_VALUES(witness, "");
    cr_assert_eq(cluster_letters(reader, KIND_DELIVER), 2, "no message is discarded either");
}

/* A takeover gives up the order only when it has waited for a while. If the earlier message is
 * routed soon enough, both arrive in the order of publishing. */
Test(publisher_order, a_takeover_does_not_let_level_0_overtake_at_once)
{
    (void)hold_level_0();
    uint32_t successor = devices_hello(0, DURABLE());
    cluster_wait_ms(200);
    release_replica();
    cr_assert_str_eq(devices_answer(successor), "resumed");
    EXPECT_VALUES(reader, "1 2");
}

/* Only the replaced connection gives up its order. The next one publishes right behind its HELLO,
 * while the replica still lags, and its level 0 message must wait again. */
Test(publisher_order, the_connection_after_a_takeover_keeps_its_order)
{
    devices_goodbye(hold_level_0(), (struct client_goodbye){.detach = true});
    uint32_t successor = devices_hello(0, DURABLE());
    for (int ms = 0; cluster_letters(reader, KIND_DELIVER) == 0 ||
                     cluster_count(0, COUNTER_sessions_offline) > 0;
         ms++) {
        cr_assert_lt(ms, 2000);
        cluster_wait_ms(1);
    }
    EXPECT_VALUES(reader, "2");
    EMIT(successor, "jobs/a", "3", .delivery = 2, .key = 2);
    EMIT(successor, "jobs/a", "4", .delivery = 0);
    cluster_wait_ms(10);
    release_replica();
    cr_assert_str_eq(devices_answer(successor), "resumed");
    EXPECT_VALUES(reader, "1 3 4");
}
