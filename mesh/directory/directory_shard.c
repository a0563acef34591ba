/* directory_shard.c - invariants:
 * (C1) totals = the sum over this shard's entries; directory.live = the sum over live shards.
 * (C2) Tables ascend strictly by origin; none is empty. */
#include "mesh/directory/directory_shard.h"

#include "mesh/base/require.h"
#include "proto/command.h"
#include "proto/hash.h"

void directory_shard_index_init(struct directory_index *directory, struct context *context,
                                uint64_t salt)
{
    struct memory *memory = &context->memory;
    *directory = (struct directory_index){.memory = memory};
    session_index_origins_init(&directory->origins, memory, salt);
    handler_index_init(&directory->handlers, memory, salt + 1);
    presence_index_init(&directory->rooms, context, salt + 2);
    presence_entries_init(&directory->entries, directory, context);
}

void directory_shard_index_clear(struct directory_index *directory)
{
    presence_entries_clear(&directory->entries);
    presence_index_clear(&directory->rooms);
    session_index_origins_clear(&directory->origins);
    handler_index_clear(&directory->handlers);
}

void directory_shard_totals_add(struct directory_totals *totals,
                                const struct directory_totals *part)
{
    totals->sessions += part->sessions;
    totals->connected += part->connected;
    totals->handlers += part->handlers;
    totals->hash += part->hash;
}

void directory_shard_totals_subtract(struct directory_totals *totals,
                                     const struct directory_totals *part)
{
    require(totals->sessions >= part->sessions && totals->handlers >= part->handlers);
    totals->sessions -= part->sessions;
    totals->connected -= part->connected;
    totals->handlers -= part->handlers;
    totals->hash -= part->hash;
}

struct directory_shard *directory_shard_new(struct directory_index *directory, uint64_t writer)
{
    struct directory_shard *shard = memory_new(directory->memory, MEMORY_DIRECTORY, sizeof *shard);
    if (shard != NULL)
        *shard = (struct directory_shard){.directory = directory,
                                          .writer = writer,
                                          .creation_number = directory->shards_created++,
                                          .is_present = true};
    return shard;
}

void directory_shard_destroy(struct directory_shard **holder)
{
    struct directory_shard *shard = *holder;
    *holder = NULL;
    if (shard == NULL)
        return;
    struct directory_index *directory = shard->directory;
    directory_shard_show(shard, SHARD_LOST); /* a moving session counts until it has arrived */
    shard->lost_ns = 0;
    presence_entries_shard_ended(&directory->entries, shard);
    for (uint32_t i = 0; i < shard->tables_count; i++)
        session_index_origins_remove(&directory->origins, shard->tables[i]);
    memory_free(directory->memory, MEMORY_DIRECTORY, shard->tables,
                shard->tables_capacity * sizeof shard->tables[0]);
    shard->tables = NULL;
    shard->tables_count = shard->tables_capacity = 0;
    if (!directory_shard_free(shard, SHARD_FREED_AT_ONCE))
        presence_entries_discard(&directory->entries, shard);
}

bool directory_shard_free(struct directory_shard *shard, uint32_t max)
{
    struct directory_index *directory = shard->directory;
    struct handler *handler;
    for (; (handler = handler_index_first_of_shard(shard)) != NULL && max > 0; max--) {
        if (!presence_entries_ended(&directory->entries, handler, ENTRIES_FORGOTTEN))
            handler_index_remove(&directory->handlers, handler);
    }
    if (handler != NULL)
        return false;
    memory_free(directory->memory, MEMORY_DIRECTORY, shard, sizeof *shard);
    return true;
}

bool directory_shard_settle(struct directory_shard *shard)
{
    for (uint32_t i = 0; i < shard->tables_count; i++) {
        if (!session_index_settle(&shard->tables[i]->serials))
            return false;
    }
    return true;
}

void directory_shard_show(struct directory_shard *shard, enum shard_visibility visibility)
{
    struct directory_totals *live = &shard->directory->live;
    if (shard->visibility == SHARD_LIVE)
        directory_shard_totals_subtract(live, &shard->totals);
    if (shard->registrations > 0)
        shard->directory->handlers.listeners_changes++;
    shard->visibility = visibility;
    if (visibility == SHARD_LIVE)
        directory_shard_totals_add(live, &shard->totals);
}

static void note_added(struct directory_shard *shard, struct directory_totals part)
{
    directory_shard_totals_add(&shard->totals, &part);
    if (shard->visibility == SHARD_LIVE)
        directory_shard_totals_add(&shard->directory->live, &part);
}

static void note_removed(struct directory_shard *shard, struct directory_totals part)
{
    directory_shard_totals_subtract(&shard->totals, &part);
    if (shard->visibility == SHARD_LIVE)
        directory_shard_totals_subtract(&shard->directory->live, &part);
}

static uint64_t hash_key(const struct directory_shard *shard, struct session_id session,
                         uint8_t extra)
{
    uint64_t hash = hash_mix(shard->writer + extra);
    hash = hash_mix(hash ^ session.instance);
    return hash_mix(hash ^ session.serial);
}

static struct directory_totals session_part(const struct directory_shard *shard,
                                            struct session_id session, struct session_value value)
{
    uint64_t hash = hash_key(shard, session, value.state);
    return (struct directory_totals){.sessions = 1,
                                     .connected = value.state == SESSION_ACTIVE,
                                     .hash = hash_mix(hash ^ value.claim)};
}

static uint64_t hash_bytes(uint64_t hash, struct span bytes)
{
    return hash_mix(hash_fnv1a(hash, bytes) ^ bytes.bytes);
}

static bool is_known(uint8_t kind)
{
    return kind <= HANDLER_MISSING_TOPIC;
}

static struct directory_totals handler_part(const struct handler *handler)
{
    uint8_t kind = handler->kind;
    uint64_t hash = hash_key(handler->shard, handler->session, (uint8_t)~kind);
    hash = hash_bytes(hash, handler_index_path(handler));
    hash = hash_bytes(hash, handler_index_value(handler));
    return (struct directory_totals){.handlers = is_known(kind) ? 1 : 0, .hash = hash};
}

/* Returns the index of the first table whose origin is not below. */
static uint32_t table_index(const struct directory_shard *shard, uint64_t origin)
{
    uint32_t low = 0;
    uint32_t high = shard->tables_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (shard->tables[middle]->origin < origin)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct hosted *directory_shard_table_from(const struct directory_shard *shard,
                                                uint64_t origin)
{
    uint32_t index = table_index(shard, origin);
    return index < shard->tables_count ? shard->tables[index] : NULL;
}

static struct hosted *table_find(const struct directory_shard *shard, uint64_t origin)
{
    uint32_t index = table_index(shard, origin);
    bool is_there = index < shard->tables_count && shard->tables[index]->origin == origin;
    return is_there ? shard->tables[index] : NULL;
}

static struct hosted *table_add(struct directory_shard *shard, uint64_t origin)
{
    if (shard->tables_count >= SHARD_ORIGINS_MAX ||
        !MEMORY_GROW(shard->directory->memory, MEMORY_DIRECTORY, shard->tables, shard->tables_count,
                     &shard->tables_capacity, 1))
        return NULL;
    struct hosted *hosted = session_index_origins_add(&shard->directory->origins, origin, shard);
    if (hosted == NULL)
        return NULL;
    uint32_t index = table_index(shard, origin);
    memmove(shard->tables + index + 1, shard->tables + index,
            (shard->tables_count - index) * sizeof shard->tables[0]);
    shard->tables[index] = hosted;
    shard->tables_count++;
    return hosted;
}

static void table_remove_if_empty(struct directory_shard *shard, struct hosted *hosted)
{
    if (hosted->serials.count > 0)
        return;
    uint32_t index = table_index(shard, hosted->origin);
    shard->tables_count--;
    memmove(shard->tables + index, shard->tables + index + 1,
            (shard->tables_count - index) * sizeof shard->tables[0]);
    session_index_origins_remove(&shard->directory->origins, hosted);
}

/* Returns whether the session can be set. At the limit only existing sessions can change. */
static bool has_capacity(const struct directory_shard *shard, struct session_id session)
{
    return shard->totals.sessions < SHARD_SESSIONS_MAX ||
           directory_shard_session(shard, session).state != 0;
}

static enum error session_set(struct directory_shard *shard, struct session_id session,
                              struct session_value value)
{
    if (!has_capacity(shard, session))
        return ERROR_LIMIT_REACHED;
    struct hosted *hosted = table_find(shard, session.instance);
    if (hosted == NULL)
        hosted = table_add(shard, session.instance);
    if (hosted == NULL)
        return ERROR_LIMIT_REACHED;
    struct session_value before = {0};
    bool is_set = shard->visibility == SHARD_STAGED
                      ? session_index_append(&hosted->serials, session.serial, value)
                      : session_index_put(&hosted->serials, session.serial, value, &before);
    if (!is_set) {
        table_remove_if_empty(shard, hosted);
        return ERROR_LIMIT_REACHED;
    }
    if (before.state != 0)
        note_removed(shard, session_part(shard, session, before));
    note_added(shard, session_part(shard, session, value));
    shard->directory->handlers.handler_changes += before.state == SESSION_DISCONNECTED;
    const struct registration_observer *observer = &shard->directory->handlers.observer;
    if (value.state == SESSION_ACTIVE && observer->activated != NULL)
        observer->activated(observer->self, session);
    return ERROR_OK;
}

static bool is_pseudo(uint8_t kind)
{
    return kind >= OWNERSHIP_KIND_NODE_INTEREST;
}

static bool may_register(const struct directory_shard *shard, uint8_t kind)
{
    return is_pseudo(kind) ? shard->pseudo < SHARD_PSEUDO_MAX
                           : shard->registrations - shard->pseudo < SHARD_REGISTRATIONS_MAX;
}

static bool notify_observer(const struct handler_index *handlers, struct handler *handler)
{
    return !is_pseudo(handler->kind) || handlers->observer.added == NULL ||
           handlers->observer.added(handlers->observer.self, handler);
}

static void handler_remove(struct directory_shard *shard, struct handler *handler,
                           enum entries_end reason)
{
    note_removed(shard, handler_part(handler));
    shard->registrations--;
    shard->pseudo -= is_pseudo(handler->kind);
    if (!presence_entries_ended(&shard->directory->entries, handler, reason))
        handler_index_remove(&shard->directory->handlers, handler);
}

/* Removes a session and its registrations. One entry of the log does both, so no handler outlives
 * its session. */
static void session_close(struct directory_shard *shard, struct session_id session)
{
    struct handler_index *handlers = &shard->directory->handlers;
    struct handler *handler;
    while ((handler = handler_index_of_session(handlers, shard, session)) != NULL)
        handler_remove(shard, handler, ENTRIES_CLOSED);
    struct hosted *hosted = table_find(shard, session.instance);
    if (hosted == NULL)
        return;
    struct session_value before = session_index_remove(&hosted->serials, session.serial);
    if (before.state != 0)
        note_removed(shard, session_part(shard, session, before));
    table_remove_if_empty(shard, hosted);
}

static struct handler *handler_of(const struct directory_shard *shard,
                                  const struct directory_entry *entry)
{
    return handler_index_find(shard, entry->handler_kind, entry->path, entry->session);
}

static enum error handler_set(struct directory_shard *shard, const struct directory_entry *entry)
{
    struct handler *before = handler_of(shard, entry);
    if (before != NULL && span_equal(handler_index_value(before), entry->value))
        return ERROR_OK;
    if (before == NULL && !may_register(shard, entry->handler_kind))
        return ERROR_LIMIT_REACHED;
    struct handler *handler = handler_index_add(&shard->directory->handlers, shard, entry);
    if (handler == NULL)
        return ERROR_LIMIT_REACHED;
    if (!notify_observer(&shard->directory->handlers, handler) ||
        !presence_entries_added(&shard->directory->entries, handler, before)) {
        handler_index_remove(&shard->directory->handlers, handler);
        return ERROR_LIMIT_REACHED;
    }
    shard->registrations++;
    shard->pseudo += is_pseudo(entry->handler_kind);
    note_added(shard, handler_part(handler));
    if (before != NULL)
        handler_remove(shard, before, ENTRIES_LEFT);
    return ERROR_OK;
}

static enum error entry_apply(struct directory_shard *shard, const struct directory_entry *entry)
{
    struct session_value value = {.state = entry->state, .claim = entry->claim};
    struct handler *handler;
    switch (entry->type) {
    case OWNERSHIP_SESSION_STATE:
        value.claim = directory_shard_session(shard, entry->session).claim;
        return session_set(shard, entry->session, value);
    case OWNERSHIP_SESSION_OPENED:
    case OWNERSHIP_SESSION_CLAIMED:
        return session_set(shard, entry->session, value);
    case OWNERSHIP_SESSION_CLOSED:
        session_close(shard, entry->session);
        return ERROR_OK;
    case OWNERSHIP_HANDLER_REGISTERED:
        return handler_set(shard, entry);
    case OWNERSHIP_HANDLER_REMOVED:
        handler = handler_of(shard, entry);
        if (handler != NULL)
            handler_remove(shard, handler, ENTRIES_LEFT);
        return ERROR_OK;
    }
    return ERROR_OK;
}

enum error directory_shard_apply(struct directory_shard *shard, const struct directory_entry *entry)
{
    enum error error = entry_apply(shard, entry);
    bool affects_presence =
        entry->type == OWNERSHIP_SESSION_CLAIMED || entry->type == OWNERSHIP_SESSION_STATE ||
        entry->type == OWNERSHIP_SESSION_CLOSED || entry->handler_kind == OWNERSHIP_KIND_ROOM;
    if (affects_presence && shard->visibility != SHARD_STAGED)
        presence_entries_evaluate(&shard->directory->entries, entry->session);
    return error;
}

struct session_value directory_shard_session(const struct directory_shard *shard,
                                             struct session_id session)
{
    const struct hosted *hosted = table_find(shard, session.instance);
    return hosted != NULL ? session_index_get(&hosted->serials, session.serial)
                          : (struct session_value){0};
}

void directory_shard_check(const struct directory_shard *shard)
{
    struct directory_totals sum = {0};
    for (uint32_t i = 0; i < shard->tables_count; i++) {
        const struct hosted *hosted = shard->tables[i];
        require(hosted->serials.count > 0 && hosted->shard == shard);
        require(i == 0 || shard->tables[i - 1]->origin < hosted->origin);
        struct session_id id = {.instance = hosted->origin};
        uint32_t position = 0;
        struct session_value value;
        while (session_index_next(&hosted->serials, &position, &id.serial, &value)) {
            struct directory_totals part = session_part(shard, id, value);
            directory_shard_totals_add(&sum, &part);
        }
    }
    uint32_t registrations = 0;
    const struct handler *handler;
    for (struct sorted_position at = {0};
         (handler = sorted_set_get(&shard->registered, at)) != NULL;
         at = sorted_set_next(&shard->registered, at)) {
        struct directory_totals part = handler_part(handler);
        require(handler->shard == shard);
        directory_shard_totals_add(&sum, &part);
        registrations++;
    }
    require(registrations == shard->registrations);
    require(sum.sessions == shard->totals.sessions && sum.handlers == shard->totals.handlers);
    require(sum.connected == shard->totals.connected && sum.hash == shard->totals.hash);
}

struct chunk {
    const struct directory_shard *shard;
    struct writer writer;
    size_t left;
};

/* Writes an entry. False: it does not fit, and the chunk ends here. */
static bool entry_write(struct chunk *chunk, const struct directory_entry *entry)
{
    size_t bytes = directory_entry_measure(entry, chunk->shard->writer);
    if (bytes > chunk->left)
        return false;
    chunk->left -= bytes;
    directory_entry_encode(entry, chunk->shard->writer, &chunk->writer);
    return true;
}

static bool table_write(struct chunk *chunk, const struct hosted *hosted, uint32_t position)
{
    struct directory_entry entry = {.session.instance = hosted->origin};
    struct session_value value;
    while (session_index_next(&hosted->serials, &position, &entry.session.serial, &value)) {
        entry.type = value.claim == 0 ? OWNERSHIP_SESSION_OPENED : OWNERSHIP_SESSION_CLAIMED;
        entry.state = value.state;
        entry.claim = value.claim;
        if (!entry_write(chunk, &entry))
            return false;
    }
    return true;
}

static bool sessions_write(struct chunk *chunk, const struct directory_entry *cursor)
{
    uint64_t origin = cursor == NULL ? 0 : cursor->session.instance;
    const struct hosted *hosted;
    while ((hosted = directory_shard_table_from(chunk->shard, origin)) != NULL) {
        bool is_resumed = cursor != NULL && hosted->origin == cursor->session.instance;
        uint32_t position =
            is_resumed ? session_index_seek(&hosted->serials, cursor->session.serial) : 0;
        if (!table_write(chunk, hosted, position))
            return false;
        if (hosted->origin == UINT64_MAX)
            break;
        origin = hosted->origin + 1;
    }
    return true;
}

static int compare_sessions(struct session_id a, struct session_id b)
{
    if (a.instance != b.instance)
        return a.instance < b.instance ? -1 : 1;
    return a.serial == b.serial ? 0 : (a.serial < b.serial ? -1 : 1);
}

static bool handlers_write(struct chunk *chunk, const struct directory_entry *cursor)
{
    const struct sorted_set *set = &chunk->shard->registered;
    struct sorted_position at = {0};
    const struct handler *handler;
    if (cursor != NULL)
        at = handler_index_after(chunk->shard, cursor);
    for (; (handler = sorted_set_get(set, at)) != NULL; at = sorted_set_next(set, at)) {
        const struct directory_entry entry = handler_index_entry(handler);
        if (!entry_write(chunk, &entry))
            return false;
    }
    return true;
}

static bool is_handler(const struct directory_entry *entry)
{
    return entry->type == OWNERSHIP_HANDLER_REGISTERED;
}

size_t directory_shard_snapshot_write(const struct directory_shard *shard,
                                      const struct directory_entry *cursor, uint8_t *out,
                                      size_t max, bool *is_last)
{
    struct chunk chunk = {.shard = shard, .left = max};
    writer_init(&chunk.writer, out, max);
    bool in_handlers = cursor != NULL && is_handler(cursor);
    *is_last = (in_handlers || sessions_write(&chunk, cursor)) &&
               handlers_write(&chunk, in_handlers ? cursor : NULL);
    return max - chunk.left;
}

static bool is_above(const struct directory_entry *entry, const struct directory_entry *below)
{
    if (is_handler(entry) != is_handler(below))
        return is_handler(entry);
    int order = is_handler(entry) ? handler_index_compare_paths(entry->handler_kind, entry->path,
                                                                below->handler_kind, below->path)
                                  : 0;
    return order == 0 ? compare_sessions(entry->session, below->session) > 0 : order > 0;
}

static bool is_allowed(const struct directory_entry *entry)
{
    return entry->type == OWNERSHIP_SESSION_OPENED || entry->type == OWNERSHIP_SESSION_CLAIMED ||
           is_handler(entry);
}

enum error directory_shard_snapshot_read(struct directory_shard *shard, struct span chunk,
                                         const struct directory_entry *cursor,
                                         struct span *last_entry)
{
    struct directory_entry entries[2];
    const struct directory_entry *below = cursor;
    enum error error = ERROR_OK;
    *last_entry = (struct span){0};
    for (size_t i = 0; error == ERROR_OK; i++) {
        struct directory_entry *entry = &entries[i % 2];
        struct span before = chunk;
        if (!directory_entry_next(&chunk, shard->writer, entry, &error))
            break;
        if (!is_allowed(entry) || (below != NULL && !is_above(entry, below)))
            return ERROR_INVALID_MESSAGE;
        error = directory_shard_apply(shard, entry);
        *last_entry = span_of(before.data, before.bytes - chunk.bytes);
        below = entry;
    }
    return error;
}

bool directory_shard_snapshot_cursor(struct span encoded, uint64_t writer,
                                     struct directory_entry *cursor)
{
    enum error error;
    return directory_entry_next(&encoded, writer, cursor, &error) && encoded.bytes == 0 &&
           is_allowed(cursor);
}
