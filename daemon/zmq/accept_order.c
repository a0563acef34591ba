#include "daemon/zmq/accept_order.h"

#include <stdlib.h>

#include "daemon/base/address.h"

bool accept_order_init(struct accept_order *order, uint16_t port, int fds_max)
{
    *order = (struct accept_order){.is_accepted = calloc((size_t)fds_max, sizeof(bool)),
                                   .fds_max = fds_max,
                                   .ended_fd = -1,
                                   .port = port};
    return order->is_accepted != nullptr;
}

void accept_order_clear(struct accept_order *order)
{
    free(order->is_accepted);
    *order = (struct accept_order){};
}

static bool is_tracked(const struct accept_order *order, int fd)
{
    return order->is_accepted != nullptr && fd >= 0 && fd < order->fds_max;
}

bool accept_order_accepted(struct accept_order *order, int fd)
{
    if (!is_tracked(order, fd))
        return false;
    bool has_ended = order->ended_fd == fd;
    order->ended_fd = -1;
    order->is_accepted[fd] = !has_ended;
    return has_ended;
}

bool accept_order_disconnected(struct accept_order *order, int fd)
{
    if (!is_tracked(order, fd))
        return true;
    bool is_in_order = order->is_accepted[fd];
    order->is_accepted[fd] = false;
    if (!is_in_order)
        order->ended_fd = fd;
    return is_in_order;
}

static bool has_local_port(int fd, uint16_t port)
{
    union socket_address local = {};
    socklen_t bytes = sizeof local;
    return getsockname(fd, &local.any, &bytes) == 0 &&
           (local.any.sa_family == AF_INET || local.any.sa_family == AF_INET6) &&
           ntohs(local.v4.sin_port) == port; /* both families have it at the same offset */
}

bool accept_order_is_outstanding(const struct accept_order *order, int fd)
{
    return is_tracked(order, fd) && !order->is_accepted[fd] &&
           (order->ended_fd == fd || has_local_port(fd, order->port));
}
