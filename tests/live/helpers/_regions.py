"""_regions.py - nodes in two regions, with a slow link between them.

Node n of region r listens at 127.0.r.n, and advertises 127.1.r.n, where a proxy delays the
connections that come from another region. Clients are in the first region."""

import random
import time

from _proxy import Delay, Forwarder


class Border(Delay):
    """Stands in front of one port of a node."""

    def __init__(self, region, rtt_s, target, listen):
        self.region = region
        super().__init__(target, rtt_s / 2, listen)

    def is_far(self, host):
        return max(1, int(host.split(".")[2])) != self.region

    def route(self, host):
        time.sleep(2 * self.delay_s * self.is_far(host))  # for TCP's own handshake
        return self.target

    def receive(self, connection, source):
        return (Delay if self.is_far(connection.host) else Forwarder).receive(self, connection,
                                                                              source)


class Regions:
    def __init__(self, mesh, rtt_s):
        self.mesh, self.rtt_s, self.count = mesh, rtt_s, 0

    def proxy(self, region, target, listen):
        border = Border(region, self.rtt_s, target, listen)
        self.mesh.proxies.append(border)
        return border

    def start(self, region, name, *words, seeds=()):
        """Starts a node. Its `clients` is the address without a proxy, and `advertised` the one
        that the clients of the first region use."""
        self.count += 1
        inner, outer = (f"127.{side}.{region}.{self.count}" for side in (0, 1))
        while True:
            port = random.SystemRandom().randrange(20001, 32000, 3)
            try:
                addresses = [self.proxy(region, f"{inner}:{at}", (outer, at)).address
                             for at in range(port, port + 3)]
                break
            except OSError:  # taken
                continue
        node = self.mesh.start(name, "--host", inner, "--advertise", outer, *words, seeds=seeds,
                               port=port)
        node.clients, node.advertised, node.gossip = f"{inner}:{port}", *addresses[:2]
        return node
