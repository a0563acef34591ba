/* link_survey.c - polls the members about their links, for a node whose own are broken. The reports
 * form a graph, in which the deputy looks for a majority clique.
 *
 * Each member of such a clique reaches at least half of the others, so it cannot be told to step
 * out itself, however many nodes ask at once. */
#include "mesh/loop/link_survey.h"

#include "mesh/loop/core.h"
#include "mesh/membership/link_health.h"
#include "mesh/membership/member_links.h"
#include "proto/kind.h"

enum {
    POLL_MS = 800,   /* nodes ask once a second, and share the polls */
    FRESH_MS = 2500, /* so a member may miss one poll */
    KEPT_MS = 5000,
};

static_assert((int)FULL_MESH_MAX <= (int)SURVEY_MEMBERS_MAX, "a report can list all members");

struct report {
    uint64_t instance;
    uint64_t polled_ns;                       /* of the poll that it answers; 0: none has come */
    uint8_t reaches[(FULL_MESH_MAX + 7) / 8]; /* bits, by index in the table */
    bool is_ready;
};

struct survey_table {
    struct deadline expiry;
    uint64_t changes; /* of lost_nodes.h, when the rows were made */
    uint64_t polled_ns;
    uint32_t count;
    struct report rows[FULL_MESH_MAX]; /* by instance */
};

void link_survey_send(struct link *link, uint64_t correlation, const struct link_survey *fields)
{
    const struct outgoing message = {.kind = KIND_LINK_SURVEY,
                                     .correlation = correlation,
                                     .schema = &link_survey_schema,
                                     .fields = fields};
    if (link != NULL)
        (void)send_queue_send(&link->gossip, &message); /* the exchange is repeated */
}

/* Answers on the incoming connection, which may be the only one that works. */
static void send_reply(const struct context *context, const struct survey_origin *origin,
                       const struct link_survey *fields)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MAX,
                                      .channel = CHANNEL_GOSSIP,
                                      .mesh = context->mesh_hash,
                                      .sender = context->instance,
                                      .receiver = origin->sender,
                                      .sequence = 1};
    const struct outgoing message = {.kind = KIND_LINK_SURVEY,
                                     .correlation = origin->correlation,
                                     .schema = &link_survey_schema,
                                     .fields = fields};
    (void)outbox_reply(context->outbox, CHANNEL_GOSSIP, origin->connection, &envelope, &message);
}

bool link_survey_lists(struct span members, uint64_t instance)
{
    struct reader reader;
    for (reader_init(&reader, members); reader.left >= sizeof instance;) {
        if (reader_u64(&reader) == instance)
            return true;
    }
    return false;
}

/* ---- every member ---- */

static bool is_serving(const struct mesh *mesh)
{
    return mesh->stage == MESH_READY && topics_has_min_members(mesh->topics) &&
           !disk_sync_is_failing(&mesh->context);
}

/* Lists the verified links, and tests all for the next report. */
static struct link_survey make_report(struct mesh *mesh, uint8_t list[SURVEY_BYTES_MAX])
{
    const struct peers *peers = &mesh->services->peers;
    struct writer writer;
    writer_init(&writer, list, SURVEY_BYTES_MAX);
    for (const struct node *node = peers_next(peers, NULL);
         is_serving(mesh) && writer.left > 0 && (node = peers_next(peers, node)) != NULL;) {
        if (link_health_of(mesh->membership, node->instance) == LINK_VERIFIED)
            writer_u64(&writer, node->instance);
        link_health_test(mesh->membership, node->instance);
    }
    return (struct link_survey){.op = SURVEY_REPORT,
                                .is_ready = mesh->stage == MESH_READY,
                                .members = span_of(list, SURVEY_BYTES_MAX - writer.left)};
}

/* Answers twice: the reply shows that this node serves, and its copy that it can connect back. */
static void answer_trial(struct mesh *mesh, const struct survey_origin *origin, struct span targets)
{
    uint8_t list[SURVEY_BYTES_MAX];
    struct writer writer;
    struct reader reader;
    writer_init(&writer, list, sizeof list);
    for (reader_init(&reader, targets); reader.left >= sizeof(uint64_t);) {
        uint64_t instance = reader_u64(&reader);
        if (peers_find(&mesh->services->peers, instance) != NULL)
            writer_u64(&writer, instance);
    }
    const struct link_survey answer = {.op = SURVEY_TRIED,
                                       .is_ready = is_serving(mesh),
                                       .count = topics_serving_members(mesh->topics),
                                       .members = span_of(list, sizeof list - writer.left)};
    struct link *link = member_links_trial(mesh->membership, origin->sender, origin->correlation);
    if (link == NULL)
        return;
    send_reply(&mesh->context, origin, &answer);
    link_survey_send(link, origin->correlation, &answer);
}

/* ---- the deputy's table ---- */

void link_survey_clear(struct mesh *mesh)
{
    if (mesh->survey == NULL)
        return;
    timer_wheel_cancel(mesh->context.deadlines, &mesh->survey->expiry);
    memory_free(&mesh->context.memory, MEMORY_MEMBERS, mesh->survey, sizeof *mesh->survey);
    mesh->survey = NULL;
}

static void expire_table(struct deadline *due)
{
    link_survey_clear(due->owner);
}

/* Returns the member's index, or the number of rows if it has none. */
static uint32_t find_row(const struct survey_table *table, uint64_t instance)
{
    uint32_t low = 0, high = table->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (table->rows[middle].instance == instance)
            return middle;
        if (table->rows[middle].instance < instance)
            low = middle + 1;
        else
            high = middle;
    }
    return table->count;
}

/* Makes sure that the table has a row for each member. Returns false without memory. */
static bool prepare_table(struct mesh *mesh)
{
    if (mesh->survey != NULL && mesh->survey->changes == mesh->services->lost_nodes.changes)
        return true;
    link_survey_clear(mesh);
    struct survey_table *table = memory_new(&mesh->context.memory, MEMORY_MEMBERS, sizeof *table);
    if (table == NULL)
        return false;
    table->expiry = deadline_make(expire_table, mesh);
    table->changes = mesh->services->lost_nodes.changes;
    for (const struct node *node = NULL;
         (node = peers_next(&mesh->services->peers, node)) != NULL;) {
        uint32_t at = table->count++;
        for (; at > 0 && table->rows[at - 1].instance > node->instance; at--)
            table->rows[at].instance = table->rows[at - 1].instance;
        table->rows[at].instance = node->instance;
    }
    mesh->survey = table;
    return true;
}

static void store_report(struct survey_table *table, uint64_t sender, uint64_t polled_ns,
                         const struct link_survey *fields)
{
    uint32_t index = find_row(table, sender);
    struct reader reader;
    if (index == table->count || polled_ns > table->polled_ns)
        return;
    struct report *row = &table->rows[index];
    *row =
        (struct report){.instance = sender, .polled_ns = polled_ns, .is_ready = fields->is_ready};
    for (reader_init(&reader, fields->members); reader.left >= sizeof(uint64_t);) {
        uint32_t other = find_row(table, reader_u64(&reader));
        if (other < table->count)
            row->reaches[other / 8] |= (uint8_t)(1U << other % 8);
    }
}

static void poll_members(struct mesh *mesh)
{
    struct context *context = &mesh->context;
    struct survey_table *table = mesh->survey;
    uint8_t list[SURVEY_BYTES_MAX];
    context_set_timer(context, &table->expiry, KEPT_MS * MS_NS);
    if (context->now_ns - table->polled_ns < POLL_MS * MS_NS)
        return;
    table->polled_ns = context->now_ns;
    for (uint32_t i = 0; i < table->count; i++)
        link_survey_send(links_of_instance(context->links, table->rows[i].instance),
                         context->now_ns, &(struct link_survey){.op = SURVEY_POLL});
    const struct link_survey own = make_report(mesh, list);
    store_report(table, context->instance, context->now_ns, &own);
}

/* ---- the verdict ---- */

static bool has_verified(const struct survey_table *table, uint32_t from, uint32_t to)
{
    return (table->rows[from].reaches[to / 8] >> to % 8 & 1) != 0;
}

static bool are_apart(const struct survey_table *table, uint32_t one, uint32_t other)
{
    return one != other && !(has_verified(table, one, other) && has_verified(table, other, one));
}

/* Drops the candidate with the most missing links until none is missing, and returns how many are
 * left. This greedy search can miss a clique, in which case nobody steps out. O(members^2). */
static uint32_t reduce_to_clique(const struct survey_table *table, uint32_t *candidates,
                                 uint32_t count)
{
    uint32_t missing[FULL_MESH_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < count; j++)
            missing[i] += are_apart(table, candidates[i], candidates[j]);
    }
    for (; count > 0; count--) {
        uint32_t worst = 0;
        for (uint32_t i = 1; i < count; i++)
            worst = missing[i] > missing[worst] ? i : worst;
        if (missing[worst] == 0)
            break;
        for (uint32_t i = 0; i < count; i++)
            missing[i] -= are_apart(table, candidates[i], candidates[worst]);
        candidates[worst] = candidates[count - 1];
        missing[worst] = missing[count - 1];
    }
    return count;
}

/* Counts the nodes that may be ready although they are no members here: those that the asking node
 * reaches, and those that have just fallen silent. */
static uint32_t count_outsiders(const struct mesh *mesh, struct span reached)
{
    const struct service_env *env = &mesh->services->env;
    struct reader reader;
    uint32_t count = 0;
    for (reader_init(&reader, reached); reader.left >= sizeof(uint64_t);)
        count += peers_find(env->peers, reader_u64(&reader)) == NULL;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        count +=
            lost_nodes_is_silent(env, lost) && !link_survey_lists(reached, lost->node.instance);
    }
    return count;
}

/* Returns the size of the majority that works without the asking node, or 0 if it must stay. A link
 * counts as broken only if both ends agree. */
static uint32_t judge_node(struct mesh *mesh, uint32_t asker, struct span reached,
                           struct writer *witnesses)
{
    const struct survey_table *table = mesh->survey;
    uint32_t candidates[FULL_MESH_MAX], count = 0, broken = 0;
    uint32_t others = count_outsiders(mesh, reached);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct report *row = &table->rows[i];
        bool is_fresh =
            row->polled_ns != 0 && mesh->context.now_ns - row->polled_ns < FRESH_MS * MS_NS;
        if (i == asker ||
            !(is_fresh ? row->is_ready : topics_peer_is_serving(mesh->topics, row->instance)))
            continue;
        others++;
        if (!is_fresh)
            continue;
        candidates[count++] = i;
        broken += !link_survey_lists(reached, row->instance) && !has_verified(table, i, asker);
    }
    count = reduce_to_clique(table, candidates, count);
    for (uint32_t i = 0; i < count && witnesses->left > 0; i++) {
        if (!link_survey_lists(reached, table->rows[candidates[i]].instance))
            writer_u64(witnesses, table->rows[candidates[i]].instance);
    }
    return 2 * broken > others && 2 * count > others + 1 &&
                   count >= mesh->context.config->min_members
               ? count
               : 0;
}

static void answer_ask(struct mesh *mesh, const struct survey_origin *origin, struct span reached)
{
    uint8_t list[LINK_SURVEY_WITNESSES * sizeof(uint64_t)];
    struct link_survey verdict = {.op = SURVEY_VERDICT};
    struct writer writer;
    if (!is_serving(mesh) || mesh->services->peers.count > FULL_MESH_MAX ||
        2 * (reached.bytes / sizeof(uint64_t)) + 1 >= topics_serving_members(mesh->topics) ||
        !prepare_table(mesh))
        return;
    poll_members(mesh);
    writer_init(&writer, list, sizeof list);
    verdict.count = judge_node(mesh, find_row(mesh->survey, origin->sender), reached, &writer);
    verdict.members = span_of(list, sizeof list - writer.left);
    send_reply(&mesh->context, origin, &verdict);
}

void link_survey_receive(struct mesh *mesh, const struct survey_origin *origin,
                         const struct link_survey *fields)
{
    uint64_t sender = origin->sender, correlation = origin->correlation;
    uint8_t list[SURVEY_BYTES_MAX];
    if (origin->is_reply || context_has_withdrawn(&mesh->context))
        return;
    if (fields->op == SURVEY_TRIAL)
        answer_trial(mesh, origin, fields->members);
    if (peers_sender(&mesh->services->peers, sender) == NULL)
        return;
    if (fields->op == SURVEY_ASK) {
        answer_ask(mesh, origin, fields->members);
    } else if (fields->op == SURVEY_POLL) {
        const struct link_survey report = make_report(mesh, list);
        link_survey_send(links_of_instance(mesh->context.links, sender), correlation, &report);
    } else if (fields->op == SURVEY_REPORT && mesh->survey != NULL) {
        store_report(mesh->survey, sender, correlation, fields);
    }
}
