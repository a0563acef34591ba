/* drain_targets.c - ranks the members, and counts the handlers of a moving worker's paths. */
#include "mesh/loop/drain_targets.h"

#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "mesh/loop/services.h"

enum {
    PATHS_MAX = 8,      /* of one worker that are considered */
    HANDLERS_MAX = 256, /* the random choice of more workers than this is even enough */
};

enum fitness { FITNESS_STOPPING, FITNESS_UNAVAILABLE, FITNESS_OTHER_ZONE, FITNESS_SAME_ZONE };

static enum fitness fitness_of(const struct mesh *mesh, const struct member *member)
{
    const struct node *node = peers_find(&mesh->services->peers, member->instance);
    const struct durable_peer *peer = durable_peer_of(mesh->services->durable, member->instance);
    if (member->is_self || node == NULL || node->is_retired ||
        (peer != NULL && member_status_is_stopping(&peer->status)))
        return FITNESS_STOPPING;
    if (member->state != MEMBER_ALIVE || member->is_link_failed ||
        member->client_address[0] == '\0' || (peer != NULL && peer->status.is_full))
        return FITNESS_UNAVAILABLE;
    return node->is_in_zone ? FITNESS_SAME_ZONE : FITNESS_OTHER_ZONE;
}

bool drain_targets_exist(const struct mesh *mesh)
{
    const struct member *member = NULL;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        if (fitness_of(mesh, member) != FITNESS_STOPPING)
            return true;
    }
    return false;
}

static struct node_address address_of(const struct mesh *mesh, uint64_t instance)
{
    const struct member *member = membership_find(mesh->membership, instance);
    return (struct node_address){.node = span_text(member->name),
                                 .address = span_text(member->client_address)};
}

static struct span join_names(struct mesh *mesh, const struct node_address *nodes, uint32_t count)
{
    uint8_t names[MOVE_NODES_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, names, sizeof names);
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].node.bytes + 1 > writer.left)
            return (struct span){0};
        writer_span(&writer, nodes[i].node);
        writer_u8(&writer, ',');
    }
    return arena_copy(&mesh->context.scratch, span_of(names, sizeof names - writer.left - 1));
}

/* Without memory, any member will do. count: at least 1. */
static struct drain_destination destination_of(struct mesh *mesh, const uint64_t *instances,
                                               uint32_t count)
{
    struct node_address addresses[DRAIN_TARGETS_MAX];
    struct writer writer;
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        addresses[i] = address_of(mesh, instances[i]);
        bytes += 4 + schema_measure(&node_address_schema, &addresses[i]);
    }
    void *groups = arena_new_writer(&mesh->context.scratch, bytes, &writer);
    if (groups == NULL)
        return (struct drain_destination){0};
    for (uint32_t i = 0; i < count; i++)
        schema_group_encode(&node_address_schema, &addresses[i], &writer);
    return (struct drain_destination){.names = join_names(mesh, addresses, count),
                                      .addresses = span_of(groups, bytes - writer.left)};
}

void drain_targets_update(struct mesh *mesh)
{
    struct drain_targets *targets = &mesh->drain.targets;
    const struct member *member = NULL;
    uint32_t counts[FITNESS_SAME_ZONE + 1] = {0}, index = 0;
    while ((member = membership_next(mesh->membership, member)) != NULL)
        counts[fitness_of(mesh, member)]++;
    enum fitness best = counts[FITNESS_SAME_ZONE] > 0 ? FITNESS_SAME_ZONE : FITNESS_OTHER_ZONE;
    uint32_t first = 0;
    if (counts[best] > DRAIN_TARGETS_MAX)
        first = (uint32_t)random_below(&mesh->context.random, counts[best]);
    targets->count = 0;
    while (counts[best] > 0 && (member = membership_next(mesh->membership, member)) != NULL) {
        if (fitness_of(mesh, member) == best &&
            (first + index++) % counts[best] < DRAIN_TARGETS_MAX)
            targets->instances[targets->count++] = member->instance;
    }
    bool omits_members = counts[best] > 0 && counts[best] + 1 < mesh->services->peers.count;
    targets->all = omits_members ? destination_of(mesh, targets->instances, targets->count)
                                 : (struct drain_destination){0};
}

/* The handlers of one path on each target, including those on their way. */
struct path_load {
    uint64_t hash;
    uint32_t handlers[DRAIN_TARGETS_MAX];
};

static uint32_t tag_of(const struct path_load *load, uint64_t instance)
{
    return (uint32_t)((load->hash ^ instance) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
}

static void count_handlers(const struct drain_targets *targets, const struct handler_path *path,
                           struct path_load *load)
{
    *load = (struct path_load){.hash = envelope_mesh_name_hash(span_of(path->text, path->bytes)) +
                                       path->kind};
    for (uint32_t i = 0; i < targets->count; i++) {
        uint32_t tag = tag_of(load, targets->instances[i]);
        const struct drain_plan *plan = &targets->plans[tag % DRAIN_TARGETS_PLANS];
        for (uint32_t k = 0; k < path->count; k++)
            load->handlers[i] += path->at[k]->shard->writer == targets->instances[i];
        if (plan->tag == tag && plan->handlers > load->handlers[i])
            load->handlers[i] = plan->handlers;
    }
}

/* Fills `loads` for the paths and logins that the session serves, and returns their number. */
static uint32_t count_loads(const struct mesh *mesh, const struct session *session,
                            struct path_load loads[PATHS_MAX])
{
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span text;
    uint32_t count = 0;
    while (session->has_served && count < PATHS_MAX &&
           directory_handler_of_session(mesh->directory, session->id, &cursor, &kind, &text)) {
        const struct handler_path *path =
            kind > HANDLER_MISSING_TOPIC
                ? NULL
                : directory_registered_at(mesh->directory, (uint8_t)kind, text);
        if (path != NULL && path->count <= HANDLERS_MAX)
            count_handlers(&mesh->drain.targets, path, &loads[count++]);
    }
    return count;
}

struct drain_destination drain_targets_choose(struct mesh *mesh, const struct session *session)
{
    struct drain_targets *targets = &mesh->drain.targets;
    struct path_load loads[PATHS_MAX];
    uint32_t paths = targets->count > 1 ? count_loads(mesh, session, loads) : 0;
    uint32_t best = 0, least = UINT32_MAX;
    if (paths == 0)
        return targets->all;
    for (uint32_t i = 0; i < targets->count; i++) {
        uint32_t at = (targets->turn + i) % targets->count, handlers = 0;
        for (uint32_t k = 0; k < paths; k++)
            handlers += loads[k].handlers[at];
        if (handlers < least) {
            least = handlers;
            best = at;
        }
    }
    targets->turn = best + 1;
    for (uint32_t k = 0; k < paths; k++) {
        uint32_t tag = tag_of(&loads[k], targets->instances[best]);
        targets->plans[tag % DRAIN_TARGETS_PLANS] =
            (struct drain_plan){.tag = tag, .handlers = loads[k].handlers[best] + 1};
    }
    return destination_of(mesh, &targets->instances[best], 1);
}
