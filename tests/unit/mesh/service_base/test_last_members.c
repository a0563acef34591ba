/* test_last_members.c - after a stop of all nodes, an outdated one does not serve alone. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/topics/writers.h"

enum { A, B, C };

static struct {
    uint8_t topics[MESH_PERSIST_BYTES_MAX], sessions[MESH_PERSIST_BYTES_MAX];
    char peers[MESH_PEERS_BYTES_MAX];
    size_t topics_bytes, sessions_bytes, peers_bytes;
} disks[CLUSTER_NODES];

static void open_cluster(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        struct mesh_config *config = &cluster_nodes[i].config;
        config->persists_topics = config->awaits_last_members = config->requires_larger_side = true;
        config->seeds = i != A;
        cluster_nodes[i].mesh = mesh_new(config);
        mesh_restore_peers(cluster_nodes[i].mesh, (struct span){});
        cluster_wait_ms(1);
        (void)pubsub_await_ready(i);
        clients[i] = cluster_open(i, nullptr, nullptr);
    }
    cluster_wait_ms(SECOND);
    cr_assert_eq(pubsub_set(clients[A], "log", "A").code, ERROR_OK);
}

TestSuite(last_members, .init = open_cluster, .fini = cluster_end);

static void begin_stop(uint32_t node)
{
    mesh_receive(cluster_nodes[node].mesh,
                 &(struct mesh_input){.type = MESH_STOP,
                                      .now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS});
}

static void end_stop(uint32_t node)
{
    struct mesh *mesh = cluster_nodes[node].mesh;
    cluster_wait_ms(2 * SECOND);
    disks[node].topics_bytes = mesh_persist_all(mesh, disks[node].topics, &(uint32_t){0});
    disks[node].sessions_bytes =
        mesh_persist_all_sessions(mesh, disks[node].sessions, &(uint32_t){0});
    disks[node].peers_bytes = mesh_persist_peers(mesh, disks[node].peers);
    cluster_crash(node);
}

/* Stops the nodes in turn. The last one appends first. */
static void stop_in_turn(void)
{
    for (uint32_t node = A; node <= C; node++) {
        const struct topic_set append = {
            .path = span_text("log"), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
        if (node == C) {
            enum error code = pubsub_set_as(clients[C], &append, "B").code;
            cr_assert_eq(code, ERROR_OK, "%s", error_name(code));
        }
        begin_stop(node);
        end_stop(node);
    }
}

static void start(uint32_t node)
{
    struct cluster_node *self = &cluster_nodes[node];
    const struct mesh_input clocks = {.now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    self->config.random_seed[1]++;
    self->notices_count = 0;
    self->is_stopped = false;
    memset(self->links, 0, sizeof self->links);
    self->mesh = mesh_new(&self->config);
    cr_assert(
        mesh_restore(self->mesh, &clocks, span_of(disks[node].topics, disks[node].topics_bytes)));
    if (disks[node].sessions_bytes > 0)
        cr_assert(mesh_restore_sessions(self->mesh, &clocks,
                                        span_of(disks[node].sessions, disks[node].sessions_bytes)));
    mesh_restore_peers(self->mesh, span_of(disks[node].peers, disks[node].peers_bytes));
    cluster_wait_ms(1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (i != node && cluster_nodes[i].mesh != nullptr)
            cluster_heal(i);
    }
}

static bool is_ready_after(uint32_t node, uint64_t seconds)
{
    cluster_wait_ms(seconds * SECOND);
    if (mesh_stage(cluster_nodes[node].mesh) != MESH_READY)
        return false;
    clients[node] = cluster_open(node, nullptr, nullptr);
    return true;
}

static bool is_vacant(const void *, const char *address)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (strcmp(address, cluster_nodes[i].config.gossip_address) == 0)
            return cluster_nodes[i].mesh == nullptr;
    }
    return false;
}

static unsigned append_at(uint32_t node, const char *piece)
{
    const struct topic_set append = {
        .path = span_text("log"), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
    return pubsub_set_as(clients[node], &append, piece).code;
}

Test(last_members, the_first_to_stop_wait_for_the_last)
{
    stop_in_turn();
    start(A);
    start(B);
    cr_assert_not(is_ready_after(A, 30));
    cr_assert_not(is_ready_after(B, 0));
    cr_assert(cluster_heard(A, NOTICE_AWAITING_MEMBERS));
    start(C);
    cr_assert(is_ready_after(C, 5) && is_ready_after(A, 0) && is_ready_after(B, 0));
    cr_assert_eq(append_at(A, "C"), ERROR_OK);
    writers_expect_value(span_text("log"), "ABC");
}

Test(last_members, the_last_to_stop_waits_too_if_its_disk_was_full)
{
    mesh_receive(cluster_nodes[C].mesh,
                 &(struct mesh_input){.type = MESH_COUNTED,
                                      .now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS,
                                      .counter = COUNTER_topics_file_unsaved_seconds,
                                      .amount = 10});
    for (uint32_t node = A; node <= C; node++) {
        begin_stop(node);
        end_stop(node);
    }
    start(C);
    cr_assert_not(is_ready_after(C, 30));
    start(A);
    start(B);
    cr_assert(is_ready_after(C, 5));
}

Test(last_members, are_awaited_although_the_state_file_is_unreadable)
{
    stop_in_turn();
    disks[A].peers_bytes = 0;
    cluster_nodes[A].config.has_lost_peers = true;
    start(A);
    cr_assert_not(is_ready_after(A, 30));
    cr_assert(is_ready_after(A, 40));
    cr_assert_eq(append_at(A, "X"), ERROR_CLUSTER_REPARTITION);
    cr_assert(mesh_is_cut_off(cluster_nodes[A].mesh), "so its files are no backup");
}

Test(last_members, the_last_to_stop_ends_the_wait_for_the_others)
{
    stop_in_turn();
    start(A);
    cr_assert_not(is_ready_after(A, 10));
    start(C);
    cr_assert(is_ready_after(C, 5));
    cr_assert(is_ready_after(A, 0), "although B is still missing");
    writers_expect_value(span_text("log"), "AB");
}

Test(last_members, nodes_that_stop_together_wait_for_each_other)
{
    for (uint32_t node = A; node <= C; node++)
        begin_stop(node);
    for (uint32_t node = A; node <= C; node++)
        end_stop(node);
    start(A);
    start(C);
    cr_assert_not(is_ready_after(A, 30));
    cr_assert_not(is_ready_after(C, 0));
}

Test(last_members, after_the_wait_those_that_are_missing_count_as_another_side)
{
    stop_in_turn();
    start(A);
    cr_assert_not(is_ready_after(A, 55));
    cr_assert(is_ready_after(A, 10));
    cr_assert(cluster_heard(A, NOTICE_INCOMPLETE));
    cr_assert_eq(append_at(A, "C"), ERROR_CLUSTER_REPARTITION);
}

/* C no longer counts A and B, and may be accepting appends behind a partition. */
Test(last_members, that_saw_this_node_leave_are_not_outvoted)
{
    stop_in_turn();
    start(A);
    start(B);
    cr_assert(is_ready_after(A, 130) && is_ready_after(B, 0));
    cr_assert_eq(append_at(A, "C"), ERROR_CLUSTER_REPARTITION);
    start(C);
    cr_assert(is_ready_after(C, 5));
    cr_assert_eq(append_at(A, "C"), ERROR_OK);
    writers_expect_value(span_text("log"), "ABC");
}

Test(last_members, on_this_machine_are_awaited_for_15_seconds)
{
    stop_in_turn();
    cluster_nodes[A].config.is_port_vacant = is_vacant;
    start(A);
    cr_assert_not(is_ready_after(A, 14));
    cr_assert(is_ready_after(A, 3));
    cr_assert_eq(append_at(A, "C"), ERROR_OK);
}

Test(last_members, are_not_awaited_with_expect_or_without_the_state_file)
{
    stop_in_turn();
    cluster_nodes[A].config.awaits_last_members = false;
    start(A);
    cr_assert(is_ready_after(A, 5));
    cluster_crash(A);
    disks[B].peers_bytes = 0;
    start(B);
    cr_assert(is_ready_after(B, 5));
}

Test(last_members, a_late_file_reaches_the_members_before_its_node_is_ready)
{
    stop_in_turn();
    start(A);
    start(B);
    cr_assert(is_ready_after(A, 130) && is_ready_after(B, 0));
    start(C);
    while (mesh_stage(cluster_nodes[C].mesh) != MESH_READY)
        cluster_wait_ms(1);
    cr_assert(is_ready_after(C, 0));
    writers_expect_value(span_text("log"), "AB");
}
