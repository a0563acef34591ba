"""The loads of benchmark_costs.py deliver the right messages, at a size that takes their fast
paths."""

import _costs
from _mesh import run_tests


def each_load_is_correct(mesh):
    for load in _costs.LOADS:
        _costs.run(mesh, load, 200)


def a_joint_replay_waits_for_a_small_inbox(mesh):
    _costs.run(mesh, _costs.leading_wildcards_over_retained_messages, 200,
               "--set", "sessions.inbox_messages=12")


run_tests([each_load_is_correct, a_joint_replay_waits_for_a_small_inbox])
