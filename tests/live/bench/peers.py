"""bench/peers/requests.py, deliveries.py, pools.py, streams.py, capacity.py and libraries.py run:
their programs build, each system answers, the tables have their ratios. Without NATS and Bun, which
a test need not install."""

import json
import os
import socket
import subprocess
import sys

from _mesh import BIN, IS_SANITIZED, SOURCE, check, run_tests

sys.path.append(os.path.join(SOURCE, "bench", "peers"))
from _servers import Program  # noqa: E402


def weft_is_measured_beside_libzmq_by_hand(mesh):
    raw = os.path.join(mesh.folder, "raw.jsonl")
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "requests.py"), "--bin", BIN,
         "--rounds", "2", "--seconds", "0.2", "--systems", "weft,drain,coalesce", "--json", raw,
         "--shapes", "two:64:8,local:64:1,fan:64:1"],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    check(done.returncode == 0, f"it ends well: {done.stdout}{done.stderr}")
    with open(raw) as file:
        runs = [json.loads(line) for line in file]
    check(len(runs) == 2 * (3 + 3 + 2), "two rounds, each system at each shape; no fan by coalesce")
    check(all(run["rate"] > 0 and run["p99_us"] >= run["p50_us"] > 0 and run["nodes_cpu_us"] > 0
              for run in runs), f"each has its figures: {runs}")
    check("| two nodes | 64 | 8 |" in done.stdout and
          "| 1 to 100 subscribers | 64 | 1 |" in done.stdout, f"in a table: {done.stdout}")


def many_sessions_are_measured_over_both_transports(mesh):
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "requests.py"), "--bin", BIN,
         "--rounds", "1", "--seconds", "0.2", "--systems", "weft,websocket", "--json",
         os.path.join(mesh.folder, "raw.jsonl"), "--shapes", "many:64:20"],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    if "was built without a web port" in done.stderr + done.stdout:
        return
    check(done.returncode == 0, f"it ends well: {done.stdout}{done.stderr}")
    check("| bytes | sessions | weft | websocket |" in done.stdout and "| 64 | 20 | " in
          done.stdout, f"in tables of its own: {done.stdout}")


def deliveries_are_compared_between_two_configurations(mesh):
    weftd = os.path.join(BIN, "weftd")
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "deliveries.py"), "--weftd",
         weftd, "--weftd", f"{weftd} web.threads=2", "--no-peers", "--rounds", "1", "--seconds",
         "0.2", "--shapes", "5:8000:10x3:tls,request2"],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    if "was built without a web port" in done.stderr + done.stdout:
        return
    check(done.returncode == 0, f"it succeeds: {done.stdout}{done.stderr}")
    check(done.stderr.count("'deliveries': 30,") == 2, f"5 clients, 2 bursts of 3: {done.stderr}")
    check("| A lone request, p50, us | weft 1 | weft 2 | weft 2 : weft 1 |" in done.stdout and
          "| 5:8000:10x3:tls | " in done.stdout, f"the tables have ratios: {done.stdout}")


def pools_are_compared_between_two_builds(mesh):
    script = [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "pools.py"),
              "--bin", BIN, "--no-peers", "--rounds", "1", "--seconds", "1"]
    builds = ["--weftd", os.path.join(BIN, "weftd")] * 2
    for words, row in ((["cpu", *builds, "--pools", "16", "--in-flight", "8"], "16, random keys |"),
                       (["latency"], "| weft with `concurrency` | ")):
        done = subprocess.run(script + words, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=240, check=False)
        check(done.returncode == 0 and row in done.stdout, f"it prints a table: {done}")


def a_lone_piece_is_timed_beside_a_response(_):
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "streams.py"), "latency",
         "--bin", BIN, "--rounds", "1", "--seconds", "0.2", "--nodes", "2"],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    if "was built without a web port" not in done.stderr + done.stdout:
        check(done.returncode == 0 and "| 2 | " in done.stdout, f"it prints a table: {done}")


def capacity_is_measured_under_a_cpu_limit(mesh):
    chart = os.path.join(mesh.folder, "capacity.svg")
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "capacity.py"), "--bin", BIN,
         "--no-peers", "--nodes", "1,2", "--loads", "requests,logins", "--seconds", "0.3",
         "--percent", "10", "--pipeline", "10", "--svg", chart],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    check(done.returncode == 0 and "| 1 | 2 | Gain from 1 |" in done.stdout and
          "| Logins | weft | " in done.stdout, f"it prints a table: {done}")
    with open(chart) as file:
        check(file.read().count("<circle") == 2, "the chart has a point for each size")


def each_library_sends_requests_and_messages(_):
    libraries = {"js": "JavaScript", "py": "Python"}
    if not IS_SANITIZED:  # the script links libweft without the sanitizers' libraries
        libraries["c"] = "C"
    shapes = [f"{library}:{rest}" for library in libraries
              for rest in ("paths:json:200:4", "among3:bytes:64:10")]
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "libraries.py"), "--bin", BIN,
         "--no-peers", "--rounds", "1", "--seconds", "0.02", "--shapes", ",".join(shapes)],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    if "was built without a web port" in done.stderr + done.stdout:
        return
    check(done.returncode == 0, f"it succeeds: {done}")
    for name in libraries.values():
        check(f"| {name} | Request, new paths | 200 B of JSON | 4 | " in done.stdout and
              f"| {name} | Emit, 3 subscriptions | 64 B | 10 | " in done.stdout,
              f"the table has the rows of {name}: {done.stdout}")


def the_generator_rejects_a_server_that_conflates(mesh):
    """A stand-in for NATS delivers only the second update of a burst."""
    many = Program(mesh.folder, "many", "-lssl", "-lcrypto")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        words = ["nats", listener.getsockname()[1], 1, 64, "1x2", 1, os.getpid()]
        with subprocess.Popen([many.path, *map(str, words)], stderr=subprocess.PIPE,
                              text=True) as generator:
            clients = []
            for _ in ("publisher", "subscriber"):
                clients.append(listener.accept()[0].makefile("rwb", buffering=0))
                check([clients[-1].readline() for _ in range(3)][2] == b"PING\r\n", "it connects")
                clients[-1].write(b"PONG\r\n")
            second = [clients[0].readline() for _ in range(4)][3]
            clients[1].write(b"MSG weft.bench.news 1 64\r\n" + second)
            error = generator.communicate(timeout=60)[1]
    check(generator.returncode == 1 and "skipped" in error, f"the run fails: {error}")


run_tests([weft_is_measured_beside_libzmq_by_hand, many_sessions_are_measured_over_both_transports,
           deliveries_are_compared_between_two_configurations,
           pools_are_compared_between_two_builds, capacity_is_measured_under_a_cpu_limit,
           a_lone_piece_is_timed_beside_a_response, each_library_sends_requests_and_messages,
           the_generator_rejects_a_server_that_conflates])
