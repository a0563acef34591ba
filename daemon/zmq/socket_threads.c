#include "daemon/zmq/socket_threads.h"

#include <zmq.h>

enum {
    /* For clients, and as many for peers. Four threads of either kind saturate the loop. */
    USUAL_THREADS_MAX = 4,
    /* A thread takes up to six descriptors, which a node with a lower limit cannot spare. */
    FDS_MIN = 1024,
};

/* By the table in the header, which thread_load.c follows too. */
static constexpr uint64_t first_thread = 0x1;
static constexpr uint64_t gossip_thread = 0x2;
static constexpr uint64_t client_threads = 0xaaaaaaaaaaaaaaa9;
static constexpr uint64_t peer_threads = 0x5555555555555554;

/* More busy threads than cores would only delay the loop and gossip, or use up a container's quota
 * early in its period, which stops all threads. */
unsigned socket_threads_choose(unsigned cores, int fds_max)
{
    unsigned each = cores / 2 < USUAL_THREADS_MAX ? cores / 2 : USUAL_THREADS_MAX;
    return each == 0 || fds_max < FDS_MIN ? 1 : 2 * each;
}

void socket_threads_configure(void *context, unsigned data_threads)
{
    zmq_ctx_set(context, ZMQ_IO_THREADS, (int)data_threads + 1);
}

uint64_t socket_threads_of(void *context, enum channel channel)
{
    uint64_t all = (UINT64_C(1) << zmq_ctx_get(context, ZMQ_IO_THREADS)) - 1;
    if (channel == CHANNEL_GOSSIP)
        return gossip_thread;
    uint64_t own = all & (channel == CHANNEL_CLIENT ? client_threads : peer_threads);
    return own != 0 ? own : first_thread;
}

bool socket_threads_assign(void *socket, uint64_t threads)
{
    return zmq_setsockopt(socket, ZMQ_AFFINITY, &threads, sizeof threads) == 0;
}
