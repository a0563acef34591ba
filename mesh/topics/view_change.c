/* view_change.c - every LOG_VIEW carries its sender's state, and every request is repeated, so any
 * message may be lost. */
#include "mesh/topics/view_change.h"

#include "mesh/topics/full_snapshot.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/view_coordinator.h"
#include "mesh/topics/write/cold_start.h"
#include "mesh/topics/write/collector.h"
#include "mesh/topics/write/larger_side.h"
#include "mesh/topics/write/orphans.h"
#include "mesh/topics/write/quorum.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"

/* Sequencing stops this far before the end of the era, so that no write's term leaves it. */
enum { SPARE_TERMS = 16 };

static void wake(struct deadline *due)
{
    struct topics *topics = due->owner;
    topics->views.has_work = true;
    topics->sequencers.has_changed |= topics->views.is_enabled; /* parked writes may have expired */
    views_expire(topics);
}

void view_change_init(struct topics *topics)
{
    topics->views.timer = deadline_make(wake, topics);
    topics->own.view.min_members = 1;
}

void view_change_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->views.timer);
    views_clear(topics);
}

static void send_status(struct topics *topics, const struct log_writer *peer, uint64_t refused)
{
    views_send(topics, peer, (struct log_view){.op = LOG_VIEW_STATUS, .view = refused},
               (struct span){0});
}

static void announce_state(struct topics *topics)
{
    views_broadcast(topics, (struct log_view){.op = LOG_VIEW_STATUS});
}

/* A peer whose setting is still unknown is assumed to use views, because that risks no write. */
static bool do_peers_use_views(const struct topics *topics)
{
    const struct log_writer *peer;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writers_is_serving(peer) && peer->view.min_members == 1)
            return false;
    }
    return true;
}

static void update_mode(struct topics *topics)
{
    struct views *views = &topics->views;
    struct context *context = topics->context;
    uint32_t min_members = context->config->min_members;
    bool is_wanted = min_members > 1;
    bool was_enabled = views->is_enabled;
    views->is_enabled = is_wanted && do_peers_use_views(topics);
    topics->log.scope = is_wanted ? LOG_SCOPE_OFFER : LOG_SCOPE_ONE;
    if (topics->own.view.min_members != min_members)
        announce_state(topics);
    topics->own.view.min_members = min_members;
    if (!was_enabled || views->is_enabled)
        return;
    views->term_limit = 0;
    view_coordinator_follow(topics, 0);
    if (views->count > 0)
        eras_learn(topics, eras_current(topics) + 1); /* so that no known view serves again */
    topics->sequencers.has_changed = true;            /* writes may be parked for a view */
    sequencer_takeover_views_ended(topics);
}

/* ---- installing and serving ---- */

static bool is_listed(const struct topics *topics, const struct view_record *view)
{
    for (uint32_t i = 0; i < view->member_count; i++) {
        if (view->members[i] == topics->own.instance)
            return true;
    }
    return false;
}

/* Returns a log in which this node has not reached the cut, preferably a dead node's, or NULL. */
static const struct log_head *find_missing(struct topics *topics, const struct view_record *view,
                                           bool *is_pushed)
{
    const struct log_head *missing = NULL;
    /* A peer may have freed a dead log since it installed the view, but has all that was in it. */
    if (topics->snapshot.covered_era == view->fields.view)
        return NULL;
    for (const struct log_head *head = view->cut; head < view->cut + view->log_count; head++) {
        const struct log_writer *log = log_writers_find(topics, head->writer);
        if (log == &topics->own || log_writers_is_needless(topics, head) ||
            (log != NULL && log->replica.have >= head->have))
            continue;
        missing = head;
        *is_pushed = log != NULL && log->is_live;
        if (!*is_pushed)
            break;
    }
    return missing;
}

/* Prefers a member that has the whole cut. The last source has just failed to provide it. */
static uint64_t choose_source(struct topics *topics, const struct view_record *view,
                              uint64_t holder)
{
    const struct log_writer *peer;
    uint64_t failed = topics->snapshot.source;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (views_is_installed_at(view, peer) && peer->is_live && peer->instance != failed &&
            log_can_respond(&topics->log, peer->instance))
            return peer->instance;
    }
    return holder != failed && log_can_respond(&topics->log, holder)
               ? holder
               : log_any_peer(&topics->log, 0);
}

/* Returns whether this node has reached the cut, and otherwise pulls what it lacks. */
static bool reach_cut(struct topics *topics, const struct view_record *view)
{
    uint64_t now_ns = topics->context->now_ns;
    bool is_pushed = false;
    const struct log_head *missing = find_missing(topics, view, &is_pushed);
    if (missing == NULL)
        return true;
    if (now_ns >= topics->views.pull_ns &&
        (!is_pushed || now_ns - view->received_ns >= VIEW_PUSH_MS * MS_NS)) {
        topics->views.pull_ns = now_ns + retry_pause_ns(topics->context, VIEW_TICK_MS, 0);
        full_snapshot_begin(topics, choose_source(topics, view, missing->holder));
    }
    return false;
}

static void report_installation(struct topics *topics, const struct view_record *view)
{
    const uint64_t values[4] = {view->fields.view, view->member_count, views_quorum(topics, view)};
    bool is_risky = view->fields.has_newcomers && view->fields.previous != 0;
    count(topics->context, COUNTER_views_installed);
    outbox_notice(topics->context->outbox, is_risky ? NOTICE_VIEW_RECOVERED : NOTICE_VIEW_INSTALLED,
                  values, NULL);
}

static void install_if_complete(struct topics *topics, const struct view_record *view)
{
    struct views *views = &topics->views;
    struct view_peer *own = &topics->own.view;
    struct log_writer *peer;
    if (views->reached_era != view->fields.view) {
        if (!is_listed(topics, view) || !reach_cut(topics, view))
            return;
        views->reached_era = view->fields.view;
        views->batch = disk_sync_request(topics->context, MESH_FILE_TOPICS);
    }
    if (!disk_sync_is_done(topics->context, MESH_FILE_TOPICS, views->batch))
        return;
    if (own->installed != 0 && own->installed != view->fields.previous)
        views->rejoined_era = view->fields.view;
    own->installed = view->fields.view;
    own->installed_by = view->fields.proposer;
    own->installations = 0;
    receipts_note_gap(topics, view->fields.horizon_ms + views_age_ms(topics, view));
    report_installation(topics, view);
    /* In a large cluster, only the proposer counts the installations, and announces the quorum. */
    if (!collector_is_used(topics))
        announce_state(topics);
    else if ((peer = log_writers_find(topics, view->fields.proposer)) != NULL)
        send_status(topics, peer, 0);
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;)
        quorum_answer(topics, peer);
}

static void serve(struct topics *topics, const struct view_record *view)
{
    struct log_writer *peer;
    topics->views.served = view;
    topics->views.term_limit = eras_first_term(view->fields.view + 1) - SPARE_TERMS;
    topics->sequencers.has_changed = topics->sequencers.has_moved = true;
    topics->acks.queried = 0;
    if (collector_is_used(topics)) {
        topics->own.view.installations = views_quorum(topics, view);
        if (view->fields.proposer == topics->own.instance)
            announce_state(topics);
    }
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;)
        peer->view.confirmed = 0;
    orphans_restart_sweep(topics); /* paths may have moved here */
}

static void advance_member(struct topics *topics)
{
    const struct view_record *view = views_newest(topics);
    if (view == NULL || view->fields.view != eras_current(topics))
        return;
    if (view == topics->views.served) {
        eras_learn(topics, view->fields.view + 1); /* its terms have run out */
        return;
    }
    if (!views_is_installed_at(view, &topics->own))
        install_if_complete(topics, view);
    if (views_is_installed_at(view, &topics->own) && views_is_installed_by_quorum(topics, view))
        serve(topics, view);
}

static void schedule_wake(struct topics *topics)
{
    struct views *views = &topics->views;
    uint64_t at_ns = topics->context->now_ns + VIEW_TICK_MS * MS_NS;
    if (!views_is_changing(topics) || !sequencer_map_has_min_members(topics))
        at_ns = views->poll_ns;
    if (!timer_wheel_is_set(&views->timer) || at_ns < views->timer.at_ns)
        timer_wheel_set(topics->context->deadlines, &views->timer, at_ns);
}

void view_change_advance(struct topics *topics)
{
    struct views *views = &topics->views;
    uint32_t min_members = topics->context->config->min_members;
    if (min_members == topics->own.view.min_members && !views->has_work &&
        !views_is_changing(topics))
        return;
    views->has_work = false;
    update_mode(topics);
    if (min_members > 1 && topics->sequencers.state != SEQUENCING_IDLE) {
        view_coordinator_advance(topics);
        if (views_is_changing(topics))
            advance_member(topics);
        schedule_wake(topics);
    }
    topics->context->counters[COUNTER_view_quorum] =
        views_is_serving(topics) ? views_quorum(topics, views->served) : 0;
}

/* ---- messages ---- */

/* Returns how many of the listed members are alive, or 0 if the list must be refused. A member that
 * has restarted may have forgotten its promise, which must then not count. Knowing every listed
 * instance also means knowing which instances they have replaced. */
static uint32_t check_list(struct topics *topics, struct span list)
{
    struct log_head head;
    enum error error;
    uint32_t live = 0;
    bool has_self = false;
    while (replica_set_heads_next(&list, &head, &error)) {
        const struct log_writer *member = log_writers_find(topics, head.writer);
        if (!head.is_member)
            continue;
        if (member == NULL || !(member->is_live || (member->has_joined && member->lost_ns != 0)))
            return 0;
        live += member->is_live;
        has_self = has_self || member == &topics->own;
    }
    return has_self ? live : 0;
}

static bool promise(struct topics *topics, const struct log_writer *proposer, uint64_t era,
                    struct span list)
{
    struct views *views = &topics->views;
    struct log_view fields;
    struct span heads;
    bool is_repeated = era == views->promised_era && proposer->instance == views->promised_to &&
                       era > topics->own.view.installed;
    uint32_t listed = check_list(topics, list);
    if (!views->is_enabled || listed == 0 || era < eras_current(topics) + !is_repeated)
        return false;
    eras_learn(topics, era);
    views->promised_era = era;
    views->promised_to = proposer->instance;
    view_coordinator_follow(topics, proposer->instance);
    if (view_coordinator_make_promise(topics, listed, &fields, &heads))
        views_send(topics, proposer, fields, heads);
    return true;
}

static void poll_received(struct topics *topics, const struct log_writer *peer,
                          const struct log_view *fields)
{
    if (fields->view >= eras_current(topics))
        view_coordinator_follow(topics, peer->instance);
    /* The peer can install no view below its era, and may have no link to the coordinator. */
    if (fields->is_candidate && topics->views.is_enabled)
        eras_learn(topics, fields->era);
    send_status(topics, peer, 0);
}

static void note_state(struct topics *topics, struct log_writer *peer,
                       const struct log_view *fields)
{
    struct views *views = &topics->views;
    const struct view_record *newest = views_newest(topics);
    uint64_t known = newest == NULL ? 0 : newest->fields.view, now_ns = topics->context->now_ns;
    views->has_work |= fields->op != LOG_VIEW_QUERY && fields->op != LOG_VIEW_CONFIRM;
    peer->view.min_members = fields->min_members;
    peer->view.known = fields->known;
    if (fields->installed > peer->view.installed) { /* messages that wait for a disk arrive late */
        peer->view.installed = fields->installed;
        peer->view.installed_by = fields->installed_by;
        peer->view.installations = 0;
    }
    if (fields->installed == peer->view.installed &&
        fields->installations > peer->view.installations)
        peer->view.installations = fields->installations;
    if (!views->is_enabled)
        return;
    view_coordinator_note_support(topics, peer, fields);
    /* If the quorum is no majority, two sides of a partition can have used the same era. */
    if (newest != NULL && fields->installed == known &&
        fields->installed_by != newest->fields.proposer)
        eras_learn(topics, known + 1);
    if (fields->known > known && fields->op != LOG_VIEW_RECORD && now_ns >= views->fetch_ns) {
        views->fetch_ns = now_ns + retry_pause_ns(topics->context, VIEW_TICK_MS, 0);
        views_send(topics, peer, (struct log_view){.op = LOG_VIEW_FETCH}, (struct span){0});
    }
}

static bool is_valid(const struct log_view *fields, struct span heads)
{
    uint64_t era_max = eras_of_term(TOPICS_TERM_MAX);
    bool has_previous = fields->op == LOG_VIEW_PROMISE || fields->op == LOG_VIEW_RECORD;
    return fields->era < era_max && fields->view < era_max &&
           (!has_previous || fields->previous < fields->view) &&
           (fields->op != LOG_VIEW_RECORD || fields->quorum > 1) &&
           replica_set_heads_are_valid(heads);
}

enum error view_change_received(struct topics *topics, uint64_t sender,
                                const struct message *message)
{
    struct log_view fields;
    if (schema_decode(&log_view_schema, message->fields, &fields) != ERROR_OK ||
        !is_valid(&fields, message->body))
        return ERROR_INVALID_MESSAGE;
    struct log_writer *peer = log_writers_find(topics, sender);
    if (peer == NULL || !peer->is_live || peer == &topics->own)
        return ERROR_OK;
    if (fields.op == LOG_VIEW_SIDE_QUERY || fields.op == LOG_VIEW_SIDE_CONFIRM) {
        if (larger_side_received(topics, peer, &fields, message->body))
            sequencer_takeover_member_back(topics);
        return ERROR_OK;
    }
    if (fields.op == LOG_VIEW_WAIT_ENDED) {
        cold_start_wait_ended(topics, peer, fields.sees_more);
        return ERROR_OK;
    }
    note_state(topics, peer, &fields);
    if (fields.op == LOG_VIEW_POLL)
        poll_received(topics, peer, &fields);
    else if (fields.op == LOG_VIEW_PROPOSE && !promise(topics, peer, fields.view, message->body))
        send_status(topics, peer, fields.view);
    else if (fields.op == LOG_VIEW_FETCH)
        views_send_records(topics, peer);
    else if (fields.op == LOG_VIEW_BEGUN)
        peer->view.begun = fields.view;
    else if (!topics->views.is_enabled)
        return ERROR_OK;
    else if (fields.op == LOG_VIEW_PROMISE)
        view_coordinator_promise_received(topics, peer, &fields, message->body);
    else if (fields.op == LOG_VIEW_RECORD)
        (void)views_add(topics, &fields, message->body); /* otherwise it is fetched again */
    else if (fields.op == LOG_VIEW_QUERY)
        quorum_query_received(topics, peer, fields.position);
    else if (fields.op == LOG_VIEW_CONFIRM)
        write_acks_confirm(topics, quorum_confirmed(topics, peer, &fields));
    return ERROR_OK;
}
