/* test_backlog.c - tests conflation for slow watchers. Each test sends one frame, whose first
 * callback is slow, so the outcome does not depend on the machine's speed. */
#include <criterion/criterion.h>
#include <unistd.h>

#include "tests/unit/client/scene.h"

enum { SLOW_US = 50000, MARKED = MESSAGE_MERGEABLE };

static uint8_t frame[1 << 18];
static struct writer writer;
static unsigned calls;
static uint32_t most_waiting;
static void (*at_second_call)(void);

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    const struct weft_message_row *message = weft_told_message(client);
    if (client->backlog.count > most_waiting)
        most_waiting = client->backlog.count;
    if (topic->value.bytes > 0)
        scene_log("%s%.*s%s;", user == NULL ? "" : "own ", (int)topic->value.bytes,
                  (const char *)topic->value.data, topic->is_resync ? " resync" : "");
    if (message != NULL)
        scene_log("by %.*s;", (int)message->principal.bytes, message->principal.data);
    if (++calls == 1)
        usleep(SLOW_US);
    else if (calls == 2 && at_second_call != NULL)
        at_second_call();
}

static void on_removed(struct weft_client *client, const struct weft_topic_removed *topic,
                       void *user)
{
    (void)client;
    (void)user;
    scene_log("no %.*s;", (int)topic->path.bytes, topic->path.data);
}

static void start(void)
{
    const struct weft_watcher watcher = {.value = on_value, .removed = on_removed};
    const struct envelope envelope = {.version = 1, .channel = CHANNEL_CLIENT};
    scene_start();
    weft_watch(scene.client, &watcher);
    cr_assert_eq(weft_subscribe(scene.client, "**", NULL, NULL), WEFT_OK);
    scene_settle();
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
}

TestSuite(backlog, .init = start, .fini = scene_stop);

/* Adds an update to the frame. Its path is the first letter of the value. */
static void add_with(uint8_t flags, const char *value, struct topic_update fields)
{
    static uint64_t n;
    fields.path = span_of(value[0] == '\0' ? "z" : value, 1);
    fields.type = VALUE_STRING;
    fields.term = fields.instance = 1;
    fields.n = ++n;
    message_encode(&topic_update_schema, &fields, KIND_UPDATE, flags, 0, strlen(value), &writer);
    writer_span(&writer, span_text(value));
}

static void add(uint8_t flags, const char *value)
{
    add_with(flags, value, (struct topic_update){0});
}

static void add_three(void)
{
    add(MARKED, "a1");
    add(MARKED, "a2");
    add(MARKED, "a3");
}

static void send_frame(void)
{
    cr_assert(!writer.is_bad);
    node_send_raw(&scene.first, scene.first.sessions_count - 1, frame, sizeof frame - writer.left);
}

static void expect(const char *log)
{
    send_frame();
    scene_expect(scene.log, log);
}

Test(backlog, a_merged_update_has_the_oldest_position_and_all_marks_and_pieces)
{
    add(MARKED, "a1");
    add_with(MARKED, "a2", (struct topic_update){.is_resync = true});
    add(MARKED, "b1");
    add_with(0, "m1", (struct topic_update){.number = 1, .principal = span_text("ada")});
    add(MARKED, "b2");
    add_with(MARKED, "a3", (struct topic_update){.grows = true});
    add_with(MARKED, "a4", (struct topic_update){.from = 2});
    expect("a1;a3a4 resync;b2;m1;by ada;");
}

Test(backlog, nothing_merges_across_an_unmarked_update_or_a_removal)
{
    const struct unsubscribed end = {.path = span_text("a"), .reason = UNSUBSCRIBED_REMOVED};
    add_three();
    add(0, "a4");
    add(0, "a5");
    add(MARKED, "a6");
    message_encode(&unsubscribed_schema, &end, KIND_UNSUBSCRIBED, 0, 0, 0, &writer);
    add_three();
    expect("a1;a3;a4;a5;a6;no a;a3;");
}

Test(backlog, a_skipped_value_leaves_its_turn_to_a_value_behind_other_topics)
{
    add_three();
    add(0, "b1");
    add(MARKED, "a4");
    add(0, "b2");
    add(MARKED, "b3");
    add(MARKED, "c1");
    add(MARKED, "d1");
    add(MARKED, "e1");
    expect("a1;a4;c1;b1;d1;b2;b3;e1;");
}

Test(backlog, at_most_a_window_waits)
{
    add_three();
    for (int i = 0; i < 3000; i++)
        add(0, "");
    add(MARKED, "a4");
    expect("a1;a3;a4;");
    cr_assert_eq(calls, 3003);
    cr_assert_eq(most_waiting, 2048);
}

Test(backlog, the_last_value_precedes_the_end_of_the_session)
{
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_QUEUE_LIMIT_REACHED};
    add_three();
    message_encode(&client_goodbye_schema, &goodbye, KIND_GOODBYE, 0, 0, 0, &writer);
    send_frame();
    scene_until(scene.closed != 0);
    cr_assert_str_eq(scene.log, "a1;a3;");
}

static void unsubscribe_own(void)
{
    cr_assert_eq(weft_unsubscribe(scene.client, "b"), WEFT_OK);
}

Test(backlog, each_watcher_gets_its_value_unless_it_has_unsubscribed)
{
    const struct weft_watcher own = {.value = on_value, .user = &calls};
    cr_assert_eq(weft_subscribe_with(scene.client, "b", 0, &own, NULL, NULL), WEFT_OK);
    cr_assert_eq(weft_subscribe_with(scene.client, "c", 0, &own, NULL, NULL), WEFT_OK);
    scene_settle();
    at_second_call = unsubscribe_own;
    add_three();
    add(MARKED, "b1");
    add(MARKED, "c1");
    add(MARKED, "c2");
    expect("a1;a3;b1;own c2;c2;");
}

static void destroy_client(void)
{
    weft_destroy(&scene.client);
}

Test(backlog, a_watcher_may_destroy_the_client_while_updates_wait)
{
    at_second_call = destroy_client;
    add_three();
    add(MARKED, "b1");
    send_frame();
    scene_until(scene.client == NULL);
    cr_assert_str_eq(scene.log, "a1;a3;");
}

/* ---- subscriptions to emitted messages ---- */

static void on_emitted(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    const struct weft_topic_value topic = {.value = message->value};
    if (message->is_removed)
        scene_log("removed;");
    on_value(client, &topic, user);
}

static void subscribe_emitted(bool conflates)
{
    const struct weft_watcher none = {0};
    weft_watch(scene.client, &none);
    cr_assert_eq(weft_conflate_emitted(scene.client, "+"), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_subscribe_emitted(scene.client, "+", NULL, on_emitted, NULL, NULL), WEFT_OK);
    if (conflates)
        cr_assert_eq(weft_conflate_emitted(scene.client, "+"), WEFT_OK);
    scene_settle();
}

static void add_emitted(const char *value, uint64_t position)
{
    const struct emit_delivery fields = {.path = span_of(value, 1),
                                         .type = VALUE_STRING,
                                         .position = position,
                                         .delivery = position > 0};
    message_encode(&emit_delivery_schema, &fields, KIND_DELIVER, 0, 0, strlen(value), &writer);
    writer_span(&writer, span_text(value));
}

Test(backlog, an_emitted_subscription_gets_every_value_by_default)
{
    subscribe_emitted(false);
    add_three();
    expect("a1;a2;a3;");
}

Test(backlog, a_conflated_emitted_subscription_skips_only_values_and_keeps_their_order)
{
    const struct unsubscribed end = {.path = span_text("a"), .reason = UNSUBSCRIBED_REMOVED};
    subscribe_emitted(true);
    add_three();
    add_emitted("a-level-0", 0);
    add_three();
    add_emitted("a-level-1", 1);
    add_three();
    add(0, "a4");
    add_three();
    message_encode(&unsubscribed_schema, &end, KIND_UNSUBSCRIBED, 0, 0, 0, &writer);
    add_three();
    expect("a1;a3;a-level-0;a3;a-level-1;a3;a4;a3;removed;a3;");
}

static void unsubscribe_emitted(void)
{
    cr_assert_eq(weft_unsubscribe_emitted(scene.client, "+", NULL), WEFT_OK);
}

Test(backlog, no_conflated_value_follows_the_end_of_an_emitted_subscription)
{
    subscribe_emitted(true);
    at_second_call = unsubscribe_emitted;
    add_three();
    add(MARKED, "b1");
    add_emitted("a-level-1", 1);
    expect("a1;a3;");
    scene_until(!scene.client->backlog.has_timer);
    cr_assert_str_empty(scene.log);
}
