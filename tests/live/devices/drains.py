"""A device that is never idle does not hold up a drain, and loses nothing that is in flight. Each
test ends a call only when the next one has arrived."""

import asyncio
import itertools
import select

import _mqtt
from _responders import SELECTORS, answer, begin_request, device, outcome, session_of
from _mesh import Mesh, Node, check, run_tests, wait_until
from _python import LIMIT_S, until, weft


def start(mesh: Mesh) -> tuple[Node, Node, _mqtt.Client]:
    a, b = _mqtt.cluster(mesh, 2, *SELECTORS, *_mqtt.settings("web.api=true", "drain.limit=60s"))
    return a, b, device(a, "meter", "devices/meter/#", persistent=True)


def has_input(client: _mqtt.Client) -> bool:
    return bool(client.messages or client.buffer or select.select([client.sock], [], [], 0)[0])


def overlapping_requests_end_with_offline(mesh: Mesh) -> None:
    a, b, meter = start(mesh)
    session = session_of(b, "meter")
    earlier = begin_request(b, "devices/meter/rpc", session=session)
    held = meter.message()
    a.process.terminate()
    while True:
        later = begin_request(b, "devices/meter/rpc", session=session)
        wait_until(lambda: later.done() or has_input(meter), "the request arrives or fails")
        answer(meter, held, qos=0)
        check(outcome(earlier.result()) == "done", f"it is answered: {earlier.result()}")
        if later.done():
            break
        earlier, held = later, meter.message()
    check(outcome(later.result()) == "OFFLINE", f"it is refused: {later.result()}")
    meter.expect_closed(None)
    check(not meter.messages and a.wait_exit() == 0, "the refused request does not arrive")


def overlapping_calls_end_with_an_error(mesh: Mesh) -> None:
    async def serve(_: weft.Request) -> str:
        held.append(release := asyncio.Event())
        await release.wait()
        return "done"

    async def call(number: int) -> bool:
        """Returns whether the call has reached the handler."""
        meter.publish("services/shop", qos=0, response_topic="devices/meter/replies",
                      message_expiry=LIMIT_S)
        await until(lambda: len(held) > number or has_input(meter), "the call arrives or fails")
        return len(held) > number

    async def finish(number: int) -> None:
        held[number].set()
        response = await asyncio.to_thread(meter.message)
        check(response.payload == b"done", f"the call is answered: {response}")

    async def run() -> None:
        async with weft.Client(f"ws://127.0.0.1:{b.web}", timeout=LIMIT_S) as backend:
            await backend.handle("services/shop", serve)
            while not await call(0):  # the registration is still on its way
                check(("weft-error", "NO_HANDLER") in meter.message().properties["user"], "early")
            a.process.terminate()
            for number in itertools.count():
                if not await call(number + 1):
                    break
                await finish(number)
            refusal = meter.message()
            check(("weft-error", "CLUSTER_ROUTING") in refusal.properties["user"], refusal)
            await finish(number)

    a, b, meter = start(mesh)
    held: list[asyncio.Event] = []
    asyncio.run(run())
    meter.expect_closed(None)
    check(a.wait_exit() == 0, "the node exits with 0")


run_tests([overlapping_requests_end_with_offline, overlapping_calls_end_with_an_error])
