/* outgoing.c - frame size limits per channel, and message encoding. */
#include "mesh/queue/outgoing.h"

#include "mesh/base/require.h"

/* The target size of a frame, and the largest that a receiver accepts. */
static const struct {
    size_t aim, limit;
} frame_bytes[] = {
    [CHANNEL_CLIENT] = {CLIENT_FRAME_BYTES_AIM, CLIENT_FRAME_BYTES_MAX},
    [CHANNEL_GOSSIP] = {GOSSIP_FRAME_BYTES_MAX, GOSSIP_FRAME_BYTES_MAX},
    [CHANNEL_FORWARD] = {FORWARD_FRAME_BYTES_AIM, FORWARD_FRAME_BYTES_MAX},
};

size_t outgoing_frame_aim(enum channel channel)
{
    return frame_bytes[channel].aim;
}

size_t outgoing_bytes_max(enum channel channel)
{
    return frame_bytes[channel].limit - envelope_bytes(channel);
}

void outgoing_encode_fields(const struct outgoing *message, uint8_t *head, size_t head_bytes)
{
    struct writer writer;
    writer_init(&writer, head, head_bytes);
    message_encode(message->schema, message->fields, message->kind, message->flags,
                   message->correlation, message->body.bytes, &writer);
    require(!writer.is_bad && writer.left == 0);
}
