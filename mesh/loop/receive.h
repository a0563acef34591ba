/* receive.h - splits incoming frames into messages, dispatches them, and handles connection events.
 * Memory: the caller owns the frame, which must stay valid until the pull ends. */
#ifndef WEFT_MESH_LOOP_RECEIVE_H
#define WEFT_MESH_LOOP_RECEIVE_H

#include "mesh/loop/core.h"

/* Processes MESH_FRAME or MESH_CONNECTION_LOST, the inputs that the backlog may queue. *read is the
 * offset to resume at, 0 for a new frame. Returns false, and updates it, if a part remains. */
bool receive_input(struct mesh *mesh, const struct mesh_input *input, size_t *read);

/* Applies the heartbeat and the credit of a queued client frame, after its first `read` bytes.
 * Otherwise a held message could wait for credit that is queued after it. A queued loss of the
 * connection stops deliveries at once. With applies_acks, it also applies those of MQTT. */
void receive_client_held(struct mesh *mesh, const struct mesh_input *input, size_t read,
                         bool applies_acks);

/* Processes MESH_LINK_FRAME: a frame received on an outgoing gossip link. */
void receive_peer_link_frame(struct mesh *mesh, const struct mesh_input *input);

/* ---- for receive_client.c and receive_peer.c ------------------------------------------------- */

bool receive_client_frame(struct mesh *mesh, const struct mesh_input *input, size_t *read);
bool receive_peer_frame(struct mesh *mesh, const struct mesh_input *input, size_t *read);

/* Charges one message. Returns false, and sets *read, if the rest of the frame must wait. */
bool receive_may_continue(struct mesh *mesh, const struct mesh_input *input,
                          const struct reader *frame, size_t *read);

/* Returns the part of a frame after its first `read` bytes. */
struct span receive_rest(const struct mesh_input *input, size_t read);

enum framing { FRAMING_OK, FRAMING_BAD, FRAMING_TOO_LARGE };

/* Validates the headers of all messages in a frame. FRAMING_TOO_LARGE: one exceeds bytes_max. */
enum framing receive_validate(struct reader frame, size_t bytes_max);

/* Returns the kind of a pack's messages; 0 if the kind is no pack. */
uint8_t receive_single_kind(unsigned kind);

/* Delivers the events that the message caused. Returns false if none: sessions are unchanged. */
bool receive_pump(struct mesh *mesh, const struct message *message);

void receive_count(struct mesh *mesh, const struct mesh_input *input, enum counter frames,
                   enum counter bytes);

/* Closes the connection on which the frame came. */
void receive_disconnect(struct mesh *mesh, const struct mesh_input *input);

void receive_connection_lost(struct mesh *mesh, const struct mesh_input *input);

/* Closes the session of a client whose key was revoked, or just the connection if there is no
 * session yet. */
void receive_connection_revoked(struct mesh *mesh, const struct mesh_input *input);

/* Handles MESH_CONNECTION_FULL and MESH_CONNECTION_WRITABLE. */
void receive_connection_flow(struct mesh *mesh, const struct mesh_input *input);

#endif
