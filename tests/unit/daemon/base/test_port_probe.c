#include "daemon/base/port_probe.h"

#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

TestSuite(port_probe, .init = world_open, .fini = world_close);

Test(port_probe, a_port_where_nobody_listens_is_refused)
{
    char address[64];
    /* No parallel test has this port, because this one has it on 127.0.0.1. */
    snprintf(address, sizeof(address), "127.0.0.2:%u", (unsigned)world.ports.listen.port);
    port_probe_start(&world.port_probe, &world.core, 5, span_text(address), PORT_PROBE_LISTENER);
    cr_assert(world_until_told(MESH_LINK_REFUSED, 1));
    cr_assert_eq(fake_core_last(MESH_LINK_REFUSED)->input.link, 5);
    cr_assert_eq(world.port_probe.open, 0);
}

Test(port_probe, a_port_where_somebody_listens_is_not)
{
    port_probe_start(&world.port_probe, &world.core, 5,
                     span_text(world.ports.advertised[CHANNEL_GOSSIP]), PORT_PROBE_LISTENER);
    world_turn_for(200);
    cr_assert_eq(fake_core_told(MESH_LINK_REFUSED), 0);
    cr_assert_eq(world.port_probe.open, 0);
}

Test(port_probe, a_bad_address_is_no_harm)
{
    port_probe_start(&world.port_probe, &world.core, 5, span_text("example.org:1"),
                     PORT_PROBE_LISTENER);
    port_probe_start(&world.port_probe, &world.core, 5, span_text(""), PORT_PROBE_LISTENER);
    cr_assert_eq(fake_core_told(MESH_LINK_REFUSED), 0);
    cr_assert_eq(world.port_probe.open, 0);
}

static bool is_vacant(const char *host, unsigned port)
{
    char address[64];
    struct port_probe probe;
    port_probe_init(&probe, nullptr, "127.0.0.1");
    snprintf(address, sizeof(address), "%s:%u", host, port);
    return port_probe_is_vacant(&probe, "own.invalid", address);
}

Test(port_probe, a_local_port_is_vacant_unless_a_process_listens)
{
    static const char *const hosts[] = {"127.0.0.1", "localhost", "own.invalid"};
    union socket_address local = {
        .v4 = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t bytes = sizeof local.v4;
    const int on = 1;
    int fd = socket(AF_INET, SOCK_STREAM, 0); /* reserves the port, as a closing connection does */
    cr_assert(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
              bind(fd, &local.any, bytes) == 0 && getsockname(fd, &local.any, &bytes) == 0);
    unsigned port = ntohs(local.v4.sin_port);
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        cr_expect(is_vacant(hosts[i], port), "%s", hosts[i]);
    cr_expect_not(is_vacant("192.0.2.1", port), "the address of another machine");
    cr_expect_not(is_vacant("0.0.0.0", port), "it can be bound, but is no member's address");
    cr_expect_not(is_vacant("other.invalid", port));
    cr_assert_eq(listen(fd, 1), 0);
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        cr_expect_not(is_vacant(hosts[i], port), "%s", hosts[i]);
    cr_expect(is_vacant("127.0.0.2", port));
    close(fd);
}
