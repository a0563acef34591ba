"""A misspelled fixed key closes nobody, and an address matches with any port."""

import asyncio

import _client_ip
from _controlled import with_clients
from _http import OPEN, Api
from _mesh import check, run_tests
from _python import weft
from _web import start

TYPO = "all and $Principle ne 'admin'"


@with_clients
async def a_change_with_a_negated_typo_is_refused(mesh, connect):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    controller = await connect(a)
    for change in (lambda: controller.close_sessions(weft.Matching(TYPO)),
                   lambda: controller.close_sessions(weft.Matching(TYPO, until_complete=True)),
                   lambda: controller.change_roles(weft.Matching(TYPO, dry_run=True), add=["x"]),
                   lambda: controller.set_properties(weft.Matching(TYPO), {"x": "1"})):
        refusal, = await asyncio.gather(change(), return_exceptions=True)
        check(isinstance(refusal, weft.Error) and refusal.code == weft.Code.INVALID_FILTER and
              "did you mean $Principal?" in str(refusal), f"{refusal!r}")
    error = Api(a).fails(400, "INVALID_FILTER", "sessions/disconnect", filter=TYPO)
    check((error["line"], error["column"], error["mayHaveRun"]) == (1, 9, False), f"{error}")
    errors = mesh.ctl(a, "session", "close", "-f", TYPO, "--yes", code=1)[1]
    check("INVALID_FILTER: 1:9: " in errors and len(errors.splitlines()) == 1, errors)

    check(Api(a).ok("sessions", filter=TYPO)["total"] == 1, "a listing is not refused")
    check((await controller.request_matching(TYPO, "ping")).sent >= 1, "nor is a request")
    for text, matched in (("$Principle is 'admin'", 0), ("$Tenant ne 'x'", 1), ("name ne 'x'", 1)):
        result = Api(a).ok("sessions/set", filter=text, properties={"x": "1"})
        check(result["matched"] == matched, f"{text} keeps its meaning: {result}")


def weftctl_warns_and_keeps_its_output(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    out, errors = mesh.ctl(a, "filter", "check", TYPO)
    check(out == TYPO + "\n" and errors == "weftctl: warning: 1:9: no session has the key "
          "$Principle; did you mean $Principal?\n", out + errors)
    for words, code, warning in ((("session", "ls", "-f", TYPO), 0, "$Principal?"),
                                 (("session", "set", "x=1", "-f", "has $Tenant"), 3, "$Tenant"),
                                 (("req", "ping", "x", "-f", "has $Nmae"), None, "$Name?"),
                                 (("filter", "check", "$Roles is 'admin'"), 0, "inner quotes")):
        errors = mesh.ctl(a, *words, code=code)[1]
        check(errors.startswith("weftctl: warning: ") and warning in errors, errors)
    check(mesh.ctl(a, "session", "ls", "-f", "has $Principal")[1] == "", "no false alarm")


async def check_address(mesh, connect, host):
    a = mesh.start("a", *_client_ip.settings_for("127.0.0.1"))
    b = mesh.start("b", *_client_ip.settings_for(host), seeds=[a])
    mesh.wait_agreed(a, b)
    controller = await connect(a)
    await _client_ip.check_filters(controller, b, host)
    rows = mesh.json(a, "session", "ls", "-f", "$ClientIP is '127.0.0.1'")["sessions"]
    check(str(controller.session) in [row["id"] for row in rows], "also without the other terms")
    return a, b


@with_clients
async def an_address_matches_with_any_port(mesh, connect):
    _client_ip.check_recent_events(mesh, *await check_address(mesh, connect, "127.0.0.1"))


@with_clients
async def so_does_an_ipv6_address(mesh, connect):
    await check_address(mesh, connect, "::1")


@with_clients
async def the_index_of_addresses_ignores_ports(mesh, connect):
    a = mesh.start("a")
    mesh.wait_ready(a)
    controller, _ = await connect(a), await connect(a)
    value = (await controller.get_session(controller.session)).properties["$ClientIP"]
    for _ in range(20):
        for address, count in (("127.0.0.1", 2), (value, 1)):
            result = await controller.list_sessions(f"$ClientIP is '{address}'")
            check(len(result.rows) == count, f"{address}: {result}")
        await asyncio.sleep(0.01)


run_tests([a_change_with_a_negated_typo_is_refused, weftctl_warns_and_keeps_its_output,
           an_address_matches_with_any_port, so_does_an_ipv6_address,
           the_index_of_addresses_ignores_ports])
