/* test_session_replicas_placement.c - nodes find a session's replicas without a query. */
#include <criterion/criterion.h>

#include "mesh/failover/session_replicas.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster.h"

enum { MEMBERS = 6, ROUNDS = 300 };

static void alone(void)
{
    cluster_begin();
    cluster_start(0);
}

TestSuite(session_replicas_placement, .init = alone, .fini = cluster_end);

/* Adds a member whose instance the test draws. */
static uint64_t join(struct peers *nodes, struct random *random)
{
    uint64_t instance = random_u64(random);
    cr_assert(peers_joined(nodes, instance, span_text("x"), (struct span){0}));
    return instance;
}

static bool is_among(uint64_t instance, const uint64_t instances[], uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (instances[i] == instance)
            return true;
    }
    return false;
}

/* Two members join, and the session's node dies before they have its copy. */
static void judge(struct services *services, struct random *random, uint32_t copies, uint8_t bucket)
{
    uint64_t members[MEMBERS + REPLICAS_JOINED_MAX], keep[REPLICAS_MAX];
    uint64_t asked[REPLICAS_QUERIED_MAX], self = services->env.context->instance;
    for (uint32_t i = 0; i < MEMBERS; i++)
        members[i] = join(&services->peers, random);
    cr_assert_eq(session_replicas_rank(&services->failover, bucket, members[0], keep, copies),
                 copies);
    for (uint32_t i = MEMBERS; i < MEMBERS + REPLICAS_JOINED_MAX; i++)
        members[i] = join(&services->peers, random);
    peers_gone(&services->peers, members[0]);
    uint32_t most = copies + REPLICAS_JOINED_MAX;
    cr_assert_eq(session_replicas_rank(&services->failover, bucket, self, asked, most), most);
    cr_assert(!is_among(members[0], asked, most) && !is_among(self, asked, most));
    for (uint32_t i = 0; i < copies; i++)
        cr_assert(keep[i] == self || is_among(keep[i], asked, most));
    for (uint32_t i = 1; i < MEMBERS + REPLICAS_JOINED_MAX; i++)
        peers_gone(&services->peers, members[i]);
}

Test(session_replicas_placement, are_asked_also_if_two_nodes_joined_since)
{
    static const uint8_t seed[32] = {7};
    struct random random;
    random_init(&random, seed, 1);
    for (uint32_t i = 0; i < ROUNDS; i++)
        judge(cluster_nodes[0].mesh->services, &random, 1 + i % REPLICAS_MAX,
              (uint8_t)(i % RECORD_BUCKETS));
}
