"""One command for everybody who matches, on five nodes, also with one that stands still."""

from _directory import crowd_size
from _filter_commands import close_exactly, close_with_one_stopped
from _mesh import run_tests


def exactly_those_who_match_are_closed(mesh):
    close_exactly(mesh, crowd_size(5000))


def a_node_that_stands_still_is_named(mesh):
    close_with_one_stopped(mesh, crowd_size(5000))


run_tests([exactly_those_who_match_are_closed, a_node_that_stands_still_is_named])
