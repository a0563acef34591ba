/* test_will_freeze.c - one freeze causes no will for a client that logs in again within
 * sessions.will_grace of its start, and delays the wills of the others no further. */
#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum {
    GRACE_MS = 15000,
    TICK_MS = 500, /* by which a node may misjudge the start of its freeze */
    FROZEN = 1,
    UNNOTICED_MS = 1100, /* the other nodes do not even suspect it */
    SUSPECTED_MS = 2500,
    DEAD_MS = 8000, /* they have adopted its sessions */
    OVERLONG_MS = 25000,
};

TestSuite(frozen_wills, .init = devices_begin, .fini = cluster_end);

static const struct device clean = {.has_will = true, .is_fresh = true};
static const struct device durable = {.has_will = true, .expiry_s = DEVICES_HOUR_S};
static uint64_t frozen_ns;

static uint32_t start(uint32_t nodes)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.will_grace_ms = GRACE_MS;
    devices_start(nodes);
    return devices_witness(0);
}

static void freeze(uint32_t node)
{
    cluster_wait_ms(200);
    frozen_ns = cluster_now_ns;
    cluster_stop(node);
}

/* Waits until that long after the start of the freeze. */
static void wait_until_ms(uint32_t ms)
{
    uint64_t passed_ms = (cluster_now_ns - frozen_ns) / MS_NS;
    cr_assert_leq(passed_ms, ms);
    cluster_wait_ms((uint32_t)(ms - passed_ms));
}

static void thaw_at_ms(uint32_t node, uint32_t ms)
{
    wait_until_ms(ms);
    cluster_go_on(node, true);
}

static void log_in(uint32_t node, struct device terms)
{
    cr_assert_str_eq(devices_answer(devices_hello(node, terms)),
                     terms.is_fresh ? "new" : "resumed");
}

static void expect_no_will(uint32_t witness)
{
    cluster_wait_ms(2 * GRACE_MS);
    EXPECT_VALUES(witness, "");
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

/* Four devices give up during the freeze: a clean and a durable one for each of the two nodes at
 * which they log in just before the grace period ends. */
static void return_after(uint32_t freeze_ms)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct device terms[4];
    uint32_t witness = start(3), old[4];
    for (uint32_t i = 0; i < 4; i++) {
        terms[i] = i < 2 ? clean : durable;
        terms[i].name = names[i];
        old[i] = devices_open(FROZEN, terms[i]);
    }
    freeze(FROZEN);
    for (uint32_t i = 0; i < 4; i++)
        cluster_disconnect(old[i]);
    thaw_at_ms(FROZEN, freeze_ms);
    wait_until_ms(GRACE_MS - 200);
    for (uint32_t i = 0; i < 4; i++) {
        terms[i].has_will = false; /* an identical will would hide those of the others */
        log_in(FROZEN + i % 2, terms[i]);
    }
    expect_no_will(witness);
}

Test(frozen_wills, are_discarded_after_a_freeze_that_no_other_node_noticed)
{
    return_after(UNNOTICED_MS);
}

Test(frozen_wills, are_discarded_after_a_freeze_without_a_verdict)
{
    return_after(SUSPECTED_MS);
}

Test(frozen_wills, are_discarded_after_a_freeze_with_an_adoption)
{
    return_after(DEAD_MS);
    cr_assert_geq(devices_total(COUNTER_sessions_adopted), 4);
}

Test(frozen_wills, are_discarded_if_the_node_learns_of_the_loss_only_from_the_next_login)
{
    uint32_t witness = start(3);
    (void)devices_open(FROZEN, clean);
    (void)devices_open(FROZEN, DURABLE(.name = "fan", .has_will = true));
    freeze(FROZEN);
    thaw_at_ms(FROZEN, SUSPECTED_MS);
    wait_until_ms(6000);
    log_in(FROZEN, (struct device){.is_fresh = true});
    log_in(2, DURABLE(.name = "fan"));
    expect_no_will(witness);
}

Test(frozen_wills, are_discarded_if_the_login_waits_for_the_frozen_node)
{
    uint32_t witness = start(3), old = devices_open(FROZEN, durable);
    freeze(FROZEN);
    cluster_disconnect(old);
    wait_until_ms(1500);
    uint32_t device = devices_hello(2, DURABLE());
    thaw_at_ms(FROZEN, SUSPECTED_MS);
    cr_assert_str_eq(devices_answer(device), "resumed");
    expect_no_will(witness);
}

static void abandon_login(void)
{
    uint32_t witness = start(3);
    devices_goodbye(devices_open(2, durable), (struct client_goodbye){.detach = true});
    freeze(FROZEN);
    uint32_t abandoned = devices_hello(FROZEN, durable);
    wait_until_ms(1000);
    uint32_t device = devices_resume(2, durable);
    thaw_at_ms(FROZEN, 4500);
    cluster_wait_ms(500); /* the end of the connection is further back in the backlog */
    cluster_disconnect(abandoned);
    expect_no_will(witness);
    cr_assert_eq(devices_closed(device), 0);
}

Test(frozen_wills, are_not_caused_by_a_login_that_was_abandoned_at_the_frozen_node)
{
    abandon_login();
}

Test(frozen_wills, are_not_caused_by_a_login_that_was_abandoned_at_a_node_without_sessions)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    abandon_login();
}

Test(frozen_wills, are_not_caused_by_an_abandoned_login_if_the_client_has_come_and_gone)
{
    uint32_t witness = start(3);
    freeze(FROZEN);
    uint32_t abandoned = devices_hello(FROZEN, clean);
    wait_until_ms(3000);
    devices_goodbye(devices_open(2, clean), (struct client_goodbye){0});
    thaw_at_ms(FROZEN, 4500);
    cluster_wait_ms(300);
    cluster_disconnect(abandoned);
    expect_no_will(witness);
}

Test(frozen_wills, are_not_caused_by_a_welcome_that_comes_just_as_the_client_gives_up)
{
    uint32_t witness = start(3);
    devices_goodbye(devices_open(2, durable), (struct client_goodbye){.detach = true});
    freeze(FROZEN);
    uint32_t late = devices_hello(FROZEN, durable);
    thaw_at_ms(FROZEN, 3500);
    cr_assert_str_eq(devices_answer(late), "resumed");
    cluster_wait_ms(100);
    cluster_disconnect(late);
    log_in(2, DURABLE());
    expect_no_will(witness);
}

Test(frozen_wills, do_not_keep_a_client_from_returning_to_the_node_that_was_frozen)
{
    (void)start(3);
    devices_goodbye(devices_open(2, durable), (struct client_goodbye){.detach = true});
    freeze(FROZEN);
    wait_until_ms(1000);
    devices_goodbye(devices_resume(2, durable), (struct client_goodbye){.detach = true});
    thaw_at_ms(FROZEN, 4500);
    (void)devices_resume(FROZEN, durable);
}

Test(frozen_wills, are_discarded_if_the_freeze_has_used_up_their_delay)
{
    uint32_t witness = start(3);
    cluster_disconnect(devices_open(FROZEN, DURABLE(.has_will = true, .will_delay_s = 2)));
    freeze(FROZEN);
    thaw_at_ms(FROZEN, SUSPECTED_MS);
    wait_until_ms(5000);
    log_in(2, DURABLE());
    expect_no_will(witness);
}

Test(frozen_wills, are_discarded_if_the_client_has_come_and_gone_during_a_long_freeze)
{
    uint32_t witness = start(3), old = devices_open(FROZEN, clean);
    freeze(FROZEN);
    cluster_disconnect(old);
    wait_until_ms(GRACE_MS - 1000);
    devices_goodbye(devices_open(2, clean), (struct client_goodbye){0});
    thaw_at_ms(FROZEN, 2 * OVERLONG_MS);
    expect_no_will(witness);
}

Test(frozen_wills, are_discarded_if_the_client_has_another_name_after_a_long_freeze)
{
    uint32_t witness = start(3), old = devices_open(FROZEN, clean);
    freeze(FROZEN);
    cluster_disconnect(old);
    wait_until_ms(3000);
    (void)devices_open(2, (struct device){.name = "pump-2", .has_will = true, .is_fresh = true});
    thaw_at_ms(FROZEN, GRACE_MS + 1000);
    expect_no_will(witness);
}

static void stay_away_after(uint32_t freeze_ms)
{
    uint32_t witness = start(3), old = devices_open(FROZEN, clean);
    uint32_t other = devices_open(FROZEN, DURABLE(.name = "fan", .has_will = true));
    freeze(FROZEN);
    cluster_disconnect(old);
    cluster_disconnect(other);
    thaw_at_ms(FROZEN, freeze_ms);
    wait_until_ms(GRACE_MS - 10);
    EXPECT_VALUES(witness, "");
    wait_until_ms(GRACE_MS + TICK_MS + 100);
    EXPECT_VALUES(witness, "offline offline");
    cluster_wait_ms(2 * GRACE_MS);
    EXPECT_VALUES(witness, "");
}

Test(frozen_wills, come_once_when_the_grace_period_ends_after_a_short_freeze)
{
    stay_away_after(SUSPECTED_MS);
}

Test(frozen_wills, come_once_when_the_grace_period_ends_after_an_adoption)
{
    stay_away_after(DEAD_MS);
}

Test(frozen_wills, come_once_from_the_adopter_during_a_long_freeze)
{
    uint32_t witness = start(3), old = devices_open(FROZEN, durable);
    freeze(FROZEN);
    cluster_disconnect(old);
    wait_until_ms(OVERLONG_MS);
    EXPECT_VALUES(witness, "offline");
    cluster_go_on(FROZEN, true);
    cluster_wait_ms(2 * GRACE_MS);
    EXPECT_VALUES(witness, "");
}

Test(frozen_wills, do_not_wait_if_the_client_asks_for_them_or_has_connected_since)
{
    uint32_t witness = start(1), old = devices_open(0, clean);
    freeze(0);
    thaw_at_ms(0, SUSPECTED_MS);
    devices_goodbye(old, (struct client_goodbye){.fire_will = true});
    EXPECT_VALUES(witness, "offline");
    cluster_wait_ms(1100);
    cluster_disconnect(devices_open(0, clean));
    EXPECT_VALUES(witness, "offline");
}

Test(frozen_wills, do_not_wait_if_a_connection_from_just_after_the_freeze_has_lasted)
{
    uint32_t witness = start(3);
    (void)devices_open(FROZEN, DURABLE(.name = "lamp"));
    freeze(FROZEN);
    thaw_at_ms(FROZEN, UNNOTICED_MS);
    cluster_wait_ms(100);
    (void)devices_open(FROZEN, durable);
    uint32_t other = devices_open(FROZEN, DURABLE(.name = "fan", .has_will = true));
    wait_until_ms(UNNOTICED_MS + 1100);
    (void)devices_resume(FROZEN, DURABLE());
    EXPECT_VALUES(witness, "offline");
    cluster_disconnect(other);
    cluster_wait_ms(50);
    EXPECT_VALUES(witness, "offline");
}

Test(frozen_wills, are_discarded_if_an_abandoned_login_succeeds_before_its_end_is_read)
{
    uint32_t witness = start(1);
    (void)devices_open(0, DURABLE(.name = "lamp"));
    freeze(0);
    uint32_t abandoned = devices_hello(0, clean);
    thaw_at_ms(0, SUSPECTED_MS);
    cr_assert_str_eq(devices_answer(abandoned), "new");
    cluster_disconnect(abandoned);
    wait_until_ms(6000);
    log_in(0, (struct device){.is_fresh = true});
    expect_no_will(witness);
}

Test(frozen_wills, are_not_postponed_again_by_further_freezes)
{
    uint32_t witness = start(1), old = devices_open(0, clean);
    freeze(0);
    cluster_disconnect(old);
    thaw_at_ms(0, SUSPECTED_MS);
    wait_until_ms(10000);
    cluster_stop(0);
    thaw_at_ms(0, 10000 + SUSPECTED_MS);
    wait_until_ms(GRACE_MS + TICK_MS + 100);
    EXPECT_VALUES(witness, "offline");
}

/* A real node is ready within the second in which it would refuse logins as abandoned. */
Test(frozen_wills, a_restart_from_a_file_is_not_taken_for_a_stall)
{
    cluster_disks_begin();
    (void)start(2);
    (void)devices_open(1, durable);
    cr_assert(cluster_disks_save(1));
    cluster_crash(1);
    cluster_disks_restore(1, 0);
    cr_assert_eq(cluster_nodes[1].mesh->services->durable->node.resumed_ns, 0);
    cluster_disks_clear();
}
