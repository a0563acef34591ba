/* with_weft.c - the C driver's calls with libweft. */
#include <stdio.h>

#include "bench/peers/drivers/driver.h"
#include "client/weft_emit.h"
#include "client/weft_requests.h"

enum { CONNECT_MS = 30000, RUN_MS = 1000, SELECTOR_BYTES = 32 };

static struct weft_client *client;
static struct weft_value value;
static int64_t received;
static int outstanding;

static void on_echo(struct weft_client *, const struct weft_incoming *incoming, void *)
{
    driver_check(weft_respond(client, incoming->responder, &incoming->value) == WEFT_OK, "respond");
}

static void on_count(struct weft_client *, const struct weft_incoming *incoming, void *)
{
    const struct weft_value count = weft_int64(received);
    driver_check(weft_respond(client, incoming->responder, &count) == WEFT_OK, "respond");
}

static void on_message(struct weft_client *, const struct weft_emitted *, void *)
{
    received++;
}

void library_open(void)
{
    const size_t bytes = (size_t)driver.bytes;
    value = driver.is_json ? weft_json_of(driver.data, bytes) : weft_binary(driver.data, bytes);
    client = weft_new(&(struct weft_options){.servers = driver.url});
    driver_check(client != nullptr && weft_connect(client, CONNECT_MS) == WEFT_OK, "connect");
    if (!driver.is_receiver)
        return;
    driver_check(weft_serve_wait(client, "echo", nullptr, on_echo, nullptr) == WEFT_OK, "serve");
    driver_check(weft_serve_wait(client, "count", nullptr, on_count, nullptr) == WEFT_OK, "serve");
    for (int device = 0; device == 0 || device < driver.subscriptions; device++) {
        char selector[SELECTOR_BYTES];
        snprintf(selector, sizeof selector, "feed/%d/+", device);
        const enum weft_error error =
            weft_subscribe_emitted_wait(client, selector, nullptr, on_message, nullptr);
        driver_check(error == WEFT_OK, "subscribe");
    }
}

void library_serve(void)
{
    while (!weft_is_closed(client))
        weft_run(client, RUN_MS);
}

static void send_request(void);

static void on_response(struct weft_client *, const struct weft_response *response, void *)
{
    driver_check(response->outcome == WEFT_OK, "get a response");
    if (driver_is_running())
        send_request();
    else
        outstanding--;
}

static void send_request(void)
{
    const enum weft_error error = weft_request(client, driver_next_request('/'), &value, nullptr,
                                               on_response, nullptr, nullptr);
    driver_check(error == WEFT_OK, "request");
}

void library_request(void)
{
    for (outstanding = 0; outstanding < driver.in_flight; outstanding++)
        send_request();
    while (outstanding > 0)
        weft_run(client, RUN_MS);
}

void library_emit(void)
{
    const char *path = driver_next_message('/');
    driver_check(weft_emit(client, path, &value, nullptr, nullptr, nullptr) == WEFT_OK, "emit");
}

int64_t library_count(void)
{
    const struct weft_response *response = weft_request_wait(client, "count", nullptr, nullptr);
    driver_check(response->outcome == WEFT_OK, "get the count");
    return response->value.int64;
}
