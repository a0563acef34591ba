/* test_headers.c - tests headers and affinity keys of requests, responses and parts. */
#include <criterion/criterion.h>

#include "client/weft_requests.h"
#include "proto/request.h"
#include "tests/unit/client/scene.h"

#define TEXT(text) (int)(text).bytes, (text).bytes == 0 ? "" : (const char *)(text).data

TestSuite(headers, .init = scene_start, .fini = scene_stop);
TestSuite(headers_wait, .init = node_straw_up, .fini = node_straw_down);

static void log_received(const struct weft_client *client)
{
    struct weft_rows rows = weft_received_headers(client);
    for (struct weft_header header; weft_next_header(&rows, &header);)
        scene_log(" %.*s=%.*s", TEXT(header.name), TEXT(header.value));
    scene_log(";");
}

/* Returns the first header of the request, with the outcome that is its value. */
static void reflect(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct weft_rows rows = weft_received_headers(client);
    struct weft_header header;
    const struct weft_response_options options = {
        .outcome = (enum weft_error)incoming->value.int64,
        .message = "no",
        .headers = &header,
        .headers_count = weft_next_header(&rows, &header),
    };
    if (user == NULL) {
        scene_log("request %.*s", TEXT(weft_received_affinity(client)));
        log_received(client);
    }
    (void)weft_respond_with(client, incoming->responder, NULL, &options);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)user;
    cr_assert_eq(weft_received_affinity(client).bytes, 0);
    scene_log("%s %.*s", weft_error_name(response->outcome), TEXT(response->message));
    log_received(client);
}

static void call(int64_t outcome, const struct weft_call_options *options)
{
    const struct weft_value value = weft_int64(outcome);
    cr_assert_eq(weft_request_with(scene.client, "a", &value, options, on_response, NULL, NULL),
                 WEFT_OK);
}

Test(headers, they_belong_to_their_own_request_and_response)
{
    const struct weft_header two[] = {weft_header_of("x", "1"), weft_header_of("x", "")};
    cr_assert_eq(weft_handle(scene.client, "a", reflect, NULL, NULL), WEFT_OK);
    scene_until(scene.first.registrations == 1);
    call(WEFT_OK, NULL);
    scene_expect(scene.log, "request ;OK ;");
    call(WEFT_OK, &(struct weft_call_options){.headers = two, .headers_count = 2});
    scene_expect(scene.log, "request  x=1 x=;OK  x=1;");
    call(WEFT_OK, NULL); /* the cached fields of the last one must not be reused */
    scene_expect(scene.log, "request ;OK ;");
    call(WEFT_OK, &(struct weft_call_options){.affinity = "k"});
    scene_expect(scene.log, "request k;OK ;");
    call(WEFT_OK, &(struct weft_call_options){.affinity = ""});
    scene_expect(scene.log, "request ;OK ;");
    call(WEFT_REJECTED, &(struct weft_call_options){.headers = two, .headers_count = 1});
    scene_expect(scene.log, "request  x=1;REJECTED no x=1;");
    call(WEFT_TIMEOUT, NULL);
    scene_expect(scene.log, "request ;HANDLER_ERROR the handler's response: the outcome must be "
                            "WEFT_OK, WEFT_REJECTED, WEFT_HANDLER_ERROR or WEFT_OVERLOADED;");
}

Test(headers, a_retried_request_keeps_copies)
{
    char key[] = "k", value[] = "1";
    const struct weft_header header = weft_header_of("x", value);
    call(WEFT_OK, &(struct weft_call_options){
                      .wait_ms = 60000, .affinity = key, .headers = &header, .headers_count = 1});
    key[0] = value[0] = '?';
    scene_until(scene.first.requests > 0);
    cr_assert_eq(weft_handle(scene.client, "a", reflect, NULL, NULL), WEFT_OK);
    scene_expect(scene.log, "request k x=1;OK  x=1;");
}

static void respond_reserved(struct weft_client *client, const struct weft_incoming *incoming,
                             void *user)
{
    const struct weft_header header = weft_header_of(":status", "1");
    const struct weft_response_options options = {.headers = &header, .headers_count = 1};
    (void)user;
    cr_assert_eq(weft_respond_with(client, incoming->responder, NULL, &options),
                 WEFT_INVALID_ARGUMENT);
}

Test(headers, an_invalid_one_in_a_response_fails_the_request)
{
    cr_assert_eq(weft_handle(scene.client, "a", respond_reserved, NULL, NULL), WEFT_OK);
    scene_until(scene.first.registrations == 1);
    call(WEFT_OK, NULL);
    scene_expect(scene.log, "HANDLER_ERROR the handler's response: header 0 has a reserved name: "
                            "it begins with : or weft-;");
}

static void on_end(struct weft_client *client, const struct weft_end *end, void *user)
{
    (void)client;
    (void)end;
    (void)user;
}

Test(headers, invalid_options_are_refused_before_sending)
{
    static const struct weft_matching_calls calls = {.end = on_end};
    static char large[REQUEST_HEADERS_BYTES_MAX + 1];
    memset(large, 'x', sizeof large - 1);
    const struct weft_header headers[] = {weft_header_of("Weft-Id", "1"),
                                          weft_header_of("x", "\xff"), weft_header_of("x", large)};
    const struct {
        struct weft_call_options options;
        const char *words;
    } cases[] = {
        {{.headers = &headers[0], .headers_count = 1}, "reserved name"},
        {{.headers = &headers[1], .headers_count = 1}, "UTF-8"},
        {{.headers = &headers[2], .headers_count = 1}, "32 KiB"},
        {{.headers_count = 1}, "NULL"},
        {{.affinity = large + sizeof large - 258}, "256 bytes"},
        {{.affinity = "k", .to = {1, 1}}, "can't have an affinity key"},
        {{.reserved[5] = 1}, "reserved call options"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct weft_call_options *options = &cases[i].options;
        cr_assert_eq(weft_request_with(scene.client, "a", NULL, options, on_response, NULL, NULL),
                     WEFT_INVALID_ARGUMENT);
        cr_assert_not_null(strstr(weft_last_mistake(scene.client), cases[i].words), "%zu", i);
        cr_assert_eq(
            weft_request_matching_with(scene.client, "all", "a", NULL, options, &calls, NULL, NULL),
            WEFT_INVALID_ARGUMENT);
    }
    scene_settle();
    cr_assert_eq(scene.first.requests, 0);
}

Test(headers_wait, a_blocking_call_keeps_those_of_its_response)
{
    static char large[30000];
    memset(large, 'x', sizeof large - 1);
    struct weft_client *client = node_straw_session();
    struct weft_header header = weft_header_of("large", large);
    const struct weft_call_options options = {.headers = &header, .headers_count = 1};
    cr_assert_eq(weft_serve_wait(client, "a", NULL, reflect, large), WEFT_OK);
    cr_assert_eq(weft_request_with_wait(client, "a", NULL, &options)->outcome, WEFT_OK);
    (void)weft_progress(client);
    struct weft_rows rows = weft_received_headers(client);
    cr_assert(weft_next_header(&rows, &header));
    cr_assert_eq(header.value.bytes, sizeof large - 1);
    cr_assert(header.value.data != large &&
              memcmp(header.value.data, large, sizeof large - 1) == 0);
    cr_assert_eq(weft_request_wait(client, "a", NULL, NULL)->outcome, WEFT_OK);
    cr_assert_eq(weft_received_headers(client).bytes, 0);
    weft_destroy(&client);
}
