/* test_commands.c - a command is carried out once, on the session's node, and answered. */
#include <criterion/criterion.h>

#include "mesh/log_lines.h"
#include "proto/envelope.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(commands, .init = cluster_begin, .fini = cluster_end);

static struct result close_of(uint32_t client, struct session_id session, uint64_t correlation)
{
    struct command command = {
        .verb = COMMAND_CLOSE, .session = session, .text = span_text("enough")};
    return cluster_command(client, &command, correlation);
}

Test(commands, close_a_session_here_without_a_word_to_any_peer)
{
    cluster_pair();
    uint32_t victim = cluster_open(0, NULL, NULL), controller = cluster_open(0, NULL, NULL);
    struct result result = close_of(controller, cluster_clients[victim].session, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.applied, 1);
    cr_assert(cluster_clients[victim].is_cut);
    struct client_goodbye goodbye;
    const struct message *message = cluster_find(victim, KIND_GOODBYE, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &goodbye), ERROR_OK);
    cr_assert_eq(goodbye.reason, CLOSE_REASON_CLOSED_BY_CONTROLLER);
    cr_assert(span_equal(goodbye.text, span_text("enough")));
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 0);
}

Test(commands, close_a_session_on_another_node)
{
    cluster_pair();
    uint32_t victim = cluster_open(1, NULL, NULL), controller = cluster_open(0, NULL, NULL);
    struct result result = close_of(controller, cluster_clients[victim].session, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert(span_equal(result.node, span_text("b")));
    cr_assert(cluster_clients[victim].is_cut);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 1);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), 1);
    cluster_wait_ms(500);
    cr_assert_eq(close_of(controller, cluster_clients[victim].session, 3).code,
                 ERROR_NO_SUCH_SESSION);
}

Test(commands, find_a_session_that_the_directory_does_not_know_yet_by_its_id)
{
    cluster_pair();
    uint32_t controller = cluster_open(0, NULL, NULL);
    cluster_break_forward(1, 0); /* news of b's sessions does not arrive */
    uint32_t victim = cluster_open(1, NULL, NULL);
    close_of(controller, cluster_clients[controller].session, 9); /* any traffic */
    controller = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_CLOSE, .session = cluster_clients[victim].session};
    cluster_say(controller, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert(cluster_clients[victim].is_cut);
    cluster_mend_forward(1, 0);
    cluster_wait_ms(100);
    cr_assert_not_null(cluster_find(controller, KIND_RESULT, 2));
}

Test(commands, say_no_such_session_only_after_the_whole_look_up)
{
    cluster_pair();
    uint32_t controller = cluster_open(0, NULL, NULL);
    struct session_id unknown = {.instance = mesh_instance(cluster_nodes[1].mesh), .serial = 12345};
    cr_assert_eq(close_of(controller, unknown, 2).code, ERROR_NO_SUCH_SESSION);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 1);
    unknown.instance = 42;
    cr_assert_eq(close_of(controller, unknown, 3).code, ERROR_NO_SUCH_SESSION);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 2, "a new node asks a member");
    cluster_wait_ms(cluster_nodes[0].config.session_reconnect_ms);
    cr_assert_eq(close_of(cluster_open(0, NULL, NULL), unknown, 4).code, ERROR_NO_SUCH_SESSION);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 2);
}

Test(commands, of_a_session_on_itself_are_answered_before_it_goes)
{
    cluster_pair();
    uint32_t client = cluster_open(0, NULL, NULL);
    cr_assert_eq(close_of(client, cluster_clients[client].session, 2).code, ERROR_OK);
    cr_assert(cluster_clients[client].is_cut);
    size_t last = cluster_clients[client].unacked_count - 1;
    cr_assert_eq(cluster_clients[client].letters[last].message.kind, KIND_GOODBYE);
    cr_assert_eq(cluster_clients[client].letters[last - 1].message.kind, KIND_RESULT);
}

Test(commands, end_at_once_when_the_sessions_node_is_lost)
{
    cluster_pair();
    uint32_t victim = cluster_open(1, NULL, NULL), controller = cluster_open(0, NULL, NULL);
    cluster_wait_ms(500);
    cluster_break_forward(0, 1);
    struct command command = {.verb = COMMAND_CLOSE, .session = cluster_clients[victim].session};
    cluster_say(controller, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(controller, KIND_RESULT, 2));
    cluster_crash(1);
    struct result result;
    const struct message *message = cluster_find(controller, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_OUTCOME_UNKNOWN);
}

Test(commands, a_change_whose_result_is_lost_may_have_run)
{
    cluster_pair();
    uint32_t victim = cluster_open(1, NULL, NULL), controller = cluster_open(0, NULL, NULL);
    cluster_wait_ms(500);
    cluster_break_forward(1, 0);
    struct command command = {
        .verb = COMMAND_CLOSE, .session = cluster_clients[victim].session, .timeout_ms = 100};
    cluster_say(controller, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cluster_wait_ms(400);
    cr_assert_not_null(cluster_find(victim, KIND_GOODBYE, 0));
    struct result result;
    const struct message *message = cluster_find(controller, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert(error_may_have_run(result.code), "%s", error_name(result.code));
}

Test(commands, read_the_properties_of_a_session_anywhere)
{
    cluster_pair();
    uint32_t owner = cluster_open(1, "tier", "gold"), reader = cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_GET_PROPERTIES,
        .session = cluster_clients[owner].session,
        .keys = span_text("$ServerName,tier"),
    };
    cr_assert_eq(cluster_command(reader, &command, 2).code, ERROR_OK);
    struct span rest = cluster_find(reader, KIND_RESULT, 2)->body;
    struct session_row row;
    struct property property;
    enum error error;
    cr_assert(schema_group_next(&session_row_schema, &rest, &row, &error));
    cr_assert(session_id_equal(row.id, cluster_clients[owner].session));
    cr_assert(schema_group_next(&property_schema, &row.properties, &property, &error));
    cr_assert(span_equal(property.key, span_text("$ServerName")));
    cr_assert(span_equal(property.value, span_text("b")));
    cr_assert(schema_group_next(&property_schema, &row.properties, &property, &error));
    cr_assert(span_equal(property.key, span_text("tier")));
    cr_assert(span_equal(property.value, span_text("gold")));
    cr_assert_eq(row.properties.bytes, 0);
}

Test(commands, to_every_node_list_each_nodes_sessions)
{
    cluster_pair();
    cluster_open(1, NULL, NULL);
    cluster_open(1, NULL, NULL);
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_LIST_SESSIONS, .filter = span_text("ALL")};
    struct result result = cluster_command(asker, &command, 2);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.total, 3);
    cr_assert_eq(result.nodes_asked, 2);
    cr_assert(result.is_complete);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    cr_assert(span_equal(answers[0].node, span_text("a")));
    cr_assert_eq(answers[0].total, 1);
    cr_assert_eq(answers[1].total, 2);
    command.limit = 1;
    cluster_command(asker, &command, 3);
    cr_assert_eq(cluster_answers(asker, 3, answers, 4), 2);
    struct session_row row;
    enum error error;
    cr_assert(schema_group_next(&session_row_schema, &answers[1].rows, &row, &error));
    cr_assert_eq(answers[1].rows.bytes, 0);
}

Test(commands, ask_every_node_how_it_is)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    cluster_wait_ms(1000);
    struct command command = {.verb = COMMAND_STATUS};
    cluster_command(asker, &command, 2);
    struct node_answer answers[4];
    struct status_row rows[2];
    enum error error;
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 2);
    for (size_t i = 0; i < 2; i++)
        cr_assert(schema_group_next(&status_row_schema, &answers[i].rows, &rows[i], &error));
    cr_assert(rows[0].is_ready && rows[1].is_ready);
    cr_assert_eq(rows[0].members, 2);
    cr_assert_eq(rows[0].members_hash, rows[1].members_hash);
    cr_assert_eq(rows[0].directory_hash, rows[1].directory_hash);
    cr_assert_eq(rows[0].sessions_here, 1);
    cr_assert_eq(rows[1].sessions, 1);
}

Test(commands, read_the_counters_of_one_node_by_its_name)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_COUNTERS, .node = span_text("b")};
    cr_assert_eq(cluster_command(asker, &command, 2).nodes_asked, 1);
    struct node_answer answers[4];
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 1);
    struct counter_row row;
    enum error error;
    size_t rows = 0;
    while (schema_group_next(&counter_row_schema, &answers[0].rows, &row, &error))
        rows++;
    cr_assert_eq(rows, COUNTERS);
    command.node = span_text("nobody");
    cr_assert_eq(cluster_command(asker, &command, 3).code, ERROR_INVALID_ARGUMENT);
}

Test(commands, read_the_settings_of_one_node)
{
    static const struct mesh_setting settings[] = {{"zone", "", "default"},
                                                   {"memory.topics", "1GiB", "file"}};
    cluster_pair();
    cluster_nodes[1].config.settings = settings;
    cluster_nodes[1].config.settings_count = 2;
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_SETTINGS, .node = span_text("b")};
    struct node_answer answers[4];
    struct setting_row row;
    enum error error;
    cr_assert_eq(cluster_command(asker, &command, 2).nodes_asked, 1);
    cr_assert_eq(cluster_answers(asker, 2, answers, 4), 1);
    cr_assert(schema_group_next(&setting_row_schema, &answers[0].rows, &row, &error));
    cr_assert(span_equal(row.name, span_text("zone")) && row.value.bytes == 0);
    cr_assert(schema_group_next(&setting_row_schema, &answers[0].rows, &row, &error));
    cr_assert(span_equal(row.value, span_text("1GiB")) && span_equal(row.from, span_text("file")));
    cr_assert_not(schema_group_next(&setting_row_schema, &answers[0].rows, &row, &error));
}

/* Asks node 1 for its lines. Returns how many came, and the number of the first. */
static size_t log_lines(uint32_t asker, uint64_t correlation, uint64_t age_ms, uint64_t *first)
{
    struct command command = {.verb = COMMAND_LOG_LINES, .node = span_text("b"), .age_ms = age_ms};
    struct node_answer answers[4];
    struct log_line_row row;
    enum error error;
    size_t count = 0;
    cr_assert_eq(cluster_command(asker, &command, correlation).code, ERROR_OK);
    cr_assert_eq(cluster_answers(asker, correlation, answers, 4), 1);
    while (schema_group_next(&log_line_row_schema, &answers[0].rows, &row, &error)) {
        cr_assert(span_equal(row.event, span_text("ready")));
        *first = count++ == 0 ? row.number : *first;
    }
    return count;
}

Test(commands, read_the_last_lines_of_a_nodes_log)
{
    static struct log_lines log;
    uint64_t first = 0;
    cluster_pair();
    cluster_nodes[1].config.log_lines = &log;
    uint32_t asker = cluster_open(0, NULL, NULL);
    cr_assert_eq(log_lines(asker, 2, 0, &first), 0);
    for (log.count = 0; log.count < LOG_LINES_MAX + 4; log.count++)
        log.lines[log.count % LOG_LINES_MAX] = (struct log_line){
            .wall_ms = log.count < LOG_LINES_MAX ? 1000 : UINT64_C(1) << 50, .event = "ready"};
    cr_assert_eq(log_lines(asker, 3, 0, &first), LOG_LINES_MAX);
    cr_assert_eq(first, 5, "the first four have made room");
    cr_assert_eq(log_lines(asker, 4, 60000, &first), 4, "the old ones are left out");
    cr_assert_eq(first, LOG_LINES_MAX + 1);
    struct command command = {.verb = COMMAND_LOG_LINES, .limit = 2};
    struct node_answer answers[4];
    struct log_line_row row;
    enum error error;
    cr_assert_eq(cluster_command(asker, &command, 5).nodes_answered, 2);
    cr_assert_eq(cluster_answers(asker, 5, answers, 4), 2);
    struct span rows = answers[0].rows.bytes > 0 ? answers[0].rows : answers[1].rows;
    cr_assert(schema_group_next(&log_line_row_schema, &rows, &row, &error));
    cr_assert_eq(row.number, LOG_LINES_MAX + 3, "the two newest");
}

Test(commands, list_members_and_handlers_from_memory)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL), handler = cluster_open(1, NULL, NULL);
    cluster_register(handler, "echo");
    struct command command = {.verb = COMMAND_MEMBERS};
    cr_assert_eq(cluster_command(asker, &command, 2).total, 2);
    struct span rest = cluster_find(asker, KIND_RESULT, 2)->body;
    struct member_row member;
    struct handler_row row;
    enum error error;
    cr_assert(schema_group_next(&member_row_schema, &rest, &member, &error));
    cr_assert(member.is_self);
    cr_assert(span_equal(member.name, span_text("a")));
    cr_assert(schema_group_next(&member_row_schema, &rest, &member, &error));
    cr_assert(span_equal(member.name, span_text("b")));
    command.verb = COMMAND_HANDLERS;
    cr_assert_eq(cluster_command(asker, &command, 3).total, 1);
    rest = cluster_find(asker, KIND_RESULT, 3)->body;
    cr_assert(schema_group_next(&handler_row_schema, &rest, &row, &error));
    cr_assert(span_equal(row.path, span_text("echo")));
    cr_assert(span_equal(row.node, span_text("b")));
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 0);
}

Test(commands, give_up_a_dead_node_and_say_so)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    cluster_break_forward(0, 1);
    struct command command = {.verb = COMMAND_STATUS};
    cluster_say(asker, KIND_COMMAND, 2, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(asker, KIND_RESULT, 2));
    cluster_wait_ms(11000);
    struct result result;
    const struct message *message = cluster_find(asker, KIND_RESULT, 2);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.nodes_asked, 2);
    cr_assert_eq(result.nodes_answered, 1);
    cr_assert_not(result.is_complete);
}

Test(commands, of_an_unknown_verb_are_refused)
{
    cluster_pair();
    uint32_t asker = cluster_open(0, NULL, NULL);
    struct command command = {.verb = 200};
    cr_assert_eq(cluster_command(asker, &command, 2).code, ERROR_VERSION_MISMATCH);
}

/* A node accepts no longer timeout from a peer than from a client. A longer one would be a
 * strike. */
Test(commands, with_the_longest_time_are_taken_by_other_nodes)
{
    cluster_pair();
    struct command command = {.verb = COMMAND_STATUS, .timeout_ms = REQUEST_TIMEOUT_MS_MAX};
    cr_assert(cluster_command(cluster_open(0, NULL, NULL), &command, 5).is_complete);
    cr_assert_eq(cluster_count(1, COUNTER_peer_strikes), 0);
}

/* Registers `count` handlers, each with a path of that length. */
static void listen_on_many(uint32_t client, int count, int path_bytes)
{
    static uint8_t frame[CLIENT_FRAME_BYTES_MAX];
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    char path[PATH_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (int i = 0; i < count; i++) {
        for (int at = 0; at < path_bytes; at++)
            path[at] = at % 200 == 100 ? '/' : 'a';
        for (int at = 0, digits = i; at < 4; at++, digits /= 10)
            path[at] = (char)('0' + digits % 10);
        struct registration registration = {.kind = HANDLER_DIRECT,
                                            .path = span_of(path, (size_t)path_bytes)};
        message_encode(&registration_schema, &registration, KIND_REGISTER, 0, 1, 0, &writer);
    }
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

static size_t stats_bytes(uint32_t asker, uint64_t correlation)
{
    struct command command = {.verb = COMMAND_HANDLER_STATS};
    struct node_answer answer;
    cr_assert_eq(cluster_command(asker, &command, correlation).code, ERROR_OK);
    cr_assert_eq(cluster_answers(asker, correlation, &answer, 1), 1);
    return answer.rows.bytes;
}

Test(commands, answered_with_as_many_rows_as_there_can_be_bear_them)
{
    enum { PATH = 900, ROW = 1024, ROWS_MOST = 900 }; /* 900 KiB, to the byte */
    cluster_start(0);
    cluster_wait_ms(3000);
    uint32_t asker = cluster_open(0, NULL, NULL), one = cluster_open(0, NULL, NULL);
    listen_on_many(one, 1, PATH);
    int beside = (int)stats_bytes(asker, 2) - PATH;
    cluster_disconnect(one);
    uint32_t handler = cluster_open(0, NULL, NULL);
    cluster_tell(handler, MESH_CONNECTION_FULL); /* a thousand times DONE */
    listen_on_many(handler, ROWS_MOST + 1, ROW - beside);
    cr_assert_eq(stats_bytes(asker, 3), ROW * ROWS_MOST);
}
