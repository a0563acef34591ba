"""site.py - the shop's web server: its pages, and the login.

Who logs in gets a token in a cookie. Scripts can't read it, but the browser also shows it to the
nodes of weft (their setting web.cookie). So the pages need no password."""

from __future__ import annotations

import http.server
import json
from urllib.parse import parse_qs

from common import HERE, NODES, PEOPLE, PORT, SHOPS, WEFT, make_token, read_token, web_port

COOKIE = "shop={}; Path=/; HttpOnly; SameSite=Strict; Max-Age={}"
HOME = {"courier": "/courier.html", "staff": "/staff.html",
        "operator": f"http://127.0.0.1:{web_port('a')}/"}  # weft's dashboard


class Site(http.server.SimpleHTTPRequestHandler):
    """Answers a browser."""

    def do_GET(self) -> None:
        if self.path == "/me":
            self.answer_me()
        else:
            super().do_GET()

    def do_POST(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        if not 0 <= length <= 1000:
            return self.send_error(413)
        form = parse_qs(self.rfile.read(length).decode())
        name, password = (form.get(field, [""])[0] for field in ("name", "password"))
        person = PEOPLE.get(name, {})
        if self.path == "/logout":
            self.go_to("/", COOKIE.format("", 0))
        elif person and person["password"] == password:
            token = make_token(name, person["role"], person.get("shop"))
            self.go_to(HOME.get(person["role"], "/"), COOKIE.format(token, 12 * 3600))
        else:
            self.go_to("/?wrong")

    def answer_me(self) -> None:
        """Returns the page's user, that user's shop, and the addresses of the nodes."""
        cookies = dict(cookie.strip().partition("=")[::2]
                       for cookie in self.headers.get("Cookie", "").split(";"))
        claims = read_token(cookies.get("shop", ""))
        host = self.headers["Host"].partition(":")[0]  # cookies belong to a host
        shop = claims.get("shop", "tea")
        body = json.dumps({
            "name": claims.get("sub"), "role": claims.get("roles", ["guest"])[0],
            "shop": {"id": shop, **SHOPS[shop]},
            "nodes": {node: f"http://{host}:{web_port(node)}/" for node in NODES}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def go_to(self, path: str, cookie: str = "") -> None:
        """Sends the browser to another page."""
        self.send_response(303)
        self.send_header("Location", path)
        if cookie:
            self.send_header("Set-Cookie", cookie)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def translate_path(self, path: str) -> str:
        """Finds a file: of weft's client, or of the shop."""
        is_client = path.startswith("/client/")
        self.directory = str(WEFT / "web" if is_client else HERE / "page")
        return super().translate_path(path)

    def end_headers(self) -> None:
        self.send_header("Cache-Control", "no-cache")
        super().end_headers()


print(f"open http://127.0.0.1:{PORT}", flush=True)
http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Site).serve_forever()
