"""tracing.py - weftctl trace and topic top, the statistics of sessions, and the log's clients."""

import os

from _mesh import BIN, check, run_tests, wait_until
from _mqtt import V3, V5, Client, Will, connect
from _traced_plant import DEVICE, device, listed, open_plant, rows, wait_event


def a_trace_follows_a_client_that_connects_later(mesh):
    a, b = open_plant(mesh, **{"log.connections": True})
    client, by_filter, topic, address = (mesh.ctl_stream(a, "trace", *words) for words in (
        ("--client", "pump"), ("-f", "$Name matches 'pu.*'"), ("--topic", "plant/#"),
        ("--address", "127.0.0.1", "--no-payloads")))
    writer, pump = device(a, "writer"), device(b, "pump", "plant/+")
    writer.publish("plant/command", b"start")
    pump.message()
    pump.publish("office/door")
    pump.close()
    for stream in (client, by_filter):
        wait_event(stream, event="disconnected", reason="connection_lost", node="b")
        events = [row["event"] for row in rows(stream.out())]
        check(events == ["connected", "subscribe", "deliver", "ack", "publish", "publish_refused",
                         "disconnected"], f"{events}")
    wait_event(topic, event="publish", name="writer", node="a", payload="start", qos=1)
    wait_event(topic, event="ack", name="pump", path="plant/command")
    check("payload" not in wait_event(address, event="deliver", bytes=5), "--no-payloads")
    check("office" not in topic.out(), "other paths are left out")
    b.wait_log(r"client-connected state=new .* principal=device name=pump address=127.0.0.1")
    b.wait_log(r"client-disconnected reason=connection_lost .* name=pump ")

    readers = [device(b, f"r{i}") for i in range(3)]  # they share one frame
    for reader in readers:
        reader.subscribe("plant/all", 0)
    writer.publish("plant/all", b"\xff" * 999, 0)
    for i in range(3):
        wait_event(topic, event="deliver", name=f"r{i}", bytes=999, encoding="base64")

    small = device(b, "pump", "plant/+", version=V5, packet_max=200)
    writer.publish("plant/large", b"x" * 300)
    wait_event(client, event="dropped", reason="too_large", path="plant/large")
    small.disconnect()
    device(b, "pump", version=V5, keepalive=1).wait_closed()
    wait_event(client, event="disconnected", reason="keepalive_timeout")
    (broken := device(b, "pump")).send(b"\xc1\0")
    broken.wait_closed()
    wait_event(client, event="disconnected", reason="invalid_message")

    for stream in (client, by_filter, topic, address):
        check("s3cret" not in stream.out(), "no credentials")
        stream.kill()
    wait_until(lambda: mesh.counters(b)["traces_ended"] >= 4, "the traces end with their callers")


def refusals_name_each_client_but_no_password(mesh):
    a, b = open_plant(mesh, **{"auth.chain": ["anonymous", "handler:gate"]})
    mesh.ctl_stream(b, "handler", "auth", "gate", "--deny")
    stream = mesh.ctl_stream(a, "trace", "--client", "quiet")
    for name in ["noisy"] * 30 + ["quiet"]:
        check(Client(b, V3).login(name, user="hunter2", password=b"s3cret").code == 5, "denied")
    wait_event(stream, event="login_refused", principal="?", reason="denied")
    b.wait_log(r"login-denied .* name=quiet")
    check(b.log().count("name=noisy") == 20, "the noisy client is limited")
    past = listed(mesh, a, "trace", "--past")
    check([(row["name"], row["count"]) for row in past] == [("noisy", 30), ("quiet", 1)], f"{past}")
    mesh.ctl(a, "trace", "--past", "-f", "$Principal is 'hunter2'", code=3)
    check("hunter2" not in b.log() + stream.out(), "an unknown user name could be a password")
    check("client-connected" not in a.log(), "log.connections is off")


def payloads_need_the_permission_to_read(mesh):
    a, b = open_plant(mesh, permissions={
        "operator": ["trace", "view_session", "view_mesh"], "*": [*DEVICE, "update:vault/**"]})
    stream = mesh.ctl_stream(a, "trace")
    for node, path in ((a, "vault/a"), (b, "vault/b"), (b, "plant/b")):
        client = device(node, path, will=Will(path, b"last"))
        client.publish(path, b"text")
        event = wait_event(stream, event="publish", path=path)
        will = mesh.json(a, "session", "get", event["session"])["will"]
        expected = ("text", "last") if path == "plant/b" else (None, None)
        check((event.get("payload"), will.get("payload")) == expected, f"{event} {will}")
    for words in (["trace"], ["trace", "--past"], ["topic", "top"], ["topic", "subscribers", "a"]):
        check("ACCESS_DENIED" in mesh.ctl(a, "--user", "eve", *words, code=1)[1], f"{words}")


def a_search_never_misses_in_silence(mesh):
    [a] = open_plant(mesh, 1, permissions={"operator": ["*"], "*": [*DEVICE, "view_stats"]})
    pump = device(a, "my pump", "$SYS/#", "plant/+")
    for i in range(12):
        pump.publish(f"office/{i}")
    check('name="my pump"' in mesh.ctl(a, "trace", "--past", "--topic", "office/11")[0],
          "refusals whose paths were not kept are shown")
    for path, verdict in (("$SYS/broker/uptime", "receives"), ("plant/b*", "receives"),
                          ("$SYS/brokers/a/clients/x/connected", "view_session")):
        check(verdict in mesh.ctl(a, "topic", "subscribers", path)[0], path)
    pump.publish("$SYS/x")  # the front end refuses it
    wait_until(lambda: listed(mesh, a, "session", "ls", "-f", "has $Name")[0]["received"] == 13,
               "refused publishes are counted")
    for address in ("localhost", "127.0.0.0/8", "::ffff:127.0.0.1", "127.0"):
        mesh.ctl(a, "trace", "--past", "--address", address, code=1)
    for selector in ("a/#/b", "a/*", "a/**/b"):
        mesh.ctl(a, "trace", "--past", "--topic", selector, code=1)
    mesh.ctl(a, "trace", "--client", "x" * 300, code=2)
    (confused := Client(a)).send(b"\x16\x03\x01\x02\x00")
    confused.wait_closed()
    a.wait_log("login-refused .*TLS")


def listings_sort_by_statistics(mesh):
    a, b = open_plant(mesh, **{"sessions.inbox_messages": 16})
    mesh.ctl(a, "grant", "set", "device", "line=7,9")
    held = [device(node, f"idle{node.node_name}") for node in (a, b)]
    device(b, "away", "plant/x", "$share/g/plant/y", persistent=True, keepalive=60).disconnect()
    held += [device(b, "deaf", "plant/z", acknowledges=False), reader := device(b, "reader")]
    reader.subscribe("plant/x", 0)
    writer = device(b, "writer")
    writer.publish_many([("plant/z", b"z")] * 3 + [("plant/x", b"x")] * 40)
    for _ in range(40):
        reader.message()

    def first(key):
        return listed(mesh, a, "session", "ls", "-f", "has $Name", "--sort", key, "--limit", "1")[0]

    for key, name, members in (
            ("$Received", "writer", {"received": 43}), ("$Sent", "reader", {"sent": 40}),
            ("$Calls", "writer", {}), ("$InFlight", "deaf", {"in_flight": 3, "sent": 3}),
            ("$DisconnectReason", "away", {"disconnect_reason": "closed_by_client"}),
            ("$Dropped", "away", {"dropped": 24})):
        row = first(key)
        check(row["properties"]["$Name"] == name and members.items() <= row.items(), f"{row}")
    wait_until(lambda: held[1].ping() or first("$LastActivity")["properties"]["$Name"] == "idleb",
               "a ping is activity")
    wait_until(lambda: mesh.json(a, "session", "get", row["id"])["oldest_ms"] >= 1000, "it ages")
    table = mesh.ctl(a, "session", "get", row["id"])[0]
    for text in ("plant/y: QoS 1, group g", "60 s", "line=9", "$Dropped", "oldest queued"):
        check(text in table, f"{text} in {table}")
    heading = mesh.ctl(a, "-o", "csv", "session", "ls")[0].split()[0]
    check(heading.endswith("lag_ms,$Principal,$ClientType,$ClientIP"), heading)
    wait_until(lambda: mesh.counters(b)["emit_drop_age_seconds"], "the dashboard learns of drops")


def top_adds_up_the_nodes(mesh):
    a, b = open_plant(mesh)
    loud, other = connect(b, "loud"), connect(a, "other")
    top = mesh.run("top", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-o", "jsonl", "topic",
                           "top", "--sample", "2s", "--limit", "2"])

    def publish():
        loud.publish_many([("/both", b"xx"), ("rare", b"x"), ("/both", b"xx")] * 9)
        other.publish("/both", b"xx")
        return top.process.poll() is not None

    wait_until(publish, "the sample ends")
    found = rows(top.out())
    check([row.get("path") or row["name"] for row in found] == ["#e/both", "rare", "loud", "other"],
          f"{found}")
    counts = [row["count"] for row in found]
    check(sum(counts[:2]) == sum(counts[2:]) and found[0]["bytes"] == 2 * counts[0], f"{found}")


run_tests([a_trace_follows_a_client_that_connects_later, refusals_name_each_client_but_no_password,
           payloads_need_the_permission_to_read, listings_sort_by_statistics,
           a_search_never_misses_in_silence, top_adds_up_the_nodes])
