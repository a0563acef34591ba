/* test_grants.c - grant records and explanations survive encoding, and bad arguments are named. */
#include <criterion/criterion.h>

#include <stdlib.h>
#include <string.h>

#include "client/weft_auth.h"
#include "tests/unit/client/node.h"

static struct weft_client *client;

static void begin(void)
{
    node_straw_up();
    client = node_straw_session();
}

static void end(void)
{
    weft_destroy(&client);
    node_straw_down();
}

TestSuite(grants, .init = begin, .fini = end);

static bool is(struct weft_text text, const char *wanted)
{
    return span_equal(span_of(text.data, text.bytes), span_text(wanted));
}

static void expect_rejection(const struct weft_result *result, const char *reason)
{
    cr_assert_eq(result->error, WEFT_INVALID_ARGUMENT, "%s", reason);
    cr_assert_not_null(strstr(weft_last_mistake(client), reason), "%s", weft_last_mistake(client));
    cr_assert(is(result->text, weft_last_mistake(client)));
}

Test(grants, records_are_written_and_listed_by_page)
{
    const char *const channels[] = {"7", "9"}, *const teams[] = {"acme"};
    const struct weft_grant grants[] = {{"channel", channels, 2}, {"team", teams, 1}};
    const struct weft_grant_record records[] = {{"ada", UINT64_C(1) << 52, grants, 2},
                                                {"bob", 1, NULL, 0}};
    struct weft_grant_record_row record;
    struct weft_grant_row grant;
    struct weft_text value;
    const struct weft_result *result = weft_set_grants_wait(client, records, 2, 0);
    cr_assert(result->error == WEFT_OK && result->applied == 2 && result->rows.bytes == 0);

    result = weft_grants_wait(client, NULL, NULL, 1, 0);
    struct weft_rows rows = result->rows;
    cr_assert(result->total == 2 && !result->is_complete);
    cr_assert(weft_next_grant_record(&rows, &record) && is(record.principal, "ada"));
    cr_assert_eq(record.revision, UINT64_C(1) << 52);
    cr_assert(weft_next_grant(&record.grants, &grant) && is(grant.name, "channel"));
    cr_assert(weft_next_grant_value(&grant.values, &value) && is(value, "7"));
    cr_assert(weft_next_grant_value(&grant.values, &value) && is(value, "9"));
    cr_assert_not(weft_next_grant_value(&grant.values, &value));
    cr_assert(weft_next_grant(&record.grants, &grant) && is(grant.name, "team"));
    cr_assert(weft_next_grant_value(&grant.values, &value) && is(value, "acme"));
    cr_assert_not(weft_next_grant(&record.grants, &grant));

    result = weft_grants_wait(client, NULL, "ada", 1, 0);
    rows = result->rows;
    cr_assert(result->is_complete && weft_next_grant_record(&rows, &record));
    cr_assert(is(record.principal, "bob") && !weft_next_grant(&record.grants, &grant));

    const struct weft_grant_record older = {"ada", 5, NULL, 0};
    result = weft_set_grants_wait(client, &older, 1, 0);
    rows = result->rows;
    cr_assert(result->error == WEFT_OK && result->applied == 0);
    cr_assert(weft_next_grant_record(&rows, &record) && record.revision == UINT64_C(1) << 52);
}

Test(grants, records_that_cannot_be_encoded_are_rejected)
{
    const char *const missing[] = {"7", NULL}, *const latin1[] = {"\xe4"};
    const struct weft_grant grants[] = {
        {"a", missing, 2}, {"a", latin1, 1}, {"a", NULL, 1}, {NULL, missing, 1}};
    struct weft_grant_record record = {NULL, 1, NULL, 1};
    expect_rejection(weft_set_grants_wait(client, NULL, 1, 0), "1 to 1000");
    expect_rejection(weft_set_grants_wait(client, &record, 0, 0), "1 to 1000");
    expect_rejection(weft_set_grants_wait(client, &record, 1001, 0), "1 to 1000");
    expect_rejection(weft_set_grants_wait(client, &record, 1, 0), "principal is NULL");
    record.principal = "ada";
    expect_rejection(weft_set_grants_wait(client, &record, 1, 0), "grant 0 of 'ada'");
    for (size_t i = 0; i < sizeof grants / sizeof grants[0]; i++) {
        record.grants = &grants[i];
        expect_rejection(weft_set_grants_wait(client, &record, 1, 0), "grant 0 of 'ada'");
    }
    record.grants_count = 0;
    cr_assert_eq(straw.auth.records_bytes, 0);
}

Test(grants, an_overflow_at_any_level_is_rejected)
{
    char *half = calloc(1, 600 * 1024);
    cr_assert_not_null(half);
    memset(half, 'x', 600 * 1024 - 1);
    const char *const values[] = {half, half};
    const struct weft_grant two = {"a", values, 2}, ones[] = {{"a", values, 1}, {"b", values, 1}};
    const struct weft_grant_record records[] = {
        {"ada", 1, &two, 1}, {"ada", 1, ones, 2}, {"ada", 1, ones, 1}, {"bob", 1, ones, 1}};
    expect_rejection(weft_set_grants_wait(client, &records[0], 1, 0), "exceed 1 MiB");
    expect_rejection(weft_set_grants_wait(client, &records[1], 1, 0), "exceed 1 MiB");
    expect_rejection(weft_set_grants_wait(client, &records[2], 2, 0), "exceed 1 MiB");
    free(half);
}

Test(grants, a_listing_takes_the_longest_principals_and_no_empty_one)
{
    char name[PRINCIPAL_BYTES_MAX + 2] = "";
    memset(name, 'x', PRINCIPAL_BYTES_MAX + 1);
    cr_assert_eq(weft_grants_wait(client, name + 1, name + 1, 0, 0)->error, WEFT_OK);
    expect_rejection(weft_grants_wait(client, name, NULL, 0, 0), "more than 256 bytes");
    expect_rejection(weft_grants_wait(client, NULL, name, 0, 0), "more than 256 bytes");
    expect_rejection(weft_grants_wait(client, "", NULL, 0, 0), "empty");
}

Test(grants, an_explanation_is_about_the_caller_a_session_or_a_login)
{
    const struct weft_property claims[] = {{"team", "acme"}, {"team", "12"}};
    const struct weft_subject session = {.session = {1, 2}}, anonymous = {.principal = NULL};
    const struct weft_subject login = {
        .principal = "ada", .roles = "member,eu", .claims = claims, .claims_count = 2};
    struct weft_explanation_row row;
    struct weft_rows rows = weft_explain_wait(client, "view_mesh", NULL, NULL, 0)->rows;
    cr_assert(weft_next_explanation(&rows, &row) && !row.is_allowed);
    cr_assert_str_eq(straw.auth.question, "view_mesh");
    cr_assert_eq(weft_explain_wait(client, "read", "/a/b", &session, 0)->error, WEFT_OK);
    cr_assert_str_eq(straw.auth.question, "read a/b session");
    cr_assert_eq(weft_explain_wait(client, "read", "a", &anonymous, 0)->error, WEFT_OK);
    cr_assert_str_eq(straw.auth.question, "read a as");
    rows = weft_explain_wait(client, "read", "a/b", &login, 0)->rows;
    cr_assert_str_eq(straw.auth.question, "read a/b as ada member eu team=acme team=12");
    cr_assert(weft_next_explanation(&rows, &row) && row.is_allowed && is(row.principal, "ada"));
    cr_assert(is(row.roles, "member,eu") && is(row.details, "  member  read:a/**\n"));
}

Test(grants, an_invalid_question_is_rejected)
{
    const struct weft_subject both = {.session = {1, 2}, .roles = "member"};
    const struct weft_subject role = {.roles = "\xe4"}, claim = {.claims_count = 1};
    expect_rejection(weft_explain_wait(client, NULL, NULL, NULL, 0), "permission is NULL");
    expect_rejection(weft_explain_wait(client, "\xe4", NULL, NULL, 0), "permission is not valid");
    expect_rejection(weft_explain_wait(client, "read", "a", &both, 0), "either a session");
    expect_rejection(weft_explain_wait(client, "read", "a", &role, 0), "role");
    expect_rejection(weft_explain_wait(client, "read", "a", &claim, 0), "claim 0");
    cr_assert_eq(weft_explain_wait(client, "read", "a//b", NULL, 0)->error, WEFT_INVALID_PATH);
    cr_assert_str_eq(straw.auth.question, "");
}
