#!/usr/bin/env python3
"""Runs fresh seeds of the workloads in workloads.txt. Counts the known defects of
docs/reference/known-limitations.md by name, prints the command that replays each other failure, and
reports the share of each kind of obligation that was waived.

Without --seeds, it runs 10,000 seeds in the proportions of the table, or all seeds of the table if
these are fewer or WEFT_SIZE is "full". With WEFT_PROFILE=dev, it runs a twentieth of the table.

The exit code is 1 if a seed crashed or hung, or if more than 32 in 10,000 failed a check. A
shorter series gets a margin for chance: 10 of 1,000 seeds may fail, and 3 of 100. The exit code is
2 if the series could not run.
"""

from __future__ import annotations

import argparse
import os
import pathlib
import re
import secrets
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import NoReturn

from _seed_report import Failure, Report, Run, parse_defects, parse_obligations

HERE = pathlib.Path(__file__).resolve().parent
EXIT_USAGE = 2  # of weftsim, too
GATE_SEEDS = 10000
SANITIZED_DIVISOR = 20  # the sanitizer build is ten times slower, and repeats the release build
VERDICT = re.compile(r"^(?:PASS|FAIL) seed=\d+ .*?(?: check=(\S+).*)?$", re.MULTILINE)
SANITIZER = re.compile(r"^.*(?:Sanitizer:|runtime error:).*$", re.MULTILINE)


class SeriesError(Exception):
    """The series cannot run as it was specified."""


@dataclass(frozen=True)
class Workload:
    """A line of workloads.txt."""

    name: str
    seeds: int
    options: tuple[str, ...]


def read_workloads(table: pathlib.Path) -> list[Workload]:
    """Returns the workloads of a table. Raises SeriesError at a malformed line."""
    workloads: dict[str, Workload] = {}
    for number, line in enumerate(table.read_text().splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words:
            continue
        if len(words) < 2 or not re.fullmatch(r"[1-9]\d*", words[1]) or words[0] in workloads:
            raise SeriesError(f"{table}:{number}: expected a new name and a number of seeds")
        minutes = [] if "--minutes" in words else ["--minutes", "0.5"]
        workloads[words[0]] = Workload(words[0], int(words[1]), (*minutes, *words[2:]))
    return list(workloads.values())


def select(workloads: list[Workload], patterns: str) -> list[Workload]:
    """Returns the workloads that match a comma-separated list of names with wildcards."""
    chosen: set[Workload] = set()
    for pattern in patterns.split(","):
        expression = re.escape(pattern).replace(r"\*", ".*")
        matches = {each for each in workloads if re.fullmatch(expression, each.name)}
        if not matches:
            raise SeriesError(f"no workload matches '{pattern}'; --list prints their names")
        chosen |= matches
    return [each for each in workloads if each in chosen]


def distribute(workloads: list[Workload], seeds: int) -> list[Workload]:
    """Divides exactly so many seeds: one for each workload, and the rest in proportion."""
    rest, weight = seeds - len(workloads), sum(each.seeds for each in workloads)
    if rest < 0:
        raise SeriesError(f"{len(workloads)} workloads need at least as many seeds, not {seeds}; "
                          "raise --seeds, or choose fewer with --workloads")
    result = []
    for each in workloads:
        share = rest * each.seeds // weight
        rest, weight = rest - share, weight - each.seeds
        result.append(replace(each, seeds=1 + share))
    return result


def find_failure(code: int, output: str, errors: str) -> Failure | None:
    """Interprets the end of one process. Only a verdict PASS with exit code 0 is a success."""
    verdict, sanitizer = VERDICT.search(output), SANITIZER.search(errors)
    lines = errors.strip().splitlines() or [""]
    if sanitizer:
        return Failure("sanitizer", sanitizer[0])
    if verdict and verdict[1]:
        own = [line for line in lines if line.startswith(f"{verdict[1]}: ")]
        return Failure(verdict[1], own[0].partition(": ")[2] if own else lines[-1])
    if code < 0:
        return Failure("crash", f"ended by signal {-code} ({signal.strsignal(-code)})")
    if code != 0 or not verdict:
        return Failure("crash", f"exit code {code} without a failed check. {lines[-1]}".strip())
    return None


def run_seed(simulator: str, workload: Workload, seed: int, timeout_s: int) -> Run:
    """Runs a seed in a process of its own, so that a crash costs no other seed its result."""
    command = [simulator, "--seed", str(seed), *workload.options]
    replay = shlex.join(command)
    try:
        done = subprocess.run(command, capture_output=True, text=True, errors="replace",
                              timeout=timeout_s, check=False)
    except subprocess.TimeoutExpired:
        return Run(workload.name, replay, Failure("hang", f"no verdict after {timeout_s} s"), {})
    if done.returncode == EXIT_USAGE:
        raise SeriesError(f"{replay}: {done.stderr.strip()}")
    return Run(workload.name, replay, find_failure(done.returncode, done.stdout, done.stderr),
               parse_obligations(done.stdout), parse_defects(done.stdout))


def run_series(workloads: list[Workload], options: argparse.Namespace) -> Iterator[Run]:
    """Yields the runs in the order of workloads and seeds, whatever the number of jobs."""
    pool = ThreadPoolExecutor(options.jobs)
    try:
        runs = [pool.submit(run_seed, options.simulator, each, options.first + i, options.timeout)
                for each in workloads for i in range(each.seeds)]
        for run in runs:
            yield run.result()
    finally:
        pool.shutdown(cancel_futures=True)


def parse_options() -> argparse.Namespace:
    """Returns the command line's options."""
    def positive(text: str) -> int:
        if int(text) < 1:
            raise ValueError(text)
        return int(text)

    programs = os.environ.get("WEFT_BIN") or HERE.parents[1] / "build/release/bin"
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=positive, metavar="N",
                        help="seeds in total, divided as in the table (default: see above)")
    parser.add_argument("--first", type=positive, default=1 + secrets.randbelow(10 ** 9),
                        metavar="SEED", help="the first seed of each workload (default: random)")
    parser.add_argument("--workloads", default="*", metavar="NAMES",
                        help="names with wildcards, such as 'emit,mqtt-*' (default: all)")
    parser.add_argument("--jobs", type=positive, default=len(os.sched_getaffinity(0)), metavar="N",
                        help="simultaneous processes (default: one per core)")
    parser.add_argument("--timeout", type=positive, default=7200, metavar="SECONDS",
                        help="a seed that takes longer fails as a hang (default: 7200)")
    parser.add_argument("--simulator", default=os.path.join(programs, "weftsim"), metavar="FILE",
                        help="default: weftsim in $WEFT_BIN, or else in build/release/bin")
    parser.add_argument("--table", type=pathlib.Path, default=HERE / "workloads.txt",
                        metavar="FILE", help="another table of workloads")
    parser.add_argument("--list", action="store_true", help="print the series, and run nothing")
    return parser.parse_args()


def plan_series(options: argparse.Namespace) -> list[Workload]:
    """Returns the chosen workloads, each with the number of seeds to run."""
    workloads = select(read_workloads(options.table), options.workloads)
    if options.seeds:
        return distribute(workloads, options.seeds)
    if os.environ.get("WEFT_PROFILE") == "dev":
        return [replace(each, seeds=max(1, each.seeds // SANITIZED_DIVISOR)) for each in workloads]
    if os.environ.get("WEFT_SIZE") == "full" or sum(each.seeds for each in workloads) <= GATE_SEEDS:
        return workloads
    return distribute(workloads, GATE_SEEDS)


def interrupt(number: int, frame: object) -> NoReturn:
    """Handles SIGTERM like SIGINT, so that a series that is cut short still has its report."""
    raise KeyboardInterrupt


def main() -> int:
    """Runs the series and prints its report. Returns the exit code."""
    options = parse_options()
    workloads = plan_series(options)
    if options.list:
        for each in workloads:
            print(f"{each.name:20} {each.seeds:6}  {' '.join(each.options)}")
        return 0
    planned = {each.name: each.seeds for each in workloads}
    report = Report(options.first)
    print(f"Running {sum(planned.values())} seeds with --first {options.first}", flush=True)
    signal.signal(signal.SIGTERM, interrupt)
    try:
        for run in run_series(workloads, options):
            report.add(run)
            if run.failure:
                print(f"FAILED {run.failure.check}: {run.replay}", flush=True)
            if report.seeds[run.workload] == planned[run.workload]:
                print(f"{run.workload}: {planned[run.workload]} seeds done", flush=True)
    except KeyboardInterrupt:
        print("Interrupted. The report covers the seeds that had ended.")
        return 128 + signal.SIGINT
    finally:
        if report.seeds:
            print("", *report.lines(), sep="\n", flush=True)
    print("", report.verdict(), sep="\n")
    return 0 if report.has_passed() else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (SeriesError, OSError) as error:
        print(f"long_seeds.py: {error}", file=sys.stderr)
        sys.exit(EXIT_USAGE)
