/* part_names.c - remembers the names of sessions that end or move during a request to a filter. */
#include "mesh/requests/part_names.h"

#include "mesh/filter/subject.h"
#include "proto/reader.h"

enum { NAMES_FIRST = 64 };

struct part_name {
    struct session_id session;
    uint8_t *text; /* the name, then the principal */
    uint32_t bytes, name_bytes;
};

void part_names_init(struct part_names *names, const struct service_env *env)
{
    *names = (struct part_names){.env = env};
    hashmap_init_trusted(&names->by_session, &env->context->memory, MEMORY_QUEUES,
                         env->context->instance);
}

void part_names_retain(struct part_names *names)
{
    names->users++;
}

void part_names_release(struct part_names *names)
{
    struct memory *memory = &names->env->context->memory;
    require(names->users > 0);
    if (--names->users > 0)
        return;
    for (uint32_t i = 0; i < names->count; i++)
        memory_free(memory, MEMORY_QUEUES, names->all[i].text, names->all[i].bytes);
    memory_free(memory, MEMORY_QUEUES, names->all, names->capacity * sizeof *names->all);
    hashmap_clear(&names->by_session);
    part_names_init(names, names->env);
}

struct part part_names_of(struct session_id session, const struct subject *subject)
{
    return (struct part){.session = session,
                         .name = subject_fixed_value(subject, KEY_NAME),
                         .principal = subject_fixed_value(subject, KEY_PRINCIPAL)};
}

void part_names_add(struct part_names *names, const struct part *part)
{
    struct memory *memory = &names->env->context->memory;
    struct hashmap_key key = hashmap_key_of_id(part->session);
    bool is_full = names->count == PART_NAMES_MAX;
    uint32_t at = is_full ? names->oldest : names->count;
    size_t bytes = part->name.bytes + part->principal.bytes;
    struct writer writer;
    if (names->users == 0 || bytes == 0 || hashmap_get(&names->by_session, key) != HASHMAP_NONE)
        return;
    if (!MEMORY_GROW(memory, MEMORY_QUEUES, names->all, at, &names->capacity, NAMES_FIRST))
        return;
    uint8_t *text = memory_new(memory, MEMORY_QUEUES, bytes);
    if (text == NULL || !hashmap_put(&names->by_session, key, at)) {
        memory_free(memory, MEMORY_QUEUES, text, bytes);
        return;
    }
    writer_init(&writer, text, bytes);
    writer_span(&writer, part->name);
    writer_span(&writer, part->principal);
    if (is_full) {
        hashmap_remove(&names->by_session, hashmap_key_of_id(names->all[at].session));
        memory_free(memory, MEMORY_QUEUES, names->all[at].text, names->all[at].bytes);
        names->oldest = (at + 1) % PART_NAMES_MAX;
    } else {
        names->count++;
    }
    names->all[at] = (struct part_name){.session = part->session,
                                        .text = text,
                                        .bytes = (uint32_t)bytes,
                                        .name_bytes = (uint32_t)part->name.bytes};
}

void part_names_add_session(struct part_names *names, const struct session *session)
{
    if (names->users == 0)
        return;
    const struct part part = part_names_of(session->id, session->properties.subject);
    part_names_add(names, &part);
}

void part_names_fill(const struct part_names *names, struct part *part)
{
    const struct session *local = sessions_find(names->env->sessions, part->session);
    if (local != NULL) {
        part->name = properties_fixed(&local->properties, KEY_NAME);
        part->principal = properties_fixed(&local->properties, KEY_PRINCIPAL);
        return;
    }
    uint32_t at = hashmap_get(&names->by_session, hashmap_key_of_id(part->session));
    if (at == HASHMAP_NONE)
        return;
    const struct part_name *known = &names->all[at];
    part->name = span_of(known->text, known->name_bytes);
    part->principal = span_of(known->text + known->name_bytes, known->bytes - known->name_bytes);
}

void part_names_write(const struct part *part, struct writer *writer)
{
    if (part->name.bytes + part->principal.bytes > 0 && writer->left >= PART_NAMES_GROUP_MAX)
        schema_group_encode(&part_schema, part, writer);
}

struct span part_names_encode(const struct part_names *names, struct span rows, size_t row_bytes)
{
    struct reader reader;
    struct writer writer;
    size_t space = rows.bytes / row_bytes * PART_NAMES_GROUP_MAX;
    if (space > CLIENT_MESSAGE_BYTES_MAX / 2)
        space = CLIENT_MESSAGE_BYTES_MAX / 2;
    void *memory = arena_new_writer(&names->env->context->scratch, space, &writer);
    if (memory == NULL)
        return (struct span){0};
    reader_init(&reader, rows);
    while (reader.left >= row_bytes && writer.left >= PART_NAMES_GROUP_MAX) {
        struct part part = {.session.instance = reader_u64(&reader)};
        part.session.serial = reader_u64(&reader);
        (void)reader_span(&reader, row_bytes - SPREAD_ID_BYTES);
        part_names_fill(names, &part);
        part_names_write(&part, &writer);
    }
    return span_of(memory, space - writer.left);
}

void part_names_decode(struct part_names *names, struct span groups)
{
    struct part part;
    enum error error;
    while (schema_group_next(&part_schema, &groups, &part, &error))
        part_names_add(names, &part);
}
