/* test_durable_restored_denials.c - a client that loses access while it fails over learns of the
 * denial, and does not take the topics for removed. */
#include "mesh/loop/core.h"
#include "mesh/sessions/session_grants.h"
#include "tests/unit/mesh/emit/emitters.h"
#include "tests/unit/mesh/grants/grantees.h"

static struct returner ada;

static void begin()
{
    grantees_begin(1);
    grantees_start();
    grantees_set(0, "ada 1 channel=7");
    (void)pubsub_set(grantees_backends[0], "ch/7", "1");
    ada = grantees_login(2, "ada");
    cr_assert(grantees_subscribe(ada.connection, "ch/7"));
    cr_assert(grantees_subscribe(ada.connection, "ch/+"));
    cluster_wait_ms(1000);
    cluster_forget(ada.connection);
}

TestSuite(restored_denials, .init = begin, .fini = cluster_end);

static void permit(uint32_t node, bool reads)
{
    static const struct mesh_permission entries[] = {{"*", "update:x"}, {"*", "read:ch/**"}};
    cluster_nodes[node].config.permissions = &entries[reads];
    cluster_nodes[node].config.permissions_count = 1;
    cluster_tell(grantees_backends[node], MESH_RECONFIGURED);
    cluster_wait_ms(500);
}

static void restore(const char *selector)
{
    const struct subscription fields = {
        .selector = span_text(selector), .restores = true, .wants_end = true};
    cluster_wait_ms(100);
    cluster_forget(ada.connection);
    cluster_say(ada.connection, KIND_SUBSCRIBE, 1, &subscription_schema, &fields, (struct span){});
    cluster_wait_ms(100);
}

Test(restored_denials, a_path_is_reported_and_stays_subscribed)
{
    struct unsubscribed notice;
    cluster_crash(2);
    cluster_wait_ms(4000);
    grantees_set(0, "ada 2");
    returners_move(&ada, 1);
    restore("ch/7");
    const struct message *message = cluster_find(ada.connection, KIND_UNSUBSCRIBED, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&unsubscribed_schema, message->fields, &notice), ERROR_OK);
    cr_assert(span_equal(notice.path, span_text("ch/7")));
    cr_assert_eq(notice.reason, UNSUBSCRIBED_AUTHORIZATION);
    EXPECT(ada.connection, "done gone end");
    grantees_set(0, "ada 3 channel=7");
    cluster_wait_ms(100);
    EXPECT(ada.connection, "ch/7:=1");
}

Test(restored_denials, a_wildcard_ends_with_an_error_if_the_notices_may_be_lost)
{
    (void)pubsub_set(grantees_backends[0], "ch/8", "2");
    permit(1, false);
    permit(2, false);
    returners_move(&ada, 1);
    restore("ch/+");
    EXPECT(ada.connection, "ACCESS_DENIED");
    permit(1, true);
    EXPECT(ada.connection, "ch/7:=1");
}

Test(restored_denials, a_wildcard_stays_if_its_client_has_confirmed_the_notices)
{
    for (uint32_t node = 0; node < 3; node++)
        permit(node, false);
    cr_assert_eq(cluster_letters(ada.connection, KIND_PING), 1);
    cluster_say(ada.connection, KIND_PONG, 0, nullptr, nullptr, (struct span){});
    returners_move(&ada, 1);
    restore("ch/+");
    EXPECT(ada.connection, "done end");
    permit(1, true); /* it receives the topics again, so the next denial needs new notices */
    returners_move(&ada, 0);
    restore("ch/+");
    EXPECT(ada.connection, "ACCESS_DENIED");
}

Test(restored_denials, suspended_grants_postpone_the_restoration)
{
    returners_move(&ada, 1);
    session_grants_suspend(cluster_nodes[1].mesh->sessions, true);
    restore("ch/7");
    EXPECT(ada.connection, "NOT_READY");
}
