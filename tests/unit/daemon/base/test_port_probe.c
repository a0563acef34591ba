#include "daemon/base/port_probe.h"

#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <stdio.h>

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
