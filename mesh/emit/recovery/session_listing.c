/* session_listing.c - until the selection, each entry is preceded by the ID of its session, because
 * subscriptions are registered under pseudo-sessions. */
#include "mesh/emit/recovery/session_listing.h"

#include "mesh/emit/recovery/hints.h"
#include "mesh/emit/state.h"
#include "proto/hash.h"

struct session_listing *session_listing_new(struct emitter *emitter, uint64_t host,
                                            uint64_t until_ms)
{
    struct context *context = emitter->env.context;
    struct session_listing *listing = memory_new(&context->memory, MEMORY_TABLES, sizeof *listing);
    require_memory(listing);
    listing->host = host;
    listing->writer = hash_mix(hash_mix(context->instance + context->now_ns) ^ host);
    listing->until_ms = until_ms;
    list_prepend(&emitter->listings.all, &listing->link);
    return listing;
}

void session_listing_free(struct emitter *emitter, struct session_listing *listing)
{
    struct memory *memory = &emitter->env.context->memory;
    list_remove(&emitter->listings.all, &listing->link);
    memory_free(memory, MEMORY_TABLES, listing->entries, listing->capacity);
    memory_free(memory, MEMORY_TABLES, listing, sizeof *listing);
}

struct session_listing *session_listing_first(const struct emitter *emitter)
{
    return EMIT_ITEM(emitter->listings.all.first, session_listing, link);
}

static void append_entry(struct emitter *emitter, struct session_listing *listing,
                         struct session_id session, struct directory_entry entry)
{
    size_t bytes = 2 * sizeof(uint64_t) + directory_entry_measure(&entry, listing->writer);
    struct writer writer;
    if (listing->bytes + bytes > listing->capacity) {
        size_t capacity = 2 * (listing->bytes + bytes);
        listing->entries = memory_resize(&emitter->env.context->memory, MEMORY_TABLES,
                                         listing->entries, listing->capacity, capacity);
        require_memory(listing->entries);
        listing->capacity = capacity;
    }
    writer_init(&writer, listing->entries + listing->bytes, bytes);
    writer_u64(&writer, session.instance);
    writer_u64(&writer, session.serial);
    directory_entry_encode(&entry, listing->writer, &writer);
    listing->bytes += bytes;
}

void session_listing_add(struct emitter *emitter, struct session_listing *listing,
                         struct session_id session)
{
    const struct directory *directory = emitter->env.directory;
    if (!session_names_find(directory, session, listing->host).name.is_durable)
        return;
    const struct directory_shard *shard = directory_find_shard(directory, listing->host);
    const struct session_value value = directory_shard_session(shard, session);
    struct directory_entry entry = {.session = session, .state = value.state, .claim = value.claim};
    entry.type = value.claim == 0 ? OWNERSHIP_SESSION_OPENED : OWNERSHIP_SESSION_CLAIMED;
    append_entry(emitter, listing, session, entry);
    for (const struct handler *at = directory_first_of_session(directory, session); at != NULL;
         at = handler_index_next_of_session(at)) {
        if (at->shard == shard && at->kind == OWNERSHIP_KIND_NAME)
            append_entry(emitter, listing, session, handler_index_entry(at));
    }
}

void session_listing_add_interests(struct emitter *emitter, struct session_listing *listing)
{
    if (listing->bytes == 0)
        return;
    const struct sorted_set *all =
        &directory_find_shard(emitter->env.directory, listing->host)->registered;
    const struct handler *handler;
    for (struct sorted_position at = {0}; (handler = sorted_set_get(all, at)) != NULL;
         at = sorted_set_next(all, at)) {
        if (handler->kind == OWNERSHIP_KIND_SESSION_INTEREST && handler->interest != NULL &&
            handler->interest->is_durable)
            append_entry(emitter, listing, handler->interest->session,
                         handler_index_entry(handler));
    }
}

/* A former host gives up the name before the session, and an earlier host may still list both. */
static bool has_vanished(const struct directory *directory, const struct directory_entry *entry)
{
    const struct session_location at = directory_locate(directory, entry->session);
    if (!at.is_host_down)
        return at.instance == 0;
    return at.epoch < entry->claim ||
           session_names_find(directory, entry->session, at.instance).instance == 0;
}

bool session_listing_select_vanished(const struct emitter *emitter, struct session_listing *listing)
{
    struct span rest = span_of(listing->entries, listing->bytes);
    struct directory_entry entry;
    enum error error;
    struct hashmap vanished;
    hashmap_init_trusted(&vanished, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
    for (listing->bytes = 0; rest.bytes > 0;) {
        struct reader reader;
        reader_init(&reader, rest);
        uint64_t instance = reader_u64(&reader);
        const struct hashmap_key key = {.high = instance, .low = reader_u64(&reader)};
        const struct span from = rest = reader_span(&reader, reader.left);
        require(from.bytes > 0 && directory_entry_next(&rest, listing->writer, &entry, &error));
        if (entry.type != OWNERSHIP_HANDLER_REGISTERED &&
            has_vanished(emitter->env.directory, &entry) && !hashmap_put(&vanished, key, 0))
            require_memory_failed();
        if (hashmap_get(&vanished, key) == HASHMAP_NONE)
            continue;
        memmove(listing->entries + listing->bytes, from.data, from.bytes - rest.bytes);
        listing->bytes += from.bytes - rest.bytes;
    }
    hashmap_clear(&vanished);
    return listing->bytes > 0;
}

void session_listing_report(struct emitter *emitter, const struct session_listing *listing)
{
    struct span rest = span_of(listing->entries, listing->bytes);
    struct directory_entry entry;
    enum error error;
    bool is_expired = listing->until_ms <= shared_clock_ms(emitter->env.context);
    while (directory_entry_next(&rest, listing->writer, &entry, &error)) {
        if (entry.type != OWNERSHIP_HANDLER_REGISTERED)
            hints_note_loss(emitter, entry.session, is_expired ? HINTS_EXPIRED : HINTS_UNLISTED, 0);
    }
}
