/* test_durable_restoration.c - a session restores what it held outside of rate limits and quotas,
 * whatever has moved it, and gains nothing else. All clients belong to one tenant. */
#include <stdio.h>

#include "mesh/sessions/restoration.h"
#include "proto/event.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

enum { SUBSCRIPTIONS = 4, SETUPS = SUBSCRIPTIONS + 7, BURST = 1000 };

static struct mesh_quota quota;

static void begin(void)
{
    quota = (struct mesh_quota){"*", "", {.subscriptions = SUBSCRIPTIONS, .calls = 1}};
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        struct mesh_config *config = &cluster_nodes[node].config;
        config->session_reconnect_ms = RETURNER_RECONNECT_MS;
        config->rate = (struct mesh_rate){.calls = 1, .bytes = 1 << 20};
        config->quotas = &quota;
        config->quotas_count = 1;
        config->drain_limit_ms = 20000;
    }
    devices_start(2);
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(restoration, .init = begin, .fini = end);

static void subscribe(uint32_t client, uint64_t number, const char *selector, bool is_emitted)
{
    const struct subscription fields = {.selector = span_text(selector), .emitted = is_emitted};
    cluster_say(client, KIND_SUBSCRIBE, number, &subscription_schema, &fields, (struct span){0});
}

/* Waits for that many answers, and returns how many are DONE. */
static size_t count_done(uint32_t client, size_t answers)
{
    for (int i = 0;
         cluster_letters(client, KIND_DONE) + cluster_letters(client, KIND_ERROR) < answers; i++) {
        cr_assert_lt(i, 1000);
        cluster_wait_ms(10);
    }
    size_t done = cluster_letters(client, KIND_DONE);
    cluster_forget(client);
    return done;
}

/* Sends one registration or subscription of each kind, and returns how many were accepted. */
static size_t set_up(uint32_t client)
{
    static const uint8_t kinds[] = {HANDLER_REQUEST, HANDLER_MISSING_TOPIC, HANDLER_DIRECT,
                                    HANDLER_ROOM};
    const struct listen listens[] = {{.what = LISTEN_SESSION, .filter = span_text("a is 'b'")},
                                     {.what = LISTEN_MEMBER},
                                     {.what = LISTEN_ROOM, .room = span_text("desk")}};
    uint64_t number = 10;
    cluster_forget(client);
    for (size_t i = 0; i < sizeof kinds; i++) {
        const struct registration fields = {.kind = kinds[i], .path = span_text("desk")};
        cluster_say(client, KIND_REGISTER, ++number, &registration_schema, &fields,
                    (struct span){0});
    }
    for (size_t i = 0; i < sizeof listens / sizeof listens[0]; i++)
        cluster_say(client, KIND_LISTEN, ++number, &listen_schema, &listens[i], (struct span){0});
    subscribe(client, ++number, "a", false);
    subscribe(client, ++number, "b", false);
    subscribe(client, ++number, "c", false);
    subscribe(client, ++number, "d", true);
    return count_done(client, SETUPS);
}

static bool may_subscribe(uint32_t client, const char *selector)
{
    cluster_forget(client);
    subscribe(client, 99, selector, false);
    return count_done(client, 1) == 1;
}

/* Uses up the tenant's burst of setups on a node. A session with a handler is refused at once. */
static void exhaust_rate(uint32_t node)
{
    const struct registration direct = {.kind = HANDLER_DIRECT, .path = span_text("other")};
    uint32_t client = cluster_open(node, NULL, NULL);
    cluster_clients[client].discards = true;
    for (uint64_t i = 0; i <= BURST; i++)
        cluster_say(client, KIND_REGISTER, 10 + i, &registration_schema, &direct, (struct span){0});
    cr_assert_gt(cluster_count(node, COUNTER_calls_over_limit), 0);
}

/* Uses up the tenant's subscriptions on a node. */
static void exhaust_quota(uint32_t node)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    for (char selector[] = "0"; selector[0] < '0' + SUBSCRIPTIONS; selector[0]++)
        cr_assert(may_subscribe(client, selector));
    cr_assert_not(may_subscribe(client, "more"));
}

static uint32_t open_durable(void)
{
    uint32_t device = devices_open(0, DURABLE());
    cr_assert_eq(set_up(device), SETUPS);
    cluster_wait_ms(500);
    return device;
}

/* Requires that the client gets back all that it held at an exhausted node, and no more. */
static void expect_restored(uint32_t client)
{
    cr_assert_eq(set_up(client), SETUPS);
    cr_assert_not(may_subscribe(client, "more"));
}

static void expect_durable_restored(uint32_t node)
{
    exhaust_rate(node);
    expect_restored(devices_resume(node, DURABLE()));
}

static void move_unnamed(bool crashes)
{
    struct returner returner = returners_open(0, "fx");
    cr_assert_eq(set_up(returner.connection), SETUPS);
    exhaust_quota(1);
    cluster_wait_ms(500);
    if (crashes) {
        cluster_crash(0);
        cluster_wait_ms(9000);
    } else {
        cluster_tell(cluster_connect(0), MESH_DRAIN);
    }
    exhaust_rate(1);
    returners_move(&returner, 1);
    expect_restored(returner.connection);
}

Test(restoration, of_an_unnamed_session_in_a_drain)
{
    move_unnamed(false);
}

Test(restoration, of_an_unnamed_session_after_a_crash)
{
    move_unnamed(true);
}

Test(restoration, of_a_durable_session_at_its_own_node)
{
    cluster_disconnect(open_durable());
    expect_durable_restored(0);
}

Test(restoration, of_a_durable_session_after_a_drain)
{
    (void)open_durable();
    exhaust_quota(1);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(8000);
    expect_durable_restored(1);
}

Test(restoration, of_a_durable_session_after_a_crash)
{
    (void)open_durable();
    exhaust_quota(1);
    cluster_crash(0);
    devices_await_adoption(1);
    expect_durable_restored(1);
}

Test(restoration, of_a_durable_session_after_a_restart_from_files)
{
    (void)open_durable();
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    cluster_crash(1);
    cluster_disks_restore(0, 0);
    cluster_wait_ms(15000);
    cr_assert_not(may_subscribe(cluster_open(0, NULL, NULL), "more"), "the quota is reserved");
    expect_durable_restored(0);
}

Test(restoration, exempts_no_more_calls_than_the_session_held)
{
    cluster_disconnect(open_durable());
    exhaust_rate(0);
    uint32_t device = devices_resume(0, DURABLE());
    cr_assert_eq(set_up(device), SETUPS);
    uint64_t refused = cluster_count(0, COUNTER_calls_over_limit);
    cr_assert_not(may_subscribe(device, "a"));
    cr_assert_eq(cluster_count(0, COUNTER_calls_over_limit), refused + 1);
}

Test(restoration, is_not_exempt_for_a_client_that_reconnects_in_a_loop)
{
    uint32_t device = open_durable();
    for (uint32_t i = 1; i <= RESTORATIONS_BURST + 2; i++) {
        cluster_disconnect(device);
        if (i > RESTORATIONS_BURST)
            exhaust_rate(i % 2);
        device = devices_resume(i % 2, DURABLE());
        if (i > RESTORATIONS_BURST) /* two may pass by waiting for the limit */
            cr_assert_leq(set_up(device), 2, "move %u", i);
        else
            cr_assert_eq(set_up(device), SETUPS, "move %u", i);
    }
}

/* Otherwise each session could fill the quota in turn, and all could then return together. */
Test(restoration, reserves_the_quota_until_it_is_over)
{
    cluster_disconnect(open_durable());
    uint32_t other = cluster_open(0, NULL, NULL);
    cr_assert_not(may_subscribe(other, "0"));
    cluster_wait_ms(RESTORATION_MS + 1000);
    other = cluster_open(0, NULL, NULL);
    for (char selector[] = "1"; selector[0] < '0' + SUBSCRIPTIONS; selector[0]++)
        cr_assert(may_subscribe(other, selector));
    cr_assert_not(may_subscribe(devices_resume(0, DURABLE()), "a"), "that is a first call");
}

Test(restoration, checks_permissions_again)
{
    static const struct mesh_permission reading[] = {{"*", "read:a"}};
    cluster_disconnect(open_durable());
    cluster_nodes[1].config.permissions = reading;
    cluster_nodes[1].config.permissions_count = 1;
    cluster_tell(cluster_connect(1), MESH_RECONFIGURED);
    uint32_t device = devices_resume(1, DURABLE());
    cr_assert_eq(set_up(device), 2, "the direct handler, which needs no permission, and `a`");
}

Test(restoration, the_first_call_of_a_moved_worker_is_delayed_but_not_refused)
{
    struct returner worker = returners_open(0, "fx");
    cluster_register(worker.connection, "desk");
    returners_move(&worker, 1);
    cluster_register(worker.connection, "desk");
    for (uint64_t number = 1; number <= 2; number++)
        cluster_request(worker.connection, number, "nobody", "tea");
    cluster_wait_ms(1200);
    cr_assert_null(cluster_find(worker.connection, KIND_ERROR, 1));
    cr_assert_eq(cluster_outcome(worker.connection, 1), ERROR_NO_HANDLER);
    cr_assert_not_null(cluster_find(worker.connection, KIND_ERROR, 2), "it has gained no burst");
}
