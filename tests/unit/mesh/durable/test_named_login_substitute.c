/* test_named_login_substitute.c - a client whose session is unreachable gets a new one, the
 * substitute. Logins report that as new until the client has received a WELCOME for it, but no
 * longer: a client that is told so discards its own half of the session. */
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(substitute_session, .init = devices_begin, .fini = cluster_end);

/* Opens a new session on node 0, whose WELCOME waits for its replica on node 1. */
static uint32_t open_without_welcome(void)
{
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint32_t device = devices_hello(0, DURABLE());
    for (int ms = 0; ms < 10000 && cluster_count(0, COUNTER_sessions_unreplicated) == 0; ms++)
        cluster_wait_ms(1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_unreplicated), 1, "the session is open");
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    return device;
}

/* A node that stops sends the WELCOME that it was holding back, followed by GOODBYE. The client
 * therefore knows the substitute, and resumes it on the next node. */
Test(substitute_session, is_resumed_after_a_stopping_node_has_sent_its_welcome)
{
    cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(2, 1));
    cluster_cut_off(2);
    cluster_wait_ms(20000);
    uint32_t device = open_without_welcome();
    cluster_tell(device, MESH_STOP);
    cr_assert_str_eq(devices_answer(device), "new");
    cr_assert_eq(devices_closed(device), CLOSE_REASON_NODE_STOPPING);
    cluster_release_all();
    cluster_wait_ms(5000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_str_eq(devices_answer(devices_hello(1, DURABLE())), "resumed");
}

/* A lost node still lists a session that was adopted and has ended since. The client's next session
 * substitutes for nothing. It must be resumed even if its node crashes just after WELCOME, before
 * the replica could learn that this was sent. */
Test(substitute_session, is_not_needed_for_a_lost_session_that_has_ended)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(2, 1));
    cluster_crash(2);
    devices_await_adoption(1);
    devices_goodbye(devices_resume(0, DURABLE()), (struct client_goodbye){0});
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
    uint32_t device = open_without_welcome();
    cluster_nodes[1].waits_to[0] = 0;
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_release();
    cr_assert_str_eq(devices_answer(device), "new");
    cluster_crash(0);
    devices_await_adoption(cluster_count(1, COUNTER_sessions_adopted) + 1);
    cr_assert_str_eq(devices_answer(devices_hello(1, DURABLE())), "resumed");
}

/* Node 0 lists both sessions of the name, and neither host knows of the other's latest login. The
 * messages for the old session raise its mark past the one that only the new session wants. */
Test(substitute_session, keeps_its_message_in_a_merge_with_a_session_that_has_had_later_ones)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(2, 1));
    for (uint32_t node = 0; node < 3; node += 2) {
        cluster_hold(1, node, CHANNEL_FORWARD);
        cluster_hold(2 - node, node, CHANNEL_FORWARD);
    }
    uint32_t device = devices_open(0, DURABLE(.is_fresh = true));
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("news"), .delivery = 1});
    cluster_disconnect(device);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    EMIT(publisher, "news", "2", .delivery = 1);
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    device = devices_resume(2, DURABLE());
    cluster_release_all();
    cluster_wait_ms(10000);
    const char *values = devices_values(device);
    cr_assert(strchr(values, '2') != NULL, "%s", values);
}

/* The client starts fresh on node 0, and then returns to its old session, which has not learned of
 * that. Their merge raises the mark there past a message that is still on its way. */
static void merge_before_arrival(const char *group, uint32_t delay_ms, bool moves)
{
    const struct subscription jobs = {
        .selector = span_text("jobs/a"), .group = span_text(group), .delivery = 1};
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    uint32_t publisher = emitters_open(1), device = devices_open(2, DURABLE());
    emitters_request(device, KIND_SUBSCRIBE, jobs);
    cluster_disconnect(device);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    device = devices_open(0, DURABLE(.is_fresh = true));
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("news"), .delivery = 1});
    cluster_disconnect(device);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    device = devices_resume(2, DURABLE());
    emitters_request(device, KIND_SUBSCRIBE, jobs);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    EMIT(publisher, "news", "2", .delivery = 1);
    cluster_nodes[0].waits_to[2] = cluster_nodes[2].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    if (moves) {
        cluster_disconnect(device);
        device = devices_resume(0, DURABLE());
    }
    if (delay_ms > 0) { /* a silent client would time out */
        cluster_disconnect(device);
        cluster_wait_ms(delay_ms);
    }
    cluster_release_all();
    cluster_wait_ms(10000);
    if (delay_ms > 0)
        device = devices_resume(moves ? 0 : 2, DURABLE());
    EXPECT_VALUES(device, "2 1");
}

static void merge_in_all_ways(const char *group, uint32_t delay_ms)
{
    merge_before_arrival(group, delay_ms, false);
    cluster_end();
    devices_begin();
    merge_before_arrival(group, delay_ms, true);
}

Test(substitute_session, hides_no_message_that_arrives_for_the_old_one_after_their_merge)
{
    merge_in_all_ways("", 0);
}

Test(substitute_session, hides_no_such_message_of_a_group)
{
    merge_in_all_ways("workers", 0);
}

Test(substitute_session, hides_no_such_message_however_long_its_link_is_blocked)
{
    merge_in_all_ways("", (MARK_RETRIES_S + 30) * 1000);
}

Test(substitute_session, hides_no_such_message_of_a_group_however_long_its_link_is_blocked)
{
    merge_in_all_ways("workers", (MARK_RETRIES_S + 30) * 1000);
}
