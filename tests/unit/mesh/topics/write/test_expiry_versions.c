/* test_expiry_versions.c - an expiry removes only the version that has expired, and an old file
 * does not bring that version back. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/topics/internal.h"
#include "mesh/topics/store/topic_merge.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.session_reconnect_ms = 5 * SECOND;
        cluster_nodes[i].config.persists_topics = true;
    }
    messages_open();
    path = writers_path(S, T);
}

TestSuite(expiry_versions, .init = set_up, .fini = cluster_end);

static void write_at(uint32_t node, struct topic_set set, const char *value)
{
    set.path = path;
    set.type = VALUE_STRING;
    cr_assert_eq(pubsub_set_as(clients[node], &set, value).code, ERROR_OK);
}

static bool has_value(uint32_t node)
{
    char value[64];
    cluster_forget(clients[node]);
    return pubsub_fetch(clients[node], (const char *)path.data, value) > 0;
}

/* Cuts off S with the session that owns the topic, until the other side has removed it. */
static void lose_owner_behind_partition(void)
{
    write_at(S, (struct topic_set){.remove_with_session = true}, "a");
    cluster_cut_off(S);
    for (int seconds = 0; has_value(X); seconds++) {
        cr_assert_lt(seconds, 120);
        cluster_wait_ms(SECOND);
        cr_assert(has_value(S));
    }
}

/* One side of a partition removes a topic because its owner seems gone, while the owner writes it
 * on the other side. That write was acknowledged, so the removal must not supersede it. */
Test(expiry_versions, the_removal_for_a_lost_owner_yields_to_its_write_behind_the_partition)
{
    lose_owner_behind_partition();
    write_at(S, (struct topic_set){.remove_with_session = true}, "b");
    cluster_heal(S);
    cluster_wait_ms(10 * SECOND);
    writers_expect_value(path, "b");
}

/* An append is replicated as a piece. The nodes that have removed its base must fetch the whole
 * value, or they would lack the topic for good. */
Test(expiry_versions, an_append_behind_the_partition_brings_back_the_whole_value)
{
    lose_owner_behind_partition();
    write_at(S, (struct topic_set){.mode = TOPIC_SET_APPEND}, "b");
    cluster_heal(S);
    cluster_wait_ms(10 * SECOND);
    writers_expect_value(path, "ab");
}

/* Lets the clocks of X and S jump until they have forgotten every removal. */
static void forget_removals(void)
{
    const uint64_t jump_ms = (TOMBSTONE_TTL_HOURS + 1) * UINT64_C(3600) * SECOND;
    cr_assert(!has_value(X) && !has_value(S));
    cluster_stop(X);
    cluster_stop(S);
    cluster_wait_ms(jump_ms);
    cluster_go_on(X, true);
    cluster_go_on(S, true);
    cluster_wait_ms(10 * SECOND);
    for (uint32_t node = X; node <= S; node++) {
        cr_assert_neq(cluster_nodes[node].mesh->topics->persist.forgotten, 0);
        clients[node] = cluster_open(node, NULL, NULL);
    }
}

/* A node is down for more than a day, with a value in its file that expires meanwhile. The others
 * forget the removal and do not pull the file, so their sequencer has nothing to remove. The node
 * must still not serve the value when it is ready. */
Test(expiry_versions, a_restored_value_is_not_served_after_its_removal_was_forgotten)
{
    write_at(X, (struct topic_set){.ttl_ms = 10 * SECOND}, "old");
    struct span file = writers_save(T);
    writers_kill(T);
    cluster_wait_ms(10 * SECOND);
    forget_removals();
    writers_restart_with(T, file);
    cr_assert_not(cluster_heard(T, NOTICE_TOPICS_OUTDATED));
    cr_assert_eq(cluster_count(T, COUNTER_topics_expired), 0, "another node sequences it");
    cr_assert_not(has_value(T));
}

/* A file has a value without a TTL. The value then gets one and expires, and the cluster forgets
 * the removal. The file must be recognized as outdated, although the expiry began no term. */
Test(expiry_versions, a_file_from_before_a_ttl_was_set_does_not_bring_the_value_back)
{
    write_at(X, (struct topic_set){0}, "old");
    struct span file = writers_save(T);
    writers_kill(T);
    write_at(X, (struct topic_set){.ttl_ms = SECOND}, "new");
    cluster_wait_ms(2 * SECOND);
    forget_removals();
    writers_restart_with(T, file);
    cluster_wait_ms(10 * SECOND);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_not(has_value(i), "node %u has the value again", i);
}
