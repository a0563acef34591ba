"""Tests the tools around the simulator: the arithmetic and parsing of long_seeds.py, with fixed
series that include a planted bug and crashing runs, and the rule that invariants have bugs."""

from __future__ import annotations

import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from collections import Counter

import _plant
import _seed_report
import long_seeds
from _seed_report import Failure, Obligations, Report, Run
from long_seeds import HERE, SeriesError, Workload

BUGS = os.path.join(os.environ.get("WEFT_BIN") or _seed_report.ROOT / "build/release/bin",
                    "weftsim_bugs")
PASS = "PASS seed=7 nodes=5 minutes=0.5 faults=swarm events=9 hash=00 wall_s=0.1\n"
FAIL = "FAIL seed=7 nodes=5 minutes=0.5 faults=swarm check="

# Runs the simulator, except that seed 2 dies before its verdict and seed 3 after it.
CRASHING = f"""#!/bin/sh
ulimit -c 0
[ "$2" != 2 ] || kill -SEGV $$
[ "$2" = 3 ] || exec {shlex.quote(BUGS)} "$@"
{shlex.quote(BUGS)} "$@"
kill -KILL $$
"""


def rows(text: str) -> list[str]:
    """Returns the lines without the spaces that align their columns."""
    return [" ".join(line.split()) for line in text.splitlines()]


class Parsing(unittest.TestCase):
    def test_only_a_verdict_with_exit_code_0_passes(self) -> None:
        self.assertIsNone(long_seeds.find_failure(0, PASS, ""))
        for code, output, errors, check, message in [
                (1, FAIL + "ties at_s=1.0 events=9\n", "ties: at 1 s lost\nx\n", "ties", "at 1 s"),
                (1, FAIL + "require\nreplay: weftsim\n", "a.c:1: n > 0\n", "require", "a.c:1"),
                (-11, "", "", "crash", "signal 11"),
                (-9, PASS, "", "crash", "signal 9"),
                (0, "", "", "crash", "exit code 0"),
                (1, PASS, "", "crash", "exit code 1"),
                (99, PASS, "==1==ERROR: LeakSanitizer: leaks\nx\n", "sanitizer", "LeakSanitizer"),
                (0, PASS, "a.c:1:2: runtime error: overflow\n", "sanitizer", "overflow")]:
            with self.subTest(check=check, message=message):
                failure = long_seeds.find_failure(code, output, errors)
                assert failure is not None
                self.assertEqual(failure.check, check)
                self.assertIn(message, failure.message)

    def test_obligations_are_read_by_kind_and_waiver(self) -> None:
        self.assertEqual(
            _seed_report.parse_obligations(
                PASS + "obligations: will      checked=8 waived_but_kept=2 excused=5 "
                "(several failures: 4) (partition: 1)\n       kept: will      (expired: 2)\n"
                "obligations: connected checked=3 waived_but_kept=0 excused=0\n"),
            {"will": Obligations(8, Counter(expired=2),
                                 Counter({"several failures": 4, "partition": 1})),
             "connected": Obligations(3)})

    def test_obligations_that_do_not_add_up_are_an_error(self) -> None:
        for line in ("checked=8 waived_but_kept=0 excused=5 (partition: 4)",
                     "checked=8 waived_but_kept=2 excused=0", "checked=8 kept=2"):
            with self.assertRaises(ValueError):
                _seed_report.parse_obligations(f"obligations: will {line}\n")


class Arithmetic(unittest.TestCase):
    def test_rates_and_shares(self) -> None:
        report = Report(first_seed=1)
        counts = {"will": Obligations(6, Counter(partition=1), Counter(partition=2, expired=1))}
        for seed in range(300):
            report.add(Run("a", f"a{seed}", Failure("ties", "lost") if seed < 7 else None, counts))
        for seed in range(100):
            report.add(Run("b", f"b{seed}", Failure("will", "twice") if seed == 9 else None, {}))
        report.add(Run("c", "c0", None, {"order": Obligations(99999, excused=Counter(x=1))}))
        self.assertEqual([row for row in rows("\n".join(report.lines())) if row], [
            "Simulator report: 8 of 401 seeds failed, 199.5 per 10,000 (--first 1)",
            "Workload seeds failed per 10,000", "a 300 7 233.3", "b 100 1 100.0", "c 1 0 0.0",
            "No known defect occurred.", "Check seeds failed per 10,000 invariants",
            "ties 401 7 174.6 I45", "will 401 1 24.9 I70",
            "Replay a, ties:", *(f"a{seed} # lost" for seed in range(7)),
            "Replay b, will:", "b9 # twice",
            "Obligation and waiver count waived excused",
            "order 100000 <0.01% <0.01%", "x 1 <0.01% <0.01%",
            "will 3000 40.00% 30.00%", "partition 900 30.00% 20.00%", "expired 300 10.00% 10.00%"])

    def test_seeds_are_divided_exactly_and_reach_every_workload(self) -> None:
        workloads = [Workload("a", 900, ()), Workload("b", 99, ()), Workload("c", 1, ())]
        for seeds, expected in (3, [1, 1, 1]), (13, [10, 1, 2]), (1003, [901, 100, 2]):
            divided = long_seeds.distribute(workloads, seeds)
            self.assertEqual([each.seeds for each in divided], expected)
        with self.assertRaises(SeriesError):
            long_seeds.distribute(workloads, 2)


class Tables(unittest.TestCase):
    MANUAL = ("| I1 S, I2 L | A | `check_a` | | |\n| I3 to I5 | B | As I1 | | |\n"
              "| I6 S | C | | `unit` | |\n")

    def test_every_subject_of_the_simulator_gets_fresh_seeds(self) -> None:
        subjects = re.findall(r'\{"([\w-]+)", KEY_SUBJECT', (HERE / "main.c").read_text())
        used = {option for each in long_seeds.read_workloads(HERE / "workloads.txt")
                for option in each.options}
        self.assertIn("mqtt", subjects)
        self.assertEqual([name for name in subjects if f"--{name}" not in used], [],
                         "add these to workloads.txt")

    def test_the_gate_runs_10000_seeds_and_the_full_size_the_whole_table(self) -> None:
        table = [each.seeds for each in long_seeds.read_workloads(HERE / "workloads.txt")]
        for size, total in ("", 10000), ("full", sum(table)):
            listed = subprocess.check_output(
                [sys.executable, "-B", str(HERE / "long_seeds.py"), "--list"], text=True,
                env={**os.environ, "WEFT_SIZE": size, "WEFT_PROFILE": "release"})
            seeds = [int(line.split()[1]) for line in listed.splitlines()]
            self.assertEqual((len(seeds), sum(seeds)), (len(table), total))

    def test_checks_name_simulated_invariants(self) -> None:
        checkers = _plant.read_invariants((_seed_report.ROOT / _plant.MANUAL).read_text())
        for check, labels in _seed_report.INVARIANTS_OF_CHECK.items():
            self.assertTrue(all(checkers.get(label) for label in labels.split()), check)

    def errors(self, *labels: str) -> list[str]:
        """Returns what is wrong with a table of bugs that break these invariants."""
        bugs = [_plant.Bug("bug", 1, 1, "", {"breaks": label}) for label in labels]
        return list(_plant.check_invariants(bugs, self.MANUAL))

    def test_each_simulated_invariant_needs_a_planted_bug(self) -> None:
        labels = ["I1", "I2", "I3", "I4", "I5"]
        self.assertEqual(self.errors(*labels), [])
        for missing in labels:
            [error] = self.errors(*(label for label in labels if label != missing))
            self.assertIn(f"{missing} has a checker, but no bug", error)
        for unsimulated in "I6", "I7":
            [error] = self.errors(*labels, unsimulated)
            self.assertIn(f"breaks {unsimulated}", error)


class Series(unittest.TestCase):
    TABLE = ("sound 3 --messages --nodes 3 --faults none\n"
             "planted 3 --movers --nodes 3 --faults none --bug topics_outlive_owner\n"
             "misspelled 1 --no-such-option\n")

    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        (self.folder / "table").write_text(self.TABLE)

    def run_series(self, *options: str) -> tuple[int, str]:
        """Returns the exit code and the output of long_seeds.py, which starts at seed 1."""
        done = subprocess.run(
            [sys.executable, "-B", str(HERE / "long_seeds.py"), "--first", "1", "--simulator", BUGS,
             "--table", str(self.folder / "table"), *options],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout

    def script(self, text: str) -> str:
        """Returns the path of a script that stands in for the simulator."""
        path = self.folder / "simulator"
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    def test_a_passing_series_has_the_sums_of_the_simulator(self) -> None:
        code, output = self.run_series("--workloads", "sou*", "--seeds", "4", "--jobs", "2")
        self.assertEqual(code, 0, output)
        self.assertIn("sound 4 0 0.0", rows(output))
        own = subprocess.check_output(
            [BUGS, *"--seed 1 --runs 4 --minutes 0.5 --messages --nodes 3 --faults none".split()],
            text=True)
        [counts] = re.findall(r"write +checked=(\d+) waived_but_kept=(\d+) excused=(\d+)", own)
        checked, kept, excused = map(int, counts)
        total = checked + kept + excused
        self.assertIn(f"write {total} {(kept + excused) / total:.2%} {excused / total:.2%}",
                      rows(output))

    def test_a_planted_bug_fails_the_series_and_replays(self) -> None:
        code, output = self.run_series("--workloads", "sound,planted", "--jobs", "1")
        self.assertEqual(code, 1, output)
        for row in "sound 3 0 0.0", "planted 3 3 10000.0", "ties 6 3 5000.0 I45":
            self.assertIn(row, rows(output))
        command = output.partition("Replay planted, ties:\n")[2].splitlines()[1]
        replay = subprocess.run(command, shell=True, capture_output=True, text=True, check=False)
        self.assertRegex(replay.stdout, "^FAIL seed=2 .* check=ties")
        self.assertEqual("ties: " + command.partition("  # ")[2], replay.stderr.strip())

    def test_the_series_continues_after_a_crash(self) -> None:
        code, output = self.run_series("--workloads", "sound", "--seeds", "4",
                                       "--simulator", self.script(CRASHING))
        self.assertEqual(code, 1, output)
        for row in "sound 4 2 5000.0", "crash 4 2 5000.0 I30":
            self.assertIn(row, rows(output))
        self.assertRegex(output, r"--seed 2 .*# ended by signal 11.*\n.*--seed 3 .*signal 9")

    def test_a_seed_that_hangs_fails(self) -> None:
        code, output = self.run_series("--workloads", "sound", "--seeds", "1", "--timeout", "1",
                                       "--simulator", self.script("#!/bin/sh\nexec sleep 600\n"))
        self.assertEqual(code, 1, output)
        self.assertIn("hang 1 1 10000.0 -", rows(output))

    def test_a_series_that_cannot_run_is_no_result(self) -> None:
        for options in (["--workloads", "misspelled"], ["--workloads", "unknown"],
                        ["--seeds", "0"], ["--simulator", str(self.folder / "missing")]):
            with self.subTest(options=options):
                code, output = self.run_series(*options)
                self.assertEqual(code, 2, output)
                self.assertNotIn(_seed_report.TITLE, output)


if __name__ == "__main__":
    unittest.main()
