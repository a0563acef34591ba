"""backend.py - serves the page and its tokens, stores the chat in SQLite, and simulates a device.

Usage: backend.py [PORT [NODE_URL..]], in the directory that has index.html and data/."""

import asyncio
import base64
import hmac
import json
import random
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import weft

PORT = int(sys.argv[1]) if sys.argv[1:] else 8000
URLS = sys.argv[2:] or ["ws://127.0.0.1:8310/weft"]
TEAMS = {"ada": "acme", "bob": "acme", "eve": "beta"}
OWNERS = {("acme", "leads"): "ada"}  # of the private channels
SECRET = Path("data/jwt.secret").read_bytes().strip()

db = sqlite3.connect("data/chat.db", isolation_level=None)
db.executescript("""
    CREATE TABLE IF NOT EXISTS posts (row INTEGER PRIMARY KEY AUTOINCREMENT, path, author, text,
                                      version, edited);
    CREATE TABLE IF NOT EXISTS members (user, channel, seen DEFAULT 0, UNIQUE (user, channel));
    INSERT OR IGNORE INTO members (user, channel)
        VALUES ('ada', 'general'), ('ada', 'leads'), ('bob', 'general'), ('eve', 'general');""")


def sign_token(name: str, role: str, team: str | None = None) -> bytes:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    claims = {"sub": name, "roles": [role], "team": team, "aud": "chat", "exp": time.time() + 900}
    signed = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return signed + b"." + encode(hmac.digest(SECRET, signed, "sha256"))


class Site(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        route, _, user = self.path.partition("?user=")  # a real site reads its session cookie
        if route == "/token" and user not in TEAMS:
            return self.send_error(401)
        if route == "/token":
            kind, body = "text/plain", sign_token(user, "member", TEAMS[user])
        elif route == "/site":
            kind, body = "application/json", json.dumps({"urls": URLS, "teams": TEAMS}).encode()
        elif route == "/app.js":
            kind, body = "text/javascript", Path("data/app.js").read_bytes()
        else:
            kind, body = "text/html", Path("index.html").read_bytes()
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(body)


def read_older(path: str, before: int | None, limit: int) -> list[Any]:
    rows = db.execute("""SELECT row, author, text, version, edited FROM posts WHERE path = ? AND
        version IS NOT NULL AND row < ? ORDER BY row DESC LIMIT ?""",
                      (path, before or sys.maxsize, max(0, min(limit, 100)))).fetchall()
    return [{"id": version, "principal": author, "value": {"row": row, "text": text},
             "amendedAt": edited} for row, author, text, version, edited in reversed(rows)]


class Chat:
    def __init__(self, client: weft.Client) -> None:
        self.client = client
        self.lock = asyncio.Lock()  # publishes changes in the order of the database

    async def send_grants(self, user: str) -> None:
        rows = db.execute("SELECT channel FROM members WHERE user = ?", (user,))
        grants = {"channel": [channel for channel, in rows]}
        await self.client.set_grants([weft.GrantRecord(user, time.time_ns() // 1000, grants)])

    async def send_unread(self, team: str, channel: str) -> None:
        rows = db.execute("""SELECT user, (SELECT count(*) FROM posts WHERE path = ? AND row > seen
            AND author != user) FROM members WHERE channel = ?""",
                          (f"teams/{team}/ch/{channel}", channel)).fetchall()
        for user, count in rows:
            if TEAMS[user] == team:
                await self.client.set(f"teams/{team}/unread/{user}/{channel}", weft.Json(count))

    async def write(self, action: str, path: str, user: str, row: Any, text: Any) -> None:
        if action != "erase" and not (isinstance(text, str) and 0 < len(text) <= 4000):
            raise weft.Reject("A message has 1 to 4,000 characters.")
        if action == "post":
            row = db.execute("INSERT INTO posts (path, author, text) VALUES (?, ?, ?)",
                             (path, user, text)).lastrowid
            version = await self.client.publish(path, {"row": row, "text": text}, author=user)
            db.execute("UPDATE posts SET version = ? WHERE row = ?", (version.text, row))
            return
        found = db.execute("SELECT version FROM posts WHERE row = ? AND path = ? AND author = ?",
                           (row, path, user)).fetchone()
        if found is None:
            raise weft.Reject("You can only change your own messages.")
        # With `notify`, pages also learn of changes to messages that only the database still has.
        if action == "edit":
            db.execute("UPDATE posts SET text = ?, edited = ? WHERE row = ?",
                       (text, time.time() * 1000, row))
            await self.client.replace(path, found[0], {"row": row, "text": text}, notify=True)
        else:
            db.execute("DELETE FROM posts WHERE row = ?", (row,))
            await self.client.erase(path, found[0], notify=True)

    async def handle(self, request: weft.Request) -> Any:
        """Handles a request. The node has checked that the user is in this team and channel."""
        _, team, _, channel, action = request.path.split("/")
        path, user = f"teams/{team}/ch/{channel}", request.properties["$Principal"]
        given, member = request.value, request.value.get("user")
        may_manage = OWNERS.get((team, channel)) == user and TEAMS.get(member) == team
        async with self.lock:
            if action == "older":
                return read_older(path, given.get("before"), given["limit"])
            if action in ("post", "edit", "erase"):
                await self.write(action, path, user, given.get("row"), given.get("text"))
            elif action == "read":
                db.execute("""UPDATE members SET seen = (SELECT ifnull(max(row), 0) FROM posts)
                    WHERE user = ? AND channel = ?""", (user, channel))
            elif action == "invite" and may_manage:
                db.execute("INSERT OR IGNORE INTO members VALUES (?, ?, 0)", (member, channel))
                await self.send_grants(member)
            elif action == "remove" and may_manage:
                db.execute("DELETE FROM members WHERE user = ? AND channel = ?", (member, channel))
                await self.send_grants(member)
                await self.client.remove(f"teams/{team}/unread/{member}/{channel}")
            else:
                raise weft.Reject("You may not do that.")
            await self.send_unread(team, channel)
        return None


def connect(name: str, role: str, team: str | None = None) -> weft.Client:
    return weft.Client(",".join(URLS), credentials=lambda: sign_token(name, role, team),
                       retry=True, wait=True)


async def main() -> None:
    async with connect("chat", "backend") as client, connect("fridge", "device", "acme") as device:
        chat = Chat(client)
        await client.keep("teams/+/ch/+", last=20, authors=True)
        for user, channel in db.execute("SELECT user, channel FROM members").fetchall():
            await chat.send_grants(user)
            await chat.send_unread(TEAMS[user], channel)
        # The shield completes a change even if its sender stops waiting.
        await client.handle("teams", lambda request: asyncio.shield(chat.handle(request)),
                            keys="$Principal")
        site = ThreadingHTTPServer(("127.0.0.1", PORT), Site)
        threading.Thread(target=site.serve_forever, daemon=True).start()
        print(f"Open http://127.0.0.1:{PORT}", flush=True)
        while True:
            await device.emit("teams/acme/devices/fridge", round(random.gauss(4, 0.3), 1))
            await asyncio.sleep(1)


asyncio.run(main())
