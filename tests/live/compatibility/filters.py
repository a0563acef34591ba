"""Filters with $ClientIP reach the sessions of a released node, whatever their port."""

import _client_ip
import _releases
from _controlled import with_clients
from _mesh import check


def start_pair(mesh, release, host):
    a = mesh.start("a", *_client_ip.settings_for("127.0.0.1"))
    old = _releases.start(mesh, release, "old", "b", *_client_ip.settings_for(host), seeds=[a])
    mesh.wait_agreed(a, old)
    return a, old


@with_clients
async def an_address_matches_with_any_port(mesh, connect, release):
    a, old = start_pair(mesh, release, "127.0.0.1")
    await _client_ip.check_filters(await connect(a), old, "127.0.0.1")
    _client_ip.check_recent_events(mesh, a, old)
    errors = mesh.ctl(old, "session", "close", "-f", "$name ne 'x'", "--yes", code=1)[1]
    check("did you mean $Name?" in errors, f"a misspelled key is refused: {errors}")


@with_clients
async def so_does_an_ipv6_address(mesh, connect, release):
    a, old = start_pair(mesh, release, "::1")
    await _client_ip.check_filters(await connect(a), old, "::1")


_releases.run_with_release([an_address_matches_with_any_port, so_does_an_ipv6_address])
