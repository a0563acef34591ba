"""A subscriber receives each published message once and in order, and new nodes have the
history."""

from _mesh import check
from _python import until
from _soak import Workload

LAST = 300


class Histories(Workload):
    async def start(self):
        self.writer, reader = await self.cluster.connect(retry=True), await self.cluster.connect()
        self.published, self.received = 0, []
        await self.writer.keep("chat", last=LAST)
        await reader.subscribe("chat", self.on_message, last=LAST)
        for _ in range(LAST):
            await self.step()
        await self.replaced()

    def on_message(self, update):
        self.received.append(f"missed {update.missed}" if update.missed else update.value)

    async def step(self):
        await self.writer.publish("chat", self.published, timeout=30)
        self.published += 1

    async def replaced(self):
        self.required = self.published
        await until(lambda: len(self.received) >= self.required, "the subscriber catches up")
        wrong = [(at, got) for at, got in enumerate(self.received) if got != at]
        check(not wrong, f"messages arrive once and in order: {wrong[:5]}")

    async def joined(self, node, client):
        values = [message.value for message in await client.history("chat", limit=LAST)]
        end = max([self.required, *(value + 1 for value in values)])
        check(values == list(range(end - LAST, end)), f"{node.name} has the history: {values}")

    async def finish(self):
        await self.replaced()
        return f"{self.published} messages, each received once"
