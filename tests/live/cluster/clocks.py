"""clocks.py - neither a step of the wall clock nor a pause that stops all clocks loses a write."""

import os
import pathlib
import signal
import struct
import time

import _partitions
from _machines import Machines, host_of
from _mesh import check, run_tests, wait_until
from _mqtt import connect, expect_messages, publish_packet
from _mqtt_nodes import return_to

DAY_S, PATHS = 86400, 12


class ClockMachines(Machines):
    """The clocks of node 0 can be set back."""

    def __init__(self, mesh, count, *settings):
        super().__init__(mesh)
        self.count, self.settings = count, settings
        self.offsets = pathlib.Path(mesh.folder, "clocks")
        self.offsets.write_bytes(bytes(8))
        self.env = dict(
            os.environ, LD_PRELOAD=mesh.library("_clocks.c"), WEFT_CLOCKS=str(self.offsets),
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")

    def set_back(self, wall_s=0, boot_s=0):
        with self.offsets.open("r+b") as file:
            file.write(struct.pack("ii", wall_s, boot_s))

    def boot(self, index):
        return self.spawn(index, "mqtt.on=true", f"mqtt.host={host_of(index)}", *self.settings,
                          has_files=self.count == 1, env=None if index else self.env,
                          seeds=[host_of(each) for each in range(self.count) if each != index])


def step_and_restart(mesh, crashes):
    machines = ClockMachines(mesh, 1, "topics.fsync=always")
    machines.set_back(wall_s=3 * DAY_S)
    mesh.wait_ready(node := machines.boot(0))
    meter = connect(node, "meter", persistent=True)
    meter.subscribe("tariff", 1)
    meter.disconnect()
    connect(node).publish("tariff", b"0.31", retain=True, message_expiry=DAY_S)
    with open(f"{node.volume}.topics") as topics, open(f"{topics.name}.sessions") as sessions:
        machines.set_back()
        if crashes:
            wait_until(lambda: not any(os.fstat(each.fileno()).st_nlink
                                       for each in (topics, sessions)), "both files are replaced")
    if crashes:
        node.kill()
    else:
        node.signal(signal.SIGTERM)
        check(node.wait_exit() == 0, "the node stops cleanly")
    mesh.wait_ready(node := machines.boot(0))
    reader = connect(node)
    reader.subscribe("tariff", 1)
    expect_messages(reader, connect(node), [b"0.31"])
    expect_messages(return_to(node, "meter"), connect(node), [b"0.31"])


def a_step_before_a_restart_is_no_downtime(mesh):
    step_and_restart(mesh, False)


def a_step_before_a_crash_is_no_downtime(mesh):
    step_and_restart(mesh, True)


def pause_with_old_input(mesh, min_members):
    machines = ClockMachines(mesh, 3, f"writes.min_members={min_members}")
    paused, *others = nodes = [machines.boot(index) for index in range(3)]
    mesh.wait_agreed(*nodes)
    others[1].kill()  # the paused node then begins an era, in which it writes nothing
    others[1] = machines.boot(2)
    mesh.wait_agreed(paused, *others)
    first = connect(paused, "valve")
    paused.signal(signal.SIGSTOP)
    began = time.monotonic()
    _partitions.cut([paused], others)
    for index in range(PATHS):
        first.send(publish_packet(first.version, f"v/{index}", b"old", 1, 1 + index, retain=True))
    wait_until(lambda: all(mesh.members(each)[paused.node_name] == "dead" for each in others),
               "the paused node is declared dead")
    second = connect(others[0], "valve")
    second.publish_many([(f"v/{index}", b"new") for index in range(PATHS)], retain=True)
    paused_s = int(time.monotonic() - began) + 1
    time.sleep(max(0, began + paused_s - time.monotonic()))  # offsets are whole seconds
    machines.set_back(paused_s, paused_s)
    _partitions.heal()
    paused.signal(signal.SIGCONT)
    while first.receive() is not None:
        pass
    mesh.wait_agreed(*others, paused)
    reader = connect(others[0])
    reader.subscribe("v/#", 1)
    expect_messages(reader, second, [b"new"] * PATHS)


def a_stopped_clock_restores_no_old_value(mesh):
    pause_with_old_input(mesh, 1)


def nor_does_it_with_a_majority(mesh):
    pause_with_old_input(mesh, 2)


_partitions.enter_own_network()
run_tests([a_step_before_a_restart_is_no_downtime, a_step_before_a_crash_is_no_downtime,
           a_stopped_clock_restores_no_old_value, nor_does_it_with_a_majority])
