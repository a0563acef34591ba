"""A Flask application with one weft.SyncClient, under each kind of gunicorn's workers."""

import importlib.util
import os
import re
import signal
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from _mesh import LIMIT_S, SOURCE, Skipped, check, run_tests, wait_until

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402

APPLICATION = """
import asyncio, os, flask, weft

app = flask.Flask(__name__)
client = weft.SyncClient(os.environ["SERVERS"], timeout=60)
client.set("loaded", os.getpid())  # with --preload, the master has a session when it forks

@app.get("/together")
def together():
    assert asyncio._get_running_loop() is None  # Django would refuse to query its database
    return client.request("together")

@app.get("/stream")
def stream():
    stop = client.handle("own", lambda _: iter(client.request("pieces")), direct=True)
    response = flask.Response(client.stream("own", to=client.session))
    response.call_on_close(stop)
    return response
"""


def serve(mesh, calls, *words, prelude=""):
    """Makes as many calls as the workers can serve at once. Their handler waits for all of them."""
    for module in "gunicorn", "flask", "gevent":
        if importlib.util.find_spec(module) is None:
            raise Skipped(f"python3-{module} is not installed")
    node = mesh.start("a")
    mesh.wait_ready(node)
    with open(os.path.join(mesh.folder, "shop.py"), "w", encoding="utf-8") as file:
        file.write(prelude + APPLICATION)
    together = threading.Barrier(calls, timeout=LIMIT_S)
    with weft.SyncClient(node.clients) as client, ThreadPoolExecutor(calls) as pool:
        client.handle("together", lambda request: (together.wait(), str(request.sender))[1])
        client.handle("pieces", lambda _: ["a", "b"])
        server = mesh.run(
            "gunicorn", [sys.executable, "-B", "-m", "gunicorn", "-b", "127.0.0.1:0", "-t", "0",
                         *words, "shop:app"], cwd=mesh.folder,
            env=dict(os.environ, PYTHONPATH=os.path.join(SOURCE, "python"),
                     SERVERS=node.clients.replace("127.0.0.1", "localhost")))
        url = server.wait_log(r"Listening at: (\S+)")[1]

        def get(path):
            with urllib.request.urlopen(url + path, timeout=LIMIT_S) as response:
                return response.read().decode()

        senders = set(pool.map(get, ["/together"] * calls))
        check(get("/stream") == "ab", "a worker streams from its own handler")
        server.signal(signal.SIGTERM)
        check(server.wait_exit() == 0, server.log())
        # gunicorn and gevent have tracebacks of their own in some versions.
        check(not re.search("/weft/|destroyed|ERROR|confirmed", server.log()), server.log())
        wait_until(lambda: len(client.list_sessions().rows) == 1, "all its sessions are closed")
    return senders


def preloaded_workers_have_their_own_sessions(mesh):
    check(len(serve(mesh, 2, "--preload", "-w", "2")) == 2, "two sessions")


def threads_share_one(mesh):
    check(len(serve(mesh, 4, "--preload", "--threads", "4")) == 1, "one session")


def greenlets_wait_side_by_side(mesh):
    check(len(serve(mesh, 4, "-k", "gevent")) == 1, "one session")


def also_if_gevent_patches_after_the_fork(mesh):
    serve(mesh, 4, "--preload", "-k", "gevent")


def and_before_it(mesh):
    serve(mesh, 4, "--preload", "-k", "gevent",
          prelude="import gevent.monkey; gevent.monkey.patch_all()")


if __name__ == "__main__":
    run_tests([preloaded_workers_have_their_own_sessions, threads_share_one,
               greenlets_wait_side_by_side, also_if_gevent_patches_after_the_fork, and_before_it],
              needs=["python3"])
