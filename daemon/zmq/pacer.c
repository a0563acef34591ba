#include "daemon/zmq/pacer.h"

#include <sodium.h>
#include <stdio.h>
#include <zmq.h>

#include "daemon/base/clock.h"
#include "daemon/zmq/socket_options.h"

enum {
    /* A mark costs as much as a frame. A pull yields at most 256 update frames; long ones count as
     * several (mesh_updates_sent). */
    PACER_FRAMES = 128, /* per lane */
    /* Keeps libzmq's thread busy while the loop produces more. Each pull costs it about 10 ms,
     * which a response may have to wait; 4 marks would double that. */
    PACER_MARKS_MAX = 2,
};

/* A slower mark is abandoned: the machine is then so busy that pacing cannot help. */
#define PACER_TIMEOUT_NS CLOCK_S_NS

static void *open_socket(void *context, int type)
{
    void *socket = zmq_socket(context, type);
    if (socket != NULL && !socket_options_set(socket, ZMQ_LINGER, 0)) {
        zmq_close(socket);
        return NULL;
    }
    return socket;
}

/* Adds a lane whose two ends are served by that thread. */
static bool open_lane(struct pacer *pacer, void *context, uint64_t thread)
{
    char endpoint[64];
    unsigned char name[16];
    char text[2 * sizeof(name) + 1];
    randombytes_buf(name, sizeof(name)); /* unguessable, so that no other process can send marks */
    snprintf(endpoint, sizeof(endpoint), "ipc://@weft-%s",
             sodium_bin2hex(text, sizeof(text), name, sizeof(name)));
    void *out = open_socket(context, ZMQ_PUSH);
    if (out == NULL)
        return false;
    pacer->lanes[pacer->lanes_count++].out = out;
    return socket_threads_assign(pacer->back, thread) && socket_threads_assign(out, thread) &&
           zmq_bind(pacer->back, endpoint) == 0 && zmq_connect(out, endpoint) == 0;
}

void pacer_open(struct pacer *pacer, void *context, struct poller *poller)
{
    *pacer = (struct pacer){.back = open_socket(context, ZMQ_PULL)};
    bool is_open = pacer->back != NULL;
    for (uint64_t threads = socket_threads_of(context, CHANNEL_CLIENT); threads != 0 && is_open;
         threads &= threads - 1)
        is_open = open_lane(pacer, context, threads & ~(threads - 1));
    if (!is_open || !poller_add(poller, poller_socket_fd(pacer->back), POLLER_PACER, 0))
        pacer_close(pacer);
}

void pacer_close(struct pacer *pacer)
{
    for (uint8_t i = 0; i < pacer->lanes_count; i++)
        zmq_close(pacer->lanes[i].out);
    if (pacer->back != NULL)
        zmq_close(pacer->back);
    *pacer = (struct pacer){};
}

static void apply_backpressure(struct pacer *pacer, struct core_input *core)
{
    pacer->marks = 0;
    for (uint8_t i = 0; i < pacer->lanes_count; i++) {
        if (pacer->lanes[i].marks > pacer->marks)
            pacer->marks = pacer->lanes[i].marks;
    }
    mesh_hold_updates(core->mesh, pacer->marks >= PACER_MARKS_MAX);
}

/* Returns whether a lane has taken its copy. */
static bool send_mark(struct pacer *pacer)
{
    bool has_sent = false;
    for (uint8_t i = 0; i < pacer->lanes_count; i++) {
        if (zmq_send(pacer->lanes[i].out, &i, sizeof i, ZMQ_DONTWAIT) < 0)
            continue;
        pacer->lanes[i].marks++;
        has_sent = true;
    }
    return has_sent;
}

void pacer_after_pull(struct pacer *pacer, struct core_input *core)
{
    uint64_t given = mesh_updates_sent(core->mesh);
    if (pacer->bypassed > 0) { /* they do not pass through libzmq, so a mark would only wake it */
        pacer->given += pacer->bypassed;
        pacer->given = pacer->given < given ? pacer->given : given;
        pacer->bypassed = 0;
    }
    if (pacer->marks > 0 && core->now_ns - pacer->marked_ns > PACER_TIMEOUT_NS) {
        for (uint8_t i = 0; i < pacer->lanes_count; i++)
            pacer->lanes[i].marks = 0;
    }
    if (given - pacer->given >= (uint64_t)PACER_FRAMES * pacer->lanes_count && send_mark(pacer)) {
        pacer->given = given;
        pacer->marked_ns = core->now_ns;
    }
    apply_backpressure(pacer, core);
}

void pacer_on_readable(struct pacer *pacer, struct core_input *core)
{
    uint8_t lane = 0;
    while (zmq_recv(pacer->back, &lane, sizeof lane, ZMQ_DONTWAIT) >= 0) {
        if (lane < pacer->lanes_count && pacer->lanes[lane].marks > 0)
            pacer->lanes[lane].marks--;
    }
    apply_backpressure(pacer, core);
}
