/* core_input.h - submits timestamped inputs to the core, and owns the frames that they point to.
 * Memory: every span must stay valid until all outputs are pulled; the batch holds them that
 * long. */
#ifndef WEFT_DAEMON_BASE_CORE_INPUT_H
#define WEFT_DAEMON_BASE_CORE_INPUT_H

#include <zmq.h>

#include "common/keyfile.h"
#include "daemon/base/stall.h"
#include "mesh/mesh.h"
#include "proto/span.h"

/* The budgets of three routers, 256 each, plus replies on links and resolved names. */
enum { BATCH_FRAMES = 3 * 256 + 256 };

struct input_batch {
    zmq_msg_t frames[BATCH_FRAMES];
    unsigned count;
    bool is_secret; /* holds credentials: core_input_batch_clear wipes all frames */
};

/* Adds an empty message and returns it; NULL if the batch is full. */
zmq_msg_t *core_input_batch_add(struct input_batch *batch);

/* Copies the bytes into the batch. Returns an empty span if it is full, or without memory. */
struct span core_input_batch_copy(struct input_batch *batch, struct span bytes);

void core_input_batch_clear(struct input_batch *batch);

struct core_input {
    struct mesh *mesh;
    uint64_t now_ns, wall_ms;
    struct stall_detector stall;
};

/* Reads both clocks. The loop does so after each sleep. */
void core_input_read_both_clocks(struct core_input *core);

/* Reads only the monotonic clock. The loop calls this after each frame and before it pulls outputs,
 * so that the core detects a stall before its decisions are executed. */
void core_input_read_clock(struct core_input *core);

/* For MESH_TICK, MESH_RECONFIGURED and MESH_STOP. */
void core_input_simple(struct core_input *core, enum mesh_input_type type);

/* Submits a frame from a connection. owner: of the connection's key; NULL: unknown. */
void core_input_frame(struct core_input *core, enum channel channel, uint32_t connection,
                      struct span address, struct span bytes, enum mesh_address_limit excess,
                      const struct keyfile *owner);

/* Submits a frame from the web or MQTT port. cookie: used if HELLO has no credentials.
 * certified: the name in the client's verified TLS certificate. */
void core_input_web_frame(struct core_input *core, enum mesh_transport transport,
                          uint32_t connection, struct span address, struct span bytes,
                          enum mesh_address_limit excess, struct span cookie,
                          struct span certified);

/* Submits a reply received on an outgoing gossip link. owner: of the peer's key. */
void core_input_link_reply(struct core_input *core, uint32_t link, struct span bytes,
                           const struct keyfile *owner);

/* For MESH_CONNECTION_.. */
void core_input_connection(struct core_input *core, enum mesh_input_type type, enum channel channel,
                           uint32_t connection);

/* Submits MESH_CLIENT_EVENT. connection: NULL if the client has none. */
void core_input_client_event(struct core_input *core, const uint32_t *connection, struct span row);

/* For MESH_LINK_.. */
void core_input_link(struct core_input *core, enum mesh_input_type type, enum channel channel,
                     uint32_t link);

/* Submits a seed's addresses: one host:port per line; empty if the lookup failed. */
void core_input_seed(struct core_input *core, uint32_t seed, struct span addresses);

/* Submits the result of a password check; roles and credential apply to MESH_PASSWORD_VALID. */
void core_input_password(struct core_input *core, uint64_t number, enum mesh_password password,
                         struct span roles, uint64_t credential);

/* Submits the result of a token check: see MESH_TOKEN_CHECKED. */
void core_input_token(struct core_input *core, uint64_t number, enum mesh_password token,
                      struct span bytes, int64_t left_ms, uint64_t credential);

/* Submits the result of validating or persisting the shared configuration. errmsg: empty if OK. */
void core_input_shared(struct core_input *core, enum mesh_input_type type, uint64_t number,
                       struct span errmsg, uint32_t line);

/* Adds to one of the daemon's counters. */
void core_input_count(struct core_input *core, enum counter counter, uint64_t amount);

/* Reports the longest delay of the loop in the last second. */
void core_input_loop_lag(struct core_input *core, uint64_t worst_us);

#endif
