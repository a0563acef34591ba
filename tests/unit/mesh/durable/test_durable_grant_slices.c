/* test_durable_grant_slices.c - grants are suspended and resume on a node with more sessions than
 * one slice has. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_grants.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/grants/grantees.h"

enum { OFFLINE = 1100, SLICE = 512 };

static struct sessions *sessions;
static uint32_t backend, last; /* the second is a durable session of bob's, in the last slice */

static void log_in(uint32_t client, const char *principal, uint32_t number)
{
    char name[16];
    (void)snprintf(name, sizeof name, "d%u", number);
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .principal = span_text(principal),
                                       .name = span_text(name),
                                       .expiry_s = DEVICES_HOUR_S};
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
}

static void set_up(void)
{
    grantees_begin(1);
    cluster_nodes[0].config.sessions_max = 2 * OFFLINE;
    grantees_launch(0, (struct span){0});
    grantees_await(0);
    grantees_set(0, "ada 1 channel=7; bob 1 channel=7,9");
    sessions = cluster_nodes[0].mesh->sessions;
    backend = grantees_backends[0];
    last = cluster_connect(0);
    for (uint32_t i = 0; i < OFFLINE; i++) {
        log_in(last, "ada", i);
        cluster_disconnect(last);
        cluster_forget(last);
    }
    log_in(last, "bob", 0);
    cr_assert_str_eq(devices_answer(last), "new");
    SUBSCRIBE(last, "ch/+", .delivery = 1);
}

TestSuite(grant_slices, .init = set_up, .fini = cluster_end);

static uint32_t count_granted(void)
{
    uint32_t granted = 0;
    for (struct session *at = NULL; (at = sessions_next(sessions, at)) != NULL;)
        granted += at->permissions.grants != NULL;
    return granted;
}

static void suspend_and_resume(void)
{
    session_grants_suspend(sessions, true);
    cluster_tell(backend, MESH_LAGGED);
    cr_assert_eq(count_granted(), 0);
    session_grants_suspend(sessions, false);
}

Test(grant_slices, a_resumption_reaches_one_slice_per_iteration)
{
    suspend_and_resume();
    for (uint32_t before = 0; before <= OFFLINE;) {
        uint32_t granted = count_granted();
        cr_assert(granted > before && granted - before <= SLICE);
        before = granted;
        cluster_now_ns += MS_NS;
        cluster_tell(backend, MESH_TICK);
    }
}

Test(grant_slices, a_session_that_it_has_not_reached_loses_nothing)
{
    uint32_t watcher = grantees_login(0, "bob").connection;
    cr_assert(grantees_subscribe(watcher, "ch/9"));
    suspend_and_resume();
    EMIT(backend, "ch/7", "1", .delivery = 1);
    EMIT(backend, "ch/9", "2", .delivery = 1, .retain = true);
    emitters_request(last, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("ch/7")});
    EXPECT(last, "NOT_READY");
    cluster_wait_ms(20);
    EXPECT_VALUES(last, "1 2");
    cr_assert_str_eq(grantees_received(watcher), "2");
}

Test(grant_slices, a_write_is_confirmed_when_all_sessions_have_their_grants)
{
    suspend_and_resume();
    EMIT(backend, "ch/7", "revoked", .delivery = 1);
    uint64_t write = grantees_send(backend, grantees_encode("bob 2 channel=9"));
    cr_assert(grantees_result(backend, write, 0).is_pending);
    EMIT(backend, "ch/9", "granted", .delivery = 1);
    cr_assert_eq(grantees_result(backend, write, 1000).result.code, ERROR_OK);
    cr_assert_eq(count_granted(), OFFLINE + 1);
    EXPECT_VALUES(last, "granted");
}

Test(grant_slices, a_second_suspension_ends_a_resumption)
{
    suspend_and_resume();
    session_grants_suspend(sessions, true);
    EMIT(backend, "ch/7", "1", .delivery = 1);
    cluster_wait_ms(20);
    cr_assert_eq(count_granted(), 0);
    EXPECT(last, "");
    session_grants_suspend(sessions, false);
    cluster_wait_ms(20);
    EXPECT_VALUES(last, "1");
}

Test(grant_slices, a_suspension_takes_slices_and_no_message_overtakes_it)
{
    enum { SUSPENDED = 101 };
    uint32_t watcher = grantees_login(0, "bob").connection;
    cr_assert(grantees_subscribe(watcher, "ch/9"));
    cluster_nodes[0].config.work_budget = 16 * (SUSPENDED - 1);
    session_grants_suspend(sessions, true);
    EMIT(backend, "ch/9", "secret", .delivery = 1, .retain = true);
    cr_assert_gt(count_granted(), OFFLINE / 2);
    for (uint32_t before = count_granted(); before > 0;) {
        cluster_now_ns += 2 * MS_NS;
        cluster_tell(backend, MESH_TICK);
        uint32_t granted = count_granted();
        cr_assert(granted < before && before - granted <= SUSPENDED, "%u, %u", before, granted);
        before = granted;
    }
    cluster_wait_ms(20);
    EXPECT(last, "");
    cr_assert_str_eq(grantees_received(watcher), "");
    session_grants_suspend(sessions, false);
    cluster_wait_ms(200);
    EXPECT_VALUES(last, "secret");
}

Test(grant_slices, a_later_grant_does_not_reveal_what_was_queued_during_a_suspension)
{
    cluster_disconnect(last);
    cluster_wait_ms(20);
    session_grants_suspend(sessions, true);
    EMIT(backend, "ch/8", "secret", .delivery = 1);
    EMIT(backend, "ch/9", "granted", .delivery = 1);
    session_grants_suspend(sessions, false);
    cluster_wait_ms(20);
    grantees_set(0, "bob 2 channel=7,8,9");
    last = cluster_connect(0);
    log_in(last, "bob", 0);
    cr_assert_str_eq(devices_answer(last), "resumed");
    cluster_wait_ms(20);
    EXPECT_VALUES(last, "granted");
}
