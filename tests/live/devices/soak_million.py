"""A million devices lose nothing through a join, a broadcast and a crash. Their cost is compared
with that of 100,000. It needs 16 GB of memory and 20,000 descriptors per process."""

import _partitions
from _growth import Growth
from _mesh import check, goal, run_tests


def a_million_devices_stall_no_node(mesh):
    small, large = (Growth(mesh, devices, 27000, 2).run() for devices in (100000, 1000000))
    goal("suspicions of live members", small.refutations + large.refutations, at_most=0)
    goal("CPU time of the longest iteration", max(small.longest_ms, large.longest_ms), "ms",
         at_most=50)
    for phase in ("connecting", "joining", "adoption"):
        goal(f"CPU time per device for {phase}, at ten times the devices",
             large.us_per_device[phase] / small.us_per_device[phase], "times", at_most=1.5)
    check(not small.has_lost and not large.has_lost, "nothing acknowledged is lost")


_partitions.enter_own_network()
run_tests([a_million_devices_stall_no_node])
