#include "daemon/base/systemd.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define STATUS_FEW_MEMBERS "STATUS=Waiting for nodes: %" PRIu64 " of %" PRIu64 " are alive"
#define EXTEND_TIMEOUT "EXTEND_TIMEOUT_USEC=120000000\n" /* the unit's TimeoutStartSec */

/* An ordinary start sends only READY=1. That takes 5 s if the node waits for other nodes. */
enum { QUIET_S = 10 };

/* Sends one datagram. On failure, systemd eventually reports a start timeout. A path that begins
 * with @ is in the abstract namespace. */
static void send_notification(const char *path, const char *text)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t bytes = strlen(path);
    if ((path[0] != '/' && path[0] != '@') || bytes >= sizeof(address.sun_path))
        return;
    memcpy(address.sun_path, path, bytes);
    if (path[0] == '@')
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return;
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + bytes);
    (void)sendto(fd, text, strlen(text), MSG_NOSIGNAL, (const struct sockaddr *)&address, size);
    close(fd);
}

void systemd_on_notice(struct systemd *systemd, const struct mesh_notice *notice)
{
    char text[128];
    if (notice->code != NOTICE_READY && notice->code != NOTICE_FEW_MEMBERS)
        return;
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL)
        return;
    if (notice->code == NOTICE_READY)
        snprintf(text, sizeof(text), "READY=1\nSTATUS=Ready");
    else
        snprintf(text, sizeof(text), "READY=1\n" STATUS_FEW_MEMBERS, notice->values[0],
                 notice->values[1]);
    send_notification(path, text);
    systemd->has_started = true;
}

void systemd_report_startup(struct systemd *systemd, const struct mesh_stats *stats)
{
    char text[256];
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || ++systemd->waited_s <= QUIET_S)
        return;
    /* After READY=1, an extension would postpone the watchdog instead. */
    const char *extend = systemd->has_started ? "" : EXTEND_TIMEOUT;
    uint64_t alive = (uint64_t)stats->members[MEMBER_ALIVE] + stats->members[MEMBER_SUSPECT];
    if (stats->obstacle != NULL)
        snprintf(text, sizeof(text), "%sSTATUS=Not ready: %s", extend, stats->obstacle);
    else if (stats->stage <= MESH_JOINING)
        snprintf(text, sizeof(text), "%sSTATUS=Joining the cluster", extend);
    else if (stats->stage == MESH_SYNCING || alive >= stats->expect)
        snprintf(text, sizeof(text),
                 "%sSTATUS=Synchronizing: %" PRIu32 " topics and %" PRIu32 " sessions so far%s%s",
                 extend, stats->topics, stats->directory_sessions,
                 stats->blocked_by[0] != '\0' ? "; cannot reach the member " : "",
                 stats->blocked_by);
    else
        snprintf(text, sizeof(text), "%s" STATUS_FEW_MEMBERS, extend, alive,
                 (uint64_t)stats->expect);
    send_notification(path, text);
}

void systemd_ping_watchdog(void)
{
    const char *path = getenv("NOTIFY_SOCKET"), *pid = getenv("WATCHDOG_PID");
    bool is_watched = getenv("WATCHDOG_USEC") != NULL && path != NULL &&
                      (pid == NULL || strtol(pid, NULL, 10) == (long)getpid());
    if (is_watched)
        send_notification(path, "WATCHDOG=1");
}
