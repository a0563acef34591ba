/* questions.c - what the mesh tells of itself: sessions, members, handlers, status, counters.
 * */
#include "tests/release/program/program.h"

#include <string.h>

static void check_session(struct program *program)
{
    struct heard heard = {0};
    struct weft_session_row row;
    struct weft_property_row property;
    const struct weft_result *result =
        weft_get_properties_wait(program->near, weft_session(program->far), "seat", 0);
    struct weft_rows rows = result->rows;
    CHECK(result->error == WEFT_OK && weft_next_session(&rows, &row));
    CHECK(row.id.serial == weft_session(program->far).serial && row.state == WEFT_SESSION_ACTIVE);
    CHECK(program_is(row.node, weft_node(program->far)));
    CHECK(row.queue_bytes < 4096); /* an answer may still wait for its receipt */
    CHECK(weft_next_property(&row.properties, &property));
    CHECK(program_is(property.key, "seat") && program_is(property.value, "far"));
    CHECK(!property.is_absent && !weft_next_property(&row.properties, &property));
    program_heard(program,
                  weft_get_properties(program->far, weft_session(program->near), NULL, 0,
                                      program_hear, &heard),
                  &heard);
}

static void check_sessions(struct program *program)
{
    struct heard heard = {0};
    struct weft_node_answer answer;
    struct weft_session_row row;
    int count = 0;
    const struct weft_result *result =
        weft_list_sessions_wait(program->near, "has seat", "seat", "seat", 10, 0);
    struct weft_rows nodes = result->nodes;
    CHECK(result->error == WEFT_OK && result->is_complete && result->total == 2);
    while (weft_next_node(&nodes, &answer)) {
        CHECK(answer.error == WEFT_OK && answer.instance != 0);
        while (weft_next_session(&answer.rows, &row))
            count++;
    }
    CHECK(count == 2);
    program_heard(
        program,
        weft_list_sessions(program->far, "seat is 'near'", NULL, NULL, 0, 0, program_hear, &heard),
        &heard);
    CHECK(heard.total == 1);
}

static void check_members(struct program *program)
{
    struct heard heard = {0};
    struct weft_member_row row;
    struct weft_verdict_row verdict;
    const struct weft_result *result = weft_members_wait(program->near, true, 0);
    struct weft_rows rows = result->rows;
    int selves = 0;
    while (weft_next_member(&rows, &row)) {
        CHECK(row.state == WEFT_MEMBER_ALIVE && row.instance != 0 && row.version.bytes > 0);
        CHECK(row.name.bytes > 0 && row.address.bytes > 0);
        selves += row.is_self;
    }
    CHECK(selves == 1);
    program_heard(program, weft_members(program->far, false, 0, program_hear, &heard), &heard);

    heard = (struct heard){0};
    result = weft_verdicts_wait(program->near, weft_node(program->far), 0);
    rows = result->rows;
    CHECK(result->error == WEFT_OK && result->member_state == WEFT_MEMBER_ALIVE);
    while (weft_next_verdict(&rows, &verdict))
        CHECK(verdict.event.bytes > 0 && verdict.at_ms > 0);
    program_heard(program,
                  weft_verdicts(program->far, weft_node(program->near), 0, program_hear, &heard),
                  &heard);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    CHECK(weft_respond(client, incoming->responder, NULL) == WEFT_OK);
}

static void check_handlers(struct program *program)
{
    struct heard heard = {0};
    struct weft_handler_row row;
    int found = 0;
    CHECK(weft_handle_wait(program->near, "old/listed", on_request, NULL) == WEFT_OK);
    const struct weft_result *result = weft_handlers_wait(program->near, 0);
    struct weft_rows rows = result->rows;
    while (weft_next_handler(&rows, &row))
        found += program_is(row.path, "old/listed") && row.kind == WEFT_HANDLER_REQUEST &&
                 row.session.serial == weft_session(program->near).serial &&
                 row.state == WEFT_SESSION_ACTIVE;
    CHECK(result->error == WEFT_OK && found == 1);
    program_heard(program, weft_handlers(program->far, 0, program_hear, &heard), &heard);
    CHECK(weft_unhandle(program->near, "old/listed") == WEFT_OK);
}

static void check_nodes(struct program *program)
{
    struct heard heard = {0};
    struct weft_node_answer answer;
    struct weft_status_row status;
    struct weft_counter_row counter;
    const struct weft_result *result = weft_status_wait(program->near, 0);
    struct weft_rows nodes = result->nodes;
    CHECK(result->error == WEFT_OK && result->nodes_answered == result->nodes_asked);
    while (weft_next_node(&nodes, &answer))
        CHECK(weft_next_status(&answer.rows, &status) && status.is_ready && status.sessions >= 1);
    program_heard(program, weft_status(program->far, 0, program_hear, &heard), &heard);

    heard = (struct heard){0};
    result = weft_counters_wait(program->near, weft_node(program->far), 0);
    nodes = result->nodes;
    uint64_t received = 0;
    CHECK(result->error == WEFT_OK && weft_next_node(&nodes, &answer));
    while (weft_next_counter(&answer.rows, &counter)) {
        if (program_is(counter.name, "client_frames_in"))
            received = counter.value;
    }
    CHECK(received > 0);
    program_heard(program, weft_counters(program->far, NULL, 0, program_hear, &heard), &heard);
}

void questions_run(struct program *program)
{
    check_session(program);
    check_sessions(program);
    check_members(program);
    check_handlers(program);
    check_nodes(program);
}
