"""_load_faults.py - runs weftbench, and plants faults in its traffic with a proxy."""

import contextlib
import json
import os
import subprocess
import threading

import zmq
from _mesh import BIN, check
from _python import weft

wire, Kind = weft.wire, weft.numbers.Kind


def run(words, code=0):
    done = subprocess.run([os.path.join(BIN, "weftbench"), *words.split()], capture_output=True,
                          text=True, timeout=240, check=False)
    check(done.returncode == code, f"{words} exits with {code}: {done}")
    return done


def measure(words, code=0):
    return json.loads(run(f"{words} --json -", code).stdout)


def edit_frame(frame, edit):
    messages = [each for message in wire.messages(frame) for each in edit(message)]
    return frame[:len(wire.ENVELOPE)] + b"".join(
        wire.message(each.kind, each.fields, each.body, each.correlation, each.flags)
        for each in messages) if messages else None


def relay(router, node, to_node, to_client, stop):
    dealers, poller = {}, zmq.Poller()
    poller.register(router, zmq.POLLIN)
    while not stop.is_set():
        ready = dict(poller.poll(50))
        if router in ready:
            client, frame = router.recv_multipart()
            if client not in dealers:
                dealers[client] = router.context.socket(zmq.DEALER)
                dealers[client].connect(f"tcp://{node.clients}")
                poller.register(dealers[client], zmq.POLLIN)
            if frame := edit_frame(frame, to_node):
                dealers[client].send(frame)
        for client, dealer in dealers.items():
            if dealer in ready and (frame := edit_frame(dealer.recv(), to_client)):
                router.send_multipart([client, frame])


def unchanged(message):
    return [message]


@contextlib.contextmanager
def faulty_proxy(node, to_node=unchanged, to_client=unchanged):
    """Yields the proxy's address. Each function returns the messages that replace a message."""
    context, stop = zmq.Context(), threading.Event()
    context.linger = 0
    router = context.socket(zmq.ROUTER)
    port = router.bind_to_random_port("tcp://127.0.0.1")
    thread = threading.Thread(target=relay, args=(router, node, to_node, to_client, stop))
    thread.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        stop.set()
        thread.join()
        context.destroy()


def at(kind, numbers, fault, where=lambda _: True):
    """Applies fault(message, earlier ones) to the messages of a kind that have these numbers."""
    earlier = []

    def edit(message):
        if message.kind != kind or not where(message):
            return [message]
        edited = fault(message, earlier) if len(earlier) in numbers else [message]
        earlier.append(message)
        return edited
    return edit


def corrupt(message, _):
    return [message._replace(body=message.body[:-1] + b"?")]


def change(schema, **fields):
    return lambda message, _: [message._replace(
        fields=wire.encode(schema, {**wire.decode(schema, message.fields), **fields}))]
