/* orphan_review.c - a needless adoption only costs a merge, or brings back a session that has
 * ended, whereas dropping an orphan can lose messages. In doubt, it is therefore adopted. */
#include "mesh/durable/orphan_review.h"

#include "mesh/durable/host_state.h"
#include "mesh/durable/named.h"
#include "mesh/durable/peer_sync.h"
#include "mesh/durable/state_codec.h"
#include "mesh/durable/survivors.h"

static bool is_member(const struct durable *durable, uint64_t instance)
{
    return peers_find(durable->env.peers, instance) != NULL;
}

static bool supersedes(const struct name_entry *host, const struct named *named,
                       const struct durable_record *record)
{
    return host->instance != 0 && session_id_equal(host->session, named->id) &&
           (host->name.base_epoch != record->epoch ? host->name.base_epoch > record->epoch
                                                   : host->name.base_version >= named->version);
}

static void note_successor(const struct name_entry *host, struct named *named,
                           const struct durable_record *record)
{
    if (supersedes(host, named, record) && host->name.base_epoch == record->epoch)
        named->replica.is_continued = true;
}

void orphan_review_name_seen(struct durable *durable, const struct name_key *key,
                             const struct name_entry *entry)
{
    for (struct named *named = named_find_orphan(durable, key); named != NULL;
         named = named->replica.next_orphan) {
        const struct durable_record record = state_codec_record(durable, named);
        if (!supersedes(entry, named, &record))
            continue;
        note_successor(entry, named, &record);
        named->replica.successor = entry->instance;
        named_set_orphan(durable, named, true, entry->instance);
    }
}

/* Returns whether an orphan has a message that the session on this node has never had. A higher
 * epoch does not rule that out: it may go back to a replica that was older than this one. */
static bool has_missing_message(const struct durable *durable, const struct named *named)
{
    struct named *hosted = named_find_key(durable, &named->key);
    const struct inbox *inbox = &named->replica.inbox;
    if (hosted == NULL || !session_id_equal(hosted->id, named->id) ||
        named->replica.source == NULL || host_state_ends_here(durable, hosted))
        return false;
    const struct marks *marks = &named_inbox(durable, hosted)->marks;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && entry->message != NULL && !entry->is_replay && entry->group == 0 &&
            marks_lack(marks, entry->message->origin, entry->message->seq))
            return true;
    }
    return false;
}

/* Versions count changes across nodes, so such a copy cannot descend from the orphan. */
static bool began_from_older(const struct name_entry *copy, const struct named *named,
                             const struct durable_record *record)
{
    return session_id_equal(copy->session, named->id) && copy->name.base_version != 0 &&
           copy->name.base_epoch >= record->epoch && copy->name.base_version < named->version;
}

/* Returns whether the running session may descend from an older copy than this orphan. Such a copy
 * exists if the orphan's host went on without replicas, or without a node that had one. Without
 * fsync, the file of another node that failed with this one can be older too. Both branches then
 * count epochs and versions on their own, so only the marks can compare them. */
static bool may_have_diverged(const struct durable *durable, const struct named *named,
                              const struct durable_record *record)
{
    bool may_have_older_file = named->replica.source == NULL &&
                               !durable->env.context->config->syncs_always &&
                               durable->file.age_ms < ORPHAN_RECENT_FILE_MS;
    return (named->replica.source == NULL && record->nodes.bytes == sizeof(uint64_t)) ||
           (!named->replica.is_continued && (record->absent_copy != 0 || may_have_older_file));
}

/* Returns whether a session from the file may have acknowledged messages that the running one
 * lacks. After a single crash the file can be ahead too, but only by what had not committed. So no
 * replica may have survived, or the adopter must be one that the host had given up. */
static bool is_file_ahead(const struct durable *durable, struct named *named,
                          const struct durable_record *record, const struct name_holders *holders)
{
    const struct named *hosted = named_find_key(durable, &named->key);
    struct name_entry live = holders->live;
    if (hosted != NULL)
        live = (struct name_entry){durable->env.context->instance, hosted->id, hosted->host.name};
    if (named->replica.source != NULL || named->replica.inbox.count == 0 ||
        !session_id_equal(live.session, named->id))
        return false;
    const struct name_entry *copy = began_from_older(&live, named, record) ? &live : &holders->lost;
    /* A survivor of its bucket lacks a session that was frozen for a merge, and had no replica. */
    if (named->replica.rank == 0 && record->nodes.bytes == sizeof(uint64_t) &&
        !supersedes(&live, named, record))
        return true;
    if (survivors_exist(durable, named, record))
        return began_from_older(copy, named, record) && copy->instance == record->absent_copy;
    note_successor(&live, named, record);
    return began_from_older(copy, named, record) || may_have_diverged(durable, named, record);
}

/* Does the same for a replica whose session runs on another node, where this one sees no marks. */
static bool is_replica_ahead(const struct durable *durable, struct named *named,
                             const struct durable_record *record, const struct name_entry *live)
{
    const struct replica_part *replica = &named->replica;
    if (replica->source == NULL || !supersedes(live, named, record))
        return false;
    note_successor(live, named, record);
    return replica->is_ahead || (replica->inbox.count > 0 && !named_is_stale(replica) &&
                                 may_have_diverged(durable, named, record));
}

static bool is_superseded_here(const struct durable *durable, const struct named *named,
                               const struct durable_record *record)
{
    const struct named *hosted = named_find_key(durable, &named->key);
    return hosted != NULL && supersedes(&(struct name_entry){durable->env.context->instance,
                                                             hosted->id, hosted->host.name},
                                        named, record);
}

/* Returns whether the source was lost while this node was starting, before its directory had
 * arrived. That the directory lacks a name then does not mean that the session has ended. */
static bool has_missed_directory(const struct durable *durable, const struct durable_peer *source)
{
    return source != NULL && source->lost_ns <= durable->restored_ns &&
           !directory_has_log(durable->env.directory, source->instance, 1);
}

/* Returns whether a member that shared the session may not have adopted it yet. If that one is
 * stopping, it never will, so its replica is no reason to discard the file's. */
static bool has_undecided_survivor(const struct durable *durable,
                                   const struct durable_record *record)
{
    struct reader reader;
    for (reader_init(&reader, record->nodes); reader.left > 0;) {
        const struct durable_peer *peer = durable_peer_of(durable, reader_u64(&reader));
        if (peer != NULL && peer->is_member && peer->has_streams &&
            (peer->sync.is_busy || !peer_sync_is_current(durable, peer)))
            return true;
    }
    return false;
}

/* Returns whether a file's session has no state to resume, and its client has another one by now.
 * If the old login's clock was ahead, adopting it would discard the session that is in use. */
static bool is_outlived(const struct durable *durable, const struct named *named,
                        const struct durable_record *record, const struct name_entry *live)
{
    const struct named *hosted = named_find_key(durable, &named->key);
    return named->replica.source == NULL && record->expiry_s == 0 &&
           (hosted != NULL ? hosted->host.name.is_served : live->name.is_served);
}

enum orphan_verdict orphan_review_decide(struct durable *durable, struct named *named)
{
    struct replica_part *replica = &named->replica;
    const struct durable_record record = state_codec_record(durable, named);
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    uint64_t since_ns = replica->source == NULL ? durable->restored_ns : replica->source->lost_ns;
    uint64_t waited_ms = (durable_now_ns(durable) - since_ns) / MS_NS;
    if (replica->source != NULL && replica->source->is_member)
        return ORPHAN_WAITS; /* it has returned, and the scan has not come this far */
    /* A frozen session cannot merge it, and may leave this node as soon as it thaws. */
    replica->is_ahead = replica->is_ahead || has_missing_message(durable, named);
    if (is_file_ahead(durable, named, &record, &holders) ||
        is_replica_ahead(durable, named, &record, &holders.live)) {
        named_set_orphan(durable, named, true, 0);
        return ORPHAN_IS_DUE;
    }
    if (is_outlived(durable, named, &record, &holders.live))
        return ORPHAN_IS_USELESS;
    if (replica->source == NULL && holders.live.instance == 0 && waited_ms < ORPHAN_LINGER_MS &&
        has_undecided_survivor(durable, &record))
        return ORPHAN_WAITS;
    if ((replica->source == NULL && !replica->is_overflow && replica->listed_ns == 0 &&
         survivors_exist(durable, named, &record)) ||
        is_superseded_here(durable, named, &record))
        return has_missing_message(durable, named) ? ORPHAN_IS_DUE : ORPHAN_IS_USELESS;
    if (supersedes(&holders.live, named, &record)) {
        replica->successor = holders.live.instance;
        named_set_orphan(durable, named, true, holders.live.instance);
        if (replica->listed_ns != 0) /* other members may not have the new host's entries yet */
            waited_ms = (durable_now_ns(durable) - replica->listed_ns) / MS_NS;
        return waited_ms < ORPHAN_LINGER_MS ? ORPHAN_WAITS : ORPHAN_IS_USELESS;
    }
    if (replica->seen_at != 0 && is_member(durable, replica->seen_at))
        return ORPHAN_IS_USELESS; /* it has ended there */
    if (named_is_stale(replica) && !replica->is_overflow && holders.number == 0 &&
        !has_missed_directory(durable, replica->source))
        return ORPHAN_IS_USELESS; /* its source had ended it */
    /* An older replica has adopted it. That copy must merge before it expires with its inbox. */
    if (replica->source != NULL && !named_is_stale(replica) &&
        session_id_equal(holders.live.session, named->id) &&
        holders.live.name.base_epoch == record.epoch) {
        named_set_orphan(durable, named, true, 0);
        return ORPHAN_IS_DUE;
    }
    uint32_t rank = (uint32_t)replica->rank + named_is_stale(replica), slot = 0;
    const struct durable_peer *successor =
        durable_peer_of(durable, supersedes(&holders.lost, named, &record) ? holders.lost.instance
                                                                           : replica->successor);
    if (successor != NULL && !successor->is_member) { /* its replicas are newer, and go first */
        waited_ms = (durable_now_ns(durable) - successor->lost_ns) / MS_NS;
        rank += durable->env.context->config->copies_number;
    }
    named_set_orphan(durable, named, true, 0);
    if (rank > 0 && member_status_next_adopter(durable, &slot) != NULL)
        return ORPHAN_WAITS;
    return waited_ms <
                   (uint64_t)(rank < ORPHAN_RANKS_MAX ? rank : ORPHAN_RANKS_MAX) * ORPHAN_RANK_MS
               ? ORPHAN_WAITS
               : ORPHAN_IS_DUE;
}
