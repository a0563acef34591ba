"""pytest_plugin.py - the fixtures `weft_node` and `weft_cluster`. pytest loads them by itself if
pip has installed the package, and otherwise with `-p weft.pytest_plugin`."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from . import testing
from .testing import Cluster, Node, StartError


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "weft(nodes=1, settings=None): the size and the "
                            "configuration of the fixtures weft_cluster and weft_node")


@pytest.fixture
def weft_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A weft cluster for this test alone. @pytest.mark.weft(nodes=3, settings={..}) configures it,
    and `servers` has its addresses."""
    options: dict[str, Any] = {}
    for mark in reversed(list(request.node.iter_markers("weft"))):  # a test overrides its module
        options.update(zip(("nodes", "settings"), mark.args), **mark.kwargs)
    try:
        cluster = Cluster(**options)
    except StartError as why:
        raise pytest.fail.Exception(str(why), pytrace=False) from None
    yield cluster
    cluster.close()


@pytest.fixture
def weft_node(weft_cluster: Cluster) -> Node:
    """A weft node for this test alone, with its `address`. It is the first of weft_cluster."""
    return weft_cluster.nodes[0]


def pytest_runtest_makereport() -> Generator[None, Any, None]:
    """Adds the logs of all running nodes to a failure, also of those from wider fixtures."""
    report = (yield).get_result()
    if report.failed:
        report.sections += [("Logs of weftd", cluster.logs()) for cluster in testing._running]


pytest.hookimpl(hookwrapper=True)(pytest_runtest_makereport)  # older pluggy has no types
