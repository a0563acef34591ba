/* name_tombstones.c - an entry has the kind of names. Its path is a letter and the name's digest,
 * and its value the login's number as a u64. */
#include "mesh/durable/recovery/name_tombstones.h"

#include "mesh/durable/host/will.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/service_base/tombstones.h"

enum {
    /* In the whole cluster, because every node stores all of them. Each member may write its share.
     * While a node is absent, every fresh session leaves one in case that node has an older session
     * with its name. Those get half of the share, so that known copies still get theirs. */
    TOMBSTONES_MAX = 262144,
    REVIEWED_AT_ONCE = 512, /* about a millisecond */
    /* A census and the push of its removals cost three frames per member. This many tombstones
     * may wait for a barrier to carry those. That is below each limit in a cluster of 300 nodes. */
    DEFERRED_MAX = 64,
};

/* One that this node has written. */
struct name_tombstone {
    struct name_key path;
    uint64_t number; /* its entry may have a higher one by now */
    uint64_t written_ns;
};

static struct name_key with_letter(const uint8_t *bytes, uint8_t letter)
{
    struct name_key key;
    memcpy(key.bytes, bytes, sizeof key.bytes);
    key.bytes[0] = letter;
    return key;
}

bool name_tombstones_parse(struct span path, struct name_key *key)
{
    if (path.bytes != sizeof key->bytes || path.data[0] != DURABLE_LETTER_TOMBSTONE)
        return false;
    *key = with_letter(path.data, DURABLE_LETTER_NAME);
    return true;
}

static uint64_t find_own(const struct durable *durable, const struct name_key *key)
{
    return session_names_find_tombstone(durable->env.directory, name_key_span(key),
                                        durable->env.context->instance);
}

uint64_t name_tombstones_find(const struct durable *durable, const struct name_key *key)
{
    return session_names_find_tombstone(durable->env.directory, name_key_span(key), 0);
}

static struct directory_entry entry_of(const struct durable *durable, const struct name_key *path)
{
    return (struct directory_entry){.session = {.instance = durable->env.context->instance,
                                                .serial = name_index_hash(path).low},
                                    .handler_kind = OWNERSHIP_KIND_NAME,
                                    .path = name_key_span(path)};
}

static void enqueue(struct durable *durable, const struct name_tombstone *tombstone)
{
    struct name_tombstone *stored =
        chain_push(&durable->emitter->chains, &durable->tombstones.written, sizeof *stored);
    require_memory(stored);
    *stored = *tombstone;
    durable->tombstones.count++;
    durable_tick_in(durable, TOMBSTONE_MS);
}

/* Adds a tombstone, or raises this node's own one for that name. Returns false at a limit. */
static bool put_tombstone(struct durable *durable, const struct name_key *key, uint64_t number,
                          uint32_t limit)
{
    const struct name_tombstone tombstone = {with_letter(key->bytes, DURABLE_LETTER_TOMBSTONE),
                                             number, durable_now_ns(durable)};
    uint64_t own = find_own(durable, key);
    struct directory_entry entry = entry_of(durable, &tombstone.path);
    uint8_t value[sizeof number];
    struct writer writer;
    if (own >= number)
        return true;
    writer_init(&writer, value, sizeof value);
    writer_u64(&writer, number);
    entry.value = span_of(value, sizeof value);
    if ((own == 0 && durable->tombstones.count >= limit / durable->env.peers->count) ||
        directory_put(durable->env.directory, &entry) != ERROR_OK)
        return false;
    if (own == 0)
        enqueue(durable, &tombstone);
    return true;
}

static void report_limit(struct context *context, struct session_id id)
{
    static const char why[] = "this node remembers no more ended sessions; a node that is absent "
                              "or fails now could bring this one back";
    count(context, COUNTER_session_tombstones_evicted);
    outbox_notice(context->outbox, NOTICE_COMMAND_FORGOTTEN, (uint64_t[4]){id.instance, id.serial},
                  (struct span[3]){span_text(why)});
}

void name_tombstones_write(struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    uint64_t number = host->is_discarded ? host->name.number : 0;
    uint32_t limit = TOMBSTONES_MAX;
    /* Only earlier sessions are covered: this one may just be an adopted copy that has expired. */
    if (number == 0 && host->name.is_fresh) {
        const struct name_holders holders = name_index_find(durable, &named->key, named->id);
        bool is_known = holders.live.name.is_durable || holders.lost.name.is_durable;
        uint64_t fresh = host->name.fresh_number != 0 ? host->name.fresh_number : host->name.number;
        if (host->first_number != 0 && host->first_number < fresh) /* a handover has raised it */
            fresh = host->first_number;
        if (is_known || !census_has_passed(durable, host->login_census))
            number = fresh - 1;
        limit /= is_known ? 1 : 2;
    }
    bool is_alone = durable->env.peers->count == 1 && census_view(durable) != CENSUS_INCOMPLETE;
    if (is_alone)
        return;
    if (number != 0 && !put_tombstone(durable, &named->key, number, limit))
        report_limit(durable->env.context, named->id);
    /* If this node fails now, a replica could miss an expiry that publishers' nodes have seen, and
     * bring the session back without the messages in between. */
    if (host->has_expired &&
        !put_tombstone(durable, &named->key, host->name.number, TOMBSTONES_MAX / 4))
        report_limit(durable->env.context, named->id);
}

bool name_tombstones_apply(struct durable *durable, struct named *named, uint64_t number)
{
    struct recipient *recipient = named_recipient(durable, named);
    struct hosted_part *host = &named->host;
    if (host->first_number != 0 && host->first_number <= number && host->revived.number < number) {
        host->revived.number = number;
        host->revived.census = census_request(durable);
    }
    if (host->revived.census == 0)
        return false;
    /* If the client's fresh session still exists, their merge gives it what it expects instead. */
    if (!census_has_passed(durable, host->revived.census) || host->contested_ns != 0) {
        durable_arm(durable, &named->timer, durable_now_ns(durable) + DURABLE_TICK_MS * MS_NS);
        return false;
    }
    host->revived.census = 0;
    /* A client that has had a new session since the tombstone does not rely on the old one. */
    if (!merge_cancel_before(durable, named, host->revived.number + 1) ||
        host->revived.merged > host->revived.number)
        return false;
    host->is_substitute = true;
    /* The client will forget its level 2 keys, and may use them for new messages. */
    while (recipient->keys.first != NULL)
        window_remove_key(durable->emitter, recipient,
                          CONTAINER_OF(recipient->keys.first, struct window_key, of_recipient));
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_INBOX);
    if (host->life != HOST_CONNECTED)
        return false;
    will_drop(durable, named);
    sessions_close(durable->env.sessions, named->session, CLOSE_REASON_CONNECTION_LOST,
                   span_text("this session had ended on another node; connect again"));
    return true;
}

void name_tombstones_note_login(struct durable *durable, const struct name_key *key,
                                const struct name_entry *entry)
{
    bool is_ended = entry->name.number <= name_tombstones_find(durable, key);
    if (is_ended)
        durable->tombstones.census = 0;
    if (is_ended || tombstones_has(&durable->env, entry->session)) {
        durable->tombstones.are_ignored = true;
        durable_request_update(durable);
    }
}

static bool is_first_heir(const struct durable *durable)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (member_status_is_staying(peer) && peer->instance < durable->env.context->instance &&
            durable_is_reachable(durable, peer) && !peer->out.has_failed)
            return false;
    }
    return true;
}

/* Takes over all tombstones of a lost node, or only those of sessions that a member hosts. The
 * first entry at the letter follows the cursor. */
static void inherit(struct durable *durable, uint64_t instance, bool takes_all)
{
    const struct directory_shard *shard = directory_find_shard(durable->env.directory, instance);
    const uint8_t letter = DURABLE_LETTER_TOMBSTONE;
    const struct directory_entry cursor = {.handler_kind = OWNERSHIP_KIND_NAME,
                                           .path = span_of(&letter, 1)};
    const struct handler *handler;
    struct name_key key;
    if (shard == NULL)
        return;
    tombstones_inherit(&durable->env, shard, takes_all);
    for (struct sorted_position at = handler_index_after(shard, &cursor);
         (handler = sorted_set_get(&shard->registered, at)) != NULL &&
         name_tombstones_parse(handler_index_path(handler), &key);
         at = sorted_set_next(&shard->registered, at)) {
        uint64_t number = name_tombstones_find(durable, &key);
        const struct name_entry live = name_index_find(durable, &key, handler->session).live;
        if ((takes_all || (live.instance != 0 && live.name.number <= number)) &&
            !put_tombstone(durable, &key, number, TOMBSTONES_MAX))
            report_limit(durable->env.context, handler->session);
    }
}

void name_tombstones_inherit(struct durable *durable, uint64_t instance)
{
    inherit(durable, instance, is_first_heir(durable));
}

void name_tombstones_reassert(struct durable *durable)
{
    const struct durable_peer *peer;
    durable->tombstones.are_ignored = false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member)
            inherit(durable, peer->instance, false);
    }
}

void name_tombstones_restore(struct durable *durable, const struct name_key *key, struct span value)
{
    struct reader reader;
    reader_init(&reader, value);
    uint64_t number = reader_u64(&reader);
    if (number < SHARED_CLOCK_MAX && !put_tombstone(durable, key, number, TOMBSTONES_MAX))
        report_limit(durable->env.context, (struct session_id){0});
}

/* Removes the oldest tombstone, or queues it again if it is still needed. */
static void review_oldest(struct durable *durable, bool has_lapsed)
{
    struct name_tombstone tombstone =
        *(const struct name_tombstone *)chain_front(&durable->tombstones.written);
    const struct name_key key = with_letter(tombstone.path.bytes, DURABLE_LETTER_NAME);
    uint64_t number = find_own(durable, &key);
    const struct directory_entry entry = entry_of(durable, &tombstone.path);
    chain_pop(&durable->emitter->chains, &durable->tombstones.written);
    durable->tombstones.count--;
    if (number == tombstone.number &&
        (has_lapsed || !name_index_has_login(durable, &key, number))) {
        directory_delete(durable->env.directory, &entry);
        return;
    }
    tombstone.number = number;
    tombstone.written_ns = durable_now_ns(durable);
    enqueue(durable, &tombstone);
}

/* Removes a slice of the tombstones that a census has covered, and requests one for the rest. */
static void collect_tombstones(struct durable *durable)
{
    uint64_t now_ns = durable_now_ns(durable), pause_ns = TOMBSTONE_MS * MS_NS;
    uint64_t window_ns = durable->env.context->config->hint_window_ms * MS_NS;
    const struct name_tombstone *oldest;
    if (durable->tombstones.census != 0 && census_has_passed(durable, durable->tombstones.census)) {
        durable->tombstones.confirmed_ns = durable->tombstones.requested_ns;
        durable->tombstones.census = 0;
    }
    for (uint32_t left = REVIEWED_AT_ONCE;
         (oldest = chain_front(&durable->tombstones.written)) != NULL; left--) {
        bool has_lapsed = now_ns >= oldest->written_ns + pause_ns + window_ns;
        if (!has_lapsed && durable->tombstones.confirmed_ns < oldest->written_ns + pause_ns)
            break;
        if (left == 0 || (left == REVIEWED_AT_ONCE &&
                          !durable_admit_slice(durable, &durable->tombstones.round))) {
            durable_tick_in(durable, 0);
            return;
        }
        review_oldest(durable, has_lapsed);
    }
    if (oldest == NULL)
        return;
    if (durable->tombstones.census == 0 && now_ns >= oldest->written_ns + pause_ns) {
        durable->tombstones.census = census_request(durable);
        durable->tombstones.requested_ns = now_ns;
    }
    durable_tick_in(durable, DURABLE_TICK_MS);
}

void name_tombstones_update(struct durable *durable)
{
    const struct name_tombstone *oldest = chain_front(&durable->tombstones.written);
    if (durable->tombstones.count > DEFERRED_MAX ||
        durable_now_ns(durable) - oldest->written_ns >= TOMBSTONE_IDLE_MS * MS_NS)
        collect_tombstones(durable);
    else
        durable_tick_in(durable, DURABLE_TICK_MS);
}

void name_tombstones_join_barrier(void *owner)
{
    struct durable *durable = owner;
    uint32_t before = durable->tombstones.count;
    if (before == 0)
        return;
    collect_tombstones(durable);
    if (durable->tombstones.count < before)
        durable_push_with_flush(durable);
    census_update(durable);
}

void name_tombstones_clear(struct durable *durable)
{
    chain_clear(&durable->emitter->chains, &durable->tombstones.written);
}
