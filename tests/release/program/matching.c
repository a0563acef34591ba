/* matching.c - a request to all sessions that match a filter, and what handlers have done. */
#include "tests/release/program/program.h"

#include <string.h>

struct round {
    int sent, parts, ended;
};

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    CHECK(weft_respond(client, incoming->responder, &incoming->value) == WEFT_OK);
}

static void on_sent(struct weft_client *client, const struct weft_sent *sent, void *user)
{
    struct round *round = user;
    struct weft_rows nodes = sent->nodes;
    struct weft_node_answer answer;
    uint32_t matched = 0;
    (void)client;
    while (weft_next_node(&nodes, &answer))
        matched += answer.matched;
    CHECK(sent->nodes_asked == sent->nodes_answered);
    CHECK(matched == 2);
    CHECK(sent->sent == 2);
    round->sent++;
}

static void on_part(struct weft_client *client, const struct weft_part *part, void *user)
{
    struct round *round = user;
    (void)client;
    CHECK(part->outcome == WEFT_OK && part->message.bytes == 0 && part->session.serial != 0);
    CHECK(part->value.type == WEFT_INT64 && part->value.int64 == 42);
    round->parts++;
}

static void on_end(struct weft_client *client, const struct weft_end *end, void *user)
{
    struct round *round = user;
    (void)client;
    CHECK(end->outcome == WEFT_OK && end->message.bytes == 0 && end->line == 0);
    CHECK(end->sent == 2 && end->answered == 2 && end->took_us > 0);
    round->ended++;
}

/* Returns the requests that handlers on old/all have had, as their nodes tell. */
static uint64_t count_requests(const struct weft_result *result)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_handler_row row;
    uint64_t count = 0;
    CHECK(result->error == WEFT_OK && result->is_complete);
    while (weft_next_node(&nodes, &answer)) {
        while (weft_next_handler(&answer.rows, &row)) {
            if (program_is(row.path, "old/all") && row.kind == WEFT_HANDLER_DIRECT)
                count += row.requests - row.errors - row.in_flight;
        }
    }
    return count;
}

void matching_run(struct program *program)
{
    static const struct weft_matching_calls calls = {on_sent, on_part, on_end};
    struct weft_handler_options options = {.is_direct = true};
    struct weft_value value = weft_int64(42);
    struct round round = {0};
    struct heard heard = {0};
    struct weft_client *clients[] = {program->near, program->far};
    for (int i = 0; i < 2; i++)
        CHECK(weft_handle_with_wait(clients[i], "old/all", &options, on_request, NULL) == WEFT_OK);
    CHECK(weft_request_matching(program->near, "seat in ['near', 'far']", "old/all", &value, NULL,
                                &calls, &round, NULL) == WEFT_OK);
    WAIT(program, &round.ended, 1);
    CHECK(round.sent == 1 && round.parts == 2 && round.ended == 1);

    CHECK(count_requests(weft_handler_stats_wait(program->near, 0)) == 2);
    program_heard(program, weft_handler_stats(program->far, 0, program_hear, &heard), &heard);
    CHECK(heard.is_complete);
    for (int i = 0; i < 2; i++)
        CHECK(weft_unhandle_direct(clients[i], "old/all") == WEFT_OK);
}
