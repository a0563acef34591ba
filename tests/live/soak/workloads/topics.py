"""A node that is ready has every acknowledged value and no removed one. A value with a TTL expires,
unless it is refreshed."""

from _mesh import check
from _python import until
from _soak import Workload, eventually

CONSTANTS, COUNTERS = 200, 8


async def values_of(client, selector):
    return {row.path: row.value for row in await client.fetch(selector)}


class Topics(Workload):
    async def start(self):
        self.writer, reader = await self.cluster.connect(retry=True), await self.cluster.connect()
        self.written, self.acknowledged, self.seen, self.ended = 0, {}, {}, []
        await reader.subscribe("values/**", self.on_update)
        for number in range(CONSTANTS):
            await self.write(f"values/constant/{number}")
        await self.writer.set("removed", 1)
        await self.writer.remove("removed")
        await self.replaced()

    def on_update(self, update):
        self.seen[update.path] = update.value
        if update.ended:
            self.ended.append(update)

    async def write(self, path, **options):
        self.written += 1
        await self.writer.set(path, self.written, timeout=30, **options)
        self.acknowledged[path] = self.written

    async def step(self):
        await self.write(f"values/counter/{self.written % COUNTERS}", ttl=120)
        await self.writer.set(f"brief/{self.written % COUNTERS}", 1, ttl=1, timeout=30)
        check(not self.ended, f"no value is removed: {self.ended}")

    async def replaced(self):
        self.required = dict(self.acknowledged)

    async def joined(self, node, client):
        found = await values_of(client, "values/**")
        stale = [path for path, value in self.required.items() if found.get(path, 0) < value]
        check(not stale, f"{node.name} is ready without {stale}")
        check(not await client.fetch("removed"), f"{node.name} has no removed topic")

    async def have_expired(self):
        return not await self.writer.fetch("brief/**")

    async def finish(self):
        await until(lambda: self.seen == self.acknowledged, "the subscriber has the last values")
        await eventually(self.have_expired, "values expire after their TTL")
        return f"{self.written} values written"
