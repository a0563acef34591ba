"""The limit of topics: clients on all nodes set new ones at the same time until there is no room.
What was accepted is on every node, what was refused on none, and removing makes room."""

import signal

from _full_topics import (FULL, LIMIT_REACHED, MEMORY, UNDER_WAY, VALUE, Publisher, codes_of, fill,
                          judge_equal, topics_of)
from _mesh import check, run_tests, wait_until
from _topics import OK, REMOVE, REPARTITION, UNKNOWN, Party, wire


def full_percent(mesh, node):
    return [entry["topics_full_percent"] for entry in mesh.json(node, "cluster", "status")["nodes"]]


def remove_all(party):
    _, fields, _ = party.wait(party.ask(REMOVE, {1: "**"}))
    check(wire.number(fields, 1) == OK, f"all are removed: {fields}")
    return wire.number(fields, 6)


def is_reached_by_several_nodes_at_once(mesh):
    nodes = mesh.trio(*MEMORY)
    publishers = [Publisher(node) for node in nodes]
    fill(publishers, 50)
    codes = codes_of(publishers)
    check(codes == {OK, LIMIT_REACHED}, f"each SET is done or refused: {codes}")
    there = judge_equal(mesh, nodes, publishers)
    check(FULL <= len(there) <= FULL + 3 * UNDER_WAY + 10, f"{len(there)} of {FULL} fit")
    check(all(99 <= percent <= 110 for percent in full_percent(mesh, nodes[0])), "it says so")
    wait_until(lambda: any(" topics-full " in node.log() for node in nodes), "a log says so")

    some = sorted(there)[:20]  # whichever node sequences them
    party = Party(nodes[1])
    check({party.set_now(path, VALUE.upper()) for path in some} == {OK}, "a value as long is taken")
    check({party.set_now(path, VALUE * 2) for path in some} == {LIMIT_REACHED}, "a longer is not")
    check(remove_all(party) == len(there), "all are removed")
    mesh.wait_agreed(*nodes)
    check([topics_of(node) for node in nodes] == [{}] * 3, "on every node")
    check(party.set_now("new", VALUE * 100) == OK, "there is room at once")


def lets_a_joiner_in(mesh):
    a = mesh.start("a", *MEMORY)
    b = mesh.start("b", *MEMORY, seeds=[a])
    mesh.wait_agreed(a, b)
    publishers = [Publisher(a), Publisher(b)]
    fill(publishers, 50)
    c = mesh.start("c", *MEMORY, seeds=[a])
    judge_equal(mesh, (a, b, c), publishers)


def is_passed_by_what_was_accepted_apart(mesh):
    """One node stands still while the others fill up without it."""
    a, b, c = nodes = mesh.trio(*MEMORY)
    publishers = [Publisher(a), Publisher(b)]
    c.signal(signal.SIGSTOP)
    fill(publishers, 50)
    c.signal(signal.SIGCONT)
    unsure = set().union(*(publisher.with_code(UNKNOWN) for publisher in publishers))
    codes = codes_of(publishers)
    check(codes <= {OK, LIMIT_REACHED, REPARTITION, UNKNOWN}, f"answers: {codes}")
    judge_equal(mesh, nodes, publishers, unsure)


run_tests([is_reached_by_several_nodes_at_once, lets_a_joiner_in,
           is_passed_by_what_was_accepted_apart])
