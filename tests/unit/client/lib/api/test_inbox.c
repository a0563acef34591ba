/* test_inbox.c - subscriptions to emitted messages: matching, acknowledgements, duplicates, and
 * named sessions. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "client/lib/session/session.h"
#include "tests/unit/client/scene.h"

#define DELIVER(node, path, value, ...)                                                            \
    node_emit_deliver(&scene.node, path, value, (struct emit_delivery){__VA_ARGS__})

TestSuite(inbox, .init = scene_start, .fini = scene_stop);

static void subscribe(const char *name, const char *selector, const char *group)
{
    const struct weft_emitted_options options = {.group = group};
    cr_assert_eq(weft_subscribe_emitted(scene.client, selector, &options, scene_on_emitted, NULL,
                                        (void *)(uintptr_t)name),
                 WEFT_OK);
    scene_settle();
    scene.first.emit.log[0] = '\0';
}

static void name_session(void)
{
    cr_assert_eq(weft_set_name(scene.client, "n", 60, false), WEFT_OK);
    scene.first.emit.has_durable = scene.second.emit.has_durable = true;
}

/* Sends SUBSCRIPTIONS with one subscription, under a tag that another kind of client chose. */
static void list_subscription(struct node *node, const char *selector, const char *group)
{
    const struct subscription listed = {
        .selector = span_text(selector), .group = span_text(group), .emitted = true, .tag = 7};
    uint8_t body[128];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    schema_group_encode(&subscription_schema, &listed, &writer);
    node_say(node, 0, NULL, NULL, KIND_SUBSCRIPTIONS, 0, span_of(body, sizeof body - writer.left));
}

Test(inbox, a_message_reaches_each_matching_subscription_and_a_tagged_one_only_its_own)
{
    subscribe("all", "**", NULL);
    uint64_t all = scene.first.emit.tag;
    subscribe("exact", "a/b", NULL);
    subscribe("system", "$x/+", NULL);
    subscribe("group", "a/b", "g");
    DELIVER(first, "a/b", "1", .ttl_ms = 5000, .age_ms = 2000);
    DELIVER(first, "a/b", "2", .is_group = true, .tag = scene.first.emit.tag);
    DELIVER(first, "a/b", "3", .is_replay = true, .tag = all);
    DELIVER(first, "$x/y", "", .is_retained = true, .clears = true);
    scene_expect(scene.log, "exact a/b 1 ttl=3000;all a/b 1 ttl=3000;group a/b 2;all a/b 3 "
                            "replay;system $x/y  retained removed;");
    scene_expect(scene.first.emit.log, "");
    cr_assert_eq(all, UINT64_C(0x17ec186c4eda9f), "the tag that the other clients compute");
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    (void)client;
    (void)user;
    scene_log("watcher %.*s;", (int)topic->path.bytes, topic->path.data);
}

static void update(const char *path, struct topic_update fields)
{
    fields.path = span_text(path);
    fields.type = VALUE_STRING;
    fields.term = fields.instance = fields.n = 1;
    node_say(&scene.first, 0, &topic_update_schema, &fields, KIND_UPDATE, 0, span_text("v"));
}

Test(inbox, updates_are_divided_between_both_kinds_of_subscription)
{
    const struct weft_watcher watcher = {.value = on_value};
    weft_watch(scene.client, &watcher);
    cr_assert_eq(weft_subscribe(scene.client, "a/both", NULL, NULL), WEFT_OK);
    subscribe("s", "a/+", NULL);
    update("a/only", (struct topic_update){0});
    update("a/both", (struct topic_update){0});
    update("a/both", (struct topic_update){.is_emitted = true});
    update("a/both", (struct topic_update){.is_snapshot = true});
    update("other", (struct topic_update){0});
    node_topics_end(&scene.first, 0, "a/only", NULL, UNSUBSCRIBED_REMOVED);
    scene_expect(scene.log, "s a/only v written;s a/both v written;watcher a/both;watcher "
                            "a/both;watcher a/both;watcher other;s a/only  written removed;");
}

static void on_missed(struct weft_client *client, struct weft_text path, uint64_t count, void *user)
{
    (void)user;
    scene_log("missed %.*s %" PRIu64 "%s;", (int)path.bytes, path.data, count,
              weft_missed_is_unknown(client) ? " unknown" : "");
}

Test(inbox, each_loss_is_reported)
{
    const struct topic_missed missed = {.path = span_text("a"), .count = 5};
    weft_watch_missed(scene.client, on_missed, NULL);
    subscribe("s", "a", NULL);
    for (int i = 0; i < 2; i++)
        node_say(&scene.first, 0, &topic_missed_schema, &missed, KIND_MISSED, 0, (struct span){0});
    scene_expect(scene.log, "missed a 5;missed a 5;");
}

static void check_unacknowledged(struct weft_client *client, const struct weft_emitted *message,
                                 void *user)
{
    (void)user;
    cr_assert(send_buffer_is_empty(&client->connection.buffer));
    scene_on_emitted(client, message, NULL);
    weft_detach(client);
}

Test(inbox, a_message_is_acknowledged_after_its_callback_and_later_ones_stay_after_a_detach)
{
    name_session();
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a", NULL, check_unacknowledged, NULL, NULL),
                 WEFT_OK);
    scene_expect(scene.first.emit.log, "HELLO n expiry=60;SUBSCRIBE a delivery=1;");
    DELIVER(first, "a", "1", .delivery = 1, .position = 1);
    DELIVER(first, "a", "2", .delivery = 1, .position = 2);
    scene_expect(scene.first.emit.log, "ACK 1;DETACH;");
    scene_expect(scene.log, "- a 1;");
}

Test(inbox, level_two_jobs_that_no_callback_receives_are_declined)
{
    subscribe("s", "a", "g");
    uint64_t tag = scene.first.emit.tag;
    DELIVER(first, "a", "1", .delivery = 2, .position = 1, .is_group = true, .tag = tag);
    scene_expect(scene.first.emit.log, "RECEIVED 1;");
    DELIVER(first, "a", "2", .delivery = 2, .position = 2, .is_group = true, .tag = tag);
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "a", "g"), WEFT_OK);
    scene_expect(scene.first.emit.log, "UNSUBSCRIBE a group=g;DECLINED 2+0;");
    weft_close(scene.client);
    scene_expect(scene.first.emit.log, "DECLINED 3+65535;GOODBYE;");
    scene_expect(scene.log, "s a 1;");
}

Test(inbox, a_detach_returns_the_jobs_that_no_callback_has_received)
{
    name_session();
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a",
                                        &(struct weft_emitted_options){.group = "g", .delivery = 2},
                                        check_unacknowledged, NULL, NULL),
                 WEFT_OK);
    scene_expect(scene.first.emit.log, "HELLO n expiry=60;SUBSCRIBE a group=g delivery=2;");
    uint64_t tag = scene.first.emit.tag;
    DELIVER(first, "a", "1", .delivery = 2, .position = 1, .is_group = true, .tag = tag);
    DELIVER(first, "a", "2", .delivery = 2, .position = 2, .is_group = true, .tag = tag);
    scene_expect(scene.first.emit.log, "RECEIVED 1;UNREAD 2;DETACH;");
}

Test(inbox, a_detach_returns_the_jobs_even_if_no_callback_has_received_any)
{
    name_session();
    subscribe("s", "a", "g");
    DELIVER(first, "a", "1", .delivery = 2, .position = 1, .is_group = true,
            .tag = scene.first.emit.tag);
    weft_detach(scene.client);
    weft_destroy(&scene.client);
    scene_expect(scene.first.emit.log, "UNREAD 1;DETACH;");
}

Test(inbox, a_detach_reconnects_to_acknowledge_what_was_processed)
{
    name_session();
    subscribe("s", "a", NULL);
    DELIVER(first, "a", "1", .delivery = 2, .position = 1);
    scene_expect(scene.first.emit.log, "RECEIVED 1;");
    node_stop(&scene.first);
    weft_detach(scene.client);
    scene_until(scene.second.emit.log[0] != '\0');
    DELIVER(second, "a", "1", .delivery = 2, .position = 1, .is_redelivery = true);
    DELIVER(second, "a", "2", .delivery = 2, .position = 2);
    DELIVER(second, "", "", .position = 1, .is_stub = true);
    scene_until(weft_is_closed(scene.client));
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;RECEIVED 1;ACK 1;DETACH;");
    scene_expect(scene.log, "s a 1;");
    cr_assert_eq(scene.opened, 1);
}

Test(inbox, level_two_is_delivered_once_across_a_failover)
{
    name_session();
    subscribe("s", "a", NULL);
    DELIVER(first, "a", "1", .delivery = 2, .position = 1);
    DELIVER(first, "a", "2", .delivery = 1, .position = 2);
    scene_expect(scene.first.emit.log, "RECEIVED 1;ACK 2;");
    scene_fail_over();
    cr_assert(weft_is_resumed(scene.client));
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;SUBSCRIBE a delivery=1;");
    DELIVER(second, "a", "1", .delivery = 2, .position = 1, .is_redelivery = true);
    DELIVER(second, "a", "2", .delivery = 1, .position = 2, .is_redelivery = true);
    DELIVER(second, NULL, NULL, .position = 1, .is_stub = true);
    scene_expect(scene.second.emit.log, "RECEIVED 1;ACK 2;ACK 1;");
    scene_expect(scene.log, "s a 1;s a 2;s a 2 again;");
    cr_assert_eq(scene.client->inbox.received.count, 0);
}

Test(inbox, a_redelivery_of_another_message_at_a_held_position_is_delivered)
{
    name_session();
    subscribe("s", "a", NULL);
    DELIVER(first, "a", "1", .delivery = 2, .position = 1, .origin = 7, .seq = 1);
    scene_expect(scene.first.emit.log, "RECEIVED 1;");
    scene_fail_over();
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;SUBSCRIBE a delivery=1;");
    for (int i = 0; i < 2; i++) {
        DELIVER(second, "a", "2", .delivery = 2, .position = 1, .origin = 8, .seq = 1,
                .is_redelivery = true);
        scene_expect(scene.second.emit.log, "RECEIVED 1;");
    }
    scene_expect(scene.log, "s a 1;s a 2 again;");
}

Test(inbox, a_new_inbox_reuses_positions)
{
    subscribe("s", "a", NULL);
    DELIVER(first, "a", "1", .delivery = 2, .position = 1);
    scene_expect(scene.log, "s a 1;");
    scene_fail_over();
    scene_expect(scene.second.emit.log, "SUBSCRIBE a;");
    DELIVER(second, "a", "2", .delivery = 2, .position = 1, .is_redelivery = true);
    scene_expect(scene.log, "s a 2 again;");
}

Test(inbox, a_drain_delivers_each_message_once_and_in_order)
{
    subscribe("s", "a", NULL);
    subscribe("g", "a", "g");
    scene_move();
    scene_expect(scene.second.emit.log,
                 "SUBSCRIBE a replay=2;SUBSCRIBE a group=g delivery=1 replay=2;");
    DELIVER(second, "a", "2", .origin = 1, .seq = 2, .delivery = 1, .position = 1);
    DELIVER(second, "a", "3", .origin = 1, .seq = 3, .delivery = 1, .position = 2);
    DELIVER(second, "a", "2", .origin = 1, .seq = 2, .is_group = true,
            .tag = scene.second.emit.tag);
    scene_expect(scene.log, "g a 2;");
    DELIVER(first, "a", "1", .origin = 1, .seq = 1, .delivery = 1, .position = 8);
    DELIVER(first, "a", "2", .origin = 1, .seq = 2, .delivery = 1, .position = 9);
    DELIVER(first, "a", "other", .origin = 2, .seq = 3);
    scene_expect(scene.log, "s a 1;s a 2;s a other;");
    scene_expect(scene.first.emit.log, "ACK 8;ACK 9;");
    scene_expect(scene.second.emit.log, "ACK 1;");
    scene_end_move();
    DELIVER(second, "a", "other", .origin = 2, .seq = 3);
    DELIVER(second, "a", "4", .origin = 1, .seq = 4);
    scene_expect(scene.log, "s a 3;s a 4;");
    scene_expect(scene.second.emit.log, "ACK 2;");
}

Test(inbox, a_resumption_long_after_a_move_repeats_nothing_of_the_former_node)
{
    subscribe("s", "a/+", NULL);
    scene_move();
    DELIVER(first, "a/1", "new", .origin = 1, .seq = 1, .is_retained = true);
    DELIVER(first, "a/1", "newer", .origin = 1, .seq = 2, .is_retained = true);
    scene_expect(scene.log, "s a/1 new retained;s a/1 newer retained;");
    scene_end_move();
    scene.client->inbox.seen_ns = 0;
    session_on_connection_lost(scene.client);
    scene_until(scene.opened == 3);
    DELIVER(second, "a/1", "old", .is_replay = true, .tag = scene.second.emit.tag);
    DELIVER(second, "a/2", "other", .origin = 2, .seq = 1);
    DELIVER(second, "a/1", "newer", .origin = 1, .seq = 2, .is_retained = true);
    scene_expect(scene.log, "s a/2 other;");
}

Test(inbox, a_replay_does_not_follow_the_former_nodes_newer_message)
{
    subscribe("s", "a/+", NULL);
    scene_move();
    DELIVER(first, "a/1", "new", .origin = 1, .seq = 1, .is_retained = true);
    scene_expect(scene.log, "s a/1 new retained;");
    DELIVER(second, "a/1", "old", .is_replay = true, .tag = scene.second.emit.tag);
    DELIVER(second, "a/2", "other", .is_replay = true, .tag = scene.second.emit.tag);
    scene_expect(scene.log, "s a/2 other replay;");
}

Test(inbox, a_drain_that_leaves_messages_behind_is_reported)
{
    const struct weft_emitted_options options = {.delivery = 1};
    weft_watch_missed(scene.client, on_missed, NULL);
    cr_assert_eq(
        weft_subscribe_emitted(scene.client, "jobs/+", &options, scene_on_emitted, NULL, NULL),
        WEFT_OK);
    subscribe("s", "ticks", NULL);
    scene_move();
    scene_expect(scene.log, "");
    scene_end_move();
    scene_expect(scene.log, "missed jobs/+ 1 unknown;missed ticks 1 unknown;");
}

Test(inbox, retained_messages_that_were_cleared_during_a_failover_are_reported)
{
    subscribe("s", "f/+", NULL);
    DELIVER(first, "f/kept", "1", .is_retained = true);
    DELIVER(first, "f/replayed", "2", .is_retained = true);
    DELIVER(first, "f/lost", "3", .is_retained = true);
    DELIVER(first, "f/plain", "4", .is_retained = false);
    DELIVER(first, "f/cleared", "5", .is_retained = true);
    DELIVER(first, "f/cleared", "", .is_retained = true, .clears = true);
    scene_settle();
    scene.log[0] = '\0';
    node_topics_put(&scene.second, "f/kept", "1", false);
    scene_fail_over();
    DELIVER(second, "f/replayed", "2", .is_retained = true);
    scene_expect(scene.log, "s f/replayed 2 retained;s f/lost  retained removed;");
}

Test(inbox, a_drain_holds_a_bounded_amount)
{
    static char large[1000000];
    memset(large, 'x', sizeof large - 1);
    subscribe("s", "b", NULL);
    scene_move();
    DELIVER(second, "b", "1", .origin = 1, .seq = 1);
    for (uint64_t i = 0; i < 10; i++)
        DELIVER(second, "a", large, .origin = 1, .seq = 2 + i);
    scene_expect(scene.log, "s b 1;");
    cr_assert_eq(scene.client->inbox.held_bytes, 0);
    DELIVER(first, "b", "1", .origin = 1, .seq = 1);
    scene_end_move();
    scene_expect(scene.log, "");
}

Test(inbox, messages_of_an_unclaimed_subscription_wait_unacknowledged)
{
    const char *selector, *group;
    name_session();
    subscribe("early", "a/1", NULL);
    list_subscription(&scene.first, "a/+", NULL);
    DELIVER(first, "a/1", "x", .delivery = 1, .position = 1);
    DELIVER(first, "a/2", "y", .delivery = 2, .position = 2);
    DELIVER(first, "a/2", "lost", .delivery = 0);
    scene_expect(scene.log, "early a/1 x;");
    scene_expect(scene.first.emit.log, "");
    cr_assert(weft_unclaimed(scene.client, 0, &selector, &group) && group == NULL);
    cr_assert_str_eq(selector, "a/+");
    cr_assert_not(weft_unclaimed(scene.client, 1, &selector, &group));
    scene_fail_over();
    list_subscription(&scene.second, "a/+", NULL);
    DELIVER(second, "a/1", "x", .delivery = 1, .position = 1, .is_redelivery = true);
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;SUBSCRIBE a/1 delivery=1;");
    DELIVER(second, "a/2", "z", .delivery = 1, .position = 3);
    subscribe("late", "a/+", NULL);
    scene_expect(scene.log, "late a/1 x;late a/2 y;late a/2 z;");
    scene_expect(scene.second.emit.log, "SUBSCRIBE a/+ delivery=1;ACK 1;RECEIVED 2;ACK 3;");
}

Test(inbox, an_unclaimed_group_is_left_before_its_messages_are_acknowledged)
{
    name_session();
    scene_expect(scene.first.emit.log, "HELLO n expiry=60;");
    list_subscription(&scene.first, "jobs/+", "g");
    DELIVER(first, "jobs/1", "x", .delivery = 1, .position = 1, .is_group = true, .tag = 7);
    scene_expect(scene.first.emit.log, "");
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "jobs/+", NULL), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "jobs/+", "g"), WEFT_OK);
    scene_expect(scene.first.emit.log, "UNSUBSCRIBE jobs/+ group=g;ACK 1;");
    cr_assert_eq(scene.client->emit_subscriptions.count, 0);
}

Test(inbox, an_unconfirmed_end_is_repeated_at_the_next_node)
{
    name_session();
    subscribe("s", "a", NULL);
    scene.first.emit.is_slow = true;
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "a", NULL), WEFT_OK);
    DELIVER(first, "a", "x", .delivery = 1, .position = 1);
    scene_expect(scene.first.emit.log, "UNSUBSCRIBE a;ACK 1;");
    scene_fail_over();
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;UNSUBSCRIBE a;");
    scene_expect(scene.log, "");
}

static void change_subscriptions(struct weft_client *client, const struct weft_emitted *message,
                                 void *user)
{
    static const char *const selectors[] = {"+/1", "+/+", "a/**", "b/+", "c/+"};
    scene_on_emitted(client, message, user);
    cr_assert_eq(weft_unsubscribe_emitted(client, "**", NULL), WEFT_OK);
    for (size_t i = 0; i < sizeof selectors / sizeof selectors[0]; i++)
        cr_assert_eq(
            weft_subscribe_emitted(client, selectors[i], NULL, scene_on_emitted, NULL, NULL),
            WEFT_OK);
}

Test(inbox, a_callback_may_change_the_subscriptions)
{
    cr_assert_eq(
        weft_subscribe_emitted(scene.client, "a/1", NULL, change_subscriptions, NULL, NULL),
        WEFT_OK);
    subscribe("ended", "**", NULL);
    subscribe("stays", "a/+", NULL);
    DELIVER(first, "a/1", "x", .delivery = 0);
    scene_expect(scene.log, "- a/1 x;stays a/1 x;");
}

static void destroy_client(struct weft_client *client, const struct weft_emitted *message,
                           void *user)
{
    (void)user;
    weft_destroy(&scene.client);
    scene_on_emitted(client, message, NULL);
}

Test(inbox, a_callback_may_destroy_the_client_while_held_messages_are_released)
{
    name_session();
    scene_settle();
    list_subscription(&scene.first, "a", NULL);
    DELIVER(first, "a", "1", .delivery = 1, .position = 1);
    DELIVER(first, "a", "2", .delivery = 1, .position = 2);
    scene_settle();
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a", NULL, destroy_client, NULL, NULL),
                 WEFT_OK);
    scene_expect(scene.first.emit.log, "HELLO n expiry=60;SUBSCRIBE a delivery=1;ACK 1;DETACH;");
    scene_expect(scene.log, "- a 1;");
}

Test(inbox, invalid_subscriptions_are_explained)
{
    const struct weft_emitted_options invalid[] = {{.delivery = (enum weft_delivery)3},
                                                   {.replay = (enum weft_replay)3},
                                                   {.group = "\xff"},
                                                   {.reserved[0] = 1}};
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        cr_assert_eq(
            weft_subscribe_emitted(scene.client, "a", &invalid[i], scene_on_emitted, NULL, NULL),
            WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a", NULL, NULL, NULL, NULL),
                 WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_subscribe_emitted(scene.client, "", NULL, scene_on_emitted, NULL, NULL),
                 WEFT_INVALID_PATH);
    node_run(&scene.first);
    cr_assert_eq(
        weft_subscribe_emitted_wait(scene.client, "forbidden", NULL, scene_on_emitted, NULL),
        WEFT_ACCESS_DENIED);
    node_join(&scene.first);
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "forbidden", NULL), WEFT_INVALID_ARGUMENT);
}

/* ---- named sessions ---- */

static void keep_receipt(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    *(uint64_t *)user = weft_manual_ack(client);
    scene_on_emitted(client, message, NULL);
}

Test(inbox, a_shutdown_finishes_the_messages_that_it_holds_and_detaches)
{
    uint64_t receipt = 0;
    name_session();
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a", NULL, keep_receipt, NULL, &receipt),
                 WEFT_OK);
    scene_settle();
    scene.first.emit.log[0] = '\0';
    DELIVER(first, "a", "1", .delivery = 1, .position = 1);
    scene_expect(scene.log, "- a 1;");
    weft_shutdown(scene.client, -1);
    DELIVER(first, "a", "2", .delivery = 1, .position = 2);
    scene_expect(scene.first.emit.log, "");
    weft_ack(scene.client, receipt);
    scene_expect(scene.first.emit.log, "ACK 1;DETACH;");
    scene_expect(scene.log, "");
}

Test(inbox, the_default_level_is_1_in_a_durable_session_or_a_group)
{
    const struct weft_emitted_options lowest = {.group = "g", .delivery = WEFT_FORCE_AT_MOST_ONCE};
    cr_assert_eq(weft_subscribe_emitted(scene.client, "a", NULL, scene_on_emitted, NULL, NULL), 0);
    cr_assert_eq(weft_subscribe_emitted(scene.client, "b", &lowest, scene_on_emitted, NULL, NULL),
                 0);
    name_session();
    scene_expect(scene.first.emit.log,
                 "HELLO n expiry=60;SUBSCRIBE a delivery=1;SUBSCRIBE b group=g;");
}

Test(inbox, a_resumption_brings_only_the_values_that_were_set_meanwhile)
{
    name_session();
    subscribe("s", "v/+", NULL);
    uint64_t tag = scene.first.emit.tag;
    DELIVER(first, "v/1", "old", .is_replay = true, .tag = tag);
    DELIVER(first, "v/2", "old", .is_replay = true, .tag = tag);
    update("v/3", (struct topic_update){});
    scene_expect(scene.log, "s v/1 old replay;s v/2 old replay;s v/3 v written;");
    scene_fail_over();
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;SUBSCRIBE v/+ delivery=1;");
    DELIVER(second, "v/1", "old", .is_replay = true, .tag = tag);
    DELIVER(second, "v/2", "changed", .is_replay = true, .tag = tag);
    DELIVER(second, "v/3", "v", .is_replay = true, .tag = tag);
    DELIVER(second, "v/4", "created", .is_replay = true, .tag = tag);
    scene_expect(scene.log, "s v/2 changed replay;s v/4 created replay;");
}

Test(inbox, missed_waits_until_the_program_has_subscribed_again)
{
    const struct topic_missed missed = {.path = span_text("a/1"), .count = 250};
    name_session();
    scene_settle();
    list_subscription(&scene.first, "a/+", NULL);
    for (int i = 0; i < 2; i++)
        node_say(&scene.first, 0, &topic_missed_schema, &missed, KIND_MISSED, 0, (struct span){});
    scene_settle();
    weft_watch_missed(scene.client, on_missed, NULL);
    subscribe("s", "a/+", NULL);
    subscribe("s", "b", NULL);
    scene_expect(scene.log, "missed a/1 500;");
}

Test(inbox, a_resumption_is_reported_only_at_level_0)
{
    const struct weft_emitted_options lowest = {.delivery = WEFT_FORCE_AT_MOST_ONCE};
    name_session();
    weft_watch_missed(scene.client, on_missed, NULL);
    cr_assert_eq(
        weft_subscribe_emitted(scene.client, "ticks", &lowest, scene_on_emitted, NULL, NULL),
        WEFT_OK);
    subscribe("s", "jobs/+", NULL);
    scene_fail_over();
    scene_expect(scene.log, "missed ticks 1 unknown;");
}

Test(inbox, an_explicit_close_ends_a_durable_session)
{
    name_session();
    subscribe("s", "a", NULL);
    weft_close(scene.client);
    weft_destroy(&scene.client);
    scene_expect(scene.first.emit.log, "GOODBYE;");
}

Test(inbox, a_timeout_does_not_end_a_durable_subscription)
{
    name_session();
    scene.client->options.request_timeout_ms = 1; /* the node does not run meanwhile */
    cr_assert_eq(weft_subscribe_emitted_wait(scene.client, "a", NULL, scene_on_emitted, NULL),
                 WEFT_TIMEOUT);
    scene.client->options.request_timeout_ms = 10000;
    scene_expect(scene.first.emit.log, "HELLO n expiry=60;");
}

Test(inbox, a_named_session_is_fresh_once_keeps_its_will_and_is_replaced_for_good)
{
    const struct weft_value value = weft_string("off");
    const struct weft_emit_options options = {.delivery = WEFT_AT_LEAST_ONCE, .retain = true};
    cr_assert_eq(weft_set_will(scene.client, "w", &value, &options, 5), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_set_name(scene.client, "", 60, true), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_set_name(scene.client, "n", 60, true), WEFT_OK);
    cr_assert_eq(weft_set_will(scene.client, "w//", &value, &options, 5), WEFT_OK);
    scene_expect(scene.first.emit.log,
                 "HELLO n expiry=60 fresh ping=60 delay=5 will=w off delivery=1 retain;");
    cr_assert_not(weft_is_resumed(scene.client));
    cr_assert_eq(weft_set_name(scene.client, "m", 0, false), WEFT_INVALID_ARGUMENT);
    node_goodbye(&scene.first, 0, CLOSE_REASON_QUEUE_LIMIT_REACHED, NULL);
    scene_expect(scene.first.emit.log, /* WELCOME has named other nodes, so it pings sooner */
                 "HELLO n expiry=60 ping=5 delay=5 will=w off delivery=1 retain;");
    node_goodbye(&scene.first, 1, CLOSE_REASON_REPLACED, NULL);
    scene_until(scene.closed == WEFT_CLOSED_REPLACED);
}
