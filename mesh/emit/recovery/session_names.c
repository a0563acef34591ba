/* session_names.c - decodes names, stubs and tombstones from the directory, and searches them.
 *
 * The directory stores every entry as a struct handler, whatever its type. Only the decode and
 * path functions here know the bytes; the searches compare the decoded structs. */
#include "mesh/emit/recovery/session_names.h"

#include "mesh/node/shared_clock.h"

struct listed_tombstone {
    uint64_t instance; /* of the node that lists it */
    uint64_t number;   /* the last login that it covers; 0: the value is invalid */
};

/* ---- paths and values ---- */

struct directory_entry session_names_node_entry(uint64_t writer, enum entry_letter letter,
                                                uint64_t instance,
                                                uint8_t path[SESSION_NAMES_NODE_BYTES])
{
    struct writer out;
    writer_init(&out, path, SESSION_NAMES_NODE_BYTES);
    writer_u8(&out, (uint8_t)letter);
    writer_u64(&out, instance);
    return (struct directory_entry){.session = {.instance = writer, .serial = instance},
                                    .handler_kind = OWNERSHIP_KIND_NAME,
                                    .path = span_of(path, SESSION_NAMES_NODE_BYTES)};
}

struct span session_names_stub_path(enum session_stub stub, struct span key,
                                    uint8_t path[SESSION_NAMES_STUB_BYTES])
{
    struct writer writer;
    writer_init(&writer, path, SESSION_NAMES_STUB_BYTES);
    writer_u8(&writer, (uint8_t)stub);
    writer_span(&writer, key);
    return span_of(path, SESSION_NAMES_STUB_BYTES);
}

static struct span tombstone_path(struct span key, uint8_t path[DURABLE_KEY_BYTES])
{
    path[0] = DURABLE_LETTER_TOMBSTONE;
    memcpy(path + 1, key.data + 1, DURABLE_KEY_BYTES - 1);
    return span_of(path, DURABLE_KEY_BYTES);
}

struct span session_names_encode(struct durable_name name, struct span principal,
                                 struct span client_name, uint8_t value[OWNERSHIP_VALUE_BYTES_MAX])
{
    uint8_t client[DURABLE_CLIENT_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, client, sizeof client);
    if (principal.bytes + client_name.bytes < sizeof client)
        writer_span(&writer, principal);
    writer_u8(&writer, 0);
    writer_span(&writer, client_name);
    name.client =
        span_of(client, name.is_durable && !writer.is_bad ? sizeof client - writer.left : 0);
    writer_init(&writer, value, OWNERSHIP_VALUE_BYTES_MAX);
    schema_encode(&durable_name_schema, &name, &writer);
    require(!writer.is_bad);
    return span_of(value, OWNERSHIP_VALUE_BYTES_MAX - writer.left);
}

/* Decodes the value that names and stubs have in common. `key` is the name's path. */
static struct listed_name decode_name(const struct handler *handler, struct span key)
{
    struct listed_name listed = {
        .instance = handler->shard->writer, .session = handler->session, .key = key};
    if (handler->kind != OWNERSHIP_KIND_NAME || listed.key.bytes != DURABLE_KEY_BYTES ||
        listed.key.data[0] != DURABLE_LETTER_NAME ||
        schema_decode(&durable_name_schema, handler_index_value(handler), &listed.name) != ERROR_OK)
        return (struct listed_name){0};
    return listed;
}

struct listed_name session_names_decode(const struct handler *handler)
{
    return decode_name(handler, handler_index_path(handler));
}

/* Decodes a registration, which need not be a stub of that type. */
static struct listed_name decode_stub(const struct handler *handler, enum session_stub stub)
{
    struct span path = handler_index_path(handler);
    if (path.bytes != SESSION_NAMES_STUB_BYTES || path.data[0] != stub)
        return (struct listed_name){0};
    return decode_name(handler, span_of(path.data + 1, DURABLE_KEY_BYTES));
}

/* Decodes a registration that was found at a tombstone's path. */
static struct listed_tombstone decode_tombstone(const struct handler *handler)
{
    struct reader reader;
    reader_init(&reader, handler_index_value(handler));
    uint64_t number = reader_u64(&reader);
    return (struct listed_tombstone){.instance = handler->shard->writer,
                                     .number = number < SHARED_CLOCK_MAX ? number : 0};
}

/* ---- names ---- */

struct listed_name session_names_find(const struct directory *directory, struct session_id session,
                                      uint64_t instance)
{
    struct listed_name listed = {0};
    for (const struct handler *handler = directory_first_of_session(directory, session);
         handler != NULL && listed.instance == 0;
         handler = handler_index_next_of_session(handler)) {
        if (handler->shard->writer == instance && handler->shard->visibility != SHARD_STAGED)
            listed = session_names_decode(handler);
    }
    return listed;
}

struct span session_names_find_client(const struct directory *directory, struct session_id session)
{
    struct span client = session_names_find_stub(directory, STUB_UNHOSTED, session).name.client;
    for (const struct handler *handler = directory_first_of_session(directory, session);
         handler != NULL && client.bytes == 0; handler = handler_index_next_of_session(handler))
        client = session_names_decode(handler).name.client;
    return client;
}

struct listed_name session_names_find_later(const struct directory *directory, struct span key,
                                            uint64_t number)
{
    struct listed_name latest = {.name.number = number};
    for (const struct handler *handler = key.bytes == 0 ? NULL
                                                        : directory_first_name(directory, key);
         handler != NULL; handler = handler_index_next_name(handler)) {
        const struct listed_name listed = session_names_decode(handler);
        if (handler->shard->visibility == SHARD_LIVE && listed.name.number > latest.name.number)
            latest = listed;
    }
    return latest;
}

bool session_names_is_replaced(const struct directory *directory, struct session_id session,
                               uint64_t instance)
{
    const struct listed_name own = session_names_find(directory, session, instance);
    return own.instance != 0 &&
           session_names_find_later(directory, own.key, own.name.number).name.is_served;
}

/* ---- stubs ---- */

struct listed_name session_names_find_stub(const struct directory *directory,
                                           enum session_stub stub, struct session_id session)
{
    struct listed_name listed = {0};
    for (const struct handler *handler = directory_first_of_session(directory, session);
         handler != NULL && listed.instance == 0;
         handler = handler_index_next_of_session(handler)) {
        if (handler->shard->visibility == SHARD_LIVE || stub == STUB_MOVED)
            listed = decode_stub(handler, stub);
    }
    return listed;
}

bool session_names_has_stub(const struct directory *directory, enum session_stub stub,
                            struct span key)
{
    uint8_t path[SESSION_NAMES_STUB_BYTES];
    const struct handler *handler =
        directory_first_name(directory, session_names_stub_path(stub, key, path));
    while (handler != NULL && handler->shard->visibility != SHARD_LIVE)
        handler = handler_index_next_name(handler);
    return handler != NULL;
}

/* ---- tombstones ---- */

uint64_t session_names_find_tombstone(const struct directory *directory, struct span key,
                                      uint64_t writer)
{
    uint8_t path[DURABLE_KEY_BYTES];
    uint64_t highest = 0;
    if (key.bytes != DURABLE_KEY_BYTES)
        return 0;
    for (const struct handler *at = directory_first_name(directory, tombstone_path(key, path));
         at != NULL; at = handler_index_next_name(at)) {
        const struct listed_tombstone tombstone = decode_tombstone(at);
        if ((writer == 0 || tombstone.instance == writer) && tombstone.number > highest)
            highest = tombstone.number;
    }
    return highest;
}
