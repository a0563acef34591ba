"""_side_by_side.py - runs the cases of a long test at the same time, if they mostly wait for the
product's timers. Each gets a process and a network namespace of its own."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from _mesh import EXIT_SKIPPED, IS_FULL_SIZE, SEED, SOURCE, run_tests


def run_side_by_side(tests, at_once):
    """Like run_tests(), with up to `at_once` cases at a time, so list the slowest first. At full
    size, and for cases that are named as arguments, one runs after the other."""
    def run(test):
        done = subprocess.run(
            [os.path.join(SOURCE, "tests", "isolated.sh"), sys.executable, "-B", sys.argv[0],
             test.__name__], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=dict(os.environ, WEFT_SEED=str(SEED)), check=False)
        print(done.stdout.removeprefix(f"WEFT_SEED={SEED}\n"), end="", flush=True)
        return done.returncode

    if IS_FULL_SIZE or sys.argv[1:]:
        run_tests(tests)  # exits
    print(f"WEFT_SEED={SEED}", flush=True)
    with ThreadPoolExecutor(at_once) as pool:
        codes = set(pool.map(run, tests))
    sys.exit(1 if codes - {0, EXIT_SKIPPED} else min(codes))
