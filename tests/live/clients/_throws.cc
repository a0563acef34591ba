// _throws.cc SERVER - callbacks that throw: nothing is lost, and each call still ends once.
#include <cstdio>
#include <stdexcept>
#include <string>
#include <weft.h>
#include <weft_requests.h>
#include <weft_streams.h>
#include <weft_topics.h>

enum { REQUESTS = 100 };

static int answered, failed, lost, thrown, values;
static uint64_t open_request;

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *)
{
    open_request = incoming->responder;
    if (incoming->value.int64 % 10 == 3)
        throw std::runtime_error("no threes");
    weft_respond(client, incoming->responder, &incoming->value);
}

static void on_response(struct weft_client *, const struct weft_response *response, void *)
{
    answered += response->outcome == WEFT_OK;
    failed += response->outcome == WEFT_HANDLER_ERROR;
    lost += response->outcome != WEFT_OK && response->outcome != WEFT_HANDLER_ERROR;
    if (response->outcome == WEFT_HANDLER_ERROR)
        throw std::string("of a response");
}

static void on_value(struct weft_client *, const struct weft_topic_value *, void *)
{
    values++;
    throw 1;
}

// Runs the client once. Returns whether a callback has thrown.
static bool run(struct weft_client *client)
{
    try {
        weft_run(client, 1000);
        return false;
    } catch (const std::runtime_error &error) {
        weft_fail(client, open_request, error.what());
    } catch (const std::string &) {
    }
    thrown++;
    return true;
}

static void on_part(struct weft_client *, const struct weft_part *, void *)
{
    throw 1;
}

static void on_rows(struct weft_client *client, const struct weft_incoming *incoming, void *)
{
    for (int64_t i = 0; i < REQUESTS; i++) {
        struct weft_value value = weft_int64(i);
        weft_stream_write(client, incoming->responder, &value, nullptr, nullptr);
    }
    weft_stream_end(client, incoming->responder, nullptr);
}

static void on_piece(struct weft_client *, const struct weft_piece *piece, void *next)
{
    *static_cast<int64_t *>(next) += piece->value.int64 == *static_cast<int64_t *>(next);
    if (piece->index % 7 == 1)
        throw std::string("of a piece");
}

static void on_end(struct weft_client *, const struct weft_stream_result *result, void *next)
{
    *static_cast<int64_t *>(next) *= result->outcome == WEFT_OK ? -1 : -2;
    throw std::string("of the end");
}

// A stream goes on after an exception, unless that has left the call which waits for it.
static bool streams_survive(struct weft_client *client)
{
    int64_t next = 0;
    weft_handle_wait(client, "rows", on_rows, nullptr);
    weft_stream(client, "rows", nullptr, nullptr, on_piece, on_end, &next, nullptr);
    while (next >= 0)
        run(client);
    if (next != -REQUESTS)
        return false;
    next = 0;
    try {
        weft_stream_wait(client, "rows", nullptr, nullptr, on_piece, &next);
    } catch (const std::string &) {
    }
    return weft_stream_wait(client, "nobody", nullptr, nullptr, nullptr, nullptr)->outcome ==
               WEFT_NO_HANDLER &&
           next == 2;
}

int main(int, char **words)
{
    struct weft_options options = {};
    options.servers = words[1];
    struct weft_client *client = weft_new(&options);
    if (weft_connect(client, 10000) != WEFT_OK ||
        weft_handle_wait(client, "count", on_request, nullptr) != WEFT_OK)
        return 1;
    struct weft_session_id session = weft_session(client);
    for (int64_t i = 0; i < REQUESTS; i++) {
        struct weft_value value = weft_int64(i);
        weft_request(client, "count", &value, nullptr, on_response, nullptr, nullptr);
    }
    while (answered + failed + lost < REQUESTS)
        run(client);
    std::printf("%d answered, %d failed, %d thrown\n", answered, failed, thrown);
    if (answered != REQUESTS * 9 / 10 || thrown != REQUESTS / 5)
        return 2;

    // Out of a call that waits: its answer must not be taken for that of the next one.
    struct weft_watcher watcher = {};
    watcher.value = on_value;
    weft_watch(client, &watcher);
    struct weft_value price = weft_double(4.2);
    weft_set_topic_wait(client, "throws/tea", &price, nullptr);
    try {
        weft_subscribe_wait(client, "throws/**");
        weft_run(client, 10000);
    } catch (int) {
    }
    const struct weft_response *response = weft_request_wait(client, "nobody", nullptr, nullptr);
    if (values != 1 || response->outcome != WEFT_NO_HANDLER)
        return 3;
    try {
        weft_request_matching_wait(client, "all", "nobody", nullptr, nullptr, on_part, nullptr);
        return 5;
    } catch (int) {
    }
    if (weft_request_wait(client, "nobody", nullptr, nullptr)->outcome != WEFT_NO_HANDLER)
        return 6;
    if (!streams_survive(client))
        return 7;
    if (weft_session(client).serial != session.serial || !weft_is_open(client))
        return 4;
    weft_destroy(&client);
    return 0;
}
