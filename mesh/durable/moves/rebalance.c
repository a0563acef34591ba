/* rebalance.c - the node cannot choose where a client reconnects, so evictions are on credit: they
 * continue only while the members below the mean gain clients. With fixed addresses or source
 * hashing, a round therefore disturbs few clients before it ends as stalled. */
#include "mesh/durable/moves/rebalance.h"

#include "mesh/durable/durable_state.h"
#include "proto/envelope.h"

enum {
    SAME_CHANGE_MS = 5000, /* members see one change within this time */
    STEP_MS = 100,
    RATE_MAX = 100000,
    WAITING_LOGINS_MAX = 10, /* password checks are slow, so more evictions would only queue up */
    /* So many evictions per member must give the receivers so many clients. With random choice
     * among the members, they give them 20. */
    CREDIT_PER_MEMBER = 20,
    GAIN_MIN = 5,
    AWAY_MS = 30000, /* without a move, a round waits this long for evicted clients .. */
    IDLE_MS = 8000,  /* .. and this long if all have returned */
};

static_assert(RATE_MAX >= (int)SETTING_REBALANCE_RATE_MAX, "every rebalance.rate takes effect");

/* The sums over the serving members, as they have published them. */
struct survey {
    uint64_t members;
    uint64_t totals[LOAD_KINDS], moved[LOAD_KINDS];
    uint64_t excess[LOAD_KINDS]; /* above the mean, times `members` */
    uint64_t clients_at_start;
    uint64_t away; /* evicted clients that have not reconnected; they count in `totals` */
    uint64_t gain; /* of the members that began below the mean */
    bool is_uneven[LOAD_KINDS];
    bool is_incomplete; /* a member has not joined the round yet */
    bool is_paused;
};

void rebalance_set_hooks(struct durable *durable, struct rebalance_hooks hooks)
{
    durable->rebalance.hooks = hooks;
}

void rebalance_members_changed(struct durable *durable)
{
    durable->rebalance.changed_ns = durable_now_ns(durable);
    if (durable->env.context->config->rounds != MESH_ROUNDS_FULL)
        return;
    durable->rebalance.auto_ns = durable_now_ns(durable) + REBALANCE_STABLE_MS * MS_NS;
    member_status_review_in(durable, REBALANCE_STABLE_MS);
}

static bool is_in_zone(const struct durable *durable, const struct durable_peer *peer)
{
    const struct node *node = peers_find(durable->env.peers, peer->instance);
    return node != NULL && peers_shares_zone(durable->env.peers, node);
}

static bool takes_part(const struct durable *durable, const struct durable_peer *peer)
{
    return !durable->env.context->config->rebalances_by_zone || is_in_zone(durable, peer);
}

/* Iterates over the peers that this node is balanced with, from *slot = 0 to NULL. */
static struct durable_peer *next_partner(const struct durable *durable, uint32_t *slot)
{
    struct durable_peer *peer = slots_next(&durable->peers.all, slot);
    while (peer != NULL && !takes_part(durable, peer))
        peer = slots_next(&durable->peers.all, slot);
    return peer;
}

static uint64_t surplus(uint64_t value, uint64_t limit)
{
    return value > limit ? value - limit : 0;
}

static void count_sessions(const struct durable *durable, struct member_status *status)
{
    const uint32_t *moving = durable->rebalance.hooks.moving;
    status->counts[LOAD_CLIENTS] =
        (uint32_t)surplus(sessions_drain_connected(durable->env.sessions), moving[LOAD_CLIENTS]);
    status->counts[LOAD_OFFLINE] = (uint32_t)surplus(
        durable->env.context->counters[COUNTER_sessions_offline], moving[LOAD_OFFLINE]);
    status->is_busy = sessions_opening(durable->env.sessions) >= WAITING_LOGINS_MAX ||
                      durable_now_ns(durable) < durable->migration.paused_ns;
}

/* ---- the start and end of a round ---- */

static void clear_quotas(struct durable *durable)
{
    struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        peer->push.quota = 0;
}

static void join_round(struct durable *durable, uint32_t number, uint32_t rate)
{
    struct context *context = durable->env.context;
    struct rebalance *round = &durable->rebalance;
    struct member_status *own = &durable->status.own;
    bool covers_change = round->auto_ns <= context->now_ns + SAME_CHANGE_MS * MS_NS;
    *round = (struct rebalance){.hooks = round->hooks,
                                .auto_ns = covers_change ? 0 : round->auto_ns,
                                .changed_ns = round->changed_ns,
                                .began_ns = context->now_ns,
                                .active_ns = context->now_ns};
    count_sessions(durable, own);
    own->round = number;
    own->round_state = REBALANCE_RUNNING;
    own->rate = rate < RATE_MAX ? rate : RATE_MAX;
    own->clients_at_start = own->counts[LOAD_CLIENTS];
    own->moved[LOAD_CLIENTS] = own->moved[LOAD_OFFLINE] = 0;
    round->hooks.begin(round->hooks.owner);
    context->counters[COUNTER_rebalance_active] = 1;
    outbox_notice(context->outbox, NOTICE_REBALANCE_STARTED,
                  (uint64_t[4]){own->counts[LOAD_CLIENTS], own->counts[LOAD_OFFLINE], own->rate},
                  NULL);
}

static void finish_round(struct durable *durable, uint32_t state)
{
    struct context *context = durable->env.context;
    struct member_status *own = &durable->status.own;
    const char *outcome = state == REBALANCE_BALANCED  ? "balanced"
                          : state == REBALANCE_STALLED ? "stalled"
                                                       : "stopped";
    if (own->round_state != REBALANCE_RUNNING)
        return;
    own->round_state = state;
    clear_quotas(durable);
    context->counters[COUNTER_rebalance_active] = 0;
    outbox_notice(context->outbox, NOTICE_REBALANCE_FINISHED,
                  (uint64_t[4]){own->counts[LOAD_CLIENTS], own->counts[LOAD_OFFLINE],
                                own->moved[LOAD_CLIENTS], own->moved[LOAD_OFFLINE]},
                  (struct span[3]){span_text(outcome)});
}

/* Joins or ends a round as other members have. Returns the highest number of any round. */
static uint32_t follow_members(struct durable *durable)
{
    const struct member_status *own = &durable->status.own, *latest = own;
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = next_partner(durable, &slot)) != NULL;) {
        const struct member_status *status = &peer->status;
        if (peer->is_member &&
            (status->round > latest->round ||
             (status->round == latest->round && status->round_state > REBALANCE_RUNNING)))
            latest = status;
    }
    if (latest->round_state != REBALANCE_RUNNING)
        finish_round(durable, latest->round_state);
    else if (latest->round > own->round)
        join_round(durable, latest->round, latest->rate);
    return latest->round;
}

static void start_round(struct durable *durable, uint32_t rate)
{
    uint32_t highest = follow_members(durable);
    if (durable->status.own.round_state != REBALANCE_RUNNING)
        join_round(durable, highest + 1,
                   rate != 0 ? rate : durable->env.context->config->rebalance_rate);
    else if (rate != 0)
        durable->status.own.rate = rate < RATE_MAX ? rate : RATE_MAX;
}

struct member_status rebalance_command(struct durable *durable, uint8_t action, uint32_t rate)
{
    if (action == REBALANCE_START)
        start_round(durable, rate);
    if (action == REBALANCE_STOP) {
        durable->rebalance.auto_ns = durable->rebalance.changed_ns = 0;
        finish_round(durable, REBALANCE_STOPPED);
    }
    if (action != REBALANCE_QUERY)
        member_status_review_in(durable, 0);
    struct member_status status = durable->status.own;
    count_sessions(durable, &status);
    if (action == REBALANCE_STOP && durable->env.context->counters[COUNTER_rebalance_active] != 0)
        status.round_state = REBALANCE_STOPPED; /* a default round, which ends at its next step */
    return status;
}

/* ---- the survey ---- */

/* Iterates over the statuses of the serving members, from *cursor = 0 to NULL. */
static const struct member_status *next_serving(const struct durable *durable, uint32_t *cursor)
{
    const struct durable_peer *peer;
    if (*cursor == UINT32_MAX)
        return NULL;
    while ((peer = next_partner(durable, cursor)) != NULL) {
        if (peer->is_member && peer->status.state == STATUS_SERVING)
            return &peer->status;
    }
    *cursor = UINT32_MAX;
    return &durable->status.published;
}

static uint64_t excess_of(const struct survey *survey, const struct member_status *status, int kind)
{
    return surplus(status->counts[kind] * survey->members, survey->totals[kind]);
}

static void survey_members(const struct durable *durable, struct survey *survey)
{
    const struct durable_peer *peer;
    uint32_t round = durable->status.own.round;
    survey->is_paused = durable->status.own.is_busy || durable->sync.lacks_members;
    survey->is_incomplete = durable->status.published.round != round;
    for (uint32_t slot = 0; (peer = next_partner(durable, &slot)) != NULL;) {
        const struct node *node = peers_find(durable->env.peers, peer->instance);
        if (node == NULL)
            continue;
        if (node->is_suspected || member_status_is_stopping(&peer->status) ||
            (peer->status.is_busy && peer->status.round == round))
            survey->is_paused = true;
        if (peer->is_member && peer->status.round != round)
            survey->is_incomplete = true;
    }
}

static struct survey take_survey(const struct durable *durable, bool counts_away)
{
    struct survey survey = {.members = 0};
    const struct member_status *status;
    survey_members(durable, &survey);
    for (uint32_t cursor = 0; (status = next_serving(durable, &cursor)) != NULL;) {
        survey.members++;
        survey.clients_at_start += status->clients_at_start;
        for (int kind = 0; kind < LOAD_KINDS; kind++) {
            survey.totals[kind] += status->counts[kind];
            survey.moved[kind] += status->moved[kind];
        }
    }
    uint64_t missing = surplus(survey.clients_at_start, survey.totals[LOAD_CLIENTS]);
    if (counts_away)
        survey.away = missing < survey.moved[LOAD_CLIENTS] ? missing : survey.moved[LOAD_CLIENTS];
    survey.totals[LOAD_CLIENTS] += survey.away;
    for (uint32_t cursor = 0; (status = next_serving(durable, &cursor)) != NULL;) {
        if (status->clients_at_start * survey.members < survey.clients_at_start)
            survey.gain += surplus(status->counts[LOAD_CLIENTS], status->clients_at_start);
        for (int kind = 0; kind < LOAD_KINDS; kind++) {
            survey.excess[kind] += excess_of(&survey, status, kind);
            if (!command_is_balanced(status->counts[kind], survey.totals[kind], survey.members))
                survey.is_uneven[kind] = true;
        }
    }
    return survey;
}

/* Returns this node's share of an amount, by its share of the excess. It is rounded up. */
static uint64_t own_share(const struct durable *durable, const struct survey *survey, int kind,
                          uint64_t amount)
{
    uint64_t all = survey->excess[kind];
    uint64_t own = excess_of(survey, &durable->status.published, kind);
    return all == 0 ? 0 : (amount * own + all - 1) / all;
}

/* ---- moving ---- */

static void evict_clients(struct durable *durable, const struct survey *survey)
{
    struct rebalance *round = &durable->rebalance;
    struct member_status *own = &durable->status.own;
    uint64_t earned = !round->has_credit ? 1 : surplus(survey->gain, round->gain) / GAIN_MIN;
    if (earned > 0) {
        round->credit =
            own_share(durable, survey, LOAD_CLIENTS, earned * CREDIT_PER_MEMBER * survey->members);
        round->gain = survey->gain;
        round->has_credit = true;
    }
    round->mean = survey->totals[LOAD_CLIENTS] / survey->members;
    round->tokens = round->tokens % PPM +
                    own->rate * own_share(durable, survey, LOAD_CLIENTS, PPM * STEP_MS / 1000);
    uint64_t wanted =
        (excess_of(survey, own, LOAD_CLIENTS) + survey->members - 1) / survey->members;
    wanted = wanted < round->credit ? wanted : round->credit;
    wanted = wanted < round->tokens / PPM ? wanted : round->tokens / PPM;
    uint32_t evicted = wanted == 0 ? 0 : round->hooks.evict(round->hooks.owner, (uint32_t)wanted);
    round->credit -= evicted;
    own->moved[LOAD_CLIENTS] += evicted;
    own->counts[LOAD_CLIENTS] -= evicted;
    durable->env.context->counters[COUNTER_rebalance_evictions] += evicted;
}

/* Assigns this node's excess of offline sessions to the members below the mean. */
static void plan_pushes(struct durable *durable, const struct survey *survey)
{
    struct durable_peer *peer;
    uint64_t left =
        own_share(durable, survey, LOAD_OFFLINE, survey->excess[LOAD_OFFLINE] / survey->members);
    durable->rebalance.plan_ns = durable_now_ns(durable) + REBALANCE_PLAN_MS * MS_NS;
    for (uint32_t slot = 0; (peer = next_partner(durable, &slot)) != NULL;) {
        if (!peer->is_member || peer->status.state != STATUS_SERVING)
            continue;
        uint64_t deficit = surplus(survey->totals[LOAD_OFFLINE] / survey->members,
                                   peer->status.counts[LOAD_OFFLINE]);
        uint64_t share = own_share(durable, survey, LOAD_OFFLINE, deficit);
        peer->push.quota = (uint32_t)(share < left ? share : left);
        left -= peer->push.quota;
    }
}

static bool is_balanced(const struct survey *survey)
{
    return !survey->is_incomplete && !survey->is_uneven[LOAD_CLIENTS] &&
           !survey->is_uneven[LOAD_OFFLINE];
}

static void advance_round(struct durable *durable)
{
    struct rebalance *round = &durable->rebalance;
    uint64_t now_ns = durable_now_ns(durable);
    struct survey survey = take_survey(durable, true);
    if (!survey.is_incomplete && memcmp(round->moved, survey.moved, sizeof round->moved) != 0) {
        if (round->moved[LOAD_OFFLINE] != survey.moved[LOAD_OFFLINE])
            round->plan_ns = now_ns + REBALANCE_PLAN_MS * MS_NS;
        memcpy(round->moved, survey.moved, sizeof round->moved);
        round->active_ns = now_ns;
    }
    /* At a low rate, each member needs a while to accrue one eviction. */
    uint64_t wait_ms = (survey.away > 0 || survey.is_incomplete ? AWAY_MS : IDLE_MS) +
                       2000 * survey.members / (durable->status.own.rate + 1);
    if (survey.is_paused) {
        round->active_ns = now_ns;
        clear_quotas(durable);
    } else if (is_balanced(&survey)) {
        finish_round(durable, REBALANCE_BALANCED);
    } else if (now_ns - round->active_ns >= wait_ms * MS_NS) {
        survey = take_survey(durable, false);
        finish_round(durable, is_balanced(&survey) ? REBALANCE_BALANCED : REBALANCE_STALLED);
    } else if (!survey.is_incomplete) {
        if (survey.is_uneven[LOAD_CLIENTS])
            evict_clients(durable, &survey);
        if (survey.is_uneven[LOAD_OFFLINE] && now_ns >= round->plan_ns)
            plan_pushes(durable, &survey);
    }
}

void rebalance_update(struct durable *durable)
{
    struct rebalance *round = &durable->rebalance;
    struct member_status *own = &durable->status.own;
    uint64_t now_ns = durable_now_ns(durable);
    (void)follow_members(durable);
    if (round->auto_ns > now_ns) {
        durable_arm(durable, &durable->status.timer, round->auto_ns);
    } else if (round->auto_ns != 0 && own->round_state != REBALANCE_RUNNING) {
        round->auto_ns = 0;
        if (durable->env.context->config->rounds == MESH_ROUNDS_FULL &&
            own->state == STATUS_SERVING && durable->env.peers->count > 1)
            start_round(durable, 0);
    }
    if (own->round_state != REBALANCE_RUNNING)
        return;
    if (now_ns >= round->step_ns) {
        round->step_ns = now_ns + STEP_MS * MS_NS;
        count_sessions(durable, own);
        if (own->state == STATUS_SERVING)
            advance_round(durable);
        else
            round->active_ns = now_ns;
    }
    durable_arm(durable, &durable->status.timer, round->step_ns);
}

bool rebalance_is_running(const struct durable *durable)
{
    return durable->status.own.round_state == REBALANCE_RUNNING;
}

bool rebalance_is_settled(const struct durable *durable)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (member_status_is_stopping(&peer->status) && is_in_zone(durable, peer))
            return false;
    }
    return !rebalance_is_running(durable) && durable->rebalance.auto_ns == 0 &&
           !durable->sync.lacks_members;
}

uint32_t rebalance_zone_number(const struct durable *durable)
{
    const struct mesh_config *config = durable->env.context->config;
    return config->rebalances_by_zone ? (uint32_t)envelope_mesh_name_hash(span_text(config->zone))
                                      : 0;
}

bool rebalance_can_receive(const struct durable *durable, uint64_t instance)
{
    const struct durable_peer *peer = durable_peer_of(durable, instance);
    const struct node *node = peers_find(durable->env.peers, instance);
    return peer != NULL && node != NULL && !node->is_suspected && !peer->status.is_full;
}

bool rebalance_is_receiver(const struct durable *durable, uint64_t instance)
{
    const struct durable_peer *peer = durable_peer_of(durable, instance);
    return peer != NULL && peer->is_member && takes_part(durable, peer) &&
           peer->status.state == STATUS_SERVING && !peer->status.is_full &&
           peer->status.counts[LOAD_CLIENTS] < durable->rebalance.mean;
}

bool rebalance_may_evict(const struct durable *durable, const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    return named == NULL || (named->host.connected_ns < durable->rebalance.began_ns &&
                             named->host.settling == 0 && named->host.taker.instance == 0);
}
