"""Sums up the runs of a series of seeds, and formats the report of long_seeds.py."""

from __future__ import annotations

import math
import pathlib
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from _plant import MANUAL, read_invariants

ROOT = pathlib.Path(__file__).resolve().parents[2]
TITLE = "Simulator report"  # tests/run.sh repeats the output from this line on
TOLERATED_PER_10000 = 32  # failures that no known defect explains: twice the measured rate
FATAL_CHECKS = ("crash", "hang", "require", "sanitizer")  # a failed require() is a crash, too
DEFECT = re.compile(r"^known defect: (.+): runs=", re.MULTILINE)
OBLIGATIONS = re.compile(
    r"^obligations: (\S+) +checked=(\d+) waived_but_kept=(\d+) excused=(\d+)(.*)$", re.MULTILINE)
WAIVER = re.compile(r"\(([^():]+): (\d+)\)")

# weftsim names the check that failed. The check NAME covers the invariants for which invariants.md
# lists check_NAME or workload_NAME. These checks have other names, or cover other invariants.
INVARIANTS_OF_CHECK = {
    "access": "I66", "capacity": "I86", "changed": "I72", "closed": "I71", "connected": "I61 I92",
    "detection": "I85", "disconnect": "I98", "drains": "I39 I94",
    "durable": "I67 I92 I94 I99 I100 I101 I102 I103 I110", "group": "I63", "member": "I63",
    "logins": "I25 I75 I76", "neighbors": "I88 I89", "newest": "I64", "nowill": "I70 I98",
    "once": "I62 I92", "online": "I70", "order": "I62 I92", "present": "I68", "quotas": "I90",
    "ready": "I81", "rebalance": "I97", "replay": "I64", "restored": "I91", "shedding": "I95",
    "stored": "I64", "stranger": "I84", "unacked": "I61", "unhosted": "I95", "unique": "I69",
    "volumes": "I82", "wanted": "I61", "will": "I70", "wills": "I87", "require": "I30",
    "crash": "I30", "transfers": "I130", "transferred": "I131", "undisturbed": "I130",
    "stepping": "I132", "unharmed": "I133",
}


@dataclass(frozen=True)
class Failure:
    """The first check that failed in a run, and its message."""

    check: str
    message: str


@dataclass
class Obligations:
    """The obligations of one kind (tests/sim/checkers/devices/promises.h)."""

    checked: int = 0  # no waiver applied
    kept: Counter[str] = field(default_factory=Counter)  # by the waiver that was not needed
    excused: Counter[str] = field(default_factory=Counter)  # by the waiver that was needed

    def add(self, other: Obligations) -> None:
        """Adds the counts of another run."""
        self.checked += other.checked
        self.kept += other.kept
        self.excused += other.excused


@dataclass(frozen=True)
class Run:
    """The result of one seed."""

    workload: str
    replay: str
    failure: Failure | None
    obligations: dict[str, Obligations]
    defects: tuple[str, ...] = ()  # the known defects that it met; they never excuse its failure


def parse_defects(output: str) -> tuple[str, ...]:
    """Returns the names of the known defects in weftsim's output."""
    return tuple(DEFECT.findall(output))


def parse_obligations(output: str) -> dict[str, Obligations]:
    """Returns the obligations in weftsim's output by kind. Raises ValueError at a line that it
    cannot account for, because skipping it would make the waived share look smaller."""
    kinds = {}
    for line in re.findall(r"^obligations:.*\n(?: +kept:.*\n)?", output, re.MULTILINE):
        match = OBLIGATIONS.match(line)
        excused, kept = (Counter({name: int(count) for name, count in WAIVER.findall(part)})
                         for part in line.split("\n")[:2])
        if not match or (kept.total(), excused.total()) != (int(match[3]), int(match[4])):
            raise ValueError(f"cannot parse the output of weftsim: {line.strip()}")
        kinds[match[1]] = Obligations(int(match[2]), kept, excused)
    return kinds


def invariants_of(check: str) -> list[str]:
    """Returns the invariants that a check covers. Some, such as "service", cover none."""
    if check in INVARIANTS_OF_CHECK:
        return INVARIANTS_OF_CHECK[check].split()
    return [label for label, checkers in read_invariants((ROOT / MANUAL).read_text()).items()
            if f"`check_{check}`" in checkers or f"`workload_{check}`" in checkers]


def tolerated_failures(seeds: int) -> int:
    """Returns how many of so many seeds may fail a check.

    Below 10,000 seeds, the limit shrinks with the square root of their number, as the random
    scatter does. A proportional limit would often fail a short series by chance."""
    return TOLERATED_PER_10000 * max(seeds, math.isqrt(seeds * 10000)) // 10000


def rate(failures: int, seeds: int) -> str:
    """Formats failures per 10,000 seeds."""
    return f"{failures * 10000 / seeds:.1f}"


def share(part: int, total: int) -> str:
    """Formats a percentage. Only a part of 0 is shown as 0."""
    return "<0.01%" if 0 < part * 10000 < total else f"{part * 100 / max(total, 1):.2f}%"


class Report:
    """The sums of a series."""

    def __init__(self, first_seed: int) -> None:
        self.first_seed = first_seed
        self.seeds: Counter[str] = Counter()  # by workload
        self.failed: list[tuple[Run, Failure]] = []
        self.defects: Counter[str] = Counter()  # seeds by known defect
        self.obligations: defaultdict[str, Obligations] = defaultdict(Obligations)

    def add(self, run: Run) -> None:
        """Counts a run."""
        self.seeds[run.workload] += 1
        self.defects.update(run.defects)
        if run.failure:
            self.failed.append((run, run.failure))
        for kind, obligations in run.obligations.items():
            self.obligations[kind].add(obligations)

    def count_fatal(self) -> int:
        """Returns the number of seeds that crashed or hung."""
        return sum(failure.check in FATAL_CHECKS for _, failure in self.failed)

    def has_passed(self) -> bool:
        """Returns whether no seed crashed or hung, and the other failures are within the limit."""
        limit = tolerated_failures(self.seeds.total())
        return self.count_fatal() == 0 and len(self.failed) <= limit

    def verdict(self) -> str:
        """Returns the verdict on a complete series, with the counts that decide it."""
        fatal, seeds = self.count_fatal(), self.seeds.total()
        return (f"The series {'passed' if self.has_passed() else 'failed'}: of {seeds} seeds, "
                f"{fatal} crashed or hung (limit 0), and {len(self.failed) - fatal} failed a check "
                f"(limit {tolerated_failures(seeds)}).")

    def lines(self) -> Iterator[str]:
        """Yields the report. At least one run must have been added."""
        seeds, failures = sum(self.seeds.values()), len(self.failed)
        yield (f"{TITLE}: {failures} of {seeds} seeds failed, {rate(failures, seeds)} per 10,000 "
               f"(--first {self.first_seed})")
        for section in self.by_workload(), self.by_defect(), self.by_invariant(), self.waivers():
            yield ""
            yield from section

    def by_workload(self) -> Iterator[str]:
        """Yields the failure rate of each workload."""
        failures = Counter(run.workload for run, _ in self.failed)
        yield f"{'Workload':20} {'seeds':>8} {'failed':>8} {'per 10,000':>11}"
        for name, seeds in self.seeds.items():
            yield f"{name:20} {seeds:8} {failures[name]:8} {rate(failures[name], seeds):>11}"

    def by_defect(self) -> Iterator[str]:
        """Yields how many seeds met each known defect, relative to all seeds of the series."""
        if not self.defects:
            yield "No known defect occurred."
            return
        seeds = self.seeds.total()
        yield f"{'Known defect':20} {'seeds':>8} {'met':>8} {'per 10,000':>11}"
        for name, count in self.defects.most_common():
            yield f"{name:20} {seeds:8} {count:8} {rate(count, seeds):>11}"

    def by_invariant(self) -> Iterator[str]:
        """Yields the failure rate of each check, relative to all seeds of the series."""
        if not self.failed:
            yield "No seed failed."
            return
        seeds = sum(self.seeds.values())
        yield f"{'Check':20} {'seeds':>8} {'failed':>8} {'per 10,000':>11}  invariants"
        for check, count in Counter(failure.check for _, failure in self.failed).most_common():
            labels = " ".join(invariants_of(check)) or "-"
            yield f"{check:20} {seeds:8} {count:8} {rate(count, seeds):>11}  {labels}"
        yield ""
        yield from self.replays()

    def replays(self) -> Iterator[str]:
        """Yields the commands that replay the failures, each with its message as a comment."""
        groups = defaultdict(list)
        for run, failure in self.failed:
            groups[run.workload, failure.check].append(f"  {run.replay}  # {failure.message}")
        for (workload, check), commands in groups.items():
            yield f"Replay {workload}, {check}:"
            yield from commands

    def waivers(self) -> Iterator[str]:
        """Yields the waived share of each kind of obligation, and what it consists of."""
        if not self.obligations:
            yield "These workloads count no obligations."
            return
        yield f"{'Obligation and waiver':44} {'count':>12} {'waived':>8} {'excused':>8}"
        for kind, counts in sorted(self.obligations.items()):
            waived = counts.kept + counts.excused
            total = counts.checked + waived.total()
            yield (f"{kind:44} {total:12} {share(waived.total(), total):>8} "
                   f"{share(counts.excused.total(), total):>8}")
            for name, count in waived.most_common():
                yield (f"  {name:42} {count:12} {share(count, total):>8} "
                       f"{share(counts.excused[name], total):>8}")
