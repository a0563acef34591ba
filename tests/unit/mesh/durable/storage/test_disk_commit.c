/* test_disk_commit.c - what no peer can confirm is synced before it is acknowledged. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/topics/writers.h"

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.syncs_alone = true;
}

static void end(void)
{
    cluster_end();
    cluster_disks_clear();
}

TestSuite(lone_node, .init = begin, .fini = end);

static uint64_t set_price(uint32_t client)
{
    return writers_send(client, (struct topic_set){.path = span_text("price")}, "4");
}

static void emit_job(uint32_t client, uint64_t correlation)
{
    const struct emit job = {.path = span_text("jobs/a"), .type = VALUE_STRING, .delivery = 1};
    cluster_say(client, KIND_EMIT, correlation, &emit_schema, &job, span_text("stop"));
    cluster_wait_ms(50);
}

static void fill_disk(uint32_t node)
{
    mesh_receive(cluster_nodes[node].mesh,
                 &(struct mesh_input){.type = MESH_COUNTED,
                                      .now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS,
                                      .counter = COUNTER_topics_file_unsaved_seconds,
                                      .amount = 1});
}

Test(lone_node, writes_wait_for_one_shared_fsync)
{
    devices_start(1);
    uint32_t shop = cluster_open(0, nullptr, nullptr);
    uint64_t first = set_price(shop), second = set_price(shop);
    cluster_wait_ms(500);
    cr_assert_eq(writers_result(shop, first).code, WRITERS_PENDING);
    cluster_disks_sync(0);
    cluster_wait_ms(1);
    cr_assert_eq(writers_result(shop, first).code, ERROR_OK);
    cr_assert_eq(writers_result(shop, second).code, ERROR_OK);
}

Test(lone_node, with_a_peer_nothing_waits_for_the_disk)
{
    devices_start(2);
    (void)devices_subscriber(0, 1);
    uint32_t shop = cluster_open(0, nullptr, nullptr);
    cr_assert_eq(writers_result(shop, set_price(shop)).code, ERROR_OK);
    emit_job(shop, 7);
    cr_assert_not_null(cluster_find(shop, KIND_EMITTED, 7));
    for (enum mesh_file file = 0; file < MESH_FILES; file++)
        cr_assert_not(mesh_persist_is_awaited(cluster_nodes[0].mesh, file));
}

Test(lone_node, a_message_whose_replica_is_lost_meanwhile_waits_for_the_disk)
{
    devices_start(2);
    (void)devices_subscriber(0, 1);
    uint32_t shop = cluster_open(0, nullptr, nullptr);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    emit_job(shop, 7);
    cluster_drop_held();
    cluster_crash(1);
    cluster_refuse(1);
    cluster_wait_ms(4000);
    cr_assert_null(cluster_find(shop, KIND_EMITTED, 7));
    for (int i = 0; i < 3; i++) {
        cluster_disks_sync(0);
        cluster_wait_ms(10);
    }
    cr_assert_not_null(cluster_find(shop, KIND_EMITTED, 7));
    emit_job(shop, 8);
    cr_assert_null(cluster_find(shop, KIND_EMITTED, 8), "and so does the next");
    cluster_disks_sync(0);
    cluster_wait_ms(1);
    cr_assert_not_null(cluster_find(shop, KIND_EMITTED, 8));
}

Test(lone_node, a_replica_stops_only_once_its_host_has_synced)
{
    devices_start(2);
    (void)devices_subscriber(0, 1);
    uint32_t shop = cluster_open(0, nullptr, nullptr);
    emit_job(shop, 7);
    cr_assert_not_null(cluster_find(shop, KIND_EMITTED, 7));
    cluster_tell(cluster_open(1, nullptr, nullptr), MESH_STOP);
    cluster_wait_ms(4500);
    cr_assert(mesh_persist_is_awaited(cluster_nodes[0].mesh, MESH_FILE_SESSIONS));
    cr_assert_not(cluster_nodes[1].is_stopped);
    emit_job(shop, 8);
    cr_assert_null(cluster_find(shop, KIND_EMITTED, 8), "that replica no longer counts");
    for (int i = 0; i < 3; i++) {
        cluster_disks_sync(0);
        cluster_wait_ms(20);
    }
    cr_assert_not_null(cluster_find(shop, KIND_EMITTED, 8));
    cr_assert(cluster_nodes[1].is_stopped);
    cr_assert_not(cluster_heard(1, NOTICE_STOP_UNCONFIRMED));
}

Test(lone_node, a_replica_that_stops_names_the_host_whose_disk_has_stalled)
{
    devices_start(2);
    (void)devices_subscriber(0, 1);
    emit_job(cluster_open(0, nullptr, nullptr), 7);
    cluster_tell(cluster_open(1, nullptr, nullptr), MESH_STOP);
    cluster_wait_ms(5500);
    cr_assert(cluster_nodes[1].is_stopped);
    cr_assert(cluster_heard(1, NOTICE_STOP_UNCONFIRMED));
}

Test(lone_node, with_a_full_disk_refuses_writes_but_admits_clients)
{
    devices_start(1);
    fill_disk(0);
    uint32_t admin = cluster_open(0, nullptr, nullptr);
    cr_assert_eq(writers_result(admin, set_price(admin)).code, ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(pubsub_remove(admin, "price").code, ERROR_CLUSTER_REPARTITION);
    emit_job(admin, 7);
    cr_assert_not_null(cluster_find(admin, KIND_EMITTED, 7), "it needs no disk");
}

Test(lone_node, a_full_disk_refuses_nothing_while_there_is_a_peer)
{
    devices_start(2);
    fill_disk(0);
    uint32_t shop = cluster_open(0, nullptr, nullptr);
    cr_assert_eq(writers_result(shop, set_price(shop)).code, ERROR_OK);
}
