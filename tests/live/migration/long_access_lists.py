"""long_access_lists.py - weft decides as mosquitto does under 200 generated access lists, or in
the gate under the 60 that follow those of access_lists.py."""

from _access_lists import compare
from _brokers import need_mosquitto
from _mesh import in_own_network, run_tests, sized


def decisions_agree_or_are_reported(mesh):
    if in_own_network(decisions_agree_or_are_reported):
        compare(mesh, sized(range(40, 100), range(200)))


need_mosquitto()
run_tests([decisions_agree_or_are_reported])
