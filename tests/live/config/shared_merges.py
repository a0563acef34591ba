"""Concurrent changes to different lines of the shared configuration merge, and no ban is lost."""

import _shared as shared
from _bans import ban_in_parallel
from _mesh import check, run_tests, wait_until

ANY_NAME = ["--set", "auth.chain=anonymous,allow"]


def parallel_bans_all_hold(mesh):
    nodes = shared.trio(mesh, *ANY_NAME)
    ban_in_parallel(mesh, nodes * 2, 20)
    counters = [mesh.counters(node) for node in nodes]
    print(f"  {sum(each['shared_merges'] for each in counters)} merges")
    check(not any(each["shared_conflicts"] for each in counters), "no node applied a conflict")
    mesh.ctl(nodes[0], "--user", "spam-1-0", "node", "ls", code=None)
    nodes[0].wait_log("the shared configuration denies the principal")


def bans_survive_more_conflicts_than_a_node_holds(mesh):
    names = [f"n{i}" for i in range(10)]
    for name in names:
        alone = shared.start(mesh, name)
        mesh.wait_ready(alone)
        shared.push(mesh, alone, f"role guest read:{name}\nuser {name}\n")
        alone.kill()
    nodes = []
    for name in names:
        nodes.append(shared.start(mesh, name, seeds=nodes[:1]))

    def has_all(node):
        text = shared.pull(mesh, node)
        return all(f"user {name}\n" in text for name in names)

    mesh.wait_ready(*nodes)
    for node in nodes:
        wait_until(lambda: has_all(node), f"{node.name} has all bans")
    check(any(" shared-merge-forced " in node.log() for node in nodes), "a node warns")


run_tests([parallel_bans_all_hold], [bans_survive_more_conflicts_than_a_node_holds])
