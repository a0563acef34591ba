/* test_failover.c - a client that comes to another node has the same session there, and no client
 * has it twice. Node 0 hosts the session at first. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/loop/core.h"
#include "mesh/topics/topics.h"
#include "proto/topic.h"
#include "tests/unit/mesh/heard_events.h"
#include "tests/unit/mesh/returners.h"

static struct returner client;
static uint32_t controller; /* at node 2 */

static void three(void)
{
    returners_cluster(3, 1);
    client = returners_open(0, "fx");
    controller = cluster_open(2, NULL, NULL);
    cluster_wait_ms(500);
}

TestSuite(failover, .init = three, .fini = cluster_end);

/* Requires that this node hosts the session, and the others do not. The controller's is at node
 * 2. */
static void hosted_only_by(uint32_t node)
{
    cluster_wait_ms(500);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(returners_hosted(i), (i == node) + (i == 2), "node %u", i);
}

Test(failover, brings_the_same_session_to_another_node)
{
    returners_change_roles(controller, &client, "trader", "");
    cluster_disconnect(client.connection);
    returners_move(&client, 1);
    hosted_only_by(1);
    cr_assert_str_eq(returners_property(controller, &client, "desk"), "fx");
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"trader\"");
    cr_assert_str_eq(returners_property(controller, &client, "$ServerName"), "b");
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_failed_over), 0, "its node gave it");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_given), 1);
    returners_move(&client, 0);
    hosted_only_by(0);
    cr_assert_eq(client.epoch, 2);
}

Test(failover, cuts_the_connection_at_the_old_node)
{
    uint32_t before = client.connection;
    returners_move(&client, 1);
    cluster_wait_ms(3000);
    const struct message *message = cluster_find(before, KIND_GOODBYE, 0);
    struct client_goodbye goodbye;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &goodbye), ERROR_OK);
    cr_assert_eq(goodbye.reason, CLOSE_REASON_MOVED);
}

/* Its client has given up after 9 s of silence. */
Test(failover, is_quick_also_if_the_old_node_hangs)
{
    uint32_t before = client.connection;
    returners_change_roles(controller, &client, "trader", "");
    cluster_wait_ms(500);
    cluster_stop(0);
    cluster_wait_ms(9000);
    returners_hello(&client, 1);
    cluster_wait_ms(300);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_go_on(0, true);
    cluster_wait_ms(5000);
    hosted_only_by(1);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"trader\"");
    cr_assert_not_null(cluster_find(before, KIND_GOODBYE, 0));
}

Test(failover, of_two_welcomes_claims_only_the_one_that_is_used)
{
    struct returner late = client;
    returners_hello(&late, 1);
    returners_hello(&client, 2);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&late), ERROR_OK);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(6000);
    cr_assert(cluster_clients[late.connection].is_cut, "after 5 s without a frame");
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert_eq(returners_hosted(2), 2);
}

Test(failover, goes_on_after_a_node_that_died_behind_its_welcome)
{
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_crash(1);
    returners_hello(&client, 2);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_NOT_READY, "the log may be late");
    cluster_wait_ms(2500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert_eq(client.epoch, 2);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(2), 2);
}

Test(failover, waits_for_a_claim_that_is_late_and_takes_the_latest_state)
{
    cluster_hold(1, 2, CHANNEL_FORWARD);
    returners_move(&client, 1);
    returners_change_roles(client.connection, &client, "trader", "");
    returners_hello(&client, 2);
    cluster_wait_ms(500);
    cr_assert_eq(returners_answer(&client), ERROR_NOT_READY);
    cluster_nodes[1].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"trader\"");
}

Test(failover, needs_a_frame_of_the_client)
{
    struct returner sleeper = client;
    cluster_stop(1);
    returners_hello(&sleeper, 1);
    cluster_disconnect(sleeper.connection);
    cluster_go_on(1, true);
    cluster_wait_ms(8000);
    hosted_only_by(0);
    cr_assert(returners_stay(&client));
}

Test(failover, needs_memory_in_the_directory)
{
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    struct memory *memory = &cluster_nodes[1].mesh->context.memory;
    uint64_t limit = memory->limit[MEMORY_DIRECTORY];
    memory->limit[MEMORY_DIRECTORY] = memory->used[MEMORY_DIRECTORY];
    cr_assert(!returners_stay(&client));
    cr_assert(cluster_clients[client.connection].is_cut);
    memory->limit[MEMORY_DIRECTORY] = limit;
    hosted_only_by(0);
    returners_hello(&client, 2);
    cluster_wait_ms(2500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(2), 2);
}

Test(failover, of_an_old_frame_loses_against_a_later_epoch)
{
    struct returner sleeper = client;
    returners_hello(&sleeper, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&sleeper), ERROR_OK);
    cluster_stop(1);
    returners_stay(&sleeper); /* node 1 has not read it */
    client = sleeper;
    returners_hello(&client, 2);
    cluster_wait_ms(2500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert_eq(client.epoch, 2);
    cr_assert(returners_stay(&client));
    cluster_go_on(1, true);
    cluster_wait_ms(3000);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert_eq(returners_hosted(2), 2);
    cr_assert(returners_stay(&client));
}

Test(failover, brings_roles_that_changed_meanwhile)
{
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    returners_change_roles(controller, &client, "trader", "");
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"trader\"");
}

/* Lets the client stay at node 1, while node 0 does not hear of it. */
static void stay_unheard(void)
{
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cr_assert(returners_stay(&client));
    cr_assert_eq(returners_hosted(1), 1);
}

static void hear_again(void)
{
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(2000);
}

Test(failover, brings_roles_that_changed_at_the_old_node_behind_the_claim)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    stay_unheard();
    returners_change_roles(near, &client, "trader", "");
    hear_again();
    cr_assert_eq(cluster_count(0, COUNTER_sessions_given), 1);
    cr_assert_str_eq(returners_property(client.connection, &client, "$Roles"), "\"trader\"");
}

Test(failover, keeps_its_own_changes_when_the_old_node_sends_another_record)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    stay_unheard();
    returners_change_roles(client.connection, &client, "new", "");
    returners_change_roles(near, &client, "old", "");
    hear_again();
    cr_assert_str_eq(returners_property(client.connection, &client, "$Roles"), "\"new\",\"old\"");
}

static void request_subscription(uint32_t connection, enum kind kind, const char *selector,
                                 bool emitted)
{
    static uint64_t correlation = 500;
    const struct subscription fields = {.selector = span_text(selector), .emitted = emitted};
    cluster_say(connection, kind, ++correlation, &subscription_schema, &fields, (struct span){0});
    cluster_wait_ms(50);
    cr_assert_not_null(cluster_find(connection, KIND_DONE, correlation));
}

/* Does not await the result, which may need the link that stay_unheard holds. */
static void command_subscription(uint32_t asker, uint8_t verb, const char *selector)
{
    static uint64_t correlation = 600;
    struct command command = {
        .verb = verb, .session = client.session, .selector = span_text(selector)};
    cluster_say(asker, KIND_COMMAND, ++correlation, &command_schema, &command, (struct span){0});
    cluster_wait_ms(5);
}

static bool is_subscribed_at_new_node(const char *selector)
{
    const struct mesh *mesh = cluster_nodes[1].mesh;
    return topics_is_subscribed(mesh->topics, sessions_find(mesh->sessions, client.session),
                                span_text(selector));
}

Test(failover, a_late_record_revives_no_subscription_that_a_controller_has_ended)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    request_subscription(client.connection, KIND_SUBSCRIBE, "own", false);
    command_subscription(near, COMMAND_SUBSCRIBE, "pushed");
    stay_unheard();
    command_subscription(near, COMMAND_SUBSCRIBE, "brief");
    cr_assert(is_subscribed_at_new_node("brief"));
    command_subscription(client.connection, COMMAND_UNSUBSCRIBE, "own");
    command_subscription(client.connection, COMMAND_UNSUBSCRIBE, "pushed");
    command_subscription(client.connection, COMMAND_UNSUBSCRIBE, "brief");
    command_subscription(near, COMMAND_SUBSCRIBE, "late");
    hear_again();
    cr_expect_not(is_subscribed_at_new_node("own"));
    cr_expect_not(is_subscribed_at_new_node("pushed"));
    cr_expect_not(is_subscribed_at_new_node("brief"));
    cr_expect(is_subscribed_at_new_node("late"));
}

Test(failover, a_late_record_revives_no_subscription_that_the_client_has_ended)
{
    const struct mesh *mesh = cluster_nodes[1].mesh;
    uint32_t former = client.connection;
    request_subscription(former, KIND_SUBSCRIBE, "own", false);
    request_subscription(former, KIND_SUBSCRIBE, "alerts", true);
    stay_unheard();
    request_subscription(client.connection, KIND_UNSUBSCRIBE, "own", false);
    request_subscription(client.connection, KIND_UNSUBSCRIBE, "alerts", true);
    request_subscription(former, KIND_SUBSCRIBE, "late", false);
    hear_again();
    const struct session *session = sessions_find(mesh->sessions, client.session);
    cr_expect_not(is_subscribed_at_new_node("own"));
    cr_expect_eq(emit_subscriptions_measure(mesh->services->failover.emitter, session), 0);
    cr_expect_not(is_subscribed_at_new_node("late"), "the client may have ended it here already");
}

Test(failover, a_late_record_renews_the_subscription_of_a_disconnected_session)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    command_subscription(near, COMMAND_SUBSCRIBE, "pushed");
    stay_unheard();
    uint32_t far = cluster_open(1, NULL, NULL);
    cluster_disconnect(client.connection);
    command_subscription(far, COMMAND_UNSUBSCRIBE, "pushed");
    cr_assert_not(is_subscribed_at_new_node("pushed"));
    command_subscription(near, COMMAND_SUBSCRIBE, "pushed");
    hear_again();
    cr_expect(is_subscribed_at_new_node("pushed"));
}

Test(failover, ends_a_session_that_the_old_node_closed_behind_the_claim)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    stay_unheard();
    returners_close(near, &client);
    hear_again();
    cr_assert_not_null(cluster_find(client.connection, KIND_GOODBYE, 0));
    cr_assert_eq(returners_hosted(0), 1, "the controller's");
    cr_assert_eq(returners_hosted(1), 0);
}

Test(failover, by_two_clients_at_once_leaves_one_its_session)
{
    struct returner second = client;
    returners_hello(&client, 1);
    returners_hello(&second, 2);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert_eq(returners_answer(&second), ERROR_OK);
    cr_assert(returners_stay(&client));
    cr_assert(returners_stay(&second));
    cluster_wait_ms(5000);
    bool has_lost = cluster_find(client.connection, KIND_GOODBYE, 0) != NULL;
    cr_assert_neq(has_lost, cluster_find(second.connection, KIND_GOODBYE, 0) != NULL);
    cr_assert(returners_stay(has_lost ? &second : &client));
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), !has_lost);
    cr_assert_eq(returners_hosted(2), 1 + has_lost);
}

/* The old node gives them back when it hears the claim. */
Test(failover, brings_requests_that_waited_for_the_client)
{
    cluster_register(client.connection, "work");
    cluster_tell(client.connection, MESH_CONNECTION_FULL);
    cluster_request(controller, 4, "work", "tea");
    stay_unheard();
    cluster_register(client.connection, "work");
    hear_again();
    const struct message *asked = cluster_find(client.connection, KIND_REQUEST, 0);
    cr_assert_not_null(asked);
    cluster_respond(client.connection, asked->correlation, "done");
    cr_assert_eq(cluster_outcome(controller, 4), ERROR_OK);
}

/* Other nodes learn the claim and the handlers together, so the path always has a handler. */
Test(failover, leaves_no_moment_without_the_clients_handlers)
{
    cluster_register(client.connection, "work");
    cluster_tell(client.connection, MESH_CONNECTION_FULL);
    cluster_request(controller, 4, "work", "tea");
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_register(client.connection, "work"); /* in its first frame, as libweft does */
    cr_assert_not_null(cluster_find(client.connection, KIND_REQUEST, 0));
}

Test(failover, gives_the_whole_reconnect_time_again)
{
    cluster_disconnect(client.connection);
    cluster_wait_ms(RETURNER_RECONNECT_MS - 500);
    returners_hello(&client, 1);
    cluster_wait_ms(1000);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    hosted_only_by(1);
}

Test(failover, does_not_bring_back_what_was_closed_meanwhile)
{
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    returners_close(controller, &client);
    cr_assert(!returners_stay(&client));
    returners_hello(&client, 1);
    cluster_wait_ms(2500);
    cr_assert_eq(returners_answer(&client), ERROR_NO_SUCH_SESSION);
    cluster_wait_ms(500);
    cr_assert_eq(returners_hosted(0) + returners_hosted(1), 0);
}

Test(failover, is_refused_to_a_client_with_an_old_epoch)
{
    struct returner second = client;
    returners_move(&client, 1);
    cluster_wait_ms(500);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        returners_hello(&second, node);
        cluster_wait_ms(100);
        cr_assert_eq(returners_answer(&second), ERROR_NO_SUCH_SESSION, "node %u", node);
    }
    hosted_only_by(1);
}

Test(failover, waits_while_the_sessions_node_can_not_be_reached)
{
    cluster_break_forward(1, 0);
    returners_hello(&client, 1);
    cluster_wait_ms(2500);
    cr_assert_eq(returners_answer(&client), ERROR_NOT_READY);
    cluster_wait_ms(1000);
    cr_assert_eq(returners_answer(&client), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(cluster_count(1, COUNTER_takeovers_refused), 1);
    returners_move(&client, 2);
}

Test(failover, is_forgotten_if_the_client_goes_back)
{
    struct returner away = client;
    cluster_break_forward(1, 0);
    returners_hello(&away, 1);
    cluster_disconnect(away.connection);
    returners_hello(&client, 0);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert_eq(client.epoch, 0, "resumed, not taken over");
    cluster_mend_forward(1, 0);
    cluster_wait_ms(5000);
    hosted_only_by(0);
}

Test(failover, asks_the_node_in_the_id_if_the_log_is_late)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    struct returner fresh = returners_open(0, "bonds");
    cluster_nodes[0].waits_to[1] = 0;
    returners_move(&fresh, 1);
    cluster_release();
    cluster_wait_ms(2000);
    cr_assert_eq(returners_hosted(0), 1);
    cr_assert_eq(returners_hosted(1), 1);
}

Test(failover, leaves_the_session_to_controllers_until_the_client_stays)
{
    for (uint32_t i = 0; i < 4; i++) {
        returners_hello(&client, 1 + i % 2);
        client.epoch = 0;
    }
    returners_close(controller, &client);
    cluster_wait_ms(8000);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert_eq(returners_hosted(2), 1);
}

Test(failover, ends_with_the_last_epoch)
{
    client.epoch = UINT32_MAX;
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_NO_SUCH_SESSION);
    hosted_only_by(0);
}

Test(failover, is_refused_to_strangers)
{
    struct returner thief = client, guesser = client;
    thief.token[0] ^= 1;
    guesser.session.serial ^= 1;
    returners_hello(&thief, 1);
    returners_hello(&guesser, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&thief), ERROR_NO_SUCH_SESSION);
    cr_assert_eq(returners_answer(&guesser), ERROR_NO_SUCH_SESSION);
    hosted_only_by(0);
}

/* Ids of no node, so the members that keep copies are asked: both others, of three at most. */
Test(failover, costs_two_messages_and_no_memory_if_a_stranger_invents_ids)
{
    const struct memory *memory = &cluster_nodes[1].mesh->context.memory;
    struct returner stranger = client;
    stranger.session.instance ^= 1;
    returners_hello(&stranger, 1); /* the node sends also what has waited for an input */
    cluster_disconnect(stranger.connection);
    uint64_t used = memory->used[MEMORY_QUEUES] + memory->used[MEMORY_TABLES];
    for (uint32_t i = 0; i < 20; i++) {
        uint64_t sent = cluster_count(1, COUNTER_forward_messages_out);
        stranger.session.serial++;
        returners_hello(&stranger, 1);
        cr_assert_eq(cluster_count(1, COUNTER_forward_messages_out), sent + 2);
        cr_assert_eq(returners_answer(&stranger), ERROR_NO_SUCH_SESSION);
        cluster_disconnect(stranger.connection);
    }
    cr_assert_eq(memory->used[MEMORY_QUEUES] + memory->used[MEMORY_TABLES], used);
    uint64_t sent = cluster_count(1, COUNTER_forward_messages_out);
    cluster_excess = MESH_LIMIT_CONNECTS;
    returners_hello(&stranger, 1);
    cr_assert_eq(returners_answer(&stranger), ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_count(1, COUNTER_forward_messages_out), sent, "no node is asked");
}

Test(failover, is_not_for_clients_that_can_not_move)
{
    struct client_hello hello = {
        .version_min = 1,
        .version_max = 1,
        .session = client.session,
        .token = span_of(client.token, TOKEN_BYTES),
    };
    client.connection = cluster_connect(1);
    cluster_say(client.connection, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_eq(returners_answer(&client), ERROR_NO_SUCH_SESSION);
    client.connection = cluster_connect(0);
    cluster_say(client.connection, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_eq(returners_answer(&client), ERROR_OK, "its own node has it");
}

Test(failover, takes_no_frame_before_its_welcome)
{
    cluster_break_forward(1, 0);
    returners_hello(&client, 1);
    cr_assert(!returners_stay(&client));
    cr_assert_eq(returners_answer(&client), ERROR_INVALID_MESSAGE);
    hosted_only_by(0);
}

static void say(uint32_t asker, enum kind kind, uint64_t correlation, const struct schema *schema,
                const void *fields, const char *value)
{
    cluster_say(asker, kind, correlation, schema, fields, span_text(value));
    cluster_wait_ms(500);
}

Test(failover, brings_the_topics_and_their_values)
{
    const struct subscription all = {.selector = span_text("prices/**")};
    struct topic_set set = {.path = span_text("prices/eur"), .type = VALUE_STRING};
    struct topic_update update;
    say(client.connection, KIND_SUBSCRIBE, 50, &subscription_schema, &all, "");
    cr_assert_not_null(cluster_find(client.connection, KIND_DONE, 50));
    say(controller, KIND_SET, 51, &topic_set_schema, &set, "7");
    returners_move(&client, 1);
    cluster_wait_ms(500);
    const struct message *message = cluster_find(client.connection, KIND_UPDATE, 0);
    cr_assert_not_null(message, "the snapshot comes without being asked for");
    cr_assert_eq(schema_decode(&topic_update_schema, message->fields, &update), ERROR_OK);
    cr_assert(update.is_snapshot && span_equal(message->body, span_text("7")));
    cluster_forget(client.connection);
    say(controller, KIND_SET, 52, &topic_set_schema, &set, "8");
    message = cluster_find(client.connection, KIND_UPDATE, 0);
    cr_assert(message != NULL && span_equal(message->body, span_text("8")));
}

/* Returns how many updates the client has, and requires that the last one has this value. */
static size_t updates_end_with(const char *value)
{
    const struct cluster_client *heard = &cluster_clients[client.connection];
    const struct message *last = NULL;
    for (size_t i = 0; i < heard->unacked_count; i++) {
        if (heard->letters[i].message.kind == KIND_UPDATE)
            last = &heard->letters[i].message;
    }
    cr_assert(last != NULL && span_equal(last->body, span_text(value)));
    return cluster_letters(client.connection, KIND_UPDATE);
}

/* Whether node 2 numbers the changes of the topic. */
static bool is_sequenced_there(struct span path)
{
    uint64_t weights[CLUSTER_NODES];
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        weights[i] = topic_weight(topic_path_hash(path), mesh_instance(cluster_nodes[i].mesh));
    return weights[2] > weights[0] && weights[2] > weights[1];
}

Test(failover, brings_a_late_value_of_a_topic_behind_the_older_one)
{
    const struct subscription all = {.selector = span_text("**")};
    char path[] = "a";
    while (!is_sequenced_there(span_text(path)))
        path[0]++;
    struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
    say(client.connection, KIND_SUBSCRIBE, 50, &subscription_schema, &all, "");
    say(controller, KIND_SET, 51, &topic_set_schema, &set, "7");
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_say(controller, KIND_SET, 52, &topic_set_schema, &set, span_text("8"));
    cluster_wait_ms(20);
    cr_assert_eq(updates_end_with("8"), 2);
    returners_move(&client, 1);
    cr_assert_eq(updates_end_with("7"), 1);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(500);
    cr_assert_eq(updates_end_with("8"), 2);
}

Test(failover, moves_nothing_if_the_client_says_goodbye_at_the_old_node)
{
    struct returner away = client;
    struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT};
    returners_hello(&away, 1);
    cluster_say(client.connection, KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye,
                (struct span){0});
    cluster_wait_ms(5000);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert(cluster_clients[away.connection].is_cut);
}

Test(failover, happens_only_when_the_client_comes)
{
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    cluster_heal(0);
    cluster_wait_ms(10000);
    hosted_only_by(0);
    cr_assert(returners_stay(&client));
}

Test(failover, ends_after_a_close_on_the_other_side_of_a_split)
{
    struct command end = {.verb = COMMAND_CLOSE, .session = client.session};
    uint32_t other_side = cluster_open(0, NULL, NULL);
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    returners_hello(&client, 1);
    cluster_wait_ms(1200);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cr_assert_eq(cluster_command(other_side, &end, 60).code, ERROR_OK);
    cluster_heal(0);
    cluster_wait_ms(10000);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert_not_null(cluster_find(client.connection, KIND_GOODBYE, 0));
}

Test(failover, is_told_to_listeners)
{
    uint32_t listener = heard_events_listen(2, "desk is 'fx'", "desk");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    returners_move(&client, 1);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events[0].event, EVENT_SESSION_FAILED_OVER);
    cr_assert_eq(heard_events[0].node, 'b');
    cluster_crash(1);
    cluster_wait_ms(3000);
    returners_move(&client, 0);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events[0].event, EVENT_SESSION_UNREACHABLE);
    cr_assert_eq(heard_events[1].event, EVENT_SESSION_FAILED_OVER);
    cr_assert_eq(heard_events[1].node, 'a');
}

Test(failover, takes_a_session_out_of_a_filter_on_its_node)
{
    uint32_t listener = heard_events_listen(2, "desk is 'fx' and $ServerName is 'a'", "desk");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    returners_move(&client, 1);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events[0].event, EVENT_SESSION_FAILED_OVER);
    cr_assert_eq(heard_events[1].event, EVENT_SESSION_LEFT);
    returners_move(&client, 2);
    cluster_wait_ms(500);
    cluster_crash(0);
    cluster_wait_ms(3000);
    cr_assert_eq(heard_events_take(listener), 0);
}

Test(failover, reports_the_end_of_a_pushed_subscription_that_the_client_has_missed)
{
    struct command command = {
        .verb = COMMAND_SUBSCRIBE, .session = client.session, .selector = span_text("a")};
    cr_assert_eq(cluster_command(controller, &command, 1).code, ERROR_OK);
    cluster_disconnect(client.connection);
    command.verb = COMMAND_UNSUBSCRIBE;
    cr_assert_eq(cluster_command(controller, &command, 2).code, ERROR_OK);
    returners_move(&client, 1);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(client.connection, KIND_UNSUBSCRIBED), 1);
    cluster_say(client.connection, KIND_PONG, 0, NULL, NULL, (struct span){0});
    returners_move(&client, 0);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(client.connection, KIND_UNSUBSCRIBED), 0);
}

/* A listener that has failed over too asks like this for the sessions that it knew. */
Test(failover, a_session_that_closes_after_it_is_not_unreachable_again)
{
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT};
    const struct request request = {
        .path = span_text("valve"), .type = VALUE_STRING, .to = client.session};
    cluster_crash(0);
    cluster_wait_ms(8000);
    cluster_say(controller, KIND_REQUEST, 1, &request_schema, &request, span_text("open"));
    cr_assert_eq(cluster_outcome(controller, 1), ERROR_CLUSTER_ROUTING);
    returners_move(&client, 1);
    cluster_say(client.connection, KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye,
                (struct span){0});
    cluster_wait_ms(100);
    cluster_say(controller, KIND_REQUEST, 2, &request_schema, &request, span_text("open"));
    cr_assert_eq(cluster_outcome(controller, 2), ERROR_NO_SUCH_SESSION);
}

/* The isolated node ends its copy of the session, because the client does not return to it. */
Test(failover, a_node_that_was_cut_off_does_not_remove_the_topics_of_a_session_that_has_moved)
{
    enum { TOPICS = 12 };
    char text[64];
    for (int i = 0; i < TOPICS; i++) {
        snprintf(text, sizeof text, "holds/%d", i);
        struct topic_set set = {
            .path = span_text(text), .type = VALUE_STRING, .remove_with_session = true};
        cluster_say(client.connection, KIND_SET, 100, &topic_set_schema, &set, span_text("mine"));
    }
    cluster_wait_ms(1000);
    cluster_cut_off(0);
    cluster_disconnect(client.connection);
    cluster_wait_ms(8000);
    returners_move(&client, 1);
    for (int seconds = 0; seconds < 80; seconds += 5) {
        if (seconds == 30) {
            cr_assert_eq(returners_hosted(0), 0);
            cluster_heal(0);
        }
        cluster_wait_ms(5000);
        cr_assert(returners_stay(&client));
        cr_assert_eq(topics_count(cluster_nodes[1].mesh->topics), TOPICS, "after %d s", seconds);
    }
}
