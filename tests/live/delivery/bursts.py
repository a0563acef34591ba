"""A burst closes no client that keeps reading, and every call has one outcome."""

from _mesh import run_tests
from _bursts import tests_at

run_tests([], loads=tests_at(1))
