"""The workloads that make calls pass on a cluster, and each check fails on a planted fault."""

import json
import pathlib

from _load_faults import Kind, at, change, corrupt, faulty_proxy, measure, run, wire
from _mesh import check, in_own_network, run_tests, wait_until

AUTH = ("--set", "auth.chain=handler:weftbench,anonymous", "--set", 'permissions={"*":["*"]}')


def every_workload_passes_and_reports_its_cost(mesh):
    nodes = mesh.trio(*AUTH)
    servers = "-s " + ",".join(node.clients for node in nodes)
    remote = ["direct", "missing", "broadcast --handlers 2", "broadcast --handlers 2 --by name",
              *(f"session {name}" for name in ("get", "set", "roles", "conflate", "close"))]
    for workload in (*(f"{name} --route remote" for name in remote), "auth",
                     *(f"{name} --one-handler" for name in ("req --check", "missing", "auth")),
                     "broadcast --route local --handlers 4"):
        report = measure(f"{workload} {servers} -c 3 -P 2 -n 30 --warmup 0s")
        cost = report["cost"]["operation"]
        check(report["outcomes"] == {"OK": 30} and report["settings"]["check"], f"{report}")
        check(cost["cpu_us"] > cost["busiest_node_cpu_us"] > 0, f"{workload} costs time: {cost}")
        check("remote" not in workload or cost["messages"] >= 1, f"{workload} crosses: {cost}")
        recipients = 1 if "--by" in workload else 4
        check("broadcast" not in workload or report["recipients"] == recipients, f"{report}")
        check("req" not in workload or report["spread"] == {"a": 30, "b": 0, "c": 0}, f"{report}")
    check(measure(f"direct {servers} -c 2 --procs 3 -n 30 --warmup 0s")["sent"] == 30,
          "a process without callers takes no share of the calls")
    for workload in "conn", "churn -d 200ms --persistent", "cmd close --repeat 2":
        cost = measure(f"{workload} {servers}")["cost"]
        check(cost["operation"]["cpu_us"] > 0 and len(cost["nodes"]) == 3, f"{workload}: {cost}")
    wait_until(lambda: "weftbench" not in mesh.ctl(nodes[0], "topic", "ls", code=None)[0],
               "no topic remains")


def commands_address_one_session_through_an_index(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    for command, by in (("set", "id"), ("roles", "name"), ("ls", "id"), ("conflate", "property"),
                        ("close", "name")):
        runs = 4 if command == "close" else 200
        report = measure(f"cmd {command} --by {by} -s {node.clients} -c 5 --repeat {runs} "
                         "--warmup 0s")
        check(report["by"] == by and report["commands"]["applied"] == runs, f"{report}")
    report = measure(f"broadcast --by property -s {node.clients} -c 2 -n 30 --warmup 0s")
    check(report["outcomes"] == {"OK": 30} and report["recipients"] == 1, f"{report}")
    check(mesh.counters(node)["filter_indexes"] >= 2, "names and a property are indexed")
    for words in "broadcast --by id", "cmd close --by id -c 5", "cmd ls --by role", "req --by name":
        run(f"{words} -s {node.clients}", 2)


def remote_nodes_report_their_own_cpu_time(mesh):
    if not in_own_network(remote_nodes_report_their_own_cpu_time, "10.0.0.1"):
        return
    node = mesh.start("a", "--host", "10.0.0.1", "--insecure", *AUTH)
    mesh.wait_ready(node)
    for workload in "direct --warmup 0s", "churn":
        cost = measure(f"{workload} -s {node.clients} -c 1 -r 20 -d 5s")["cost"]
        check(cost["operation"]["cpu_us"] > 0 and cost["nodes"][0]["name"] == "a", f"{cost}")


def expect(node, workload, finding, **fault):
    with faulty_proxy(node, **fault) as proxy:
        report = measure(f"{workload} -s {proxy} -c 1 -n 8 --warmup 0s", code=1)
    check({**report["checks"], **report["outcomes"]}.get(finding),
          f"{workload} reports {finding}: {report}")


def replay(distance):
    return lambda message, earlier: [message._replace(body=earlier[-distance].body)]


def faults_in_requests_are_found(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    with faulty_proxy(node) as proxy:
        run(f"direct -s {proxy} -c 1 -n 8 --warmup 0s")
    expect(node, "direct", "corrupt", to_client=at(Kind.RESPONSE, [3], corrupt))
    expect(node, "direct", "duplicate", to_client=at(Kind.REQUEST, [3], replay(1)))
    expect(node, "direct", "reordered", to_client=at(Kind.REQUEST, [3, 5], replay(2)))
    expect(node, "broadcast", "corrupt", to_client=at(Kind.PART, [3], corrupt))
    expect(node, "broadcast", "duplicate", to_client=at(Kind.PART, [3], lambda part, _: [part] * 2))
    expect(node, "broadcast", "duplicate", to_node=at(Kind.REQUEST, [3], replay(1)))
    expect(node, "broadcast", "lost", to_client=at(Kind.PART, [3], lambda *_: []))
    expect(node, "broadcast", "UNHANDLED",
           to_node=at(Kind.REQUEST, [3], change("request", filter="all")))


def commands_that_reach_the_wrong_session_are_found(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    bystander = wire.SessionId.parse(mesh.ctl_stream(node, "session", "open").session)

    def is_measured(message):
        fields = wire.decode("command", message.fields)
        return "session" in fields and fields.get("keys") != "$Roles"

    for command, numbers, finding in (("get", [3], "corrupt"), ("set", [3], "lost"),
                                      ("roles", [3], "lost"), ("conflate", range(99), "lost"),
                                      ("close", [3], "TIMEOUT")):
        expect(node, f"session {command}", finding,
               to_node=at(Kind.COMMAND, numbers, change("command", session=bystander), is_measured))


def faults_of_handlers_are_found(mesh):
    node = mesh.start("a", *AUTH)
    mesh.wait_ready(node)
    expect(node, "missing", "corrupt", to_client=at(Kind.UPDATE, [3], corrupt))
    expect(node, "missing", "TIMEOUT", to_client=at(Kind.UPDATE, [3], lambda *_: []))
    expect(node, "auth", "corrupt", to_node=at(
        Kind.DECISION, [3], replay(1), lambda message: b"weftbench-" in message.body))


def own_handlers_get_the_file(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    mesh.ctl_stream(node, "reply", "orders", "done")
    order = json.dumps({"item": "thé"}, ensure_ascii=False)
    for name, content, sent, kind in (("a.json", order.encode("utf-8-sig"), order.encode(), 1),
                                      ("a.txt", order.encode("utf-16"), order.encode(), 2),
                                      ("a.bin", b"\0\xff\r\n", b"\0\xff\r\n", 3)):
        path, seen = pathlib.Path(mesh.folder, name), set()
        path.write_bytes(content)

        def record(message, _):
            seen.add((message.body, wire.decode("request", message.fields)["type"]))
            return [message]

        with faulty_proxy(node, to_node=at(Kind.REQUEST, range(9), record)) as proxy:
            report = measure(f"req -s {proxy} --path orders --file {path} -c 1 -n 5 --warmup 0s")
        check(report["outcomes"] == {"OK": 5} and seen == {(sent, kind)}, f"{name}: {seen}")
    path.write_text("{")
    error = run(f"req -s {node.clients} --path orders --file {path} --payload json", 3).stderr
    check("JSON" in error, f"invalid JSON is reported: {error}")


run_tests([every_workload_passes_and_reports_its_cost, faults_in_requests_are_found,
           commands_that_reach_the_wrong_session_are_found, faults_of_handlers_are_found,
           commands_address_one_session_through_an_index,
           own_handlers_get_the_file, remote_nodes_report_their_own_cpu_time], needs=["python3"])
