"""An idle WebSocket client with a subscription takes about 2,200 bytes of a node's memory."""

import ctypes
import os
import re

from _mesh import Mesh, Skipped, check, run_tests
from _subscribers import start
from _websocket import WebSocket, frame, wait_message, wire

# The second smallest batch counts. A hash table that doubles makes one batch larger, and the next
# one smaller, because that reuses the old table's memory.
BATCHES, BATCH_CLIENTS = 5, 128
# Without those tables, a client takes about 2,000 bytes. A record of rarely used state for every
# session, or for every queue, would add at least 190.
CLIENT_BYTES_MAX = 2100
HELLO = {1: 1, 2: 1}  # not resumable, so the node keeps no message that it has sent
ENVELOPE_BYTES = 8
PR_SET_THP_DISABLE = 41


def anonymous_bytes(pid: int) -> int:
    """Counts pages exactly, unlike /proc/PID/status, and leaves out those of the program."""
    with open(f"/proc/{pid}/smaps_rollup") as file:
        return int(re.findall(r"Anonymous:\s*(\d+)", file.read())[0]) * 1024


def subscribe(sock: WebSocket) -> WebSocket:
    sock.send(frame(wire.HELLO, HELLO, correlation=1))
    wait_message(lambda: sock.receive()[1], wire.WELCOME)
    sock.send(frame(wire.GRANT, {1: 0, 2: 1 << 20, 3: 1 << 31})
              + frame(wire.SUBSCRIBE, {1: "news"}, correlation=2)[ENVELOPE_BYTES:])
    wait_message(lambda: sock.receive()[1], wire.DONE)
    return sock


def an_idle_client_has_no_rarely_used_state(mesh: Mesh) -> None:
    if os.environ.get("WEFT_PROFILE") in ("dev", "tsan") or os.sysconf("SC_PAGE_SIZE") != 4096:
        raise Skipped("the figure applies to glibc's allocator and pages of 4 KiB")
    ctypes.CDLL(None).prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)  # the node inherits it
    node = start(mesh, "web.threads=1")
    clients: list[WebSocket] = []
    growths = []
    for _ in range(BATCHES):
        before = anonymous_bytes(node.pid)
        clients += [subscribe(WebSocket(node)) for _ in range(BATCH_CLIENTS)]
        growths.append((anonymous_bytes(node.pid) - before) // BATCH_CLIENTS)
    each = sorted(growths)[1]
    print(f"bytes per client: {growths}")
    check(each <= CLIENT_BYTES_MAX, f"a client takes at most {CLIENT_BYTES_MAX} bytes, not {each}")
    for client in clients:
        client.close()


run_tests([], loads=[an_idle_client_has_no_rarely_used_state])
