"""No session escapes a command that reports success, although all keep reconnecting and most are
offline at any time."""

import resource

import _partitions
import _command_soak
from _controlled import with_clients
from _mesh import run_tests, sized

SESSIONS, COMMANDS, WORKERS = sized((3000, 6000, 30), (50000, 100000, 100))
FAULTS = ["drain", "pause", "kill"] * sized(1, 2)


@with_clients
async def no_session_escapes(mesh, connect):
    await _command_soak.run(mesh, connect, SESSIONS, COMMANDS, FAULTS, WORKERS)


_partitions.enter_own_network()
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
run_tests([], loads=[no_session_escapes])
