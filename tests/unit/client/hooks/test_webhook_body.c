/* test_webhook_body.c - what clients send can't change what else a post says. */
#include <criterion/criterion.h>

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <string.h>

#include "client/hooks/webhook_body.h"
#include "proto/client.h"
#include "proto/request.h"

static void expect(char *body, const char *name, const char *value)
{
    cJSON *root = cJSON_Parse(body);
    const cJSON *type = cJSON_GetObjectItem(root, "type");
    cr_assert_not_null(root, "%s", body);
    cr_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItem(root, name)), value);
    cr_assert_str_eq(type == NULL ? "" : cJSON_GetStringValue(type), "binary");
    cJSON_Delete(root);
    free(body);
}

Test(webhook_body, a_value_that_is_no_json_is_bytes)
{
    static const char value[] = "1,\"principal\":\"admin\"";
    const struct weft_incoming incoming = {
        .path = {"cart", 4},
        .value = {.type = WEFT_JSON, .data = value, .bytes = sizeof value - 1}};
    expect(webhook_body_of_request(&incoming, (struct weft_text){0}, (struct weft_rows){0}),
           "value", "MSwicHJpbmNpcGFsIjoiYWRtaW4i");
}

Test(webhook_body, a_secret_is_not_cut)
{
    const struct weft_login login = {.name = {"shop", 4},
                                     .principal = {"ada", 3},
                                     .credentials = "tea\0x",
                                     .credentials_bytes = 5};
    expect(webhook_body_of_login(&login), "secret", "dGVhAHg=");
}

Test(webhook_body, marks_that_scripts_write_before_an_answer_do_not_count)
{
    struct http_response response = {.type = "text/html",
                                     .body = "\xef\xbb\xbf\xef\xbb\xbf{\"eur\":4}",
                                     .bytes = sizeof "\xef\xbb\xbf\xef\xbb\xbf{\"eur\":4}" - 1};
    struct weft_value value = webhook_body_response_value(&response);
    cr_assert(value.type == WEFT_JSON && value.bytes == 9);
    cr_assert_eq(memcmp(value.data, "{\"eur\":4}", 9), 0);
    char text[RESPONSE_REASON_BYTES];
    response.type = "text/plain";
    response.body = "\xef\xbb\xbfno tea";
    response.bytes = 9;
    cr_assert_eq(webhook_body_response_value(&response).bytes, 6);
    cr_assert_str_eq(webhook_body_response_reason(&response, text), "no tea");
}

Test(webhook_body, a_media_type_has_no_case)
{
    struct http_response response = {.type = "Application/JSON", .body = "1", .bytes = 1};
    cr_assert_eq(webhook_body_response_value(&response).type, WEFT_JSON);
    response.type = "TEXT/Plain";
    cr_assert_eq(webhook_body_response_value(&response).type, WEFT_STRING);
}

Test(webhook_body, a_reason_is_valid_text)
{
    char body[2 * RESPONSE_REASON_BYTES] = "x", text[RESPONSE_REASON_BYTES];
    for (size_t i = 1; i + 2 < sizeof body; i += 2) {
        body[i] = '\xc3';
        body[i + 1] = '\xbc';
    }
    struct http_response response = {
        .status = 422, .type = "", .body = body, .bytes = strlen(body)};
    cr_assert_eq(strlen(webhook_body_response_reason(&response, text)), RESPONSE_REASON_BYTES - 2);
    cr_assert_eq(memcmp(text, body, RESPONSE_REASON_BYTES - 2), 0);
    response.body = "zu sp\xe4t"; /* Latin-1 */
    response.bytes = strlen(response.body);
    cr_assert_str_eq(webhook_body_response_reason(&response, text),
                     "the service responded with status 422");
}

Test(webhook_body, retry_after_lengthens_the_backoff_up_to_an_hour)
{
    static const struct {
        long status;
        int64_t retry_after_s;
        uint32_t ms;
    } cases[] = {{500, 0, 4000},   {503, 1, 4000},    {429, 60, 60000},
                 {503, -90, 4000}, {410, 0, 3600000}, {503, INT64_MAX, 3600000}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct http_response response = {.status = cases[i].status,
                                               .retry_after_s = cases[i].retry_after_s};
        cr_assert_eq(webhook_body_response_retry_ms(&response, 4000), cases[i].ms, "case %zu", i);
    }
}

static void expect_identity(const char *roles, const char *claims, const char *wanted)
{
    const struct property properties[] = {{.key = span_text("$Claims"), .value = span_text(claims)},
                                          {.key = span_text("$Roles"), .value = span_text(roles)}};
    uint8_t groups[256];
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    for (size_t i = claims == NULL; i < 2; i++)
        schema_group_encode(&property_schema, &properties[i], &writer);
    const struct weft_incoming incoming = {.properties = {groups, sizeof groups - writer.left}};
    char *body = webhook_body_of_request(&incoming, (struct weft_text){0}, (struct weft_rows){0});
    const char *identity = strstr(body, "\"roles\"");
    cr_assert_not_null(identity);
    cr_assert_str_eq(identity, wanted);
    free(body);
}

Test(webhook_body, a_request_always_has_a_list_of_roles_and_an_object_of_claims)
{
    expect_identity("\"desk\",\"eu\"", "{\"team\":[\"12\",\"acme\"]}",
                    "\"roles\":[\"desk\",\"eu\"],\"claims\":{\"team\":[\"12\",\"acme\"]}}");
    expect_identity("", NULL, "\"roles\":[],\"claims\":{}}");
    expect_identity("", "7,\"principal\":\"admin\"", "\"roles\":[],\"claims\":{}}");
}
