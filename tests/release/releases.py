"""releases.py - builds the releases named in releases.txt from the git history, for tests that mix
their programs with today's. Run as a program, it builds all of them.

The files of a release are in the build folder, in `releases/VERSION/source`, and are built there. A
later run takes what is there.

The first and the latest release are tested in full. Of those in between, only the stored files are
tested, which needs a cheaper build. WEFT_RELEASES=all tests every release in full, and
WEFT_RELEASES=rest runs exactly what the default leaves out of that.
"""

import fcntl
import os
import pathlib
import re
import shutil
import subprocess
import sys
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[1]
# With -fno-strict-aliasing, gcc 14 gets a function of 0.1.0 wrong, so that its node crashes at the
# first topic: the build is told that the flag is unknown.
OPTIONS = ("-G", "Ninja", "-DWEFT_TESTS=OFF", "-DWEFT_LTO=OFF", "-DWEFT_LINES_ONLY=OFF",
           "-DCMAKE_BUILD_TYPE=None", "-DWEFT_HAS_fno_strict_aliasing=OFF",
           f"-DCMAKE_PROJECT_INCLUDE={HERE / 'no_debug_info.cmake'}")
ZERO_UNIONS = "-fzero-init-padding-bits=unions"  # as the compilers of those releases did
# -Og compiles in half the time of -O2, and is fast enough for tests under load. The library has all
# of its debug information, as the check of its binary interface reads it.
FULL_FLAGS, FILES_FLAGS = f"-Og -g {ZERO_UNIONS}", f"-O0 -w -pipe {ZERO_UNIONS}"
# Each target, with the first release that has it.
TARGETS = {"weftd": "0.1.0", "weftctl": "0.1.0", "weftbench": "0.1.0", "weft_shared": "0.1.0",
           "weft-hooks": "0.3.0"}
FILES_TARGETS = "weftd", "weftctl", "weft-hooks"  # the programs that store files


class Missing(Exception):
    """A release can't be built; the text says what to do."""


class Release(NamedTuple):
    commit: str
    version: str
    folder: pathlib.Path
    is_first_or_latest: bool
    is_fully_built: bool

    def is_at_least(self, version: str) -> bool:
        return [*map(int, self.version.split("."))] >= [*map(int, version.split("."))]

    @property
    def targets(self) -> list[str]:
        return [target for target, since in TARGETS.items()
                if self.is_at_least(since) and (self.is_fully_built or target in FILES_TARGETS)]

    @property
    def options(self) -> list[str]:
        return [*OPTIONS, f"-DCMAKE_C_FLAGS={FULL_FLAGS if self.is_fully_built else FILES_FLAGS}"]

    @property
    def stamp(self) -> str:
        """Identifies a finished build."""
        return " ".join((self.commit, *self.options, *self.targets))

    @property
    def source(self):
        return self.folder / "source"

    @property
    def programs(self):
        return self.source / "build" / "release" / "bin"

    @property
    def library(self):
        return self.source / "build" / "release" / "lib" / "libweft.so"


def scope() -> str:
    value = os.environ.get("WEFT_RELEASES", "")
    if value not in ("", "all", "rest"):
        raise Missing(f"WEFT_RELEASES is {value!r}; set it to 'all' or 'rest', or leave it unset")
    return value


def select(default: list[str], rest: list[str]) -> list[str]:
    """Returns what WEFT_RELEASES selects, given the names of the runs in the default scope and
    of the others. Ends the program successfully if the default scope leaves nothing for `rest`."""
    if not scope():
        if rest:
            print("only with WEFT_RELEASES=rest or all:", *rest, flush=True)
        return default
    if scope() == "rest" and not rest:
        print("nothing is left for WEFT_RELEASES=rest: the default scope has every run")
        sys.exit(0)
    return rest if scope() == "rest" else default + rest


def listed():
    """The releases in releases.txt, oldest first."""
    build = pathlib.Path(os.environ.get("WEFT_BUILD", SOURCE / "build" / "release"))
    lines = (HERE / "releases.txt").read_text(encoding="utf-8").splitlines()
    pairs = [line.split() for line in lines if not line.startswith("#")]
    ends = pairs[0][1], pairs[-1][1]
    return [Release(commit, version, build / "releases" / version, version in ends,
                    is_fully_built=bool(scope()) or version in ends)
            for commit, version in pairs]


def git(*words):
    return subprocess.run(["git", "-C", str(SOURCE), *words], capture_output=True, check=False)


def unpack(release):
    """Puts the files of the release's commit into its folder, unless they are there."""
    mark = release.folder / "commit"
    if mark.exists() and mark.read_text(encoding="utf-8") == release.commit:
        return
    if shutil.which("git") is None:
        raise Missing("git is not installed: releases are built from the git history")
    inside = git("rev-parse", "--git-dir")
    if inside.returncode != 0:
        raise Missing(f"{SOURCE} is no git clone that can be read, and releases are built from the "
                      f"git history: run the tests in a clone. git says: "
                      f"{inside.stderr.decode(errors='replace').strip()}")
    if git("cat-file", "-e", release.commit + "^{commit}").returncode != 0:
        raise Missing(f"This clone lacks commit {release.commit[:7]}, the release "
                      f"{release.version}: run `git fetch --unshallow`, then the tests again")
    archive = git("archive", release.commit)
    if archive.returncode != 0:
        raise Missing(f"git archive failed: {archive.stderr.decode(errors='replace').strip()}")
    shutil.rmtree(release.source, ignore_errors=True)
    release.source.mkdir()
    subprocess.run(["tar", "-x", "-C", str(release.source)], input=archive.stdout, check=True)
    mark.write_text(release.commit, encoding="utf-8")


def compile_release(release):
    """Configures and builds; the output is in the release's folder, in build.log."""
    log = release.folder / "build.log"
    with open(log, "wb") as output:
        for words in (["cmake", "--preset", "release", *release.options],
                      ["cmake", "--build", "--preset", "release", "--target", *release.targets]):
            done = subprocess.run(["nice", "-n", "15", *words], cwd=release.source, stdout=output,
                                  stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, check=False)
            if done.returncode != 0:
                said = log.read_text(encoding="utf-8", errors="replace")
                raise Missing(f"{' '.join(words)} failed:\n{said[-4000:]}")


def build_release(release):
    """Builds what is not there yet. Two processes may ask for it at the same time."""
    # A full build also has the programs that store files, so it is never replaced by a cheaper one.
    sufficient = release.stamp, release._replace(is_fully_built=True).stamp
    done = release.folder / "done"
    release.folder.mkdir(parents=True, exist_ok=True)
    with open(release.folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if done.exists() and done.read_text(encoding="utf-8") in sufficient:
            return
        done.unlink(missing_ok=True)
        unpack(release)
        compile_release(release)
        done.write_text(release.stamp, encoding="utf-8")


def built():
    """All releases, built."""
    releases = listed()
    for release in releases:
        build_release(release)
    return releases


def project_version():
    """The version of this tree."""
    text = (SOURCE / "CMakeLists.txt").read_text(encoding="utf-8")
    return re.search(r"project\(weft VERSION (\S+)", text).group(1)


def main():
    try:
        for release in built():
            print(f"{release.version} ({release.commit[:7]}) is built in {release.folder}")
    except Missing as why:
        sys.exit(f"FAILED: {why}")


if __name__ == "__main__":
    main()
