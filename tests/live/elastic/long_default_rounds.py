"""Default rounds with all three libraries, which were given one DNS name for two nodes."""

import asyncio
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..",
                                "conformance"))
from _mesh import LIMIT_S, wait_until  # noqa: E402
from _services import Service, check, in_own_network, run_tests, scenario  # noqa: E402
from moves import Name, crowd  # noqa: E402

SERVERS = [("c", "weft.test:7310"), ("c", "ws://weft.test:8310"), ("python", "weft.test:7310"),
           ("python", "ws://weft.test:8310"), ("javascript", "ws://weft.test:8310")]


@scenario
async def clients_follow_a_name_to_a_new_node(cluster):
    if not in_own_network(clients_follow_a_name_to_a_new_node):
        return
    name = Name(cluster)
    old = [await name.start() for _ in range(2)]
    services = [Service(cluster.mesh, servers, language) for language, servers in SERVERS]
    fixed = [Service(cluster.mesh, f"ws://{old[0].web}", language)
             for language in ("c", "python", "javascript")]
    cluster.services += services + fixed
    for service in cluster.services:
        await service.wait("open")
    for node in old:
        await crowd(cluster, node)
    new = await name.start()
    await asyncio.to_thread(
        wait_until, lambda: all(service.node() == new.node_name for service in services),
        "the clients with a name arrive", 30 + LIMIT_S)
    await asyncio.to_thread(old[0].wait_log, r" clients-uneven .* 33 with one address")
    check("33 with one address" in cluster.mesh.ctl(new, "cluster", "status")[1], "status agrees")
    for service in cluster.services:
        service.check_session_kept()
        check(not service.events("lost"), "no connection was lost")
    check(all(len(service.events("open")) == 1 for service in fixed), "the others have stayed")


run_tests([clients_follow_a_name_to_a_new_node], needs=["nodejs"])
