/* check_step_outs.c - checks how nodes react to the broken links that were injected. */
#include "tests/sim/checkers/check_step_outs.h"

#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/timer_wheel.h"
#include "proto/topic.h"

enum { RETURN_MS = 60000, ANSWER_MS = 1000, PAGE_ROWS = 1000 };

static uint32_t count_bits(uint32_t bits)
{
    return (uint32_t)__builtin_popcount(bits);
}

/* Tries every subset of the nodes. */
static uint32_t find_largest_clique(const struct check_step_outs *check, uint32_t nodes)
{
    uint32_t largest = 0;
    for (uint32_t set = nodes; set != 0; set = (set - 1) & nodes) {
        bool is_clique = count_bits(set) > largest;
        for (uint32_t node = 0; is_clique && node < NODE_WRITERS_NODES_MAX; node++)
            is_clique = (set >> node & 1) == 0 || (check->broken[node] & set) == 0;
        largest = is_clique ? count_bits(set) : largest;
    }
    return largest;
}

static void judge_step_out(struct check_step_outs *check, struct world *world, uint32_t node)
{
    const char *name = world->nodes[node].name;
    uint32_t all = ((1U << world->nodes_count) - 1) & ~(1U << node), others = all & ~check->out;
    uint32_t clique = find_largest_clique(check, others);
    /* It cannot know of a node that has stepped out a moment before. */
    if (2 * count_bits(check->broken[node] & others) <= count_bits(others) &&
        2 * count_bits(check->broken[node]) <= count_bits(all))
        world_fail(world, "stepping", "%s steps out, but half of its links or more work", name);
    if (2 * clique <= count_bits(others) + 1 || clique < world->min_members)
        world_fail(world, "stepping", "%s steps out, but only %u of the other %u reach each other",
                   name, clique, count_bits(others));
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct check_step_outs *check = state;
    if (notice->code == NOTICE_STEPPED_OUT) {
        world_note(world, "links: %s steps out", world->nodes[node].name);
        if ((check->returning >> node & 1) == 0) /* otherwise it has not served in between */
            judge_step_out(check, world, node);
        check->out |= 1U << node;
        check->out_ns[node] = world->now_ns;
    } else if (notice->code == NOTICE_STEPPING_IN) {
        world_note(world, "links: %s steps in", world->nodes[node].name);
        check->out &= ~(1U << node);
        check->returning |= 1U << node;
        for (uint32_t i = 0; i < check->writers->count; i++) {
            const struct node_write *write = &check->writers->writes[i];
            if (write->node == node && write->sent_ns > check->out_ns[node] &&
                write->is_acknowledged)
                world_fail(world, "unharmed", "%s acknowledges write %u while it is out",
                           world->nodes[node].name, i);
        }
    }
}

static void on_step(void *state, struct world *world, uint32_t node)
{
    struct check_step_outs *check = state;
    if (!mesh_lacks_members(core_mesh(world->nodes[node].core)))
        check->returning &= ~(1U << node);
}

void check_step_outs_init(struct check_step_outs *check, struct world *world,
                          const struct node_writers *writers)
{
    check->writers = writers;
    caller_init(&check->caller, world);
    world_watch(world,
                (struct world_watcher){.state = check, .on_notice = on_notice, .on_step = on_step});
}

void check_step_outs_service(struct check_step_outs *check, uint64_t since_ns, uint32_t bad)
{
    struct world *world = check->caller.world;
    for (uint32_t i = check->writers->count; i-- > 0 && !world_has_failed(world);) {
        const struct node_write *write = &check->writers->writes[i];
        if (write->node != bad && !write->is_acknowledged && write->sent_ns >= since_ns &&
            write->sent_ns + ANSWER_MS * MS_NS < world->now_ns)
            world_fail(world, "unharmed", "write %u at the healthy %s fails, %u ms too late", i,
                       world->nodes[write->node].name,
                       (unsigned)((write->sent_ns - since_ns) / MS_NS));
    }
}

static bool is_whole(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (mesh_lacks_members(core_mesh(world->nodes[node].core)) ||
            core_counter(world->nodes[node].core, COUNTER_links_failed) > 0)
            return false;
    }
    return world_agrees(world);
}

void check_step_outs_return(struct check_step_outs *check)
{
    if (!world_run_until(check->caller.world, is_whole, RETURN_MS))
        world_fail(check->caller.world, "unharmed", "the cluster is not whole after its repair");
}

static uint32_t count_acknowledged_topics(struct check_step_outs *check, uint32_t node)
{
    struct topic_fetch fetch = {.selector = span_text(NODE_WRITERS_PREFIX "**"),
                                .without_values = true,
                                .limit = PAGE_ROWS};
    struct topic_row row;
    enum error error;
    char after[32];
    uint32_t count = 0;
    caller_open(&check->caller, node, "");
    caller_grant_all(&check->caller);
    for (bool has_more = true; has_more;) {
        struct span rows =
            caller_call(&check->caller, KIND_FETCH, &topic_fetch_schema, &fetch, (struct span){0})
                ->body;
        has_more = rows.bytes > 0;
        while (schema_group_next(&topic_row_schema, &rows, &row, &error)) {
            snprintf(after, sizeof after, "%.*s", (int)row.path.bytes, (const char *)row.path.data);
            fetch.after = span_text(after);
            count += check->writers->writes[strtoul(after + strlen(NODE_WRITERS_PREFIX), NULL, 10)]
                         .is_acknowledged;
        }
    }
    caller_close(&check->caller);
    return count;
}

void check_step_outs_data(struct check_step_outs *check)
{
    struct world *world = check->caller.world;
    uint32_t acknowledged = 0;
    for (uint32_t i = 0; i < check->writers->count; i++)
        acknowledged += check->writers->writes[i].is_acknowledged;
    for (uint32_t node = 0; node < world->nodes_count && !world_has_failed(world); node++) {
        uint32_t found = count_acknowledged_topics(check, node);
        if (found != acknowledged)
            world_fail(world, "unharmed", "%s has %u of %u acknowledged writes",
                       world->nodes[node].name, found, acknowledged);
    }
}
