"""Every kind of data that a release stores (_stored.py) is read from its files and from its backup,
in both versions of the formats (_samples.py)."""

import pathlib

from _mesh import Mesh, check, run_tests
from _samples import LIFETIME_S, Sample, opens, writer
from _stored import MIB, Site

PERIOD = 4093  # of the payloads, so that they compress. A prime lets a misplaced piece show.


def site_of(mesh: Mesh, sample: Sample, limit: int) -> Site:
    site = Site(mesh, "always", limit, programs=sample.programs, folder=sample.folder)
    site.notes, site.ttl_s, site.period = sample.notes, LIFETIME_S, PERIOD
    return site


def keep_only_a(folder: pathlib.Path) -> None:
    for path in [*folder.glob("peer.*"), *folder.glob("lost.*")]:
        path.unlink()


@writer(since="0.5.0")
def version_1(mesh: Mesh, sample: Sample) -> None:
    site = site_of(mesh, sample, MIB)
    site.write()
    site.back_up_cluster()
    site.stop()
    keep_only_a(sample.folder)


@writer(since="0.5.0")
def version_2(mesh: Mesh, sample: Sample) -> None:
    """0.5.0 itself cannot read the large messages that it has queued with this fsync mode."""
    site = site_of(mesh, sample, 4 * MIB)
    site.write()
    site.kill()
    site.back_up_node()
    keep_only_a(sample.folder)


def verify(mesh: Mesh, sample: Sample, limit: int, version: int) -> None:
    site = site_of(mesh, sample, limit)
    expected = [f"WEFT{name}{version}" for name in ("TOP", "SES", "BAK")]
    check(site.formats() == expected, f"{expected}, not {site.formats()}")
    site.is_past_hint_window = sample.is_aged
    site.restore("restored", programs=sample.programs)
    site.verify("a", "restored", programs=sample.programs)


@opens(version_1)
def every_kind_is_read_in_version_1(mesh: Mesh, sample: Sample) -> None:
    verify(mesh, sample, MIB, 1)


@opens(version_2)
def every_kind_is_read_in_version_2(mesh: Mesh, sample: Sample) -> None:
    verify(mesh, sample, 4 * MIB, 2)


if __name__ == "__main__":
    run_tests([every_kind_is_read_in_version_1, every_kind_is_read_in_version_2])
