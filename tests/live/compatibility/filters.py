"""Filters with $ClientIP reach the sessions of a released node, whatever their port."""

import _client_ip
import _releases
from _controlled import with_clients
from _mesh import check
from _releases import for_releases


def start_pair(mesh, release, host):
    a = mesh.start("a", *_client_ip.settings_for("127.0.0.1"))
    old = _releases.start(mesh, release, "old", "b", *_client_ip.settings_for(host), seeds=[a])
    mesh.wait_agreed(a, old)
    return a, old


@with_clients
async def an_address_matches_with_any_port(mesh, connect, release):
    a, old = start_pair(mesh, release, "127.0.0.1")
    await _client_ip.check_filters(await connect(a), old, "127.0.0.1")
    if release.is_at_least("0.5.0"):
        _client_ip.check_recent_events(mesh, a, old)
    check(mesh.counters(a)["filter_rewrites_skipped"] == 0, "every filter was rewritten")
    errors = mesh.ctl(old, "session", "close", "-f", "$name ne 'x'", "--yes", code=1)[1]
    check("did you mean $Name?" in errors, f"weftctl refuses what the node would not: {errors}")


@for_releases(since="0.2.0")
@with_clients
async def so_does_an_ipv6_address(mesh, connect, release):
    a, old = start_pair(mesh, release, "::1")
    await _client_ip.check_filters(await connect(a), old, "::1")


@for_releases(before="0.8.0")
@with_clients
async def a_filter_that_cannot_be_rewritten_stays_valid(mesh, connect, release):
    a, old = start_pair(mesh, release, "127.0.0.1")
    await connect(old, properties={"app": "x"})
    text = " and ".join(f"not $ClientIP is '10.1.{i % 9}.{i // 9}'" for i in range(480))
    result = await (await connect(a)).list_sessions(f"{text} and has app")
    check(result.is_complete and len(result.rows) == 1, f"{result}")
    a.wait_log(r"filter-not-rewritten name=b ")
    check(mesh.counters(a)["filter_rewrites_skipped"] >= 1, "it is counted")


_releases.run_with_releases([an_address_matches_with_any_port, so_does_an_ipv6_address,
                             a_filter_that_cannot_be_rewritten_stays_valid])
