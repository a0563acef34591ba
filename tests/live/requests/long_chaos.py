"""Requests while random nodes are killed, and random faults: at full size a million requests, and
20 minutes. The faults are other ones each time, unless WEFT_SEED names those to repeat."""

from _chaos import Chaos
from _mesh import SEED, run_tests, sized
from _storm import storm


def many_requests_have_one_true_outcome_each(mesh):
    Chaos(mesh, 11).run(sized(40000, 1000000), kills=sized(4, 20), kill_every_s=sized(1.5, 10),
                        in_flight=32)


def nothing_happens_late_or_goes_back_under_random_faults(mesh):
    storm(mesh, SEED, sized(20, 1200))


run_tests([many_requests_have_one_true_outcome_each,
           nothing_happens_late_or_goes_back_under_random_faults])
