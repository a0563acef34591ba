"""acks.py - manual acknowledgements, attempts and dead letters: docs/guides/clients.md."""

import asyncio
from collections.abc import Iterable
from typing import Any

from _services import LANGUAGE, Proxy, Service, Testbed, check, run_tests, scenario, until

WINDOW = 1024 if LANGUAGE == "c" else 896
OPTION = "maxAttempts" if LANGUAGE == "javascript" else "max_attempts"


class Consumer:
    """A service that holds the messages of one path, whose values are numbers."""

    def __init__(self, cluster: Testbed, service: Service, path: str, level: int = 1) -> None:
        self.cluster, self.service, self.path, self.level = cluster, service, path, level

    async def subscribe(self, group: str = "-", attempts: int = 0) -> "Consumer":
        await self.service.register("hold", f"{self.path} {self.level} {group} {attempts}")
        return self

    async def emit(self, publisher: Any, numbers: Iterable[int]) -> None:
        await asyncio.gather(*(publisher.emit(self.path, str(number), delivery=self.level)
                               for number in numbers))

    async def settle(self, verb: str, *indexes: int) -> None:
        """Calls ack or nack for the callbacks with these indexes, and waits until that is done."""
        count = len(self.service.events("settled"))
        for index in indexes:
            self.service.send(verb, index)
        await self.service.wait("settled", count + len(indexes))

    async def expect(self, numbers: Iterable[int]) -> None:
        """Checks all that the callback has received so far."""
        wanted = list(map(str, numbers))
        got = await self.service.wait("held", len(wanted))
        check(got == wanted, f"{self.path} receives {wanted}, not {got}")

    async def wait_inbox(self, count: int) -> None:
        def read() -> int:
            node = self.cluster.nodes.named(self.service.node())
            shown = self.cluster.mesh.json(node, "session", "get", self.service.session())
            return int(shown.get("inbox_messages", 0))

        await until(lambda: read() == count, f"{count} messages in the inbox of {self.path}")


async def hold_through(cluster: Testbed, event: str) -> None:
    """Durable sessions acknowledge before, during and after an absence. Their successors receive
    exactly the rest."""
    other, old = await cluster.start(), await cluster.start()
    publisher, consumers = await cluster.client(other, retry=True), []
    with Proxy(old.web) as proxy:
        for level in (1, 2):
            path = f"level{level}"
            service = await cluster.service(f"ws://{proxy.address}", SERVICE_NAME=path)
            consumers.append(await Consumer(cluster, service, path, level).subscribe())
        for each in consumers:
            await each.emit(publisher, range(6))
            await each.expect(range(6))
            await each.settle("ack", 4, 1)
            await each.wait_inbox(4)
            await each.emit(publisher, [6])  # the replica gets it after those acknowledgements
            await each.expect(range(7))
        if event != "cut":
            proxy.target = "127.0.0.1", other.port("web")
        if event == "drain":
            await cluster.stop(old)
        else:
            proxy.refused.add("127.0.0.1")
            if event == "kill":
                old.kill()
            proxy.cut_all()
        for each in consumers:
            await each.service.wait("lost")
            await each.settle("ack", 3)
        proxy.refused.clear()
        for each in consumers:
            await each.service.wait("open", 2)
            await each.emit(publisher, [7])
            await each.expect(range(8))
            await each.settle("ack", 7, 0, 0, 4, 6)
            await each.settle("nack", 0)
            await each.wait_inbox(2)
            each.service.process.kill()
            each.service = await cluster.service(other.address, SERVICE_NAME=each.path)
            await each.subscribe()
            await each.emit(publisher, [8])
            await each.expect([2, 5, 8])
            each.service.process.kill()
    await publisher.close()
    # A drain would wait for a node that takes the durable sessions.
    for node in cluster.nodes.live():
        node.kill()


@scenario
async def messages_are_held_through_a_reconnection(cluster: Testbed) -> None:
    await hold_through(cluster, "cut")


@scenario
async def messages_are_held_through_a_drain(cluster: Testbed) -> None:
    await hold_through(cluster, "drain")


@scenario
async def messages_are_held_through_a_crash(cluster: Testbed) -> None:
    await hold_through(cluster, "kill")


@scenario
async def an_old_acknowledgement_does_not_apply_to_a_new_inbox(cluster: Testbed) -> None:
    """A session without a name gets the same positions again at its next node."""
    new = await cluster.start()
    publisher = await cluster.client(new, retry=True)
    for event in ("terminate", "kill"):
        old = await cluster.start()
        with Proxy(old.web) as proxy:
            service = await cluster.service(f"ws://{proxy.address}")
            consumer = await Consumer(cluster, service, event).subscribe()
            await consumer.emit(publisher, range(3))
            await consumer.expect(range(3))
            proxy.target = "127.0.0.1", new.port("web")
            getattr(old.process, event)()
            await service.wait("open", 2)
            if event == "terminate":
                await consumer.settle("ack", 1, 2, 0)
            await asyncio.to_thread(old.process.wait)
            await until(lambda: cluster.mesh.members(new)[old.node_name] in ("left", "dead"),
                        "the old node is gone")
            service.send("set", "barrier")  # it follows the renewed subscription
            await service.wait("set")
            await consumer.emit(publisher, range(3, 7))
            await consumer.expect(range(7))
            await consumer.settle("ack", 2, 0, 1, 6)
            await consumer.wait_inbox(3)
            service.process.kill()


@scenario
async def a_group_takes_back_held_messages_after_an_unsubscribe(cluster: Testbed) -> None:
    node = await cluster.start()
    first, second = [Consumer(cluster, await cluster.service(node.address), "jobs") for _ in "12"]
    await first.subscribe("workers")
    await first.emit(await cluster.client(node), range(3))
    await first.expect(range(3))
    await second.subscribe("workers")
    await first.settle("ack", 1)
    await first.wait_inbox(2)
    first.service.send("drop", "jobs", "workers")
    await second.expect([0, 2])
    await first.wait_inbox(0)
    await first.settle("ack", 0)


@scenario
async def the_last_attempt_leads_to_a_dead_letter(cluster: Testbed) -> None:
    """The service's first dead letter callback fails."""
    node = await cluster.start()
    service = await cluster.service(node.address)
    consumer = await Consumer(cluster, service, "jobs", 2).subscribe(attempts=2)
    await consumer.emit(await cluster.client(node), [7])
    await consumer.expect([7])
    await consumer.settle("nack", 0, 0)
    await consumer.expect([7, 7])
    await consumer.settle("ack", 0)  # that attempt is over
    await consumer.settle("nack", 1)
    got = await service.wait("dead", 2)
    check(got == ["7 1", "7 1"], f"it is called again, with the last attempt's error: {got}")
    await consumer.wait_inbox(0)
    await consumer.expect([7, 7])


@scenario
async def failed_messages_block_others_only_without_a_limit(cluster: Testbed) -> None:
    node = await cluster.start()
    publisher, services = await cluster.client(node), []
    for attempts in (0, 1):
        services.append(await cluster.service(node.address))
        consumer = await Consumer(cluster, services[-1], "jobs").subscribe(attempts=attempts)
    blocked, limited = services
    await consumer.emit(publisher, [-1] * WINDOW + [1])
    await consumer.expect([1])
    await until(lambda: OPTION in blocked.process.log(), "the log names the option")
    await limited.wait("dead", WINDOW + 1)
    check(not blocked.events("held"), "the blockage is real")
    check(blocked.process.log().count(OPTION) == 1, "it is logged once")
    check(OPTION not in limited.process.log(), "nothing is logged with a limit")


if __name__ == "__main__":
    run_tests([messages_are_held_through_a_reconnection, messages_are_held_through_a_drain,
               messages_are_held_through_a_crash,
               an_old_acknowledgement_does_not_apply_to_a_new_inbox,
               a_group_takes_back_held_messages_after_an_unsubscribe,
               the_last_attempt_leads_to_a_dead_letter,
               failed_messages_block_others_only_without_a_limit])
