/* test_auth_claims.c - where claims come from and where they cannot, and long credentials. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/mesh/tenants.h"

TestSuite(auth_claims, .init = cluster_begin, .fini = cluster_end);

static const char token[] = "eyJhbGciOiJFUzI1NiJ9.e30.c2ln";
static const char acme[] = "{\"team\":[\"acme\"]}";

static void allow_with_claims(uint32_t handler, const char *claims)
{
    const struct message *asked = cluster_find(handler, KIND_AUTHENTICATE, 0);
    const struct decision decision = {.code = DECISION_ALLOW, .claims = tenants_groups("", claims)};
    cr_assert_not_null(asked);
    uint64_t number = asked->correlation;
    cluster_forget(handler);
    cluster_say(handler, KIND_DECISION, number, &decision_schema, &decision, (struct span){0});
}

Test(auth_claims, come_from_a_handler_on_any_node)
{
    visitors_city(2, "anonymous,handler:corporate");
    uint32_t handler = visitors_handler(0, "corporate");
    for (uint32_t node = 0; node < 2; node++) {
        uint32_t ada = visitors_hello(node, "ada", "lovelace");
        allow_with_claims(handler, "team=acme");
        cr_assert_eq(visitors_answer(ada), ERROR_OK);
        cr_expect_str_eq(visitors_property(ada, "$Claims"), acme);
        visitors_reauthenticate(ada, 9, "ada", "lovelace");
        allow_with_claims(handler, "");
        cr_expect_null(visitors_property(ada, "$Claims"), "each login replaces them");
    }
}

Test(auth_claims, do_not_come_from_offered_echoed_or_changed_properties)
{
    static const char forged[] = "team=acme $Claims={\"team\":[\"acme\"]} $Claims.team=acme";
    cluster_nodes[0].config.trusts_anonymous = true;
    visitors_city(1, "anonymous,handler:corporate");
    uint32_t handler = visitors_handler(0, "corporate");
    uint32_t guest = visitors_hello_with(0, "", "", tenants_groups("", forged));
    uint32_t eve = visitors_hello_with(0, "eve", "x", tenants_groups("", forged));
    cr_expect_not(visitors_was_shown(handler, "$Claims", acme));
    visitors_say_decision(handler, cluster_find(handler, KIND_AUTHENTICATE, 0)->correlation,
                          DECISION_ALLOW, tenants_groups("", forged));
    cr_assert(visitors_answer(guest) == ERROR_OK && visitors_answer(eve) == ERROR_OK);
    const struct command set = {.verb = COMMAND_SET_PROPERTIES,
                                .session = cluster_clients[eve].session};
    cluster_say(handler, KIND_COMMAND, 9, &command_schema, &set, tenants_groups("", forged));
    cr_expect_str_eq(visitors_property(eve, "team"), "acme");
    cr_expect_null(visitors_property(eve, "$Claims"));
    cr_expect_null(visitors_property(guest, "$Claims"));
}

Test(auth_claims, of_a_token_are_replaced_in_full_by_each_renewal)
{
    visitors_city(1, "jwt");
    uint32_t ada = tenants_login(0, "ada", "member", "team=beta org=7");
    tenants_renew(ada, "ada", "member", "team=acme");
    cr_expect_str_eq(visitors_property(ada, "$Claims"), acme);
    tenants_renew(ada, "ada", "member", "team=acme");
    cr_expect_str_eq(visitors_property(ada, "$Claims"), acme);
    tenants_renew(ada, "ada", "member", "");
    cr_expect_null(visitors_property(ada, "$Claims"));
}

Test(auth_claims, that_are_invalid_are_dropped_and_logged)
{
    visitors_city(1, "jwt");
    (void)tenants_login(0, "ada", "member", "team=acme");
    cr_expect_not(cluster_heard(0, NOTICE_CLAIMS_DROPPED));
    uint32_t bob = tenants_login(0, "bob", "member", "team=** team=acme org=+");
    cr_expect(cluster_heard(0, NOTICE_CLAIMS_DROPPED));
    cr_expect_str_eq(visitors_property(bob, "$Claims"), acme);
}

Test(auth_claims, beyond_4_kib_deny_the_login)
{
    static char claims[8192];
    size_t bytes = 0;
    for (unsigned i = 0; i < 20; i++)
        bytes += (size_t)snprintf(&claims[bytes], sizeof claims - bytes, "team=%0250u ", i);
    visitors_city(1, "jwt,allow");
    uint32_t ada = visitors_hello(0, "", token);
    tenants_verify("ada", "member", claims);
    cr_expect_eq(visitors_answer(ada), ERROR_ACCESS_DENIED);
    cr_expect_not_null(strstr(cluster_said(0, NOTICE_LOGIN_DENIED), "|jwt"));
}

Test(auth_claims, a_token_without_keys_is_refused_for_now_and_is_no_failure)
{
    struct client_refused refused;
    visitors_city(1, "jwt,allow");
    uint32_t ada = visitors_hello(0, "", token);
    cluster_check_token(0, MESH_PASSWORD_NOT_READY, span_text("no keys yet"), 0);
    const struct message *message = cluster_find(ada, KIND_REFUSED, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
    cr_expect(refused.code == ERROR_NOT_READY &&
              span_equal(refused.text, span_text("no keys yet")));
    cr_expect_eq(cluster_nodes[0].logins_failed, 0);
}

Test(auth_claims, credentials_beyond_4_kib_neither_reach_nor_bypass_a_handler)
{
    static char padded[PASSWORD_BYTES_MAX + 2];
    memset(padded, 'x', PASSWORD_BYTES_MAX + 1);
    visitors_city(1, "anonymous,handler:corporate,allow");
    uint32_t handler = visitors_handler(0, "corporate");
    uint32_t eve = visitors_hello(0, "eve", padded);
    const struct span refusal = cluster_find(eve, KIND_REFUSED, 1)->fields;
    cr_expect_not_null(memmem(refusal.data, refusal.bytes, "4 KiB", 5));
    cr_expect_eq(visitors_answer(eve), ERROR_ACCESS_DENIED);
    cr_expect_eq(cluster_letters(handler, KIND_AUTHENTICATE), 0);
    (void)visitors_hello(0, "ada", padded + 1);
    cr_expect_eq(visitors_asked(handler).credentials.bytes, PASSWORD_BYTES_MAX);
}
