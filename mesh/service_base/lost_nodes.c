/* lost_nodes.c - a small table, searched linearly.
 *
 * (L1) An instance has at most one record, and no record has the name of a member.
 * (L2) For one instance, ENDED always wins over EXPECTED. Otherwise the higher incarnation wins,
 *      and then REMOVED. A removal therefore covers one absence, and not the next one.
 * (L3) A report of a known absence does not change its window. A record outlives its window, so
 *      that a member whose clock is ahead cannot start it again. */
#include "mesh/service_base/lost_nodes.h"

#include "mesh/service_base/last_members.h"
#include "mesh/topics/retained_values.h"
#include "mesh/topics/topics.h"

/* A node that refuses connections is declared dead well within this time. An older refusal had
 * another cause, such as a proxy's restart. */
#define REFUSAL_NS (10000 * MS_NS)

#define HOUR_NS (3600000 * MS_NS)

static uint64_t window_ns(const struct service_env *env)
{
    return env->context->config->hint_window_ms * MS_NS;
}

static uint64_t age_ns(const struct service_env *env, const struct lost_node *lost)
{
    return env->context->now_ns - lost->lost_ns + lost->age_ns;
}

static uint64_t left_ns(const struct service_env *env, const struct lost_node *lost)
{
    if (lost == NULL || lost->state != LOST_EXPECTED || age_ns(env, lost) >= window_ns(env))
        return 0;
    return window_ns(env) - age_ns(env, lost);
}

/* A removal must outlast the tombstones of all members, which did not see the loss at one time. */
static bool is_obsolete(const struct service_env *env, const struct lost_node *lost)
{
    if (lost_node_is_absent(lost) &&
        side_roster_has(&env->lost_nodes->roster, peers_name(&lost->node)))
        return false; /* a joiner needs it, however old it is */
    bool has_tombstone = lost->source == LOST_WITNESSED || lost->state == LOST_REMOVED;
    uint64_t tombstone_ns = (env->context->config->gossip.tombstone_h + 1) * HOUR_NS;
    return age_ns(env, lost) >= 2 * window_ns(env) &&
           (!has_tombstone || age_ns(env, lost) >= tombstone_ns);
}

/* ---- the table ---- */

struct lost_node *lost_nodes_find(const struct service_env *env, uint64_t instance)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (env->lost_nodes->all[i].node.instance == instance)
            return &env->lost_nodes->all[i];
    }
    return NULL;
}

void lost_nodes_review_at(const struct service_env *env, uint64_t at_ns)
{
    struct deadline *review = &env->lost_nodes->review;
    if (!timer_wheel_is_set(review) || review->at_ns > at_ns)
        timer_wheel_set(env->context->deadlines, review, at_ns);
}

static void note_change(const struct service_env *env)
{
    env->lost_nodes->changes++;
    lost_nodes_review_at(env, env->context->now_ns);
}

static void delete_record(const struct service_env *env, struct lost_node *lost)
{
    *lost = env->lost_nodes->all[--env->lost_nodes->count];
    note_change(env);
}

/* Returns the oldest record, and if possible one of a node that is not expected. NULL: none. */
static struct lost_node *find_victim(const struct service_env *env)
{
    struct lost_node *victim = NULL;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (victim == NULL || left_ns(env, lost) < left_ns(env, victim) ||
            (left_ns(env, lost) == left_ns(env, victim) && lost->lost_ns < victim->lost_ns))
            victim = lost;
    }
    return victim;
}

static void report_forgotten(const struct service_env *env, const struct lost_node *lost)
{
    count(env->context, COUNTER_nodes_forgotten);
    outbox_notice(env->context->outbox, NOTICE_NODE_FORGOTTEN, NULL,
                  (struct span[3]){peers_name(&lost->node)});
}

/* Adds a record, or replaces that of its instance. In a full table, only a witnessed loss displaces
 * an expected node. Reports would otherwise displace each other again at every review. */
static void store_record(const struct service_env *env, const struct lost_node *record)
{
    struct lost_nodes *table = env->lost_nodes;
    struct lost_node *lost = lost_nodes_find(env, record->node.instance);
    bool is_witnessed = record->source == LOST_WITNESSED;
    if (lost == NULL && table->count < LOST_NODES_MAX &&
        MEMORY_GROW(&env->context->memory, MEMORY_MEMBERS, table->all, table->count,
                    &table->capacity, 4)) {
        lost = &table->all[table->count++];
    } else if (lost == NULL) {
        lost = find_victim(env);
        if (lost == NULL ||
            (!is_witnessed && (left_ns(env, lost) > 0 || left_ns(env, record) == 0))) {
            if (record->source != LOST_LEARNED && left_ns(env, record) > 0)
                report_forgotten(env, record); /* a member's report is offered again */
            return;
        }
        if (left_ns(env, lost) > 0)
            report_forgotten(env, lost);
    }
    *lost = *record;
    note_change(env);
}

void lost_nodes_expire(const struct service_env *env)
{
    bool keeps_absent = topics_is_on_smaller_side(env->topics);
    for (uint32_t i = env->lost_nodes->count; i-- > 0;) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (is_obsolete(env, lost) && !(keeps_absent && lost_node_is_absent(lost)))
            delete_record(env, lost);
    }
    if (env->lost_nodes->count == 0)
        lost_nodes_clear(env);
}

void lost_nodes_clear(const struct service_env *env)
{
    struct lost_nodes *table = env->lost_nodes;
    memory_free(&env->context->memory, MEMORY_MEMBERS, table->all,
                table->capacity * sizeof *table->all);
    table->all = NULL;
    table->count = table->capacity = 0;
}

/* ---- what this node sees ---- */

static void note_stop(const struct service_env *env, struct lost_node *lost)
{
    if (!lost->has_stopped)
        note_change(env);
    lost->has_stopped = true;
}

bool lost_nodes_is_port_vacant(const struct service_env *env, const struct node *node)
{
    const struct mesh_config *config = env->context->config;
    return config->is_port_vacant != NULL && node->gossip_address[0] != '\0' &&
           config->is_port_vacant(config->owner, node->gossip_address);
}

void lost_nodes_probe_ports(const struct service_env *env)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost_node_is_absent(lost) && lost_nodes_is_port_vacant(env, &lost->node))
            note_stop(env, lost);
    }
}

void lost_nodes_recall(const struct service_env *env, uint64_t instance, struct span address,
                       bool has_stopped, bool saw_leave)
{
    struct lost_node *lost = lost_nodes_find(env, instance);
    if (lost == NULL)
        return;
    lost->saw_leave = saw_leave;
    env->lost_nodes->changes += saw_leave;
    if (lost->node.gossip_address[0] == '\0')
        peers_set_address(&lost->node, address);
    if (has_stopped)
        note_stop(env, lost);
}

static const struct node *with_lower_name(const struct node *node, const struct node *other)
{
    return span_compare(peers_name(other), peers_name(node)) < 0 ? other : node;
}

/* Returns whether the roster has absent nodes, and its members are not the larger side. */
static bool is_outvoted(const struct service_env *env)
{
    const struct lost_nodes *table = env->lost_nodes;
    const struct node *first = nullptr;
    uint32_t members = 0, absent = 0;
    if (table->roster.count == 0)
        return false;
    for (const struct node *node = nullptr; (node = peers_next(env->peers, node)) != nullptr;) {
        if (!side_roster_has(&table->roster, peers_name(node)))
            continue;
        members++;
        first = first == nullptr ? node : with_lower_name(first, node);
    }
    bool breaks_tie = first != nullptr;
    for (uint32_t i = 0; i < table->count; i++) {
        const struct lost_node *lost = &table->all[i];
        if (!lost_node_is_absent(lost) || !side_roster_has(&table->roster, peers_name(&lost->node)))
            continue;
        absent++;
        breaks_tie = breaks_tie && with_lower_name(first, &lost->node) == first;
    }
    return absent > 0 && members + breaks_tie <= absent;
}

static void add_to_roster(const struct service_env *env, const struct node *node)
{
    side_roster_add(&env->lost_nodes->roster, &env->context->memory,
                    side_roster_hash(peers_name(node)));
}

/* A member that is still starting may have joined after the partition began, and the absent nodes
 * no longer count one that they saw stop. has_just_opened: this node has seen neither. */
static void begin_roster(const struct service_env *env, bool has_just_opened)
{
    const struct lost_nodes *table = env->lost_nodes;
    uint64_t divided_ns = 0;
    for (const struct node *node = nullptr; (node = peers_next(env->peers, node)) != nullptr;) {
        if (has_just_opened || node->instance == env->context->instance ||
            retained_values_has_log(env->topics, node->instance, 1))
            add_to_roster(env, node);
    }
    for (uint32_t i = 0; i < table->count; i++) {
        const struct lost_node *lost = &table->all[i];
        if (lost_node_is_absent(lost) && lost->source == LOST_WITNESSED &&
            lost->lost_ns > divided_ns)
            divided_ns = lost->lost_ns;
    }
    for (uint32_t i = 0; i < table->count; i++) {
        const struct lost_node *lost = &table->all[i];
        if (lost_node_is_absent(lost) || (lost->has_stopped && lost->lost_ns >= divided_ns))
            add_to_roster(env, &lost->node);
    }
    lost_nodes_review_at(env, env->context->now_ns);
}

static void update_roster(const struct service_env *env)
{
    struct side_roster *roster = &env->lost_nodes->roster;
    bool has_just_opened = roster->ready_ns == 0;
    if (env->last_members->state == LAST_MEMBERS_RESTORED) /* this node is starting */
        return;
    if (has_just_opened)
        roster->ready_ns = env->context->now_ns;
    if (!topics_is_on_smaller_side(env->topics))
        side_roster_clear(roster, &env->context->memory);
    else if (roster->count == 0)
        begin_roster(env, has_just_opened);
}

void lost_nodes_publish(const struct service_env *env)
{
    struct lost_nodes *table = env->lost_nodes;
    const struct node *first = peers_next(env->peers, NULL);
    uint64_t absent[LOST_NODES_MAX] MEMORY_UNINITIALIZED;
    uint32_t absent_count = 0;
    bool is_discounted = is_outvoted(env);
    table->published = table->changes;
    for (const struct node *node = first; (node = peers_next(env->peers, node)) != NULL;)
        first = with_lower_name(first, node);
    for (uint32_t i = 0; i < table->count; i++) {
        if (!lost_node_is_absent(&table->all[i]))
            continue;
        absent[absent_count++] = table->all[i].node.instance;
        first = with_lower_name(first, &table->all[i].node);
        is_discounted = is_discounted || table->all[i].saw_leave;
    }
    topics_set_absent(env->topics, absent, absent_count, is_discounted ? 0 : first->instance);
    update_roster(env);
}

void lost_nodes_gone(const struct service_env *env, uint64_t instance, uint64_t incarnation,
                     bool has_stopped, bool keeps_file)
{
    bool is_permanent = has_stopped && !keeps_file;
    const struct node *node = peers_find(env->peers, instance);
    struct lost_node *lost = lost_nodes_find(env, instance);
    uint64_t now_ns = env->context->now_ns;
    if (has_stopped && lost != NULL)
        note_stop(env, lost);
    if (is_permanent && lost != NULL) {
        lost->state = LOST_ENDED;
        lost->source = LOST_LEARNED;
        note_change(env);
    }
    if (node == NULL || instance == env->context->instance)
        return;
    env->lost_nodes->is_unreplaced = env->lost_nodes->is_unreplaced || !has_stopped;
    if (!has_stopped)
        env->lost_nodes->declared_ns = now_ns;
    bool is_refusing = node->refused_ns != 0 && now_ns - node->refused_ns < REFUSAL_NS;
    const struct lost_node record = {
        .node = *node,
        .state = is_permanent ? LOST_ENDED : LOST_EXPECTED,
        .source = is_permanent ? LOST_LEARNED : LOST_WITNESSED,
        .incarnation = incarnation,
        .lost_ms = shared_clock_ms(env->context),
        .lost_ns = now_ns,
        .evidence = is_refusing ? LOST_REFUSING : LOST_SILENT,
        .has_stopped = has_stopped || lost_nodes_is_port_vacant(env, node),
    };
    env->lost_nodes->changes++;
    store_record(env, &record);
}

void lost_nodes_returned(const struct service_env *env, uint64_t instance)
{
    struct lost_nodes *table = env->lost_nodes;
    struct node *node = peers_find(env->peers, instance);
    table->is_unreplaced = false;
    table->changes++;
    for (uint32_t i = table->count; node != NULL && i-- > 0;) {
        struct lost_node *lost = &table->all[i];
        bool is_same = lost->node.instance == instance;
        if (is_same && lost->state != LOST_ENDED && lost->source != LOST_FILE_MEMBER)
            table->returned_ns = node->returned_ns = env->context->now_ns;
        if (is_same || span_equal(peers_name(&lost->node), peers_name(node)))
            delete_record(env, lost);
    }
    /* The reports in its shard may count again, and it may have missed a loss. */
    if (table->is_shared || table->count > 0)
        lost_nodes_review_at(env, env->context->now_ns);
}

void lost_nodes_refused(const struct service_env *env, uint64_t instance)
{
    struct node *node = peers_find(env->peers, instance);
    struct lost_node *lost = lost_nodes_find(env, instance);
    if (node != NULL)
        node->refused_ns = env->context->now_ns;
    if (lost != NULL)
        lost->evidence = LOST_REFUSING;
}

bool lost_nodes_remove(const struct service_env *env, struct span name, bool is_dry,
                       bool *is_changed)
{
    bool is_found = false;
    *is_changed = false;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (!span_equal(peers_name(&lost->node), name))
            continue;
        is_found = true;
        if (is_dry || lost->state == LOST_REMOVED)
            continue;
        lost->state = LOST_REMOVED;
        lost->source = lost->source == LOST_WITNESSED ? LOST_WITNESSED : LOST_LEARNED;
        *is_changed = true;
        note_change(env);
    }
    if (*is_changed && lost_nodes_first_expected(env) == 0)
        env->lost_nodes->is_unreplaced = false;
    return is_found;
}

/* ---- what it learns from others ---- */

static struct lost_node record_of(const struct service_env *env, const struct lost_report *report,
                                  enum lost_source source)
{
    struct context *context = env->context;
    struct lost_node record = {
        .node = {.instance = report->instance, .name_bytes = (uint8_t)report->name.bytes},
        .state = report->state,
        .source = source,
        .incarnation = report->incarnation,
        .lost_ms =
            report->lost_ms < shared_clock_ms(context) ? report->lost_ms : shared_clock_ms(context),
        .evidence = report->evidence,
        .has_stopped = report->has_stopped,
    };
    uint64_t ago_ms = shared_clock_ms(context) - record.lost_ms;
    uint64_t ago_ns = ago_ms < INT64_MAX / MS_NS ? ago_ms * MS_NS : INT64_MAX;
    memcpy(record.node.name, report->name.data, report->name.bytes);
    record.lost_ns = ago_ns < context->now_ns ? context->now_ns - ago_ns : 1;
    record.age_ns = ago_ns - (context->now_ns - record.lost_ns);
    return record;
}

/* Incarnations start over when all nodes restart, and clocks differ, so both must agree. */
static bool is_successor(const struct lost_node *later, const struct lost_node *earlier)
{
    return later->node.instance != earlier->node.instance &&
           later->incarnation > earlier->incarnation && later->lost_ms > earlier->lost_ms &&
           span_equal(peers_name(&later->node), peers_name(&earlier->node));
}

/* (L2) */
static bool is_newer(const struct lost_node *record, const struct lost_node *known)
{
    if (known->source > LOST_LEARNED)
        return true;
    if (record->state == LOST_ENDED ||
        (known->state == LOST_ENDED && record->state == LOST_EXPECTED))
        return known->state == LOST_EXPECTED;
    if (record->incarnation != known->incarnation)
        return record->incarnation > known->incarnation;
    return record->state == LOST_REMOVED && known->state != LOST_REMOVED;
}

void lost_nodes_merge(const struct service_env *env, const struct lost_report *report,
                      enum lost_source source)
{
    struct lost_node record = record_of(env, report, source);
    struct lost_node *known = lost_nodes_find(env, report->instance);
    if (known != NULL && known->source == LOST_LEARNED &&
        known->incarnation == record.incarnation && known->evidence < record.evidence)
        known->evidence = record.evidence;
    if (known != NULL && record.has_stopped)
        note_stop(env, known);
    record.has_stopped = known != NULL ? known->has_stopped : record.has_stopped;
    if ((known != NULL && !is_newer(&record, known)) || is_obsolete(env, &record) ||
        peers_find(env->peers, report->instance) != NULL ||
        peers_named(env->peers, report->name) != NULL)
        return;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        struct lost_node *other = &env->lost_nodes->all[i];
        if (record.state == LOST_EXPECTED && is_successor(other, &record))
            record.state = LOST_ENDED;
        if (other->state == LOST_EXPECTED && is_successor(&record, other))
            other->state = LOST_ENDED;
    }
    if (known != NULL && known->source == LOST_WITNESSED) {
        struct lost_node merged = record.lost_ns > known->lost_ns ? record : *known;
        merged.node = known->node;
        merged.source = LOST_WITNESSED;
        merged.state = record.state;
        merged.incarnation = record.incarnation;
        merged.evidence = known->evidence;
        merged.has_stopped = known->has_stopped;
        record = merged;
    }
    store_record(env, &record);
}

void lost_nodes_forget_learned(const struct service_env *env)
{
    for (uint32_t i = env->lost_nodes->count; i-- > 0;) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->source == LOST_LEARNED && lost->state == LOST_EXPECTED)
            delete_record(env, lost);
    }
    note_change(env);
}

void lost_nodes_settle(const struct service_env *env, bool is_file_outdated)
{
    for (uint32_t i = env->lost_nodes->count; i-- > 0;) {
        struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->source != LOST_FILE_ABSENT && lost->source != LOST_FILE_MEMBER)
            continue;
        lost->source = LOST_LEARNED;
        note_change(env);
        if (is_file_outdated)
            delete_record(env, lost);
    }
}

static void add_unnamed(const struct service_env *env, uint64_t instance)
{
    char name[2 * sizeof instance + 1] = "";
    for (size_t i = 0; i < sizeof name - 1; i++)
        name[i] = "0123456789abcdef"[instance >> (60 - 4 * i) & 15];
    const struct lost_report report = {.instance = instance,
                                       .lost_ms = shared_clock_ms(env->context),
                                       .state = LOST_EXPECTED,
                                       .name = span_text(name)};
    if (instance != 0 && lost_nodes_find(env, instance) == NULL)
        lost_nodes_merge(env, &report, LOST_UNNAMED);
}

void lost_nodes_restore(const struct service_env *env, uint64_t instance)
{
    if (!env->lost_nodes->has_file_list)
        add_unnamed(env, instance);
}

void lost_nodes_forget_restored(const struct service_env *env, uint64_t instance)
{
    struct lost_node *lost = lost_nodes_find(env, instance);
    if (lost != NULL && lost->source == LOST_UNNAMED)
        delete_record(env, lost);
}

/* ---- queries ---- */

bool lost_nodes_is_expected(const struct service_env *env, const struct lost_node *lost)
{
    return left_ns(env, lost) > 0 && lost->source != LOST_FILE_MEMBER;
}

bool lost_nodes_is_recent(const struct service_env *env, const struct lost_node *lost)
{
    return age_ns(env, lost) < env->context->config->session_reconnect_ms * MS_NS;
}

bool lost_nodes_is_silent(const struct service_env *env, const struct lost_node *lost)
{
    return lost_node_is_presumed_running(lost) && lost_nodes_is_recent(env, lost);
}

bool lost_nodes_any_since(const struct service_env *env, uint64_t lost_ns, uint64_t returned_ns)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->lost_ns > lost_ns && lost->state != LOST_ENDED)
            return true;
    }
    /* The inputs of one loop iteration share a clock reading, so an equal time may be later. */
    return env->lost_nodes->returned_ns != 0 && env->lost_nodes->returned_ns >= returned_ns;
}

bool lost_nodes_may_return(const struct service_env *env, uint64_t instance)
{
    return lost_nodes_is_expected(env, lost_nodes_find(env, instance));
}

uint64_t lost_nodes_left_ms(const struct service_env *env, uint64_t instance)
{
    const struct lost_node *lost = lost_nodes_find(env, instance);
    uint64_t left_ms = lost_nodes_is_expected(env, lost) ? left_ns(env, lost) / MS_NS : 0;
    return left_ms < UINT32_MAX ? left_ms : UINT32_MAX;
}

bool lost_nodes_outnumber_members(const struct service_env *env)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        count += lost->evidence != LOST_UNJUDGED && lost_nodes_is_expected(env, lost);
    }
    return count > env->peers->count;
}

uint32_t lost_nodes_count_absent(const struct service_env *env)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++)
        count += lost_node_is_absent(&env->lost_nodes->all[i]);
    return count;
}

bool lost_nodes_any_may_return(const struct service_env *env, uint64_t since_ns)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->lost_ns >= since_ns && lost_nodes_is_expected(env, lost))
            return true;
    }
    return false;
}

uint64_t lost_nodes_first_expected(const struct service_env *env)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (left_ns(env, &env->lost_nodes->all[i]) > 0)
            return env->lost_nodes->all[i].node.instance;
    }
    return 0;
}

uint64_t lost_nodes_given_up_ms(const struct service_env *env)
{
    uint64_t least_ns = UINT64_MAX;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->state == LOST_EXPECTED && left_ns(env, lost) == 0 && age_ns(env, lost) < least_ns)
            least_ns = age_ns(env, lost);
    }
    return least_ns == UINT64_MAX
               ? 0
               : shared_clock_ms(env->context) - (least_ns - window_ns(env)) / MS_NS;
}

bool lost_nodes_is_removed(const struct service_env *env, uint64_t instance)
{
    const struct lost_node *lost = lost_nodes_find(env, instance);
    return lost != NULL && lost->state == LOST_REMOVED;
}
