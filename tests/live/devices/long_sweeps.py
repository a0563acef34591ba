"""One node has so many devices that it visits them in slices. A burst of QoS 0 broadcasts reaches
them and keeps its order, a reload finishes, and the node stops cleanly."""

import os
import signal

import _partitions
from _mesh import BIN, check, goal, outlast_cold_start, run_tests, sized, wait_until
from _mqtt import connect
from _mqtt_nodes import PORT, mqtt_cluster

# A message to over 8,192 connected subscribers is sent in slices.
DEVICES, CONNECTED = sized((12000, 9000), (100000, 12000))
BROADCASTS = 20
EVERYONE = "weftbench/00000001/all"


def longest_ms(mesh, node, phase):
    uptime_s = mesh.counters(node)["uptime_s"]
    wait_until(lambda: mesh.counters(node)["uptime_s"] > uptime_s + 1, "the gauges are updated")
    longest = mesh.counters(node)["longest_turn_cpu_us"] / 1000
    print(f"longest iteration after {phase}: {longest:.1f} ms", flush=True)
    return longest


def broadcast(mesh, node):
    reader, writer = connect(node), connect(node)
    reader.subscribe(EVERYONE)
    reader.subscribe("own")
    # The fleet ignores empty messages. One of its devices may be between two connections.
    expected = mesh.counters(node)["emit_delivered"] + BROADCASTS * (CONNECTED - 1)
    topics = [EVERYONE, "own"] * BROADCASTS
    for topic in topics:
        writer.publish(topic, b"", qos=0)
    check([reader.message().topic for _ in topics] == topics, "messages keep their order")
    wait_until(lambda: mesh.counters(node)["emit_delivered"] >= expected, "all devices get them")


def visiting_all_sessions_stalls_no_node(mesh):
    nodes = mqtt_cluster(mesh, 1, f"sessions.max={2 * DEVICES}")
    node = nodes[0]
    outlast_cold_start()
    bench = mesh.run("weftbench", [
        os.path.join(BIN, "weftbench"), "fleet", "--hold", "--keep", "--broadcast", "--seed", "1",
        "-s", f"{node.host}:{PORT}", "-c", str(DEVICES), "--connected", str(CONNECTED), "-r", "1",
        "--interval", "60m", "--timeout", "120s"])
    bench.wait_log("running", 600)
    longest_ms(mesh, node, "connecting")
    broadcast(mesh, node)
    longest_ms(mesh, node, "the broadcasts")
    node.signal(signal.SIGHUP)
    node.wait_log(" reloaded ")
    longest = longest_ms(mesh, node, "the reload")
    nodes.drain(node)
    bench.kill()
    goal("CPU time of the longest iteration", longest, "ms", at_most=50)


_partitions.enter_own_network()
run_tests([visiting_all_sessions_stalls_no_node])
