"""After a rollback, the latest release reads every kind of data that this build has stored
(_stored.py), and the sessions and tombstones of a majority."""

import dataclasses
import pathlib

from _mesh import BIN, Mesh, check
from _releases import VERSION, Release, run_with_release
from _samples import Sample
from _stored import MIB, Site
from stored_clusters import check_majority, crashed_majority


def every_kind_of_data_is_read_after_a_rollback(mesh: Mesh, release: Release) -> None:
    site = Site(mesh, "interval", 4 * MIB)
    site.write()
    site.back_up_cluster()
    site.stop()
    check(site.formats() == ["WEFTTOP2", "WEFTSES2", "WEFTBAK2"], f"version 2: {site.formats()}")
    site.restore("restored", programs=release.programs)
    site.verify("a", "restored", programs=release.programs)


def majority_sessions_and_tombstones_are_read_after_a_rollback(
        mesh: Mesh, release: Release) -> None:
    sample = Sample(VERSION, pathlib.Path(mesh.folder), pathlib.Path(BIN), {})
    crashed_majority(mesh, sample)
    check_majority(mesh, dataclasses.replace(sample, programs=release.programs))


run_with_release([every_kind_of_data_is_read_after_a_rollback,
                  majority_sessions_and_tombstones_are_read_after_a_rollback])
