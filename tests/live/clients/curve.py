"""curve.py - overlapping connection attempts check the server key at every address."""

import asyncio
import socket
import time

from _keys import Keys, ctl
from _mesh import check, run_tests
from _proxy import Proxy
from _python import LIMIT_S, weft


class Distant(Proxy):
    """Delays each handshake until the client has dialled its next address."""

    def route(self, host):
        time.sleep(0.4)
        return super().route(host)


async def node_of_python(servers, **options):
    async with weft.Client(servers, timeout=LIMIT_S, **options) as client:
        return client.node


def a_slow_node_wins_over_a_quick_one_with_a_wrong_key(mesh):
    """The right key is the second, so the first fails while other attempts are in progress."""
    keys = Keys(mesh, "unused", "trusted", "stranger")
    trusted, stranger = keys.start("trusted"), keys.start("stranger")
    mesh.wait_ready(trusted, stranger)
    accepted = f"{keys.public('unused')},{keys.public('trusted')}"
    with Distant(trusted.clients) as distant, socket.create_server(("127.0.0.1", 0)) as silent:
        addresses = [distant.address, stranger.clients, "%s:%d" % silent.getsockname()]
        for first in range(len(addresses)):
            servers = ",".join(addresses[first:] + addresses[:first])
            _, out, _ = ctl(servers, "node", "ls", server_key=accepted, code=0)
            check("trusted" in out and "stranger" not in out, f"C reaches the right node: {out}")
            node = asyncio.run(node_of_python(servers, key_file=keys.secret("ops"),
                                              server_keys=accepted))
            check(node == "trusted", f"Python reaches the right node, not {node}")


run_tests([a_slow_node_wins_over_a_quick_one_with_a_wrong_key])
