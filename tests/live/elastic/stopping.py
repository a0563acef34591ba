"""Without any setting, SIGTERM fails no short request, and leaves durable sessions in place."""

import asyncio
import collections
import contextlib
import itertools
import json
import os
import signal
import subprocess

from _draining import receipt
from _mesh import BIN, check, goal, run_tests, wait_until
from _python import until, weft
from _stopping import Load, add_two_and_stop_two, stop, stop_and_start_in_turn


def two_nodes_join_and_two_stop_under_load(mesh):
    add_two_and_stop_two(mesh, 60, 300, awaits_share=False)


def nodes_with_files_stop_and_start_in_turn(mesh):
    stop_and_start_in_turn(mesh, (1, 0, 2))


def the_load_fails_if_a_session_id_changes(mesh):
    nodes = mesh.trio("--set", "copies.number=0")
    load = Load(mesh, nodes, 6, 300, "--max-failed", "100")
    nodes[0].kill()
    wait_until(lambda: sum(row["node"] != "a" for row in
                           mesh.json(nodes[1], "handler", "ls", code=None)["handlers"]) == 3,
               "the lost node's handler has a session again")
    code, report = load.finish()
    check(code == 1 and report["checks"]["changed_sessions"] > 0, f"{report['checks']}")


def an_idle_node_and_sigint_do_not_drain(mesh):
    a, b, c = mesh.trio()
    mesh.ctl_stream(b, "reply", "work", "--echo")
    goal("an idle node stops", stop(a), "s", at_most=0.5)
    goal("a node with a client stops at SIGINT", stop(b, signal.SIGINT), "s", at_most=0.5)
    check(" drained " not in b.log(), "SIGINT moves nobody")
    check(" stopping" in a.log() and " draining" not in a.log(), "the log is that of a plain stop")


def hosts_of_workers(mesh, node):
    rows = mesh.json(node, "handler", "ls")["handlers"]
    return collections.Counter(row["node"] for row in rows if row["path"] == "work")


def a_drain_spreads_workers_within_their_zone(mesh):
    nodes = []
    for name, zone in zip("abcd", ("eu", "eu", "eu", "us")):
        nodes.append(mesh.start(name, "--set", f"zone={zone}", "--set", "drain.limit=1m",
                                seeds=nodes[:1]))
    a, b, _, _ = nodes
    mesh.wait_agreed(*nodes)
    for node in (b, b, a, a, a, a):
        mesh.ctl_stream(node, "reply", "work", "--echo")
    stop(a)
    check(receipt(a)["moved"] == 4, f"{receipt(a)}")
    hosts = hosts_of_workers(mesh, b)
    check(hosts == {"b": 3, "c": 3}, f"the zone's nodes have equally many: {hosts}")


def a_drain_steers_named_workers_that_list_several_nodes(mesh):
    a, b, c = nodes = mesh.trio("--set", "drain.limit=1m")
    for _ in range(3):
        mesh.ctl_stream(b, "reply", "work", "--echo")

    async def run():
        async with contextlib.AsyncExitStack() as stack:
            workers = []
            while len(workers) < 2:  # a client begins at any of its addresses
                client = await stack.enter_async_context(weft.Client(
                    ",".join(node.clients for node in nodes), name=f"w{next(numbers)}"))
                if client.node == "a":
                    await client.handle("work", lambda request: request.value)
                    workers.append(client)
            await asyncio.to_thread(stop, a)
            await until(lambda: all(each.is_open and each.node != "a" for each in workers),
                        "the workers are back")
            check([each.node for each in workers] == ["c", "c"], "they go to the empty node")

    numbers = itertools.count()
    asyncio.run(run())


def durable_clients_finish_their_requests(mesh):
    """The worker's and the caller's calls always overlap, and neither is moved."""
    a, b, _ = mesh.trio()

    async def serve(request):
        await asyncio.sleep(0.05)
        return request.value

    async def run():
        async with weft.Client(a.clients, name="worker", expiry=600) as worker, \
                weft.Client(a.clients, name="caller", expiry=600) as caller, \
                weft.Client(b.clients) as other:
            await worker.handle("work", serve)
            await other.handle("work", serve)
            calls, stopping = [], None
            while stopping is None or not stopping.done():
                calls += [asyncio.ensure_future(each.request("work", "x", timeout=100))
                          for each in (caller, other)]
                await asyncio.sleep(0.01)
                if len(calls) == 40:
                    stopping = asyncio.ensure_future(asyncio.to_thread(stop, a))
            await stopping
            outcomes = await asyncio.gather(*calls, return_exceptions=True)
            check(set(outcomes) == {"x"}, f"no request fails: {set(outcomes)}")

    asyncio.run(run())
    check(receipt(a)["finished"] == 0 and receipt(a)["cut"] == 0, f"{receipt(a)}")


def only_an_unset_limit_is_auto(_):
    def limit(*words, **environment):
        done = subprocess.run([os.path.join(BIN, "weftd"), *words, "--print-config"], text=True,
                              capture_output=True, env={**os.environ, **environment}, check=False)
        entry = json.loads(done.stdout)["drain.limit"] if done.returncode == 0 else None
        return (entry["value"], entry["from"]) if entry else done.stderr

    check(limit() == ("auto", "default"), f"{limit()}")
    check(limit("--set", "drain.limit=0") == ("0", "flag"), "0 stays 0")
    check(limit(WEFT_DRAIN_LIMIT="5s") == ("5s", "env"), "5s is a full drain")
    check(limit("--set", "drain.limit=auto", WEFT_DRAIN_LIMIT="0") == ("auto", "flag"),
          "the default can be set")
    for wrong in ("soon", "4294967295ms"):
        check("or auto" in limit("--set", f"drain.limit={wrong}"), f"{wrong} is refused")


def a_limit_of_zero_lasts_through_a_reload(mesh):
    path = os.path.join(mesh.folder, "a.json")
    with open(path, "w") as file:
        json.dump({"drain": {"limit": 0}}, file)
    a = mesh.start("a", "-c", path)
    mesh.wait_agreed(a, mesh.start("b", seeds=[a]))
    mesh.ctl_stream(a, "reply", "work", "--echo")
    with open(path, "w") as file:
        json.dump({}, file)
    a.signal(signal.SIGHUP)
    a.wait_log(r"restart.*drain\.limit|drain\.limit.*restart")
    stop(a)
    check(" drained " not in a.log(), "it moves nobody")


run_tests([nodes_with_files_stop_and_start_in_turn, the_load_fails_if_a_session_id_changes,
           an_idle_node_and_sigint_do_not_drain, a_drain_spreads_workers_within_their_zone,
           a_drain_steers_named_workers_that_list_several_nodes, only_an_unset_limit_is_auto,
           a_limit_of_zero_lasts_through_a_reload],
          loads=[two_nodes_join_and_two_stop_under_load, durable_clients_finish_their_requests])
