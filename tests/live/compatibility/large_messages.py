"""Clients and nodes that take only 1 MiB are not harmed by larger messages."""

import os
import pathlib
import signal
import subprocess

from _mesh import BIN, check, wait_until
from _mqtt import cluster, connect, expect_messages, resume, settings, start
from _releases import for_releases, run_with_releases, stored_files

LARGE = settings("messages.max_bytes=4MiB")
SIZES = (1 << 20) + 1, 3 << 20  # within and beyond their limit for frames


@for_releases(before="0.5.0")
def an_old_client_keeps_its_session(mesh, release):
    [a] = cluster(mesh, 1, *LARGE)
    streams = [mesh.ctl_stream(a, "topic", "sub", "t", programs=release.programs)]
    if release.is_at_least("0.4.0"):
        streams.append(mesh.ctl_stream(a, "topic", "sub", "t", "--emitted", "--delivery", "1",
                                       programs=release.programs))
    writer = connect(a)
    for size in SIZES:
        writer.publish("t", b"x" * size, retain=True)
        get = subprocess.run([os.path.join(release.programs, "weftctl"), "-s", a.clients, "topic",
                              "get", "t"], capture_output=True, text=True)
        check("upgrade its library" in get.stderr, f"a read fails: {get.stderr}")
    writer.publish("t", b"small", retain=True)
    for stream in streams:
        wait_until(lambda: "small" in stream.out(), "later values arrive")
        text = stream.out() + stream.log()
        check("missed" in text or not release.is_at_least("0.4.0"), f"it reports the loss: {text}")
    a.wait_log("message-too-large .*upgrade its library")
    check(mesh.counters(a)["sessions_resumed"] == 0, "no connection was lost")


@for_releases(since="0.4.0", before="0.5.0")
@stored_files
def an_old_node_joins_without_the_values_and_refuses_their_file(mesh, release):
    path = pathlib.Path(mesh.folder, "topics")
    [a] = cluster(mesh, 1, *LARGE, *settings(f"topics.file={path}"))
    writer, away = connect(a), connect(a, "away", persistent=True)
    away.subscribe("t/#")
    away.disconnect()
    for size in (*SIZES, 1):
        writer.publish(f"t/{size}", b"x" * size, retain=True)
    old = start(mesh, "old", seeds=[a], programs=release.programs)
    mesh.wait_ready(old)
    a.wait_log("value-withheld node=old")
    check(writer.try_publish("t/new", bytes(2 << 20)) == 0x97, "the limit is 1 MiB again")
    reader = connect(old)
    reader.subscribe("t/#")
    expect_messages(reader, writer, [b"x"])
    expect_messages(resume(old, "away"), writer, [b"x"])
    a.wait_log("message-too-large .*an older node cannot hold.*name=away")
    check(mesh.counters(old)["peer_strikes"] == 0, "no message was invalid")
    a.signal(signal.SIGTERM)
    a.wait_exit()
    before = path.read_bytes()
    back = mesh.spawn("back", *settings(f"topics.file={path}"), programs=release.programs)
    check(back.wait_exit() != 0 and "later version" in back.log(), back.log())
    check(path.read_bytes() == before, "the file is untouched")


@for_releases(since="0.4.0", before="0.5.0")
@stored_files
def an_old_node_refuses_a_sessions_file_with_a_large_message(mesh, release):
    for size in (1_000_000, *SIZES):
        path, backup, restored = (pathlib.Path(mesh.folder, f"{name}{size}") for name in "tbr")
        words, version = settings(f"topics.file={path}"), b"2" if size in SIZES else b"1"
        [a] = cluster(mesh, 1, *LARGE, *words)
        away = connect(a, "away", persistent=True)
        away.subscribe("t")
        away.disconnect()
        connect(a).publish("t", b"x" * size)
        mesh.ctl(a, "cluster", "backup", str(backup))
        a.signal(signal.SIGTERM)
        a.wait_exit()
        subprocess.run([os.path.join(BIN, "weftd"), *settings(f"topics.file={restored}"),
                        "--restore", backup], check=True)
        files = path.with_suffix(".sessions"), backup, restored.with_suffix(".sessions")
        before = [file.read_bytes() for file in (*files, path)]
        check([data[7:8] for data in before] == [version] * 3 + [b"1"], f"{size} needs {version}")
        if size in SIZES:
            back = mesh.spawn("back", *words, programs=release.programs)
            check(back.wait_exit() != 0 and "later version" in back.log(), back.log())
            check([file.read_bytes() for file in (*files, path)] == before, "nothing is touched")
        [a] = cluster(mesh, 1, *LARGE, *words)
        check(len(resume(a, "away").message().payload) == size, "the message is kept")
        a.kill()


@for_releases(since="0.4.0", before="0.5.0")
def replicas_avoid_an_old_node(mesh, release):
    for ending in (signal.SIGTERM, signal.SIGKILL):
        a, b = cluster(mesh, 2, *LARGE)
        for name in "uvwxyz":
            away = connect(b, name, persistent=True)
            away.subscribe("t")
            away.disconnect()
        writer = connect(a)
        for size in (SIZES[0], 1):
            writer.publish("t", bytes(size))
        mesh.wait_agreed(a, b, start(mesh, "old", seeds=[a], programs=release.programs))
        b.signal(ending)
        b.wait_exit()
        for name in "uvwxyz":
            check(len(resume(a, name).message().payload) == SIZES[0], f"{name} keeps its message")


run_with_releases([an_old_client_keeps_its_session, replicas_avoid_an_old_node,
                   an_old_node_refuses_a_sessions_file_with_a_large_message,
                   an_old_node_joins_without_the_values_and_refuses_their_file])
