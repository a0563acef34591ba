/* overload_log.h - collects the connections that any thread closes at a shared limit, so that the
 * main loop can log the last one. */
#ifndef WEFT_DAEMON_BASE_OVERLOAD_LOG_H
#define WEFT_DAEMON_BASE_OVERLOAD_LOG_H

#include <stdatomic.h>

#include "daemon/base/address.h"
#include "daemon/base/logger.h"

/* Valid when zeroed. */
struct overload_log {
    atomic_uint count;
    atomic_bool is_locked; /* guards the next two; nobody waits for it */
    union socket_address peer;
    const char *why;
    uint64_t next_log_ns;
};

#define OVERLOAD_DESCRIPTORS "out of file descriptors; raise LimitNOFILE"

/* Records a connection. `why` must be a constant. */
void overload_log_add(struct overload_log *log, const union socket_address *peer, const char *why);

/* Logs what was recorded, at most once a minute. */
void overload_log_write(struct overload_log *log, struct logger *logger, uint64_t now_ns,
                        uint64_t wall_ms);

#endif
