/* test_reply_tracker.c - which nodes are waited for, and what ends the wait. */
#include <criterion/criterion.h>

#include "mesh/service_base/reply_tracker.h"

static struct mesh_config config;
static struct context context;
static struct peers nodes;
static struct reply_tracker asked;

/* What a user keeps for each node. */
struct share {
    struct tracked_node asked;
    uint32_t sum;
};

static void set_up(void)
{
    mesh_config_defaults(&config);
    config.cluster = "test";
    config.gossip.members_max = 8;
    context = (struct context){0};
    cr_assert(context_init(&context, &config));
    cr_assert(peers_init(&nodes, &context));
    for (uint64_t instance = 10; instance <= 30; instance += 10)
        cr_assert(peers_joined(&nodes, instance, span_text("n"), (struct span){0}));
}

static void tear_down(void)
{
    reply_tracker_clear(&asked, &context.memory);
    peers_clear(&nodes);
    context_clear(&context);
}

TestSuite(reply_tracker, .init = set_up, .fini = tear_down);

Test(reply_tracker, waits_for_every_member_in_the_order_of_slots)
{
    const struct share *share = NULL;
    cr_assert(reply_tracker_init(&asked, &nodes, NULL, sizeof(struct share)));
    cr_assert_eq(asked.count, nodes.count);
    cr_assert_eq(asked.waiting, nodes.count);
    for (const struct node *node = NULL; (node = peers_next(&nodes, node)) != NULL;) {
        share = reply_tracker_next(&asked, share);
        cr_assert_eq(share->asked.instance, node->instance);
        cr_assert_eq(share->asked.state, REPLY_PENDING);
        cr_assert_eq(share->sum, 0);
    }
    cr_assert_null(reply_tracker_next(&asked, share));
}

Test(reply_tracker, ends_the_wait_for_each_node_once)
{
    cr_assert(reply_tracker_init(&asked, &nodes, NULL, sizeof(struct share)));
    uint32_t all = asked.count;
    cr_assert(reply_tracker_end(&asked, 10, ERROR_OK));
    cr_assert(reply_tracker_end(&asked, 20, ERROR_CLUSTER_ROUTING));
    cr_assert_not(reply_tracker_end(&asked, 10, ERROR_CLUSTER_ROUTING));
    cr_assert_not(reply_tracker_end(&asked, 40, ERROR_OK), "it was not asked");
    cr_assert_eq(asked.waiting, all - 2);
    const struct share *answered = reply_tracker_find(&asked, 10),
                       *lost = reply_tracker_find(&asked, 20);
    cr_assert_eq(answered->asked.state, REPLY_RECEIVED);
    cr_assert_eq(lost->asked.state, REPLY_LOST);
    cr_assert_eq(lost->asked.code, ERROR_CLUSTER_ROUTING);
    cr_assert_null(reply_tracker_find(&asked, 40));
}

Test(reply_tracker, one_node_can_be_asked_again)
{
    cr_assert(
        reply_tracker_init(&asked, &nodes, peers_find(&nodes, 20), sizeof(struct tracked_node)));
    cr_assert_eq(asked.count, 1);
    cr_assert_not(reply_tracker_end(&asked, 10, ERROR_OK));
    cr_assert(reply_tracker_end(&asked, 20, ERROR_OK));
    cr_assert_eq(asked.waiting, 0);
    reply_tracker_reset(&asked);
    cr_assert_eq(asked.waiting, 1);
    cr_assert(reply_tracker_end(&asked, 20, ERROR_OK));
}

Test(reply_tracker, keeps_nothing_without_memory)
{
    context.memory.limit[MEMORY_QUEUES] = 0;
    cr_assert_not(reply_tracker_init(&asked, &nodes, NULL, sizeof(struct share)));
    cr_assert_null(reply_tracker_next(&asked, NULL));
}
