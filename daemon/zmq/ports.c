#include "daemon/zmq/ports.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zmq.h>

#include "daemon/base/clock.h"

/* Port 0 chooses below 32768. Higher ports are ephemeral, so a restarted node could find its port
 * taken by an outgoing connection. */

/* After a quick restart, for the old sockets to close. */
#define PORTS_BIND_TIMEOUT_NS (2 * CLOCK_S_NS)

/* For a name or an address. Longer than systemd's limit of 5 starts within 10 s needs, and shorter
 * than the minutes that it gives a service to start. */
#define PORTS_AWAIT_NS (30 * CLOCK_S_NS)

enum { PORTS_POLL_US = 250000 };

enum { PORTS_FIRST = 10240, PORTS_LAST = 32700, PORTS_TRIES = 200 };

static const enum channel port_channels[] = {CHANNEL_CLIENT, CHANNEL_GOSSIP, CHANNEL_FORWARD};
static const char *const ports_names[] = {"clients", "gossip", "forward"};

enum { PORTS = sizeof(port_channels) / sizeof(port_channels[0]) };

/* -- waiting for an address -- */

/* Returns NULL if the host resolves and, with must_listen, is local; otherwise the reason. */
static const char *check_host(const char *host, bool must_listen)
{
    struct address name = {0}, found;
    union socket_address address;
    const char *reason = NULL;
    snprintf(name.host, sizeof(name.host), "%.253s", host);
    if (address_is_any(host) || strstr(host, "..") != NULL) /* this name cannot exist */
        return NULL;
    if (address_is_numeric(host))
        found = name;
    else if (address_resolve(&name, &found, 1, &reason) == 0)
        return reason;
    socklen_t bytes = address_to_socket(&found, &address);
    int fd = must_listen ? socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0)
        return NULL; /* the next step reports the error */
    bool is_missing = bind(fd, &address.any, bytes) != 0 && errno == EADDRNOTAVAIL;
    close(fd);
    return is_missing ? "this machine does not have that address" : NULL;
}

/* Returns whether `advertise` names a host. ":7310" has only a port, but "::1" is a host. */
static bool parse_advertise(const struct config *config, struct address *advertised)
{
    return address_parse(config->advertise, 0, advertised) &&
           (config->advertise[0] != ':' || config->advertise[1] == ':');
}

bool ports_await(const struct config *config)
{
    struct address advertised = {.port = 0};
    bool is_advertised = parse_advertise(config, &advertised);
    const struct {
        const char *host;
        bool must_listen;
    } hosts[] = {{config->host, true},
                 {is_advertised ? advertised.host : config->host, false},
                 {config->web_on ? config->web_host : config->host, true}};
    uint64_t end_ns = clock_now_ns() + PORTS_AWAIT_NS;
    bool is_logged = false;
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]);) {
        const char *errmsg = check_host(hosts[i].host, hosts[i].must_listen);
        if (errmsg == NULL) {
            i++;
            continue;
        }
        if (clock_now_ns() >= end_ns)
            return false;
        if (!is_logged)
            fprintf(stderr, "weftd: waiting up to 30 s for %s: %s\n", hosts[i].host, errmsg);
        is_logged = true;
        usleep(PORTS_POLL_US);
    }
    return true;
}

/* -- addresses -- */

enum { PORTS_ADDRESSES_MAX = 32 }; /* of a machine's name */

/* Resolves a host to its first address of a family that `listening` accepts. If it has none, the
 * first one is taken, because a proxy may translate between the families. */
static bool ports_make_numeric(const struct config *config, enum config_key key, const char *host,
                               const char *listening, char numeric[ADDRESS_HOST_BYTES],
                               struct config_error *error)
{
    struct address name = {0}, found[PORTS_ADDRESSES_MAX];
    const char *reason = NULL;
    snprintf(name.host, sizeof(name.host), "%s", host);
    if (!address_is_numeric(host) && !address_is_any(host)) {
        size_t count = address_resolve(&name, found, PORTS_ADDRESSES_MAX, &reason), at = 0;
        if (count == 0)
            return config_fail_key(config, key, error, "%s '%.200s' does not resolve: %s",
                                   config_key_name(key), host, reason);
        while (at < count && !address_accepts_family(listening, found[at].host))
            at++;
        name = found[at < count ? at : 0];
    }
    memcpy(numeric, name.host, sizeof(name.host));
    return true;
}

/* Finds the address to advertise for a node that listens on all interfaces. */
static void find_outside(struct config *config, const char *listening,
                         char found[ADDRESS_HOST_BYTES])
{
    if (address_outside(listening, found) || address_outside("0.0.0.0", found))
        return;
    if (address_outside("::", found))
        config_warn(config,
                    "host %s accepts only IPv4, but this machine has only IPv6 addresses, so the "
                    "node advertises 127.0.0.1; set host to :: so that other machines can reach it",
                    listening);
    snprintf(found, ADDRESS_HOST_BYTES, "127.0.0.1");
}

/* Debian gives a machine's own name the address 127.0.1.1. */
static void ports_warn(struct config *config, const char *name, const char *found)
{
    if (!address_is_numeric(name) && strcmp(name, "localhost") != 0 && address_is_loopback(found))
        config_warn(config,
                    "'%.200s' is %.64s on this machine (see /etc/hosts), and other machines can't "
                    "reach that; set advertise to an address that they can reach",
                    name, found);
}

bool ports_resolve(struct ports *ports, struct config *config, struct config_error *error)
{
    char host[ADDRESS_HOST_BYTES];
    struct address advertised = {.port = 0};
    *ports = (struct ports){0};
    if (!ports_make_numeric(config, CONFIG_HOST, config->host, "::", ports->listen.host, error))
        return false;
    bool is_advertised = parse_advertise(config, &advertised);
    if (!ports_make_numeric(config, CONFIG_ADVERTISE,
                            is_advertised ? advertised.host : ports->listen.host,
                            ports->listen.host, host, error))
        return false;
    ports_warn(config, is_advertised ? advertised.host : config->host, host);
    if (address_is_any(host))
        find_outside(config, ports->listen.host, host);
    else if (!address_accepts_family(ports->listen.host, host))
        config_warn(config,
                    "advertise is %.64s, but host %.64s does not listen on that address family; "
                    "unless a proxy translates, set host to :: for both IPv4 and IPv6",
                    host, ports->listen.host);
    ports->advertised_port = advertised.port;
    for (unsigned i = 0; i < PORTS; i++)
        snprintf(ports->advertised[port_channels[i]], ADDRESS_TEXT_BYTES, "%s", host);
    return true;
}

/* Binds three ports from `first` on. Returns false with errno and the index in *failed. */
static bool bind_all(const struct ports *ports, uint16_t first, uint64_t timeout_ns, void *context,
                     struct router routers[GUARD_CHANNELS], struct guard *guard,
                     struct poller *poller, unsigned *failed)
{
    for (unsigned i = 0; i < PORTS; i++) {
        struct address address = ports->listen;
        enum channel channel = port_channels[i];
        address.port = (uint16_t)(first + i);
        *failed = i;
        if (!router_open(&routers[channel], context, channel, &address, timeout_ns, guard, poller))
            return false;
    }
    return true;
}

static void set_bound_ports(struct ports *ports, uint16_t first)
{
    ports->listen.port = first;
    first = ports->advertised_port != 0 ? ports->advertised_port : first;
    for (unsigned i = 0; i < PORTS; i++) {
        char *text = ports->advertised[port_channels[i]];
        struct address address = {.port = (uint16_t)(first + i)};
        memcpy(address.host, text, sizeof(address.host));
        address_format(&address, text);
    }
}

bool ports_open(struct ports *ports, uint32_t port, void *context,
                struct router routers[GUARD_CHANNELS], struct guard *guard, struct poller *poller,
                struct config_error *error)
{
    unsigned failed = 0;
    uint16_t first = (uint16_t)port;
    uint64_t timeout_ns = port == 0 ? 0 : PORTS_BIND_TIMEOUT_NS;
    bool is_open = false;
    for (int tries = port == 0 ? PORTS_TRIES : 1; tries > 0 && !is_open; tries--) {
        if (port == 0)
            first = (uint16_t)(PORTS_FIRST + randombytes_uniform(PORTS_LAST - PORTS_FIRST));
        is_open = bind_all(ports, first, timeout_ns, context, routers, guard, poller, &failed);
        int saved_errno = errno;
        if (!is_open)
            ports_close(routers, poller);
        errno = saved_errno;
        if (!is_open && saved_errno != EADDRINUSE)
            break;
    }
    if (is_open) {
        set_bound_ports(ports, first);
        return true;
    }
    char text[ADDRESS_TEXT_BYTES];
    struct address address = ports->listen;
    address.port = (uint16_t)(first + failed);
    address_format(&address, text);
    const char *advice = errno == EADDRINUSE
                             ? "; is another node running? --port 0 picks free ports"
                         : errno == EACCES ? "; ports below 1024 require CAP_NET_BIND_SERVICE"
                                           : "";
    return config_fail(error, "cannot listen on %s for %s: %s%s", text, ports_names[failed],
                       zmq_strerror(errno), advice);
}

void ports_close(struct router routers[GUARD_CHANNELS], struct poller *poller)
{
    for (unsigned i = 0; i < PORTS; i++)
        router_close(&routers[port_channels[i]], poller);
}
