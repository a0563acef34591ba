/* test_receipts.c - tests manual acknowledgements and dead letters. tests/conformance/acks.py
 * covers them on real nodes. */
#include <criterion/criterion.h>

#include "tests/unit/client/scene.h"

#define DELIVER(node, value, ...)                                                                  \
    node_emit_deliver(&scene.node, "a", value, (struct emit_delivery){.origin = 1, __VA_ARGS__})

static uint64_t receipts[8];
static size_t count;

static void start(void)
{
    count = 0;
    scene_start();
}

TestSuite(receipts, .init = start, .fini = scene_stop);

static void hold(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    receipts[count] = weft_manual_ack(client);
    cr_assert_eq(weft_manual_ack(client), receipts[count]);
    count++;
    scene_on_emitted(client, message, user);
}

static void ack_at_once(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    (void)message;
    (void)user;
    weft_ack(client, weft_manual_ack(client));
}

static void subscribe(const char *selector, weft_emitted_fn *callback)
{
    cr_assert_eq(weft_subscribe_emitted(scene.client, selector, NULL, callback, NULL, NULL),
                 WEFT_OK);
    scene_settle();
    scene.first.emit.log[0] = '\0';
}

Test(receipts, overlapping_subscriptions_must_all_finish)
{
    subscribe("a", ack_at_once);
    DELIVER(first, "1", .delivery = 1, .position = 1);
    scene_expect(scene.first.emit.log, "ACK 1;");
    subscribe("+", hold);
    subscribe("**", hold);
    DELIVER(first, "2", .delivery = 2, .position = 2);
    scene_expect(scene.log, "- a 2;- a 2;");
    weft_ack(scene.client, receipts[1]);
    weft_ack(scene.client, receipts[1]);
    scene_expect(scene.first.emit.log, "");
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "+", NULL), WEFT_OK);
    weft_ack(scene.client, receipts[0]);
    scene_expect(scene.first.emit.log, "UNSUBSCRIBE +;RECEIVED 2;");
}

Test(receipts, level_zero_and_closed_clients_ignore_them)
{
    subscribe("a", hold);
    DELIVER(first, "1", .delivery = 0);
    DELIVER(first, "2", .delivery = 1, .position = 1);
    scene_expect(scene.log, "- a 1;- a 2;");
    cr_assert_eq(receipts[0], 0);
    cr_assert_eq(weft_manual_ack(scene.client), 0);
    weft_nack(scene.client, 0, NULL);
    weft_close(scene.client);
    scene_until(weft_is_closed(scene.client));
    weft_ack(scene.client, receipts[1]);
    scene_expect(scene.first.emit.log, "GOODBYE;");
}

Test(receipts, another_copy_of_the_inbox_may_have_reused_a_position)
{
    cr_assert_eq(weft_set_name(scene.client, "n", 60, false), WEFT_OK);
    scene.first.emit.has_durable = scene.second.emit.has_durable = true;
    subscribe("a", hold);
    DELIVER(first, "1", .seq = 1, .delivery = 1, .position = 1);
    DELIVER(first, "2", .seq = 2, .delivery = 1, .position = 2);
    scene_expect(scene.log, "- a 1;- a 2;");
    scene_fail_over();
    weft_ack(scene.client, receipts[0]);
    weft_ack(scene.client, receipts[1]);
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;SUBSCRIBE a delivery=1;");
    DELIVER(second, "1", .seq = 1, .delivery = 1, .position = 1, .is_redelivery = true);
    DELIVER(second, "3", .seq = 3, .delivery = 1, .position = 2, .is_redelivery = true);
    scene_expect(scene.log, "- a 3 again;");
    scene_expect(scene.second.emit.log, "ACK 1;");
}

Test(receipts, a_draining_node_gets_the_acknowledgements_of_its_own_messages)
{
    subscribe("a", hold);
    DELIVER(first, "1", .seq = 1, .delivery = 1, .position = 1);
    scene_expect(scene.log, "- a 1;");
    scene_move();
    DELIVER(first, "2", .seq = 2, .delivery = 1, .position = 2);
    DELIVER(first, "3", .seq = 3, .delivery = 1, .position = 3);
    scene_expect(scene.log, "- a 2;- a 3;");
    weft_ack(scene.client, receipts[1]);
    weft_ack(scene.client, receipts[0]);
    scene_expect(scene.first.emit.log, "ACK 2;ACK 1;");
    scene_end_move();
    weft_ack(scene.client, receipts[2]);
    scene_expect(scene.second.emit.log, "SUBSCRIBE a replay=2;");
}

static void destroy_client(struct weft_client *client, const struct weft_emitted *message,
                           const char *error, void *user)
{
    (void)client;
    (void)user;
    weft_destroy(&scene.client);
    scene_log("dead %.*s %s;", (int)message->path.bytes, message->path.data, error);
}

Test(receipts, a_dead_letter_callback_may_destroy_the_client)
{
    subscribe("a", hold);
    cr_assert_eq(weft_set_max_attempts(scene.client, "a", "g", 1, destroy_client),
                 WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_set_max_attempts(scene.client, "a", NULL, 1, NULL), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_set_max_attempts(scene.client, "a", NULL, 1, destroy_client), WEFT_OK);
    DELIVER(first, "1", .delivery = 1, .position = 1);
    DELIVER(first, "2", .delivery = 1, .position = 2);
    scene_expect(scene.log, "- a 1;- a 2;");
    weft_nack(scene.client, receipts[1], "broken");
    scene_expect(scene.log, "dead a broken;");
    scene_expect(scene.first.emit.log, "ACK 2;GOODBYE;");
}
