/* test_api_routes.c - which message a call sends. */
#include "daemon/http/api_routes.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "proto/kind.h"

struct made {
    struct api_params given;
    struct api_message message;
    char errmsg[PARAMS_ERRMSG_BYTES];
    const char *fault;
};

static void make(struct made *made, const char *call, const char *json)
{
    const struct api_route *kind = api_routes_find(call);
    *made = (struct made){0};
    cr_assert(kind != NULL, "%s", call);
    cr_assert(api_params_read_object(&made->given, span_text(json), kind->allowed, made->errmsg),
              "%s", made->errmsg);
    cr_assert((made->given.names & kind->needed) == kind->needed, "%s", json);
    made->fault = kind->encode(&made->given, &made->message);
}

static void made_clear(struct made *made)
{
    api_routes_clear(&made->message);
    api_params_clear(&made->given);
}

static void expect_fault(const char *words, const char *call, const char *json)
{
    struct made made;
    make(&made, call, json);
    cr_expect(made.fault != NULL && strstr(made.fault, words) != NULL, "%s %s: %s", call, json,
              made.fault == NULL ? "nothing" : made.fault);
    made_clear(&made);
}

static void expect_value(enum value_type type, struct span body, const char *fields)
{
    struct made made;
    char json[200];
    snprintf(json, sizeof json, "{\"path\": \"a\", %s}", fields);
    make(&made, "set", json);
    cr_expect(made.fault == NULL, "%s: %s", json, made.fault);
    cr_expect(made.message.of.set.type == type && span_equal(made.message.body, body), "%s", json);
    made_clear(&made);
}

/* What each call sends, and with which fields. */
Test(api_routes, each_one_has_its_message)
{
    static const struct {
        const char *call, *json;
        unsigned kind, verb;
    } rows[] = {
        {"set", "{\"path\": \"a\", \"value\": 1}", KIND_SET, 0},
        {"append", "{\"path\": \"a\", \"value\": \"b\"}", KIND_SET, 0},
        {"publish", "{\"path\": \"a\", \"value\": 1}", KIND_SET, 0},
        {"replace", "{\"path\": \"a\", \"version\": \"1-2-3\", \"value\": 1}", KIND_SET, 0},
        {"erase", "{\"path\": \"a\", \"version\": \"1-2-3\"}", KIND_SET, 0},
        {"remove", "{\"selector\": \"a\"}", KIND_REMOVE, 0},
        {"emit", "{\"path\": \"a\", \"value\": 1}", KIND_EMIT, 0},
        {"batch", "{\"writes\": []}", 0, 0},
        {"fetch", "{\"selector\": \"a\"}", KIND_FETCH, 0},
        {"keep", "{\"selector\": \"a\", \"last\": 0}", KIND_KEEP, 0},
        {"unkeep", "{\"selector\": \"a\"}", KIND_KEEP, 0},
        {"rules", "{}", KIND_FETCH, 0},
        {"history", "{\"path\": \"a\"}", KIND_FETCH, 0},
        {"request", "{\"path\": \"a\"}", KIND_REQUEST, 0},
        {"members", "{}", KIND_COMMAND, COMMAND_MEMBERS},
        {"handlers", "{}", KIND_COMMAND, COMMAND_HANDLER_STATS},
        {"sessions", "{}", KIND_COMMAND, COMMAND_LIST_SESSIONS},
        {"sessions/close", "{\"filter\": \"all\"}", KIND_COMMAND, COMMAND_CLOSE},
        {"sessions/disconnect", "{\"filter\": \"all\"}", KIND_COMMAND, COMMAND_DISCONNECT},
        {"sessions/set", "{\"filter\": \"all\", \"properties\": {\"a\": \"b\", \"c\": null}}",
         KIND_COMMAND, COMMAND_SET_PROPERTIES},
        {"sessions/roles", "{\"filter\": \"all\", \"add\": [\"x\"], \"remove\": []}", KIND_COMMAND,
         COMMAND_CHANGE_ROLES},
        {"sessions/conflate", "{\"filter\": \"all\", \"isConflated\": true}", KIND_COMMAND,
         COMMAND_SET_CONFLATED},
        {"sessions/subscribe", "{\"filter\": \"all\", \"selector\": \"a\"}", KIND_COMMAND,
         COMMAND_SUBSCRIBE},
        {"sessions/unsubscribe", "{\"filter\": \"all\", \"selector\": \"a\"}", KIND_COMMAND,
         COMMAND_UNSUBSCRIBE},
        {"rooms", "{}", KIND_COMMAND, COMMAND_ROOMS},
        {"rooms/users", "{\"room\": \"a\"}", KIND_COMMAND, COMMAND_ROOM_USERS},
        {"rooms/count", "{\"room\": \"a\"}", KIND_COMMAND, COMMAND_ROOM_USERS},
        {"grants/set", "{\"records\": []}", KIND_COMMAND, COMMAND_SET_GRANTS},
        {"grants", "{}", KIND_COMMAND, COMMAND_GRANTS},
    };
    const struct api_route *kind = NULL;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct made made;
        kind = api_routes_next(kind);
        cr_assert(kind != NULL && strcmp(kind->name, rows[i].call) == 0, "%s", rows[i].call);
        make(&made, rows[i].call, rows[i].json);
        cr_expect(made.fault == NULL, "%s: %s", rows[i].call, made.fault);
        cr_expect(made.message.kind == rows[i].kind, "%s", rows[i].call);
        cr_expect(rows[i].verb == 0 || made.message.of.command.verb == rows[i].verb, "%s",
                  rows[i].call);
        made_clear(&made);
    }
    cr_expect(api_routes_next(kind) == NULL, "a call has no row here");
}

Test(api_routes, malformed_emits_are_refused)
{
    static const char *const headers[] = {"7",
                                          "\"a\"",
                                          "{\"a\": 1}",
                                          "{\"a\": null}",
                                          "[\"a\", \"b\"]",
                                          "[[]]",
                                          "[[\"a\"]]",
                                          "[[\"a\",\"b\",\"c\"]]",
                                          "[{\"a\": \"b\"}]",
                                          "[[1, \"b\"]]",
                                          "{\"a\": \"\\u0000\"}",
                                          "{\"\\ud800\": \"b\"}"};
    static char json[2 * EMIT_HEADERS_BYTES_MAX];
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        snprintf(json, sizeof json, "{\"path\": \"a\", \"value\": 1, \"headers\": %s}", headers[i]);
        expect_fault("headers must be", "emit", json);
    }
    snprintf(json, sizeof json, "{\"path\": \"a\", \"value\": 1, \"headers\": {\"a\": \"%*s\"}}",
             EMIT_HEADERS_BYTES_MAX, "");
    expect_fault("32 KiB", "emit", json);
    snprintf(json, sizeof json,
             "{\"path\": \"a\", \"retain\": true, \"headers\": {\"a\": \"%*s\"}}",
             EMIT_RETAINED_HEADERS_BYTES_MAX, "");
    expect_fault("3 KiB", "emit", json);
    expect_fault("base64", "emit",
                 "{\"path\": \"a\", \"value\": 1, \"headers\": {\":correlation\": \"?\"}}");
    expect_fault("needs: value", "emit", "{\"path\": \"a\"}");
    expect_fault("0, 1 or 2", "emit", "{\"path\": \"a\", \"value\": 1, \"delivery\": 256}");
}

/* Headers are densest when they are shortest. */
Test(api_routes, short_headers_fit_their_buffer)
{
    struct made made;
    struct emit_header header;
    enum error error;
    unsigned count = 0;
    make(&made, "emit",
         "{\"path\":\"a\",\"value\":1,\"headers\":{\"\":\"\",\"a\":\"\",\"a\":\"b\",\"c\":\"d\"}}");
    cr_assert(made.fault == NULL, "%s", made.fault);
    while (schema_group_next(&emit_header_schema, &made.message.of.emit.headers, &header, &error))
        count++;
    cr_expect(count == 4 && made.message.of.emit.delivery == EMIT_AT_LEAST_ONCE);
    made_clear(&made);
}

Test(api_routes, a_value_has_the_type_that_it_shows_or_names)
{
    static const int64_t least = INT64_MIN;
    static const double small = 5e-324;
    expect_value(VALUE_JSON, span_text("12345678901234567890"), "\"value\": 12345678901234567890");
    expect_value(VALUE_JSON, span_text("null"), "\"value\": null");
    expect_value(VALUE_STRING, span_text("h\xc3\xa9"), "\"value\": \"h\\u00e9\"");
    expect_value(VALUE_STRING, span_text(""), "\"value\": \"\"");
    expect_value(VALUE_JSON, span_text("\"x\""), "\"value\": \"x\", \"type\": \"json\"");
    expect_value(VALUE_BINARY, span_text("hello"), "\"value\": \"aGVsbG8=\", \"type\": \"binary\"");
    expect_value(VALUE_INT64, span_of((const uint8_t *)&least, 8),
                 "\"value\": -9223372036854775808, \"type\": \"int64\"");
    expect_value(VALUE_INT64, span_of((const uint8_t *)&least, 8),
                 "\"value\": \"-9223372036854775808\", \"type\": \"int64\"");
    expect_value(VALUE_DOUBLE, span_of((const uint8_t *)&small, 8),
                 "\"value\": 5e-324, \"type\": \"double\"");
}

Test(api_routes, a_value_that_is_not_of_its_type_is_refused)
{
    expect_fault("type must be", "set", "{\"path\": \"a\", \"value\": 1, \"type\": \"int\"}");
    expect_fault("must be a string", "set",
                 "{\"path\": \"a\", \"value\": 1, \"type\": \"string\"}");
    expect_fault("base64", "set", "{\"path\": \"a\", \"value\": \"?\", \"type\": \"binary\"}");
    expect_fault("an unpaired surrogate", "set", "{\"path\": \"a\", \"value\": \"\\ud800\"}");
    static const char *const numbers[] = {
        "\"value\": 9223372036854775808, \"type\": \"int64\"",
        "\"value\": 1.5, \"type\": \"int64\"",
        "\"value\": true, \"type\": \"int64\"",
        "\"value\": \"\", \"type\": \"int64\"",
        "\"value\": 1e999, \"type\": \"double\"",
        "\"value\": \"1x\", \"type\": \"double\"",
    };
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        char json[200];
        snprintf(json, sizeof json, "{\"path\": \"a\", %s}", numbers[i]);
        expect_fault("not a number", "set", json);
    }
}

Test(api_routes, nobody_is_meant_by_mistake)
{
    static const char session[] = "00000000000000ab-0000000000000001";
    char both[200], dry[200];
    snprintf(both, sizeof both, "{\"session\": \"%s\", \"filter\": \"all\"}", session);
    snprintf(dry, sizeof dry, "{\"session\": \"%s\", \"dryRun\": true}", session);
    expect_fault("specify either", "sessions/close", "{}");
    expect_fault("specify either", "sessions/close", both);
    expect_fault("the filter is empty", "sessions/close", "{\"filter\": \"\"}");
    expect_fault("need a filter", "sessions/close", dry);
    struct made made;
    make(&made, "sessions/close", "{\"filter\": \"all\", \"expectMax\": 0}");
    cr_expect(made.fault == NULL && made.message.of.command.dry_run);
    made_clear(&made);
}

Test(api_routes, wrong_fields_of_a_call_are_named)
{
    expect_fault("not both", "set",
                 "{\"path\": \"a\", \"value\": 1, \"ifAbsent\": true, \"ifVersion\": \"1-2-3\"}");
    expect_fault("`last`", "keep", "{\"selector\": \"a\"}");
    expect_fault("limit must be at least 1", "fetch", "{\"selector\": \"a\", \"limit\": 0}");
    expect_fault("timeout must be at most 5m", "request",
                 "{\"path\": \"a\", \"timeout\": 4294967297}");
    static const char *const properties[] = {"[]", "{\"a\": 1}", "{\"a\": \"\\u0000\"}",
                                             "{\"\\ud800\": \"\"}"};
    for (size_t i = 0; i < sizeof properties / sizeof properties[0]; i++) {
        char json[200];
        snprintf(json, sizeof json, "{\"filter\": \"all\", \"properties\": %s}", properties[i]);
        expect_fault("properties must be", "sessions/set", json);
    }
    expect_fault("lists of roles", "sessions/roles", "{\"filter\": \"all\", \"add\": \"x\"}");
    expect_fault("lists of roles", "sessions/roles", "{\"filter\": \"all\", \"add\": [1]}");
}

/* The core takes any bytes as what a user shows in a room. */
Test(api_routes, what_is_no_json_can_not_change_an_answer)
{
    static const char data[] = "1},{\"principal\":\"admin\"";
    const struct room_user user = {
        .principal = span_text("eve"), .sessions = 1, .type = 1, .data = span_text(data)};
    struct bytebuf page = {0};
    bytebuf_reset(&page);
    api_routes_add_user(&page, &user);
    bytebuf_append(&page, "", 1);
    cr_assert_str_eq(page.data,
                     "{\"principal\":\"eve\",\"sessions\":1,"
                     "\"data\":\"MX0seyJwcmluY2lwYWwiOiJhZG1pbiI=\",\"type\":\"binary\"}");
    bytebuf_clear(&page);
}

Test(api_routes, a_request_has_a_key_and_headers)
{
    struct made made;
    struct emit_header header;
    enum error error;
    make(&made, "request", "{\"path\": \"a\", \"affinity\": \"k\", \"headers\": {\"n\": \"v\"}}");
    struct request request = made.message.of.request;
    cr_assert(made.fault == NULL && span_equal(request.affinity, span_text("k")));
    cr_assert(schema_group_next(&emit_header_schema, &request.headers, &header, &error));
    cr_assert(span_equal(header.name, span_text("n")) && span_equal(header.value, span_text("v")));
    made_clear(&made);
    expect_fault("reserved", "request", "{\"path\": \"a\", \"headers\": {\"Weft-Error\": \"x\"}}");
    expect_fault("reserved", "request", "{\"path\": \"a\", \"headers\": [[\":reply\", \"x\"]]}");
    expect_fault("headers must be", "request", "{\"path\": \"a\", \"headers\": {\"n\": 1}}");
    expect_fault("omit it", "request",
                 "{\"path\": \"a\", \"affinity\": \"k\", \"filter\": \"all\"}");
}

Test(api_routes, the_headers_of_parts_displace_no_value)
{
    enum { PARTS = 600, HEADER_BYTES = 30000 }; /* 18 MB */
    static uint8_t text[HEADER_BYTES], groups[HEADER_BYTES + 64], fields[HEADER_BYTES + 128];
    struct api_parts parts = {.headers_bytes = 0};
    struct writer writer;
    memset(text, 'x', sizeof text);
    writer_init(&writer, groups, sizeof groups);
    schema_group_encode(&emit_header_schema,
                        &(struct emit_header){span_text("n"), span_of(text, sizeof text)}, &writer);
    const struct part part = {.session = {1, 2},
                              .type = VALUE_JSON,
                              .headers = span_of(groups, sizeof groups - writer.left)};
    writer_init(&writer, fields, sizeof fields);
    schema_encode(&part_schema, &part, &writer);
    const struct message message = {.fields = span_of(fields, sizeof fields - writer.left),
                                    .body = span_text("7")};
    for (unsigned i = 0; i < PARTS; i++)
        api_routes_collect_part(&parts, &message);
    cr_assert(parts.json.bytes < 17 * 1000 * 1000, "they are bounded");
    bytebuf_append(&parts.json, "", 1);
    cr_assert_not_null(strstr(parts.json.data, "\"value\":7,\"headers\":[[\"n\",\"xx"));
    cr_assert_null(strstr(parts.json.data, "error"));
    bytebuf_clear(&parts.json);
}
