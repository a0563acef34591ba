"""The dashboards of a member and of a new node show that node's progress, in a real browser."""

import asyncio
import os

from _catch_up import MB, Setup, Testbed, case
from _loads import Values
from _mesh import BIN, Skipped, check, run_tests
from _partitions import WEB_PORT, enter_own_network

LIMIT_S = 120


async def watch_join(testbed: Testbed) -> None:
    if not os.path.exists("/usr/bin/chromium"):
        raise Skipped("chromium is not installed")
    testbed.limit(len(testbed.nodes))
    joiner = testbed.nodes.add(BIN)
    pages = [f"http://{node.host}:{WEB_PORT}/" for node in (testbed.nodes[0], joiner)]
    script = os.path.join(os.path.dirname(__file__), "_dashboard.mjs")
    browser = testbed.mesh.run("browser", ["node", script, *pages])
    await asyncio.to_thread(browser.wait_log, r"(?m)^seen$", LIMIT_S)
    testbed.load.rate = 0
    check(await asyncio.to_thread(browser.wait_exit, LIMIT_S) == 0,
          "the page of the new node connects once that is ready")


enter_own_network()
run_tests([case("progress", watch_join, Setup(Values(40, 50_000, 4 * MB), mbit=8))],
          needs=["nodejs"])
