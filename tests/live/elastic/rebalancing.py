"""`weftctl node rebalance` and `weftctl session disconnect`."""

import os
import pathlib
import signal

import _mqtt
from _elastic import (ADMINISTRATIVE_ACTION, Elastic, spread_to_a_fourth_node,
                      stall_with_fixed_addresses)
from _mesh import BIN, check, run_tests, wait_until


def clients_and_offline_sessions_spread(mesh):
    spread_to_a_fourth_node(mesh, 240)


def fixed_addresses_stall_the_round(mesh):
    stall_with_fixed_addresses(mesh, 180)


def native_clients_move_and_others_stay(mesh):
    cluster = Elastic(mesh, 1, "rebalance.exclude=$Name is 'pinned'")
    pinned, clean = _mqtt.connect(cluster[0], "pinned", persistent=True), _mqtt.connect(cluster[0])
    clean.subscribe("all", 1)
    mesh.ctl_stream(cluster[0], "reply", "hello", "hi")
    mesh.ctl_stream(cluster[0], "session", "open", "--number", "40")

    def ids():
        return {row["id"] for row in mesh.json(cluster[0], "session", "ls")["sessions"]}
    before = ids() & ids()
    cluster.add(name="n1")
    cluster.wait_agreed()
    result = mesh.json(cluster[0], "node", "rebalance")
    check(result["nodes"][1]["clients"] >= 15 and before <= ids(), f"sessions moved: {result}")
    pinned.ping()
    clean.ping()
    mesh.ctl(cluster[0], "req", "hello", "x")
    check(mesh.json(cluster[0], "node", "rebalance", "--stop")["outcome"] == "idle", "none runs")


def a_round_can_be_stopped(mesh):
    cluster = Elastic(mesh, 1)
    mesh.ctl_stream(cluster[0], "session", "open", "--number", "100")
    cluster.add(name="n1")
    cluster.wait_agreed()
    waiting = mesh.run("weftctl", [os.path.join(BIN, "weftctl"), "-s", cluster[1].clients, "node",
                                   "rebalance", "--rate", "1"])
    wait_until(lambda: cluster.gauges("rebalance_active") == [1, 1], "the round runs")
    mesh.ctl(cluster[1], "node", "rebalance", "--stop")
    check(waiting.wait_exit() == 1 and "stopped" in waiting.log(), "the first command fails")
    cluster[0].wait_log(r" rebalance-finished outcome=stopped")
    invalid = mesh.spawn("invalid", "--set", "rebalance.exclude=tier is")
    check(invalid.wait_exit() == 2 and "rebalance.exclude" in invalid.log(), "filters are checked")


def an_explicit_false_differs_from_no_setting(mesh):
    def read_notes():
        return mesh.ctl(b, "cluster", "status", code=None)[1]

    file = pathlib.Path(mesh.folder, "weft.json")
    file.write_text("{}")
    a = mesh.start("a", "-c", str(file))
    mesh.ctl_stream(a, "session", "open", "--number", "30")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    for count, text in enumerate(('{"rebalance.auto": false}', "{}"), 1):
        file.write_text(text)
        a.signal(signal.SIGHUP)
        wait_until(lambda: a.log().count("changed=rebalance.auto") == count, f"{text} is applied")
        wait_until(lambda: "clients are uneven (on a)" in read_notes(), "the status has a note")
        check(("rebalance.auto is false" in read_notes()) == (count == 1), f"with {text}")


def a_disconnect_keeps_the_session(mesh):
    a, b = Elastic(mesh, 2)
    watcher, writer = _mqtt.connect(a), _mqtt.connect(a)
    watcher.subscribe("wills", 1)
    device = _mqtt.connect(b, "pump", persistent=True, will=_mqtt.Will("wills", b"first"))
    device.subscribe("jobs", 1)
    command = "session", "disconnect", "-f", "$Name is 'pump'", "--yes"
    check(mesh.json(a, *command, "--reason", "why")["applied"] == 1, "it is applied")
    device.expect_closed(ADMINISTRATIVE_ACTION)
    b.wait_log(r" disconnected .*reason=why")
    writer.publish("jobs", b"queued")
    device = _mqtt.resume(a, "pump", will=_mqtt.Will("wills", b"second"))
    check(device.message().payload == b"queued", "the session has continued")
    mesh.ctl(b, *command, "--will")
    _mqtt.expect_messages(watcher, writer, [b"second"])

    native = mesh.ctl_stream(b, "reply", "hello", "hi")
    mesh.ctl(a, "session", "disconnect", native.session)
    check(mesh.counters(b)["sessions_disconnected"] == 1, "its connection has ended")
    wait_until(lambda: mesh.json(a, "session", "get", native.session)["state"] == "active",
               "an unnamed session is resumed")
    mesh.ctl(a, "session", "disconnect", "-f", "all", "--yes")  # spares weftctl itself


run_tests([clients_and_offline_sessions_spread, fixed_addresses_stall_the_round,
           native_clients_move_and_others_stay, a_round_can_be_stopped,
           an_explicit_false_differs_from_no_setting, a_disconnect_keeps_the_session])
