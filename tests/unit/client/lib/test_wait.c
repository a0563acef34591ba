/* test_wait.c - the calls that wait. */
#include <criterion/criterion.h>

#include "client/weft_auth.h"
#include "client/weft_emit.h"
#include "client/weft_topics.h"
#include "tests/unit/client/node.h"

#include <signal.h>
#include <sys/time.h>

TestSuite(wait, .init = node_straw_up, .fini = node_straw_down);

static void echo(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    int *count = user;
    if (count != NULL)
        ++*count;
    cr_assert_eq(weft_respond(client, incoming->responder, &incoming->value), WEFT_OK);
    cr_assert_eq(weft_respond(client, incoming->responder, &incoming->value), WEFT_CANCELLED,
                 "a request is answered once");
}

Test(wait, a_large_value_goes_there_and_back)
{
    enum { BYTES = 1000 * 1000 };
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "echo", echo, NULL), WEFT_OK);
    char *large = malloc(BYTES);
    for (int i = 0; i < BYTES; i++)
        large[i] = (char)(i * 7);
    const struct weft_value value = weft_binary(large, BYTES);
    const struct weft_response *response = weft_request_wait(client, "echo", &value, NULL);
    cr_assert_eq(response->outcome, WEFT_OK);
    cr_assert_eq(response->value.bytes, BYTES);
    cr_assert_arr_eq(response->value.data, large, BYTES);
    free(large);
    weft_destroy(&client);
}

Test(wait, an_answer_may_be_in_the_next_question)
{
    struct weft_client *client = node_straw_session();
    const struct weft_value value = weft_string("said again and again");
    cr_assert_eq(weft_handle_wait(client, "echo", echo, NULL), WEFT_OK);
    const struct weft_response *response = weft_request_wait(client, "echo", &value, NULL);
    for (int i = 0; i < 3; i++)
        response = weft_request_wait(client, "echo", &response->value, NULL);
    cr_assert_eq(response->outcome, WEFT_OK);
    cr_assert_eq(response->value.bytes, value.bytes);
    cr_assert_arr_eq(response->value.data, value.data, value.bytes);
    weft_destroy(&client);
}

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    (void)user;
    (void)weft_deny(client, login->responder);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    (void)client;
    (void)missing;
    (void)user;
}

Test(wait, for_authentication_and_missing_topic_handlers)
{
    struct weft_client *client = node_straw_session();
    const struct weft_serve_options limited = {.concurrency = 3};
    cr_assert_eq(weft_authenticate_handler_wait(client, "db", on_login, NULL), WEFT_OK);
    cr_assert_eq(weft_serve_logins_wait(client, "ldap", &limited, on_login, NULL), WEFT_OK);
    cr_assert_eq(straw.concurrency, 3);
    cr_assert_eq(weft_missing_handler_wait(client, "a", on_missing, NULL), WEFT_OK);
    cr_assert_eq(straw.registrations, 3);
    cr_assert_eq(weft_missing_handler_wait(client, "a", on_missing, NULL), WEFT_HANDLER_CONFLICT);
    cr_assert_eq(weft_missing_unhandle(client, "a"), WEFT_OK, "a conflict keeps the first");
    cr_assert_eq(weft_authenticate_handler_wait(client, "forbidden", on_login, NULL),
                 WEFT_ACCESS_DENIED);
    cr_assert_eq(weft_authenticate_unhandle(client, "forbidden"), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_missing_handler_wait(client, "forbidden", on_missing, NULL),
                 WEFT_ACCESS_DENIED);
    cr_assert_eq(weft_missing_unhandle(client, "forbidden"), WEFT_INVALID_ARGUMENT);
    weft_destroy(&client);
}

static void on_emitted(struct weft_client *client, const struct weft_emitted *emitted, void *user)
{
    (void)client;
    (void)emitted;
    (void)user;
}

Test(wait, a_failed_registration_leaves_its_reason)
{
    node_join(&straw);
    straw.setups_refused = 5;
    straw.setup_error = (struct client_error){.code = ERROR_INVALID_PATH, .text = span_text("no")};
    node_run(&straw);
    struct weft_client *client = node_straw_session();
    for (int i = 0; i < 5; i++) {
        cr_assert_eq(weft_handle_wait(client, "a", NULL, NULL), WEFT_INVALID_ARGUMENT);
        cr_assert_str_eq(weft_last_mistake(client), "the callback is NULL");
        enum weft_error error =
            i == 0   ? weft_handle_wait(client, "a", echo, NULL)
            : i == 1 ? weft_authenticate_handler_wait(client, "a", on_login, NULL)
            : i == 2 ? weft_missing_handler_wait(client, "a", on_missing, NULL)
            : i == 3 ? weft_subscribe_wait(client, "a")
                     : weft_subscribe_emitted_wait(client, "a", NULL, on_emitted, NULL);
        cr_assert_neq(error, WEFT_OK);
        cr_assert_str_eq(weft_last_mistake(client), "no", "%d: %s", i, weft_last_mistake(client));
    }
    cr_assert_eq(weft_handle_wait(client, "a", echo, NULL), WEFT_OK);
    cr_assert_eq(weft_handle_wait(client, "a", echo, NULL), WEFT_HANDLER_CONFLICT);
    cr_assert_str_eq(weft_last_mistake(client), weft_error_sentence(WEFT_HANDLER_CONFLICT));
    weft_destroy(&client);
}

static void wait_inside(struct weft_client *client, const struct weft_incoming *incoming,
                        void *user)
{
    (void)user;
    cr_assert_eq(weft_request_wait(client, "a", NULL, NULL)->outcome, WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_members_wait(client, false, 0)->error, WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_authenticate_handler_wait(client, "db", on_login, NULL),
                 WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_missing_handler_wait(client, "a", on_missing, NULL), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_connect(client, 10), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_run(client, 10), 0);
    cr_assert_eq(weft_respond(client, incoming->responder, NULL), WEFT_OK);
}

Test(wait, callbacks_can_not_wait)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", wait_inside, NULL), WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a", NULL, NULL)->outcome, WEFT_OK);
    weft_destroy(&client);
}

static void end_the_asker(struct weft_client *client, const struct weft_incoming *incoming,
                          void *user)
{
    (void)incoming;
    (void)user;
    weft_destroy(&client);
}

Test(wait, ends_when_a_callback_destroys_the_client)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "end", end_the_asker, NULL), WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "end", NULL, NULL)->outcome, WEFT_SESSION_CLOSED);
}

static void give_up(struct weft_client *client, struct weft_text why, void *user)
{
    (void)why;
    (void)user;
    weft_destroy(&client);
}

Test(wait, for_a_session_ends_when_a_callback_destroys_the_client)
{
    const struct weft_options options = {.servers = "127.0.0.1:1", .lost = give_up};
    struct weft_client *client = weft_new(&options);
    cr_assert_eq(weft_connect(client, 5000), WEFT_SESSION_CLOSED);
    client = weft_new(&options);
    cr_assert_eq(weft_members_wait(client, false, 0)->error, WEFT_SESSION_CLOSED);
    client = weft_new(&options);
    cr_assert_eq(weft_handle_wait(client, "a", end_the_asker, NULL), WEFT_SESSION_CLOSED);
    client = weft_new(&options);
    cr_assert_eq(weft_subscribe_wait(client, "a"), WEFT_SESSION_CLOSED);
}

static void on_alarm(int number)
{
    (void)number;
}

/* Sends this process a signal every so many microseconds; 0: no more. */
static void set_alarms(int period_us)
{
    const struct sigaction action = {.sa_handler = on_alarm, .sa_flags = SA_RESTART};
    const struct itimerval timer = {{0, period_us}, {0, period_us}};
    cr_assert_eq(sigaction(SIGALRM, &action, NULL), 0);
    cr_assert_eq(setitimer(ITIMER_REAL, &timer, NULL), 0);
}

Test(wait, ends_with_an_answer_under_a_hail_of_signals)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "echo", echo, NULL), WEFT_OK);
    const struct weft_value value = weft_string("as a profiler sends them");
    set_alarms(50);
    for (int i = 0; i < 5000; i++) {
        enum weft_error outcome = weft_request_wait(client, "echo", &value, NULL)->outcome;
        cr_assert_eq(outcome, WEFT_OK, "%s, request %d", weft_error_name(outcome), i);
    }
    set_alarms(0);
    weft_destroy(&client);
}

Test(wait, for_a_session_ends_under_a_hail_of_signals)
{
    set_alarms(50);
    for (int i = 0; i < NODE_SESSIONS; i++) {
        struct weft_client *client = node_straw_client();
        cr_assert_eq(weft_connect(client, 10000), WEFT_OK, "%s", weft_last_failure(client));
        cr_assert_str_eq(weft_last_failure(client), "");
        weft_destroy(&client);
    }
    set_alarms(0);
}
