"""long_hanging_disk.py - the warnings of a node whose disk hangs name the disk."""

import _partitions
from _disks import DiskMachines, disk_is
from _mesh import check, run_tests, wait_until


def the_log_names_the_disk_and_not_the_network(mesh):
    machines = DiskMachines(mesh)
    a, _, c = nodes = [machines.boot(index, 3, "writes.min_members=2") for index in range(3)]
    mesh.wait_agreed(*nodes)
    before = len(c.log())
    with disk_is(c, "stalled"):
        mesh.ctl(a, "-t", "1s", "topic", "set", "price", "4", code=None)
        wait_until(lambda: " topics-not-kept " in c.log(), "the disk is reported")
        wait_until(lambda: "state=dead" in a.log(), "the node withdraws")
        mesh.ctl(a, "-t", "8s", "check", "cluster", "--nodes", "3", code=2)
        log = c.log()[before:]
        check(" alone " not in log and " minority " not in log, log)
    mesh.wait_agreed(*nodes)


_partitions.enter_own_network()
run_tests([the_log_names_the_disk_and_not_the_network])
