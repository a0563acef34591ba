/* test_until_complete.c - tests weft_set_until_complete: which results are repeated, and the
 * verdict. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/weft_control.h"
#include "tests/unit/client/node.h"

static const struct weft_matching held = {.filter = NODE_HELD_FILTER};
static struct node node;
static struct weft_context *context;
static struct weft_client *client;
static struct weft_result verdict;
static char text[256];
static int verdicts;

static void start(void)
{
    node_start(&node);
    context = weft_context_new(0);
    client = weft_new(&(struct weft_options){.context = context, .servers = node.address});
    weft_set_until_complete(client, true);
    node_until(&node, context, client->state == CLIENT_OPEN);
}

static void stop(void)
{
    node_stop(&node);
    weft_context_destroy(&context);
}

TestSuite(until_complete, .init = start, .fini = stop);

static void on_verdict(struct weft_client *unused, const struct weft_result *result, void *user)
{
    (void)unused;
    (void)user;
    verdict = *result;
    (void)snprintf(text, sizeof text, "%.*s", (int)result->text.bytes,
                   result->text.bytes > 0 ? result->text.data : "");
    verdicts++;
}

static bool is_pausing(void)
{
    const struct timer *pause = (const struct timer *)client->until_complete.first;
    return pause != NULL && pause->is_set;
}

/* Answers the next attempt, and waits until the client has handled that. */
static void reply(struct result result, enum error of_node)
{
    const struct node_answer row = {.node = span_text("b"),
                                    .code = (uint16_t)of_node,
                                    .text = span_text(of_node == ERROR_OK ? "" : "why")};
    uint8_t group[64];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&node_answer_schema, &row, &writer);
    result.nodes_asked = 1;
    node_until(&node, context, node.held_command != 0);
    node_say(&node, 0, &result_schema, &result, KIND_RESULT, node.held_command,
             span_of(group, sizeof group - writer.left));
    node.held_command = 0;
    node_until(&node, context, verdicts > 0 || is_pausing() || node.held_command != 0);
}

static void close_held(uint32_t timeout_ms)
{
    verdicts = 0;
    cr_assert_eq(weft_close_matching(client, &held, "bye", timeout_ms, on_verdict, NULL), WEFT_OK);
}

Test(until_complete, a_later_attempt_does_not_hide_overtaken_writes)
{
    close_held(60000);
    reply((struct result){.matched = 1, .applied = 1}, ERROR_OUTCOME_UNKNOWN);
    reply((struct result){.is_complete = true}, ERROR_OK);
    cr_assert(verdicts == 1 && verdict.error == WEFT_OUTCOME_UNKNOWN && verdict.applied == 1);
}

Test(until_complete, repeats_until_no_session_can_have_been_missed)
{
    char filter[] = NODE_HELD_FILTER;
    cr_assert_eq(weft_change_roles_matching(client, &(struct weft_matching){.filter = filter}, "a",
                                            "b", 60000, on_verdict, NULL),
                 WEFT_OK);
    memset(filter, 0, sizeof filter);
    reply((struct result){.is_complete = true, .matched = 4, .applied = 3, .failed = 1}, ERROR_OK);
    reply((struct result){.is_complete = true, .matched = 2, .applied = 2}, ERROR_LIMIT_REACHED);
    cr_assert_eq(verdicts, 0);
    reply((struct result){.is_complete = true,
                          .matched = 1,
                          .failed = 1,
                          .ended = 1,
                          .presumed_crashed = span_text("c,d")},
          ERROR_OK);
    cr_assert(verdicts == 1 && verdict.error == WEFT_OK && verdict.applied == 3);
    cr_assert_str_eq(weft_presumed_crashed(client), "c,d");
}

Test(until_complete, counts_what_all_attempts_have_closed)
{
    close_held(60000);
    reply((struct result){.matched = 3, .applied = 3}, ERROR_OK);
    reply((struct result){.code = ERROR_CLUSTER_ROUTING}, ERROR_OK);
    reply((struct result){.is_complete = true, .matched = 2, .applied = 2}, ERROR_OK);
    cr_assert(verdict.error == WEFT_OK && verdict.matched == 5 && verdict.applied == 5);
    cr_assert_str_eq(weft_presumed_crashed(client), "");
}

Test(until_complete, shows_whether_an_attempt_may_have_run)
{
    close_held(60000);
    reply((struct result){.code = ERROR_ACCESS_DENIED}, ERROR_OK);
    cr_assert_eq(verdict.error, WEFT_ACCESS_DENIED);
    close_held(60000);
    reply((struct result){.code = ERROR_OK}, ERROR_CLUSTER_ROUTING);
    reply((struct result){.code = ERROR_ACCESS_DENIED}, ERROR_OK);
    cr_assert_eq(verdict.error, WEFT_OUTCOME_UNKNOWN);
    close_held(200);
    reply((struct result){.is_complete = true}, ERROR_CLUSTER_ROUTING);
    cr_assert(verdict.error == WEFT_TIMEOUT && !verdict.is_complete);
    cr_assert_not_null(strstr(text, "still incomplete: "));
}

Test(until_complete, closes_only_when_it_knows_its_own_session)
{
    client = weft_new(&(struct weft_options){.context = context, .servers = node.address});
    weft_set_until_complete(client, true);
    close_held(60000);
    cr_assert(is_pausing());
    node_until(&node, context, node.held_command != 0);
}

Test(until_complete, ends_once_with_its_client)
{
    close_held(60000);
    reply((struct result){.code = ERROR_OK}, ERROR_CLUSTER_ROUTING);
    close_held(60000); /* one pauses, and one is in flight */
    weft_close(client);
    node_until(&node, context, client->state == CLIENT_CLOSED);
    cr_assert(verdicts == 2 && weft_may_have_run(verdict.error));
}

Test(until_complete, has_no_callback_after_its_client_is_destroyed)
{
    close_held(60000);
    reply((struct result){.code = ERROR_OK}, ERROR_CLUSTER_ROUTING);
    close_held(60000);
    weft_destroy(&client);
    node_turn(&node, context);
    cr_assert_eq(verdicts, 0);
}

Test(until_complete, refuses_what_must_not_repeat)
{
    const struct weft_matching limited = {.filter = NODE_HELD_FILTER, .expect_max = 1};
    cr_assert_eq(weft_close_matching(client, &limited, NULL, 0, on_verdict, NULL),
                 WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_disconnect_matching(client, &held, NULL, false, 0, on_verdict, NULL),
                 WEFT_INVALID_ARGUMENT);
    weft_set_until_complete(client, false);
    cr_assert_eq(weft_close_matching(client, &limited, NULL, 0, on_verdict, NULL), WEFT_OK);
}

Test(until_complete, refuses_a_close_whose_filter_is_only_valid_in_parentheses)
{
    const struct weft_matching invalid = {.filter = "a is '(') or (has b"},
                               valid = {.filter = "(a is '\\'))') or b is \"')\""};
    cr_assert_eq(weft_close_matching(client, &invalid, "", 0, on_verdict, NULL),
                 WEFT_INVALID_FILTER);
    cr_assert_eq(weft_close_matching(client, &valid, "", 0, on_verdict, NULL), WEFT_OK);
}
