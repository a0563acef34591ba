/* network.h - simulates the network between nodes: TCP as ZeroMQ shows it. A lost segment delays
 * everything behind it. A frame is lost only with its link. A broken link reconnects by itself. A
 * full link is reported.
 *
 *     open -> [dial] -- refused: again in 100..1000 ms; silent: SYN again, 3 s, anew --> up
 *     up -> [pump] each frame: hold, narrow, stall, delay, jitter -> arrives
 *     up -- reset, crash, 15 s without an acknowledgement --> lost -> [dial]
 *
 * Memory: frames belong to their pipe or event. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_NETWORK_H
#define WEFT_TESTS_SIM_SIMULATOR_NETWORK_H

#include "mesh/mesh.h"

struct world;
struct event_queue_event;

/* What a cut does to the packets that it stops. A firewall that rejects them makes a running node
 * look like a host whose process has ended. */
enum network_cut {
    CUT_DROPS,   /* nothing answers */
    CUT_REFUSES, /* an ICMP error: new connections are refused, and established ones stall */
    CUT_RESETS,  /* a TCP reset: established ones break too, at the end that sends */
};

/* What happens to the connections that one node opens to one port of another. */
enum path_fault {
    PATH_WORKS,
    PATH_DROPS,       /* a firewall drops their packets */
    PATH_RESETS,      /* they are closed at once, as by a proxy without a backend */
    PATH_DROPS_LARGE, /* an MTU black hole: they stall at the first frame that fills a packet */
};

/* Returns the index of such a path in world.path_faults. */
size_t network_path(const struct world *world, uint32_t from, uint32_t to, uint32_t channel);

struct network_settings {
    uint64_t delay_ns, jitter_ns; /* one way; jitter of each frame */
    uint64_t spread_ns;           /* each directed pair is up to so much slower, always the same */
    uint32_t stall_permille;      /* segments lost, each a stall */
    uint32_t vanish_permille;     /* whole frames lost with nothing said; not TCP, but asked for */
    uint32_t repeat_permille;     /* frames delivered twice */
    uint32_t reset_per_million;   /* frames that break their link */
    uint32_t flip_per_million;    /* frames with one byte changed */
    uint32_t pipe_frames;         /* a link with so many waiting is full */
};

/* Returns the settings of a good local network. */
struct network_settings network_calm(void);

struct sim_frame {
    struct sim_frame *next;
    uint64_t queued_ns;
    size_t bytes;
    uint8_t data[];
};

/* One direction of one connection, as the connecting node holds it. */
struct sim_link {
    bool is_open, is_up, is_full;
    bool is_pumping;      /* the pump is planned */
    bool is_leaving;      /* the head has the node's narrow uplink */
    bool has_asked_twice; /* the SYN was sent again */
    uint32_t dial;        /* counts attempts and lives: events of older ones are void */
    uint32_t pump;        /* counts plans of the pump: older ones are void */
    uint32_t peer;        /* node number; UINT32_MAX: no process listens at the address */
    uint32_t address;     /* number of the host dialled */
    uint32_t peer_life;
    uint32_t connection; /* its number at the peer */
    uint32_t retry_ms;
    uint32_t redial_ms;      /* replaces the backoff; 0: it does not */
    uint32_t stall_ms;       /* the present retransmission's time-out; 0: nothing is lost */
    uint32_t unacknowledged; /* frames sent while the way back is cut */
    uint32_t queued;
    uint64_t stalled_since_ns;
    uint64_t last_arrival_ns;
    uint64_t crossed_bytes, crossed_ns; /* so much of the pipe has crossed the downlink by then */
    struct sim_frame *first, *last;
};

struct sim_links { /* of one node: [link * 2 + (channel is forward)] */
    struct sim_link *links;
    uint32_t count;
};

/* Carry out a core's outputs. */
void network_open(struct world *world, uint32_t node, uint32_t link, enum channel channel,
                  struct span address, uint32_t redial_ms);
void network_close(struct world *world, uint32_t node, uint32_t link, enum channel channel);
void network_send(struct world *world, uint32_t node, uint32_t link, enum channel channel,
                  const uint8_t *frame, size_t bytes);
void network_reply(struct world *world, uint32_t node, enum channel channel, uint32_t connection,
                   const uint8_t *frame, size_t bytes);
void network_cut_connection(struct world *world, enum channel channel, uint32_t connection);
void network_probe(struct world *world, uint32_t node, uint32_t link, struct span address);

/* Handles EVENT_DIAL, EVENT_PUMP, EVENT_LINK_UP and EVENT_LINK_LOST. */
void network_due(struct world *world, const struct event_queue_event *event);

/* Ends the links of a node whose process ended, and breaks those to it. */
void network_process_ended(struct world *world, uint32_t node, bool says_so);

/* Breaks one link as a TCP reset does: both ends learn of it. */
void network_reset(struct world *world, uint32_t node, uint32_t link, enum channel channel);

/* Sends all frames held between two nodes. `to` may be UINT32_MAX for all nodes. */
void network_released(struct world *world, uint32_t from, uint32_t to);

/* Returns when the last frame that is in flight on a connection between nodes will arrive. */
uint64_t network_last_arrival_ns(const struct world *world);

void network_forget(struct sim_links *links); /* frees all */

#endif
