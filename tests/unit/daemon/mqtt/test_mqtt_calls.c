/* test_mqtt_calls.c - tests that the headers of calls, requests and their responses are user
 * properties. */
#include "daemon/mqtt/mqtt_requests.h"
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>

#define SMALL_V5 "10 \"MQTT\" 05 02 003c 05 27 00000050 \"id\"" /* Maximum Packet Size 80 */
#define CORRELATION "\"00000000000000020000000000000001\""

static void init(void)
{
    mqtt_peers_init();
    peers_context.call_selectors = span_text("s");
    mqtt_requests_configure(&peers_context, span_text("q"));
}

TestSuite(mqtt_calls, .init = init, .fini = mqtt_peers_clear);

/* Encodes names and values up to a NULL. The result is valid until the next call. */
static struct span encode_headers(const char *const *texts)
{
    static uint8_t groups[512];
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    for (; *texts != NULL; texts += 2)
        mqtt_message_add_header(&writer, texts[0], span_text(texts[1]));
    return span_of(groups, sizeof groups - writer.left);
}

#define HEADERS(...) encode_headers((const char *const[]){__VA_ARGS__, NULL})

static void answer_call(struct response response, const char *value)
{
    mqtt_peers_send("30 \"s\" 04 08 \"r\"");
    uint64_t correlation = peers_take(KIND_REQUEST, NULL, NULL).correlation;
    peers_answer(KIND_RESPONSE, correlation, &response_schema, &response, value);
}

Test(mqtt_calls, a_call_has_its_user_properties_without_reserved_names)
{
    struct request request;
    peers_open(PEERS_V5);
    mqtt_peers_send("30 \"s\" 31 26 \"a\" \"1\" 08 \"r\" 26 \":x\" \"2\" 26 \"WEFT-x\" \"3\" "
                    "09 \"c\" 26 \"a\" \"4\" 03 \"json\" 'v'");
    (void)peers_take(KIND_REQUEST, &request_schema, &request);
    cr_assert(span_equal(request.headers, HEADERS("a", "1", "a", "4")));
    cr_assert(span_equal(request.response_path, span_text("r")));
}

Test(mqtt_calls, a_call_that_is_too_large_with_its_headers_has_none)
{
    struct request request;
    peers_open(PEERS_V5);
    peers_session->settings.packet_bytes_max = 40;
    mqtt_peers_send(
        "30 \"s\" 20 08 \"r\" 26 \"a\" \"1\" 26 \"a\" \"2\" 26 \"a\" \"3\" 26 \"a\" \"4\" 'v'");
    struct message message = peers_take(KIND_REQUEST, &request_schema, &request);
    cr_assert(request.headers.bytes == 0 && span_equal(message.body, span_text("v")));
}

Test(mqtt_calls, a_response_has_the_headers_that_are_safe_for_a_device)
{
    peers_open(PEERS_V5);
    answer_call((struct response){.headers = HEADERS("weft-error", "FORGED", ":reply", "x", "a",
                                                     "1", "b", "two\nlines", "\x7f", "c", "a", "")},
                "'v'");
    peers_expect("30 \"r\" 0d 26 \"a\" \"1\" 26 \"a\" \"\" 'v'");
    answer_call((struct response){.outcome = ERROR_REJECTED, .headers = HEADERS("a", "1")}, "");
    peers_expect("30 \"r\" 1e 26 \"weft-error\" \"REJECTED\" 26 \"a\" \"1\"");
}

Test(mqtt_calls, no_property_has_a_byte_order_mark)
{
    peers_open(PEERS_V5);
    answer_call((struct response){.headers = HEADERS("a", "\uFEFF1", "\uFEFF", "2", "b", "\u00e9")},
                "");
    peers_expect("30 \"r\" 08 26 \"b\" \"\u00e9\"");
    answer_call((struct response){.outcome = ERROR_REJECTED, .message = span_text("a\uFEFFb")}, "");
    peers_expect("30 \"r\" 2b 26 \"weft-error\" \"REJECTED\" 26 \"weft-message\" \"a b\"");
    peers_deliver(
        (struct emit_delivery){.path = span_text("\uFEFF"),
                               .headers = HEADERS("a", "a long value\uFEFF", "\uFEFF", "2", ":type",
                                                  "\uFEFF", ":reply", "r/\uFEFF", "b",
                                                  "two long\nlines", "c", "1234567\x7f",
                                                  ":correlation", "\uFEFF", "d", "eight or more")},
        "'\uFEFF'");
    peers_expect("30 \"\uFEFF\" 19 09 \"\uFEFF\" 26 \"d\" \"eight or more\" '\uFEFF'");
    mqtt_session_close(peers_session, MQTT_NOT_AUTHORIZED, "a\uFEFFb");
    peers_write(span_text(""));
    peers_expect("e0 87 06 1f \"a b\"");
}

Test(mqtt_calls, headers_yield_to_the_maximum_packet_size)
{
    const struct span headers = HEADERS("a", "01234567890123456789012345678901234567890123456789");
    peers_open(SMALL_V5);
    answer_call((struct response){.headers = headers}, "'a value that fills the packet'");
    peers_expect("30 \"r\" 00 'a value that fills the packet'");
    answer_call((struct response){.outcome = ERROR_REJECTED,
                                  .message = span_text("no"),
                                  .headers = headers},
                "");
    peers_expect("30 \"r\" 2a 26 \"weft-error\" \"REJECTED\" 26 \"weft-message\" \"no\"");
    peers_answer(KIND_REQUEST, 1, &request_schema,
                 &(struct request){.path = span_text("q"), .headers = headers}, "'v'");
    peers_expect("30 \"q\" 34 08 \"$weft/response\" 09 " CORRELATION " 'v'");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_OVERSIZED], 0, "no message was dropped");
}

Test(mqtt_calls, a_request_and_its_answer_have_headers)
{
    struct response response;
    peers_open(PEERS_V5);
    peers_answer(KIND_REQUEST, 1, &request_schema,
                 &(struct request){.path = span_text("q"), .headers = HEADERS("a", "1")}, "");
    peers_expect("30 \"q\" 3b 08 \"$weft/response\" 09 " CORRELATION " 26 \"a\" \"1\"");
    mqtt_peers_send("30 \"$weft/response\" 3b 09 " CORRELATION
                    " 26 \"weft-error\" \"NO\" 26 \"b\" \"2\"");
    cr_assert_eq(peers_take(KIND_RESPONSE, &response_schema, &response).correlation, 1);
    cr_assert(response.outcome == ERROR_REJECTED &&
              span_equal(response.headers, HEADERS("b", "2")));
}
