"""`weftd --backup`, `--verify` and `--restore` on real nodes. The unit tests of daemon/storage
damage the files systematically."""

import glob
import json
import os
import re
import shutil
import subprocess

import _mqtt
import _web
from _mesh import BIN, check, run_tests, wait_until
from _topics import OK, Party, turn_until

MESSAGE = 4  # the mode of a SET that publishes
SETTINGS = {"topics.purge": "1s", "web.api": True, "auth.chain": ["users", "anonymous"],
            "auth.users_file": "../users",
            "permissions": {"admin": ["*"], "*": ["modify:load/**", "update:load/**"]}}


def write(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
        file.write(text)
    return path


def content(path):
    with open(path, "rb") as file:
        return file.read()


def weftd(*words, code=0, **options):
    done = subprocess.run([os.path.join(BIN, "weftd"), *words], stdin=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True, check=False,
                          **{"stdout": subprocess.PIPE, **options})
    check(done.returncode == code, f"{words} exits {code}, not {done.returncode}: {done.stderr}")
    return (done.stdout or "") + done.stderr


def machine(mesh, name, settings):
    """Creates a node's directory, and returns the flags that select its configuration."""
    folder = f"{mesh.folder}/{name}"
    os.mkdir(folder)
    files = {"topics.file": f"{folder}/topics", "shared.file": f"{folder}/shared"}
    return "-c", write(f"{folder}/weft.json", json.dumps({**files, **settings}))


def start_cluster(mesh, names):
    nodes = []
    for name in names:
        nodes.append(_web.start(mesh, name, "-c", f"{mesh.folder}/{name}/weft.json", "--expect",
                                str(len(names)), seeds=nodes[:1]))
    mesh.wait_ready(*nodes)
    return nodes


def credentials(mesh, verb, name, role):
    """Returns a line for a users file, the flags to log in, and what weftctl printed on stderr."""
    done = subprocess.run([os.path.join(BIN, "weftctl"), verb, name, "--role", role], text=True,
                          input=f"secret of {name}\n", capture_output=True, check=True)
    secret = write(f"{mesh.folder}/{name}.txt", f"secret of {name}\n")
    return done.stdout, ("--user", name, "--password-file", secret), done.stderr


def back_up_under_load(mesh, node, backup):
    """Publishes numbered messages while the backup runs. Returns how many were on disk before."""
    party, sent = Party(node), [0]

    def publish():
        sent[0] += 1
        if sent[0] <= 9000:
            check(party.set_now("load/1", f"load-{sent[0]}.", f4=MESSAGE) == OK, "it is published")
        party.progress(0.005)

    turn_until(lambda: publish() or b"load-20." in content(f"{mesh.folder}/a/topics"),
               "the messages reach the disk")
    tool = mesh.run("backup", [os.path.join(BIN, "weftd"), "-c", f"{mesh.folder}/a/weft.json",
                               "--backup", backup])
    turn_until(lambda: publish() or tool.process.poll() is not None, "the backup ends")
    party.hang_up(linger=0)
    check(tool.wait_exit() == 0 and "with the shared configuration" in tool.out(), tool.log())
    return 20


def a_backup_under_load_restores_a_destroyed_cluster(mesh):
    line, ana, _ = credentials(mesh, "passwd", "ana", "admin")
    write(f"{mesh.folder}/users", line)
    for name in "abc":
        machine(mesh, name, SETTINGS)
    a, b, c = start_cluster(mesh, "abc")
    ben_line, ben, _ = credentials(mesh, "passwd", "ben", "trader")
    shop_line, _, printed = credentials(mesh, "apikey", "shop", "trader")
    shared = write(f"{mesh.folder}/text",
                   "role trader read:prices/** modify:chat/** update:chat/**\n"
                   f"#+ keep load/** last=10000\nuser {ben_line}user {shop_line}")
    mesh.ctl(b, *ana, "config", "push", "--force", shared)
    mesh.ctl(b, *ana, "topic", "keep", "chat/**", "--last", "5", "--authors")
    mesh.ctl(c, *ana, "topic", "set", "prices/tea", "4.2", "--type", "double")
    mesh.ctl(c, *ana, "grant", "set", "ben", "channel=seven,nine")
    mesh.ctl(c, *ben, "topic", "publish", "chat/7", "hello")

    def state(node):
        return [mesh.ctl(node, *ana, "-o", "json", *words)[0] for words in (
            ("topic", "export", "prices/**"), ("topic", "rules"), ("topic", "history", "chat/7"),
            ("config", "log"), ("grant", "ls"))]

    before = state(c)
    check('"ben"' in before[2], f"the history has its author: {before}")
    wait_until(lambda: os.path.exists(f"{mesh.folder}/a/shared") and all(
        text in content(f"{mesh.folder}/a/topics")
        for text in (b"chat/**", b"prices/tea", b"seven", b"hello")), "a has saved it")
    backup = f"{mesh.folder}/backup"
    at_least = back_up_under_load(mesh, b, backup)
    check(os.stat(backup).st_mode & 0o777 == 0o600, "only its owner reads the backup")
    for node in (a, b, c):
        node.kill()
        shutil.rmtree(f"{mesh.folder}/{node.node_name}")

    check("is an intact backup" in weftd("--verify", backup), "it can be verified offline")
    machine(mesh, "x", SETTINGS)
    weftd(*machine(mesh, "y", SETTINGS), "--restore", backup)
    x, y = start_cluster(mesh, "xy")
    check(state(x) == before, f"all is restored, also on the empty node: {before}")
    check(mesh.ctl(x, *ben, "topic", "get", "prices/tea")[0] == "4.2\n", "the password works")
    key = re.search(r"weft_shop_\w+", printed).group()
    status, text = _web.ask(x, "/api/fetch?selector=prices/tea",
                            headers={"Authorization": "Bearer " + key})
    check(status == 200 and "4.2" in text, f"the API key works: {status} {text}")
    values = [row["value"] for row in
              mesh.json(y, *ana, "topic", "history", "load/1", "--limit", "10000")["messages"]]
    check(len(values) >= at_least and values == [f"load-{n + 1}." for n in range(len(values))],
          f"the messages have no gaps: {values}")
    mesh.ctl(x, *ben, "topic", "publish", "chat/7", "again")
    last = mesh.json(x, *ana, "topic", "history", "chat/7")["messages"][-1]
    check(last["number"] > 10_000_000, f"numbers used after the backup are skipped: {last}")


def mistakes_are_explained_and_destroy_nothing(mesh):
    flags = machine(mesh, "a", {})
    topics, backup = f"{mesh.folder}/a/topics", f"{mesh.folder}/backup"
    check("No such file" in weftd(*flags, "--backup", backup, code=1), "there is no file yet")
    a = mesh.start("a", *flags)
    mesh.wait_ready(a)
    mesh.ctl(a, "config", "set", "role guest view_mesh")
    mesh.ctl(a, "topic", "set", "price", "4")
    wait_until(lambda: b"price" in content(topics), "it is saved")
    check("intact topics file" in weftd("--verify", topics), "a file in use can be verified")
    check("in use" in weftd(*flags, "--restore", topics, code=2), "its node must stop first")
    a.signal(15)
    check(a.wait_exit() == 0, "it stops")
    saved = content(topics)
    with open(backup, "wb") as file:
        weftd(*flags, "--backup", "-", stdout=file)
    weftd("--verify", backup)
    weftd(*flags, "--backup", backup)
    with open("/dev/full", "wb") as file:
        check("No space" in weftd(*flags, "--backup", "-", stdout=file, code=1), "a full disk")
    for words, code, text in (
            (("--memory", "--backup", backup), 2, "needs topics.file or shared.file"),
            ((*flags, "--backup", topics), 2, "is not a backup"),
            ((*flags, "--backup", f"{mesh.folder}/none/backup"), 1, "cannot create"),
            ((*flags, "--restore", backup), 2, "never overwrites"),
            ((*flags, "--restore", flags[1]), 2, "is not a backup"),
            (("--set", f"topics.file={mesh.folder}/t", "--set", "shared.file=", "--restore",
              backup), 2, "set shared.file"),
            (("--memory", "--set", f"shared.file={mesh.folder}/s", "--restore", backup), 2,
             "set topics.file"),
            (("--set", f"topics.file={backup}", "--check-config"), 2, "use weftd --restore"),
            (("--verify", flags[1]), 1, "is not a backup"),
            (("--verify", write(f"{mesh.folder}/empty", "")), 1, "is empty"),
            (("--verify", mesh.folder), 2, "not a regular file"),
            (("--verify", backup, "--restore", backup), 2, "cannot be combined")):
        printed = weftd(*words, code=code)
        check(text in printed, f"{words}: {printed}")
    check(content(topics) == saved and not glob.glob(f"{mesh.folder}/[ts]*"), "nothing has changed")


def a_backup_includes_durable_sessions(mesh):
    flags = machine(mesh, "a", {})
    node = _mqtt.start(mesh, "a", *flags)
    mesh.wait_ready(node)
    device = _mqtt.connect(node, "pump", persistent=True)
    device.subscribe("jobs", 1)
    device.disconnect()
    _mqtt.connect(node).publish("jobs", b"queued", 1)
    backup = f"{mesh.folder}/backup"
    weftd(*flags, "--backup", backup)
    node.kill()
    check("intact" in weftd("--verify", f"{mesh.folder}/a/topics.sessions"), "the file is intact")

    flags = machine(mesh, "b", {})
    weftd(*flags, "--restore", backup)
    node = _mqtt.start(mesh, "b", *flags)
    mesh.wait_ready(node)
    check(_mqtt.resume(node, "pump").message().payload == b"queued", "the message is restored")


_web.need_port()
run_tests([a_backup_under_load_restores_a_destroyed_cluster,
           mistakes_are_explained_and_destroy_nothing, a_backup_includes_durable_sessions])
