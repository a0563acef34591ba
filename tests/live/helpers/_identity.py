"""_identity.py - signing keys, a server on loopback that publishes them as a JWK Set, and nodes
that accept their tokens."""

import http.server
import json
import os
import ssl
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from _http import OPEN
from _web import ask, start

CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}
PERMISSIONS = {"member": ["read:public/**"], "editor": ["read:drafts/**"]}


class Key:
    def __init__(self, kid, algorithm="EdDSA"):
        self.kid, self.algorithm = kid, algorithm
        if algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm]())
        elif algorithm == "EdDSA":
            self.private = ed25519.Ed25519PrivateKey.generate()
        else:
            self.private = rsa.generate_private_key(65537, 2048)

    def jwk(self, **more):
        codec = jwt.algorithms.get_default_algorithms()[self.algorithm]
        return {**json.loads(codec.to_jwk(self.private.public_key())), "kid": self.kid, **more}

    def sign(self, claims, algorithm=None, **headers):
        return jwt.encode({"exp": int(time.time()) + 900, **claims}, self.private,
                          algorithm or self.algorithm, {"kid": self.kid, **headers})

    def token(self, algorithm=None, **claims):
        return self.sign({"sub": "ada", "aud": "live", **claims}, algorithm)


class KeyServer:
    """Answers every GET with self.answer, which is (status, body), and records the paths."""

    def __init__(self, *keys, tls=None):
        self.paths = []
        self.publish(*keys)
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                outer.paths.append(self.path)
                status, body = outer.answer
                self.send_response(status)
                self.send_header("Location", "/moved")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body.encode())

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.handle_error = lambda *_: None  # nodes hang up on bad responses
        if tls is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.certificate, tls.key)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server.server_port}/keys"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def publish(self, *keys):
        self.answer = 200, key_set(*(key.jwk() for key in keys))


def key_set(*jwks):
    return json.dumps({"keys": jwks})


def write(mesh, name, content):
    path = os.path.join(mesh.folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))
    os.chmod(path, 0o600)
    return path


def configure(mesh, settings, **others):
    """Writes a configuration with these `jwt` settings. Returns its path."""
    return write(mesh, "weft.json", {
        "auth": {"chain": ["jwt"], "failures_per_address": 0}, "permissions": PERMISSIONS,
        "jwt": {"audience": "live", "default_roles": "member", **settings}, **others})


def start_node(mesh, settings, name="a", **others):
    node = start(mesh, name, *OPEN, "-c", configure(mesh, settings, **others))
    node.wait_log(r" ready\n")
    return node


def status(node, token, path="public/a"):
    """Returns the HTTP status of a read with the token."""
    return ask(node, f"/api/fetch?selector={path}", headers={"Authorization": f"Bearer {token}"})[0]


def check_token(mesh, config, token):
    """Runs weftd --check-token. Returns its exit status and output."""
    node = mesh.spawn("check", "-c", config, "--check-token", write(mesh, "token", token + "\n"))
    return node.wait_exit(), node.out() + node.log()
