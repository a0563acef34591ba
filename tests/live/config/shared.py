"""One configuration for all nodes: a push holds everywhere, also where a node was away; what two
sides of a split disagree on holds nowhere; and a node's own files keep their part."""

import json
import os
import signal
import time

import _shared as shared
from _keys import Keys, ctl
from _mesh import BIN, check, run_tests, wait_until
from _proxy import Links


def the_same_rights_hold_everywhere(mesh):
    """One node is away during two pushes, one is restarted alone."""
    a, b, c = shared.trio(mesh)
    begun = time.monotonic()
    shared.push(mesh, a, "role * send_to_handler:one\n", "-m", "first")
    shared.wait_rights(mesh, (a, b, c), {"one": True, "two": False}, begun)
    check(" info shared principal=" in b.log() and 'lines="+role * send_to_handler:one"' in b.log(),
          "the log says what a push changed")
    c.kill()
    said = shared.push(mesh, a, "role * send_to_handler:two\n", code=4)
    check("in force on 2 of 3 nodes; missing: c" in said, said)
    begun = time.monotonic()
    said = shared.push(mesh, b, "role * send_to_handler:three\n", code=4)
    check("missing: c" in said, said)
    shared.wait_rights(mesh, (a, b), {"two": False, "three": True}, begun)
    c = shared.start(mesh, "c", seeds=[a])
    mesh.wait_ready(c)
    check(shared.may_send(mesh, c, "three") and not shared.may_send(mesh, c, "one"),
          "who was away has the newest before it serves clients")
    b.kill()
    b = shared.start(mesh, "b")
    mesh.wait_ready(b)
    check(shared.may_send(mesh, b, "three") and not shared.may_send(mesh, b, "two"),
          "who is alone has its file")


def what_two_sides_disagree_on_holds_nowhere(mesh):
    with Links(mesh) as links:
        a = links.start(1, "a", *shared.words(mesh, "a"))
        b = links.start(2, "b", *shared.words(mesh, "b"), seeds=[a])
        mesh.wait_agreed(a, b)
        shared.push(mesh, a, "role * send_to_handler:x send_to_handler:y\nrole all *\n")
        shared.wait_rights(mesh, (a, b), {"x": True, "y": True})
        links.cut(a, b, is_stall=False)
        for node in (a, b):
            node.wait_log(r" state=dead ")
        said = shared.push(mesh, a, "role * send_to_handler:x\nrole all *\n", code=4)
        check("missing: b" in said, said)
        said = shared.push(mesh, b, "role * send_to_handler:x send_to_handler:y "
                           "send_to_handler:z\nrole all view_session\n", code=4)
        check("missing: a" in said, said)
        check(shared.may_send(mesh, b, "z"), "each side has its own")
        links.heal(a, b)
        begun = time.monotonic()
        for node in (a, b):
            node.wait_log(r" warn shared-conflict versions=")
        shared.wait_rights(mesh, (a, b), {"x": True, "y": False, "z": False}, begun)
        text = shared.pull(mesh, a)
        check(text.count("\n!") == 4, f"lines that differ are marked: {text}")
        said = shared.push(mesh, a, text, code=None)
        check("unresolved conflict mark" in said, f"marks are refused: {said}")
        shared.put(mesh, a, "role *", code=4)  # instead of the highest version's line
        shared.wait_rights(mesh, (a, b), {"x": False, "y": False, "z": False})
        shared.push(mesh, a, "role * send_to_handler:y\n")
        shared.wait_rights(mesh, (a, b), {"x": False, "y": True, "z": False})
        status = json.loads(mesh.ctl(b, "-o", "json", "cluster", "status")[0])
        check("conflict" not in json.dumps(status["nodes"]), f"it is over: {status}")


def many(count):
    """A configuration with so many permissions: 1,024 are the most."""
    return {"auth.anonymous_roles": ["ops"],
            "permissions": {"ops": shared.OPERATORS, "many": [f"read:{i}" for i in range(count)]}}


def a_node_whose_own_files_do_not_fit_keeps_its_rights(mesh):
    path = os.path.join(mesh.folder, "b.json")

    def write(count):
        with open(path, "w") as file:
            json.dump(many(count), file)

    write(1020)
    a = shared.start(mesh, "a")
    b = mesh.start("b", "-c", path, "--set", f"shared.file={shared.stored(mesh, 'b')}", seeds=[a])
    mesh.wait_agreed(a, b)
    text = "role * send_to_handler:x\nrole more " + " ".join(f"read:{i}" for i in range(9)) + "\n"
    said = shared.push(mesh, a, text, code=4)
    check("missing: b" in said, f"it is named: {said}")
    b.wait_log(r" error shared-refused why=.*1024.* version=1-")
    check(not shared.may_send(mesh, b, "x"), "the old rights hold there")
    wait_until(lambda: "refused" in mesh.ctl(a, "cluster", "status")[0], "cluster status says it")
    b.signal(signal.SIGTERM)
    b.wait_exit()
    tool = mesh.run("weftd", [os.path.join(BIN, "weftd"), *b.words[1:]])
    check(tool.wait_exit() == 2 and "1024" in tool.log(), f"it can't start so: {tool.log()}")
    os.rename(shared.stored(mesh, "b"), shared.stored(mesh, "b") + ".old")
    b = mesh.start("b", "-c", path, "--set", f"shared.file={shared.stored(mesh, 'b')}", seeds=[a])
    b.wait_log(r" error shared-refused ")
    mesh.wait_ready(b)
    write(3)
    shared.reload(b)
    shared.wait_rights(mesh, (b,), {"x": True})
    wait_until(lambda: "refused" not in mesh.ctl(a, "cluster", "status")[0], "it is over")


def own_files_do_not_change_what_the_document_names(mesh):
    path, users = os.path.join(mesh.folder, "a.json"), os.path.join(mesh.folder, "users")

    def write(permissions, ada):
        with open(path, "w") as file:
            json.dump({"permissions": permissions, "auth.users_file": users,
                       "auth.chain": ["users", "anonymous"],
                       "shared.file": shared.stored(mesh, "a")}, file)
        with open(users, "w") as file:
            file.write(f"ada {shared.hash_of('geheim')} {ada}\n")

    write({"*": ["configure"], "desk": []}, "desk")
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)
    shared.push(mesh, a, "role * send_to_handler:x\nuser ada\n")
    write({"*": ["configure", "send_to_handler:y"], "desk": ["view_mesh"]}, "eu")
    line = shared.reload(a)
    check('overruled="role *,user ada"' in line, line)
    a.wait_log(r' warn overruled entries="role \*,user ada"')
    check(shared.may_send(mesh, a, "x") and not shared.may_send(mesh, a, "y"), "no effect")
    shared.push(mesh, a, "# nobody\n")
    check(shared.may_send(mesh, a, "y") and not shared.may_send(mesh, a, "x"),
          "without a line the local files decide again")


def login(mesh, node, user, *words, code=0):
    password = os.path.join(mesh.folder, "password")
    with open(password, "w") as file:
        file.write("geheim\n")
    return mesh.ctl(node, "--user", user, "--password-file", password, *words, code=code)


def nobody_is_locked_out_by_mistake(mesh):
    """A push can't take its author's last login. If another one has taken it, a new principal in
    one node's own file helps."""
    users = os.path.join(mesh.folder, "users")

    def write(*names):
        with open(users, "w") as file:
            file.writelines(f"{name} {shared.hash_of('geheim')} admin\n" for name in names)

    write("ben", "eva")
    rights = ["--set", f"auth.users_file={users}", "--set", "auth.chain=users", "--set",
              'permissions={"admin":["*"]}', "--set", f"shared.file={shared.stored(mesh, 'a')}"]
    a = mesh.start("a", *rights)
    a.wait_log(r" ready\b")
    _, error = login(mesh, a, "ben", "config", "set", "user ben", code=1)
    check("your last login" in error, error)
    login(mesh, a, "ben", "config", "set", "user eva")
    _, error = login(mesh, a, "eva", "config", "pull", code=None)
    check("version" not in error and "ACCESS_DENIED" in error + _, f"eva is out: {error}")
    write("ben", "eva", "rescue")
    shared.reload(a)
    login(mesh, a, "rescue", "config", "set", "user ben")
    check("user ben" in login(mesh, a, "rescue", "config", "pull")[0], "the new one may push")
    stay = [line for line in a.log().splitlines() if " info shared " in line]
    check(len(stay) == 2 and "principal=rescue" in stay[1], f"the log says who: {stay}")


def a_replaced_password_ends_its_sessions(mesh):
    """The session that pushes it receives the result first."""
    users = os.path.join(mesh.folder, "users")
    with open(users, "w") as file:
        file.writelines(f"{name} {shared.hash_of('geheim')} admin\n" for name in ("ben", "eva"))
    a = mesh.start("a", "--set", f"auth.users_file={users}", "--set", "auth.chain=users", "--set",
                   'permissions={"admin":["*"]}', "--set",
                   f"shared.file={shared.stored(mesh, 'a')}")
    a.wait_log(r" ready\b")
    login(mesh, a, "ben", "config", "pull")
    password = ["--password-file", os.path.join(mesh.folder, "password")]
    ben, eva = (mesh.ctl_stream(a, "--user", name, *password, "session", "open")
                for name in ("ben", "eva"))
    said = shared.put(mesh, a, f"user ben {shared.hash_of('neu')} admin", "--user", "ben",
                      *password)
    check("in force on 1 node" in said, said)
    check(ben.wait_exit() != 0, "his other session ends")
    check(eva.session in login(mesh, a, "eva", "-o", "json", "session", "ls")[0], "hers stays")


def a_removed_key_ends_its_sessions(mesh):
    """Also where every key is accepted."""
    keys = Keys(mesh, "a", "b")
    keys.make("ana", "clients", "--roles", "ops")
    keys.make("boss", "clients", "--roles", "ops")
    os.environ["WEFT_KEY"] = keys.secret("boss")
    nodes = []
    for name, clients in (("a", None), ("b", "any")):
        nodes.append(keys.start(name, *shared.words(mesh, name), seeds=nodes, clients=clients))
    mesh.wait_agreed(*nodes)
    with open(keys.public("ana")) as file:
        key = file.read().split('public-key = "')[1].split('"')[0]
    streams = []
    for node in nodes:
        streams.append(mesh.run("events", [os.path.join(BIN, "weftctl"), "-s", node.clients,
                                           "--key", keys.secret("ana"), "events"]))
        streams[-1].wait_log(r"weftctl: ready")
    shared.put(mesh, nodes[0], f"key {key}")
    for node, stream in zip(nodes, streams):
        wait_until(lambda node=node: mesh.counters(node)["keys_revoked"] == 1,
                   f"{node.name} ends the session")
        code, out, error = ctl(node.clients, "node", "ls", key=keys.secret("ana"),
                               server_key=keys.path("peers"))
        check(code != 0, f"{node.name} takes the key no more: {out}{error}")
    shared.push(mesh, nodes[0], "# nobody\n")
    for node in nodes:
        wait_until(lambda node=node: ctl(node.clients, "node", "ls", key=keys.secret("ana"),
                                         server_key=keys.path("peers"))[0] == 0,
                   f"{node.name} takes it again")


run_tests([the_same_rights_hold_everywhere, what_two_sides_disagree_on_holds_nowhere,
           a_node_whose_own_files_do_not_fit_keeps_its_rights,
           own_files_do_not_change_what_the_document_names, nobody_is_locked_out_by_mistake,
           a_replaced_password_ends_its_sessions, a_removed_key_ends_its_sessions])
