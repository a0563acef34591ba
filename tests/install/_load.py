"""_load.py - checked load on a secure cluster. No request, write or emit may fail, and offline
durable sessions must receive every message that is emitted after they were parked."""

import asyncio
import threading

import _helm  # noqa: F401
from _mesh import check, wait_until
from _python import until, weft

PARKED, PAUSE_S, TIMEOUT_S = 10, 0.05, 30


class Load:
    def __init__(self, servers, server_keys, password_file):
        self.servers, self.rounds, self.parked, self.is_over = servers, 0, {}, False
        self.login = {"server_keys": str(server_keys), "principal": "admin", "timeout": TIMEOUT_S,
                      "credentials": password_file.read_text().strip()}
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.running = asyncio.run_coroutine_threadsafe(self.run(), self.loop)
        self.check_progress()

    def client(self, servers=None, **options):
        return weft.Client(servers or self.servers, **self.login, **options)

    async def run(self):
        async with self.client(retry=True) as caller, self.client() as handler:
            seen = []
            await handler.handle("double", lambda request: 2 * request.value)
            await handler.subscribe("counter", lambda update: seen.append(update.value))
            await caller.request("double", 0, wait=TIMEOUT_S)
            while not self.is_over:
                check(await caller.request("double", self.rounds) == 2 * self.rounds, "a response")
                await caller.set("counter", self.rounds)
                await until(lambda: seen[-1:] == [self.rounds], "the subscriber has the value")
                check(not await caller.emit("broadcast", self.rounds, delivery=1), "none is full")
                self.rounds += 1
                await asyncio.sleep(PAUSE_S)

    def check_progress(self):
        goal = self.rounds + 3
        wait_until(lambda: self.rounds >= goal or self.running.done(), "the load continues", 120)
        check(not self.running.done() or self.running.result(), "the load has not failed")

    def park(self, *addresses):
        """Leaves offline sessions on these nodes."""
        async def leave():
            for address in addresses * PARKED:
                name = f"device-{len(self.parked)}"
                async with self.client(address, name=name, expiry=3600) as device:
                    await device.subscribe("broadcast", lambda _: None, emitted=True, delivery=1)
                self.parked[name] = self.rounds + 1
        asyncio.run(leave())

    def stop(self):
        self.check_progress()
        self.is_over = True
        self.running.result()

    def finish(self):
        async def resume(name, missing):
            async with self.client(name=name, expiry=3600) as device:
                check(device.resumed, f"the session {name} exists")
                await device.subscribe("broadcast", lambda update: missing.discard(update.value),
                                       emitted=True, delivery=1)
                await until(lambda: not missing, f"{name} receives all its messages")

        if not self.is_over:
            self.stop()
        for name, first in self.parked.items():
            asyncio.run(resume(name, set(range(first, self.rounds))))
        queued = sum(self.rounds - first for first in self.parked.values())
        print(f"  {self.rounds} requests, writes and emits each, and {queued} messages for "
              f"{len(self.parked)} offline sessions; none failed or was lost")
