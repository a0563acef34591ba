"""long_matrix.py [NAME..] - moving a session changes nothing. At full size the cases cover every
triple of values, and in the gate they are a fresh random sample with one run for each cause."""

import importlib

from _causes import CAUSES, LONG_CAUSES
from _mesh import sized

CAUSES.update(LONG_CAUSES)  # before _plan.py derives its factors from them
importlib.import_module("_matrix").main(strength=3, sample_cases=sized(12, None))
