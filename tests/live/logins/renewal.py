"""Logins that end: a client renews its own on the same connection, and loses its session if it does
not, wherever that is by then. And users who are shut out lose theirs everywhere."""

import asyncio
import json
import os
import sys
import time

import jwt

import _shared as shared
from _mesh import BIN, SOURCE, check, run_tests, wait_until
from _renewal import Keeper, User, go_on, keeping, wire
from _web import need_port
from _web import start as start_web
from _websocket import HELLO, WebSocket, frame, is_alive, wait_message

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402


def words(mesh, **more):
    path = os.path.join(mesh.folder, "login.json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:corp"], "grace": "2s"},
                   "permissions": {"*": ["*"]}, **more}, file)
    return ["-c", path]


def a_login_is_renewed_on_the_same_connection(mesh):
    a = mesh.start("a", *words(mesh), "--log-level", "debug")
    mesh.wait_ready(a)
    keeper = Keeper(a, 3000)
    ada, idle = User(a, keeper, True), User(a, keeper, False)
    session, gone, socket = ada.session, idle.session, ada.socket
    go_on((keeper, ada, idle), lambda: len([s for s, _ in keeper.asked if s == session]) >= 5,
          "the login is renewed again and again")
    check(ada.session == session and ada.socket is socket, "over one connection")
    secrets = [secret for asked, secret in keeper.asked if asked == session]
    check(secrets == [f"token-{i + 1}" for i in range(len(secrets))], f"each is fresh: {secrets}")
    go_on((keeper, ada, idle), lambda: idle.session != gone, "the other one needs a new session")
    check(not idle.said_goodbye, "it was cut without a word")
    check(mesh.counters(a)["sessions_expired"] >= 1, "and counted")
    check("expired" in a.log(), f"and logged: {a.log()}")
    for client in (ada, idle, keeper):
        client.close()


def the_end_is_the_same_after_the_loss_of_a_node(mesh):
    a, b, c = mesh.trio(*words(mesh))
    keeper = Keeper(b, 12000)
    begun = time.monotonic()
    ada = User(a, keeper, False)
    session = ada.session
    time.sleep(1)  # its node needs some time to copy it
    a.kill()
    ada.nodes = [c.clients]
    go_on((keeper, ada), lambda: ada.node == "c", "it goes on at another node")
    check(ada.session == session, "with its session")
    keeper.lasts_ms = 1000000  # of the next one
    go_on((keeper, ada), lambda: ada.session != session, "which ends there")
    check(time.monotonic() - begun > 13.9, "and not before its time")
    check(mesh.counters(c)["sessions_expired"] == 1, "as one whose login is over")
    ada.close()
    keeper.close()


def a_program_renews_its_token_also_after_the_loss_of_its_node(mesh):
    secret, asked = "a secret of the login service and its nodes", []
    path = os.path.join(mesh.folder, "secret")
    with open(path, "w") as file:
        file.write(secret + "\n")
    os.chmod(path, 0o600)
    rules = words(mesh, auth={"chain": ["jwt", "anonymous"], "grace": "3s"},
                  jwt={"keys": path, "audience": "any"})
    a = mesh.start("a", *rules)
    b = mesh.start("b", *rules, seeds=[a])
    mesh.wait_agreed(a, b)

    def token():
        asked.append(jwt.encode({"sub": "ada", "exp": int(time.time()) + 8}, secret, "HS256"))
        return asked[-1]

    async def use():
        async with weft.Client(f"{a.clients},{b.clients}", credentials=token) as client:
            session = client.session
            while len(asked) < 3:
                await asyncio.sleep(0.05)
            a.kill()
            while len(asked) < 7:
                await asyncio.sleep(0.05)
            await client.set("users/ada", "here")
            check(client.session == session, "it is the same session all the time")
    asyncio.run(asyncio.wait_for(use(), 60))
    check(mesh.counters(b)["sessions_expired"] == 0, "no login ends")


def page(node, cookie, session=None):
    """(connection, fields of WELCOME) of a page with that cookie."""
    sock = WebSocket(node, Cookie=f"sid={cookie}")
    sock.send(frame(wire.HELLO, {**HELLO, **(session or {})}, correlation=1))
    _, fields, _ = wait_message(lambda: sock.receive()[1], wire.WELCOME)
    return sock, fields


def a_page_brings_its_new_cookie(mesh):
    """It can't answer RENEW, so its connection is cut, and it resumes as released pages do."""
    need_port()
    path = words(mesh, web={"cookie": "sid"},
                 auth={"chain": ["handler:corp", "anonymous"], "grace": "1m"})
    a = start_web(mesh, "a", *path)
    mesh.wait_ready(a)
    with keeping(Keeper(a, 2000)) as keeper:
        sock, first = page(a, "first")
        while sock.receive()[0] is not None:
            pass  # until the node cuts it
        keeper.lasts_ms = 3600000
        sock, again = page(a, "second", {9: first[2], 10: first[3]})
        check(again[2] == first[2] and wire.number(again, 9) == 1, "the same session, nothing lost")
        wait_until(lambda: keeper.asked[-1] == (first[2], "second"), "its new cookie is judged")
        check(is_alive(sock), "and the session goes on")


def bob_is_shut_out_everywhere(mesh):
    """`user bob` ends his sessions on all nodes, and keeps him out until the line goes."""
    rights = {"ops": shared.OPERATORS, "*": ["view_session", "view_mesh"]}
    a, b, c = shared.trio(mesh, "--set", "auth.chain=anonymous,allow",
                          "--set", f"permissions={json.dumps(rights)}")
    streams = [mesh.run(f"bob-{node.name}", [os.path.join(BIN, "weftctl"),
                                             "-s", node.clients, "--user", "bob", "events"])
               for node in (a, b, c)]
    for stream in streams:
        stream.wait_log(r"weftctl: ready ")

    def principals():
        rows = mesh.json(a, "session", "ls", "--keys", "$Principal")["sessions"]
        return [row["properties"]["$Principal"] for row in rows]
    check(principals().count("bob") == 3, "bob is everywhere")
    mesh.ctl(b, "config", "set", "user bob")
    wait_until(lambda: "bob" not in principals(), "and then nowhere")
    for stream in streams:
        stream.wait_exit()
    said = mesh.ctl(c, "--user", "bob", "session", "ls", code=None)[1]
    check("ACCESS_DENIED" in said, f"he stays out: {said}")
    shared.push(mesh, a, "# nobody\n")
    mesh.ctl(c, "--user", "bob", "session", "ls")


run_tests([a_login_is_renewed_on_the_same_connection,
           the_end_is_the_same_after_the_loss_of_a_node,
           a_program_renews_its_token_also_after_the_loss_of_its_node,
           a_page_brings_its_new_cookie, bob_is_shut_out_everywhere])
