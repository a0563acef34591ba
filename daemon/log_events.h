/* log_events.h - maps the core's notices to log events and their fields.
 * Events that clients can trigger at will are rate-limited to LOG_EVENTS_PER_MINUTE lines. After
 * that, only clients without a line in this minute get one, so that a noisy client cannot hide the
 * others. A last line counts the suppressed ones.
 * Memory: the struct, initially zeroed. */
#ifndef WEFT_DAEMON_LOG_EVENTS_H
#define WEFT_DAEMON_LOG_EVENTS_H

#include "daemon/base/logger.h"
#include "mesh/output.h"

enum { LOG_EVENTS_PER_MINUTE = 20, LOG_EVENTS_CLIENTS_MAX = 20 };

enum notices_code {
#define NOTICES_CODE(name, ...) NOTICES_##name,
    NOTICE_LIST(NOTICES_CODE)
#undef NOTICES_CODE
        NOTICES_CODES
};

struct log_events {
    struct {
        uint64_t ends_ns; /* end of the current window; 0: none */
        uint32_t lines, suppressed;
        uint32_t clients_count, clients[LOG_EVENTS_CLIENTS_MAX]; /* hashes of those logged */
    } quotas[NOTICES_CODES];                                     /* by code */
};

void log_events_write(struct log_events *log_events, struct logger *logger,
                      const struct mesh_notice *notice, uint64_t now_ns, uint64_t wall_ms);

/* Logs the number of suppressed lines for each window that has ended. */
void log_events_sweep(struct log_events *log_events, struct logger *logger, uint64_t now_ns,
                      uint64_t wall_ms);

/* Returns the exit code for the notice with which the core has stopped. */
int log_events_exit_code(enum mesh_notice_code code);

#endif
