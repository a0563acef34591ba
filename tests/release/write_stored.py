"""write_stored.py - lets one release write the files that every later version must open.

    tests/release/write_stored.py SOURCE PROGRAMS [SAMPLE..]

SOURCE is a tree with the release's commit, and PROGRAMS is the folder of the programs that were
built from it. The release must be in releases.txt. For the latest one, releases.py builds both.
The result is stored/VERSION.tar.xz, whose README records the commit. With names, only those samples
are written, and the others are kept. tests/live/compatibility/_samples.py describes the samples.

It needs the packages of `tests/run.sh --all`, and runs in a network namespace of its own.
"""

import concurrent.futures
import importlib
import io
import json
import lzma
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import traceback

import releases

if len(sys.argv) < 3:
    sys.exit(__doc__)
SOURCE, PROGRAMS = (pathlib.Path(word).resolve() for word in sys.argv[1:3])
LIVE = releases.SOURCE / "tests" / "live"
os.environ["WEFT_BIN"] = str(PROGRAMS)  # so the helpers run no other programs than the release's
sys.path += [str(LIVE / "helpers"), str(LIVE / "compatibility")]
from _mesh import Mesh  # noqa: E402
from _partitions import enter_own_network  # noqa: E402
from _samples import ARCHIVES, NOTES, WRITERS, Sample, Step  # noqa: E402

README = """weft {0.version} has written these files, as built from commit {0.commit}:

    tests/release/write_stored.py SOURCE PROGRAMS

The keys and passwords are for these tests only.
"""


def identify() -> releases.Release:
    words = subprocess.run([PROGRAMS / "weftd", "--version"], capture_output=True, text=True,
                           check=True).stdout.split()
    for release in releases.listed():
        if release.version in words:
            return release
    sys.exit(f"{' '.join(words)} is not in releases.txt")


def write_sample(write: Step, version: str, top: pathlib.Path) -> None:
    """Leaves no folder if the writer fails."""
    sample = Sample(version, top / write.__name__, PROGRAMS, {}, SOURCE)
    shutil.rmtree(sample.folder, ignore_errors=True)
    sample.folder.mkdir()
    try:
        with Mesh() as mesh:
            write(mesh, sample)
            sample.notes["written_at"] = int(time.time())
    except Exception:
        traceback.print_exc()
        shutil.rmtree(sample.folder)
        return
    (sample.folder / NOTES).write_text(json.dumps(sample.notes, indent=1) + "\n", encoding="utf-8")
    print(f"{version}: wrote {write.__name__}", flush=True)


def anonymize(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def pack(top: pathlib.Path) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path in sorted(top.iterdir()):
            archive.add(path, path.name, filter=anonymize)
    return lzma.compress(content.getvalue())


def main(names: list[str]) -> None:
    enter_own_network()
    os.umask(0o022)
    for script in sorted((LIVE / "compatibility").glob("stored_*.py")):
        importlib.import_module(script.stem)
    release = identify()
    writers = {write.__name__: write for write, applies in WRITERS.items()
               if applies(release.version)}
    if not set(names) <= writers.keys():
        sys.exit(f"{release.version} has these samples: {' '.join(writers)}")
    path = ARCHIVES / f"{release.version}.tar.xz"
    with tempfile.TemporaryDirectory(prefix="weft-stored-") as name:
        top = pathlib.Path(name)
        if names and path.exists():
            subprocess.run(["tar", "-x", "-C", top], input=lzma.decompress(path.read_bytes()),
                           check=True)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda each: write_sample(writers[each], release.version, top),
                          names or writers))
        (top / "README").write_text(README.format(release), encoding="utf-8")
        path.write_bytes(pack(top))
        missing = [each for each in writers if not (top / each).exists()]
    print(f"{path.relative_to(releases.SOURCE)} has {path.stat().st_size:,} bytes")
    if missing:
        sys.exit(f"FAILED: it still lacks these samples: {' '.join(missing)}")


main(sys.argv[3:])
