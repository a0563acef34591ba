/* test_credentials.c - a client logs in with fresh credentials each time, and renews its login. */
#include <criterion/criterion.h>

#include "client/lib/client.h"
#include "tests/unit/client/node.h"

#include <stdio.h>

static struct node node;
static struct weft_context *context;
static struct weft_client *client;
static int asked, failures;
static bool answers;

/* Gives token1, then token2, .. */
static void give(struct weft_client *to)
{
    char token[16];
    int bytes = snprintf(token, sizeof token, "token%d", asked);
    cr_assert_eq(weft_give_credentials(to, token, (size_t)bytes), WEFT_OK);
}

static void on_asked(struct weft_client *of, void *user)
{
    cr_assert_eq(user, &node);
    asked++;
    if (answers)
        give(of);
}

static void on_lost(struct weft_client *of, struct weft_text why, void *user)
{
    (void)of;
    (void)why;
    (void)user;
    failures++;
}

static void on_result(struct weft_client *of, const struct weft_result *result, void *user)
{
    (void)of;
    *(int *)user = (int)result->error;
}

static void renew(void)
{
    node_say(&node, node.sessions_count - 1, NULL, NULL, KIND_RENEW, 0, (struct span){0});
}

static void begin(void)
{
    memset(&node, 0, sizeof node);
    node.can_resume = true;
    node_start(&node);
    context = weft_context_new(4);
    const struct weft_options options = {.context = context,
                                         .servers = node.address,
                                         .principal = "ada",
                                         .credentials = "fixed",
                                         .credentials_bytes = 5,
                                         .properties = &(struct weft_property){"exam", "math"},
                                         .properties_count = 1,
                                         .connect_timeout_ms = 500,
                                         .lost = on_lost};
    client = weft_new(&options);
    asked = failures = 0;
    answers = true;
}

static void end(void)
{
    weft_context_destroy(&context);
    node_stop(&node);
}

TestSuite(credentials, .init = begin, .fini = end);

Test(credentials, are_repeated_if_the_program_gives_no_others)
{
    node_until(&node, context, weft_is_open(client));
    cr_assert_str_eq(node.login, "ada:fixed");
    renew();
    node_until(&node, context, node.renewals == 1);
    cr_assert_str_eq(node.login, "ada:fixed");
    cr_assert_eq(weft_give_credentials(client, "later", 5), WEFT_OK);
    renew();
    node_until(&node, context, node.renewals == 2);
    cr_assert_str_eq(node.login, "ada:later");
    cr_assert_eq(node.offers, 2);
    cr_assert(weft_is_open(client), "a refused renewal ends nothing");
}

Test(credentials, are_asked_for_before_each_connection_and_each_renewal)
{
    weft_watch_credentials(client, on_asked, &node);
    node_until(&node, context, weft_is_open(client));
    cr_assert_str_eq(node.login, "ada:token1");
    renew();
    node_until(&node, context, node.renewals == 1);
    cr_assert_str_eq(node.login, "ada:token2");
    char address[64];
    memcpy(address, node.address, sizeof address);
    node_stop(&node);
    node_start_at(&node, address);
    node_until(&node, context, failures > 0 && weft_is_open(client));
    cr_assert_eq(strncmp(node.login, "ada:token", 9), 0);
    cr_assert_geq(asked, 3);
    cr_assert_eq(node.renewals, 1, "HELLO has them");
}

Test(credentials, may_come_later)
{
    answers = false;
    weft_watch_credentials(client, on_asked, &node);
    node_until(&node, context, asked == 1);
    for (int i = 0; i < 20; i++)
        node_turn(&node, context);
    cr_assert_eq(node.sessions_count, 0, "nothing is dialled before");
    give(client);
    node_until(&node, context, weft_is_open(client));
    cr_assert_str_eq(node.login, "ada:token1");
    renew();
    node_until(&node, context, asked == 2);
    renew();
    node_until(&node, context, asked == 3);
    cr_assert_eq(node.renewals, 0);
    give(client);
    node_until(&node, context, node.renewals == 1);
    cr_assert_str_eq(node.login, "ada:token3");
}

Test(credentials, that_do_not_come_are_asked_for_again)
{
    answers = false;
    weft_watch_credentials(client, on_asked, &node);
    node_until(&node, context, failures == 1);
    cr_assert_str_eq(weft_last_failure(client),
                     "the program provided no credentials within 500 ms");
    node_until(&node, context, asked == 2);
    give(client);
    node_until(&node, context, weft_is_open(client));
}

Test(credentials, of_another_login_are_used_until_a_new_session_opens)
{
    int said = -1;
    node_until(&node, context, weft_is_open(client));
    cr_assert_eq(weft_reauthenticate(client, "eve", "wrong", 5, 0, on_result, &said), WEFT_OK);
    node_until(&node, context, said == WEFT_ACCESS_DENIED);
    renew();
    node_until(&node, context, node.renewals == 1);
    cr_assert_str_eq(node.login, "ada:fixed");
    cr_assert_eq(weft_reauthenticate(client, "bob", "bob", 3, 0, on_result, &said), WEFT_OK);
    node_until(&node, context, said == WEFT_OK);
    renew();
    node_until(&node, context, node.renewals == 2);
    cr_assert_str_eq(node.login, "bob:bob");
    char address[64];
    memcpy(address, node.address, sizeof address);
    node_stop(&node);
    memset(&node, 0, sizeof node); /* it has forgotten the session */
    node_start_at(&node, address);
    node_until(&node, context, failures > 0 && weft_is_open(client));
    renew();
    node_until(&node, context, node.renewals == 1);
    cr_assert_str_eq(node.login, "ada:fixed");
}

Test(credentials, of_another_login_continue_a_durable_session)
{
    int said = -1;
    node.emit.has_durable = true;
    cr_assert_eq(weft_set_name(client, "n", 60, false), WEFT_OK);
    node_until(&node, context, weft_is_open(client));
    cr_assert_eq(weft_reauthenticate(client, "bob", "bob", 3, 0, on_result, &said), WEFT_OK);
    node_until(&node, context, said == WEFT_OK);
    for (int i = 1; i <= 2; i++) {
        node_goodbye(&node, node.sessions_count - 1, CLOSE_REASON_CONNECTION_LOST, NULL);
        node_until(&node, context, failures >= i && weft_is_open(client));
        cr_assert_str_eq(node.login, "bob:bob");
    }
}

/* Restarts the node, which then denies every login. */
static void deny_all(void)
{
    char address[64];
    memcpy(address, node.address, sizeof address);
    node_stop(&node);
    node.refuse_with = ERROR_ACCESS_DENIED;
    node_start_at(&node, address);
}

Test(credentials, are_asked_for_again_after_a_denied_reconnect)
{
    weft_watch_credentials(client, on_asked, &node);
    node_until(&node, context, weft_is_open(client));
    deny_all();
    node_until(&node, context, weft_last_refusal(client) == WEFT_ACCESS_DENIED);
    cr_assert(!weft_is_closed(client));
    int denied = asked;
    node.refuse_with = 0;
    node_until(&node, context, weft_is_open(client));
    cr_assert_gt(asked, denied);
    cr_assert_eq(credentials_denied(&client->credentials), 1000, "the retries begin again");
    cr_assert_eq(credentials_denied(&client->credentials), 3000);
    cr_assert_eq(credentials_denied(&client->credentials), 9000);
    deny_all();
    node_until(&node, context, weft_is_closed(client));
}

Test(credentials, that_are_denied_at_the_first_login_close_the_client)
{
    weft_watch_credentials(client, on_asked, &node);
    node.refuse_with = ERROR_ACCESS_DENIED;
    node_until(&node, context, weft_is_closed(client));
    cr_assert_eq(asked, 1);
}

Test(credentials, that_are_fixed_and_denied_close_the_client)
{
    node_until(&node, context, weft_is_open(client));
    deny_all();
    node_until(&node, context, weft_last_refusal(client) == WEFT_ACCESS_DENIED);
    cr_assert(weft_is_closed(client));
}

Test(credentials, have_a_limit)
{
    static const char large[16 * 1024 + 1];
    cr_assert_eq(weft_give_credentials(client, large, sizeof large - 1), WEFT_OK);
    cr_assert_eq(weft_give_credentials(client, large, sizeof large), WEFT_INVALID_ARGUMENT);
    cr_assert_neq(*weft_last_mistake(client), '\0');
}
