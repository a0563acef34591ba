/* test_session_close.c - a client that ends delivers what was queued, also if TCP takes it
 * slowly. */
#include <criterion/criterion.h>

#include "tests/unit/client/node.h"

#include "client/lib/client.h"

#include <string.h>

enum { VALUE_BYTES = 8000, REQUESTS = 1800 /* 14 MB: TCP on loopback holds less */ };

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    int *cancelled = user;
    (void)client;
    *cancelled += response->outcome == WEFT_CANCELLED;
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    (void)closed;
    ++*(int *)user;
}

/* Opens a session in a context of its own or in that one. */
static struct weft_client *enter(struct node *node, struct weft_context *context, int *closed)
{
    const struct weft_options options = {
        .context = context, .servers = node->address, .closed = on_closed, .user = closed};
    struct weft_client *client = weft_new(&options);
    node_until(node, weft_context_of(client), weft_is_open(client));
    return client;
}

static void ask(struct weft_client *client, int count, int *cancelled)
{
    static const char data[VALUE_BYTES];
    const struct weft_value value = weft_binary(data, sizeof data);
    for (int i = 0; i < count; i++)
        cr_assert_eq(weft_request(client, "a", &value, NULL, on_response, cancelled, NULL),
                     WEFT_OK);
}

Test(session_close, delivers_all_after_the_client_is_destroyed)
{
    struct node node = {.can_resume = true};
    int closed = 0, cancelled = 0;
    node_start(&node);
    struct weft_context *context = weft_context_new(1);
    struct weft_client *client = enter(&node, context, &closed);
    ask(client, REQUESTS, &cancelled);
    weft_destroy(&client);
    client = enter(&node, context, &closed); /* the context has room for it */
    node_until(&node, context, node.goodbyes == 1);
    cr_assert_eq(node.requests, REQUESTS);
    weft_destroy(&client);
    node_until(&node, context, context->clients.first == NULL);
    cr_assert_eq(closed + cancelled, 0, "no callback");
    weft_context_destroy(&context);
    node_stop(&node);
}

Test(session_close, is_closed_when_the_node_has_all)
{
    struct node node = {.can_resume = true};
    int closed = 0, cancelled = 0;
    node_start(&node);
    struct weft_client *client = enter(&node, NULL, &closed);
    ask(client, REQUESTS, &cancelled);
    weft_close(client);
    (void)weft_progress(client);
    cr_assert_eq(cancelled, REQUESTS, "at once");
    cr_assert(!weft_is_closed(client));
    cr_assert_eq(weft_request(client, "a", NULL, NULL, on_response, &cancelled, NULL),
                 WEFT_SESSION_CLOSED);
    node_until(&node, weft_context_of(client), closed == 1);
    cr_assert_eq(node.requests, REQUESTS);
    cr_assert_eq(node.goodbyes, 1);
    weft_destroy(&client);
    node_stop(&node);
}

Test(session_close, is_closed_at_once_if_nothing_waits)
{
    struct node node = {.can_resume = true};
    int closed = 0;
    node_start(&node);
    struct weft_client *client = enter(&node, NULL, &closed);
    weft_close(client);
    (void)weft_progress(client);
    cr_assert_eq(closed, 1);
    weft_destroy(&client);
    node_stop(&node);
}

Test(session_close, says_whether_the_node_has_all)
{
    struct node node = {.can_resume = true};
    int closed = 0, cancelled = 0;
    node_start(&node);
    struct weft_client *client = enter(&node, NULL, &closed);
    ask(client, REQUESTS, &cancelled);
    cr_assert_eq(weft_close_wait(client, 100), WEFT_TIMEOUT, "the node reads nothing");
    cr_assert_eq(weft_close_wait(client, 100), WEFT_SESSION_CLOSED);
    weft_destroy(&client);
    node_stop(&node); /* it could still read requests of the first client, and count them below */
    node = (struct node){.can_resume = true};
    node_start(&node);
    client = enter(&node, NULL, &closed);
    ask(client, REQUESTS, &cancelled);
    node_run(&node);
    cr_assert_eq(weft_close_wait(client, -1), WEFT_OK);
    node_join(&node);
    cr_assert_eq(node.requests, REQUESTS);
    cr_assert_eq(closed, 2);
    weft_destroy(&client);
    const struct weft_options nowhere = {.servers = "127.0.0.1:1"};
    client = weft_new(&nowhere);
    cr_assert_eq(weft_close_wait(client, -1), WEFT_OK, "there is nothing to deliver");
    weft_destroy(&client);
    node_stop(&node);
}

Test(session_close, ends_though_the_node_hangs)
{
    struct node node = {.can_resume = true};
    int closed = 0, cancelled = 0;
    node_start(&node);
    struct weft_client *client = enter(&node, NULL, &closed);
    ask(client, REQUESTS, &cancelled);
    weft_destroy(&client);
    cr_assert_null(client);
    node_stop(&node);
}
