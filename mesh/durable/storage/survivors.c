/* survivors.c - an entry has the kind of names. Its path is a letter and the host's instance, and
 * its value the buckets and the placement of DURABLE_SWEEP. */
#include "mesh/durable/storage/survivors.h"

#include "mesh/durable/named.h"
#include "mesh/emit/api/lost_sessions.h"
#include "proto/entry_letters.h"

enum { VALUE_BYTES = 16 };

static_assert(RECORD_BUCKETS <= 64, "a bucket is a bit of a u64");

static uint32_t count_hosts(const struct durable *durable)
{
    return durable->survived.count < SURVIVED_MAX ? durable->survived.count : SURVIVED_MAX;
}

/* The buckets of a second lender count as this node's own. */
static void add_buckets(struct survived_host *known, const struct survived_host *host)
{
    if (known->lent == 0)
        known->lender = host->lender;
    if (host->lender == known->lender)
        known->lent |= host->lent & ~known->buckets;
    else
        known->lent &= ~host->buckets;
    known->buckets |= host->buckets;
}

/* Empties a place in the ring, and withdraws its directory entry. */
static void remove_host(struct durable *durable, struct survived_host *host)
{
    uint8_t path[SESSION_NAMES_NODE_BYTES];
    const struct directory_entry entry =
        session_names_node_entry(durable->env.context->instance, LETTER_HOST, host->instance, path);
    directory_delete(durable->env.directory, &entry);
    *host = (struct survived_host){0};
}

void survivors_add(struct durable *durable, struct survived_host host)
{
    if (host.instance == 0 || host.buckets == 0)
        return;
    for (uint32_t i = 0; i < count_hosts(durable); i++) {
        struct survived_host *known = &durable->survived.hosts[i];
        if (known->instance != host.instance)
            continue;
        if (host.placement > known->placement)
            *known = host;
        else if (host.placement == known->placement)
            add_buckets(known, &host);
        return;
    }
    struct survived_host *oldest =
        &durable->survived.hosts[durable->survived.count++ % SURVIVED_MAX];
    remove_host(durable, oldest);
    *oldest = host;
}

void survivors_forget(struct durable *durable, uint64_t instance)
{
    for (uint32_t i = 0; i < count_hosts(durable); i++) {
        if (durable->survived.hosts[i].instance == instance)
            remove_host(durable, &durable->survived.hosts[i]);
    }
}

void survivors_write(const struct durable *durable, struct op_writer *writer, uint64_t buckets)
{
    uint32_t first = durable->survived.count - count_hosts(durable);
    for (uint32_t i = first; i < durable->survived.count; i++) {
        const struct survived_host *host = &durable->survived.hosts[i % SURVIVED_MAX];
        if (host->instance == 0)
            continue;
        op_stream_write(writer,
                        &(struct durable_op){.type = DURABLE_SURVIVED,
                                             .handle = host->instance,
                                             .number = host->buckets & ~host->lent & buckets,
                                             .version = host->placement});
    }
}

void survivors_register(struct durable *durable, const struct durable_peer *lost)
{
    uint8_t path[SESSION_NAMES_NODE_BYTES], value[VALUE_BYTES];
    struct writer writer;
    survivors_add(durable, (struct survived_host){.instance = lost->instance,
                                                  .buckets = lost->in.buckets,
                                                  .placement = lost->in.placement});
    for (uint32_t i = 0; i < count_hosts(durable); i++) {
        struct survived_host *host = &durable->survived.hosts[i];
        if (host->instance == 0)
            continue;
        /* The lender may since have moved a bucket's replicas to another node. This one then has
         * nothing to continue, and the earlier host's file may be the last copy. */
        if (host->lender == lost->instance) {
            if (lost->in.buckets != 0) /* a node without sessions reports none */
                host->buckets &= ~host->lent | lost->in.buckets;
            host->lent = 0;
        }
        writer_init(&writer, value, sizeof value);
        writer_u64(&writer, host->buckets);
        writer_u64(&writer, host->placement);
        struct directory_entry entry = session_names_node_entry(durable->env.context->instance,
                                                                LETTER_HOST, host->instance, path);
        entry.value = span_of(value, sizeof value);
        (void)directory_put(durable->env.directory, &entry); /* without memory, the file decides */
    }
}

/* Returns whether a member has registered that it had the bucket of that host, or with !has_bucket
 * that it had only others. A record that is newer than the entry lists its replicas correctly.
 *   member  0: any */
static bool is_registered(const struct durable *durable, const struct survived_host *asked,
                          uint64_t member, bool has_bucket)
{
    uint8_t bytes[SESSION_NAMES_NODE_BYTES];
    const struct handler *at = directory_first_name(
        durable->env.directory, session_names_node_entry(durable->env.context->instance,
                                                         LETTER_HOST, asked->instance, bytes)
                                    .path);
    for (; at != NULL; at = handler_index_next_name(at)) {
        struct reader reader;
        reader_init(&reader, handler_index_value(at));
        uint64_t buckets = reader_u64(&reader);
        if (at->shard->visibility == SHARD_LIVE && (member == 0 || at->shard->writer == member) &&
            ((buckets & asked->buckets) != 0) == has_bucket &&
            asked->placement <= reader_u64(&reader))
            return true;
    }
    return false;
}

bool survivors_include(const struct durable *durable, const struct named *named,
                       const struct durable_record *record, uint64_t member)
{
    struct reader reader;
    reader_init(&reader, record->nodes);
    const struct survived_host host = {.instance = reader_u64(&reader),
                                       .buckets = UINT64_C(1) << named_bucket(named),
                                       .placement = record->placement};
    /* The file can still list a replica that was dropped when its bucket moved to another node. */
    for (reader_init(&reader, record->nodes); reader.left > 0;) {
        uint64_t node = reader_u64(&reader);
        if ((member == 0 || node == member) && peers_find(durable->env.peers, node) != NULL &&
            !is_registered(durable, &host, node, false))
            return true;
    }
    return is_registered(durable, &host, member, true);
}

bool survivors_exist_of(const struct durable *durable, const struct named *named, uint64_t host)
{
    const struct survived_host asked = {.instance = host,
                                        .buckets = UINT64_C(1) << named_bucket(named)};
    return is_registered(durable, &asked, 0, true);
}
