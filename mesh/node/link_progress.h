/* link_progress.h - end-to-end confirmation of a forward link's frames.
 *
 * TCP confirms only that the next hop has the bytes, and that may be a proxy. So the envelope of
 * every frame to a peer, on either channel, names the last forward frame that this process has read
 * from it. Numbering continues across connections, so a gap shows that a reset has lost frames.
 * membership/link_health.h decides when a link has stalled.
 * Memory: part of struct link. */
#ifndef WEFT_MESH_NODE_LINK_PROGRESS_H
#define WEFT_MESH_NODE_LINK_PROGRESS_H

#include "mesh/queue/send_queue.h"

struct link_progress {
    bool is_enabled; /* the link belongs to a member */
    bool is_stalled; /* a connection has stalled, and no later one has carried a full-sized frame */
    uint8_t doublings;             /* of the allowed silence */
    uint32_t received, connection; /* the peer's last forward frame, and where it came; 0: none */
    uint32_t confirmed;            /* this node's last frame that is no longer awaited */
    /* No unconfirmed frame up to `mark` is larger than marked_bytes, and none after it than
     * later_bytes. That bounds the oldest one without a list of frames. */
    uint32_t mark, marked_bytes, later_bytes;
    uint64_t waiting_ns; /* since when there has been no progress; 0: all is confirmed */
    uint64_t denied_ns;  /* when the peer first answered a ping in that time; 0: it has not */
    uint64_t stalled_ns; /* when `doublings` last changed */
};

/* Records that the forward frame with that number is leaving. */
void link_progress_sent(struct link_progress *progress, uint32_t sequence, size_t bytes,
                        uint64_t now_ns);

/* Records the peer's confirmation. `sent` is the number of the last frame that has left. */
void link_progress_confirm(struct link_progress *progress, uint32_t sent, uint32_t confirmed,
                           uint64_t now_ns);

/* Records a forward frame. Returns whether the peer's previous connection has lost any. */
bool link_progress_received(struct link_progress *progress, uint32_t connection, uint32_t sequence);

/* Gives up the frames of a connection that has ended. */
void link_progress_lost(struct link_progress *progress, uint32_t sent, uint64_t now_ns);

/* Returns for how long a peer that answers pings may confirm nothing. */
uint64_t link_progress_allowance_ms(const struct link_progress *progress);

/* Queues a full-sized LINK_TEST. The peer returns it if `wants_echo`. */
void link_progress_send_test(struct send_queue *forward, uint64_t correlation, bool wants_echo);

/* Makes a full-sized LINK_TEST the only message of the next frame. */
void link_progress_lead_with_test(struct send_queue *forward);

#endif
