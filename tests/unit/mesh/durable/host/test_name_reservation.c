/* test_name_reservation.c - tests logins on a node that knows a new session only by its
 * reservation. */
#include "mesh/loop/core.h"
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(name_reservation, .init = devices_begin, .fini = cluster_end);

static uint32_t listed_sessions(uint32_t node)
{
    return directory_session_count(cluster_nodes[node].mesh->directory);
}

/* Opens a session on node 0, and holds its name back from the member without its replica, which it
 * returns. */
static uint32_t open_with_late_name(uint32_t *device)
{
    for (uint32_t late = 1;; late++) {
        cr_assert_lt(late, CLUSTER_NODES, "WELCOME has waited for both members");
        devices_start(3);
        *device = devices_hello(0, DURABLE());
        cluster_hold(0, late, CHANNEL_FORWARD);
        cluster_wait_ms(20);
        if (cluster_letters(*device, KIND_WELCOME) == 1) {
            cr_assert_str_eq(devices_answer(*device), "new");
            cr_assert_eq(listed_sessions(late), 1);
            return late;
        }
        cluster_drop_held();
        cluster_end();
        devices_begin();
    }
}

Test(name_reservation, a_fresh_login_waits_for_the_end_of_the_connection)
{
    uint32_t first, late = open_with_late_name(&first);
    uint64_t opened = cluster_count(late, COUNTER_sessions_opened);
    uint32_t second = devices_hello(late, DURABLE(.is_fresh = true));
    cluster_wait_ms(100);
    cr_assert_eq(devices_closed(first), CLOSE_REASON_REPLACED);
    cr_assert_eq(cluster_count(late, COUNTER_sessions_opened), opened);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(second), "new");
}

Test(name_reservation, a_login_waits_for_the_adoption_after_a_crash)
{
    uint32_t first, late = open_with_late_name(&first);
    cluster_crash(0);
    cluster_drop_held();
    cluster_refuse(0);
    uint32_t second = devices_resume(late, DURABLE());
    cr_assert(session_id_equal(cluster_clients[second].session, cluster_clients[first].session));
}

Test(name_reservation, an_unknown_session_is_resumed_and_not_replaced)
{
    devices_start(3);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    uint32_t first = devices_open(0, DURABLE(.is_fresh = true));
    uint32_t second = devices_hello(1, DURABLE());
    cluster_wait_ms(100);
    cr_assert_eq(listed_sessions(0), 2, "the reservation has arrived");
    cr_assert_eq(devices_closed(first), 0);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(second), "resumed");
    cluster_wait_ms(1000);
    cr_assert_eq(listed_sessions(2), 1);
}

Test(name_reservation, two_logins_do_not_wait_for_each_other)
{
    devices_start(3);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    uint32_t first = devices_hello(0, DURABLE()), second = devices_hello(1, DURABLE());
    cr_assert_eq(listed_sessions(2), 2, "both have reserved the name");
    cluster_release_all();
    cluster_wait_ms(TAKE_RETRY_MS / 2);
    cr_assert_eq(cluster_letters(first, KIND_WELCOME) + cluster_letters(second, KIND_WELCOME), 2);
    cr_assert_neq(devices_closed(first) == 0, devices_closed(second) == 0);
    cr_assert_eq(listed_sessions(2), 1);
}

Test(name_reservation, ends_with_its_connection_or_with_an_incomplete_barrier)
{
    devices_start(3);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint32_t device = devices_hello(0, DURABLE());
    cr_assert_eq(listed_sessions(2), 1);
    cluster_disconnect(device);
    cluster_wait_ms(20);
    cr_assert_eq(listed_sessions(2), 0);
    (void)devices_hello(0, DURABLE());
    cr_assert_eq(listed_sessions(2), 1);
    cluster_wait_ms(2 * BARRIER_WAIT_MS);
    cr_assert_eq(listed_sessions(2), 0);
    cluster_release_all();
}
