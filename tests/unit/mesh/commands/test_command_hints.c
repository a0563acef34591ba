/* test_command_hints.c - a command that has succeeded without a node reaches that node's sessions
 * when it returns. Node 0 is behind the firewall, and the controller is on node 1. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/commands/command_hints.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/returners.h"

static uint32_t controller;
static uint64_t correlation;
static uint32_t hints_sent;

static void count_hints(uint32_t, uint32_t, const struct message *message)
{
    struct command command;
    hints_sent += message->kind == KIND_COMMAND &&
                  schema_decode(&command_schema, message->fields, &command) == ERROR_OK &&
                  command.issued_ms != 0;
}

static void start_nodes(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.copies_number = 1;
        cluster_nodes[node].config.sessions_max = 32;
        cluster_nodes[node].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
        cluster_start(node);
    }
    cluster_wait_ms(8000);
    controller = cluster_open(1, NULL, NULL);
    cluster_tap = count_hints;
    correlation = 1000;
    hints_sent = 0;
}

static void begin(void)
{
    cluster_begin();
    start_nodes();
}

TestSuite(command_hints, .init = begin, .fini = cluster_end);

/* Lets time pass, and keeps the connected clients alive. */
static void wait_s(uint32_t seconds)
{
    for (uint32_t second = 0; second < seconds; second++) {
        cluster_wait_ms(1000);
        for (uint32_t i = 0; second % 8 == 0 && i < CLUSTER_CLIENTS; i++) {
            const struct cluster_client *client = &cluster_clients[i];
            if (session_id_is_none(client->session) || client->is_cut ||
                cluster_nodes[client->node].mesh == nullptr)
                continue;
            cluster_forget(i);
            cluster_say(i, KIND_PING, 0, nullptr, nullptr, (struct span){});
        }
    }
}

static void raise_firewall(void)
{
    cluster_cut_off(0);
    cluster_refuse(0);
    wait_s(12);
}

static void heal(void)
{
    cluster_heal(0);
    wait_s(15);
}

static struct span group_of(const struct schema *schema, const void *fields)
{
    static uint8_t group[256];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(schema, fields, &writer);
    return span_of(group, sizeof group - writer.left);
}

static struct result run(uint32_t client, struct command command, struct span body)
{
    struct result result;
    cluster_forget(client);
    cluster_say(client, KIND_COMMAND, ++correlation, &command_schema, &command, body);
    for (int i = 0; i < 1100 && cluster_find(client, KIND_RESULT, correlation) == nullptr; i++)
        cluster_wait_ms(10);
    const struct message *message = cluster_find(client, KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

static bool succeeds(uint32_t client, struct command command, struct span body)
{
    const struct result result = run(client, command, body);
    return result.code == ERROR_OK && result.failed == 0 &&
           (result.is_complete || command.filter.bytes == 0);
}

#define WHERE(text, ...) ((struct command){.filter = span_text(text), __VA_ARGS__})
#define BY_ID(id, ...) ((struct command){.session = (id), __VA_ARGS__})
#define ROLE(name) group_of(&role_schema, &(struct role){span_text(name)})
#define ADD(name) .verb = COMMAND_CHANGE_ROLES, .add_roles = ROLE(name)
#define REMOVE(name) .verb = COMMAND_CHANGE_ROLES, .remove_roles = ROLE(name)

static void change(uint32_t client, struct command command)
{
    cr_assert(succeeds(client, command, (struct span){}));
}

static void set(uint32_t client, struct command command, const char *key, const char *value)
{
    const struct property property = {.key = span_text(key), .value = span_text(value)};
    command.verb = COMMAND_SET_PROPERTIES;
    cr_assert(succeeds(client, command, group_of(&property_schema, &property)));
}

static uint32_t count_matching(const char *filter)
{
    const struct result result =
        run(controller, WHERE(filter, .verb = COMMAND_LIST_SESSIONS), (struct span){});
    cr_assert(result.is_complete);
    return result.matched;
}

static struct session_id id_of(uint32_t client)
{
    return cluster_clients[client].session;
}

/* Gives a session of node 0 the property `shop` and the role `cashier`. */
static struct session_id equip(uint32_t admin, struct session_id id)
{
    set(admin, BY_ID(id), "shop", "7");
    change(admin, BY_ID(id, ADD("cashier")));
    return id;
}

/* Opens a session with a name on node 0. With an expiry, it is durable. */
static uint32_t open_named(const char *name, uint32_t expiry_s)
{
    const struct client_hello hello = {
        .version_min = 1, .version_max = 1, .name = span_text(name), .expiry_s = expiry_s};
    struct client_welcome welcome;
    uint32_t client = cluster_connect(0);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){});
    for (int i = 0; i < 1500 && cluster_find(client, KIND_WELCOME, 1) == nullptr; i++)
        cluster_wait_ms(10);
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cluster_clients[client].session = welcome.session;
    return client;
}

static struct session_id open_till(const char *name)
{
    uint32_t client = open_named(name, 0);
    return equip(client, id_of(client));
}

enum { KINDS = 5, TILLS = 2 * KINDS };

/* Opens a session of each kind on node 0. Only the first and the last one have replicas. */
static void open_tills(struct session_id ids[KINDS], const char *prefix)
{
    char name[32];
    const struct returner resumable = returners_open(0, "fx");
    uint32_t admin = resumable.connection;
    cluster_clients[admin].session = resumable.session;
    ids[0] = equip(admin, resumable.session);
    ids[1] = equip(admin, id_of(cluster_open(0, nullptr, nullptr)));
    snprintf(name, sizeof name, "%s-named", prefix);
    ids[2] = open_till(name);
    snprintf(name, sizeof name, "%s-mqtt", prefix);
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t device = open_named(name, 0);
    cluster_transport = MESH_TRANSPORT_ZMQ;
    ids[3] = equip(admin, id_of(device));
    snprintf(name, sizeof name, "%s-durable", prefix);
    ids[4] = equip(admin, id_of(open_named(name, 3600)));
}

/* Half of the sessions open behind the firewall, so that no other node knows them. */
static void isolate_tills(struct session_id ids[TILLS], uint32_t seconds)
{
    open_tills(ids, "old");
    wait_s(1);
    raise_firewall();
    open_tills(ids + KINDS, "new");
    wait_s(seconds);
}

static const struct session *find_session(struct session_id id, uint32_t *node)
{
    for (*node = 0; *node < CLUSTER_NODES; ++*node) {
        const struct session *session = sessions_find(cluster_nodes[*node].mesh->sessions, id);
        if (session != nullptr)
            return session;
    }
    cr_assert_fail("the session has ended");
    return nullptr;
}

static bool is_conflated(struct session_id id)
{
    return find_session(id, &(uint32_t){})->outbound.merging != MERGING_OFF;
}

static bool is_subscribed(struct session_id id, const char *selector)
{
    uint32_t node;
    const struct session *session = find_session(id, &node);
    return topics_is_subscribed(cluster_nodes[node].mesh->topics, session, span_text(selector));
}

static size_t kept_bytes(uint32_t node)
{
    return cluster_nodes[node].mesh->services->commands.hints.bytes;
}

static void change_all_tills(uint32_t seconds)
{
    struct session_id ids[TILLS];
    isolate_tills(ids, seconds);
    change(controller, WHERE("shop is '7'", REMOVE("cashier")));
    change(controller, WHERE("shop is '7'", ADD("visitor")));
    set(controller, WHERE("shop is '7'"), "tier", "gold");
    change(controller, WHERE("shop is '7'", .verb = COMMAND_SET_CONFLATED));
    wait_s(seconds);
    heal();
    cr_assert_eq(count_matching("hasRoles 'cashier'"), 0);
    cr_assert_eq(count_matching("hasRoles 'visitor' and tier is 'gold'"), TILLS);
    for (uint32_t i = 0; i < TILLS; i++)
        cr_assert_not(is_conflated(ids[i]), "session %u", i);
    cr_assert_eq(kept_bytes(1) + kept_bytes(2), 0);
}

Test(command_hints, changes_reach_sessions_of_every_kind)
{
    change_all_tills(1);
}

Test(command_hints, changes_outlast_the_replicas)
{
    change_all_tills(150);
}

Test(command_hints, a_close_reaches_sessions_of_every_kind)
{
    struct session_id ids[TILLS];
    isolate_tills(ids, 1);
    change(controller, WHERE("shop is '7'", .verb = COMMAND_CLOSE));
    heal();
    cr_assert_eq(count_matching("shop is '7'"), 0);
}

Test(command_hints, a_node_that_was_silent_for_long_gets_the_change_too)
{
    (void)open_till("till");
    cluster_cut_off(0);
    wait_s(40);
    change(controller, WHERE("shop is '7'", REMOVE("cashier")));
    heal();
    cr_assert_eq(count_matching("shop is '7' and not hasRoles 'cashier'"), 1);
}

Test(command_hints, subscriptions_begin_and_end_in_order)
{
    const struct session_id till = open_till("till");
    change(controller, BY_ID(till, .verb = COMMAND_SUBSCRIBE, .selector = span_text("old")));
    raise_firewall();
    change(controller, WHERE("has shop", .verb = COMMAND_SUBSCRIBE, .selector = span_text("new")));
    change(controller, WHERE("has shop", .verb = COMMAND_SUBSCRIBE, .selector = span_text("old")));
    change(controller,
           WHERE("has shop", .verb = COMMAND_UNSUBSCRIBE, .selector = span_text("old")));
    heal();
    cr_assert(is_subscribed(till, "new") && !is_subscribed(till, "old"));
}

Test(command_hints, so_do_those_of_an_mqtt_session)
{
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t device = open_named("till", 3600);
    cluster_transport = MESH_TRANSPORT_ZMQ;
    const struct session_id till = equip(controller, id_of(device));
    change(controller, BY_ID(till, .verb = COMMAND_SUBSCRIBE, .selector = span_text("old")));
    raise_firewall();
    change(controller, WHERE("has shop", .verb = COMMAND_SUBSCRIBE, .selector = span_text("new")));
    change(controller,
           WHERE("has shop", .verb = COMMAND_UNSUBSCRIBE, .selector = span_text("old")));
    heal();
    uint32_t node;
    const struct session *session = find_session(till, &node);
    struct emitter *emitter = cluster_nodes[node].mesh->services->emitter;
    cr_assert(emitter_is_subscribed(emitter, session, span_text("new")));
    cr_assert_not(emitter_is_subscribed(emitter, session, span_text("old")));
}

Test(command_hints, a_command_by_id_that_found_no_session_is_kept)
{
    struct session_id ids[TILLS];
    isolate_tills(ids, 150);
    for (uint32_t i = 0; i < TILLS; i++) {
        const struct command command =
            i % 2 == 0 ? BY_ID(ids[i], REMOVE("cashier")) : BY_ID(ids[i], .verb = COMMAND_CLOSE);
        enum error code = run(controller, command, (struct span){}).code;
        if (code == ERROR_CLUSTER_ROUTING) /* the controller knows that it must try again */
            change(cluster_open(0, nullptr, nullptr), command);
        else
            cr_assert(code == ERROR_NO_SUCH_SESSION || code == ERROR_OK);
    }
    heal();
    cr_assert_eq(count_matching("hasRoles 'cashier'"), 0);
    cr_assert_eq(count_matching("shop is '7'"), TILLS / 2);
}

Test(command_hints, a_later_change_on_the_other_side_wins)
{
    const struct session_id before = open_till("before"), after = open_till("after");
    uint32_t local = cluster_open(0, nullptr, nullptr);
    raise_firewall();
    set(local, BY_ID(before), "tier", "local");
    wait_s(1);
    change(controller, WHERE("shop is '7'", REMOVE("cashier")));
    set(controller, WHERE("shop is '7'"), "tier", "remote");
    change(controller, WHERE("shop is '7'", .verb = COMMAND_SET_CONFLATED));
    wait_s(1);
    change(local, BY_ID(after, ADD("cashier")));
    set(local, BY_ID(after), "tier", "local");
    change(local, BY_ID(after, .verb = COMMAND_SET_CONFLATED, .is_conflated = true));
    heal();
    cr_assert_eq(count_matching("$Name is 'before' and tier is 'remote' and $Roles is ''"), 1);
    cr_assert_eq(count_matching("$Name is 'after' and tier is 'local' and hasRoles 'cashier'"), 1);
    cr_assert(!is_conflated(before) && is_conflated(after));
}

Test(command_hints, a_later_change_of_another_role_does_not_protect_a_session)
{
    const struct session_id till = open_till("till");
    uint32_t local = cluster_open(0, nullptr, nullptr);
    raise_firewall();
    change(controller, WHERE("hasRoles 'cashier'", .verb = COMMAND_CLOSE));
    wait_s(1);
    change(local, BY_ID(till, ADD("visitor")));
    heal();
    cr_assert_eq(count_matching("has shop"), 0);
}

Test(command_hints, a_session_that_has_started_since_is_spared)
{
    (void)open_till("before");
    raise_firewall();
    change(controller, WHERE("has $Name", .verb = COMMAND_CLOSE));
    wait_s(1);
    (void)open_till("after");
    heal();
    cr_assert_eq(count_matching("has $Name"), 1);
    cr_assert_eq(count_matching("$Name is 'after'"), 1);
}

Test(command_hints, commands_of_different_coordinators_keep_their_order)
{
    struct session_id ids[TILLS];
    uint32_t second = cluster_open(2, nullptr, nullptr);
    isolate_tills(ids, 1);
    set(second, WHERE("shop is '7'"), "tier", "expired");
    change(controller, WHERE("tier is 'expired'", .verb = COMMAND_CLOSE));
    heal();
    cr_assert_eq(count_matching("shop is '7'"), 0);
}

Test(command_hints, a_session_that_matches_only_since_a_later_change_is_spared)
{
    struct session_id ids[TILLS];
    isolate_tills(ids, 1);
    change(controller, WHERE("tier is 'expired'", .verb = COMMAND_CLOSE));
    wait_s(1);
    set(controller, WHERE("shop is '7'"), "tier", "expired");
    heal();
    cr_assert_eq(count_matching("tier is 'expired'"), TILLS);
}

Test(command_hints, an_outdated_copy_does_not_make_its_session_match)
{
    const struct session_id id = equip(controller, id_of(open_named("till", 3600)));
    wait_s(1);
    raise_firewall();
    set(controller, BY_ID(id), "shop", "8");
    wait_s(1);
    change(controller, WHERE("shop is '7'", .verb = COMMAND_CLOSE));
    uint32_t adopter = sessions_find(cluster_nodes[1].mesh->sessions, id) != nullptr ? 1 : 2;
    cluster_hold(adopter, 0, CHANNEL_FORWARD); /* the hint of the other member comes first */
    cluster_heal(0);
    cluster_wait_ms(1500);
    cluster_release_all();
    wait_s(15);
    cr_assert_eq(count_matching("shop is '8'"), 1);
}

Test(command_hints, a_session_that_leaves_the_returned_node_first_gets_the_change)
{
    raise_firewall();
    struct returner client = returners_open(0, "fx");
    (void)equip(client.connection, client.session);
    wait_s(1);
    change(controller, WHERE("shop is '7'", REMOVE("cashier")));
    /* Node 0 admits no hint for now. */
    cluster_nodes[0].mesh->services->commands.hints.turn_ends_ns = UINT64_MAX;
    heal();
    returners_move(&client, 2);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"cashier\"");
    cr_assert_not(
        succeeds(controller, WHERE("all", .verb = COMMAND_LIST_SESSIONS), (struct span){}));
    cluster_nodes[0].mesh->services->commands.hints.turn_ends_ns = 0;
    wait_s(2);
    cr_assert_eq(count_matching("shop is '7' and not hasRoles 'cashier'"), 1);
}

Test(command_hints, a_change_outlasts_its_coordinator)
{
    (void)open_till("till");
    raise_firewall();
    change(cluster_open(2, nullptr, nullptr), WHERE("shop is '7'", REMOVE("cashier")));
    cluster_crash(2);
    cluster_refuse(2);
    heal();
    cr_assert_eq(count_matching("shop is '7' and not hasRoles 'cashier'"), 1);
}

Test(command_hints, the_expected_count_limits_the_returned_node)
{
    (void)open_till("one");
    (void)open_till("two");
    (void)open_till("three");
    raise_firewall();
    change(controller, WHERE("$Name is 'one'", .verb = COMMAND_CLOSE, .expect_max = 1));
    change(controller, WHERE("has shop", .verb = COMMAND_CLOSE, .expect_max = 1));
    heal();
    cr_assert_eq(count_matching("has shop"), 2);
    cr_assert(cluster_heard(1, NOTICE_COMMAND_FORGOTTEN));
}

Test(command_hints, a_session_that_cannot_take_the_change_is_closed)
{
    const struct session_id till = open_till("till");
    for (int i = 1; i < ROLES_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "r%d", i);
        change(controller, BY_ID(till, ADD(name)));
    }
    raise_firewall();
    change(controller, WHERE("has shop", ADD("muted")));
    heal();
    cr_assert_eq(count_matching("has shop"), 0);
}

Test(command_hints, a_crash_gives_a_complete_result_and_a_restart_ends_the_hints)
{
    (void)open_till("till");
    cluster_crash(0);
    cluster_refuse(0);
    wait_s(8);
    change(controller, WHERE("shop is '7'", REMOVE("cashier")));
    cr_assert(kept_bytes(1) > 0 && kept_bytes(2) > 0);
    cluster_nodes[0].config.random_seed[1]++; /* a new instance */
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 1;
    cluster_start(0);
    wait_s(8);
    cr_assert_eq(kept_bytes(1) + kept_bytes(2), 0);
    cr_assert_eq(hints_sent, 0);
}

Test(command_hints, a_client_cannot_date_its_command)
{
    (void)open_till("till");
    change(controller, WHERE("has shop", REMOVE("cashier"), .issued_ms = 1));
    cr_assert_eq(count_matching("hasRoles 'cashier'"), 0);
}

/* Returns whether a command of about 16 KB succeeds. */
static bool takes_large_command(void)
{
    static char filter[16000];
    memset(filter, ' ', sizeof filter - 1);
    memcpy(filter, "has shop", 8);
    if (correlation % 500 == 0) /* a client that acknowledges nothing runs out of credit */
        controller = cluster_open(1, nullptr, nullptr);
    return succeeds(controller, WHERE(filter, .verb = COMMAND_CLOSE, .timeout_ms = 500),
                    (struct span){});
}

Test(command_hints, a_command_that_cannot_be_kept_is_incomplete_within_the_hint_window)
{
    cluster_end();
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 120000;
    start_nodes();
    raise_firewall();
    uint32_t kept = 0;
    while (takes_large_command())
        cr_assert_lt(kept++, COMMAND_HINTS_BYTES_MAX / 16000);
    cr_assert_gt(kept, COMMAND_HINTS_BYTES_MAX / 17000);
    wait_s(120);
    cr_assert(takes_large_command());
    cr_assert(cluster_heard(1, NOTICE_COMMAND_FORGOTTEN));
    cr_assert_gt(cluster_count(1, COUNTER_session_overrides_dropped), 0);
}
