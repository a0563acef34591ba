"""Bursts of updates for many subscribers delay nobody who has nothing to do with them."""

import signal

from _fanout import MIB, Crowd, say_together
from _mesh import check, run_tests
from _topics import SET, Party, turn_until, wire

SESSIONS, SETS, TOPICS = 500, 1000, 200


def a_burst_for_all(mesh):
    crowd = Crowd(mesh, SESSIONS, ["b/**"])
    crowd.burst(Party(crowd.nodes[0]), 4, SETS, TOPICS)
    crowd.judge(512 * MIB)


def a_burst_for_several_selectors(mesh):
    crowd = Crowd(mesh, SESSIONS, ["b/**", "b/+", "+/1", "b/2"])
    crowd.burst(Party(crowd.nodes[0]), 4, SETS, TOPICS)
    crowd.judge(512 * MIB)


def a_burst_from_another_node(mesh):
    crowd = Crowd(mesh, SESSIONS, ["b/**"])
    crowd.burst(Party(crowd.nodes[1]), 4, SETS, TOPICS)
    crowd.judge(512 * MIB)


def a_burst_while_half_of_them_read_nothing(mesh):
    crowd = Crowd(mesh, SESSIONS, ["b/**", "b/**"], "--set", "sessions.queue_messages=1500")
    crowd.stop_reading(0)
    publisher = Party(crowd.nodes[0])
    for _ in range(8):  # each frame's answers fill its own queue by two thirds
        crowd.burst(publisher, 1, SETS, TOPICS)
    crowd.judge(512 * MIB)


def a_frame_with_more_answers_than_its_queue_has_room_for(mesh):
    crowd = Crowd(mesh, SESSIONS, ["b/**"])
    crowd.burst(Party(crowd.nodes[0]), 1, 20000, TOPICS)
    crowd.judge(512 * MIB)


def a_node_that_is_told_to_stop_meanwhile(mesh):
    """It does not wait for what its subscribers have to read."""
    crowd = Crowd(mesh, SESSIONS, ["b/**"])
    publisher = Party(crowd.nodes[0])
    numbers = say_together(publisher, [(SET, {1: f"b/{i % TOPICS}", 2: wire.STRING}, b"x")
                                       for i in range(20000)])
    turn_until(lambda: numbers[0] in publisher.answers, "the first is answered", publisher)
    crowd.nodes[0].signal(signal.SIGTERM)
    check(crowd.nodes[0].wait_exit() == 0, "it ends by itself, not by force")


if __name__ == "__main__":
    run_tests([a_burst_for_all, a_frame_with_more_answers_than_its_queue_has_room_for,
               a_node_that_is_told_to_stop_meanwhile,
               a_burst_for_several_selectors, a_burst_from_another_node,
               a_burst_while_half_of_them_read_nothing])
