#include "daemon/base/overload_log.h"

#include "daemon/base/clock.h"

void overload_log_add(struct overload_log *log, const union socket_address *peer, const char *why)
{
    if (!atomic_exchange(&log->is_locked, true)) {
        log->peer = *peer;
        log->why = why;
        atomic_store(&log->is_locked, false);
    }
    atomic_fetch_add(&log->count, 1);
}

void overload_log_write(struct overload_log *log, struct logger *logger, uint64_t now_ns,
                        uint64_t wall_ms)
{
    struct logger_line line;
    struct address address;
    if (now_ns < log->next_log_ns || atomic_load(&log->count) == 0 ||
        atomic_exchange(&log->is_locked, true))
        return;
    const char *why = log->why;
    address_of_socket(&log->peer, &address);
    atomic_store(&log->is_locked, false);
    logger_begin(logger, &line, LOGGER_WARN, "connections-evicted", wall_ms);
    logger_number(&line, "connections", atomic_exchange(&log->count, 0));
    logger_text(&line, "address", address.host);
    logger_text(&line, "why", why);
    logger_end(&line);
    log->next_log_ns = now_ns + 60 * CLOCK_S_NS;
}
