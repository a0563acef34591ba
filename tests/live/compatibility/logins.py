"""Clients of the latest release go on at today's node when their logins end."""

import json
import os
import shutil
import subprocess

from _mesh import wait_until
from _releases import run_with_release
from _renewal import Keeper, keeping

PAGE = """
import { connect } from '%s/web/client/weft.js';
const { WebSocket } = await import('/usr/share/nodejs/ws/wrapper.mjs');
const weft = await connect(process.argv[2], { WebSocket, principal: 'ada', credentials: 'x' });
await weft.subscribe('tea', value => console.log(`tea ${value}`));
console.log('ready');
"""


def words(mesh, *more):
    path = os.path.join(mesh.folder, "login.json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:corp"]},
                   "permissions": {"*": ["*"]}}, file)
    return ["-c", path, *more]


def goes_on(mesh, node, client, keeper):
    """Checks that the client receives a topic after each of three logins or renewals."""
    for number in range(3):
        logins = len(keeper.asked) + 1
        wait_until(lambda count=logins: len(keeper.asked) >= count, "it logs in again")
        value = f"{number}.25"
        wait_until(lambda text=value: mesh.ctl(node, "topic", "set", "tea", text) and
                   text in client.out(), f"the new session has {value}: {client.out()}")


def an_old_client_goes_on_when_its_login_ends(mesh, release):
    a = mesh.start("a", *words(mesh, "--set", "auth.grace=1s"))
    mesh.wait_ready(a)
    secret = os.path.join(mesh.folder, "secret")
    with open(secret, "w") as file:
        file.write("x\n")
    with keeping(Keeper(a, 2000)) as keeper:
        client = mesh.run("old", [str(release.programs / "weftctl"), "-s", a.clients, "--user",
                                  "ada", "--password-file", secret, "topic", "sub", "tea"])
        goes_on(mesh, a, client, keeper)


def an_old_page_goes_on_when_its_login_ends(mesh, release):
    node = shutil.which("node")
    if node is None or subprocess.run([node, "-e", "import('/usr/share/nodejs/ws/wrapper.mjs')"],
                                      check=False).returncode != 0:
        print("  not tried: there is no node, or no node-ws")
        return
    a = mesh.start("a", "--web", "--set", "web.port=0", *words(mesh, "--set", "auth.grace=1s"))
    port = a.wait_log(r" listening .* web=\S+:(\d+)").group(1)
    mesh.wait_ready(a)
    path = os.path.join(mesh.folder, "page.mjs")
    with open(path, "w") as file:
        file.write(PAGE % release.source)
    with keeping(Keeper(a, 2000)) as keeper:
        client = mesh.run("page", [node, path, f"ws://127.0.0.1:{port}/weft"])
        wait_until(lambda: "ready" in client.out(), f"the page is there: {client.log()}")
        goes_on(mesh, a, client, keeper)


if __name__ == "__main__":
    run_with_release([an_old_client_goes_on_when_its_login_ends,
                      an_old_page_goes_on_when_its_login_ends])
