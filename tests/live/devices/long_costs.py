"""Ten times the filters, groups or members cost about ten times the CPU time."""

import os

import _costs
from _mesh import check, run_tests


def costs_are_linear(mesh):
    factors = []
    for load in _costs.LOADS:
        small, large = (_costs.run(mesh, load, size) for size in (900, 9000))
        factors.append(large / small)
        print(f"{load.__name__}: {small * 1e3:.0f} ms, then {large * 1e3:.0f} ms", flush=True)
    check(max(factors) < 20, f"no cost is quadratic: {factors}")


# Waking a thread on another core can double the CPU time, so all processes share one.
os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
run_tests([costs_are_linear])
