/* test_adoption_outdated.c - a session continues from a copy that lacks its latest subscription,
 * while the current copy is out of reach. Publishers' nodes still know the subscription from the
 * lost host's listing, so its messages must not be dropped. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2 };
static uint32_t holder, near; /* the replica is on one other node, and publishers use the last */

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

TestSuite(outdated_copy, .init = begin, .fini = end);

static uint32_t open_session(void)
{
    devices_start(3);
    uint32_t device = devices_open(HOST, DURABLE());
    devices_await_replicas();
    holder = devices_replicas_at(0) > 0 ? 0 : 1;
    near = 1 - holder;
    cr_assert_eq(devices_replicas_at(holder), 1);
    return device;
}

/* The host subscribes after its file was written, and restarts while its replica is frozen. */
static void restart_from_an_older_file(void)
{
    uint32_t device = open_session();
    cr_assert(cluster_disks_save(HOST));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_stop(holder);
    cluster_crash(HOST);
    cluster_disks_restore(HOST, near);
    devices_await_adoption(1);
    cr_assert_eq(cluster_count(HOST, COUNTER_sessions_adopted), 1);
}

Test(outdated_copy, keeps_the_messages_of_a_subscription_that_only_a_frozen_replica_has)
{
    restart_from_an_older_file();
    uint32_t publisher = emitters_open(near);
    devices_emit(publisher, 1, "1");
    cluster_go_on(holder, true);
    cluster_wait_ms(10000);
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(devices_resume(near, DURABLE()), "1 2");
}

Test(outdated_copy, keeps_them_too_after_its_client_has_moved_it)
{
    restart_from_an_older_file();
    uint32_t device = devices_resume(near, DURABLE());
    devices_emit(emitters_open(near), 1, "1");
    cluster_go_on(holder, true);
    cluster_wait_ms(10000);
    EXPECT_VALUES(device, "1");
}

Test(outdated_copy, keeps_none_after_its_client_has_unsubscribed)
{
    restart_from_an_older_file();
    uint32_t device = devices_resume(HOST, DURABLE());
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_ERROR); /* this copy lacks it, but records the cancellation */
    devices_emit(emitters_open(near), 1, "1");
    EXPECT_VALUES(device, "");
}

Test(outdated_copy, keeps_them_after_its_client_has_ended_another_subscription)
{
    restart_from_an_older_file();
    uint32_t device = devices_resume(HOST, DURABLE());
    SUBSCRIBE(device, "**", .delivery = 1);
    emitters_request(device, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("**")});
    devices_await(device, KIND_DONE);
    uint32_t publisher = emitters_open(near);
    devices_emit(publisher, 1, "1");
    SUBSCRIBE(devices_open(near, DURABLE(.name = "valve")), "jobs/+", .delivery = 1);
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(device, "1 2");
}

/* The replica is current, and the publisher's node has missed the end of the subscription. */
Test(outdated_copy, a_replica_keeps_none_for_a_subscription_that_it_knows_to_have_ended)
{
    uint32_t device = open_session();
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_hold(HOST, near, CHANNEL_FORWARD);
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_DONE);
    cluster_crash(HOST);
    cluster_drop_held();
    devices_await_adoption(1);
    devices_emit(emitters_open(near), 1, "1");
    EXPECT_VALUES(devices_resume(near, DURABLE()), "");
}

/* The holder is given up before the subscription, which its directory therefore lacks too. The
 * third node has no memory for another replica. */
Test(outdated_copy, a_replica_keeps_them_although_it_has_an_earlier_cancellation)
{
    uint32_t device = open_session();
    SUBSCRIBE(device, "news", .delivery = 1);
    SUBSCRIBE(device, "log", .delivery = 1);
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("news")});
    devices_await(device, KIND_DONE);
    cluster_forget(device);
    EMIT(emitters_open(HOST), "log", "0", .delivery = 1);
    devices_await(device, KIND_DELIVER);
    struct memory *memory = &cluster_nodes[near].mesh->context.memory;
    uint64_t too_much = 4 * cluster_nodes[near].config.inbox_memory_max;
    cr_assert(memory_reserve(memory, MEMORY_INBOXES, too_much));
    cluster_stop(holder);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"), .delivery = 1});
    devices_await(device, KIND_DONE);
    cluster_crash(HOST);
    memory_release(memory, MEMORY_INBOXES, too_much);
    uint32_t publisher = emitters_open(near);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_drop_held();
    cluster_hold(near, holder, CHANNEL_FORWARD);
    cluster_go_on(holder, true);
    devices_await_adoption(1);
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(10000);
    EXPECT_VALUES(devices_resume(near, DURABLE()), "0 1");
}

/* The first host's listing has the subscription for half a minute after its crash. A pause of the
 * holder is no reason to doubt its replica, because the host has answered it since. */
Test(outdated_copy, keeps_none_for_a_subscription_that_has_ended_between_two_failovers)
{
    SUBSCRIBE(open_session(), "jobs/+", .delivery = 1);
    cluster_crash(HOST);
    devices_await_adoption(1);
    uint32_t device = devices_resume(holder, DURABLE());
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_DONE);
    cluster_stop(near);
    cluster_wait_ms(1600);
    cluster_go_on(near, true);
    cluster_wait_ms(500);
    cluster_crash(holder);
    cluster_refuse(holder);
    devices_await_adoption(1);
    devices_emit(emitters_open(near), 1, "1");
    EXPECT_VALUES(devices_resume(near, DURABLE()), "");
}

/* The holder pauses just before the host fails, and the publisher's node has missed the end of the
 * subscription. With a majority, the replica cannot lack a confirmed request all the same. */
Test(outdated_copy, with_a_majority_keeps_none_after_its_holder_has_paused)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    uint32_t device = open_session();
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_hold(HOST, near, CHANNEL_FORWARD);
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_DONE);
    cluster_stop(holder);
    cluster_wait_ms(1600);
    cluster_crash(HOST);
    cluster_drop_held();
    cluster_go_on(holder, true);
    devices_await_adoption(1);
    devices_emit(emitters_open(near), 1, "1");
    EXPECT_VALUES(devices_resume(near, DURABLE()), "");
}

/* The client subscribes on one side of a partition, and ends another subscription on the other.
 * Afterwards a publisher's node reaches both copies, while they do not reach each other yet. The
 * adopter's request for the host's log has timed out by then, so the message arrives before it. */
static void publish_before_the_merge(const char *group, bool has_others, bool has_ended,
                                     uint64_t merge_ms)
{
    const struct subscription jobs = {
        .selector = span_text("jobs/+"), .group = span_text(group), .delivery = 1};
    uint32_t device = open_session();
    if (has_others)
        SUBSCRIBE(device, "log", .delivery = 1);
    cluster_cut_off(holder);
    cluster_wait_ms(15000);
    emitters_request(device, KIND_SUBSCRIBE, jobs);
    devices_await(device, KIND_DONE);
    cluster_disconnect(device);
    device = devices_resume(holder, DURABLE());
    const struct subscription ended =
        has_ended ? jobs : (struct subscription){.selector = span_text("news"), .delivery = 1};
    for (int i = 0; i < 2; i++) {
        emitters_request(device, i == 0 ? KIND_SUBSCRIBE : KIND_UNSUBSCRIBE, ended);
        devices_await(device, KIND_DONE);
        cluster_forget(device);
    }
    cluster_keep_all_in();
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    cluster_hold(near, holder, CHANNEL_FORWARD);
    cluster_heal(holder);
    cluster_wait_ms(9000);
    uint32_t publisher = emitters_open(near);
    pubsub_release(near, holder);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(merge_ms);
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(10000);
    const char *values = devices_values(device);
    cr_expect_str_eq(values, has_ended ? "" : "1", "group '%s', others %d, %d ms: %s", group,
                     has_others, (int)merge_ms, values);
}

Test(outdated_copy, drops_no_message_before_it_has_learned_of_the_other_sides_subscriptions)
{
    for (uint32_t i = 0; i < 16; i++) {
        publish_before_the_merge((i & 1) != 0 ? "workers" : "", (i & 2) != 0, (i & 4) != 0,
                                 (i & 8) != 0 ? 20000 : 100);
        end();
        begin();
    }
}
