/* zloop.c - libweft inside a czmq zloop, beside the program's own socket.
 *
 *     cc zloop.c $(pkg-config --cflags --libs weft libczmq) -o zloop
 *     ./zloop 127.0.0.1:7310 echo tcp://127.0.0.1:5555
 *
 * It is a gateway for existing ZeroMQ programs. What a REQ socket sends to the endpoint becomes a
 * request to the path. The reply has two parts: the outcome, such as OK or NO_HANDLER, and the
 * response (a number in decimal) or the error's description. Many requests can be in flight.
 *
 * The loop needs one more poller for libweft, and no timer or thread: weft_fd is readable whenever
 * the library has work, including heartbeats, timeouts and reconnects. */

#include <czmq.h>

#include <weft.h>

struct gateway {
    struct weft_client *client;
    zsock_t *router;
    const char *path;
};

/* A request in flight. */
struct pending {
    zsock_t *router;
    zmsg_t *envelope; /* the frames that route the reply */
};

/* Sends the reply, and frees the request. */
static void send_reply(struct pending *pending, enum weft_error outcome, struct weft_text text)
{
    if (outcome != WEFT_OK && text.bytes == 0) {
        text.data = weft_error_sentence(outcome);
        text.bytes = strlen(text.data);
    }
    zmsg_addstr(pending->envelope, weft_error_name(outcome));
    zmsg_addmem(pending->envelope, text.data, text.bytes);
    zmsg_send(&pending->envelope, pending->router);
    zmsg_destroy(&pending->envelope); /* in case it was not sent */
    free(pending);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)client;
    char number[32];
    struct weft_text text = weft_value_text(&response->value);
    if (response->outcome != WEFT_OK) {
        text = response->message;
    } else if (response->value.type == WEFT_INT64) {
        snprintf(number, sizeof number, "%lld", (long long)response->value.int64);
        text = (struct weft_text){number, strlen(number)};
    } else if (response->value.type == WEFT_DOUBLE) {
        snprintf(number, sizeof number, "%.17g", response->value.number);
        text = (struct weft_text){number, strlen(number)};
    }
    send_reply(user, response->outcome, text);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    (void)user;
    if (closed->reason != WEFT_CLOSED_BY_CLIENT)
        fprintf(stderr, "the session has ended (%s) %.*s\n", weft_close_reason_name(closed->reason),
                (int)closed->text.bytes, closed->text.data);
}

static int on_router(zloop_t *loop, zsock_t *router, void *user)
{
    (void)loop;
    const struct gateway *gateway = user;
    zmsg_t *message = zmsg_recv(router);
    struct pending *pending = malloc(sizeof *pending);
    if (message == NULL || pending == NULL) {
        zmsg_destroy(&message);
        free(pending);
        return -1;
    }
    zframe_t *body = zmsg_last(message);
    zmsg_remove(message, body);
    *pending = (struct pending){router, message};
    struct weft_value value = weft_binary(zframe_data(body), zframe_size(body));
    enum weft_error error =
        weft_request(gateway->client, gateway->path, &value, NULL, on_response, pending, NULL);
    zframe_destroy(&body); /* the library has copied it */
    if (error != WEFT_OK)  /* then on_response will not be called */
        send_reply(pending, error, (struct weft_text){0});
    return 0;
}

/* All callbacks of libweft run in here, so they may use the loop's sockets. */
static int on_weft(zloop_t *loop, zmq_pollitem_t *item, void *client)
{
    (void)loop;
    (void)item;
    weft_progress(client);
    return weft_is_closed(client) ? -1 : 0;
}

int main(int count, char **words)
{
    if (count != 4) {
        fprintf(stderr, "usage: %s HOST:PORT PATH ENDPOINT\n", words[0]);
        return 2;
    }
    const struct weft_options options = {.servers = words[1], .closed = on_closed};
    struct gateway gateway = {weft_new(&options), zsock_new_router(words[3]), words[2]};
    if (gateway.client == NULL || gateway.router == NULL) {
        fprintf(stderr, "can't use %s\n", gateway.client == NULL ? words[1] : words[3]);
        weft_destroy(&gateway.client);
        zsock_destroy(&gateway.router);
        return 1;
    }
    fprintf(stderr, "listening on %s\n", zsock_endpoint(gateway.router));

    zloop_t *loop = zloop_new();
    zmq_pollitem_t item = {.fd = weft_fd(gateway.client), .events = ZMQ_POLLIN};
    zloop_poller(loop, &item, on_weft, gateway.client);
    zloop_reader(loop, gateway.router, on_router, &gateway);
    zloop_start(loop); /* until SIGINT, SIGTERM or the end of the session */
    zloop_destroy(&loop);

    bool has_failed = weft_is_closed(gateway.client);
    weft_close_wait(gateway.client, 1000); /* requests in flight are answered with CANCELLED */
    weft_destroy(&gateway.client);
    zsock_set_linger(gateway.router, 1000); /* so that those replies are still sent */
    zsock_destroy(&gateway.router);
    return has_failed;
}
