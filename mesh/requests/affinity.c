/* affinity.c - maps affinity keys to workers by rendezvous hashing. */
#include "mesh/requests/affinity.h"

#include "mesh/directory/directory_search.h"
#include "mesh/requests/handler_value.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "proto/hash.h"
#include "proto/reader.h"

uint64_t affinity_hash(struct span key)
{
    return hash_mix(hash_fnv1a(HASH_FNV1A_SEED, key)) | 1;
}

struct span affinity_default_key(struct session_id caller, struct strbuf *text)
{
    strbuf_start(text, "");
    strbuf_add_id(text, caller);
    return strbuf_span(text);
}

static uint64_t identity_of_id(struct session_id id)
{
    return hash_mix(id.instance ^ hash_mix(id.serial));
}

uint64_t affinity_identity(const struct session *session)
{
    struct span name = session_terms_name(session);
    if (name.bytes == 0)
        return identity_of_id(session->id);
    return hash_mix(hash_fnv1a(affinity_hash(session_table_principal(session)), name)) | 1;
}

static uint64_t score_of(uint64_t hash, uint64_t identity)
{
    return hash_mix(hash ^ identity) | 1;
}

uint64_t affinity_find(const struct directory *directory, struct span path, uint64_t hash,
                       affinity_filter *filter, void *user, struct handler_entry *owner)
{
    const struct handler_path *all = directory_registered_at(directory, HANDLER_REQUEST, path);
    uint64_t best = 0;
    for (uint32_t i = 0; all != NULL && i < all->count; i++) {
        const struct handler *handler = all->at[i];
        uint64_t identity = handler_value_decode(handler_index_value(handler)).identity;
        uint64_t score =
            score_of(hash, identity != 0 ? identity : identity_of_id(handler->session));
        if (score <= best || handler->shard->visibility != SHARD_LIVE)
            continue;
        const struct handler_entry entry = directory_search_entry(handler);
        if (!filter(user, &entry))
            continue;
        *owner = entry;
        best = score;
    }
    return best;
}

/* An announcement's value is the session ID, and then the identity. */
static uint64_t identity_of_announcement(struct span value)
{
    struct reader reader;
    reader_init(&reader, value);
    (void)reader_span(&reader, sizeof(struct session_id));
    return reader_u64(&reader);
}

bool affinity_is_moving(const struct directory *directory, struct span path, uint64_t hash,
                        uint64_t score)
{
    const struct handler_path *all =
        directory_has_moving_handlers(directory)
            ? directory_registered_at(directory, OWNERSHIP_KIND_MOVING + HANDLER_REQUEST, path)
            : NULL;
    for (uint32_t i = 0; all != NULL && i < all->count; i++) {
        if (all->at[i]->shard->visibility == SHARD_LIVE &&
            score_of(hash, identity_of_announcement(handler_index_value(all->at[i]))) > score)
            return true;
    }
    return false;
}
