"""The formats that 0.4.0 introduced open in this build: the state file, the sessions file, backups,
and the topics file's stubs, amendments, grants and ages. So does all that later releases store
(_stored.py), in both versions of the formats, and they read what this build stores. Since 0.6.0,
that includes tombstones and the sessions of a majority."""

import functools
import json
import os
import pathlib
import subprocess

import _mqtt
from _mesh import BIN, Mesh, Node, check
from _mqtt_nodes import return_to
from _releases import for_releases, releases, run_with_releases, stored_files
from _stored import MIB, Site, side_by_side
from files import run_ctl, stop


def files(mesh, folder):
    os.makedirs(f"{mesh.folder}/{folder}", exist_ok=True)
    return _mqtt.settings(f"topics.file={mesh.folder}/{folder}/topics")


def start(mesh, folder, programs=BIN):
    node = _mqtt.start(mesh, "a", *files(mesh, folder), programs=programs)
    mesh.wait_ready(node)
    return node


def rows(release, node, *words):
    text = run_ctl(release.programs, "-s", node.clients, "-o", "jsonl", *words)
    return [json.loads(line) for line in text.splitlines()]


def contents(release, node):
    return {"history": rows(release, node, "topic", "history", "chat"),
            "grants": rows(release, node, "grant", "ls"),
            "topics": {row["path"]: (row["version"], row.get("ttl_ms", 0) > 0)
                       for row in rows(release, node, "topic", "ls")}}


def write_files(mesh, release):
    """Fills the folder `old` with the release's node, and returns what it served last."""
    node = start(mesh, "old", release.programs)
    rows(release, node, "topic", "keep", "chat", "--last", "6")
    rows(release, node, "topic", "publish", "chat", "trimmed to a stub")
    stop(node)
    node = start(mesh, "old", release.programs)  # begins a new age, and a new run of messages
    for text in ("one", "two", "three", "four", "secret", "draft"):
        rows(release, node, "topic", "publish", "chat", text)
    *_, secret, draft = rows(release, node, "topic", "history", "chat")
    rows(release, node, "topic", "erase", "chat", secret["version"])
    rows(release, node, "topic", "replace", "chat", draft["version"], "final")
    rows(release, node, "topic", "set", "--ttl", "1h", "expiring", "v")
    rows(release, node, "grant", "set", "ada", "channel=7,9")
    device = _mqtt.connect(node, "device", persistent=True)
    device.subscribe("data/+", 2)
    device.disconnect()
    writer = _mqtt.connect(node)
    writer.publish("data/a", b"level 1", 1)
    writer.publish("data/b", b"level 2", 2, retain=True)
    before = contents(release, node)
    check([row["value"] for row in before["history"]][-2:] == ["four", "final"] and
          len(before["grants"]) == 1 and before["topics"]["expiring"][1], f"all is there: {before}")
    stop(node)
    return before


def check_whole(release, node, before):
    check(contents(release, node) == before, f"{before}, not {contents(release, node)}")
    writer = _mqtt.connect(node)
    writer.publish("data/c", b"new", 1)
    _mqtt.expect_messages(_mqtt.resume(node, "device"), writer, [b"level 1", b"level 2", b"new"])
    reader = _mqtt.connect(node)
    reader.subscribe("data/b")
    check(reader.message().payload == b"level 2", "the retained message is kept")
    check("damaged" not in node.log(), "no file counts as damaged")


@for_releases(since="0.4.0")
@stored_files
def a_volume_is_continued(mesh, release):
    before = write_files(mesh, release)
    magics = {path.read_bytes()[:8] for path in pathlib.Path(mesh.folder, "old").iterdir()}
    check(magics >= {b"WEFTTOP1", b"WEFTSTA1", b"WEFTSES1"}, f"each format is there: {magics}")
    node = start(mesh, "old")
    check_whole(release, node, before)
    rows(release, node, "topic", "publish", "chat", "next")
    number = rows(release, node, "topic", "history", "chat")[-1]["number"]
    check(number == 10, f"the state file shows a clean stop, so no number is skipped: {number}")


@for_releases(since="0.4.0")
@stored_files
def a_backup_is_restored(mesh, release):
    before, backup = write_files(mesh, release), f"{mesh.folder}/backup"
    for programs, words in ((release.programs, [*files(mesh, "old"), "--backup"]),
                            (BIN, ["--verify"]), (BIN, [*files(mesh, "new"), "--restore"])):
        subprocess.run([os.path.join(programs, "weftd"), *words, backup], check=True)
    check_whole(release, start(mesh, "new"), before)


def check_formats(site, version):
    expected = [f"WEFT{name}{version}" for name in ("TOP", "SES", "BAK")]
    check(site.formats() == expected, f"{expected}, not {site.formats()}")


def upgrade_version_1(mesh, release):
    site = Site(mesh, "always", MIB, programs=release.programs)
    site.write()
    site.back_up_cluster()
    site.stop()
    check_formats(site, 1)
    site.restore("restored")
    site.verify("a", "restored")


def upgrade_version_2(mesh, release):
    """0.5.0 itself cannot read the large messages that it has queued with this fsync mode."""
    site = Site(mesh, "always", 4 * MIB, programs=release.programs)
    site.write()
    site.kill()
    site.back_up_node()
    check_formats(site, 2)
    site.restore("restored")
    site.verify("a", "restored")


def roll_back_version_2(mesh, release):
    site = Site(mesh, "interval", 4 * MIB)
    site.write()
    site.back_up_cluster()
    site.stop()
    check_formats(site, 2)
    site.restore("restored", programs=release.programs)
    site.verify("a", "restored", programs=release.programs)


@for_releases(since="0.5.0")
@stored_files
def every_kind_of_data_is_read_in_both_directions(_, release):
    side_by_side({each.__name__: functools.partial(each, release=release)
                  for each in (upgrade_version_1, upgrade_version_2, roll_back_version_2)})


MAJORITY = ("sessions.safety=majority", "writes.min_members=2", "topics.fsync=always",
            "topics.wait=1s", "expect=3")


def start_majority(mesh: Mesh, names: str, programs: pathlib.Path) -> list[Node]:
    nodes: list[Node] = []
    for name in names:
        nodes.append(_mqtt.start(mesh, name, *files(mesh, name), *_mqtt.settings(*MAJORITY),
                                 seeds=nodes[:1], programs=programs))
    mesh.wait_ready(*nodes)
    return nodes


def continue_majority(mesh: Mesh, writer: pathlib.Path, reader: pathlib.Path) -> None:
    """The host `c` crashes, and its file keeps two sessions that end afterwards. Then `a` and `b`
    crash, and `a` stays down. Only the file of `b` has the tombstones and the later message."""
    a, b, c = start_majority(mesh, "abc", writer)
    mesh.wait_agreed(a, b, c)
    for name in ("kept", "discarded", "closed"):
        device = _mqtt.connect(c, name, persistent=True)
        device.subscribe("data", 2)
        device.disconnect()
    _mqtt.connect(c).publish("data", b"with three nodes", 2)
    c.kill()
    for name in ("discarded", "closed"):
        return_to(a, name, acknowledges=False).disconnect()
    _mqtt.connect(a, "discarded").disconnect()
    mesh.ctl(a, "session", "close", "-f", "$Name is 'closed'")
    _mqtt.connect(a).publish("data", b"with two nodes", 2)
    a.kill()
    b.kill()

    b, c = start_majority(mesh, "bc", reader)
    device, publisher = return_to(c, "kept"), _mqtt.connect(b)
    publisher.publish("data", b"new", 2)
    _mqtt.expect_messages(device, publisher, [b"with three nodes", b"with two nodes", b"new"])
    for name in ("discarded", "closed"):
        check(not _mqtt.connect(c, name, persistent=True).connack.is_present, f"it stays {name}")
    check("-damaged" not in b.log() + c.log(), "no file counts as damaged")


@for_releases(since="0.6.0")
@stored_files
def majority_sessions_and_tombstones_are_read_in_both_directions(
        _: Mesh, release: releases.Release) -> None:
    old, new = release.programs, pathlib.Path(BIN)
    side_by_side({"upgrade": lambda mesh: continue_majority(mesh, old, new),
                  "rollback": lambda mesh: continue_majority(mesh, new, old)})


run_with_releases([a_volume_is_continued, a_backup_is_restored,
                   every_kind_of_data_is_read_in_both_directions,
                   majority_sessions_and_tombstones_are_read_in_both_directions])
