/* test_dialer.c - a server is reached by its name, its addresses and its keys. */
#include <criterion/criterion.h>

#include "client/lib/client.h"
#include "tests/unit/client/names.h"
#include "tests/unit/client/node.h"

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

/* What the callbacks of some clients received. */
struct told {
    int opened, lost, responses;
    char text[256];
};

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct told *told = user;
    (void)client;
    (void)opened;
    told->opened++;
}

static void on_lost(struct weft_client *client, struct weft_text why, void *user)
{
    struct told *told = user;
    (void)client;
    told->lost++;
    (void)snprintf(told->text, sizeof told->text, "%.*s", (int)why.bytes, why.data);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    struct told *told = user;
    (void)client;
    (void)response;
    told->responses++;
}

static struct weft_options options_for(const char *servers, struct told *told)
{
    return (struct weft_options){
        .servers = servers, .opened = on_opened, .lost = on_lost, .user = told};
}

/* Writes the node's address with a host name. */
static char *by_name(const struct node *node, const char *host, char text[64])
{
    (void)snprintf(text, 64, "%s%s", host, strchr(node->address, ':'));
    return text;
}

Test(dialer, tries_each_address_of_a_name)
{
    struct node node = {0};
    struct told told = {0};
    char server[64];
    node_start(&node); /* on IPv4 only */
    struct weft_options options = options_for(by_name(&node, "both.test", server), &told);
    struct weft_client *client = weft_new(&options);
    node_until(&node, weft_context_of(client), told.opened == 1);
    cr_assert_eq(told.lost, 0, "no server has failed: %s", told.text);
    weft_destroy(&client);
    node_stop(&node);
}

Test(dialer, goes_on_to_the_next_server_if_a_name_is_slow_or_unknown)
{
    struct node node = {0};
    struct told told = {0}, other = {0};
    char servers[128];
    node_start(&node);
    struct weft_context *context = weft_context_new(0);
    struct weft_options options = options_for(node.address, &other);
    options.context = context;
    struct weft_client *neighbour = weft_new(&options);
    node_until(&node, context, other.opened == 1);
    (void)snprintf(servers, sizeof servers, "slow.test,none.test,%s", node.address);
    options = options_for(servers, &told);
    options.context = context;
    options.connect_timeout_ms = 100;
    struct weft_client *client = weft_new(&options);
    node_until(&node, context, client->state == CLIENT_RESOLVING);
    cr_assert_eq(weft_request(neighbour, "a", NULL, NULL, on_response, &other, NULL), WEFT_OK);
    node_until(&node, context, other.responses == 1);
    cr_assert_eq(client->state, CLIENT_RESOLVING, "the other client does not wait for the name");
    node_until(&node, context, told.lost == 1);
    cr_assert_str_eq(told.text, "the name of slow.test:7310 was not resolved within 100 ms");
    node_until(&node, context, told.lost == 2);
    cr_assert_not_null(strstr(told.text, "none.test:7310: the name does not resolve here: "));
    node_until(&node, context, told.opened == 1);
    weft_context_destroy(&context); /* does not wait for the name either */
    node_stop(&node);
}

Test(dialer, overlaps_attempts_and_keeps_the_slow_ones)
{
    struct node slow = {0};
    struct told told = {0};
    char servers[160];
    node_start(&slow);
    int silent = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof address;
    cr_assert_eq(bind(silent, (struct sockaddr *)&address, bytes), 0);
    cr_assert_eq(listen(silent, 1), 0);
    cr_assert_eq(getsockname(silent, (struct sockaddr *)&address, &bytes), 0);
    (void)snprintf(servers, sizeof servers, "slow.test,127.0.0.1:%d,%s", ntohs(address.sin_port),
                   slow.address);
    struct weft_options options = options_for(servers, &told);
    options.connect_timeout_ms = 600000;
    struct weft_client *client = weft_new(&options);
    while (client->state != CLIENT_GREETING)
        (void)weft_run(client, 10);
    cr_assert_gt(client->dialer.parked_count, 0, "they stay until WELCOME");
    node_until(&slow, weft_context_of(client), told.opened == 1);
    cr_assert_eq(client->dialer.parked_count, 0);
    weft_destroy(&client);

    /* Each server is reported once per round, although one fails much sooner. */
    (void)snprintf(servers, sizeof servers, "127.0.0.1:%d,none.test", ntohs(address.sin_port));
    options.connect_timeout_ms = 900;
    told.lost = 0;
    client = weft_new(&options);
    node_until(&slow, weft_context_of(client), strstr(told.text, "within 900 ms") != NULL);
    cr_assert_leq(told.lost, 2);
    node_until(&slow, weft_context_of(client), client->dialer.parked_count > 0);
    weft_destroy(&client);
    (void)close(silent);
    node_stop(&slow);
}

Test(dialer, can_begin_with_any_server)
{
    enum { CLIENTS = 24 };
    struct node nodes[2] = {0};
    struct told told = {0};
    char servers[160];
    node_start(&nodes[0]);
    node_start(&nodes[1]);
    (void)snprintf(servers, sizeof servers, "%s,%s", nodes[0].address, nodes[1].address);
    struct weft_context *context = weft_context_new(CLIENTS);
    struct weft_options options = options_for(servers, &told);
    options.context = context;
    for (int i = 0; i < CLIENTS; i++)
        weft_begin_anywhere(weft_new(&options));
    for (int i = 0; i < 5000 && told.opened < CLIENTS; i++) {
        node_step(&nodes[0]);
        node_turn(&nodes[1], context);
    }
    cr_assert_eq(told.opened, CLIENTS);
    cr_assert_eq(told.lost, 0);
    cr_assert_gt(nodes[0].sessions_count, 0);
    cr_assert_gt(nodes[1].sessions_count, 0);
    weft_context_destroy(&context);
    node_stop(&nodes[0]);
    node_stop(&nodes[1]);
}
