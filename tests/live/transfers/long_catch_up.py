"""The scenarios of _catch_up.py with their times and goals, and at full size with up to a gigabyte.
Each also runs with a majority `writes.min_members`, as NAME_majority."""

import copy
import dataclasses

from _catch_up import MB, Setup, case, crash, join, join_behind, return_from_partition
from _loads import Handlers, Texts, Values
from _mesh import sized
from _partitions import enter_own_network
from _side_by_side import run_side_by_side

# Values of 50 KB. Even in the gate, two members hold more than fits into their rings of 8 MiB, so
# that a joiner needs snapshots.
SMALL, LARGE = sized(400, 1600), sized(600, 20_000)
CASES = [
    ("under_writes", join, Setup(Values(sized(200, 1600), 50_000, 1.5 * MB), mbit=40, members=1)),
    ("large_values", join, Setup(Values(sized(1, 3), 900_000), mbit=2)),
    ("gigabyte", join, Setup(Values(LARGE, 50_000, 10 * MB), mbit=200)),
    # Writes wait for the returning member: see `slow-return` in known-limitations.md.
    ("partition", return_from_partition,
     Setup(Values(LARGE, 50_000, 10 * MB, timeout_s=60), mbit=200, members=3)),
    ("crash", crash, Setup(Values(LARGE, 50_000, 10 * MB), mbit=200, members=3)),
    ("twice_the_writes", join,
     Setup(Values(SMALL, 50_000, sized(6, 2.5) * MB), mbit=sized(96, 40))),
    ("round_trip", join,
     Setup(Values(sized(400, 4000), 50_000, 4 * MB), mbit=100, round_trip_s=0.05)),
    ("appends", join, Setup(Texts(SMALL, 50_000, 1.5 * MB, 2000), mbit=sized(80, 40))),
    ("directory", join, Setup(Handlers(sized(4000, 50_000), 200, 200_000), mbit=8)),
    ("behind", join_behind, Setup(Values(sized(100, 1600), 50_000, 4 * MB), mbit=sized(8, 20))),
    ("behind_hot_topics", join_behind, Setup(Values(8, 50_000, 4 * MB), mbit=sized(8, 20))),
]


def with_majority(setup: Setup) -> Setup:
    return dataclasses.replace(copy.deepcopy(setup), is_majority=True,
                               members=max(setup.members, 2))


enter_own_network()
run_side_by_side([test for name, scenario, setup in CASES
                  for test in (case(name, scenario, setup),
                               case(f"{name}_majority", scenario, with_majority(setup)))], 2)
