"""The same as fanout.py with more subscribers and topics, and one frame of 40,000 updates."""

from _fanout import MIB, Crowd
from _mesh import run_tests, sized
from _topics import Party

SESSIONS, SETS, TOPICS = sized(1200, 4000), 1000, 1000
# At a low priority, the subscribers leave the cores to the nodes, so that latencies are meaningful.
# Any other work would starve them, however, and only the full size has the machine to itself.
NICE = sized(0, 20)


def crowd_of(mesh, selectors, *settings):
    return Crowd(mesh, SESSIONS, selectors, *settings, nice=NICE)


def a_burst_for_all(mesh):
    crowd = crowd_of(mesh, ["b/**"])
    crowd.burst(Party(crowd.nodes[0]), 4, SETS, TOPICS)
    crowd.judge(2048 * MIB)


def a_burst_for_several_selectors(mesh):
    crowd = crowd_of(mesh, ["b/**", "b/+", "+/1", "b/2"])
    crowd.burst(Party(crowd.nodes[0]), 4, SETS, TOPICS)
    crowd.judge(2048 * MIB)


def a_burst_from_another_node(mesh):
    crowd = crowd_of(mesh, ["b/**"])
    crowd.burst(Party(crowd.nodes[1]), 4, SETS, TOPICS)
    crowd.judge(2048 * MIB)


def a_burst_while_half_of_them_read_nothing(mesh):
    crowd = crowd_of(mesh, ["b/**", "b/**"], "--set", "sessions.queue_messages=1500")
    crowd.stop_reading(0)
    publisher = Party(crowd.nodes[0])
    for _ in range(8):  # each frame's answers fill its own queue by two thirds
        crowd.burst(publisher, 1, SETS, TOPICS)
    crowd.judge(2048 * MIB)


def a_frame_of_forty_thousand(mesh):
    crowd = crowd_of(mesh, ["b/**"])
    crowd.burst(Party(crowd.nodes[0]), 1, 40000, TOPICS)
    crowd.judge(4096 * MIB)


if __name__ == "__main__":
    run_tests([a_burst_for_all, a_frame_of_forty_thousand, a_burst_for_several_selectors,
               a_burst_from_another_node, a_burst_while_half_of_them_read_nothing])
