"""A million devices stall no node, and each costs little more than one of 100,000 does. It needs
16 GB of memory and 20,000 descriptors per process."""

import _partitions
from _growth import Growth
from _mesh import check, run_tests


def a_million_devices_stall_no_node(mesh):
    small, large = (Growth(mesh, devices, 27000, 2).run() for devices in (100000, 1000000))
    check(large.refutations == 0, "no live member was suspected")
    check(large.longest_ms <= 50, f"no iteration took over 50 ms of CPU time: {large.longest_ms}")
    for phase in ("connecting", "joining", "adoption"):
        check(large.us_per_device[phase] <= 1.5 * small.us_per_device[phase],
              f"the CPU time per device for {phase} grows by at most a half")


_partitions.enter_own_network()
run_tests([a_million_devices_stall_no_node])
