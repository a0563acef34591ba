"""A node whose budgets are all full, and whose clients on all transports do not read, stays within
the memory that docs/reference/limits.md states."""

import itertools
import os
import re

import _mqtt
from _emit import Session
from _http import Api
from _mesh import SOURCE, check, run_tests, wait_until
from _subscribers import KINDS, MIB, MqttTls, Response, ZeroMq, payload, peak_bytes, start
from _topics import OK, SUBSCRIBE
from _web import metrics

BUDGETS = {"memory.queues": 16 * MIB, "memory.inboxes": 8 * MIB, "memory.hints": MIB,
           "memory.subscriptions": 4 * MIB, "memory.properties": 4 * MIB, "memory.topics": 8 * MIB,
           "memory.history": 8 * MIB, "memory.grants": 2 * MIB, "memory.copies": MIB}
SETTINGS = [f"{name}={size}" for name, size in BUDGETS.items()] + ["web.threads=1"]
PER_KIND = 40
SESSIONS = 160  # whose properties need more than the budget and its overshoot
LARGE, SMALL = 900000, 30000


def stated_bound(counts):
    """counts: by the items of the manual's second table. All rows of both tables are needed."""
    with open(os.path.join(SOURCE, "docs/reference/limits.md")) as file:
        text = file.read().split("## Memory of a node")[1].split("| Situation |")[0]
    factors = dict(re.findall(r"^\| `(memory\.\w+)` \| ([\d.]+) \|", text, re.MULTILINE))
    costs = {item: int(size) << (20 if unit == "M" else 10) for item, size, unit in
             re.findall(r"^\| ([\w ]+) \| (\d+) ([KM])iB \|$", text, re.MULTILINE)}
    check(factors.keys() == BUDGETS.keys() and costs.keys() == counts.keys(), f"{factors} {costs}")
    return sum(float(factors[name]) * size for name, size in BUDGETS.items()) + \
        sum(costs[item] * count for item, count in counts.items())


def fill(budget, add):
    """Calls add with growing numbers until it returns False."""
    check(not all(map(add, range(5000))), f"{budget} fills up")


def park(node, name, path, **options):
    device = _mqtt.connect(node, name, persistent=True, **options)
    device.subscribe(path)
    device.disconnect()


def fill_hints(mesh, node):
    lost = start(mesh, *SETTINGS, "copies.number=0", name="lost", seeds=[node])
    mesh.wait_agreed(node, lost)
    park(lost, "unreachable", "hinted")
    lost.kill()
    wait_until(lambda: mesh.members(node)["lost"] == "dead", "the node is declared dead")
    sender = _mqtt.connect(node)  # its messages become hints after 10 s
    for number in range(1, 61):
        sender.send(_mqtt.publish_packet(_mqtt.V5, "hinted", payload(SMALL), 1, number))
    return sender


def fill_inboxes(node, peer):
    """The node also has the replicas of the peer's inboxes."""
    for host in (peer, node):
        sender = _mqtt.connect(host)
        for i in range(8):
            park(host, f"{host.node_name}{i}", f"inbox/{host.node_name}/{i}")
            for _ in range(80):
                sender.try_publish(f"inbox/{host.node_name}/{i}", payload(SMALL))


def fill_stores(node):
    call, writer = Api(node), Session(node)
    wait_until(lambda: call("keep", selector="history/**", last=10000)[0] == 200, "a rule is set")
    for i in range(400):
        status, result = call("publish", path=f"history/{i % 4}", value=payload(SMALL).decode())
        check(status == 200, f"a message is kept: {result}")
    fill("memory.grants", lambda i: call("grants/set", records=[{
        "principal": f"user{i}", "revision": 1,
        "grants": {"channel": [payload(100).decode() for _ in range(500)]}}])[0] in (200, 504))
    for i in range(4):
        check(writer.set_now(f"stored/{i}", payload(LARGE).decode()) == OK, "a value is stored")
    fill("memory.topics", lambda i: writer.set_now(f"value/{i}", payload(SMALL).decode()) == OK)


def fill_properties(node):
    """Returns the sessions that hold them."""
    call, sessions = Api(node), [Session(node) for _ in range(SESSIONS)]

    def add(number):
        status, result = call("sessions/set", session=sessions[number].session_id(), properties={
            f"key{i}": payload(4000).decode() for i in range(12)})
        return status == 200 and result["applied"] == 1
    fill("the memory for properties", add)
    return sessions


def fill_subscriptions(node):
    sessions = [Session(node) for _ in range(16)]

    def add(i):
        session = sessions[i % len(sessions)]
        numbers = [session.ask(SUBSCRIBE, {1: f"{payload(200).decode()}/+"}) for _ in range(100)]
        return all([session.code(number) == OK for number in numbers])
    fill("memory.subscriptions", add)
    return sessions


def all_budgets_are_full_at_once(mesh):
    node = start(mesh, *SETTINGS)
    hinting = fill_hints(mesh, node)
    peer = start(mesh, *SETTINGS, name="b", seeds=[node])
    readers = [kind(node, "common", f"own/{i}/{kind.__name__}")
               for i in range(PER_KIND) for kind in KINDS]
    sender = _mqtt.connect(node)
    fill_inboxes(node, peer)
    fill_stores(node)
    responses = [Response(node, f"stored/{i % 4}") for i in range(PER_KIND)]
    sessions = fill_properties(peer) + fill_subscriptions(node) + fill_properties(node)
    hinting.expect(_mqtt.PUBACK, 1)
    wait_until(lambda: metrics(node)["weft_hints_dropped_total"] > 0, "memory.hints fills up")
    for _ in range(6):
        sender.publish("common", payload(LARGE))
    for i, kind in itertools.product(range(PER_KIND), KINDS):
        sender.publish(f"own/{i}/{kind.__name__}", payload(LARGE))
    counters = mesh.counters(node)
    for name in ("emit_dropped_inbox", "copies_refused", "queues_given_up"):
        check(counters[name] > 0, f"{name} shows that its budget was full")
    check(counters["history_bytes"] > BUDGETS["memory.history"] * 0.75, "memory.history is full")

    count = {kind: sum(type(each) is kind for each in readers) for kind in (MqttTls, ZeroMq)}
    bound = stated_bound({
        "The process": 1, "Each web thread": 1, "Each peer": 1,
        "Each session in the cluster": len(readers) + len(sessions),
        "Each plain connection": len(readers) + len(responses) - sum(count.values()),
        "Each TLS connection": count[MqttTls], "Each ZeroMQ connection": count[ZeroMq]})
    print(f"  the peak is {peak_bytes(node) / MIB:.0f} MiB, and the bound {bound / MIB:.0f} MiB")
    check(peak_bytes(node) <= bound, "the node stays within the bound")
    node.wait_log("unsent output has used up memory.queues")


run_tests([], loads=[all_budgets_are_full_at_once])
