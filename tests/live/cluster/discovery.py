"""discovery.py - seed names that change or list many addresses, reused addresses, and the loss of
most machines at once."""

import signal

import _partitions
from _machines import NAME, Machines, host_of
from _mesh import check, run_tests, wait_until


def a_seed_name_is_resolved_again(mesh):
    machines, nodes = Machines(mesh), []
    for index in range(2):
        machines.resolve_to([host_of(index)])
        nodes.append(machines.start(index, seeds=[NAME]))
    machines.resolve_to(node.host for node in nodes)
    mesh.wait_members(nodes[0], {"n0": "alive", "n1": "alive"}, limit_s=60)


def every_address_of_a_name_gets_its_turn(mesh):
    machines = Machines(mesh)
    gone = [host_of(index) for index in range(50, 160)]
    machines.silence(*gone)
    live = machines.start(199)
    machines.resolve_to([*gone, live.host])
    new = machines.start(0, seeds=[NAME])
    check(" alone " not in new.log(), "the node tries every address before it serves")
    mesh.wait_agreed(new, live)


def a_reused_address_does_not_merge_two_clusters(mesh):
    machines = Machines(mesh)
    ours, theirs = machines.start(0), machines.start(5)
    for index, end, state in ((1, signal.SIGTERM, "left"), (2, signal.SIGKILL, "dead")):
        departed = machines.start(index, seeds=[ours.host])
        mesh.wait_agreed(ours, departed)
        departed.signal(end)
        departed.wait_exit()
        wait_until(lambda: mesh.members(ours)[f"n{index}"] == state, f"the node counts as {state}")
        stranger = machines.start(index, seeds=[theirs.host])  # even the name is the same
        stranger.wait_log(" refused name=n0 .*another cluster")
        check(mesh.members(ours)[f"n{index}"] == state, "the stranger is no member")
    check("n5" not in mesh.members(ours) and "n0" not in mesh.members(theirs), "they stay apart")


def a_restarted_node_that_is_no_seed_is_found(mesh):
    machines = Machines(mesh)
    first = machines.start(0)
    second = machines.start(1, seeds=[first.host])
    third = machines.start(2, seeds=[second.host])
    mesh.wait_agreed(first, second, third)
    first.kill()
    second.kill()
    _partitions.cut([first], [third])
    first = machines.start(0)
    _partitions.heal()
    mesh.wait_agreed(first, third)


def survivors_need_no_confirmation_of_a_mass_loss(mesh):
    """Unconfirmed suspicions last for minutes here, so the verdict does not depend on timing."""
    machines, settings = Machines(mesh), ["gossip.suspicion_max=60", "gossip.suspicion_factor=10"]
    nodes = [machines.start(20, *settings)]
    nodes += [machines.spawn(index, *settings, seeds=[nodes[0].host]) for index in range(21, 28)]
    mesh.wait_agreed(*nodes)
    for node in nodes[2:]:
        node.signal(signal.SIGSTOP)
    for node in nodes[:2]:
        wait_until(lambda: list(mesh.members(node).values()).count("dead") == 6,
                   f"{node.name} declares the lost machines dead", limit_s=90)
    for node in nodes[2:]:
        node.kill()


_partitions.enter_own_network()
run_tests([a_seed_name_is_resolved_again, every_address_of_a_name_gets_its_turn,
           a_reused_address_does_not_merge_two_clusters, a_restarted_node_that_is_no_seed_is_found,
           survivors_need_no_confirmation_of_a_mass_loss])
