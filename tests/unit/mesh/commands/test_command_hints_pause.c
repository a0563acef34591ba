/* test_command_hints_pause.c - no data overtakes a revocation that a node has missed. Node 0 is
 * behind the firewall, with the sessions of ada, who loses her access, and of bob, who keeps it. */
#include <stdio.h>

#include "mesh/commands/command_hints.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/emit/emitters.h"

enum { STEP_MS = 20, ROUNDS = 12 };

static const struct mesh_permission permissions[] = {{"desk", "*"}};
static uint32_t writers[CLUSTER_NODES];
static uint32_t ada, bob;
static uint64_t correlation = 1000;
static uint32_t notices;
static char received[CLUSTER_CLIENTS][4096];

static void count_notices(uint32_t, uint32_t, const struct message *message)
{
    notices += message->kind == KIND_RESULT && message->correlation == 0;
}

static uint32_t open_named(uint32_t node, struct client_hello hello)
{
    struct client_welcome welcome;
    uint32_t client = cluster_connect(node);
    hello.version_min = hello.version_max = 1;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){});
    cluster_wait_ms(500);
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cluster_clients[client].session = welcome.session;
    return client;
}

/* Opens a session on node 0. With an expiry, it is durable. */
static uint32_t open_reader(const char *name, uint32_t expiry_s)
{
    uint32_t client =
        open_named(0, (struct client_hello){.name = span_text(name), .expiry_s = expiry_s});
    cr_assert_eq(pubsub_subscribe(client, "**"), ERROR_OK);
    SUBSCRIBE(client, "emitted/**", .delivery = 1);
    cluster_wait_ms(500);
    cluster_forget(client);
    return client;
}

static void begin(void)
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        struct mesh_config *config = &cluster_nodes[node].config;
        config->copies_number = 1;
        config->will_grace_ms = 0;
        config->anonymous_roles = "desk";
        config->permissions = permissions;
        config->permissions_count = 1;
    }
    pubsub_open();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        writers[node] = emitters_open(node);
    memset(received, 0, sizeof received);
    notices = 0;
    cluster_tap = count_notices;
}

TestSuite(hints_pause, .init = begin, .fini = cluster_end);

/* Lets time pass, keeps the clients alive, and records what they receive. */
static void wait_ms(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += STEP_MS) {
        cluster_wait_ms(STEP_MS);
        for (uint32_t i = 0; i < CLUSTER_CLIENTS; i++) {
            const struct cluster_client *client = &cluster_clients[i];
            if (session_id_is_none(client->session) || client->is_cut ||
                cluster_nodes[client->node].mesh == nullptr)
                continue;
            size_t used = strlen(received[i]);
            bool has_request = cluster_letters(i, KIND_REQUEST) > 0;
            const char *text = emitters_received(i);
            if (text[0] != '\0' || has_request)
                snprintf(received[i] + used, sizeof received[i] - used, " %s%s", text,
                         has_request ? " request=new" : "");
            if (passed % 4000 == 0)
                cluster_say(i, KIND_PING, 0, nullptr, nullptr, (struct span){});
        }
    }
}

static void isolate(uint32_t ada_expiry_s, uint32_t bob_expiry_s)
{
    ada = open_reader("ada", ada_expiry_s);
    bob = open_reader("bob", bob_expiry_s);
    cr_assert_eq(pubsub_set(writers[1], "removed", "old").code, ERROR_OK);
    wait_ms(1000);
    cluster_cut_off(0);
    cluster_refuse(0);
    wait_ms(15000);
}

static void run(struct command command)
{
    struct result result;
    command.filter = span_text("$Name is 'ada'");
    cluster_say(writers[1], KIND_COMMAND, ++correlation, &command_schema, &command,
                (struct span){});
    cluster_wait_ms(1000);
    const struct message *message = cluster_find(writers[1], KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert(result.code == ERROR_OK && result.is_complete && result.failed == 0);
}

static struct span group_of(const struct schema *schema, const void *fields)
{
    static uint8_t group[64];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(schema, fields, &writer);
    return span_of(group, sizeof group - writer.left);
}

static struct span desk_role(void)
{
    return group_of(&role_schema, &(struct role){span_text("desk")});
}

#define REMOVAL(...)                                                                               \
    ((struct command){.verb = COMMAND_CHANGE_ROLES, .remove_roles = desk_role(), __VA_ARGS__})
#define CLOSE ((struct command){.verb = COMMAND_CLOSE})

static void set(uint32_t node, const char *path, const char *value)
{
    const struct topic_set fields = {.path = span_text(path), .type = VALUE_STRING};
    cluster_say(writers[node], KIND_SET, 0, &topic_set_schema, &fields, span_text(value));
}

static void write_behind_firewall(void)
{
    cr_assert_eq(pubsub_set(writers[1], "value", "new").code, ERROR_OK);
    cr_assert_eq(pubsub_remove(writers[2], "removed").code, ERROR_OK);
    cr_assert_eq(pubsub_publish(writers[1], "history", "new").code, ERROR_OK);
    EMIT(writers[2], "emitted/early", "new", .delivery = 1);
    wait_ms(11000);
}

/* Removes the firewall, and writes from the moment when the members have node 0 back. */
static void heal_while_writing(void)
{
    char value[16];
    cluster_heal(0);
    for (int ms = 0; ms < 20000 && (cluster_nodes[1].mesh->context.peers < 2 ||
                                    cluster_nodes[2].mesh->context.peers < 2);
         ms++)
        cluster_wait_ms(1);
    cluster_wait_ms(5);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        snprintf(value, sizeof value, "new%u.", round);
        set(1, pubsub_path_of(0, 7, 0), value);
        set(2, pubsub_path_of(1, 7, 0), value);
        EMIT(writers[1], "emitted/0", value);
        EMIT(writers[2], "emitted/1", value, .delivery = 1);
        wait_ms(STEP_MS);
    }
}

static bool has_received(uint32_t client, const char *path, const char *rest)
{
    char word[128];
    snprintf(word, sizeof word, "%s%s", path, rest);
    return strstr(received[client], word) != nullptr;
}

static bool is_paused(void)
{
    return command_hints_is_paused(&cluster_nodes[0].mesh->services->commands);
}

/* Whether the first attempt of a hint is admitted otherwise depends on the order of the links. */
static void admit_hints(bool admits)
{
    cluster_nodes[0].mesh->services->commands.hints.turn_ends_ns = admits ? 0 : UINT64_MAX;
}

static void expect_only_bob_receives(void)
{
    char rest[80], current[64];
    cr_assert_null(strstr(received[ada], "new"), "%s", received[ada]);
    cr_assert(has_received(bob, "value", ":=new") && has_received(bob, "", "gone") &&
                  has_received(bob, "history", "") && has_received(bob, "emitted/0", "=new11."),
              "%s", received[bob]);
    for (uint32_t node = 0; node < 2; node++) {
        cr_assert_eq(pubsub_fetch(writers[1], pubsub_path_of(node, 7, 0), current), 1);
        snprintf(rest, sizeof rest, ":=%s", current);
        cr_assert(has_received(bob, pubsub_path_of(node, 7, 0), rest), "%s", received[bob]);
    }
    for (uint32_t round = 0; round < ROUNDS; round++) {
        snprintf(rest, sizeof rest, "=new%u./1", round);
        cr_assert(has_received(bob, "emitted/1", rest), "%s", received[bob]);
    }
}

static void revoke(struct command command, uint32_t ada_expiry_s, uint32_t bob_expiry_s)
{
    isolate(ada_expiry_s, bob_expiry_s);
    run(command);
    write_behind_firewall();
    admit_hints(false);
    heal_while_writing();
    admit_hints(true);
    wait_ms(2000);
    cr_assert_not(is_paused(), "the pause ends with the handoff");
    wait_ms(8000);
    expect_only_bob_receives();
}

Test(hints_pause, no_data_overtakes_the_removal_of_a_role)
{
    revoke(REMOVAL(), 0, 0);
}

Test(hints_pause, no_data_overtakes_a_close)
{
    revoke(CLOSE, 0, 0);
}

Test(hints_pause, durable_sessions_merge_during_the_pause_and_get_their_messages_after_it)
{
    revoke(REMOVAL(), 0, 3600);
    cr_assert(has_received(bob, "emitted/early", "=new"), "%s", received[bob]);
}

Test(hints_pause, no_data_overtakes_the_close_of_a_durable_session)
{
    revoke(CLOSE, 3600, 3600);
}

/* Barriers wait for retained writes, which wait for the paused node. */
Test(hints_pause, retained_messages_do_not_keep_copies_from_merging)
{
    isolate(0, 3600);
    const struct session_id id = cluster_clients[bob].session;
    cr_assert(sessions_find(cluster_nodes[1].mesh->sessions, id) != nullptr ||
              sessions_find(cluster_nodes[2].mesh->sessions, id) != nullptr);
    run(REMOVAL());
    for (uint32_t round = 0; round < 40; round++) {
        if (round == 6)
            cluster_heal(0);
        EMIT(writers[1 + round % 2], pubsub_path_of(round % 3, 7, 0), "new", .retain = true);
        wait_ms(5 * STEP_MS);
    }
    cr_assert_gt(notices, 0);
    cr_assert_not(is_paused(), "the pause ends with the handoff");
    wait_ms(8000);
    cr_assert_null(strstr(received[ada], "new"), "%s", received[ada]);
    cr_assert_not_null(strstr(received[bob], "new"));
}

/* The older session with ada's name keeps that until its will is stored, which needs node 0. */
Test(hints_pause, the_will_of_a_namesake_does_not_hold_up_the_hint)
{
    const struct emit will = {.path = span_text(pubsub_path_of(0, 7, 0)),
                              .type = VALUE_STRING,
                              .delivery = 1,
                              .retain = true};
    cluster_cut_off(0);
    cluster_refuse(0);
    wait_ms(15000);
    uint32_t namesake = open_named(1, (struct client_hello){.name = span_text("ada"),
                                                            .will = group_of(&emit_schema, &will),
                                                            .will_value = span_text("offline")});
    ada = open_reader("ada", 0);
    run(REMOVAL());
    run((struct command){.verb = COMMAND_CHANGE_ROLES,
                         .add_roles = desk_role()}); /* for the will */
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(0);
    wait_ms(100);
    cluster_disconnect(namesake);
    wait_ms(100);
    cluster_release_all();
    wait_ms(3000);
    cr_assert_not(is_paused(), "the pause ends with the handoff");
}

Test(hints_pause, a_subscription_during_the_pause_is_not_replayed_an_outdated_value)
{
    isolate(0, 0);
    run(REMOVAL());
    EMIT(writers[1], pubsub_path_of(0, 7, 0), "old", .retain = true);
    admit_hints(false);
    cluster_heal(0);
    wait_ms(200);
    cr_assert(is_paused());
    EMIT(writers[1], pubsub_path_of(0, 7, 0), "new", .retain = true);
    emitters_request(
        writers[2], KIND_SUBSCRIBE,
        (struct subscription){.selector = span_text(pubsub_path_of(0, 7, 0)), .delivery = 1});
    wait_ms(1500);
    admit_hints(true);
    wait_ms(5000);
    cr_assert(has_received(writers[2], "", "=new") && !has_received(writers[2], "", "=old"), "%s",
              received[writers[2]]);
}

Test(hints_pause, the_data_of_a_member_waits_for_a_coordinator_that_returns_later)
{
    isolate(0, 0);
    run(REMOVAL(.expect_max = 1));
    write_behind_firewall();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    heal_while_writing();
    wait_ms(1000);
    cluster_release_all();
    wait_ms(8000);
    expect_only_bob_receives();
}

Test(hints_pause, no_request_overtakes_a_close)
{
    ada = open_reader("ada", 0);
    cluster_register(ada, "orders");
    cluster_cut_off(0);
    cluster_refuse(0);
    wait_ms(15000);
    run(CLOSE);
    admit_hints(false);
    cluster_heal(0);
    for (uint32_t round = 0; round < 30; round++) {
        cluster_request(writers[2], ++correlation, "orders", "new");
        wait_ms(100);
    }
    cr_assert_gt(cluster_count(2, COUNTER_requests_forwarded), 0);
    admit_hints(true);
    wait_ms(2000);
    cr_assert_null(strstr(received[ada], "new"), "%s", received[ada]);
}

Test(hints_pause, a_stalled_handoff_ends_the_pause_after_its_limit)
{
    isolate(0, 0);
    run(REMOVAL());
    write_behind_firewall();
    admit_hints(false);
    heal_while_writing();
    wait_ms(COMMAND_HINTS_PAUSE_MS - 1000);
    cr_assert_null(strstr(received[bob], "new"), "%s", received[bob]);
    cr_assert_eq(cluster_count(0, COUNTER_command_pauses_expired), 0);
    wait_ms(2000);
    cr_assert(has_received(bob, "value", ":=new") && has_received(bob, "emitted/1", "=new11."));
    cr_assert_gt(cluster_count(0, COUNTER_command_pauses_expired), 0);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_FIXED_LIMIT), "command_pauses_expired"));
}

Test(hints_pause, the_pause_outlasts_a_member_that_crashes_by_its_limit_at_most)
{
    isolate(0, 0);
    run(REMOVAL());
    write_behind_firewall();
    admit_hints(false);
    heal_while_writing();
    cr_assert(is_paused());
    cluster_crash(1);
    cluster_refuse(1);
    admit_hints(true);
    wait_ms(COMMAND_HINTS_PAUSE_MS);
    cr_assert_not(is_paused());
    wait_ms(8000);
    cr_assert_null(strstr(received[ada], "new"), "%s", received[ada]);
    cr_assert(has_received(bob, "value", ":=new"), "%s", received[bob]);
}

Test(hints_pause, a_hint_that_revokes_nothing_causes_no_pause)
{
    isolate(0, 0);
    run((struct command){.verb = COMMAND_CHANGE_ROLES, .add_roles = desk_role()});
    heal_while_writing();
    wait_ms(2000);
    cr_assert_eq(notices, 0);
}
