"""bursts.py - a burst slows a service down, but neither closes nor deadlocks it. The service and
its peers are on different nodes. The bursts of topics only just exceed the client's window or the
node's queue, unless WEFT_BURSTS=long selects the sizes of tests/live/clients/long_bursts.py."""

import asyncio
import collections
import os
import signal

from _services import LIMIT_S, check, outcomes, run_tests, scenario, until
from _mesh import sized

SCALE, MISSING_TOPICS, FEED_TOPICS = 1, 3000, 13000  # SCALE multiplies the requests
if os.environ.get("WEFT_BURSTS") == "long":
    # Beyond 5,000 notices, half of the handler's queue, the node must defer the others.
    SCALE, MISSING_TOPICS, FEED_TOPICS = sized((3, 8000, 15000), (10, 240000, 300000))
LIMITED = {"OK", "OVERLOADED", "OUTCOME_UNKNOWN"}  # what a full queue makes of a request


async def begin(cluster):
    """Returns a service that handles `work`, the other node, and a client there."""
    near, far = await cluster.start(), await cluster.start()
    service, client = await cluster.service(near.address), await cluster.client(far)
    await service.register("handle", "work")
    await client.request("work", wait=LIMIT_S)
    return service, far, client


async def check_all_alive(cluster, service):
    check(all(client.is_open for client in cluster.clients), "no client was closed")
    await cluster.clients[0].request("work")
    service.check_session_kept()


async def request_at_once(cluster, callers, each, path, value):
    service, far, _ = await begin(cluster)
    clients = [await cluster.client(far) for _ in range(callers * SCALE)]
    got = await outcomes(client.request(path, value) for client in clients for _ in range(each))
    print(" ", got)
    check("OK" in got and set(got) <= ({"OK"} if SCALE == 1 else LIMITED), f"outcomes: {got}")
    await check_all_alive(cluster, service)


@scenario
async def responses_exceed_the_outbox(cluster):
    await request_at_once(cluster, 10, 100, "work/large", 40000)


@scenario
async def a_handler_awaits_calls_beyond_its_window(cluster):
    await request_at_once(cluster, 1, 40, "work/store", bytes(100000))


@scenario
async def responses_exceed_the_callers_queue(cluster):
    service, far, _ = await begin(cluster)
    caller = await cluster.service(far.address)
    caller.send("call", "work/large", 400 * SCALE, 100000)
    got = collections.Counter(await caller.wait("called", 400 * SCALE))
    print(" ", dict(got))
    check(got.total() == 400 * SCALE and "OK" in got and set(got) <= LIMITED, f"outcomes: {got}")
    caller.check_session_kept()
    await check_all_alive(cluster, service)


async def in_batches(numbers, call):
    for at in range(0, len(numbers), 1000):
        await asyncio.gather(*map(call, numbers[at:at + 1000]))


@scenario
async def a_handler_creates_all_missing_topics(cluster):
    service, far, client = await begin(cluster)
    count, created = MISSING_TOPICS, set()
    await service.register("create", "prices")
    await service.register("handle", "later")  # the far node learns of handlers in order
    await client.request("later", wait=LIMIT_S)
    for first in range(0, count, 8000):
        user = await cluster.client(far)
        if first == max(count - 24000, 0):
            service.process.signal(signal.SIGSTOP)
        await in_batches(range(count)[first:first + 8000], lambda i: user.subscribe(
            f"prices/{i}", lambda update: created.add(update.path)))
    service.process.signal(signal.SIGCONT)
    while (before := len(created)) < count:
        await until(lambda: len(created) > before, f"more than {before} of {count} are created")
    await check_all_alive(cluster, service)


async def wait_sum(service, wanted):
    for _ in range(LIMIT_S * 5):
        asked = len(service.events("sum")) + 1
        service.send("sum")
        if (got := int((await service.wait("sum", asked))[-1])) == wanted:
            return
        service.check_session_kept()
        await asyncio.sleep(0.2)
    check(False, f"the subscriber's values add up to {wanted}, not {got}")


@scenario
async def a_subscriber_follows_a_wide_feed_and_its_removal(cluster):
    service, _, client = await begin(cluster)
    count = FEED_TOPICS
    await in_batches(range(count), lambda i: client.set(f"prices/{i}", 1))
    service.send("watch", "prices/**")
    await wait_sum(service, count)
    service.process.signal(signal.SIGSTOP)
    asyncio.get_running_loop().call_later(1, service.process.signal, signal.SIGCONT)
    await in_batches(range(count), lambda i: client.set(f"prices/{i}", 2))
    await wait_sum(service, 2 * count)
    await client.remove("prices/**")
    await wait_sum(service, 0)
    await check_all_alive(cluster, service)


if __name__ == "__main__":
    run_tests([responses_exceed_the_outbox, a_handler_awaits_calls_beyond_its_window,
               responses_exceed_the_callers_queue],
              loads=[a_handler_creates_all_missing_topics,
                     a_subscriber_follows_a_wide_feed_and_its_removal])
