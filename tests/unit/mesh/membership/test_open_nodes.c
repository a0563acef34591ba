/* test_open_nodes.c - a cluster that requires logins refuses a new node that has no `auth`. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/membership/world.h"

enum setup { SECURED, UNCONFIGURED, EXPLICITLY_OPEN, OPEN_WITH_0_8_0 };

static struct world *world;

static void begin(void)
{
    world = world_new(3, 6);
}

static void end(void)
{
    world_destroy(&world);
}

TestSuite(open_nodes, .init = begin, .fini = end);

static void launch(uint32_t node, enum setup setup)
{
    static const uint8_t reports[] = {[SECURED] = GOSSIP_SAFETY_LOGINS,
                                      [UNCONFIGURED] = GOSSIP_SAFETY_OPEN,
                                      [EXPLICITLY_OPEN] = GOSSIP_SAFETY_OPEN,
                                      [OPEN_WITH_0_8_0] = 0};
    struct mesh_config *config = &world->nodes[node].config;
    config->auth_chain = setup == SECURED ? "users" : "allow";
    config->lacks_auth = setup == UNCONFIGURED;
    world_start(world, node);
    membership_publish_safety(world->nodes[node].membership,
                              GOSSIP_SAFETY_REPORTED | reports[setup]);
}

/* Returns why the node has stopped, or "". */
static const char *refusal_of(uint32_t node)
{
    enum mesh_notice_code code;
    struct span texts[2];
    return membership_is_refused(world->nodes[node].membership, &code, texts)
               ? (const char *)texts[1].data
               : "";
}

static void start(uint32_t node, enum setup setup)
{
    launch(node, setup);
    world_run_ms(world, 5000);
    if (refusal_of(node)[0] == '\0')
        membership_set_ready(world->nodes[node].membership);
}

static void restart(uint32_t node, enum setup setup)
{
    world_kill(world, node);
    world_run_ms(world, 10000);
    start(node, setup);
}

static void expect_refused(uint32_t node)
{
    cr_assert_not_null(strstr(refusal_of(node), "the cluster requires logins, but n"), "n%u", node);
    cr_assert_neq(world_state(world, 0, node), MEMBER_ALIVE);
}

static void expect_members(uint32_t count)
{
    cr_assert(world_agrees(world));
    cr_assert_eq(membership_alive(world->nodes[0].membership), count);
}

Test(open_nodes, a_new_one_is_refused_with_the_reason_on_both_sides)
{
    start(0, SECURED);
    start(1, UNCONFIGURED);
    expect_refused(1);
    cr_assert_geq(world->nodes[0].notices[NOTICE_REFUSED_PEER], 1);
}

Test(open_nodes, two_that_have_met_each_other_are_refused_too)
{
    world_seed(world, 1, (uint32_t[]){0, 2}, 2);
    world_seed(world, 2, (uint32_t[]){0, 1}, 2);
    launch(1, UNCONFIGURED);
    launch(2, UNCONFIGURED);
    world_run_ms(world, 3500);
    cr_assert_eq(world_state(world, 1, 2), MEMBER_ALIVE);
    start(0, SECURED);
    expect_refused(1);
    expect_refused(2);
}

Test(open_nodes, a_cluster_does_not_join_one_at_the_address_of_its_seed)
{
    world_seed(world, 0, (uint32_t[]){1}, 1);
    world->nodes[1].config.seeds = 0;
    start(0, SECURED);
    start(1, UNCONFIGURED);
    world_run_ms(world, 20000);
    cr_assert_eq(world_told_anywhere(world, MEMBER_EVENT_JOINED), 0);
    cr_assert_not_null(strstr(world->nodes[0].last_refusal, "n1 has no `auth`"));
    cr_assert_str_eq(refusal_of(0), "");
}

Test(open_nodes, a_member_that_returns_without_its_configuration_is_refused)
{
    start(0, SECURED);
    start(1, SECURED);
    restart(1, UNCONFIGURED);
    expect_refused(1);
}

Test(open_nodes, an_explicit_chain_is_admitted)
{
    start(0, SECURED);
    start(1, EXPLICITLY_OPEN);
    expect_members(2);
}

Test(open_nodes, an_open_member_of_0_8_0_returns_upgraded)
{
    start(0, SECURED);
    start(1, OPEN_WITH_0_8_0);
    restart(1, UNCONFIGURED);
    expect_members(2);
}

Test(open_nodes, auth_is_added_node_by_node_while_open_nodes_join_and_restart)
{
    start(0, UNCONFIGURED);
    start(1, UNCONFIGURED);
    restart(0, SECURED);
    expect_members(2);
    start(2, UNCONFIGURED);
    expect_members(3);
    restart(1, SECURED);
    restart(2, UNCONFIGURED);
    expect_members(3);
    restart(2, SECURED);
    expect_members(3);
}

Test(open_nodes, a_starting_node_does_not_join_one_that_serves_alone)
{
    start(0, UNCONFIGURED);
    start(1, SECURED);
    cr_assert_eq(world_told_anywhere(world, MEMBER_EVENT_JOINED), 0);
    for (uint32_t node = 0; node < 2; node++) {
        cr_assert_not_null(strstr(world->nodes[node].last_refusal, "n0 has no `auth`"));
        cr_assert_str_eq(refusal_of(node), "");
    }
}

/* It has no seeds itself, so only the members dial. If it went on, it would admit the next member
 * that restarts, and the others would follow that one. */
Test(open_nodes, a_seed_that_restarts_without_its_configuration_stops)
{
    for (uint32_t node = 0; node < 3; node++)
        start(node, SECURED);
    restart(0, UNCONFIGURED);
    cr_assert_not_null(strstr(refusal_of(0), "n0 has no `auth`"));
    cr_assert_eq(membership_alive(world->nodes[1].membership), 2);
}
