/* worker.c - plans a route for each order, one at a time. Run as many as you need, on any nodes.
 * SIGTERM stops a worker without failing a request.
 *
 *     PASSWORD=.. ./worker SERVERS */

#include <weft_requests.h>

#include "common.h"

enum { PLANNING_MS = 200 };

static void on_order(struct weft_client *client, const struct weft_incoming *order, void *user)
{
    (void)user;
    if (is_stopping) /* weft_run may not return while orders keep coming */
        weft_shutdown(client, SHUTDOWN_MS);
    if (order->value.type != WEFT_INT64) {
        weft_reject(client, order->responder, "an order is a number");
        return;
    }
    printf("plans order %lld\n", (long long)order->value.int64);
    poll(NULL, 0, PLANNING_MS); /* stands in for real work */

    char text[128];
    snprintf(text, sizeof text, "order %lld planned on node %s", (long long)order->value.int64,
             weft_node(client));
    const struct weft_value route = weft_string(text);
    weft_respond(client, order->responder, &route);
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: worker SERVERS\n");
        return 2;
    }
    struct weft_client *client =
        log_in((struct weft_options){.servers = argv[1], .principal = "worker"});
    /* The callback blocks, so further orders should go to another worker, or wait at a node. */
    const struct weft_serve_options one_at_a_time = {.concurrency = 1};
    check(client, weft_serve_wait(client, "routes", &one_at_a_time, on_order, NULL), "serve");
    return serve_until_stopped(client);
}
