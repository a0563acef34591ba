"""common.py - what the programs of the shop share: folders, ports and tokens."""

from __future__ import annotations

import base64
import hmac
import json
import os
import pathlib
import time
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
WEFT = HERE.parents[1]  # the sources of weft
DATA = pathlib.Path(os.environ.get("SHOP_DATA", HERE / "data"))
PORT = int(os.environ.get("SHOP_PORT", "8000"))
NODES = {"a": PORT + 10, "b": PORT + 20, "c": PORT + 30}  # each takes five ports in a row
SHOPS = json.loads((HERE / "shops.json").read_text())  # the tenants; their paths begin with the key
# Your shop has a table of users here, with hashes of their passwords.
PEOPLE = json.loads((HERE / "people.json").read_text())


def web_port(node: str) -> int:
    """Returns the port where a node takes pages, and these programs."""
    return NODES[node] + 3


def mqtt_port(node: str) -> int:
    return NODES[node] + 4


def running() -> dict[str, int]:
    """Returns the processes of the shop by name. Other programs may have the numbers of old ones.
    """
    found = {}
    for file in sorted(DATA.glob("*.pid")):
        try:
            words = pathlib.Path(f"/proc/{file.read_text()}/cmdline").read_text()
        except OSError:
            continue
        if str(HERE) in words:
            found[file.stem] = int(file.read_text())
    return found


# ---- tokens: who somebody is, signed with a secret that the nodes know too ----

def make_token(name: str, role: str, shop: str | None = None) -> str:
    """Returns a JSON Web Token."""
    now = int(time.time())
    claims = {"sub": name, "roles": [role], "aud": "shop", "iat": now,
              "exp": now + 12 * 3600, **({"shop": shop} if shop else {})}
    text = ".".join(_encode(json.dumps(part).encode())
                    for part in ({"alg": "HS256", "typ": "JWT"}, claims))
    return f"{text}.{_sign(text)}"


def read_token(token: str) -> dict[str, Any]:
    """Returns what a token says. Nothing, if the shop has not made it, or if it has ended."""
    text, _, signature = token.rpartition(".")
    if not hmac.compare_digest(signature.encode(), _sign(text).encode()):
        return {}
    claims: dict[str, Any] = json.loads(base64.urlsafe_b64decode(text.split(".")[1] + "=="))
    return claims if claims["exp"] > time.time() else {}


def _sign(text: str) -> str:
    secret = (DATA / "secret").read_text().strip().encode()
    return _encode(hmac.digest(secret, text.encode(), "sha256"))


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
