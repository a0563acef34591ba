/* test_topic_log_transfers.c - tests that a joiner whose frames pass step by step receives each
 * value about once, whatever the members write meanwhile. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/replication/pull_timeout.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/topic_tree.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/orphans.h"
#include "mesh/write_timeouts.h"
#include "tests/unit/mesh/topics/writers.h"

enum { A, B, JOINER, MEMBERS = 1 << A | 1 << B };
enum { VALUE_BYTES = 50000 };

static size_t sent[CLUSTER_NODES]; /* bytes of logs, by receiver */
static unsigned topics;

static void count_bytes(uint32_t from, uint32_t to, const struct message *message)
{
    (void)from;
    if (message->kind == KIND_LOG_ENTRIES || message->kind == KIND_LOG_SNAPSHOT)
        sent[to] += message->body.bytes;
}

static void write_at(uint32_t node, unsigned number, uint8_t mode, size_t bytes)
{
    static char value[2 * VALUE_BYTES + 1];
    const struct topic_set set = {.path = span_text(pubsub_path_of(node, MEMBERS, number)),
                                  .type = VALUE_STRING,
                                  .mode = mode};
    static unsigned writes;
    memset(value, 'a' + (int)(writes++ % 26), bytes);
    value[bytes] = '\0';
    struct topic_result result = pubsub_set_as(clients[node], &set, value);
    cr_assert_eq(result.code, ERROR_OK, "code %u", result.code);
    cluster_forget(clients[node]);
}

static void hold_joiner(void)
{
    for (uint32_t member = A; member <= B; member++) {
        cluster_hold(member, JOINER, CHANNEL_FORWARD);
        cluster_hold(JOINER, member, CHANNEL_FORWARD);
    }
}

static void fill(uint32_t min_members, uint32_t node, unsigned count, size_t bytes)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.min_members = min_members;
    messages_open();
    cluster_wait_ms(SECOND);
    writers_kill(JOINER);
    hold_joiner();
    for (; topics < count; topics++)
        write_at(node, topics, 0, bytes);
    cluster_wait_ms(20 * SECOND); /* so that these writes are no longer part of the rate */
    cluster_tap = count_bytes;
}

TestSuite(transfers, .fini = cluster_end);

static void pass(uint32_t from, uint32_t to)
{
    pubsub_release(from, to);
    cluster_hold(from, to, CHANNEL_FORWARD);
}

/* Lets the joiner's requests pass, and the answers after that delay. */
static void round_trip(uint64_t delay_ms)
{
    pass(JOINER, A);
    pass(JOINER, B);
    cluster_wait_ms(delay_ms);
    pass(A, JOINER);
    pass(B, JOINER);
}

static void begin_join(void)
{
    pubsub_relaunch(JOINER, A);
    for (int i = 0; sent[JOINER] < VALUE_BYTES; i++) {
        cr_assert_lt(i, 1000);
        round_trip(10);
    }
}

static bool is_serving(void)
{
    return log_head(&cluster_nodes[JOINER].mesh->topics->log) > 0;
}

static struct span value_at(uint32_t node, struct span path)
{
    const struct topic *topic =
        topic_tree_find(&cluster_nodes[node].mesh->topics->tree, TOPIC_ENTRY_SET, path);
    return topic_tree_has_value(topic) ? topic_tree_value(topic) : (struct span){0};
}

static void finish_join(size_t bytes_max)
{
    cluster_release_all();
    (void)pubsub_await_ready(JOINER);
    cr_assert(pubsub_is_same(cluster_open(A, NULL, NULL), ALL));
    for (unsigned number = 0; number < topics; number++) {
        struct span path = span_text(pubsub_path_of(A, MEMBERS, number));
        cr_assert(span_equal(value_at(JOINER, path), value_at(A, path)));
    }
    cr_assert_leq(sent[JOINER], bytes_max, "%zu bytes were sent", sent[JOINER]);
}

static void join_under_writes(uint32_t min_members)
{
    fill(min_members, A, 200, VALUE_BYTES);
    begin_join();
    while (!is_serving()) {
        cr_assert_lt(topics, 600);
        write_at(A, topics++, 0, VALUE_BYTES);
        round_trip(20);
    }
    finish_join((size_t)(topics + 10) * VALUE_BYTES);
}

Test(transfers, writes_during_a_snapshot_cross_the_link_once)
{
    join_under_writes(1);
}

Test(transfers, writes_during_a_snapshot_of_all_logs_cross_the_link_once)
{
    join_under_writes(2);
}

/* Loses the next chunk, and lets the joiner repeat its pull at the same source. */
static void lose_answers(void)
{
    pass(JOINER, A);
    pass(JOINER, B);
    cluster_drop_held();
    hold_joiner();
    cluster_break_forward(A, JOINER);
    cluster_mend_forward(A, JOINER);
}

static void join_under_appends(uint32_t min_members, bool loses_chunk)
{
    enum { GROWING = 20 };
    bool has_lost = false;
    fill(min_members, A, 100, VALUE_BYTES);
    begin_join();
    for (int i = 0; !is_serving(); i++) {
        cr_assert_lt(i, 300);
        if (i % 40 == 0)
            clients[A] = cluster_open(A, NULL, NULL); /* with new credit */
        for (unsigned number = 0; number < GROWING; number++)
            write_at(A, number, TOPIC_SET_APPEND, 1);
        if (loses_chunk && !has_lost && sent[JOINER] > (topics - GROWING / 2) * VALUE_BYTES) {
            lose_answers();
            has_lost = true;
        }
        round_trip(20);
    }
    cr_assert_eq(cluster_nodes[JOINER].mesh->topics->log.suffixes > 1, loses_chunk);
    finish_join((size_t)(topics + (loses_chunk ? 2 * GROWING : 10)) * VALUE_BYTES);
}

Test(transfers, a_snapshot_ends_while_values_keep_growing)
{
    join_under_appends(1, false);
}

Test(transfers, a_snapshot_of_all_logs_ends_while_values_keep_growing)
{
    join_under_appends(2, false);
}

Test(transfers, a_suffix_whose_prefix_was_lost_is_replaced_by_the_value)
{
    join_under_appends(1, true);
}

Test(transfers, so_it_is_in_a_snapshot_of_all_logs)
{
    join_under_appends(2, true);
}

Test(transfers, a_late_chunk_counts_and_lengthens_the_timeout)
{
    fill(1, A, 80, VALUE_BYTES);
    begin_join();
    for (int i = 0; !is_serving(); i++) {
        cr_assert_lt(i, 100);
        round_trip(3 * SECOND);
    }
    finish_join((size_t)(topics + 5) * VALUE_BYTES);
}

static void begin_trial(void)
{
    fill(1, A, 1, VALUE_BYTES);
    for (int i = 0; i < 20; i++)
        write_at(A, 0, 0, VALUE_BYTES);
    begin_join();
    while (cluster_nodes[JOINER].mesh->topics->hash != cluster_nodes[A].mesh->topics->hash)
        round_trip(10);
}

Test(transfers, a_joiner_does_not_take_silent_members_for_idle)
{
    begin_trial();
    cluster_wait_ms(40 * SECOND);
    cr_assert(!is_serving());
    finish_join(SIZE_MAX);
}

Test(transfers, a_joiner_serves_only_once_its_delay_stops_growing)
{
    begin_trial();
    for (uint64_t delay_ms = 600; delay_ms < 1800; delay_ms += 100) {
        write_at(A, 0, 0, 2 * VALUE_BYTES);
        round_trip(delay_ms);
        cr_assert(!is_serving());
    }
    finish_join(SIZE_MAX);
}

Test(transfers, a_lull_in_the_writes_does_not_end_the_trial_of_a_slow_link)
{
    fill(1, A, 1, VALUE_BYTES);
    for (int i = 0; i < 200; i++) /* more than the log holds, so the joiner gets one value */
        write_at(A, 0, 0, VALUE_BYTES);
    begin_join();
    for (int ms = 0; ms < 3 * SECOND; ms += 10)
        round_trip(10);
    cr_assert(!is_serving());
    finish_join(SIZE_MAX);
}

Test(transfers, a_takeover_does_not_wait_for_a_joiner_that_is_loading)
{
    fill(1, A, 200, VALUE_BYTES);
    begin_join();
    cluster_crash(B);
    for (int i = 0; cluster_nodes[A].mesh->topics->sequencers.count > 1; i++) {
        cr_assert_lt(i, 150);
        round_trip(100);
    }
    cr_assert(!sequencer_map_is_collecting(cluster_nodes[A].mesh->topics));
}

/* Paths are never omitted, so long ones make the copies take several slices. */
static void begin_adoption(void)
{
    fill(1, B, 0, 0);
    for (unsigned i = 0; topics < 1400; i++) {
        if (i % 500 == 0) /* a client receives only so many results without granting more */
            clients[B] = cluster_open(B, NULL, NULL);
        char path[1000];
        (void)snprintf(path, sizeof path, "%0*u", (int)sizeof path - 1, i);
        path[200] = path[400] = path[600] = path[800] = '/';
        const struct topic_result result = pubsub_set(clients[B], path, "v");
        cr_assert_eq(result.code, ERROR_OK);
        topics += result.instance == mesh_instance(cluster_nodes[B].mesh);
        cluster_forget(clients[B]);
    }
    begin_join();
    finish_join(SIZE_MAX);
    cluster_crash(B);
    for (int ms = 0; cluster_count(A, COUNTER_topics_adopted) == 0; ms++, cluster_wait_ms(1))
        cr_assert_lt(ms, 20 * SECOND);
}

Test(transfers, an_ephemeral_topic_ends_while_adoption_waits)
{
    begin_adoption();
    writers_silence(A, true);
    const struct topic_set set = {
        .path = span_text(pubsub_path_of(A, 1 << A | 1 << JOINER, 2 * topics)),
        .remove_with_session = true};
    (void)writers_send(clients[A], set, "here");
    cr_assert_eq(value_at(A, set.path).bytes, 4);
    cluster_say(clients[A], KIND_GOODBYE, 0, &client_goodbye_schema,
                &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                (struct span){0});
    cluster_wait_ms(3 * SECOND);
    cr_assert_eq(value_at(A, set.path).bytes, 0);
}

Test(transfers, adoption_waits_for_confirmations)
{
    begin_adoption();
    writers_silence(A, true);
    sent[JOINER] = 0;
    cluster_wait_ms(SECOND);
    cr_assert_leq(sent[JOINER], 8 * VALUE_BYTES);
    uint64_t unconfirmed = cluster_count(A, COUNTER_topics_adopted);
    writers_silence(A, false);
    cluster_wait_ms(SECOND);
    cr_assert_lt(unconfirmed, cluster_count(A, COUNTER_topics_adopted), "%d", (int)unconfirmed);
    cr_assert_eq(cluster_count(A, COUNTER_topics_adopted) +
                     cluster_count(JOINER, COUNTER_topics_adopted),
                 topics);
}

static void skip_sweep(struct deadline *due)
{
    (void)due;
}

Test(transfers, a_joiner_pulls_a_large_dead_log_before_writes_depend_on_it)
{
    fill(1, B, 100, VALUE_BYTES);
    cluster_nodes[A].mesh->topics->orphans.adoption.timer.expire = skip_sweep;
    writers_kill(B);
    begin_join();
    for (int i = 0; !is_serving(); i++) {
        cr_assert_lt(i, 1000);
        round_trip(20);
    }
    cr_assert_eq(topics_count(cluster_nodes[JOINER].mesh->topics), topics);
}

Test(transfers, a_joiner_awaits_what_is_adopted_while_it_pulls_a_dead_log)
{
    fill(1, B, 100, VALUE_BYTES);
    struct topics *source = cluster_nodes[A].mesh->topics;
    struct log_writer *dead = log_writers_find(source, mesh_instance(cluster_nodes[B].mesh));
    source->orphans.adoption.timer.expire = skip_sweep;
    writers_kill(B);
    begin_join();
    while (dead->oldest != NULL)
        cr_assert_eq(topic_merge_write_copy(source, dead->oldest), ERROR_OK);
    const struct topics *joiner = cluster_nodes[JOINER].mesh->topics;
    for (int i = 0; !topics_are_synced(joiner); i++) {
        cr_assert_lt(i, 1000);
        round_trip(20);
    }
    cr_assert_eq(topics_count(joiner), topics, "it has %u", topics_count(joiner));
}

Test(transfers, a_joiner_awaits_what_a_third_member_adopts_from_a_short_dead_log)
{
    const struct topic_entry orphan = {.type = TOPIC_ENTRY_SET,
                                       .position = 2,
                                       .term = 1,
                                       .instance = 77,
                                       .n = 1,
                                       .path = span_text("orphan"),
                                       .value_type = VALUE_STRING,
                                       .value = span_text("v"),
                                       .rest = span_of("\2\0\0v", 4)};
    struct log_writer *dead = NULL;
    fill(1, A, 0, 0);
    for (uint32_t member = A; member <= B; member++) {
        struct topics *holder = cluster_nodes[member].mesh->topics;
        holder->orphans.adoption.timer.expire = skip_sweep;
        dead = log_writers_learn(holder, &(struct log_head){.writer = orphan.instance});
        cr_assert_eq(topic_merge_entry(holder, dead, &orphan), ERROR_OK);
        dead->replica.have = dead->replica.known_head = orphan.position;
        dead->replica.is_complete = true;
    }
    pubsub_relaunch(JOINER, A);
    struct topics *joiner = cluster_nodes[JOINER].mesh->topics;
    for (int i = 0; log_writers_find(joiner, orphan.instance) == NULL; i++) {
        cr_assert_lt(i, 1000);
        round_trip(10);
    }
    cr_assert_eq(topic_merge_write_copy(cluster_nodes[B].mesh->topics, dead->oldest), ERROR_OK);
    write_at(B, 0, 0, 1); /* which pushes the copy to A */
    for (int i = 0; i < 20; i++) {
        pass(JOINER, A);
        pass(A, JOINER);
        cr_assert(!topics_are_synced(joiner) || value_at(JOINER, orphan.path).bytes == 1);
        cluster_wait_ms(10);
    }
    finish_join(SIZE_MAX);
}

static void fill_three(uint32_t min_members, unsigned count, size_t bytes)
{
    fill(min_members, A, count, bytes);
    pubsub_relaunch(JOINER, A);
    finish_join(SIZE_MAX);
    cluster_wait_ms(SECOND);
    clients[A] = cluster_open(A, NULL, NULL);
    memset(sent, 0, sizeof sent);
}

static void expect_agreement(size_t bytes_max)
{
    cluster_wait_ms(10 * SECOND);
    finish_join(bytes_max);
    for (uint32_t node = A; node <= B; node++)
        cr_assert_leq(sent[node], bytes_max, "%zu bytes were sent", sent[node]);
}

static void return_after_adoption(uint32_t min_members, bool loses_value)
{
    fill_three(min_members, 200, VALUE_BYTES);
    cluster_cut_off(A);
    cluster_wait_ms(30 * SECOND);
    cr_assert_gt(cluster_count(B, COUNTER_topics_adopted), 0);
    for (uint32_t node = B; node <= JOINER; node++)
        log_empty_ring(&cluster_nodes[node].mesh->topics->log);
    struct topics *absent = cluster_nodes[A].mesh->topics;
    if (loses_value)
        topic_merge_drop(absent, absent->own.newest);
    memset(sent, 0, sizeof sent);
    cluster_heal(A);
    cluster_wait_ms(30 * SECOND);
    expect_agreement((size_t)(loses_value ? 50 : 2) * VALUE_BYTES);
}

Test(transfers, a_returning_member_is_not_sent_the_values_that_were_adopted_from_it)
{
    return_after_adoption(1, false);
}

Test(transfers, a_snapshot_of_all_logs_omits_adopted_values)
{
    return_after_adoption(2, false);
}

Test(transfers, an_omitted_value_that_is_missing_is_sent_whole)
{
    return_after_adoption(1, true);
}

Test(transfers, an_omitted_value_is_also_recovered_by_a_snapshot_of_all_logs)
{
    return_after_adoption(2, true);
}

/* Stores values and messages at A, and lets B and the joiner adopt them. */
static void adopt_by_reference(uint32_t min_members, bool loses_entries)
{
    enum { MESSAGES = 40 };
    fill_three(min_members, 100, VALUE_BYTES);
    static char text[VALUE_BYTES];
    memset(text, 'm', sizeof text - 1);
    cr_assert_eq(keep_last(clients[A], "path/**", MESSAGES), ERROR_OK);
    const char *path = pubsub_path_of(A, ALL, 2 * topics);
    for (int i = 0; i < MESSAGES; i++)
        cr_assert_eq(pubsub_publish(clients[A], path, text).code, ERROR_OK);
    struct topics *survivor = cluster_nodes[B].mesh->topics,
                  *other = cluster_nodes[JOINER].mesh->topics;
    struct log_writer *dead = log_writers_find(other, mesh_instance(cluster_nodes[A].mesh));
    for (unsigned i = 0; loses_entries && i < topics / 2; i++)
        topic_merge_drop(other, dead->oldest);
    memset(sent, 0, sizeof sent);
    writers_kill(A);
    cluster_wait_ms(30 * SECOND);
    cr_assert(survivor->hash == other->hash && other->topic_count == topics);
    cr_assert_eq(survivor->histories.bytes, other->histories.bytes);
    cr_assert(!orphans_may_be_large(survivor) && !orphans_may_be_large(other));
    cr_assert(loses_entries || sent[B] + sent[JOINER] < 10 * VALUE_BYTES);
}

Test(transfers, adoption_does_not_resend_values_and_messages)
{
    adopt_by_reference(1, false);
}

Test(transfers, a_member_that_lacks_adopted_values_gets_them)
{
    adopt_by_reference(1, true);
}

Test(transfers, a_member_of_a_view_that_lacks_adopted_values_gets_them)
{
    adopt_by_reference(2, true);
}

Test(transfers, adoption_keeps_the_pace_of_the_slowest_link)
{
    fill_three(1, 0, 0);
    struct topics *adopter = cluster_nodes[A].mesh->topics;
    struct log_writer *dead = log_writers_learn(adopter, &(struct log_head){.writer = 77});
    for (uint64_t position = 2; position < 20000; position++) {
        char path[32];
        (void)snprintf(path, sizeof path, "orphan/%u", (unsigned)position);
        const struct topic_entry orphan = {.type = TOPIC_ENTRY_REMOVED,
                                           .position = position,
                                           .term = 1,
                                           .instance = 77,
                                           .n = 1,
                                           .path = span_text(path)};
        cr_assert_eq(topic_merge_entry(adopter, dead, &orphan), ERROR_OK);
    }
    dead->died_ns -= SET_ORPHANS_MS * MS_NS;
    cluster_hold(A, JOINER, CHANNEL_FORWARD);
    orphans_restart_sweep(adopter);
    cluster_wait_ms(SECOND);
    cr_assert(sent[B] > 0 && sent[B] < 300000, "%zu bytes were sent", sent[B]);
    cluster_release_all();
    cluster_wait_ms(SECOND / 2);
    cr_assert(sent[JOINER] > 900000);
}

static void append_in_new_view(void)
{
    for (unsigned number = 0; number < topics; number++) {
        write_at(A, number, TOPIC_SET_APPEND, 1);
        write_at(A, number, TOPIC_SET_APPEND, 1);
        cr_assert_eq(value_at(A, span_text(pubsub_path_of(A, MEMBERS, number))).bytes,
                     VALUE_BYTES + 2);
    }
}

Test(transfers, the_first_append_of_a_view_sends_only_the_piece)
{
    fill_three(2, 10, VALUE_BYTES);
    append_in_new_view();
    expect_agreement(VALUE_BYTES);
}

Test(transfers, a_member_that_lacks_the_base_of_that_piece_gets_the_value)
{
    fill_three(2, 10, VALUE_BYTES);
    struct topics *lacking = cluster_nodes[B].mesh->topics;
    topic_merge_drop(lacking,
                     log_writers_find(lacking, mesh_instance(cluster_nodes[A].mesh))->oldest);
    append_in_new_view();
    expect_agreement(2 * VALUE_BYTES);
}

static bool warns_while_awaiting(uint64_t announced_bytes, size_t written_bytes)
{
    fill(1, A, 100, VALUE_BYTES);
    write_at(A, 0, 0, written_bytes);
    cluster_keep_all_in();
    begin_join();
    pull_timeout_announced(&cluster_nodes[JOINER].mesh->context,
                           mesh_instance(cluster_nodes[A].mesh), announced_bytes);
    for (int i = 0; i < 28; i++, cluster_wait_ms(SECOND))
        sync_progress_update(cluster_nodes[JOINER].mesh);
    return cluster_heard(JOINER, NOTICE_SYNC_BEHIND);
}

Test(transfers, a_large_value_that_takes_long_is_no_reason_to_warn)
{
    cr_assert(!warns_while_awaiting(15000000, VALUE_BYTES));
}

Test(transfers, a_value_that_is_slower_than_the_writes_causes_a_warning)
{
    cr_assert(warns_while_awaiting(300000, VALUE_BYTES));
}

Test(transfers, a_joiner_of_a_nearly_idle_cluster_does_not_blame_its_link)
{
    cr_assert(!warns_while_awaiting(0, 500));
}
