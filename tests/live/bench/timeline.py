"""weftbench shows a run second by second, follows a cluster that changes, and finds its target."""

import json
import os
import pathlib
import pty
import re
import signal
import socket
import subprocess
from xml.etree import ElementTree

from _load_faults import measure, run
from _mesh import BIN, Mesh, Node, Process, check, in_own_network, run_tests, wait_until

BRIEFLY = "-c 1 -r 100 -d 100ms --warmup 0s"
SAMPLE = r"(?m)^ +\d+\.\d +\d+ +\S+ +\S+ +\d+ +{members}  "


def start_load(mesh: Mesh, words: str) -> Process:
    """Starts a load that lasts until finish(), and waits for its first line."""
    load: Process = mesh.run("load", [
        os.path.join(BIN, "weftbench"), *words.split(), "--timeline", "-d", "5m", "--warmup", "0s",
        "--json", os.path.join(mesh.folder, "result.json")])
    load.wait_log("busiest node\n")
    return load


def finish(mesh: Mesh, load: Process) -> dict:
    load.signal(signal.SIGTERM)
    check(load.wait_exit() == 0, f"the load passes: {load.out()}{load.log()}")
    return dict(json.loads(pathlib.Path(mesh.folder, "result.json").read_text()))


def handlers_on(mesh: Mesh, node: Node) -> list[str]:
    rows = mesh.ctl(node, "handler", "ls", "-o", "jsonl")[0].splitlines()
    return sorted(json.loads(row)["node"] for row in rows)


def the_load_follows_a_cluster_that_grows_and_shrinks(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    svg = os.path.join(mesh.folder, "run.svg")
    load = start_load(mesh, f"req -s {a.clients} --follow -c 24 -r 200 --check "
                            f"--svg {svg}")
    b = mesh.start("b", "--set", "drain.limit=25s", seeds=[a])
    load.wait_log("-- node b joined")
    mesh.wait_agreed(a, b)
    wait_until(lambda: handlers_on(mesh, a) == ["a", "b"], "the new node gets a handler")
    mesh.ctl(a, "node", "rebalance")
    load.wait_log(r"-- \d+ sessions? moved")
    wait_until(lambda: len(re.findall(SAMPLE.format(members=2), load.log())) >= 3,
               "b serves for three seconds")
    b.signal(signal.SIGTERM)
    load.wait_log("-- node b left")
    result = finish(mesh, load)
    check("; 2 nodes" in load.out() and re.search(r" b [\d.]+ \(ended\)", load.out()), load.out())
    first, second = result["cost"]["nodes"]
    check(second["ended"] and second["served_s"] >= 1 and second["cpu_us_per_request"] > 0 and
          "ended" not in first, f"b is counted for the time in which it served: {result['cost']}")
    events = [(each["event"], each.get("node")) for each in result["timeline"]["events"]]
    check(events[0] == ("joined", "b") and {("moved", None), ("left", "b")} <= set(events), events)
    seconds = result["timeline"]["seconds"]
    check(len(seconds) == len(re.findall(SAMPLE.format(members=r"\d"), load.log())), load.log())
    check(seconds[0]["members"] == 1 and any("busiest_node" in each for each in seconds), seconds)
    check("b joined" in "".join(ElementTree.parse(svg).getroot().itertext()), "the chart has it")


def a_node_that_is_killed_and_returns_gets_handlers_again(mesh: Mesh) -> None:
    a, b, c = mesh.trio()
    load = start_load(mesh, f"req -s {c.clients} --follow -c 3 -r 50 --procs 4")
    check(handlers_on(mesh, a) == ["a", "b", "c"], "one address leads to all members")
    c.kill()
    load.wait_log("-- node c died")
    wait_until(lambda: len(nodes := handlers_on(mesh, a)) == 3 and "c" not in nodes,
               "its handler reconnects elsewhere")
    mesh.start("c", port=c.port("clients"), seeds=[b])
    load.wait_log("-- node c joined")
    wait_until(lambda: "c" in handlers_on(mesh, a), "c has a handler again")
    check(len(handlers_on(mesh, a)) == 4, "no handlers were started while it was down")
    nodes = finish(mesh, load)["cost"]["nodes"]
    check(len(nodes) == 3 and not any("ended" in node for node in nodes), nodes)


def a_cluster_that_is_killed_is_unknown_and_has_not_left(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    load = start_load(mesh, f"req -s {a.clients} --follow -c 1 -r 20 --timeout 1s")
    a.kill()
    load.wait_log(r"-- lost contact with the cluster\n(.*\n)*.* -  -")
    mesh.start("a", port=a.port("clients"))
    load.wait_log("-- node a joined")
    timeline = finish(mesh, load)["timeline"]
    events = [each["event"] for each in timeline["events"] if each["event"] != "moved"]
    check(events == ["contact_lost", "replaced", "joined"], events)
    check(any("members" not in second for second in timeline["seconds"]), timeline)


def each_node_is_reported_once(mesh: Mesh) -> None:
    a, _, c = mesh.trio()
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        cost = measure(f"req -s {address},{a.clients} --failover {BRIEFLY}")["cost"]
    check([node["name"] for node in cost["nodes"]] == [address, "a"], cost)
    cost = measure(f"req -s {a.clients},{a.clients} {BRIEFLY}")["cost"]
    check(cost["operation"]["cpu_us"] == cost["nodes"][0]["cpu_us_per_request"], cost)
    c.signal(signal.SIGSTOP)
    cost = measure(f"req -s {a.clients} --follow {BRIEFLY}")["cost"]
    c.kill()
    check(sorted(node["name"] for node in cost["nodes"]) in (["a", "b"], ["a", "b", "c"]), cost)


def an_interrupted_run_leaves_no_empty_file(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    load = start_load(mesh, f"pubsub -s {a.clients} -c 1 -r 10")
    load.signal(signal.SIGINT)
    check(load.wait_exit() == 3 and "so there is no report" in load.log(), load.log())
    check(not pathlib.Path(mesh.folder, "result.json").exists(), "no file is left")


def failures_appear_in_their_second(mesh: Mesh) -> None:
    a, b, _ = mesh.trio()
    load = start_load(mesh, f"req -s {a.clients},{b.clients} -c 2 -r 50 --timeout 1s")
    b.kill()
    load.wait_log(r"  \d+ [A-Z_]+\n")
    result = finish(mesh, load)
    failed = [second["failed"] for second in result["timeline"]["seconds"]]
    check(sum(failed) == result["sent"] - result["outcomes"]["OK"] > 0, f"{failed}: {result}")


def only_a_terminal_gets_the_lines_by_default(mesh: Mesh) -> None:
    node = mesh.start("a")
    mesh.wait_ready(node)
    for workload in "req", "req --pool 1", "pubsub", "emit":
        words = f"{workload} -s {node.clients} {BRIEFLY}"
        done = run(f"{words} --json -")
        check(done.stderr == "" and json.loads(done.stdout)["timeline"]["seconds"], f"{done}")
        ours, theirs = pty.openpty()
        table = subprocess.run([os.path.join(BIN, "weftbench"), *words.split()], stderr=theirs,
                               stdout=subprocess.PIPE, text=True, check=True).stdout
        os.close(theirs)
        lines = os.read(ours, 65536).decode()
        os.close(ours)
        check(re.search(SAMPLE.format(members=1), lines) and "busiest node" not in table, lines)


def a_remote_node_that_ends_is_marked(mesh: Mesh) -> None:
    if not in_own_network(a_remote_node_that_ends_is_marked, "10.0.0.1"):
        return
    words = ("--host", "10.0.0.1", "--insecure", "--set", "auth.chain=anonymous", "--set",
             'permissions={"*":["*"]}')
    a, b, _ = mesh.trio(*words)
    load = start_load(mesh, f"req -s {a.clients},{b.clients} -c 2 -r 50 --reconnect")
    b.kill()
    load.wait_log("-- node b died")
    first, second = finish(mesh, load)["cost"]["nodes"]
    check(second == {"name": "b", "ended": True} and "ended" not in first, f"{first} {second}")


def the_variables_of_weftctl_name_the_target(mesh: Mesh) -> None:
    os.chdir(mesh.folder)
    os.umask(0o077)
    weftctl = os.path.join(BIN, "weftctl")
    subprocess.run([weftctl, "key", "new", "a"], check=True, capture_output=True)
    pathlib.Path("password").write_text("secret\n")
    pathlib.Path("users").write_bytes(subprocess.check_output(
        [weftctl, "passwd", "ana", "--role", "admin"], input=b"secret\n"))
    pathlib.Path("weft.json").write_text(json.dumps({
        "auth": {"chain": ["users"], "users_file": "users"}, "permissions": {"admin": ["*"]},
        "curve": {"cluster_key_file": "a.key_secret", "clients": "any"}}))
    secure, plain = mesh.start("a", "-c", "weft.json"), mesh.start("b")
    mesh.wait_ready(plain)
    variables = {"WEFT_SERVER": secure.clients, "WEFT_SERVER_KEY": "a.key", "WEFT_USER": "ana",
                 "WEFT_PASSWORD_FILE": "password"}
    for words, log in (("req", f"weftbench: target {secure.clients} (WEFT_SERVER), as ana\n"),
                       (f"req -s {plain.clients}", ""), ("req --spawn 1", "")):
        done = subprocess.run([os.path.join(BIN, "weftbench"), *f"{words} {BRIEFLY}".split()],
                              env={**os.environ, **variables}, capture_output=True, text=True)
        check(done.returncode == 0 and done.stderr == log, f"{done}")
    for name in "WEFT_KEY", "WEFT_SERVER_KEY", "WEFT_PASSWORD_FILE":
        done = subprocess.run([os.path.join(BIN, "weftbench"), "req"], capture_output=True,
                              env={**os.environ, **variables, name: "absent.key"}, text=True)
        check(done.returncode == 2 and "absent.key: No such file" in done.stderr, f"{done}")
    check("WEFT_PASSWORD_FILE absent.key" in done.stderr, f"{done}")


def an_address_that_does_not_answer_is_named_while_the_run_waits(mesh: Mesh) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        for workload in "req", "req --follow", "req --pool 1", "pubsub", "conn":
            load = mesh.run(workload.replace(" ", ""),
                            [os.path.join(BIN, "weftbench"), *workload.split(), "-s", address])
            load.wait_log(f"nothing answers at {address}; still trying")
            load.signal(signal.SIGTERM)
            load.wait_exit()


run_tests([the_load_follows_a_cluster_that_grows_and_shrinks,
           a_node_that_is_killed_and_returns_gets_handlers_again, failures_appear_in_their_second,
           only_a_terminal_gets_the_lines_by_default, a_remote_node_that_ends_is_marked,
           an_address_that_does_not_answer_is_named_while_the_run_waits,
           a_cluster_that_is_killed_is_unknown_and_has_not_left, each_node_is_reported_once,
           an_interrupted_run_leaves_no_empty_file, the_variables_of_weftctl_name_the_target],
          needs=["python3"])
