"""driver.py - sends or receives with weft's or NATS's Python library; see README.md."""

import asyncio
import importlib
import json
import pathlib
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

SYSTEM, URL, ROLE, OPERATION, PAYLOAD, FILE = sys.argv[1:7]
IN_FLIGHT, SUBSCRIPTIONS = map(int, sys.argv[7:])
IS_JSON, HAS_PATHS = PAYLOAD == "json", OPERATION == "paths"
DATA = pathlib.Path(FILE).read_bytes()
VALUE = json.loads(DATA) if IS_JSON else DATA
sent = received = 0


class Calls(NamedTuple):
    request: Callable[[int], Awaitable[object]]
    emit: Callable[[int], Awaitable[object]]
    count_received: Callable[[], Awaitable[int]]


def note(_: object) -> None:
    global received
    received += 1


async def open_weft() -> Calls:
    import weft

    async def echo(request: weft.Request) -> Any:
        return request.value

    client = weft.Client(URL)
    await client.open()
    if ROLE == "receiver":
        await client.handle("echo", echo)
        await client.handle("count", lambda _: received)
        for device in range(max(SUBSCRIPTIONS, 1)):
            await client.subscribe(f"feed/{device}/+", lambda update: note(update.value),
                                   emitted=True)
    return Calls(lambda number: client.request(f"echo/{number}" if HAS_PATHS else "echo", VALUE),
                 lambda number: client.emit(f"feed/{number % SUBSCRIPTIONS}/{number}"
                                            if SUBSCRIPTIONS else "feed/0/0", VALUE),
                 lambda: client.request("count"))


async def open_nats() -> Calls:
    client = await importlib.import_module("nats").connect(URL)
    publish: Callable[[str, bytes], Awaitable[None]] = client.publish

    def read(data: bytes) -> Any:
        return json.loads(data) if IS_JSON else data

    def write(value: Any) -> Any:
        return json.dumps(value).encode() if IS_JSON else value

    async def echo(message: Any) -> None:
        await message.respond(write(read(message.data)))

    async def report(message: Any) -> None:
        await message.respond(b"%d" % received)

    async def receive(message: Any) -> None:
        note(read(message.data))

    async def request(number: int) -> Any:
        subject = f"echo.{number}" if HAS_PATHS else "echo"
        return read((await client.request(subject, write(VALUE), timeout=10)).data)

    async def count() -> int:
        return int((await client.request("count", timeout=10)).data)

    if ROLE == "receiver":
        await client.subscribe("echo.*" if HAS_PATHS else "echo", cb=echo)
        await client.subscribe("count", cb=report)
        for device in range(max(SUBSCRIPTIONS, 1)):
            await client.subscribe(f"feed.{device}.*", cb=receive)
        await client.flush()
    return Calls(request,
                 lambda number: publish(f"feed.{number % SUBSCRIPTIONS}.{number}"
                                        if SUBSCRIPTIONS else "feed.0.0", write(VALUE)),
                 count)


async def request_until(calls: Calls, end: float) -> None:
    global sent
    while True:
        sent += 1
        await calls.request(sent)
        if time.monotonic() >= end:
            return


async def emit_until(calls: Calls, end: float) -> None:
    global sent
    while True:
        for number in range(sent, sent + IN_FLIGHT):
            await calls.emit(number)
        sent += IN_FLIGHT
        await calls.count_received()
        if time.monotonic() >= end:
            return


async def main() -> None:
    calls = await (open_weft() if SYSTEM == "weft" else open_nats())
    print("ready", flush=True)
    while seconds := await asyncio.to_thread(sys.stdin.readline):
        end, before = time.monotonic() + float(seconds), sent
        if OPERATION in ("request", "paths"):
            await asyncio.gather(*(request_until(calls, end) for _ in range(IN_FLIGHT)))
            print(sent - before, sent, sent, flush=True)
        else:
            await emit_until(calls, end)
            print(sent - before, await calls.count_received(), sent, flush=True)


asyncio.run(main())
