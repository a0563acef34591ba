"""Inboxes of up to millions of messages, and one of large messages behind slow links."""

import time

from _inboxes import Inbox, crash_and_drain
from _mesh import Mesh, check, goal, run_tests, sized
from _partitions import enter_own_network
from _shaping import Network

ITERATION_MS_MAX = 100  # of thread CPU time, which includes the pauses of a virtual machine


def million_in_memory(mesh: Mesh, has_files: bool = False) -> None:
    longest_ms = crash_and_drain(mesh, sized(150_000, 1_000_000), has_files).longest_ms
    goal(f"longest iteration with a large inbox {'and files' if has_files else 'in memory'}",
         max(longest_ms.values()), "ms", at_most=ITERATION_MS_MAX)


def million_with_files(mesh: Mesh) -> None:
    million_in_memory(mesh, has_files=True)


def restart_keeps_millions(mesh: Mesh) -> None:
    inbox = Inbox(mesh, has_files=True)
    inbox.fill(inbox.start(0), sized(300_000, 2_200_000), 8)
    inbox.drain(inbox.host())
    inbox.verify(inbox.start(0))


def join_and_drain_at_2_mbit(mesh: Mesh) -> None:
    count, size = 6, 900_000
    network, inbox = Network(mesh), Inbox(mesh)
    first = inbox.start(0)
    inbox.fill(first, count, size)
    links = [network.limit(index, 2) for index in range(3)]

    def report(what: str, copies: list[int]) -> None:
        carried = [link.carried_bytes() for link in links]
        print(f"  {what}: {time.monotonic() - began:.1f} s, slowest publish "
              f"{inbox.slowest_s:.1f} s, bytes to each node {carried}", flush=True)
        check(all(got < (wanted + 0.9) * count * size for got, wanted in zip(carried, copies)),
              "no copy is repeated")
        check(not any("state=dead" in node.log() or "replica-silent" in node.log()
                      for node in inbox.nodes), "no member is given up")

    began, second = time.monotonic(), inbox.start(1)
    with inbox.growing(second, 10):
        inbox.wait_replicated()
    report("join", [0, 1, 0])
    began, third = time.monotonic(), inbox.start(2)
    with inbox.growing(third, 10):
        inbox.drain(first)
        inbox.wait_replicated()
    # If the joiner is the preferred replica, both the old and the new host send it their copy.
    report("drain", [0, 1, 2])
    inbox.crash(inbox.host())
    inbox.verify(inbox.nodes[0])


enter_own_network()
run_tests([million_in_memory, million_with_files, restart_keeps_millions,
           join_and_drain_at_2_mbit])
