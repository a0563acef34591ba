/* grant_batch.c - each record is flattened to pairs of name and value, which are sorted and then
 * encoded without duplicates. */
#include "mesh/grants/grant_batch.h"

#include "mesh/base/blake2b.h"
#include "mesh/base/heapsort.h"
#include "proto/client.h"
#include "proto/grant.h"
#include "proto/selector.h"

/* The shortest group that holds a valid value: length, tag, length, one byte. */
enum { VALUE_GROUP_BYTES_MIN = 7 };

struct pair {
    struct span name, value;
};

struct batch_reader {
    struct pair *pairs; /* of the current record */
    uint32_t pairs_count;
    struct writer values; /* the stored form of all records, which is shorter than the body */
    struct strbuf *errmsg;
};

static int compare_pairs(const struct pair *a, const struct pair *b)
{
    int order = span_compare(a->name, b->name);
    return order != 0 ? order : span_compare(a->value, b->value);
}

static int compare_items(const void *a, const void *b, const void *context)
{
    (void)context;
    return compare_pairs(a, b);
}

static void sort_pairs(struct pair *pairs, uint32_t count)
{
    heapsort_items(pairs, count, sizeof *pairs, compare_items, NULL);
}

void grant_batch_start_error(struct strbuf *errmsg, struct span principal)
{
    strbuf_start(errmsg, "grants of '");
    strbuf_add_span(errmsg, principal);
    strbuf_add(errmsg, "': ");
}

/* The culprit comes last, because it may be long enough to fill the message. */
static enum error reject(struct batch_reader *reader, struct span principal, const char *text,
                         const struct span *culprit)
{
    grant_batch_start_error(reader->errmsg, principal);
    strbuf_add(reader->errmsg, text);
    if (culprit != NULL) {
        strbuf_add(reader->errmsg, "; found '");
        strbuf_add_span(reader->errmsg, *culprit);
        strbuf_add(reader->errmsg, "'");
    }
    return ERROR_INVALID_ARGUMENT;
}

static enum error read_list(struct batch_reader *reader, struct span principal,
                            struct grant_list list)
{
    struct grant_value item;
    enum error error;
    if (!selector_is_variable_name(list.name))
        return reject(reader, principal, "a name has 1 to 64 letters, digits, `_` or `-`",
                      &list.name);
    while (schema_group_next(&grant_value_schema, &list.values, &item, &error)) {
        if (!selector_is_literal(item.value))
            return reject(reader, principal,
                          "a value is one path segment: 1 to 255 bytes without `/` or `*`, and "
                          "not `+`",
                          &item.value);
        if (reader->pairs_count == GRANT_RECORD_VALUES_MAX)
            return reject(reader, principal, "a record has at most 10,000 values", NULL);
        reader->pairs[reader->pairs_count++] = (struct pair){list.name, item.value};
    }
    return error;
}

static void write_text(struct writer *writer, struct span text)
{
    writer_u8(writer, (uint8_t)text.bytes);
    writer_span(writer, text);
}

/* Encodes the sorted pairs in the stored form, and returns that. */
static struct span encode_pairs(struct batch_reader *reader)
{
    const struct pair *pairs = reader->pairs;
    struct writer start = reader->values;
    for (uint32_t i = 0; i < reader->pairs_count; i++) {
        bool is_first = i == 0 || !span_equal(pairs[i - 1].name, pairs[i].name);
        if (is_first)
            write_text(&reader->values, pairs[i].name);
        if (is_first || !span_equal(pairs[i - 1].value, pairs[i].value))
            write_text(&reader->values, pairs[i].value);
        if (i + 1 == reader->pairs_count || !span_equal(pairs[i].name, pairs[i + 1].name))
            writer_u8(&reader->values, 0);
    }
    require(!reader->values.is_bad);
    return span_of(start.next, start.left - reader->values.left);
}

/* Returns a hash that is not 0, as the last part of a version must be. */
static uint64_t hash_values(struct span values)
{
    struct blake2b hash;
    uint64_t digest[2];
    blake2b_init(&hash);
    blake2b_update(&hash, values);
    blake2b_final(&hash, digest);
    return digest[0] | 1;
}

static enum error read_record(struct batch_reader *reader, struct grant_record fields,
                              struct stored_grants *record)
{
    struct grant_list list;
    enum error error;
    if (fields.principal.bytes == 0 || fields.principal.bytes > PRINCIPAL_BYTES_MAX) {
        strbuf_start(reader->errmsg, "each record needs a principal of 1 to 256 bytes; found ");
        strbuf_add_number(reader->errmsg, fields.principal.bytes);
        return ERROR_INVALID_ARGUMENT;
    }
    if (fields.revision == 0)
        return reject(reader, fields.principal, "the revision must be at least 1", NULL);
    reader->pairs_count = 0;
    while (schema_group_next(&grant_list_schema, &fields.grants, &list, &error)) {
        error = read_list(reader, fields.principal, list);
        if (error != ERROR_OK)
            return error;
    }
    if (error != ERROR_OK)
        return error;
    sort_pairs(reader->pairs, reader->pairs_count);
    struct span values = encode_pairs(reader);
    if (values.bytes > GRANT_RECORD_BYTES_MAX)
        return reject(reader, fields.principal, "a record has at most 256 KiB", NULL);
    *record = (struct stored_grants){.principal = fields.principal,
                                     .revision = fields.revision,
                                     .hash = hash_values(values),
                                     .values = values};
    return ERROR_OK;
}

static enum error check_principals(struct batch_reader *reader, const struct grant_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        reader->pairs[i] = (struct pair){.name = batch->records[i].principal};
    sort_pairs(reader->pairs, batch->count);
    for (uint32_t i = 1; i < batch->count; i++) {
        if (span_equal(reader->pairs[i - 1].name, reader->pairs[i].name))
            return reject(reader, reader->pairs[i].name,
                          "the call has more than one record for this principal", NULL);
    }
    return ERROR_OK;
}

static enum error count_records(struct span body, uint32_t *count, struct strbuf *errmsg)
{
    struct grant_record fields;
    enum error error;
    *count = 0;
    while (schema_group_next(&grant_record_schema, &body, &fields, &error))
        (*count)++;
    if (error != ERROR_OK || (*count > 0 && *count <= GRANT_BATCH_RECORDS_MAX))
        return error;
    strbuf_start(errmsg, "a call writes 1 to 1,000 records; found ");
    strbuf_add_number(errmsg, *count);
    return ERROR_INVALID_ARGUMENT;
}

enum error grant_batch_read(struct grant_batch *batch, struct arena *arena, struct span body,
                            struct strbuf *errmsg)
{
    struct batch_reader reader = {.errmsg = errmsg};
    struct grant_record fields;
    enum error error = count_records(body, &batch->count, errmsg);
    if (error != ERROR_OK)
        return error;
    /* A valid record is longer than a value's group, so the principals fit too. */
    size_t pairs_max = body.bytes / VALUE_GROUP_BYTES_MIN;
    pairs_max = pairs_max < GRANT_RECORD_VALUES_MAX ? pairs_max : GRANT_RECORD_VALUES_MAX;
    uint8_t *values = arena_new(arena, body.bytes);
    reader.pairs = arena_new(arena, pairs_max * sizeof *reader.pairs);
    batch->records = arena_new(arena, batch->count * sizeof *batch->records);
    if (values == NULL || reader.pairs == NULL || batch->records == NULL) {
        strbuf_start(errmsg, "no memory to read the records (memory.queues); nothing was written");
        return ERROR_LIMIT_REACHED;
    }
    writer_init(&reader.values, values, body.bytes);
    for (uint32_t i = 0; schema_group_next(&grant_record_schema, &body, &fields, &error); i++) {
        error = read_record(&reader, fields, &batch->records[i]);
        if (error != ERROR_OK)
            return error;
    }
    return check_principals(&reader, batch);
}
