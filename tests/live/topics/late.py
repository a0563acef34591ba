#!/usr/bin/env python3
"""A topic's value that was acknowledged is never replaced by one that was set before and ended
OUTCOME_UNKNOWN. Longer pauses: requests/long_late.py."""

import _late
from _mesh import run_tests


def an_old_value_does_not_come_out_of_a_cut(mesh):
    _late.topics_across_a_cut(mesh, 8)


def an_old_value_is_not_set_when_the_sequencers_node_goes_on(mesh):
    _late.topics_with_a_stopped_sequencer(mesh, 6)


if __name__ == "__main__":
    run_tests([
        an_old_value_does_not_come_out_of_a_cut,
        an_old_value_is_not_set_when_the_sequencers_node_goes_on,
    ])
