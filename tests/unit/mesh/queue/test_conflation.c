/* test_conflation.c - how updates of topics wait and merge in a queue, one case a test.
 * test_conflation_model.c tests any sequence of calls. */
#include <criterion/criterion.h>

#include "mesh/base/random.h"
#include "mesh/queue/conflation.h"
#include "mesh/queue/extension.h"
#include "mesh/queue/scheduler.h"
#include "mesh/queue/send_queue.h"
#include "proto/kind.h"
#include "tests/unit/mesh/queues.h"

enum { MESSAGES_MAX = 16, BYTES_MAX = 1 << 20 };

static struct memory memory;
static struct outbox *outbox;
static struct send_queue queue;
static struct envelope to_client = {.version = 1, .channel = CHANNEL_CLIENT};

static void start(uint32_t messages_max, size_t bytes_max)
{
    send_queue_init(&queue, outbox, MESH_REPLY, 11, &to_client, messages_max, bytes_max);
    outbox_allow_eviction(outbox, &queue, 7);
    conflation_switch(&queue, true);
    send_queue_block(&queue);
}

static void set_up(void)
{
    memory = (struct memory){.limit = {[MEMORY_TABLES] = 16 << 20, [MEMORY_QUEUES] = 16 << 20}};
    outbox = outbox_new(&memory, 1024);
    start(MESSAGES_MAX, BYTES_MAX);
}

static void tear_down(void)
{
    send_queue_clear(&queue);
    outbox_destroy(&outbox);
    cr_assert_eq(memory.used[MEMORY_QUEUES], 0);
    cr_assert_eq(memory.used[MEMORY_TABLES], 0);
}

TestSuite(conflation, .init = set_up, .fini = tear_down);

/* Sends an update whose value is its version and so many more bytes. */
static enum error update_sized(uint32_t key, enum topic_policy policy, uint64_t version,
                               size_t bytes, uint8_t marks, bool is_end)
{
    static const uint8_t zeros[1 << 19];
    struct outgoing message = {
        .kind = KIND_UPDATE, .correlation = version, .body = span_of(zeros, bytes)};
    struct update update = {
        .message = conflation_share(outbox, &message),
        .key = key,
        .policy = policy,
        .marks = marks,
        .is_end = is_end,
    };
    if (update.message == NULL)
        return ERROR_LIMIT_REACHED;
    enum error error = conflation_send(&queue, &update);
    conflation_unshare(outbox, &update.message);
    send_queue_audit_count(&queue);
    send_queue_audit_verify(&queue);
    return error;
}

static void update_as(uint32_t key, enum topic_policy policy, uint64_t version)
{
    cr_assert_eq(update_sized(key, policy, version, 10, 0, false), ERROR_OK);
}

static void other(uint64_t correlation)
{
    struct outgoing message = {
        .kind = KIND_DONE, .correlation = correlation, .consumes_credit = true};
    cr_assert_eq(send_queue_send(&queue, &message), ERROR_OK);
}

/* Returns the marks of an update. It must have no other fields. */
static unsigned marks_of(const struct message *message)
{
    struct span snapshot = topic_marks_encoded(TOPIC_MARK_SNAPSHOT);
    struct span resync = topic_marks_encoded(TOPIC_MARK_RESYNC);
    struct span both = topic_marks_encoded(TOPIC_MARK_SNAPSHOT | TOPIC_MARK_RESYNC);
    if (span_equal(message->fields, both))
        return TOPIC_MARK_SNAPSHOT | TOPIC_MARK_RESYNC;
    if (span_equal(message->fields, snapshot))
        return TOPIC_MARK_SNAPSHOT;
    return span_equal(message->fields, resync) ? TOPIC_MARK_RESYNC : 0;
}

/* Requires these correlations to leave in this order; 0 ends them. Returns the marks of the last
 * one. */
static unsigned leave(const uint64_t *expected)
{
    static struct frame frame;
    struct mesh_output output;
    unsigned marks = 0;
    send_queue_unblock(&queue);
    for (; scheduler_next(outbox, &output); frame_free(&frame)) {
        frame_take(outbox, &output, &frame);
        for (uint32_t i = 0; i < frame.count; i++, expected++) {
            cr_assert_eq(frame.messages[i].correlation, *expected, "%lu instead of %lu",
                         frame.messages[i].correlation, *expected);
            marks = marks_of(&frame.messages[i]);
        }
    }
    cr_assert_eq(*expected, 0, "%lu is missing", *expected);
    send_queue_block(&queue);
    return marks;
}

#define LEAVE(...) leave((const uint64_t[]){__VA_ARGS__, 0})

Test(conflation, of_always_merge_as_they_come_and_keep_the_oldest_place)
{
    update_as(1, TOPIC_POLICY_ALWAYS, 101);
    other(900);
    update_as(2, TOPIC_POLICY_ALWAYS, 201);
    update_as(1, TOPIC_POLICY_ALWAYS, 102);
    cr_assert_eq(queue.messages, 3);
    update_as(1, TOPIC_POLICY_ALWAYS, 103);
    cr_assert_eq(send_queue_congestion(&queue)->conflated_total, 2);
    LEAVE(103, 900, 201);
    update_as(1, TOPIC_POLICY_ALWAYS, 104);
    LEAVE(104);
}

/* Returns the flags with which an update leaves, if conflation is switched while it waits. */
static unsigned flags_of(enum topic_policy policy, bool is_conflated)
{
    static struct frame frame;
    struct mesh_output output;
    update_as(1, policy, 101);
    conflation_switch(&queue, is_conflated);
    send_queue_unblock(&queue);
    cr_assert(scheduler_next(outbox, &output));
    frame_take(outbox, &output, &frame);
    unsigned flags = frame.messages[0].flags;
    frame_free(&frame);
    cr_assert(!scheduler_next(outbox, &output));
    send_queue_block(&queue);
    return flags;
}

Test(conflation, flags_are_set_when_an_update_leaves_for_a_client_that_asks)
{
    cr_assert_eq(flags_of(TOPIC_POLICY_ALWAYS, false), 0);
    cr_assert_eq(flags_of(TOPIC_POLICY_ALWAYS, true), 0);
    queue.marks_mergeable = true;
    cr_assert_eq(flags_of(TOPIC_POLICY_ALWAYS, false), MESSAGE_UNCONFLATED);
    cr_assert_eq(flags_of(TOPIC_POLICY_ALWAYS, true), MESSAGE_MERGEABLE);
    cr_assert_eq(flags_of(TOPIC_POLICY_CONFLATE, true), 0);
    cr_assert_eq(flags_of(TOPIC_POLICY_OFF, true), 0);
    cr_assert_eq(flags_of(TOPIC_POLICY_UNSUBSCRIBE, true), 0);
}

Test(conflation, of_many_topics_are_found_by_an_index)
{
    send_queue_clear(&queue);
    start(2000, BYTES_MAX);
    uint64_t expected[501] = {0};
    for (uint64_t version = 1; version <= 4; version++)
        for (uint32_t key = 0; key < 500; key++)
            update_as(key, TOPIC_POLICY_ALWAYS, version * 1000 + key);
    for (uint32_t key = 0; key < 500; key++)
        expected[key] = 4000 + key;
    cr_assert_eq(queue.messages, 500);
    leave(expected);
    update_as(3, TOPIC_POLICY_ALWAYS, 9);
    LEAVE(9);
}

Test(conflation, of_conflate_wait_one_by_one_until_the_queue_is_full)
{
    for (uint64_t i = 0; i < MESSAGES_MAX; i++)
        update_as(1 + i % 2, TOPIC_POLICY_CONFLATE, 100 + i);
    cr_assert_eq(queue.messages, MESSAGES_MAX);
    other(900); /* an answer makes room as well as an update */
    cr_assert_eq(queue.messages, 3);
    cr_assert_eq(send_queue_congestion(&queue)->conflated_total, MESSAGES_MAX - 2);
    update_as(1, TOPIC_POLICY_CONFLATE, 200);
    cr_assert_eq(queue.messages, 4, "short again: nothing is merged before it is full");
    LEAVE(114, 115, 900, 200);
}

Test(conflation, of_conflate_merge_at_once_after_that_while_the_queue_is_long)
{
    for (uint32_t key = 0; key < MESSAGES_MAX - 1; key++)
        update_as(key, TOPIC_POLICY_CONFLATE, 100 + key);
    update_as(3, TOPIC_POLICY_CONFLATE, 203);
    update_as(4, TOPIC_POLICY_CONFLATE, 204);
    cr_assert_eq(send_queue_congestion(&queue)->conflated_total, 2);
    update_as(5, TOPIC_POLICY_CONFLATE, 205);
    cr_assert_eq(queue.messages, MESSAGES_MAX - 1);
    cr_assert_eq(send_queue_congestion(&queue)->conflated_total, 3);
    LEAVE(100, 101, 102, 203, 204, 205, 106, 107, 108, 109, 110, 111, 112, 113, 114);
}

Test(conflation, of_off_are_never_merged_and_a_full_queue_refuses)
{
    for (uint64_t i = 0; i < MESSAGES_MAX; i++)
        update_as(1, TOPIC_POLICY_OFF, 100 + i);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_OFF, 200, 10, 0, false), ERROR_LIMIT_REACHED);
    cr_assert_eq(update_sized(2, TOPIC_POLICY_ALWAYS, 200, 10, 0, false), ERROR_LIMIT_REACHED);
    cr_assert_eq(queue.messages, MESSAGES_MAX);
    cr_assert_eq(send_queue_congestion(&queue)->conflated_total, 0);
}

Test(conflation, of_unsubscribe_leave_a_full_queue_with_their_subscriptions)
{
    uint32_t key;
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 101);
    other(900);
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 102);
    update_as(2, TOPIC_POLICY_UNSUBSCRIBE, 201);
    for (uint64_t i = 4; i < MESSAGES_MAX; i++)
        other(900 + i);
    cr_assert(!conflation_next_ended(&queue, &key));
    cr_assert_null(outbox_next_flagged(outbox, NULL));
    update_as(3, TOPIC_POLICY_UNSUBSCRIBE, 301);
    cr_assert_eq(queue.messages, MESSAGES_MAX - 3);
    cr_assert_eq(outbox_next_flagged(outbox, NULL), &queue);
    for (uint32_t i = 1; i <= 3; i++) {
        cr_assert(conflation_next_ended(&queue, &key));
        cr_assert_eq(key, i);
    }
    cr_assert(!conflation_next_ended(&queue, &key));
    cr_assert_eq(update_sized(1, TOPIC_POLICY_UNSUBSCRIBE, 109, 10, 0, true), ERROR_OK);
    LEAVE(900, 904, 905, 906, 907, 908, 909, 910, 911, 912, 913, 914, 915, 109);
}

Test(conflation, of_an_ended_subscription_are_not_queued_before_its_end_is_told)
{
    uint32_t key;
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 101);
    for (uint64_t i = 1; i <= MESSAGES_MAX; i++)
        other(900 + i);
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 102); /* the queue is full */
    cr_assert_eq(queue.messages, MESSAGES_MAX);
    LEAVE(901, 902, 903, 904, 905, 906, 907, 908, 909, 910, 911, 912, 913, 914, 915, 916);
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 103); /* there is room */
    update_as(2, TOPIC_POLICY_UNSUBSCRIBE, 201);
    cr_assert(conflation_next_ended(&queue, &key));
    cr_assert_eq(key, 1);
    cr_assert(!conflation_next_ended(&queue, &key));
    cr_assert_eq(update_sized(1, TOPIC_POLICY_UNSUBSCRIBE, 109, 10, 0, true), ERROR_OK);
    update_as(1, TOPIC_POLICY_UNSUBSCRIBE, 110);
    LEAVE(201, 109, 110);
}

static void kept(uint32_t key, uint64_t version)
{
    struct outgoing message = {.kind = KIND_UPDATE, .correlation = version};
    struct update update = {.message = conflation_share(outbox, &message),
                            .key = key,
                            .policy = TOPIC_POLICY_OFF,
                            .is_deferrable = true};
    cr_assert_eq(conflation_send(&queue, &update), ERROR_OK);
    conflation_unshare(outbox, &update.message);
}

static void expect_passed(uint32_t key, uint64_t version)
{
    struct deferred_update passed;
    struct reader reader;
    struct message message;
    enum error error;
    cr_assert(conflation_next_deferred(&queue, &passed));
    reader_init(&reader, span_of(passed.message->content, passed.message->bytes));
    cr_assert(message_next(&reader, &message, &error));
    cr_assert_eq(passed.key, key);
    cr_assert_eq(message.correlation, version);
    conflation_unshare(outbox, &passed.message);
}

Test(conflation, that_are_kept_are_passed_by_when_half_of_the_queue_waits)
{
    struct deferred_update passed;
    for (uint64_t i = 1; i <= MESSAGES_MAX / 2 + 2; i++)
        kept(1, 100 + i);
    kept(2, 201);
    cr_assert_eq(queue.messages, MESSAGES_MAX / 2);
    cr_assert_eq(outbox_next_flagged(outbox, NULL), &queue);
    other(900);
    LEAVE(101, 102, 103, 104, 105, 106, 107, 108, 900);
    kept(1, 111); /* there is room, but the ones before it are not sent yet */
    expect_passed(1, 109);
    expect_passed(2, 201);
    expect_passed(1, 111);
    cr_assert(!conflation_next_deferred(&queue, &passed));
    kept(1, 112);
    LEAVE(112);
    for (uint64_t i = 1; i <= MESSAGES_MAX; i++)
        kept(1, 120 + i); /* what is not taken is freed with the queue */
}

Test(conflation, with_the_switch_off_nothing_is_merged_and_nothing_unsubscribed)
{
    uint32_t key;
    conflation_switch(&queue, false);
    for (uint64_t i = 0; i < MESSAGES_MAX; i++)
        update_as(1, (enum topic_policy)(i % 4), 100 + i);
    for (enum topic_policy policy = TOPIC_POLICY_CONFLATE; policy <= TOPIC_POLICY_UNSUBSCRIBE;
         policy++)
        cr_assert_eq(update_sized(1, policy, 200, 10, 0, false), ERROR_LIMIT_REACHED);
    cr_assert(!conflation_next_ended(&queue, &key));
    cr_assert_eq(queue.messages, MESSAGES_MAX);
}

Test(conflation, switched_on_a_long_queue_is_merged_at_once)
{
    conflation_switch(&queue, false);
    update_as(1, TOPIC_POLICY_CONFLATE, 101);
    update_as(2, TOPIC_POLICY_ALWAYS, 201);
    update_as(3, TOPIC_POLICY_OFF, 301);
    update_as(1, TOPIC_POLICY_CONFLATE, 102);
    update_as(2, TOPIC_POLICY_ALWAYS, 202);
    update_as(3, TOPIC_POLICY_OFF, 302);
    update_as(2, TOPIC_POLICY_ALWAYS, 203);
    cr_assert_eq(conflation_switch(&queue, true), 3);
    LEAVE(102, 203, 301, 302);
    cr_assert_eq(conflation_switch(&queue, true), 0);
}

Test(conflation, switched_on_once_more_what_the_policy_left_is_merged)
{
    update_as(1, TOPIC_POLICY_CONFLATE, 101);
    update_as(1, TOPIC_POLICY_CONFLATE, 102);
    cr_assert_eq(conflation_switch(&queue, true), 1);
    LEAVE(102);
}

Test(conflation, merged_keep_the_marks_of_all_that_they_stand_for)
{
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 101, 10, TOPIC_MARK_SNAPSHOT, false),
                 ERROR_OK);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 102, 10, TOPIC_MARK_RESYNC, false), ERROR_OK);
    update_as(1, TOPIC_POLICY_ALWAYS, 103);
    cr_assert_eq(LEAVE(103), TOPIC_MARK_SNAPSHOT | TOPIC_MARK_RESYNC);
    update_as(1, TOPIC_POLICY_ALWAYS, 104);
    cr_assert_eq(LEAVE(104), 0);
}

Test(conflation, a_start_stays_behind_what_was_queued_before_it)
{
    struct outgoing message = {.kind = KIND_UPDATE, .correlation = 102};
    struct update start_again = {.message = conflation_share(outbox, &message),
                                 .key = 1,
                                 .policy = TOPIC_POLICY_ALWAYS,
                                 .is_start = true};
    update_as(1, TOPIC_POLICY_ALWAYS, 101);
    other(900);
    cr_assert_eq(conflation_send(&queue, &start_again), ERROR_OK);
    conflation_unshare(outbox, &start_again.message);
    update_as(1, TOPIC_POLICY_ALWAYS, 103);
    cr_assert_eq(conflation_switch(&queue, true), 0);
    LEAVE(101, 900, 103);
}

Test(conflation, an_end_takes_what_waited_and_parts_it_from_what_comes)
{
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 101, 10, TOPIC_MARK_SNAPSHOT, false),
                 ERROR_OK);
    other(900);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 102, 0, 0, true), ERROR_OK);
    update_as(1, TOPIC_POLICY_ALWAYS, 103);
    update_as(1, TOPIC_POLICY_ALWAYS, 104);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 105, 0, 0, true), ERROR_OK);
    cr_assert_eq(LEAVE(102, 900, 105), 0, "a snapshot's mark is not an end's");
}

Test(conflation, that_left_wait_again_after_a_rewind_and_are_merged_like_all_that_waits)
{
    send_queue_clear(&queue);
    start(MESSAGES_MAX, BYTES_MAX);
    send_queue_keep_sent(&queue);
    update_as(1, TOPIC_POLICY_ALWAYS, 101);
    update_as(2, TOPIC_POLICY_ALWAYS, 201);
    update_as(3, TOPIC_POLICY_CONFLATE, 301);
    LEAVE(101, 201, 301);
    update_as(2, TOPIC_POLICY_ALWAYS, 202);
    update_as(1, TOPIC_POLICY_ALWAYS, 102);
    update_as(3, TOPIC_POLICY_CONFLATE, 302);
    cr_assert_eq(queue.messages, 3, "what has left is not merged with what waits");
    cr_assert_eq(send_queue_rewind(&queue, 1, 12), 1, "101 was received");
    cr_assert_eq(queue.messages, 4);
    cr_assert_eq(queue.resend_messages, 2);
    send_queue_audit_count(&queue);
    send_queue_audit_verify(&queue);
    LEAVE(202, 301, 102, 302);
    cr_assert(send_queue_acknowledge(&queue, 5));
    cr_assert_eq(queue.sent_messages, 0);
}

Test(conflation, larger_values_count_against_the_limit_when_they_merge)
{
    send_queue_clear(&queue);
    start(100, 4000);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 101, 1000, 0, false), ERROR_OK);
    cr_assert_eq(update_sized(2, TOPIC_POLICY_OFF, 201, 2000, 0, false), ERROR_OK);
    cr_assert_not(extension_is_active(&queue));
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 102, 3000, 0, false), ERROR_OK);
    cr_assert(extension_is_active(&queue));
    cr_assert_eq(update_sized(1, TOPIC_POLICY_ALWAYS, 103, 1900, 0, false), ERROR_OK);
    cr_assert_eq(queue.bytes, 1916 + 2016);
    LEAVE(103, 201);
}

static void update_topics(uint32_t count)
{
    for (uint32_t key = 1; key <= count; key++)
        update_as(key, TOPIC_POLICY_CONFLATE, key);
}

Test(conflation, extends_a_queue_in_proportion_to_its_topics_until_it_drains)
{
    enum { TOPICS = 5 * MESSAGES_MAX };
    uint64_t expected[TOPICS + 1] = {0};
    for (int round = 0; round < 20; round++)
        update_topics(TOPICS);
    cr_assert_leq(send_queue_capacity(&queue), MESSAGES_MAX + 2 * TOPICS);
    conflation_switch(&queue, true);
    for (uint32_t i = 0; i < TOPICS; i++)
        expected[i] = i + 1;
    leave(expected);
    cr_assert_not(extension_is_active(&queue));
}

Test(conflation, does_not_extend_a_queue_with_conflation_off)
{
    conflation_switch(&queue, false);
    update_topics(MESSAGES_MAX);
    cr_assert_eq(update_sized(99, TOPIC_POLICY_CONFLATE, 1, 10, 0, true), ERROR_LIMIT_REACHED);
}

Test(conflation, gives_up_an_extended_queue_only_when_it_has_stalled)
{
    const uint64_t stalled_ns = EXTENSION_STALLED_MS * UINT64_C(1000000);
    update_topics(3 * MESSAGES_MAX);
    outbox_set_time(outbox, stalled_ns / 2);
    send_queue_grant(&queue, 1, UINT64_MAX);
    LEAVE(1);
    outbox_set_time(outbox, stalled_ns);
    cr_assert_eq(queue.state, QUEUE_OPEN);
    outbox_set_time(outbox, outbox_deadline_ns(outbox));
    cr_assert_eq(queue.state, QUEUE_OVERFULL);
    cr_assert_eq(outbox_next_flagged(outbox, NULL), &queue);
}

Test(conflation, stops_extending_a_queue_before_it_takes_all_memory)
{
    for (uint32_t key = 1;
         update_sized(key, TOPIC_POLICY_CONFLATE, key, 100000, 0, true) == ERROR_OK;)
        key++;
    cr_assert_gt(queue.bytes, BYTES_MAX);
    cr_assert_eq(outbox_overflow(outbox)->evicted, 0);
}

Test(conflation, large_values_are_held_once_by_all_who_wait_for_them)
{
    static struct send_queue others[100];
    static const uint8_t large[100 * 1024];
    struct outgoing message = {
        .kind = KIND_UPDATE, .correlation = 5, .body = span_of(large, sizeof large)};
    struct update update = {.message = conflation_share(outbox, &message), .key = 1};
    for (uint32_t i = 0; i < 100; i++) {
        send_queue_init(&others[i], outbox, MESH_REPLY, i, &to_client, 10, BYTES_MAX);
        send_queue_block(&others[i]);
        cr_assert_eq(conflation_send(&others[i], &update), ERROR_OK);
    }
    conflation_unshare(outbox, &update.message);
    cr_assert_lt(memory.used[MEMORY_QUEUES], 300 * 1024);
    cr_assert_eq(others[99].bytes, MESSAGE_HEADER_BYTES + sizeof large);
    for (uint32_t i = 0; i < 99; i++)
        send_queue_clear(&others[i]);
    cr_assert_gt(memory.used[MEMORY_QUEUES], sizeof large);
    send_queue_clear(&others[99]);
    cr_assert_lt(memory.used[MEMORY_QUEUES], 200 * 1024);
}

Test(conflation, too_large_for_a_frame_are_not_made)
{
    static uint8_t huge[LARGE_FRAME_BYTES_MAX];
    struct outgoing message = {.kind = KIND_UPDATE, .body = span_of(huge, sizeof huge)};
    cr_assert_null(conflation_share(outbox, &message));
}

Test(conflation, the_heaviest_queue_gives_way_when_memory_is_used_up)
{
    static struct send_queue light;
    struct outgoing message = {.kind = KIND_DONE, .consumes_credit = true};
    memory.limit[MEMORY_QUEUES] = memory.used[MEMORY_QUEUES] + 64 * 1024;
    send_queue_init(&light, outbox, MESH_REPLY, 5, &to_client, 10000, BYTES_MAX);
    outbox_allow_eviction(outbox, &light, 8);
    send_queue_block(&light);
    for (uint64_t i = 0; i < 12; i++)
        cr_assert_eq(update_sized(i % 4, TOPIC_POLICY_CONFLATE, 100 + i, 4500, 0, false), ERROR_OK);
    while (send_queue_congestion(&queue)->conflated_total == 0)
        cr_assert_eq(send_queue_send(&light, &message), ERROR_OK);
    cr_assert_eq(queue.messages, 4, "first it is merged");
    cr_assert_eq(queue.state, QUEUE_OPEN);
    while (queue.state != QUEUE_EVICTED)
        cr_assert_eq(send_queue_send(&light, &message), ERROR_OK);
    cr_assert_eq(queue.messages, 0, "then it is given up");
    cr_assert_eq(send_queue_congestion(&queue)->evicted_messages, 4);
    cr_assert_eq(outbox_next_flagged(outbox, NULL), &queue);
    cr_assert_eq(queue.owner, 7);
    cr_assert_eq(update_sized(1, TOPIC_POLICY_CONFLATE, 200, 10, 0, false), ERROR_LIMIT_REACHED);
    cr_assert_eq(light.state, QUEUE_OPEN);
    cr_assert_eq(outbox_overflow(outbox)->evicted, 1);
    send_queue_finish(&queue, &(struct outgoing){.kind = KIND_GOODBYE}, QUEUE_DISCONNECT);
    cr_assert_eq(frame_expect(outbox, MESH_REPLY, 11), 1, "its owner is told why");
    while (send_queue_send(&light, &message) == ERROR_OK)
        continue;
    cr_assert_eq(light.state, QUEUE_EVICTED, "at last there is nobody else");
    send_queue_clear(&light);
}

Test(conflation, the_oldest_place_tells_how_far_a_queue_lags)
{
    outbox_set_time(outbox, UINT64_C(1000) * 1000000);
    cr_assert_eq(send_queue_lag_ms(&queue), 0);
    update_as(1, TOPIC_POLICY_ALWAYS, 101);
    outbox_set_time(outbox, UINT64_C(1700) * 1000000);
    update_as(1, TOPIC_POLICY_ALWAYS, 102);
    other(900);
    cr_assert_eq(send_queue_lag_ms(&queue), 700);
    LEAVE(102, 900);
    cr_assert_eq(send_queue_lag_ms(&queue), 0);
}

enum { CROWD = 8 };

static void crowd_check(const struct send_queue crowd[CROWD])
{
    for (uint32_t i = 0; i < CROWD; i++)
        send_queue_audit_count(&crowd[i]);
    for (uint32_t i = 0; i < CROWD; i++)
        send_queue_audit_verify(&crowd[i]);
    cr_assert_leq(memory.used[MEMORY_QUEUES], memory.limit[MEMORY_QUEUES]);
}

static void member_start(struct send_queue crowd[CROWD], uint32_t i)
{
    send_queue_init(&crowd[i], outbox, MESH_REPLY, i, &to_client, 40, BYTES_MAX);
    outbox_allow_eviction(outbox, &crowd[i], i);
    conflation_switch(&crowd[i], i % 3 > 0);
    if (i % 2 == 0)
        send_queue_keep_sent(&crowd[i]);
    send_queue_block(&crowd[i]);
}

/* Lets frames leave unread, and starts queues anew that were given up. */
static void crowd_pull(struct send_queue crowd[CROWD])
{
    static struct frame frame;
    struct mesh_output output;
    for (; scheduler_next(outbox, &output); frame_free(&frame))
        frame_take(outbox, &output, &frame);
    for (uint32_t i = 0; i < CROWD; i++) {
        if (crowd[i].state != QUEUE_EVICTED)
            continue;
        send_queue_clear(&crowd[i]);
        member_start(crowd, i);
    }
}

static void crowd_send(struct send_queue crowd[CROWD], struct random *random)
{
    static const uint8_t zeros[9000];
    size_t bytes = random_below(random, random_below(random, 4) == 0 ? sizeof zeros : 300);
    struct outgoing message = {
        .kind = KIND_UPDATE, .body = span_of(zeros, bytes), .consumes_credit = true};
    uint32_t key = (uint32_t)random_below(random, 30);
    struct update update = {.message = conflation_share(outbox, &message),
                            .key = key,
                            .policy = (enum topic_policy)(key % TOPIC_POLICIES)};
    for (uint32_t i = 0; i < CROWD; i++) {
        if (random_below(random, 2) == 0)
            (void)send_queue_send(&crowd[i], &message);
        else if (update.message != NULL)
            (void)conflation_send(&crowd[i], &update);
    }
    conflation_unshare(outbox, &update.message);
}

Test(conflation, accounts_stay_true_whatever_memory_there_is)
{
    static struct send_queue crowd[CROWD];
    const uint8_t seed[32] = {4};
    struct random random;
    random_init(&random, seed, 0);
    memory.limit[MEMORY_QUEUES] = 300 * 1024;
    for (uint32_t i = 0; i < CROWD; i++)
        member_start(crowd, i);
    for (uint32_t step = 0; step < 6000; step++) {
        uint32_t which = (uint32_t)random_below(&random, CROWD);
        uint32_t key;
        crowd_send(crowd, &random);
        crowd_check(crowd);
        if (random_below(&random, 3) == 0)
            send_queue_unblock(&crowd[which]);
        if (random_below(&random, 2) == 0)
            crowd_pull(crowd);
        send_queue_block(&crowd[which]);
        while (conflation_next_ended(&crowd[which], &key))
            continue;
    }
    const struct outbox_overflow *relief = outbox_overflow(outbox);
    cr_assert(relief->evicted > 10 && relief->merged > 100 && relief->ended > 100,
              "%lu given up, %lu merged, %lu ended", relief->evicted, relief->merged,
              relief->ended);
    for (uint32_t i = 0; i < CROWD; i++)
        send_queue_clear(&crowd[i]);
}
