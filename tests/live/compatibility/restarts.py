"""What subscribers receive when the only node restarts: without a file, after a crash, and after a
clean stop. The readers are an event stream, and the weftctl of this build and of the release."""

import json
import os
import shutil
import signal

from _http import OPEN, Api, Stream
from _mesh import BIN, check, wait_until
from _releases import run_with_release
from _web import start

PATH = "chat/7"
QUERY = f"selector={PATH}&last=100"
MISSED = "missed"


class Chat:
    """A node and its readers, which reconnect only after the restarted node has new messages."""

    def __init__(self, mesh, release, has_file, programs=BIN):
        self.mesh, self.file = mesh, os.path.join(mesh.folder, "topics")
        self.words = [*OPEN, *(["--set", f"topics.file={self.file}"] if has_file else [])]
        self.start(programs=programs)
        subscribe = ["topic", "sub", PATH, "--last", "100"]
        self.tools = [mesh.ctl_stream(self.node, *subscribe, programs=folder)
                      for folder in (BIN, release.programs)]
        self.streams = [Stream(self.node, QUERY).wait_ready()]

    def start(self, **options):
        self.node = start(self.mesh, "a", *self.words, **options)
        self.mesh.wait_ready(self.node)
        Api(self.node).ok("keep", selector="chat/**", last=100)

    def publish(self, *values):
        call = Api(self.node)
        for value in values:
            call.ok("publish", path=PATH, value=value)

    def wait_saved(self, value):
        def is_saved():
            with open(self.file, "rb") as file:
                return value.encode() in file.read()
        wait_until(is_saved, f"the file has {value}")

    def stop(self, number):
        for tool in self.tools:
            tool.signal(signal.SIGSTOP)
        self.node.signal(number)
        self.node.wait_exit()
        self.streams[-1].wait_ended("the stream ends with its node")

    def restart(self, *values):
        self.start(port=self.node.port("clients"))
        self.publish(*values)
        for tool in self.tools:
            tool.signal(signal.SIGCONT)
        self.streams.append(Stream(self.node, QUERY, last_id=self.streams[-1].last_id()))

    def events(self):
        return [data for stream in self.streams for _, data, _ in stream.events if data]

    def received(self):
        """Returns each reader's messages and losses."""
        printed = [[*map(json.loads, tool.out().split("\n")[:-1])] for tool in self.tools]
        return [self.events(), *printed]

    def expect(self, *values):
        wait_until(lambda: all(values[-1] in [row.get("value") for row in rows]
                               for rows in self.received()), f"all readers have {values[-1]}")
        for rows in self.received():
            got = [row.get("value") or MISSED for row in rows]
            check(got == [*values], f"a reader receives {values}, not {got}")

    def check_numbers_ascend(self):
        for rows in self.received():
            numbers = [row["number"] for row in rows if row.get("value")]
            check(numbers == sorted(set(numbers)), f"numbers ascend: {numbers}")


def named(prefix, count):
    return [f"{prefix}-{i + 1}" for i in range(count)]


def without_a_file_readers_get_missed_and_all_new_messages(mesh, release):
    chat, story = Chat(mesh, release, has_file=False), named("old", 20)
    chat.publish(*story)
    chat.expect(*story)
    for new in (named("fewer", 10), named("more", 30)):
        chat.stop(signal.SIGKILL)
        chat.restart(*new)
        story += [MISSED, *new]
        chat.expect(*story)


def after_a_crash_readers_get_missed_once_and_no_number_twice(mesh, release):
    chat, saved, lost = Chat(mesh, release, has_file=True), named("saved", 5), named("lost", 5)
    chat.publish(*saved)
    chat.wait_saved(saved[-1])
    shutil.copy(chat.file, chat.file + ".then")
    chat.publish(*lost)
    chat.expect(*saved, *lost)
    chat.stop(signal.SIGKILL)
    os.replace(chat.file + ".then", chat.file)
    chat.restart("new")
    chat.expect(*saved, *lost, MISSED, "new")
    losses = [event for event in chat.events() if MISSED in event]
    check(losses == [{"path": PATH, MISSED: 1, "isUnknown": True}], f"a guess: {losses}")
    history = mesh.json(chat.node, "topic", "history", PATH)["messages"]
    check([row["value"] for row in history] == [*saved, "new"], f"the history: {history}")
    chat.stop(signal.SIGTERM)
    chat.restart("last")
    chat.expect(*saved, *lost, MISSED, "new", "last")
    chat.check_numbers_ascend()


def after_an_upgrade_and_a_clean_restart_nothing_is_missed(mesh, release):
    chat, story = Chat(mesh, release, has_file=True, programs=release.programs), ["one"]
    chat.publish(*story)
    chat.expect(*story)
    for value in ("two", "three"):
        chat.stop(signal.SIGTERM)
        chat.restart(value)
        story.append(value)
        chat.expect(*story)
    numbers = [event["number"] for event in chat.events()]
    check(numbers == [1, 2, 3], f"numbering continues: {numbers}")


if __name__ == "__main__":
    run_with_release([without_a_file_readers_get_missed_and_all_new_messages,
                      after_a_crash_readers_get_missed_once_and_no_number_twice,
                      after_an_upgrade_and_a_clean_restart_nothing_is_missed])
