"""A node with many offline sessions drains, while other clients exchange QoS 1 messages."""

import os
import signal
import threading
import time
import urllib.request

import _mqtt
from _elastic import Elastic
from _mesh import BIN, check, goal, outlast_cold_start, run_tests, sized, wait_until

SESSIONS = sized(10000, 100000)


def longest_iteration_ms(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{node.web}/metrics") as response:
        return next(1000 * float(line.split()[1]) for line in response
                    if line.startswith(b"weft_loop_turn_longest_cpu"))


def measure(writer, reader, goes_on):
    """Returns the p99 of messages from one node to a durable session on another, in ms."""
    times = []
    while goes_on(times):
        began = time.monotonic()
        writer.publish("probe")
        reader.message()
        times.append(1000 * (time.monotonic() - began))
        time.sleep(0.005)
    return sorted(times)[len(times) * 99 // 100]


def a_large_node_drains(mesh):
    leaving, b, c = cluster = Elastic(mesh, 3, f"sessions.max={2 * SESSIONS}", "drain.limit=5m")
    outlast_cold_start()
    bench = mesh.run("weftbench", [
        os.path.join(BIN, "weftbench"), "fleet", "--hold", "--keep", "--broadcast", "-r", "1",
        "-s", "%s:%d" % leaving.mqtt, "-c", str(SESSIONS), "--connected", "500", "--seed", "1"])
    bench.wait_log("running", 900)
    bench.signal(signal.SIGUSR1)
    bench.wait_log("broadcast 1 was acknowledged", 120)
    bench.kill()
    wait_until(lambda: cluster.gauges("sessions_offline")[0] >= SESSIONS, "all are offline")
    writer, reader = _mqtt.connect(b), _mqtt.connect(c, "reader", persistent=True)
    reader.subscribe("probe", 1)
    idle_ms = measure(writer, reader, lambda times: len(times) < 500)
    longest = list(map(longest_iteration_ms, cluster))
    print(f"  before: p99 {idle_ms:.1f} ms; longest iterations {longest} ms", flush=True)

    def watch():
        try:
            while True:
                longest[0] = longest_iteration_ms(leaving)
                time.sleep(0.2)
        except OSError:
            pass  # it has exited
    threading.Thread(target=watch, daemon=True).start()
    leaving.signal(signal.SIGTERM)
    began = time.monotonic()
    busy_ms = measure(writer, reader, lambda _: leaving.process.poll() is None)
    took_s = time.monotonic() - began
    cluster.stop_and_remove(leaving)
    cluster.wait_agreed()
    check(sum(cluster.gauges("sessions_offline")) >= SESSIONS, "the others host all sessions")
    for number in range(1000, SESSIONS - 1000, 500):
        _mqtt.resume(b, f"wb00000001d{number}").message()
    longest[1:] = map(longest_iteration_ms, cluster)
    print(f"  {leaving.wait_log('drained .*').group()}; p99 {busy_ms:.1f} ms; "
          f"longest iterations {longest} ms", flush=True)
    cluster.kill_and_remove(b, c)
    goal("CPU time of the longest iteration", max(longest), "ms", at_most=50)
    goal(f"drain of {SESSIONS} offline sessions", took_s, "s", at_most=25)


run_tests([a_large_node_drains])
