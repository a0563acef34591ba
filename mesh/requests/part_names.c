#include "mesh/requests/part_names.h"

#include "mesh/sessions/session_terms.h"
#include "proto/reader.h"

enum {
    NAMES_FIRST = 64,
    GROUP_BYTES_MAX = SESSION_NAME_BYTES_MAX + 64, /* with the ID, the tags and the lengths */
};

struct part_name {
    struct session_id session;
    uint8_t *text;
    size_t bytes;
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

void part_names_add(struct part_names *names, struct session_id session, struct span name)
{
    struct memory *memory = &names->env->context->memory;
    bool is_full = names->count == PART_NAMES_MAX;
    uint32_t at = is_full ? names->oldest : names->count;
    if (names->users == 0 || name.bytes == 0 ||
        hashmap_get(&names->by_session, hashmap_key_of_id(session)) != HASHMAP_NONE)
        return;
    if (!MEMORY_GROW(memory, MEMORY_QUEUES, names->all, at, &names->capacity, NAMES_FIRST))
        return;
    uint8_t *text = memory_new(memory, MEMORY_QUEUES, name.bytes);
    if (text == NULL || !hashmap_put(&names->by_session, hashmap_key_of_id(session), at)) {
        memory_free(memory, MEMORY_QUEUES, text, name.bytes);
        return;
    }
    memcpy(text, name.data, name.bytes);
    if (is_full) {
        hashmap_remove(&names->by_session, hashmap_key_of_id(names->all[at].session));
        memory_free(memory, MEMORY_QUEUES, names->all[at].text, names->all[at].bytes);
        names->oldest = (at + 1) % PART_NAMES_MAX;
    } else {
        names->count++;
    }
    names->all[at] = (struct part_name){.session = session, .text = text, .bytes = name.bytes};
}

struct span part_names_find(const struct part_names *names, struct session_id session)
{
    const struct session *local = sessions_find(names->env->sessions, session);
    if (local != NULL)
        return local->terms == NULL ? ((struct span){0}) : session_terms_name(local);
    uint32_t at = hashmap_get(&names->by_session, hashmap_key_of_id(session));
    return at == HASHMAP_NONE ? ((struct span){0})
                              : span_of(names->all[at].text, names->all[at].bytes);
}

struct span part_names_encode(const struct part_names *names, struct span ids)
{
    struct reader reader;
    struct writer writer;
    size_t space = ids.bytes / SPREAD_ID_BYTES * GROUP_BYTES_MAX;
    if (space > CLIENT_MESSAGE_BYTES_MAX / 2)
        space = CLIENT_MESSAGE_BYTES_MAX / 2;
    void *memory = arena_new_writer(&names->env->context->scratch, space, &writer);
    if (memory == NULL)
        return (struct span){0};
    reader_init(&reader, ids);
    while (reader.left >= SPREAD_ID_BYTES && writer.left >= GROUP_BYTES_MAX) {
        struct part part = {.session.instance = reader_u64(&reader)};
        part.session.serial = reader_u64(&reader);
        part.name = part_names_find(names, part.session);
        if (part.name.bytes > 0)
            schema_group_encode(&part_schema, &part, &writer);
    }
    return span_of(memory, space - writer.left);
}

void part_names_decode(struct part_names *names, struct span groups)
{
    struct part part;
    enum error error;
    while (schema_group_next(&part_schema, &groups, &part, &error))
        part_names_add(names, part.session, part.name);
}
