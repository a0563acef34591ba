"""On three nodes, one tenant exhausts each resource in turn. Meanwhile another tenant's QoS 1
traffic loses nothing, and its devices log in, subscribe and retain values."""

import asyncio
import concurrent.futures
import threading

import _mqtt
import _tenants
from _mesh import check, run_tests, wait_until
from _python import weft
from _tenants import bob, eve, go_offline, retain, token

NODE_LIMITS = {"sessions.max": 150, "requests.in_flight": 256, "memory.inboxes": "8MiB",
               "memory.subscriptions": "4MiB", "memory.topics": "1MiB",
               "topics.quotas": ["t/+=512KiB"]}


def run_traffic(nodes, has_ended):
    """Publishes through each node in turn to a subscriber on each. Returns the payloads."""
    readers = [bob(node, f"reader-{node.node_name}", persistent=True) for node in nodes]
    writers, sent = [bob(node) for node in nodes], []
    for reader in readers:
        reader.subscribe("t/beta/traffic")
    while not has_ended.wait(0.01) and len(sent) < 4000:
        sent.append(b"%d" % len(sent))
        writers[len(sent) % 3].publish("t/beta/traffic", sent[-1])
        for reader in readers:
            check(reader.message().payload == sent[-1], "each message arrives once and in order")
    return sent


def check_new_device(node, name):
    device = bob(node, name, persistent=True)
    device.subscribe(f"t/beta/{name}/+/+")
    device.subscribe(f"t/beta/{name}/+/a/a/a/a/a/a/a/a/+")
    check(not retain(device, f"t/beta/{name}/status/now", b"x" * 1000), "its value is stored")
    check(device.message().payload == b"x" * 1000, "its message is delivered")
    device.disconnect()


def flood(node):
    clients = [eve(node, user=f"eve{i}") for i in range(3)]
    for client in clients:
        client.send(_mqtt.publish_packet(_mqtt.V5, "t/acme/flood") * 1000)
    for client in clients:
        client.try_publish("t/acme/flood")
        client.disconnect()


async def fill_requests(node):
    async def hang(_):
        await asyncio.Event().wait()

    async with weft.Client(node.clients, credentials=token("eve", "acme")) as noisy, \
            weft.Client(node.clients, credentials=token("bob", "beta")) as quiet:
        await noisy.handle(f"t/acme/{node.node_name}", hang)
        await quiet.handle(f"t/beta/{node.node_name}", lambda request: "served")
        calls = [asyncio.ensure_future(noisy.request(f"t/acme/{node.node_name}", "x"))
                 for _ in range(300)]
        await asyncio.wait(calls[-1:])
        await quiet.request(f"t/beta/{node.node_name}", "x")
        for call in calls:
            call.cancel()
        await asyncio.gather(*calls, return_exceptions=True)


def exhaust_all(mesh, quota, inbox_limit, subscription_limit):
    quota = {"per": "claim.team", "sessions": 100, "calls_per_second": 1000, **quota}
    nodes = _tenants.start(mesh, 3, {**NODE_LIMITS, "quotas": {"member": quota}})
    steps = [  # each with the log line that proves that the limit was reached
        (lambda node: _tenants.fill_inboxes(node, 60, 400000), f"limit={inbox_limit}"),
        (_tenants.fill_shapes, "wildcard shapes"),
        (_tenants.fill_subscriptions, subscription_limit),
        (_tenants.fill_store, "(topics.quotas|path=t/acme/old)"),
        (lambda node: asyncio.run(fill_requests(node)), "share of requests.in_flight"),
        (flood, "calls a second by all sessions"),
        (_tenants.fill_sessions, "quota of sessions")]
    for node in nodes:
        go_offline(bob(node, f"truck-{node.node_name}", persistent=True), "t/beta/traffic")
    has_ended = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        traffic = pool.submit(run_traffic, nodes, has_ended)
        try:
            for number, (exhaust, line) in enumerate(steps):
                list(pool.map(exhaust, nodes))
                for node in nodes:
                    node.wait_log(f"principal=eve.*{line}")
                    check_new_device(node, f"{node.node_name}{number}")
            # A node that was stalled may refuse large replicas until it has evicted messages.
            wait_until(lambda: all(mesh.counters(node)["sessions_unreplicated"] == 0
                                   for node in nodes), "all sessions have replicas")
        finally:
            has_ended.set()
    for node, other in zip(nodes, nodes[1:] + nodes[:1]):
        truck = bob(other, f"truck-{node.node_name}", persistent=True)
        _mqtt.expect_messages(truck, truck, traffic.result())
        check("principal=bob" not in node.log(), f"no limit has touched beta: {node.log()}")


def up_to_its_quotas(mesh):
    exhaust_all(mesh, {"subscriptions": 200, "inbox_bytes": "2MiB"}, "quotas",
                "quota of subscriptions")


def up_to_the_memory_of_the_nodes(mesh):
    exhaust_all(mesh, {}, "memory.inboxes", "memory.subscriptions")


run_tests([up_to_its_quotas, up_to_the_memory_of_the_nodes])
