"""Packets in a busy node's socket take effect before a takeover. The takeover waits up to 1 s
for them, and should not need that timeout."""

import itertools
import signal
import time

import _mqtt
from _mesh import Mesh, check, goal, run_tests
from _websocket import WebSocket


def reconnect_during_pauses(mesh: Mesh, *settings: str) -> None:
    a, b = _mqtt.cluster(mesh, 2, *_mqtt.settings(*settings))
    watcher = _mqtt.connect(b)
    watcher.subscribe("status")
    cases = itertools.product((a, b), (False, True), (False, True), (1, 30), (True, False))
    slowest_s = 0.0
    for number, (node, is_persistent, is_web, count, says_goodbye) in enumerate(cases):
        name, payloads = f"pump-{number}", [b"%1000d" % each for each in range(count)]
        old = _mqtt.connect(
            a, name, persistent=is_persistent, will=_mqtt.Will("status"),
            sock=_mqtt.WebSocketStream(WebSocket(a, "/", "mqtt")) if is_web else None)
        a.signal(signal.SIGSTOP)
        old.send(b"".join(_mqtt.publish_packet(_mqtt.V5, "status", each) for each in payloads) +
                 _mqtt.packet(_mqtt.DISCONNECT) * says_goodbye)
        new = _mqtt.Client(node)
        new.send(_mqtt.connect_packet(_mqtt.V5, name, clean=not is_persistent))
        time.sleep(0.05)
        a.signal(signal.SIGCONT)
        resumed = time.monotonic()
        check(new.expect(_mqtt.CONNACK).code == 0, "the device connects again")
        slowest_s = max(slowest_s, time.monotonic() - resumed)
        _mqtt.expect_messages(watcher, new, payloads + [b"offline"] * (not says_goodbye))
    goal(f"slowest takeover with {' '.join(settings)}", slowest_s, "s", at_most=0.9)


def on_the_core_thread(mesh: Mesh) -> None:
    reconnect_during_pauses(mesh, "web.inline=true")


def on_io_threads(mesh: Mesh) -> None:
    reconnect_during_pauses(mesh, "web.threads=2")


run_tests([on_the_core_thread, on_io_threads])
