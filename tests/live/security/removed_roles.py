"""A user's roles in the shared configuration apply to its open sessions, of every kind."""

import json
import pathlib
import signal

from _mesh import check, run_tests, wait_until
from _mqtt import connect, resume
from _user_plant import HASH, login, pair, push, reload, sessions_of, wait_replicated


def open_sessions(mesh, node):
    """Opens four sessions of ada: unnamed, clean, online and offline."""
    password = pathlib.Path(mesh.folder, "password")
    password.touch(0o600)
    password.write_text("secret")
    mesh.ctl_stream(node, "--user", "ada", "--password-file", str(password), "session", "open")
    devices = [connect(node, name, **login("ada", persistent=name != "clean"))
               for name in ("clean", "online", "offline")]
    for device in devices:
        device.subscribe("plant/#")
    devices.pop().disconnect()
    wait_until(lambda: len(sessions_of(mesh, node, "ada")) == 4, "all are open")
    wait_replicated(mesh, node)
    mesh.devices = devices  # a client that nothing refers to closes its socket
    return devices


def roles_of(mesh, node):
    return [json.loads(f"[{row['properties']['$Roles']}]")
            for row in sessions_of(mesh, node, "ada")]


def wait_roles(mesh, node, count, *roles):
    wait_until(lambda: roles_of(mesh, node) == [sorted(roles)] * count, f"{count} have {roles}")


def a_removed_role_ends_at_once(mesh):
    a, b = pair(mesh, "")
    push(mesh, a, f"user ada {HASH} staff")
    devices, office = open_sessions(mesh, b), connect(a, "office")
    push(mesh, a, f"user ada {HASH} guest")
    wait_roles(mesh, a, 4, "guest")
    office.publish("plant/secret")
    office.publish("plant/public/news")
    for device in (*devices, resume(a, "offline", **login("ada"))):
        check(device.message().topic == "plant/public/news", "only what a guest may read")


def renaming_a_role_loses_nothing(mesh):
    a, b = pair(mesh, "")
    push(mesh, a, "role old read:plant/**", f"user ada {HASH} old")
    devices = open_sessions(mesh, b)
    push(mesh, a, "role new read:plant/**", f"user ada {HASH} new")
    wait_roles(mesh, a, 4, "new")
    connect(a, "office").publish("plant/secret")
    for device in (*devices, resume(a, "offline", **login("ada"))):
        check(device.message().topic == "plant/secret", "the subscription continues")


def the_changes_of_a_controller_prevail(mesh):
    a, b = pair(mesh, f"ada {HASH} staff,guest\n")
    open_sessions(mesh, b)
    mesh.ctl(a, "session", "roles", "--filter", "$Principal is 'ada'", "--add", "extra",
             "--remove", "guest")
    for roles, expected in (("guest", ["extra"]), ("staff", ["extra", "staff"]),
                            ("staff,guest,extra", ["extra", "staff"]), ("guest", ["extra"])):
        push(mesh, a, f"user ada {HASH} {roles}")
        wait_roles(mesh, a, 4, *expected)
    push(mesh, a, "")  # the file applies again
    wait_roles(mesh, a, 4, "extra", "staff")


def sessions_of_a_node_that_missed_the_push_follow_it(mesh):
    a, b = pair(mesh, f"ada {HASH} staff\n")
    open_sessions(mesh, b)
    wait_until(lambda: mesh.counters(b)["copies_due"] == 0, "the unnamed one has a replica")
    b.signal(signal.SIGSTOP)
    push(mesh, a, f"user ada {HASH} guest")
    b.kill()
    wait_roles(mesh, a, 3, "guest")


def a_reload_reports_the_sessions_that_keep_a_role(mesh):
    a, b = pair(mesh, f"ada {HASH} staff\n")
    open_sessions(mesh, b)
    reload(mesh, f"ada {HASH} staff,guest\n", b)
    check("roles-kept" not in b.log(), "an added role is no reason")
    reload(mesh, f"ada {HASH} guest\n", b)
    b.wait_log(r" warn roles-kept principal=ada sessions=4 ")
    push(mesh, a, "role other read:teams/$team")
    b.wait_log(r"role other has the literal segment \$team")
    wait_roles(mesh, a, 4, "staff")
    push(mesh, a, f"user ada {HASH} guest")  # as the warning advises, and as the file has it
    wait_roles(mesh, a, 4, "guest")


run_tests([a_removed_role_ends_at_once, renaming_a_role_loses_nothing,
           the_changes_of_a_controller_prevail, sessions_of_a_node_that_missed_the_push_follow_it,
           a_reload_reports_the_sessions_that_keep_a_role])
