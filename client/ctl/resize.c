/* resize.c - computes the steps that take a cluster to another size. A plan alternates between
 * correcting the settings and changing the membership.
 *
 * 1. With majority writes, every node's writes.min_members exceeds half of the nodes at all times.
 *    It therefore rises before a node joins, and falls after one has left.
 * 2. Such a cluster changes by one node at a time, and settles in between.
 * 3. `expect` changes at the same moments, because a value that is too high only delays a restart,
 *    whereas one that is too low lets the cluster serve without the files of some nodes. */
#include "client/ctl/resize.h"

#include <stddef.h>
#include <sys/param.h>

static uint32_t majority_of(uint32_t nodes)
{
    return nodes / 2 + 1;
}

bool resize_uses_majority(const struct resize_cluster *cluster)
{
    return cluster->min_members.highest > 1;
}

bool resize_can_split(const struct resize_cluster *cluster)
{
    return cluster->min_members.lowest < majority_of(cluster->nodes + cluster->absent);
}

uint32_t resize_tolerance(const struct resize_cluster *cluster)
{
    return cluster->nodes - MIN(cluster->nodes, cluster->min_members.highest);
}

const char *resize_refusal(const struct resize_cluster *cluster, uint32_t target)
{
    if (cluster->has_majority_sessions && target > RESIZE_SESSION_NODES_MAX)
        return "sessions.safety majority supports at most 7 nodes; to give up that guarantee, "
               "first set sessions.safety to available on all nodes";
    if (resize_uses_majority(cluster) && target < 3)
        return "majority writes need at least 3 nodes to survive a failure; to give them up, first "
               "set sessions.safety to available and writes.min_members to 1 on all nodes";
    return NULL;
}

/* Returns the size after the next change of membership. */
static uint32_t choose_size(const struct resize_cluster *cluster, uint32_t target)
{
    if (target >= cluster->nodes)
        return resize_uses_majority(cluster) ? MIN(cluster->nodes + 1, target) : target;
    if (resize_uses_majority(cluster) || cluster->lacks_drain || cluster->nodes == 2)
        return cluster->nodes - 1;
    /* While `expect` is above 2, nodes that leave one member behind assume that the whole cluster
     * is stopping, and are expected back. */
    return MAX(target, 2);
}

static uint32_t choose_min_members(const struct resize_cluster *cluster, uint32_t size,
                                   uint32_t target)
{
    if (!resize_uses_majority(cluster))
        return 1;
    if (cluster->has_majority_sessions) /* nodes reject a higher value */
        size = MIN(size, RESIZE_SESSION_NODES_MAX);
    /* A value that was raised early stays, if the target needs it anyway. */
    return MAX(majority_of(size), MIN(cluster->min_members.lowest, majority_of(target)));
}

/* Without files or a majority, a low value is a valid choice that lets fewer nodes start. */
static uint32_t choose_expect(const struct resize_cluster *cluster, uint32_t size)
{
    bool needs_all = cluster->has_files || resize_uses_majority(cluster);
    return needs_all ? size : MIN(cluster->expect.highest, size);
}

/* Returns whether any member had another value. */
static bool set_everywhere(struct resize_range *range, uint32_t value)
{
    bool differs = range->lowest != value || range->highest != value;
    *range = (struct resize_range){value, value};
    return differs;
}

struct resize_step resize_next(const struct resize_cluster *cluster, uint32_t target)
{
    struct resize_step step = {.action = RESIZE_RECOVER, .after = *cluster};
    if (cluster->absent > 0 || cluster->nodes < cluster->min_members.lowest)
        return step;

    uint32_t size = choose_size(cluster, target), larger = MAX(size, cluster->nodes);
    bool changes_quorum =
        set_everywhere(&step.after.min_members, choose_min_members(cluster, larger, target));
    bool changes_expect = set_everywhere(&step.after.expect, choose_expect(cluster, larger));
    if (changes_quorum || changes_expect) {
        /* A repair must not wait for a check that the wrong value can keep from passing. */
        bool is_repair = resize_can_split(cluster) || cluster->min_members.highest > cluster->nodes;
        step.check = changes_quorum && !is_repair ? RESIZE_CHECK : RESIZE_NO_CHECK;
        step.action = RESIZE_SET;
        return step;
    }

    step.after.nodes = size;
    step.count = larger - MIN(size, cluster->nodes);
    step.action = size > cluster->nodes   ? RESIZE_START
                  : size < cluster->nodes ? RESIZE_STOP
                                          : RESIZE_VERIFY;
    /* A strict check fails on what these steps remedy: too few nodes, or too many for a quorum. */
    bool is_remedy =
        step.action == RESIZE_START || (resize_uses_majority(cluster) && resize_can_split(cluster));
    step.check = is_remedy ? RESIZE_CHECK : RESIZE_STRICT_CHECK;
    return step;
}
