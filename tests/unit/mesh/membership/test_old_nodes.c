/* test_old_nodes.c - a node whose release is too old stays out, wherever its record arrives. The
 * old node runs today's code under another version, and so accepts every other node as it would. */
#include "mesh/membership/old_nodes.h"

#include <criterion/criterion.h>

#include "mesh/membership/internal.h"
#include "tests/unit/mesh/membership/world.h"

#define REASON(name)                                                                               \
    name " runs 0.7.0, but weft " WEFT_VERSION                                                     \
         " needs members of 0.8.0 or later; upgrade all nodes to 0.8.0 first, or stop all nodes "  \
         "and start " WEFT_VERSION " on their files"

static struct world *world;

static void begin(void)
{
    world = world_new(3, 5);
}

static void end(void)
{
    world_destroy(&world);
}

TestSuite(old_nodes, .init = begin, .fini = end);

static void start_as(uint32_t node, const char *version)
{
    world->nodes[node].config.version = version;
    world_start(world, node);
    world_run_ms(world, 5000);
}

/* Returns why the node has stopped, or "". */
static const char *refusal_of(uint32_t node)
{
    enum mesh_notice_code code;
    struct span texts[2];
    if (!membership_is_refused(world->nodes[node].membership, &code, texts))
        return "";
    cr_assert_eq(code, NOTICE_MESH_REFUSED);
    return (const char *)texts[1].data;
}

static uint32_t alive_at(uint32_t node)
{
    return membership_alive(world->nodes[node].membership);
}

static struct member_record old_stranger(void)
{
    struct member_record record = world_stranger(world, 1);
    record.version = span_text("0.7.0");
    return record;
}

Test(old_nodes, the_previous_release_joins_and_is_joined)
{
    start_as(0, "0.8.0");
    start_as(1, WEFT_VERSION);
    world_seed(world, 2, (uint32_t[]){1}, 1);
    start_as(2, "0.8.0");
    cr_assert(world_agrees(world) && alive_at(0) == 3);
    cr_assert_null(old_nodes_running(world->nodes[1].membership));
}

Test(old_nodes, an_old_joiner_is_refused_with_the_reason_on_both_sides)
{
    start_as(0, WEFT_VERSION);
    start_as(1, "0.7.0");
    cr_assert_str_eq(refusal_of(1), REASON("n1"));
    cr_assert_eq(world->nodes[0].notices[NOTICE_REFUSED_PEER], 1);
    cr_assert_eq(alive_at(0), 1);
    cr_assert_str_eq(refusal_of(0), "");
}

Test(old_nodes, a_joiner_stops_before_an_old_seed_has_admitted_it)
{
    start_as(0, "0.7.0");
    start_as(1, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(1), REASON("n0"));
    cr_assert_eq(world_told_anywhere(world, MEMBER_EVENT_JOINED), 0);
}

Test(old_nodes, an_old_seed_does_not_keep_a_node_from_its_other_seed)
{
    world->nodes[1].config.seeds = 0;
    world_seed(world, 2, (uint32_t[]){0, 1}, 2);
    start_as(0, "0.7.0");
    start_as(1, WEFT_VERSION);
    start_as(2, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(2), "");
    cr_assert(alive_at(2) == 2 && alive_at(0) == 1);
}

/* The seed of an old cluster has no seeds itself, and is upgraded first. */
Test(old_nodes, a_node_that_only_old_ones_dial_does_not_serve_alone)
{
    start_as(1, "0.7.0");
    start_as(0, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(0), REASON("n1"));
    cr_assert_not(membership_has_joined(world->nodes[0].membership));
}

Test(old_nodes, two_that_are_upgraded_together_do_not_serve_apart_from_the_third)
{
    for (uint32_t node = 0; node < 3; node++)
        world_seed(world, node, (uint32_t[]){0, 1, 2}, 3);
    start_as(2, "0.7.0");
    world_start(world, 0);
    start_as(1, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(0), REASON("n2"));
    cr_assert_str_eq(refusal_of(1), REASON("n2"));
}

Test(old_nodes, a_forgotten_old_node_does_not_keep_a_seed_from_restarting)
{
    start_as(0, WEFT_VERSION);
    start_as(1, WEFT_VERSION);
    world_kill(world, 0);
    start_as(2, "0.7.0");
    start_as(0, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(0), "");
    cr_assert_eq(alive_at(0), 2);
}

Test(old_nodes, a_serving_node_leaves_a_gossiped_one_out_and_remembers_it_until_it_ends)
{
    start_as(0, WEFT_VERSION);
    start_as(1, "0.8.0");
    const struct membership *membership = world->nodes[0].membership;
    struct member_record record = old_stranger();
    world_tell(world, 1, 0, &record);
    world_run_ms(world, 100);
    cr_assert_eq(alive_at(0), 2);
    cr_assert_str_eq(refusal_of(0), "");
    cr_assert(span_equal(strbuf_span(&old_nodes_running(membership)->reason),
                         span_text(REASON("stranger-1"))));
    record.state = MEMBER_LEFT;
    world_tell(world, 1, 0, &record);
    world_run_ms(world, 100);
    cr_assert_null(old_nodes_running(membership));
}

Test(old_nodes, a_joiner_stops_if_its_seed_has_an_old_member)
{
    start_as(0, "0.8.0");
    struct membership *seed = world->nodes[0].membership;
    const struct member_record record = old_stranger();
    members_set(&seed->members, members_add(&seed->members, &record), MEMBER_ALIVE,
                record.incarnation); /* as 0.8.0 does when it admits one */
    start_as(1, WEFT_VERSION);
    cr_assert_str_eq(refusal_of(1), REASON("stranger-1"));
}
