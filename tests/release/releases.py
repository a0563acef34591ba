"""releases.py - builds the latest release of releases.txt from the git history, for the tests that
mix its programs with today's.

Its sources are unpacked into `releases/VERSION/source` in the build folder, and are built there. A
later run reuses that build.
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
BUILD = pathlib.Path(os.environ.get("WEFT_BUILD", SOURCE / "build" / "release"))
# -Og compiles in half the time of -O2, and is fast enough for tests under load. The library has all
# of its debug information, as the check of its binary interface reads it.
OPTIONS = ("-G", "Ninja", "-DWEFT_TESTS=OFF", "-DWEFT_LTO=OFF", "-DWEFT_LINES_ONLY=OFF",
           "-DCMAKE_BUILD_TYPE=None", "-DCMAKE_C_FLAGS=-Og -g")
TARGETS = "weftd", "weftctl", "weftbench", "weft_shared", "weft-hooks"


class Missing(Exception):
    """The release can't be built; the text says what to do."""


class Release(NamedTuple):
    commit: str
    version: str

    @property
    def folder(self) -> pathlib.Path:
        return BUILD / "releases" / self.version

    @property
    def source(self) -> pathlib.Path:
        return self.folder / "source"

    @property
    def programs(self) -> pathlib.Path:
        return self.source / "build" / "release" / "bin"

    @property
    def library(self) -> pathlib.Path:
        return self.source / "build" / "release" / "lib" / "libweft.so"


def listed() -> list[Release]:
    """Returns the releases in releases.txt, oldest first."""
    lines = (HERE / "releases.txt").read_text(encoding="utf-8").splitlines()
    return [Release(*line.split()) for line in lines if not line.startswith("#")]


def git(*words: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["git", "-C", str(SOURCE), *words], capture_output=True, check=False)


def unpack(release: Release) -> None:
    """Puts the files of the release's commit into its folder, unless they are there."""
    mark = release.folder / "commit"
    if mark.exists() and mark.read_text(encoding="utf-8") == release.commit:
        return
    if shutil.which("git") is None:
        raise Missing("git is not installed: the release is built from the git history")
    inside = git("rev-parse", "--git-dir")
    if inside.returncode != 0:
        raise Missing(f"{SOURCE} is no git clone that can be read, and the release is built from "
                      f"the git history: run the tests in a clone. git says: "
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


def compile_release(release: Release) -> None:
    """Configures and builds; the output is in the release's folder, in build.log."""
    log = release.folder / "build.log"
    include = f"-DCMAKE_PROJECT_INCLUDE={HERE / 'no_debug_info.cmake'}"
    with open(log, "wb") as output:
        for words in (["cmake", "--preset", "release", *OPTIONS, include],
                      ["cmake", "--build", "--preset", "release", "--target", *TARGETS]):
            done = subprocess.run(["nice", "-n", "15", *words], cwd=release.source, stdout=output,
                                  stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, check=False)
            if done.returncode != 0:
                said = log.read_text(encoding="utf-8", errors="replace")
                raise Missing(f"{' '.join(words)} failed:\n{said[-4000:]}")


def latest() -> Release:
    """Returns the latest release, which it builds if necessary. Several processes may call it at
    the same time. Ends the program if the release can't be built."""
    release = listed()[-1]
    stamp, done = " ".join((release.commit, *OPTIONS, *TARGETS)), release.folder / "done"
    release.folder.mkdir(parents=True, exist_ok=True)
    with open(release.folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists() or done.read_text(encoding="utf-8") != stamp:
            done.unlink(missing_ok=True)
            try:
                unpack(release)
                compile_release(release)
            except Missing as why:
                sys.exit(f"FAILED: {why}")
            done.write_text(stamp, encoding="utf-8")
    return release


def project_version() -> str:
    """Returns the version of this tree."""
    text = (SOURCE / "CMakeLists.txt").read_text(encoding="utf-8")
    return re.findall(r"project\(weft VERSION (\S+)", text)[0]


if __name__ == "__main__":
    built = latest()
    print(f"{built.version} ({built.commit[:7]}) is built in {built.folder}")
