/* test_large_login_frames.c - tests the frames between nodes that a durable login and its close
 * cost. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

/* Logins are so far apart that no two share a barrier or a push. Each barrier carries the census
 * for the tombstone of the previous close. */
enum { LOGINS = 10, HELD_MS = 100, PAUSE_MS = 1200, SETTLING_MS = 8000 };

static uint32_t periodic; /* messages that an idle cluster sends too */

static void count_message(uint32_t from, uint32_t to, const struct message *message)
{
    (void)from;
    (void)to;
    periodic += message->kind == KIND_LOG_HEADS || message->kind == KIND_LOG_VIEW;
}

static uint64_t count_frames(void)
{
    return devices_total(COUNTER_forward_frames_out) - periodic;
}

static void log_in_and_close(uint32_t number, struct device device)
{
    char name[16];
    snprintf(name, sizeof name, "pump-%u", number);
    device.name = name;
    uint32_t client = devices_open(0, device);
    cluster_wait_ms(HELD_MS);
    devices_goodbye(client, (struct client_goodbye){0});
    cluster_wait_ms(PAUSE_MS);
}

static void expect_frames(uint32_t nodes, uint32_t min_members, struct device device,
                          double per_node)
{
    devices_begin();
    for (uint32_t node = 0; node < nodes; node++) {
        cluster_nodes[node].config.sessions_max = 128; /* members publish each percent in use */
        cluster_nodes[node].config.min_members = min_members;
        cluster_nodes[node].config.copies_number = min_members > 1 ? min_members - 1 : 1;
    }
    devices_start(nodes);
    log_in_and_close(0, device); /* the first name makes the members exchange their clocks */
    cluster_wait_ms(SETTLING_MS);
    cluster_tap = count_message;
    uint64_t before = count_frames();
    for (uint32_t number = 1; number <= LOGINS; number++)
        log_in_and_close(number, device);
    uint64_t frames = count_frames() - before;
    cr_assert_leq((double)frames, per_node * nodes * LOGINS, "%u nodes: %u frames for %d logins",
                  nodes, (unsigned)frames, LOGINS);
    cluster_end();
}

static void expect_at_all_sizes(struct device device, double per_node)
{
    static const uint32_t sizes[] = {2, 4, 8, CLUSTER_NODES};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++)
        expect_frames(sizes[i], 1, device, per_node);
}

Test(login_frames, a_new_name_costs_four_per_node)
{
    expect_at_all_sizes(DURABLE(), 4);
}

Test(login_frames, a_fresh_login_costs_about_three_per_node)
{
    expect_at_all_sizes(DURABLE(.is_fresh = true), 3.1);
}

Test(login_frames, a_new_name_with_a_will_costs_six_per_node)
{
    expect_at_all_sizes(DURABLE(.has_will = true), 6);
}

Test(login_frames, a_majority_costs_about_four_per_node)
{
    for (uint32_t nodes = 3; nodes <= 7; nodes += 2)
        expect_frames(nodes, nodes / 2 + 1, DURABLE(), 4.2);
}
