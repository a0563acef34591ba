"""old_volumes.py - removed topics stay removed when several outdated volumes return together."""

import glob
import pathlib
import signal

import _partitions
from _machines import Machines, api, host_of
from _mesh import check, run_tests

SEEDS = [host_of(index) for index in range(4)]
# With so little memory, removals beyond 100,000 are forgotten at once instead of after a minute.
MEMORY = "memory.topics=1MiB"


def write_all(node, prefix, count):
    writes = [{"op": "set", "path": f"{prefix}/{at}", "value": 1} for at in range(count)]
    check(not api(node, "batch", writes=writes)["failed"], "the values are written")


def stop(nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
        node.wait_exit()


def removed_topics_stay_removed(mesh):
    def scale_up(*settings):
        return [machines.spawn(index, MEMORY, *settings, seeds=SEEDS, has_files=True)
                for index in (1, 2, 3)]

    machines = Machines(mesh)
    stays = machines.start(0, MEMORY, has_files=True)
    write_all(stays, "removed", 20)
    write_all(stays, "kept", 20)
    extra = scale_up()
    mesh.wait_agreed(stays, *extra)
    stop(extra)
    volumes = {path: path.read_bytes() for node in extra
               for path in map(pathlib.Path, glob.glob(node.volume + ".*"))}
    mesh.wait_agreed(stays)
    api(stays, "remove", selector="removed/**")
    for batch in range(101):
        write_all(stays, f"jobs/{batch}", 1000)
        api(stays, "remove", selector=f"jobs/{batch}/**")

    # They reach the cluster at once, after exchanging their files, and after serving without it.
    for expect, stage in ((4, None), (4, " synced "), (1, " ready")):
        for path, data in volumes.items():
            path.write_bytes(data)
        if stage:
            _partitions.cut([stays], extra)
        extra = scale_up(f"expect={expect}")
        for node in extra if stage else ():
            node.wait_log(stage)
        _partitions.heal()
        for node in extra:
            node.wait_log(" topics-outdated ")
        mesh.wait_agreed(stays, *extra)
        for node in (stays, *extra):
            totals = [api(node, "fetch", selector=f"{prefix}/**")["total"]
                      for prefix in ("removed", "kept")]
            check(totals == [0, 20], f"{node.name} has only the kept topics: {totals}, {stage}")
        stop(extra)


_partitions.enter_own_network()
run_tests([], loads=[removed_topics_stay_removed])
