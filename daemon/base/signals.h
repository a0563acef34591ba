/* signals.h - receives signals through a signalfd, so that none interrupts the program. */
#ifndef WEFT_DAEMON_BASE_SIGNALS_H
#define WEFT_DAEMON_BASE_SIGNALS_H

#include <stdint.h>

enum signals_request {
    SIGNALS_NONE,
    SIGNALS_STOP,      /* SIGTERM */
    SIGNALS_INTERRUPT, /* SIGINT */
    SIGNALS_RELOAD,
    SIGNALS_UNUSED,
    SIGNALS_CPU_TIME
};

/* Blocks the signals for this thread and its future children, so call it before any other thread
 * starts. Returns a descriptor to poll, or -1 with errno. */
int signals_open(void);
void signals_close(int fd);

/* The sender of a signal. The kernel and terminals have pid 0. */
struct signals_sender {
    const char *signal; /* HUP, INT or TERM; for others empty */
    uint32_t uid, pid;
};

/* Reads the next signal. Returns SIGNALS_NONE if none is pending. */
enum signals_request signals_next(int fd, struct signals_sender *sender);

#endif
