"""None of 50,000 reconnecting sessions escapes one of 100,000 commands that reports success."""

import resource

import _partitions
import _command_soak
from _controlled import with_clients
from _mesh import run_tests


@with_clients
async def no_session_escapes(mesh, connect):
    await _command_soak.run(mesh, connect, 50000, 100000, ["drain", "pause", "kill"] * 2,
                            workers=100)


_partitions.enter_own_network()
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
run_tests([], loads=[no_session_escapes])
