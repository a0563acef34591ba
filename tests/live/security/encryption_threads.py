"""A node with CURVE spreads its connections over several threads, and gossip keeps its own."""

import collections
import contextlib
import os
import pathlib
import re
import socket

import _web
from _keys import Keys
from _mesh import BIN, check, run_tests, wait_until

SERIES = re.compile(r'weft_thread_cpu_seconds_total\{thread="(zmq.*)"}')
SHARED = {"zmq", "zmq-gossip"}


def start(mesh, keys, name, threads, **options):
    return _web.start(mesh, name, *keys.words(name), "--set", f"curve.threads={threads}", **options)


def threads_of(node):
    return {found[1]: value for name, value in _web.metrics(node).items()
            if (found := SERIES.match(name))}


def connections_by_thread(node, *others):
    """Counts the connections of each kind in each epoll set. An I/O thread has one such set."""
    kinds = {each.port(kind): kind for each in (node, *others)
             for kind in ("clients", "gossip", "forward")}
    by_inode = {}
    for row in pathlib.Path(f"/proc/{node.pid}/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, state, *rest = row.split()
        if state == "01":  # established
            ports = (int(address.split(":")[1], 16) for address in (local, remote))
            by_inode[int(rest[5])] = next((kinds[port] for port in ports if port in kinds), None)
    sets = []
    for info in pathlib.Path(f"/proc/{node.pid}/fdinfo").iterdir():
        with contextlib.suppress(OSError):  # it was closed meanwhile
            inodes = re.findall(r"^tfd:.* ino:(\w+)", info.read_text(), re.MULTILINE)
            found = (by_inode.get(int(inode, 16)) for inode in inodes)
            sets.append(collections.Counter(filter(None, found)))
    return [counts for counts in sets if counts]


def wait_layout(expected, *nodes):
    wait_until(lambda: sorted(sorted(counts) for counts in connections_by_thread(*nodes)) ==
               expected, f"the threads serve {expected}")


def without_keys_clients_and_peers_share_a_thread(mesh):
    a = _web.start(mesh, "a", "--set", "curve.threads=4")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl_stream(a, "session", "open")
    check(set(threads_of(a)) == SHARED, threads_of(a))
    wait_layout([["clients", "forward"], ["gossip"]], a, b)


def the_default_follows_the_affinity_mask(mesh):
    keys = Keys(mesh, "a", "b")
    cores = sorted(os.sched_getaffinity(0))
    a = start(mesh, keys, "a", 0, preexec_fn=lambda: os.sched_setaffinity(0, cores[:1]))
    check(set(threads_of(a)) == SHARED, threads_of(a))
    if len(cores) >= 2 and not has_small_quota():
        b = start(mesh, keys, "b", 0, preexec_fn=lambda: os.sched_setaffinity(0, cores[:2]))
        check(set(threads_of(b)) == SHARED | {"zmq-peers"}, threads_of(b))


def has_small_quota():
    """Returns whether this container may use at most one core, at the usual period of 100 ms."""
    for name in ("cpu.max", "cpu/cpu.cfs_quota_us"):
        with contextlib.suppress(OSError, ValueError):
            return 0 < int(pathlib.Path("/sys/fs/cgroup", name).read_text().split()[0]) <= 100000
    return False


def clients_peers_and_gossip_have_their_own_threads(mesh):
    keys = Keys(mesh, "a", "b")
    a = start(mesh, keys, "a", 3)
    b = start(mesh, keys, "b", 2, seeds=[a])
    mesh.wait_agreed(a, b)
    for _ in range(6):
        mesh.ctl_stream(a, "session", "open")
    wait_layout([["clients"], ["clients"], ["forward"], ["gossip"]], a, b)
    shares = [counts["clients"] for counts in connections_by_thread(a, b) if "clients" in counts]
    check(min(shares) >= 2, f"each client goes to the thread that has fewer: {shares}")
    check(set(threads_of(a)) == SHARED | {"zmq-2", "zmq-peers"}, threads_of(a))


def large_requests_load_all_threads_and_arrive_intact(mesh):
    keys = Keys(mesh, "a", "b")
    a = start(mesh, keys, "a", 4)
    b = start(mesh, keys, "b", 4, seeds=[a])
    mesh.wait_agreed(a, b)
    bench = mesh.run("bench", [
        os.path.join(BIN, "weftbench"), "req", "-s", f"{a.clients},{b.clients}", "--key",
        keys.secret("ops"), "--server-key", keys.path("peers"), "--route", "remote", "-z", "100000",
        "-c", "8", "-n", "600", "--warmup", "0s", "--timeout", "60s", "--check"])
    check(bench.wait_exit(120) == 0, bench.out() + bench.log())
    threads = threads_of(a)
    check(set(threads) == SHARED | {"zmq-2", "zmq-peers", "zmq-peers-2"}, threads)
    check(threads["zmq"] + threads["zmq-2"] > 0, threads)
    check(threads["zmq-peers"] + threads["zmq-peers-2"] > 0, threads)


def a_connection_may_be_faster_than_the_report_of_it(mesh):
    keys = Keys(mesh, "a")
    env = dict(os.environ, LD_PRELOAD=mesh.library("_slow_listener.c"),
               ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    a = start(mesh, keys, "a", 4, env=env)
    mesh.wait_ready(a)
    for _ in range(4):
        mesh.ctl(a, "-t", "30s", "node", "ls")
    before = _web.metrics(a)
    check(before["weft_frames_routing_id_total"] == before["weft_connections_cut_total"] == 0,
          "no first frame is dropped")
    for _ in range(4):
        socket.create_connection(("127.0.0.1", a.port("clients"))).close()

    def have_all_ended():
        now = _web.metrics(a)
        accepted = now["weft_connections_accepted_total"]
        return accepted >= before["weft_connections_accepted_total"] + 4 and \
            now["weft_connections_closed_total"] == accepted
    wait_until(have_all_ended, "the node has forgotten the connections that ended at once")


_web.need_port()
run_tests([without_keys_clients_and_peers_share_a_thread,  # first, because Keys sets WEFT_KEY
           the_default_follows_the_affinity_mask,
           clients_peers_and_gossip_have_their_own_threads,
           large_requests_load_all_threads_and_arrive_intact,
           a_connection_may_be_faster_than_the_report_of_it])
