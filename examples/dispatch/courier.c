/* courier.c - the program on a courier's phone. It follows the traffic in a zone, and answers the
 * controller until that closes its session.
 *
 *     PASSWORD=PIN ./courier SERVERS NAME TOPIC */

#include <weft_requests.h>
#include <weft_topics.h>

#include "common.h"

static void on_traffic(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    (void)client;
    (void)user;
    if (topic->value.type == WEFT_STRING)
        printf("%.*s: %.*s\n", TEXT(topic->path), TEXT(topic->value));
}

static void on_where(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    char text[128];
    (void)user;
    snprintf(text, sizeof text, "%s is on node %s", weft_principal(client), weft_node(client));
    const struct weft_value answer = weft_string(text);
    weft_respond(client, incoming->responder, &answer);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    (void)user;
    if (closed->reason == WEFT_CLOSED_BY_CONTROLLER)
        printf("closed by the controller: %.*s\n", TEXT(closed->text));
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: courier SERVERS NAME TOPIC\n");
        return 2;
    }
    struct weft_client *client = log_in(
        (struct weft_options){.servers = argv[1], .principal = argv[2], .closed = on_closed});

    /* A direct handler receives the requests to this session's ID, and to filters that match it.
     * The courier's role needs `read` for the path. */
    const struct weft_serve_options direct = {.is_direct = true};
    check(client, weft_serve_wait(client, "where", &direct, on_where, NULL), "serve");

    const struct weft_watcher watcher = {.value = on_traffic};
    weft_watch(client, &watcher);
    check(client, weft_subscribe_wait(client, argv[3]), "subscribe");
    return serve_until_stopped(client);
}
