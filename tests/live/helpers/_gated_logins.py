"""_gated_logins.py - a cluster whose authentication handler `gate` denies the user eve."""

import json
import os

from _mqtt import settings
from _python import weft

# It is cheap, because nodes hash at low priority, which a busy machine starves.
HASH = ("$argon2id$v=19$m=8,t=2,p=1$F5sTjo5JMgFPDkPscLD/dQ$"
        "6ncy/tTDchOQoupuLapkYIlPJ6/a4aHtXBV8zRSfIl0")


def words(mesh, chain, *others):
    """The users keeper and admin may register handlers. Every password is `secret`."""
    path = os.path.join(mesh.folder, "users")
    with open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        for name, role in (("keeper", "ops"), ("admin", "ops"), ("eve", "user")):
            file.write(f"{name} {HASH} {role}\n")
    return settings(f"auth.chain={chain}", f"auth.users_file={path}", "auth.anonymous_roles=ops",
                    f"permissions={json.dumps({'ops': ['*'], 'user': ['read']})}", *others)


async def start_gate(node, **options):
    """The handler's program logs in through the step `users`, and cannot fail over."""
    keeper = weft.Client(node.clients, principal="keeper", credentials="secret", **options)
    keeper._session.servers.learn = lambda addresses: None
    await keeper.open()
    await keeper.handle_logins(
        "gate", lambda login: login.deny() if login.principal == "eve" else login.abstain())
    return keeper


async def login(node, principal, password="secret"):
    """Returns `allowed`, `denied`, or `later` for a denial with a retry delay."""
    async with weft.Client(node.clients) as client:
        try:
            await client.login(principal, password)
            return "allowed"
        except weft.Error as why:
            if why.code != weft.Code.ACCESS_DENIED:
                raise
            return "later" if why.retry_after else "denied"
