"""Nobody can predict the numbers that a node gives to its connections: nodes that start within the
same second draw different ones."""

import os
import re

from _mesh import check, run_tests


def two_starts_within_a_second_draw_different_numbers(mesh):
    environment = {**os.environ, "LD_PRELOAD": mesh.library("_random.c")}
    nodes = [mesh.start(name, env=environment) for name in "ab"]
    mesh.wait_ready(*nodes)
    drawn = [re.findall(r"^rand (\d+)$", node.log(), re.MULTILINE) for node in nodes]
    check(all(drawn), f"the ports' numbers come from rand(): {drawn}")
    check(not set(drawn[0]) & set(drawn[1]), f"no number is drawn twice: {drawn}")


run_tests([two_starts_within_a_second_draw_different_numbers])
