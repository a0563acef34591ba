#!/usr/bin/env python3
"""What late.py and topics/late.py show, for pauses of 1 and 12 s, or at full size up to 60 s."""

import functools

import _late
from _mesh import sized
from _side_by_side import run_side_by_side

PAUSES_S = sized((1, 12), (1, 2, 5, 12, 30, 60))
CASES = (
    _late.requests_across_a_cut,
    functools.partial(_late.requests_with_a_stopped_node, of_caller=False),
    functools.partial(_late.requests_with_a_stopped_node, of_caller=True),
    _late.commands_to_a_stopped_node,
    _late.topics_across_a_cut,
    _late.topics_with_a_stopped_sequencer,
)


def named(case, seconds):
    def test(mesh):
        case(mesh, seconds=seconds)
    words = getattr(case, "keywords", {})
    name = getattr(case, "func", case).__name__
    side = {True: "_of_the_caller", False: "_of_the_handler"}.get(words.get("of_caller"), "")
    test.__name__ = f"{name}{side}_for_{seconds}_s"
    return test


if __name__ == "__main__":
    run_side_by_side([named(case, seconds) for case in CASES for seconds in PAUSES_S], at_once=3)
