/* test_durable_retained.c - when a node returns from a freeze or a partition, every subscriber ends
 * with the last retained message, and receives none twice or after a later one. */
#include <stdio.h>
#include <stdlib.h>

#include "mesh/emit/recovery/last_retained.h"
#include "mesh/loop/core.h"
#include "mesh/topics/retained_values.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(returns, .fini = cluster_end);

enum { PUBLISHER, NEARBY, ABSENT };
enum { LAST = 6, CROWD = 10 };

struct story {
    bool is_freeze;   /* otherwise a partition */
    bool is_absent;   /* the subscribers are on the node that is away */
    bool is_durable;  /* their sessions are */
    bool is_late;     /* they subscribe while it is away */
    bool is_crowd;    /* there are enough of them for batches, or for slices if they are durable */
    uint8_t level;    /* of the subscriptions */
    uint8_t delivery; /* of the messages */
};

static void subscribe_all(const struct story *story, const uint32_t *subscribers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        SUBSCRIBE(subscribers[i], "valve/+", .delivery = story->level);
        if (story->is_crowd && story->is_durable)
            SUBSCRIBE(subscribers[i], "other", .delivery = story->level);
    }
}

static void emit_numbers(const struct story *story, uint32_t publisher, int first, int last)
{
    for (int number = first; number <= last; number++) {
        const char value[] = {(char)('0' + number), '\0'};
        EMIT(publisher, "valve/a", value, .delivery = story->delivery, .retain = true,
             .key = story->delivery == 2 ? (uint64_t)number : 0);
        cluster_wait_ms(300);
    }
}

static void check_received(unsigned index, const struct story *story, uint32_t subscriber)
{
    const char *values = devices_values(subscriber);
    char *end;
    long last = 0, received = 0;
    for (const char *at = values; *at != '\0'; at = end, received++) {
        long number = strtol(at, &end, 10);
        cr_assert_gt(number, last, "story %u: %s", index, values);
        last = number;
    }
    cr_assert_eq(last, LAST, "story %u: %s", index, values);
    bool is_kept = story->is_durable && story->level > 0 && story->delivery > 0 && !story->is_late;
    /* Missed values are conflated, because a live message can overtake them. */
    cr_assert_eq(received, is_kept || !story->is_absent ? LAST : 1, "story %u: %s", index, values);
}

static void run_story(unsigned index, const struct story *story)
{
    uint32_t subscribers[CROWD], count = story->is_crowd ? CROWD : 1;
    uint32_t node = story->is_absent ? ABSENT : NEARBY;
    devices_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.sessions_max = 4 * CROWD;
    if (story->is_crowd)
        cluster_nodes[node].config.emit_slice = 2;
    devices_start(3);
    uint32_t publisher = emitters_open(PUBLISHER);
    for (uint32_t i = 0; i < count; i++) {
        const char name[] = {(char)('a' + i), '\0'};
        subscribers[i] =
            story->is_durable ? devices_open(node, DURABLE(.name = name)) : emitters_open(node);
    }
    /* Only a node with a subscription learns that it was considered dead. */
    SUBSCRIBE(emitters_open(node), "other", .delivery = 0);
    if (!story->is_late)
        subscribe_all(story, subscribers, count);
    cluster_wait_ms(1000);
    if (story->is_freeze)
        cluster_stop(ABSENT);
    else
        cluster_cut_off(ABSENT);
    cluster_wait_ms(15000);
    if (story->is_late)
        subscribe_all(story, subscribers, count);
    emit_numbers(story, publisher, 1, LAST);
    if (story->is_freeze)
        cluster_go_on(ABSENT, true);
    else
        cluster_heal(ABSENT);
    cluster_wait_ms(15000);
    for (uint32_t i = 0; i < count; i++)
        check_received(index, story, subscribers[i]);
    cluster_end();
}

static void run_stories(bool is_freeze)
{
    for (unsigned i = 0; i < 64; i++) {
        const struct story story = {.is_freeze = is_freeze,
                                    .is_absent = (i & 1) != 0,
                                    .is_durable = (i & 2) != 0,
                                    .is_late = (i & 4) != 0,
                                    .is_crowd = (i & 8) != 0,
                                    .level = (i & 16) != 0 ? 2 : 0,
                                    .delivery = (i & 32) != 0 ? 2 : 0};
        if (!(is_freeze && story.is_absent && story.is_late))
            run_story(i, &story);
    }
}

Test(returns, a_freeze_repeats_no_retained_message)
{
    run_stories(true);
}

Test(returns, a_partition_repeats_no_retained_message)
{
    run_stories(false);
}

/* The value equals the last message that has arrived for its path, but that one is from before the
 * subscription, whose replay had another value. */
Test(returns, a_value_is_not_mistaken_for_an_equal_message_of_an_earlier_subscription)
{
    devices_begin();
    devices_start(3);
    uint32_t publisher = emitters_open(PUBLISHER), subscriber = emitters_open(ABSENT);
    SUBSCRIBE(subscriber, "valve", .delivery = 0);
    EMIT(publisher, "valve", "on", .retain = true);
    cluster_wait_ms(100);
    emitters_request(subscriber, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("valve")});
    cluster_wait_ms(60000);
    EXPECT_VALUES(subscriber, "on");
    EMIT(publisher, "valve", "off", .retain = true);
    cluster_wait_ms(100);
    SUBSCRIBE(subscriber, "valve", .delivery = 0);
    cluster_cut_off(ABSENT);
    cluster_wait_ms(15000);
    EMIT(publisher, "valve", "on", .retain = true);
    cluster_heal(ABSENT);
    cluster_wait_ms(15000);
    EXPECT_VALUES(subscriber, "off on");
}

Test(returns, a_value_is_not_mistaken_for_an_equal_message_that_a_set_has_replaced)
{
    devices_begin();
    devices_start(3);
    uint32_t publisher = emitters_open(PUBLISHER), subscriber = emitters_open(ABSENT);
    SUBSCRIBE(subscriber, "valve", .delivery = 0);
    EMIT(publisher, "valve", "on", .retain = true);
    cluster_wait_ms(100);
    cr_assert_eq(pubsub_set(publisher, "valve", "off").code, ERROR_OK);
    cluster_wait_ms(100);
    cluster_cut_off(ABSENT);
    cluster_wait_ms(15000);
    EMIT(publisher, "valve", "on", .retain = true);
    cluster_heal(ABSENT);
    cluster_wait_ms(15000);
    EXPECT(subscriber, "valve=on+retained valve:=off valve=on+retained");
}

Test(returns, a_durable_subscription_gets_the_value_of_a_message_beyond_the_hint_window)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 15000;
    devices_start(3);
    uint32_t subscriber = devices_open(NEARBY, DURABLE());
    SUBSCRIBE(subscriber, "valve", .delivery = 1);
    cluster_wait_ms(1000);
    /* The replica must not be on the node that is cut off, which would keep the message in it. */
    uint32_t absent = devices_replicas_at(ABSENT) == 0 ? ABSENT : PUBLISHER;
    uint32_t publisher = emitters_open(absent);
    cluster_cut_off(absent);
    cluster_wait_ms(40000);
    EMIT(publisher, "valve", "on", .retain = true, .delivery = 1);
    devices_await(publisher, KIND_EMITTED);
    cluster_heal(absent);
    cluster_wait_ms(15000);
    cr_assert(pubsub_is_same(publisher, 7));
    cr_assert_eq(devices_closed(subscriber), 0);
    EXPECT_VALUES(subscriber, "on");
}

enum { LAMPS = 20, ROUNDS = 52 };

/* Acknowledges what the subscriber has received, and records the last value of each lamp. A value
 * is the number of its round, times LAMPS, plus that of its lamp. */
static void read_lamps(uint32_t subscriber, long last[LAMPS], uint64_t *position)
{
    const char *values = devices_values(subscriber);
    char *end;
    for (const char *at = values; *at != '\0'; at = end) {
        long number = strtol(at, &end, 10);
        cr_assert_gt(number, last[number % LAMPS], "%s", values);
        last[number % LAMPS] = number;
        emitters_ack(subscriber, (struct emit_ack){.position = ++*position});
    }
}

/* The last lamp first changes when the hints are already full. */
Test(returns, a_durable_subscription_ends_with_the_last_retained_messages_if_hints_are_full)
{
    long last[LAMPS] = {0};
    uint64_t position = 0;
    char path[32], value[32];
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.hint_memory_max = 256 * 1024;
        cluster_nodes[node].config.copies_number = 0;
    }
    devices_start(3);
    uint32_t publisher = emitters_open(PUBLISHER);
    uint32_t subscriber = devices_open(ABSENT, DURABLE(.window = 16));
    SUBSCRIBE(subscriber, "lamp/+", .delivery = 1);
    cluster_wait_ms(1000);
    cluster_cut_off(ABSENT);
    cluster_wait_ms(25000);
    for (int round = 1; round <= ROUNDS; round++) {
        for (int lamp = 0; lamp < LAMPS - (round < ROUNDS); lamp++) {
            (void)snprintf(path, sizeof path, "lamp/%d", lamp);
            (void)snprintf(value, sizeof value, "%d", round * LAMPS + lamp);
            EMIT(publisher, path, value, .delivery = 1, .retain = true);
            devices_await(publisher, KIND_EMITTED);
            cluster_forget(publisher);
        }
    }
    cr_assert_gt(cluster_count(PUBLISHER, COUNTER_hints_dropped), 0);
    cr_assert_eq(cluster_count(PUBLISHER, COUNTER_hints_dropped) +
                     cluster_count(PUBLISHER, COUNTER_hints),
                 ROUNDS * (LAMPS - 1) + 1);
    cluster_heal(ABSENT);
    for (int i = 0; i < 300; i++) {
        cluster_wait_ms(100);
        read_lamps(subscriber, last, &position);
    }
    for (int lamp = 0; lamp < LAMPS; lamp++)
        cr_assert_eq(last[lamp], ROUNDS * LAMPS + lamp, "lamp %d: %ld", lamp, last[lamp]);
}

/* Without a receipt, a node that returns delivers the value to all its subscribers. */
Test(returns, a_node_remembers_its_last_4096_retained_messages)
{
    const struct retained_value value = {.path = span_text("valve/a"), .value = span_text("on")};
    devices_begin();
    devices_start(1);
    struct emitter *emitter = cluster_nodes[0].mesh->services->emitter;
    uint32_t client = emitters_open(0);
    SUBSCRIBE(client, "valve/+", .delivery = 0);
    cluster_clients[client].discards = true;
    EMIT(client, "valve/a", "on", .retain = true);
    for (int i = 1; i < 4096; i++)
        EMIT(client, "valve/b", "on", .retain = true);
    cr_assert_neq(last_retained_match(emitter, &value).origin, 0);
    EMIT(client, "valve/b", "on", .retain = true);
    cr_assert_eq(last_retained_match(emitter, &value).origin, 0);
    cr_assert_eq(cluster_count(0, COUNTER_emit_retained_forgotten), 1);
    EMIT(client, "valve/a", "on", .retain = true);
    cr_assert_neq(last_retained_match(emitter, &value).origin, 0);
}

/* A publisher gives up on its frozen node, and stores a newer value through another one. Its name
 * has changed, so only the end of its connection shows the node that the message is outdated. A
 * publisher that has closed its session or stayed connected still relies on its message. */
Test(returns, a_message_that_was_abandoned_at_a_frozen_node_replaces_no_newer_value)
{
    enum { ABANDONS, CLOSES, STAYS, ENDINGS };
    static const uint64_t freezes_ms[] = {2000, 4500, 20000};
    for (unsigned i = 0; i < 3 * ENDINGS * EMIT_LEVELS; i++) {
        const unsigned ending = i % ENDINGS;
        const uint8_t level = (uint8_t)(i / ENDINGS % EMIT_LEVELS);
        char value[64];
        devices_begin();
        devices_start(3);
        uint32_t witness = devices_witness(NEARBY);
        uint32_t device = devices_open(ABSENT, (struct device){.name = "first"});
        uint32_t successor = devices_open(PUBLISHER, (struct device){.name = "second"});
        cluster_stop(ABSENT);
        EMIT(device, "status", "old", .delivery = level, .retain = true, .key = level / 2);
        if (ending == CLOSES)
            devices_goodbye(device, (struct client_goodbye){0});
        if (ending != STAYS)
            cluster_disconnect(device);
        if (ending == ABANDONS)
            EMIT(successor, "status", "new", .delivery = 1, .retain = true);
        cluster_wait_ms(freezes_ms[i / ENDINGS / EMIT_LEVELS]);
        cluster_go_on(ABSENT, true);
        cluster_wait_ms(15000);
        const char *expected = ending == ABANDONS ? "new" : "old";
        cr_assert_eq(pubsub_fetch(emitters_open(NEARBY), "status", value), 1, "story %u", i);
        cr_expect_str_eq(value, expected, "story %u", i);
        cr_expect_str_eq(devices_values(witness), expected, "story %u", i);
        cluster_end();
    }
}
