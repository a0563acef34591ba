"""Bursts across two nodes with default settings, at a multiple of their ordinary size."""

import asyncio
import collections
import functools
import json
import os
import re

from _http import OPEN, Api
from _mesh import check
from _python import LIMIT_S, until, weft
from _topics import FETCH, OK, SUBSCRIBE, Party, turn_until, wire
from _web import start

OUTCOME_UNKNOWN, LIMIT_REACHED = 44, 48
COMMAND, RESULT, LIST_HANDLERS = 24, 25, 17
QUEUE_MEMORY_BYTES = 1 << 30
TIMEOUT_S = 240


class Pair:
    """Two nodes, and Python clients that must stay open."""

    def __init__(self, mesh, *words):
        self.mesh, self.clients = mesh, []
        self.a = start(mesh, "a", *OPEN, *words)
        self.b = start(mesh, "b", *OPEN, *words, seeds=[self.a])
        mesh.wait_agreed(self.a, self.b)

    async def client(self, node, **options):
        client = weft.Client(url_of(node), **options)
        await client.open()
        self.clients.append(client)
        return client

    def total(self, counter):
        return sum(self.mesh.counters(node)[counter] for node in (self.a, self.b))

    async def write(self, count, op="set", **fields):
        """Writes prices/0, prices/1 and so on through the first node."""
        api = Api(self.a)
        for first in range(0, count, 500):
            writes = [{"op": op, "path": f"prices/{i}", **fields}
                      for i in range(first, min(first + 500, count))]
            result = await asyncio.to_thread(post_batch, api, writes)
            check(b'"failed":0' in result, f"all writes succeed: {result[:200]}")

    def verify(self):
        check(all(client.is_open for client in self.clients), "every client is open")
        check(self.total("clients_too_slow") == 0, "no session was closed")
        check(self.total("queues_given_up") == 0, "no queue was evicted")
        peaks = [peak_bytes(node) for node in (self.a, self.b)]
        check(max(peaks) < QUEUE_MEMORY_BYTES, f"the nodes stay within memory.queues: {peaks}")
        print("  peak resident MiB:", *(peak >> 20 for peak in peaks))


def url_of(node):
    return f"ws://127.0.0.1:{node.web}/weft"


def post_batch(api, writes):
    """Skips the schema validation of Api, which takes far longer than the writes."""
    api.connection.request("POST", "/api/batch", json.dumps({"writes": writes}))
    return api.connection.getresponse().read()


def peak_bytes(node):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as status:
        return int(re.search(r"VmHWM:\s*(\d+)", status.read()).group(1)) * 1024


def on_pair(scenario, *arguments, settings=()):
    """Turns a coroutine function of a Pair into a test."""
    async def run(pair):
        try:
            await scenario(pair, *arguments)
            pair.verify()
        finally:
            await asyncio.gather(*(client.close() for client in pair.clients))
    return functools.wraps(scenario)(lambda mesh: asyncio.run(run(Pair(mesh, *settings))))


async def outcome(call):
    try:
        await call
        return "OK"
    except weft.Error as why:
        return why.code.name


async def outcomes(calls, *failures):
    """Runs the calls concurrently. Some must succeed, and the others fail as listed."""
    got = collections.Counter(await asyncio.gather(*map(outcome, calls)))
    print(f"  {dict(got)}")
    check(got["OK"] > 0 and set(got) <= {"OK", *failures}, f"truthful outcomes: {got}")
    return got


async def until_none(left, claim):
    """Waits for as long as the number keeps falling."""
    while (before := left()) > 0:
        await until(lambda: left() < before, f"{claim}; {before} are left")


async def large_responses_fail_single_calls(pair, scale):
    count = 400 * scale
    await (await pair.client(pair.b)).handle("documents", lambda request: bytes(100000))
    caller = Party(pair.a)  # reads only when asked to
    codes = []
    caller.receive = lambda kind, fields, *_: kind == wire.RESPONSE and codes.append(
        weft.Code(wire.number(fields, 1)).name)
    for _ in range(count):
        caller.socket.poll(LIMIT_S * 1000, wire.zmq.POLLOUT)  # it never waits for its socket
        caller.ask(wire.REQUEST, {1: "documents", 2: wire.STRING, 3: TIMEOUT_S * 1000})
    caller.progress(0)
    await until(lambda: " queue-congested " in pair.a.log(), "the node names the caller")
    await asyncio.to_thread(turn_until, lambda: len(codes) == count, "all calls end", caller,
                            limit_s=TIMEOUT_S)
    got = collections.Counter(codes)
    print(f"  {dict(got)}")
    check(set(got) == {"OK", "OUTCOME_UNKNOWN"}, f"truthful outcomes: {got}")
    check(pair.total("replies_dropped") > 0, "the dropped responses are counted")


class Reader(Party):
    def receive(self, kind, fields, body, correlation):
        super().receive(wire.DONE if kind == RESULT else kind, fields, b"", correlation)


async def large_pages_fail_single_calls(pair, scale):
    """Reads pages of values, of messages and of a listing, each of about 800 KB."""
    writer = await pair.client(pair.a)
    pair.mesh.ctl(pair.a, "topic", "keep", "chat", "--last", "1")
    await writer.set("document", bytes(800000))
    await writer.publish("chat", bytes(800000))
    await asyncio.gather(*(writer.handle(f"{i}" + ("/" + "x" * 240) * 4, print)
                           for i in range(800)))
    for kind, fields, failure in ((FETCH, {1: "document"}, LIMIT_REACHED),
                                  (FETCH, {1: "chat", 5: 1}, LIMIT_REACHED),
                                  (COMMAND, {1: LIST_HANDLERS}, OUTCOME_UNKNOWN)):
        reader, logged = Reader(pair.a), pair.a.log().count(" queue-congested ")
        numbers = [reader.ask(kind, fields) for _ in range(40 * scale)]
        await until(lambda: pair.a.log().count(" queue-congested ") > logged, f"{fields} is logged")
        codes = set(map(reader.code, numbers))
        check(codes == {OK, failure}, f"truthful outcomes of {fields}: {codes}")


async def javascript_handler_responds_at_once(pair, scale):
    script = os.path.join(os.path.dirname(__file__), "_catalog.mjs")
    pair.mesh.run("catalog", ["node", script, url_of(pair.b)]).wait_log("ready")
    callers = [await pair.client(pair.a) for _ in range(10)]
    await outcomes((callers[i % 10].request("catalog", 40000, timeout=TIMEOUT_S)
                    for i in range(1000 * scale)), "OUTCOME_UNKNOWN", "OVERLOADED")
    await outcomes([callers[0].request("catalog", 1, timeout=LIMIT_S)])


async def busy_handler_gets_its_own_replies(pair, scale):
    handler, stored = await pair.client(pair.b), []
    callers = [await pair.client(pair.a) for _ in range(scale)]

    async def store(request):
        await asyncio.sleep(0.3)
        stored.append(await handler.set("photos/last", len(request.value), timeout=LIMIT_S))

    await handler.handle("upload", store)
    got = await outcomes((caller.request("upload", bytes(100000), timeout=TIMEOUT_S)
                          for caller in callers for _ in range(40)), "OVERLOADED")
    check(got["OK"] == len(stored) >= 40, "no refused request was executed")


async def missing_topics_wait_for_their_handler(pair, scale):
    handler, is_free, batch, users = await pair.client(pair.b), asyncio.Event(), [], []
    count = 24000 * scale

    async def create(missing):
        """Awaits calls whose replies are behind further notices. Batches save round trips."""
        await is_free.wait()
        batch.append(missing.selector)
        if len(batch) == 200:
            await asyncio.gather(*(handler.set(path, "1", timeout=LIMIT_S) for path in batch))
            batch.clear()

    def count_missing():
        for user in users:
            while user.socket.poll(0):
                user.progress(0)
        return count - sum(len(user.heard) for user in users)

    await handler.handle_missing("prices", create)
    for first in range(0, count, 500):
        if first % 8000 == 0:
            users.append(Party(pair.b if len(users) % 3 == 2 else pair.a))
        numbers = [users[-1].ask(SUBSCRIBE, {1: f"prices/{first + i}"}) for i in range(500)]
        check(set(map(users[-1].code, numbers)) == {OK}, "every subscription succeeds")
        check(count_missing() == count, "the handler is still busy")
        await asyncio.sleep(0)
    is_free.set()
    await until_none(count_missing, "every topic is created")
    check(pair.total("missing_topics_told") == count, "each was reported once")
    check(pair.total("missing_topics_deferred") > 0, "the delays are counted")
    check(" queue-congested " in pair.b.log(), "the node names the handler")


async def mass_removal_reaches_a_subscriber(pair, scale):
    count, shown = 30000 * scale, set()
    await pair.write(count, value=1)
    await (await pair.client(pair.b)).subscribe(
        "prices/**", lambda got: (shown.add if got.ended is None else shown.discard)(got.path))
    await until_none(lambda: count - len(shown), "the subscriber has all prices")
    removed = await (await pair.client(pair.a)).remove("prices/**", timeout=TIMEOUT_S)
    check(removed == count, f"all are removed: {removed}")
    await until_none(lambda: len(shown), "the subscriber has all removals")


async def catch_up_after_pause(pair, count, op, last_value):
    current, is_free = set(), asyncio.Event()

    async def show(update):
        await is_free.wait()
        (current.add if update.value == last_value else current.discard)(update.path)

    await (await pair.client(pair.b)).subscribe("prices/**", show)
    for value in range(1, last_value + 1):
        await pair.write(count, op, value=value)
    is_free.set()
    await until_none(lambda: count - len(current), "the subscriber has every last value")


async def wide_feed_reaches_a_paused_subscriber(pair, scale):
    await catch_up_after_pause(pair, 15000 * scale, "set", 2)
    check(pair.total("queues_extended") > 0, "the extension is counted")


async def messages_on_many_paths_reach_a_paused_subscriber(pair, scale):
    pair.mesh.ctl(pair.a, "topic", "keep", "prices/**", "--last", "1")
    await catch_up_after_pause(pair, 20000 * scale, "publish", 1)


async def concurrent_filter_requests_are_paced(pair, scale):
    count, caller = 60 * scale, await pair.client(pair.a)
    for node in (pair.a, pair.b) * (count // 2):
        await (await pair.client(node)).handle("offer", lambda request: "hi", is_direct=True)
    for requests in (1, 6, 16):
        results = await asyncio.gather(*(
            caller.request_matching("all", "offer", timeout=TIMEOUT_S) for _ in range(requests)))
        got = [(each.code.name, sum(part.value == "hi" for part in each.parts)) for each in results]
        check(got == [("OK", count)] * requests, f"every response arrives: {got}")


def tests_at(scale):
    short_queues = "--set", "sessions.queue_messages=100"
    paced = on_pair(concurrent_filter_requests_are_paced, scale, settings=short_queues)
    return [paced] + [on_pair(scenario, scale) for scenario in (
        large_responses_fail_single_calls, large_pages_fail_single_calls,
        javascript_handler_responds_at_once, busy_handler_gets_its_own_replies,
        missing_topics_wait_for_their_handler, mass_removal_reaches_a_subscriber,
        wide_feed_reaches_a_paused_subscriber, messages_on_many_paths_reach_a_paused_subscriber)]
