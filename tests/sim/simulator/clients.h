/* clients.h - simulates the connections (lines) of clients to nodes: loopback TCP as ZeroMQ shows
 * it. Nothing is lost or reordered. A line breaks with its node's process, is closed by either
 * side, or falls silent with its host.
 *
 *     none -> [clients_connect] -> up -> [clients_hang_up], [clients_break], cut, crash, silence
 *      ^--------------------------------------------------------------------------------'
 *
 * sim_clients.h decides what the clients send.
 * Memory: clients_destroy frees all. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_CLIENTS_H
#define WEFT_TESTS_SIM_SIMULATOR_CLIENTS_H

#include "mesh/mesh.h"

struct world;
struct event_queue_event;

struct client_line {
    uint32_t connection; /* 0: none */
    uint32_t node, life;
    bool is_cut;                /* the node hung up; the client hears of it soon */
    uint64_t there_ns, back_ns; /* when the last frame each way arrives */
};

/* The callbacks of sim_clients. `number` is the one given to clients_send. */
struct clients_owner {
    void *state;
    void (*on_frame)(void *state, struct world *world, uint32_t client, struct span frame);
    void (*on_lost)(void *state, struct world *world, uint32_t client);
    void (*on_due)(void *state, struct world *world, uint32_t client);
    /* The node's core has the frame. It arrived stood_ns earlier, while the process was stopped. */
    void (*on_delivered)(void *state, struct world *world, uint32_t client, uint64_t number,
                         uint64_t stood_ns);
    void (*on_gone)(void *state, struct world *world,
                    uint32_t connection); /* the node knows of the connection's end */
};

struct clients {
    struct clients_owner owner;
    struct clients_owner guests; /* of the lines from first_guest on */
    uint32_t count, first_guest;
    uint32_t unplugged;    /* a node that no client reaches .. */
    uint64_t replugged_ns; /* .. until then */
    struct client_line *lines;
    uint32_t *alarms; /* counts plans; older ones are void */
};

/* Creates lines for this many clients, none connected, and registers them with the world. */
struct clients *clients_new(struct world *world, uint32_t count, struct clients_owner owner);
void clients_destroy(struct clients **clients);

/* Adds lines for clients that are none of sim_clients, and returns the first. Their owner gets only
 * on_frame, on_lost and on_due, and the world's watchers do not see their frames. */
uint32_t clients_add_guests(struct world *world, uint32_t count, struct clients_owner owner);
bool clients_is_guest(const struct world *world, uint32_t connection);

/* Connects to a node. If no process listens there, the line is lost a moment later. */
void clients_connect(struct world *world, uint32_t client, uint32_t node);

/* Sends a frame, which is lost if the line breaks.
 *   number  reported by on_delivered; 0: not reported */
void clients_send(struct world *world, uint32_t client, const void *frame, size_t bytes,
                  uint64_t number);

/* How a line breaks. */
enum line_break {
    LINE_CLOSED,    /* closed: frames to the node arrive, then the end */
    LINE_RESET,     /* frames under way are lost, both ways */
    LINE_HALF_OPEN, /* frames arrive, but the node learns of the end seconds later */
    LINE_BREAKS
};

/* Breaks a client's line. on_gone tells when its node knows. */
void clients_break(struct world *world, uint32_t client, enum line_break how);

/* Ends a client without a GOODBYE. Its node learns of the closed connection. */
void clients_hang_up(struct world *world, uint32_t client);

/* Calls on_due in so many ms. Replaces the last plan. */
void clients_wake_in(struct world *world, uint32_t client, uint64_t ms);

/* Carry out a core's outputs: a frame for a client, the end of its connection. */
void clients_reply(struct world *world, uint32_t connection, const uint8_t *frame, size_t bytes);
void clients_cut(struct world *world, uint32_t connection);

/* clients_due handles EVENT_CLIENT and EVENT_CLIENT_DUE. clients_delivered is called when a node
 * was told EVENT_FRAME or EVENT_CONNECTION_LOST of a client. */
void clients_due(struct world *world, const struct event_queue_event *event);
void clients_delivered(struct world *world, const struct event_queue_event *event);

/* Ends all lines to a node whose process ended. With says_so its host closes them. */
void clients_process_ended(struct world *world, uint32_t node, bool says_so);

/* Silences all lines to a node, and new ones for `ms`, which must be above 1,000. Each end of a
 * line times out on its own within that time. */
void clients_unplug(struct world *world, uint32_t node, uint32_t ms);
bool clients_is_unplugged(const struct world *world, uint32_t node);

#endif
