/* test_sequencer_takeover.c - what a failover owes to writers: no acknowledged write is lost, no
 * retry is applied twice, and nobody waits for a log that no longer exists. The tests read the
 * topics' state only to stop at the right step of a collection. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/write_timeouts.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;
static uint64_t old_instance; /* of S, before it crashes */

/* Lets time pass until the condition holds. */
#define AWAIT(condition)                                                                           \
    for (int ms = 0; !(condition); ms++, cluster_wait_ms(1))                                       \
    cr_assert_lt(ms, 20 * SECOND, "never: %s", #condition)

static struct topics *topics_at(uint32_t node)
{
    return cluster_nodes[node].mesh->topics;
}

static uint64_t instance_after_restart(uint32_t node)
{
    struct mesh_config config = cluster_nodes[node].config;
    config.random_seed[1]++;
    struct mesh *mesh = mesh_new(&config);
    uint64_t instance = mesh_instance(mesh);
    mesh_destroy(&mesh);
    return instance;
}

/* Chooses a path that stays with T also when S has restarted. */
static void set_up(void)
{
    cluster_begin();
    messages_open();
    old_instance = mesh_instance(cluster_nodes[S].mesh);
    uint64_t restarted = instance_after_restart(S);
    for (unsigned n = 0;; n++) {
        path = span_text(pubsub_path_of(S, ALL, n));
        uint64_t hash = topic_path_hash(path);
        uint64_t weight = topic_weight(hash, mesh_instance(cluster_nodes[T].mesh));
        if (weight > topic_weight(hash, mesh_instance(cluster_nodes[X].mesh)) &&
            weight > topic_weight(hash, restarted))
            return;
    }
}

TestSuite(sequencer_takeover, .init = set_up, .fini = cluster_end);

static uint64_t append(uint32_t node, const char *piece)
{
    return writers_send(clients[node], (struct topic_set){.path = path, .mode = TOPIC_SET_APPEND},
                        piece);
}

static unsigned code_at(uint32_t node, uint64_t write)
{
    return writers_result(clients[node], write).code;
}

static unsigned await_code(uint32_t node, uint64_t write)
{
    AWAIT(code_at(node, write) != WRITERS_PENDING);
    return code_at(node, write);
}

static void expect_value_at(uint32_t node, const char *value)
{
    char found[64];
    (void)pubsub_fetch(clients[node], (const char *)path.data, found);
    cr_assert_str_eq(found, value, "node %u has \"%s\", not \"%s\"", node, found, value);
}

/* Delivers the forward frames that wait between two nodes, in one direction. Later ones wait. */
static void pass(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] &= (uint8_t) ~(1 << CHANNEL_FORWARD);
    cluster_release();
    cluster_hold(from, to, CHANNEL_FORWARD);
}

/* Returns whether the node's collection waits for entries of the crashed instance of S. */
static bool awaits_old_log(uint32_t node)
{
    const struct log_writer *log = log_writers_find(topics_at(node), old_instance);
    return log != NULL && log->wanted > log->replica.have;
}

static bool has_old_log(uint32_t node)
{
    return log_writers_find(topics_at(node), old_instance) != NULL;
}

/* Restarts S once T has declared it dead. X sees only that a new instance replaces a suspect. */
static void restart_before_x_learns_of_the_death(void)
{
    cluster_nodes[X].config.gossip.suspicion_factor = 100;
    AWAIT(cluster_count(X, COUNTER_suspicions) > 0 && cluster_count(T, COUNTER_suspicions) > 0);
    cluster_wait_ms(SECOND); /* X confirms the suspicion of T */
    cluster_hold(T, X, CHANNEL_GOSSIP);
    AWAIT(cluster_count(T, COUNTER_deaths) > 0);
    pubsub_relaunch(S, T);
    (void)pubsub_await_ready(S);
    pubsub_release(T, X);
    cr_assert_eq(cluster_count(X, COUNTER_deaths), 0);
}

/* The sequencer executes a forwarded append while its links are down, so it pushes the entry to
 * nobody. The result reaches the writer's node, but the sequencer crashes before that node has
 * pulled the entry, and is replaced. The successor's next version of the topic must not count
 * as proof of the lost append. */
Test(sequencer_takeover, a_write_whose_only_copy_crashed_with_its_sequencer_is_not_acknowledged)
{
    cr_assert_eq(await_code(X, append(X, "a")), ERROR_OK);
    cluster_break_forward(S, X);
    cluster_break_forward(S, T);
    uint64_t lost = append(X, "b");
    expect_value_at(S, "ab");
    cluster_hold(X, S, CHANNEL_FORWARD);
    cluster_mend_forward(S, X);
    cr_assert_neq(log_writers_find(topics_at(X), old_instance)->waiting.count, 0,
                  "the result has arrived, and the write waits for its entry");
    cluster_crash(S);
    cluster_nodes[X].waits_to[S] = 0;
    restart_before_x_learns_of_the_death();

    cr_assert_eq(await_code(T, append(T, "c")), ERROR_OK);
    unsigned code = await_code(X, lost);
    expect_value_at(X, "ac");
    cr_assert_eq(code, ERROR_OUTCOME_UNKNOWN, "the lost append got code %u", code);
}

/* X has the only surviving copy of an acknowledged append, and its frames are delayed when the
 * sequencer restarts with an empty disk. The restarted node answers the successor's query, and
 * begins its own log. It has none of the old log, so its answer must not end the failover. */
static void delay_the_only_holder(uint64_t before_write_ms, uint64_t after_write_ms)
{
    cr_assert_eq(await_code(X, append(X, "a")), ERROR_OK);
    cluster_break_forward(S, T);
    cr_assert_eq(await_code(X, append(X, "b")), ERROR_OK);
    expect_value_at(T, "a");
    cluster_crash(S);
    cluster_hold(X, T, CHANNEL_FORWARD);
    cluster_hold(X, S, CHANNEL_FORWARD);
    pubsub_relaunch(S, T);
    while (log_head(&topics_at(S)->log) == 0) { /* X falls silent just before it is asked */
        cluster_wait_ms(1);
        cluster_hold(S, X, CHANNEL_FORWARD);
        pass(X, S);
        if (log_head(&topics_at(S)->log) == 0)
            pass(S, X);
    }
    cluster_wait_ms(before_write_ms);
    uint64_t next = append(T, "c");
    cluster_wait_ms(after_write_ms);
    cr_assert_eq(topics_at(T)->sequencers.count, 3, "T has the joiner's first entry");

    pubsub_release(X, T);
    pubsub_release(X, S);
    pubsub_release(S, X);
    cr_assert_eq(await_code(T, next), ERROR_OK);
    cluster_wait_ms(SECOND);
    expect_value_at(X, "abc");
}

Test(sequencer_takeover, the_answer_of_a_joiner_does_not_replace_that_of_the_only_holder)
{
    delay_the_only_holder(0, 3 * SET_COLLECT_HALF_MS);
}

/* The delay outlasts the collection, which may then end if half of the members have answered. */
Test(sequencer_takeover, the_answer_of_a_joiner_does_not_let_a_failover_time_out)
{
    delay_the_only_holder(3000, 4500);
}

/* Leaves X without the last entry of S, which T has and will adopt. */
static void crash_with_entry_only_at_t(void)
{
    cr_assert_eq(await_code(T, append(T, "a")), ERROR_OK);
    cluster_break_forward(S, X);
    cr_assert_eq(await_code(T, append(T, "b")), ERROR_OK);
    expect_value_at(X, "a");
    cluster_crash(S);
}

/* Lets X and T answer each other's queries. X then pulls the old log from T, and that pull
 * waits. */
static void exchange_answers(void)
{
    AWAIT(sequencer_map_is_collecting(topics_at(X)) && sequencer_map_is_collecting(topics_at(T)));
    pass(T, X);
    pass(X, T);
    pass(T, X);
    cr_assert(awaits_old_log(X));
}

static void hold_between_x_and_t(void)
{
    cluster_hold(X, T, CHANNEL_FORWARD);
    cluster_hold(T, X, CHANNEL_FORWARD);
}

/* Sends a write that X has taken over from S. Requires success within a second. */
static void expect_prompt_write_at_x(void)
{
    for (unsigned n = 0;; n++) {
        path = span_text(pubsub_path_of(X, ALL, n));
        uint64_t hash = topic_path_hash(path);
        if (topic_weight(hash, old_instance) > topic_weight(hash, topics_at(X)->own.instance))
            break;
    }
    uint64_t write = append(X, "x");
    cluster_wait_ms(SECOND);
    cr_assert_eq(code_at(X, write), ERROR_OK, "code %u after a second", code_at(X, write));
}

/* T reports the log of a replaced sequencer to X, adopts its last entry, and frees the log before
 * the pull of X arrives. Writes at X must not wait for that log until the collection times out. */
Test(sequencer_takeover, writes_do_not_wait_for_the_freed_log_of_a_replaced_node)
{
    crash_with_entry_only_at_t();
    hold_between_x_and_t();
    pubsub_relaunch(S, T);
    exchange_answers();
    AWAIT(!has_old_log(T));
    pubsub_release(T, X);
    pubsub_release(X, T);
    expect_prompt_write_at_x();
}

/* As above, but T learns of the replacement first. X still expects the old instance to return, so
 * it only stops preferring T as the source. When the gossip reaches X, the same response to its
 * next pull must end the wait, although it comes from an arbitrary peer. */
Test(sequencer_takeover, writes_do_not_wait_for_a_log_that_was_freed_before_the_gossip_arrived)
{
    crash_with_entry_only_at_t();
    hold_between_x_and_t();
    exchange_answers();
    cluster_hold(T, X, CHANNEL_GOSSIP);
    cluster_hold(S, X, CHANNEL_GOSSIP);
    pubsub_relaunch(S, T);
    AWAIT(!has_old_log(T));
    pubsub_release(X, T);
    pass(T, X);
    cr_assert(awaits_old_log(X));
    cr_assert_eq(log_writers_find(topics_at(X), old_instance)->replica.witness, 0);
    pubsub_release(T, X);
    pubsub_release(S, X);
    expect_prompt_write_at_x();
}

/* X receives an append only as the copy that T has adopted. Its receipt stays in the log of the
 * crashed sequencer, and T crashes too before X has pulled that. X cannot tell whether the value
 * contains the append, so it must not execute the retry. */
Test(sequencer_takeover, a_retried_append_is_not_applied_twice_after_its_adopter_is_lost)
{
    struct topic_set set = {.path = path, .mode = TOPIC_SET_APPEND, .producer = {7, 9}, .seq = 1};
    uint64_t began_ns = cluster_now_ns;
    cluster_break_forward(S, X);
    cr_assert_eq(await_code(T, writers_send(clients[T], set, "a")), ERROR_OK);
    cluster_crash(S);
    hold_between_x_and_t();
    exchange_answers();
    expect_value_at(X, "");
    AWAIT(cluster_count(T, COUNTER_topics_adopted) > 0);
    pass(T, X);
    expect_value_at(X, "a");
    writers_kill(T);

    set.age_ms = (cluster_now_ns - began_ns) / MS_NS;
    unsigned code = await_code(X, writers_send(clients[X], set, "a"));
    expect_value_at(X, "a");
    cr_assert_eq(code, ERROR_OUTCOME_UNKNOWN);
}

/* All nodes restart, and the file has no receipt of the first attempt. Every retry would get the
 * same answer, and the result must say so, or the client would resend until its timeout. */
Test(sequencer_takeover, a_retry_after_a_restart_of_all_nodes_gets_a_final_answer)
{
    struct topic_set set = {.path = path, .mode = TOPIC_SET_APPEND, .producer = {7, 9}, .seq = 1};
    uint64_t began_ns = cluster_now_ns;
    struct span file = writers_save(X);
    cr_assert_eq(await_code(X, writers_send(clients[X], set, "a")), ERROR_OK);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_crash(i);
    writers_restart_with(X, file);

    set.age_ms = (cluster_now_ns - began_ns) / MS_NS;
    uint64_t retry = writers_send(clients[X], set, "a");
    cr_assert_eq(await_code(X, retry), ERROR_OUTCOME_UNKNOWN);
    expect_value_at(X, "");
    cr_assert(writers_result(clients[X], retry).is_final);
}

/* Restarts S, and delivers its frames in single steps until T has reported the old log to it. Its
 * pull of that log waits, and so does its query to X. */
static void join_until_old_log_is_pulled(void)
{
    cluster_hold(S, T, CHANNEL_FORWARD);
    cluster_hold(T, S, CHANNEL_FORWARD);
    cluster_hold(S, X, CHANNEL_FORWARD);
    cluster_hold(X, S, CHANNEL_FORWARD);
    pubsub_relaunch(S, T);
    for (int ms = 0; !awaits_old_log(S); ms++) {
        cr_assert_lt(ms, 20 * SECOND);
        cluster_wait_ms(1);
        if (!sequencer_map_is_collecting(topics_at(S))) {
            pass(S, X);
            pass(X, S);
        }
        pass(S, T);
        pass(T, S);
    }
}

/* T reports the log of a crashed node to a joiner that never knew that node. It then adopts the
 * last entry, and frees the log before the pull arrives. The joiner must query again instead of
 * waiting for that log until its collection times out. */
Test(sequencer_takeover, a_joiner_does_not_wait_for_a_reported_log_that_has_been_freed)
{
    cr_assert_eq(await_code(T, append(T, "a")), ERROR_OK);
    cluster_crash(S);
    hold_between_x_and_t();
    join_until_old_log_is_pulled();
    pubsub_release(T, X);
    pubsub_release(X, T);
    AWAIT(!has_old_log(T) && !has_old_log(X));
    cr_assert(awaits_old_log(S));
    for (uint32_t peer = X; peer <= T; peer += T - X) {
        pubsub_release(peer, S);
        pubsub_release(S, peer);
    }

    uint64_t ms = pubsub_await_ready(S);
    cr_assert_lt(ms, SECOND, "ready after %u ms", (unsigned)ms);
    clients[S] = cluster_open(S, NULL, NULL);
    expect_value_at(S, "a");
}

/* A joiner collects a crashed node's log while X does not answer, so its collection ends by
 * timeout, and writes to its paths wait until then. Only a transfer that is still in progress may
 * extend that timeout. The last chunk, which arrives late, must not start it again. */
Test(sequencer_takeover, the_last_chunk_of_a_log_does_not_prolong_a_join)
{
    enum { LATE_MS = 1500 };
    const struct topic_set set = {.path = path, .producer = {7, 9}, .seq = 1};
    cr_assert_eq(await_code(T, writers_send(clients[T], set, "a")), ERROR_OK);
    writers_kill(S); /* the receipt keeps its log in the memory of the others */
    join_until_old_log_is_pulled();
    uint64_t snapshots = cluster_count(S, COUNTER_log_snapshots_in);
    cluster_wait_ms(LATE_MS);
    pubsub_release(S, T);
    pubsub_release(T, S);
    cr_assert(cluster_count(S, COUNTER_log_snapshots_in) > snapshots && !awaits_old_log(S));

    cluster_wait_ms(SET_COLLECT_JOIN_MS - LATE_MS - 500);
    path = span_text(pubsub_path_of(S, ALL, 0));
    uint64_t write = append(T, "b");
    cr_assert_eq(cluster_count(S, COUNTER_topic_updates_parked), 1);
    cluster_wait_ms(SECOND);
    cr_assert_eq(code_at(T, write), ERROR_OK, "code %u after the timeout", code_at(T, write));
}

/* Idle connections time out meanwhile. */
static void wait_and_reconnect(uint32_t ms)
{
    cluster_wait_ms(ms);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        clients[node] = cluster_open(node, NULL, NULL);
}

Test(sequencer_takeover, a_joiner_whose_clock_is_ahead_expires_messages_on_time)
{
    enum { PATHS = 12, AGE_MS = 120 * SECOND };
    const struct topic_rule rule = {.selector = span_text("chat/**"), .last = 9, .age_ms = AGE_MS};
    char paths[PATHS][16];
    cluster_say(clients[X], KIND_KEEP, 77, &topic_rule_schema, &rule, (struct span){0});
    for (uint32_t i = 0; i < PATHS; i++) {
        snprintf(paths[i], sizeof paths[i], "chat/%u", i);
        publish_at(X, paths[i], "m");
    }
    cluster_wait_ms(AGE_MS / 2);
    struct span file = writers_save(S);
    writers_kill(S);
    cluster_nodes[S].wall_offset_ms = 10 * AGE_MS;
    writers_restart_with(S, file);
    wait_and_reconnect(AGE_MS / 4);
    for (uint32_t i = 0; i < PATHS; i++)
        expect_history(paths[i], "m");
    wait_and_reconnect(AGE_MS / 2);
    for (uint32_t i = 0; i < PATHS; i++)
        expect_history(paths[i], "");
}

Test(sequencer_takeover, a_clock_that_is_ahead_expires_no_message_when_all_nodes_restart)
{
    enum { PATHS = 12, AGE_MS = 120 * SECOND };
    const struct topic_rule rule = {.selector = span_text("chat/**"), .last = 9, .age_ms = AGE_MS};
    char paths[PATHS][16];
    cluster_say(clients[X], KIND_KEEP, 77, &topic_rule_schema, &rule, (struct span){0});
    for (uint32_t i = 0; i < PATHS; i++) {
        snprintf(paths[i], sizeof paths[i], "chat/%u", i);
        publish_at(X, paths[i], "m");
    }
    cluster_nodes[S].wall_offset_ms = 10 * AGE_MS;
    writers_restart_all();
    wait_and_reconnect(AGE_MS / 4);
    for (uint32_t i = 0; i < PATHS; i++)
        expect_history(paths[i], "m");
}
