"""`auth can-i --as` uses stored roles, and a role that nothing mentions causes a warning."""

import json
import os
import pathlib
import re
import subprocess

from _mesh import BIN, check, run_tests
from _shared import hash_of, push, put, reload

UNKNOWN = "no permission, limit or quota mentions the role"


def configure(mesh, users, **settings):
    """Anonymous clients are the operators. Returns the options of weftd."""
    folder = pathlib.Path(mesh.folder)
    (folder / "users").write_text("".join(f"{name} {hash_of('tea')} {roles}\n"
                                          for name, roles in users.items()))
    (folder / "users").chmod(0o600)
    (folder / "weft.json").write_text(json.dumps({
        "auth.chain": ["users", "anonymous"], "auth.anonymous_roles": ["ops"],
        "auth.users_file": "users", "shared.file": str(folder / "shared"),
        "permissions": {"*": ["read:news"], "ops": ["*"], "member": ["read:chat"]},
        "limits": {"slow": {"calls_per_second": 9}}, "quotas": {"small": {}}, **settings}))
    return "-c", str(folder / "weft.json")


def can_i_uses_the_stored_roles(mesh):
    def ask(path, *words, code):
        return mesh.json(a, "auth", "can-i", "read", path, "--as", *words, code=code)

    a = mesh.start("a", *configure(mesh, {"ada": "member,slow"}))
    mesh.wait_ready(a)
    check(ask("chat", "ada", code=0)["roles"] == ["member", "slow"], "from the file")
    check(ask("chat", "ada", "--role", "slow", code=1)["roles"] == ["slow"], "--role replaces them")
    check(ask("chat", "bob", code=1)["roles"] == [], "an unknown user has none")
    configure(mesh, {"ada": "member", "bob": "member"})
    reload(a)
    ask("chat", "bob", code=0)
    put(mesh, a, f"user ada {hash_of('tea')} small")
    check(ask("chat", "ada", code=1)["roles"] == ["small"], "the shared configuration prevails")
    ask("news", "ada", code=0)
    put(mesh, a, "user ada")
    check("may not log in" in ask("news", "ada", code=1)["details"], "a banned user can do nothing")


def the_roles_of_a_key_are_used_and_checked(mesh):
    def key(name, folder, *words):
        mesh.ctl("none", "key", "new", name, "--folder", f"{mesh.folder}/{folder}", *words)

    for folder in ("peers", "clients"):
        os.mkdir(f"{mesh.folder}/{folder}")
    key("a", "peers")
    key("root", "clients", "--roles", "ops")
    key("feed", "clients", "--roles", "member,fead")
    a = mesh.start("a", *configure(mesh, {}, **{"auth.chain": ["curve"], "curve": {
        "key_file": "peers/a.key_secret", "peers": "peers", "clients": "clients"}}))
    mesh.wait_ready(a)
    a.wait_log(f"{UNKNOWN} fead of the key feed")
    mesh.ctl(a, "--server-key", f"{mesh.folder}/peers/a.key", "--key",
             f"{mesh.folder}/clients/root.key_secret", "auth", "can-i", "read", "chat", "--as",
             "feed")


def weftctl_warns_of_misspelled_roles(mesh):
    a = mesh.start("a", *configure(mesh, {}))
    mesh.wait_ready(a)
    session = mesh.ctl_stream(a, "session", "open").session
    user = f"user ada {hash_of('tea')}"
    for role, is_known in (("member,slow,small", True), ("member,membr", False)):
        for output in (put(mesh, a, f"{user} {role}"),
                       mesh.ctl(a, "config", "set", f"user ada = {role}")[1],
                       push(mesh, a, f"role new read\n{user} new,{role}\n"),
                       mesh.ctl(a, "auth", "can-i", "read", "chat", "--role", role)[1],
                       mesh.ctl(a, "session", "roles", session, "--add", role)[1],
                       mesh.ctl(a, "session", "roles", "-f", "all", "--remove", role)[1]):
            check("mentions" not in output if is_known else f"{UNKNOWN} membr\n" in output, output)
    check("mentions" not in put(mesh, a, "user bob"), "only the changed lines are examined")


def the_node_warns_of_misspelled_roles(mesh):
    def warnings(words):
        done = subprocess.run([f"{BIN}/weftd", *words, "--check-config"], capture_output=True,
                              text=True, check=True)
        return [line for line in done.stderr.splitlines() if UNKNOWN in line]

    words = configure(mesh, {"ada": "member,slow,small"})
    check(warnings(words) == [], "these roles have an effect")
    a = mesh.start("a", *words)
    mesh.wait_ready(a)
    put(mesh, a, "role shared read")
    configure(mesh, {"ada": "membr,shared", "bob": "membr"}, **{"auth.anonymous_roles": "ops,gest"})
    found = warnings(words)
    check(len(found) == 2 and "gest of auth.anonymous_roles" in found[0] and
          "membr of the user ada" in found[1], f"once for each role: {found}")
    reload(a)
    check(a.log().count(UNKNOWN) == 2, "a reload logs the same")


def the_node_warns_of_misspelled_roles_in_limits(mesh):
    def unknown(**settings):
        words = configure(mesh, {"ada": "member,slow"}, **settings)
        done = subprocess.run([f"{BIN}/weftd", *words, "--check-config"], capture_output=True,
                              text=True, check=True)
        return re.findall(r"(\w+): no permission, user or key has the role (\w+)", done.stderr)

    roles = {"limits": {"slow": {}, "member": {}, "membre": {}}, "quotas": {"*": {}, "paid": {}}}
    found = unknown(**roles)
    check(found == [("limits", "membre"), ("quotas", "paid")], f"{found}")
    found = unknown(**roles, **{"auth.chain": ["users", "handler:gate"]})
    check(found == [("limits", "membre")], f"a handler can assign other roles: {found}")


run_tests([the_node_warns_of_misspelled_roles_in_limits,
           can_i_uses_the_stored_roles, the_roles_of_a_key_are_used_and_checked,
           weftctl_warns_of_misspelled_roles, the_node_warns_of_misspelled_roles])
