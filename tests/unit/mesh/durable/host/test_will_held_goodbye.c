/* test_will_held_goodbye.c - a GOODBYE that waits behind a message for an unreachable node. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(held_goodbye, .init = devices_begin, .fini = cluster_end);

/* The device's input is held until the subscriber's node is declared dead. Its next login must not
 * discard that input, because the GOODBYE in it cancels the will. */
Test(held_goodbye, cancels_the_will_although_the_next_login_arrives_first)
{
    devices_start(2);
    (void)devices_subscriber(1, 1);
    uint32_t old = devices_open(0, (struct device){.name = "lamp", .has_will = true});
    cluster_crash(1);
    cluster_wait_ms(100);
    EMIT(old, "jobs/a", "1", .delivery = 1);
    devices_goodbye(old, (struct client_goodbye){0});
    (void)devices_open(0, (struct device){.name = "lamp", .is_fresh = true});
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}
