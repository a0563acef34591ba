/* test_session_draft.c - tests that commands by filter change the replicas of a lost node's
 * sessions. Node 0 hosts the session at first. */
#include <criterion/criterion.h>

#include "mesh/failover/session_replicas.h"
#include "mesh/loop/core.h"
#include "proto/topic.h"
#include "tests/unit/mesh/returners.h"

static struct returner client;
static uint32_t controller, holder, other; /* the controller is at `other`, without the replica */
static uint64_t correlation;

static void begin(uint32_t copies)
{
    returners_cluster(3, copies);
    client = returners_open(0, "fx");
    returners_change_roles(client.connection, &client, "chat", "");
    returners_change_roles(client.connection, &client, "muted", "");
    cluster_say(client.connection, KIND_SUBSCRIBE, 9, &subscription_schema,
                &(struct subscription){.selector = span_text("own")}, (struct span){0});
    cluster_wait_ms(500);
    holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    other = 3 - holder;
    controller = cluster_open(other, NULL, NULL);
    correlation = 1000;
}

static void three(void)
{
    begin(1);
}

TestSuite(session_draft, .init = three, .fini = cluster_end);

static void crash(void)
{
    cluster_crash(0);
    cluster_refuse(0);
    cluster_wait_ms(5000);
}

static struct span group_of(const struct schema *schema, const void *fields)
{
    static uint8_t group[8192];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(schema, fields, &writer);
    return span_of(group, sizeof group - writer.left);
}

static void send_command(struct command command, struct span body)
{
    command.filter = span_text("desk is 'fx'");
    cluster_say(controller, KIND_COMMAND, ++correlation, &command_schema, &command, body);
}

static bool is_complete(void)
{
    struct result result;
    for (int i = 0; i < 1000 && cluster_find(controller, KIND_RESULT, correlation) == NULL; i++)
        cluster_wait_ms(10);
    const struct message *message = cluster_find(controller, KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result.code == ERROR_OK && result.is_complete && result.failed == 0;
}

static bool completes(struct command command)
{
    send_command(command, (struct span){0});
    return is_complete();
}

static struct command removal_of_chat(void)
{
    return (struct command){.verb = COMMAND_CHANGE_ROLES,
                            .remove_roles =
                                group_of(&role_schema, &(struct role){span_text("chat")})};
}

static struct command subscription(uint8_t verb, const char *selector)
{
    return (struct command){.verb = verb, .selector = span_text(selector)};
}

static bool set_tier(void)
{
    const struct property tier = {.key = span_text("tier"), .value = span_text("gold")};
    send_command((struct command){.verb = COMMAND_SET_PROPERTIES},
                 group_of(&property_schema, &tier));
    return is_complete();
}

static void change_everything(bool expects_complete)
{
    cr_assert_eq(completes(removal_of_chat()), expects_complete);
    cr_assert_eq(set_tier(), expects_complete);
    cr_assert_eq(completes((struct command){.verb = COMMAND_SET_CONFLATED}), expects_complete);
    cr_assert_eq(completes(subscription(COMMAND_SUBSCRIBE, "pushed")), expects_complete);
    cr_assert_eq(completes(subscription(COMMAND_SUBSCRIBE, "brief")), expects_complete);
    cr_assert_eq(completes(subscription(COMMAND_UNSUBSCRIBE, "brief")), expects_complete);
    cr_assert_eq(completes(subscription(COMMAND_UNSUBSCRIBE, "own")), expects_complete);
    cr_assert_eq(completes((struct command){.verb = COMMAND_DISCONNECT}), expects_complete);
}

static const struct session *session_at(uint32_t node)
{
    const struct session *session =
        sessions_find(cluster_nodes[node].mesh->sessions, client.session);
    cr_assert_not_null(session);
    return session;
}

static bool is_subscribed(uint32_t node, const char *selector)
{
    return topics_is_subscribed(cluster_nodes[node].mesh->topics, session_at(node),
                                span_text(selector));
}

static const char *property(const char *key)
{
    cluster_wait_ms(100);
    return returners_property(controller, &client, key);
}

static void has_everything_at(uint32_t node)
{
    cr_assert_str_eq(property("$Roles"), "\"muted\"");
    cr_assert_str_eq(property("tier"), "gold");
    cr_assert_eq(session_at(node)->outbound.merging, MERGING_OFF);
    cr_assert(is_subscribed(node, "pushed"));
    cr_assert(!is_subscribed(node, "brief") && !is_subscribed(node, "own"));
}

Test(session_draft, every_change_is_complete_after_a_crash_and_lasts)
{
    for (uint32_t story = 0; story < 4; story++) {
        cluster_end();
        begin(1 + story / 2);
        crash();
        change_everything(true);
        returners_move(&client, 1 + story % 2);
        has_everything_at(1 + story % 2);
    }
}

Test(session_draft, a_session_that_does_not_match_is_unchanged)
{
    returners_set_property(controller, &client, "desk", "bonds");
    crash();
    change_everything(true);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_edited), 0);
}

Test(session_draft, an_edit_keeps_the_rest_of_the_session)
{
    crash();
    cr_assert(set_tier());
    returners_move(&client, other);
    cr_assert_str_eq(property("$Roles"), "\"chat\",\"muted\"");
    cr_assert_neq(session_at(other)->outbound.merging, MERGING_OFF);
    cr_assert(is_subscribed(other, "own"));
}

Test(session_draft, a_change_is_stored_but_incomplete_while_the_owner_may_be_cut_off)
{
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    change_everything(false);
    returners_move(&client, other);
    cluster_heal(0);
    cluster_wait_ms(5000);
    has_everything_at(other);
}

static void return_from_behind_a_firewall(void)
{
    cluster_cut_off(0);
    cluster_refuse(0);
    cluster_wait_ms(8000);
    change_everything(true);
    cluster_heal(0);
    cluster_wait_ms(8000);
    has_everything_at(0);
}

Test(session_draft, an_owner_that_was_presumed_crashed_receives_the_changes)
{
    return_from_behind_a_firewall();
}

Test(session_draft, an_owner_that_returns_also_changes_a_disconnected_session)
{
    cluster_disconnect(client.connection);
    return_from_behind_a_firewall();
}

static struct command addition_of_admin(void)
{
    return (struct command){.verb = COMMAND_CHANGE_ROLES,
                            .add_roles =
                                group_of(&role_schema, &(struct role){span_text("admin")})};
}

/* A frozen process keeps its connections, so nothing shows it that it counted as lost. */
static void thaw(void)
{
    cluster_go_on(0, true);
    cluster_wait_ms(1500);
}

Test(session_draft, an_owner_that_was_frozen_receives_the_changes)
{
    cluster_stop(0);
    cluster_wait_ms(8000);
    change_everything(false);
    thaw();
    has_everything_at(0);
}

Test(session_draft, a_role_that_was_added_during_a_freeze_and_removed_after_it_stays_removed)
{
    cluster_stop(0);
    cluster_wait_ms(8000);
    cr_assert_not(completes(addition_of_admin()));
    thaw();
    const struct span admin = addition_of_admin().add_roles;
    cr_assert(completes((struct command){.verb = COMMAND_CHANGE_ROLES, .remove_roles = admin}));
    crash();
    returners_move(&client, other);
    cr_assert_str_eq(property("$Roles"), "\"chat\",\"muted\"");
}

Test(session_draft, a_replica_that_was_dropped_during_a_freeze_is_sent_again)
{
    cluster_stop(0);
    cluster_wait_ms(200000);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_held), 0);
    thaw();
    cluster_wait_ms(8000);
    controller = cluster_open(other, NULL, NULL); /* the first one has been idle for too long */
    crash();
    returners_move(&client, other);
    cr_assert_str_eq(property("$Roles"), "\"chat\",\"muted\"");
}

Test(session_draft, a_change_is_incomplete_until_the_replica_has_confirmed)
{
    crash();
    cluster_hold(other, holder, CHANNEL_FORWARD);
    struct command command = removal_of_chat();
    command.timeout_ms = 1000;
    cr_assert_not(completes(command));
}

Test(session_draft, a_client_that_is_welcomed_already_keeps_its_session_and_gets_the_change)
{
    crash();
    returners_hello(&client, other);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    send_command(removal_of_chat(), (struct span){0});
    cluster_wait_ms(500);
    cr_assert_null(cluster_find(controller, KIND_RESULT, correlation));
    cr_assert(returners_stay(&client));
    cr_assert(is_complete());
    cr_assert_str_eq(property("$Roles"), "\"muted\"");
}

Test(session_draft, a_replica_that_was_sent_before_the_edit_gets_the_change_at_its_new_node)
{
    crash();
    cluster_hold(holder, other, CHANNEL_FORWARD);
    returners_hello(&client, other);
    cluster_wait_ms(1000);
    send_command(removal_of_chat(), (struct span){0});
    cluster_release_all();
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cr_assert(is_complete());
    cr_assert_str_eq(property("$Roles"), "\"muted\"");
}

Test(session_draft, many_replicas_are_edited_in_slices_and_only_once)
{
    enum { MANY = 400 };
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.sessions_max = 2 * MANY;
        cluster_nodes[i].config.copies_number = 1;
        cluster_nodes[i].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
        cluster_start(i);
    }
    cluster_wait_ms(8000);
    controller = cluster_open(1, NULL, NULL);
    for (uint32_t i = 0; i < MANY; i++)
        returners_open(0, "fx");
    cluster_wait_ms(500);
    crash();
    cr_assert(set_tier());
    cr_assert_eq(cluster_count(1, COUNTER_copies_edited) + cluster_count(2, COUNTER_copies_edited),
                 MANY);
}

Test(session_draft, a_replica_without_memory_stays_and_the_result_is_incomplete)
{
    crash();
    struct memory *memory = &cluster_nodes[holder].mesh->context.memory;
    memory->limit[MEMORY_REPLICAS] = memory->used[MEMORY_REPLICAS];
    cr_assert_not(set_tier());
    returners_move(&client, other);
    cr_assert_null(property("tier"));
    cr_assert(set_tier());
}

Test(session_draft, a_subscription_that_a_host_could_refuse_is_not_stored)
{
    static struct mesh_permission rules[] = {
        {"*", "modify_session"}, {"*", "view_session"}, {"chat", "read_topic:chat/**"}};
    crash();
    cr_assert_not(completes(subscription(COMMAND_SUBSCRIBE, "+/2/3/4/5/6/7/8/9/+")));
    cluster_nodes[holder].config.permissions = rules;
    cluster_nodes[holder].config.permissions_count = 3;
    cluster_tell(cluster_connect(holder), MESH_RECONFIGURED);
    cr_assert_not(completes(subscription(COMMAND_SUBSCRIBE, "secret")));
    cr_assert(completes(subscription(COMMAND_SUBSCRIBE, "chat/1")));
    cr_assert_eq(cluster_count(holder, COUNTER_copies_edited), 1);
}

Test(session_draft, a_dry_run_and_a_limited_command_change_no_replica)
{
    crash();
    cr_assert_not(completes((struct command){.verb = COMMAND_SET_CONFLATED, .dry_run = true}));
    cr_assert_not(completes((struct command){.verb = COMMAND_SET_CONFLATED, .expect_max = 9}));
    cr_assert_eq(cluster_count(holder, COUNTER_copies_edited), 0);
}

static bool ranks_first(uint32_t node)
{
    const struct mesh *mesh = cluster_nodes[node].mesh;
    uint64_t first;
    uint8_t bucket = session_replicas_bucket(client.session);
    cr_assert_eq(session_replicas_rank(&mesh->services->failover, bucket, 0, &first, 1), 1);
    return first == mesh->context.instance;
}

/* The client moves to node 1, whose claim arrives, but whose replica does not. Node 2 keeps the
 * replica from node 0, and commands skip it because node 0 is alive. */
static void crash_between_claim_and_replica(void)
{
    cluster_end();
    returners_cluster(3, 1);
    do
        client = returners_open(0, "fx");
    while (!ranks_first(2));
    controller = cluster_open(0, NULL, NULL);
    returners_change_roles(controller, &client, "chat", "");
    cluster_hold(1, 2, CHANNEL_FORWARD);
    returners_move(&client, 1);
    cluster_wait_ms(2500); /* node 2 gets the claim from node 0 */
    cluster_crash(1);
    cluster_drop_held();
    cluster_refuse(1);
    cluster_wait_ms(5000);
    struct session_location seen =
        directory_locate(cluster_nodes[2].mesh->directory, client.session);
    cr_assert(seen.is_host_down && seen.epoch_highest == 1);
}

/* The restarted node 1 has never seen the claim, so it cannot tell that the replica is outdated. */
Test(session_draft, no_node_resumes_a_session_from_an_outdated_replica_that_a_command_has_skipped)
{
    const struct command commands[] = {
        removal_of_chat(), {.verb = COMMAND_CLOSE}, {.verb = COMMAND_SET_CONFLATED}};
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            crash_between_claim_and_replica();
            cr_assert(completes(commands[i]));
            cluster_nodes[1].config.random_seed[1]++; /* a new instance */
            cluster_start(1);
            cluster_wait_ms(3000);
            returners_hello(&client, node);
            cluster_wait_ms(1500);
            enum error answer = returners_answer(&client);
            cr_expect_eq(answer, ERROR_NO_SUCH_SESSION, "command %zu, node %u: %d", i, node,
                         answer);
        }
    }
}
