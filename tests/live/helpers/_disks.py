"""_disks.py - machines whose disks can stall, fail, and lose unsynced writes with the power. Only
the contents of the topics and sessions files are modeled: a rename takes effect at once."""

import contextlib
import os
import pathlib
import signal

from _machines import Machines, host_of


class DiskMachines(Machines):
    def __init__(self, mesh):
        super().__init__(mesh)
        self.library = mesh.library("_disks.c")

    def boot(self, index, count, *settings):
        """Starts or restarts one of `count` nodes, without waiting for it."""
        disk = pathlib.Path(self.mesh.folder, f"disk{index}")
        disk.mkdir(exist_ok=True)
        env = dict(os.environ, LD_PRELOAD=self.library, WEFT_DISK=str(disk),
                   ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
        node = self.spawn(index, "topics.fsync=always", f"expect={count}", "mqtt.on=true",
                          f"mqtt.host={host_of(index)}", *settings, has_files=True, env=env,
                          seeds=[host_of(each) for each in range(count) if each != index])
        node.disk = disk
        return node


@contextlib.contextmanager
def disk_is(node, state):
    """state: "stalled" or "failing"."""
    (node.disk / state).touch()
    try:
        yield
    finally:
        (node.disk / state).unlink()


def cut_power(nodes, torn=0.0):
    """Ends the nodes at once. The fraction `torn` of each file's unsynced tail survives. Returns
    the number of bytes that were discarded."""
    discarded = 0
    for node in nodes:
        node.signal(signal.SIGSTOP)  # so that none reacts to the end of another
    for node in nodes:
        node.kill()
        for path in (f"{node.volume}.topics", f"{node.volume}.topics.sessions"):
            status = os.stat(path)
            record = node.disk / str(status.st_ino)
            synced = min(record.stat().st_size if record.exists() else 0, status.st_size)
            kept = synced + int((status.st_size - synced) * torn)
            os.truncate(path, kept)
            discarded += status.st_size - kept
    return discarded
