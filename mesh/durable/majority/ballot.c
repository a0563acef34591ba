/* ballot.c - a member that has a later copy stays silent, and is polled again. */
#include "mesh/durable/majority/ballot.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/recovery/revision.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/state_codec.h"

enum { RESEND_MS = 20 };

/* Of copies with one revision, the one that was adopted and changed last has the most messages. */
static bool outranks(const struct named *copy, struct revision revision, uint32_t epoch,
                     const struct durable_op *poll)
{
    const struct revision polled = {poll->number, poll->served_version};
    if (revision.number != polled.number || revision.version != polled.version)
        return revision_is_later(revision, polled);
    return epoch != poll->epoch ? epoch > poll->epoch : copy->version > poll->version;
}

/* Returns whether this node has a later copy that the client could resume. */
static bool has_later_copy(const struct durable *durable, const struct name_key *key,
                           const struct durable_op *poll)
{
    const struct named *copy = named_find_key(durable, key);
    if (copy != NULL && copy->session->is_durable && copy->host.life < HOST_ENDING &&
        !host_state_is_released(durable, copy) &&
        outranks(copy, revision_of_hosted(copy), copy->session->epoch, poll))
        return true;
    for (copy = named_first_replica(durable, key); copy != NULL; copy = copy->replica.next) {
        const struct durable_record record = state_codec_record(durable, copy);
        /* A copy for which this node has no room must not keep others from hosting the session. */
        bool gives_way = copy->replica.is_overflow && poll->epoch != UINT32_MAX;
        if (record.expiry_s > 0 && !gives_way &&
            outranks(copy, revision_of_replica(copy, &record), record.epoch, poll) &&
            record.number > name_tombstones_find(durable, key))
            return true;
    }
    return false;
}

static bool has_voted(const struct ballot *ballot, uint64_t instance)
{
    for (uint32_t i = 0; i < ballot->count; i++) {
        if (ballot->voters[i] == instance)
            return true;
    }
    return false;
}

static bool is_among(const struct replica_targets *targets, const struct durable_peer *peer)
{
    for (uint32_t i = 0; i < targets->count; i++) {
        if (targets->peers[i] == peer)
            return true;
    }
    return false;
}

/* Polls the members, and returns whether enough have voted.
 *   preferred  get the first poll, and all members only its repeats; NULL: all get each */
static bool advance_ballot(struct durable *durable, struct ballot *ballot,
                           const struct name_key *key, const struct replica_targets *preferred,
                           struct durable_op poll)
{
    const struct revision revision = {poll.number, poll.served_version};
    const struct durable_peer *peer;
    if (has_later_copy(durable, key, &poll)) {
        ballot->id = 0;
        return false;
    }
    if (ballot->id == 0 || revision_is_later(ballot->revision, revision))
        *ballot = (struct ballot){.id = durable_new_handle(durable)};
    ballot->revision = revision;
    if (ballot->count >= durable->quorum.replicas)
        return true;
    if (!retry_is_due(&ballot->retry, durable->env.context))
        return false;
    bool polls_all = preferred == NULL || ballot->retry.attempts > 0;
    retry_sent(&ballot->retry, durable->env.context, RESEND_MS);
    poll.type = DURABLE_POLL;
    poll.handle = ballot->id;
    poll.bytes = name_key_span(key);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (durable_is_reachable(durable, peer) && !has_voted(ballot, peer->instance) &&
            (polls_all || is_among(preferred, peer)))
            peer_stream_send(durable, peer->instance, &poll);
    }
    return false;
}

bool ballot_admits_login(struct durable *durable, struct named_login *login,
                         const struct named *hosted)
{
    const struct revision revision = hosted != NULL
                                         ? revision_of_hosted(hosted)
                                         : (struct revision){login->gone_number, UINT64_MAX};
    /* Any majority will do, and the session's holders will soon exchange frames with this node. */
    uint64_t bucket = (hosted != NULL ? hosted->id : login->id).serial % RECORD_BUCKETS;
    return !durable->quorum.is_majority ||
           advance_ballot(durable, &login->ballot, &login->key,
                          &durable->replicator.targets[bucket],
                          (struct durable_op){.number = revision.number,
                                              .served_version = revision.version,
                                              .epoch = UINT32_MAX});
}

bool ballot_admits_adoption(struct durable *durable, struct named *orphan)
{
    if (!durable->quorum.is_majority)
        return true;
    const struct durable_record record = state_codec_record(durable, orphan);
    const struct revision revision = revision_of_replica(orphan, &record);
    return advance_ballot(durable, &orphan->replica.ballot, &orphan->key, NULL,
                          (struct durable_op){.number = revision.number,
                                              .served_version = revision.version,
                                              .epoch = record.epoch,
                                              .version = orphan->version});
}

static bool count_vote(struct ballot *ballot, uint64_t id, uint64_t voter)
{
    if (ballot->id != id || ballot->count == TARGETS_OF_BUCKET_MAX || has_voted(ballot, voter))
        return false;
    ballot->voters[ballot->count++] = voter;
    return true;
}

void ballot_receive(struct durable *durable, struct durable_peer *peer, const struct durable_op *op)
{
    struct name_key key;
    if (!name_index_parse(op->bytes, &key))
        return;
    if (op->type == DURABLE_POLL) {
        const struct durable_op vote = {
            .type = DURABLE_VOTE, .handle = op->handle, .bytes = op->bytes};
        if (!has_later_copy(durable, &key, op))
            peer_stream_send(durable, peer->instance, &vote);
        return;
    }
    struct named_login *login = named_find_login(durable, &key);
    if (login != NULL && count_vote(&login->ballot, op->handle, peer->instance))
        named_wake_login(durable, &key);
    for (struct named *at = named_first_replica(durable, &key); at != NULL; at = at->replica.next) {
        if (count_vote(&at->replica.ballot, op->handle, peer->instance) &&
            durable->adoption.orphans_left == 0)
            adoption_restart_review(&durable->adoption);
    }
}
