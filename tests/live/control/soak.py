"""No session escapes a successful command while nodes fail; long_soak.py has the full size."""

import _partitions
import _command_soak
from _controlled import with_clients
from _mesh import run_tests


@with_clients
async def no_session_escapes(mesh, connect):
    await _command_soak.run(mesh, connect, 800, 2400, ["drain", "pause", "kill"], workers=16)


_partitions.enter_own_network()
run_tests([], loads=[no_session_escapes])
