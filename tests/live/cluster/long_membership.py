"""The same as membership.py with more nodes, crashes and pauses."""

from _membership import crash_again_and_again, stop_again_and_again
from _mesh import run_tests, sized

NODES = sized(16, 30)


def crashes_are_known_to_all(mesh):
    crash_again_and_again(mesh, nodes=NODES, times=sized(8, 20))


def pauses_under_load_are_no_deaths(mesh):
    stop_again_and_again(mesh, nodes=NODES, times=sized(6, 20), busy_s=sized(9, 60))


run_tests([crashes_are_known_to_all, pauses_under_load_are_no_deaths])
