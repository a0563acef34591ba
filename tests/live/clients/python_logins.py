"""Logins of the Python client that end, by a handler and by a token: they are renewed without a
pause, also at another node."""

import asyncio
import json
import logging
import os
import time

import jwt

import _web
from _mesh import check, run_tests
from _python import until, weft
from _tls import ECDSA, Pair


def trio(mesh, *words, **rules):
    """Three nodes with these rules."""
    path = os.path.join(mesh.folder, "rules.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump(rules, file)
    a = mesh.start("a", "-c", path, *words)
    nodes = [a, *(mesh.start(name, "-c", path, *words, seeds=[a]) for name in "bc")]
    mesh.wait_ready(*nodes)
    return nodes


class Shop:
    """Hands out tokens, each good for one login that lasts 4 s."""

    def __init__(self):
        self.tokens, self.taken, self.is_closed = 0, [], False

    async def token(self):
        """The client's function."""
        if self.is_closed:
            raise RuntimeError("the shop is closed")
        self.tokens += 1
        return f"token {self.tokens}"

    def decide(self, login):
        """The handler."""
        if login.secret in self.taken:
            return login.deny()
        self.taken.append(login.secret)
        return login.allow(lasts=4)


def a_session_outlives_its_logins(mesh):
    nodes, shop = trio(mesh, auth={"chain": ["anonymous", "handler:shop"], "grace": "4s"},
                       permissions={"*": ["*"]}), Shop()

    async def run():
        opened = []
        async with weft.Client(nodes[2].clients) as decider:
            await decider.handle_logins("shop", shop.decide)
            async with weft.Client(f"{nodes[0].clients},{nodes[1].clients}", principal="ada",
                                   credentials=shop.token, opened=opened.append) as client:
                session = client.session
                await until(lambda: len(shop.taken) == 3, "it is renewed")
                check(len(opened) == 1, f"on the same connection: {opened}")
                nodes["abc".index(client.node)].kill()
                await until(lambda: len(opened) == 2, "it comes to another node")
                count = len(shop.taken)
                await until(lambda: len(shop.taken) > count, "it is renewed there")
                check(client.session == session, "the same session")
                shop.is_closed = True
                await until(lambda: not client.is_open, "without a token it ends")
                shop.is_closed = False
                await until(lambda: len(opened) == 3, "with one it begins anew")
                check(client.session != session, f"as a new session: {opened[2]}")

    asyncio.run(run())


def a_token_is_enough(mesh):
    """By wss://, as a device in the field has it: no name, no key, and a token of some seconds."""
    pair, secret = Pair(mesh, "live", ECDSA), "s" * 40
    path = os.path.join(mesh.folder, "secret")
    with open(path, "w", encoding="utf-8") as file:
        os.chmod(path, 0o600)
        file.write(secret)
    nodes = trio(mesh, "--web", "--set", "web.port=0", *pair.words(), auth={"chain": ["jwt"]},
                 jwt={"keys": path, "audience": "live", "default_roles": "user"},
                 permissions={"user": [f"{right}:users/$Principal/**" for right in (
                     "modify", "update")]})
    ports = [node.wait_log(r" listening .* web=\S+:(\d+)").group(1) for node in nodes]
    tokens, opened = [], []

    def token():
        now = int(time.time())
        tokens.append(jwt.encode({"sub": "ada", "aud": "live", "iat": now, "exp": now + 4,
                                  "jti": str(len(tokens))}, secret, "HS256"))
        return tokens[-1]

    async def run():
        servers = ",".join(f"wss://localhost:{port}" for port in ports)
        async with weft.Client(servers, credentials=token, tls=pair.certificate,
                               opened=opened.append) as client:
            session = client.session
            await client.set("users/ada/cart", "tea")
            try:
                await client.set("users/bob/cart", "tea")
            except weft.Error as why:
                check(why.code == weft.Code.ACCESS_DENIED, f"{why}")
            else:
                check(False, "she may not change what is bob's")
            await until(lambda: len(tokens) >= 3, "the login is renewed twice")
            check(len(opened) == 1, "on the same connection")
            nodes["abc".index(client.node)].kill()
            await until(lambda: len(opened) == 2, "it comes to another node")
            count = len(tokens)
            await until(lambda: len(tokens) > count, "the login is renewed there")
            await client.set("users/ada/cart", "milk")
            check(client.session == session, "the same session")

    asyncio.run(run())


if __name__ == "__main__":
    _web.need_port()
    logging.disable(logging.CRITICAL)
    run_tests([a_session_outlives_its_logins, a_token_is_enough])
