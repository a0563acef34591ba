/* cluster_messages.c - sends the common client messages, and decodes their results; see
 * cluster.h. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "tests/unit/mesh/cluster.h"

uint32_t cluster_open(uint32_t node, const char *key, const char *value)
{
    uint32_t client = cluster_connect(node);
    struct client_hello hello = {.version_min = 1, .version_max = 1, .client_type = span_text("c")};
    hello.takes_packs = cluster_takes_packs;
    hello.takes_paths = cluster_takes_paths;
    hello.takes_pieces = cluster_takes_pieces;
    struct property property = {.key = span_text(key), .value = span_text(value)};
    uint8_t group[512];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    if (key != NULL)
        schema_group_encode(&property_schema, &property, &writer);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello,
                span_of(group, sizeof group - writer.left));
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    struct client_welcome welcome;
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cluster_clients[client].session = welcome.session;
    return client;
}

const struct message *cluster_find(uint32_t client, enum kind kind, uint64_t correlation)
{
    const struct cluster_client *self = &cluster_clients[client];
    for (size_t i = 0; i < self->unacked_count; i++) {
        const struct message *message = &self->letters[i].message;
        if (message->kind == kind && (correlation == 0 || message->correlation == correlation))
            return message;
    }
    return NULL;
}

size_t cluster_letters(uint32_t client, enum kind kind)
{
    size_t found = 0;
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++)
        found += cluster_clients[client].letters[i].message.kind == kind;
    return found;
}

void cluster_forget(uint32_t client)
{
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++)
        free(cluster_clients[client].letters[i].bytes);
    cluster_clients[client].unacked_count = 0;
}

void cluster_register(uint32_t client, const char *path)
{
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text(path)};
    cluster_say(client, KIND_REGISTER, 7000, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(500); /* until all nodes know */
    if (cluster_find(client, KIND_DONE, 7000) == NULL)
        cluster_wait_ms(600); /* one of them is silent */
    cr_assert_not_null(cluster_find(client, KIND_DONE, 7000));
}

void cluster_request(uint32_t client, uint64_t correlation, const char *path, const char *value)
{
    struct request request = {.path = span_text(path), .type = VALUE_STRING};
    cluster_say(client, KIND_REQUEST, correlation, &request_schema, &request, span_text(value));
}

void cluster_respond(uint32_t client, uint64_t correlation, const char *value)
{
    struct response response = {.outcome = ERROR_OK, .type = VALUE_STRING};
    cluster_say(client, KIND_RESPONSE, correlation, &response_schema, &response, span_text(value));
}

enum error cluster_outcome(uint32_t client, uint64_t correlation)
{
    const struct message *message = cluster_find(client, KIND_RESPONSE, correlation);
    struct response response;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&response_schema, message->fields, &response), ERROR_OK);
    return (enum error)response.outcome;
}

struct result cluster_command(uint32_t client, const struct command *command, uint64_t correlation)
{
    cluster_say(client, KIND_COMMAND, correlation, &command_schema, command, (struct span){0});
    const struct message *message = cluster_find(client, KIND_RESULT, correlation);
    struct result result;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

size_t cluster_answers(uint32_t client, uint64_t correlation, struct node_answer *answers,
                       size_t most)
{
    struct span rest = cluster_find(client, KIND_RESULT, correlation)->body;
    enum error error;
    size_t found = 0;
    while (found < most && schema_group_next(&node_answer_schema, &rest, &answers[found], &error))
        found++;
    cr_assert_eq(rest.bytes, 0);
    return found;
}

struct handler_row cluster_handler_stats(uint32_t client, uint64_t correlation, const char *path)
{
    struct command command = {.verb = COMMAND_HANDLER_STATS};
    struct node_answer answers[CLUSTER_NODES];
    struct handler_row row;
    enum error error;
    cr_assert(cluster_command(client, &command, correlation).is_complete);
    size_t count = cluster_answers(client, correlation, answers, CLUSTER_NODES);
    for (size_t i = 0; i < count; i++) {
        while (schema_group_next(&handler_row_schema, &answers[i].rows, &row, &error)) {
            if (span_equal(row.path, span_text(path)))
                return row;
        }
    }
    cr_assert_fail("nobody serves %s", path);
    return (struct handler_row){0};
}
