"""Settings come from files as people save them, from environments that platforms fill, and from
flags. What is wrong is refused with its place. What is probably not meant so is in the log."""

import json
import os
import shutil
import signal
import subprocess

from _keys import Keys
from _mesh import BIN, check, need, run_tests

WEFTD = os.path.join(BIN, "weftd")
WEFTCTL = os.path.join(BIN, "weftctl")


def save(mesh, name, text, encoding="utf-8"):
    path = os.path.join(mesh.folder, name)
    with open(path, "w", encoding=encoding, newline="") as file:
        file.write(text)
    return path


def user_line(name, password, *words):
    done = subprocess.run([WEFTCTL, "passwd", name, *words], input=password + "\n", text=True,
                          capture_output=True, check=True)
    return done.stdout


def files_are_read_as_windows_saves_them(mesh):
    """With a byte-order mark, and with \\r\\n."""
    users = save(mesh, "users", "# of prod\r\n" + user_line("ada", "geheim").replace("\n", "\r\n"),
                 "utf-8-sig")
    config = {"auth": {"chain": ["users"], "users_file": users},
              "permissions": {"*": ["view_session"]}}
    path = save(mesh, "weft.json", json.dumps(config, indent=2).replace("\n", "\r\n"), "utf-8-sig")
    password = save(mesh, "password", "geheim\r\n", "utf-8-sig")
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)
    out, _ = mesh.ctl(a, "-t", "60s", "--user", "ada", "--password-file", password, "-o", "json",
                      "session", "ls", "--keys", "$Principal")
    check('"ada"' in out, f"ada is in: {out}")


def files_in_utf_16_are_read(mesh):
    for flag, name in (("-c", "weft.json"), ("--set=auth.users_file=%s", "users")):
        path = save(mesh, name, "{}\n" if flag == "-c" else "", "utf-16")
        words = [flag, path] if flag == "-c" else [flag % path, "--set=permissions={}"]
        tool = mesh.run("weftd", [WEFTD, *words, "--check-config"])
        check(tool.wait_exit() == 0, tool.log())
        check((f"{path} is saved as UTF-16" in tool.log()) == (flag == "-c"), tool.log())


def a_check_refuses_what_a_start_refuses(mesh):
    """With the same words, and the place of the value. (No resolver asks for a name with an empty
    label.)"""
    for text, says in (('{\n "name": "eu b"}', ":2:2: name is 'eu b'"),
                       ('{"seeds": ["7311"]}', ":1:2: seeds contains '7311'"),
                       ('{"host": "10.0.0.12"}', ":1:2: host 10.0.0.12 is not a loopback address"),
                       ('{"host": "no..host", "insecure": true, "permissions": {},'
                        ' "auth.chain": []}', ":1:2: host 'no..host' does not resolve"),
                       ('{"curve": {"key_file": "a",\n"peers": "b", "clients": "any"}}',
                        ":1:12: curve: cannot read a: No such file"),
                       ('{"permissions": {},\n"auth.chain": ["ldap"]}', ":2:1: auth.chain: step")):
        path = save(mesh, "weft.json", text)
        said = []
        for words in ([], ["--check-config"]):
            tool = mesh.run("weftd", [WEFTD, "-c", path, *words])
            check(tool.wait_exit() == 2, f"{text}: exit 2: {tool.log()}")
            said.append(tool.log())
        check(said[0] == said[1] and said[0].startswith(f"weftd: {path}{says}"), f"{text}: {said}")


def a_service_called_weft_does_not_stop_its_neighbour(mesh):
    kubernetes = {"WEFT_SERVICE_HOST": "10.96.0.10", "WEFT_SERVICE_PORT": "7310",
                  "WEFT_PORT": "tcp://10.96.0.10:7310", "WEFT_PORT_7310_TCP_PROTO": "tcp",
                  "WEFT_PORT_7310_TCP": "tcp://10.96.0.10:7310", "WEFT_SEED": "10.0.0.1"}
    others = {name: value for name, value in os.environ.items() if not name.startswith("WEFT_")}
    a = mesh.start("a", env={**others, **kubernetes})
    mesh.wait_ready(a)
    warned = [line for line in a.log().splitlines() if " warn config " in line]
    check(len(warned) == 1 and "WEFT_SEED is ignored" in warned[0] and "'seeds'" in warned[0],
          f"the one that is a mistake is named: {warned}")


def a_reload_says_how_many_users_there_are(mesh):
    lines = user_line("ada", "x") + user_line("ben", "y")
    path = save(mesh, "users", lines)
    a = mesh.start("a", "--set", f"auth.users_file={path}", "--set", "auth.chain=users,anonymous",
                   "--set", 'permissions={"*":["*"]}')
    mesh.wait_ready(a)

    def reload(text, says):
        save(mesh, "users", text)
        a.signal(signal.SIGHUP)
        a.wait_log(says)

    reload(lines, r" reloaded changed=nothing\n")
    reload(lines.splitlines(True)[0], r" reloaded changed=auth.users_file users_before=2 users=1\n")
    check(" warn empty " not in a.log(), "one is left")
    reload("# nobody\n", r" warn empty list=auth.users_file why=(.*\n)+.* users_before=1 users=0\n")
    os.remove(path)
    a.signal(signal.SIGHUP)
    a.wait_log(r" reload-failed why=.auth.users_file: cannot read \S+users: No such file.*; "
               ".weftctl passwd ")


def key_files_that_are_not_read_are_named(mesh):
    keys = Keys(mesh, "a", "b")
    shutil.move(keys.path("peers", "b.key"), keys.path("peers", "b.key.txt"))
    shutil.copy(keys.secret("ops"), keys.path("clients"))
    a = keys.start("a")
    a.wait_log(r" warn key-ignored files=b.key.txt why=.*rename")
    a.wait_log(r" warn key-ignored files=ops.key_secret why=.*secret key")
    shutil.move(keys.path("peers", "b.key.txt"), keys.path("peers", "b.key"))
    a.signal(signal.SIGHUP)
    a.wait_log(r" reloaded changed=curve.peers peers_before=1 peers=2\n")


def a_secret_that_its_group_may_read_is_accepted_on_request(mesh):
    """As Kubernetes and systemd mount it."""
    keys = Keys(mesh, "a")
    os.chmod(keys.secret("a"), 0o440)
    tool = mesh.run("weftd", [WEFTD, *keys.words("a"), "--check-config"])
    check(tool.wait_exit() == 2 and "curve.group_reads_key" in tool.log(), tool.log())
    a = keys.start("a", "--set", "curve.group_reads_key=true")
    mesh.wait_ready(a)


def a_check_gives_the_same_verdict_in_every_folder(mesh):
    save(mesh, "users", "")
    path = save(mesh, "weft.json", '{"auth.users_file": "users", "permissions": {}}')
    for folder in (mesh.folder, "/"):
        tool = mesh.run("weftd", [WEFTD, "-c", path, "--check-config"], cwd=folder)
        check(tool.wait_exit() == 0, f"{folder}: {tool.log()}")


def an_address_may_come_later(mesh):
    """As at boot: in a network namespace that has no address yet."""
    need("namespaces")
    alone = ["unshare", "--user", "--map-root-user", "--net"]
    node = mesh.run("weftd", [*alone, "sh", "-c", "ip link set lo up && ip addr flush lo && "
                              f"exec {WEFTD} --memory --port 7310"])
    node.wait_log("waiting up to 30 s for 127.0.0.1")
    subprocess.run(["nsenter", "--target", str(node.pid), "--user", "--net",
                    "--preserve-credentials", "ip", "address", "add", "127.0.0.1/8", "dev", "lo"],
                   check=True)
    node.wait_log(" ready")


def an_advertised_port_is_told_to_others(mesh):
    """As behind a container's mapped ports."""
    a = mesh.start("a", "--advertise", "127.0.0.1:9310")
    check((a.clients, a.gossip, a.forward) ==
          ("127.0.0.1:9310", "127.0.0.1:9311", "127.0.0.1:9312"), a.log())


run_tests([files_are_read_as_windows_saves_them, files_in_utf_16_are_read,
           a_check_refuses_what_a_start_refuses, a_service_called_weft_does_not_stop_its_neighbour,
           a_reload_says_how_many_users_there_are, key_files_that_are_not_read_are_named,
           a_secret_that_its_group_may_read_is_accepted_on_request,
           an_advertised_port_is_told_to_others, an_address_may_come_later,
           a_check_gives_the_same_verdict_in_every_folder])
