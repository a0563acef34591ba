/* test_mesh.c - what the core promises, whatever its modules do. */
#include <criterion/criterion.h>

#include "proto/directory_entry.h"
#include "proto/log.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(mesh, .init = cluster_begin, .fini = cluster_end);

Test(mesh, alone_without_seeds_becomes_ready_after_listening)
{
    cluster_launch(0);
    cluster_wait_ms(290);
    cr_assert_eq(cluster_nodes[0].notices_count, 0);
    cluster_wait_ms(20);
    cr_assert_eq(cluster_nodes[0].notices_count, 3);
    cr_assert_eq(cluster_nodes[0].notices[0], NOTICE_ALONE);
    cr_assert_eq(cluster_nodes[0].notices[1], NOTICE_SYNCED);
    cr_assert_eq(cluster_nodes[0].notices[2], NOTICE_READY);
}

static uint32_t send_hello(uint32_t node)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX};
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    return client;
}

Test(mesh, holds_clients_while_it_listens)
{
    cluster_launch(0);
    uint32_t client = send_hello(0), gone = send_hello(0);
    cluster_disconnect(gone);
    cluster_wait_ms(290);
    cr_assert_eq(cluster_clients[client].unacked_count, 0);
    cluster_wait_ms(20);
    cr_assert_not_null(cluster_find(client, KIND_WELCOME, 0));
}

Test(mesh, refuses_held_clients_if_it_expects_more_members)
{
    cluster_nodes[0].config.expect = 2;
    cluster_launch(0);
    uint32_t client = send_hello(0);
    cluster_wait_ms(310);
    cr_assert_not_null(cluster_find(client, KIND_REFUSED, 0));
}

Test(mesh, waits_for_the_members_it_expects)
{
    cluster_nodes[0].config.expect = 2;
    cluster_start(0);
    cluster_wait_ms(4000);
    cr_assert(cluster_heard(0, NOTICE_SYNCED));
    cr_assert_not(cluster_heard(0, NOTICE_FEW_MEMBERS), "the others may be starting too");
    cluster_wait_ms(4000);
    cr_assert(cluster_heard(0, NOTICE_FEW_MEMBERS));
    cr_assert_not(cluster_heard(0, NOTICE_READY));
    cluster_start(1);
    cluster_wait_ms(5000);
    cr_assert(cluster_heard(0, NOTICE_READY));
}

Test(mesh, a_forward_address_that_leads_to_another_node_is_said_on_both_sides)
{
    cluster_nodes[0].config.forward_address = cluster_nodes[1].config.forward_address;
    cluster_start(0);
    cluster_start(1);
    cluster_start(2);
    cluster_wait_ms(20000);
    cr_assert(cluster_heard(0, NOTICE_LINK_FAILED), "the node with the wrong address");
    cr_assert(cluster_heard(1, NOTICE_LINK_FAILED), "a node whose link leads to itself");
    cr_assert(cluster_heard(2, NOTICE_LINK_FAILED), "a node whose link leads to a third one");
    cr_assert_not(cluster_heard(0, NOTICE_LINK_RESTORED));
}

Test(mesh, joins_by_its_seed_and_says_so_in_order)
{
    cluster_pair();
    size_t joined = 99, synced = 99, ready = 99;
    for (size_t i = cluster_nodes[1].notices_count; i-- > 0;) {
        joined = cluster_nodes[1].notices[i] == NOTICE_JOINED ? i : joined;
        synced = cluster_nodes[1].notices[i] == NOTICE_SYNCED ? i : synced;
        ready = cluster_nodes[1].notices[i] == NOTICE_READY ? i : ready;
    }
    cr_assert_lt(joined, synced);
    cr_assert_lt(synced, ready);
    cr_assert_lt(ready, 99);
}

/* Runs two nodes, a handler, requests and a close. */
static uint64_t life(uint8_t seed)
{
    cluster_begin();
    cluster_nodes[0].config.random_seed[5] = seed;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    uint32_t handler = cluster_open(1, "tier", "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    cluster_request(caller, 5, "echo", "hi");
    struct command command = {.verb = COMMAND_CLOSE, .session = cluster_clients[handler].session};
    cluster_command(caller, &command, 6);
    cluster_wait_ms(2000);
    uint64_t hash = cluster_hash;
    cluster_end();
    return hash;
}

Test(mesh, same_inputs_and_seed_give_byte_equal_outputs)
{
    uint64_t first = life(1);
    cr_assert_eq(life(1), first);
    cr_assert_neq(life(2), first);
}

Test(mesh, garbage_on_each_port_is_counted_and_changes_nothing)
{
    cluster_start(0);
    cluster_wait_ms(100);
    uint32_t client = cluster_connect(0);
    cluster_say_bytes(client, "GET / HTTP/1.1\r\n\r\n", 18);
    cr_assert(cluster_clients[client].is_cut);
    cr_assert_eq(cluster_count(0, COUNTER_client_frames_bad), 1);
    for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
        struct mesh_input input = {
            .type = MESH_FRAME,
            .channel = channel,
            .now_ns = cluster_now_ns,
            .connection = 77,
            .bytes = span_text("\x01\x02 nonsense"),
            .address = span_text("10.9.8.7"),
        };
        mesh_receive(cluster_nodes[0].mesh, &input);
    }
    cluster_wait_ms(10);
    cr_assert_eq(cluster_count(0, COUNTER_gossip_frames_bad), 1);
    cr_assert_eq(cluster_count(0, COUNTER_forward_frames_bad), 1);
    cluster_open(0, NULL, NULL);
}

/* The flag wants_answer asks for it. No client is closed because of that. */
Test(mesh, a_client_may_say_that_it_does_not_know_a_kind)
{
    cluster_start(0);
    cluster_wait_ms(100);
    uint32_t client = cluster_open(0, NULL, NULL);
    struct client_error error = {.code = ERROR_VERSION_MISMATCH};
    for (uint64_t i = 1; i <= 5; i++)
        cluster_say(client, KIND_ERROR, i, &client_error_schema, &error, (struct span){0});
    cr_assert_eq(cluster_letters(client, KIND_ERROR), 0);
    cr_assert_eq(cluster_letters(client, KIND_GOODBYE), 0);
}

Test(mesh, stop_tells_clients_and_ends_with_left)
{
    cluster_pair();
    uint32_t client = cluster_open(1, NULL, NULL);
    cluster_say_bytes(client, "", 0);
    client = cluster_open(1, NULL, NULL);
    struct mesh_input stop = {.type = MESH_STOP, .now_ns = cluster_now_ns};
    mesh_receive(cluster_nodes[1].mesh, &stop);
    cluster_wait_ms(3000);
    const struct message *goodbye = cluster_find(client, KIND_GOODBYE, 0);
    struct client_goodbye said;
    cr_assert_not_null(goodbye);
    cr_assert_eq(schema_decode(&client_goodbye_schema, goodbye->fields, &said), ERROR_OK);
    cr_assert_eq(said.reason, CLOSE_REASON_NODE_STOPPING);
    cr_assert(cluster_nodes[1].is_stopped);
    cr_assert_eq(cluster_nodes[1].stopped_with, NOTICE_LEFT);
    cr_assert_eq(mesh_deadline_ns(cluster_nodes[1].mesh), UINT64_MAX);
}

/* Makes node 1's log as if it had taken the session over while the mesh was split. */
static void claim_session_of_node_0(struct session_id session)
{
    uint64_t sender = mesh_instance(cluster_nodes[1].mesh);
    struct directory_entry entry = {
        .type = OWNERSHIP_SESSION_CLAIMED, .session = session, .state = SESSION_ACTIVE, .claim = 1};
    uint8_t body[64], frame[256];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    directory_entry_encode(&entry, sender, &writer);
    struct span entries = span_of(body, sizeof body - writer.left);
    struct log_entries fields = {
        .writer = sender, .stream = LOG_OWNERSHIP, .first = 1, .last = 1, .head = 1};
    struct envelope envelope = {
        .version = WIRE_VERSION_MAX,
        .channel = CHANNEL_FORWARD,
        .mesh = envelope_mesh_name_hash(span_text(cluster_nodes[0].config.cluster)),
        .sender = sender,
        .receiver = mesh_instance(cluster_nodes[0].mesh),
        .sequence = 1};
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    message_encode(&log_entries_schema, &fields, KIND_LOG_ENTRIES, 0, 0, entries.bytes, &writer);
    writer_span(&writer, entries);
    struct mesh_input input = {.type = MESH_FRAME,
                               .channel = CHANNEL_FORWARD,
                               .connection = cluster_forward_connection(1, 0),
                               .now_ns = cluster_now_ns,
                               .bytes = span_of(frame, sizeof frame - writer.left),
                               .address = span_text("h:21")};
    mesh_receive(cluster_nodes[0].mesh, &input);
    cluster_wait_ms(10);
}

Test(mesh, a_session_that_another_node_claims_with_more_right_is_told_that_it_moved)
{
    cluster_pair();
    uint32_t loser = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    cluster_wait_ms(100);
    claim_session_of_node_0(cluster_clients[loser].session);
    const struct message *goodbye = cluster_find(loser, KIND_GOODBYE, 0);
    cr_assert_not_null(goodbye);
    struct client_goodbye said;
    cr_assert_eq(schema_decode(&client_goodbye_schema, goodbye->fields, &said), ERROR_OK);
    cr_assert_eq(said.reason, CLOSE_REASON_MOVED);
    cr_assert(cluster_clients[loser].is_cut);
    cr_assert_not(cluster_clients[other].is_cut, "nobody else");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 1);
}

Test(mesh, tells_its_stage_its_members_and_how_long_requests_took)
{
    static struct mesh_stats figures;
    cluster_nodes[0].config.expect = 2;
    cluster_start(0);
    cluster_wait_ms(100);
    cr_assert_eq(mesh_stage(cluster_nodes[0].mesh), MESH_EXPECTING);
    cluster_start(1);
    cluster_wait_ms(5000);
    mesh_get_stats(cluster_nodes[0].mesh, &figures);
    cr_expect_eq(figures.stage, MESH_READY);
    cr_expect_eq(figures.expect, 2);
    cr_expect_eq(figures.members[MEMBER_ALIVE], 2);
    struct span rows = figures.member_rows;
    struct member_row row;
    enum error error;
    unsigned count = 0;
    for (; schema_group_next(&member_row_schema, &rows, &row, &error); count++)
        cr_expect_eq(row.state, MEMBER_ALIVE);
    cr_expect_eq(count, 2);
    cr_expect_gt(figures.memory[0].used, 0);
}
