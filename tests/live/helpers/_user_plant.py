"""_user_plant.py - nodes with a users file each, a shared configuration and files for their
data."""

import json
import pathlib
import signal

import _mqtt
from _mesh import check, wait_until
from _mqtt import Client, settings
from _users import hash_of

HASH = hash_of("secret")
PERMISSIONS = {"admin": ["*"], "staff": ["read:plant/**", "update:plant/**"],
               "guest": ["read:plant/public/**"], "extra": ["read:extra/**"]}


def users_path(mesh, name):
    return pathlib.Path(mesh.folder, f"{name}.users")


def start(mesh, name, users, *pairs, seeds=(), chain="users,anonymous"):
    users_path(mesh, name).touch(0o600)
    users_path(mesh, name).write_text(users)
    return _mqtt.start(mesh, name, *settings(
        f"auth.chain={chain}", f"auth.users_file={users_path(mesh, name)}",
        "auth.anonymous_roles=admin", f"permissions={json.dumps(PERMISSIONS)}",
        f"shared.file={mesh.folder}/{name}.shared", f"topics.file={mesh.folder}/{name}.topics",
        "sessions.will_grace=0s", "drain.limit=20s", *pairs), seeds=seeds)


def pair(mesh, users, *pairs, **options):
    a = start(mesh, "a", users, *pairs, **options)
    b = start(mesh, "b", users, *pairs, seeds=[a], **options)
    mesh.wait_agreed(a, b)
    return a, b


def reload(mesh, users, *nodes):
    for node in nodes:
        users_path(mesh, node.node_name).write_text(users)
        before = node.log().count(" reloaded")
        node.signal(signal.SIGHUP)
        wait_until(lambda: node.log().count(" reloaded") > before, "the node reloads")


def push(mesh, node, *lines):
    path = pathlib.Path(mesh.folder, "pushed")
    path.write_text("".join(f"{line}\n" for line in ("# the plant", *lines)))
    out, error = mesh.ctl(node, "config", "push", "--force", str(path), code=None)
    check("in force" in out, out + error)  # exit code 4 while a member is dead or slow


def login(user, **more):
    return {"user": user, "password": "secret", **more}


def is_admitted(node, user):
    client = Client(node)
    code = client.login("probe", **login(user)).code
    client.close()
    return code == 0


def wait_replicated(mesh, node):
    wait_until(lambda: mesh.counters(node)["sessions_unreplicated"] == 0, "all have replicas")


def sessions_of(mesh, node, user):
    return mesh.json(node, "session", "ls", "--filter", f"$Principal is '{user}'",
                     "--keys", "$Roles", code=None)["sessions"]
