"""weftbench fleet passes on a cluster that keeps its promises, and notices each kind of loss."""

import json
import os
import signal

import _partitions
from _mesh import BIN, check, outlast_cold_start, run_tests, wait_until
from _mqtt_nodes import PORT, mqtt_cluster

LOSSES = ("sessions_lost", "commands_lost", "broadcasts_lost", "telemetry_lost", "statuses_lost")


def start(mesh, nodes, *words):
    servers = ",".join(f"{node.host}:{PORT}" for node in nodes)
    bench = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), "fleet", "-s", servers, "--hold",
                                   "--interval", "200ms", "--seed", "1", "--json", "-", *words])
    bench.wait_log("running", 60)
    return bench


def broadcast(bench, number):
    bench.signal(signal.SIGUSR1)
    bench.wait_log(f"broadcast {number} was acknowledged")


def finish(bench, code=0):
    bench.signal(signal.SIGINT)
    check(bench.wait_exit(90) == code, f"it exits with {code}: {bench.out()}{bench.log()}")
    return json.loads(bench.out())["fleet"]


def a_fleet_survives_a_crash_and_removes_itself(mesh):
    nodes = mqtt_cluster(mesh, 3)
    outlast_cold_start()
    bench = start(mesh, nodes, "-c", "301", "--connected", "41", "--procs", "2", "--broadcast")
    broadcast(bench, 1)
    nodes[0].kill()
    broadcast(bench, 2)
    fleet = finish(bench)
    check(fleet["checked"] == 301 and fleet["connections_lost"] > 0 and fleet["telemetry"] > 0,
          f"all devices were checked: {fleet}")
    wait_until(lambda: mesh.json(nodes[1], "session", "ls", "-f", "has $Name",
                                 code=None)["total"] == 0, "no session is left")


def lost_sessions_messages_and_statuses_are_counted(mesh):
    nodes = mqtt_cluster(mesh, 1)
    bench = start(mesh, nodes, "-c", "90", "--connected", "5", "-r", "1", "--broadcast", "--keep",
                  "--mqtt-version", "3.1.1", "--timeout", "5s")
    broadcast(bench, 1)
    mesh.ctl(nodes[0], "session", "close", "-f", "$Name is 'wb00000001d45'", "--yes")
    mesh.ctl(nodes[0], "topic", "rm", "weftbench/00000001-0/46/status")
    fleet = finish(bench, 1)
    check([fleet[name] for name in LOSSES] in ([1, 0, 1, 0, 1], [1, 1, 1, 0, 1]),
          f"one session with its inbox and one status are missing: {fleet}")


def a_refused_login_is_reported_while_it_is_retried(mesh):
    nodes = mqtt_cluster(mesh, 1, "sessions.max=10", "mqtt.silent_close=false")
    bench = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), "fleet", "-c", "30",
                                   "-s", f"{nodes[0].host}:{PORT}", "--timeout", "120s"])
    bench.wait_log("could not log in to .*CONNACK")
    bench.signal(signal.SIGINT)
    check(bench.wait_exit(30) != 0, "the interrupted run fails")


_partitions.enter_own_network()
run_tests([a_fleet_survives_a_crash_and_removes_itself,
           lost_sessions_messages_and_statuses_are_counted,
           a_refused_login_is_reported_while_it_is_retried])
