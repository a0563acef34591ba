"""soak_fleet.py - 1,000 devices with the default hash cost lose their node, and cause no will while
they wait for their checks. These must outlast the default grace period, which takes minutes of CPU
time in all. passwords.py has the same case with 40 devices and a shorter period."""

from _fleet import stop_node_of_fleet
from _mesh import run_tests


def a_thousand_devices_get_in(mesh):
    stop_node_of_fleet(mesh, 1000)


run_tests([a_thousand_devices_get_in])
