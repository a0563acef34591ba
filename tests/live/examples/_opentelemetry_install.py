"""Installs the packages of the OpenTelemetry example for its test, which has no network."""

import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/lint"))
from npm import install  # noqa: E402

FOLDER = pathlib.Path(os.environ["WEFT_BUILD"]) / "opentelemetry"


def install_python():
    """Installs the requirements unless they are there already. Returns why not, if that fails."""
    wanted, installed = ROOT / "examples/opentelemetry/requirements.txt", FOLDER / "installed.txt"
    if installed.exists() and installed.read_text() == wanted.read_text():
        return None
    if not shutil.which("micromamba"):
        return "FAILED: this test needs `micromamba`, with which it installs Python's packages"
    installed.unlink(missing_ok=True)
    shutil.rmtree(FOLDER / "env", ignore_errors=True)
    done = subprocess.run(["micromamba", "create", "-q", "-y", "-p", FOLDER / "env", "-c",
                           "conda-forge", "python", *wanted.read_text().split()], check=False)
    if done.returncode != 0:
        return f"FAILED: micromamba could not install {wanted}"
    installed.write_text(wanted.read_text())
    return None


if __name__ == "__main__":
    sys.exit(install(ROOT / "tests/live/helpers/opentelemetry", FOLDER) or install_python())
