"""Broken links in a mixed cluster: a node of either kind steps out and returns."""

from _checked_load import Load
from _lanes import FORWARD, eventually, now, play, readiness
from _mesh import check
from _partitions import enter_own_network
from _releases import run_with_release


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
run_with_release([either_kind_steps_out])
