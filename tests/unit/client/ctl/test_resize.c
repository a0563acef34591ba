/* test_resize.c - tests that no state that a plan passes through has two disjoint quorums.
 *
 * A step depends only on the cluster's state. The proof is therefore by induction: from every safe
 * state, the next step passes only through safe states, and at most two steps get closer to the
 * target. */
#include <criterion/criterion.h>

#include <sys/param.h>

#include "client/ctl/resize.h"

enum { SMALL_NODES_MAX = 12 };

static struct resize_cluster cluster_of(uint32_t nodes, uint32_t min_members, uint32_t expect)
{
    return (struct resize_cluster){.nodes = nodes,
                                   .min_members = {min_members, min_members},
                                   .expect = {expect, expect},
                                   .has_files = true};
}

static uint32_t distance(uint32_t a, uint32_t b)
{
    return MAX(a, b) - MIN(a, b);
}

/* Assumes the worst moment of a step: a node that joins or leaves is present, and each side of the
 * partition uses the lowest value that any node has before or after its reload. */
static bool has_disjoint_quorums(const struct resize_cluster *before,
                                 const struct resize_cluster *after)
{
    return 2 * MIN(before->min_members.lowest, after->min_members.lowest) <=
           MAX(before->nodes, after->nodes);
}

/* Returns what is wrong with the steps up to the next change of membership, or NULL. */
static const char *find_fault(struct resize_cluster now, uint32_t target)
{
    struct resize_step step = resize_next(&now, target);
    if (step.action == RESIZE_SET) {
        if (step.after.nodes != now.nodes)
            return "a reload changes the size";
        if (!has_disjoint_quorums(&now, &now) && has_disjoint_quorums(&now, &step.after))
            return "two quorums during a reload";
        now = step.after;
        step = resize_next(&now, target);
    }
    if (has_disjoint_quorums(&now, &step.after))
        return "two quorums";
    if (now.min_members.highest > MIN(now.nodes, step.after.nodes))
        return "no quorum";
    if (now.expect.lowest != MAX(now.nodes, step.after.nodes) ||
        now.expect.highest != now.expect.lowest)
        return "a wrong expect";
    if (step.check != (now.nodes < target ? RESIZE_CHECK : RESIZE_STRICT_CHECK))
        return "a wrong check";
    if (now.nodes == target)
        return step.action == RESIZE_VERIFY && now.min_members.highest == target / 2 + 1
                   ? NULL
                   : "a wrong end";
    if (step.action != (now.nodes < target ? RESIZE_START : RESIZE_STOP) || step.count != 1 ||
        distance(step.after.nodes, target) + 1 != distance(now.nodes, target))
        return "not one node closer";
    return NULL;
}

static void check_targets(struct resize_cluster cluster, uint32_t target_max)
{
    for (uint32_t target = 3; target <= target_max; target++) {
        const char *fault = find_fault(cluster, target);
        if (fault != NULL)
            cr_assert_null(fault, "%u to %u nodes with a quorum of %u to %u: %s", cluster.nodes,
                           target, cluster.min_members.lowest, cluster.min_members.highest, fault);
    }
}

Test(resize, no_size_quorum_or_target_leads_to_two_quorums)
{
    for (uint32_t nodes = 2; nodes <= RESIZE_NODES_MAX; nodes++) {
        for (uint32_t quorum = nodes / 2 + 1; quorum <= nodes; quorum++)
            check_targets(cluster_of(nodes, quorum, nodes), RESIZE_NODES_MAX);
    }
}

Test(resize, wrong_and_half_changed_settings_are_corrected_first)
{
    for (uint32_t nodes = 2; nodes <= SMALL_NODES_MAX; nodes++) {
        for (uint32_t lowest = 1; lowest <= nodes; lowest++) {
            for (uint32_t highest = MAX(lowest, 2); highest <= nodes + 2; highest++) {
                for (uint32_t expect = 1; expect <= nodes + 2; expect++) {
                    struct resize_cluster cluster = cluster_of(nodes, lowest, expect);
                    cluster.min_members.highest = highest;
                    check_targets(cluster, SMALL_NODES_MAX);
                    cluster.expect.highest++;
                    cluster.has_majority_sessions = nodes <= RESIZE_SESSION_NODES_MAX;
                    check_targets(cluster, RESIZE_SESSION_NODES_MAX);
                }
            }
        }
    }
}

Test(resize, nothing_changes_while_nodes_are_missing)
{
    struct resize_cluster cluster = cluster_of(3, 3, 5);
    cluster.absent = 2;
    cr_assert_eq(resize_next(&cluster, 3).action, RESIZE_RECOVER);
    cr_assert_eq(resize_next(&cluster, 7).action, RESIZE_RECOVER);
    cluster = cluster_of(2, 3, 5);
    cr_assert_eq(resize_next(&cluster, 3).action, RESIZE_RECOVER);
}

Test(resize, majority_sessions_get_no_value_that_nodes_reject)
{
    struct resize_cluster cluster = cluster_of(8, 4, 8);
    cr_assert_null(resize_refusal(&cluster, 8));
    cluster.has_majority_sessions = true;
    cr_assert_not_null(resize_refusal(&cluster, 8));
    cr_assert_not_null(resize_refusal(&cluster, 2));
    const struct resize_step step = resize_next(&cluster, 7);
    cr_assert_eq(step.action, RESIZE_STOP);
    cr_assert_eq(step.check, RESIZE_CHECK);
}

Test(resize, without_a_majority_several_nodes_change_at_once)
{
    struct resize_cluster cluster = cluster_of(6, 1, 6);
    cr_assert_eq(resize_next(&cluster, 9).after.expect.lowest, 9);
    cr_assert_eq(resize_next(&cluster, 9).after.min_members.highest, 1);
    cr_assert_eq(resize_next(&cluster, 3).count, 3);
    cr_assert_eq(resize_next(&cluster, 1).count, 4, "expect must fall before one node is left");
    cluster.lacks_drain = true;
    cr_assert_eq(resize_next(&cluster, 3).count, 1);
    cluster.has_files = false;
    cr_assert_eq(resize_next(&cluster, 9).count, 3, "a low expect stays");
}
