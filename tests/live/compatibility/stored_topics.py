"""The topics file and the export of each release are read whole (_samples.py). Since 0.4.0, that
includes stubs, amendments, grants, ages, the state file, the sessions file and a backup."""

import json
import struct
from typing import Any

import _mqtt
from _mesh import Mesh, Node, check, run_tests, wait_until
from _samples import LIFETIME_S, Sample, check_undamaged, opens, writer
from _stored import call, format_of, has_bytes, stop

VALUES = {"bin": b"\0\xff", "json": {"n": 12345678901234567890},
          "int": 9007199254740993, "price": 4.2, "text": 'two "lines"\nand ü, and more',
          "last": "before the crash"}
FILE = "--set", "topics.file=topics"


def start(mesh: Mesh, sample: Sample, *words: str) -> Node:
    launch = _mqtt.start if sample.is_at_least("0.4.0") else Mesh.start
    node = launch(mesh, "a", *words, **sample.options)
    mesh.wait_ready(node)
    return node


def versions(sample: Sample, node: Node) -> dict[str, str]:
    return {row["path"]: row["version"] for row in sample.rows(node, "topic", "ls")}


def history(sample: Sample, node: Node, path: str, *keys: str) -> list[Any]:
    return [[row[key] for key in keys] for row in sample.rows(node, "topic", "history", path)]


@writer(since="0.3.0")
def crashed_node(mesh: Mesh, sample: Sample) -> None:
    """It has topics of each type, a removed one, one that was appended to, a rule and messages."""
    node = start(mesh, sample, *FILE)
    call(node, lambda client: client.keep("chat/**", last=5, age=LIFETIME_S, authors=True))
    for words in (("set", "bin", "AP8=", "--type", "binary", "--policy", "always"),
                  ("set", "json", '{"n":12345678901234567890}', "--type", "json"),
                  ("set", "empty", ""), ("set", "int", "9007199254740993", "--type", "int64"),
                  ("set", "price", "4.20", "--type", "double"), ("set", "gone", "1"),
                  ("set", "text", 'two "lines"\nand ü'), ("rm", "gone"),
                  ("append", "text", ", and more"),
                  ("publish", "chat/7", "one"), ("publish", "chat/7", "two"),
                  ("set", "last", "before the crash")):
        sample.ctl(node, "topic", *words)
    (sample.folder / "export.jsonl").write_text(sample.ctl(node, "topic", "export"))
    sample.notes |= {"versions": versions(sample, node),
                     "history": sample.rows(node, "topic", "history", "chat/7")}
    wait_until(lambda: has_bytes(sample.folder / "topics", "before the crash"), "all is written")
    node.kill()


def check_values(sample: Sample, node: Node) -> None:
    values = {row.path: row.value for row in call(node, lambda client: client.fetch("**"))
              if row.path != "empty"}
    check(sample.ctl(node, "topic", "get", "empty") == "\n", "the empty string is there")
    check(values == VALUES, f"the values are {VALUES}, not {values}")
    old, new = ([*map(json.loads, text.splitlines())] for text in (
        (sample.folder / "export.jsonl").read_text(), sample.ctl(node, "topic", "export")))
    check(new == old, f"types, policies and the rule are as in {old}, not {new}")


@opens(crashed_node)
def the_topics_file_is_read_and_continued(mesh: Mesh, sample: Sample) -> None:
    check(format_of(sample.folder / "topics") == "WEFTTOP1", "it has that format")
    sample.run("weftd", "--verify", "topics")
    node = start(mesh, sample, *FILE)
    check(" warn topics" not in node.log(), "no part of the file counts as damaged")
    check_values(sample, node)
    check(versions(sample, node) == sample.notes["versions"], "the versions are the same")
    old, new = sample.notes["history"], sample.rows(node, "topic", "history", "chat/7")
    check(len(new) == 2 and all(was.items() <= row.items() for was, row in zip(old, new)),
          f"the messages are {old}, not {new}")
    sample.ctl(node, "topic", "publish", "chat/7", "three")
    stop(node)

    node = start(mesh, sample, *FILE)
    check_values(sample, node)
    # A state file reveals the crash, and then the numbers of messages that may be lost are skipped.
    third = 10_000_003 if sample.is_at_least("0.4.0") else 3
    found = history(sample, node, "chat/7", "number", "value")
    check(found == [[1, "one"], [2, "two"], [third, "three"]], f"numbers continue: {found}")


@opens(crashed_node)
def the_export_is_imported(mesh: Mesh, sample: Sample) -> None:
    node = start(mesh, sample)
    done = json.loads(sample.ctl(node, "-o", "json", "topic", "import", "export.jsonl"))
    check(done["set"] == 8 and done["refused"] == 0, f"seven topics and a rule are set: {done}")
    check_values(sample, node)


def write_histories(sample: Sample, node: Node) -> None:
    for text in ("one", "two", "three", "four", "secret", "draft"):
        sample.ctl(node, "topic", "publish", "chat", text)
    *_, secret, draft = history(sample, node, "chat", "version")
    sample.ctl(node, "topic", "erase", "chat", *secret)
    sample.ctl(node, "topic", "replace", "chat", *draft, "final")
    sample.ctl(node, "topic", "keep", "edited", "--last", "4")
    for text in "abcd":
        sample.ctl(node, "topic", "publish", "edited", text)
    newest = history(sample, node, "edited", "version")[-1]
    for text in "xD":
        sample.ctl(node, "topic", "replace", "edited", *newest, text)


@writer(since="0.4.0")
def stopped_node(mesh: Mesh, sample: Sample) -> None:
    node = start(mesh, sample, *FILE)
    sample.ctl(node, "topic", "keep", "chat", "--last", "6")
    sample.ctl(node, "topic", "publish", "chat", "trimmed to a stub")
    stop(node)
    node = start(mesh, sample, *FILE)  # begins a new age, and a new run of messages
    write_histories(sample, node)
    call(node, lambda client: client.set("expiring", "v", ttl=LIFETIME_S))
    sample.ctl(node, "grant", "set", "ada", "channel=7,9", "--revision", "5")
    device = _mqtt.connect(node, "device", persistent=True)
    device.subscribe("data/+", 2)
    device.disconnect()
    publisher = _mqtt.connect(node)
    publisher.publish("data/a", b"level 1", 1)
    publisher.publish("data/b", b"level 2", 2, retain=True)
    sample.notes |= {"versions": versions(sample, node),
                     "history": history(sample, node, "chat", "number", "version", "value")}
    stop(node)
    sample.run("weftd", *FILE, "--backup", "backup")


def check_whole(sample: Sample, node: Node) -> None:
    # 0.4.0 has counted amendments toward `last`, and what it has trimmed must not return.
    expected = {"chat": ["one", "two", "three", "four", "final"], "edited": [*"abcD"]}
    if not sample.is_at_least("0.5.0"):
        expected = {path: texts[2:] for path, texts in expected.items()}
    for path, texts in expected.items():
        found = history(sample, node, path, "value")
        check(found == [[text] for text in texts], f"{path} has {texts}, not {found}")
    check(history(sample, node, "chat", "number", "version", "value") == sample.notes["history"] and
          versions(sample, node) == sample.notes["versions"], "numbers and versions are the same")
    row, = call(node, lambda client: client.fetch("expiring"))
    left = row.ttl / LIFETIME_S
    check(row.value == "v" and round(left, 3) == (0.9 if sample.is_aged else 1),
          f"the TTL has run while the node was down: {left}")
    record, = call(node, lambda client: client.grants()).records
    check((record.principal, record.revision) == ("ada", 5) and
          [*record.grants["channel"]] == ["7", "9"], f"the grants are kept: {record}")
    publisher = _mqtt.connect(node)
    publisher.publish("data/c", b"new", 1)
    _mqtt.expect_messages(_mqtt.resume(node, "device"), publisher, [b"level 1", b"level 2", b"new"])
    reader = _mqtt.connect(node)
    reader.subscribe("data/b")
    check(reader.message().payload == b"level 2", "the retained message is kept")
    check_undamaged(sample, node)


def entry_types(content: bytes) -> set[int]:
    """Returns those in a topics file, whose layout block_file.h and persist.h describe."""
    types, block = set(), 16
    while block < len(content):
        entry, end = block + 28, block + 12 + struct.unpack_from("<I", content, block + 8)[0]
        while entry < end:
            size, kind = struct.unpack_from("<IB", content, entry)
            types.add(kind)
            entry += 4 + size
        block = end + 8
    return types


@opens(stopped_node)
def a_volume_is_continued(mesh: Mesh, sample: Sample) -> None:
    formats = [format_of(sample.folder / f"topics{end}") for end in ("", ".state", ".sessions")]
    check(formats == ["WEFTTOP1", "WEFTSTA1", "WEFTSES1"], f"each format is there: {formats}")
    types = entry_types((sample.folder / "topics").read_bytes())
    check(types >= {8, 9, 10, 11}, f"so are stubs, amendments, grants and ages: {types}")
    node = start(mesh, sample, *FILE)
    check("state-file" not in node.log(), "the state file is read")
    check_whole(sample, node)
    sample.ctl(node, "topic", "publish", "chat", "next")
    number, = history(sample, node, "chat", "number")[-1]
    check(number == 10, f"the state file shows a clean stop, so no number is skipped: {number}")


@opens(stopped_node)
def a_backup_is_restored(mesh: Mesh, sample: Sample) -> None:
    check(format_of(sample.folder / "backup") == "WEFTBAK1", "it has that format")
    sample.run("weftd", "--verify", "backup")
    sample.run("weftd", "--set", "topics.file=restored", "--restore", "backup")
    check_whole(sample, start(mesh, sample, "--set", "topics.file=restored"))


if __name__ == "__main__":
    run_tests([the_topics_file_is_read_and_continued, the_export_is_imported,
               a_volume_is_continued, a_backup_is_restored])
