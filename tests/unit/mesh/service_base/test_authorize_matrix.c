/* test_authorize_matrix.c - says each row of rights.tsv without one of the permissions that
 * it needs, and with these alone. The asked node is 0. An operator at node 1 prepares the sessions.
 * */
#include <cjson/cJSON.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/sessions/permissions.h"
#include "tests/fuzz/proto_frames.h"
#include "tests/unit/mesh/tenants.h"

enum { ROW_WORDS = 6, ANSWER_BYTES = 64, CORRELATION = 64 * 1000 };

/* For each permission two roles: `only_x` has no other, `not_x` has all others. If it takes a path,
 * `claim_x` and `grant_x` have it below the first segments that the variable `top` lists. */
static struct mesh_permission entries[PERMISSIONS * (PERMISSIONS + 2)];
static char names[2 * PERMISSIONS][32], scoped_names[2 * PERMISSIONS][32],
    scoped[2 * PERMISSIONS][64];
static uint32_t operator, here, there, servers[2];

static void roles_make(void)
{
    size_t count = 0;
    for (unsigned i = 0; i < PERMISSIONS; i++) {
        (void)snprintf(names[2 * i], 32, "only_%s", permissions_name((enum permission)i));
        (void)snprintf(names[2 * i + 1], 32, "not_%s", permissions_name((enum permission)i));
        for (unsigned j = 0; j < PERMISSIONS; j++)
            entries[count++] = (struct mesh_permission){names[2 * i + (i != j)],
                                                        permissions_name((enum permission)j)};
    }
    for (unsigned i = 0; i < 2 * PERMISSIONS; i++) {
        const char *source = i % 2 == 0 ? "claim" : "grant";
        const char *name = permissions_name((enum permission)(i / 2));
        (void)snprintf(scoped_names[i], 32, "%s_%s", source, name);
        (void)snprintf(scoped[i], 64, "%s:*{%s.top}/**", name, source);
        if (permissions_takes_path((enum permission)(i / 2)))
            entries[count++] = (struct mesh_permission){scoped_names[i], scoped[i]};
    }
    cluster_nodes[0].config.permissions = entries;
    cluster_nodes[0].config.permissions_count = (uint32_t)count;
}

static void two(void)
{
    cluster_begin();
    roles_make();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.auth_chain = "jwt,anonymous,handler:corporate";
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    operator= cluster_open(1, NULL, NULL);
    servers[0] = cluster_open(1, NULL, NULL);
    cluster_register(servers[0], "there/tea");
}

TestSuite(authorize_matrix, .init = two, .fini = cluster_end);

/* ---- what a row says ---- */

static struct session_id id_of(const char *name)
{
    struct session_id nobody = cluster_clients[there].session;
    nobody.serial ^= 1;
    return strcmp(name, "@here") == 0    ? cluster_clients[here].session
           : strcmp(name, "@there") == 0 ? cluster_clients[there].session
                                         : nobody;
}

static unsigned verb_named(const char *name)
{
#define VERB_NAMED(number, NAME, what)                                                             \
    if (strcmp(name, #NAME) == 0)                                                                  \
        return number;
    COMMAND_LIST(VERB_NAMED)
#undef VERB_NAMED
    cr_assert(false, "no verb %s", name);
    return 0;
}

static unsigned kind_named(const char *name)
{
#define KIND_NAMED(number, NAME, where)                                                            \
    if (strcmp(name, #NAME) == 0)                                                                  \
        return number;
    KIND_LIST(KIND_NAMED)
#undef KIND_NAMED
    cr_assert(false, "no kind %s", name);
    return 0;
}

/* Writes a list, each text after its length, as a group or as a value of a pack. */
static void list_write(struct writer *writer, const cJSON *list, bool is_pack)
{
    const cJSON *item;
    cJSON_ArrayForEach(item, list)
    {
        struct span text = span_text(item->valuestring);
        writer_u32(writer, (uint32_t)text.bytes + (is_pack ? 0 : 2));
        if (!is_pack) {
            writer_u8(writer, 1);
            writer_u8(writer, (uint8_t)text.bytes);
        }
        writer_span(writer, text);
    }
}

static void value_write(struct writer *writer, const struct field *field, const cJSON *value)
{
    uint8_t bytes[512];
    struct writer inner;
    writer_init(&inner, bytes, sizeof bytes);
    if (cJSON_IsArray(value)) {
        list_write(&inner, value, false);
    } else if (field->type == FIELD_ID) {
        struct session_id id = id_of(value->valuestring);
        writer_u64(&inner, id.instance);
        writer_u64(&inner, id.serial);
    } else if (cJSON_IsString(value) && field->type == FIELD_UINT) {
        writer_u8(&inner, (uint8_t)verb_named(value->valuestring));
    } else if (cJSON_IsString(value)) {
        writer_span(&inner, span_text(value->valuestring));
    } else {
        uint32_t number = cJSON_IsTrue(value) ? 1 : (uint32_t)value->valueint;
        if (number < 256)
            writer_u8(&inner, (uint8_t)number);
        else
            writer_u32(&inner, number);
    }
    writer_u8(writer, field->tag);
    writer_u8(writer, (uint8_t)(sizeof bytes - inner.left));
    writer_span(writer, span_of(bytes, sizeof bytes - inner.left));
}

static void fields_write(struct writer *writer, const struct schema *schema, const cJSON *values)
{
    int written = 0;
    for (size_t i = 0; schema != NULL && i < schema->fields_count; i++) {
        const cJSON *value = cJSON_GetObjectItemCaseSensitive(values, schema->fields[i].name);
        if (value != NULL) {
            value_write(writer, &schema->fields[i], value);
            written++;
        }
    }
    cr_assert_eq(written, cJSON_GetArraySize(values), "each name is a field of the kind");
}

static void say(uint32_t client, const char *kind, const cJSON *values, const cJSON *content)
{
    uint8_t fields[1024], body[1024], frame[4096];
    struct writer writer, parts;
    writer_init(&writer, fields, sizeof fields);
    fields_write(&writer, frame_schema(kind_named(kind)), values);
    writer_init(&parts, body, sizeof body);
    if (cJSON_IsArray(content))
        list_write(&parts, content,
                   strcmp(kind, "REQUESTS") == 0 || strcmp(kind, "RESPONSES") == 0);
    else if (cJSON_IsString(content))
        writer_span(&parts, span_text(content->valuestring));
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct span said = span_of(fields, sizeof fields - writer.left);
    struct span value = span_of(body, sizeof body - parts.left);
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    writer_u8(&writer, (uint8_t)kind_named(kind));
    writer_u8(&writer, MESSAGE_WANTS_ANSWER);
    writer_u16(&writer, (uint16_t)said.bytes);
    writer_u32(&writer, (uint32_t)value.bytes);
    writer_u64(&writer, CORRELATION);
    writer_span(&writer, said);
    writer_span(&writer, value);
    cr_assert(!writer.is_bad && !parts.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

/* ---- what is answered ---- */

/* Answers what the two servers were asked. */
static void serve(void)
{
    for (size_t i = 0; i < 2; i++) {
        const struct message *asked;
        while ((asked = cluster_find(servers[i], KIND_REQUEST, 0)) != NULL) {
            uint64_t number = asked->correlation;
            cluster_forget(servers[i]);
            cluster_respond(servers[i], number, "x");
            cluster_wait_ms(10);
        }
    }
}

/* Writes the answer as in the table. Those that have a code have it first. */
static void answer_read(uint32_t client, char text[ANSWER_BYTES])
{
    static const enum kind kinds[] = {KIND_PONG,   KIND_DONE,  KIND_ERROR,  KIND_RESPONSE,
                                      KIND_RESULT, KIND_TOPIC, KIND_TOPICS, KIND_EMITTED};
    const struct message *message = NULL;
    for (size_t i = 0; message == NULL && i < sizeof kinds / sizeof kinds[0]; i++)
        message = cluster_find(client, kinds[i], CORRELATION);
    if (message == NULL || message->kind == KIND_PONG || message->kind == KIND_DONE ||
        message->kind == KIND_EMITTED) {
        const char *word = message == NULL ? "-" : message->kind == KIND_PONG ? "PONG" : "OK";
        (void)snprintf(text, ANSWER_BYTES, "%s", word);
        return;
    }
    uint16_t code = message->fields.data[2];
    (void)snprintf(text, ANSWER_BYTES, "%s", error_name(code));
    struct topic_result result;
    struct topic_rows rows;
    if (message->kind == KIND_TOPICS &&
        schema_decode(&topic_rows_schema, message->fields, &rows) == ERROR_OK)
        (void)snprintf(text, ANSWER_BYTES, "%s %d", error_name(code), message->body.bytes > 0);
    else if (message->kind == KIND_TOPIC &&
             schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK &&
             result.n == 0 && code == ERROR_OK)
        (void)snprintf(text, ANSWER_BYTES, "%s %u", error_name(code), result.count);
}

/* ---- the rows ---- */

static void roles_give(uint32_t client, const char *prefix, const char *permissions)
{
    char list[256], role[64];
    (void)snprintf(list, sizeof list, "%s", permissions);
    char *rest = list;
    for (char *one = strsep(&rest, ","); one != NULL; one = strsep(&rest, ",")) {
        (void)snprintf(role, sizeof role, "%s%s", prefix, one);
        struct role group = {.name = span_text(role)};
        uint8_t bytes[128];
        struct writer writer;
        writer_init(&writer, bytes, sizeof bytes);
        schema_group_encode(&role_schema, &group, &writer);
        struct command command = {.verb = COMMAND_CHANGE_ROLES,
                                  .session = cluster_clients[client].session,
                                  .add_roles = span_of(bytes, sizeof bytes - writer.left)};
        cr_assert_eq(cluster_command(operator, & command, 5).code, ERROR_OK);
        cluster_forget(operator);
    }
}

/* Makes all as the table says that it is. */
static void prepare(void)
{
    struct topic_set old = {.path = span_text("old"), .type = VALUE_STRING};
    struct topic_remove new = {.selector = span_text("new")};
    if (cluster_clients[here].is_cut || here == 0) {
        here = cluster_open(0, NULL, NULL);
        roles_give(here, "only_", "read_topic");
    }
    if (cluster_clients[there].is_cut || there == 0)
        there = cluster_open(1, NULL, NULL);
    cluster_say(operator, KIND_SET, 6, &topic_set_schema, &old, span_text("x"));
    cluster_say(operator, KIND_REMOVE, 7, &topic_remove_schema, &new, (struct span){0});
    cluster_wait_ms(500);
    cluster_forget(operator);
}

/* claims: NULL for an anonymous session; otherwise ada logs in with them. */
static void row_judge(char *const words[ROW_WORDS], const char *prefix, const char *permissions,
                      const char *claims, const char *expected)
{
    char answer[ANSWER_BYTES];
    cJSON *fields = cJSON_Parse(words[1]), *body = cJSON_Parse(words[2]);
    cr_assert_not_null(fields, "%s", words[1]);
    prepare();
    uint32_t client =
        claims == NULL ? cluster_open(0, NULL, NULL) : tenants_login(0, "ada", "", claims);
    if (permissions[0] != '-')
        roles_give(client, prefix, permissions);
    cluster_forget(client);
    say(client, words[0], fields, body);
    cluster_wait_ms(20);
    serve();
    answer_read(client, answer);
    cr_expect_str_eq(answer, expected, "%s %s with %s%s: %s, not %s", words[0], words[1], prefix,
                     permissions, answer, expected);
    if (!cluster_clients[client].is_cut)
        cluster_disconnect(client);
    cJSON_Delete(fields);
    cJSON_Delete(body);
}

static char *table_read(void)
{
    FILE *file = fopen(WEFT_SOURCE_DIR "/tests/unit/mesh/service_base/rights.tsv", "rb");
    static char text[1 << 16];
    cr_assert_not_null(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);
    return text;
}

/* Returns the next row's words, or false at the end. */
static bool row_next(char **rest, char *words[ROW_WORDS])
{
    char *line;
    do {
        line = strsep(rest, "\n");
    } while (line != NULL && (line[0] == '#' || line[0] == '\0'));
    for (size_t i = 0; line != NULL && i < ROW_WORDS; i++) {
        words[i] = strsep(&line, "\t");
        cr_assert_not_null(words[i], "%s: six columns", words[0]);
    }
    return line != NULL || words[0] != NULL;
}

static void serve_here(void)
{
    servers[1] = cluster_open(0, NULL, NULL);
    roles_give(servers[1], "only_", "register_handler");
    cluster_register(servers[1], "here/tea");
}

Test(authorize_matrix, holds_in_every_row)
{
    char *rest = table_read(), *words[ROW_WORDS] = {NULL};
    serve_here();
    while (row_next(&rest, words)) {
        char list[256], *left = list;
        (void)snprintf(list, sizeof list, "%s", words[3]);
        for (char *one = strsep(&left, ","); one != NULL && one[0] != '-'; one = strsep(&left, ","))
            row_judge(words, "not_", one, NULL, words[4]);
        row_judge(words, "only_", words[3], NULL, words[5]);
        words[0] = NULL;
    }
}

/* Returns whether the row needs one permission, at one path. A wildcard needs it only somewhere. */
static bool is_about_one_path(char *const words[ROW_WORDS])
{
    struct strbuf errmsg;
    strbuf_start(&errmsg, "");
    enum permission permission = permissions_find(span_text(words[3]), &errmsg);
    return permission != PERMISSION_NONE && permissions_takes_path(permission) &&
           strstr(words[1], "**") == NULL && strstr(words[1], "\"ROOMS\"") == NULL;
}

Test(authorize_matrix, holds_with_claims_and_grants)
{
    static const char all[] =
        "top=here top=there top=nobody top=chat top=my top=old top=new top=no";
    char *rest = table_read(), *words[ROW_WORDS] = {NULL};
    unsigned rows = 0;
    serve_here();
    for (; row_next(&rest, words); words[0] = NULL) {
        if (!is_about_one_path(words))
            continue;
        rows++;
        tenants_grant(operator, "ada", "top=other");
        row_judge(words, "claim_", words[3], all, words[5]);
        row_judge(words, "grant_", words[3], all, words[4]);
        tenants_grant(operator, "ada", all);
        row_judge(words, "claim_", words[3], "top=other", words[4]);
        row_judge(words, "grant_", words[3], "top=other", words[5]);
    }
    cr_expect_gt(rows, 30);
}

/* Returns whether the table has such words, as they stand in a row. */
static bool has_row(const char *table, const char *before, const char *name, const char *behind)
{
    char text[64];
    (void)snprintf(text, sizeof text, "%s%s%s", before, name, behind);
    return strstr(table, text) != NULL;
}

Test(authorize_matrix, has_a_row_for_each_verb)
{
    const char *table = table_read();
#define VERB_HAS_ROW(number, NAME, what)                                                           \
    cr_expect(has_row(table, "\"verb\":\"", #NAME, "\""), "%s has no row in rights.tsv", #NAME);
    COMMAND_LIST(VERB_HAS_ROW)
#undef VERB_HAS_ROW
}

/* Each kind that clients send has a row. Without a row, a kind is refused. */
static void kind_judge(unsigned number, const char *name, const char *where)
{
    static const char *const senders[] = {"client to node", "client and node", "caller to node",
                                          "handler to node"};
    char answer[ANSWER_BYTES];
    bool is_said = false;
    for (size_t i = 0; i < sizeof senders / sizeof senders[0]; i++)
        is_said = is_said || strstr(where, senders[i]) != NULL;
    bool is_told = has_row(table_read(), "\n", name, "\t");
    cr_expect(is_told || !is_said, "%s travels from %s, and has no row in rights.tsv", name, where);
    if (is_told)
        return;
    uint32_t client = cluster_open(1, NULL, NULL); /* it has all permissions */
    cJSON *nothing = cJSON_CreateObject();
    say(client, kind_name(number), nothing, NULL);
    answer_read(client, answer);
    cr_expect_str_eq(answer, "INVALID_MESSAGE", "%s: %s", name, answer);
    cJSON_Delete(nothing);
    cluster_disconnect(client);
}

Test(authorize_matrix, has_a_row_for_each_kind_that_clients_send)
{
#define KIND_JUDGE(number, NAME, where) kind_judge(number, #NAME, where);
    KIND_LIST(KIND_JUDGE)
#undef KIND_JUDGE
}
