"""Emitted messages, named sessions and deltas through the Python client, with real nodes.
tests/conformance has the basic cases."""

import asyncio
import json
import logging
import os
import signal
import sys

from _mesh import SOURCE, check, outlast_cold_start, run_tests, wait_until
from _python import LIMIT_S, until, weft
from python_examples import run as run_example, section

WORKER = """
import asyncio, os, sys, weft

async def main():
    async with weft.Client(sys.argv[1], name="worker", expiry=600,
                           will=weft.Will("state/worker", "lost", delivery=1)) as client:
        async for update in client.subscribe("jobs/+", emitted=True, delivery=1):
            print(update.value, update.is_redelivery, flush=True)
            if update.value == sys.argv[2] and sys.argv[3] == "crash":
                os._exit(3)
            if update.value == sys.argv[2]:
                raise SystemExit(4)

asyncio.run(main())
"""


def same(found, wanted):
    check(found == wanted, f"expected {wanted!r:.600}, found {found!r:.600}")


async def collect(client, selector, **options):
    """Subscribes, and returns the list of values that grows."""
    values = []
    await client.subscribe(selector, lambda update: values.append(update.value),
                           **{"emitted": True, **options})
    return values


def wait_replicated(mesh, node):
    wait_until(lambda: not any(map(mesh.counters(node).get,
                                   ("copies_due", "sessions_unreplicated"))), "replicas")


def a_worker_that_dies_loses_no_job(mesh):
    """It fails in the middle of a job: once without a word, and once with an exception."""
    a, b, c = mesh.trio()

    def work(node, last, how):
        return mesh.run("worker", [sys.executable, "-B", "-c", WORKER, node.clients, last, how],
                        env=dict(os.environ, PYTHONPATH=os.path.join(SOURCE, "python")))

    async def run():
        async with weft.Client(c.clients, timeout=LIMIT_S) as client:
            wills = await collect(client, "state/+", delivery=1)
            await client.emit("jobs/0", "ready", retain=True, delivery=1)
            first = work(a, "crash", "crash")
            await until(lambda: first.out(), "the worker has subscribed")
            await client.remove("jobs/0")
            await client.emit("jobs/1", "crash", delivery=1)
            await until(lambda: wills, "the will")
            for job in ("raise", "last"):
                await client.emit("jobs/1", job, delivery=1)
            second = work(b, "raise", "raise")
            same(await asyncio.to_thread(second.wait_exit), 4)
            same([line for line in second.out().splitlines() if "ready" not in line],
                 ["crash True", "raise False"])
            async with weft.Client(c.clients, name="worker", expiry=600) as third:
                jobs = await collect(third, "jobs/+", delivery=1)
                await until(lambda: "last" in jobs and len(wills) > 1, "the jobs and the will")
            same((jobs, wills), (["raise", "last"], ["lost", "lost"]))

    asyncio.run(run())


def level_2_arrives_exactly_once_while_a_node_is_killed(mesh):
    nodes = mesh.trio()
    durable = {"expiry": 600, "retry": True, "timeout": LIMIT_S}

    async def run():
        async with (weft.Client(nodes[1].clients, name="writer", **durable) as writer,
                    weft.Client(nodes[1].clients, name="reader", **durable) as reader):
            values = await collect(reader, "n/+", delivery=2)
            await asyncio.to_thread(wait_replicated, mesh, nodes[1])
            calls = []
            for at in range(400):
                calls.append(asyncio.ensure_future(writer.emit(f"n/{at % 3}", at, delivery=2)))
                if at == 200:
                    await calls[10]
                    nodes[1].kill()
            await asyncio.gather(*calls)
            await until(lambda: len(values) >= 400, "all messages")
            same((values, reader.resumed, writer.resumed), (list(range(400)), True, True))

    asyncio.run(run())


def an_ordinary_subscriber_loses_and_repeats_nothing_in_a_drain(mesh):
    a, b, _ = mesh.trio("--set", "drain.limit=20s")

    async def run():
        async with (weft.Client(a.clients, timeout=LIMIT_S) as writer,
                    weft.Client(b.clients) as reader):
            values, count = await collect(reader, "n", delivery=1), 0
            b.signal(signal.SIGTERM)
            while b.process.poll() is None:
                await writer.emit("n", count, delivery=1)
                await asyncio.sleep(0.002)
                count += 1
            await until(lambda: count - 1 in values, "the last message")
            same(values, list(range(count)))

    asyncio.run(run())


def a_slow_reader_learns_what_it_lost(mesh):
    node = mesh.start("a", "--set", "sessions.queue_messages=2000")
    mesh.wait_ready(node)

    async def run():
        gate, seen = asyncio.Event(), []

        async def slowly(update):
            await gate.wait()
            seen.append(update)

        async with (weft.Client(node.clients, timeout=LIMIT_S) as writer,
                    weft.Client(node.clients, window=64) as reader):
            await reader.subscribe("fast", slowly, emitted=True)
            for at in range(5000):
                await writer.emit("fast", at)
            await writer.fetch("nothing")
            gate.set()
            await until(lambda: sum(each.missed or 1 for each in seen) == 5000,
                        "each message or its loss")
            values = [each.value for each in seen if not each.missed]
            check(len(values) < 5000 and values == sorted(set(values)), "the rest is in order")

    asyncio.run(run())


def a_backlog_of_jobs_does_not_stop_a_handler(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)

    async def run():
        async with (weft.Client(node.clients, timeout=LIMIT_S) as caller,
                    weft.Client(node.clients) as worker):
            await worker.handle("quote", lambda _: "ok")
            await worker.subscribe("jobs", lambda _: asyncio.Event().wait(), emitted=True,
                                   group="g", delivery=1)
            await asyncio.gather(*(caller.emit("jobs", at, delivery=1) for at in range(1200)))
            for _ in range(200):
                await caller.request("quote")

    asyncio.run(run())


def refusals_are_reported(mesh):
    path = os.path.join(mesh.folder, "weftd.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:shop"], "anonymous_roles": ["shop"]},
                   "permissions": {"shop": ["*"], "guest": ["read_topic:news/**"]}}, file)
    node, logged = mesh.start("a", "-c", path), []
    mesh.wait_ready(node)
    logging.getLogger("weft").addFilter(lambda record: logged.append(record.getMessage()))

    async def run():
        async with weft.Client(node.clients) as shop:
            await shop.handle_logins("shop", lambda login: login.allow(
                principal=login.secret.upper(), roles=["guest"]))
            async with weft.Client(node.clients, principal="x", credentials="ada") as guest:
                same((shop.principal, guest.principal), ("", "ADA"))
                await guest.login("y", "eve")
                same(guest.principal, "EVE")
                for call in (guest.emit("news/1", 1, delivery=2),
                             collect(guest, "secret/+", group="g")):
                    error, = await asyncio.gather(call, return_exceptions=True)
                    same(getattr(error, "code", error), weft.Code.ACCESS_DENIED)
                await guest.emit("news/1", 1)
                await until(lambda: any("ACCESS_DENIED" in line for line in logged), "a warning")

    asyncio.run(run())


def deltas_give_exact_values(mesh):
    a, b, _ = mesh.trio()
    outlast_cold_start()

    async def run():
        text = " ".join(f"wörd{at}" for at in range(20000))
        async with (weft.Client(a.clients, retry=True, timeout=LIMIT_S) as writer,
                    weft.Client(b.clients) as reader, weft.Client(a.clients) as emitted):
            await writer.set("doc", text)
            seen = [await collect(reader, "doc", emitted=False), await collect(emitted, "doc")]
            for at in range(20):
                await until(lambda: all(each[-1:] == [text] for each in seen), f"text {at}")
                if at == 15:
                    check(mesh.counters(b)["topic_deltas_sent"] >= 12, "the node sends deltas")
                    b.kill()
                if at % 5 == 3:
                    text += f" €{at}"
                    await writer.append("doc", f" €{at}")
                    continue
                text = text.replace(f"wörd{at * 397} ", f"wõrd{at} ")  # half of a character
                await (writer.emit("doc", text, retain=True, delivery=1) if at % 5 == 1
                       else writer.set("doc", text))
            await until(lambda: all(each[-1] == text for each in seen), "the last text")

    asyncio.run(run())


def the_examples_of_the_guide_run(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    programs = {"emit": section("Emitted messages", node.clients, more="await client.wait_closed()")
                .replace(", principal='ada', credentials='open sesame'", ""),
                "worker": section("Durable sessions and wills", node.clients, "run = print")}
    emitter, worker = (run_example(mesh, programs, subject) for subject in programs)
    wait_until(lambda: emitter.out() == "sensors/7 21.5 {'unit': 'C'}\n", "the first one prints")
    wait_until(lambda: mesh.ctl(node, "topic", "emit", "jobs/1", "tea") and "tea" in worker.out(),
               "the worker gets a job")
    worker.kill()
    wait_until(lambda: "offline" in mesh.ctl(node, "topic", "get", "workers/1", code=None)[0],
               "its will is retained")


def the_acknowledgement_examples_of_the_guide_run(mesh):
    """More unusable messages than the window holds precede a valid one."""
    node = mesh.start("a")
    mesh.wait_ready(node)
    given = "async def save(values):\n    print(*values, sep='\\n')"
    programs = {heading: section(heading, node.clients, given, "await client.wait_closed()")
                .replace(", principal='ada', credentials='open sesame'", "")
                for heading in ("Manual acknowledgement", "Failed messages")}
    batches, limited = (run_example(mesh, programs, subject) for subject in programs)

    async def run():
        async with weft.Client(node.clients, timeout=LIMIT_S) as client:
            await client.emit("sensors/0", {"celsius": 0}, retain=True, delivery=1)
            await until(lambda: batches.out() and limited.out(), "both have subscribed")
            await asyncio.gather(*(client.emit("sensors/1", "garbage", delivery=1)
                                   for _ in range(1100)))
            await client.emit("sensors/2", {"celsius": 21.5}, delivery=1)

    asyncio.run(run())
    for program in (batches, limited):
        wait_until(lambda: "21.5" in program.out() and program.out().count("garbage") == 1100,
                   f"{program.name} has finished with all messages")


if __name__ == "__main__":
    run_tests([a_worker_that_dies_loses_no_job, level_2_arrives_exactly_once_while_a_node_is_killed,
               an_ordinary_subscriber_loses_and_repeats_nothing_in_a_drain,
               a_slow_reader_learns_what_it_lost, a_backlog_of_jobs_does_not_stop_a_handler,
               refusals_are_reported, deltas_give_exact_values, the_examples_of_the_guide_run,
               the_acknowledgement_examples_of_the_guide_run])
