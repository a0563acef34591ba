/* router.h - one listening ROUTER socket: receives frames, and sends replies to clients.
 * A message is one frame, and a connection is the 32-bit number that the ROUTER assigned. A peer
 * that sets its own routing ID or sends a multipart message is disconnected.
 * Memory: received frames stay in the batch until all outputs are pulled. Sent ones are charged to
 * held_output.h until libzmq frees them, except for up to 288 KiB per connection. */
#ifndef WEFT_DAEMON_ZMQ_ROUTER_H
#define WEFT_DAEMON_ZMQ_ROUTER_H

#include <zmq.h>

#include "daemon/base/core_input.h"
#include "daemon/base/poller.h"
#include "daemon/zmq/guard.h"

/* What one iteration reads from a router. 256 large frames can hold a million small requests, so
 * the byte limit (about 10 ms of work) keeps probes from waiting for seconds. The time
 * limit does the same for frames that are small but expensive, such as commands by filter. */
enum {
    ROUTER_BUDGET = 256,
    ROUTER_BUDGET_BYTES = 2 * 1024 * 1024,
    ROUTER_BUDGET_NS = 100 * 1000 * 1000,
};

struct router {
    void *socket;
    enum channel channel;
    uint32_t first; /* the number that the ROUTER assigned before the port opened */
    bool is_ready;  /* there may be frames: drain before sleeping */
    bool has_sent;  /* since router_check_missed */
    /* The last frame that further clients may share, and the core's ID of its content; 0: none. */
    zmq_msg_t common;
    uint64_t common_content;
};

/* Opens, monitors and binds the socket, retrying for timeout_ns while the port is in use. Returns
 * false with errno; nothing stays open then. */
bool router_open(struct router *router, void *context, enum channel channel,
                 const struct address *address, uint64_t timeout_ns, struct guard *guard,
                 struct poller *poller);
void router_close(struct router *router, struct poller *poller);

/* Submits frames to the core until the budget is spent or the core is full. is_ready stays true if
 * there may be more. */
void router_drain(struct router *router, struct guard *guard, struct core_input *core,
                  struct input_batch *batch);

/* Sends the output's frame. If the connection is full, holds the frame and submits
 * MESH_CONNECTION_FULL (backpressure). Also holds a second frame: the goodbye, if the session ends
 * meanwhile. Returns false without memory. */
bool router_reply(struct router *router, struct guard *guard, struct core_input *core,
                  const struct mesh_output *output);

/* Checks for waiting frames. Call it after an iteration's last send, which may have consumed their
 * wakeup. */
void router_check_missed(struct router *router);

/* Serves busy connections, every 10 ms while there are any: retries pending frames, ends linger
 * times, confirms disconnects, and enforces the limit of held_output.h.
 * routers: by channel. */
void router_serve_busy(struct router routers[GUARD_CHANNELS], struct guard *guard,
                       struct core_input *core);

#endif
