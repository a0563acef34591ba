"""$SYS has EMQX's client events for the whole cluster, and mosquitto's statistics of a node."""

import json
import os

from _mesh import check, run_tests, wait_until
from _mqtt import V3, cluster, connect, remaining_messages, resume
from _web import ask

EVENTS = "$SYS/brokers/+/clients/+/+"


def expect_event(watcher, topic, **fields):
    got = watcher.message()
    event = json.loads(got.payload)
    check(got.topic == "$SYS/brokers/" + topic and fields.items() <= event.items(), f"{got}")


def each_connection_causes_two_events(mesh):
    a, b = cluster(mesh, 2)
    watcher = connect(a, "watcher", persistent=True)
    watcher.subscribe("$SYS/brokers/b/clients/#")
    disconnect = "session", "disconnect", "-f", "$Name is 'pump'", "--yes"
    for reason, end in (("kicked", lambda client: mesh.ctl(a, *disconnect)),
                        ("normal", lambda client: client.disconnect()),
                        ("tcp_closed", lambda client: client.close())):
        device = connect(b, "pump", V3, persistent=True)
        expect_event(watcher, "b/clients/pump/connected", clientid="pump", proto_ver=4,
                     proto_name="MQTT", ipaddress="127.0.0.1", clean_start=False)
        end(device)
        expect_event(watcher, "b/clients/pump/disconnected", reason=reason)
    watcher.disconnect()
    name, level = 'a/+#*"\\é', 'b/clients/a%2F%2B%23%2A"\\é'
    clients = [connect(b, name), connect(b, name), connect(b, "/" * 256)]
    watcher = resume(a, "watcher")
    expect_event(watcher, level + "/connected", clientid=name)
    expect_event(watcher, level + "/disconnected", reason="takenover")
    expect_event(watcher, level + "/connected", proto_ver=5)
    expect_event(watcher, f"b/clients/{'%2F' * 84}/connected", clientid="/" * 256)
    clients.append(resume(a, "pump"))
    check(not remaining_messages(watcher, clients[-1]), "moving an offline session is no event")


def events_need_view_session_and_cannot_be_forged(mesh):
    path = os.path.join(mesh.folder, "weft.json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "allow"], "anonymous_roles": ["operator"]},
                   "permissions": {"operator": ["view_session"],
                                   "*": ["view_mesh", "read:**", "update:**", "modify:**"]}}, file)
    [a] = cluster(mesh, 1, "--config", path)
    readers = [connect(a, user="reader") for _ in range(10)]  # enough to be served in batches
    for reader in readers:
        codes = reader.try_subscribe([(EVENTS, 0), ("$share/g/" + EVENTS, 0),
                                      ("$SYS/+/+/clients/#", 0)])
        check(codes == [0x80, 0x80, 0], f"read_topic is not enough: {codes}")
    watcher = connect(a)
    watcher.subscribe("$share/g/" + EVENTS)
    watcher.subscribe(EVENTS)
    forged = "$SYS/brokers/a/clients/x/connected"
    native = mesh.ctl_stream(a, "topic", "sub", EVENTS, "--emitted", "--delivery", "1")
    away = connect(a, "away", persistent=True)
    away.subscribe("$SYS/brokers/+/clients/+/connected")
    away.disconnect()
    for _ in range(4):
        watcher.message()
    mesh.ctl(a, "topic", "set", forged, '"stored"')
    for level in "01":
        mesh.ctl(a, "topic", "emit", forged, f'"level {level}"', "--delivery", level)
    device = connect(a, "pump", user="ada")
    for _ in range(2):
        expect_event(watcher, "a/clients/pump/connected", username="ada")
    check(not any(remaining_messages(reader, device) for reader in readers), "others get nothing")
    expect_event(resume(a, "away"), "a/clients/pump/connected")
    mesh.ctl(a, "topic", "emit", forged, '"last"', "--delivery", "1")
    wait_until(lambda: "last" in native.out(), "native clients use the path as any other")
    check(all(text in native.out() for text in ("stored", "level 0", "level 1"))
          and "clientid" not in native.out(), f"they get that, and no events: {native.out()}")


def start_with_roles(mesh, anonymous):
    """Users may read and write everything, and anonymous clients have further permissions."""
    path = os.path.join(mesh.folder, "weft.json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "allow"], "anonymous_roles": ["operator"]},
                   "permissions": {"operator": anonymous,
                                   "*": ["view_session", "read:**", "update:**", "modify:**"]}},
                  file)
    return cluster(mesh, 1, "--config", path, "--set", "web.api=true")[0]


def a_refused_filter_delivers_nothing(mesh):
    a = start_with_roles(mesh, ["view_mesh"])
    mesh.ctl(a, "topic", "set", "$SYS/own", '"stored"')
    reader = connect(a, "reader", user="reader", persistent=True)
    check(reader.try_subscribe([("$SYS/#", 1)]) == [0x80], "it lacks view_stats")
    device = connect(a, "pump")
    mesh.ctl(a, "topic", "emit", "$SYS/own", '"live"', "--delivery", "1")
    got = remaining_messages(reader, device)
    check(not got, f"neither values, messages nor events arrive: {got}")
    check(reader.unsubscribe("$SYS/#") == [0x11], "no subscription exists")


def view_stats_suffices_for_any_filter_of_statistics(mesh):
    path = os.path.join(mesh.folder, "weft.json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "allow"], "anonymous_roles": ["operator"]},
                   "permissions": {"operator": ["*"], "*": ["view_stats"]}}, file)
    [a] = cluster(mesh, 1, "--config", path)
    mesh.ctl(a, "topic", "set", "$SYS/own", '"secret"')
    for text in ("$SYS/broker/uptime", "$SYS/+/uptime", "$SYS/#"):
        monitor = connect(a, "monitor", user="monitor", persistent=True, clean=True)
        monitor.subscribe(text)
        mesh.ctl(a, "topic", "emit", "$SYS/own", '"secret"', "--delivery", "1")
        monitor.ping()
        check(monitor.messages and all(got.topic.startswith("$SYS/broker/")
                                       for got in monitor.messages), f"{monitor.messages}")
        check(monitor.unsubscribe(text) == [0], "the session has the subscription")
    check("subscribe-refused" not in a.log(), f"no refusal is logged: {a.log()}")


def statistics_cannot_be_forged(mesh):
    a = start_with_roles(mesh, ["*"])
    path = "$SYS/broker/clients/connected"
    readers = [connect(a) for _ in range(10)]  # enough to be served in batches
    for reader in readers:
        reader.subscribe("$SYS/broker/#", 0)
    readers += [connect(a), connect(a, "away", persistent=True)]
    readers[-2].subscribe("$share/g/" + path)
    readers[-1].subscribe(path)
    readers.pop().disconnect()
    native = mesh.ctl_stream(a, "topic", "sub", path, "--emitted", "--delivery", "1")
    for words in (["set"], ["emit"], ["emit", "--delivery", "1"], ["emit", "--retain"]):
        mesh.ctl(a, "topic", words[0], path, '"forged"', *words[1:])
    mesh.ctl(a, "topic", "publish", "$SYS/broker/uptime", '"forged"')
    for route, target in (("set", path), ("publish", "$SYS/broker/uptime"), ("emit", path)):
        status, text = ask(a, f"/api/{route}", "POST", {"Content-Type": "application/json"},
                           body=json.dumps({"path": target, "value": "forged"}))
        check(status == 200, f"{route}: {text}")
    mesh.ctl_stream(a, "session", "open", "--name", "w", "--will", f"{path}=forged-will").kill()
    wait_until(lambda: "forged-will" in native.out(), "native clients use the path as any other")
    readers += [resume(a, "away"), connect(a)]
    readers[-1].subscribe(path)
    for reader in readers:
        got = remaining_messages(reader, connect(a))
        check(not any(b"forged" in each.payload for each in got), f"only statistics arrive: {got}")


def statistics_have_the_names_of_mosquitto(mesh):
    [a] = cluster(mesh, 1)
    connect(a, "away", persistent=True).disconnect()
    client = connect(a)
    client.publish("t", bytes(5000), retain=True)

    def are_current():
        client.subscribe("$SYS/broker/#", 0)
        client.ping()
        stats = {got.topic[len("$SYS/broker/"):]: got.payload for got in client.messages}
        ones = ("clients/connected", "clients/disconnected", "retained messages/count",
                "subscriptions/count", "publish/messages/received")
        return (all(stats[name] == b"1" for name in ones) and stats["clients/total"] == b"2" and
                int(stats["bytes/received"]) > 5000 and int(stats["heap/current"]) > 0 and
                0 < float(stats["load/publish/received/1min"]) <= 1)
    wait_until(are_current, "the statistics count the clients and the message")


run_tests([each_connection_causes_two_events, events_need_view_session_and_cannot_be_forged,
           a_refused_filter_delivers_nothing, statistics_cannot_be_forged,
           view_stats_suffices_for_any_filter_of_statistics,
           statistics_have_the_names_of_mosquitto])
