#!/usr/bin/env python3
"""Requests and commands whose time was over are never carried out afterwards: neither when a cut
link works again, nor when a stopped process goes on. Longer pauses: long_late.py."""

import _late
from _mesh import run_tests


def requests_do_not_come_out_of_a_cut(mesh):
    _late.requests_across_a_cut(mesh, 8)


def requests_are_not_done_when_the_handlers_node_goes_on(mesh):
    _late.requests_with_a_stopped_node(mesh, False, 8)


def requests_are_not_done_when_the_callers_node_goes_on(mesh):
    _late.requests_with_a_stopped_node(mesh, True, 3)


def commands_are_not_done_when_a_node_goes_on(mesh):
    _late.commands_to_a_stopped_node(mesh, 3)


if __name__ == "__main__":
    run_tests([
        requests_do_not_come_out_of_a_cut,
        requests_are_not_done_when_the_handlers_node_goes_on,
        requests_are_not_done_when_the_callers_node_goes_on,
        commands_are_not_done_when_a_node_goes_on,
    ])
