"""long_matrix.py [NAME..] - moving a session changes nothing, for every triple of values."""

from _matrix import main

main(strength=3)
