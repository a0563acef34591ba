"""long_matrix.py [NAME..] - moving a session changes nothing, for every triple of values."""

import importlib

from _causes import CAUSES, LONG_CAUSES

CAUSES.update(LONG_CAUSES)  # before _plan.py derives its factors from them
importlib.import_module("_matrix").main(strength=3)
