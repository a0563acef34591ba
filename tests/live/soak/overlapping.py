"""overlapping.py - nodes stop in pairs, a second apart, and no request to a service fails."""

import asyncio

import _partitions
from _mesh import run_tests
from _soak import soak


async def replace_in_pairs(cluster, count):
    async def remove(node, delay_s):
        await asyncio.sleep(delay_s)
        await cluster.remove(node)
        cluster.machines.silence(node.host)

    cluster.list_nodes([cluster.veteran, *cluster.nodes])
    cluster.veteran = None
    for _ in range(count // 2):
        await cluster.add()
        await cluster.add()
        await cluster.agree()
        await asyncio.gather(*map(remove, cluster.nodes[:2], (0, 1)))
        await cluster.each("replaced")


def no_request_fails(mesh):
    soak(mesh, 4, plan=replace_in_pairs, names=["services"])


_partitions.enter_own_network()
run_tests([no_request_fails])
