"""weft.testing and its pytest fixtures, as a user's test suite meets them."""

import importlib.util
import os
import sys

from _mesh import SOURCE, Skipped, check, run_tests, wait_until

ENVIRONMENT = dict(os.environ, PYTHONPATH=os.path.join(SOURCE, "python"),
                   PYTHONDONTWRITEBYTECODE="1", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
SUITE = """
import urllib.request
import pytest, weft

@pytest.mark.weft(nodes=2, settings={"mqtt.port": 0, "log": {"level": "warn"}})
def test_cluster(weft_cluster):
    first, second = weft_cluster.nodes
    assert first.mqtt and urllib.request.urlopen(second.http + "/readyz").status == 200
    with weft.SyncClient(second.websocket) as client:
        assert len(client.members()) == 2
    first.kill()
    third = weft_cluster.add_node()
    assert weft_cluster.servers == f"{second.address},{third.address}"

def test_failing(weft_node):
    assert not weft_node.address

@pytest.mark.weft(settings={"requests.timeuot": "1s"})
def test_misspelled(weft_node):
    pass
"""
KILLED = """
import os, sys, time
from weft.testing import Cluster
cluster = Cluster(2)
if os.fork() == 0:  # a child that outlives the test
    os.read(int(sys.argv[1]), 1)
    os._exit(0)
print(*(each.pid for each in (*cluster.nodes, cluster._guard)), flush=True)
time.sleep(300)
"""
UNITTEST = """
import unittest
from weft.testing import Cluster

class Test(unittest.TestCase):
    def test_failing(self):
        self.enterContext(Cluster())
        self.fail()

unittest.main(buffer=True)
"""


def run(mesh, *words, **environment):
    """Returns the output of a Python program that fails."""
    program = mesh.run("python", [sys.executable, *words], env=ENVIRONMENT | environment,
                       cwd=mesh.folder)
    check(program.wait_exit(120) == 1, f"it fails: {program.out()} {program.log()}")
    return program.out() + program.log()


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            return file.read().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def parallel_tests_get_their_nodes_and_failures_their_logs(mesh):
    if importlib.util.find_spec("xdist") is None:
        raise Skipped("python3-pytest-xdist is not installed")
    with open(os.path.join(mesh.folder, "test_suite.py"), "w", encoding="utf-8") as file:
        file.write(SUITE)
    out = run(mesh, "-m", "pytest", "-q", "--strict-markers", "-p", "xdist.plugin", "-n", "2",
              "-p", "weft.pytest_plugin", "test_suite.py", WEFT_EXPECT="5", WEFT_HOST="::1")
    check("1 failed, 1 passed, 1 error" in out, out)
    check(out.count("Logs of weftd") == 1 and "listening clients=127.0.0.1:" in out, out)
    check("did you mean 'requests.timeout'" in out, f"weftd explains the setting: {out}")


def a_killed_test_leaves_nothing(mesh):
    empty = os.path.join(mesh.folder, "empty")
    os.mkdir(empty)
    reader, writer = os.pipe()
    with open(reader), open(writer, "w"):
        program = mesh.run("killed", [sys.executable, "-c", KILLED, str(reader)], cwd=empty,
                           pass_fds=[reader],
                           env=ENVIRONMENT | {"TMPDIR": empty, "XDG_STATE_HOME": empty})
        wait_until(lambda: program.out().endswith("\n"), "its nodes start")
        pids = program.out().split()
        check(all(map(is_running, pids)), "they run")
        program.kill()
        wait_until(lambda: not any(map(is_running, pids)), "its nodes and their guard end")
    check(os.listdir(empty) == [], "no file remains")


def unittest_shows_the_logs(mesh):
    out = run(mesh, "-c", UNITTEST)
    check("FAILED (failures=1)" in out and "node-1: " in out, out)


def a_missing_weftd_is_explained(mesh):
    start = "-c", "import weft.testing; weft.testing.Cluster()"
    out = run(mesh, *start, WEFT_BIN="", PATH=mesh.folder)
    check("weftd was not found: add its directory to PATH, or set WEFT_BIN" in out, out)
    out = run(mesh, *start, WEFT_BIN=mesh.folder)
    check(f"WEFT_BIN is {mesh.folder}, which is not a directory with" in out, out)


if __name__ == "__main__":
    run_tests([parallel_tests_get_their_nodes_and_failures_their_logs, a_killed_test_leaves_nothing,
               unittest_shows_the_logs, a_missing_weftd_is_explained], needs=["python3"])
