"""Streamed responses between two nodes with default settings: flow control, timeouts, slots, and
what a loss, a reconnect or a drain does to a stream. The clients are the Python library's."""

import asyncio
import itertools
import os
import signal
import sys

import _web
from _mesh import SOURCE, check, run_tests
from _pools import counter, with_pool
from _proxy import Forwarder
from _python import LIMIT_S, until, weft

from weft import Code

PIECE = bytes(20_000)  # four of them fill the default window

# Opens many streams, freezes once the node has their requests, and then reads them all.
FREEZING_CALLER = """
import asyncio, contextlib, os, signal, sys, weft

async def main():
    async with weft.Client(sys.argv[1], timeout=300) as client, contextlib.AsyncExitStack() as all:
        session = client.session
        streams = [await all.enter_async_context(client.stream("job", 6))
                   for _ in range(int(sys.argv[2]))]
        await client.request("echo")
        print("freezing", file=sys.stderr, flush=True)
        os.kill(os.getpid(), signal.SIGSTOP)
        counts = [len([piece async for piece in stream]) for stream in streams]
        print(sum(counts), client.session == session and not client.resumed)

asyncio.run(main())
"""

ENDLESS_WORKER = """
import asyncio, itertools, sys, weft

async def main():
    async with weft.Client(sys.argv[1], reconnect=0) as client:
        await client.handle("job", lambda request: (str(n).ljust(20000) for n in itertools.count()))
        print("ready", file=sys.stderr, flush=True)
        await client.wait_closed()

asyncio.run(main())
"""


class Source:
    """A handler that yields as many numbered pieces as the request says, or endlessly for 0. While
    its gate is closed, it waits before the piece number `gated`."""

    def __init__(self, gated=None):
        self.gated, self.gate = gated, asyncio.Event()
        self.started = self.running = self.made = 0

    async def serve(self, request):
        self.started += 1
        self.running += 1
        try:
            for number in range(request.value) if request.value else itertools.count():
                if number == self.gated:
                    await self.gate.wait()
                self.made += 1
                yield str(number).ljust(len(PIECE))
        finally:
            self.running -= 1


async def serve(pool, node, gated=None, **options):
    source = Source(gated)
    source.client = await pool.client(node)
    await source.client.handle("job", source.serve, **options)
    return source


async def read(stream, first=0):
    """Returns the number of pieces, which must be consecutive, and the error or None."""
    count = first
    try:
        async for piece in stream:
            check(int(piece) == count, f"piece {count} is next, not {int(piece)}")
            count += 1
    except weft.Error as why:
        return count, why
    return count, None


async def begin(caller, count=0, **options):
    """Returns a stream whose first piece has been taken."""
    stream = caller.stream("job", count, **options)
    check(int(await anext(stream)) == 0, "the first piece arrives")
    return stream


def check_cut(result, *codes):
    count, why = result
    check(why is not None and why.code in codes and why.incomplete and why.may_have_run and
          why.text.startswith(f"the stream is incomplete after {count} pieces: "),
          f"the stream is incomplete, with one of {codes}: {count}, {why!r}")


def run_python(pool, name, program, *arguments):
    return pool.mesh.run(name, [sys.executable, "-B", "-c", program, *arguments],
                         cwd=os.path.join(SOURCE, "python"))


@with_pool
async def a_paused_caller_holds_back_only_its_handler(pool):
    a = _web.start(pool.mesh, "a")
    b = _web.start(pool.mesh, "b", seeds=[a])
    pool.mesh.wait_agreed(a, b)
    for is_web in False, True:
        if is_web:
            a.clients, b.clients = (f"ws://127.0.0.1:{node.web}" for node in (a, b))
        source, caller = await serve(pool, b), await pool.client(a)
        await source.client.handle("echo", lambda request: request.value)
        stream = await begin(caller, 300)
        for number in range(50):
            check(await caller.request("echo", number) == number, "other requests are answered")
        check(source.made == 5, f"it has made a window and one piece, not {source.made}")
        check(await read(stream, 1) == (300, None), "the stream continues")
        async for _ in caller.stream("job", 0):
            break
        await until(lambda: not source.running, "leaving the loop ends the handler")
        await source.client.close()


@with_pool
async def a_frozen_caller_keeps_its_streams_and_its_session(pool):
    """Their windows together are 32 MB, which is twice a session's queue."""
    a, b = pool.pair()
    source, count = await serve(pool, b, gated=0), 400
    await source.client.handle("echo", lambda _: "")
    caller = run_python(pool, "caller", FREEZING_CALLER, a.clients, str(count))
    await asyncio.to_thread(caller.wait_log, "freezing")
    caller.is_paused = True
    await until(lambda: source.running == count, "all handlers have begun")
    source.gate.set()
    observer = await pool.client(a)
    while await counter(observer, "stream_pieces") < 4 * count:
        check(source.running == count, "no stream has ended")
        await asyncio.sleep(0.05)
    check(source.made == 5 * count, f"each handler waits after one window: {source.made}")
    caller.signal(signal.SIGCONT)
    check(await asyncio.to_thread(caller.wait_exit, LIMIT_S) == 0, "every stream completes")
    check(caller.out() == f"{6 * count} True\n", f"on the same connection: {caller.out()}")


@with_pool
async def the_timeout_covers_the_first_piece_and_each_gap(pool):
    a, b = pool.pair()
    source, caller = await serve(pool, b, gated=0), await pool.client(a)
    count, why = await read(caller.stream("job", 0, timeout=0.3))
    check((count, why.code, why.incomplete) == (0, Code.TIMEOUT, False), f"no piece: {why!r}")
    source.gated = 10
    result = await read(caller.stream("job", 0, timeout=2))
    check_cut(result, Code.TIMEOUT)
    check(result[0] == 10, f"all pieces before the gap arrive: {result}")
    await until(lambda: not source.running, "both handlers are cancelled")


@with_pool
async def a_pause_counts_only_toward_the_total_limit(pool):
    a, b = pool.pair()
    source, caller = await serve(pool, b), await pool.client(a)
    unlimited = await begin(caller, 50, timeout=2)
    limited = await begin(caller, 50, timeout=2, total_timeout=3)
    await until(lambda: source.running == 1, "the total limit ends a paused handler")
    result = await read(limited, 1)
    check_cut(result, Code.TIMEOUT)
    check("total timeout" in result[1].text, f"the error names the limit: {result}")
    check(await read(unlimited, 1) == (50, None), "a pause beyond the timeout is no gap")


@with_pool
async def a_stream_holds_its_slot(pool):
    a, b = pool.pair()
    source, caller = await serve(pool, b, concurrency=1), await pool.client(a)
    first = await begin(caller, 20)
    second = asyncio.create_task(read(caller.stream("job", 20)))
    while await counter(caller, "requests_queued") == 0:
        await asyncio.sleep(0.02)
    check(source.started == 1, "the second request waits")
    check((await read(first, 1), await second) == ((20, None), (20, None)), "it follows the first")


@with_pool
async def long_streams_are_not_refused_at_an_idle_worker(pool):
    """The node must not take their duration for the time until an answer."""
    a, b = pool.pair()
    await serve(pool, b, concurrency=8)
    caller = await pool.client(a)
    for _ in range(2):
        streams = [await begin(caller, 8, timeout=1.5) for _ in range(8)]
        await asyncio.sleep(3)
        for stream in streams:
            check(await read(stream, 1) == (8, None), "it outlasts its timeout")
    check(await read(caller.stream("job", 8, timeout=1.5)) == (8, None), "the next one is served")


@with_pool
async def streams_have_affinity_headers_and_targets(pool):
    a, b = pool.pair()
    caller, workers = await pool.client(a), [await pool.client(node) for node in (a, b, b)]
    for worker in workers:
        def generate(request, name=str(worker.session)):
            request.response_headers = {"language": dict(request.headers).get("language", "")}
            yield name
            yield request.affinity
            request.response_headers["rows"] = "2"

        await worker.handle("job", generate)
        await worker.handle("job", generate, is_direct=True)
    chosen = set()
    for key in map(str, range(30)):
        results = [[piece async for piece in caller.stream("job", affinity=key)] for _ in range(2)]
        check(results[0] == results[1] and results[0][1] == key, f"a key stays: {results}")
        chosen.add(results[0][0])
    check(len(chosen) > 1, "different keys reach different workers")
    stream = caller.stream("job", to=workers[2].session, headers={"language": "fr"})
    check(await anext(stream) == str(workers[2].session), "a session streams")
    check(dict(stream.headers)["language"] == "fr", f"headers come first: {stream.headers}")
    check([piece async for piece in stream] == [""], "the stream ends")
    check(dict(stream.headers) == {"language": "fr", "rows": "2"}, f"all come: {stream.headers}")


@with_pool
async def a_lost_node_retries_only_before_the_first_piece(pool):
    a, b, c = pool.mesh.trio()
    doomed, caller = await serve(pool, b), await pool.client(a)
    begun, at_b = await begin(caller, is_idempotent=True), await begin(await pool.client(b))
    doomed.gated = 0
    waiting = asyncio.create_task(read(caller.stream("job", 20, is_idempotent=True)))
    await until(lambda: doomed.running == 3, "the first worker has all requests")
    other = await serve(pool, c)
    b.kill()
    await doomed.client.close()
    check(await waiting == (20, None), "a request without a piece goes to the other worker")
    check_cut(await read(begun, 1), Code.HANDLER_LOST, Code.OUTCOME_UNKNOWN)
    check_cut(await read(at_b, 1), Code.SESSION_CLOSED)
    check(other.started == 1, "no stream that had begun is repeated")


@with_pool
async def a_killed_worker_leaves_its_stream_incomplete(pool):
    a, b = pool.pair()
    worker = run_python(pool, "worker", ENDLESS_WORKER, b.clients)
    await asyncio.to_thread(worker.wait_log, "ready")
    stream = await begin(await pool.client(a), is_idempotent=True)
    other = await serve(pool, a)
    worker.kill()
    check_cut(await read(stream, 1), Code.HANDLER_LOST, Code.OUTCOME_UNKNOWN)
    check(other.started == 0, "it is not repeated")


@with_pool
async def a_reconnect_of_either_side_continues(pool):
    a, b = pool.pair()
    with Forwarder(a.clients) as to_a, Forwarder(b.clients) as to_b:
        source, opened = await serve(pool, to_b), []
        caller = await pool.client(to_a, opened=opened.append)
        count = 0
        async for piece in caller.stream("job", 100):
            check(int(piece) == count, f"piece {count} is next, not {int(piece)}")
            count += 1
            if count % 11 == 0:  # at varying points of a window
                (to_a if count % 2 else to_b).cut()
        check((count, source.started) == (100, 1), f"all pieces come from one call: {count}")
        check(len(opened) > 1 and source.client.resumed, "both sides have reconnected")
        await asyncio.gather(caller.close(), source.client.close())


@with_pool
async def a_drain_waits_for_the_streams_of_both_sides(pool):
    a, b = pool.pair()
    at_a, at_b = await serve(pool, a), await serve(pool, b)
    await at_a.client.handle("job", at_a.serve, is_direct=True)
    await at_b.client.handle("job", at_b.serve, is_direct=True)
    streams = [await begin(at_a.client, 100, to=at_b.client.session),
               await begin(at_b.client, 100, to=at_a.client.session)]
    b.signal(signal.SIGTERM)
    await until(lambda: at_b.client.node == "a", "the client has moved")
    for stream in streams:
        check(b.process.poll() is None, "the node waits for the stream")
        check(await read(stream, 1) == (100, None), "the stream completes")
    check(await asyncio.to_thread(b.wait_exit) == 0, "the node then stops")


if __name__ == "__main__":
    _web.need_port()
    run_tests([a_paused_caller_holds_back_only_its_handler,
               a_frozen_caller_keeps_its_streams_and_its_session,
               the_timeout_covers_the_first_piece_and_each_gap,
               a_pause_counts_only_toward_the_total_limit, a_stream_holds_its_slot,
               long_streams_are_not_refused_at_an_idle_worker,
               streams_have_affinity_headers_and_targets,
               a_lost_node_retries_only_before_the_first_piece,
               a_killed_worker_leaves_its_stream_incomplete, a_reconnect_of_either_side_continues,
               a_drain_waits_for_the_streams_of_both_sides])
