"""moves.py - a service follows a changing cluster: docs/reference/protocol/connecting.md."""

import asyncio
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess

from _services import (LANGUAGE, LIMIT_S, Proxy, check, in_own_network, outcomes, run_tests,
                       scenario, until)
from _mesh import BIN
from _regions import Regions


@contextlib.asynccontextmanager
async def without_a_gap(cluster, service, node):
    """Calls the service from the node throughout the block. No request may fail."""
    async def keep_calling():
        while True:
            calls.append(asyncio.ensure_future(caller.request("work/slow")))
            await asyncio.sleep(0.03)

    await service.register("handle", "work")
    caller, calls = await cluster.client(node), []
    await caller.request("work", wait=LIMIT_S)
    calling = asyncio.create_task(keep_calling())
    try:
        yield
    finally:
        calling.cancel()
    got = await outcomes([*calls, caller.request("work")])
    check(set(got) == {"OK"}, f"every request is answered: {got}")
    service.check_session_kept()


class Name:
    """The name weft.test in the test's own /etc/hosts, and nodes that differ only in their IP."""

    def __init__(self, cluster):
        self.cluster, self.file = cluster, pathlib.Path(cluster.mesh.folder, "hosts")
        self.address = "weft.test:8310" if LANGUAGE == "javascript" else "weft.test:7310"
        self.file.touch()
        subprocess.run(["mount", "--bind", self.file, "/etc/hosts"], check=True)

    async def start(self, *words):
        host = f"127.0.0.{11 + len(self.cluster.nodes)}"
        node = await self.cluster.start("--host", host, "--set", f"web.host={host}", "--set",
                                        "web.port=8310", "--set", "web.names=weft.test", *words,
                                        port=7310)
        with self.file.open("a") as file:
            print(host, "weft.test", file=file)
        return node


@scenario
async def all_nodes_are_replaced_and_go_silent(cluster):
    """WebSocket clients receive no addresses, so they get a name. It keeps the departed ones."""
    if not in_own_network(all_nodes_are_replaced_and_go_silent):
        return
    name = Name(cluster)
    old = [await name.start() for _ in range(3)]
    service = await cluster.service(*[name.address] if LANGUAGE == "javascript" else
                                    [node.address for node in old])
    async with without_a_gap(cluster, service, await name.start()):
        for node in sorted(old, key=lambda node: node.node_name == service.node()):
            await cluster.stop(node)
            cluster.silence(node.address)


@scenario
async def a_member_that_joined_later_survives_a_crash(cluster):
    if not in_own_network(a_member_that_joined_later_survives_a_crash):
        return
    name = Name(cluster)
    old = await name.start()
    service = await cluster.service(name.address if LANGUAGE == "javascript" else old.address)
    new = await name.start()
    if LANGUAGE != "javascript":
        await until(lambda: cluster.mesh.counters(old)["addresses_announced"], "an announcement")
    await service.register("handle", "work")
    old.kill()
    await until(lambda: service.node() == new.node_name, "the service finds the new node")


@scenario
async def a_hung_node_is_left_for_another_of_its_name(cluster):
    """A C or Python client that knew no other node would wait longer than this test does."""
    if not in_own_network(a_hung_node_is_left_for_another_of_its_name):
        return
    name = Name(cluster)
    for _ in range(2):
        await name.start()
    service = await cluster.service("ws://weft.test:8310")
    hung = cluster.nodes.named(service.node())
    hung.signal(signal.SIGSTOP)
    await service.wait("open", 2)
    hung.kill()


@scenario
async def silent_addresses_do_not_delay_a_move(cluster):
    """One after the other, two of them would take longer than a draining node waits."""
    nodes = [await cluster.start() for _ in range(2)]
    service = await cluster.service(*(cluster.silence() for _ in range(4)), nodes[0].address,
                                    *[nodes[1].address] * (LANGUAGE == "javascript"))
    nodes.sort(key=lambda node: node.node_name != service.node())
    async with without_a_gap(cluster, service, nodes[1]):
        await cluster.stop(nodes[0])


@scenario
async def two_drains_overlap(cluster):
    nodes = [await cluster.start() for _ in range(4)]
    service = await cluster.service(*(f"ws://{node.web}" for node in nodes[:3]))
    async with without_a_gap(cluster, service, nodes[3]):
        first = asyncio.create_task(cluster.stop(cluster.nodes.named(service.node())))
        await service.wait("open", 2)
        await asyncio.gather(first, cluster.stop(cluster.nodes.named(service.node())))


@scenario
async def a_named_service_moves_without_a_gap(cluster):
    nodes = [await cluster.start() for _ in range(2)]
    service = await cluster.service(*(node.address for node in nodes), SERVICE_NAME="worker")
    old, new = sorted(nodes, key=lambda node: node.node_name != service.node())
    async with without_a_gap(cluster, service, new):
        await cluster.stop(old)


async def crowd(cluster, node):
    """Fills a node with sessions that stay, so that a round wants the service to leave it."""
    await asyncio.to_thread(cluster.mesh.ctl_stream, node, "session", "open", "--number", "30")


def start_round(cluster, node):
    cluster.mesh.run("round", [os.path.join(BIN, "weftctl"), "-s", node.clients, "node",
                               "rebalance"])


class CountingProxy(Proxy):
    ended = 0

    def finish(self, connection):
        self.ended += 1
        super().finish(connection)


ONLY_SERVICES = "--set", "rebalance.exclude=$ClientType is 'cli'"


async def move_to_a_distant_node(cluster, *words, **settings):
    """The distant node's handshake takes longer than the 250 ms after which another is dialled."""
    words = (*ONLY_SERVICES, *words)
    near = [await cluster.start(*words) for _ in range(2)]
    regions = Regions(cluster.mesh, 0.2)
    web = regions.proxy(2, "127.0.0.1:1", ("127.0.0.1", 0))  # it leads nowhere at first
    service = await cluster.service(*(node.address for node in near),
                                    *[web.address] * (LANGUAGE == "javascript"), **settings)
    far = regions.start(2, "far", "--web", "--set", "web.port=0", *words, seeds=near)
    web.target = "127.0.0.1", int(far.wait_log(r" listening .*web=\S+:(\d+)").group(1))
    await asyncio.to_thread(cluster.mesh.wait_agreed, *near, far)
    for node in near:
        await crowd(cluster, node)
    start_round(cluster, near[0])
    await service.wait("open", 2)
    check(service.node() == "far", f"the service has arrived there: {service.events('open')}")
    service.check_session_kept()


@scenario
async def a_round_sends_a_service_to_a_distant_node(cluster):
    await move_to_a_distant_node(cluster)


@scenario
async def a_round_sends_a_named_service_to_a_distant_node(cluster):
    await move_to_a_distant_node(cluster, SERVICE_NAME="worker")


@scenario
async def an_optional_move_reaches_a_distant_node(cluster):
    """Rounds by zone send the same MOVE as default rounds, which would begin only after 30 s."""
    await move_to_a_distant_node(cluster, "--set", "rebalance.by_zone=true")


@scenario
async def an_optional_move_that_fails_changes_nothing(cluster):
    """WebSocket clients receive no addresses, and none of this one's leads to the new node."""
    words = (*ONLY_SERVICES, "--set", "rebalance.by_zone=true")
    nodes = [await cluster.start(*words) for _ in range(2)]
    proxies = [CountingProxy(node.web) for node in nodes]
    cluster.mesh.proxies += proxies
    service = await cluster.service(*(f"ws://{proxy.address}" for proxy in proxies))
    home = cluster.nodes.named(service.node())
    for node in nodes:
        await crowd(cluster, node)
    await cluster.start(*words)
    before = [proxy.ended for proxy in proxies]
    start_round(cluster, home)
    await until(lambda: all(proxy.ended > count for proxy, count in zip(proxies, before)),
                "both nodes have refused the service")
    check(len(service.events("open")) == 1 and not service.events("lost"), "it was not disturbed")
    async with without_a_gap(cluster, service, cluster.nodes[2]):
        await cluster.stop(home)


def certify(cluster, name):
    """Returns a self-signed certificate's file, and a node's settings for it."""
    path = os.path.join(cluster.mesh.folder, name)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-addext",
                    f"subjectAltName=DNS:{name}", "-keyout", f"{path}.key", "-out", path],
                   check=True, capture_output=True)
    return pathlib.Path(path), ["--set", f"web.certificate={path}", "--set",
                                f"web.certificate_key={path}.key"]


@scenario
async def one_name_has_several_addresses_with_tls(cluster):
    """The first address has a trusted certificate for another name, so it must not be used."""
    if not in_own_network(one_name_has_several_addresses_with_tls):
        return
    name, trusted = Name(cluster), pathlib.Path(cluster.mesh.folder, "trusted")
    right, wrong = certify(cluster, "weft.test"), certify(cluster, "other.test")
    trusted.write_text(right[0].read_text() + wrong[0].read_text())
    nodes = [await name.start(*words) for _, words in (wrong, right, right)]
    service = await cluster.service("wss://weft.test:8310", NODE_EXTRA_CA_CERTS=str(trusted))
    async with without_a_gap(cluster, service, nodes[0]):
        await cluster.stop(cluster.nodes.named(service.node()))
    check({event.split()[0] for event in service.events("open")} == {"n1", "n2"},
          "only the nodes with the name's certificate were used")


@scenario
async def a_load_balancer_lags(cluster):
    old, new = await cluster.start(), await cluster.start()
    with Proxy(old.web) as balancer:
        service = await cluster.service(f"ws://{balancer.address}")
        async with without_a_gap(cluster, service, new):
            stopping = asyncio.create_task(cluster.stop(old))
            await asyncio.sleep(1)
            balancer.target = "127.0.0.1", new.port("web")
            await stopping


@scenario
async def a_stopping_handler_serves_what_is_in_transit(cluster):
    node = await cluster.start()
    service, caller = await cluster.service(node.address), await cluster.client(node)
    await service.register("handle", "work")
    service.process.signal(signal.SIGSTOP)
    calls = [asyncio.ensure_future(caller.request(path))
             for path in ["work/stop", *(f"work/{i}" for i in range(3000))]]
    await asyncio.sleep(0)
    await (await cluster.client(node)).handle("work", lambda _: b"")
    service.process.signal(signal.SIGCONT)
    await service.wait("stopped")
    got = await outcomes([*calls, *(caller.request("work") for _ in range(50))])
    check(set(got) == {"OK"}, f"every request is answered: {got}")


@scenario
async def a_handler_stops_during_a_move(cluster):
    nodes = [await cluster.start() for _ in range(2)]
    service = await cluster.service(*(node.address for node in nodes))
    old, new = sorted(nodes, key=lambda node: node.node_name != service.node())
    # This caller cannot move, and its request in flight keeps it on the old node.
    stayer, other = await cluster.client(old, reconnect=0), await cluster.client(new)
    is_held, is_done = asyncio.Event(), asyncio.Event()
    await service.register("handle", "work")
    await other.handle("hold", lambda _: is_held.set() or is_done.wait())
    holding = asyncio.ensure_future(stayer.request("hold", wait=LIMIT_S))
    await is_held.wait()
    stopping = asyncio.create_task(cluster.stop(old))
    await service.wait("open", 2)
    await stayer.request("work/stop")
    await service.wait("stopped")
    got = await outcomes(stayer.request("work") for _ in range(20))
    is_done.set()
    await asyncio.gather(holding, stopping)
    check(set(got) == {"NO_HANDLER"}, f"neither node routes to the stopped handler: {got}")


@scenario
async def a_write_in_doubt_ends_after_a_full_restart(cluster):
    """The service's timeout is longer than this test waits."""
    old = await cluster.start()
    with Proxy(old.address) as proxy:
        service = await cluster.service(proxy.address, SERVICE_RETRY="1")
        old.signal(signal.SIGSTOP)
        service.send("set", "price")
        await service.wait("setting")
        service.send("sum")  # by its answer, the service's loop has sent the write
        await service.wait("sum")
        old.kill()
        proxy.target = "127.0.0.1", (await cluster.start()).port("address")
        await service.wait("open", 2)
        service.send("set", "price")
        got = await service.wait("set", 2)
        check(got == ["OUTCOME_UNKNOWN", "OK"], f"the old write ends, and the new succeeds: {got}")


@scenario
async def a_backlog_of_writes_passes_a_rate_limit(cluster):
    """The node accepts a burst of 40, and delays as many."""
    node = await cluster.start("--set", "sessions.calls_per_second=40")
    with Proxy(node.web) as proxy:
        service = await cluster.service(f"ws://{proxy.address}", SERVICE_RETRY="1")
        proxy.refused.add("127.0.0.1")
        proxy.cut_all()
        for number in range(100):
            service.send("set", f"prices/{number % 3}")
        await service.wait("setting", 100)
        proxy.refused.clear()
        got = await service.wait("set", 100)
        check(set(got) == {"OK"}, f"every write succeeds: {got}")


@scenario
async def a_client_learns_that_it_was_closed_while_away(cluster):
    node = await cluster.start()
    for settings in ({}, {"SERVICE_NAME": "worker"}):
        with Proxy(node.web) as proxy:
            service = await cluster.service(f"ws://{proxy.address}", **settings)
            proxy.refused.add("127.0.0.1")
            proxy.cut_all()
            cluster.mesh.ctl(node, "session", "close", service.session())
            proxy.refused.clear()
            check(await service.wait("closed") == ["closed_by_controller"], "the reason arrives")
            check(len(service.events("open")) == 1, "no new session was opened")


@scenario
async def a_login_that_no_handler_decides_is_repeated(cluster):
    async def decide(login):
        logins.append(login)
        if len(logins) in (2, 3):
            await asyncio.sleep(login.timeout + 1)
        return login.allow() if len(logins) <= 4 else login.deny()

    logins = []
    node = await cluster.start("--set", "auth.chain=anonymous,handler:users", "--set",
                               "auth.step_timeout=1s", "--set", "auth.anonymous_roles=backend",
                               "--set", 'permissions={"backend": ["*"]}')
    await (await cluster.client(node)).handle_logins("users", decide)
    with Proxy(node.web) as proxy:
        service = await cluster.service(f"ws://{proxy.address}", SERVICE_USER="ada",
                                        SERVICE_NAME="worker")
        proxy.cut_all()
        await service.wait("open", 2)
        proxy.cut_all()
        check(await service.wait("closed") == ["access_denied"], "a denial is still final")


@scenario
async def a_client_that_leaves_without_a_connection_returns_for_that(cluster):
    """The connection is cut while the service is frozen in a callback, so its ACK is lost."""
    async def run_case(how, when):
        name, got = f"{how}-{when}", []
        with Proxy(node.address) as proxy:
            service = await cluster.service(proxy.address, SERVICE_NAME=name)
            await service.register("work", f"{name} {how} {when}")
            await publisher.emit(name, "processed", delivery=2)
            status = pathlib.Path(f"/proc/{service.process.process.pid}/status")
            await until(lambda: "(stopped)" in status.read_text(), "the callback runs")
            proxy.cut_all()
            service.process.signal(signal.SIGCONT)
            await service.wait("left")
        check(len(service.events("open")) == 1, f"{name}: the program sees no further connection")
        successor = await cluster.client(node, name=name, expiry=60)
        check(successor.resumed == (how == "detach"), f"{name}: only a detach keeps the session")
        await successor.subscribe(name, lambda job: got.append(job.value), emitted=True, delivery=2)
        await publisher.emit(name, "next", delivery=2)
        await until(lambda: got, "a message")
        check(got == ["next"], f"{name}: a processed message is not repeated: {got}")

    node = await cluster.start()
    publisher = await cluster.client(node)
    await asyncio.gather(*itertools.starmap(
        run_case, itertools.product(("close", "detach"), ("job", "lost"))))


if __name__ == "__main__":
    run_tests([all_nodes_are_replaced_and_go_silent, a_member_that_joined_later_survives_a_crash,
               a_hung_node_is_left_for_another_of_its_name,
               silent_addresses_do_not_delay_a_move, two_drains_overlap,
               a_named_service_moves_without_a_gap, a_round_sends_a_service_to_a_distant_node,
               a_round_sends_a_named_service_to_a_distant_node,
               an_optional_move_reaches_a_distant_node, an_optional_move_that_fails_changes_nothing,
               one_name_has_several_addresses_with_tls, a_load_balancer_lags,
               a_stopping_handler_serves_what_is_in_transit, a_handler_stops_during_a_move,
               a_write_in_doubt_ends_after_a_full_restart,
               a_backlog_of_writes_passes_a_rate_limit,
               a_client_learns_that_it_was_closed_while_away,
               a_login_that_no_handler_decides_is_repeated,
               a_client_that_leaves_without_a_connection_returns_for_that])
