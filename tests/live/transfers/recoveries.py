"""Nodes recover from a link that is too slow, a partition and a crash, with much data and under
writes. long_catch_up.py has the full sizes."""

from _catch_up import MB, Setup, case, crash, join_behind, return_from_partition
from _loads import Values
from _mesh import run_tests
from _partitions import enter_own_network

enter_own_network()
run_tests([
    case("behind", join_behind, Setup(Values(100, 50_000, 4 * MB), mbit=8)),
    case("behind_hot_topics", join_behind, Setup(Values(8, 50_000, 4 * MB), mbit=8)),
    case("partition", return_from_partition,
         Setup(Values(1200, 50_000, 8 * MB), mbit=160, members=3)),
    case("crash", crash, Setup(Values(1200, 50_000, 4 * MB), mbit=96, members=3)),
])
