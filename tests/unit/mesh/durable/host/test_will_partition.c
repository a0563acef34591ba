/* test_will_partition.c - whatever a device does during a partition, its status ends up right:
 * as the retained value, and as the last message of every subscriber. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/mesh/durable/devices.h"

TestSuite(partitioned_wills, .fini = cluster_end);

enum { CUT_NODE = 2, SIDE_MS = 15000 };
enum action { STAYS, RECONNECTS, CHANGES_SIDES, ACTIONS };
enum identity { DURABLE_NAME, CLEAN_NAME, NEW_NAMES, IDENTITIES };

struct story {
    unsigned number;
    uint32_t node;
    enum action action;
    enum identity identity;
    bool dies; /* instead of reconnecting after the partition */
};

static unsigned logins;
static uint32_t subscribers[4];
static char last_values[4][16];

/* Lets time pass, in which the subscribers acknowledge and remember what they receive. */
static void watch(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 100) {
        cluster_wait_ms(100);
        for (size_t i = 0; i < 4; i++) {
            const char *values = devices_values(subscribers[i]), *space = strrchr(values, ' ');
            if (values[0] != '\0')
                (void)snprintf(last_values[i], sizeof last_values[i], "%s",
                               space == NULL ? values : space + 1);
            emitters_ack(subscribers[i], (struct emit_ack){0});
        }
    }
}

static uint32_t connect_device(uint32_t node, enum identity identity)
{
    static const char *const names[] = {"first", "second", "third"};
    cr_assert_lt(logins, 3, "it is made to reconnect at most once");
    const struct device terms = {.name = names[identity == NEW_NAMES ? logins : 0],
                                 .expiry_s = identity == DURABLE_NAME ? DEVICES_HOUR_S : 0,
                                 .is_fresh = identity != DURABLE_NAME,
                                 .has_will = true};
    uint32_t device = devices_hello(node, terms);
    logins++;
    devices_await(device, KIND_WELCOME);
    EMIT(device, "status", "online", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    return device;
}

static void run_story(const struct story *story)
{
    const char *expected = story->dies ? "offline" : "online";
    uint32_t node = story->node;
    char value[64];
    devices_begin();
    logins = 0;
    devices_start(3);
    for (uint32_t side = 0; side < 2; side++) {
        subscribers[side] = devices_witness(side * CUT_NODE);
        subscribers[2 + side] = devices_open(side * CUT_NODE, DURABLE(.name = side ? "a" : "b"));
        SUBSCRIBE(subscribers[2 + side], "status", .delivery = 1);
    }
    uint32_t device = connect_device(node, story->identity);
    watch(1000);
    cluster_cut_off(CUT_NODE);
    watch(SIDE_MS);
    if (story->action != STAYS) {
        cluster_disconnect(device);
        node = story->action == CHANGES_SIDES ? CUT_NODE - node : node;
        device = connect_device(node, story->identity);
    }
    watch(SIDE_MS);
    cluster_heal(CUT_NODE);
    for (int i = 0; i < 300 && devices_closed(device) == 0; i++)
        watch(100);
    bool must_reconnect = devices_closed(device) != 0 && !story->dies;
    if (must_reconnect || story->dies)
        cluster_disconnect(device);
    watch(1000); /* the delay of common clients */
    if (must_reconnect)
        (void)connect_device(node, story->identity);
    watch(10000);
    cr_assert_eq(pubsub_fetch(emitters_open(1), "status", value), 1);
    cr_expect_str_eq(value, expected, "story %u: %s", story->number, value);
    for (size_t i = 0; i < 4; i++)
        cr_expect_str_eq(last_values[i], expected, "story %u, subscriber %zu", story->number, i);
    cluster_end();
}

Test(partitioned_wills, leave_the_true_status)
{
    enum { STORIES = 2 * ACTIONS * IDENTITIES * 2 };
    for (unsigned i = 0; i < STORIES; i++)
        run_story(&(struct story){.number = i,
                                  .node = i % 2 * CUT_NODE,
                                  .action = (enum action)(i / 2 % ACTIONS),
                                  .identity = (enum identity)(i / 2 / ACTIONS % IDENTITIES),
                                  .dies = i >= STORIES / 2});
}

/* The adopter of a dead client's session is cut off during the will's grace period, so that its
 * replica adopts the session too. Whenever they meet again, one of them must emit the will. */
Test(partitioned_wills, are_emitted_if_two_adopters_meet)
{
    for (unsigned i = 0; i < 12; i++) {
        const struct device terms = {.expiry_s = i % 2 * DEVICES_HOUR_S, .has_will = true};
        char value[64];
        devices_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            cluster_nodes[node].config.will_grace_ms = 15000;
            cluster_nodes[node].config.min_members = i / 2 % 2 * 2;
        }
        devices_start(3);
        (void)devices_open(2, terms);
        cluster_crash(2);
        devices_await_adoption(1);
        devices_restart(2, 0);
        devices_await_replicas();
        uint32_t adopter = cluster_count(0, COUNTER_sessions_adopted) == 1 ? 0 : 1;
        cluster_cut_off(adopter);
        cluster_wait_ms(6000 + i / 4 * 4000);
        cluster_heal(adopter);
        cluster_wait_ms(40000);
        cr_expect_eq(pubsub_fetch(emitters_open(2), "status", value), 1, "story %u", i);
        cr_expect_eq(devices_total(COUNTER_wills_emitted), 1, "story %u", i);
        cluster_end();
    }
}

/* A node is cut off silently just before a postponed will is due, so it has no reason yet to doubt
 * its network. The replica adopts the session with its will, and only one of them may emit it. */
Test(partitioned_wills, are_emitted_once_if_their_node_is_cut_off_when_they_are_due)
{
    enum { DELAY_S = 20 };
    for (unsigned i = 0; i < 12; i++) {
        const struct device terms = {
            .expiry_s = DEVICES_HOUR_S, .will_delay_s = DELAY_S, .has_will = true};
        devices_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            cluster_nodes[node].config.will_grace_ms = 15000;
            cluster_nodes[node].config.min_members = i % 2 * 2;
        }
        devices_start(3);
        uint32_t witness = devices_open(0, DURABLE(.name = "witness"));
        SUBSCRIBE(witness, "status", .delivery = 1);
        cluster_disconnect(devices_open(CUT_NODE, terms));
        cluster_wait_ms(DELAY_S * 1000 - 100 - i / 2 % 3 * 700);
        for (uint32_t node = 0; node < CUT_NODE; node++) {
            for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
                cluster_hold(node, CUT_NODE, channel);
                cluster_hold(CUT_NODE, node, channel);
            }
        }
        cluster_wait_ms(i < 6 ? 9000 : 30000);
        cluster_release_all();
        cluster_wait_ms(40000);
        cr_expect_str_eq(devices_values(witness), "offline", "story %u", i);
        cr_expect_eq(devices_total(COUNTER_wills_emitted), 1, "story %u", i);
        cluster_end();
    }
}

/* The replica of an adopted session is cut off, and adopts it too, while the first adopter goes on
 * to emit the will. The second copy has a later epoch, so it is the one that remains. */
Test(partitioned_wills, are_not_repeated_by_a_replica_that_was_cut_off)
{
    for (unsigned i = 0; i < 4; i++) {
        devices_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            cluster_nodes[node].config.will_grace_ms = 15000;
        devices_start(3);
        (void)devices_open(2, DURABLE(.has_will = true));
        cluster_crash(2);
        devices_await_adoption(1);
        devices_await_replicas();
        devices_restart(2, 0);
        uint32_t adopter = cluster_count(0, COUNTER_sessions_adopted) == 1 ? 0 : 1;
        uint32_t replica = devices_replicas_at(2) == 1 ? 2 : 1 - adopter;
        cluster_wait_ms(8000 + i % 2 * 4000);
        cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
        cluster_cut_off(replica);
        cluster_wait_ms(i < 2 ? 12000 : 30000);
        cluster_heal(replica);
        cluster_wait_ms(40000);
        cr_expect_eq(devices_total(COUNTER_wills_emitted), 1, "story %u", i);
        cluster_end();
    }
}

/* The host's listing names the adopter as the node from which it once got the session. The adopted
 * copy must not wait for that host to report the will, as if the roles were reversed. */
Test(partitioned_wills, an_ending_copy_gives_way_to_a_host_that_got_the_session_from_its_node)
{
    const struct device terms = {.expiry_s = 1, .has_will = true};
    devices_begin();
    for (uint32_t node = 0; node < 2; node++)
        cluster_nodes[node].config.will_grace_ms = 60000;
    devices_start(2);
    devices_goodbye(devices_open(0, terms), (struct client_goodbye){.detach = true});
    uint32_t device = devices_resume(1, terms);
    devices_await_replicas();
    cluster_cut_off(1);
    devices_await_adoption(1);
    cluster_wait_ms(2000);
    cluster_heal(1);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_closed(device), 0);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
}

/* An adopter is cut off while the will awaits its grace period, and another node adopts it again.
 * The first leaves the will to the second, but must not hold up the client until that is due. */
Test(partitioned_wills, do_not_block_a_login_at_their_first_adopter)
{
    const struct device terms = {.has_will = true, .is_fresh = true};
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.will_grace_ms = 30000;
    devices_start(3);
    (void)devices_open(2, terms);
    devices_await_replicas();
    uint32_t adopter = devices_replicas_at(0) > 0 ? 0 : 1;
    cluster_crash(2);
    devices_await_adoption(1);
    devices_await_replicas();
    cluster_cut_off(adopter);
    devices_await_adoption(2);
    cluster_heal(adopter);
    cluster_wait_ms(3000);
    cr_assert_str_eq(devices_answer(devices_hello(adopter, terms)), "new");
    cluster_wait_ms(60000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}
