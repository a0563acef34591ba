/* view_coordinator.c - the list and the cut of the open proposal are kept in the log writers, which
 * are not pruned while the view changes. */
#include "mesh/topics/view_coordinator.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/write/collector.h"
#include "mesh/write_timeouts.h"
#include "proto/hash.h"

enum {
    RANKS_MAX = 10,             /* so that some candidate tries within a second */
    PATIENCE_DOUBLINGS_MAX = 4, /* a transfer that takes longer continues across proposals */
};

static bool is_coordinator(const struct topics *topics)
{
    return topics->views.coordinator == topics->own.instance;
}

static uint64_t elapsed_ms(const struct topics *topics, uint64_t since_ns)
{
    return (topics->context->now_ns - since_ns) / MS_NS;
}

/* Returns the least time between two proposals or polls. Members tend to be lost together, and a
 * large cluster would otherwise change its view for each of them. */
static uint64_t spacing_ns(const struct topics *topics)
{
    return collector_is_used(topics) ? retry_pause_ns(topics->context, VIEW_TICK_MS, 0) : 0;
}

static void poll_soon(struct topics *topics)
{
    uint64_t soon_ns = topics->views.asked_ns + spacing_ns(topics);
    if (soon_ns < topics->views.poll_ns)
        topics->views.poll_ns = soon_ns;
    topics->views.poll_ms = VIEW_TICK_MS;
}

void view_coordinator_follow(struct topics *topics, uint64_t peer)
{
    topics->views.coordinator = peer;
    topics->views.polled_ns = topics->context->now_ns;
    topics->views.proposal.is_open = false;
    topics->views.candidate_ns = 0;
}

void view_coordinator_note_support(struct topics *topics, struct log_writer *peer,
                                   const struct log_view *fields)
{
    struct view_proposal *proposal = &topics->views.proposal;
    peer->view.supported_ns = fields->supports ? topics->context->now_ns : 0;
    if (!fields->supports)
        return;
    if (fields->era > topics->views.supporters_era)
        topics->views.supporters_era = fields->era;
    /* It learned of this era in another way, and cannot know that it has promised it to nobody. */
    if (fields->op == LOG_VIEW_STATUS && proposal->is_open && fields->view == proposal->era &&
        fields->era == proposal->era)
        proposal->is_outdated = true;
}

static bool is_supported(const struct topics *topics)
{
    const struct log_writer *peer;
    uint32_t supporters = 1;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;)
        supporters += log_writers_is_serving(peer) && peer->view.supported_ns != 0 &&
                      elapsed_ms(topics, peer->view.supported_ns) < VIEW_SILENCE_MS;
    return supporters >= topics->context->config->min_members;
}

/* ---- proposing ---- */

bool view_coordinator_make_promise(struct topics *topics, uint32_t listed, struct log_view *fields,
                                   struct span *heads)
{
    const struct log_writer *peer;
    struct log_head *array;
    uint32_t live = 1;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;)
        live += peer->is_live;
    *fields = (struct log_view){.op = LOG_VIEW_PROMISE,
                                .view = eras_current(topics),
                                .installed = topics->own.view.installed,
                                .previous = topics->own.view.installed,
                                .horizon_ms = (uint32_t)receipts_gapless_ms(topics),
                                .sees_more = live > listed};
    if (fields->previous == 0 && topics->persist.term != 0)
        fields->previous = eras_of_term(topics->persist.term);
    if (topics->log.pushed < log_head(&topics->log))
        log_push(&topics->log); /* the members will need it to reach the cut */
    uint32_t count = log_writers_heads(topics, &array);
    return count > 0 && replica_set_heads_encode(&topics->log, array, count, heads);
}

void view_coordinator_promise_received(struct topics *topics, struct log_writer *member,
                                       const struct log_view *fields, struct span heads)
{
    struct view_proposal *proposal = &topics->views.proposal;
    struct log_head head;
    enum error error;
    if (!proposal->is_open || fields->view != proposal->era || !member->promise.is_listed)
        return;
    while (replica_set_heads_next(&heads, &head, &error)) {
        if (log_writers_is_needless(topics, &head))
            continue;
        struct log_writer *log = log_writers_learn(topics, &head);
        if (log == NULL)
            return; /* without memory, the promise is requested again */
        if (head.have > log->promise.cut) {
            log->promise.cut = head.have;
            log->promise.holder = member->instance;
        }
    }
    if (fields->previous > proposal->previous)
        proposal->previous = fields->previous;
    if (fields->horizon_ms < proposal->horizon_ms)
        proposal->horizon_ms = fields->horizon_ms;
    member->promise.is_given = true;
    member->promise.is_newcomer = fields->installed == 0;
    member->promise.sees_more = fields->sees_more;
}

/* Encodes the list and the cut so far in the scratch arena. Returns false without memory. */
static bool encode_proposal(struct topics *topics, struct span *body)
{
    const struct log_writer *log = &topics->own;
    uint32_t number = 0, count = 0;
    struct log_head *heads =
        arena_new(&topics->context->scratch, (topics->replicas.slots.count + 1) * sizeof *heads);
    if (heads == NULL)
        return false;
    do {
        if (log->promise.is_listed || log->promise.cut > 0)
            heads[count++] = (struct log_head){.writer = log->instance,
                                               .have = log->promise.cut,
                                               .file_term = log->file_term,
                                               .holder = log->promise.holder,
                                               .is_member = log->promise.is_listed};
    } while ((log = log_writers_next(topics, &number)) != NULL);
    return count <= HEADS_MAX && replica_set_heads_encode(&topics->log, heads, count, body);
}

static void request_promises(struct topics *topics)
{
    const struct log_view request = {.op = LOG_VIEW_PROPOSE, .view = topics->views.proposal.era};
    const struct log_writer *peer;
    struct log_view promise;
    struct span list, heads;
    if (!encode_proposal(topics, &list) ||
        !view_coordinator_make_promise(topics, topics->sequencers.count, &promise, &heads))
        return;
    view_coordinator_promise_received(topics, &topics->own, &promise, heads);
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (peer->promise.is_listed && (!peer->promise.is_given || peer->promise.sees_more))
            views_send(topics, peer, request, list);
    }
}

static uint64_t highest_era(const struct topics *topics)
{
    uint64_t own = eras_current(topics);
    return own > topics->views.supporters_era ? own : topics->views.supporters_era;
}

static void propose(struct topics *topics, uint32_t failures)
{
    struct log_writer *peer;
    uint64_t era = highest_era(topics) + 1;
    eras_learn(topics, era);
    view_coordinator_follow(topics, topics->own.instance);
    topics->views.proposal =
        (struct view_proposal){.era = era,
                               .quorum = topics->context->config->min_members,
                               .began_ns = topics->context->now_ns,
                               .batch = disk_sync_request(topics->context, MESH_FILE_TOPICS),
                               .horizon_ms = RECEIPT_TTL_MS,
                               .failures = failures,
                               .is_open = true};
    topics->own.promise = (struct view_promise){.is_listed = true};
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;)
        peer->promise = (struct view_promise){.is_listed = log_writers_is_serving(peer)};
    poll_soon(topics);
    topics->views.poll_ns = 0; /* that poll requests the promises */
}

static void propose_if_needed(struct topics *topics)
{
    struct view_proposal *proposal = &topics->views.proposal;
    const struct view_record *view = views_newest(topics);
    if (!proposal->has_served && view != NULL && view->fields.view == proposal->era)
        proposal->has_served = views_is_installed_by_quorum(topics, view);
    if (is_coordinator(topics) && topics->context->now_ns - proposal->began_ns < spacing_ns(topics))
        return;
    uint64_t patience_ms = (uint64_t)VIEW_PATIENCE_MS << proposal->failures;
    if (!is_coordinator(topics) || proposal->is_outdated || highest_era(topics) > proposal->era ||
        proposal->quorum != topics->context->config->min_members)
        propose(topics, 0);
    else if (!proposal->has_served && elapsed_ms(topics, proposal->began_ns) >= patience_ms)
        propose(topics, proposal->failures + (proposal->failures < PATIENCE_DOUBLINGS_MAX));
}

/* A newcomer has installed no view since its start, and may have lost writes that it confirmed. It
 * counts only if no member that could have those writes is left out. */
static bool has_enough_promises(const struct topics *topics, bool *needs_newcomers)
{
    const struct view_proposal *proposal = &topics->views.proposal;
    const struct log_writer *member = &topics->own;
    uint32_t number = 0, veterans = 0;
    bool has_all = true, sees_more = false;
    do {
        const struct view_promise *promise = &member->promise;
        has_all = has_all && (promise->is_given || !promise->is_listed);
        sees_more = sees_more || promise->sees_more;
        veterans += promise->is_given && !promise->is_newcomer;
    } while ((member = log_writers_next(topics, &number)) != NULL);
    *needs_newcomers = veterans < proposal->quorum;
    if (*needs_newcomers)
        return has_all && !sees_more;
    return has_all || elapsed_ms(topics, proposal->began_ns) >= VIEW_CUT_MS;
}

static void cut_if_promised(struct topics *topics)
{
    struct view_proposal *proposal = &topics->views.proposal;
    struct log_view record = {.op = LOG_VIEW_RECORD,
                              .view = proposal->era,
                              .proposer = topics->own.instance,
                              .previous = proposal->previous,
                              .quorum = proposal->quorum};
    const struct log_writer *peer;
    struct span cut;
    if (!topics->own.promise.is_given || !has_enough_promises(topics, &record.has_newcomers) ||
        !disk_sync_is_done(topics->context, MESH_FILE_TOPICS, proposal->batch))
        return;
    record.horizon_ms = record.has_newcomers ? 0 : proposal->horizon_ms;
    if (!encode_proposal(topics, &cut) || !views_add(topics, &record, cut))
        return;
    proposal->is_open = false;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (peer->promise.is_listed)
            views_send_records(topics, peer);
    }
}

/* ---- polling ---- */

static void notice_changes(struct topics *topics)
{
    struct views *views = &topics->views;
    uint64_t hash = 0;
    for (uint32_t i = 0; i < topics->sequencers.count; i++)
        hash += hash_mix(topics->sequencers.members[i]);
    if (hash != views->members_hash) {
        views->proposal.is_outdated = true;
        views->candidate_ns = 0;
    }
    if (hash != views->members_hash || eras_current(topics) != views->noticed_era)
        poll_soon(topics);
    views->members_hash = hash;
    views->noticed_era = eras_current(topics);
}

/* Members that lose their coordinator together take turns, so that their proposals do not collide.
 * A starting node waits until it admits clients: an era of its own would make an outdated file look
 * recent. */
static bool is_candidate(struct topics *topics)
{
    struct views *views = &topics->views;
    if (!topics->sequencers.is_open || topics->is_retired || !views_has_lost_coordinator(topics))
        return false;
    if (views->candidate_ns == 0) {
        uint64_t rank = 0;
        for (uint32_t i = 0; i < topics->sequencers.count && rank < RANKS_MAX; i++)
            rank += topics->sequencers.members[i] < topics->own.instance;
        poll_soon(topics);
        views->candidate_ns = topics->context->now_ns + rank * VIEW_TURN_MS * MS_NS;
    }
    return topics->context->now_ns >= views->candidate_ns;
}

/* A member without a view polls too, because the answers replace any message that it has missed.
 * In a large cluster, it begins with only its coordinator. The others poll only peers whose setting
 * may rule views out. */
static void poll_members(struct topics *topics, bool seeks_support)
{
    struct views *views = &topics->views;
    const struct log_view request = {.op = LOG_VIEW_POLL,
                                     .view = is_coordinator(topics) ? views->proposal.era : 0,
                                     .is_candidate = seeks_support};
    bool is_for_all = seeks_support || is_coordinator(topics) ||
                      (views_is_changing(topics) &&
                       (!collector_is_used(topics) || views->poll_ms >= VIEW_POLL_MS));
    uint64_t coordinator = views_is_changing(topics) ? views->coordinator : 0;
    const struct log_writer *peer;
    uint64_t pause_ns = retry_pause_ns(topics->context, (uint32_t)views->poll_ms, 0);
    if (is_coordinator(topics) && pause_ns > VIEW_POLL_MS * MS_NS)
        pause_ns = VIEW_POLL_MS * MS_NS; /* its polls are also its heartbeat */
    views->asked_ns = topics->context->now_ns;
    views->poll_ns = topics->context->now_ns + pause_ns;
    if (views->candidate_ns > topics->context->now_ns && views->candidate_ns < views->poll_ns)
        views->poll_ns = views->candidate_ns;
    views->poll_ms = 2 * views->poll_ms < VIEW_POLL_MS ? 2 * views->poll_ms : VIEW_POLL_MS;
    if (views->proposal.is_open)
        request_promises(topics);
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writers_is_serving(peer) &&
            (is_for_all || peer->instance == coordinator || peer->view.min_members <= 1))
            views_send(topics, peer, request, (struct span){0});
    }
}

void view_coordinator_advance(struct topics *topics)
{
    struct views *views = &topics->views;
    bool may_propose = views->is_enabled && sequencer_map_has_min_members(topics);
    bool has_support = may_propose && is_supported(topics);
    notice_changes(topics);
    if (is_coordinator(topics) && !has_support)
        view_coordinator_follow(topics, 0);
    if (is_coordinator(topics))
        views->polled_ns = topics->context->now_ns;
    bool seeks_support = may_propose && is_candidate(topics);
    if (has_support && (seeks_support || is_coordinator(topics)))
        propose_if_needed(topics);
    if (topics->context->now_ns >= views->poll_ns)
        poll_members(topics, seeks_support && !has_support);
    if (views->proposal.is_open)
        cut_if_promised(topics);
}
