"""Measures whether ten times the filters, groups or members cost about ten times the CPU time."""

import os

import _costs
from _mesh import goal, run_tests


def costs_are_linear(mesh):
    for load in _costs.LOADS:
        small, large = (_costs.run(mesh, load, size) for size in (900, 9000))
        print(f"{load.__name__}: {small * 1e3:.0f} ms, then {large * 1e3:.0f} ms", flush=True)
        goal(f"CPU time of {load.__name__} at ten times the size", large / small, "times",
             at_most=20)


# Waking a thread on another core can double the CPU time, so all processes share one.
os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
run_tests([costs_are_linear])
