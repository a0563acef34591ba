"""_samples.py - the files that each release has written, and how tests open them.

A sample is a folder in the release's archive in tests/release/stored/. A module here has the
function that writes it, which tests/release/write_stored.py runs once for each release, and beside
it the test that opens it with this build:

    @writer(since="0.3.0")
    def prices(mesh, sample): ...

    @opens(prices)
    def prices_are_read(mesh, sample): ...

Some stored data is meant to expire, so no test depends on today's date. Each runs twice: with the
nodes' wall clock just after the writing, and ten years later."""

import dataclasses
import functools
import json
import os
import pathlib
import shlex
import struct
import subprocess
import tarfile
import time
from collections.abc import Callable
from typing import Any

from _mesh import BIN, LIMIT_S, Mesh, Node, check
from _releases import releases
from _stored import side_by_side

ARCHIVES = releases.HERE / "stored"
NOTES = "notes.json"
YEAR_S = 365 * 86400
LIFETIME_S = 100 * YEAR_S  # of whatever has a TTL or an age limit
AGES_S = {"at once": 5, "after ten years": 10 * YEAR_S}


def is_at_least(version: str, other: str) -> bool:
    return [*map(int, version.split("."))] >= [*map(int, other.split("."))]


@dataclasses.dataclass
class Sample:
    version: str  # of the release that writes or has written it
    folder: pathlib.Path
    programs: pathlib.Path  # the release's for a writer, and this build's for a test
    notes: dict[str, Any]  # what the writer has seen, such as the versions of topics
    source: pathlib.Path = releases.SOURCE  # of the programs
    is_aged: bool = False

    def is_at_least(self, version: str) -> bool:
        return is_at_least(self.version, version)

    def run(self, program: str, *words: str, input: str = "") -> str:
        """Runs a program in the sample's folder, and returns its output."""
        done = subprocess.run([self.programs / program, *words], cwd=self.folder, input=input,
                              capture_output=True, text=True, timeout=4 * LIMIT_S, check=False)
        check(done.returncode == 0, f"{program} {words} succeeds: {done.stderr}")
        return done.stdout

    def ctl(self, node: Node, *words: str, input: str = "") -> str:
        return self.run("weftctl", "-s", node.clients, "-t", f"{LIMIT_S}s", *words, input=input)

    def rows(self, node: Node, *words: str) -> list[Any]:
        return [json.loads(line) for line in self.ctl(node, "-o", "jsonl", *words).splitlines()]

    @property
    def options(self) -> dict[str, Any]:
        """Returns the options of Mesh.start for a node that runs in the sample's folder."""
        return {"programs": self.programs, "cwd": self.folder}


Step = Callable[[Mesh, Sample], None]
WRITERS: dict[Step, Callable[[str], bool]] = {}  # each with whether it applies to a version


def writer(since: str, until: str = "") -> Callable[[Step], Step]:
    """Registers the writer of the sample with its name, for the releases in this range."""
    def register(write: Step) -> Step:
        WRITERS[write] = lambda version: (is_at_least(version, since) and
                                          is_at_least(until or version, version))
        return write
    return register


def unpack(mesh: Mesh, version: str, name: str, mtime_s: float = 0) -> Sample:
    """Extracts a sample into the test's folder. The archive is sorted, so this decompresses nothing
    that follows the sample."""
    target = pathlib.Path(mesh.folder, version)
    with tarfile.open(ARCHIVES / f"{version}.tar.xz", "r:xz") as archive:
        for member in archive:
            if (top := member.name.partition("/")[0]) > name:
                break
            if top == name and (content := member.isfile() and archive.extractfile(member)):
                path = target / member.name
                for folder in (target, target / name, path.parent):
                    folder.mkdir(0o755, exist_ok=True)
                path.write_bytes(content.read())
                path.chmod(member.mode)
                os.utime(path, (mtime_s, mtime_s))
    notes = json.loads((target / name / NOTES).read_text(encoding="utf-8"))
    return Sample(version, target / name, pathlib.Path(BIN), notes)


def programs_with_clock(mesh: Mesh, library: str, now_s: int) -> pathlib.Path:
    """Returns a folder with this build's programs, of which weftd takes now to be `now_s`."""
    folder = pathlib.Path(mesh.folder, "bin")
    folder.mkdir()
    (folder / "clocks").write_bytes(struct.pack("ii", int(time.time()) - now_s, 0))
    command = shlex.join(["env", f"LD_PRELOAD={library}", f"WEFT_CLOCKS={folder}/clocks",
                          os.path.join(BIN, "weftd")])
    (folder / "weftd").write_text(f'#!/bin/sh\nexec {command} "$@"\n', encoding="utf-8")
    (folder / "weftd").chmod(0o700)
    for name in ("weftctl", "weft-hooks"):
        (folder / name).symlink_to(os.path.join(BIN, name))
    return folder


def opens(write: Step) -> Callable[[Step], Callable[[Mesh], None]]:
    """Turns test(mesh, sample) into a test for run_tests, which opens that sample of each release
    at each age. The files date from 1970 in the first run, and from today in the second."""
    def decorate(test: Step) -> Callable[[Mesh], None]:
        def run(mesh: Mesh, library: str, version: str, age_s: int) -> None:
            is_aged = age_s > YEAR_S
            sample = unpack(mesh, version, write.__name__, time.time() if is_aged else 0)
            programs = programs_with_clock(mesh, library, sample.notes["written_at"] + age_s)
            test(mesh, dataclasses.replace(sample, programs=programs, is_aged=is_aged))

        @functools.wraps(test)
        def run_all(mesh: Mesh) -> None:
            library = mesh.library("_clocks.c")
            versions = [each.version for each in releases.listed() if WRITERS[write](each.version)]
            for age, age_s in AGES_S.items():
                side_by_side({f"{version} {age}": functools.partial(
                    run, library=library, version=version, age_s=age_s) for version in versions})
        return run_all
    return decorate


def check_undamaged(sample: Sample, *nodes: Node) -> None:
    for node in nodes:
        check("-damaged" not in node.log() and "topics-outdated" not in node.log(),
              f"{node.name} uses all of its files")
    check(not [*sample.folder.glob("*.old"), *sample.folder.glob("*.damaged*")],
          "no file is set aside")
