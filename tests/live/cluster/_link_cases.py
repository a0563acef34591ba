"""_link_cases.py - one situation each. Times are printed, and only the simulator bounds them."""

import asyncio
import os
import subprocess

from _checked_load import Load
from _lanes import FORWARD, REJECT, eventually, now, readiness
from _mesh import BIN, check
from _python import weft


async def step_out_and_return(lane, count, inject):
    *healthy, bad = await lane.start(count)
    load = await Load(lane).start()
    visitor, controller = await lane.connect(bad.clients), await lane.connect(healthy[0].url)
    session = visitor.session
    await controller.set_properties(session, {"state": "muted"})
    await visitor.set("status/visitor", "here", remove_with_session=True)
    began = now()
    inject(bad, [node.host for node in healthy])
    await eventually(lambda: readiness(bad) == "503 stepped out: links to most members are broken",
                     "the node steps out")
    recovered_s = await load.wait_recovered(healthy, began)
    row = await controller.get_session(session, keys="state")
    check(row.node != bad.node_name and row.properties["state"] == "muted", f"it resumed: {row}")
    check(sum(lane.count_logged("stepping-in")) == 0, "it stays out until the repair")
    lane.filter()
    began = now()
    await lane.wait_ready()
    back_s = now() - began
    await load.wait_recovered(healthy, began)
    check(lane.count_logged("stepped-out") == [0] * len(healthy) + [1], "only it steps out, once")
    check(len(await controller.fetch("status/**")) == 1, "the ephemeral topic has stayed")
    return f"recovered in {recovered_s:.1f} s, back in {back_s:.1f} s, {await load.verify()}"


async def blocked_forward_port(lane):
    return await step_out_and_return(
        lane, 3, lambda bad, _: lane.filter(f"ip daddr {bad.host} tcp dport {FORWARD} drop"))


async def mtu_black_hole(lane):
    return await step_out_and_return(
        lane, 3, lambda bad, hosts: lane.separate(bad, hosts, "meta length gt 1400 drop"))


async def one_of_ten_reaches_one_member(lane):
    return await step_out_and_return(lane, 10, lambda bad, hosts: lane.separate(bad, hosts[1:]))


async def restart_behind_an_mtu_black_hole(lane):
    """An operator's first reaction to an unready node is to restart it."""
    a, b, bad = await lane.start(3)
    lane.nodes = [a, b]
    load = await Load(lane).start()
    lane.separate(bad, [a.host, b.host], "meta length gt 1400 drop")
    bad.kill()
    bad, began = await lane.start_node(2), now()
    await eventually(lambda: " link-failed " in bad.log(), "it has joined, and finds the fault")
    recovered_s = await load.wait_recovered([a, b], began)
    check(" ready" not in bad.log(), "it does not serve without its data")
    lane.filter()
    lane.nodes.append(bad)
    await lane.wait_ready()
    check(" incomplete " not in bad.log(), "it has waited for all data")
    return f"recovered in {recovered_s:.1f} s, {await load.verify()}"


async def connection_dies_behind_a_proxy(lane):
    nodes = await lane.start(3, has_proxies=True)
    load = await Load(lane).start()
    began = now()
    lane.proxies[2, FORWARD].swallow(nodes[0])
    await eventually(lambda: " link-stalled name=n2 " in nodes[0].log(), "it is replaced")
    recovered_s = await load.wait_recovered(nodes, began)
    check(sum(lane.count_logged("stepped-out")) == 0, "nobody steps out")
    return f"recovered in {recovered_s:.1f} s, {await load.verify()}"


async def reply_is_lost_with_its_connection(lane):
    a, b, _ = await lane.start(3, has_proxies=True)
    load, connections = await Load(lane).start(), []

    def work(_):
        if not connections:
            connections.append(lane.proxies[0, FORWARD].swallow(b))
        return "the-result"
    await (await lane.connect(b.url)).handle("work", work)
    caller = await lane.connect(a.url)
    call = lane.spawn(caller.request("work", is_idempotent=True, timeout=60))
    await eventually(lambda: connections and b"the-result" in connections[0].swallowed,
                     "the reply is on its way")
    began = now()
    connections[0].cut()
    await call
    return f"answered in {now() - began:.1f} s, {await load.verify()}"


async def stopped_seed_behind_a_proxy(lane):
    keys = [os.path.join(lane.mesh.folder, name) for name in ("cluster", "server")]
    for key in keys:
        subprocess.run([os.path.join(BIN, "weftctl"), "key", "new", os.path.basename(key)],
                       cwd=lane.mesh.folder, capture_output=True, check=True)
    a, b, c = await lane.start(3, f"curve.cluster_key_file={keys[0]}.key_secret",
                               f"curve.client_key_file={keys[1]}.key_secret", "curve.clients=any",
                               "web.clients=true", has_proxies=True)
    for node in (a, b, c):
        node.kill()
    lane.settings = [each for each in lane.settings if not each.startswith("expect=")]
    lane.nodes = [await lane.start_node(index) for index in range(1 + lane.is_majority)]
    await lane.wait_ready()
    await (await lane.connect(lane.nodes[0].url, retry=True)).set("w", 1)
    check("cluster key" not in lane.nodes[0].log(), "the log does not blame the key")


async def idle_node_behind_a_rejecting_firewall(lane):
    a, b, c = await lane.start(3, "sessions.reconnect=3s")
    lane.nodes = [a, b]
    load, service = await Load(lane).start(), await lane.connect(a.url)
    lane.nodes = [a, b, c]
    for index in range(30):
        await service.set(f"status/{index}", "up", remove_with_session=True)
    lane.separate(c, [a.host, b.host], REJECT)
    await lane.wait_members([c])
    await asyncio.sleep(7)  # sessions.reconnect must pass
    lane.filter()
    await lane.wait_ready()
    kept = await load.verify()
    await asyncio.sleep(3)  # a removal would arrive meanwhile
    check(len(await service.fetch("status/**")) == 30, "the service keeps its topics")
    return kept


async def node_joins_while_another_is_cut_off(lane):
    a, b, c = await lane.start(3)
    await lane.connect(c.url, properties={"state": "stolen"})
    lane.nodes = [a, b]
    load = await Load(lane).start()
    lane.separate(c, [a.host, b.host, lane.host(3)])
    await lane.wait_members([a, b])
    lane.nodes = [a, b, await lane.start_node(3)]
    await lane.wait_ready()
    for node in reversed(lane.nodes):
        result = await (await lane.connect(node.url)).close_sessions(
            weft.Matching("state is 'stolen'"))
        check(not result.is_complete, f"a close through {node.name} is incomplete: {result}")
    lane.filter()
    lane.nodes.append(c)
    await lane.wait_ready()
    return await load.verify()
