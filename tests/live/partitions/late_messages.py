"""Messages published on both sides of a partition, as subscribers of the Python client see them:
with `late`, without it, and after crossing to the other side."""

import asyncio

import _partitions
from _mesh import check, run_tests
from _proxy import Forwarder
from _python import until, weft
from _web import need_port

PATH = "chat/7"
COUNTS = {"near": 8, "far": 20}  # messages on each side
TOTAL = sum(COUNTS.values())


class Reader:
    def __init__(self, name):
        self.name, self.updates = name, []

    def __repr__(self):
        return f"{self.name}: " + " ".join(
            f"<missed {each.missed}>" if each.missed else
            f"{each.value}#{each.number}{'(late)' * each.is_late}" for each in self.updates)

    def values(self):
        return [each.value for each in self.updates if not each.missed]

    def missed(self):
        return sum(each.missed for each in self.updates)

    async def wait_for(self, value):
        await until(lambda: value in self.values(), f"{self.name} receives {value}")

    def check_order(self):
        values = self.values()
        check(len(set(values)) == len(values), f"no message comes twice: {self}")
        numbers = [each.number for each in self.updates if not each.missed and not each.is_late]
        check(numbers == sorted(set(numbers)), f"numbers ascend: {self}")
        for side in COUNTS:
            own = [int(value.removeprefix(side)) for value in values if value.startswith(side)]
            check(own == sorted(own), f"each side's messages are in order: {self}")


async def read(client, name, selector, late=False):
    reader = Reader(name)
    await client.subscribe(selector, reader.updates.append, last=0, late=late)
    return reader


class Partition:
    """Three nodes: two on the near side and one on the far side, with a publisher on each side."""

    def __init__(self, mesh):
        self.mesh, self.nodes, self.clients = mesh, _partitions.cluster(mesh, 3), []
        self.sides = {"near": self.nodes[:2], "far": self.nodes[2:]}

    async def __aenter__(self):
        self.publishers = {side: await self.connect(nodes[0].url)
                           for side, nodes in self.sides.items()}
        await self.publishers["near"].keep("chat/**", last=100)
        while not await self.publishers["far"].rules():
            await asyncio.sleep(0.02)
        return self

    async def __aexit__(self, *_):
        for client in self.clients:
            await client.close()

    async def connect(self, url):
        self.clients.append(weft.Client(url, retry=True, timeout=30))
        await self.clients[-1].open()
        return self.clients[-1]

    async def split(self):
        """Cuts the cluster, and publishes on both sides."""
        _partitions.cut(*self.sides.values())
        for nodes in self.sides.values():
            states = {node.node_name: "alive" if node in nodes else "dead" for node in self.nodes}
            await asyncio.to_thread(self.mesh.wait_members, nodes[0], states)
        await asyncio.gather(*(self.publishers[side].publish(PATH, f"{side}{n}")
                               for side, count in COUNTS.items() for n in range(1, count + 1)))

    async def heal(self):
        """Heals the cluster, and waits until each node has all messages."""
        _partitions.heal()
        await asyncio.to_thread(self.mesh.wait_agreed, *self.nodes)
        for node in self.nodes:
            client = await self.connect(node.url)
            async with asyncio.timeout(30):
                while len(history := await client.history(PATH, limit=0)) < TOTAL:
                    await asyncio.sleep(0.05)
            numbers = [each.number for each in history]
            check(numbers == list(range(1, TOTAL + 1)), f"history on {node.name}: {numbers}")


def check_stationary(late, plain):
    for reader in late + plain:
        check(len(reader.values()) + reader.missed() == TOTAL + 1, f"the count is exact: {reader}")
        end = next(each for each in reader.updates if each.value == "end")
        check(end.number == TOTAL + 1, f"the next number is {TOTAL + 1}: {reader}")
    check(not any(reader.missed() for reader in late), f"`late` misses nothing: {late}")
    check(sum(any(each.is_late for each in reader.updates) for reader in late) == 1,
          f"the older side's messages are late on the newer side: {late}")
    check(not any(each.is_late for reader in plain for each in reader.updates),
          f"only `late` receives late messages: {plain}")
    check(sum(reader.missed() > 0 for reader in plain) == 2, f"only one side misses: {plain}")


async def read_through_a_partition(mesh):
    async with Partition(mesh) as cluster:
        late, plain, crossing, relays = [], [], [], []
        for side, nodes in cluster.sides.items():
            alone, shared = [await cluster.connect(nodes[-1].url) for _ in range(2)]
            late.append(await read(shared, f"{side}, late", PATH, late=True))
            plain.append(await read(shared, f"{side}, in that session", "chat/+"))
            plain.append(await read(alone, side, PATH))
            relays.append(Forwarder(f"{nodes[0].host}:{_partitions.WEB_PORT}"))
            client = await cluster.connect(f"ws://{relays[-1].address}/weft")
            crossing.append(await read(client, f"{side}, crossing", PATH))
        await cluster.split()
        for side, other, relay, reader in zip(COUNTS, reversed(COUNTS), relays, crossing):
            await reader.wait_for(f"{side}{COUNTS[side]}")
            relay.target = cluster.sides[other][0].host, _partitions.WEB_PORT
            relay.cut()
        for reader in crossing:
            await until(reader.missed, f"{reader.name} is notified of the gap")
        await cluster.heal()
        await cluster.publishers["near"].publish(PATH, "end")
        for reader in late + plain + crossing:
            await reader.wait_for("end")
            await until(lambda: len(reader.values()) + reader.missed() > TOTAL,
                        f"each message is delivered or counted: {reader}")
            reader.check_order()
        check_stationary(late, plain)


def each_message_is_delivered_or_counted(mesh):
    asyncio.run(read_through_a_partition(mesh))


need_port()
_partitions.enter_own_network()
run_tests([each_message_is_delivered_or_counted])
