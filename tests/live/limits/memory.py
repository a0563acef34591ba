"""What a node does when the system gives it no memory. A node that is only short of it may lack it
anywhere, so these are told where they have none."""

import os
import struct

from _mesh import check, run_tests
from _topics import OK, SUBSCRIBE, Party, turn_until, wire

LARGE = "." * 900000
ANY = (1 << 64) - 1  # blocks of every size can be had
FRAMES, CORE = (len(LARGE), ANY), (ANY, len(LARGE))  # who gets no large ones


class Memory:
    """What a node's main thread can't get: blocks from so many bytes on, for frames that leave and
    for the core."""

    def __init__(self, mesh):
        self.path = os.path.join(mesh.folder, "memory")
        with open(self.path, "wb") as file:
            file.write(struct.pack("<QQ", ANY, ANY))
        self.environment = {**os.environ, "LD_PRELOAD": mesh.library("_no_memory.c"),
                            "WEFT_NO_MEMORY": self.path}

    def refuse(self, limits):
        with open(self.path, "r+b") as file:
            file.write(struct.pack("<QQ", *limits))


def start(mesh):
    memory = Memory(mesh)
    node = mesh.start("a", env=memory.environment)
    mesh.wait_ready(node)
    return node, memory


def a_node_without_memory_for_a_frame_ends_with_1(mesh):
    """The core has given the message away, so the frame can't wait."""
    node, memory = start(mesh)
    handler, asker = Party(node), Party(node)
    handler.handle("echo", lambda path, text: text)
    memory.refuse(FRAMES)
    asker.ask(wire.REQUEST, {1: "echo", 2: wire.STRING, 3: 10000}, LARGE.encode())
    check(node.wait_exit() == 1 and " no-memory for=" in node.log(), f"{node.process.returncode}")


class Waiting(Party):
    """Can't be resumed, so its node copies only what must wait. Takes nothing any more once it has
    registered a handler."""

    def send(self, kind, fields=None, *others):
        if kind == wire.HELLO:
            del fields[8]
        super().send(kind, fields, *others)

    def take_nothing(self):
        self.send(wire.GRANT, {1: self.received, 2: 0, 3: 0})
        self.call(wire.PING, {})


def a_node_without_memory_for_a_message_that_must_wait_ends_with_1(mesh):
    node, memory = start(mesh)
    handler, asker = Waiting(node), Party(node)
    handler.handle("echo", lambda path, text: text)
    handler.take_nothing()
    memory.refuse(CORE)
    asker.ask(wire.REQUEST, {1: "echo", 2: wire.STRING, 3: 10000}, LARGE.encode())
    check(node.wait_exit() == 1 and "out of memory while queuing" in node.log(),
          f"{node.process.returncode}")


def a_node_without_memory_for_a_queue_closes_that_session(mesh):
    """It can give back what sessions have not read, and serves the others."""
    node, memory = start(mesh)
    publisher, large, small = (Party(node) for _ in range(3))
    check(publisher.set_now("large", LARGE) == OK, "a large topic is set")
    memory.refuse(CORE)
    large.ask(SUBSCRIBE, {1: "large"})
    try:
        turn_until(lambda: False, "the session is closed", large)
    except wire.Closed as why:
        check("queue_limit_reached" in str(why) and "memory" in str(why), f"it is told why: {why}")
    check(publisher.set_now("small", "1") == OK, "others are served")
    small.subscribe("small")
    turn_until(lambda: "small" in small.heard, "and hear of topics", small)


run_tests([a_node_without_memory_for_a_frame_ends_with_1,
           a_node_without_memory_for_a_message_that_must_wait_ends_with_1,
           a_node_without_memory_for_a_queue_closes_that_session])
