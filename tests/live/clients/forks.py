"""A forked child holds no connection of its parent, so the node notices when that is killed."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

from _keys import Keys
from _mesh import SANITIZE, SOURCE, Mesh, check, run_tests, wait_until
from _web import need_port, start

# Does the same as _forks.c, and forks while its event loop is running or stopped.
PYTHON = [sys.executable, "-Bc", """
import asyncio, os, sys, time
sys.path.insert(0, sys.argv[1])
import weft
server, loop = sys.argv[2:]

def fork():
    return os.fork() or os._exit(time.sleep(120) or 0)

async def serve():
    client = weft.Client(server)
    await client.open()
    return client, loop == "running" and fork()

run = asyncio.new_event_loop().run_until_complete
client, child = run(serve())
child = child or fork()
run(client.members())
print("child", child, file=sys.stderr)
run(client.wait_closed())
""", f"{SOURCE}/python"]


def build(mesh: Mesh) -> list[str]:
    program, library = f"{mesh.folder}/forks", os.path.join(os.environ["WEFT_BUILD"], "lib")
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                    "-I", f"{SOURCE}/client", f"{SOURCE}/tests/live/clients/_forks.c",
                    f"{library}/libweft.so", f"-Wl,-rpath,{library}"], check=True)
    return [program]


def is_connected(server: str) -> bool:
    """Returns whether any process has an established connection to the server's port."""
    port = int(server.rpartition(":")[2])
    return any(f":{port:04X} 01 " in table.read_text() for table in Path("/proc/net").glob("tcp*"))


def kill_parent(mesh: Mesh, program: list[str], server: str, way: str) -> None:
    parent = mesh.run(way, [*program, server, way])
    child = int(parent.wait_log(r"child (\d+)\n")[1])
    try:
        check(is_connected(server), "the parent is connected")
        parent.kill()
        wait_until(lambda: not is_connected(server), f"{way}: the connection to {server} ends")
    finally:
        os.kill(child, signal.SIGKILL)


def c_children_hold_no_connection(mesh: Mesh) -> None:
    node, program = start(mesh, "a"), build(mesh)
    mesh.wait_ready(node)
    for way in ("exec", "stay"):
        for server in (node.clients, f"ws://127.0.0.1:{node.web}"):
            kill_parent(mesh, program, server, way)


def c_children_hold_no_curve_connection(mesh: Mesh) -> None:
    with patch.dict(os.environ):  # Keys exports the keys
        node, program = Keys(mesh, "a").start("a"), build(mesh)
        mesh.wait_ready(node)
        for way in ("exec", "stay"):
            kill_parent(mesh, program, node.clients, way)


def python_children_hold_no_connection(mesh: Mesh) -> None:
    node = start(mesh, "a")
    mesh.wait_ready(node)
    for way in ("running", "stopped"):
        for server in (node.clients, f"ws://127.0.0.1:{node.web}"):
            kill_parent(mesh, PYTHON, server, way)


need_port()
run_tests([c_children_hold_no_connection, c_children_hold_no_curve_connection,
           python_children_hold_no_connection], needs=["python3"])
