"""Broken links in a mixed cluster. Beside a node before 0.7.0, nobody steps out, and links to that
node are not replaced. With later releases, a node of either kind steps out and returns."""

import asyncio

from _checked_load import Load
from _lanes import FORWARD, eventually, now, play, readiness
from _mesh import check
from _partitions import enter_own_network
from _releases import for_releases, run_with_releases


@for_releases(since="0.6.0", before="0.7.0")
def nobody_steps_out(_, release):
    async def blocked_forward_port(lane):
        old, _, bad = nodes = await lane.start(3, first_programs=release.programs)
        load = await Load(lane).start()
        lane.filter(f"ip daddr {bad.host} tcp dport {FORWARD} reject with tcp reset")
        await eventually(lambda: bad.log().count(" link-failed ") == 2, "both links have failed")
        await asyncio.sleep(8)  # twice the time of a survey
        lane.filter()
        await load.wait_recovered(nodes, now())
        check(sum(lane.count_logged("stepped-out")) == 0, "nobody steps out")
        check(not any("link-stalled name=n0" in node.log() for node in nodes), "no replacement")
        check(lane.mesh.counters(old)["kinds_unknown"] == 0, "the release gets no new messages")
        return await load.verify()
    check(play([blocked_forward_port], lanes=2), "both modes pass")


@for_releases(since="0.7.0")
def either_kind_steps_out(_, release):
    async def block(lane, index):
        nodes = await lane.start(3, first_programs=release.programs)
        load, bad = await Load(lane).start(), nodes[index]
        healthy = [node for node in nodes if node is not bad]
        lane.filter(f"ip daddr {bad.host} tcp dport {FORWARD} drop")
        await eventually(lambda: readiness(bad).startswith("503 stepped out"), "it steps out")
        await load.wait_recovered(healthy, now())
        lane.filter()
        await lane.wait_ready()
        await load.wait_recovered(nodes, now())
        check(not any(" stepped-out " in node.log() for node in healthy), "the others stay in")
        return await load.verify()

    async def blocked_old_node(lane):
        return await block(lane, 0)

    async def blocked_new_node(lane):
        return await block(lane, 2)
    check(play([blocked_old_node, blocked_new_node], lanes=2), "both kinds pass in both modes")


enter_own_network()
run_with_releases([nobody_steps_out, either_kind_steps_out])
