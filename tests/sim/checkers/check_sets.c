#include "tests/sim/checkers/check_sets.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/durability.h"

static const char *const paths[CHECK_SETS_PATHS] = {
    "t/conflate/x", "t/always/x",      "t/off/x",  "t/unsubscribe/x", "t/conflate/y", "t/always/y",
    "t/off/y",      "t/unsubscribe/y", "t/fill/A", "t/fill/B",        "t/fill/C",     "t/fill/D",
    "t/fill/E",     "t/fill/F",        "t/fill/G", "t/fill/H",        "t/fill/I",     "t/fill/J",
    "t/fill/K",     "t/fill/L",        "t/fill/M", "t/fill/N",        "t/fill/O",     "t/fill/P",
    "t/fill/Q",     "t/fill/R",        "t/fill/S", "t/fill/T",        "t/fill/U",     "t/fill/V",
    "t/fill/W",     "t/fill/X"};
const char *const check_sets_all = "t/**";

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

void check_sets_init(struct check_sets *check, struct world *world, const struct faults *faults,
                     struct sim_clients *clients)
{
    *check = (struct check_sets){.faults = faults,
                                 .clients = clients,
                                 .views = calloc(world->nodes_count, sizeof *check->views)};
    require(check->views != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_sets_clear(struct check_sets *check)
{
    for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++)
        free(check->topics[path].versions);
    free(check->sets);
    free(check->views);
}

const char *check_sets_path(uint32_t path)
{
    return paths[path];
}

enum topic_policy check_sets_policy(uint32_t path)
{
    return (enum topic_policy)(path % TOPIC_POLICIES);
}

uint32_t check_sets_find(struct span path)
{
    uint32_t at = 0;
    while (at < CHECK_SETS_PATHS && !span_equal(path, span_text(paths[at])))
        at++;
    return at;
}

/* ---- asking ----------------------------------------------------------------------------------*/

/* Whether some node was, or is, in such a state that others may take it for lost. */
static bool may_be_lost(const struct check_sets *check, const struct world *world)
{
    uint32_t running = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        running += world_is_running(world, node);
    if (running < world->min_members)
        return true;
    for (uint32_t by = 0; by < world->nodes_count; by++)
        for (uint32_t of = 0; of < world->nodes_count; of++)
            if (by != of && faults_excuse(check->faults, world, by, of))
                return true;
    /* With lost segments a link may break, and what was under way on it is lost. */
    return !faults_are_moderate(check->faults, world) || world->network.stall_permille > 0;
}

static struct set *set_at(const struct check_sets *check, uint32_t number)
{
    return number == 0 || number > check->count ? NULL : &check->sets[number - 1];
}

/* After a split, a young node needs some seconds to exchange topics with the members it meets. */
#define YOUNG_NS (UINT64_C(10000) * 1000000)
#define MERGE_NS (UINT64_C(5000) * 1000000)

static bool sees_peer(const struct world *world, uint32_t node)
{
    uint64_t now_ns = world->now_ns;
    bool is_young = now_ns - views_at(world->views, node, node)->since_ns < YOUNG_NS;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        const struct view *view = views_at(world->views, node, of);
        if (of != node && (view->state == VIEW_ALIVE || view->state == VIEW_SUSPECT) &&
            (!is_young || now_ns - view->since_ns >= MERGE_NS))
            return true;
    }
    return false;
}

/* A node whose clock stood still cannot know that the others have declared it dead meanwhile. */
static bool is_dead_unawares(const struct world *world, uint32_t node)
{
    for (uint32_t by = 0; by < world->nodes_count; by++)
        if (by != node && world_is_running(world, by) &&
            views_at(world->views, by, node)->state != VIEW_DEAD)
            return false;
    return !world_could_tell_time(world, node, world->now_ns);
}

static uint64_t nodes_alone(const struct world *world)
{
    uint64_t nodes = 0;
    for (uint32_t node = 0; node < world->nodes_count && node < 64; node++)
        nodes |= (uint64_t)(!sees_peer(world, node) || is_dead_unawares(world, node)) << node;
    return nodes;
}

static uint32_t set_new(struct check_sets *check, const struct world *world, uint32_t client,
                        uint32_t path)
{
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->sets = realloc(check->sets, check->capacity * sizeof *check->sets);
        require(check->sets != NULL);
    }
    check->sets[check->count++] = (struct set){.client = client,
                                               .visit = check->clients->all[client].visit,
                                               .path = path,
                                               .asked_ns = world->now_ns,
                                               .losses = world->losses,
                                               .nodes_alone = nodes_alone(world)};
    return check->count;
}

static void remove_say(struct check_sets *check, struct world *world, uint32_t client,
                       uint32_t number, uint32_t path)
{
    struct topic_remove remove = {.selector = span_text(paths[path])};
    sim_clients_say(check->clients, world, client, KIND_REMOVE,
                    sim_clients_correlation(MATTER_TOPIC, number), &topic_remove_schema, &remove,
                    (struct span){0});
}

uint32_t check_sets_ask(struct check_sets *check, struct world *world, uint32_t client,
                        uint32_t path, enum set_way way, uint32_t padding)
{
    static uint8_t value[CHECK_SETS_PADDING_MAX + sizeof(uint32_t)];
    struct set_topic *topic = &check->topics[path];
    uint32_t number = set_new(check, world, client, path);
    struct set *set = &check->sets[number - 1];
    require(padding <= CHECK_SETS_PADDING_MAX);
    set->bytes = padding + (uint32_t)sizeof number;
    set->is_remove = way == SET_REMOVES;
    set->goes_with_session = way == SET_FOR_THE_SESSION;
    set->may_be_lost = may_be_lost(check, world);
    set->is_conditional = way == SET_CONDITIONALLY && topic->count > 0;
    topic->may_end = topic->may_end || set->is_remove || set->goes_with_session;
    if (set->is_remove) {
        remove_say(check, world, client, number, path);
        return number;
    }
    struct topic_set fields = {.path = span_text(paths[path]),
                               .type = VALUE_BINARY,
                               .policy = (uint8_t)check_sets_policy(path),
                               .remove_with_session = set->goes_with_session};
    if (set->is_conditional) {
        struct topic_version last = topic->versions[topic->count - 1].version;
        fields.constraint = TOPIC_CONSTRAINT_VERSION_IS;
        fields.term = last.term;
        fields.instance = last.instance;
        fields.n = last.n;
    }
    memcpy(value, &number, sizeof number);
    sim_clients_say(check->clients, world, client, KIND_SET,
                    sim_clients_correlation(MATTER_TOPIC, number), &topic_set_schema, &fields,
                    span_of(value, set->bytes));
    return number;
}

uint32_t check_sets_open(const struct check_sets *check, uint32_t client)
{
    enum { LAST = 256 };
    uint32_t open = 0;
    for (uint32_t i = check->count < LAST ? 0 : check->count - LAST; i < check->count; i++)
        open += !check->sets[i].is_told && check->sets[i].client == client &&
                check->sets[i].visit == check->clients->all[client].visit;
    return open;
}

uint64_t check_sets_wait_ns(const struct check_sets *check, const struct world *world)
{
    enum { LAST = 256 };
    for (uint32_t i = check->count < LAST ? 0 : check->count - LAST; i < check->count; i++) {
        const struct set *set = &check->sets[i];
        if (!set->is_remove && !set->is_told && !set->may_be_silent &&
            set->visit == check->clients->all[set->client].visit)
            return world->now_ns - set->asked_ns + 1;
    }
    return 0;
}

static void fetch_say(struct check_sets *check, struct world *world, uint32_t client,
                      const char *selector, struct set_fetch fetch)
{
    struct topic_fetch fields = {.selector = span_text(selector)};
    check->asked[++check->fetches % CHECK_SETS_FETCHES] = fetch;
    sim_clients_say(check->clients, world, client, KIND_FETCH,
                    sim_clients_correlation(MATTER_TOPIC_FETCH, check->fetches),
                    &topic_fetch_schema, &fields, (struct span){0});
}

/* ---- versions and values ---------------------------------------------------------------------*/

static bool is_same(const struct topic_version *a, const struct topic_version *b)
{
    return topic_version_compare(a, b) == 0;
}

/* The number that the version's value is; 0: it was never seen. */
static uint32_t number_of(const struct set_topic *topic, const struct topic_version *version)
{
    for (uint32_t i = topic->count; i > 0; i--)
        if (is_same(&topic->versions[i - 1].version, version))
            return topic->versions[i - 1].number;
    return 0;
}

/* Returns whether the change was refused, so that no client may see it. */
static bool was_refused(const struct set *set)
{
    return set->is_told && set->code != ERROR_OK && set->code != ERROR_OUTCOME_UNKNOWN;
}

/* After a partition, the later write is repeated as the first version of a new term. The nodes
 * count that, and each repetition explains one further version. */
static bool is_restored(struct check_sets *check, const struct world *world,
                        const struct topic_version *one, const struct topic_version *other)
{
    return (topic_version_compare(one, other) > 0 ? one : other)->n == 1 &&
           ++check->restored <= world_counter(world, COUNTER_writes_restored);
}

static void believe(struct check_sets *check, struct world *world, uint32_t number,
                    const struct topic_version *version)
{
    struct set *set = set_at(check, number);
    struct set_topic *topic = &check->topics[set->path];
    if (set->version.term != 0 && number_of(topic, version) != number &&
        !is_restored(check, world, &set->version, version))
        fail_unless_forged(check->faults, world, "sets",
                           "SET %u of %s was done twice, at n %" PRIu64 " and %" PRIu64, number,
                           paths[set->path], set->version.n, version->n);
    if (was_refused(set))
        fail_unless_forged(check->faults, world, "sets", "SET %u of %s was answered %s, and done",
                           number, paths[set->path], error_name(set->code));
    set->version = *version;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (world->nodes[node].instance == version->instance)
            set->sequencer = 1 + node;
    uint32_t before = number_of(topic, version);
    if (before != 0 && before != number)
        fail_unless_forged(check->faults, world, "sets",
                           "%s has two values of one version, of SET %u and %u", paths[set->path],
                           before, number);
    if (before != 0)
        return;
    if (topic->count == topic->capacity) {
        topic->capacity = topic->capacity == 0 ? 64 : 2 * topic->capacity;
        topic->versions = realloc(topic->versions, topic->capacity * sizeof *topic->versions);
        require(topic->versions != NULL);
    }
    topic->versions[topic->count++] = (struct set_version){*version, number};
}

static uint32_t value_of(struct span value)
{
    uint32_t number = 0;
    if (value.bytes >= sizeof number)
        memcpy(&number, value.data, sizeof number);
    return number;
}

void check_sets_seen(struct check_sets *check, struct world *world, uint32_t path,
                     const struct topic_version *version, struct span value)
{
    uint32_t number = value_of(value);
    const struct set *set = set_at(check, number);
    if (set == NULL || set->is_remove || set->path != path || set->bytes != value.bytes)
        fail_unless_forged(check->faults, world, "sets", "%s has a value that no client gave it",
                           paths[path]);
    else
        believe(check, world, number, version);
}

/* ---- answers ---------------------------------------------------------------------------------*/

/* The node of that instance that runs now, and is not set apart; 32: none. */
static uint32_t node_of(const struct world *world, uint64_t instance)
{
    for (uint32_t node = 0; node < world->nodes_count && node < 32; node++)
        if (world_is_running(world, node) && !world->nodes[node].is_apart &&
            world->nodes[node].instance == instance)
            return node;
    return 32;
}

/* Returns whether a majority has restarted behind a partition, and has never reached a node that
 * still serves. The manual forbids that, because the two sides are then separate clusters. */
static bool has_restarted_apart(const struct world *world)
{
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        uint32_t strangers = 0;
        if (of == world->spare || !world_is_running(world, of) || !world->nodes[of].is_ready)
            continue;
        for (uint32_t by = 0; by < world->nodes_count; by++)
            strangers += by != of && world_is_running(world, by) &&
                         views_at(world->views, by, of)->instance != world->nodes[of].instance;
        if (strangers >= world->min_members)
            return true;
    }
    return false;
}

/* A node's own view excuses nothing unless faults explain it. The view when the SET was sent counts
 * too, because a slow client may read the acknowledgement only after the partition has healed. */
static void note_isolation(const struct check_sets *check, const struct world *world,
                           struct set *set, uint64_t instance)
{
    if (durability_has_majority(world)) {
        set->was_alone = has_restarted_apart(world);
        return; /* with views, neither a partition nor a stopped clock excuses a loss */
    }
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (world->nodes[node].instance != instance)
            continue;
        set->was_isolated = faults_may_isolate(check->faults, world, node);
        bool was_alone_before = node < 64 && (set->nodes_alone >> node & 1) != 0;
        set->was_alone = set->was_isolated && (was_alone_before || !sees_peer(world, node));
    }
}

static void acknowledged(struct check_sets *check, struct world *world, uint32_t number,
                         const struct topic_version *version)
{
    struct set *set = set_at(check, number);
    const struct sim_client *record = &check->clients->all[set->client];
    if (version->term == 0)
        fail_unless_forged(check->faults, world, "sets", "SET %u is answered OK, and no version",
                           number);
    else
        believe(check, world, number, version);
    note_isolation(check, world, set, version->instance);
    if (record->credit > 0)
        fetch_say(check, world, set->client, paths[set->path],
                  (struct set_fetch){set->client, set->visit, set->path, *version});
}

/* Whether such an answer may be given at all. */
static void judge_answer(const struct check_sets *check, struct world *world, uint32_t number,
                         const struct topic_result *result)
{
    const struct set *set = &check->sets[number - 1];
    bool may_be = result->code == ERROR_OK || result->code == ERROR_OUTCOME_UNKNOWN ||
                  result->code == ERROR_CLUSTER_REPARTITION ||
                  (result->code == ERROR_UNSATISFIED_CONSTRAINT && set->is_conditional) ||
                  (result->code == ERROR_LIMIT_REACHED && world->topic_memory != 0) ||
                  (result->code == ERROR_NO_SUCH_TOPIC && set->is_remove);
    if (!may_be || (set->is_remove && result->code == ERROR_LIMIT_REACHED))
        fail_unless_forged(check->faults, world, "sets", "%s %u of %s is answered %s: %.*s",
                           set->is_remove ? "REMOVE" : "SET", number, paths[set->path],
                           error_name(set->code), (int)result->text.bytes,
                           (const char *)result->text.data);
    if (result->code == ERROR_OUTCOME_UNKNOWN && !set->may_be_lost && !may_be_lost(check, world))
        fail_unless_forged(check->faults, world, "sets",
                           "SET %u of %s is answered %s, and no node was lost", number,
                           paths[set->path], error_name(set->code));
}

static void answered(struct check_sets *check, struct world *world, uint32_t client,
                     const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation;
    struct set *set = set_at(check, number);
    struct topic_result result;
    if (set == NULL || set->client != client || set->visit != check->clients->all[client].visit ||
        schema_decode(&topic_result_schema, message->fields, &result) != ERROR_OK) {
        fail_unless_forged(check->faults, world, "sets",
                           "client %u is told of a SET that it never said", client);
        return;
    }
    struct topic_version version = {result.term, result.instance, result.n};
    if (set->is_told)
        fail_unless_forged(check->faults, world, "sets", "client %u is answered twice to SET %u",
                           client, number);
    set->is_told = true;
    set->told_ns = world->now_ns;
    set->removed = result.count;
    set->code = (enum error)result.code;
    check->done += result.code == ERROR_OK;
    check->unknown += result.code == ERROR_OUTCOME_UNKNOWN;
    check->not_done += was_refused(set);
    check->full += result.code == ERROR_LIMIT_REACHED;
    judge_answer(check, world, number, &result);
    if (set->is_remove)
        return;
    if (result.code == ERROR_OK)
        acknowledged(check, world, number, &version);
    else if (was_refused(set) && set->version.term != 0)
        fail_unless_forged(check->faults, world, "sets",
                           "SET %u of %s was done, and is answered %s", number, paths[set->path],
                           error_name(set->code));
}

static void row_take(struct check_sets *check, struct world *world, struct set_view *view,
                     const struct topic_row *row)
{
    uint32_t path = check_sets_find(row->path);
    struct topic_version version = {row->term, row->instance, row->n};
    if (path == CHECK_SETS_PATHS) {
        fail_unless_forged(check->faults, world, "sets", "there is a topic that no client made");
        return;
    }
    check_sets_seen(check, world, path, &version, row->value);
    view->versions[path] = version;
    if (row->policy != check_sets_policy(path))
        fail_unless_forged(check->faults, world, "sets",
                           "%s has another policy than it was made with", paths[path]);
}

/* Checks that a client that got OK finds its value, or a later one, at its node. */
static void judge_fetch(const struct check_sets *check, struct world *world,
                        const struct set_fetch *fetch, const struct set_view *view)
{
    const struct topic_version *found = &view->versions[fetch->path];
    bool is_gone = found->term == 0 && check->topics[fetch->path].may_end;
    if (!is_gone && topic_version_compare(found, &fetch->least) < 0)
        fail_unless_forged(check->faults, world, "sets",
                           "client %u has set %s to n %" PRIu64 ", and its node has n %" PRIu64,
                           fetch->client, paths[fetch->path], fetch->least.n, found->n);
}

static void fetched(struct check_sets *check, struct world *world, uint32_t client,
                    const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation;
    const struct set_fetch *fetch = &check->asked[number % CHECK_SETS_FETCHES];
    struct set_view view = {.round = check->round};
    struct span body = message->body;
    struct topic_row row;
    enum error error = ERROR_OK;
    if (number + CHECK_SETS_FETCHES <= check->fetches || fetch->client != client ||
        fetch->visit != check->clients->all[client].visit)
        return; /* long ago */
    while (schema_group_next(&topic_row_schema, &body, &row, &error))
        row_take(check, world, &view, &row);
    if (fetch->path < CHECK_SETS_PATHS)
        judge_fetch(check, world, fetch, &view);
    else
        check->views[check->clients->all[client].node] = view;
}

/* Its answers may be lost. */
static void lost_some(struct check_sets *check, uint32_t client)
{
    for (uint32_t i = 0; i < check->count; i++) {
        struct set *set = &check->sets[i];
        set->may_be_silent |= set->client == client;
    }
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    enum sim_clients_matter matter = sim_clients_matter(message->correlation);
    if (sim_clients_is_lossy(message))
        lost_some(state, client);
    if (message->kind == KIND_TOPIC && matter == MATTER_TOPIC)
        answered(state, world, client, message);
    else if (message->kind == KIND_TOPICS && matter == MATTER_TOPIC_FETCH)
        fetched(state, world, client, message);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

void check_sets_ask_all(struct check_sets *check, struct world *world)
{
    check->round++;
    check->round_ns = world->now_ns;
    for (uint32_t client = 0; client < check->clients->observers; client++)
        if (sim_clients_is_present(check->clients, world, client))
            fetch_say(check, world, client, check_sets_all,
                      (struct set_fetch){.client = client,
                                         .visit = check->clients->all[client].visit,
                                         .path = CHECK_SETS_PATHS});
}

static bool is_acknowledged(const struct set *set)
{
    return !set->is_remove && set->is_told && set->code == ERROR_OK && !set->is_lost;
}

/* An acknowledged SET must survive while its sequencer lives, and any single loss. */
static bool must_survive(const struct world *world, const struct set *set)
{
    return is_acknowledged(set) && (node_of(world, set->version.instance) != 32 ||
                                    (!set->was_isolated && world->losses - set->losses <= 1));
}

static bool is_on_disk(const struct world *world, const struct set *set)
{
    return is_acknowledged(set) && set->sequencer != 0 &&
           durability_has_synced(world, set->sequencer - 1, set->asked_ns);
}

static bool is_missing(const struct check_sets *check, const struct set_view *view,
                       const struct set *set)
{
    const struct topic_version *found = &view->versions[set->path];
    bool is_gone = found->term == 0 && check->topics[set->path].may_end;
    return !is_gone && topic_version_compare(found, &set->version) < 0;
}

static bool is_kept(const struct check_sets *check, const struct world *world,
                    const struct set_view *view, uint32_t path)
{
    for (uint32_t i = 0; i < check->count; i++) {
        const struct set *set = &check->sets[i];
        if (set->path == path && is_missing(check, view, set) &&
            (must_survive(world, set) || is_on_disk(world, set)))
            return false;
    }
    return true;
}

/* What ended unknown is over when that is said. So if the topic has its value, nothing that was
 * asked later was acknowledged, unless an isolated sequencer did so, or several nodes were lost
 * (I35). By default, a partition also keeps only one side's value, which need not be the newer. */
static bool is_ghost(const struct check_sets *check, const struct world *world,
                     const struct set_view *view, uint32_t path)
{
    uint32_t number = number_of(&check->topics[path], &view->versions[path]);
    const struct set *now = set_at(check, number);
    if (now == NULL || !now->is_told || now->code != ERROR_OUTCOME_UNKNOWN)
        return false;
    for (uint32_t i = number; i < check->count; i++) {
        const struct set *later = &check->sets[i];
        if (later->path == path && !later->was_alone && later->asked_ns > now->told_ns &&
            must_survive(world, later) &&
            !durability_were_partitioned(world, span_text(paths[path]), &now->version,
                                         &later->version))
            return true;
    }
    return false;
}

static bool has_changed(const struct set *set)
{
    return set->is_told && set->code == ERROR_OK && (!set->is_remove || set->removed > 0);
}

/* Returns the latest time at which the change can have taken effect. */
static uint64_t done_by_ns(const struct set *set)
{
    return set != NULL && set->is_told && set->code == ERROR_OK ? set->told_ns : UINT64_MAX;
}

/* Returns the latest time at which the topic can have got the value that it has, or have ended. */
static uint64_t changed_by_ns(const struct check_sets *check, const struct set_view *view,
                              uint32_t path)
{
    uint64_t latest_ns = 0;
    if (view->versions[path].term != 0)
        return done_by_ns(set_at(check, number_of(&check->topics[path], &view->versions[path])));
    for (uint32_t i = 0; i < check->count; i++) {
        const struct set *set = &check->sets[i];
        if (set->path != path || (!set->is_remove && was_refused(set)))
            continue;
        if (set->goes_with_session)
            return UINT64_MAX;
        if (set->is_remove && done_by_ns(set) > latest_ns)
            latest_ns = done_by_ns(set);
    }
    return latest_ns;
}

/* Returns whether the topic's state precedes an acknowledged change, by version or in real time. */
static bool is_undone(const struct check_sets *check, const struct set_view *view,
                      const struct set *set, uint64_t changed_ns)
{
    return changed_ns < set->asked_ns || (!set->is_remove && is_missing(check, view, set));
}

static enum waiver waiver_of(const struct world *world, const struct set *set)
{
    struct span path = span_text(paths[set->path]);
    return set->is_remove ? durability_removal_waiver(world, path, set->asked_ns, set->told_ns)
                          : durability_waiver(world, DURABILITY_VALUE, path, &set->version);
}

static bool has_forbidden_loss(const struct check_sets *check, struct world *world,
                               const struct set_view *view, uint32_t path)
{
    uint64_t changed_ns = changed_by_ns(check, view, path);
    for (uint32_t i = 0; i < check->count; i++) {
        const struct set *set = &check->sets[i];
        if (set->path != path || !has_changed(set) || !is_undone(check, view, set, changed_ns))
            continue;
        world_note(
            world, "change %u of client %u is undone: asked at %.3f, version %" PRIu64 ".%" PRIu64,
            i + 1, set->client, (double)set->asked_ns / 1e9, set->version.term, set->version.n);
        if (waiver_of(world, set) == WAIVER_NONE)
            return true;
    }
    return false;
}

/* What is wrong with the topic as that node has it; NULL: nothing. */
static const char *fault_of(const struct check_sets *check, struct world *world,
                            const struct set_view *view, uint32_t path)
{
    if (!is_kept(check, world, view, path))
        return "behind what was acknowledged";
    if (has_forbidden_loss(check, world, view, path))
        return "as it was before an acknowledged change";
    return is_ghost(check, world, view, path)
               ? "by a SET that ended unknown before another one was asked and acknowledged"
               : NULL;
}

static const struct set_view *first_view(const struct check_sets *check)
{
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        const struct set_view *view = &check->views[client];
        if (check->round != 0 && view->round == check->round)
            return view;
    }
    return NULL;
}

const struct topic_version *check_sets_now(const struct check_sets *check, uint32_t path)
{
    const struct set_view *view = first_view(check);
    return view == NULL || view->versions[path].term == 0 ? NULL : &view->versions[path];
}

/* A change counts when it is first looked for, and once more if it is lost later. */
static void count_obligations(struct check_sets *check, const struct world *world,
                              const struct set_view *view, uint32_t path)
{
    uint64_t changed_ns = changed_by_ns(check, view, path);
    for (uint32_t i = 0; i < check->count; i++) {
        struct set *set = &check->sets[i];
        if (set->path != path || !has_changed(set) || set->is_excused ||
            set->told_ns >= check->round_ns)
            continue;
        set->is_excused = is_undone(check, view, set, changed_ns);
        if (set->is_excused || !set->is_counted)
            durability_count(world, waiver_of(world, set), !set->is_excused);
        set->is_counted = true;
    }
}

void check_sets_count_lost(struct check_sets *check, const struct world *world)
{
    const struct set_view *view = first_view(check);
    uint32_t copies = 0;
    for (uint32_t path = 0; view != NULL && path < CHECK_SETS_PATHS; path++)
        count_obligations(check, world, view, path);
    for (uint32_t client = 0; client < check->clients->observers; client++)
        copies += check->views[client].round == check->round;
    for (uint32_t i = 0; view != NULL && i < check->count; i++) {
        struct set *set = &check->sets[i];
        if (!is_acknowledged(set))
            continue;
        set->is_lost = is_missing(check, view, set);
        check->lost += set->is_lost;
        if (view->versions[set->path].term != 0 && copies > 1)
            set->losses = world->losses; /* it survives the next single loss again */
    }
}

static const char *unanswered(const struct check_sets *check, const struct world *world, char *line,
                              size_t bytes)
{
    for (uint32_t i = 0; i < check->count; i++) {
        const struct set *set = &check->sets[i];
        if (set->is_told || set->may_be_silent ||
            check->clients->all[set->client].visit != set->visit ||
            !sim_clients_is_present(check->clients, world, set->client))
            continue;
        snprintf(line, bytes, "client %u has no answer to SET %u", set->client, i + 1);
        return line;
    }
    return NULL;
}

const char *check_sets_difference(struct check_sets *check, struct world *world)
{
    static char line[160];
    const struct set_view *first = first_view(check);
    for (uint32_t node = 0; node < check->clients->observers; node++) {
        const struct set_view *view = &check->views[node];
        if (!sim_clients_is_present(check->clients, world, node))
            continue;
        if (first == NULL || view->round != check->round) {
            snprintf(line, sizeof line, "%s is asked for all topics, and does not answer",
                     world->nodes[node].name);
            return line;
        }
        for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++) {
            const char *fault = fault_of(check, world, view, path);
            if (!is_same(&view->versions[path], &first->versions[path]))
                fault = "not as others have it";
            if (fault == NULL)
                continue;
            snprintf(line, sizeof line, "%s has %s at %" PRIu64 ".%" PRIu64 ", %s",
                     world->nodes[node].name, paths[path], view->versions[path].term,
                     view->versions[path].n, fault);
            return line;
        }
    }
    return unanswered(check, world, line, sizeof line);
}
