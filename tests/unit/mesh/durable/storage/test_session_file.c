/* test_session_file.c - sessions across restarts, with a file in memory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/mesh/durable/devices.h"

enum { BLOCKS_MAX = 16 };

static struct file {
    struct span blocks[BLOCKS_MAX];
    size_t count;
} files[CLUSTER_NODES];

static uint8_t block[MESH_PERSIST_BYTES_MAX];

static void begin(void)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.persists_topics = true;
}

static void clear_file(struct file *file)
{
    while (file->count > 0)
        free((void *)(uintptr_t)file->blocks[--file->count].data);
}

static void end(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        clear_file(&files[node]);
    cluster_end();
}

TestSuite(session_file, .init = begin, .fini = end);

static bool append(struct file *file, size_t bytes)
{
    if (bytes == 0)
        return false;
    void *copy = malloc(bytes);
    cr_assert(copy != NULL && file->count < BLOCKS_MAX);
    file->blocks[file->count++] = span_of(memcpy(copy, block, bytes), bytes);
    return true;
}

static void save(uint32_t node)
{
    while (append(&files[node], mesh_persist_session_changes(cluster_nodes[node].mesh, block)))
        continue;
}

static void compact(uint32_t node)
{
    uint32_t cursor = 0;
    clear_file(&files[node]);
    while (
        append(&files[node], mesh_persist_all_sessions(cluster_nodes[node].mesh, block, &cursor)))
        continue;
}

/* Starts a new instance from the node's file. */
static void restore(uint32_t node)
{
    struct cluster_node *restored = &cluster_nodes[node];
    const struct mesh_input tick = {.type = MESH_TICK,
                                    .now_ns = cluster_now_ns,
                                    .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS +
                                               (uint64_t)restored->wall_offset_ms};
    restored->config.random_seed[1]++;
    restored->mesh = mesh_new(&restored->config);
    cr_assert_not_null(restored->mesh);
    for (size_t i = 0; i < files[node].count; i++)
        cr_assert_eq(mesh_restore_sessions(restored->mesh, &tick, files[node].blocks[i]),
                     files[node].blocks[i].bytes > 0);
    mesh_receive(restored->mesh, &tick);
    cluster_settle();
}

static void restart_alone(uint64_t down_ms)
{
    cluster_crash(0);
    cluster_wait_ms(down_ms);
    restore(0);
    cluster_wait_ms(1500);
}

Test(session_file, restores_subscriptions_messages_and_keys)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 2);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    save(0);
    EMIT(device, "jobs/a", "2", .delivery = 1);
    EMIT(device, "jobs/a", "3", .delivery = 1);
    emitters_ack(device, (struct emit_ack){.position = 2});
    save(0);
    restart_alone(0);
    device = devices_resume(0, DURABLE());
    EXPECT(device, "jobs/a=1/2@1+again jobs/a=3/1@3+again");
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    EXPECT(device, "ok");
    devices_emit(emitters_open(0), 1, "4");
    EXPECT(device, "jobs/a=4/1@4");
}

Test(session_file, restores_the_subscriptions_of_controllers)
{
    devices_start(1);
    const struct command command = {.verb = COMMAND_SUBSCRIBE,
                                    .session = cluster_clients[devices_open(0, DURABLE())].session,
                                    .selector = span_text("news")};
    save(0);
    cr_assert_eq(cluster_command(emitters_open(0), &command, 1).code, ERROR_OK);
    save(0);
    restart_alone(0);
    uint32_t device = devices_resume(0, DURABLE());
    (void)pubsub_set(emitters_open(0), "news", "1");
    cluster_wait_ms(100);
    EXPECT(device, "news:=1");
}

Test(session_file, marks_that_a_later_block_added_expire)
{
    devices_start(1);
    uint64_t origin = mesh_instance(cluster_nodes[0].mesh);
    uint32_t device = devices_subscriber(0, 1);
    save(0);
    devices_emit(emitters_open(0), 1, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    save(0);
    restart_alone(0);
    cr_assert(devices_have_mark(0, origin));
    cluster_wait_ms(120000);
    cr_assert_not(devices_have_mark(0, origin));
}

static void sync_file(void)
{
    struct mesh *mesh = cluster_nodes[0].mesh;
    mesh_receive(mesh, &(struct mesh_input){.type = MESH_FILE_SYNCED,
                                            .now_ns = cluster_now_ns,
                                            .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS,
                                            .amount = MESH_FILE_SESSIONS,
                                            .number = mesh_persist_seal(mesh, MESH_FILE_SESSIONS)});
    cluster_wait_ms(600); /* the next tick pulls its output */
}

/* Writes two messages in a block each, and restarts without the first block. */
static uint32_t restart_without_a_block(bool was_synced)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 2);
    cluster_nodes[0].config.syncs_always = true;
    cluster_tell(device, MESH_RECONFIGURED);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    save(0);
    sync_file(); /* of its intent, so it is routed now */
    cr_assert_gt(mesh_persist_session_changes(cluster_nodes[0].mesh, block), 0);
    if (was_synced)
        sync_file();
    EMIT(device, "jobs/a", "2", .delivery = 1);
    save(0);
    cluster_nodes[0].config.syncs_always = false;
    restart_alone(0);
    return devices_resume(0, DURABLE());
}

Test(session_file, delivers_a_retry_whose_unsynced_block_was_lost_before_a_later_one)
{
    uint32_t device = restart_without_a_block(false);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 7);
    EXPECT_VALUES(device, "1");
}

Test(session_file, uses_the_blocks_after_one_that_was_synced_and_then_damaged)
{
    EXPECT_VALUES(restart_without_a_block(true), "2");
}

Test(session_file, continues_after_a_compaction_and_a_restart)
{
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "1");
    compact(0);
    devices_emit(emitters_open(0), 1, "2");
    save(0);
    restart_alone(0);
    devices_emit(emitters_open(0), 1, "3");
    save(0);
    restart_alone(0);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 2 3");
}

Test(session_file, pauses_expiry_but_not_the_ttl_of_messages)
{
    devices_start(1);
    const struct device terms = {.expiry_s = 10};
    uint32_t device = devices_open(0, terms), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    EMIT(publisher, "jobs/a", "brief", .delivery = 1, .ttl_ms = 10000);
    EMIT(publisher, "jobs/a", "lasting", .delivery = 1);
    save(0);
    restart_alone(60000);
    EXPECT_VALUES(devices_resume(0, terms), "lasting");
}

Test(session_file, omits_a_session_that_has_ended)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 1);
    save(0);
    devices_goodbye(device, (struct client_goodbye){0});
    save(0);
    restart_alone(0);
    (void)devices_open(0, DURABLE());
}

Test(session_file, restores_each_session_once_when_all_nodes_restart)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    devices_emit(emitters_open(0), 1, "1");
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        save(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_crash(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        restore(node);
    cluster_wait_ms(8000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 1);
    EXPECT_VALUES(devices_resume(2, DURABLE()), "1");
}

/* Node 1 hosts two sessions that share three messages. All nodes are down for a minute, and one has
 * a wrong clock afterwards, or all along. Wherever it is, only the true downtime may count. */
static void restart_with_wrong_clock(uint32_t wrong, int64_t offset_ms, bool was_wrong)
{
    const struct device terms[] = {DURABLE(), DURABLE(.name = "fan")};
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.expect = CLUSTER_NODES;
    cluster_nodes[wrong].wall_offset_ms = was_wrong ? offset_ms : 0;
    devices_start(3);
    for (size_t i = 0; i < 2; i++) {
        uint32_t device = devices_open(1, terms[i]);
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    uint32_t publisher = emitters_open(0);
    EMIT(publisher, "jobs/a", "overdue", .delivery = 1, .ttl_ms = 50000);
    EMIT(publisher, "jobs/a", "brief", .delivery = 1, .ttl_ms = 85000);
    EMIT(publisher, "jobs/a", "lasting", .delivery = 1, .ttl_ms = 200000);
    cluster_wait_ms(500);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        save(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_crash(node);
    cluster_wait_ms(60000);
    cluster_nodes[wrong].wall_offset_ms = offset_ms;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        restore(node);
    cluster_wait_ms(8000);
    EXPECT_VALUES(devices_resume(2, terms[0]), "brief lasting");
    cluster_wait_ms(20000);
    EXPECT_VALUES(devices_resume(2, terms[1]), "lasting");
}

Test(session_file, a_host_that_boots_hours_ahead_expires_messages_on_time)
{
    restart_with_wrong_clock(1, 7200000, false);
}

Test(session_file, a_host_that_boots_seconds_ahead_expires_messages_on_time)
{
    restart_with_wrong_clock(1, 20000, false);
}

Test(session_file, a_host_that_is_always_ahead_counts_its_downtime)
{
    restart_with_wrong_clock(1, 7200000, true);
}

Test(session_file, a_member_that_boots_behind_extends_no_ttl_of_another_host)
{
    restart_with_wrong_clock(0, -7200000, false);
}

Test(session_file, no_node_is_ready_before_a_slow_member_has_adopted_its_sessions)
{
    cluster_nodes[0].config.copies_number = cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    cluster_disconnect(devices_subscriber(1, 1));
    save(1);
    cluster_crash(0);
    cluster_crash(1);
    cluster_nodes[0].config.expect = 2;
    cluster_nodes[1].config.expect = 3; /* so that it adopts only after 20 s */
    cluster_nodes[1].config.topics_wait_ms = 20000;
    restore(0);
    restore(1);
    for (int i = 0; i < 300 && mesh_stage(cluster_nodes[0].mesh) != MESH_READY; i++)
        cluster_wait_ms(100);
    devices_emit(emitters_open(0), 1, "1");
    cluster_wait_ms(20000);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

Test(session_file, does_not_revive_a_session_that_has_ended_on_a_survivor)
{
    devices_start(2);
    (void)devices_subscriber(1, 1);
    save(1);
    cluster_crash(1);
    devices_goodbye(devices_resume(0, DURABLE()), (struct client_goodbye){0});
    restore(1);
    cluster_wait_ms(5000);
    (void)devices_open(1, DURABLE());
}

/* Leaves a session on node 0, whose file predates the replica on node 1. */
static uint32_t replicate_after_saving(void)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 1);
    devices_emit(emitters_open(0), 1, "old");
    save(0);
    devices_restart(1, 0);
    devices_await_replicas();
    return device;
}

static void restore_beside_node_1(void)
{
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 1;
    restore(0);
    cluster_wait_ms(5000);
}

Test(session_file, does_not_revive_a_session_that_has_ended_on_a_replica_unknown_to_the_file)
{
    (void)replicate_after_saving();
    cluster_crash(0);
    devices_goodbye(devices_resume(1, DURABLE()), (struct client_goodbye){0});
    cluster_wait_ms(120000);
    restore_beside_node_1();
    (void)devices_open(0, DURABLE());
}

Test(session_file, does_not_merge_a_discarded_session_into_the_next_one)
{
    cluster_disconnect(replicate_after_saving());
    devices_goodbye(devices_open(0, (struct device){.is_fresh = true}), (struct client_goodbye){0});
    cluster_crash(0);
    uint32_t device = devices_open(1, DURABLE());
    restore_beside_node_1();
    EXPECT_VALUES(device, "");
}

Test(session_file, keeps_a_session_that_is_newer_than_what_the_survivor_has_had)
{
    (void)replicate_after_saving();
    cluster_cut_off(1);
    cluster_wait_ms(10000);
    (void)devices_open(0, DURABLE(.name = "valve"));
    save(0);
    cluster_crash(0);
    cluster_heal(1);
    restore_beside_node_1();
    (void)devices_resume(1, DURABLE(.name = "valve"));
}

Test(session_file, does_not_revive_a_session_after_its_replicas_have_been_lost_in_turn)
{
    devices_start(2);
    (void)devices_subscriber(0, 1);
    save(0);
    cluster_crash(0);
    devices_goodbye(devices_resume(1, DURABLE()), (struct client_goodbye){0});
    for (uint32_t node = 2; node > 0; node--) {
        devices_restart(node, 3 - node);
        cluster_wait_ms(500);
        cluster_crash(3 - node);
        cluster_wait_ms(1000);
    }
    restore_beside_node_1();
    (void)devices_open(0, DURABLE());
}

Test(session_file, restores_a_session_whose_host_and_replica_were_lost_together)
{
    devices_start(3);
    (void)devices_subscriber(0, 1);
    save(0);
    save(1);
    uint32_t replica = files[1].count > 0 ? 1 : 2;
    cluster_crash(0);
    cluster_crash(replica);
    cluster_wait_ms(1000);
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 3 - replica;
    restore(0);
    cluster_wait_ms(15000);
    (void)devices_resume(0, DURABLE());
}

Test(session_file, rejects_a_malformed_block)
{
    const struct mesh_input clocks = {.now_ns = cluster_now_ns};
    struct mesh *mesh = mesh_new(&cluster_nodes[0].config);
    cr_assert(!mesh_restore_sessions(mesh, &clocks, span_text("short")));
    cr_assert(!mesh_restore_sessions(mesh, &clocks, span_text("a block with no operations")));
    mesh_destroy(&mesh);
}

static void lose_power_with_a_will(void)
{
    devices_start(2);
    (void)devices_open(1, (struct device){.is_fresh = true, .has_will = true});
    for (uint32_t node = 0; node < 2; node++)
        save(node);
    for (uint32_t node = 0; node < 2; node++)
        cluster_crash(node);
    for (uint32_t node = 0; node < 2; node++)
        restore(node);
    devices_await_adoption(1);
}

Test(session_file, a_client_that_returns_with_another_name_and_the_same_will_causes_none)
{
    char value[64];
    lose_power_with_a_will();
    uint32_t device = devices_open(0, (struct device){.name = "pump-2", .has_will = true});
    EMIT(device, "status", "online", .delivery = 1, .retain = true);
    cluster_wait_ms(3 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
    cr_assert_eq(pubsub_fetch(device, "status", value), 1);
    cr_assert_str_eq(value, "online");
}

Test(session_file, one_that_stays_away_causes_its_will_once)
{
    lose_power_with_a_will();
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(3 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(session_file, restored_hints_wait_for_the_log_of_their_host)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_cut_off(1);
    cluster_wait_ms(20000);
    devices_emit(emitters_open(0), 1, "1");
    save(0);
    restart_alone(1000);
    cluster_wait_ms(20000);
    cr_assert_eq(cluster_count(0, COUNTER_hints), 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(1);
    cluster_wait_ms(30000);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(15000);
    uint32_t device = devices_resume(1, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}

/* Leaves node 0 alone, with the shard of a node that has the only copy of a session. Its
 * subscriptions take several blocks. */
static void lose_shard(void)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    uint32_t device = devices_subscriber(1, 2);
    for (int i = 0; i < 400; i++) {
        char selector[512];
        snprintf(selector, sizeof selector, "%0200d/%0200d", i, i);
        SUBSCRIBE(device, selector, .delivery = 1);
        cluster_forget(device);
    }
    cluster_disconnect(device);
    cluster_cut_off(1);
    cluster_wait_ms(30000);
    save(0);
    cr_assert_gt(files[0].count, 1);
}

static void restart_and_emit(uint64_t down_ms, const char *value, uint64_t hints)
{
    restart_alone(down_ms);
    devices_emit(emitters_open(0), 2, value);
    cr_assert_eq(cluster_count(0, COUNTER_hints), hints);
}

Test(session_file, keeps_the_subscriptions_behind_a_partition_through_restarts_and_compactions)
{
    lose_shard();
    restart_and_emit(0, "1", 1);
    compact(0);
    restart_and_emit(0, "2", 2);
    cluster_heal(1);
    cluster_wait_ms(60000);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1 2");
    cr_assert(!cluster_heard(0, NOTICE_HINTS_DROPPED));
    cr_assert_eq(cluster_count(0, COUNTER_hint_gaps), 0);
}

Test(session_file, drops_the_shard_of_a_node_that_has_returned)
{
    lose_shard();
    cluster_heal(1);
    cluster_wait_ms(60000);
    save(0);
    cluster_crash(1);
    restart_and_emit(0, "1", 0);
}

Test(session_file, ignores_a_shard_whose_window_has_ended_meanwhile)
{
    cluster_nodes[0].config.hint_window_ms = 60000;
    lose_shard();
    restart_and_emit(60000, "1", 0);
}

Test(session_file, logs_the_sessions_of_a_shard_that_lacks_its_end)
{
    lose_shard();
    free((void *)(uintptr_t)files[0].blocks[--files[0].count].data);
    restart_and_emit(0, "1", 0);
    cluster_heal(1);
    cluster_wait_ms(60000);
    cr_assert(cluster_heard(0, NOTICE_HINTS_DROPPED));
    cr_assert_eq(cluster_count(0, COUNTER_hint_gaps), 1);
}

Test(session_file, counts_a_gap_when_the_window_of_a_restored_shard_ends)
{
    cluster_nodes[0].config.hint_window_ms = 60000;
    lose_shard();
    restart_alone(0);
    cluster_wait_ms(60000);
    cr_assert_eq(cluster_count(0, COUNTER_hint_gaps), 1);
}

Test(session_file, merges_into_a_session_that_has_continued_from_an_older_file)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 2));
    devices_emit(publisher, 2, "1");
    save(0);
    for (int i = 0; i < 4; i++)
        devices_emit(publisher, 2, "2");
    save(1);
    cluster_crash(1);
    restart_alone(0);
    save(0);
    restart_alone(0); /* its epoch now suggests that it descends from the other file */
    restore(1);
    cluster_wait_ms(10000);
    uint32_t device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2 2 2 2");
}

Test(session_file, merges_into_a_session_whose_version_has_overtaken_the_newer_file)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 2));
    devices_emit(publisher, 2, "1");
    save(0);
    devices_emit(publisher, 2, "2");
    save(1);
    cluster_crash(1);
    restart_alone(0);
    for (int i = 0; i < 4; i++)
        cluster_disconnect(devices_resume(0, DURABLE()));
    save(0);
    restart_alone(0);
    restore(1);
    cluster_wait_ms(10000);
    uint32_t device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2");
}

/* Node 0 acknowledges a message while it is cut off, and crashes. The session continues from its
 * replica and changes nodes, so that its epoch and version exceed those in node 0's file. */
static void return_with_the_only_copy(uint8_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = copies;
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 2));
    devices_emit(publisher, 2, "1");
    cluster_cut_off(0);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    save(0);
    cluster_crash(0);
    devices_await_adoption(1);
    for (uint32_t i = 0; i < 8; i++)
        cluster_disconnect(devices_resume(1 + i % 2, DURABLE()));
    cluster_heal(0);
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 1;
    restore(0);
    cluster_wait_ms(20000);
    uint32_t device = devices_resume(1, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2");
}

Test(session_file, merges_what_was_acknowledged_while_the_next_replica_was_unconfirmed)
{
    return_with_the_only_copy(1);
}

Test(session_file, merges_what_was_acknowledged_without_any_replica)
{
    return_with_the_only_copy(2);
}

static void save_all(uint32_t nodes)
{
    cluster_wait_ms(100);
    for (uint32_t node = 0; node < nodes; node++)
        save(node);
}

/* Stops all nodes, and returns the host's file with the block that has the message `lost`, or with
 * 0 the one that has the subscription to `late`, replaced by a hole. */
static void damage_host(uint32_t nodes, unsigned lost)
{
    devices_start(nodes);
    uint32_t publisher = emitters_open(0), device = devices_subscriber(0, 2);
    size_t holes[4];
    save_all(nodes);
    SUBSCRIBE(device, "late", .delivery = 2);
    cluster_disconnect(device);
    for (unsigned i = 0; i < 4; i++) {
        if (i > 0)
            devices_emit(publisher, 2, (const char[]){(char)('0' + i), '\0'});
        save_all(nodes);
        holes[i] = files[0].count - 1;
    }
    files[0].blocks[holes[lost]].bytes = 0;
    for (uint32_t node = 0; node < nodes; node++)
        cluster_crash(node);
}

Test(session_file, an_intact_copy_prevails_over_a_damaged_one)
{
    for (unsigned i = 0; i < 8; i++) {
        for (uint32_t node = 0; i >= 4 && node < CLUSTER_NODES; node++)
            cluster_nodes[node].config.min_members = 2;
        damage_host(3, i % 4);
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            restore(node);
        cluster_wait_ms(20000);
        EMIT(emitters_open(1), "late", "4", .delivery = 2);
        uint32_t device = devices_resume(0, DURABLE());
        cluster_wait_ms(1000);
        const char *values = devices_values(device);
        cr_assert_str_eq(values, "1 2 3 4", "case %u: %s", i, values);
        end();
        begin();
    }
}

Test(session_file, a_damaged_copy_that_is_the_only_one_keeps_what_is_readable)
{
    damage_host(1, 2);
    restore(0);
    cluster_wait_ms(10000);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 3");
}

Test(session_file, an_intact_copy_that_returns_late_adds_what_a_damaged_one_lacks)
{
    damage_host(2, 2);
    restore(0);
    cluster_wait_ms(40000);
    restore(1);
    cluster_wait_ms(20000);
    uint32_t device = devices_resume(0, DURABLE());
    cluster_wait_ms(1000);
    cr_assert_not_null(strchr(devices_values(device), '2'));
}

/* A node that had just given a session up has two copies in its file: its own, which goes first,
 * and the newer replica. The file is older than the hint window, but the client has made no request
 * since that could have ended the replica's last subscription. */
Test(session_file, an_old_file_keeps_the_later_subscriptions_of_its_second_copy)
{
    cluster_nodes[0].config.hint_window_ms = 60000;
    devices_start(2);
    devices_open(1, (struct device){.name = "other"}); /* the copies then have different handles */
    uint32_t device = devices_subscriber(0, 1);
    save_all(2);
    SUBSCRIBE(device, "late", .delivery = 1);
    cluster_wait_ms(100);
    save(1);
    cluster_crash(0);
    cluster_crash(1);
    for (size_t i = 0; i < files[1].count; i++) {
        memcpy(block, files[1].blocks[i].data, files[1].blocks[i].bytes);
        (void)append(&files[0], files[1].blocks[i].bytes);
    }
    cluster_wait_ms(120000);
    restore(0);
    cluster_wait_ms(20000);
    device = devices_resume(0, DURABLE());
    EMIT(emitters_open(0), "late", "1", .delivery = 1);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}
