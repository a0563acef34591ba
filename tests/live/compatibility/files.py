"""This build has the defaults of the latest release, and both run on that release's keys and users
file. The tests named stored_* open the files of every release."""

import json
import os
import pathlib
import subprocess
from typing import Any

from _differences import DEFAULTS
from _mesh import BIN, Mesh, check
from _releases import Release, run_with_release
from _samples import unpack
from stored_settings import check_logins


def defaults(programs: pathlib.Path) -> dict[str, Any]:
    out = subprocess.run([programs / "weftd", "--print-config"], capture_output=True, text=True,
                         check=True, env={**os.environ, "STATE_DIRECTORY": "/state"}).stdout
    return {key: entry["value"] for key, entry in json.loads(out).items()}


def defaults_are_the_same(_: Mesh, release: Release) -> None:
    old, new = defaults(release.programs), defaults(pathlib.Path(BIN))
    check(old["port"] == 7310, f"the known port: {old['port']}")
    changed = {key: (value, new.get(key)) for key, value in old.items() if new.get(key) != value}
    check(changed == DEFAULTS, f"_differences.DEFAULTS is {changed}, not {DEFAULTS}")


def old_files_let_old_and_new_in(mesh: Mesh, release: Release) -> None:
    sample = unpack(mesh, release.version, "configuration")
    check_logins(mesh, sample.folder, [pathlib.Path(BIN), release.programs])


run_with_release([defaults_are_the_same, old_files_let_old_and_new_in])
