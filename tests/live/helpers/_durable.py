"""_durable.py - the Python and HTTP publishers and subscribers of _node_losses.py, which describes
them. Servers that begin with http:// select HTTP, with the key in API_KEY."""

import asyncio
import http.client
import itertools
import json
import os
import random
import signal
import sys
import time

from _python import weft

INTERVAL_S = 0.05
SILENCE_S = 3  # then the HTTP client tries the next node
HTTP_LIMIT_S = 60


def report(*words):
    print(*words, flush=True)


async def publish(client, stopped, path, name, timeout=0):
    async def publish_one(n):
        try:
            await client.publish(path, f"{name} {n}", timeout=float(timeout))
            report("ack", n)
        except weft.Error as why:
            report("fail", n, why)

    async with asyncio.TaskGroup() as calls:
        for n in itertools.takewhile(lambda _: not stopped.is_set(), itertools.count(1)):
            calls.create_task(publish_one(n))
            await asyncio.sleep(INTERVAL_S)


async def subscribe(client, stopped, selector):
    def on_update(update):
        if update.missed:
            report("missed", update.path, update.missed)
        else:
            report("message", update.path, update.number, update.value)

    await client.subscribe(selector, on_update, last=0)
    report("ready")
    await stopped.wait()


async def run_library(role, servers, *words):
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    async with weft.Client(servers, retry=True, wait=True) as client:
        run = {"publish": publish, "subscribe": subscribe}[role]
        await run(client, stopped, *words)


def connections(servers):
    """Yields a connection to each node in turn, and closes the previous one."""
    for server in itertools.cycle(random.sample(servers, len(servers))):
        connection = http.client.HTTPConnection(server.removeprefix("http://"), timeout=SILENCE_S)
        yield connection
        connection.close()
        time.sleep(0.01)


def publish_http(nodes, path, name, *_):
    """Publishes one message at a time. Without a response or after a 5xx, repeats the request with
    the same key at the next node."""
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    connection = next(nodes)
    for n in itertools.takewhile(lambda _: not stopped, itertools.count(1)):
        deadline = time.monotonic() + HTTP_LIMIT_S
        while True:
            try:
                connection.request("POST", "/api/publish",
                                   json.dumps({"path": path, "value": f"{name} {n}"}),
                                   {"Authorization": f"Bearer {os.environ['API_KEY']}",
                                    "Idempotency-Key": f"{name}-{n}"})
                response = connection.getresponse()
                status, body = response.status, response.read()
            except (OSError, http.client.HTTPException) as why:
                status, body = 599, why
            if status < 500 or time.monotonic() > deadline:
                break
            connection = next(nodes)
        report(*(("ack", n) if status == 200 else ("fail", n, status, repr(body))))
        time.sleep(INTERVAL_S)


def events(response):
    """Yields the complete events of a stream, as dictionaries of their fields."""
    event = {}
    for line in response:
        if line == b"\n":
            yield event
            event = {}
        elif line.endswith(b"\n"):
            name, _, value = line.decode().partition(":")
            event[name] = value.strip()


def subscribe_http(nodes, selector):
    """Reads server-sent events, and resumes at the next node with Last-Event-ID."""
    headers, is_ready = {}, False
    for connection in nodes:
        try:
            connection.request("GET", f"/api/events?selector={selector}&last=0", headers=headers)
            for event in events(connection.getresponse()):
                if "id" in event:
                    headers["Last-Event-ID"] = event["id"]
                data = json.loads(event.get("data") or "{}")
                if event.get("event") == "ready" and not is_ready:
                    is_ready = True
                    report("ready")
                elif "missed" in data:
                    report("missed", data["path"], data["missed"])
                elif "path" in data:
                    report("message", data["path"], data.get("number"), data.get("value"))
        except (OSError, http.client.HTTPException):
            pass


def main(role, servers, *words):
    if servers.startswith("http://"):
        run = {"publish": publish_http, "subscribe": subscribe_http}[role]
        run(connections(servers.split(",")), *words)
    else:
        asyncio.run(run_library(role, servers, *words))


main(*sys.argv[1:])
