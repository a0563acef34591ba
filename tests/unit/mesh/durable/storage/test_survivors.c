/* test_survivors.c - a restarted node decides whether a session in its file has continued on
 * a running node. It must keep the session if that node lacks it, and must not disturb it
 * otherwise. */
#include <stdio.h>

#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

/* Placement depends on a session's id, so some stories need enough sessions to meet every case. */
enum { FLEET = 12, RECOVERY_MS = 15000 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.sessions_max = 4 * FLEET;
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(file_survivors, .init = begin, .fini = end);

static struct device fleet_member(uint32_t index)
{
    static char name[16];
    snprintf(name, sizeof name, "pump-%u", index);
    return DURABLE(.name = name);
}

/* Leaves FLEET offline sessions on the node, each with the acknowledged message "1". */
static void open_fleet(uint32_t node)
{
    for (uint32_t i = 0; i < FLEET; i++) {
        uint32_t device = devices_open(node, fleet_member(i));
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    devices_emit(emitters_open(node), 1, "1");
    cluster_wait_ms(100);
}

static void expect_fleet(uint32_t node)
{
    for (uint32_t i = 0; i < FLEET; i++)
        EXPECT_VALUES(devices_resume(node, fleet_member(i)), "1");
}

/* A message is on its way to the replica when the client logs in there, and the link stalls. The
 * host gives up on that node, acknowledges the message alone, and crashes. The replica continues
 * the session without the message, so the host's file must not give way to it. */
Test(file_survivors, a_message_acknowledged_during_a_stalled_handover_survives_the_host)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "1");
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert(cluster_disks_save(0));
    uint32_t device = devices_hello(1, DURABLE());
    cluster_wait_ms(100);
    (void)cluster_disks_save(0);
    EXPECT(publisher, "");
    devices_await(publisher, KIND_EMITTED);
    cr_assert_eq(cluster_count(0, COUNTER_replica_timeouts), 1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 0);
    cluster_disconnect(device);
    (void)cluster_disks_save(0);
    cluster_crash(0);
    cluster_drop_held();
    devices_await_adoption(1);

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1 2");
}

/* A joining node takes over some replicas, and node 1 drops its copies of those. The host and the
 * new node crash before their files record that. Node 1 is still listed there and still running,
 * but only the files have these sessions. */
Test(file_survivors, a_replica_that_was_released_does_not_count_as_a_survivor)
{
    devices_start(2);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    devices_restart(2, 0);
    cluster_wait_ms(1000);
    cluster_crash(0);
    cluster_crash(2);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_gt(cluster_count(1, COUNTER_sessions_adopted), 0);
    cr_assert_lt(cluster_count(1, COUNTER_sessions_adopted), FLEET);

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(1);
}

/* Node 0 has adopted a session whose will is delayed. Its new replica saves the first state that it
 * receives, which lists no replica yet, and restarts. That file is not the only copy. If it took
 * the running session's place, the will would be lost, because a node that joins a running cluster
 * restores no wills. */
Test(file_survivors, the_file_of_a_replica_does_not_cancel_the_will_of_the_running_session)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    uint32_t device = devices_open(1, DURABLE(.has_will = true, .will_delay_s = 30));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(emitters_open(0), 1, "1");
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_wait_ms(100);
    cluster_disks_restore(1, 0);
    for (int ms = 0; cluster_count(0, COUNTER_sessions_unreplicated) > 0; ms++) {
        cr_assert_lt(ms, RECOVERY_MS);
        cluster_wait_ms(1);
    }
    cr_assert(cluster_disks_save(1));
    cluster_crash(1);
    cluster_disks_restore(1, 0);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);

    cluster_wait_ms(30000 + RECOVERY_MS);
    EXPECT_VALUES(witness, "offline");
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

/* Node 1 adopts the sessions of node 0, and replicates them to two new members. Its link to one of
 * them stalls, and it crashes. The other member has only its own share, so it must not claim that
 * all sessions of node 0 have continued. */
Test(file_survivors, a_member_vouches_only_for_the_adopted_sessions_that_it_has_received)
{
    devices_start(2);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    cr_assert(cluster_disks_save(1));
    cluster_crash(0);
    devices_await_adoption(FLEET);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(500);
    cluster_disks_restore(2, 1);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(1, COUNTER_replica_timeouts), 0);
    cluster_crash(0);
    cluster_crash(1);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_gt(cluster_count(2, COUNTER_sessions_adopted), 0);
    cr_assert_lt(cluster_count(2, COUNTER_sessions_adopted), FLEET);

    cluster_disks_restore(0, 2);
    cluster_disks_restore(1, 2);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(2);
}

/* The host crashes with one of two replicas, and restarts at once. The other replica had stopped
 * answering, so it lets several seconds pass before it adopts. Its node is stopped in that time and
 * never adopts these sessions, so the host must not have discarded them from its file. */
Test(file_survivors, a_replica_that_stops_before_its_adoption_does_not_count_as_a_survivor)
{
    cluster_nodes[0].config.copies_number = 2;
    devices_start(3);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_disconnect(devices_open(0, DURABLE(.name = "valve")));
    cluster_wait_ms(300);
    cr_assert_eq(cluster_count(0, COUNTER_replica_timeouts), 1);
    for (uint32_t node = 0; node < CLUSTER_NODES; node += 2) {
        cluster_crash(node);
        cluster_refuse(node);
    }
    cluster_drop_held();
    cluster_wait_ms(500);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(3000);
    cr_assert_geq(mesh_stage(cluster_nodes[0].mesh), MESH_EXPECTING);

    mesh_receive(cluster_nodes[1].mesh,
                 &(struct mesh_input){.type = MESH_STOP,
                                      .now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS});
    cluster_wait_ms(RECOVERY_MS);
    cr_assert(cluster_nodes[1].is_stopped);
    cr_assert_lt(cluster_count(1, COUNTER_sessions_adopted), FLEET);
    cluster_crash(1);
    expect_fleet(0);
}

/* A clean session is in the file only for its will, and its node's clock was an hour ahead. The
 * client has since opened a durable session on another node. The old login seems to be the later
 * one, but it must not replace the session that is in use. */
Test(file_survivors, a_clean_session_from_a_fast_clock_does_not_replace_the_current_one)
{
    const uint64_t hour_ms = UINT64_C(1000) * DEVICES_HOUR_S;
    cluster_wall_ms += hour_ms;
    devices_start(1);
    (void)devices_open(0, (struct device){.is_fresh = true, .has_will = true});
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_wall_ms -= hour_ms;
    devices_restart(1, 1);
    uint32_t device = devices_subscriber(1, 1), publisher = emitters_open(1);
    devices_emit(publisher, 1, "1");

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(mesh_stage(cluster_nodes[0].mesh), MESH_READY);
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(device, "1 2");
    cr_assert_eq(devices_closed(device), 0);
}

/* Node 1 continues the sessions of node 0, and lets node 2 answer for them. A joining node then
 * takes over some replicas, and crashes together with node 1. Only the first file has those. */
Test(file_survivors, a_node_stops_answering_for_an_earlier_host_when_its_replicas_move_away)
{
    devices_start(2);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    devices_await_adoption(FLEET);
    devices_restart(2, 1);
    cluster_wait_ms(1000);
    devices_restart(0, 1);
    cluster_wait_ms(1000);
    cluster_crash(0);
    cluster_crash(1);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_gt(cluster_count(2, COUNTER_sessions_adopted), 0);
    cr_assert_lt(cluster_count(2, COUNTER_sessions_adopted), FLEET);

    cluster_disks_restore(0, 2);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(2);
}

/* The host confirms a subscription alone, and crashes. Its file has no messages, but must not give
 * way to the older replica, which has continued the session behind the partition and moved it. */
Test(file_survivors, a_subscription_that_only_the_file_has_is_merged)
{
    devices_start(2);
    uint32_t device = devices_open(0, DURABLE());
    SUBSCRIBE(device, "other", .delivery = 1);
    devices_await_replicas();
    cluster_cut_off(0);
    cluster_wait_ms(2 * RECOVERY_MS);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_heal(0);
    devices_restart(2, 1);
    device = devices_resume(2, DURABLE());

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(emitters_open(1), 1, "1");
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}

/* The host has confirmed a subscription alone, and crashes before its new replica has arrived. */
Test(file_survivors, a_replica_that_is_on_its_way_does_not_count_as_a_survivor)
{
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_start(1);
    cluster_wait_ms(1000);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    (void)devices_resume(1, DURABLE());
}

/* The files show the sessions on node 1, which has since handed them over to node 0. Some had their
 * next replica on node 2, and both crash. Node 1 is still running, but has nothing of those. */
static void move_away_and_crash(uint64_t downtime_ms)
{
    devices_start(3);
    open_fleet(1);
    cr_assert(cluster_disks_save(0) && cluster_disks_save(2));
    for (uint32_t i = 0; i < FLEET; i++)
        cluster_disconnect(devices_resume(0, fleet_member(i)));
    cluster_wait_ms(1000);
    cluster_crash(0);
    cluster_crash(2);
    cluster_refuse(0);
    cluster_refuse(2);
    cluster_wait_ms(downtime_ms);
    cr_assert_lt(cluster_count(1, COUNTER_sessions_adopted), FLEET);

    cluster_disks_restore(0, 1);
    cluster_disks_restore(2, 1);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(1);
}

Test(file_survivors, a_former_host_does_not_count_as_a_survivor)
{
    move_away_and_crash(RECOVERY_MS);
}

/* Node 2 had no sessions of its own, but its loss shows that some of node 0 may lack a replica. */
Test(file_survivors, nor_does_it_if_the_nodes_restart_at_once)
{
    move_away_and_crash(1500);
}

/* The client holds a level 2 position that the file does not know, and resumes at another node. */
Test(file_survivors, a_session_from_a_file_releases_a_position_before_it_uses_it)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 2);
    cr_assert(cluster_disks_save(0));
    devices_emit(emitters_open(0), 2, "1");
    EXPECT_VALUES(device, "1");
    cluster_crash(0);
    cluster_disks_restore(0, 0);
    devices_await_adoption(1);
    devices_restart(1, 0);
    cluster_wait_ms(1000);

    device = devices_resume(1, DURABLE());
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "2");
    cluster_wait_ms(100);
    EXPECT(device, "stub@1 jobs/a=2/2@1");
}

/* The time before a node's start is no stall, during which the client could have gone elsewhere. */
Test(file_survivors, a_node_that_has_just_read_its_file_lets_a_client_move_to_it)
{
    devices_start(1);
    (void)devices_open(0, DURABLE(.name = "valve"));
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    devices_restart(1, 1);
    (void)devices_open(1, DURABLE());
    cluster_wait_ms(2000);
    cluster_disks_restore(0, 1);
    for (int ms = 0; mesh_stage(cluster_nodes[0].mesh) != MESH_READY; ms++) {
        cr_assert_lt(ms, 900, "a stall would no longer count");
        cluster_wait_ms(1);
    }
    (void)devices_resume(0, DURABLE());
}

/* The file has a message that the replica never gets. The host gives up on that replica,
 * acknowledges the message alone, and crashes before its file records the loss of the replica. */
static void confirm_alone_and_crash(void)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0);
    uint32_t device = devices_open(0, DURABLE(.has_will = true, .will_delay_s = 60));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_await_replicas();
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert(cluster_disks_save(0));
    devices_await(publisher, KIND_EMITTED);
    cluster_crash(0);
    cluster_drop_held();
    devices_await_adoption(1);
}

/* The session stays where it is, and so keeps its will. */
Test(file_survivors, a_file_that_still_lists_its_lost_replica_is_merged)
{
    confirm_alone_and_crash();
    uint32_t witness = devices_witness(1);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(60000 + RECOVERY_MS);
    EXPECT_VALUES(witness, "offline");
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 1);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
}

Test(file_survivors, so_it_is_after_the_session_has_moved_on_to_a_higher_epoch)
{
    confirm_alone_and_crash();
    devices_restart(2, 1);
    uint32_t device = devices_resume(2, DURABLE());
    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
    cr_assert_eq(devices_closed(device), 0);
}

Test(file_survivors, so_it_is_after_half_an_hour)
{
    confirm_alone_and_crash();
    cluster_wait_ms(1800000);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

/* The client got a new session while the replica's node was cut off, and the copy there has merged
 * into that one. The file's session thus continues under another id. */
Test(file_survivors, so_it_is_after_the_session_has_merged_into_a_substitute)
{
    cluster_nodes[1].config.copies_number = 0;
    confirm_alone_and_crash();
    devices_restart(2, 1);
    cluster_cut_off(2);
    cluster_wait_ms(RECOVERY_MS);
    uint32_t device = devices_open(2, DURABLE());
    cluster_heal(2);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}

/* The client has received a message whose origin has since been replaced. Minutes later, a file
 * with that message is compared with the session, whose mark of that origin has expired. */
Test(file_survivors, a_file_repeats_no_message_of_a_node_that_is_long_gone)
{
    devices_start(2);
    uint32_t device = devices_subscriber(0, 1);
    devices_emit(emitters_open(0), 1, "1");
    cr_assert(cluster_disks_save(1));
    EXPECT_VALUES(device, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(100);
    cluster_crash(0);
    devices_await_adoption(1);
    devices_restart(0, 1);
    cluster_disconnect(devices_resume(0, DURABLE()));
    cluster_wait_ms(1000);
    cluster_crash(1);
    cluster_wait_ms(240000);

    cluster_disks_restore(1, 0);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "");
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
    cr_assert_eq(devices_replicas_at(1), 1, "the file's copy is still there");
}

/* Two nodes adopt the session while they are apart, and claim the same epoch. The copy without the
 * message changes more often and then moves, so by its numbers it continues the other one. */
Test(file_survivors, an_adoption_in_the_same_epoch_of_another_host_proves_nothing)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_wait_ms(100);
    cluster_cut_off(0);
    cluster_crash(1);
    devices_await_adoption(2);
    devices_restart(1, 2);
    cluster_wait_ms(1000);
    devices_emit(emitters_open(2), 1, "1");
    cluster_wait_ms(RECOVERY_MS);
    cr_assert(cluster_disks_save(2));
    cluster_crash(1);
    cluster_crash(2);
    cluster_heal(0);
    devices_restart(1, 0);
    for (int i = 0; i < 10; i++)
        cluster_disconnect(devices_resume(0, DURABLE()));
    uint32_t device = devices_resume(1, DURABLE());

    cluster_disks_restore(2, 0);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}

/* A node takes the session over and crashes with its file unchanged. The session continues from an
 * older file. When the node restarts, it pulls the directory of its former process, whose entry is
 * no proof that the running copy has all that its file has. */
Test(file_survivors, an_adoption_by_a_lost_node_proves_nothing)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cr_assert(cluster_disks_save(0));
    devices_emit(emitters_open(0), 1, "1");
    cr_assert(cluster_disks_save(1));
    (void)devices_resume(1, DURABLE());
    uint32_t other = devices_open(1, DURABLE(.name = "lost")); /* it needs hints */
    for (int i = 0; i < 300; i++) { /* so many that the directory is pulled as a snapshot */
        char selector[256];
        (void)snprintf(selector, sizeof selector, "%0250d", i);
        SUBSCRIBE(other, selector, .delivery = 1);
        cluster_forget(other);
    }
    devices_restart(2, 0);
    cluster_crash(0);
    cluster_crash(1);
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(0, 2);
    cluster_wait_ms(RECOVERY_MS);
    for (int i = 0; i < 10; i++)
        cluster_disconnect(devices_resume(0, DURABLE()));
    uint32_t device = devices_resume(2, DURABLE());
    EXPECT_VALUES(device, "");

    cluster_disks_restore(1, 2);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}

/* Node 1 receives the replicas while it waits for more members, so it adopts none of them. However
 * long that lasts, the restarted host must not leave it with the only copies. */
static void restart_beside_a_starting_node(bool does_file_list_it)
{
    cluster_nodes[1].config.expect = 3;
    /* Without hints, no member keeps the entries that show these sessions to be unreachable. */
    cluster_nodes[0].config.hint_window_ms = cluster_nodes[1].config.hint_window_ms = 0;
    devices_start(1);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    cluster_start(1);
    cluster_wait_ms(1000);
    cr_assert_eq(devices_replicas_at(1), FLEET);
    if (does_file_list_it)
        cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_refuse(0);
    cluster_wait_ms(1000);

    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_adopted), 0);
    cluster_crash(1);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(0);
}

Test(file_survivors, a_replica_on_a_node_that_is_still_starting_does_not_count_as_a_survivor)
{
    restart_beside_a_starting_node(true);
}

Test(file_survivors, nor_does_it_if_the_file_is_older_than_that_replica)
{
    restart_beside_a_starting_node(false);
}

/* The restarted node reads in node 1's log that it has hosted the session and no longer does. */
Test(file_survivors, a_member_that_has_passed_the_session_on_is_no_witness_of_its_end)
{
    cluster_nodes[0].config.copies_number = 2;
    cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    open_fleet(0);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_refuse(0);
    devices_await_adoption(FLEET);
    uint32_t last = 0;
    for (uint32_t i = 0; i < FLEET; i++)
        last = devices_resume(2, fleet_member(i));
    cluster_tell(last, MESH_STOP);
    cluster_wait_ms(2000);
    cr_assert(cluster_nodes[2].is_stopped);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(0);
}

/* Node 0 is frozen and declared dead, but the votes that would let node 2 adopt its sessions are
 * late. Node 2 has thus continued nothing, and must not let node 1 answer for those sessions. */
static void lose_host_before_ballots(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 2;
        /* Without hints, no member keeps the entries that show the sessions to be unreachable. */
        cluster_nodes[node].config.hint_window_ms = 0;
    }
    devices_start(3);
    open_fleet(0);
    cr_assert(cluster_disks_save(0) && cluster_disks_save(2));
    cluster_stop(0);
    cluster_wait_ms(2000);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    for (int ms = 0; devices_total(COUNTER_deaths) < 2; ms += 10) {
        cr_assert_lt(ms, RECOVERY_MS);
        cluster_wait_ms(10);
    }
}

/* Nodes 0 and 2 crash, so only their files have the sessions whose replicas were on node 2. */
static void restart_host_and_replica(void)
{
    cluster_wait_ms(500);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 0);
    cluster_crash(0);
    cluster_crash(2);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(0, 1);
    cluster_disks_restore(2, 1);
    cluster_wait_ms(RECOVERY_MS);
    expect_fleet(1);
}

Test(file_survivors, a_replica_that_awaits_its_ballot_passes_nothing_on)
{
    lose_host_before_ballots();
    restart_host_and_replica();
}

Test(file_survivors, nor_does_one_whose_host_has_returned)
{
    lose_host_before_ballots();
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_go_on(0, true);
    restart_host_and_replica();
}
