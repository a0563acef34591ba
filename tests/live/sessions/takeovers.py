"""Sessions follow their clients: to another node, after the death of theirs, and back."""

import json
import os
import random
import signal
import time

from _mesh import check, run_tests, wait_until
from _movers import Mover

MANY, WANDERERS, MOVES, FORMER = 300, 30, 30, 60


def row_of(mesh, node, mover):
    return mesh.json(node, "session", "get", mover.name())


def listed(mesh, node, wanted):
    """Sessions that match; a node that has just died does not answer."""
    return mesh.json(node, "session", "ls", "-f", wanted, code=None).get("sessions", [])


def a_session_goes_on_at_another_node_with_all_it_has(mesh):
    a, b, c = mesh.trio()
    mover = Mover("fx")
    mover.arrive([a.clients])
    mesh.ctl(c, "session", "roles", mover.name(), "--add", "trader")
    mover.arrive([b.clients])
    check(mover.epoch == 1, f"epoch {mover.epoch}")
    wait_until(lambda: row_of(mesh, c, mover)["node"] == "b", "all know")
    row = row_of(mesh, a, mover)
    check(row["properties"]["desk"] == "fx" and row["properties"]["$Roles"] == '"trader"',
          f"as it was: {row}")
    wait_until(lambda: row_of(mesh, a, mover)["copies"] == 1, "with a copy")
    check(mesh.counters(a)["sessions_given"] == 1 and mesh.counters(b)["sessions_taken"] == 1,
          "counted")


def killed_nodes_lose_no_session(mesh):
    """One node after the other dies and starts again: each client keeps its session."""
    nodes = {node.node_name: node for node in mesh.trio()}
    movers = [Mover(f"d{i}") for i in range(MANY)]
    for i, mover in enumerate(movers):
        mover.arrive([list(nodes.values())[i % 3].clients])
    names = [mover.name() for mover in movers]
    for name in list(nodes):
        wait_until(lambda: all(mesh.counters(node)["copies_due"] == 0 for node in nodes.values()),
                   "each session has its copy")
        nodes.pop(name).signal(signal.SIGKILL)
        began_s = time.monotonic()
        servers = [node.clients for node in nodes.values()]
        for i, mover in enumerate(movers):
            mover.hello(servers[i % 2])
        refused = [mover for mover in movers if mover.answer() != 0]
        for mover in refused:
            mover.arrive(servers)
        print(f"  {MANY} clients after {time.monotonic() - began_s:.2f} s, "
              f"{len(refused)} at the second try")
        nodes[name] = mesh.start(name, seeds=list(nodes.values()))
        mesh.wait_agreed(*nodes.values())
    check([mover.name() for mover in movers] == names, "the same sessions")
    some = list(nodes.values())[0]
    for i in (0, MANY // 2, MANY - 1):
        check(row_of(mesh, some, movers[i])["properties"]["desk"] == f"d{i}", "with what they had")


def roles_that_were_taken_away_do_not_return(mesh):
    """Also if only a node is left that kept copies earlier. Its clients open new sessions."""
    a, b, c = mesh.trio()
    movers = [Mover("fx") for _ in range(FORMER)]
    for mover in movers:
        mover.arrive([a.clients])
    mesh.ctl(c, "session", "roles", "-f", "desk is 'fx'", "--add=admin")
    b.signal(signal.SIGKILL)
    b = mesh.start("b", seeds=[a, c])
    mesh.wait_agreed(a, b, c)
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "b keeps copies in place of c")
    mesh.ctl(c, "session", "roles", "-f", "desk is 'fx'", "--remove=admin")
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "the copies are as new")
    for node in (a, b):
        node.signal(signal.SIGKILL)
    codes = [mover.try_until_known(c.clients) for mover in movers]
    rows = mesh.json(c, "session", "ls", "-f", "desk is 'fx'", "--keys=$Roles")["sessions"]
    roles = [row["properties"].get("$Roles", "") for row in rows]
    print(f"  {codes.count(0)} of {FORMER} sessions went on")
    check(len(roles) == codes.count(0) > 0, "those whose copy was at c")
    check(not any("admin" in text for text in roles), f"none has the role: {roles}")


def a_stopped_node_gives_its_session_up(mesh):
    """Its client goes on elsewhere once it is held dead. Later one node has the session."""
    a, b, c = mesh.trio()
    mover = Mover("fx")
    mover.arrive([a.clients])
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "there is a copy")
    a.signal(signal.SIGSTOP)
    mover.arrive([b.clients, c.clients], limit_s=60)
    a.signal(signal.SIGCONT)
    mesh.wait_agreed(a, b, c)
    wait_until(lambda: len(listed(mesh, a, "desk is 'fx'")) == 1, "one node has it")
    mover.arrive([a.clients])


def programs_keep_their_sessions_when_nodes_end(mesh):
    """With libweft a session outlives a node that is stopped, and one that dies."""
    nodes = {node.node_name: node for node in mesh.trio()}
    handler = mesh.ctl_stream(nodes["a"], "--prop", "desk=fx", "reply", "steady", "--echo")
    for number in (signal.SIGINT, signal.SIGKILL):
        some = list(nodes.values())[-1]
        row = mesh.json(some, "session", "get", handler.session)
        wait_until(lambda: all(mesh.counters(node)["copies_due"] == 0 for node in nodes.values()),
                   "it has its copy")
        nodes.pop(row["node"]).signal(number)
        asked = list(nodes.values())[0]
        wait_until(lambda: [row["node"] for row in listed(mesh, asked, "desk is 'fx'")
                            if row["node"] in nodes], "it goes on elsewhere")
        out, _ = mesh.ctl(asked, "req", "--wait", "20s", "steady", "tea")
        check(out == "tea\n", f"it answers again: {out!r}")
        now = mesh.json(asked, "session", "get", handler.session)
        check(now["node"] in nodes and now["properties"]["desk"] == "fx", f"the same: {now}")


def clients_that_wander_keep_their_sessions(mesh):
    """As behind a load balancer that picks a node at random, with connections that break often."""
    nodes = mesh.trio()
    draw = random.Random(7)
    movers = [Mover(f"d{i}") for i in range(WANDERERS)]
    for mover in movers:
        mover.arrive([draw.choice(nodes).clients])
    names = [mover.name() for mover in movers]
    for _ in range(MOVES):
        for mover in movers:
            mover.hello(draw.choice(nodes).clients)
            if draw.random() < 0.2:  # it does not even wait for the answer
                mover.hello(draw.choice(nodes).clients)
        for mover in movers:
            if mover.answer() != 0:
                mover.arrive([node.clients for node in nodes])
    check([mover.name() for mover in movers] == names, "the same sessions")
    wait_until(lambda: len(listed(mesh, nodes[0], "has desk")) == WANDERERS, "each at one node")
    for i, mover in enumerate(movers):
        check(row_of(mesh, nodes[i % 3], mover)["properties"]["desk"] == f"d{i}", "as they were")


def cluster_status_names_nodes_with_other_permissions(mesh):
    """Until the operator has delivered the same file there."""
    everything = ["--set", 'permissions={"*":["*"]}']
    a = mesh.start("a", *everything)
    settings = os.path.join(mesh.folder, "b.json")
    with open(settings, "w") as file:
        json.dump({"permissions": {"*": ["*"], "trader": ["view_session"]}}, file)
    b = mesh.start("b", "-c", settings, seeds=[a])
    mesh.wait_agreed(a, b)
    out, _ = mesh.ctl(a, "cluster", "status")
    check("; other permissions: b" in out, out)
    with open(settings, "w") as file:
        json.dump({"permissions": {"*": ["*"]}}, file)
    b.signal(signal.SIGHUP)
    wait_until(lambda: "other permissions" not in mesh.ctl(a, "cluster", "status")[0], "as others")


run_tests([a_session_goes_on_at_another_node_with_all_it_has, killed_nodes_lose_no_session,
           roles_that_were_taken_away_do_not_return, a_stopped_node_gives_its_session_up,
           programs_keep_their_sessions_when_nodes_end, clients_that_wander_keep_their_sessions,
           cluster_status_names_nodes_with_other_permissions])
