"""Installs the packages of the OpenTelemetry example for its test, which has no network.

Without PyPI, the test leaves out the Python worker."""

import os
import pathlib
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
    installed.unlink(missing_ok=True)
    for command in ([sys.executable, "-m", "venv", FOLDER / "env"],
                    [FOLDER / "env/bin/pip", "install", "--quiet", "--retries=1", "-r", wanted]):
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            return " ".join((done.stdout + done.stderr).split())[-300:]
    installed.write_text(wanted.read_text())
    return None


if __name__ == "__main__":
    if why := install(ROOT / "tests/live/helpers/opentelemetry", FOLDER):
        sys.exit(why)
    if why := install_python():
        print(f"the Python packages are not installed: {why}")
