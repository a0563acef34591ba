#include "tests/unit/daemon/fake_core.h"

#include <stdio.h>
#include <time.h>

#include "mesh/loop/conditions.h"

struct fake_input fake_core_inputs[FAKE_CORE_INPUTS_MAX];
unsigned fake_core_count;
long fake_core_frame_ns;
uint64_t fake_core_updates;
bool fake_core_holds_updates;

static const char *frame_text = "";
static size_t frame_bytes;

void fake_core_reset(void)
{
    fake_core_count = 0;
    fake_core_frame_ns = 0;
    frame_text = "";
    frame_bytes = 0;
}

void fake_core_writes(const char *text, size_t bytes)
{
    frame_text = text;
    frame_bytes = bytes;
}

unsigned fake_core_told(enum mesh_input_type fact)
{
    unsigned count = 0;
    for (unsigned i = 0; i < fake_core_count; i++)
        count += fake_core_inputs[i].input.type == fact;
    return count;
}

uint64_t fake_core_counted(enum counter counter)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < fake_core_count; i++) {
        const struct mesh_input *input = &fake_core_inputs[i].input;
        if (input->type == MESH_COUNTED && input->counter == counter)
            sum += input->amount;
    }
    return sum;
}

const struct fake_input *fake_core_last(enum mesh_input_type fact)
{
    for (unsigned i = fake_core_count; i > 0; i--) {
        if (fake_core_inputs[i - 1].input.type == fact)
            return &fake_core_inputs[i - 1];
    }
    return NULL;
}

/* -- functions of mesh/mesh.h -- */

void mesh_receive(struct mesh *mesh, const struct mesh_input *input)
{
    (void)mesh;
    if (input->type == MESH_FRAME && fake_core_frame_ns > 0)
        nanosleep(&(struct timespec){.tv_nsec = fake_core_frame_ns}, NULL);
    if (fake_core_count == FAKE_CORE_INPUTS_MAX)
        return;
    struct fake_input *fact = &fake_core_inputs[fake_core_count++];
    *fact = (struct fake_input){.input = *input};
    snprintf(fact->text, sizeof(fact->text), "%.*s", (int)input->bytes.bytes,
             (const char *)input->bytes.data);
    snprintf(fact->address, sizeof(fact->address), "%.*s", (int)input->address.bytes,
             (const char *)input->address.data);
}

void mesh_write_output(struct mesh *mesh, void *frame)
{
    (void)mesh;
    if (frame == NULL)
        return;
    memset(frame, 0, frame_bytes);
    memcpy(frame, frame_text, strlen(frame_text));
}

bool mesh_is_reloading(const struct mesh *mesh)
{
    (void)mesh;
    return false;
}

bool mesh_is_full(const struct mesh *mesh, enum channel channel)
{
    (void)mesh;
    (void)channel;
    return false;
}

uint64_t mesh_updates_sent(const struct mesh *mesh)
{
    (void)mesh;
    return fake_core_updates;
}

void mesh_hold_updates(struct mesh *mesh, bool are_held)
{
    (void)mesh;
    fake_core_holds_updates = are_held;
}

bool mesh_next_output(struct mesh *mesh, struct mesh_output *output)
{
    (void)mesh;
    (void)output;
    return false;
}

uint64_t mesh_deadline_ns(const struct mesh *mesh)
{
    (void)mesh;
    return UINT64_MAX;
}

size_t mesh_persist_peers(const struct mesh *mesh, char text[MESH_PEERS_BYTES_MAX])
{
    (void)mesh;
    text[0] = '\0';
    return 0;
}

void mesh_restore_peers(struct mesh *mesh, struct span text)
{
    (void)mesh;
    (void)text;
}

bool mesh_lacks_members(const struct mesh *mesh)
{
    (void)mesh;
    return false;
}

bool mesh_is_cut_off(const struct mesh *)
{
    return false;
}

enum mesh_stage mesh_stage(const struct mesh *mesh)
{
    (void)mesh;
    return MESH_CREATED;
}

void mesh_get_stats(struct mesh *mesh, struct mesh_stats *stats)
{
    (void)mesh;
    *stats = (struct mesh_stats){0};
}

const char *mesh_condition_name(unsigned number)
{
    return conditions_name(number);
}

uint64_t mesh_instance(const struct mesh *mesh)
{
    (void)mesh;
    return 1;
}

uint64_t mesh_counter(const struct mesh *mesh, enum counter counter)
{
    (void)mesh;
    return fake_core_counted(counter);
}
