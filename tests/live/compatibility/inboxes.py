"""A large inbox moves between the latest release and this build, and the release reads it from the
file."""

from typing import Any

from _inboxes import Inbox
from _mesh import Mesh
from _partitions import enter_own_network
from _releases import run_with_release


def both_directions_and_a_rollback(mesh: Mesh, release: Any) -> None:
    inbox = Inbox(mesh, has_files=True)
    first = inbox.start(0)
    inbox.fill(first, 30_000, 100)
    old = inbox.start(1, release.programs)
    with inbox.growing(old, 100):
        inbox.wait_replicated()
        inbox.drain(first)
    new = inbox.start(2)
    with inbox.growing(new, 100):
        inbox.wait_replicated()
        inbox.drain(old)
    inbox.drain(new)
    inbox.verify(inbox.start(2, release.programs))


enter_own_network()
run_with_release([both_directions_and_a_rollback])
