"""Large updates to many browsers: each gets all of them, whole and in order, also beside some that
do not read, and the node takes little memory for it."""

import os
import socket
import struct

from _mesh import check, resident_bytes, run_tests
from _web import in_both_modes, need_port, start
from _websocket import MIB, frame, messages, open_session, wire

READERS, IDLE, TOPICS, ROUNDS = 80, 10, 3, 8
SIZES = (100, 8000, 65000, 70000)  # with each form of a WebSocket message's header
GROWTH_MAX = 40 * MIB if os.environ.get("WEFT_PROFILE") == "release" else 400 * MIB  # ASan keeps


def subscriber(node, room=None):
    sock, _ = open_session(node, room=room)
    sock.send(frame(wire.GRANT, {1: 0, 2: 1 << 30, 3: 1 << 30}))
    sock.send(frame(wire.SUBSCRIBE, {1: "large/**"}, correlation=2))
    return sock


def next_updates(sock, count):
    """So many updates: topic -> values, in their order."""
    heard = {}
    while sum(map(len, heard.values())) < count:
        opcode, data = sock.receive()
        check(opcode == sock.BINARY, f"a message comes: {opcode}")
        for kind, fields, body in messages(data):
            if kind == wire.UPDATE:
                heard.setdefault(fields[1].decode(), []).append(bytes(body))
    return heard


def each_browser_gets_all_of_them(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    publisher = wire.Client(a.clients)
    idle = [subscriber(a, room=4096) for _ in range(IDLE)]
    readers = [subscriber(a) for _ in range(READERS)]
    memory = resident_bytes(a.pid)
    for size in SIZES:
        for turn in range(ROUNDS):
            sent = {f"large/{topic}": f"{size} {turn} {topic} ".ljust(size, "x")
                    for topic in range(TOPICS)}
            for path, value in sent.items():
                publisher.set(path, value)
            for sock in readers:
                heard = next_updates(sock, TOPICS)
                check(heard == {path: [value.encode()] for path, value in sent.items()},
                      f"these, whole, and once: {size} {turn}")
    grown = resident_bytes(a.pid) - memory
    check(grown < GROWTH_MAX, f"memory grew by {grown // MIB} MiB")
    publisher.close()
    for sock in idle + readers:
        sock.close()


DATA_SEGMENTS_IN = 152  # where tcpi_data_segs_in stands in Linux's struct tcp_info


def segments_in(sock):
    """How many pieces the connection's data came in."""
    info = sock.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, DATA_SEGMENTS_IN + 4)
    return struct.unpack_from("=I", info, DATA_SEGMENTS_IN)[0]


def a_large_one_leaves_the_node_at_once(mesh):
    """Small writes would cost a system call and a TCP segment each."""
    a = start(mesh, "a")
    mesh.wait_ready(a)
    publisher, sock = wire.Client(a.clients), subscriber(a)
    sock.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 * MIB)
    publisher.set("large/first", "x")
    next_updates(sock, 1)
    before, updates = segments_in(sock), 10
    for number in range(updates):
        publisher.set("large/first", f"{number}".ljust(60000, "x"))
        next_updates(sock, 1)
    each = (segments_in(sock) - before) / updates
    check(each < 8, f"60,000 bytes came in {each} pieces")
    publisher.close()
    sock.close()


need_port()
run_tests(in_both_modes(each_browser_gets_all_of_them, a_large_one_leaves_the_node_at_once))
