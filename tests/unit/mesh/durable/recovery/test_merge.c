/* test_merge.c - a client uses its session on both sides of a partition, and the copies merge. */
#include <stdio.h>

#include "mesh/durable/named.h"
#include "mesh/emit/subscriptions/cancellations.h"
#include "mesh/loop/core.h"
#include "proto/durable.h"
#include "tests/unit/mesh/durable/devices.h"

enum { DETECTION_MS = 20000, MERGE_MS = 15000 };

TestSuite(merge, .init = devices_begin, .fini = cluster_end);

static uint32_t device;

static void request(enum kind kind, struct subscription subscription, const char *answer)
{
    cluster_forget(device);
    emitters_request(device, kind, subscription);
    devices_await(device, strcmp(answer, "done") == 0 ? KIND_DONE : KIND_ERROR);
    EXPECT(device, answer);
    cluster_wait_ms(2);
}

static void subscribe(const char *selector)
{
    request(KIND_SUBSCRIBE, (struct subscription){.selector = span_text(selector), .delivery = 1},
            "done");
}

static void unsubscribe(const char *selector, const char *answer)
{
    request(KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text(selector)}, answer);
}

/* The device is on node 0, and is subscribed to `a`. */
static void begin(void)
{
    devices_start(3);
    device = devices_open(0, DURABLE());
    subscribe("a");
    devices_await_replicas();
}

static void split(void)
{
    cluster_cut_off(0);
    cluster_wait_ms(DETECTION_MS);
}

static void move_to(uint32_t node, const char *answer)
{
    cluster_disconnect(device);
    cluster_wait_ms(10);
    device = devices_hello(node, DURABLE());
    cr_assert_str_eq(devices_answer(device), answer);
}

static void heal(void)
{
    cluster_heal(0);
    cluster_wait_ms(MERGE_MS);
    cr_assert_geq(devices_total(COUNTER_sessions_merged), 1);
}

/* Emits to a, b and c, and returns which of them the device receives. */
static const char *probe(void)
{
    uint32_t publisher = emitters_open(2);
    cluster_forget(device);
    EMIT(publisher, "a", "a", .delivery = 1);
    EMIT(publisher, "b", "b", .delivery = 1);
    EMIT(publisher, "c", "c", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok ok ok");
    return devices_values(device);
}

#define EXPECT_PROBE(text)                                                                         \
    do {                                                                                           \
        const char *probed = probe();                                                              \
        cr_assert_str_eq(probed, text, "%s", probed);                                              \
    } while (0)

Test(merge, keeps_the_subscriptions_of_both_sides)
{
    begin();
    split();
    subscribe("b");
    move_to(1, "resumed");
    subscribe("c");
    heal();
    const struct message *listed = cluster_find(device, KIND_SUBSCRIPTIONS, 0);
    struct subscription fields;
    uint64_t stamp;
    cr_assert_not_null(listed, "a connected client learns of the one that it has gained");
    struct span groups = listed->body;
    cr_assert(durable_subscription_next(&groups, &fields, &stamp));
    cr_assert(span_equal(fields.selector, span_text("b")) && groups.bytes == 0);
    cr_assert_eq(stamp, 0, "stamps do not reach clients");
    EXPECT_PROBE("a b c");
}

Test(merge, keeps_a_membership_in_a_group)
{
    begin();
    split();
    request(
        KIND_SUBSCRIBE,
        (struct subscription){.selector = span_text("b"), .group = span_text("g"), .delivery = 1},
        "done");
    move_to(1, "resumed");
    heal();
    EXPECT_PROBE("a b");
}

Test(merge, applies_an_unsubscription_of_the_losing_copy)
{
    begin();
    subscribe("b");
    split();
    unsubscribe("a", "done");
    move_to(1, "resumed");
    heal();
    EXPECT_PROBE("b");
}

Test(merge, does_not_undo_an_unsubscription_that_has_moved_between_nodes)
{
    begin();
    subscribe("b");
    split();
    move_to(1, "resumed");
    unsubscribe("a", "done");
    move_to(2, "resumed");
    heal();
    EXPECT_PROBE("b");
}

Test(merge, applies_an_unsubscription_at_a_copy_that_lacked_the_subscription)
{
    begin();
    split();
    subscribe("b");
    move_to(1, "resumed");
    unsubscribe("b", "NO_SUCH_TOPIC");
    heal();
    EXPECT_PROBE("a");
}

Test(merge, prefers_a_later_subscription_to_an_unsubscription)
{
    begin();
    split();
    unsubscribe("a", "done");
    move_to(1, "resumed");
    subscribe("a");
    move_to(0, "resumed");
    heal();
    EXPECT_PROBE("a");
}

/* Node 0 has a fast clock, which the other nodes follow in the numbers of their logins. */
Test(merge, orders_requests_by_their_logins_although_clocks_differ)
{
    const uint64_t skew_ms = (uint64_t)DEVICES_HOUR_S * 1000;
    begin();
    cluster_wall_ms += skew_ms;
    move_to(0, "resumed");
    split();
    unsubscribe("a", "done");
    cluster_wall_ms -= skew_ms;
    move_to(1, "resumed");
    subscribe("a");
    heal();
    EXPECT_PROBE("a");
}

/* Numbers are ahead of the clocks, so the stamps of a connection are just above its number. The
 * handover raises that number, but the subscriptions of the first connection still count. */
Test(merge, keeps_the_subscriptions_of_a_fresh_session_that_has_moved)
{
    const uint64_t skew_ms = (uint64_t)DEVICES_HOUR_S * 1000;
    begin();
    cluster_wall_ms += skew_ms;
    move_to(1, "resumed");
    cluster_wall_ms -= skew_ms;
    move_to(0, "resumed");
    cluster_wait_ms(100);
    split();
    cluster_disconnect(device);
    device = devices_open(1, DURABLE(.is_fresh = true));
    subscribe("b");
    move_to(2, "resumed");
    cluster_wait_ms(5000);
    move_to(0, "resumed");
    heal();
    EXPECT_PROBE("b");
}

/* Splits the cluster, and takes back the positions that the adopted copy has skipped. The copies
 * are then in step, as they can be by chance. test_merge_positions.c tests the skip. */
static void split_in_step(void)
{
    split();
    for (uint32_t node = 1; node < 3; node++) {
        struct durable *durable = cluster_nodes[node].mesh->services->durable;
        struct named *named;
        for (uint32_t slot = 0; (named = slots_next(&durable->table.named, &slot)) != nullptr;) {
            if (named->session == nullptr)
                continue;
            struct inbox *inbox = named_inbox(durable, named);
            cr_assert_eq(inbox->count, 0);
            inbox->first = inbox->cursor = inbox->next = 1;
            named_rewrite(durable, named);
        }
    }
    cluster_wait_ms(1000);
}

/* Both copies continue with the same position, which is an MQTT client's packet identifier. The
 * client still holds it from the first copy, and would discard another message that has it. */
Test(merge, releases_a_position_that_the_client_may_hold_from_the_other_copy)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split_in_step();
    cluster_forget(device);
    devices_emit(emitters_open(0), 2, "first");
    EXPECT(device, "jobs/a=first/2@1");
    move_to(1, "resumed");
    cluster_wait_ms(100);
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "second");
    cluster_wait_ms(100);
    EXPECT(device, "stub@1 jobs/a=second/2@1");

    /* The answer to that stub does not settle the message, and a redelivery is not released. */
    emitters_ack(device, (struct emit_ack){.position = 1});
    move_to(1, "resumed");
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(device, KIND_DELIVER), 1);
    EXPECT_VALUES(device, "second");
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    cluster_wait_ms(100);
    EXPECT(device, "stub@1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    move_to(1, "resumed");
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(device, KIND_DELIVER), 0);
}

/* The client returns only after the merge, and to a message that already has that position. */
Test(merge, releases_a_position_that_both_copies_have_used_while_the_client_was_away)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split_in_step();
    devices_emit(emitters_open(0), 2, "first");
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    move_to(1, "resumed");
    cluster_disconnect(device);
    cluster_wait_ms(100);
    devices_emit(emitters_open(1), 2, "second");
    heal();
    device = devices_resume(2, DURABLE());
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

/* The second message and its release went to a connection that was already broken. The client still
 * holds the position for the first one, and would discard a redelivery at it. */
static void send_at_one_position(bool is_first_received, const char *expected)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split_in_step();
    devices_emit(emitters_open(0), 2, "first");
    if (is_first_received)
        emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    move_to(1, "resumed");
    devices_emit(emitters_open(1), 2, "second");
    cluster_wait_ms(100);
    cluster_disconnect(device);
    heal();
    device = devices_resume(2, DURABLE());
    EXPECT(device, expected);
}

Test(merge, moves_a_message_from_a_position_at_which_the_other_copy_has_sent_another)
{
    send_at_one_position(false, "stub@1 stub@2 jobs/a=second/2@2 stub@3 jobs/a=first/2@3");
}

Test(merge, moves_it_too_if_the_other_copy_has_only_a_stub_left)
{
    send_at_one_position(true, "stub@1 stub@2 jobs/a=second/2@2");
}

/* The copy that the client has used is gone for good, and the cluster is whole again. */
Test(merge, releases_a_position_that_a_crashed_copy_may_have_used)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split_in_step();
    devices_emit(emitters_open(0), 2, "first");
    cluster_crash(0);
    cluster_heal(0);
    devices_restart(0, 1);
    cluster_wait_ms(MERGE_MS);
    devices_emit(emitters_open(1), 2, "second");
    device = devices_resume(1, DURABLE());
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

/* The client's first connections after that end before any message has reached the position. */
Test(merge, releases_a_position_although_the_client_has_reconnected_and_moved)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split_in_step();
    devices_emit(emitters_open(0), 2, "first");
    cluster_crash(0);
    cluster_heal(0);
    devices_restart(0, 1);
    cluster_wait_ms(MERGE_MS);
    device = devices_resume(1, DURABLE());
    move_to(1, "resumed");
    move_to(2, "resumed");
    cluster_wait_ms(100);
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "second");
    cluster_wait_ms(100);
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

/* The same, but the copy that remains is the original one. */
Test(merge, releases_a_position_that_a_lost_replica_may_have_used)
{
    devices_start(2);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split();
    move_to(1, "resumed");
    devices_emit(emitters_open(1), 2, "first");
    cluster_crash(1);
    cluster_heal(0);
    devices_restart(1, 0);
    cluster_wait_ms(MERGE_MS);
    devices_emit(emitters_open(0), 2, "second");
    device = devices_resume(0, DURABLE());
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

/* A census no longer waits for the other side, but the client can still go back and forth. */
Test(merge, releases_a_position_while_a_partition_outlasts_the_hint_window)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 20000;
    devices_start(3);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
    split();
    cluster_wait_ms(30000);
    cluster_disconnect(device);
    device = devices_open(1, DURABLE(.is_fresh = true)); /* so its copy here has no adoption */
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    move_to(0, "resumed");
    devices_emit(emitters_open(0), 2, "first");
    move_to(1, "resumed");
    cluster_wait_ms(100);
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "second");
    cluster_wait_ms(100);
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

Test(merge, releases_no_position_in_a_whole_cluster)
{
    devices_start(3);
    device = devices_subscriber(0, 2);
    move_to(1, "resumed");
    cluster_wait_ms(100);
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "first");
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=first/2@1");
}

/* Without replicas, the device gets a substitute session on the other side. */
static void begin_with_substitute(void)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    device = devices_open(0, DURABLE());
    subscribe("a");
    split();
    move_to(1, "new");
}

Test(merge, gives_the_old_subscriptions_to_a_substitute_without_any)
{
    begin_with_substitute();
    heal();
    EXPECT_PROBE("a");
}

Test(merge, gives_a_substitute_with_subscriptions_only_those_that_were_made_since)
{
    begin_with_substitute();
    subscribe("b");
    move_to(0, "resumed");
    subscribe("c");
    move_to(1, "resumed");
    heal();
    EXPECT_PROBE("b c");
}

/* The device starts clean on node 0, and then finds its old session on the other side. */
static void start_clean_and_cross(const char *selector)
{
    begin();
    split();
    cluster_disconnect(device);
    device = devices_open(0, DURABLE(.is_fresh = true));
    if (selector != NULL)
        subscribe(selector);
    cluster_wait_ms(10);
    move_to(1, "resumed");
    subscribe("c");
}

Test(merge, ends_the_subscriptions_from_before_a_fresh_login)
{
    start_clean_and_cross("b");
    heal();
    cr_assert_str_eq(probe(), "b c");
}

Test(merge, keeps_a_subscription_that_was_repeated_after_a_fresh_login)
{
    start_clean_and_cross("a");
    heal();
    cr_assert_str_eq(probe(), "a c");
}

Test(merge, gives_a_fresh_session_only_the_subscriptions_that_were_made_since)
{
    start_clean_and_cross(NULL);
    cluster_wait_ms(10);
    move_to(0, "resumed");
    heal();
    cr_assert_str_eq(probe(), "c");
}

Test(merge, gives_the_old_session_the_subscriptions_of_its_substitute)
{
    begin_with_substitute();
    subscribe("b");
    move_to(0, "resumed");
    subscribe("a");
    heal();
    EXPECT_PROBE("a b");
}

Test(merge, releases_a_position_that_the_client_may_hold_from_its_substitute)
{
    begin_with_substitute();
    move_to(0, "resumed");
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    cluster_disconnect(device);
    heal();
    devices_emit(emitters_open(1), 2, "1");
    device = devices_resume(1, DURABLE());
    EXPECT(device, "jobs/+-1 stub@1 jobs/a=1/2@1");
}

/* The substitute expires at the end of the hint window, so no merge tells of its positions. */
static void return_after_the_substitute_has_expired(uint32_t node)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.copies_number = 0;
        cluster_nodes[i].config.hint_window_ms = 20000;
    }
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 2));
    split();
    device = devices_open(0, (struct device){.expiry_s = 1});
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    devices_emit(emitters_open(0), 2, "first");
    cluster_disconnect(device);
    cluster_wait_ms(60000);
    cluster_heal(0);
    cluster_wait_ms(MERGE_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
    device = devices_resume(node, DURABLE());
    cluster_wait_ms(100);
    cluster_forget(device);
    devices_emit(emitters_open(1), 2, "second");
    cluster_wait_ms(100);
    EXPECT(device, "stub@1 jobs/a=second/2@1");
}

Test(merge, releases_a_position_of_a_substitute_that_has_expired)
{
    return_after_the_substitute_has_expired(1);
}

Test(merge, releases_it_on_another_node_too)
{
    return_after_the_substitute_has_expired(2);
}

static size_t largest_record;

static void measure_records(uint32_t from, uint32_t to, const struct message *message)
{
    struct span ops = message->body;
    struct durable_op op;
    enum error error;
    (void)from;
    (void)to;
    while (message->kind == KIND_REPLICATE &&
           schema_group_next(&durable_op_schema, &ops, &op, &error))
        largest_record = op.record.bytes > largest_record ? op.record.bytes : largest_record;
}

static void churn(int count)
{
    char selector[32];
    largest_record = 0;
    cluster_tap = measure_records;
    for (int i = 0; i < count; i++) {
        snprintf(selector, sizeof selector, "reply/%d", i);
        subscribe(selector);
        unsubscribe(selector, "done");
    }
}

Test(merge, cancellations_do_not_make_a_record_grow_without_bound)
{
    begin();
    cluster_cut_off(2);
    cluster_wait_ms(DETECTION_MS);
    churn(CANCELLATIONS_MAX + 100);
    cr_assert_gt(largest_record, CANCELLATIONS_MAX * DURABLE_CANCELLATION_BYTES);
    cr_assert_lt(largest_record, CANCELLATIONS_MAX * DURABLE_CANCELLATION_BYTES + 1024);
    cr_assert_eq(devices_total(COUNTER_unsubscriptions_forgotten), 100);
    cr_assert(cluster_heard(0, NOTICE_COMMAND_FORGOTTEN) ||
              cluster_heard(1, NOTICE_COMMAND_FORGOTTEN));
}

Test(merge, a_whole_cluster_drops_old_cancellations_without_a_report)
{
    begin();
    churn(CANCELLATIONS_MAX + 100);
    cr_assert_eq(devices_total(COUNTER_unsubscriptions_forgotten), 0);
}
