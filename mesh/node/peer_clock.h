/* peer_clock.h - clock offset estimation, for propagating request deadlines between nodes.
 *
 * A frame can be delayed in TCP behind a broken link, or sit unread in a stopped process. Meanwhile
 * its caller times out and retries, so the first message must no longer be executed.
 *
 *   sender     until_ms = peer_clock_until_ms(its own deadline)        in the receiver's clock
 *   receiver   left = peer_clock_left_ms(the message's timeout, until_ms)     0: it refuses
 *
 * Clients send no `until_ms`, nor do nodes before they know the offset. For their messages the
 * receiver only knows the delay that its own stalls may have added: `late_ns` in the context.
 * Offsets come from SWIM probes, whose pings and acks carry `now_ms`. Until the first ack a node
 * uses pings alone, so that its messages have a deadline even if the link fails then. Such
 * deadlines are early by the transit time of the pings. */
#ifndef WEFT_MESH_NODE_PEER_CLOCK_H
#define WEFT_MESH_NODE_PEER_CLOCK_H

#include "mesh/node/context.h"

/* Converts a local time to the peer's clock. After an ack the result is never early, and late by at
 * most one probe's round trip. Returns 0 if the link is NULL or the offset is unknown. */
uint64_t peer_clock_until_ms(const struct context *context, const struct link *link,
                             uint64_t end_ns);

/* Returns how much of `timeout_ms` the current message has left, rounded up; 0: expired. `until_ms`
 * is the message's deadline in the local clock, or 0 if it has none. */
uint32_t peer_clock_left_ms(const struct context *context, uint32_t timeout_ms, uint64_t until_ms);

/* Measures the offset from an ack that carries `peer_ms` and whose ping was sent at `sent_ms`. */
void peer_clock_on_ack(const struct context *context, struct link *link, uint64_t peer_ms,
                       uint64_t sent_ms);

/* Updates the lower bound from an unsolicited timestamp. If it exceeds what drift explains, one of
 * the two clocks was suspended, and earlier acks are discarded. */
void peer_clock_observe(const struct context *context, struct link *link, uint64_t peer_ms);

/* Returns how far the timestamp is beyond the peer's measured clock. This node's own clock has
 * then stood still for that long, as in a paused virtual machine. Call it before the others. */
uint64_t peer_clock_jump_ms(const struct context *context, const struct link *link,
                            uint64_t peer_ms);

#endif
