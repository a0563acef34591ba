"""_releases.py - what the live tests share that mix the latest release's programs with today's."""

import functools
import os
import sys
from collections.abc import Callable, Iterable
from typing import Any

from _mesh import BIN, SOURCE, Mesh, Node, run_tests

sys.path.insert(0, os.path.join(SOURCE, "tests", "release"))
import releases  # noqa: E402
from releases import Release  # noqa: E402

VERSION = releases.project_version()


def run_with_release(tests: Iterable[Callable[..., None]]) -> None:
    """Runs each test(mesh, release) with the latest release, which it builds if necessary."""
    release = releases.latest()
    run_tests([functools.update_wrapper(functools.partial(test, release=release), test)
               for test in tests])


def start(mesh: Mesh, release: Release, kind: str, name: str, *words: str, **options: Any) -> Node:
    """Starts a node of this build (kind `new`) or of the release (`old`)."""
    programs = release.programs if kind == "old" else BIN
    node = mesh.start(name, *words, programs=programs, **options)
    node.version = release.version if kind == "old" else VERSION
    return node


def start_mesh(mesh: Mesh, release: Release, kinds: Iterable[str], *words: str) -> list[Node]:
    """Starts nodes a, b, c .. of these kinds, each with the one before as its seed, and waits until
    they agree."""
    nodes: list[Node] = []
    for kind, name in zip(kinds, "abcde"):
        nodes.append(start(mesh, release, kind, name, *words, seeds=nodes[-1:]))
    mesh.wait_agreed(*nodes)
    return nodes
