/* test_durable_suspended_values.c - subscribers to emitted messages get the values that have
 * changed while grants were suspended. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_grants.h"
#include "tests/unit/mesh/emit/emitters.h"
#include "tests/unit/mesh/grants/grantees.h"

static uint32_t ada, backend;

static void begin()
{
    grantees_begin(2);
    grantees_start();
    grantees_set(0, "ada 1 channel=1,2,3,4,5");
    backend = grantees_backends[0];
    (void)pubsub_set(backend, "ch/1", "same");
    EMIT(backend, "ch/4", "old", .retain = true);
    ada = grantees_login(2, "ada").connection;
    SUBSCRIBE(ada, "ch/+", .delivery = 1);
    cluster_wait_ms(100);
    cluster_forget(ada);
}

TestSuite(suspended_values, .init = begin, .fini = cluster_end);

static void suspend(bool is_suspended)
{
    cluster_wait_ms(100);
    session_grants_suspend(cluster_nodes[2].mesh->sessions, is_suspended);
    cluster_wait_ms(200);
}

Test(suspended_values, a_value_from_the_other_side_arrives_after_the_partition)
{
    cluster_cut_off(2);
    for (int i = 0; i < 200 && cluster_count(2, COUNTER_grants_suspended) == 0; i++)
        cluster_wait_ms(100);
    grantees_set(0, "ada 2 channel=1,2");
    (void)pubsub_set(backend, "ch/2", "new");
    (void)pubsub_set(backend, "ch/3", "revoked");
    cluster_heal(2);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 0);
    const char *received = emitters_received(ada);
    cr_assert(strstr(received, "=new") != nullptr && strstr(received, "revoked") == nullptr, "%s",
              received);
}

Test(suspended_values, only_the_latest_of_each_changed_path_arrives)
{
    suspend(true);
    (void)pubsub_set(backend, "ch/2", "first");
    (void)pubsub_set(backend, "ch/2", "set");
    (void)pubsub_set(backend, "ch/9", "secret");
    EMIT(backend, "ch/3", "queued", .retain = true, .delivery = 1);
    cluster_wait_ms(100);
    EMIT(backend, "ch/3", "later", .retain = true);
    EMIT(backend, "ch/4", "", .retain = true, .clears = true);
    EMIT(backend, "ch/5", "earlier", .retain = true);
    cluster_wait_ms(100);
    EMIT(backend, "ch/5", "queued", .retain = true, .delivery = 1);
    cluster_wait_ms(100);
    EXPECT(ada, "");
    suspend(false);
    EXPECT(ada, "ch/3=queued/1@1+retained ch/5=queued/1@2+retained ch/2=set ch/3=later+retained "
                "ch/4=+retained");
}

Test(suspended_values, their_number_is_not_limited)
{
    char path[32];
    suspend(true);
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(path, sizeof path, "ch/other-%d", i % 1500);
        EMIT(backend, path, "secret", .retain = true);
    }
    cluster_wait_ms(100);
    (void)pubsub_set(backend, "ch/2", "set");
    EMIT(backend, "ch/4", "", .retain = true, .clears = true);
    suspend(false);
    EXPECT(ada, "ch/2=set ch/4=+retained");
}

/* Sets memory.inboxes so that it is that many percent full. */
static void fill_inboxes(uint64_t percent)
{
    static char large[8192];
    memset(large, 'x', sizeof large - 1);
    EMIT(backend, "ch/other", large, .retain = true);
    cluster_wait_ms(100);
    cluster_nodes[2].config.inbox_memory_max =
        cluster_nodes[2].mesh->context.memory.used[MEMORY_INBOXES] * 100 / percent;
}

Test(suspended_values, with_little_memory_values_are_replayed_and_clearings_are_kept)
{
    suspend(true);
    fill_inboxes(60);
    (void)pubsub_set(backend, "ch/2", "set");
    EMIT(backend, "ch/4", "", .retain = true, .clears = true);
    suspend(false);
    EXPECT(ada, "ch/4=+retained ch/1=same+replay ch/2=set+replay");
}

Test(suspended_values, without_memory_a_lost_clearing_is_reported)
{
    suspend(true);
    fill_inboxes(110);
    EMIT(backend, "ch/4", "", .retain = true, .clears = true);
    suspend(false);
    cr_assert_eq(cluster_letters(ada, KIND_MISSED), 1);
    cr_assert_eq(cluster_count(2, COUNTER_emit_dropped_inbox), 1);
    cr_assert(cluster_heard(2, NOTICE_INBOX_FULL));
}

Test(suspended_values, without_memory_an_mqtt_client_is_disconnected)
{
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t device = grantees_login(2, "ada").connection;
    SUBSCRIBE(device, "ch/+", .delivery = 1);
    cluster_transport = MESH_TRANSPORT_ZMQ;
    suspend(true);
    fill_inboxes(110);
    EMIT(backend, "ch/4", "", .retain = true, .clears = true);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(device, KIND_GOODBYE), 1);
    cr_assert_eq(cluster_letters(ada, KIND_GOODBYE), 0);
}
