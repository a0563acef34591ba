"""_tls.py - certificates, and clients of a node that has one."""

import http.client
import os
import shutil
import socket
import ssl
import subprocess

from _websocket import open_session

NAME = "live.example.org"
NAMES = f"subjectAltName=DNS:{NAME},DNS:localhost,IP:127.0.0.1"
RSA, ECDSA = ["rsa:2048"], ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]


def openssl(*words):
    subprocess.run(["openssl", *words], check=True, capture_output=True)


class Pair:
    """A certificate and its key, and a client's view of a node that has them."""

    def __init__(self, mesh, name, kind):
        self.certificate, self.key = (os.path.join(mesh.folder, f"{name}.{ending}")
                                      for ending in ("pem", "key"))
        openssl("req", "-x509", "-newkey", *kind, "-nodes", "-days", "90", "-subj", f"/CN={NAME}",
                "-addext", NAMES, "-out", self.certificate, "-keyout", self.key)
        self.context = ssl.create_default_context(cafile=self.certificate)

    def copy_to(self, target):
        """As certbot's deploy hook does: one file after the other."""
        for source, to in ((self.certificate, target.certificate), (self.key, target.key)):
            shutil.copy(source, to + ".new")
            os.rename(to + ".new", to)

    def words(self):
        return ["--set", f"web.names={NAME}", "--set", f"web.certificate={self.certificate}",
                "--set", f"web.certificate_key={self.key}"]

    def connect(self, node, name=NAME, room=None, context=None):
        sock = socket.socket()
        if room is not None:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, room)
        sock.settimeout(30)
        sock.connect(("127.0.0.1", node.web))
        return (context or self.context).wrap_socket(sock, server_hostname=name)

    def session(self, node, **options):
        return open_session(None, sock=self.connect(node, **options), Host=NAME)[0]

    def ask(self, node, path):
        """(status, text)"""
        connection = http.client.HTTPSConnection("localhost", node.web, timeout=30,
                                                 context=self.context)
        connection.request("GET", path)
        answer = connection.getresponse()
        try:
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def is_shown_by(self, node):
        try:
            return self.ask(node, "/healthz") == (200, "ok\n")
        except ssl.SSLCertVerificationError:
            return False
