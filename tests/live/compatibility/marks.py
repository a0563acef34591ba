"""marks.py - the marks in an earlier release's sessions file leave memory, and then the
file."""

import pathlib
import re

import _mqtt
import _partitions
from _machines import Machines
from _marks import DEVICES, broadcast, collect_marks, start, stop, wait_small
from _mesh import check, wait_until
from _releases import for_releases, run_with_releases, stored_files


@for_releases(since="0.4.0", before="0.5.0")
@stored_files
def marks_from_a_file_expire(mesh, release):
    machines = Machines(mesh)
    old = start(machines, 0, has_files=True, programs=release.programs)
    collect_marks(machines, old, programs=release.programs)
    stop(old)
    file = pathlib.Path(old.volume + ".topics.sessions")
    origin = bytes.fromhex(re.search(r" name=n1 .* instance=(\w+)", old.log())[1].zfill(16))[::-1]
    check(file.read_bytes().count(origin) >= DEVICES, "each session names the departed node")
    node = start(machines, 0, "topics.wait=1s", "topics.purge=1m", has_files=True)
    wait_small(mesh, node)
    broadcast(node, [_mqtt.resume(node, f"d{at}") for at in range(DEVICES)])
    wait_until(lambda: origin not in file.read_bytes(), "a compaction removes it", limit_s=180)


_partitions.enter_own_network()
run_with_releases([marks_from_a_file_expire])
