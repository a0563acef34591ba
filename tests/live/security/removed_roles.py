"""A user's roles in the users file or the shared configuration apply to its open sessions, of
every kind."""

import json
import pathlib
import signal

from _http import api_key
from _mesh import check, run_tests, wait_until
from _mqtt import V3, V5, connect, resume
from _user_plant import HASH, login, pair, push, reload, sessions_of, start, wait_replicated
from _web import ask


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


def a_reload_changes_roles_as_a_push_does(mesh):
    a, b = pair(mesh, f"ada {HASH} staff\n")
    devices, office = open_sessions(mesh, b), connect(a, "office")
    reload(mesh, f"ada {HASH} staff,extra\n", a, b)
    wait_roles(mesh, a, 4, "staff", "extra")
    reload(mesh, f"ada {HASH} guest\n", a, b)
    wait_roles(mesh, a, 4, "guest")
    office.publish("plant/secret")
    office.publish("plant/public/news")
    for device in (*devices, resume(a, "offline", **login("ada"))):
        check(device.message().topic == "plant/public/news", "only what a guest may read")


def each_node_applies_its_own_reload(mesh):
    a, b = pair(mesh, f"ada {HASH} staff\n")
    open_sessions(mesh, b)
    early = connect(a, "early", **login("ada"))
    reload(mesh, f"ada {HASH} guest\n", a)
    wait_until(lambda: sorted(roles_of(mesh, a)) == [["guest"]] + [["staff"]] * 4, "only on a")
    reload(mesh, f"ada {HASH} guest\n", b)
    wait_roles(mesh, a, 5, "guest")
    early.ping()


def sessions_of_a_node_that_missed_the_reload_follow_it(mesh):
    a, b = pair(mesh, f"ada {HASH} staff\n")
    open_sessions(mesh, b)
    wait_until(lambda: mesh.counters(b)["copies_due"] == 0, "the unnamed one has a replica")
    reload(mesh, f"ada {HASH} guest\n", a)
    b.kill()
    wait_roles(mesh, a, 3, "guest")


def sessions_that_move_to_a_restarted_node_get_the_roles_of_its_file(mesh):
    b = start(mesh, "b", f"ada {HASH} staff\n")
    a = start(mesh, "a", f"ada {HASH} guest\n", seeds=[b])  # it has never read the former roles
    mesh.wait_agreed(a, b)
    open_sessions(mesh, b)
    wait_until(lambda: mesh.counters(b)["copies_due"] == 0, "the unnamed one has a replica")
    b.kill()
    wait_roles(mesh, a, 3, "guest")


def a_reload_changes_the_roles_of_an_api_key(mesh):
    key, users = api_key(mesh, "staff")
    line = pathlib.Path(users).read_text()
    a = start(mesh, "a", line, "web.port=0", "web.api=true")
    a.web = int(a.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}

    def emit():
        return ask(a, "/api/emit", "POST", headers, body='{"path": "plant/a", "value": 1}')[0]

    check(emit() == 200, "staff may emit")
    reload(mesh, line.replace(" staff", " guest"), a)
    check(emit() == 403, "the key has lost the role")


def a_misspelled_role_loses_no_message(mesh):
    a, b = pair(mesh, f"ada {HASH} guest,staff\n")
    office = connect(a, "office")
    online, offline = (connect(b, name, version, persistent=True, **login("ada"))
                       for name, version in (("online", V5), ("offline", V3)))
    for device in (online, offline):
        device.subscribe("plant/#", 2)
    offline.disconnect()
    reload(mesh, f"ada {HASH} guest,staf\n", a, b)
    wait_roles(mesh, a, 2, "guest", "staf")
    secrets = [b"%d" % number for number in range(50)]
    for payload in secrets:
        office.publish("plant/secret", payload, qos=1 + int(payload) // 25)
    office.publish("plant/public/news", b"news")
    offline = resume(a, "offline", V3, **login("ada"))
    for device in (online, offline):
        check(device.message().payload == b"news", "what it may read does not wait")
    b.wait_log(r" warn messages-withheld principal=ada path=plant/secret ")
    reload(mesh, f"ada {HASH} guest,staff\n", a, b)
    for device in (online, offline):
        check([device.message().payload for _ in secrets] == secrets, "all arrive, in order")


run_tests([a_removed_role_ends_at_once, renaming_a_role_loses_nothing,
           the_changes_of_a_controller_prevail, sessions_of_a_node_that_missed_the_push_follow_it,
           a_reload_changes_roles_as_a_push_does, each_node_applies_its_own_reload,
           sessions_of_a_node_that_missed_the_reload_follow_it,
           sessions_that_move_to_a_restarted_node_get_the_roles_of_its_file,
           a_reload_changes_the_roles_of_an_api_key, a_misspelled_role_loses_no_message])
