"""long_listeners.py - the conversions of 200 generated sets of listeners never admit more. The gate
has the 24 that follow those of listeners.py."""

from _brokers import need_mosquitto
from _listeners import compare
from _mesh import in_own_network, run_tests, sized


def access_never_widens(mesh):
    if in_own_network(access_never_widens):
        compare(mesh, sized(range(16, 40), range(200)))


need_mosquitto()
run_tests([access_never_widens])
