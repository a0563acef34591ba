/* test_named_login_late_loss.c - a login that begins before its session's host is declared dead. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(late_loss, .init = devices_begin, .fini = cluster_end);

/* The session has no replica, which the login's node cannot know. The wait for an adoption counts
 * from the detection of the crash, and must still end before the login times out. */
Test(late_loss, a_login_gets_a_new_session_if_nobody_adopts_the_old_one)
{
    cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(2, 1));
    cluster_crash(2);
    cluster_wait_ms(1000);
    cr_assert_str_eq(devices_answer(devices_hello(0, DURABLE())), "new");
}
