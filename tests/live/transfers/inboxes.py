"""An inbox of many slices survives a crash and a drain, in order, while more messages arrive."""

from _inboxes import crash_and_drain
from _mesh import Mesh, run_tests
from _partitions import enter_own_network


def crash_and_drain_with_files(mesh: Mesh) -> None:
    crash_and_drain(mesh, 30_000, has_files=True)


enter_own_network()
run_tests([crash_and_drain_with_files])
