"""Requests reach MQTT 5 devices on the paths of mqtt.requests, and nothing else does."""

from _responders import (SELECTORS, answer, begin_request, cluster, device, outcome, outcomes,
                         secured, session_of)
import _mqtt
from _mesh import check, run_tests, wait_until

DEVICES = "$Transport is 'mqtt'"


def answers_at_any_qos_complete_a_request(mesh):
    a, b = cluster(mesh)
    meter = _mqtt.connect(b, "meter")
    meter.subscribe("devices/+/rpc", 2, subscription_id=7)
    spy, target = device(b, "spy", "#"), session_of(a, "meter")
    spy.subscribe("$weft/#")
    for qos, node in enumerate((a, b, a)):
        result = begin_request(node, "devices/meter/rpc", session=target, value=[qos])
        got = meter.message()
        check((got.topic, got.payload, got.qos) == ("devices/meter/rpc", b"[%d]" % qos, 0), got)
        check(0 < got.properties["message_expiry"] <= 60, got)
        check(got.properties["subscription_id"] == [7], got)
        answer(meter, got, b"[21.5]", qos, retain=True)
        check(outcome(result.result()) == [21.5], result.result())
    result = begin_request(a, "devices/meter/rpc", session=target)
    answer(meter, meter.message(), user=[("weft-error", "BUSY"), ("weft-message", "é" * 600)])
    error = result.result()["error"]
    check(error["code"] == "REJECTED" and error["message"] == "BUSY: " + "é" * 508, error)
    _mqtt.expect_messages(spy, meter, [])


def every_device_has_a_named_part(mesh):
    a, b = cluster(mesh)
    good, lost = device(b, "good"), device(b, "lost")
    device(b, "away", persistent=True).disconnect()
    unable = [device(b, "old", version=_mqtt.V3), device(a, "deaf", "other"),
              device(b, "shared", "$share/g/rpc/#"), device(b, "small", packet_max=200)]
    wait_until(lambda: mesh.counters(b)["sessions_offline"] == 1, "the session is offline")
    result = begin_request(a, "rpc/status", filter=DEVICES, value="x" * 300)
    answer(good, good.message())
    lost.message()
    lost.close()
    check(outcomes(result) == {
        "good": "done", "lost": "HANDLER_LOST", "away": "OFFLINE", "old": "UNHANDLED",
        "deaf": "UNHANDLED", "shared": "UNHANDLED", "small": "UNHANDLED"}, result.result())
    check(result.result()["isComplete"], result.result())
    error = begin_request(a, "rpc/status", session=session_of(a, "away")).result()["error"]
    check(error["code"] == "OFFLINE" and not error["mayHaveRun"], error)
    for client in (*unable, _mqtt.resume(a, "away")):
        _mqtt.expect_messages(client, good, [])
    silent = begin_request(b, "rpc/status", filter="$Name is 'good'", timeout=2000)
    check(outcomes(silent) == {"good": "TIMEOUT"}, silent.result())
    unlisted = begin_request(a, "other", filter="$Name is 'deaf'")
    check(outcomes(unlisted) == {"deaf": "UNHANDLED"}, unlisted.result())


def only_the_addressed_connection_can_answer(mesh):
    [a] = cluster(mesh, 1)
    meter, thief = device(a, "meter", persistent=True), device(a, "thief")
    result = begin_request(a, "rpc/x", filter=DEVICES)
    first, own = meter.message(), thief.message()
    answer(thief, first, b"stolen")
    mixed = own.properties["correlation"][:16] + first.properties["correlation"][16:]
    thief.publish("$weft/response", b"stolen", correlation=mixed)
    check(meter.try_publish("$weft/response", b"no data") == 0x83, "it needs Correlation Data")
    answer(thief, own, b"own")
    meter.close()
    check(outcomes(result) == {"meter": "HANDLER_LOST", "thief": "own"}, result.result())
    meter = _mqtt.resume(a, "meter")
    result = begin_request(a, "rpc/x", session=session_of(a, "meter"))
    second = meter.message()
    stale = first.properties["correlation"][:16] + second.properties["correlation"][16:]
    meter.publish("$weft/response", b"stale", correlation=stale)
    answer(meter, second)
    check(outcome(result.result()) == "done", result.result())


def permissions_are_those_of_requests(mesh):
    a, keys = secured(mesh)
    meter = device(a, "meter")
    denied = begin_request(a, "rpc/open/x", keys["meter"], filter=DEVICES).result()
    check(outcome(denied) == "DENIED", denied)
    unreadable = begin_request(a, "rpc/secret", keys["admin"], filter=DEVICES)
    check(outcomes(unreadable) == {"meter": "UNHANDLED"}, unreadable.result())
    nameless = begin_request(a, "rpc/open/x", keys["blind"], filter=DEVICES)
    answer(meter, meter.message())
    check(outcomes(nameless) == {None: "done"}, nameless.result())


def nobody_can_pose_as_a_caller(mesh):
    a = _mqtt.start(mesh, "a", *SELECTORS)
    b = _mqtt.start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)
    notes = mesh.ctl(a, "check", "cluster", "--nodes", "2")[1]
    check("mqtt.requests is not set on b" in notes and "mqtt.calls is not set on b" in notes, notes)
    readers = [device(a, "new", receive_max=1), device(a, "old", version=_mqtt.V3),
               device(a, "shared", "$share/g/rpc/#"), device(a, "pushed", "other")]
    mesh.ctl(a, "session", "subscribe", "-f", "$Name is 'pushed'", "rpc/**")
    device(a, "away", persistent=True).disconnect()
    native = mesh.ctl_stream(a, "topic", "sub", "--emitted", "rpc/**")
    for node in (a, b):
        writer = _mqtt.connect(node)
        for qos in range(3):
            writer.publish("rpc/open", qos=qos, retain=qos == 1, response_topic="$weft/response",
                           correlation=bytes(32))
        _mqtt.connect(node, will=_mqtt.Will("rpc/will", b"will-" + node.node_name.encode())).close()
        mesh.ctl(node, "topic", "set", "rpc/set", "x")
        mesh.ctl(node, "topic", "publish", "rpc/published", "x")
    wait_until(lambda: "will-a" in native.out() and "will-b" in native.out(), "both wills")
    for reader in (*readers, _mqtt.resume(a, "away"), device(a, "late")):
        _mqtt.expect_messages(reader, writer, [])
    a.wait_log("mqtt-withheld .*path=rpc/")
    wait_until(lambda: mesh.counters(a)["mqtt_messages_withheld"] > 0, "they are counted")


def selectors_that_match_nothing_are_refused(mesh):
    for number, text in enumerate(("rpc/#", "/rpc/**", "rpc/*", "a/$Principal/**", "a/*{name}")):
        key = ("mqtt.requests", "mqtt.calls")[number % 2]
        node = mesh.spawn(f"n{number}", "--check-config", "--set", f"{key}=ok,{text}")
        check(node.wait_exit() != 0 and f"{key} has '{text}'" in node.log(), node.log())


run_tests([answers_at_any_qos_complete_a_request, every_device_has_a_named_part,
           only_the_addressed_connection_can_answer, permissions_are_those_of_requests,
           nobody_can_pose_as_a_caller, selectors_that_match_nothing_are_refused])
