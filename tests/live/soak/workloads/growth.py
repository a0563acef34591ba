"""Measures whether memory, files and the cost of a join level off.

The goals compare the last fifth of 1,000 replacements with the middle one. Something that grows in
proportion to the replacements rises by 80% between them. That is expected of whatever lists the
departed nodes, because a member remembers up to 1,024 of them. Everything else should have leveled
off. Join time has no goal, because it depends on the machine; the bytes that a joiner receives
stand in for it."""

import asyncio
import collections
import os
import statistics

from _machines import metrics
from _mesh import goal
from _soak import Workload

JUDGED_FROM = 1000  # replacements
TOLERANCE, NOISE_BYTES = 1.15, 8192
JOIN_TIME = "join time, ms"
LISTING_DEPARTED = ("memory of directory", "memory of members", "file topics.sessions", "_bytes_in")
PROPORTIONAL = 1.8


def memory_of(node):
    return {name.split('"')[1]: value for name, value in metrics(node).items()
            if name.startswith("weft_memory_bytes{")}


class Growth(Workload):
    # By default, departed members are listed for a day, and files compacted from 64 MiB on.
    settings = ["gossip.tombstones_max=64", "topics.purge=1m"]

    async def start(self):
        self.series = collections.defaultdict(list)

    async def joined(self, node, client):
        counters = {row.name: row.value for row in (await client.counters(node.node_name)).rows}
        self.series[JOIN_TIME].append(1000 * node.join_s)
        for name in ("gossip_bytes_in", "forward_bytes_in"):
            self.series[f"joiner, {name}"].append(counters[name])

    async def replaced(self):
        if self.cluster.veteran is None:
            return
        for role, node in (("veteran", self.cluster.veteran), ("recent", self.cluster.nodes[0])):
            for kind, value in (await asyncio.to_thread(memory_of, node)).items():
                self.series[f"{role}, memory of {kind}"].append(value)
            for suffix in ("topics", "topics.sessions", "topics.state", "shared"):
                path = f"{node.volume}.{suffix}"
                size = os.path.getsize(path) if os.path.exists(path) else 0
                self.series[f"{role}, file {suffix}"].append(size)
        if self.cluster.replacements % 100 == 0:
            print(f"  after {self.cluster.replacements}:{self.table()}", flush=True)

    def fifths(self, name):
        values = self.series[name]
        return [statistics.median(values[len(values) * at // 5:len(values) * (at + 1) // 5])
                for at in range(5)]

    def table(self):
        return "".join(f"\n    {name:32}" + "".join(f"{each:11.0f}" for each in self.fifths(name))
                       for name, values in self.series.items() if any(values))

    async def finish(self):
        if self.cluster.replacements < JUDGED_FROM:
            return f"{len(self.series)} quantities sampled; too few replacements for the goals"
        for name, values in self.series.items():
            if name != JOIN_TIME and any(values):
                _, _, middle, _, last = self.fifths(name)
                growth = PROPORTIONAL if name.endswith(LISTING_DEPARTED) else 1
                goal(f"{name}, in the last fifth of the replacements", last, "bytes",
                     at_most=TOLERANCE * growth * middle + NOISE_BYTES)
        return "medians of each fifth of the run" + self.table()
