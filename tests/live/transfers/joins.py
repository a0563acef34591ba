"""A new node catches up over a limited link. long_catch_up.py has the full sizes.

Where values are overwritten, each member writes more than its ring holds during the transfer."""

from _catch_up import MB, Setup, case, join
from _loads import Handlers, Texts, Values
from _mesh import run_tests
from _partitions import enter_own_network

enter_own_network()
run_tests([
    case("twice_the_writes", join, Setup(Values(500, 50_000, 6 * MB), mbit=96, members=1)),
    case("majority", join, Setup(Values(900, 50_000, 8 * MB), mbit=160, is_majority=True)),
    case("large_values", join, Setup(Values(2, 900_000), mbit=2, members=1)),
    case("round_trip", join,
         Setup(Values(500, 50_000, 4 * MB), mbit=96, members=1, round_trip_s=0.05)),
    case("appends", join, Setup(Texts(500, 50_000, 4 * MB, 10_000), mbit=96, members=1)),
    case("directory", join, Setup(Handlers(3000, 500, 200_000), mbit=4, members=1)),
])
