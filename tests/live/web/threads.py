"""Several web threads: each connection keeps its order, calls of all threads share a session, and
clients that are killed, never read or are sent away disturb no other one."""

import json
import random
import signal
import socket
import struct
import threading

from _mesh import LIMIT_S, check, run_tests, wait_until
from _web import in_both_modes, need_port, request, start
from _websocket import frame, is_alive, messages, open_session, wire

THREADS = 4
WORDS = ["--set", f"web.threads={THREADS}", "--set", "web.api=true", "--set", "drain.limit=5s",
         "--set", "sessions.queue_bytes=2MiB"]
UPDATES, READERS, SLOW, KILLED = 300, 8, 4, 60


def call(node, name, fields, headers=None):
    """(status, answer) of a call over a connection of its own."""
    status, _, text = request(node, f"/api/{name}", "POST", headers, body=json.dumps(fields))
    return status, json.loads(text)


def calls_of_all_threads_share_a_session(mesh):
    a = start(mesh, "a", *WORDS)
    mesh.wait_ready(a)
    first = {"path": "chat/7", "value": "hello"}
    versions = set()
    for number in range(3 * THREADS):
        status, answer = call(a, "publish", first, {"Idempotency-Key": "k"})
        versions.add(answer["version"])
        check(status == 200, f"{answer}")
        check(call(a, "set", {"path": "n", "value": number})[0] == 200, "it is set")
        topics = call(a, "fetch", {"selector": "n"})[1]["topics"]
        check(topics[0]["value"] == number, f"each call sees the one before: {topics}")
    check(len(versions) == 1, f"a repeated call has one answer: {versions}")
    sessions = [row for row in mesh.json(a, "session", "ls", "--keys", "$Environment")["sessions"]
                if "HTTP API" in json.dumps(row)]
    check(len(sessions) == 1, f"{sessions}")


def subscribe(sock, selector):
    sock.send(frame(wire.GRANT, {1: 0, 2: 1 << 30, 3: 1 << 30}))
    sock.send(frame(wire.SUBSCRIBE, {1: selector}, correlation=2))


def read_all(node, faults):
    """Reads until the last update, and notes what came in the wrong order."""
    sock, _ = open_session(node)
    subscribe(sock, "ticks/**")
    last = -1
    while last < UPDATES:
        data = sock.receive()[1]
        if not data:
            faults.append(f"the connection ends after {last}")
            return
        for kind, _, body in messages(data):
            if kind != wire.UPDATE:
                continue
            if int(body) < last:
                faults.append(f"{int(body)} after {last}")
            last = int(body)


def kill_some(nodes):
    """Opens sessions and resets their connections, some with a subscription or half a message."""
    for _ in range(KILLED):
        try:
            sock, _ = open_session(random.choice(nodes))
            subscribe(sock, "flood/**")
            if random.random() < 0.5:
                sock.send(b"WEFT", announced=100000)
            sock.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            sock.file.close()
            sock.sock.close()
        except Exception:  # pylint: disable=broad-except
            pass  # the node is about to stop


def call_some(node, faults):
    for number in range(KILLED):
        if number % 4 == 0:  # nobody waits for the answer
            with socket.create_connection(("127.0.0.1", node.web)) as sock:
                sock.sendall(b"GET /api/events?selector=ticks/** HTTP/1.1\r\nHost: a\r\n\r\n"
                             if number % 8 == 0 else
                             b"POST /api/request HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 29"
                             b'\r\n\r\n{"path":"hello","value":"yes"}'[:-1])
            continue
        status, answer = call(node, "request", {"path": "hello", "value": number})
        if status != 200:
            faults.append(f"{status} {answer}")


def killed_slow_and_moving_clients_disturb_no_other_one(mesh):
    a = start(mesh, "a", *WORDS)
    b = start(mesh, "b", *WORDS, seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl_stream(a, "reply", "hello", "hi")
    slow = [open_session(a, room=4096)[0] for _ in range(SLOW)]
    for sock in slow:
        subscribe(sock, "flood/**")
    moving = [open_session(b)[0] for _ in range(READERS)]
    faults = []
    work = [threading.Thread(target=read_all, args=(a, faults)) for _ in range(READERS)]
    work += [threading.Thread(target=kill_some, args=([a, b],)) for _ in range(2)]
    work += [threading.Thread(target=call_some, args=(a, faults)) for _ in range(2)]
    for thread in work:
        thread.start()
    publisher = wire.Client(a.clients)
    for number in range(UPDATES + 1):
        publisher.set("ticks/a", str(number))
        publisher.set(f"flood/{number % 20}", "x" * 20000)
        if number == UPDATES // 2:
            b.signal(signal.SIGTERM)
    publisher.close()
    for thread in work:
        thread.join(4 * LIMIT_S)
        check(not thread.is_alive(), "all come to their end")
    check(not faults, f"{faults[:5]}")
    check(b.wait_exit() == 0, "the node that was stopped ends well")
    for sock in moving:
        wait_until(lambda: sock.receive()[0] is None, "its clients are told")
    survivor, _ = open_session(a)
    check(is_alive(survivor), "the other node serves")
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "and ends well, with clients that never read")


if __name__ == "__main__":
    need_port()
    run_tests([calls_of_all_threads_share_a_session],
              in_both_modes(killed_slow_and_moving_clients_disturb_no_other_one))
