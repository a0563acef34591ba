/* returners.c - clients that resume their sessions. */
#include "tests/unit/mesh/returners.h"

#include <criterion/criterion.h>
#include <stdio.h>

bool returners_take_any_node;

static uint64_t correlation = 100;

void returners_cluster(uint32_t nodes, uint32_t copies)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.copies_number = copies;
        cluster_nodes[i].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
    }
    for (uint32_t i = 0; i < nodes; i++)
        cluster_start(i);
    cluster_wait_ms(8000);
    for (uint32_t i = 0; i < nodes; i++)
        cr_assert(cluster_heard(i, NOTICE_READY));
}

static struct client_hello hello_of(const struct returner *returner)
{
    return (struct client_hello){
        .version_min = 1,
        .version_max = 1,
        .client_type = span_text("c"),
        .reconnect_ms = RETURNER_RECONNECT_MS,
        .can_move = true,
        .takes_any_node = returners_take_any_node,
        .session = returner->session,
        .token = span_of(returner->token, session_id_is_none(returner->session) ? 0 : TOKEN_BYTES),
        .epoch = returner->epoch,
        .received_seq = returner->received_seq,
    };
}

struct returner returners_open(uint32_t node, const char *desk)
{
    struct returner returner = {.connection = cluster_connect(node)};
    struct client_hello hello = hello_of(&returner);
    struct property property = {.key = span_text("desk"), .value = span_text(desk)};
    uint8_t group[256];
    struct writer writer;
    struct client_welcome welcome;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&property_schema, &property, &writer);
    cluster_say(returner.connection, KIND_HELLO, 1, &client_hello_schema, &hello,
                span_of(group, sizeof group - writer.left));
    const struct message *message = cluster_find(returner.connection, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cr_assert_eq(welcome.epoch, 0);
    memcpy(returner.token, welcome.token.data, TOKEN_BYTES);
    returner.session = welcome.session;
    return returner;
}

void returners_hello(struct returner *returner, uint32_t node)
{
    struct client_hello hello = hello_of(returner);
    returner->connection = cluster_connect(node);
    cluster_say(returner->connection, KIND_HELLO, 1, &client_hello_schema, &hello,
                (struct span){0});
}

enum error returners_answer(struct returner *returner)
{
    const struct message *welcome = cluster_find(returner->connection, KIND_WELCOME, 1);
    const struct message *refused = cluster_find(returner->connection, KIND_REFUSED, 1);
    struct client_welcome said;
    struct client_refused why;
    cr_assert(welcome == NULL || refused == NULL, "one answer");
    if (welcome != NULL) {
        cr_assert_eq(schema_decode(&client_welcome_schema, welcome->fields, &said), ERROR_OK);
        cr_assert(session_id_equal(said.session, returner->session));
        cr_assert_eq(said.reconnect_ms, RETURNER_RECONNECT_MS);
        cr_assert_eq(said.token.bytes, 0, "the first token stays good");
        cr_assert(said.epoch == returner->epoch ||
                      (said.received_seq == 0 && said.resumed_seq == 0),
                  "another node counts anew");
        returner->epoch = said.epoch;
        return ERROR_OK;
    }
    if (refused == NULL)
        return ERROR_NOT_READY;
    cr_assert_eq(schema_decode(&client_refused_schema, refused->fields, &why), ERROR_OK);
    return (enum error)why.code;
}

bool returners_stay(const struct returner *returner)
{
    cluster_say(returner->connection, KIND_PING, ++correlation, NULL, NULL, (struct span){0});
    return cluster_find(returner->connection, KIND_PONG, correlation) != NULL;
}

void returners_move(struct returner *returner, uint32_t node)
{
    uint32_t before = returner->epoch;
    returners_hello(returner, node);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(returner), ERROR_OK);
    cr_assert_eq(returner->epoch, before + 1 + returner->unseen_epochs);
    returner->unseen_epochs = 0;
    cr_assert(returners_stay(returner));
}

static struct result command_with(uint32_t asker, const struct command *command, struct span body)
{
    struct result result;
    cluster_say(asker, KIND_COMMAND, ++correlation, &command_schema, command, body);
    /* The result of a change waits 2 s for a silent replica. */
    for (int i = 0; i < 30 && cluster_find(asker, KIND_RESULT, correlation) == NULL; i++)
        cluster_wait_ms(100);
    const struct message *message = cluster_find(asker, KIND_RESULT, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

static struct result command(uint32_t asker, const struct command *command)
{
    return command_with(asker, command, (struct span){0});
}

void returners_set_property(uint32_t asker, const struct returner *returner, const char *key,
                            const char *value)
{
    const struct command set = {.verb = COMMAND_SET_PROPERTIES, .session = returner->session};
    const struct property property = {.key = span_text(key), .value = span_text(value)};
    uint8_t body[1200];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    schema_group_encode(&property_schema, &property, &writer);
    cr_assert_eq(command_with(asker, &set, span_of(body, sizeof body - writer.left)).code,
                 ERROR_OK);
}

const char *returners_property(uint32_t asker, const struct returner *returner, const char *key)
{
    static char text[PROPERTY_VALUE_BYTES_MAX + 1];
    struct command get = {
        .verb = COMMAND_GET_PROPERTIES, .session = returner->session, .keys = span_text(key)};
    struct property property;
    struct session_row row;
    enum error error;
    if (command(asker, &get).code != ERROR_OK)
        return NULL;
    struct span rows = cluster_find(asker, KIND_RESULT, correlation)->body;
    cr_assert(schema_group_next(&session_row_schema, &rows, &row, &error));
    if (!schema_group_next(&property_schema, &row.properties, &property, &error))
        return NULL;
    snprintf(text, sizeof text, "%.*s", (int)property.value.bytes,
             (const char *)property.value.data);
    return text;
}

static struct span role_group(const char *name, uint8_t bytes[64])
{
    const struct role role = {.name = span_text(name)};
    struct writer writer;
    if (name[0] == '\0')
        return (struct span){0};
    writer_init(&writer, bytes, 64);
    schema_group_encode(&role_schema, &role, &writer);
    return span_of(bytes, 64 - writer.left);
}

void returners_change_roles(uint32_t asker, const struct returner *returner, const char *add,
                            const char *remove)
{
    uint8_t added[64], removed[64];
    struct command change = {
        .verb = COMMAND_CHANGE_ROLES,
        .session = returner->session,
        .add_roles = role_group(add, added),
        .remove_roles = role_group(remove, removed),
    };
    cr_assert_eq(command(asker, &change).code, ERROR_OK);
}

void returners_close(uint32_t asker, const struct returner *returner)
{
    struct command end = {.verb = COMMAND_CLOSE, .session = returner->session};
    cr_assert_eq(command(asker, &end).code, ERROR_OK);
}

uint64_t returners_hosted(uint32_t node)
{
    return cluster_count(node, COUNTER_sessions_opened) +
           cluster_count(node, COUNTER_sessions_taken) -
           cluster_count(node, COUNTER_sessions_closed);
}
