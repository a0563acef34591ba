#include "daemon/base/port_probe.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void port_probe_init(struct port_probe *port_probe, struct poller *poller, const char *host)
{
    *port_probe = (struct port_probe){.poller = poller};
    if (!address_is_any(host))
        snprintf(port_probe->source.host, sizeof(port_probe->source.host), "%s", host);
    for (unsigned i = 0; i < PORT_PROBE_SLOTS; i++)
        port_probe->probes[i].fd = -1;
}

static void port_probe_end(struct port_probe *port_probe, struct port_probe_slot *probe)
{
    poller_remove(port_probe->poller, probe->fd);
    close(probe->fd);
    probe->fd = -1;
    port_probe->open--;
}

void port_probe_clear(struct port_probe *port_probe)
{
    port_probe_expire(port_probe, UINT64_MAX);
}

/* Begins to connect. Returns the descriptor with errno 0 or EINPROGRESS, or -1. */
static int port_probe_connect(const struct port_probe *port_probe, const struct address *address)
{
    union socket_address to, from;
    socklen_t bytes = address_to_socket(address, &to);
    if (bytes == 0)
        return -1;
    int fd = socket(to.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    socklen_t from_bytes = address_to_socket(&port_probe->source, &from);
    if (from_bytes == bytes)
        (void)bind(fd, &from.any, from_bytes); /* if it fails, the system chooses the address */
    errno = 0;
    if (connect(fd, &to.any, bytes) == 0 || errno == EINPROGRESS)
        return fd;
    int saved_errno = errno;
    close(fd);
    errno = saved_errno;
    return -1;
}

void port_probe_start(struct port_probe *port_probe, struct core_input *core, uint32_t link,
                      struct span address, enum port_probe_kind kind)
{
    struct address to;
    char text[ADDRESS_TEXT_BYTES];
    unsigned slot = 0;
    while (slot < PORT_PROBE_SLOTS && port_probe->probes[slot].fd >= 0)
        slot++;
    snprintf(text, sizeof(text), "%.*s", (int)address.bytes, (const char *)address.data);
    if (slot == PORT_PROBE_SLOTS || !address_parse(text, 0, &to))
        return;
    int fd = port_probe_connect(port_probe, &to);
    if (fd < 0 && errno == ECONNREFUSED && kind == PORT_PROBE_LISTENER)
        core_input_link(core, MESH_LINK_REFUSED, CHANNEL_GOSSIP, link);
    if (fd < 0)
        return;
    port_probe->probes[slot] = (struct port_probe_slot){
        .fd = fd, .link = link, .kind = kind, .until_ns = core->now_ns + PORT_PROBE_TIMEOUT_NS};
    port_probe->open++;
    if (!poller_add_writable(port_probe->poller, fd, POLLER_PORT_PROBE, slot))
        port_probe_end(port_probe, &port_probe->probes[slot]);
}

/* Sends ZMTP's signature and major version. The peer replies with its whole greeting, which names
 * its security mechanism, and cannot object to ours because that is never sent. */
static bool request_greeting(struct port_probe *port_probe, uint32_t slot)
{
    static const uint8_t start[] = {0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3};
    struct port_probe_slot *probe = &port_probe->probes[slot];
    probe->is_reading = true;
    poller_remove(port_probe->poller, probe->fd);
    return send(probe->fd, start, sizeof(start), MSG_NOSIGNAL) == (ssize_t)sizeof(start) &&
           poller_add(port_probe->poller, probe->fd, POLLER_PORT_PROBE, slot);
}

/* Returns whether more of the greeting is to come. */
static bool read_greeting(struct port_probe_slot *probe)
{
    ssize_t bytes = recv(probe->fd, probe->greeting + probe->greeting_bytes,
                         sizeof(probe->greeting) - probe->greeting_bytes, 0);
    if (bytes <= 0)
        return bytes < 0 && (errno == EAGAIN || errno == EINTR);
    probe->greeting_bytes += (uint8_t)bytes;
    return probe->greeting_bytes < sizeof(probe->greeting);
}

bool port_probe_on_ready(struct port_probe *port_probe, struct core_input *core, uint32_t slot,
                         uint32_t *link)
{
    struct port_probe_slot *probe = &port_probe->probes[slot];
    int outcome = 0;
    socklen_t bytes = sizeof(outcome);
    if (probe->fd < 0)
        return false;
    getsockopt(probe->fd, SOL_SOCKET, SO_ERROR, &outcome, &bytes);
    if (probe->kind != PORT_PROBE_LISTENER && outcome == 0 &&
        (probe->is_reading ? read_greeting(probe) : request_greeting(port_probe, slot)))
        return false;
    *link = probe->link;
    port_probe_end(port_probe, probe);
    if (probe->kind == PORT_PROBE_LISTENER && outcome == ECONNREFUSED)
        core_input_link(core, MESH_LINK_REFUSED, CHANNEL_GOSSIP, *link);
    return probe->greeting[0] == 0xff &&
           (probe->kind == PORT_PROBE_GREETING || memcmp(probe->greeting + 12, "CURVE", 5) == 0);
}

void port_probe_expire(struct port_probe *port_probe, uint64_t now_ns)
{
    for (unsigned i = 0; i < PORT_PROBE_SLOTS && port_probe->open > 0; i++) {
        if (port_probe->probes[i].fd >= 0 && now_ns >= port_probe->probes[i].until_ns)
            port_probe_end(port_probe, &port_probe->probes[i]);
    }
}

/* With SO_REUSEADDR, only a listener makes bind fail: connections that a dead process left behind
 * do not. This socket never listens, so it does not keep a starting node from binding either.
 * A successful bind does not prove that the address is local, because of ip_nonlocal_bind. */
bool port_probe_is_vacant(const struct port_probe *port_probe, const char *own_host,
                          const char *address)
{
    struct address parsed;
    union socket_address local;
    const int on = 1;
    if (!address_parse(address, 0, &parsed) || parsed.port == 0)
        return false;
    if (!address_is_numeric(parsed.host) && strcmp(parsed.host, own_host) == 0)
        memcpy(parsed.host, port_probe->source.host, sizeof parsed.host);
    else if (strcmp(parsed.host, "localhost") == 0)
        snprintf(parsed.host, sizeof parsed.host, "127.0.0.1");
    socklen_t bytes = address_to_socket(&parsed, &local);
    if (bytes == 0 || !address_is_local(&parsed))
        return false;
    int fd = socket(local.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool is_vacant = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                     bind(fd, &local.any, bytes) == 0;
    close(fd);
    return is_vacant;
}
