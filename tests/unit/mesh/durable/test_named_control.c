/* test_named_control.c - commands to durable sessions, at the moments that the simulator seldom
 * meets. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(named_control, .init = devices_begin, .fini = cluster_end);

static void send_tag(uint32_t client, uint64_t correlation, struct command command,
                     struct property property)
{
    uint8_t body[64];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    schema_group_encode(&property_schema, &property, &writer);
    command.verb = COMMAND_SET_PROPERTIES;
    cluster_say(client, KIND_COMMAND, correlation, &command_schema, &command,
                span_of(body, sizeof body - writer.left));
}

#define SITE(text) ((struct property){.key = span_text("site"), .value = span_text(text)})
#define NAMED(...) ((struct command){.filter = span_text("has $Name"), __VA_ARGS__})

static struct result await_result(uint32_t client, uint64_t correlation)
{
    struct result result;
    for (int i = 0; i < 1100 && cluster_find(client, KIND_RESULT, correlation) == NULL; i++)
        cluster_wait_ms(10);
    const struct message *message = cluster_find(client, KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

static uint32_t count_matching(uint32_t client, const char *filter)
{
    const struct command list = {.verb = COMMAND_LIST_SESSIONS, .filter = span_text(filter)};
    cluster_wait_ms(500);
    cluster_forget(client);
    return cluster_command(client, &list, 99).matched;
}

static void release_all(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        memset(cluster_nodes[node].waits_to, 0, sizeof cluster_nodes[node].waits_to);
    cluster_release();
}

/* The session leaves node 0 before the command arrives there, for node 1, which has answered. */
static struct result slip_between_nodes(uint32_t controller, uint32_t expect_max)
{
    cluster_disconnect(devices_open(0, DURABLE()));
    cluster_hold(2, 0, CHANNEL_FORWARD);
    send_tag(controller, 1, NAMED(.expect_max = expect_max), SITE("north"));
    (void)devices_resume(1, DURABLE());
    release_all();
    return await_result(controller, 1);
}

Test(named_control, a_follow_up_round_reaches_a_session_that_slipped_between_two_nodes)
{
    devices_start(3);
    uint32_t controller = emitters_open(2);
    struct result result = slip_between_nodes(controller, 0);
    cr_assert(result.is_complete && result.matched == 1 && result.applied == 1);
    cr_assert_eq(count_matching(controller, "has site"), 1);
}

Test(named_control, the_reason_for_a_failure_outlasts_a_follow_up_round)
{
    devices_start(3);
    uint32_t controller = emitters_open(2), full = emitters_open(2);
    for (uint32_t i = 0; i < PROPERTIES_MAX; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key%u", i);
        cluster_forget(controller);
        send_tag(controller, 9, (struct command){.session = cluster_clients[full].session},
                 (struct property){.key = span_text(key), .value = span_text("x")});
        (void)await_result(controller, 9);
    }
    cluster_disconnect(devices_open(0, DURABLE()));
    cluster_hold(2, 0, CHANNEL_FORWARD);
    send_tag(controller, 1, (struct command){.filter = span_text("has $Name or has key0")},
             SITE("north"));
    (void)devices_resume(1, DURABLE());
    release_all();
    struct result result = await_result(controller, 1);
    cr_assert(result.applied == 1 && result.failed == 1);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(controller, 1, answers, 4), 3);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(answers[i].text.bytes > 0, answers[i].failed > 0);
}

Test(named_control, a_session_that_was_not_counted_is_not_changed_and_leaves_the_result_incomplete)
{
    devices_start(3);
    uint32_t controller = emitters_open(2);
    cr_assert_not(slip_between_nodes(controller, 5).is_complete);
    cr_assert_eq(count_matching(controller, "has site"), 0);
}

Test(named_control, commands_wait_for_a_handover_and_keep_their_order)
{
    devices_start(3);
    uint32_t controller = emitters_open(2), device = devices_open(0, DURABLE());
    const struct command by_id = {.session = cluster_clients[device].session};
    cluster_disconnect(device);
    cluster_wait_ms(100);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    (void)devices_hello(1, DURABLE());
    cluster_wait_ms(10);
    send_tag(controller, 1, by_id, SITE("north"));
    cluster_wait_ms(400);
    cr_assert_null(cluster_find(controller, KIND_RESULT, 1));
    release_all();
    send_tag(controller, 2, by_id, SITE("south"));
    cr_assert_eq(await_result(controller, 1).code, ERROR_OK);
    cr_assert_eq(await_result(controller, 2).code, ERROR_OK);
    cr_assert_eq(count_matching(controller, "site is 'south'"), 1);
}

Test(named_control, a_change_that_no_replica_confirms_in_time_has_an_unknown_outcome)
{
    devices_start(2);
    uint32_t controller = emitters_open(0), device = devices_open(0, DURABLE());
    cluster_hold(0, 1, CHANNEL_FORWARD);
    send_tag(controller, 1,
             (struct command){.session = cluster_clients[device].session, .timeout_ms = 500},
             SITE("north"));
    cr_assert_eq(await_result(controller, 1).code, ERROR_OUTCOME_UNKNOWN);
}

Test(named_control, a_filter_that_misses_a_closed_session_waits_until_that_end_has_committed)
{
    devices_start(2);
    uint32_t controller = emitters_open(1), closer = emitters_open(0);
    const struct command close = {.verb = COMMAND_CLOSE,
                                  .session = cluster_clients[devices_open(0, DURABLE())].session};
    cluster_nodes[1].config.persists_topics = cluster_nodes[1].config.syncs_always = true;
    cluster_tell(controller, MESH_RECONFIGURED); /* the replica now waits for a disk forever */
    cluster_say(closer, KIND_COMMAND, 1, &command_schema, &close, (struct span){0});
    cluster_wait_ms(100);
    cr_assert_eq(cluster_nodes[0].mesh->services->commands.held.count, 1);
    send_tag(controller, 2, NAMED(.timeout_ms = 500), SITE("north"));
    cluster_wait_ms(100);
    cr_assert_eq(cluster_nodes[0].mesh->services->commands.held.count, 2);
    cr_assert_not(await_result(controller, 2).is_complete);
}

Test(named_control, a_change_on_a_single_node_waits_for_the_disk)
{
    devices_start(1);
    uint32_t controller = emitters_open(0), device = devices_open(0, DURABLE());
    cluster_nodes[0].config.persists_topics = cluster_nodes[0].config.syncs_always = true;
    cluster_tell(controller, MESH_RECONFIGURED);
    send_tag(controller, 1,
             (struct command){.session = cluster_clients[device].session, .timeout_ms = 500},
             SITE("north"));
    cr_assert_eq(await_result(controller, 1).code, ERROR_OUTCOME_UNKNOWN);
}

Test(named_control, a_change_outlives_an_adopted_copy_that_expires)
{
    devices_start(3);
    uint32_t controller = emitters_open(2);
    (void)devices_open(0, (struct device){.expiry_s = 4});
    cluster_cut_off(0);
    devices_await_adoption(1);
    send_tag(controller, 1, NAMED(), SITE("north"));
    cr_assert_eq(await_result(controller, 1).applied, 1);
    cluster_wait_ms(6000);
    cr_assert_eq(count_matching(controller, "has $Name"), 0);
    cluster_heal(0);
    cluster_wait_ms(10000);
    cr_assert_eq(count_matching(controller, "has site"), 1);
}

Test(named_control, any_number_of_keys_can_be_removed_over_time)
{
    devices_start(1);
    uint32_t controller = emitters_open(0);
    cluster_disconnect(devices_open(0, DURABLE()));
    send_tag(controller, 1, NAMED(), SITE("north"));
    for (int i = 0; i < 500; i++) {
        char key[16];
        snprintf(key, sizeof key, "job%d", i);
        cluster_forget(controller);
        send_tag(controller, 1, NAMED(),
                 (struct property){.key = span_text(key), .is_absent = true});
        cr_assert_eq(await_result(controller, 1).applied, 1);
    }
    (void)devices_resume(0, DURABLE());
    cr_assert_eq(count_matching(controller, "has site"), 1);
}

Test(named_control, a_tombstone_outlasts_a_partition_and_then_expires)
{
    devices_start(3);
    uint32_t controller = emitters_open(2), device = devices_open(0, DURABLE());
    cluster_disconnect(device);
    cluster_cut_off(0);
    devices_await_adoption(1);
    cluster_say(controller, KIND_COMMAND, 1, &command_schema, &NAMED(.verb = COMMAND_CLOSE),
                (struct span){0});
    struct result result = await_result(controller, 1);
    cr_assert(result.applied == 1 && !result.is_complete, "node 0 may have new sessions");
    cluster_disconnect(controller);
    cluster_wait_ms(200000);
    cluster_heal(0);
    cluster_wait_ms(40000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
    uint64_t entries = devices_total(COUNTER_log_entries_out);
    cluster_wait_ms(80000);
    cr_assert_gt(devices_total(COUNTER_log_entries_out), entries, "its removal");
}

Test(named_control, unsubscribing_from_emitted_messages_fails)
{
    devices_start(1);
    uint32_t controller = emitters_open(0), device = devices_subscriber(0, 1);
    struct command command = {.verb = COMMAND_UNSUBSCRIBE,
                              .session = cluster_clients[device].session,
                              .selector = span_text("jobs/+")};
    cr_assert_eq(cluster_command(controller, &command, 1).code, ERROR_INVALID_ARGUMENT);
    command.selector = span_text("other");
    cr_assert_eq(cluster_command(controller, &command, 2).code, ERROR_OK);
}

Test(named_control, damaged_overrides_never_change_the_identity)
{
    static const char rows[] = "11111111\1\1\0\5$Name22222222\2\0\0\2op33333333\3\1\0\0";
    devices_start(1);
    struct session_id id = cluster_clients[devices_open(0, DURABLE())].session;
    struct sessions *sessions = cluster_nodes[0].mesh->sessions;
    struct session *session = sessions_find(sessions, id);
    for (size_t i = 0; i < sizeof rows * 256; i++) {
        uint8_t bytes[sizeof rows];
        memcpy(bytes, rows, sizeof rows);
        bytes[i / 256] = (uint8_t)i;
        cr_assert(session_overrides_load(sessions, session, span_of(bytes, i / 256)));
        (void)session_overrides_merge(sessions, session, span_of(bytes, sizeof bytes),
                                      &session->properties);
    }
    cr_assert_eq(count_matching(emitters_open(0), "$Name is 'pump'"), 1);
}

Test(named_control, the_later_change_wins_although_the_other_side_has_a_fast_clock)
{
    devices_start(3);
    cluster_disconnect(devices_open(2, DURABLE()));
    cluster_nodes[2].wall_offset_ms = 600000;
    cluster_cut_off(2);
    cluster_wait_ms(15000);
    uint32_t far = emitters_open(2), near = emitters_open(0);
    send_tag(far, 1, NAMED(), SITE("north"));
    cr_assert_eq(await_result(far, 1).applied, 1);
    cluster_wait_ms(1000);
    send_tag(near, 1, NAMED(), SITE("south"));
    cr_assert_eq(await_result(near, 1).applied, 1);
    cluster_heal(2);
    cluster_wait_ms(20000);
    cr_assert_eq(count_matching(near, "site is 'south'"), 1);
}

/* Sets the site, and makes or ends a subscription. */
static void change_site(uint32_t node, const char *site, uint8_t verb)
{
    uint32_t controller = emitters_open(node);
    const struct command command = NAMED(.verb = verb, .selector = span_text("site"));
    send_tag(controller, 1, NAMED(), SITE(site));
    cr_assert_eq(await_result(controller, 1).applied, 1);
    cluster_say(controller, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_eq(await_result(controller, 2).applied, 1);
    cluster_wait_ms(1000);
}

Test(named_control, the_later_change_wins_after_a_node_has_started_alone_with_a_wrong_clock)
{
    for (uint32_t i = 0; i < 8; i++) {
        const uint32_t first_login = i & 2, first_change = i >> 1 & 2; /* node 0 or node 2 */
        devices_start(2);
        cluster_nodes[2].wall_offset_ms = (i & 1) != 0 ? 86400000 : -86400000;
        cluster_nodes[2].is_cut_off = true;
        devices_restart(2, 0);
        cluster_disconnect(devices_open(first_login, DURABLE()));
        cluster_wait_ms(1000);
        cluster_disconnect(devices_open(2 - first_login, DURABLE()));
        change_site(first_change, "north", COMMAND_UNSUBSCRIBE);
        change_site(2 - first_change, "south", COMMAND_SUBSCRIBE);
        cluster_heal(2);
        cluster_wait_ms(20000);
        cr_expect_eq(count_matching(emitters_open(1), "site is 'south'"), 1, "case %u", i);
        uint32_t device = devices_resume(1, DURABLE());
        const struct session *session =
            sessions_find(cluster_nodes[1].mesh->sessions, cluster_clients[device].session);
        cr_expect(pushed_subscriptions_is(session, span_text("site"), PUSHED_ACTIVE), "case %u", i);
        cluster_end();
        devices_begin();
    }
}

/* The client's side has no copy, so it gets a new session there, into which the old one merges. */
Test(named_control, a_change_outlasts_a_merge_into_a_substitute)
{
    cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    uint32_t controller = emitters_open(1), device = devices_subscriber(2, 1);
    send_tag(controller, 1, NAMED(), SITE("north"));
    cr_assert_eq(await_result(controller, 1).applied, 1);
    cluster_disconnect(device);
    cluster_cut_off(2);
    cluster_wait_ms(20000);
    (void)devices_open(0, DURABLE());
    cr_assert_eq(count_matching(controller, "has site"), 0);
    cluster_heal(2);
    cluster_wait_ms(10000);
    cr_assert_eq(count_matching(controller, "has $Name"), 1);
    cr_assert_eq(count_matching(controller, "has site"), 1);
}

/* Only one member receives the close, and it is not the one that inherits the host's tombstones. */
Test(named_control, a_close_outlasts_its_host_whichever_member_has_missed_it)
{
    for (uint32_t deaf = 0; deaf < 2; deaf++) {
        cluster_end();
        devices_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            cluster_nodes[node].config.copies_number = 2;
        devices_start(3);
        const struct command close = {.verb = COMMAND_CLOSE,
                                      .session = cluster_clients[devices_subscriber(2, 1)].session};
        uint32_t controller = emitters_open(1 - deaf);
        cluster_hold(2, deaf, CHANNEL_FORWARD);
        cluster_hold(1 - deaf, deaf, CHANNEL_FORWARD);
        cluster_say(controller, KIND_COMMAND, 1, &command_schema, &close, (struct span){0});
        cr_assert_eq(await_result(controller, 1).code, ERROR_OK);
        cluster_crash(2);
        cluster_drop_held();
        cluster_hold(1 - deaf, deaf, CHANNEL_FORWARD);
        devices_await_adoption(1);
        cluster_drop_held();
        cluster_wait_ms(20000);
        cr_assert_eq(count_matching(controller, "has $Name"), 0, "node %u", deaf);
    }
}
