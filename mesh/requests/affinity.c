/* affinity.c - maps affinity keys to workers by rendezvous hashing. */
#include "mesh/requests/affinity.h"

#include "mesh/directory/directory_search.h"
#include "mesh/requests/split_groups.h"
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

/* What an announcement says about a moving handler. */
struct moving_worker {
    uint64_t identity, share;
};

/* Its value is the session ID, the identity, and the share, which nodes of 0.8.0 omit. */
static struct moving_worker decode_announcement(const struct handler *announcement)
{
    struct reader reader;
    reader_init(&reader, handler_index_value(announcement));
    (void)reader_span(&reader, sizeof(struct session_id));
    struct moving_worker worker = {.identity = reader_u64(&reader)};
    worker.share = reader_rest(&reader).bytes >= sizeof worker.share ? reader_u64(&reader) : 0;
    return worker;
}

struct group_search {
    affinity_filter *filter;
    void *user;
    struct split_groups groups;
    uint8_t group; /* the key's */
};

static void list_groups(struct group_search *search, const struct handler_path *listed,
                        const struct handler_path *moving)
{
    for (uint32_t i = 0; listed != NULL && i < listed->count; i++) {
        const struct handler_entry entry = directory_search_entry(listed->at[i]);
        if (listed->at[i]->shard->visibility == SHARD_LIVE && search->filter(search->user, &entry))
            split_groups_add(&search->groups, handler_value_decode(entry.value).share);
    }
    for (uint32_t i = 0; moving != NULL && i < moving->count; i++) {
        if (moving->at[i]->shard->visibility == SHARD_LIVE)
            split_groups_add(&search->groups, decode_announcement(moving->at[i]).share);
    }
    split_groups_weigh(&search->groups);
}

static bool is_in_group(void *user, const struct handler_entry *entry)
{
    const struct group_search *search = user;
    uint64_t share = handler_value_decode(entry->value).share;
    return split_groups_find(&search->groups, share) == search->group &&
           search->filter(search->user, entry);
}

bool affinity_find_in_group(const struct directory *directory, struct span path, uint64_t hash,
                            affinity_filter *filter, void *user, bool awaits_moving,
                            struct handler_entry *owner)
{
    struct group_search search = {.filter = filter, .user = user};
    const struct handler_path *moving =
        awaits_moving
            ? directory_registered_at(directory, OWNERSHIP_KIND_MOVING + HANDLER_REQUEST, path)
            : NULL;
    list_groups(&search, directory_registered_at(directory, HANDLER_REQUEST, path), moving);
    search.group = split_groups_of_key(&search.groups, hash);
    uint64_t score = affinity_find(directory, path, hash, is_in_group, &search, owner);
    for (uint32_t i = 0; moving != NULL && i < moving->count; i++) {
        const struct moving_worker worker = decode_announcement(moving->at[i]);
        if (moving->at[i]->shard->visibility == SHARD_LIVE &&
            split_groups_find(&search.groups, worker.share) == search.group &&
            score_of(hash, worker.identity) > score)
            return true;
    }
    return false;
}
