"""matrix.py [NAME..] - moving a session changes nothing, for every pair of values in _plan.py."""

from _matrix import main

main(strength=2)
