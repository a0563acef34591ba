"""As balancer.py, for a minute and with other seeds."""

import functools

import _balanced
from _mesh import run_tests


def named(seed):
    test = functools.partial(_balanced.run, seconds=60, seed=seed)
    test.__name__ = f"sessions_follow_their_clients_for_a_minute_with_seed_{seed}"
    return test


if __name__ == "__main__":
    run_tests([named(seed) for seed in range(1, 6)])
