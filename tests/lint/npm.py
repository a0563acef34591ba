"""Installs packages from the npm registry for a check or a test, into the build folder."""

import filecmp
import pathlib
import shutil
import subprocess
import sys


def install(source, folder):
    """Copies the source folder, and installs what its package-lock.json names unless that is there
    already. Returns why not, if that fails."""
    lock, installed = source / "package-lock.json", folder / "installed.json"
    shutil.copytree(source, folder, dirs_exist_ok=True)
    if installed.exists() and filecmp.cmp(lock, installed, shallow=False):
        return None
    if shutil.which("npm") is None:
        return "npm is not installed"
    done = subprocess.run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=folder,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return "npm ci failed: " + " ".join(done.stderr.split())[:300]
    shutil.copy(lock, installed)
    return None


if __name__ == "__main__":  # npm.py SOURCE FOLDER
    sys.exit(install(*map(pathlib.Path, sys.argv[1:])))
