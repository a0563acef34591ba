/* test_permission_recheck_builtins.c - a changed grant reaches existing subscriptions also if a
 * built-in variable precedes it in the rule. Such a variable has no list of values, so a search
 * that expands it into its values would find no path at all. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/tenants.h"
#include "tests/unit/mesh/topics/pubsub.h"

TestSuite(permission_recheck_builtins, .init = cluster_begin, .fini = cluster_end);

/* Opens a session of the principal ada with the name `phone`. */
static uint32_t log_in(void)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .credentials = span_text("eyJhbGciOiJFUzI1NiJ9.e30.c2ln"),
                                       .name = span_text("phone")};
    uint32_t client = cluster_connect(1);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    tenants_verify("ada", "member", "");
    cluster_wait_ms(100);
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

/* Moves a subscriber's grant from channel 7 to channel 9 under that rule. Requires that it receives
 * the value of the one, and loses the other. */
static void expect_subscription_follows_grant(const char *rule)
{
    static struct mesh_permission permissions[] = {{"backend", "*"}, {"member", NULL}};
    struct pubsub_event gained, lost;
    permissions[1].entry = rule;
    tenants_configure(permissions, 2);
    pubsub_open();
    uint32_t backend = tenants_login(0, "backend", "backend", "");
    cr_assert_eq(pubsub_set(backend, "phone/7", "seven").code, ERROR_OK);
    cr_assert_eq(pubsub_set(backend, "phone/9", "nine").code, ERROR_OK);
    tenants_grant(backend, "ada", "channel=7");
    uint32_t ada = log_in();
    cr_assert_eq(pubsub_subscribe(ada, "+/+"), ERROR_OK);
    cluster_wait_ms(50);
    cr_assert_eq(pubsub_event_count(ada), 1);
    cluster_forget(ada);

    tenants_grant(backend, "ada", "channel=9");
    cluster_wait_ms(50);
    cr_assert_eq(pubsub_event_count(ada), 2, "%zu events", pubsub_event_count(ada));
    cr_assert(pubsub_event(ada, 0, &gained) && pubsub_event(ada, 1, &lost));
    cr_assert_str_eq(gained.value, "nine");
    cr_assert_str_eq(lost.path, "phone/7");
    cr_assert(lost.is_end && lost.ended.reason == UNSUBSCRIBED_AUTHORIZATION);
}

Test(permission_recheck_builtins, a_subscription_follows_a_grant_behind_any_unreserved_segment)
{
    expect_subscription_follows_grant("read:*{unreserved}/*{grant.channel}");
}

Test(permission_recheck_builtins, a_subscription_follows_a_grant_behind_the_sessions_name)
{
    expect_subscription_follows_grant("read:*{name}/*{grant.channel}");
}
