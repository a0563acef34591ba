"""`weftbench req --pool` and `nats --pool`, and the options --affinity and --header."""

import contextlib
import itertools
import socketserver
import threading

from _load_faults import Kind, at, corrupt, faulty_proxy, measure, run, wire
from _mesh import check, run_tests

# With a fixed seed, the arrivals are the same in every run.
SHORT = "--seed 1 --warmup 0s --timeout 60s"
SLOW_POOL = f"{SHORT} --pool 3 --jobs 2 --service-time exp:10ms --phases 300:300ms,50:700ms"


def check_phases(report):
    phases = report["pool"]["phases"]
    check(phases[0]["sent"] > phases[1]["sent"] > 0, f"the rate changes: {phases}")
    check(sum(phase["sent"] for phase in phases) == report["sent"], f"they add up: {report}")
    check(all(phase["ideal_p99_us"] > 10_000 for phase in phases), f"jobs take time: {phases}")


def workers_take_their_time_and_are_replaced(mesh):
    servers = ",".join(node.clients for node in mesh.trio())
    for more in "--caller-nodes 1", "--concurrency --route remote":
        report = measure(f"req -s {servers} {SLOW_POOL} --replace 100ms {more}")
        check_phases(report)
        check(report["outcomes"] == {"OK": report["sent"]} and report["pool"]["replaced"] == 3,
              f"no request fails: {report}")
    report = measure(f"req -s {servers} {SHORT} --pool 1 -c 1 --service-time 20ms -r 200 -d 200ms")
    phase = report["pool"]["phases"][0]
    check(phase["p99_us"] >= phase["ideal_p99_us"] > 300_000 and phase["capacity_share"] <= 1,
          f"one worker does one job at a time, so it cannot beat the ideal queue: {phase}")
    table = run(f"req -s {servers} {SHORT} --pool 2 -P 8 -d 300ms").stdout
    check("pool       2 workers x 1 jobs\n" in table, f"a closed loop has a table: {table}")


def a_failing_worker_is_reported(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    report = measure(f"req -s {node.clients} {SHORT} --pool 1 --failing 1:50 -r 100 -d 1s")
    check(min(report["outcomes"].get(name, 0) for name in ("OK", "HANDLER_ERROR")) > 25 and
          report["pool"]["phases"][0]["recovery_s"] > 0.8, f"half of the requests fail: {report}")
    check(len(report["pool"]["failing_shares"]) == 1, f"there is a share for each second: {report}")


def faults_are_found(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    for kind, fault, finding in (
            (Kind.RESPONSE, corrupt, "corrupt"),
            (Kind.REQUEST, lambda message, earlier: [message._replace(body=earlier[-1].body)],
             "duplicate")):
        with faulty_proxy(node, to_client=at(kind, range(1, 1000, 2), fault)) as proxy:
            report = measure(f"req -s {proxy} {SHORT} --pool 1 -c 1 -r 30 -d 500ms", code=1)
        check(report["checks"][finding] > 0, f"it reports {finding}: {report}")


def requests_have_keys_and_headers(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    seen = []

    def record(message):
        if message.kind == Kind.REQUEST:
            seen.append((wire.decode("request", message.fields)["affinity"], message.fields))
        return [message]

    for words, keys in (("-n 40 --affinity blue", {"blue"}),
                        ("-n 40 --affinity random:2", {"key-0", "key-1"}),
                        ("--pool 3 -r 80 -d 500ms --affinity random:2", {"key-0", "key-1"})):
        seen.clear()
        with faulty_proxy(node, to_node=record) as proxy:
            report = measure(f"req -s {proxy} {SHORT} -c 1 --header tenant=acme {words}")
        check({key for key, _ in seen} == keys and all(b"acme" in fields for _, fields in seen),
              f"{words}: {seen}")
    check(report["pool"]["moved_keys"] == 0, f"each key has one worker: {report}")


class QueueGroup(socketserver.StreamRequestHandler):
    """The part of a NATS server that a queue group needs. Its members take turns."""

    def handle(self):
        with contextlib.suppress(ConnectionError):
            for line in self.rfile:
                verb, *words = line.split()
                payload = self.rfile.read(int(words[-1]) + 2) if verb == b"PUB" else b""
                with self.server.lock:
                    self.execute(verb, words, payload)

    def execute(self, verb, words, payload):
        if verb == b"PING":
            self.wfile.write(b"PONG\r\n")
        elif verb == b"SUB":
            self.server.subjects.setdefault(words[0], []).append((self.wfile, len(words) == 3))
        elif verb == b"PUB" and (members := self.server.subjects.get(words[0])):
            if members[0][1]:
                members = [members[next(self.server.turns) % len(members)]]
            for file, _ in members:
                with contextlib.suppress(OSError, ValueError):
                    file.write(b" ".join([b"MSG", words[0], b"1", *words[1:]]) + b"\r\n" + payload)


def a_queue_group_gets_the_same_workers(mesh):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), QueueGroup) as server:
        server.lock, server.subjects, server.turns = threading.Lock(), {}, itertools.count()
        threading.Thread(target=server.serve_forever).start()
        try:
            nats = f"nats -s 127.0.0.1:{server.server_address[1]}"
            report = measure(f"{nats} {SLOW_POOL} --failing 1")
            late = measure(f"{nats} --seed 2 --warmup 0s --pool 1 --service-time 1m -r 50 -d 300ms "
                           "--timeout 50ms", code=1)
        finally:
            server.shutdown()
    check_phases(report)
    counts = report["outcomes"]
    check(abs(3 * counts["HANDLER_ERROR"] - report["sent"]) <= 6 and len(counts) == 2,
          f"one of three members fails: {report}")
    check(late["outcomes"] == {"OK": 0, "TIMEOUT": late["sent"]}, f"callers time out: {late}")


def invalid_options_are_explained(_):
    for words, error in (
            ("req --jobs 2", "need --pool"), ("emit --pool 2", "req or nats"),
            ("nats --pool 2 --concurrency", "options of req"), ("direct --affinity a", "of req"),
            ("req --pool 2 --handlers 2", "omit --handlers"), ("req --pool 2 -n 5", "--number"),
            ("req --pool 2 --phases 10", "RATE:TIME"), ("req --pool 2 --phases 10:0s", "1ms"),
            ("req --pool 2 --phases 10:1s -r 5", "omit --rate"),
            ("req --pool 2 --failing 3", "as many workers"),
            ("req --pool 2 --service-time exp:", "takes a time"),
            ("req --pool 2 --caller-nodes 2", "number of nodes"),
            ("req --pool 2 --replace 5s", "must fit"), ("req --header a", "NAME=VALUE"),
            ("req --affinity random:0", "from 1"), ("req --subpaths 0", "from 1"),
            ("nats --random-subjects", "needs --echo")):
        stderr = run(f"{words} --spawn 1", 2).stderr
        check(error in stderr, f"{words}: {stderr}")
    for words in "req", "req --pool 1":
        stderr = run(f"{words} --header Weft-a=b --spawn 1", 3).stderr
        check("reserved" in stderr, f"the library's reason is printed: {stderr}")


run_tests([workers_take_their_time_and_are_replaced, a_failing_worker_is_reported, faults_are_found,
           requests_have_keys_and_headers, a_queue_group_gets_the_same_workers,
           invalid_options_are_explained], needs=["python3"])
