#include "bench/event_loop.h"

#include <poll.h>

#include "bench/machine.h"

bool event_loop_wait(int fd, int commands, uint64_t until_ns)
{
    uint64_t now_ns = machine_now_ns();
    uint64_t wait_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    if (wait_ns > REPORT_INTERVAL_MS * UINT64_C(1000000))
        wait_ns = REPORT_INTERVAL_MS * UINT64_C(1000000);
    const struct timespec timeout = {.tv_sec = 0, .tv_nsec = (long)wait_ns};
    struct pollfd descriptors[2] = {{.fd = fd, .events = POLLIN},
                                    {.fd = commands, .events = POLLIN}};
    (void)ppoll(descriptors, 2, &timeout, NULL);
    return descriptors[1].revents != 0;
}

bool event_loop_poll(struct weft_context *context, int commands, uint64_t until_ns)
{
    bool has_command = event_loop_wait(weft_context_fd(context), commands, until_ns);
    (void)weft_context_progress(context);
    return has_command;
}
