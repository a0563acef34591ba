"""Beside a node of a release, nobody steps out, and links to that node are not replaced."""

import asyncio

from _checked_load import Load
from _lanes import FORWARD, eventually, now, play
from _mesh import check
from _partitions import enter_own_network
from _releases import for_releases, run_with_releases


@for_releases(since="0.6.0")
def mixed_cluster(_, release):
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


enter_own_network()
run_with_releases([mixed_cluster])
