"""lint.py - mypy --strict checks the types of the Python client, and of the programs that have
them. flake8 looks for mistakes in all Python files."""

import argparse
import importlib.util
import os
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SKIPPED = 77
# Each group is checked by itself, as its modules find each other by their folder.
TYPED = [["python/weft", "tests/python/typed_calls.py"],
         ["examples/shop"], ["examples/http/price.py", "docs/pictures/peers.py"],
         ["examples/chat/backend.py"], ["tests/lint/ownership.py", "tests/lint/structure.py"],
         ["examples/accounts", "--ignore-missing-imports"],  # Debian 12's argon2 has no types
         ["examples/archive"], ["docs/pictures/timeline.py"],
         ["packaging/references.py"], ["tests/suites/shard.py"],
         ["tests/sim/reports.py", "tests/sim/verdicts.py"],
         ["bench/peers/drivers/driver.py"],
         [f"bench/peers/{name}.py"
          for name in ("deliveries", "capacity", "libraries", "scaling", "streams")]]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", type=pathlib.Path, required=True)
    cache = parser.parse_args().build / "mypy"
    missing = [tool for tool in ("mypy", "flake8", "pytest")  # the fixtures use its types
               if importlib.util.find_spec(tool) is None]
    if missing:
        print(f"SKIPPED: not installed: {' '.join(missing)}")
        return SKIPPED
    commands = [["flake8", "--max-line-length=100", "--exclude=build,.git", "."],
                *(["mypy", "--config-file=python/pyproject.toml", f"--cache-dir={cache}", *group]
                  for group in TYPED)]
    with_client = {**os.environ, "MYPYPATH": "python"}
    return max(subprocess.run([sys.executable, "-B", "-m", *command], cwd=ROOT, env=with_client,
                              check=False).returncode for command in commands)


if __name__ == "__main__":
    sys.exit(main())
