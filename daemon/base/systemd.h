/* systemd.h - readiness (Type=notify), status and watchdog notifications for systemd.
 * Each is one datagram of a stable protocol, which avoids a dependency on libsystemd. The
 * functions do nothing unless NOTIFY_SOCKET is set. */
#ifndef WEFT_DAEMON_BASE_SYSTEMD_H
#define WEFT_DAEMON_BASE_SYSTEMD_H

#include "mesh/output.h"
#include "mesh/stats.h"

/* All zero at the start. */
struct systemd {
    uint32_t waited_s; /* calls of systemd_report_startup */
    bool has_started;  /* READY=1 has been sent */
};

/* Sends READY=1 if the node is ready or only waits for other nodes. If it had to be ready, the
 * first nodes of a cluster would never count as started. */
void systemd_on_notice(struct systemd *systemd, const struct mesh_notice *notice);

/* Sends what the node is waiting for, and extends the start timeout, because a restart would only
 * begin the same wait again. Call it once a second until the node is ready, from the loop only, so
 * that the timeout still ends a node that hangs. */
void systemd_report_startup(struct systemd *systemd, const struct mesh_stats *stats);

/* Sends WATCHDOG=1. Call it once a second, from the loop only. systemd counts WatchdogSec from the
 * end of startup, and not while the machine is suspended. */
void systemd_ping_watchdog(void);

#endif
