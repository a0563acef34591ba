/* test_durable_double_failures.c - a second node fails before the cluster has recovered from the
 * first. Whichever copy is left must continue the session, and an ended one must stay ended. */
#include "proto/durable.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 1)

enum { HOST = 2, RECOVERY_MS = 20000 };
static uint32_t holder, third; /* the node with the replica, and the remaining one */

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(double_failures, .init = begin, .fini = end);

static void find_holder(void)
{
    devices_await_replicas();
    holder = devices_replicas_at(0) > 0 ? 0 : 1;
    third = 1 - holder;
}

/* Leaves an offline session with the acknowledged message "1". */
static void open_session(void)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(HOST, 1));
    devices_emit(emitters_open(HOST), 1, "1");
    find_holder();
}

static void kill_node(uint32_t node)
{
    cluster_crash(node);
    cluster_refuse(node);
}

static void move_to(uint32_t node)
{
    cluster_disconnect(devices_resume(node, DURABLE()));
    cluster_wait_ms(1000);
}

/* The surviving node has had the session, but has passed it on to a host that is now lost. */
Test(double_failures, a_file_continues_a_session_that_only_a_lost_node_lists)
{
    open_session();
    cr_assert(cluster_disks_save(HOST));
    kill_node(HOST);
    cluster_wait_ms(RECOVERY_MS);
    cluster_nodes[third].config.copies_number = 0;
    devices_restart(third, holder);
    move_to(third);
    kill_node(third);
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(HOST, holder);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(holder, DURABLE()), "1");
}

static void start_over(void)
{
    end();
    begin();
}

static void hold_answers(uint32_t from, uint32_t to, const struct message *message)
{
    struct durable_ack ack;
    if (from == HOST && to == holder && message->kind == KIND_REPLICATED &&
        schema_decode(&durable_ack_schema, message->fields, &ack) == ERROR_OK && ack.probe != 0)
        cluster_hold(from, to, CHANNEL_FORWARD);
}

/* A former holder restarts, and the host falls silent once its directory has arrived there. The
 * instances vary, because some of them would be sent the replica again before that. */
Test(double_failures, a_file_does_not_give_way_to_a_host_that_never_answers)
{
    for (uint8_t i = 0; i < 6; i++, start_over()) {
        open_session();
        cr_assert(cluster_disks_save(holder));
        kill_node(holder);
        cluster_wait_ms(2000);
        cluster_tap = hold_answers;
        cluster_nodes[holder].config.random_seed[2] = i;
        cluster_disks_restore(holder, third);
        cluster_wait_ms(RECOVERY_MS);
        cluster_crash(HOST);
        cluster_crash(third);
        cluster_drop_held();
        cluster_wait_ms(2 * RECOVERY_MS);
        EXPECT_VALUES(devices_resume(holder, DURABLE()), "1");
    }
}

static void hold_replicas(uint32_t from, uint32_t to, const struct message *message)
{
    struct span ops = message->body;
    struct durable_op op;
    enum error error;
    while (from == 1 && message->kind == KIND_REPLICATE &&
           schema_group_next(&durable_op_schema, &ops, &op, &error)) {
        if (op.type == DURABLE_STATE)
            cluster_hold(from, to, CHANNEL_FORWARD);
    }
}

/* The new host's first replica is lost, so it commits without one. It crashes before the next. */
Test(double_failures, the_sender_of_a_session_keeps_it_until_the_receiver_has_a_replica)
{
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "1");
    cluster_tap = hold_replicas;
    (void)devices_hello(1, DURABLE());
    cluster_wait_ms(1950);
    cluster_drop_held();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_wait_ms(700);
    cr_assert_eq(cluster_count(1, COUNTER_replica_timeouts), 1);
    cluster_release_all();
    cluster_wait_ms(500);
    kill_node(1);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

/* The name still ranks highest on the first host, which was lost too long ago to wait for it. The
 * last replica is the second in rank in one of the two tests, and is then adopted late. */
static void lose_an_adopter_and_one_holder(bool is_restarted_one)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    open_session();
    kill_node(HOST);
    devices_await_adoption(1);
    uint32_t adopter = cluster_count(0, COUNTER_sessions_adopted) == 1 ? 0 : 1;
    devices_restart(HOST, adopter);
    cluster_wait_ms(12000);
    kill_node(adopter);
    kill_node(is_restarted_one ? HOST : 1 - adopter);
    EXPECT_VALUES(devices_resume(is_restarted_one ? 1 - adopter : HOST, DURABLE()), "1");
}

Test(double_failures, a_login_waits_for_the_replica_of_a_lost_adopter)
{
    for (uint32_t i = 0; i < 8; i++) {
        cluster_nodes[HOST].config.random_seed[2] = (uint8_t)(i / 2);
        lose_an_adopter_and_one_holder(i % 2 == 0);
        start_over();
    }
}

/* The client's clean session is over before the silent host is declared dead. */
Test(double_failures, a_new_session_inherits_no_hints_of_a_discarded_one)
{
    cluster_nodes[HOST].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(HOST, 1));
    cluster_hold(HOST, 0, CHANNEL_FORWARD);
    cluster_hold(0, HOST, CHANNEL_FORWARD);
    cluster_hold(1, HOST, CHANNEL_FORWARD);
    cluster_disconnect(devices_open(0, (struct device){.is_fresh = true}));
    cluster_wait_ms(12000);
    cluster_crash(HOST);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(emitters_open(1), 1, "1");
    devices_restart(HOST, 0);
    cluster_wait_ms(RECOVERY_MS); /* the tombstone is removed */
    uint32_t device = devices_open(0, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "");
}

/* The member's mark has passed the first message before another member hands that one over. */
Test(double_failures, a_file_keeps_a_message_that_came_from_another_member_of_its_group)
{
    devices_start(3);
    uint32_t other = emitters_open(HOST), publisher = emitters_open(HOST);
    uint32_t device = devices_open(HOST, DURABLE());
    find_holder();
    SUBSCRIBE(device, "own", .delivery = 1);
    EMIT(emitters_open(HOST), "own", "0", .delivery = 1);
    JOIN(other);
    devices_emit(publisher, 1, "1");
    JOIN(device);
    EMIT(publisher, "own", "2", .delivery = 1);
    cluster_wait_ms(100);
    cluster_cut_off(HOST);
    devices_goodbye(other, (struct client_goodbye){0});
    cluster_wait_ms(100);
    cr_assert(cluster_disks_save(HOST));
    cluster_crash(HOST);
    cluster_wait_ms(RECOVERY_MS);
    move_to(third);
    cluster_nodes[HOST].is_cut_off = false;
    cluster_disks_restore(HOST, holder);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "0 2 1");
}

Test(double_failures, a_merge_does_not_repeat_a_groups_message_that_both_copies_have)
{
    devices_start(3);
    uint32_t device = devices_open(HOST, DURABLE());
    JOIN(device);
    cluster_disconnect(device);
    devices_emit(emitters_open(0), 1, "1");
    cluster_cut_off(HOST);
    cluster_wait_ms(RECOVERY_MS);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

/* Another session of the lost host stays unreachable, so the joiner pulls that host's directory. */
Test(double_failures, a_joiner_keeps_no_hints_for_a_session_that_was_discarded_before)
{
    cluster_nodes[HOST].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(HOST, 1));
    cluster_disconnect(devices_open(HOST, DURABLE(.name = "valve")));
    devices_restart(HOST, 0);
    cluster_wait_ms(RECOVERY_MS);
    cluster_disconnect(devices_open(0, (struct device){.is_fresh = true}));
    cluster_wait_ms(RECOVERY_MS);
    devices_restart(0, HOST); /* its log would show the fresh login */
    cluster_wait_ms(RECOVERY_MS);
    devices_restart(1, 0);
    cluster_wait_ms(2000);
    devices_emit(emitters_open(1), 1, "1");
    cr_assert_eq(cluster_count(1, COUNTER_hints), 0);
    uint32_t device = devices_open(0, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "");
}

/* The host has given up its holder, so its file is ahead of the copy that the holder adopts. */
Test(double_failures, a_file_that_is_ahead_does_not_cancel_the_will_of_the_adopted_copy)
{
    cluster_nodes[0].config.will_grace_ms = RECOVERY_MS / 2;
    devices_start(2);
    uint32_t witness = devices_witness(0), device = devices_open(1, DURABLE(.has_will = true));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    devices_emit(emitters_open(1), 1, "1");
    cr_assert(cluster_disks_save(1));
    kill_node(1);
    cluster_drop_held();
    devices_await_adoption(1);
    cluster_disks_restore(1, 0);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(witness, "offline");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

static void hold_requests(uint32_t from, uint32_t to, const struct message *message)
{
    struct span ops = message->body;
    struct durable_op op;
    enum error error;
    while (to == holder && message->kind == KIND_REPLICATE &&
           schema_group_next(&durable_op_schema, &ops, &op, &error)) {
        if (op.type == DURABLE_TAKE)
            cluster_hold(from, to, CHANNEL_FORWARD);
    }
}

/* A login requests the session from its adopter, but then gets it from the newer replica on its own
 * node, which fails too. The replica of that copy has a higher epoch than the one that the adopter
 * has frozen for the handover, but lacks a message. Either node is the adopter in one run. */
Test(double_failures, a_frozen_session_is_not_replaced_by_a_copy_of_another_origin)
{
    for (uint32_t first = 0; first < 2; first++, start_over()) {
        cluster_nodes[HOST].config.copies_number = 2;
        open_session();
        holder = first;
        third = 1 - first;
        cluster_hold(HOST, holder, CHANNEL_FORWARD);
        EMIT(emitters_open(HOST), "jobs/a", "2", .delivery = 1);
        kill_node(HOST);
        cluster_drop_held();
        cluster_tap = hold_requests;
        (void)devices_hello(third, DURABLE());
        devices_await_adoption(1);
        cluster_wait_ms(300);
        cluster_tap = NULL;
        cluster_hold(holder, third, CHANNEL_FORWARD);
        uint32_t publisher = emitters_open(holder);
        EMIT(publisher, "jobs/a", "3", .delivery = 1);
        cluster_nodes[third].waits_to[holder] = 0;
        cluster_release();
        kill_node(third);
        cluster_drop_held();
        devices_await(publisher, KIND_EMITTED);
        cluster_wait_ms(RECOVERY_MS);
        cr_assert_not_null(strchr(devices_values(devices_resume(holder, DURABLE())), '3'));
    }
}
