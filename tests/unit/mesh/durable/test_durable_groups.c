/* test_durable_groups.c - durable members of groups, whose inboxes are replicated. */
#include <string.h>

#include "mesh/emit/delivery/marks.h"
#include "mesh/emit/state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 1)

TestSuite(durable_groups, .init = devices_begin, .fini = cluster_end);

Test(durable_groups, a_replica_knows_what_was_sent_past_a_reassigned_message)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), device = devices_open(1, DURABLE(.window = 1));
    JOIN(device);
    SUBSCRIBE(device, "own", .delivery = 2);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 1, "2");
    EMIT(publisher, "own", "3", .delivery = 2);
    JOIN(emitters_open(2));
    cluster_stop(2);
    cluster_wait_ms(6000);
    cr_assert_eq(cluster_count(1, COUNTER_emit_reassigned), 1);
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=1/1@1+group own=3/2@3");

    cluster_crash(1);
    devices_await_adoption(1);
    device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=2/1@2+again+group own=3/2@3+again");
}

Test(durable_groups, a_login_is_refused_while_a_job_of_its_session_could_have_no_replica)
{
    devices_start(3);
    uint32_t member = emitters_open(2), device = devices_open(0, DURABLE());
    JOIN(member);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_disconnect(device);
    cr_assert_str_eq(devices_answer(devices_hello(1, DURABLE())), "CLUSTER_ROUTING");
    cr_assert_eq(cluster_count(0, COUNTER_emit_left_behind), 0);
    cluster_crash(0);
    cluster_drop_held();
    device = devices_resume(1, DURABLE());
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 1);
    devices_await(device, KIND_EMITTED);
    EXPECT_VALUES(member, "1");
}

Test(durable_groups, a_job_that_a_moving_member_passes_on_survives_its_former_host)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t worker = devices_open(1, DURABLE(.window = 1)), publisher = emitters_open(0);
    SUBSCRIBE(worker, "jobs/+", .group = span_text("workers"), .delivery = 2);
    devices_emit(publisher, 2, "started");
    devices_emit(publisher, 2, "waiting");
    uint32_t other = emitters_open(2);
    SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_disconnect(worker);
    worker = devices_hello(0, DURABLE());
    cluster_wait_ms(4500);
    cluster_crash(1);
    cluster_drop_held();
    cluster_wait_ms(20000);
    bool is_at_other = strstr(devices_values(other), "waiting") != NULL;
    cr_assert(is_at_other != (strstr(devices_values(worker), "waiting") != NULL));
}

/* A connected member refuses messages, as it does while it awaits a merge, and has hints on the
 * publisher's node. That node passes the group's message to an offline member instead. This one
 * must keep it: every round trip between the two would leave another copy in its inbox. */
Test(durable_groups, an_offline_member_passes_nothing_back_to_one_whose_route_is_parked)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), offline = devices_open(0, DURABLE(.name = "offline"));
    uint32_t refusing = devices_open(1, DURABLE());
    JOIN(offline);
    JOIN(refusing);
    SUBSCRIBE(refusing, "own", .delivery = 1);
    cluster_disconnect(offline);
    cluster_wait_ms(1000);
    struct mesh *host = cluster_nodes[1].mesh;
    const struct session *session =
        sessions_find(host->sessions, cluster_clients[refusing].session);
    host->services->emitter->recipients.by_slot[session->slot]->is_refusing = true;
    EMIT(publisher, "own", "1", .delivery = 1);
    devices_await(publisher, KIND_EMITTED);
    EXPECT(publisher, "ok");
    cr_assert_eq(cluster_count(0, COUNTER_hints), 1);

    devices_emit(publisher, 1, "2");
    cr_assert_leq(devices_total(COUNTER_emit_reassigned), 1);
    cluster_disconnect(refusing);
    refusing = devices_resume(2, DURABLE());
    cluster_wait_ms(3000);
    EXPECT_VALUES(refusing, "1 2");
    EXPECT_VALUES(devices_resume(0, DURABLE(.name = "offline")), "");
}

Test(durable_groups, a_copy_lacks_a_message_that_has_returned_to_the_other)
{
    enum { ORIGIN = 7, SEQ = 12, GROUP = 99 };
    struct context context = {.memory.limit = {[MEMORY_INBOXES] = UINT64_MAX}};
    struct marks older = {0}, newer = {0};
    marks_add_group_arrival(&older, &context, ORIGIN, SEQ, GROUP);
    cr_assert(!marks_lack_of(&older, &newer, ORIGIN, SEQ, GROUP), "that is its first attempt");
    marks_add_group_arrival(&newer, &context, ORIGIN, SEQ, GROUP);
    cr_assert(!marks_lack_of(&older, &newer, ORIGIN, SEQ, GROUP));
    marks_add_group_arrival(&newer, &context, ORIGIN, SEQ, GROUP);
    cr_assert(marks_lack_of(&older, &newer, ORIGIN, SEQ, GROUP));
    cr_assert(!marks_lack_of(&newer, &older, ORIGIN, SEQ, GROUP));
    marks_merge(&older, &context, &newer);
    cr_assert(!marks_lack_of(&older, &newer, ORIGIN, SEQ, GROUP));
    marks_clear(&older, &context.memory);
    marks_clear(&newer, &context.memory);
}

static void start_with_majority(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 2;
        cluster_nodes[node].config.sessions_need_majority = true;
    }
    devices_start(3);
}

/* The client logs in at node 0. Node 1 then fails before its frames for node 2 have arrived. */
static uint32_t move_and_crash(uint32_t client, bool retries)
{
    cluster_disconnect(client);
    client = devices_hello(0, DURABLE());
    cluster_wait_ms(4000);
    bool is_early = cluster_letters(client, KIND_WELCOME) > 0;
    if (is_early && retries)
        EMIT(client, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(500);
    cluster_crash(1);
    cluster_drop_held();
    cr_assert_str_eq(devices_answer(client), "resumed");
    if (!is_early && retries)
        EMIT(client, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(10000);
    return client;
}

Test(durable_groups, with_a_majority_a_member_does_not_move_while_it_passes_a_message_on)
{
    start_with_majority();
    uint32_t member = devices_open(1, DURABLE(.window = 1)), publisher = emitters_open(0);
    SUBSCRIBE(member, "jobs/+", .group = span_text("workers"), .delivery = 2);
    devices_emit(publisher, 2, "sent");
    devices_emit(publisher, 2, "unsent");
    uint32_t other = emitters_open(2);
    SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    member = move_and_crash(member, false);
    EXPECT_VALUES(member, "sent");
    EXPECT_VALUES(other, "unsent");
}

Test(durable_groups, with_a_majority_a_retry_does_not_rely_on_the_first_node)
{
    start_with_majority();
    uint32_t member = emitters_open(2), device = devices_open(1, DURABLE());
    JOIN(member);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    EMIT(device, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(2500);
    cr_assert_eq(cluster_letters(move_and_crash(device, true), KIND_EMITTED), 1);
    EXPECT_VALUES(member, "1");
}

/* The messages wait in the frozen node's socket. Meanwhile their sender repeats them to the node
 * that has adopted the member, which passes them to another member. */
Test(durable_groups, a_node_that_thaws_delivers_nothing_that_another_member_has_received)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), other = emitters_open(0);
    uint32_t member = devices_open(2, DURABLE());
    SUBSCRIBE(member, "jobs/+", .group = span_text("workers"), .delivery = 2);
    SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_stop(2);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 1);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 2);
    cluster_wait_ms(15000);
    EXPECT(publisher, "ok ok");
    cr_assert_eq(cluster_letters(other, KIND_DELIVER), 2);
    cluster_go_on(2, true);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_letters(other, KIND_DELIVER), 2);
    EXPECT_VALUES(member, "");

    emitters_ack(other, (struct emit_ack){.position = 1, .more = 1});
    cluster_wait_ms(1000);
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 3);
    EMIT(publisher, "jobs/a", "4", .delivery = 2, .key = 4);
    cluster_wait_ms(1000);
    cr_assert_eq(strlen(devices_values(member)), 1, "it takes its turns again");
}

Test(durable_groups, a_node_that_thaws_loses_no_message_that_also_matches_another_subscription)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), member = devices_open(2, DURABLE());
    SUBSCRIBE(member, "jobs/+", .delivery = 2);
    SUBSCRIBE(member, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_stop(2);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(15000);
    EXPECT(publisher, "ok");
    cluster_go_on(2, true);
    cluster_wait_ms(10000);
    EXPECT_VALUES(member, "1 1");
}

/* Nobody has declared the node dead, so the messages that it refuses must come again. */
Test(durable_groups, a_short_stall_loses_none_of_their_messages)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), member = devices_open(2, DURABLE());
    SUBSCRIBE(member, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_stop(2);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(1550);
    cluster_go_on(2, true);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 2);
    cluster_wait_ms(1000);
    EXPECT(publisher, "ok ok");
    EXPECT_VALUES(member, "1 2");
}

Test(durable_groups, a_silent_member_gets_no_further_messages_until_it_responds)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0), healthy = emitters_open(0);
    uint32_t frozen = devices_open(1, DURABLE());
    JOIN(frozen);
    JOIN(healthy);
    for (int round = 0; round < 2; round++) {
        cluster_wait_ms(300);
        for (int i = 0; i < 4; i++) {
            devices_emit(publisher, 1, "1");
            cluster_wait_ms(10);
            emitters_ack(healthy, (struct emit_ack){0}); /* its handler fails, but it is alive */
            cluster_wait_ms(1000);
        }
        cr_assert_eq(cluster_letters(frozen, KIND_DELIVER), 1);
        cr_assert_eq(cluster_letters(healthy, KIND_DELIVER), 3);
        cluster_forget(frozen);
        cluster_forget(healthy);
        emitters_ack(frozen, (struct emit_ack){.position = 1});
    }
}

struct backlog_story {
    bool is_freeze;    /* otherwise a partition */
    bool is_connected; /* the first member is, with one message in flight; otherwise offline */
    bool is_majority;
    uint32_t node; /* of the second member */
};

/* A member's node is away. Its replica is adopted, and passes the backlog to a second member. */
static void run_backlog_story(unsigned index, const struct backlog_story *story)
{
    const struct subscription job = {
        .selector = span_text("jobs/+"), .group = span_text("workers"), .delivery = 2};
    for (uint32_t node = 0; story->is_majority && node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t publisher = emitters_open(0), first = devices_open(2, DURABLE(.window = 1));
    emitters_subscribe(first, job);
    if (!story->is_connected)
        cluster_disconnect(first);
    devices_emit(publisher, 2, "1");
    devices_emit(publisher, 2, "2");
    devices_emit(publisher, 2, "3");
    cluster_wait_ms(2000);
    if (story->is_freeze)
        cluster_stop(2);
    else
        cluster_cut_off(2);
    devices_await_adoption(1);
    uint32_t second = devices_open(story->node, DURABLE(.name = "second"));
    emitters_subscribe(second, job);
    cluster_wait_ms(4000);
    const char *values = devices_values(second);
    cr_assert_str_eq(values, story->is_connected ? "2 3" : "1 2 3", "story %u: %s", index, values);
    if (story->is_connected)
        cluster_disconnect(first);
    if (story->is_freeze)
        cluster_go_on(2, true);
    else
        cluster_heal(2);
    cluster_wait_ms(15000);
    values = devices_values(second);
    cr_assert_str_eq(values, "", "story %u: %s", index, values);
    cluster_end();
    devices_begin();
}

Test(durable_groups, a_node_that_returns_does_not_pass_on_a_backlog_again)
{
    for (unsigned i = 0; i < 16; i++)
        run_backlog_story(i, &(struct backlog_story){.is_freeze = (i & 1) != 0,
                                                     .is_connected = (i & 2) != 0,
                                                     .is_majority = (i & 4) != 0,
                                                     .node = i >> 3});
}

/* The worker has started the first of three jobs. Returns the other member, if there is one. */
static uint32_t detach_with_unread_jobs(bool has_other)
{
    const struct client_goodbye detach = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT, .detach = true};
    devices_start(2);
    uint32_t publisher = emitters_open(0), other = emitters_open(0);
    uint32_t worker = devices_open(1, DURABLE());
    SUBSCRIBE(worker, "jobs/+", .group = span_text("workers"), .delivery = 2);
    devices_emit(publisher, 2, "1");
    devices_emit(publisher, 2, "2");
    devices_emit(publisher, 2, "3");
    EXPECT_VALUES(worker, "1 2 3");
    if (has_other)
        SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = 2);
    emitters_ack(worker, (struct emit_ack){.unread_from = 2});
    devices_goodbye(worker, detach);
    cluster_wait_ms(2000);
    return other;
}

Test(durable_groups, a_worker_that_detaches_passes_its_unread_jobs_on)
{
    uint32_t other = detach_with_unread_jobs(true);
    EXPECT_VALUES(other, "2 3");
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

Test(durable_groups, the_only_worker_keeps_them)
{
    (void)detach_with_unread_jobs(false);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1 2 3");
}

/* ---- a publisher's node crashes ---- */

#define JOIN_ONCE(client, name) SUBSCRIBE(client, "jobs/+", .group = span_text(name), .delivery = 2)

enum { JOBS = 5 };

static void emit_jobs(uint32_t publisher, uint64_t first, uint64_t last)
{
    static const char *const VALUES[JOBS + 1] = {"", "1", "2", "3", "4", "5"};
    for (uint64_t key = first; key <= last; key++)
        EMIT(publisher, "jobs/a", VALUES[key], .delivery = 2, .key = key);
    cluster_wait_ms(100);
}

/* The publisher is on node 0, and the members are on the node that does not have its replica. */
static uint32_t members_node;

static uint32_t start_publisher(void)
{
    devices_start(3);
    uint32_t publisher = devices_open(0, DURABLE());
    members_node = devices_replicas_at(1) == 0 ? 1 : 2;
    return publisher;
}

/* None of the jobs is acknowledged, and only those up to `arrived` reach the members. */
static void emit_and_crash(uint32_t publisher, uint64_t arrived)
{
    cluster_hold(members_node, 0, CHANNEL_FORWARD);
    emit_jobs(publisher, 1, arrived);
    cluster_hold(0, members_node, CHANNEL_FORWARD);
    emit_jobs(publisher, arrived + 1, JOBS);
    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(8000);
}

static void retry_jobs(void)
{
    uint32_t publisher = devices_resume(1, DURABLE());
    emit_jobs(publisher, 1, JOBS);
    cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), JOBS);
}

Test(durable_groups, a_retry_repeats_no_job_and_brings_those_that_were_lost)
{
    uint32_t publisher = start_publisher();
    uint32_t first = emitters_open(members_node), second = emitters_open(members_node);
    JOIN_ONCE(first, "workers");
    JOIN_ONCE(second, "workers");
    emit_and_crash(publisher, 3);
    EXPECT_VALUES(first, "1 3");
    EXPECT_VALUES(second, "2");
    retry_jobs();
    EXPECT_VALUES(first, "5");
    EXPECT_VALUES(second, "4");
}

Test(durable_groups, a_retry_repeats_no_job_of_a_group_that_began_while_the_job_waited)
{
    uint32_t publisher = start_publisher(), holder = 3 - members_node;
    uint32_t first = emitters_open(members_node), second = emitters_open(members_node);
    cluster_hold(holder, 0, CHANNEL_FORWARD);
    emit_jobs(publisher, 1, JOBS);
    JOIN_ONCE(first, "workers");
    JOIN_ONCE(second, "workers");
    cluster_hold(members_node, 0, CHANNEL_FORWARD);
    cluster_nodes[holder].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(100);
    EXPECT_VALUES(first, "1 3 5");
    EXPECT_VALUES(second, "2 4");
    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(8000);
    retry_jobs();
    EXPECT_VALUES(first, "");
    EXPECT_VALUES(second, "");
}

/* The member's own subscription takes the retry first, which must not hide the group's. */
Test(durable_groups, a_retry_reaches_each_group_and_subscription_of_one_member_once)
{
    uint32_t publisher = start_publisher(), member = emitters_open(members_node);
    JOIN_ONCE(member, "workers");
    JOIN_ONCE(member, "auditors");
    SUBSCRIBE(member, "jobs/+", .delivery = 2);
    emit_and_crash(publisher, 3);
    EXPECT_VALUES(member, "1 1 1 2 2 2 3 3 3");
    retry_jobs();
    EXPECT_VALUES(member, "4 4 4 5 5 5");
}

/* The mark of the full member has passed the jobs, and the publisher's node never learns why. */
Test(durable_groups, a_retry_brings_the_jobs_that_a_member_had_refused)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.inbox_messages = 3;
    uint32_t publisher = start_publisher(), full = emitters_open(members_node);
    JOIN_ONCE(full, "workers");
    emit_and_crash(publisher, JOBS);
    EXPECT_VALUES(full, "1 2 3");
    uint32_t other = emitters_open(members_node);
    JOIN_ONCE(other, "workers");
    retry_jobs();
    EXPECT_VALUES(full, "");
    EXPECT_VALUES(other, "4 5");
}

Test(durable_groups, a_first_attempt_that_arrives_after_its_retry_is_dropped)
{
    uint32_t publisher = start_publisher(), member = emitters_open(members_node);
    JOIN_ONCE(member, "workers");
    cluster_hold(0, members_node, CHANNEL_FORWARD);
    emit_jobs(publisher, 1, JOBS);
    cluster_stop(0);
    cluster_wait_ms(8000);
    retry_jobs();
    EXPECT_VALUES(member, "1 2 3 4 5");
    cluster_go_on(0, true);
    cluster_release_all();
    cluster_wait_ms(10000);
    EXPECT_VALUES(member, "");
}

Test(durable_groups, a_job_that_a_full_member_has_refused_goes_there_once_it_has_space)
{
    cluster_nodes[0].config.inbox_messages = cluster_nodes[1].config.inbox_messages = 1;
    devices_start(2);
    uint32_t publisher = emitters_open(0), other = emitters_open(0);
    uint32_t worker = devices_open(1, DURABLE());
    SUBSCRIBE(worker, "jobs/+", .group = span_text("workers"), .delivery = 1);
    devices_emit(publisher, 1, "1");
    SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = 1);
    devices_emit(publisher, 1, "2");
    cluster_disconnect(worker);
    cluster_wait_ms(5000);
    EXPECT_VALUES(other, "2");
    emitters_ack(other, (struct emit_ack){.position = 1});
    cluster_wait_ms(5000);
    EXPECT_VALUES(other, "1");
}

/* The returning node's listing is outdated, and routing is paused until its log has arrived. */
Test(durable_groups, a_hint_is_not_lost_to_a_member_that_has_left_behind_a_partition)
{
    cluster_nodes[1].config.copies_number = cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_open(1, DURABLE(.name = "unreachable")));
    uint32_t publisher = emitters_open(0), other = emitters_open(1);
    uint32_t worker = devices_open(2, DURABLE());
    JOIN(other);
    JOIN(worker);
    cluster_disconnect(worker);
    cluster_cut_off(0);
    cluster_wait_ms(20000);
    devices_emit(publisher, 1, "1");
    devices_goodbye(other, (struct client_goodbye){0});
    cluster_cut_off(2);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(0);
    cluster_wait_ms(6000);
    cluster_release_all();
    cluster_wait_ms(15000);
    cr_assert_gt(cluster_count(0, COUNTER_emit_reassigned), 0);
    cluster_heal(2);
    cluster_wait_ms(15000);
    EXPECT_VALUES(devices_resume(2, DURABLE()), "1");
}

/* The first replica adopts the session and passes a job on. The second has one more message. */
Test(durable_groups, a_newer_replica_does_not_bring_back_a_job_that_was_passed_on)
{
    for (uint32_t i = 0; i < 8; i++) {
        uint32_t behind = i % 2;
        uint8_t level = 1 + i / 2 % 2;
        const struct device terms = {.expiry_s = i < 4 ? DEVICES_HOUR_S : 0, .window = 1};
        cluster_end();
        devices_begin();
        cluster_nodes[2].config.copies_number = 2;
        devices_start(3);
        uint32_t worker = devices_open(2, terms), publisher = emitters_open(2);
        SUBSCRIBE(worker, "jobs/+", .group = span_text("workers"), .delivery = level);
        SUBSCRIBE(worker, "own", .delivery = 1);
        devices_emit(publisher, level, "started");
        devices_emit(publisher, level, "1");
        uint32_t other = emitters_open(behind);
        SUBSCRIBE(other, "jobs/+", .group = span_text("workers"), .delivery = level);
        cluster_hold(2, behind, CHANNEL_FORWARD);
        EMIT(publisher, "own", "2", .delivery = 1);
        cluster_crash(2);
        cluster_drop_held();
        cluster_wait_ms(20000);
        const char *values = devices_values(other);
        cr_expect_str_eq(values, level == 1 ? "started 1" : "1", "story %u: %s", i, values);
    }
}

Test(durable_groups, a_job_that_no_other_member_can_have_yet_moves_with_its_session)
{
    devices_start(3);
    uint32_t worker = devices_open(1, DURABLE(.window = 1)), publisher = emitters_open(0);
    JOIN_ONCE(worker, "workers");
    devices_emit(publisher, 2, "started");
    devices_emit(publisher, 2, "1");
    uint32_t other = emitters_open(2);
    JOIN_ONCE(other, "workers");
    cluster_nodes[1].mesh->services->emitter->gate.lease_ns = 1; /* it routes nothing from now on */
    cluster_disconnect(worker);
    cr_assert_eq(cluster_count(1, COUNTER_emit_reassigned), 1);
    worker = devices_resume(0, DURABLE());
    cr_assert_eq(cluster_count(1, COUNTER_emit_left_behind), 0);
    cluster_crash(1);
    cluster_wait_ms(8000);
    EXPECT_VALUES(worker, "started 1");
    EXPECT_VALUES(other, "");
}

/* Both replicas adopt the member. One has the job's first attempt, and the other gets its retry. */
Test(durable_groups, a_merge_does_not_add_the_retry_of_a_job_that_the_inbox_holds)
{
    cluster_nodes[2].config.copies_number = 2;
    devices_start(3);
    uint32_t worker = devices_open(2, DURABLE());
    uint32_t publisher = devices_open(2, DURABLE(.name = "publisher"));
    JOIN_ONCE(worker, "workers");
    cluster_hold(1, 2, CHANNEL_FORWARD);
    emit_jobs(publisher, 1, 1);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_nodes[1].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(100);
    cluster_crash(2);
    cluster_drop_held();
    cluster_cut_off(1);
    cluster_wait_ms(20000);
    emit_jobs(devices_resume(1, DURABLE(.name = "publisher")), 1, 1);
    worker = devices_resume(0, DURABLE());
    cluster_heal(1);
    cluster_wait_ms(20000);
    cr_assert_gt(devices_total(COUNTER_sessions_merged), 0);
    EXPECT_VALUES(worker, "1");
}

/* The publisher's node knows of the only member, but that session's replica does not. */
Test(durable_groups, an_outdated_copy_keeps_the_jobs_of_a_group_that_it_has_not_joined_yet)
{
    devices_start(3);
    uint32_t worker = devices_open(2, DURABLE()), holder = devices_replicas_at(0) > 0 ? 0 : 1;
    uint32_t publisher = emitters_open(1 - holder);
    cluster_hold(2, holder, CHANNEL_FORWARD);
    emitters_request(worker, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"),
                                           .group = span_text("workers"),
                                           .delivery = 2,
                                           .tag = 7});
    cluster_wait_ms(200);
    cluster_cut_off(2);
    cluster_drop_held();
    devices_await_adoption(1);
    cluster_wait_ms(500);
    devices_emit(publisher, 2, "1");
    cluster_wait_ms(10000);
    cluster_heal(2);
    cluster_wait_ms(15000);
    struct emit_delivery job = {0};
    for (size_t i = 0; i < cluster_clients[worker].unacked_count; i++) {
        const struct message *message = &cluster_clients[worker].letters[i].message;
        if (message->kind == KIND_DELIVER && message->body.bytes > 0)
            cr_assert_eq(schema_decode(&emit_delivery_schema, message->fields, &job), ERROR_OK);
    }
    cr_assert(job.is_group);
    cr_assert_eq(job.tag, 7);
    EXPECT_VALUES(worker, "1");
}
