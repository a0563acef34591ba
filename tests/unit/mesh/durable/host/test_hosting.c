/* test_hosting.c - no message arrives twice because a session moved while a link was slow. */
#include "tests/unit/mesh/durable/devices.h"

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 2)
#define SOURCE DURABLE(.name = "source")

/* Without replicas, a held link delays no commit. */
static void set_up(void)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
}

TestSuite(hosting, .init = set_up, .fini = cluster_end);

static void release_all(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        memset(cluster_nodes[node].waits_to, 0, sizeof cluster_nodes[node].waits_to);
    cluster_release();
    cluster_wait_ms(500);
}

/* ---- a member moves ---- */

static uint32_t moved, other;

/* Logs in at node 0, and requires that the session stays on node 1 for now. */
static uint32_t begin_move(struct device device)
{
    uint32_t client = devices_hello(0, device);
    cluster_wait_ms(3000);
    cr_expect_eq(cluster_letters(client, KIND_WELCOME), 0);
    return client;
}

static void finish_move(uint32_t client)
{
    release_all();
    cr_assert_str_eq(devices_answer(client), "resumed");
    cr_assert_eq(devices_total(COUNTER_emit_left_behind), 0);
}

/* Moves a member from node 1 to node 0, while its message for `other` is held on the way. */
static void move_while_reassigning(void)
{
    uint32_t member = devices_open(1, DURABLE(.window = 1)), publisher = emitters_open(0);
    JOIN(member);
    devices_emit(publisher, 2, "sent");
    devices_emit(publisher, 2, "unsent");
    other = emitters_open(2);
    JOIN(other);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_disconnect(member);
    moved = begin_move(DURABLE());
}

Test(hosting, a_member_moves_once_another_has_what_it_is_passing_on)
{
    move_while_reassigning();
    finish_move(moved);
    EXPECT_VALUES(other, "unsent");
    EXPECT_VALUES(moved, "sent");
}

Test(hosting, that_message_follows_it_if_no_other_member_takes_it)
{
    move_while_reassigning();
    devices_goodbye(other, (struct client_goodbye){0});
    finish_move(moved);
    EXPECT_VALUES(moved, "sent unsent");
}

Test(hosting, a_drain_waits_for_that_message)
{
    cluster_nodes[1].config.drain_limit_ms = 30000;
    move_while_reassigning();
    const struct mesh_input drain = {.type = MESH_DRAIN,
                                     .now_ns = cluster_now_ns,
                                     .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    mesh_receive(cluster_nodes[1].mesh, &drain);
    cluster_wait_ms(3000);
    cr_assert_eq(mesh_stage(cluster_nodes[1].mesh), MESH_LEAVING);
    release_all();
    EXPECT_VALUES(other, "unsent");
    cluster_wait_ms(3000);
    cr_assert(cluster_nodes[1].is_stopped);
}

Test(hosting, a_refused_message_is_no_duplicate_after_its_member_has_moved)
{
    uint32_t member = devices_open(1, DURABLE()), publisher = emitters_open(0);
    JOIN(member);
    SUBSCRIBE(member, "news", .delivery = 1);
    other = emitters_open(2);
    JOIN(other);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    emitters_request(
        member, KIND_UNSUBSCRIBE,
        (struct subscription){.selector = span_text("jobs/+"), .group = span_text("workers")});
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    cluster_wait_ms(5);
    EXPECT_VALUES(other, "");
    (void)devices_resume(2, DURABLE());
    EMIT(publisher, "news", "2", .delivery = 1); /* node 0 notices the move */
    release_all();
    EXPECT(publisher, "ok ok");
    EXPECT_VALUES(other, "1");
}

/* ---- a publisher moves ---- */

/* Makes a first attempt on node 1, whose link to or from node 2 is held. */
static void emit_behind_held_link(uint32_t from, uint32_t to)
{
    uint32_t publisher = devices_open(1, SOURCE);
    cluster_hold(from, to, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
}

static uint32_t move_while_emitting(uint32_t from, uint32_t to)
{
    emit_behind_held_link(from, to);
    return devices_resume(0, SOURCE);
}

static void retry(uint32_t publisher)
{
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
}

Test(hosting, a_retry_leaves_groups_to_the_first_attempt)
{
    uint32_t first = emitters_open(2), second = emitters_open(2), plain = emitters_open(2);
    JOIN(first);
    JOIN(second);
    SUBSCRIBE(plain, "jobs/+", .delivery = 2);
    emit_behind_held_link(1, 2);
    uint32_t publisher = begin_move(SOURCE);
    finish_move(publisher);
    retry(publisher);
    cr_assert_eq(cluster_letters(first, KIND_DELIVER) + cluster_letters(second, KIND_DELIVER), 1);
    EXPECT_VALUES(plain, "1");
}

Test(hosting, a_retry_serves_groups_if_the_first_node_has_failed)
{
    uint32_t member = emitters_open(2);
    JOIN(member);
    emit_behind_held_link(1, 2);
    uint32_t publisher = begin_move(SOURCE);
    cluster_crash(1);
    cr_assert_str_eq(devices_answer(publisher), "new");
    retry(publisher);
    EXPECT_VALUES(member, "1");
}

/* ---- a subscription is lowered to level 0 ---- */

static void lower_level(uint32_t device)
{
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_DONE);
    EXPECT(device, "done");
}

Test(hosting, a_late_first_attempt_does_not_repeat_a_retry_at_level_0)
{
    uint32_t device = devices_subscriber(2, 2), publisher = move_while_emitting(1, 2);
    lower_level(device);
    retry(publisher);
    release_all();
    EXPECT(device, "jobs/a=1");
}

Test(hosting, a_retry_does_not_repeat_a_queued_message_at_level_0)
{
    uint32_t device = devices_subscriber(2, 2), publisher = move_while_emitting(2, 1);
    EXPECT(device, "jobs/a=1/2@1");
    lower_level(device);
    retry(publisher);
    release_all();
    EXPECT(device, "");
}

Test(hosting, a_message_that_follows_its_session_does_not_repeat_at_level_0)
{
    uint32_t device = devices_subscriber(1, 0), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/a", .delivery = 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/a")});
    (void)devices_resume(2, DURABLE());
    device = devices_resume(1, DURABLE());
    release_all();
    EXPECT(publisher, "ok");
    EXPECT_VALUES(device, "1");
}

Test(hosting, a_message_that_waits_for_a_contested_session_does_not_also_come_at_level_0)
{
    const struct subscription exact = {.selector = span_text("jobs/a"), .delivery = 1};
    uint32_t device = devices_subscriber(1, 0), publisher = emitters_open(2);
    SUBSCRIBE(device, "jobs/a", .delivery = 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    device = devices_hello(0, DURABLE());
    cluster_wait_ms(20);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_hold(0, 1, CHANNEL_FORWARD); /* without RELEASE, node 1 keeps the name */
    cluster_release();
    cr_assert_str_eq(devices_answer(device), "resumed");
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(20);
    cluster_hold(0, 2, CHANNEL_FORWARD); /* the new subscription stays unconfirmed */
    emitters_request(device, KIND_UNSUBSCRIBE, exact);
    emitters_request(device, KIND_SUBSCRIBE, exact);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(20);
    release_all();
    EXPECT(publisher, "ok ok");
    EXPECT_VALUES(device, "1 2");
}

/* Lowers the level for jobs/a on a node that fails before its replica has the change. */
static void fail_while_lowering(enum kind kind)
{
    devices_begin();
    devices_start(2);
    uint32_t device = devices_subscriber(1, 0), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/a", .delivery = 2);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    emitters_request(device, kind, (struct subscription){.selector = span_text("jobs/a")});
    EMIT(publisher, "jobs/b", "2", .delivery = 2); /* first, or it would wait for the other */
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    cluster_wait_ms(5);
    EXPECT(device, "jobs/b=2");
    cluster_crash(1);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

Test(lowering, a_level_applies_until_its_removal_is_replicated, .fini = cluster_end)
{
    fail_while_lowering(KIND_UNSUBSCRIBE);
}

Test(lowering, a_level_applies_until_its_replacement_is_replicated, .fini = cluster_end)
{
    fail_while_lowering(KIND_SUBSCRIBE);
}
