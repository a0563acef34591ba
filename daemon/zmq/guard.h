/* guard.h - admission control and eviction for accepted ZeroMQ connections.
 * libzmq never drops a connection itself. The guard tracks each one through the monitors of the
 * listening sockets, and closes those that are silent, oversized, over a limit, or have a revoked
 * key. */
#ifndef WEFT_DAEMON_ZMQ_GUARD_H
#define WEFT_DAEMON_ZMQ_GUARD_H

#include "daemon/auth/address_limits.h"
#include "daemon/auth/keyring.h"
#include "daemon/base/clock.h"
#include "daemon/base/core_input.h"
#include "daemon/base/overload_log.h"
#include "daemon/base/poller.h"
#include "daemon/base/process.h"
#include "daemon/zmq/accept_order.h"
#include "daemon/zmq/connection_table.h"
#include "daemon/zmq/key_mismatch.h"
#include "proto/envelope.h"

#define GUARD_SILENT_NS (5 * CLOCK_S_NS)       /* a first frame is due by then */
#define GUARD_INSPECT_NS (100 * CLOCK_MS_NS)   /* between inspections under load */
#define GUARD_INSPECT_IDLE_NS (4 * CLOCK_S_NS) /* when idle; half if awake anyway */
#define GUARD_CPU_TIME_NS (5 * CLOCK_MS_NS)    /* ends the idle mode: about 10 MiB received */
#define GUARD_CHECK_NS (100 * CLOCK_MS_NS) /* from "disconnected" to the check that it is gone */
#define GUARD_LINGER_MIN_NS (200 * CLOCK_MS_NS) /* for last messages, if descriptors are scarce */
#define GUARD_LINGER_MAX_NS (3 * CLOCK_S_NS)    /* for a client to read them and close */

enum { GUARD_CHANNELS = 4 }; /* tables by enum channel, 0 unused */

struct guard {
    struct address_limits address_limits;
    struct connection_table connections;
    const struct keyring *keyring; /* NULL: no keys are in use */
    struct key_mismatch key_mismatch;
    void *monitors[GUARD_CHANNELS];
    struct accept_order orders[GUARD_CHANNELS];
    int fds_max;
    uint32_t message_bytes_max; /* of clients */
    int position;               /* the next descriptor to inspect */
    unsigned urgent;            /* connections to inspect soon */
    uint64_t resident_bytes;    /* RSS: the minimum since the last large increase */
    struct process process;
    struct cpu_timer cpu_timer;        /* if closed, inspections never slow down */
    uint64_t inspected_ns, inspect_ns; /* the last inspection; when the next one is due */
    uint32_t failed[GUARD_CHANNELS];   /* handshakes whose connections are the next to close */
    uint32_t accepted[GUARD_CHANNELS]; /* connections since the start, modulo 2^32 */
    uint64_t rejected;                 /* connections not accepted, since that was last logged */
    uint64_t next_log_ns;
    struct overload_log evicted;
};

/* -- decisions, each a pure function -- */

/* Returns how many connections to inspect now, since_ns after the last inspection. Urgent ones are
 * spread over several calls, because inspections block the loop. */
unsigned guard_inspection_count(unsigned open, unsigned urgent, uint64_t since_ns);

/* Returns whether a connection with that descriptor is admitted. The system assigns the lowest free
 * descriptor, so one in the last tenth means that nine tenths are in use. */
bool guard_admits(int fd, int fds_max);

/* Returns whether a connection without a first frame has timed out. Clients have 5 s. A peer's link
 * may be idle for minutes, and closing it would look like a node failure, so the limit applies to
 * peers only if descriptors run out. */
bool guard_is_silent(enum channel channel, uint64_t silent_ns, bool is_low_on_fds);

/* Returns whether the ROUTER assigned that number, rather than a client choosing it. The ROUTER
 * counts up by one per connection from `first`, which is learned before the port opens. */
bool guard_is_router_assigned(uint32_t number, uint32_t first, uint32_t accepted);

/* Returns whether a closing connection has lingered long enough. Clients that read close it
 * themselves. If TCP ends first, a libzmq client loses unread messages, such as the close
 * reason. */
bool guard_is_linger_over(uint64_t waited_ns, bool has_sent, bool is_low_on_fds);

int64_t guard_frame_bytes_max(const struct guard *guard, enum channel channel);

/* Returns whether that many bytes without a complete frame exceed any valid frame. */
bool guard_is_oversized(const struct guard *guard, enum channel channel, uint64_t bytes);

/* Returns whether the incomplete bytes of all `open` connections exceed their limit, and this
 * connection has more than its share. */
bool guard_exceeds_share(uint64_t bytes, uint64_t all_bytes, uint32_t open);

/* -- connections -- */

/* Initializes a zeroed guard, whose large table is then paged in on use. All descriptors are below
 * fds_max. Returns false without memory. */
bool guard_init(struct guard *guard, int fds_max);
void guard_clear(struct guard *guard);

/* Watches a socket. Call it before the socket is bound to that port. Returns false with errno. */
bool guard_watch(struct guard *guard, void *context, void *socket, enum channel channel,
                 uint16_t port, struct poller *poller);

/* Handles all events of the monitors. */
void guard_drain(struct guard *guard, struct core_input *core);

/* Handles all events up to the "accepted" of a descriptor from which a first frame has come.
 * Returns how many connections the port has accepted at most, modulo 2^32. */
uint32_t guard_await_accepted(struct guard *guard, enum channel channel, int fd,
                              struct core_input *core);

/* Returns the record for a new number whose first frame came from fd. Call guard_await_accepted
 * just before. Returns NULL if the frame must be dropped: no memory, or the connection ended. */
struct connection *guard_first_frame(struct guard *guard, enum channel channel, uint32_t number,
                                     int fd, struct core_input *core);

/* Forgets a connection that the ROUTER no longer knows. If its descriptor is still open, the frames
 * came from an earlier connection with the same descriptor, which ended before they were read. The
 * current connection then gets a new record, and its first frame counts. */
void guard_lost(struct guard *guard, struct connection *connection, struct core_input *core);

/* Shuts the connection now. If it is closed already, a later check confirms that it is gone. */
void guard_shut(struct guard *guard, struct connection *connection, struct core_input *core);

/* Shuts the connection after a linger time, so that sent messages can leave. Drops its input. */
void guard_shut_soon(struct guard *guard, struct connection *connection, uint64_t now_ns);

/* Shuts a connection that guard_shut_soon has marked, once its linger time is over. */
void guard_finish_linger(struct guard *guard, struct connection *connection,
                         struct core_input *core);

/* Schedules an inspection soon: the process has used GUARD_CPU_TIME_NS since the last one, so a
 * connection may be sending a lot. */
void guard_on_cpu_timer(struct guard *guard);

/* Closes silent and oversized connections if an inspection is due: every 100 ms under load, every 2
 * to 4 s when idle. */
void guard_inspect(struct guard *guard, struct core_input *core);

/* -- revoked keys --
 * libzmq consults the ZAP handler only at the handshake, so a key is checked again at the first
 * frame and whenever the keyring changes. Owners point into the guard's keyring. */

/* Authorizes the key of a connection's first frame; user_id is the key as reported by ZAP. Returns
 * true if it is accepted or no keys are in use. Otherwise shuts the connection, and the caller
 * drops the frame. */
bool guard_keys_authorize(struct guard *guard, struct connection *connection, const char *user_id,
                          struct core_input *core);

/* Installs a new keyring, and ends the sessions and peer links whose key was revoked. Connections
 * without a frame so far are checked at their first one. */
void guard_keys_close_revoked(struct guard *guard, const struct keyring *keyring,
                              struct core_input *core);

#endif
