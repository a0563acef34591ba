/* test_envelope_body.c - tests a server's response with headers. */
#include "client/hooks/envelope_body.h"

#include <criterion/criterion.h>
#include <string.h>

static void expect(const char *json, unsigned type, const char *value, size_t headers_count)
{
    struct envelope_body envelope;
    const char *errmsg = envelope_body_parse(&envelope, span_text(json));
    cr_assert(errmsg == NULL, "%s: %s", json, errmsg);
    cr_assert(envelope.value.type == type && envelope.headers_count == headers_count, "%s", json);
    cr_assert(span_equal(span_of(envelope.value.data, envelope.value.bytes), span_text(value)),
              "%s", json);
    envelope_body_clear(&envelope);
}

Test(envelope_body, only_its_own_media_type_makes_an_envelope)
{
    cr_assert(envelope_body_has_type("Application/vnd.weft.response+JSON; charset=utf-8"));
    cr_assert_not(envelope_body_has_type(ENVELOPE_BODY_TYPE "l"));
    cr_assert_not(envelope_body_has_type("application/json"));
}

Test(envelope_body, values_are_those_of_the_http_api)
{
    expect(" { } ", WEFT_BINARY, "", 0);
    expect("{\"headers\": {\"a\": \"},\\\"\"}, \"value\" : [12345678901234567890, "
           "{\"]\":\"\\\\\"}] }\n",
           WEFT_JSON, "[12345678901234567890, {\"]\":\"\\\\\"}]", 1);
    expect("{\"value\":\"a\\n\",\"headers\":[[\"a\",\"1\"],[\"a\",\"\"]]}", WEFT_STRING, "a\n", 2);
    expect("{\"value\":\"dGVhIHRpbWU=\",\"type\":\"binary\",\"headers\":[]}", WEFT_BINARY,
           "tea time", 0);
    expect("{\"value\":null,\"type\":null,\"headers\":null}", WEFT_JSON, "null", 0);
}

Test(envelope_body, malformed_ones_are_refused)
{
    static const char *const bodies[] = {"",
                                         "[]",
                                         "{\"value\":1",
                                         "{\"value\":1,\"value\":2}",
                                         "{\"header\":{}}",
                                         "{\"headers\":7}",
                                         "{\"headers\":{\"a\":1}}",
                                         "{\"headers\":[\"a\"]}",
                                         "{\"headers\":[[\"a\"]]}",
                                         "{\"headers\":{\"a\":[\"b\",\"c\"]}}",
                                         "{\"headers\":{\"a\":\"\\u0000\"}}",
                                         "{\"value\":\"a\\u0000\"}",
                                         "{\"value\":\"?\",\"type\":\"binary\"}",
                                         "{\"value\":1,\"type\":\"binary\"}",
                                         "{\"type\":\"x\"}"};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        struct envelope_body envelope;
        cr_assert_not_null(envelope_body_parse(&envelope, span_text(bodies[i])), "%s", bodies[i]);
        envelope_body_clear(&envelope);
    }
}
