"""Two broadcasts a second to many clients, 10,000 at full size, then through a rolling restart and
rebalancing."""

import asyncio

from _broadcasts import Load, run_auction
from _mesh import Mesh, run_tests, sized


def broadcasts_reach_every_healthy_client(mesh: Mesh) -> None:
    load = Load(pages=sized(1500, 10_000), period_s=0.5, timeout_s=10, steady_s=sized(5, 60),
                restarts=3)
    asyncio.run(run_auction(mesh, load))


run_tests([broadcasts_reach_every_healthy_client])
