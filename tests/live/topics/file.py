"""Topics on each node's disk: they outlive nodes and the whole mesh, and removed ones stay removed.
A file that can't be used stops a start and is left as it is. What power cuts and bad disks leave is
read as far as it is whole."""

import json
import os

from _kept_topics import kill_rounds
from _mesh import BIN, check, need, run_tests, wait_until

WEFTD = os.path.join(BIN, "weftd")


def stored(mesh, name):
    return os.path.join(mesh.folder, name + ".topics")


def words(mesh, name):
    return ["--set", f"topics.file={stored(mesh, name)}"]


def start(mesh, name, *others, **options):
    return mesh.start(name, *words(mesh, name), *others, **options)


def content(path):
    with open(path, "rb") as file:
        return file.read()


def wait_kept(mesh, name, text):
    """Waits until the disk has it."""
    wait_until(lambda: text.encode() in content(stored(mesh, name)), f"{name} has written {text}")


def value(mesh, node, path):
    return mesh.ctl(node, "topic", "get", path, code=None)[0].strip()


def a_node_that_restarts_alone_has_its_topics_messages_and_rules(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    check(os.stat(stored(mesh, "a")).st_mode & 0o777 == 0o600, "only its owner reads it")
    mesh.ctl(a, "topic", "set", "kept", "first")
    mesh.ctl(a, "topic", "set", "gone", "1")
    mesh.ctl(a, "topic", "keep", "chat/**", "--last", "10")
    for text in ("one", "two"):
        mesh.ctl(a, "topic", "publish", "chat/7", text)
    mesh.ctl(a, "topic", "rm", "gone")
    mesh.ctl(a, "topic", "set", "kept", "second")
    wait_kept(mesh, "a", "second")
    a.kill()
    again = start(mesh, "a")
    mesh.wait_ready(again)
    check([t["path"] for t in mesh.json(again, "topic", "ls")["topics"]] == ["kept"], "topics")
    check(value(mesh, again, "kept") == "second", "the newest value")
    page = mesh.json(again, "topic", "history", "chat/7")["messages"]
    check([(m["number"], m["value"]) for m in page] == [(1, "one"), (2, "two")], f"{page}")
    check(mesh.json(again, "topic", "rules")["rules"][0]["last"] == 10, "rules")
    mesh.ctl(again, "topic", "set", "last", "words")
    again.signal(15)
    check(again.wait_exit() == 0 and b"words" in content(stored(mesh, "a")), "written at the end")


def refused(mesh, name, says):
    """A check and a start refuse the file with the same words, and leave it as it is."""
    path = stored(mesh, name)
    before = content(path)
    said = []
    for last in (["--check-config"], []):
        tool = mesh.run("weftd", [WEFTD, "--port", "0", *words(mesh, name), *last])
        check(tool.wait_exit() == 2, f"exit 2: {tool.log()}")
        said.append(tool.log())
    check(said[0] == said[1] and path in said[0] and says in said[0], f"{says}: {said}")
    check(content(path) == before, "nothing is lost")


def a_file_that_is_not_ours_stops_the_start(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    path = stored(mesh, "a")
    mesh.ctl(a, "topic", "set", "kept", "first")
    wait_kept(mesh, "a", "first")
    tool = mesh.run("weftd", [WEFTD, "--port", "0", *words(mesh, "a"), "--check-config"])
    check(tool.wait_exit() == 0, f"its node may run meanwhile: {tool.log()}")
    tool = mesh.run("weftd", [WEFTD, "--port", "0", *words(mesh, "a")])
    check(tool.wait_exit() == 2 and "in use by another node" in tool.log(), tool.log())
    a.kill()
    good = content(path)

    def write(text):
        with open(path, "wb") as file:
            file.write(text)

    os.chmod(path, 0o640)
    refused(mesh, "a", "chmod 600")
    os.chmod(path, 0o600)
    write(good.replace(b"WEFTTOP1", b"WEFTTOP3"))
    refused(mesh, "a", "later version")
    write(b'{"name": "a"}\n')
    refused(mesh, "a", "its own path")
    if os.geteuid() == 0:
        os.chown(path, 12345, -1)
        tool = mesh.run("weftd", [WEFTD, "--port", "0", *words(mesh, "a")])
        check(tool.wait_exit() == 2 and "belongs to user 12345" in tool.log(), tool.log())
    nowhere = os.path.join(mesh.folder, "nowhere", "topics")
    tool = mesh.run("weftd", [WEFTD, "--port", "0", "--set", f"topics.file={nowhere}"])
    check(tool.wait_exit() == 2 and "use a directory" in tool.log(), tool.log())
    tool = mesh.run("weftd", [WEFTD, "--set", f"topics.file={nowhere}", "--check-config"])
    check(tool.wait_exit() == 0 and "warning: topics.file: " in tool.log(), tool.log())


def what_is_whole_of_a_damaged_file_is_read(mesh):
    path = stored(mesh, "a")
    a = start(mesh, "a")
    mesh.wait_ready(a)
    for text in ("first", "second", "third"):
        mesh.ctl(a, "topic", "set", "in/" + text, text)
        wait_kept(mesh, "a", text)
    a.kill()
    good = content(path)
    with open(path, "wb") as file:
        file.write(good[:-5])
    a = start(mesh, "a")
    mesh.wait_ready(a)
    a.wait_log(r" warn topics-cut .*power failure")
    check(b"in/third" in content(path + ".cut"), "the incomplete block is kept")
    check([value(mesh, a, "in/" + text) for text in ("first", "second", "third")] ==
          ["first", "second", ""], "all blocks but the last")
    a.kill()
    damaged = good.replace(b"in/second", b"in/zecond")
    with open(path, "wb") as file:
        file.write(damaged)
    a = start(mesh, "a")
    mesh.wait_ready(a)
    a.wait_log(r" warn topics-damaged ")
    check([value(mesh, a, "in/" + text) for text in ("first", "second", "third")] ==
          ["first", "", "third"], "all blocks but the damaged one")
    wait_until(lambda: os.path.exists(path + ".damaged"), "a new file replaces it")
    check(content(path + ".damaged").startswith(damaged), "a copy stays")
    wait_until(lambda: b"in/zecond" not in content(path), "the new one has no damage")
    a.kill()
    a = start(mesh, "a")
    mesh.wait_ready(a)
    check(value(mesh, a, "in/third") == "third" and "warn topics" not in a.log(), "all is well")


def a_full_disk_stops_nothing_and_gets_all_later(mesh):
    """The disk is a small one that the node alone sees: /proc/PID/root leads there."""
    need("namespaces")
    place = os.path.join(mesh.folder, "disk")
    os.mkdir(place)
    path = os.path.join(place, "a.topics")
    node = mesh.spawn("a", "--set", f"topics.file={path}", "--set", "topics.fsync=interval")
    node.kill()
    script = 'mount -t tmpfs -o size=256k none "$0" && exec "$@"'
    node = mesh.run("a", ["unshare", "-rm", "sh", "-c", script, place, *node.words])
    node.wait_log(r" ready\b")
    node.clients = node.wait_log(r" listening clients=(\S+)").group(1)
    inside = f"/proc/{node.pid}/root{place}"
    filler = os.path.join(inside, "filler")
    with open(filler, "wb", buffering=0) as file:
        try:
            while True:
                file.write(b"x" * 4096)
        except OSError:
            pass  # it is full
    large = "y" * 8000
    mesh.ctl(node, "topic", "set", "large", large)
    node.wait_log(r" error topics-not-kept file=\S+ why=.No space left on device.")
    mesh.ctl(node, "topic", "set", "later", "words")
    check(value(mesh, node, "large") == large, "the node serves on")
    os.remove(filler)
    node.wait_log(r" info topics-kept ")

    def is_kept():
        text = content(os.path.join(inside, "a.topics"))
        return large.encode() in text and b"words" in text

    wait_until(is_kept, "all is written")


def a_file_that_vanishes_or_changes_is_written_anew(mesh):
    a = start(mesh, "a", "--set", "topics.fsync=interval")  # or writes are refused meanwhile
    mesh.wait_ready(a)
    path = stored(mesh, "a")
    texts = ["first"]

    def replace():
        os.rename(path, path + ".moved")
        with open(path, "wb") as file:
            file.write(b"an old copy")

    mesh.ctl(a, "topic", "set", "in/first", "first")
    wait_kept(mesh, "a", "first")
    for harm, why in ((lambda: os.remove(path), "No such file"),
                      (lambda: os.truncate(path, 20), "another program"),
                      (replace, "another program")):
        said = len(a.log())
        harm()
        texts.append(f"after-{len(texts)}")
        mesh.ctl(a, "topic", "set", "in/" + texts[-1], texts[-1])
        wait_until(lambda: f'topics-not-kept file={path} why="{why}' in a.log()[said:],
                   f"the log says {why}")
        wait_until(lambda: " topics-kept " in a.log()[said:], "it is written again")
        wait_until(lambda: all(text.encode() in content(path) for text in texts), f"{texts}")
    check(content(path + ".changed-2") == b"an old copy", "what another program wrote stays")
    os.remove(path)
    a.signal(15)
    check(a.wait_exit() == 0 and all(text.encode() in content(path) for text in texts),
          "also at the end")


def a_mesh_that_restarts_has_the_newest_value_of_all_files(mesh):
    names = "abc"
    a = start(mesh, "a")
    nodes = [a, *(start(mesh, name, seeds=[a]) for name in "bc")]
    mesh.wait_agreed(*nodes)
    for i in range(9):
        mesh.ctl(nodes[i % 3], "topic", "set", f"old/{i}", "old")
    for name in names:
        wait_until(lambda: content(stored(mesh, name)).count(b"old/") >= 9, "all are written")
    nodes[2].kill()  # its file gets old
    for node in nodes[:2]:
        node.wait_log(r" member name=c state=dead ")
    mesh.ctl(nodes[0], "topic", "set", "old/3", "new")
    mesh.ctl(nodes[1], "topic", "rm", "old/4")
    for name in "ab":
        wait_kept(mesh, name, "new")
        wait_until(lambda: content(stored(mesh, name)).count(b"old/4") >= 2, "the removal is there")
    for node in nodes[:2]:
        node.kill()
    expect = ["--set", "expect=3"]
    c = start(mesh, "c", *expect)
    nodes = [c, *(start(mesh, name, *expect, seeds=[c]) for name in "ab")]
    mesh.wait_ready(*nodes)
    for node in nodes:
        values = [value(mesh, node, f"old/{i}") for i in range(9)]
        check(values == ["new" if i == 3 else "" if i == 4 else "old" for i in range(9)],
              f"on {node.name}: {values}")


def all_nodes_are_killed_while_clients_set_topics(mesh):
    kill_rounds(mesh, 3, is_strict=False)


def readers_hear_what_a_restart_of_the_whole_mesh_cost_them(mesh):
    """A crash may have lost messages. With a file, numbers skip past those."""
    for name, more in (("a", []), ("b", words(mesh, "b"))):
        node = mesh.start(name, *more)
        mesh.wait_ready(node)
        mesh.ctl(node, "topic", "keep", "chat/**", "--last", "10")
        reader = mesh.ctl_stream(node, "topic", "sub", "chat/7", "--last", "10")
        for text in ("one", "two"):
            mesh.ctl(node, "topic", "publish", "chat/7", text)
        wait_until(lambda reader=reader: "two" in reader.out(), "the reader has both")
        if more:
            wait_kept(mesh, name, "two")
        node.kill()
        again = mesh.start(name, *more, port=node.port("clients"))
        mesh.wait_ready(again)
        wait_until(lambda again=again: len(mesh.json(again, "session", "ls")["sessions"]) > 1,
                   "the reader is back")
        mesh.ctl(again, "topic", "publish", "chat/7", "three")
        wait_until(lambda reader=reader: "three" in reader.out(), "it hears the next one")
        heard = [json.loads(line) for line in reader.out().splitlines()[2:]]
        check([(e["event"], e.get("missed", e.get("number"))) for e in heard] ==
              [("missed", 1), ("value", 10_000_003 if more else 1)], f"{name}: {heard}")


run_tests([a_node_that_restarts_alone_has_its_topics_messages_and_rules,
           a_file_that_is_not_ours_stops_the_start, what_is_whole_of_a_damaged_file_is_read,
           a_full_disk_stops_nothing_and_gets_all_later,
           a_file_that_vanishes_or_changes_is_written_anew,
           a_mesh_that_restarts_has_the_newest_value_of_all_files,
           readers_hear_what_a_restart_of_the_whole_mesh_cost_them,
           all_nodes_are_killed_while_clients_set_topics])
