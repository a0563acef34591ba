/* survivors.c - an entry has the kind of names. Its path is a letter and the host's instance, and its
 * value the buckets and the ticket of DURABLE_SWEEP. */
#include "mesh/durable/survivors.h"

#include "mesh/durable/named.h"

enum { LETTER_HOST = 'h', PATH_BYTES = 9, VALUE_BYTES = 16 };

_Static_assert(RECORD_BUCKETS <= 64, "a bucket is a bit of a u64");

static struct directory_entry entry_of(const struct durable *durable, uint64_t host,
                                       uint8_t path[PATH_BYTES])
{
    struct writer writer;
    writer_init(&writer, path, PATH_BYTES);
    writer_u8(&writer, LETTER_HOST);
    writer_u64(&writer, host);
    return (struct directory_entry){
        .session = {.instance = durable->env.context->instance, .serial = host},
        .handler_kind = OWNERSHIP_KIND_NAME,
        .path = span_of(path, PATH_BYTES)};
}

/* Adds the host to the ring, and withdraws the entry of the oldest one if that is full. */
static void remember_host(struct durable *durable, uint64_t host)
{
    uint8_t path[PATH_BYTES];
    for (uint32_t i = 0; i < SURVIVED_MAX; i++) {
        if (durable->survived.hosts[i] == host)
            return;
    }
    uint64_t *oldest = &durable->survived.hosts[durable->survived.count++ % SURVIVED_MAX];
    const struct directory_entry entry = entry_of(durable, *oldest, path);
    directory_delete(durable->env.directory, &entry);
    *oldest = host;
}

void survivors_register(struct durable *durable, const struct durable_peer *host)
{
    uint8_t path[PATH_BYTES], value[VALUE_BYTES];
    struct writer writer;
    if (host->in.buckets == 0)
        return;
    remember_host(durable, host->instance);
    writer_init(&writer, value, sizeof value);
    writer_u64(&writer, host->in.buckets);
    writer_u64(&writer, host->in.ticket);
    struct directory_entry entry = entry_of(durable, host->instance, path);
    entry.value = span_of(value, sizeof value);
    (void)directory_put(durable->env.directory, &entry); /* without memory, the file decides */
}

/* A record that is newer than the entry lists its replicas correctly. */
static bool is_registered(const struct durable *durable, uint64_t host, uint32_t bucket,
                          uint64_t ticket)
{
    uint8_t bytes[PATH_BYTES];
    const struct handler_path *path = directory_registered_at(
        durable->env.directory, OWNERSHIP_KIND_NAME, entry_of(durable, host, bytes).path);
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        struct reader reader;
        reader_init(&reader, handler_index_value(path->at[i]));
        uint64_t buckets = reader_u64(&reader);
        if (path->at[i]->shard->visibility == SHARD_LIVE && (buckets >> bucket & 1) != 0 &&
            ticket <= reader_u64(&reader))
            return true;
    }
    return false;
}

bool survivors_exist(const struct durable *durable, const struct named *named,
                     const struct durable_record *record)
{
    struct reader reader;
    for (reader_init(&reader, record->nodes); reader.left > 0;) {
        if (peers_find(durable->env.peers, reader_u64(&reader)) != NULL)
            return true;
    }
    reader_init(&reader, record->nodes);
    return is_registered(durable, reader_u64(&reader), named_bucket(named), record->ticket);
}
