"""_bans.py - bans users through several nodes at once."""

import re
from concurrent.futures import ThreadPoolExecutor

import _shared as shared
from _mesh import check, wait_until


def wait_merged(mesh, nodes):
    """Returns the lines of the one version on which the nodes settle."""
    def settled():
        texts = {shared.pull(mesh, node) for node in nodes}
        first, *lines = texts.pop().splitlines()
        return not texts and re.fullmatch(f"# version {shared.VERSION}", first) and set(lines)
    return wait_until(settled, "all nodes have one version")


def ban_in_parallel(mesh, nodes, each):
    def ban(index):
        lines = [f"user spam-{index}-{i}" for i in range(each)]
        for line in lines:  # on a busy machine, a member may take over a second: exit code 4
            out, error = mesh.ctl(nodes[index], "config", "set", line, code=None)
            check("in force" in out, out + error)
        return lines

    with ThreadPoolExecutor(len(nodes)) as pool:
        banned = {line for lines in pool.map(ban, range(len(nodes))) for line in lines}
    lost = banned - wait_merged(mesh, nodes)
    check(not lost, f"no ban is lost: {lost}")
