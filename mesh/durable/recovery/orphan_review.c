/* orphan_review.c - a needless adoption only costs a merge, or brings back a session that has
 * ended, whereas dropping an orphan can lose messages. In doubt, it is therefore adopted.
 *
 * A replica has every committed change up to its host's loss, so it is usually the copy to adopt. A
 * file is read after a restart, by which time a replica has usually continued the session. The two
 * therefore have a decision each (decide_replica, decide_file), and share only the last steps.
 *
 * Both use epochs and versions, which only suggest that a running session has all that the orphan
 * has: a copy that continues from an older state counts them on its own. Before an orphan gives way
 * to such a session, the two are therefore compared by their contents (compare_contents). */
#include "mesh/durable/recovery/orphan_review.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/majority/ballot.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/durable/replicas/replica_state.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/survivors.h"
#include "mesh/emit/api/lost_sessions.h"

/* An orphan, and the other copies of its name. */
struct review {
    struct named *orphan;
    struct durable_record record;
    struct name_holders holders; /* on other nodes */
    struct name_entry here;      /* the session that this node hosts; instance 0: none */
    uint64_t since_ns;           /* when it became an orphan */
};

/* ---- comparing copies ---- */

/* Returns whether a host has continued the session from the orphan's state or from a later one. A
 * host that lacks the orphan's last login has not, however often it has raised the epoch. */
static bool supersedes(const struct name_entry *host, const struct named *named,
                       const struct durable_record *record)
{
    return host->instance != 0 && session_id_equal(host->session, named->id) &&
           host->name.number >= record->number &&
           (host->name.base_epoch != record->epoch ? host->name.base_epoch > record->epoch
                                                   : host->name.base_version >= named->version);
}

/* Only an adoption from the orphan's own host and epoch proves that a node has all that the orphan
 * has. Two nodes that adopt one session while they are apart can claim the same epoch. */
static void note_successor(const struct name_entry *host, struct named *named,
                           const struct durable_record *record)
{
    if (supersedes(host, named, record) && host->name.base_epoch == record->epoch &&
        host->name.base_host == state_codec_host(record))
        named->replica.is_continued = true;
    /* The file of a holder, whose host has had the session ever since. */
    if (host->instance != 0 && host->instance == state_codec_host(record) &&
        session_id_equal(host->session, named->id) &&
        (host->name.base_version == 0 || host->name.base_epoch < record->epoch))
        named->replica.is_continued = true;
}

void orphan_review_name_seen(struct durable *durable, const struct name_key *key,
                             const struct name_entry *entry)
{
    for (struct named *named = named_find_orphan(durable, key); named != NULL;
         named = named->replica.next) {
        const struct durable_record record = state_codec_record(durable, named);
        if (!replica_state_is_orphan(&named->replica) || !supersedes(entry, named, &record))
            continue;
        if (durable->quorum.replicas == 0)
            note_successor(entry, named, &record);
        named->replica.successor = entry->instance;
        named_set_replica_state(durable, named, REPLICA_SUPERSEDED, entry->instance);
    }
}

static bool is_superseded_by(const struct review *review, const struct name_entry *host)
{
    return supersedes(host, review->orphan, &review->record);
}

/* Returns whether the orphan has anything that a merge could add to another copy. */
static bool has_contents(const struct review *review)
{
    return review->orphan->replica.inbox.count > 0 || review->record.subscriptions.bytes > 0 ||
           review->record.cancellations.bytes > 0;
}

/* ---- the steps that both decisions share ---- */

static bool has_waited(const struct durable *durable, uint64_t since_ns, uint64_t ms)
{
    return durable_now_ns(durable) - since_ns >= ms * MS_NS;
}

static enum orphan_verdict adopt_now(struct durable *durable, const struct review *review)
{
    named_set_replica_state(durable, review->orphan, REPLICA_ORPHANED, 0);
    return ORPHAN_IS_DUE;
}

/* Keeps an orphan that a live node has continued for a while. That node needs time to replicate
 * the session, and if it failed before then, this orphan would be the only copy. */
static enum orphan_verdict linger(struct durable *durable, const struct review *review)
{
    struct replica_part *replica = &review->orphan->replica;
    replica->successor = review->holders.live.instance;
    named_set_replica_state(durable, review->orphan,
                            replica->successor != 0 ? REPLICA_SUPERSEDED : REPLICA_ORPHANED,
                            replica->successor);
    /* While this node lists the orphan, members that lack the new host's entries keep hints. */
    uint64_t since_ns = replica->listed_ns != 0 ? replica->listed_ns : review->since_ns;
    return has_waited(durable, since_ns, ORPHAN_LINGER_MS) ? ORPHAN_IS_USELESS : ORPHAN_WAITS;
}

/* Returns whether a lost node still lists the session, and nothing is known to have continued or
 * ended it. Publishers then keep hints for it, and no member can claim to have seen its end. */
static bool is_unreachable(const struct durable *durable, const struct review *review)
{
    const struct session_id id = review->orphan->id;
    const struct session_location at = directory_locate(durable->env.directory, id);
    if (!at.is_host_down || !session_id_equal(review->holders.lost.session, id) ||
        !review->holders.lost.name.is_durable)
        return false;
    enum session_fate fate = lost_hosts_fate(durable->emitter, id, &at);
    return fate == FATE_UNREACHABLE || fate == FATE_REPLACED;
}

/* Returns whether a member has hosted the session since. The caller has found that none lists it
 * now, so it has ended there, and adopting the orphan would bring it back. */
static bool has_ended_at_successor(const struct durable *durable, const struct review *review)
{
    const struct replica_part *replica = &review->orphan->replica;
    return replica->state == REPLICA_SUPERSEDED &&
           peers_find(durable->env.peers, replica->seen_at) != NULL &&
           !is_unreachable(durable, review);
}

/* Lets the copies of a session adopt it one after another, by rank. If all did so at once, each
 * would refuse messages until they had merged. */
static enum orphan_verdict await_rank(struct durable *durable, const struct review *review)
{
    const struct replica_part *replica = &review->orphan->replica;
    const struct name_entry *lost = &review->holders.lost;
    const struct durable_peer *successor = durable_peer_of(
        durable, is_superseded_by(review, lost) ? lost->instance : replica->successor);
    uint32_t rank = (uint32_t)replica->rank + named_is_stale(replica), slot = 0;
    uint64_t since_ns = review->since_ns;
    /* A node has continued the session and is lost too. Its replicas are newer, and go first. */
    if (successor != NULL && !successor->is_member) {
        since_ns = successor->lost_ns;
        rank += durable_replicas_wanted(durable);
    }
    named_set_replica_state(durable, review->orphan, REPLICA_ORPHANED, 0);
    /* A member that is still adopting thousands of sessions may not have reached this one yet. */
    if (rank > 0 && member_status_next_adopter(durable, &slot) != NULL)
        return ORPHAN_WAITS;
    uint64_t wait_ms =
        (uint64_t)(rank < ORPHAN_RANKS_MAX ? rank : ORPHAN_RANKS_MAX) * ORPHAN_RANK_MS;
    return has_waited(durable, since_ns, wait_ms) ? ORPHAN_IS_DUE : ORPHAN_WAITS;
}

/* ---- replicas ---- */

/* Returns whether the source had ended the session. A stale replica is one that the source's new
 * stream has not repeated, so it would have missed that end, and no node lists the name any more.
 * The second fact proves nothing if the source was lost while this node was starting, before its
 * directory had arrived. */
static bool has_ended_at_source(const struct durable *durable, const struct review *review)
{
    const struct replica_part *replica = &review->orphan->replica;
    return named_is_stale(replica) && !replica->is_overflow && review->holders.number == 0 &&
           (replica->source->lost_ns > durable->node.restored_ns ||
            directory_has_log(durable->env.directory, replica->source->instance, 1));
}

static enum orphan_verdict decide_replica(struct durable *durable, const struct review *review)
{
    const struct name_entry *live = &review->holders.live;
    if (is_superseded_by(review, &review->here))
        return ORPHAN_IS_USELESS;
    if (is_superseded_by(review, live))
        return linger(durable, review);
    if (has_ended_at_successor(durable, review) || has_ended_at_source(durable, review))
        return ORPHAN_IS_USELESS;
    /* An older replica of the same epoch has adopted the session. By its record, the client may be
     * long gone, so that copy could expire with its inbox while this one awaited its turn. */
    if (!named_is_stale(&review->orphan->replica) &&
        session_id_equal(live->session, review->orphan->id) &&
        live->name.base_epoch == review->record.epoch)
        return adopt_now(durable, review);
    /* Only the will is left of an ordinary session whose client has logged in again. If that login
     * ended while this copy awaited its turn, nothing would keep the will from being emitted. */
    const struct name_entry *running = review->here.instance != 0 ? &review->here : live;
    if (review->record.expiry_s == 0 && review->orphan->replica.inbox.count == 0 &&
        running->name.is_served && running->name.number > review->record.number)
        return adopt_now(durable, review);
    return await_rank(durable, review);
}

/* ---- files ---- */

/* Returns whether a copy was adopted from a state that is older than the orphan. Versions count
 * changes across nodes, so such a copy cannot descend from it. */
static bool began_from_older(const struct review *review, const struct name_entry *copy)
{
    return session_id_equal(copy->session, review->orphan->id) && copy->name.base_version != 0 &&
           copy->name.base_epoch >= review->record.epoch &&
           copy->name.base_version < review->orphan->version;
}

/* Returns whether the file's writer had no confirmed replica of the session. */
static bool was_only_copy(const struct review *review)
{
    return review->record.nodes.bytes == sizeof(uint64_t);
}

/* Returns whether the file may have confirmed changes that the running session lacks. After a
 * single crash the file can be ahead too, but only by what had not committed, and publishers' nodes
 * have repeated that. So no replica may have survived, or the adopter must be one that the writer
 * had given up. */
static bool is_file_ahead(const struct durable *durable, const struct review *review,
                          const struct name_entry *running)
{
    struct named *named = review->orphan;
    if (!has_contents(review) || !session_id_equal(running->session, named->id))
        return false;
    const struct name_entry *copy =
        began_from_older(review, running) ? running : &review->holders.lost;
    /* A session that was frozen for a merge gets no replicas. A member that has survived with the
     * rest of its bucket therefore lacks it. */
    if (named->replica.rank == 0 && was_only_copy(review) && !is_superseded_by(review, running))
        return true;
    if (survivors_include(durable, named, &review->record, 0))
        return began_from_older(review, copy) && copy->instance == review->record.absent_copy;
    return began_from_older(review, copy) || was_only_copy(review) ||
           (!named->replica.is_continued && review->record.absent_copy != 0);
}

/* Returns whether a member that shared the session may not have adopted it yet. If that one is
 * starting or stopping, it may never do so, and its replica is no reason to discard the file's. */
static bool has_undecided_survivor(const struct durable *durable, const struct review *review)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && (peer->sync.is_busy || !peer_sync_is_current(durable, peer)) &&
            survivors_include(durable, review->orphan, &review->record, peer->instance))
            return true;
    }
    return false;
}

/* Returns whether a member has continued the file's session, and would know of its end. One that
 * only shared it before it moved to a host that is lost too proves nothing. */
static bool is_survived(const struct durable *durable, const struct review *review)
{
    const struct name_entry *lost = &review->holders.lost;
    bool is_running = review->holders.has_same_session ||
                      session_id_equal(review->here.session, review->orphan->id);
    if (!is_running && is_unreachable(durable, review))
        return false;
    if (!is_running && is_superseded_by(review, lost))
        return survivors_exist_of(durable, review->orphan, lost->instance);
    return survivors_include(durable, review->orphan, &review->record, 0);
}

static enum orphan_verdict decide_file(struct durable *durable, const struct review *review)
{
    const struct replica_part *replica = &review->orphan->replica;
    const struct name_entry *live = &review->holders.live;
    const struct name_entry *running = review->here.instance != 0 ? &review->here : live;
    if (is_file_ahead(durable, review, running)) {
        /* A file's copy has no will in a running cluster. It would outrank an adopted copy of the
         * same login, whose will would then be missing. */
        if (running != live || live->name.number != review->record.number ||
            review->record.will.bytes == 0 || !durable->sync.has_joined_established)
            return adopt_now(durable, review);
        if (replica->offered_ns != 0 && replica->is_continued)
            return linger(durable, review);
        return ORPHAN_IS_OFFERED;
    }
    /* A session without an expiry has no state to resume, and its client has another one by now.
     * If the old login's clock was ahead, adopting it would discard the session that is in use. */
    if (review->record.expiry_s == 0 && running->name.is_served)
        return ORPHAN_IS_USELESS;
    bool is_undecided = live->instance == 0 && has_undecided_survivor(durable, review);
    if (is_undecided && (!has_waited(durable, review->since_ns, ORPHAN_LINGER_MS) ||
                         member_status_next_adopter(durable, &(uint32_t){0}) != NULL))
        return ORPHAN_WAITS;
    /* A member that shared the session has continued it, and may have ended it since. That is asked
     * only until the orphan is first due: one that then found no room has no other copy. */
    bool has_survivor = !is_undecided && !replica->is_overflow && replica->listed_ns == 0 &&
                        is_survived(durable, review);
    if (has_survivor || is_superseded_by(review, &review->here))
        return ORPHAN_IS_USELESS;
    if (is_superseded_by(review, live))
        return linger(durable, review);
    /* A member that has passed the session on to a lost host knows nothing of its end. */
    const struct name_entry *lost = &review->holders.lost;
    bool is_lost_since = lost->name.is_durable && is_superseded_by(review, lost) &&
                         !survivors_exist_of(durable, review->orphan, lost->instance);
    return !is_lost_since && has_ended_at_successor(durable, review) ? ORPHAN_IS_USELESS
                                                                     : await_rank(durable, review);
}

/* ---- the comparison of contents ---- */

/* Returns how a running session is compared with the orphan, if at all. Only a durable session has
 * marks for all its messages.
 *
 * After an ordinary restart, a file must repeat nothing, although marks may have expired since it
 * was written. Its offer is therefore cautious. Beyond the hint window, the session no longer knows
 * which subscriptions its client has ended. */
static enum durable_offer choose_offer(const struct durable *durable, const struct review *review)
{
    const struct context *context = durable->env.context;
    const struct named *named = review->orphan;
    uint64_t age_ms =
        durable->file.age_ms + (durable_now_ns(durable) - durable->file.run_since_ns) / MS_NS;
    if (named->replica.is_continued || !has_contents(review) || review->record.expiry_s == 0)
        return DURABLE_NO_OFFER;
    if (named->replica.source != NULL ||
        (age_ms < ORPHAN_RECENT_FILE_MS && !survivors_include(durable, named, &review->record, 0)))
        return DURABLE_OFFER;
    return age_ms < context->config->hint_window_ms ? DURABLE_CAUTIOUS_OFFER : DURABLE_NO_OFFER;
}

/* Returns the verdict for an orphan that would otherwise give way to a running session. */
static enum orphan_verdict compare_contents(struct durable *durable, const struct review *review,
                                            enum orphan_verdict otherwise)
{
    struct named *named = review->orphan;
    enum durable_offer offer = choose_offer(durable, review);
    if (offer == DURABLE_NO_OFFER)
        return otherwise;
    const struct named *hosted = named_find_key(durable, &named->key);
    if (review->here.instance != 0 && merge_continues(durable, hosted, named))
        return merge_would_add(durable, hosted, named, offer) ? ORPHAN_IS_DUE : otherwise;
    const struct name_entry *live = &review->holders.live;
    if (session_id_equal(live->session, named->id))
        return offer == DURABLE_OFFER ? ORPHAN_IS_OFFERED : ORPHAN_IS_OFFERED_CAUTIOUSLY;
    /* Only its host can tell whether a session with another id has absorbed this one. It dismisses
     * a cautious offer otherwise. */
    return live->name.is_durable ? ORPHAN_IS_OFFERED_CAUTIOUSLY : otherwise;
}

/* Returns whether the member that lists the session has yet to answer this node. Gossip introduces
 * members that have crashed a moment ago, and their copies are no reason to drop this one. */
static bool awaits_host(const struct durable *durable, const struct review *review)
{
    const struct durable_peer *host = durable_peer_of(durable, review->holders.live.instance);
    return review->holders.has_same_session && host != NULL && host->was_member &&
           !peer_sync_is_current(durable, host);
}

/* Decides about an orphan that is part of a quorum, and whose session has a host. Epochs and timers
 * play no part: it stays until that host has committed all that it has. */
static enum orphan_verdict decide_by_proof(struct durable *durable, const struct review *review)
{
    struct named *named = review->orphan;
    bool is_recent = choose_offer(durable, review) == DURABLE_OFFER ||
                     (named->replica.source == NULL && !durable->sync.has_joined_established &&
                      named->replica.successor == 0);
    enum durable_offer offer = is_recent ? DURABLE_OFFER : DURABLE_CAUTIOUS_OFFER;
    if (session_id_equal(review->here.session, named->id)) {
        const struct named *hosted = named_find_key(durable, &named->key);
        return merge_would_add(durable, hosted, named, offer) ? ORPHAN_IS_DUE : ORPHAN_IS_USELESS;
    }
    if (is_superseded_by(review, &review->holders.live))
        (void)linger(durable, review);
    return is_recent ? ORPHAN_IS_OFFERED : ORPHAN_IS_OFFERED_CAUTIOUSLY;
}

enum orphan_verdict orphan_review_decide(struct durable *durable, struct named *named)
{
    const struct durable_peer *source = named->replica.source;
    const struct named *hosted = named_find_key(durable, &named->key);
    if (source != NULL && source->is_member)
        return ORPHAN_WAITS; /* it has returned, and the scan has not come this far */
    struct review review = {.orphan = named,
                            .record = state_codec_record(durable, named),
                            .holders = name_index_find(durable, &named->key, named->id),
                            .since_ns =
                                source == NULL ? durable->node.restored_ns : source->lost_ns};
    bool is_in_quorum = durable->quorum.replicas > 0 && review.record.expiry_s > 0;
    if (hosted != NULL && !(is_in_quorum && host_state_is_released(durable, hosted)))
        review.here = (struct name_entry){.instance = durable->env.context->instance,
                                          .session = hosted->id,
                                          .name = hosted->host.name};
    if (is_in_quorum && named->replica.is_continued && named->replica.offered_ns != 0)
        return ORPHAN_IS_USELESS;
    if (is_in_quorum && (session_id_equal(review.here.session, named->id) ||
                         session_id_equal(review.holders.live.session, named->id)))
        return decide_by_proof(durable, &review);
    /* The copy that had continued the orphan has ended, and an older one has returned since. */
    const struct name_entry *running = hosted != NULL ? &review.here : &review.holders.live;
    if (named->replica.offered_ns == 0 && session_id_equal(running->session, named->id) &&
        !is_superseded_by(&review, running))
        named->replica.is_continued = false;
    note_successor(&review.here, named, &review.record);
    note_successor(&review.holders.live, named, &review.record);
    enum orphan_verdict verdict =
        source == NULL ? decide_file(durable, &review) : decide_replica(durable, &review);
    bool gives_way = verdict == ORPHAN_IS_USELESS ||
                     (verdict == ORPHAN_WAITS && is_superseded_by(&review, &review.holders.live));
    if (gives_way)
        verdict = compare_contents(durable, &review, verdict);
    if (verdict == ORPHAN_IS_DUE && is_in_quorum && hosted == NULL &&
        review.holders.live.instance == 0 && !ballot_admits_adoption(durable, named))
        return ORPHAN_WAITS;
    if (verdict != ORPHAN_IS_USELESS || !awaits_host(durable, &review))
        return verdict;
    (void)linger(durable, &review);
    return ORPHAN_WAITS;
}
