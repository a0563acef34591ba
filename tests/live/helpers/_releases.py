"""_releases.py - what the live tests share that mix programs of earlier releases with today's."""

import functools
import os
import sys
from typing import Any

from _mesh import BIN, SOURCE, run_tests

sys.path.insert(0, os.path.join(SOURCE, "tests", "release"))
import releases  # noqa: E402

VERSION = releases.project_version()


def for_releases(since="0", before=None):
    """Decorator: limits a test to the releases that have a feature, or to those that lack it."""
    def mark(test):
        test.applies_to = lambda release: (release.is_at_least(since) and
                                           not (before and release.is_at_least(before)))
        return test
    return mark


def stored_files(test: Any) -> Any:
    """Decorator: marks a test of a release's files, which also runs with the releases that are not
    tested in full. It can use only the programs in releases.FILES_TARGETS."""
    test.is_about_files = True
    return test


def run_with_releases(tests):
    """Runs each test(mesh, release) once for each release that it applies to, within the scope that
    releases.py describes. A release that can't be built fails, and so does a test that applies to
    none."""
    try:
        built = releases.built()
    except releases.Missing as why:
        sys.exit(f"FAILED: {why}")
    runs, default, rest = {}, [], []
    for release in built:
        for test in tests:
            if hasattr(test, "applies_to") and not test.applies_to(release):
                continue
            run = functools.partial(test, release=release)
            run.__name__ = test.__name__ if release is built[-1] else \
                f"{test.__name__}_{release.version}"
            runs[run.__name__] = run
            is_default = release.is_first_or_latest or hasattr(test, "is_about_files")
            (default if is_default else rest).append(run.__name__)
    for test in tests:
        if not any(run.func is test for run in runs.values()):
            sys.exit(f"FAILED: {test.__name__} applies to no release")
    if not default:  # a script about releases in between must not pass without checking anything
        default.append(rest.pop())
    run_tests([runs[name] for name in releases.select(default, rest)])


def start(mesh, release, kind, name, *words, **options):
    """A node of this build (kind `new`) or of the release (`old`), which listens."""
    programs = release.programs if kind == "old" else BIN
    node = mesh.start(name, *words, programs=programs, **options)
    node.version = release.version if kind == "old" else VERSION
    return node


def start_mesh(mesh, release, kinds, *words):
    """Nodes a, b, c .. of these kinds, each but the first told of the one before; all agreed."""
    nodes = []
    for kind, name in zip(kinds, "abcde"):
        nodes.append(start(mesh, release, kind, name, *words, seeds=nodes[-1:]))
    mesh.wait_agreed(*nodes)
    return nodes
