/* test_orphan_review.c - a host fails while its replicas, or the directory entries that belong
 * to them, are at different stages. */
#include "proto/durable.h"
#include "tests/unit/mesh/durable/devices.h"

enum { RECOVERY_MS = 20000 };

/* What has been sent since watch_links, by sender and receiver. */
static struct traffic {
    uint32_t replicas, merges;
    uint32_t ousts; /* in `stream` only, because a new stream repeats what is unacknowledged */
    uint64_t stream;
    size_t log_bytes;
} sent[CLUSTER_NODES][CLUSTER_NODES];

TestSuite(outdated_replicas, .init = devices_begin, .fini = cluster_end);

static void count_message(uint32_t from, uint32_t to, const struct message *message)
{
    struct traffic *traffic = &sent[from][to];
    struct span ops = message->body;
    struct durable_chunk chunk;
    struct durable_op op;
    enum error error;
    if (message->kind == KIND_LOG_ENTRIES || message->kind == KIND_LOG_SNAPSHOT)
        traffic->log_bytes += message->body.bytes;
    if (message->kind != KIND_REPLICATE)
        return;
    cr_assert_eq(schema_decode(&durable_chunk_schema, message->fields, &chunk), ERROR_OK);
    if (chunk.stream != traffic->stream)
        traffic->ousts = 0;
    traffic->stream = chunk.stream;
    while (schema_group_next(&durable_op_schema, &ops, &op, &error)) {
        traffic->replicas += op.type == DURABLE_STATE && op.transfer == DURABLE_STAYS;
        traffic->merges += op.type == DURABLE_STATE && op.transfer == DURABLE_MERGE;
        traffic->ousts += op.type == DURABLE_OUSTED;
    }
}

static void watch_links(void)
{
    memset(sent, 0, sizeof sent);
    cluster_tap = count_message;
}

static void await_replica(uint32_t from, uint32_t to)
{
    for (int ms = 0; sent[from][to].replicas == 0; ms++) {
        cr_assert_lt(ms, RECOVERY_MS);
        cluster_wait_ms(1);
    }
}

/* The client returns just before its session expires, but only one of two replicas learns of that
 * before the host crashes. If the other one adopts first, its copy has already expired. It must
 * still keep the message that it acknowledges until the newer replica has merged with it. Ranks
 * depend on the session's id, so each replica is the outdated one in one test. */
static void crash_with_an_expired_replica_at(uint32_t node)
{
    const struct device terms = {.expiry_s = 5};
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t device = devices_open(1, terms), publisher = emitters_open(node);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(4500);
    cluster_hold(1, node, CHANNEL_FORWARD);
    (void)devices_hello(1, terms);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_offline), 0);
    cr_assert_eq(cluster_count(1, COUNTER_replica_timeouts), 0);
    cluster_crash(1);
    cluster_drop_held();
    cluster_refuse(1);

    devices_emit(publisher, 1, "1");
    cluster_wait_ms(2500);
    EXPECT_VALUES(devices_resume(0, terms), "1");
}

Test(outdated_replicas, an_expired_replica_on_node_0_keeps_messages_for_the_current_one)
{
    crash_with_an_expired_replica_at(0);
}

Test(outdated_replicas, an_expired_replica_on_node_2_keeps_messages_for_the_current_one)
{
    crash_with_an_expired_replica_at(2);
}

/* Only one of two replicas has the latest subscription when the host crashes. The client resumes
 * its session at the other one, and a message is published before the newer replica has merged. */
static void crash_with_a_replica_that_lacks_a_subscription_at(uint32_t node)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t device = devices_open(1, DURABLE()), publisher = emitters_open(2 - node);
    SUBSCRIBE(device, "other", .delivery = 1);
    cluster_cut_off(node);
    cluster_wait_ms(RECOVERY_MS);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_crash(1);
    cluster_refuse(1);
    cluster_heal(node);

    device = devices_resume(node, DURABLE());
    devices_emit(publisher, 1, "1");
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(device, "1 2");
}

Test(outdated_replicas, a_subscription_outlives_the_older_replica_on_node_0)
{
    crash_with_a_replica_that_lacks_a_subscription_at(0);
}

Test(outdated_replicas, a_subscription_outlives_the_older_replica_on_node_2)
{
    crash_with_a_replica_that_lacks_a_subscription_at(2);
}

/* A starting node receives a replica, but its own frames stall, so it never obtains the host's
 * directory, and the host begins a new stream. Then the host crashes. The name is missing from the
 * directory although the session has not ended, and the stale replica is its last copy. */
Test(outdated_replicas, a_starting_node_adopts_a_stale_replica_without_the_directory_of_its_host)
{
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "1");
    watch_links();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_start(1);
    await_replica(0, 1);
    cluster_wait_ms(2700);
    cr_assert_eq(cluster_count(0, COUNTER_replica_timeouts), 1);
    cr_assert_eq(mesh_stage(cluster_nodes[1].mesh), MESH_SYNCING);
    cluster_crash(0);
    cluster_drop_held();

    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

/* A node is cut off after it has received the replica of a new session, but before the name. The
 * client then logs in there. If that replica is the second in rank, it is adopted late, and the
 * login must wait for it instead of opening another session. */
static void log_in_beside_an_unlisted_replica_at(uint32_t node)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    watch_links();
    uint32_t first = devices_hello(1, DURABLE(.has_will = true)); /* its name is pushed later */
    await_replica(1, node);
    cr_assert_lt(sent[1][node].log_bytes, DURABLE_KEY_BYTES, "the name has been sent");
    cluster_cut_off(node);
    cr_assert_str_eq(devices_answer(first), "new");
    cluster_disconnect(first);
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_count(node, COUNTER_sessions_adopted), 0);

    uint32_t second = devices_resume(node, DURABLE());
    cr_assert(session_id_equal(cluster_clients[second].session, cluster_clients[first].session));
}

Test(outdated_replicas, a_login_on_node_0_waits_for_a_replica_that_no_directory_lists)
{
    log_in_beside_an_unlisted_replica_at(0);
}

Test(outdated_replicas, a_login_on_node_2_waits_for_a_replica_that_no_directory_lists)
{
    log_in_beside_an_unlisted_replica_at(2);
}

/* Stalls a link at the first merge that is sent on it. */
static void hold_merges(uint32_t from, uint32_t to, const struct message *message)
{
    count_message(from, to, message);
    if (sent[from][to].merges > 0)
        cluster_hold(from, to, CHANNEL_FORWARD);
}

/* Node 1 confirms a change behind a partition, while an older copy of the session ends up on node
 * 2. After the partition, node 2 receives a replica with that change and freezes its copy for the
 * merge, but node 1 crashes first. A waiting login takes the copy to node 0 as soon as it thaws.
 * Its epoch is then higher than the replica's, which must still be merged. Returns the device. */
static uint32_t move_on_beside_a_replica(bool is_subscription)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(2);
    uint32_t publisher = emitters_open(1), first = devices_subscriber(1, 1);
    if (!is_subscription)
        cluster_disconnect(first);
    cluster_cut_off(1);
    devices_await_adoption(1);
    if (is_subscription) {
        cluster_wait_ms(5000);
        SUBSCRIBE(first, "other", .delivery = 1);
        cluster_disconnect(first);
    } else {
        devices_emit(publisher, 1, "1");
    }
    devices_restart(2, 0);
    cluster_wait_ms(1000);
    devices_restart(0, 2);
    cr_assert_eq(cluster_count(2, COUNTER_sessions_adopted), 1);

    watch_links();
    cluster_tap = hold_merges;
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(1);
    await_replica(1, 2);
    cluster_wait_ms(1000);
    cr_assert_gt(sent[2][1].merges, 0);
    cluster_tap = NULL;
    cluster_crash(1);
    cluster_drop_held();
    cluster_refuse(1);
    uint32_t device = devices_resume(0, DURABLE());
    cr_assert_eq(cluster_count(2, COUNTER_sessions_merged), 0);
    cluster_wait_ms(RECOVERY_MS);
    return device;
}

Test(outdated_replicas, a_replica_is_merged_after_the_frozen_session_beside_it_has_moved_on)
{
    EXPECT_VALUES(move_on_beside_a_replica(false), "1");
}

Test(outdated_replicas, so_is_a_replica_that_is_ahead_only_by_a_subscription)
{
    uint32_t device = move_on_beside_a_replica(true);
    EMIT(emitters_open(2), "other", "1", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}

/* A host returns from a partition, but its own frames stall. Its clients resume their sessions on
 * the adopter one by one, and each login adds a notice for the host. Sending all unacknowledged
 * notices again with each new one would make the traffic grow quadratically. */
Test(outdated_replicas, a_former_host_that_does_not_answer_is_sent_each_notice_once)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    const uint32_t count = sizeof names / sizeof names[0];
    devices_start(2);
    for (uint32_t i = 0; i < count; i++)
        (void)devices_open(0, DURABLE(.name = names[i]));
    cluster_cut_off(0);
    devices_await_adoption(count);
    devices_restart(2, 1); /* without any contact, node 1 would hold back the logins */
    watch_links();
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_heal(0);
    cluster_wait_ms(12000);
    for (uint32_t i = 0; i < count; i++) {
        (void)devices_hello(1, DURABLE(.name = names[i]));
        cluster_wait_ms(20);
    }
    cr_assert_eq(sent[1][0].ousts, count, "%u", sent[1][0].ousts);
}

/* An adopter has given up its holder, and freezes the session to merge it with the returning host.
 * It then places no new replica, so it must not make the holder drop the old one. */
Test(outdated_replicas, a_stale_replica_is_kept_while_its_session_is_frozen_without_another)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_cut_off(0);
    devices_await_adoption(1);
    cluster_wait_ms(1000);
    uint32_t adopter = cluster_count(1, COUNTER_sessions_adopted) == 1 ? 1 : 2,
             holder = 3 - adopter;
    devices_emit(emitters_open(adopter), 1, "1");
    cluster_hold(holder, adopter, CHANNEL_FORWARD);
    EMIT(emitters_open(adopter), "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(2500);
    cr_assert_eq(cluster_count(adopter, COUNTER_replica_timeouts), 1);
    watch_links();
    cluster_tap = hold_merges;
    cluster_heal(0);
    for (int ms = 0; sent[adopter][0].merges == 0; ms++) {
        cr_assert_lt(ms, RECOVERY_MS);
        cluster_wait_ms(1);
    }
    cluster_nodes[holder].waits_to[adopter] = 0;
    cluster_release();
    cluster_wait_ms(1500);
    cluster_tap = NULL;
    cluster_crash(0);
    cluster_crash(adopter);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(holder, DURABLE()), "1 2");
}

/* The first replica adopts the session and crashes, so the second one awaits its turn. */
Test(outdated_replicas, a_waiting_replica_emits_no_will_of_a_client_that_has_come_and_gone)
{
    cluster_nodes[0].config.copies_number = cluster_nodes[1].config.copies_number = 0;
    cluster_nodes[2].config.copies_number = 2;
    devices_start(3);
    (void)devices_open(2, (struct device){.has_will = true});
    cluster_wait_ms(1000);
    cluster_crash(2);
    cluster_refuse(2);
    devices_await_adoption(1);
    uint32_t second = cluster_count(0, COUNTER_sessions_adopted) == 0 ? 0 : 1;
    cluster_crash(1 - second);
    cluster_refuse(1 - second);
    cluster_wait_ms(500);
    uint32_t device = devices_open(second, (struct device){0});
    cluster_wait_ms(500);
    devices_goodbye(device, (struct client_goodbye){0});
    cluster_wait_ms(60000);
    cr_assert_eq(cluster_count(second, COUNTER_wills_emitted), 0);
}
