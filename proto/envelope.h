/* envelope.h - the header and size limits of a frame. A frame is an envelope followed by messages
 * (message.h). All integers are little-endian.
 *
 *     every frame         0        4         5         6          8
 *                         +--------+---------+---------+----------+
 *                         | "WEFT" | version | channel | reserved |
 *                         +--------+---------+---------+----------+
 *     between nodes, also 8        16         24           32         36          40
 *                         +--------+----------+------------+----------+-----------+
 *                         | mesh   | sender   | receiver   | sequence | confirmed |
 *                         +--------+----------+------------+----------+-----------+ */
#ifndef WEFT_PROTO_ENVELOPE_H
#define WEFT_PROTO_ENVELOPE_H

#include "proto/message.h"

enum {
    ENVELOPE_CLIENT_BYTES = 8,
    ENVELOPE_PEER_BYTES = 40,
    /* What every node and client accepts, header included: the default of messages.max_bytes. */
    CLIENT_MESSAGE_BYTES_MAX = 1024 * 1024,
    CLIENT_FRAME_BYTES_MAX = 2 * 1024 * 1024,
    GOSSIP_FRAME_BYTES_MAX = 64 * 1024,
    LARGE_MESSAGE_BYTES_MAX = 16 * 1024 * 1024, /* the highest messages.max_bytes */
    FRAME_MARGIN_BYTES = 1024 * 1024, /* by which a frame may exceed the limit of a message */
    LARGE_FRAME_BYTES_MAX = LARGE_MESSAGE_BYTES_MAX + FRAME_MARGIN_BYTES,
    FORWARD_FRAME_BYTES_MAX = LARGE_FRAME_BYTES_MAX,
    CLIENT_FRAME_BYTES_AIM = 256 * 1024,  /* a frame to a client ends at about this size */
    FORWARD_FRAME_BYTES_AIM = 256 * 1024, /* a frame to a node ends at about this size */
};

enum { WIRE_VERSION_MIN = 1, WIRE_VERSION_MAX = 1 };

enum channel { CHANNEL_CLIENT = 1, CHANNEL_GOSSIP = 2, CHANNEL_FORWARD = 3 };

struct envelope {
    uint8_t version;
    enum channel channel;
    uint64_t mesh;     /* envelope_mesh_name_hash of the cluster's name; from here on, peers only */
    uint64_t sender;   /* instance id of the sender: random per start, never 0 */
    uint64_t receiver; /* instance id; 0 only while the sender does not know it (JOIN) */
    /* Counts frames from 1: those of a link, on the forward channel between nodes, and otherwise
     * those of a connection. A gap shows lost frames. */
    uint32_t sequence;
    uint32_t confirmed; /* the last forward `sequence` read from the receiver, or 0 */
};

/* Returns the length of the envelope on a channel. */
size_t envelope_bytes(enum channel channel);

void envelope_encode(const struct envelope *envelope, struct writer *writer);

/* Decodes the envelope and leaves the reader at the first message. Returns ERROR_INVALID_MESSAGE
 * for a wrong magic, channel or length, and nothing may be used then. Returns
 * ERROR_VERSION_MISMATCH for a version outside WIRE_VERSION_MIN..MAX but still fills in the
 * envelope, because HELLO, REFUSED, JOIN and CHALLENGE are read in any version. */
ERROR_MUST_CHECK
enum error envelope_decode(struct reader *frame, enum channel expected, struct envelope *envelope);

/* Returns the 64-bit hash (FNV-1a) by which frames name their mesh. */
uint64_t envelope_mesh_name_hash(struct span name);

/* Validates the name of a node, mesh or zone. Names appear in tables, lists and logs, so white
 * space, quotes, commas and control characters are rejected. The caller handles an empty name. */
bool envelope_mesh_name_is_valid(struct span name);

#endif
