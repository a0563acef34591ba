/* test_emit.c - weft_emit: its fields, results, validation, backpressure and retries. */
#include <criterion/criterion.h>

#include "tests/unit/client/scene.h"

TestSuite(emit, .init = scene_start, .fini = scene_stop);

static void emit(const char *path, const char *text, enum weft_delivery delivery)
{
    const struct weft_value value = weft_string(text);
    const struct weft_emit_options options = {.delivery = delivery};
    cr_assert_eq(weft_emit(scene.client, path, &value, &options,
                           delivery == WEFT_AT_MOST_ONCE ? NULL : scene_on_result,
                           (void *)(uintptr_t)text),
                 WEFT_OK);
}

Test(emit, sends_its_options_and_reports_dropped_subscribers)
{
    const struct weft_header headers[] = {weft_header_of("a", "1"), weft_header_of("a", "")};
    const struct weft_value value = weft_string("hi");
    const struct weft_emit_options options = {.delivery = WEFT_AT_LEAST_ONCE,
                                              .retain = true,
                                              .headers = headers,
                                              .headers_count = 2,
                                              .ttl_ms = 5000};
    const struct weft_emit_options clearing = {.retain = true};
    scene.first.emit.dropped = 3;
    cr_assert_eq(weft_emit(scene.client, "/a/b", &value, &options, scene_on_result, NULL), WEFT_OK);
    cr_assert_eq(weft_emit(scene.client, "a/b", NULL, &clearing, NULL, NULL), WEFT_OK);
    scene_expect(scene.first.emit.log,
                 "EMIT a/b hi delivery=1 ttl=5000 retain a:1 a:;EMIT a/b  clears unanswered;");
    scene_expect(scene.log, "- OK dropped=3;");
    cr_assert_eq(scene.client->slots.used, 0);
}

static void expect_invalid(struct weft_emit_options options, const char *reason)
{
    cr_assert_eq(weft_emit(scene.client, "a", NULL, &options, NULL, NULL), WEFT_INVALID_ARGUMENT);
    cr_assert_not_null(strstr(weft_last_mistake(scene.client), reason), "%s",
                       weft_last_mistake(scene.client));
}

Test(emit, explains_invalid_arguments_and_sends_nothing)
{
    static char large[4000];
    memset(large, 'x', sizeof large - 1);
    const struct weft_header nul = {{"a", 1}, {"x\0y", 3}}, nameless = weft_header_of(NULL, "x");
    const struct weft_header long_one = weft_header_of("a", large);
    const struct weft_value broken = weft_json("{");
    expect_invalid((struct weft_emit_options){.delivery = (enum weft_delivery)3}, "0, 1 or 2");
    expect_invalid((struct weft_emit_options){.ttl_ms = 999}, "from 1 s");
    expect_invalid((struct weft_emit_options){.reserved[2] = 1}, "reserved");
    expect_invalid((struct weft_emit_options){.reserved[0] = 1}, "reserved");
    expect_invalid((struct weft_emit_options){.headers_count = 1}, "header 0");
    expect_invalid((struct weft_emit_options){.headers = &nul, .headers_count = 1}, "header 0");
    expect_invalid((struct weft_emit_options){.headers = &nameless, .headers_count = 1},
                   "header 0");
    expect_invalid(
        (struct weft_emit_options){.headers = &long_one, .headers_count = 1, .retain = true},
        "3 KiB");
    cr_assert_eq(weft_emit(scene.client, "a//b", NULL, NULL, NULL, NULL), WEFT_INVALID_PATH);
    cr_assert_eq(weft_emit(scene.client, "a", &broken, NULL, NULL, NULL), WEFT_INVALID_ARGUMENT);
    scene_expect(scene.first.emit.log, "");
    const struct weft_header valid[] = {long_one, {{":correlation", 12}, {"\0\xff", 2}}};
    const struct weft_emit_options options = {.headers = valid, .headers_count = 2};
    cr_assert_eq(weft_emit(scene.client, "a", NULL, &options, scene_on_result, NULL), WEFT_OK);
    scene_expect(scene.log, "- OK;");
}

Test(emit, a_full_queue_refuses_messages_until_it_is_sent)
{
    int queued = 0;
    scene.client->connection.buffer.bytes_max = 1000;
    while (weft_emit(scene.client, "a", NULL, NULL, NULL, NULL) == WEFT_OK)
        queued++;
    cr_assert_eq(weft_emit(scene.client, "a", NULL, NULL, NULL, NULL), WEFT_OVERLOADED);
    scene_until(scene.first.emit.emits_count == queued && queued > 10);
    cr_assert_eq(weft_emit(scene.client, "a", NULL, NULL, NULL, NULL), WEFT_OK);
}

Test(emit, a_refusal_without_a_callback_is_a_hint)
{
    emit("forbidden", "x", WEFT_AT_MOST_ONCE);
    scene_expect(scene.log, "an emitted message was refused: ACCESS_DENIED: not here;");
}

static void on_hint(const char *sentence, void *)
{
    scene_log("%s;", strstr(sentence, "may be lost") != nullptr ? "lost" : sentence);
}

Test(emit, only_unsent_messages_go_to_the_next_node)
{
    weft_watch_hints(scene.client, on_hint, nullptr);
    scene.first.emit.is_slow = true;
    emit("a", "1", WEFT_AT_MOST_ONCE);
    emit("a", "2", WEFT_AT_LEAST_ONCE);
    scene_until(scene.first.emit.emits_count == 2);
    scene.second.refuse_with = ERROR_NOT_READY;
    node_stop(&scene.first);
    scene_until(!weft_is_open(scene.client));
    emit("a", "3", WEFT_AT_MOST_ONCE);
    emit("a", "4", WEFT_AT_LEAST_ONCE);
    scene.second.refuse_with = 0;
    scene_expect(scene.second.emit.log, "EMIT a 3 unanswered;EMIT a 4 delivery=1;");
    scene_expect(scene.log, "lost;2 SESSION_CLOSED;4 OK;");
}

static void emit_at_first_node(enum weft_delivery delivery)
{
    weft_watch_hints(scene.client, on_hint, nullptr);
    scene.first.emit.is_slow = true;
    emit("a", "1", delivery);
    scene_until(scene.first.emit.emits_count == 1);
}

static void expect_close(enum weft_error expected, const char *log)
{
    scene_expect(scene.log, log);
    node_run(&scene.second);
    enum weft_error error = weft_close_wait(scene.client, -1);
    node_join(&scene.second);
    cr_assert_eq(error, expected);
}

Test(emit, a_close_reports_unconfirmed_messages_that_a_failover_dropped)
{
    emit_at_first_node(WEFT_AT_MOST_ONCE);
    scene_fail_over();
    expect_close(WEFT_TIMEOUT, "lost;");
}

Test(emit, a_close_ignores_a_call_that_has_reported_its_loss)
{
    emit_at_first_node(WEFT_AT_LEAST_ONCE);
    scene_fail_over();
    expect_close(WEFT_OK, "1 SESSION_CLOSED;");
}

Test(emit, a_close_succeeds_after_a_move)
{
    emit_at_first_node(WEFT_AT_MOST_ONCE);
    scene_move();
    scene_end_move();
    expect_close(WEFT_OK, "");
}

Test(emit, a_close_reports_a_node_that_was_lost_during_a_move)
{
    emit_at_first_node(WEFT_AT_MOST_ONCE);
    scene_move();
    node_stop(&scene.first);
    scene_until(scene.client->migration == nullptr);
    expect_close(WEFT_TIMEOUT, "lost;");
}

Test(emit, level_two_keeps_its_key_across_attempts_and_releases_it)
{
    const struct client_error unknown = {.code = ERROR_OUTCOME_UNKNOWN};
    struct node_emit *node = &scene.first.emit;
    cr_assert_eq(weft_set_retry(scene.client, true), WEFT_OK);
    node->is_slow = true;
    emit("a", "x", WEFT_EXACTLY_ONCE);
    scene_expect(node->log, "EMIT a x delivery=2;");
    node->is_slow = false;
    node_say(&scene.first, 0, &client_error_schema, &unknown, KIND_ERROR,
             node->emits[0].correlation, (struct span){0});
    scene_expect(node->log, "EMIT a x delivery=2;RELEASE;");
    cr_assert(node->released != 0 && node->emits[0].key == node->released &&
              node->emits[1].key == node->released);
    scene_expect(scene.log, "x OK;");
}

Test(emit, a_retried_message_names_its_unanswered_predecessor)
{
    struct node_emit *node = &scene.first.emit;
    cr_assert_eq(weft_set_retry(scene.client, true), WEFT_OK);
    node->is_slow = true;
    emit("a", "x", WEFT_AT_LEAST_ONCE);
    emit("b", "y", WEFT_AT_LEAST_ONCE);
    scene_expect(node->log, "EMIT a x delivery=1;EMIT b y delivery=1;");
    cr_assert(node->emits[0].after == 0 && node->emits[1].after == node->emits[0].seq &&
              node->emits[1].after != 0 && node->emits[1].seq > node->emits[0].seq);
}

Test(emit, retries_keep_their_order_and_level_two_is_not_resent_without_its_key)
{
    cr_assert_eq(weft_set_retry(scene.client, true), WEFT_OK);
    scene.first.emit.is_slow = true;
    emit("b", "1", WEFT_AT_LEAST_ONCE);
    emit("a", "2", WEFT_EXACTLY_ONCE);
    emit("a", "3", WEFT_AT_LEAST_ONCE);
    scene_until(scene.first.emit.emits_count == 3);
    scene_fail_over();
    scene_expect(scene.second.emit.log, "EMIT b 1 delivery=1;EMIT a 3 delivery=1;");
    cr_assert_not_null(strstr(scene.log, "2 SESSION_CLOSED;"));
    cr_assert(strstr(scene.log, "1 OK;") != NULL && strstr(scene.log, "3 OK;") != NULL);
}

Test(emit, a_durable_session_resends_level_two_at_any_node)
{
    cr_assert_eq(weft_set_name(scene.client, "n", 60, false), WEFT_OK);
    cr_assert_eq(weft_set_retry(scene.client, true), WEFT_OK);
    scene.first.emit.is_slow = scene.second.emit.has_durable = true;
    emit("a", "x", WEFT_EXACTLY_ONCE);
    scene_until(scene.first.emit.emits_count == 1);
    scene_fail_over();
    scene_expect(scene.second.emit.log, "HELLO n expiry=60;EMIT a x delivery=2;RELEASE;");
    cr_assert_eq(scene.second.emit.emits[0].key, scene.first.emit.emits[0].key);
    scene_expect(scene.log, "x OK;");
}

Test(emit, the_new_node_of_a_migration_waits_for_the_former_answers)
{
    const struct emit_result result = {0};
    scene.first.emit.is_slow = true;
    emit("a", "1", WEFT_AT_LEAST_ONCE);
    scene_until(scene.first.emit.emits_count == 1);
    scene_move();
    emit("a", "2", WEFT_AT_LEAST_ONCE);
    scene_expect(scene.second.emit.log, "");
    node_say(&scene.first, 0, &emit_result_schema, &result, KIND_EMITTED,
             scene.first.emit.emits[0].correlation, (struct span){0});
    scene_expect(scene.log, "1 OK;2 OK;");
}
