/* test_client_null_callbacks.c - tests that every call accepts NULL as its result callback. */
#include <criterion/criterion.h>

#include "client/lib/client.h"
#include "client/weft_config.h"
#include "client/weft_control.h"
#include "client/weft_nodes.h"
#include "tests/unit/client/node.h"

static struct node node;
static struct weft_client *client;
static uint32_t calls;

static void set_up(void)
{
    node_start(&node);
    const struct weft_options options = {.servers = node.address, .request_timeout_ms = 200};
    client = weft_new(&options);
    node_until(&node, weft_context_of(client), weft_is_open(client));
}

static void tear_down(void)
{
    weft_destroy(&client);
    node_stop(&node);
}

TestSuite(null_callbacks, .init = set_up, .fini = tear_down);

static void accept_call(const char *name, enum weft_error error)
{
    cr_assert_eq(error, WEFT_OK, "%s: %s", name, weft_last_mistake(client));
    calls++;
}

/* Makes a call whose last two arguments, the callback and `user`, are NULL. */
#define CALL(function, ...) accept_call(#function, function(client, __VA_ARGS__, NULL, NULL))

static const struct weft_session_id other = {7, 7};
static const struct weft_property tier = {"tier", "gold"};

static void send_requests(void)
{
    static const struct weft_matching_calls none;
    const struct weft_call_options retried = {.wait_ms = 30};
    CALL(weft_request, "a", NULL, NULL, NULL);
    CALL(weft_request_when_handled, "a", NULL, NULL, 30, NULL);
    CALL(weft_request_to, other, "a", NULL, NULL, NULL);
    CALL(weft_request_with, "a", NULL, &retried, NULL);
    CALL(weft_request_matching, "all", "a", NULL, NULL, NULL);
    CALL(weft_request_matching_with, "all", "a", NULL, NULL, &none);
}

static void send_commands(void)
{
    const struct weft_matching all = {.filter = "all"};
    const struct weft_grant_record record = {.principal = "ada", .revision = 1};
    CALL(weft_close_session, other, NULL, 0);
    CALL(weft_set_properties, other, &tier, 1, 0);
    CALL(weft_change_roles, other, "a", NULL, 0);
    CALL(weft_set_conflated, other, true, 0);
    CALL(weft_subscribe_session, other, "a", 0);
    CALL(weft_unsubscribe_session, other, "a", 0);
    CALL(weft_disconnect_session, other, NULL, false, 0);
    CALL(weft_disconnect_matching, &all, NULL, false, 0);
    CALL(weft_close_matching, &all, NULL, 0);
    CALL(weft_set_properties_matching, &all, &tier, 1, 0);
    CALL(weft_change_roles_matching, &all, "a", NULL, 0);
    CALL(weft_set_conflated_matching, &all, true, 0);
    CALL(weft_subscribe_matching, &all, "a", 0);
    CALL(weft_unsubscribe_matching, &all, "a", 0);
    CALL(weft_reauthenticate, "ada", "x", 1, 0);
    CALL(weft_set_grants, &record, 1, 0);
    CALL(weft_push_config, (struct weft_text){"#", 1}, NULL, NULL, 0, 0);
    CALL(weft_rebalance, WEFT_REBALANCE_START, 0, 0);
    weft_set_until_complete(client, true);
    CALL(weft_change_roles_matching, &all, "a", NULL, 0);
    weft_set_until_complete(client, false);
}

static void send_queries(void)
{
    CALL(weft_get_properties, other, NULL, 0);
    CALL(weft_get_session, other, NULL, 0, 0);
    CALL(weft_list_sessions, NULL, NULL, NULL, 0, 0);
    CALL(weft_list_sessions_after, NULL, NULL, other, 0, 0);
    CALL(weft_members, false, 0);
    CALL(weft_handlers, 0);
    CALL(weft_handler_stats, 0);
    CALL(weft_status, 0);
    CALL(weft_counters, NULL, 0);
    CALL(weft_verdicts, "n1", 0);
    CALL(weft_settings, NULL, 0);
    CALL(weft_log_lines, NULL, 0, 0);
    CALL(weft_pull_config, 0, 0);
    CALL(weft_grants, "ada", NULL, 0, 0);
    CALL(weft_explain, "read", "a", NULL, 0);
    CALL(weft_room_users, "a", 0);
    CALL(weft_room_count, "a", 0);
    CALL(weft_rooms, "a", 0, 0);
    CALL(weft_fetch_topics, "a", NULL);
    CALL(weft_history, "a", NULL, 0, 0);
    CALL(weft_rules, 0);
}

static void send_writes(void)
{
    const struct weft_value one = weft_string("1");
    const struct weft_emit_options confirmed = {.delivery = WEFT_AT_LEAST_ONCE};
    CALL(weft_set_topic, "a", &one, NULL);
    CALL(weft_append, "a", &one, NULL, 0);
    CALL(weft_write, "a", &one, NULL);
    CALL(weft_remove_topics, "a", 0);
    CALL(weft_publish, "b", &one, 0);
    CALL(weft_publish_with, "b", &one, NULL);
    CALL(weft_amend, "b", (struct weft_version){1, 1, 1}, &one, 0);
    CALL(weft_keep, "b", 1, 0, false, 0);
    CALL(weft_unkeep, "b", 0);
    CALL(weft_emit, "c", &one, &confirmed);
    CALL(weft_emit_with_sender, "c", &one, &confirmed);
}

static void send_all(void)
{
    send_requests();
    send_commands();
    send_queries();
    send_writes();
    cr_assert_eq(client->slots.used, calls, "each call is in flight");
    cr_assert_eq(weft_set_retry(client, true), WEFT_OK);
    send_writes();
}

static bool is_idle(void)
{
    return client->slots.used == 0 && client->retries == NULL &&
           client->until_complete.first == NULL;
}

Test(null_callbacks, discard_an_answer)
{
    send_all();
    node_until(&node, weft_context_of(client), is_idle());
}

Test(null_callbacks, do_not_prevent_the_retries_of_a_request)
{
    client->options.request_timeout_ms = 60000; /* so that no stall ends the call first */
    CALL(weft_request_when_handled, "a", NULL, NULL, 60000, NULL);
    node_until(&node, weft_context_of(client), node.requests > 1);
}

Test(null_callbacks, discard_a_timeout)
{
    node.is_mute = true;
    send_all();
    node_until(&node, weft_context_of(client), is_idle());
}

Test(null_callbacks, discard_a_cancellation)
{
    node.is_mute = true;
    send_all();
    weft_close(client);
    node_until(&node, weft_context_of(client), weft_is_closed(client));
    cr_assert(is_idle());
}
