"""As balancer.py, with other seeds, and at full size for a minute each."""

import functools

import _balanced
from _mesh import run_tests, sized


def named(seed):
    test = functools.partial(_balanced.run, seconds=sized(4, 60), seed=seed)
    test.__name__ = f"sessions_follow_their_clients_with_seed_{seed}"
    return test


if __name__ == "__main__":
    run_tests([named(seed) for seed in range(1, 6)])
