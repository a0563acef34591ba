"""A million requests while a random node is killed every 10 s, and 20 minutes of random faults. The
faults are other ones each time, unless WEFT_SEED names those to repeat."""

from _chaos import Chaos
from _mesh import SEED, run_tests
from _storm import storm


def a_million_requests_have_one_true_outcome_each(mesh):
    Chaos(mesh, 11).run(1000000, kills=20, kill_every_s=10, in_flight=32)


def nothing_happens_late_or_goes_back_in_20_minutes_of_random_faults(mesh):
    storm(mesh, SEED, 1200)


run_tests([a_million_requests_have_one_true_outcome_each,
           nothing_happens_late_or_goes_back_in_20_minutes_of_random_faults])
