"""A subscription at a new node reaches the handler of missing topics."""

from _python import until
from _soak import Workload, eventually


class MissingTopics(Workload):
    async def start(self):
        self.handler, self.created = await self.cluster.connect(retry=True), 0
        await self.handler.handle_missing("lazy", self.create)

    async def create(self, missing):
        self.created += 1
        await self.handler.set(missing.selector, "created")

    async def joined(self, node, client):
        # The paths repeat, so that their tombstones do not look like growth.
        path, values = f"lazy/{len(self.cluster.started) % 16}", []
        await client.subscribe(path, lambda update: values.append(update.value))
        await until(lambda: "created" in values, f"the handler creates {path}")
        await client.remove(path)

    async def is_registered(self):
        return any(row.path == "lazy" for row in await self.handler.handlers())

    async def replaced(self):
        await eventually(self.is_registered, "the handler of missing topics is registered")

    async def finish(self):
        return f"{self.created} created on demand"
