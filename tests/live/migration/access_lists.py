"""access_lists.py - weft decides as mosquitto does under 40 generated access lists."""

from _access_lists import compare
from _brokers import need_mosquitto
from _mesh import in_own_network, run_tests


def decisions_agree_or_are_reported(mesh):
    if in_own_network(decisions_agree_or_are_reported):
        compare(mesh, range(40))


need_mosquitto()
run_tests([decisions_agree_or_are_reported])
