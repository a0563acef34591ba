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
