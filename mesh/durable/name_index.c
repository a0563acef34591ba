/* name_index.c - a path is one letter, for a name or a will, and a BLAKE2b-128 digest. */
#include "mesh/durable/name_index.h"

#include "mesh/base/blake2b.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"
#include "proto/entry_letters.h"

/* A principal is text, so the zero byte ends it. A will begins with its length. */
static struct name_key digest(uint8_t letter, const struct session *session, struct span first,
                              struct span second)
{
    struct blake2b hash;
    struct name_key key = {0};
    struct writer writer;
    uint64_t words[2];
    blake2b_init(&hash);
    blake2b_update(&hash, session_table_principal(session));
    blake2b_update(&hash, span_of("", 1));
    blake2b_update(&hash, first);
    blake2b_update(&hash, second);
    blake2b_final(&hash, words);
    writer_init(&writer, key.bytes, sizeof key.bytes);
    writer_u8(&writer, letter);
    writer_u64(&writer, words[0]);
    writer_u64(&writer, words[1]);
    return key;
}

struct name_key name_index_key(const struct session *session)
{
    return digest(DURABLE_LETTER_NAME, session, session_terms_name(session), (struct span){0});
}

struct name_key name_index_will_key(const struct session *session)
{
    return digest(LETTER_WILL, session, session->terms->will, session->terms->will_value);
}

bool name_index_parse(struct span path, struct name_key *key)
{
    if (path.bytes != sizeof key->bytes || path.data[0] != DURABLE_LETTER_NAME)
        return false;
    memcpy(key->bytes, path.data, path.bytes);
    return true;
}

struct name_key name_index_queue_key(struct session_id id)
{
    struct name_key key = {0};
    struct writer writer;
    writer_init(&writer, key.bytes, sizeof key.bytes);
    writer_u8(&writer, DURABLE_LETTER_QUEUE);
    writer_u64(&writer, id.instance);
    writer_u64(&writer, id.serial);
    return key;
}

struct hashmap_key name_index_hash(const struct name_key *key)
{
    struct reader reader;
    reader_init(&reader, span_of(key->bytes + 1, sizeof key->bytes - 1));
    uint64_t high = reader_u64(&reader);
    return (struct hashmap_key){.high = high, .low = reader_u64(&reader)};
}

bool name_index_outranks(const struct name_entry *a, const struct name_entry *b)
{
    if (a->instance == 0 || b->instance == 0)
        return a->instance != 0;
    if (a->name.number != b->name.number)
        return a->name.number > b->name.number;
    if (a->name.is_served != b->name.is_served)
        return a->name.is_served;
    if (a->name.base_epoch != b->name.base_epoch)
        return a->name.base_epoch > b->name.base_epoch;
    if (a->name.base_version != b->name.base_version)
        return a->name.base_version > b->name.base_version;
    return a->instance > b->instance;
}

static const struct handler *find_first(const struct durable *durable, const struct name_key *key)
{
    return directory_first_name(durable->env.directory, name_key_span(key));
}

void name_index_add_holders(const struct durable *durable, struct span path,
                            struct session_id session, struct name_holders *holders)
{
    const struct handler *handler = directory_first_name(durable->env.directory, path);
    for (; handler != NULL; handler = handler_index_next_name(handler)) {
        struct name_entry entry = {.instance = handler->shard->writer,
                                   .session = handler->session,
                                   .is_reserved = path.data[0] == STUB_RESERVED};
        if (entry.instance == durable->env.context->instance ||
            schema_decode(&durable_name_schema, handler_index_value(handler), &entry.name) !=
                ERROR_OK)
            continue;
        if (handler->shard->visibility == SHARD_STAGED) {
            holders->has_pending = true;
            continue;
        }
        bool is_live = handler->shard->visibility == SHARD_LIVE;
        struct name_entry *best = is_live ? &holders->live : &holders->lost;
        if (name_index_outranks(&entry, best))
            *best = entry;
        holders->number = entry.name.number > holders->number ? entry.name.number : holders->number;
        holders->has_same_session |= is_live && session_id_equal(entry.session, session);
    }
}

struct name_holders name_index_find(const struct durable *durable, const struct name_key *key,
                                    struct session_id session)
{
    struct name_holders holders = {.number = 0};
    name_index_add_holders(durable, name_key_span(key), session, &holders);
    return holders;
}

bool name_index_has_login(const struct durable *durable, const struct name_key *key,
                          uint64_t number)
{
    for (const struct handler *at = find_first(durable, key); at != NULL;
         at = handler_index_next_name(at)) {
        /* Joiners pull a lost shard that is not settled, and keep hints for whatever it lists. */
        const struct lost_host *lost = lost_hosts_find(durable->emitter, at->shard->writer);
        if ((at->shard->visibility != SHARD_LOST || (lost != NULL && !lost->is_settled)) &&
            session_names_decode(at).name.number <= number)
            return true;
    }
    return false;
}

bool name_index_is_listed_by(const struct durable *durable, struct session_id session,
                             uint64_t instance)
{
    const struct directory_shard *shard = directory_find_shard(durable->env.directory, instance);
    return shard != NULL && directory_shard_session(shard, session).state != 0;
}

static struct directory_entry entry_of(const struct named *named, const struct name_key *key)
{
    return (struct directory_entry){
        .session = named->id, .handler_kind = OWNERSHIP_KIND_NAME, .path = name_key_span(key)};
}

static bool put_name(struct durable *durable, const struct named *named,
                     const struct durable_name *name, struct span path)
{
    uint8_t value[OWNERSHIP_VALUE_BYTES_MAX];
    struct durable_name listed = *name;
    struct span principal = {0}, client_name = {0};
    listed.is_certified = named->session != NULL && session_terms_is_certified(named->session);
    if (named->session != NULL) {
        principal = session_table_principal(named->session);
        client_name = session_terms_name(named->session);
    }
    struct directory_entry entry = entry_of(named, &named->key);
    entry.path = path;
    entry.value = session_names_encode(listed, principal, client_name, value);
    return directory_put(durable->env.directory, &entry) == ERROR_OK;
}

bool name_index_register(struct durable *durable, const struct named *named,
                         const struct durable_name *name)
{
    return put_name(durable, named, name, name_key_span(&named->key));
}

void name_index_leave_stub(struct durable *durable, const struct named *named)
{
    uint8_t path[SESSION_NAMES_STUB_BYTES];
    if (named->session->is_durable) /* without memory, a login may get a substitute session */
        (void)put_name(durable, named, &named->host.name,
                       session_names_stub_path(STUB_MOVED, name_key_span(&named->key), path));
    name_index_unregister(durable, named);
}

void name_index_unregister(struct durable *durable, const struct named *named)
{
    const struct directory_entry entry = entry_of(named, &named->key);
    directory_delete(durable->env.directory, &entry);
}

void name_index_update_will(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    const struct directory_entry entry = entry_of(named, &host->will_key);
    if (host->has_will_key)
        directory_delete(durable->env.directory, &entry);
    host->has_will_key = false;
    if (host->life != HOST_CONNECTED || will_state_of(named->session) == WILL_NONE)
        return;
    host->will_key = name_index_will_key(named->session);
    host->has_will_key = directory_put(durable->env.directory, &entry) == ERROR_OK;
}

struct name_key name_index_grace_key(const struct session *session)
{
    return digest(LETTER_GRACE, session, session->terms->will, session->terms->will_value);
}

void name_index_register_grace(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (host->has_will_key)
        return;
    host->will_key = name_index_grace_key(named->session);
    const struct directory_entry entry = entry_of(named, &host->will_key);
    host->has_will_key = directory_put(durable->env.directory, &entry) == ERROR_OK;
}

bool name_index_has_will(const struct durable *durable, const struct named *named)
{
    const struct name_key key = name_index_will_key(named->session);
    const struct handler *at = find_first(durable, &key);
    for (; at != NULL; at = handler_index_next_name(at)) {
        if (at->shard->visibility == SHARD_LIVE)
            return true;
    }
    return false;
}
