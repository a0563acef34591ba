"""service.py - the scenarios' service in Python. README.md lists its commands and events."""

import asyncio
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "python"))
import weft  # noqa: E402

WORK_S = 0.3
EVENTS = {"job": asyncio.Event(), "lost": asyncio.Event()}


def report(*words):
    print(*words, flush=True)


async def outcome(call):
    try:
        await call
        return "OK"
    except weft.Error as why:
        return why.code.name


class Commands:
    def __init__(self, client):
        self.client, self.topics = client, {}
        self.held, self.dead_letters, self.stops = [], 0, {}

    async def hold(self, path, level, group, attempts):
        def on_message(update):
            if update.missed:
                return
            if int(update.value) < 0:
                update.nack("negative")
            else:
                self.held.append(update)
                report("held", update.value)

        def on_dead_letter(update, error):
            report("dead", update.value, error)
            self.dead_letters += 1
            if self.dead_letters == 1:
                raise OSError("the first dead letter fails")

        self.stops[path, group] = await self.client.subscribe(
            path, on_message, emitted=True, delivery=int(level), group=group.strip("-"),
            manual_ack=True, max_attempts=int(attempts) or None,
            dead_letter=on_dead_letter if int(attempts) else None)
        report("handling")

    async def ack(self, index):
        self.held[int(index)].ack()
        report("settled")

    async def nack(self, index):
        self.held[int(index)].nack(index)
        report("settled")

    async def drop(self, path, group):
        await self.stops[path, group]()

    async def work(self, path, how, when):
        def on_job(_):
            os.kill(os.getpid(), signal.SIGSTOP)
            EVENTS["job"].set()

        await self.client.subscribe(path, on_job, emitted=True, delivery=2)
        report("handling")
        await EVENTS[when].wait()
        await getattr(self.client, how)()
        report("left")

    async def handle(self, path):
        async def serve(request):
            verb = request.path.rpartition("/")[2]
            if verb == "stop":
                await stop()
                report("stopped")
            if verb in ("slow", "large", "store"):
                await asyncio.sleep(WORK_S)
            if verb == "store":
                await self.client.set("stored", 1)
            return bytes(request.value if verb == "large" else 0)

        stop = await self.client.handle(path, serve)
        report("handling")

    async def create(self, path):
        await self.client.handle_missing(path, lambda missing: self.client.set(missing.selector, 1))
        report("handling")

    async def call(self, path, count, size):
        async def one():
            report("called", await outcome(self.client.request(path, int(size))))

        await asyncio.gather(*(one() for _ in range(int(count))))

    async def set(self, path):
        report("setting")
        report("set", await outcome(self.client.set(path, 1)))

    async def watch(self, selector):
        def update(got):
            self.topics[got.path] = got.value if got.ended is None else 0

        await self.client.subscribe(selector, update)

    async def sum(self):
        report("sum", sum(self.topics.values()))


async def main():
    async def report_end():
        report("closed", (await client.wait_closed()).reason.name.lower())

    def on_lost(_):
        report("lost")
        EVENTS["lost"].set()

    name = os.environ.get("SERVICE_NAME", "")
    async with weft.Client(sys.argv[1], retry="SERVICE_RETRY" in os.environ, timeout=120,
                           name=name, expiry=60 if name else 0,
                           principal=os.environ.get("SERVICE_USER", ""),
                           tls=os.environ.get("NODE_EXTRA_CA_CERTS"),
                           lost=on_lost,
                           opened=lambda how: report("open", how.node, how.session)) as client:
        commands, tasks = Commands(client), [asyncio.create_task(report_end())]
        while words := (await asyncio.to_thread(sys.stdin.readline)).split():
            tasks.append(asyncio.create_task(getattr(commands, words[0])(*words[1:])))


asyncio.run(main())
