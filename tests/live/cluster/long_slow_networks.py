"""Nobody steps out because of packet loss, a saturated link or a lack of CPU time."""

import asyncio
import random
import signal

from _checked_load import Load
from _lanes import main, now
from _mesh import check, sized
from _partitions import enter_own_network
from _shaping import tc

TROUBLE_S = sized(25, 60)  # a node steps out after about 10 s of broken links


async def endure(lane, trouble):
    nodes = await lane.start(3)
    load = await Load(lane).start()
    await trouble(nodes)
    check(sum(lane.count_logged("stepped-out")) == 0, "nobody steps out")
    await lane.wait_ready()
    kept = await load.verify(wills_allowed=[node.node_name for node in nodes])
    return f"{sum(lane.count_logged('link-stalled'))} connections replaced, {kept}"


async def five_percent_loss(lane):
    async def trouble(nodes):
        lane.separate(nodes[2], [node.host for node in nodes[:2]], "numgen random mod 100 < 5 drop")
        await asyncio.sleep(TROUBLE_S)
        lane.filter()
    return await endure(lane, trouble)


async def saturated_link(lane):
    """The load sends a node about 250 kbit/s, and its link carries 200."""
    async def trouble(nodes):
        name = f"1:{lane.number + 1}"
        tc(f"class add dev lo parent 1: classid {name} htb rate 200kbit",
           f"qdisc add dev lo parent {name} bfifo limit 16000",
           f"filter add dev lo parent 1: protocol ip u32 match ip src {nodes[0].host}/24 "
           f"match ip dst {nodes[2].host} flowid {name}").check_returncode()
        await asyncio.sleep(TROUBLE_S)
        check("dropped 0," not in tc(f"class show dev lo classid {name}").stdout, "it was full")
        tc(f"class change dev lo parent 1: classid {name} htb rate 100mbit").check_returncode()
    return await endure(lane, trouble)


async def starved_processors(lane):
    """Each node runs for 10 ms at a time, about twice a second."""
    async def starve(node, end):
        while now() < end:
            node.signal(signal.SIGSTOP)
            await asyncio.sleep(random.uniform(0.1, 1))
            node.signal(signal.SIGCONT)
            await asyncio.sleep(0.01)
    return await endure(lane, lambda nodes: asyncio.gather(
        *(starve(node, now() + TROUBLE_S) for node in nodes)))


enter_own_network()
tc("qdisc add dev lo root handle 1: htb").check_returncode()
main([five_percent_loss, saturated_link, starved_processors], lanes=6)
