/* test_tombstone_file.c - the end of a session outlasts the restart of the nodes that know it. */
#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { CLOSER, OTHER, STALE }; /* STALE stops first, and its file still has the session */
enum { RECOVERY_MS = 20000, FORGOTTEN_MS = 300000 };

enum ending { BY_CONTROLLER, BY_CLIENT, BY_CLEAN_SESSION, BY_BAN, BY_BAN_OFFLINE, ENDINGS };

/* The nodes that start first after the power cut. The remaining one follows. */
enum restart { ALL, WITHOUT_CLOSER, WITHOUT_OTHER, WITHOUT_STALE, TWICE, COMPACTED, RESTARTS };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(tombstone_file, .init = begin, .fini = end);

static void start_nodes(bool has_majority)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = has_majority ? 2 : 1;
        cluster_nodes[node].config.topics_wait_ms = 5000;
        cluster_nodes[node].config.expect = CLUSTER_NODES;
    }
    devices_start(CLUSTER_NODES);
}

static void cut_power(uint32_t node)
{
    (void)cluster_disks_save(node);
    cluster_crash(node);
    cluster_refuse(node);
}

static void restore_all_but(uint32_t absent)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        if (node != absent)
            cluster_disks_restore(node, absent == CLOSER ? OTHER : CLOSER);
    }
    cluster_wait_ms(RECOVERY_MS);
}

static void close_session(uint32_t node, struct session_id id)
{
    const struct command close = {.verb = COMMAND_CLOSE, .session = id, .text = span_text("bye")};
    uint32_t controller = emitters_open(node);
    cluster_say(controller, KIND_COMMAND, 1, &command_schema, &close, (struct span){0});
    devices_await(controller, KIND_RESULT);
}

/* The ban is lifted again, as when the name is given to another user. */
static void ban_briefly(void)
{
    static const struct span anonymous;
    uint32_t client = emitters_open(CLOSER);
    cluster_nodes[CLOSER].config.banned = &anonymous;
    cluster_nodes[CLOSER].config.banned_count = 1;
    cluster_tell(client, MESH_RECONFIGURED);
    cluster_wait_ms(1000);
    cluster_nodes[CLOSER].config.banned_count = 0;
}

/* Leaves a session with a message and a will in the file of STALE, and ends it on CLOSER. */
static void end_session_after_stale_file(enum ending ending)
{
    uint32_t device = devices_open(STALE, DURABLE(.has_will = true, .will_delay_s = 600));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(emitters_open(CLOSER), 1, "secret");
    cluster_wait_ms(1000);
    cut_power(STALE);
    cluster_wait_ms(RECOVERY_MS);
    device = devices_resume(CLOSER, DURABLE());
    if (ending == BY_BAN_OFFLINE) {
        devices_goodbye(device, (struct client_goodbye){.detach = true});
        cluster_wait_ms(1000);
    }
    if (ending == BY_BAN || ending == BY_BAN_OFFLINE)
        ban_briefly();
    else if (ending == BY_CONTROLLER)
        close_session(CLOSER, cluster_clients[device].session);
    else if (ending == BY_CLIENT)
        devices_goodbye(device, (struct client_goodbye){0});
    else
        cluster_disconnect(devices_open(CLOSER, (struct device){.is_fresh = true}));
    cluster_wait_ms(1000);
}

static void play(bool has_majority, enum ending ending, enum restart restart, uint32_t client_node)
{
    static const uint32_t late[RESTARTS] = {CLUSTER_NODES, CLOSER, OTHER, STALE, STALE, STALE};
    start_nodes(has_majority);
    end_session_after_stale_file(ending);
    for (uint32_t node = CLOSER; node < STALE && restart == COMPACTED; node++)
        cluster_disks_compact(node);
    for (int cuts = restart == TWICE ? 2 : 1; cuts > 0; cuts--) {
        cut_power(CLOSER);
        cut_power(OTHER);
        restore_all_but(late[restart]);
    }
    uint32_t node = client_node == late[restart] ? (client_node + 1) % CLUSTER_NODES : client_node;
    uint32_t device = devices_hello(node, DURABLE());
    cr_assert_str_eq(devices_answer(device), "new", "majority %d, ending %d, restart %d",
                     has_majority, ending, restart);
    if (restart != ALL)
        cluster_disks_restore(late[restart], node);
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(emitters_open(node), 1, "later");
    cluster_wait_ms(1000);
    cr_assert_str_eq(devices_values(device), "", "majority %d, ending %d, restart %d, node %u",
                     has_majority, ending, restart, node);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0, "majority %d, ending %d, restart %d",
                 has_majority, ending, restart);
    end();
    begin();
}

/* By default, only the node that has ended a session stores that. */
static void play_all(bool has_majority)
{
    for (enum ending ending = 0; ending < ENDINGS; ending++) {
        for (enum restart restart = 0; restart < RESTARTS; restart++) {
            if (has_majority || restart != WITHOUT_CLOSER)
                play(has_majority, ending, restart, (ending + restart) % CLUSTER_NODES);
        }
    }
}

Test(tombstone_file, a_stale_file_brings_back_no_session)
{
    play_all(false);
}

Test(tombstone_file, any_majority_knows_the_end)
{
    play_all(true);
}

Test(tombstone_file, a_close_is_kept_for_a_long_hint_window)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 2 * DEVICES_HOUR_S * 1000;
    start_nodes(false);
    end_session_after_stale_file(BY_CONTROLLER);
    cluster_crash(OTHER); /* fewer nodes make the wait cheaper */
    cluster_wait_ms(DEVICES_HOUR_S * 1000 + FORGOTTEN_MS);
    cut_power(CLOSER);
    restore_all_but(OTHER);
    (void)devices_open(STALE, DURABLE());
}

Test(tombstone_file, removed_tombstones_are_not_restored)
{
    devices_start(2);
    close_session(CLOSER, cluster_clients[devices_open(CLOSER, DURABLE())].session);
    devices_goodbye(devices_open(CLOSER, DURABLE()), (struct client_goodbye){0});
    cr_assert(cluster_disks_save(CLOSER));
    cluster_wait_ms(FORGOTTEN_MS);
    close_session(CLOSER, cluster_clients[devices_open(CLOSER, DURABLE())].session);
    cut_power(CLOSER);
    cluster_disks_restore(CLOSER, OTHER);
    const struct services *services = cluster_nodes[CLOSER].mesh->services;
    cr_assert_eq(services->tombstones.count, 1);
    cr_assert_eq(services->durable->tombstones.count, 0);
}
