"""The same as filter_commands.py with more sessions, half of which match."""

from _directory import crowd_size
from _filter_commands import close_exactly, close_with_one_stopped
from _mesh import run_tests, sized

SESSIONS = crowd_size(sized(8000, 20000))


def exactly_those_who_match_are_closed(mesh):
    close_exactly(mesh, SESSIONS)


def a_node_that_stands_still_is_named(mesh):
    close_with_one_stopped(mesh, SESSIONS)


run_tests([exactly_those_who_match_are_closed, a_node_that_stands_still_is_named])
