/* test_directory.c - the directories of a few nodes, over a network with faults. */
#include <criterion/criterion.h>

#include "proto/directory_entry.h"
#include "proto/kind.h"
#include "tests/unit/mesh/directory/network.h"

#include <stdio.h>

static struct network *network;

static void set_up(void)
{
    network = network_new(1);
}

static void tear_down(void)
{
    network_destroy(&network);
}

TestSuite(directory, .init = set_up, .fini = tear_down);

/* So many nodes that know each other and have synchronised. */
static void mesh_of(uint32_t nodes)
{
    for (uint32_t i = 0; i < nodes; i++)
        network_meet(network, network_add(network));
    network_run(network, 20);
    for (uint32_t i = 0; i < nodes; i++)
        cr_assert(directory_is_synced(network->nodes[i].ownership));
}

static struct directory *at(uint32_t node)
{
    return network->nodes[node].ownership;
}

static uint64_t instance_of(uint32_t node)
{
    return network->nodes[node].context.instance;
}

static uint64_t find(uint32_t node, struct session_id id)
{
    bool is_host_down;
    uint64_t found = directory_find_session(at(node), id, &is_host_down);
    return is_host_down ? 0 : found;
}

Test(directory, of_a_session_is_known_here_at_once_and_everywhere_soon)
{
    mesh_of(3);
    struct session_id id = network_open(network, 1);
    cr_assert_eq(find(1, id), instance_of(1));
    cr_assert_eq(find(0, id), 0);
    network_run(network, 5);
    cr_assert_eq(find(0, id), instance_of(1));
    cr_assert_eq(find(2, id), instance_of(1));
    network_close(network, 1, 0);
    cr_assert_eq(find(1, id), 0);
    network_run(network, 5);
    cr_assert_eq(find(0, id), 0);
    network_check_all(network);
}

Test(directory, of_an_unknown_session_is_nobodys)
{
    mesh_of(2);
    bool is_host_down = true;
    struct session_id id = {.instance = instance_of(1), .serial = 5};
    cr_assert_eq(directory_find_session(at(0), id, &is_host_down), 0);
    cr_assert(!is_host_down);
}

/* One call, as routing makes it. */
static size_t handlers(uint32_t node, const char *path, struct handler_entry *entries, size_t most)
{
    return directory_find_handlers(at(node), HANDLER_REQUEST, span_text(path), entries, most);
}

Test(directory, says_how_many_entries_it_has_heard_of_and_lacks)
{
    mesh_of(3);
    cr_assert_eq(directory_lag(at(1)), 0);
    network->loss_percent = 100;
    for (int i = 0; i < 7; i++)
        network_open(network, 0);
    network_run(network, 500); /* what was pushed is lost */
    directory_log_head(at(1), instance_of(0), directory_log_version(at(0)));
    cr_assert_eq(directory_lag(at(1)), 7);
    cr_assert_eq(directory_lag(at(0)), 0, "its own log is never behind");
    network_kill(network, 0);
    cr_assert_eq(directory_lag(at(1)), 0, "of a dead node nothing is awaited");
}

Test(directory, finds_the_most_specific_handlers_at_or_above_a_path)
{
    mesh_of(2);
    network_open(network, 0);
    network_open(network, 1);
    network_register(network, 0, 0, HANDLER_REQUEST, "a");
    network_register(network, 1, 0, HANDLER_REQUEST, "a/b");
    network_register(network, 1, 0, HANDLER_MISSING_TOPIC, "a/b/c");
    network_run(network, 5);
    struct handler_entry entries[4];
    cr_assert_eq(handlers(0, "a/b/c", entries, 4), 1);
    cr_assert(span_equal(entries[0].path, span_text("a/b")));
    cr_assert_eq(entries[0].instance, instance_of(1));
    cr_assert_eq(handlers(0, "a/bc", entries, 4), 1);
    cr_assert(span_equal(entries[0].path, span_text("a")));
    cr_assert_eq(handlers(0, "b", entries, 4), 0);
    network_unregister(network, 1, 0);
    network_run(network, 60);
    cr_assert_eq(handlers(0, "a/b/c", entries, 4), 1);
    cr_assert_eq(entries[0].instance, instance_of(0));
}

Test(directory, offers_active_handlers_first_and_of_those_the_ones_here)
{
    mesh_of(3);
    for (uint32_t i = 0; i < 3; i++) {
        network_open(network, i);
        network_register(network, i, 0, HANDLER_REQUEST, "a");
    }
    network_run(network, 5);
    struct handler_entry entries[4];
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(handlers(i, "a", entries, 4), 3);
        cr_assert_eq(entries[0].instance, instance_of(i));
    }
    cr_assert_eq(handlers(1, "a", entries, 1), 1);
    cr_assert_eq(entries[0].instance, instance_of(1));
    network_change(network, 1, 0, SESSION_DISCONNECTED);
    network_run(network, 60);
    cr_assert_eq(handlers(1, "a", entries, 4), 3);
    cr_assert_neq(entries[0].instance, instance_of(1));
    cr_assert_eq(entries[2].instance, instance_of(1));
    cr_assert_eq(entries[2].state, SESSION_DISCONNECTED);
}

Test(directory, knows_whether_a_session_here_serves_a_path)
{
    mesh_of(2);
    struct session_id here = network_open(network, 0);
    struct session_id there = network_open(network, 1);
    network_register(network, 0, 0, HANDLER_REQUEST, "a/b");
    network_register(network, 1, 0, HANDLER_REQUEST, "a/b");
    network_run(network, 10);
    cr_assert(directory_session_serves(at(0), HANDLER_REQUEST, span_text("a/b/c"), here));
    cr_assert(directory_session_serves(at(0), HANDLER_REQUEST, span_text("a/b"), here));
    cr_assert(!directory_session_serves(at(0), HANDLER_REQUEST, span_text("a"), here));
    cr_assert(!directory_session_serves(at(0), HANDLER_MISSING_TOPIC, span_text("a/b"), here));
    cr_assert(!directory_session_serves(at(0), HANDLER_REQUEST, span_text("a/b"), there));
}

Test(directory, gives_each_of_many_handlers_its_share)
{
    enum { WORKERS = 300, MOST = 16, TURNS = 3000 };
    static uint32_t chosen[WORKERS];
    mesh_of(3);
    for (size_t i = 0; i < WORKERS; i++) {
        network_open(network, (uint32_t)(i % 2));
        network_register(network, (uint32_t)(i % 2), i / 2, HANDLER_REQUEST, "work");
    }
    network_run(network, 100);
    struct handler_entry entries[MOST];
    for (uint32_t node = 0; node < 3; node += 2) { /* one that has some, one that has none */
        memset(chosen, 0, sizeof chosen);
        for (int turn = 0; turn < TURNS; turn++) {
            cr_assert_eq(handlers(node, "work", entries, MOST), MOST);
            for (size_t i = 0; i < MOST; i++) {
                uint32_t owner = entries[i].instance == instance_of(0) ? 0 : 1;
                cr_assert(node != 0 || owner == (i >= MOST / 2), "local ones first, in proportion");
                size_t at = 0;
                while (
                    !session_id_equal(network->nodes[owner].truth.sessions[at], entries[i].session))
                    at++;
                chosen[at * 2 + owner]++;
            }
        }
        for (size_t i = 0; i < WORKERS; i++)
            cr_assert(chosen[i] > TURNS / 40);
    }
    directory_check(at(2));
}

Test(directory, refuses_a_second_handler_of_the_same_session_and_path)
{
    mesh_of(1);
    struct session_id id = network_open(network, 0);
    network_register(network, 0, 0, HANDLER_REQUEST, "a");
    cr_assert_eq(
        directory_handler_registered(at(0), HANDLER_REQUEST, span_text("a"), id, (struct span){0}),
        ERROR_HANDLER_CONFLICT);
    struct session_id other = {.instance = instance_of(0), .serial = 1};
    cr_assert_eq(directory_handler_registered(at(0), HANDLER_REQUEST, span_text("a"), other,
                                              (struct span){0}),
                 ERROR_NO_SUCH_SESSION);
    cr_assert_eq(directory_handler_unregistered(at(0), HANDLER_REQUEST, span_text("b"), id),
                 ERROR_NO_HANDLER);
}

Test(directory, gives_one_session_a_bounded_number_of_handlers)
{
    mesh_of(1);
    struct session_id id = network_open(network, 0);
    char path[16];
    int registered = 0;
    for (int i = 0; i < 2500; i++) {
        snprintf(path, sizeof path, "p%d", i);
        enum error error = directory_handler_registered(at(0), HANDLER_REQUEST, span_text(path), id,
                                                        (struct span){0});
        cr_assert_eq(error, registered < 1024 ? ERROR_OK : ERROR_LIMIT_REACHED, "%d", i);
        registered += error == ERROR_OK ? 1 : 0;
        if (i < 1500)
            continue;
        snprintf(path, sizeof path, "p%d", (i - 1500) * 341 % 1024); /* any of the first ones */
        error = directory_handler_unregistered(at(0), HANDLER_REQUEST, span_text(path), id);
        cr_assert_eq(error, ERROR_OK, "%s", path);
        registered--;
    }
    directory_check(at(0));
}

Test(directory, counts_the_handlers_of_a_session_that_has_moved_only_at_its_new_node)
{
    enum { PATHS = 1024 };
    mesh_of(2);
    struct session_id id = network_open(network, 0);
    char path[16];
    for (uint32_t node = 0; node < 2; node++) {
        for (int i = 0; i <= PATHS; i++) {
            snprintf(path, sizeof path, "p%d", i);
            cr_assert_eq(directory_handler_registered(at(node), HANDLER_REQUEST, span_text(path),
                                                      id, (struct span){0}),
                         i < PATHS ? ERROR_OK : ERROR_LIMIT_REACHED, "%s at node %u", path, node);
        }
        cr_assert_eq(directory_count_own(at(node), &id), PATHS);
        if (node == 0) { /* it crashes, and node 1 keeps its entries in case it returns */
            network_run(network, 1000);
            directory_member_failed(at(1), instance_of(0));
            cr_assert_eq(directory_session_claimed(at(1), id, 1), ERROR_OK);
        }
    }
}

Test(directory, of_a_lost_node_is_in_the_shade_and_back_without_a_transfer)
{
    mesh_of(3);
    struct session_id id = network_open(network, 2);
    network_register(network, 2, 0, HANDLER_REQUEST, "a");
    network_run(network, 100);
    uint64_t before = directory_content_hash(at(0));
    uint64_t entries_in = network_counter(network, 0, COUNTER_log_entries_in);
    directory_member_failed(at(0), instance_of(2));
    bool is_host_down = false;
    cr_assert_eq(directory_find_session(at(0), id, &is_host_down), instance_of(2));
    cr_assert(is_host_down);
    struct handler_entry entry;
    cr_assert_eq(handlers(0, "a", &entry, 1), 0);
    cr_assert_eq(directory_session_count(at(0)), 0);
    directory_check(at(0));
    network_run(network, 1000);
    directory_member_joined(at(0), instance_of(2));
    cr_assert_eq(find(0, id), instance_of(2));
    cr_assert_eq(handlers(0, "a", &entry, 1), 1);
    cr_assert_eq(directory_content_hash(at(0)), before);
    network_run(network, 1000);
    cr_assert_eq(network_counter(network, 0, COUNTER_log_entries_in), entries_in);
    cr_assert_eq(network_counter(network, 0, COUNTER_log_snapshots_in), 0);
    network_check_all(network);
}

Test(directory, of_a_refuted_node_misses_nothing_that_happened_meanwhile)
{
    mesh_of(2);
    network_open(network, 1);
    network_run(network, 100);
    directory_member_failed(at(0), instance_of(1));
    for (int i = 0; i < 50; i++)
        network_open(network, 1);
    network_close(network, 1, 0);
    network_run(network, 1000);
    cr_assert_eq(directory_session_count(at(0)), 0);
    directory_member_joined(at(0), instance_of(1));
    network_run(network, 100);
    cr_assert_eq(network_counter(network, 0, COUNTER_log_snapshots_in), 0);
    network_check_all(network);
}

Test(directory, of_a_lost_node_is_dropped_after_ten_minutes)
{
    mesh_of(2);
    network->gossip_ms = 0;
    struct session_id id = network_open(network, 1);
    network_run(network, 10);
    directory_member_failed(at(0), instance_of(1));
    bool is_host_down;
    network_run(network, 599000);
    cr_assert_eq(directory_find_session(at(0), id, &is_host_down), instance_of(1));
    network_run(network, 2000);
    cr_assert_eq(directory_find_session(at(0), id, &is_host_down), 0);
    cr_assert(!is_host_down);
}

Test(directory, of_an_old_instance_is_never_mixed_with_the_new_ones)
{
    mesh_of(3);
    struct session_id old = network_open(network, 2);
    uint64_t before = instance_of(2);
    network_run(network, 10);
    network_restart(network, 2);
    network_meet(network, 2);
    network_run(network, 100);
    bool is_host_down;
    cr_assert_eq(directory_find_session(at(0), old, &is_host_down), before);
    cr_assert(is_host_down, "its client may come to another node");
    network_check_all(network);
}

Test(directory, reaches_a_joiner_completely)
{
    mesh_of(3);
    for (int i = 0; i < 3000; i++)
        network_act(network);
    network_run(network, 100);
    uint32_t joiner = network_add(network);
    cr_assert(directory_is_synced(at(joiner)), "it knows nobody yet");
    network_meet(network, joiner);
    cr_assert(!directory_is_synced(at(joiner)));
    network_run(network, 50);
    cr_assert(directory_is_synced(at(joiner)));
    network_check_all(network);
}

/* More than the ring of a log holds: 64 blocks of 16 KiB, 12 bytes an entry. */
enum { PAST_THE_FLOOR = 100000 };

Test(directory, below_the_floor_comes_as_a_snapshot_also_while_it_changes)
{
    mesh_of(2);
    for (int i = 0; i < PAST_THE_FLOOR; i++) {
        network_open(network, 0);
        if (i % 64 == 0)
            network_run(network, 1);
    }
    network_register(network, 0, 5, HANDLER_REQUEST, "a/b");
    uint32_t joiner = network_add(network);
    network_meet(network, joiner);
    for (int i = 0; i < 200; i++) {
        for (int k = 0; k < 20; k++) {
            network_open(network, 0);
            network_close(network, 0, (size_t)random_below(&network->random, PAST_THE_FLOOR / 2));
        }
        network_run(network, 1);
    }
    network_run(network, 100);
    cr_assert(directory_is_synced(at(joiner)));
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), 1);
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_rejected), 0);
    network_check_all(network);
}

/* A joiner that can talk to node 1 only, while node 0 has done so much. */
static uint32_t join_through_another(int sessions)
{
    mesh_of(2);
    for (int i = 0; i < sessions; i++)
        network_open(network, 0);
    network_register(network, 0, 3, HANDLER_REQUEST, "a");
    network_run(network, 100);
    uint32_t joiner = network_add(network);
    network->cut[joiner][0] = network->cut[0][joiner] = true;
    network_meet(network, joiner);
    network_run(network, 1000);
    cr_assert(directory_is_synced(at(joiner)));
    network_check_all(network);
    return joiner;
}

Test(directory, of_a_node_that_can_not_be_reached_comes_through_others)
{
    uint32_t joiner = join_through_another(500);
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), 0,
                 "from a replica's ring");
}

Test(directory, of_a_node_that_can_not_be_reached_comes_through_others_as_a_snapshot_too)
{
    uint32_t joiner = join_through_another(20000);
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), 1);
}

Test(directory, of_a_node_that_can_not_be_reached_is_kept_up_to_date_by_comparing_heads)
{
    uint32_t joiner = join_through_another(20000);
    for (int i = 0; i < 5; i++) {
        network_open(network, 0);
        network_close(network, 0, 0);
        network_run(network, 7000); /* each asks one of two peers every two seconds or so */
        network_check(network, joiner);
    }
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), 1,
                 "only ranges since");
}

Test(directory, of_many_nodes_comes_through_the_only_one_that_can_be_reached)
{
    enum { WRITERS = 24 };
    mesh_of(WRITERS);
    for (uint32_t i = 0; i < WRITERS; i++) {
        for (int k = 0; k < 4000; k++)
            network_open(network, i);
    }
    network_run(network, 500);
    uint32_t joiner = network_add(network);
    for (uint32_t i = 1; i < WRITERS; i++)
        network->cut[joiner][i] = network->cut[i][joiner] = true;
    network_meet(network, joiner);
    network_run(network, 1500);
    cr_assert(directory_is_synced(at(joiner)), "no pull waits for its time-out");
    network_check(network, joiner);
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), WRITERS - 1);
}

Test(directory, a_snapshot_goes_on_elsewhere_when_its_server_dies)
{
    mesh_of(3);
    for (int i = 0; i < PAST_THE_FLOOR; i++) {
        network_open(network, 0);
        if (i % 64 == 0)
            network_run(network, 1);
    }
    network_run(network, 1000);
    network_check(network, 1);
    /* The joiner reaches 1 and 2, not the writer; 1 falls silent in the middle of the snapshot. */
    uint32_t joiner = network_add(network);
    network->cut[joiner][0] = network->cut[0][joiner] = true;
    network->delay_ms_min = network->delay_ms_max = 20;
    network_introduce(network, joiner, 1);
    network_introduce(network, 1, joiner);
    network_introduce(network, joiner, 0);
    for (int i = 0; i < 300; i++)
        network_run(network, 1);
    uint64_t asked = network->nodes[joiner].context.counters[COUNTER_log_snapshots_in];
    cr_assert_eq(asked, 0, "the test needs a snapshot that is under way");
    network->cut[joiner][1] = network->cut[1][joiner] = true;
    network_introduce(network, joiner, 2);
    network_introduce(network, 2, joiner);
    network_run(network, 10000);
    cr_assert_eq(network_counter(network, joiner, COUNTER_log_snapshots_in), 1);
    network_check(network, joiner);
}

Test(directory, of_anothers_log_can_not_be_written)
{
    mesh_of(3);
    network_open(network, 1);
    network_run(network, 10);
    uint8_t entry[32];
    struct writer writer;
    struct directory_entry forged = {.type = OWNERSHIP_SESSION_OPENED,
                                     .session = {.instance = instance_of(1), .serial = 99},
                                     .state = SESSION_ACTIVE};
    size_t bytes = directory_entry_measure(&forged, instance_of(1));
    writer_init(&writer, entry, bytes);
    directory_entry_encode(&forged, instance_of(1), &writer);
    struct log_entries fields = {
        .writer = instance_of(1), .stream = LOG_OWNERSHIP, .first = 2, .last = 2, .head = 2};
    uint8_t encoded[128];
    size_t fields_bytes = schema_measure(&log_entries_schema, &fields);
    writer_init(&writer, encoded, fields_bytes);
    schema_encode(&log_entries_schema, &fields, &writer);
    struct message message = {.kind = KIND_LOG_ENTRIES,
                              .fields = span_of(encoded, fields_bytes),
                              .body = span_of(entry, bytes)};
    uint64_t before = directory_content_hash(at(0));
    cr_assert_eq(directory_receive(at(0), instance_of(2), &message), ERROR_INVALID_MESSAGE);
    message.correlation = 12345;
    cr_assert_eq(directory_receive(at(0), instance_of(2), &message), ERROR_OK, "perhaps late");
    cr_assert_eq(directory_receive(at(1), instance_of(2), &message), ERROR_OK);
    message.correlation = 0;
    cr_assert_eq(directory_receive(at(1), instance_of(2), &message), ERROR_INVALID_MESSAGE);
    cr_assert_eq(directory_content_hash(at(0)), before);
    cr_assert_eq(directory_session_count(at(1)), 1);
    cr_assert_eq(network_counter(network, 0, COUNTER_log_rejected), 1);
}

Test(directory, messages_that_make_no_sense_change_nothing)
{
    mesh_of(2);
    network_open(network, 1);
    network_run(network, 10);
    uint64_t before = directory_content_hash(at(0));
    uint8_t noise[64];
    for (int i = 0; i < 20000; i++) {
        random_bytes(&network->random, noise, sizeof noise);
        size_t fields = (size_t)random_below(&network->random, 32);
        size_t body = (size_t)random_below(&network->random, 32);
        struct message message = {.kind = (uint8_t)(KIND_LOG_ENTRIES + noise[63] % 4),
                                  .correlation = noise[62] % 4,
                                  .fields = span_of(noise, fields),
                                  .body = span_of(noise + 32, body)};
        (void)directory_receive(at(0), instance_of(1), &message);
    }
    cr_assert_eq(directory_content_hash(at(0)), before);
    directory_check(at(0));
}

Test(directory, of_a_session_goes_to_the_highest_claim_and_the_loser_is_told)
{
    mesh_of(3);
    struct session_id id = network_open(network, 0);
    struct session_id other = network_open(network, 0);
    network_run(network, 100);
    /* Node 0 is lost to 1 and 2; both go on with its session, neither knows of the other. */
    directory_member_failed(at(1), instance_of(0));
    directory_member_failed(at(2), instance_of(0));
    network->cut[1][2] = network->cut[2][1] = true;
    cr_assert_eq(directory_session_claimed(at(1), id, 1), ERROR_OK);
    cr_assert_eq(directory_session_claimed(at(2), id, 1), ERROR_OK);
    cr_assert_eq(find(1, id), instance_of(1));
    cr_assert_eq(find(2, id), instance_of(2));
    struct session_id lost;
    uint64_t winner;
    cr_assert(!directory_next_lost(at(1), &lost, &winner));
    /* It heals. */
    network->cut[1][2] = network->cut[2][1] = false;
    directory_member_joined(at(1), instance_of(0));
    directory_member_joined(at(2), instance_of(0));
    network_run(network, 5000);
    uint32_t wins = instance_of(1) > instance_of(2) ? 1 : 2;
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(find(i, id), instance_of(wins), "equal claims: the higher instance");
        cr_assert_eq(find(i, other), instance_of(0));
        bool is_told = directory_next_lost(at(i), &lost, &winner);
        cr_assert_eq(is_told, i != wins);
        if (is_told) {
            cr_assert(session_id_equal(lost, id));
            cr_assert_eq(winner, instance_of(wins));
            directory_session_closed(at(i), lost);
        }
        cr_assert(!directory_next_lost(at(i), &lost, &winner), "once");
    }
    network_run(network, 1000);
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(find(i, id), instance_of(wins));
        cr_assert_eq(directory_session_count(at(i)), 2);
        cr_assert_eq(directory_content_hash(at(i)), directory_content_hash(at(0)));
        directory_check(at(i));
    }
    /* Back at home it has a claim above all. */
    cr_assert_eq(directory_session_claimed(at(0), id, 2), ERROR_OK);
    network_run(network, 1000);
    cr_assert_eq(find(wins, id), instance_of(0));
    cr_assert(directory_next_lost(at(wins), &lost, &winner));
    cr_assert_eq(winner, instance_of(0));
}

Test(directory, tells_all_of_many_lost_sessions_also_when_they_came_in_a_snapshot)
{
    mesh_of(2);
    enum { SESSIONS = 3000 };
    for (int i = 0; i < SESSIONS; i++)
        network_open(network, 0);
    network_run(network, 500);
    directory_member_failed(at(1), instance_of(0));
    directory_member_failed(at(0), instance_of(1));
    for (int i = 0; i < SESSIONS; i += 3)
        directory_session_claimed(at(1), network->nodes[0].truth.sessions[i], 1);
    directory_member_gone(at(0), instance_of(1));
    network_run(network, 500);
    directory_member_joined(at(1), instance_of(0));
    directory_member_joined(at(0), instance_of(1));
    network_run(network, 5000);
    struct session_id lost;
    uint64_t winner;
    int told = 0;
    while (directory_next_lost(at(0), &lost, &winner)) {
        cr_assert_eq(winner, instance_of(1));
        directory_session_closed(at(0), lost);
        told++;
    }
    cr_assert_eq(told, SESSIONS / 3);
    network_run(network, 1000);
    cr_assert_eq(directory_session_count(at(1)), SESSIONS);
    cr_assert_eq(directory_content_hash(at(1)), directory_content_hash(at(0)));
}

static void random_history(uint64_t seed, uint32_t nodes, int acts)
{
    network = network_new(seed);
    mesh_of(nodes);
    network->loss_percent = (uint32_t)random_below(&network->random, 30);
    network->repeat_percent = (uint32_t)random_below(&network->random, 30);
    network->delay_ms_max = 1 + (uint32_t)random_below(&network->random, 100);
    network->gossip_ms = 100;
    for (int i = 0; i < acts; i++) {
        network_act(network);
        if (random_below(&network->random, 4) == 0)
            network_run(network, random_below(&network->random, 20));
        if (random_below(&network->random, 400) == 0) {
            uint32_t node = (uint32_t)random_below(&network->random, nodes);
            network_restart(network, node);
            network_meet(network, node);
        }
    }
    network->loss_percent = network->repeat_percent = 0;
    network_run(network, 6000);
    network_check_all(network);
    for (uint32_t i = 0; i < nodes; i++)
        cr_assert(directory_is_synced(at(i)));
    network_destroy(&network);
}

Test(directory_property, whatever_is_lost_or_repeated_all_replicas_end_as_the_union_of_the_truth)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        random_history(seed, 2 + (uint32_t)(seed % 4), 1500);
}
