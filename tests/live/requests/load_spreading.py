"""Routing avoids handlers that have stopped answering, and spreads load over many handlers."""

import asyncio
import signal

from _mesh import check, run_tests
from _python import LIMIT_S, until
from _bursts import on_pair, outcome
from _topics import OK, Party, wire

AUTHENTICATION, MISSING_TOPIC = 2, 3
LOGINS = ["--set", "auth.chain=anonymous,handler:shop", "--set", 'permissions={"*": ["*"]}']


async def request_until(caller, condition, claim):
    for _ in range(LIMIT_S * 10):
        await caller.request("orders", timeout=LIMIT_S)
        if condition():
            return
        await asyncio.sleep(0.1)
    check(False, claim)


async def frozen_handler_is_avoided_until_it_recovers(pair):
    local = pair.mesh.ctl_stream(pair.a, "reply", "orders", "local")
    await (await pair.client(pair.b)).handle("orders", lambda request: "remote")
    caller = await pair.client(pair.a)
    local.signal(signal.SIGSTOP)
    check(await outcome(caller.request("orders", timeout=3)) == "TIMEOUT", "one request is lost")
    pair.a.wait_log(f" handler-unresponsive node=a path=orders why=.* session={local.session}")
    for _ in range(20):
        check(await caller.request("orders") == "remote", "the others go to the healthy handler")
    local.signal(signal.SIGCONT)
    await request_until(caller, lambda: " handler-recovered " in pair.a.log(), "it is tried again")
    check(await caller.request("orders") == "local", "it is preferred again")


async def slow_handler_keeps_its_share(pair):
    """One request stays open for longer than a handler may be silent. The remote handler holds
    one too, because an idle handler would be preferred."""
    held, finished = [], asyncio.Event()

    async def hold(request):
        held.append(request)
        await finished.wait()

    async def respond(request):
        held.append(request)
        await asyncio.sleep(request.value)
        return "local"

    await (await pair.client(pair.a)).handle("orders", respond)
    await (await pair.client(pair.b)).handle("orders", hold)
    caller = await pair.client(pair.a)
    longest = asyncio.create_task(caller.request("orders", 4, timeout=LIMIT_S))
    await until(lambda: held, "the handler has the long request")
    await asyncio.sleep(0.2)
    diverted = asyncio.create_task(caller.request("orders", 0, timeout=LIMIT_S))
    await until(lambda: len(held) == 2, "a handler has the next request")
    while not longest.done():
        check(await caller.request("orders", 0.5, timeout=LIMIT_S) == "local", "it is preferred")
    finished.set()
    await diverted


async def hung_authentication_handler_is_avoided(pair):
    hung = Party(pair.a)  # reads only when asked to
    check(hung.code(hung.ask(wire.REGISTER, {1: AUTHENTICATION, 2: "shop"})) == OK, "registered")
    await (await pair.client(pair.b)).handle_logins("shop", lambda login: login.allow())
    got = [await outcome(pair.client(pair.a, principal="ann", credentials="secret"))
           for _ in range(3)]
    check(got[1:] == ["OK", "OK"], f"at most the first login fails: {got}")
    check(pair.total("handlers_unresponsive") == 1, "it is counted")


async def queue_notices(pair):
    """Returns a handler without credit, for which a notice from each node is queued."""
    lost = Party(pair.a)
    check(lost.code(lost.ask(wire.REGISTER, {1: MISSING_TOPIC, 2: "prices"})) == OK, "registered")
    lost.send(wire.GRANT, {1: lost.received, 2: 0, 3: 0})
    lost.set_later("credit", "none")
    await until(lambda: Party(pair.a).fetch("credit"), "the handler has withdrawn its credit")
    for node in pair.a, pair.b:
        await (await pair.client(node)).subscribe(f"prices/{node.node_name}", print)
    await until(lambda: pair.total("missing_topics_told") == 2, "both notices are queued")
    return lost


async def notices_of_a_stalled_handler_go_to_another(pair):
    stalled, noticed = await queue_notices(pair), set()
    await (await pair.client(pair.b)).handle_missing("prices", lambda m: noticed.add(m.selector))
    await until(lambda: len(noticed) == 2, "the other handler receives them")
    stalled.socket.close(0)


async def notices_that_end_with_the_only_handler_are_logged(pair):
    lost = await queue_notices(pair)
    lost.send(wire.GOODBYE, {1: 1})
    pair.a.wait_log(" queue-congested .*ended with unsent")
    check(pair.total("missing_topics_unheard") == 2, "they are counted")


async def unsent_notices_go_to_another_handler(pair):
    lost, noticed = await queue_notices(pair), set()
    await (await pair.client(pair.a)).handle_missing("prices", lambda m: noticed.add(m.selector))
    lost.socket.close(0)
    await until(lambda: len(noticed) == 2, "the other handler receives them")


async def many_local_handlers_do_not_hide_remote_ones(pair):
    for node, count in (pair.a, 140), (pair.b, 70):
        for _ in range(count):
            await (await pair.client(node)).handle(
                "jobs", lambda request, name=node.node_name: name, is_shared=True)
    caller = await pair.client(pair.a)
    remote = [await caller.request("jobs") for _ in range(900)].count("b")
    check(200 < remote < 400, f"the remote handlers get about a third of 900: {remote}")


run_tests([on_pair(frozen_handler_is_avoided_until_it_recovers),
           on_pair(slow_handler_keeps_its_share), on_pair(unsent_notices_go_to_another_handler),
           on_pair(notices_of_a_stalled_handler_go_to_another),
           on_pair(notices_that_end_with_the_only_handler_are_logged),
           on_pair(hung_authentication_handler_is_avoided, settings=LOGINS)],
          loads=[on_pair(many_local_handlers_do_not_hide_remote_ones)])
