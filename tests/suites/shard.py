"""Prints the tests of one shard of the soak, as a line "PROFILE NUMBER,NUMBER.." for each build.

usage: shard.py K/N BUILD..

The numbers are ctest's. The shards are disjoint, together have every test that is labelled soak,
and have about the same estimated duration, which goes to standard error.
"""

import json
import pathlib
import subprocess
import sys
from dataclasses import dataclass
from typing import Any

JOBS = 2  # tests/run.sh runs so many of the tests that can share the machine
UNESTIMATED_S = 60.0  # a short test with sanitizers


@dataclass(frozen=True)
class Test:
    """A test of the soak, with the time for which it occupies the machine."""

    profile: str
    number: int
    name: str
    seconds: float


def read_properties(build: pathlib.Path) -> dict[str, dict[str, Any]]:
    """Returns the properties of each test of a configured build, in the order of their numbers."""
    listing = subprocess.run(["ctest", "--test-dir", str(build), "--show-only=json-v1"],
                             stdout=subprocess.PIPE, text=True, check=True).stdout
    return {test["name"]: {each["name"]: each["value"] for each in test["properties"]}
            for test in json.loads(listing)["tests"]}


def read_soak(build: pathlib.Path) -> list[Test]:
    """Returns the tests of a build that are labelled soak."""
    tests = []
    for number, (name, properties) in enumerate(read_properties(build).items(), 1):
        if "soak" in properties["LABELS"]:
            places = JOBS if properties.get("RUN_SERIAL") else properties.get("PROCESSORS", 1)
            seconds = max(properties.get("COST", 0), UNESTIMATED_S) * min(places, JOBS) / JOBS
            tests.append(Test(build.name, number, name, seconds))
    return tests


def divide(tests: list[Test], count: int) -> list[list[Test]]:
    """Returns the shards. Each test, longest first, goes to the shard that is shortest so far."""
    shards: list[list[Test]] = [[] for _ in range(count)]
    for test in sorted(tests, key=lambda each: (-each.seconds, each.profile, each.name)):
        min(shards, key=lambda shard: sum(each.seconds for each in shard)).append(test)
    return shards


def main() -> None:
    """Prints the shard that the command line names."""
    index, count = map(int, sys.argv[1].split("/"))
    builds = [pathlib.Path(word) for word in sys.argv[2:]]
    tests = [test for build in builds for test in read_soak(build)]
    shard = divide(tests, count)[index - 1]
    if not shard:
        sys.exit(f"Shard {index} is empty, because the soak has only {len(tests)} tests.")
    print(f"Shard {index}/{count} has {len(shard)} of {len(tests)} tests, and an estimated "
          f"{sum(each.seconds for each in shard) / 60:.0f} of "
          f"{sum(each.seconds for each in tests) / 60:.0f} minutes.", file=sys.stderr)
    for build in builds:
        if numbers := [str(each.number) for each in shard if each.profile == build.name]:
            print(build.name, ",".join(numbers))


if __name__ == "__main__":
    main()
