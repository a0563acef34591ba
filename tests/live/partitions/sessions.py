"""Durable sessions through one partition of each kind and two freezes, side by side.
long_sessions.py runs many more."""

import sys

import _partitions
from _runs import PARTITIONS, Plan, play

_partitions.enter_own_network()
PLANS = [Plan(kind, 3, 14, seed) for seed, kind in enumerate(PARTITIONS)]
PLANS += [Plan("freeze", 3, 3, 4), Plan("freeze", 3, 8, 5)]
sys.exit(0 if play(PLANS, len(PLANS)) else 1)
