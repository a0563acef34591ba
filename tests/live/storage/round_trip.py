"""round_trip.py - every kind of persistent data (_stored.py) outlasts a stop, a kill, a compaction
and a restore, at small and maximal sizes and in each fsync mode."""

import functools
import os

from _mesh import run_tests, wait_until
from _stored import MIB, Site, side_by_side

# Each topics.fsync, with the default and the highest messages.max_bytes.
CONFIGURATIONS = [(fsync, limit) for fsync in ("interval", "always") for limit in (MIB, 16 * MIB)]


def stop(mesh, fsync, limit):
    site = Site(mesh, fsync, limit)
    site.write()
    site.stop()
    site.verify("a")


def kill_and_node_backup(mesh, fsync, limit):
    site = Site(mesh, fsync, limit)
    site.write()
    site.wait_written()
    site.kill()
    site.back_up_node()
    site.restore("restored")
    site.verify("a", "restored")


def compaction_and_cluster_backup(mesh, fsync, limit):
    """The node compacts its files again and again while the data is being written."""
    site = Site(mesh, fsync, limit, "topics.purge=1s")
    site.write()
    site.back_up_cluster()
    site.restore("restored", "--shard", "0/1")
    for number in range(2):  # the first may have begun before the last write
        with open(site.path("a"), "rb") as topics, \
                open(site.path("a", "topics.sessions"), "rb") as sessions:
            site.touch(f"compaction {number}")
            wait_until(lambda: all(os.fstat(old.fileno()).st_nlink == 0
                                   for old in (topics, sessions)), "both files are replaced")
    site.kill()
    site.verify("a", "restored")


def in_each_configuration(scenario):
    @functools.wraps(scenario)
    def test(_):
        side_by_side({f"topics.fsync={fsync} messages.max_bytes={limit}":
                      functools.partial(scenario, fsync=fsync, limit=limit)
                      for fsync, limit in CONFIGURATIONS})
    return test


run_tests(map(in_each_configuration, (stop, kill_and_node_backup, compaction_and_cluster_backup)))
