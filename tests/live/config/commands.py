"""weftctl config: one text for all nodes, edited, pushed, and read again, with files as people save
them and pushes that meet."""

import json
import os
import re
import signal

from _config import (PASSWORD, column, ctl, hashed, may_log_in, new_key, start, trio, versions,
                     wait_version, write)
from _keys import Keys
from _mesh import BIN, check, run_tests, wait_until

OPERATORS = {"auth.chain": ["users", "anonymous"], "auth.anonymous_roles": ["guest"],
             "permissions": {"admin": ["*"], "guest": ["view_mesh"]}}


def a_first_text_is_pulled_edited_and_pushed(mesh):
    a, b, c = trio(mesh)
    pulled, said = ctl(a, "config", "pull")
    check(pulled.startswith("# version 0\n# role NAME") and "config import" in said, pulled + said)
    path = write(mesh, "f", pulled + "role guest view_session\n")
    out, _ = ctl(b, "config", "push", "-m", "the first one", path)
    version = out.split()[0]
    check(out == f"{version} in force on 3 nodes\n" and version.startswith("1-"), out)
    wait_version(mesh, version, a, b, c)
    pulled = ctl(c, "config", "pull")[0]
    check(pulled.startswith(f"# version {version}\n") and "\nrole guest view_session\n" in pulled,
          pulled)
    log = json.loads(ctl(c, "-o", "json", "config", "log")[0])["changes"]
    check(len(log) == 1 and log[0]["comment"] == "the first one" and log[0]["node"] == "b" and
          log[0]["change"] == "+role guest view_session", f"{log}")
    check(version in ctl(c, "cluster", "status")[0], "the column CONFIG")


def a_push_that_came_second_changes_nothing(mesh):
    a, b, _ = trio(mesh)
    old = write(mesh, "old", ctl(a, "config", "pull")[0] + "role late view_mesh\n")
    first = ctl(b, "config", "set", "role", "early", "view_mesh")[0].split()[0]
    wait_version(mesh, first, a)
    _, said = ctl(a, "config", "push", old, code=1)
    check("UNSATISFIED_CONSTRAINT" in said and " b " in said.replace(",", " ") and
          "pull again" in said, said)
    check(versions(a) == [first], "nothing has changed")
    forced = ctl(a, "config", "push", "--force", old)[0].split()[0]
    check("role early" not in ctl(a, "config", "pull")[0], "--force replaces it")
    check(ctl(a, "config", "push", "--force", old)[0].split()[0] == forced,
          "the same text makes no new version")


def users_come_and_go_everywhere(mesh):
    config = dict(OPERATORS, **{"auth.users_file": write(mesh, "users", hashed("ben", "--role",
                                                                               "admin"))})
    nodes = a, b, c = trio(mesh, config)
    check(not may_log_in(c, "ada"), "nobody knows ada")
    ctl(a, "config", "set", "-", text="user " + hashed("ada", "--role", "guest"), user="ben")
    wait_until(lambda: all(may_log_in(node, "ada") for node in nodes), "ada logs in everywhere")
    pulled = ctl(b, "config", "pull", user="ben")[0]
    check("\nuser ada = guest\n" in pulled and "$argon2" not in pulled, pulled)
    ctl(b, "config", "set", "user ada = admin", user="ben")
    wait_until(lambda: "ada" in ctl(c, "config", "log", user="ada", code=None)[0],
               "with the same password, and another role")
    held = mesh.run("ada", [os.path.join(BIN, "weftctl"), "-s", b.clients, "--user", "ada",
                            "--password-file", write(mesh, "password", PASSWORD + "\n"),
                            "session", "open"])
    held.wait_log("ready")
    ctl(c, "config", "set", "user ada", user="ben")
    wait_until(lambda: not any(may_log_in(node, "ada") for node in nodes), "ada is out everywhere")
    held.wait_exit()
    check("ACCESS_DENIED" in (held.log() + held.out()).upper(), held.log() + held.out())
    _, said = ctl(a, "config", "pull", code=1)
    check("configure" in said and "ACCESS_DENIED" in said, f"others may not read it: {said}")
    for node in nodes:
        check("$argon2" not in node.log() and PASSWORD not in node.log(), "no secret in a log")


def hashes_are_taken_from_standard_input_alone(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    _, said = ctl(a, "config", "set", "user " + hashed("ada").strip(), code=2)
    check("standard input" in said and "weftctl passwd ada" in said and "$argon2" not in said, said)
    check("'user ada'" in ctl(a, "config", "set", " ", code=2)[1], "an empty line is none")
    check("role NAME" in ctl(a, "config", "set", "usr ada", code=2)[1], "a wrong word")
    ctl(a, "config", "set", "-", text="user " + hashed("ada"))
    check("user ada =" in ctl(a, "config", "pull")[0], "it came in")


def a_new_password_does_not_silently_remove_roles(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    with_roles, without = ("user " + hashed("ada", *words) for words in (["--role", "a,b"], []))
    for line, roles in ((with_roles, "a,b"), (without, "ROLE,.."), ("user ada my word", "ROLE,..")):
        _, said = ctl(a, "config", "set", line.strip(), code=2)
        check(f"weftctl passwd ada --role {roles})" in said, f"the advice has the roles: {said}")
    for line, warns in ((without, False), (with_roles, False), (with_roles, False), (without, True),
                        (with_roles, False), ("user ada =", False)):
        _, said = ctl(a, "config", "set", "-", text=line)
        check(("'user ada = a,b'" in said) == warns, f"{line}{said}")


# The same text as people save it.
SAVED = (
    ("utf-8-sig", "\n"), ("utf-16", "\r\n"), ("utf-8", "\r\n"), ("utf-8", "\r"),
    ("utf-8", "  \n"), ("utf-8", "\t\n"),
)


def files_may_come_from_any_editor(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    text = ("role desk view_session send_to_handler:public/**\n"
            f"key {new_key(mesh, 'ana')} ana desk,eu\n")
    path = write(mesh, "f", text)
    first = ctl(a, "config", "push", "--force", path)[0]
    for encoding, end in SAVED:
        write(mesh, "f", text.replace("\n", end).encode(encoding))
        check(ctl(a, "config", "push", "--force", path)[0] == first, f"{encoding} {end!r}")
    write(mesh, "f", text.replace(" ", "\t").replace("desk,eu", '"desk,eu"'))
    check(ctl(a, "config", "push", "--force", path)[0] == first, "a spreadsheet")
    write(mesh, "f", ("role x\n# B\u00fcro\n").encode("latin-1"))
    check(f"{path}:2: " in ctl(a, "config", "push", "--force", path, code=2)[1], "a code page")


def a_fault_is_named_with_its_line(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    for lines, line, word in (("usr ada\n", 2, "user"), ("\nrole x fly\n", 3, "fly"),
                              ("role x\nrole x\n", 3, ""), ("user ada =\n", 2, "password"),
                              ("!1-00000000 role x\n", 2, "mark")):
        path = write(mesh, "f", "# version 0\n" + lines)
        _, said = ctl(a, "config", "push", path, code=1)
        check(f"weftctl: INVALID_ARGUMENT: {path}:{line}: " in said and word in said, said)
    for line, begin in (("role x fly", "role x, entry fly: unknown "),
                        ("user ada =", "user ada: `=` ")):
        said = ctl(a, "config", "set", line, code=1)[1]
        check(said.startswith(f"weftctl: INVALID_ARGUMENT: {begin}"), f"named once: {said}")
    check("--force" in ctl(a, "config", "push", write(mesh, "f", "role x\n"), code=2)[1],
          "a text that does not say what it replaces")
    check(versions(a) == [], "nothing has changed")


def a_nodes_files_are_imported(mesh):
    config = {"auth": {"chain": ["users", "anonymous"], "anonymous_roles": ["ops"],
                       "users_file": write(mesh, "users", "# who\n" + hashed("ada", "--role",
                                                                             "desk,eu"))},
              "permissions": {"ops": ["configure", "view_mesh"], "desk": ["read:prices/**"]}}
    a, b, _ = trio(mesh, config)
    out, said = ctl(a, "config", "import", "--dry-run")
    check(out == "" and "+user ada = desk,eu\n" in said and "+role ops view_mesh\n" in said and
          "+role desk read:prices/**\n" in said and "$argon2" not in said, said)
    check(versions(a) == [], "--dry-run changes nothing")
    version = ctl(a, "config", "import")[0].split()[0]
    wait_version(mesh, version, a)
    check(may_log_in(b, "ada"), "the password is the same")
    ctl(b, "config", "set", "user ada")
    _, said = ctl(a, "config", "import")
    check("nothing to add" in said, f"what was taken away does not return: {said}")
    moved = os.path.join(mesh.folder, "moved")
    os.rename(config["auth"]["users_file"], moved)
    check("--users FILE" in ctl(a, "config", "import", code=2)[1], "a file that is not here")
    ctl(a, "config", "import", "--users", moved)


def versions_that_conflict_are_decided(mesh):
    a, b = start(mesh, "a"), start(mesh, "b")
    mesh.wait_ready(a, b)
    one = ctl(a, "config", "set", "role guest view_session view_mesh")[0].split()[0]
    other = ctl(b, "config", "set", "role guest view_mesh")[0].split()[0]
    b.signal(signal.SIGTERM)
    b.wait_exit()
    b = start(mesh, "b", seeds=[a])
    mesh.wait_ready(a, b)
    wait_until(lambda: column(mesh, a) == {"a": "conflict", "b": "conflict"}, "both know of both")
    said, _ = ctl(a, "-t", "2s", "check", "cluster", "--nodes", "2", code=1)
    check("WARNING: " in said and "conflict" in said, said)
    pulled, said = ctl(a, "config", "pull")
    check("CONFLICT" in said and f"!{one} role guest view_session view_mesh\n" in pulled and
          f"!{other} role guest view_mesh\n" in pulled, pulled + said)
    out, _ = ctl(a, "config", "set", "role desk", code=4)
    check("conflicts with" in out and "pull, decide, push" in out, out)
    check("config pull" in ctl(a, "cluster", "status")[0], "the status says what to do")
    pulled = ctl(b, "config", "pull")[0]
    path = write(mesh, "f", pulled)
    check("mark" in ctl(b, "config", "push", path, code=1)[1], "somebody has to decide")
    path = write(mesh, "f", "".join(line for line in pulled.splitlines(True) if line[0] != "!"))
    version = ctl(b, "config", "push", path)[0].split()[0]
    wait_version(mesh, version, a)


def operators_who_are_locked_out_get_in_again(mesh):
    """By the manual's steps. Both sides of a split have given ben another password."""
    path = write(mesh, "users", hashed("ben", "--role", "admin"))
    config = {"auth": {"chain": ["users", "anonymous"], "users_file": path},
              "permissions": {"admin": ["*"]}}
    a, b = start(mesh, "a", config), start(mesh, "b", config)
    mesh.wait_ready(a, b)
    for node in (a, b):
        ctl(node, "config", "set", "-", text="user " + hashed("ben", "--role", "admin"), user="ben")
    b.signal(signal.SIGTERM)
    b.wait_exit()
    b = start(mesh, "b", config, seeds=[a])
    mesh.wait_ready(b)
    wait_until(lambda: not may_log_in(a, "ben") and not may_log_in(b, "ben"), "ben is locked out")
    with open(path, "a") as users:
        users.write(hashed("rescue", "--role", "admin"))
    a.signal(signal.SIGHUP)
    a.wait_log(" reloaded ")
    pulled = ctl(a, "config", "pull", user="rescue")[0]
    file = write(mesh, "f", pulled)
    _, said = ctl(a, "config", "push", file, user="rescue", code=1)
    check(f"{file}:2: " in said and "password" in said, f"nobody knows which one holds: {said}")
    new = hashed("ben", "--role", "admin")
    write(mesh, "f", pulled.replace("user ben = admin\n", "user " + new))
    ctl(a, "config", "push", file, user="rescue")
    wait_until(lambda: may_log_in(a, "ben") and may_log_in(b, "ben"), "ben is back")
    ctl(b, "config", "log", user="ben")


def a_push_is_taken_back(mesh):
    a, b, _ = trio(mesh)

    def push(line, text=""):
        return ctl(a, "config", "set", line, text=text)[0].split()[0]

    def revert(version, code=0):
        return ctl(b, "config", "revert", version, code=code)[1]

    push("role desk view_mesh")
    more = push("role desk view_mesh view_session")
    user = push("-", "user " + hashed("ada", "--role", "desk"))
    gone = push("role desk")
    check("changed since" in revert(more, 1), "a later push has the line")
    revert(gone)
    revert(more)
    check("\nrole desk view_mesh\nuser ada = desk\n" in ctl(a, "config", "pull")[0], "as before")
    revert(user)
    check("user ada" not in ctl(a, "config", "pull")[0], "ada was new, and is gone")
    revert(versions(b)[0])
    check("user ada = desk" in ctl(b, "config", "pull")[0], "the node has kept her password")
    replaced = push("-", "user " + hashed("ada", "--role", "desk"))
    check("passwords" in ctl(a, "config", "revert", replaced, code=1)[1], "no log keeps them")
    check("config log" in revert("99-12345678", 1), "an unknown one")


def directives_are_logged_and_reverted(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    key = "#+ jwt k1 MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE="

    def push(text):
        out, said = ctl(a, "config", "push", "--force", "-", text=text)
        return out.split()[0], said

    def lines():
        return ctl(a, "config", "pull")[0].splitlines()[1:]

    push("#+\u00a0keep chat/** last=5\n")
    added, _ = push(f"#+ keep chat/** last=9\n{key}\n")
    change = f"-#+ keep chat/** last=5 +#+ keep chat/** last=9 +{key}"
    check(change in ctl(a, "config", "log")[0], "the log has the directives")
    a.wait_log(re.escape(change))
    removed, _ = push("#+ keep chat/** last=9\n")
    check("changed since" in ctl(a, "config", "revert", added, code=1)[1], "the key is gone")
    ctl(a, "config", "revert", removed)
    check(key in lines(), "a removed key comes back")
    ctl(a, "config", "revert", added)
    check(lines() == ["#+ keep chat/** last=5"], f"an added one goes: {lines()}")
    comments, said = push("#+ keep chat/** last=5\n# a note\n#+keep a last=5\n#+ kep a last=5\n")
    check(re.findall(r"IGNORED: standard input:(\d)", said) == ["3", "4"], said)
    check("no changed line" in ctl(a, "config", "revert", comments, code=1)[1], "nothing to undo")


def nobody_shuts_out_their_own_key(mesh):
    """The last one: Keys sets variables of the environment."""
    keys = Keys(mesh, "a")
    keys.make("ada", "clients", "--roles", "admin")
    path = write(mesh, "users", hashed("ada", "--role", "admin"))
    config = write(mesh, "a.json", {
        "shared.file": os.path.join(mesh.folder, "shared"), "permissions": {"admin": ["*"]},
        "auth": {"chain": ["curve", "users"], "users_file": path}})
    a = keys.start("a", "-c", config)
    mesh.wait_ready(a)
    with open(keys.public("ada")) as file:
        key = re.search(r'public-key = "(.*)"', file.read()).group(1)
    mine = ("--key", keys.secret("ada"))
    said = ctl(a, *mine, "config", "set", f"key {key}", user="ada", code=1)[1]
    check("would revoke the key that you are using" in said, said)
    ctl(a, *mine, "config", "set", "role desk view_mesh", user="ada")


def a_node_that_is_away_is_named(mesh):
    a, b, c = trio(mesh)
    c.kill()
    out, _ = ctl(a, "config", "set", "role guest view_mesh", code=4)
    check(" in force on 2 of 3 nodes; missing: c (" in out, out)
    c = start(mesh, "c", seeds=[a])
    mesh.wait_agreed(a, b, c)
    check("role guest" in ctl(c, "config", "pull")[0], "it learns of it at once")
    d = mesh.start("d", seeds=[a])
    mesh.wait_agreed(a, b, c, d)
    out, _ = ctl(a, "config", "set", "role guest", code=4)
    check("missing: d (" in out and "shared.file" in out, out)
    check("shared.file" in ctl(d, "config", "pull", code=1)[1], "it says so itself")


if __name__ == "__main__":
    run_tests([a_first_text_is_pulled_edited_and_pushed, a_push_that_came_second_changes_nothing,
               users_come_and_go_everywhere, hashes_are_taken_from_standard_input_alone,
               a_new_password_does_not_silently_remove_roles,
               files_may_come_from_any_editor, a_fault_is_named_with_its_line,
               a_nodes_files_are_imported, versions_that_conflict_are_decided,
               operators_who_are_locked_out_get_in_again, a_push_is_taken_back,
               directives_are_logged_and_reverted,
               a_node_that_is_away_is_named, nobody_shuts_out_their_own_key])
