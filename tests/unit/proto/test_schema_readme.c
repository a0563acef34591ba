/* test_schema_readme.c - checks the code against the protocol specification: every field with its
 * tag, type, need and limit, and every kind, error and close reason with its number. The client
 * tables are in docs/reference/; kinds and fields that only nodes use are in node_wire.tsv. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "proto/envelope.h"
#include "proto/kind.h"
#include "tests/unit/proto/messages.h"

enum { TEXT_BYTES_MAX = 1 << 18, LINE_BYTES_MAX = 512, LIMIT_BYTES_MAX = 32 };

static char pages[TEXT_BYTES_MAX], node_page[TEXT_BYTES_MAX], node_wire[TEXT_BYTES_MAX];

static void append_file(char text[TEXT_BYTES_MAX], const char *path)
{
    size_t bytes = strlen(text);
    FILE *file = fopen(path, "rb");
    cr_assert_not_null(file, "cannot open %s", path);
    bytes += fread(text + bytes, 1, TEXT_BYTES_MAX - 1 - bytes, file);
    fclose(file);
    cr_assert_lt(bytes, TEXT_BYTES_MAX - 1, "%s exceeds TEXT_BYTES_MAX", path);
    text[bytes] = '\0';
}

static void load_specification(void)
{
    pages[0] = node_page[0] = node_wire[0] = '\0';
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/framing.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/sessions.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/requests.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/topics.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/login.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/control.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/emit.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/protocol/grants.md");
    append_file(pages, WEFT_SOURCE_DIR "/docs/reference/errors.md");
    append_file(node_page, WEFT_SOURCE_DIR "/docs/internals/node-protocol.md");
    append_file(node_wire, WEFT_SOURCE_DIR "/proto/node_wire.tsv");
}

TestSuite(readme, .init = load_specification);

static const char *type_name(enum field_type type)
{
    switch (type) {
    case FIELD_UINT:
        return "uint";
    case FIELD_BOOL:
        return "bool";
    case FIELD_ID:
        return "id";
    case FIELD_TEXT:
        return "text";
    case FIELD_BYTES:
        return "bytes";
    case FIELD_GROUPS:
        return "groups";
    }
    return "";
}

/* Returns the field's need as the tables spell it, or "" for an optional field. */
static const char *need_name(const struct field *field)
{
    return field->need == FIELD_REQUIRED          ? "required"
           : field->need == FIELD_MUST_UNDERSTAND ? "must understand"
                                                  : "";
}

static void format_limit(const struct field *field, char out[LIMIT_BYTES_MAX])
{
    if (field->type == FIELD_BOOL || field->type == FIELD_ID)
        out[0] = '\0';
    else if (field->max == UINT64_MAX)
        (void)snprintf(out, LIMIT_BYTES_MAX, "2^64-1");
    else if (field->max == UINT32_MAX)
        (void)snprintf(out, LIMIT_BYTES_MAX, "2^32-1");
    else
        (void)snprintf(out, LIMIT_BYTES_MAX, "%" PRIu64, field->max);
}

/* Formats the field's row in a client table, up to its meaning. */
static void format_client_row(const struct field *field, char out[LINE_BYTES_MAX])
{
    char limit[LIMIT_BYTES_MAX];
    const char *need = need_name(field);
    format_limit(field, limit);
    (void)snprintf(out, LINE_BYTES_MAX, "| %u | `%s` | %s | %s%s| %s%s|", field->tag, field->name,
                   type_name(field->type), need, need[0] ? " " : "", limit, limit[0] ? " " : "");
}

/* Formats the field's line in node_wire.tsv, with the line breaks around it. */
static void format_node_row(const struct schema *schema, const struct field *field,
                            char out[LINE_BYTES_MAX])
{
    char limit[LIMIT_BYTES_MAX];
    const char *need = need_name(field);
    format_limit(field, limit);
    (void)snprintf(out, LINE_BYTES_MAX, "\nfield\t%s\t%u\t%s\t%s\t%s\t%s\n", schema->name,
                   field->tag, field->name, type_name(field->type), need[0] ? need : "-",
                   limit[0] ? limit : "-");
}

/* Returns the first row of the schema's client table, or "" if only nodes use the schema. */
static const char *find_client_table(const struct schema *schema)
{
    char named[LINE_BYTES_MAX];
    (void)snprintf(named, sizeof named, "Fields `%s`:\n", schema->name);
    const char *at = strstr(pages, named);
    if (at == NULL)
        return "";
    cr_assert_null(strstr(at + 1, named), "more than one table of `%s`", schema->name);
    at = strstr(at, "|---|---|---|---|---|---|\n");
    cr_assert_not_null(at);
    return strchr(at, '\n') + 1;
}

static size_t count_node_rows(const struct schema *schema)
{
    char prefix[LINE_BYTES_MAX];
    size_t count = 0;
    (void)snprintf(prefix, sizeof prefix, "\nfield\t%s\t", schema->name);
    for (const char *at = strstr(node_wire, prefix); at != NULL; at = strstr(at + 1, prefix))
        count++;
    return count;
}

Test(readme, has_every_field_of_every_message_and_no_other)
{
    for (size_t i = 0; i < message_schemas_count; i++) {
        const struct schema *schema = message_schemas[i];
        const char *next = find_client_table(schema);
        size_t node_fields = 0;
        for (size_t j = 0; j < schema->fields_count; j++) {
            char client_row[LINE_BYTES_MAX], node_row[LINE_BYTES_MAX];
            format_client_row(&schema->fields[j], client_row);
            format_node_row(schema, &schema->fields[j], node_row);
            if (strncmp(next, client_row, strlen(client_row)) == 0) {
                next = strchr(next, '\n') + 1;
                continue;
            }
            cr_assert(strstr(node_wire, node_row) != NULL,
                      "%s: expected in docs/reference/protocol/\n%s\nor in proto/node_wire.tsv%s",
                      schema->name, client_row, node_row);
            node_fields++;
        }
        cr_assert_neq(next[0], '|', "%s: unexpected row %.*s", schema->name,
                      (int)strcspn(next, "\n"), next);
        cr_assert_eq(count_node_rows(schema), node_fields,
                     "%s: unexpected field in proto/node_wire.tsv", schema->name);
    }
}

Test(readme, has_every_kind)
{
    for (unsigned kind = 1; kind < 256; kind++) {
        char heading[LINE_BYTES_MAX], node_row[LINE_BYTES_MAX];
        const char *name = kind_name(kind);
        if (strcmp(name, "UNKNOWN_KIND") == 0)
            continue;
        (void)snprintf(heading, sizeof heading, "\n### %s (%u)\n", name, kind);
        (void)snprintf(node_row, sizeof node_row, "\nkind\t%u\t%s\t", kind, name);
        if (strstr(node_wire, node_row) != NULL)
            cr_expect(strstr(node_page, name) != NULL, "node-protocol.md lacks %s", name);
        else
            cr_expect(strstr(pages, heading) != NULL, "the specification lacks %s (%u)", name,
                      kind);
    }
}

Test(readme, has_every_error_and_every_close_reason)
{
    for (unsigned number = 0; number < 65536; number++) {
        char row[LINE_BYTES_MAX];
        if (strcmp(error_name(number), "UNKNOWN_ERROR") == 0)
            continue;
        (void)snprintf(row, sizeof row, "\n| %u | `%s` | %s |", number, error_name(number),
                       error_description(number));
        cr_expect(strstr(pages, row) != NULL, "docs/reference/errors.md lacks%s", row);
    }
    for (unsigned number = 1; number < 256; number++) {
        char row[LINE_BYTES_MAX];
        if (strcmp(error_close_reason_name(number), "unknown_reason") == 0)
            continue;
        (void)snprintf(row, sizeof row, "\n| %u | `%s` |", number, error_close_reason_name(number));
        cr_expect(strstr(pages, row) != NULL, "docs/reference/errors.md lacks%s", row);
    }
}

Test(readme, speaks_of_the_version_that_is_built)
{
    cr_assert_eq(WIRE_VERSION_MAX, 1);
    cr_assert(strstr(pages, "This is **version 1**") != NULL);
}
