"""_agent.py - runs the matrix's Python clients. _agents.py lists the commands and events."""

import asyncio
import sys

from _python import weft

PATIENCE_S = 120


class Session:
    def __init__(self, label):
        self.label, self.released = label, asyncio.Event()

    def report(self, *words):
        print(self.label, *words, flush=True)

    async def run(self, command, *words):
        try:
            await getattr(self, command)(*words)
            self.report("done")
        except weft.Error as why:
            self.report("failed", command, why.code.name)

    def on_update(self, update):
        if update.is_resync:
            self.report("resync", update.path)
        if update.missed:
            self.report("missed", update.path)
        elif update.ended == weft.Ended.REMOVED:
            self.report("removed", update.path)
        elif update.ended is None:
            self.report("value", update.path, update.value[:20].strip(), len(update.value))

    async def on_request(self, request):
        if request.path.endswith("/hold"):
            self.report("holding")
            await self.released.wait()
        return request.value

    async def open(self, servers, principal, name, expiry, key):
        self.client = weft.Client(
            servers, principal=principal, credentials=principal, name=name.strip("-"),
            expiry=int(expiry), server_keys=None if key == "-" else key, timeout=PATIENCE_S,
            opened=lambda how: self.report("open", how.node, how.session), pushed=self.on_update,
            ended=lambda how: self.report("failed", how.what, how.path, how.error))
        await self.client.open()
        self.closed = asyncio.create_task(self.client.wait_closed())
        self.closed.add_done_callback(
            lambda task: task.cancelled() or self.report("failed closed", task.result()))

    async def close(self):
        await self.client.close()

    async def handle(self, path):
        await self.client.handle(path, self.on_request)

    async def direct(self, path):
        await self.client.handle(path, self.on_request, is_direct=True)

    async def missing(self, path):
        await self.client.handle_missing(path, lambda got: self.report("missing", got.selector))

    async def logins(self, name):
        await self.client.handle_logins(
            name, lambda login: login.allow() if login.principal == name else login.abstain())

    async def sessions(self, principal):
        await self.client.listen_sessions(
            lambda got: self.report("session", str(got.event).lower(), got.session, got.sequence),
            matching=f"$Principal is '{principal}'")

    async def members(self):
        await self.client.listen_members(
            lambda got: self.report("member", str(got.event).lower(), got.node, got.sequence))

    async def subscribe(self, path):
        await self.client.subscribe(path, self.on_update)

    async def visit(self, path):
        await (await self.client.subscribe(path, lambda _: None))()

    async def recover(self, path):
        await self.client.subscribe(path, self.on_update, last=1)

    async def emitted(self, path):
        await self.client.subscribe(path, self.on_update, emitted=True, delivery=1)

    async def enter(self, room):
        await self.client.room(room).enter("here")

    async def watch(self, room):
        def on_event(got):
            for user in got.users:
                self.report("value", room, user.data, len(user.data or ""))

        await self.client.room(room).watch(on_event)

    async def own(self, path):
        await self.client.set(path, "here", remove_with_session=True)

    async def call(self, path):
        try:
            self.report("called OK", len(await self.client.request(path, "")))
        except weft.Error as why:
            self.report("called", why.code.name, int(why.may_have_run))

    async def ask(self, path):
        try:
            await self.client.request(path, "")
        except weft.Error as why:
            self.report("unanswered", why.code.name)

    async def release(self):
        self.released.set()
        self.released.clear()


async def main():
    sessions, tasks = {}, set()
    while line := await asyncio.to_thread(sys.stdin.readline):
        label, *words = line.split()
        task = asyncio.create_task(sessions.setdefault(label, Session(label)).run(*words))
        tasks.add(task)
        task.add_done_callback(tasks.discard)


asyncio.run(main())
