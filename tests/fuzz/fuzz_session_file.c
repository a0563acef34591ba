/* fuzz_session_file.c - a node restores any blocks of a sessions file, adopts their sessions, and
 * writes blocks that it accepts again. Each block of the input follows its length, a u16. */
#include <stdlib.h>

#include "mesh/base/timer_wheel.h"
#include "mesh/mesh.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { STEP_MS = 400, STEPS = 20 }; /* past the adoption of the last rank */

static struct mesh_config config;
static uint8_t block[MESH_PERSIST_BYTES_MAX];

static struct mesh *new_node(void)
{
    mesh_config_defaults(&config);
    config.name = "a";
    config.client_address = "127.0.0.1:1";
    config.gossip_address = "127.0.0.1:2";
    config.forward_address = "127.0.0.1:3";
    config.sessions_max = config.requests_in_flight_max = config.gossip.members_max = 4;
    config.persists_topics = true;
    config.will_grace_ms = 1000;
    struct mesh *mesh = mesh_new(&config);
    if (mesh == NULL)
        abort();
    return mesh;
}

static void run(struct mesh *mesh, struct mesh_input *tick)
{
    struct mesh_output output;
    for (int step = 0; step < STEPS; step++) {
        mesh_receive(mesh, tick);
        while (mesh_next_output(mesh, &output))
            continue;
        mesh_check(mesh);
        while (mesh_persist_session_changes(mesh, block) > 0)
            continue;
        tick->now_ns += STEP_MS * MS_NS;
        tick->wall_ms += STEP_MS;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mesh_input tick = {.type = MESH_TICK, .now_ns = 1000 * MS_NS, .wall_ms = 1700000000000};
    struct mesh *mesh = new_node();
    for (size_t at = 0, bytes; size - at >= 2; at += bytes) {
        bytes = data[at] | (size_t)data[at + 1] << 8;
        at += 2;
        bytes = bytes < size - at ? bytes : size - at;
        (void)mesh_restore_sessions(mesh, &tick, span_of(data + at, bytes));
    }
    run(mesh, &tick);

    struct mesh *next = new_node();
    uint32_t cursor = 0;
    for (size_t bytes; (bytes = mesh_persist_all_sessions(mesh, block, &cursor)) > 0;) {
        if (!mesh_restore_sessions(next, &tick, span_of(block, bytes)))
            abort();
    }
    mesh_destroy(&next);
    mesh_destroy(&mesh);
    return 0;
}
