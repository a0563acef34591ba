"""Checks the labels of the tests, the shards of the soak, and the verdicts of report.sh."""

import os
import pathlib
import subprocess
import tempfile
import unittest

import shard

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(os.environ["WEFT_BUILD"])
TESTS = shard.read_properties(BUILD)
KINDS = {"unit", "lint", "sim", "fuzz", "live", "install", "compatibility"}
SUITES = [{"ci"}, {"ci", "quick"}, {"long"}, {"soak"}, {"benchmark"}, {"soak", "benchmark"}]


def rows(path):
    return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]


class Labels(unittest.TestCase):
    def test_each_test_has_a_kind_and_a_suite(self):
        for name, properties in TESTS.items():
            labels = set(properties["LABELS"])
            self.assertTrue(labels & KINDS, name)
            self.assertIn(labels - KINDS, SUITES, name)

    def test_each_row_of_the_tables_names_a_test(self):
        for row in rows(HERE / "long_tests.txt"):
            self.assertTrue(row.split()[0] in TESTS, row)
        for row in rows(HERE.parent / "open_failures.txt"):
            if not row.startswith("weftsim "):
                self.assertNotIn("ci", TESTS[row.split()[0]]["LABELS"], row)


class Shards(unittest.TestCase):
    def test_each_test_is_in_exactly_one_shard(self):
        soak = shard.read_soak(BUILD)
        self.assertGreater(len(soak), 50)
        for count in 1, 7, 1000:
            self.assertCountEqual(sum(shard.divide(soak, count), []), soak)

    def test_the_numbers_select_the_tests(self):
        chosen = shard.divide(shard.read_soak(BUILD), 5)[2]
        numbers = ",".join(str(test.number) for test in chosen)
        listing = subprocess.check_output(
            ["ctest", "--test-dir", BUILD, "-N", "-FA", ".*", "-I", f"0,0,0,{numbers}"], text=True)
        self.assertCountEqual([line.split()[-1] for line in listing.splitlines() if " #" in line],
                              [test.name for test in chosen])

    def test_shards_are_even(self):
        tests = [shard.Test("dev", n, str(n), s) for n, s in enumerate([10, 30, 20, 60, 30, 30])]
        self.assertEqual([sum(test.seconds for test in each) for each in shard.divide(tests, 3)],
                         [60, 60, 60])


class Report(unittest.TestCase):
    LISTED = "behind: FAILED: it is ready"

    def report(self, *output, suite="long", name="live_join", end="***Failed   1.00 sec",
               is_done=True):
        """Returns the exit code and report of a run with one passed test, and one that has this
        output and end."""
        with tempfile.TemporaryDirectory() as folder:
            logs = pathlib.Path(folder)
            (logs / "open.txt").write_text("live_join | ^(behind|ahead): FAILED: it is ready$ | "
                                           "slow-link\n")
            (logs / "log").write_text("".join(f"7: {line}\n" for line in output) +
                                      f"2/2 Test  #7: {name} ....{end}\n")
            verdict = "passed" if "Passed" in end else "failed"
            (logs / "live.results").write_text(
                f"passed release/other {logs}/log 6\n{verdict} release/{name} {logs}/log 7\n" +
                "done\n" * is_done)
            done = subprocess.run(["bash", HERE / "report.sh", suite, "1", logs, "live"], text=True,
                                  env={**os.environ, "WEFT_OPEN_FAILURES": f"{logs}/open.txt"},
                                  capture_output=True, check=False)
        self.assertEqual(done.stderr, "")
        return done.returncode, done.stdout

    def assert_fails(self, *output, **options):
        code, report = self.report(*output, **options)
        self.assertEqual((code, report.splitlines()[-1]), (1, "1 passed, 1 failed"))

    def test_an_open_failure_is_reported_and_tolerated(self):
        for name in "live_join", "live_join_full":
            code, report = self.report("first: ok", self.LISTED, name=name)
            self.assertEqual((code, report.splitlines()[-1]), (0, "1 passed, 0 failed"))
            self.assertIn(f"OPEN FAILURE release/{name}: slow-link\n", report)

    def test_it_hides_no_other_failure(self):
        self.assert_fails(self.LISTED, "crash: FAILED: a value is lost")
        self.assert_fails(self.LISTED, "Traceback (most recent call last):")
        self.assert_fails(self.LISTED, name="live_joins")
        self.assert_fails(self.LISTED, end="***Timeout 1200.00 sec")
        self.assert_fails(self.LISTED, end="***Failed  Error regular expression found 1.00 sec")
        self.assert_fails("ended without a word")

    def test_ci_tolerates_no_open_failure(self):
        self.assert_fails(self.LISTED, suite="all")

    def test_a_lane_that_ends_early_fails(self):
        self.assertEqual(self.report(end="   Passed  1.00 sec", is_done=False)[0], 1)

    def test_a_missed_goal_is_listed_and_fails_nothing(self):
        line = "goal MISSED: drain: 55 s (at most 25 s)"
        code, report = self.report(line, suite="benchmarks", end="   Passed  1.00 sec")
        self.assertEqual(code, 0)
        self.assertIn(f"release/live_join:\n{line}\n", report)


unittest.main()
