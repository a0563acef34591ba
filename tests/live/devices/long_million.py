"""A million devices stall no node, and each costs little more than one of 100,000 does. It needs
16 GB of memory and 20,000 descriptors per process."""

import _partitions
from _growth import Growth
from _mesh import check, run_tests


def a_million_devices_stall_no_node(mesh):
    small, large = (Growth(mesh, devices, 27000, 2).run() for devices in (100000, 1000000))
    longest_ms = max(small.longest_ms, large.longest_ms)
    claims = {"nothing acknowledged is lost": not small.has_lost and not large.has_lost,
              "no live member was suspected": small.refutations + large.refutations == 0,
              f"no iteration took over 50 ms of CPU time ({longest_ms})": longest_ms <= 50}
    for phase in ("connecting", "joining", "adoption"):
        factor = large.us_per_device[phase] / small.us_per_device[phase]
        claims[f"{phase} costs at most 1.5 times as much per device ({factor:.2f})"] = factor <= 1.5
    for claim, holds in claims.items():
        print("holds:" if holds else "FAILS:", claim, flush=True)
    check(all(claims.values()), "all claims hold")


_partitions.enter_own_network()
run_tests([a_million_devices_stall_no_node])
