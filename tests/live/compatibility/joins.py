"""Nodes of the latest release and of this build synchronize in both directions, over a limited link
and under writes."""

from typing import Any

from _catch_up import MB, Setup, case, join
from _loads import Values
from _mesh import Mesh
from _partitions import enter_own_network
from _releases import run_with_release


def release_as_source(mesh: Mesh, release: Any) -> None:
    setup = Setup(Values(400, 50_000, MB), mbit=96, member_programs=release.programs)
    case("release_as_source", join, setup)(mesh)


def release_as_joiner(mesh: Mesh, release: Any) -> None:
    setup = Setup(Values(400, 50_000, MB), mbit=96, joiner_programs=release.programs)
    case("release_as_joiner", join, setup)(mesh)


enter_own_network()
run_with_release([release_as_source, release_as_joiner])
