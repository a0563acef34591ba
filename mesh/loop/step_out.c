/* step_out.c - takes a node with broken links out of the cluster (self-fencing). Leaving and
 * staying out both need fresh evidence that others serve. Without it, the node behaves as in any
 * partition. */
#include "mesh/loop/step_out.h"

#include "mesh/durable/host/will.h"
#include "mesh/loop/core.h"
#include "mesh/membership/link_health.h"
#include "mesh/membership/member_links.h"

enum {
    REVIEW_MS = 1000,
    /* An idle link shows no fault, so each bad one causes tests of this many others. They soon
     * cover all links of a bad node, but only a few of each healthy one. */
    TESTS_PER_FAULT = 3,
    VERDICTS = 2,
    /* A survey makes all members test all links. If the first reviews settle nothing, as when all
     * nodes are affected, only some in each period ask. */
    ASKING_REVIEWS = 6,
    PERIOD_REVIEWS = 18,
    UNANSWERED_TRIALS = 2,
    RELAPSE_MS = 600000,
    RELAPSES_MAX = 3, /* 8 trials, so that it is back within a minute of a repair */
    RETURN_POLL_MS = 50,
    RETURN_MS = 8000,  /* a seed that refuses this node has done so twice by then */
    REJOIN_MS = 20000, /* if it has met members, their links have worked or failed by then */
};

static void set_state(struct mesh *mesh, enum withdrawal state)
{
    struct context *context = &mesh->context;
    context->withdrawal = state;
    context->counters[COUNTER_stepped_out] = state != WITHDRAWAL_NONE;
    mesh->step_out.changed_ns = context->now_ns;
    context_set_timer(context, &mesh->step_out.timer,
                      (state == WITHDRAWAL_LINKS ? LINK_TRIAL_MS : RETURN_POLL_MS) * MS_NS);
}

/* ---- as a member ---- */

/* Iterates over the other members. Starts and ends with NULL. */
static const struct node *next_member(const struct mesh *mesh, const struct node *node)
{
    const struct peers *peers = &mesh->services->peers;
    return peers_next(peers, node != NULL ? node : peers_next(peers, NULL));
}

/* Returns whether the member is a joiner. Only a ready node with a link to it can tell. */
static bool is_joiner(const struct mesh *mesh, const struct node *node)
{
    return mesh->stage == MESH_READY && !topics_peer_is_serving(mesh->topics, node->instance) &&
           link_health_of(mesh->membership, node->instance) != LINK_BROKEN;
}

static const struct node *next_serving(const struct mesh *mesh, const struct node *node)
{
    do {
        node = next_member(mesh, node);
    } while (node != NULL && is_joiner(mesh, node));
    return node;
}

static void test_more_links(struct mesh *mesh, const uint32_t links[LINK_BROKEN + 1])
{
    uint32_t wanted = TESTS_PER_FAULT * (links[LINK_DOUBTFUL] + links[LINK_BROKEN]);
    uint32_t tested = links[LINK_TESTED] + links[LINK_VERIFIED];
    for (const struct node *node = NULL;
         tested < wanted && (node = next_serving(mesh, node)) != NULL;) {
        if (link_health_of(mesh->membership, node->instance) != LINK_UNTESTED)
            continue;
        link_health_test(mesh->membership, node->instance);
        tested++;
    }
}

/* Picks a member to which gossip is connected, and one that answers pings if there is any. */
static uint64_t choose_deputy(struct mesh *mesh)
{
    uint64_t chosen[2] = {0}, seen[2] = {0};
    for (const struct node *node = NULL; (node = next_serving(mesh, node)) != NULL;) {
        const struct link *link = links_of_instance(mesh->context.links, node->instance);
        bool answers = link_health_is_answering(mesh->membership, node->instance);
        if (link != NULL && link->gossip_up &&
            random_below(&mesh->context.random, ++seen[answers]) == 0)
            chosen[answers] = node->instance;
    }
    return chosen[seen[true] > 0];
}

static void ask_deputy(struct mesh *mesh)
{
    struct step_out *self = &mesh->step_out;
    uint32_t review = self->survey.reviews++;
    uint8_t list[SURVEY_BYTES_MAX];
    struct writer writer;
    if (self->survey.asked_ns != 0) /* an answer that takes so long shows overload, at best */
        self->survey.verdicts = 0;
    if (self->survey.verdicts == 0 && review >= PERIOD_REVIEWS &&
        review % PERIOD_REVIEWS >= ASKING_REVIEWS)
        return;
    if (self->survey.asked_ns != 0 || (self->survey.verdicts == 0 && review % ASKING_REVIEWS == 0))
        self->survey.deputy = choose_deputy(mesh);
    writer_init(&writer, list, sizeof list);
    for (const struct node *node = NULL;
         writer.left > 0 && (node = next_serving(mesh, node)) != NULL;) {
        if (link_health_of(mesh->membership, node->instance) != LINK_BROKEN)
            writer_u64(&writer, node->instance);
    }
    const struct link_survey ask = {.op = SURVEY_ASK,
                                    .members = span_of(list, sizeof list - writer.left)};
    self->survey.asked_ns = mesh->context.now_ns;
    link_survey_send(links_of_instance(mesh->context.links, self->survey.deputy),
                     self->survey.asked_ns, &ask);
}

/* A joiner does harm too, because subscriptions and named logins wait for all members. */
static bool may_step_out(const struct mesh *mesh)
{
    const struct context *context = &mesh->context;
    return context->config->steps_out && mesh->stage >= MESH_SYNCING && mesh->stage <= MESH_READY &&
           context->withdrawal == WITHDRAWAL_NONE;
}

/* Members that this node has declared dead may only be out of its reach. The deputy knows. */
static void review_links(struct mesh *mesh)
{
    uint32_t links[LINK_BROKEN + 1] = {0}, members = 0;
    for (const struct node *node = NULL;
         may_step_out(mesh) && (node = next_serving(mesh, node)) != NULL; members++)
        links[link_health_of(mesh->membership, node->instance)]++;
    uint32_t broken = links[LINK_BROKEN];
    uint32_t unreached = broken + membership_in_state(mesh->membership, MEMBER_DEAD);
    test_more_links(mesh, links);
    if (broken > 0 && unreached > 1 && unreached > members - broken)
        ask_deputy(mesh);
    else
        memset(&mesh->step_out.survey, 0, sizeof mesh->step_out.survey);
    if (broken > 0)
        context_set_timer(&mesh->context, &mesh->step_out.timer, REVIEW_MS * MS_NS);
}

/* Majority mode needs no other minimum than its own. */
static void require_majority(struct context *context, uint32_t others)
{
    context->members_needed = context->config->min_members > 1 ? 2 : (others + 1) / 2 + 1;
}

static void withdraw(struct mesh *mesh, uint32_t others)
{
    count(&mesh->context, COUNTER_step_outs);
    outbox_notice(mesh->context.outbox, NOTICE_STEPPED_OUT, (uint64_t[4]){others}, NULL);
    require_majority(&mesh->context, others);
    set_state(mesh, WITHDRAWAL_LINKS);
    membership_withdraw(mesh->membership, "this node has stepped out");
}

/* Makes sure that one target can answer trials before the repair. */
static void add_contact(struct step_out *self, uint64_t instance)
{
    for (uint32_t i = 0; i < self->trial.count; i++) {
        if (self->trial.targets[i].instance == instance)
            return;
    }
    self->trial.targets[self->trial.count++].instance = instance;
}

static void leave_cluster(struct mesh *mesh, const struct link_survey *verdict)
{
    struct step_out *self = &mesh->step_out;
    struct context *context = &mesh->context;
    struct reader reader;
    memset(&self->trial, 0, sizeof self->trial);
    reader_init(&reader, verdict->members);
    while (reader.left >= sizeof(uint64_t) && self->trial.count < LINK_SURVEY_WITNESSES)
        self->trial.targets[self->trial.count++].instance = reader_u64(&reader);
    add_contact(self, self->survey.deputy);
    memset(&self->survey, 0, sizeof self->survey);
    bool is_relapse = self->out_ns != 0 && context->now_ns - self->changed_ns < RELAPSE_MS * MS_NS;
    self->relapses = is_relapse ? self->relapses + (self->relapses < RELAPSES_MAX) : 0;
    self->out_ns = context->now_ns;
    withdraw(mesh, verdict->count);
}

static void receive_verdict(struct mesh *mesh, const struct link_survey *verdict)
{
    struct step_out *self = &mesh->step_out;
    bool must_leave = may_step_out(mesh) && verdict->count >= mesh->context.config->min_members &&
                      verdict->count > topics_serving_members(mesh->topics) / 2;
    self->survey.asked_ns = 0;
    self->survey.verdicts = must_leave ? self->survey.verdicts + 1 : 0;
    if (self->survey.verdicts >= VERDICTS * context_stretch(&mesh->context))
        leave_cluster(mesh, verdict);
}

/* ---- while it is out ---- */

static void begin_trial(struct mesh *mesh)
{
    struct step_out *self = &mesh->step_out;
    uint8_t list[(LINK_SURVEY_WITNESSES + 1) * sizeof(uint64_t)];
    uint64_t round = self->trial.began_ns = mesh->context.now_ns;
    struct writer writer;
    self->trial.has_server = false;
    writer_init(&writer, list, sizeof list);
    for (uint32_t i = 0; i < self->trial.count; i++)
        writer_u64(&writer, self->trial.targets[i].instance);
    const struct link_survey trial = {.op = SURVEY_TRIAL,
                                      .members = span_of(list, sizeof list - writer.left)};
    for (uint32_t i = 0; i < self->trial.count; i++) {
        struct trial_target *target = &self->trial.targets[i];
        struct link *link = member_links_trial(mesh->membership, target->instance, round);
        *target = (struct trial_target){.instance = target->instance};
        link_survey_send(link, round, &trial);
        if (link != NULL)
            link_progress_send_test(&link->forward, round, true);
    }
    context_set_timer(&mesh->context, &self->timer,
                      context_stretch_ns(&mesh->context, LINK_TRIAL_MS));
}

static struct trial_target *find_target(struct mesh *mesh, uint64_t instance, uint64_t round)
{
    struct step_out *self = &mesh->step_out;
    if (mesh->context.withdrawal != WITHDRAWAL_LINKS || round != self->trial.began_ns)
        return NULL;
    for (uint32_t i = 0; i < self->trial.count; i++) {
        if (self->trial.targets[i].instance == instance)
            return &self->trial.targets[i];
    }
    return NULL;
}

static void receive_trial_answer(struct mesh *mesh, const struct survey_origin *origin,
                                 const struct link_survey *answer)
{
    struct trial_target *target = find_target(mesh, origin->sender, origin->correlation);
    struct step_out *self = &mesh->step_out;
    if (target == NULL)
        return;
    target->has_answered |= !origin->is_reply;
    self->trial.has_server |= answer->is_ready;
    require_majority(&mesh->context, answer->count > 0 ? answer->count : 1);
    for (uint32_t i = 0; i < self->trial.count; i++)
        self->trial.targets[i].is_member |=
            link_survey_lists(answer->members, self->trial.targets[i].instance);
}

/* Returns why the node returns after this trial, or NULL. */
static const char *end_trial(struct mesh *mesh)
{
    struct step_out *self = &mesh->step_out;
    uint32_t members = 0, reached = 0;
    for (uint32_t i = 0; i < self->trial.count; i++) {
        const struct trial_target *target = &self->trial.targets[i];
        members += target->is_member;
        reached += target->has_answered && target->has_echoed;
    }
    self->trial.passed = 2 * reached > members ? self->trial.passed + 1 : 0;
    /* With writes.min_members, it cannot serve without its links. As a member, it would only keep
     * restarted nodes from synchronizing, and so from restoring the majority. */
    self->trial.is_needed =
        members > 0 && !self->trial.has_server && mesh->context.config->min_members <= 1;
    bool is_unanswered = self->trial.began_ns != 0 && (members == 0 || self->trial.is_needed);
    self->trial.unanswered = is_unanswered ? self->trial.unanswered + 1 : 0;
    if (self->trial.passed >= (self->trial.has_server ? 1U << self->relapses : 1))
        return "its links work again";
    if (!mesh->context.config->steps_out)
        return "links.step_out is off";
    return self->trial.unanswered >= UNANSWERED_TRIALS ? "no serving member answers" : NULL;
}

static void review_trial(struct mesh *mesh)
{
    const char *why = end_trial(mesh);
    if (why == NULL) {
        begin_trial(mesh);
        return;
    }
    const uint64_t values[4] = {(mesh->context.now_ns - mesh->step_out.out_ns) / MS_NS};
    outbox_notice(mesh->context.outbox, NOTICE_STEPPING_IN, values,
                  (struct span[3]){span_text(why)});
    mesh->step_out.is_repaired = mesh->step_out.trial.passed > 0;
    /* Without links, it cannot learn that the clients that it has sent away are online. */
    if (!mesh->step_out.is_repaired)
        will_drop_all(mesh->services->durable);
    set_state(mesh, WITHDRAWAL_RETURNING);
}

static bool may_retreat(const struct mesh *mesh)
{
    return !mesh->step_out.trial.is_needed && mesh->context.config->steps_out;
}

/* Gossip through a single member revives all others, so it is no proof of a repair. */
static bool has_majority(const struct mesh *mesh)
{
    uint32_t needed = context_min_members(&mesh->context), reached = 1;
    bool needs_proof = !mesh->step_out.is_repaired && may_retreat(mesh);
    for (const struct node *node = NULL; (node = next_member(mesh, node)) != NULL;)
        reached +=
            !needs_proof || link_health_of(mesh->membership, node->instance) == LINK_VERIFIED;
    return reached >= needed && (mesh->stage < MESH_READY || topics_has_min_members(mesh->topics));
}

/* Nodes that have started meanwhile answer no trial until they have met this one. Returns whether
 * most of their links are broken too, and if so makes them the targets of further trials. */
static bool retreat_if_unreachable(struct mesh *mesh)
{
    struct step_out *self = &mesh->step_out;
    uint32_t broken = 0;
    if (!may_retreat(mesh))
        return false;
    memset(&self->trial, 0, sizeof self->trial);
    for (const struct node *node = NULL; (node = next_member(mesh, node)) != NULL;) {
        link_health_test(mesh->membership, node->instance);
        if (link_health_of(mesh->membership, node->instance) == LINK_BROKEN &&
            broken++ < LINK_SURVEY_WITNESSES)
            self->trial.targets[self->trial.count++].instance = node->instance;
    }
    if (2 * broken <= mesh->context.peers)
        return false;
    add_contact(self, choose_deputy(mesh));
    withdraw(mesh, mesh->context.peers);
    return true;
}

/* Returns whether the node gives up the search for a majority, and serves as in a partition. */
static bool has_searched_enough(const struct mesh *mesh)
{
    const struct context *context = &mesh->context;
    uint64_t wait_ns = context_stretch_ns(context, context->peers > 0 ? REJOIN_MS : RETURN_MS);
    return context->now_ns - mesh->step_out.changed_ns >= wait_ns &&
           (!context->config->steps_out ||
            (context->config->min_members <= 1 && !membership_is_being_refused(mesh->membership)));
}

/* If it served before it has met the members again, it would adopt the sessions of which it has
 * replicas. */
static void review_return(struct mesh *mesh)
{
    struct context *context = &mesh->context;
    if (!has_majority(mesh) && !has_searched_enough(mesh)) {
        if (!retreat_if_unreachable(mesh))
            context_set_timer(context, &mesh->step_out.timer, RETURN_POLL_MS * MS_NS);
        return;
    }
    context->members_needed = 0;
    set_state(mesh, WITHDRAWAL_NONE);
    topics_min_members_changed(mesh->topics);
    minority_update(mesh);
}

/* ---- inputs ---- */

static void review_due(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    if (mesh->context.withdrawal == WITHDRAWAL_LINKS)
        review_trial(mesh);
    else if (mesh->context.withdrawal == WITHDRAWAL_RETURNING)
        review_return(mesh);
    else
        review_links(mesh);
}

void step_out_update(struct mesh *mesh)
{
    struct deadline *timer = &mesh->step_out.timer;
    if (!link_health_has_trouble(mesh->membership) || timer_wheel_is_set(timer) ||
        !may_step_out(mesh))
        return;
    *timer = deadline_make(review_due, mesh);
    context_set_timer(&mesh->context, timer, REVIEW_MS / 4 * MS_NS);
}

enum error step_out_receive_survey(struct mesh *mesh, const struct survey_origin *origin,
                                   struct span encoded)
{
    const struct step_out *self = &mesh->step_out;
    struct link_survey fields;
    if (schema_decode(&link_survey_schema, encoded, &fields) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    if (fields.op == SURVEY_TRIED)
        receive_trial_answer(mesh, origin, &fields);
    else if (fields.op != SURVEY_VERDICT)
        link_survey_receive(mesh, origin, &fields);
    else if (origin->sender == self->survey.deputy && self->survey.asked_ns != 0 &&
             origin->correlation == self->survey.asked_ns)
        receive_verdict(mesh, &fields);
    return ERROR_OK;
}

void step_out_receive_test(struct mesh *mesh, uint64_t sender, const struct message *message)
{
    struct trial_target *target = find_target(mesh, sender, message->correlation);
    if (target != NULL)
        target->has_echoed = true;
    else if (!context_has_withdrawn(&mesh->context))
        link_health_receive_test(mesh->membership, sender, message);
}
