"""Tests when a series of long_seeds.py fails, and that it counts the known defects under the names
that the manual gives them."""

from __future__ import annotations

import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from _seed_report import ROOT, TITLE, Failure, Report, Run
from long_seeds import HERE

# Stands in for the simulator. Seeds 1 to 3 meet a known defect, seeds 3 and 201 fail a check, and
# seed 500 fails an assertion.
SIMULATOR = """#!/bin/sh
[ "$2" -gt 3 ] || echo "known defect: clock-skew: runs=1 obligations=5"
case $2 in
3 | 198 | 199 | 200 | 201) echo "FAIL seed=$2 nodes=3 check=will"; exit 1 ;;
500) echo "FAIL seed=$2 nodes=3 check=require"; exit 1 ;;
*) echo "PASS seed=$2 nodes=3" ;;
esac
"""


def passes(seeds: int, failures: int, check: str = "will") -> bool:
    """Returns the verdict on a series in which so many seeds fail that check."""
    report = Report(first_seed=1)
    for seed in range(seeds):
        report.add(Run("a", "", Failure(check, "") if seed < failures else None, {}))
    return report.has_passed()


def run_series(first: int, seeds: int) -> tuple[int, str]:
    """Returns the exit code and the report of long_seeds.py, as tests/run.sh repeats it."""
    with tempfile.TemporaryDirectory() as folder:
        simulator = pathlib.Path(folder, "simulator")
        simulator.write_text(SIMULATOR)
        simulator.chmod(0o755)
        done = subprocess.run(
            [sys.executable, "-B", str(HERE / "long_seeds.py"), "--first", str(first), "--seeds",
             str(seeds), "--workloads", "mixture", "--simulator", str(simulator)],
            stdout=subprocess.PIPE, text=True, check=False)
    return done.returncode, done.stdout.partition(TITLE)[2]


class Limits(unittest.TestCase):
    def test_more_than_32_failures_in_10000_seeds_fail(self) -> None:
        for seeds, limit in (10000, 32), (10312, 32), (10313, 33), (100000, 320):
            self.assertTrue(passes(seeds, limit), seeds)
            self.assertFalse(passes(seeds, limit + 1), seeds)

    def test_a_shorter_series_has_a_margin_for_chance(self) -> None:
        for seeds, limit in (1, 0), (9, 0), (100, 3), (1000, 10), (5000, 22), (9999, 31):
            self.assertTrue(passes(seeds, limit), seeds)
            self.assertFalse(passes(seeds, limit + 1), seeds)

    def test_one_crash_or_hang_fails(self) -> None:
        for check in "crash", "hang", "require", "sanitizer":
            self.assertFalse(passes(10000, 1, check), check)


class Series(unittest.TestCase):
    def test_known_defects_are_counted_and_do_not_fail(self) -> None:
        code, report = run_series(1, 2)
        self.assertEqual(code, 0, report)
        self.assertRegex(report, r"\nclock-skew +2 +2 +10000.0\n")

    def test_a_known_defect_does_not_excuse_another_failure_of_its_seed(self) -> None:
        code, report = run_series(3, 1)
        self.assertEqual(code, 1, report)

    def test_failing_seeds_are_printed_whatever_the_verdict(self) -> None:
        four = ["3", "198", "199", "200"]
        for first, verdict, failing in ((1, "passed", four), (2, "failed", [*four, "201"]),
                                        (400, "failed", ["500"])):
            code, report = run_series(first, 200)
            self.assertEqual(code, int(verdict == "failed"), report)
            self.assertIn(f"The series {verdict}", report)
            self.assertEqual(re.findall(r"--seed (\d+)", report), failing)


class Names(unittest.TestCase):
    def test_the_manual_and_the_simulator_name_the_same_defects(self) -> None:
        header = (HERE / "checkers/devices/promises.h").read_text()
        macro = header.partition("#define DEFECT_LIST")[2].partition("\n\n")[0]
        counted = re.findall(r'X\(\w+,[\s\\]*"([^"]+)"\)', macro)
        page = (ROOT / "docs/reference/known-limitations.md").read_text()
        self.assertTrue(counted)
        self.assertCountEqual(re.findall(r"\*\*`([^`]+)`\*\*", page), counted)


if __name__ == "__main__":
    unittest.main()
