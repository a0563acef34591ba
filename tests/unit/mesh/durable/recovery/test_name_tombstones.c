/* test_name_tombstones.c - a session that its client has ended stays ended, although an unreachable
 * node has a copy of it, and the client's later session is gone too. */
#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum {
    FAILOVER_MS = 15000, /* a node that is cut off has been declared dead by then */
    MERGE_MS = 20000,    /* and the copies have met this long after its return */
    ABSENT = 2,
};

enum fault { CUT, FREEZE, FAULTS };
enum ending { CLEAN_SESSION, FRESH_THEN_CLOSED, FRESH_THEN_EXPIRED, RESUMED_THEN_CLOSED, ENDINGS };
enum writer_fate { STAYS, CRASHES, LEAVES, WRITER_FATES };

TestSuite(name_tombstones, .init = devices_begin, .fini = cluster_end);

static void start_with_copies(uint32_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = copies;
    devices_start(3);
}

/* Leaves a session with a message on the node that then becomes unreachable. */
static void strand_session(enum fault fault)
{
    cluster_disconnect(devices_subscriber(ABSENT, 1));
    devices_emit(emitters_open(ABSENT), 1, "old");
    cluster_wait_ms(500);
    if (fault == CUT)
        cluster_cut_off(ABSENT);
    else
        cluster_stop(ABSENT);
    cluster_wait_ms(FAILOVER_MS);
}

static void end_fault(enum fault fault)
{
    if (fault == CUT)
        cluster_heal(ABSENT);
    else
        cluster_go_on(ABSENT, true);
    cluster_wait_ms(MERGE_MS);
}

static void end_session(uint32_t node, enum ending ending)
{
    if (ending == CLEAN_SESSION)
        cluster_disconnect(devices_open(node, (struct device){.is_fresh = true}));
    else if (ending == FRESH_THEN_EXPIRED)
        cluster_disconnect(devices_open(node, (struct device){.is_fresh = true, .expiry_s = 1}));
    else if (ending == FRESH_THEN_CLOSED)
        devices_goodbye(devices_open(node, DURABLE(.is_fresh = true)), (struct client_goodbye){0});
    else
        devices_goodbye(devices_resume(node, DURABLE()), (struct client_goodbye){0});
    cluster_wait_ms(FAILOVER_MS);
}

static void play(enum fault fault, enum ending ending, enum writer_fate fate, uint32_t copies)
{
    start_with_copies(copies);
    strand_session(fault);
    end_session(1, ending);
    if (fate == CRASHES)
        cluster_crash(1);
    else if (fate == LEAVES)
        cluster_tell(cluster_connect(1), MESH_STOP);
    cluster_wait_ms(fate == STAYS ? 0 : FAILOVER_MS);
    end_fault(fault);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0,
                 "fault %d, ending %d, fate %d, %u copies", fault, ending, fate, copies);
    uint32_t device = devices_open(ABSENT, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "");
    cluster_end();
    devices_begin();
}

static void play_all(enum fault fault)
{
    for (int ending = 0; ending < ENDINGS; ending++)
        for (int fate = 0; fate < WRITER_FATES; fate++)
            for (uint32_t copies = ending == RESUMED_THEN_CLOSED; copies <= 2; copies++)
                play(fault, (enum ending)ending, (enum writer_fate)fate, copies);
}

Test(name_tombstones, end_a_copy_behind_a_partition)
{
    play_all(CUT);
}

Test(name_tombstones, end_a_copy_on_a_frozen_node)
{
    play_all(FREEZE);
}

Test(name_tombstones, spare_a_session_that_the_client_has_opened_since)
{
    start_with_copies(1);
    strand_session(CUT);
    end_session(1, CLEAN_SESSION);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "new");
    end_fault(CUT);
    uint32_t device = devices_resume(ABSENT, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "new");
}

/* The client finds the session that it has ended on the other side of the partition. */
static uint32_t resume_ended_session(void)
{
    start_with_copies(1);
    strand_session(CUT);
    end_session(1, CLEAN_SESSION);
    uint32_t device = devices_resume(ABSENT, DURABLE(.has_will = true));
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "old");
    return device;
}

Test(name_tombstones, spare_a_resumed_copy_whose_client_has_subscribed_again)
{
    uint32_t device = resume_ended_session();
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    end_fault(CUT);
    cr_assert_eq(devices_closed(device), 0);
    devices_emit(emitters_open(0), 1, "new");
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "new");
}

Test(name_tombstones, end_the_old_subscriptions_of_a_resumed_copy_and_report_it_as_new)
{
    uint32_t device = resume_ended_session();
    uint32_t witness = devices_witness(0), publisher = emitters_open(0);
    SUBSCRIBE(device, "later", .delivery = 1);
    end_fault(CUT);
    cr_assert_eq(devices_closed(device), CLOSE_REASON_CONNECTION_LOST);
    EMIT(publisher, "jobs/a", "ended", .delivery = 1);
    EMIT(publisher, "later", "kept", .delivery = 1);
    device = devices_open(1, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "old kept"); /* it has not acknowledged the first */
    EXPECT_VALUES(witness, "");
    cluster_disconnect(device);
    (void)devices_resume(0, DURABLE());
}

Test(name_tombstones, do_not_disturb_a_client_that_has_had_a_new_session_since)
{
    start_with_copies(1);
    strand_session(CUT);
    uint32_t clean = devices_open(1, (struct device){.is_fresh = true});
    cluster_wait_ms(FAILOVER_MS);
    uint32_t device = devices_open(0, DURABLE());
    cluster_disconnect(clean);
    SUBSCRIBE(device, "later", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(100);
    device = devices_resume(ABSENT, DURABLE());
    end_fault(CUT);
    cr_assert_eq(devices_closed(device), 0);
    cluster_forget(device);
    uint32_t publisher = emitters_open(0);
    EMIT(publisher, "jobs/a", "ended", .delivery = 1);
    EMIT(publisher, "later", "kept", .delivery = 1);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "kept");
}

static uint32_t count_tombstones(void)
{
    uint32_t sum = 0;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        sum += cluster_nodes[node].mesh->services->durable->tombstones.count;
    return sum;
}

Test(name_tombstones, last_until_a_census_has_passed)
{
    start_with_copies(1);
    strand_session(CUT);
    end_session(1, CLEAN_SESSION);
    cr_assert_eq(count_tombstones(), 1);
    end_fault(CUT);
    cr_assert_eq(count_tombstones(), 0);
}

Test(name_tombstones, end_with_the_hint_window)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 60000;
    start_with_copies(1);
    strand_session(CUT);
    end_session(1, CLEAN_SESSION);
    cr_assert_eq(count_tombstones(), 1);
    cluster_wait_ms(60000);
    cr_assert_eq(count_tombstones(), 0);
}

Test(name_tombstones, are_not_left_by_clean_sessions_in_a_healthy_cluster)
{
    start_with_copies(1);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_disconnect(devices_open(node, (struct device){.is_fresh = true}));
        cluster_wait_ms(10);
        cr_assert_eq(count_tombstones(), 0);
    }
}

/* The count stands in for that many other names, which would take minutes to log in. */
Test(name_tombstones, report_the_session_for_which_the_limit_leaves_no_room)
{
    const uint32_t share = 262144 / 2; /* two members are left */
    start_with_copies(1);
    strand_session(CUT);
    uint32_t *count = &cluster_nodes[0].mesh->services->durable->tombstones.count;
    uint32_t device = devices_resume(0, DURABLE());
    *count += share - 1;
    devices_goodbye(device, (struct client_goodbye){0});
    cluster_wait_ms(100);
    cr_assert_eq(*count, share);
    cr_assert_not(cluster_heard(0, NOTICE_COMMAND_FORGOTTEN));

    devices_goodbye(devices_open(0, DURABLE(.name = "valve")), (struct client_goodbye){0});
    cluster_wait_ms(100);
    cr_assert_eq(*count, share);
    cr_assert_eq(cluster_count(0, COUNTER_session_tombstones_evicted), 1);
    cr_assert(cluster_heard(0, NOTICE_COMMAND_FORGOTTEN));
    *count -= share - 1;
    end_fault(CUT);
    (void)devices_open(ABSENT, DURABLE()); /* the earlier tombstone has stayed */
}

Test(name_tombstones, report_an_expired_session_beyond_a_quarter_of_the_limit)
{
    const uint32_t share = 262144 / 4 / 3;
    start_with_copies(1);
    uint32_t *count = &cluster_nodes[0].mesh->services->durable->tombstones.count;
    uint32_t device = devices_open(0, (struct device){.expiry_s = 1});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    *count += share;
    cluster_wait_ms(1200);
    *count -= share;
    cr_assert_eq(cluster_count(0, COUNTER_session_tombstones_evicted), 1);
    cr_assert(cluster_heard(0, NOTICE_COMMAND_FORGOTTEN));
}

/* The publisher's node learns of the end, and routes nothing more to the session. If the replica
 * brought it back, its client would be told that it is present, and never learn of the gap. */
Test(name_tombstones, end_the_replica_of_an_expired_session_that_has_missed_the_end)
{
    start_with_copies(1);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 2});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_await_replicas();
    uint32_t holder = devices_replicas_at(1) > 0 ? 1 : 2, other = 3 - holder;
    cluster_disconnect(device);
    cluster_wait_ms(1950);
    cluster_hold(other, 0, CHANNEL_FORWARD); /* the holder answers the census first */
    cluster_wait_ms(200);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    cluster_hold(0, holder, CHANNEL_FORWARD);
    cluster_nodes[other].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
    cr_assert_eq(devices_replicas_at(holder), 1);
    cluster_crash(0);
    cluster_drop_held();
    devices_emit(emitters_open(other), 1, "unrouted");
    uint32_t next = devices_hello(holder, DURABLE());
    cr_assert_str_eq(devices_answer(next), "new");
}

Test(name_tombstones, of_an_expiry_end_soon_and_spare_the_next_session)
{
    start_with_copies(1);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 1});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(1200);
    cr_assert_eq(count_tombstones(), 1);
    cluster_disconnect(devices_subscriber(1, 1));
    devices_emit(emitters_open(2), 1, "new");
    cluster_wait_ms(5000);
    cr_assert_eq(count_tombstones(), 0);
    device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "new");
}

/* The stranded session returns, and refuses a message while it tries to merge. Only a tombstone
 * shows that a fresh login has discarded it, and the client's third session has that message. */
Test(name_tombstones, keep_a_later_session_from_inheriting_messages)
{
    for (uint32_t copies = 0; copies < 2; copies++) {
        cluster_end();
        devices_begin();
        start_with_copies(copies);
        strand_session(CUT);
        (void)devices_open(0, (struct device){.is_fresh = true});
        uint32_t device = devices_subscriber(1, 2), publisher = emitters_open(0);
        cluster_hold(0, ABSENT, CHANNEL_FORWARD);
        cluster_hold(ABSENT, 0, CHANNEL_FORWARD);
        cluster_heal(ABSENT);
        cluster_wait_ms(30);
        EMIT(publisher, "jobs/a", "new", .delivery = 2, .key = 7);
        cluster_wait_ms(100);
        cluster_release_all();
        cluster_wait_ms(MERGE_MS);
        EXPECT_VALUES(device, "new");
    }
}
