/* test_failover_phases.c - issues each command, and a request to a filter, in each phase of each
 * kind of move from node 0 to node 1. No confirmed change may be undone, and no successful request
 * may omit the session. tests/live/moves/ does the same with real clients, but cannot choose the
 * phase. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "proto/topic.h"
#include "tests/unit/mesh/returners.h"

enum cause { CUT, DRAIN, SLOW_DRAIN, STOP, CRASH, PARTITION, CAUSES };
enum phase { AT_HOME, LEFT, AWAY, TAKE_SENT, RECORD_SENT, WELCOMED, CLAIM_SENT, ARRIVED, PHASES };
#ifdef __SANITIZE_ADDRESS__
enum { STRIDE = 3 }; /* every cause and every phase, but only a third of the pairs */
#else
enum { STRIDE = 1 };
#endif
enum { CALL = 1000 }; /* plus the verb: the correlation of a command */

static struct returner client;
static uint32_t controller, home;
static enum cause cause;
static enum phase issued_in;
static bool is_by_id;
static uint32_t requests; /* that the client has received */
static char story[64];

TestSuite(failover_phases, .fini = cluster_end);

static void answer_requests(uint32_t connection)
{
    const struct message *request = cluster_find(connection, KIND_REQUEST, 0);
    if (request == NULL)
        return;
    uint64_t correlation = request->correlation;
    requests += (uint32_t)cluster_letters(connection, KIND_REQUEST);
    cluster_forget(connection);
    if (!cluster_clients[connection].is_cut)
        cluster_respond(connection, correlation, "here");
}

static void register_handler(void)
{
    const struct registration direct = {.kind = HANDLER_DIRECT, .path = span_text("ping")};
    cluster_say(client.connection, KIND_REGISTER, 8, &registration_schema, &direct,
                (struct span){0});
}

static void leave(void)
{
    if (cause == CUT) {
        cluster_disconnect(home);
    } else if (cause == CRASH) {
        cluster_crash(0);
        cluster_refuse(0);
    } else if (cause == PARTITION) {
        cluster_cut_off(0);
    } else {
        cluster_nodes[0].config.drain_limit_ms = cause == STOP ? 0 : 60000;
        cluster_tell(home, cause == STOP ? MESH_STOP : MESH_DRAIN);
    }
}

/* Delivers what has waited, and holds the frames from node 1, or those to it. */
static void hold_frames(bool is_outbound)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node += 2) {
        cluster_nodes[1].waits_to[node] = cluster_nodes[node].waits_to[1] = 0;
        cluster_hold(is_outbound ? 1 : node, is_outbound ? node : 1, CHANNEL_FORWARD);
    }
    cluster_release();
}

static void enter_phase(enum phase phase)
{
    if (phase == LEFT) {
        leave();
    } else if (phase == AWAY) { /* by then, a drain has closed the connection of a slow client */
        cluster_wait_ms(cause == PARTITION ? 10000 : cause == DRAIN ? 100 : 5500);
    } else if (phase == TAKE_SENT) {
        hold_frames(true);
        returners_hello(&client, 1);
    } else if (phase == RECORD_SENT) {
        hold_frames(false);
    } else if (phase == CLAIM_SENT && returners_answer(&client) == ERROR_OK) {
        hold_frames(true);
        register_handler();
    } else {
        cluster_release_all();
    }
    cluster_wait_ms(20);
}

/* Reconnects if necessary. Returns whether the session continues. */
static bool continues(void)
{
    if (!cluster_clients[client.connection].is_cut && returners_stay(&client))
        return true;
    returners_hello(&client, 2);
    cluster_wait_ms(3000);
    return returners_answer(&client) == ERROR_OK && returners_stay(&client);
}

static void run_story(void (*issue)(void))
{
    cluster_end();
    returners_cluster(3, 1);
    client = returners_open(0, "fx");
    home = client.connection;
    requests = 0;
    controller = cluster_open(2, NULL, NULL);
    returners_change_roles(controller, &client, "chat", "");
    returners_set_property(controller, &client, "muted", "yes");
    register_handler();
    cluster_say(home, KIND_SUBSCRIBE, 9, &subscription_schema,
                &(struct subscription){.selector = span_text("own")}, (struct span){0});
    cluster_wait_ms(500);
    for (enum phase phase = AT_HOME; phase < PHASES; phase++) {
        enter_phase(phase);
        if (phase == issued_in)
            issue();
        if (phase == AT_HOME || cause == DRAIN || cause == SLOW_DRAIN)
            answer_requests(home);
    }
    cluster_wait_ms(500);
    answer_requests(client.connection);
    if (cause == PARTITION)
        cluster_heal(0);
    cluster_wait_ms(4000);
}

static void run_stories(void (*issue)(void), void (*verify)(void), bool by_id)
{
    is_by_id = by_id;
    for (cause = CUT; cause < CAUSES; cause++) {
        for (issued_in = cause % STRIDE; issued_in < PHASES; issued_in += STRIDE) {
            (void)snprintf(story, sizeof story, "cause %d, phase %d, by id %d", (int)cause,
                           (int)issued_in, by_id);
            run_story(issue);
            verify();
        }
    }
}

static void send_command(struct command command, struct span body)
{
    command.timeout_ms = 4000;
    if (is_by_id)
        command.session = client.session;
    else
        command.filter = span_text("has desk");
    cluster_say(controller, KIND_COMMAND, CALL + command.verb, &command_schema, &command, body);
}

/* A command may fail only for a lost node: by id until the session has a new one, and by filter
 * until the node is known to have ended. */
static bool may_fail(void)
{
    if (issued_in == AT_HOME || cause == CUT || cause == DRAIN)
        return false;
    if (is_by_id)
        return issued_in < ARRIVED;
    return cause == PARTITION || (cause != SLOW_DRAIN && issued_in == LEFT);
}

static bool is_confirmed(uint8_t verb)
{
    const struct message *message = cluster_find(controller, KIND_RESULT, CALL + verb);
    struct result result;
    cr_assert_not_null(message, "%s", story);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    bool is_done =
        result.code == ERROR_OK && result.failed == 0 && (is_by_id || result.is_complete);
    cr_expect(is_done || may_fail(), "%s: verb %u is not confirmed", story, verb);
    return is_done;
}

static struct span group_of(const struct schema *schema, const void *fields)
{
    static uint8_t group[64];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(schema, fields, &writer);
    return span_of(group, sizeof group - writer.left);
}

static void issue_changes(void)
{
    const struct span none = {0};
    const struct role chat = {span_text("chat")};
    const struct property tier = {.key = span_text("tier"), .value = span_text("gold")};
    send_command((struct command){.verb = COMMAND_CHANGE_ROLES,
                                  .remove_roles = group_of(&role_schema, &chat)},
                 none);
    send_command((struct command){.verb = COMMAND_SET_PROPERTIES},
                 group_of(&property_schema, &tier));
    send_command((struct command){.verb = COMMAND_SET_CONFLATED}, none);
    send_command((struct command){.verb = COMMAND_SUBSCRIBE, .selector = span_text("news")}, none);
    send_command((struct command){.verb = COMMAND_UNSUBSCRIBE, .selector = span_text("own")}, none);
}

static void verify_session(void)
{
    cr_assert(continues(), "%s", story);
    cr_expect(returners_property(client.connection, &client, "muted") != NULL, "%s", story);
}

static void verify_changes(void)
{
    verify_session();
    struct mesh *mesh = cluster_nodes[cluster_clients[client.connection].node].mesh;
    const struct session *session = sessions_find(mesh->sessions, client.session);
    const bool has_effect[] = {
        [COMMAND_SET_PROPERTIES] = returners_property(client.connection, &client, "tier") != NULL,
        [COMMAND_CHANGE_ROLES] = properties_fixed(&session->properties, KEY_ROLES).bytes == 0,
        [COMMAND_SET_CONFLATED] = session->outbound.merging == MERGING_OFF,
        [COMMAND_SUBSCRIBE] = topics_is_subscribed(mesh->topics, session, span_text("news")),
        [COMMAND_UNSUBSCRIBE] = !topics_is_subscribed(mesh->topics, session, span_text("own")),
    };
    for (unsigned verb = COMMAND_SET_PROPERTIES; verb <= COMMAND_UNSUBSCRIBE; verb++)
        cr_expect(!is_confirmed((uint8_t)verb) || has_effect[verb], "%s: verb %u is undone", story,
                  verb);
}

Test(failover_phases, no_confirmed_change_is_undone)
{
    run_stories(issue_changes, verify_changes, false);
    run_stories(issue_changes, verify_changes, true);
}

static void issue_close(void)
{
    send_command((struct command){.verb = COMMAND_CLOSE}, (struct span){0});
}

static void verify_close(void)
{
    cr_expect(!is_confirmed(COMMAND_CLOSE) || !continues(), "%s", story);
}

Test(failover_phases, no_confirmed_close_is_undone)
{
    run_stories(issue_close, verify_close, false);
    run_stories(issue_close, verify_close, true);
}

static void issue_disconnect(void)
{
    send_command((struct command){.verb = COMMAND_DISCONNECT}, (struct span){0});
}

static void verify_disconnect(void)
{
    (void)is_confirmed(COMMAND_DISCONNECT);
    verify_session();
}

Test(failover_phases, a_disconnect_keeps_the_session_and_its_changes)
{
    run_stories(issue_disconnect, verify_disconnect, false);
    run_stories(issue_disconnect, verify_disconnect, true);
}

static void issue_request(void)
{
    const struct request request = {.path = span_text("ping"),
                                    .type = VALUE_STRING,
                                    .filter = span_text("has desk"),
                                    .timeout_ms = 4000};
    cluster_say(controller, KIND_REQUEST, CALL, &request_schema, &request, span_text("x"));
}

static void verify_request(void)
{
    bool is_ok = cluster_outcome(controller, CALL) == ERROR_OK;
    cr_expect(!is_ok || cluster_letters(controller, KIND_PART) == 1, "%s: it is omitted", story);
    cr_expect(requests <= 1, "%s: it is asked twice", story);
    if (cause == DRAIN || cause == SLOW_DRAIN)
        cr_expect(is_ok && requests == 1, "%s: the request does not wait", story);
    verify_session();
}

Test(failover_phases, no_successful_request_omits_the_session)
{
    run_stories(issue_request, verify_request, false);
}
