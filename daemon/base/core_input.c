#include "daemon/base/core_input.h"

#include <sodium.h>

#include "daemon/base/clock.h"

zmq_msg_t *core_input_batch_add(struct input_batch *batch)
{
    if (batch->count == BATCH_FRAMES)
        return NULL;
    zmq_msg_t *frame = &batch->frames[batch->count++];
    zmq_msg_init(frame);
    return frame;
}

struct span core_input_batch_copy(struct input_batch *batch, struct span bytes)
{
    struct span empty = {0};
    if (bytes.bytes == 0 || batch->count == BATCH_FRAMES)
        return empty;
    zmq_msg_t *copy = &batch->frames[batch->count];
    if (zmq_msg_init_size(copy, bytes.bytes) != 0)
        return empty;
    batch->count++;
    memcpy(zmq_msg_data(copy), bytes.data, bytes.bytes);
    return span_of(zmq_msg_data(copy), bytes.bytes);
}

void core_input_batch_clear(struct input_batch *batch)
{
    while (batch->count > 0) {
        zmq_msg_t *frame = &batch->frames[--batch->count];
        if (batch->is_secret)
            sodium_memzero(zmq_msg_data(frame), zmq_msg_size(frame));
        zmq_msg_close(frame);
    }
    batch->is_secret = false;
}

void core_input_read_clock(struct core_input *core)
{
    core->now_ns = clock_now_ns();
    stall_update(&core->stall, core->now_ns);
}

void core_input_read_both_clocks(struct core_input *core)
{
    core_input_read_clock(core);
    core->wall_ms = clock_wall_ms();
}

static void submit_input(struct core_input *core, struct mesh_input input)
{
    input.now_ns = core->now_ns;
    input.wall_ms = core->wall_ms;
    mesh_receive(core->mesh, &input);
}

void core_input_simple(struct core_input *core, enum mesh_input_type type)
{
    submit_input(core, (struct mesh_input){.type = type});
}

void core_input_frame(struct core_input *core, enum channel channel, uint32_t connection,
                      struct span address, struct span bytes, enum mesh_address_limit excess,
                      const struct keyfile *owner)
{
    submit_input(
        core, (struct mesh_input){.type = MESH_FRAME,
                                  .address_limit = excess,
                                  .channel = channel,
                                  .connection = connection,
                                  .address = address,
                                  .bytes = bytes,
                                  .late_ns = stall_max_delay_ns(&core->stall, channel),
                                  .owner = span_text(owner == NULL ? NULL : owner->name),
                                  .owner_roles = span_text(owner == NULL ? NULL : owner->roles)});
}

void core_input_web_frame(struct core_input *core, enum mesh_transport transport,
                          uint32_t connection, struct span address, struct span bytes,
                          enum mesh_address_limit excess, struct span cookie, struct span certified)
{
    submit_input(core, (struct mesh_input){
                           .type = MESH_FRAME,
                           .address_limit = excess,
                           .transport = transport,
                           .channel = CHANNEL_CLIENT,
                           .connection = connection,
                           .address = address,
                           .bytes = bytes,
                           .late_ns = stall_max_delay_ns(&core->stall, CHANNEL_CLIENT),
                           .credentials = cookie,
                           .owner = certified,
                       });
}

void core_input_link_reply(struct core_input *core, uint32_t link, struct span bytes,
                           const struct keyfile *owner)
{
    submit_input(core, (struct mesh_input){.type = MESH_LINK_FRAME,
                                           .channel = CHANNEL_GOSSIP,
                                           .link = link,
                                           .bytes = bytes,
                                           .owner = span_text(owner == NULL ? NULL : owner->name)});
}

void core_input_connection(struct core_input *core, enum mesh_input_type type, enum channel channel,
                           uint32_t connection)
{
    submit_input(core,
                 (struct mesh_input){.type = type, .channel = channel, .connection = connection});
}

void core_input_client_event(struct core_input *core, const uint32_t *connection, struct span row)
{
    submit_input(core, (struct mesh_input){.type = MESH_CLIENT_EVENT,
                                           .channel = CHANNEL_CLIENT,
                                           .connection = connection == NULL ? 0 : *connection,
                                           .amount = connection != NULL,
                                           .bytes = row});
}

void core_input_link(struct core_input *core, enum mesh_input_type type, enum channel channel,
                     uint32_t link)
{
    submit_input(core, (struct mesh_input){.type = type, .channel = channel, .link = link});
}

void core_input_seed(struct core_input *core, uint32_t seed, struct span addresses)
{
    submit_input(core,
                 (struct mesh_input){.type = MESH_SEED_RESOLVED, .seed = seed, .bytes = addresses});
}

void core_input_password(struct core_input *core, uint64_t number, enum mesh_password password,
                         struct span roles, uint64_t credential)
{
    submit_input(core, (struct mesh_input){.type = MESH_PASSWORD_CHECKED,
                                           .number = number,
                                           .password = password,
                                           .credential = credential,
                                           .bytes = roles});
}

void core_input_token(struct core_input *core, uint64_t number, enum mesh_password token,
                      struct span bytes, int64_t left_ms, uint64_t credential)
{
    submit_input(core, (struct mesh_input){.type = MESH_TOKEN_CHECKED,
                                           .number = number,
                                           .password = token,
                                           .credential = credential,
                                           .bytes = bytes,
                                           .amount = (uint64_t)left_ms});
}

void core_input_shared(struct core_input *core, enum mesh_input_type type, uint64_t number,
                       struct span errmsg, uint32_t line)
{
    submit_input(
        core, (struct mesh_input){.type = type, .number = number, .bytes = errmsg, .amount = line});
}

void core_input_count(struct core_input *core, enum counter counter, uint64_t amount)
{
    if (amount > 0)
        submit_input(
            core, (struct mesh_input){.type = MESH_COUNTED, .counter = counter, .amount = amount});
}

void core_input_loop_lag(struct core_input *core, uint64_t worst_us)
{
    submit_input(core, (struct mesh_input){.type = MESH_LAGGED, .amount = worst_us});
}
