/* test_durable_lost_hosts.c - messages for a session that moves while its publisher's node cannot
 * see all of its hosts. That node must neither take the session for ended nor address it twice. */
#include "mesh/emit/state.h"
#include "mesh/loop/core.h"
#include "proto/durable.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { NEAR, FIRST, SECOND }; /* publishers connect to NEAR, and the others get lost */

/* Without replicas, no member adopts the session of a lost host, so its messages have to wait. */
static void begin(void)
{
    devices_begin();
    cluster_nodes[FIRST].config.copies_number = cluster_nodes[SECOND].config.copies_number = 0;
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(lost_hosts, .init = begin, .fini = end);

/* Cuts a node off, and waits until both sides have declared the other dead. */
static void partition(uint32_t node)
{
    uint64_t deaths = cluster_count(NEAR, COUNTER_deaths);
    cluster_cut_off(node);
    cluster_wait_ms(20000);
    cr_assert_gt(cluster_count(NEAR, COUNTER_deaths), deaths);
}

static void heal(uint32_t node)
{
    cluster_heal(node);
    cluster_wait_ms(15000);
}

static void move_to(uint32_t node)
{
    uint64_t taken = cluster_count(node, COUNTER_sessions_taken);
    cluster_disconnect(devices_resume(node, DURABLE()));
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(node, COUNTER_sessions_taken), taken + 1);
}

static uint32_t resume(void)
{
    uint32_t device = devices_resume(NEAR, DURABLE());
    cluster_wait_ms(100);
    return device;
}

/* Behind a partition, the session moves to a second node and back to the first. Only the second
 * node then returns, and its log shows the session arriving and leaving. That is not the session's
 * end, because the rest of the first node's log lists it again. */
Test(lost_hosts, a_session_that_has_returned_to_its_lost_host_gets_its_messages)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(FIRST, 1));
    partition(NEAR);
    devices_emit(emitters_open(NEAR), 1, "1");
    cr_assert_eq(cluster_count(NEAR, COUNTER_hints), 1);
    move_to(SECOND);
    move_to(FIRST);
    cluster_cut_off(FIRST);
    cluster_wait_ms(20000);
    heal(NEAR);
    devices_emit(emitters_open(NEAR), 1, "2");
    heal(FIRST);
    EXPECT_VALUES(resume(), "1 2");
}

/* The second node adopts its replica behind a partition, and serves the client there. Meanwhile the
 * original reaches a higher epoch, and is lost with its host. The second node returns and is lost
 * again. The session is then located at the first host, where it has been continued, but it still
 * exists on the second. */
Test(lost_hosts, a_copy_in_a_lower_epoch_gets_its_messages_after_its_host_is_lost_too)
{
    cluster_nodes[NEAR].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(devices_subscriber(NEAR, 1));
    devices_await_replicas();
    partition(SECOND);
    cr_assert_eq(cluster_count(SECOND, COUNTER_sessions_adopted), 1);
    move_to(FIRST); /* each move raises the epoch */
    move_to(NEAR);
    move_to(FIRST);
    cluster_disconnect(devices_resume(SECOND, DURABLE()));
    cluster_crash(FIRST);
    cluster_wait_ms(20000);
    heal(SECOND);
    partition(SECOND);
    cr_assert_eq(cluster_count(NEAR, COUNTER_sessions_adopted), 0);
    devices_emit(emitters_open(NEAR), 1, "1");
    /* The nodes reuse their link numbers by now, but a new connection needs a higher number. */
    cluster_nodes[NEAR].reconnections = cluster_nodes[SECOND].reconnections = 1;
    heal(SECOND);
    EXPECT_VALUES(resume(), "1");
}

/* The session's host is lost, and so is its adopter a moment later. The client then opens a new
 * session, which inherits the messages of the old one. The first host's subscriptions must no
 * longer address the old session, or the new one would receive each message twice. */
Test(lost_hosts, a_session_that_replaces_one_with_two_lost_hosts_gets_each_message_once)
{
    cluster_nodes[FIRST].config.copies_number = 1;
    cluster_nodes[NEAR].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(FIRST, 1));
    devices_await_replicas();
    cluster_crash(FIRST);
    devices_await_adoption(1);
    cluster_wait_ms(2000);
    uint32_t adopter = cluster_count(NEAR, COUNTER_sessions_adopted) == 1 ? NEAR : SECOND;
    uint32_t survivor = adopter == NEAR ? SECOND : NEAR;
    cluster_crash(adopter);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_count(survivor, COUNTER_deaths), 2);
    uint32_t device = devices_subscriber(survivor, 1);
    devices_emit(emitters_open(survivor), 1, "1");
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}

static void lose_both_hosts(void)
{
    cluster_disks_begin();
    devices_start(3);
    cluster_disconnect(devices_subscriber(FIRST, 1));
    partition(NEAR);
}

/* Restarts both hosts behind the partition, and moves the session from the first to the second.
 * Ends when NEAR has met the first node's new instance, but has nothing from the second one. */
static void restart_both_hosts_and_move(void)
{
    cluster_crash(SECOND);
    cr_assert(cluster_disks_save(FIRST));
    cluster_crash(FIRST);
    cluster_disks_restore(FIRST, FIRST);
    devices_await_adoption(1);
    devices_restart(SECOND, FIRST);
    move_to(SECOND);
    cluster_hold(SECOND, NEAR, CHANNEL_FORWARD);
    cluster_hold(SECOND, NEAR, CHANNEL_GOSSIP);
    uint64_t entries = cluster_count(NEAR, COUNTER_log_entries_in);
    cluster_heal(NEAR);
    for (int ms = 0; cluster_count(NEAR, COUNTER_log_entries_in) == entries; ms++) {
        cr_assert_lt(ms, 15000, "the first node's log arrives");
        cluster_wait_ms(1);
    }
}

static void release_second(void)
{
    cluster_release_all();
    cluster_wait_ms(15000);
}

/* Two nodes are lost together and restart. One adopts the session from its file, and hands it to
 * the other before the publisher's node knows either new instance. The log that arrives first shows
 * the session arriving and leaving, which must not discard its hints. */
Test(lost_hosts, hints_are_kept_for_a_session_that_moves_between_restarted_hosts)
{
    lose_both_hosts();
    devices_emit(emitters_open(NEAR), 1, "1");
    cr_assert_eq(cluster_count(NEAR, COUNTER_hints), 1);
    restart_both_hosts_and_move();
    cluster_wait_ms(1000);
    release_second();
    EXPECT_VALUES(resume(), "1");
}

/* The same happens to a node that has not accepted any message yet. Its first one arrives when it
 * has only the log that the session has left, and must not be acknowledged without a recipient. */
Test(lost_hosts, a_first_message_reaches_a_session_that_moves_between_restarted_hosts)
{
    lose_both_hosts();
    restart_both_hosts_and_move();
    cr_assert_eq(cluster_count(NEAR, COUNTER_emit_accepted), 0);
    uint32_t publisher = emitters_open(NEAR);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(1000);
    release_second();
    EXPECT(publisher, "ok");
    EXPECT_VALUES(resume(), "1");
}

/* The client gets a new session. Until it subscribes there, the old subscription counts. */
Test(lost_hosts, no_message_is_lost_between_a_new_session_and_its_first_subscription)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(FIRST, 1));
    partition(FIRST);
    uint32_t publisher = emitters_open(NEAR);
    cluster_disconnect(devices_open(SECOND, DURABLE()));
    devices_emit(publisher, 1, "1");
    cluster_wait_ms(60000);
    uint32_t device = devices_resume(NEAR, DURABLE());
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(device, "1 2");
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(publisher, 1, "3");
    EXPECT_VALUES(device, "3");
}

Test(lost_hosts, a_client_that_goes_back_to_its_old_session_misses_nothing)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(FIRST, 1));
    partition(FIRST);
    cluster_disconnect(devices_open(NEAR, DURABLE()));
    uint32_t device = devices_resume(FIRST, DURABLE());
    devices_emit(emitters_open(NEAR), 1, "1");
    heal(FIRST);
    EXPECT_VALUES(device, "1");
}

static void hold_merge(uint32_t from, uint32_t to, const struct message *message)
{
    struct span ops = message->body;
    struct durable_op op;
    enum error error;
    while (message->kind == KIND_REPLICATE &&
           schema_group_next(&durable_op_schema, &ops, &op, &error)) {
        if (op.transfer == DURABLE_MERGE)
            cluster_hold(from, to, CHANNEL_FORWARD);
    }
}

/* Only the new session has the subscription. It loses its name to the old one, and refuses the
 * message while it is frozen for the merge. */
Test(lost_hosts, a_message_that_a_merging_session_refuses_goes_to_the_winner)
{
    devices_start(3);
    cluster_disconnect(devices_open(FIRST, DURABLE()));
    partition(FIRST);
    cluster_disconnect(devices_subscriber(NEAR, 1));
    uint32_t device = devices_resume(FIRST, DURABLE()), publisher = emitters_open(SECOND);
    cluster_tap = hold_merge;
    cluster_heal(FIRST);
    for (uint32_t ms = 0; cluster_nodes[NEAR].waits_to[FIRST] == 0; ms++) {
        cr_assert_lt(ms, 15000);
        cluster_wait_ms(1);
    }
    cluster_tap = NULL;
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(1500); /* the pause of routing has ended */
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}

/* After the merge, the directory shows the losing session on its lost host again. */
Test(lost_hosts, so_does_one_that_an_adopted_session_refuses)
{
    cluster_nodes[SECOND].config.copies_number = 1;
    devices_start(3);
    cluster_disconnect(devices_open(FIRST, DURABLE()));
    partition(FIRST);
    uint32_t loser = devices_subscriber(SECOND, 1), publisher = emitters_open(NEAR);
    cluster_disconnect(loser);
    cluster_wait_ms(1000);
    uint32_t device = devices_resume(FIRST, DURABLE());
    for (uint32_t node = 0; node < CLUSTER_NODES; node += SECOND) {
        cluster_hold(node, FIRST, CHANNEL_GOSSIP);
        cluster_hold(FIRST, node, CHANNEL_GOSSIP);
    }
    cluster_heal(FIRST);
    cluster_wait_ms(15000); /* the nodes meet at the release, before the message becomes a hint */
    cluster_crash(SECOND);
    devices_await_adoption(1);
    const struct mesh *mesh = cluster_nodes[NEAR].mesh;
    const struct session *session = sessions_find(mesh->sessions, cluster_clients[loser].session);
    mesh->services->emitter->recipients.by_slot[session->slot]->is_refusing = true;
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}
