"""_brokers.py - mosquitto's files and processes, and nodes that run their conversion."""

import base64
import getpass
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys

from _mesh import BIN, LIMIT_S, Failed, check, wait_until
from _mqtt import Client, settings
from _tls import ECDSA, openssl

MOSQUITTO = shutil.which("mosquitto", path=f"{os.environ['PATH']}:/usr/sbin")


def need_mosquitto():
    if MOSQUITTO is None:
        print("skipped: mosquitto is not installed")
        sys.exit(77)


def write(mesh, name, text, **options):
    path = pathlib.Path(mesh.folder, name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text, **options)
    path.chmod(0o600)
    return str(path)


def read(mesh, name):
    return pathlib.Path(mesh.folder, name).read_text()


def password_line(name, password="secret", iterations=101, salt_bytes=12):
    """As mosquitto_passwd writes it; without iterations, as version 1 did."""
    salt, data = os.urandom(salt_bytes), password.encode()
    digest = (hashlib.pbkdf2_hmac("sha512", data, salt, iterations) if iterations
              else hashlib.sha512(data + salt).digest())
    parts = "$".join(base64.b64encode(part).decode() for part in (salt, digest))
    return f"{name}:$7${iterations}${parts}\n" if iterations else f"{name}:$6${parts}\n"


def issue(mesh, name, issuer=None, is_authority=False, subject=None):
    """Writes NAME.crt and NAME.key. Returns the certificate."""
    at = mesh.folder
    signer = ["-CA", f"{at}/{issuer}.crt", "-CAkey", f"{at}/{issuer}.key"] if issuer else []
    extensions = (["keyUsage=keyCertSign,cRLSign"] if is_authority or not issuer
                  else ["basicConstraints=CA:FALSE", "subjectAltName=DNS:localhost"])
    openssl("req", "-x509", "-newkey", *ECDSA, "-nodes", "-subj", subject or f"/CN={name}", *signer,
            *(word for text in extensions for word in ("-addext", text)),
            "-out", f"{at}/{name}.crt", "-keyout", f"{at}/{name}.key")
    return read(mesh, f"{name}.crt")


def dial(mesh, address, is_tls=True, certificate=None):
    sock = socket.create_connection(address, LIMIT_S)
    if not is_tls:
        return sock
    context = ssl.create_default_context(cafile=f"{mesh.folder}/ca.crt")
    if certificate:
        context.load_cert_chain(*(f"{mesh.folder}/{certificate}.{end}" for end in ("crt", "key")))
    return context.wrap_socket(sock, server_hostname="localhost")


def is_admitted(node, sock=None, name="probe", **login):
    client = Client(node, sock=sock)
    try:
        return client.login(name, **login).code == 0
    except (ssl.SSLError, ConnectionError):
        return False
    except Failed as failure:
        check("received None" in str(failure), str(failure))
        return False
    finally:
        client.close()


def convert(mesh, text, code=0, **options):
    """Converts a configuration into the directory out. Returns the findings or the error."""
    shutil.rmtree(f"{mesh.folder}/out", ignore_errors=True)
    write(mesh, "mosquitto.conf", text, **options)
    done = subprocess.run([f"{BIN}/weftctl", "-o", "json", "migrate", "mosquitto", "mosquitto.conf",
                           "--out", "out"], cwd=mesh.folder, capture_output=True, text=True)
    check(done.returncode == code, f"the converter exits with {code}: {done}")
    return done.stderr if code else json.loads(done.stdout)["findings"]


def start_node(mesh, config, *words, name="a", **options):
    """Starts a node on free ports. The attributes mqtt, mqtts, ws and wss are its addresses."""
    ports = settings("mqtt.port=0", "mqtt.tls_port=0", "web.port=0")
    path = config if isinstance(config, str) else write(mesh, "weft.json", json.dumps(config))
    node = mesh.start(name, "-c", path, *ports, *words, cwd=mesh.folder, **options)
    for kind, port in re.findall(r" (mqtts?|wss?)=\S+:(\d+)", node.wait_log(" listening .*\n")[0]):
        setattr(node, kind, ("127.0.0.1", int(port)))
    return node


def reload(node):
    before = node.log().count(" reloaded")
    node.signal(signal.SIGHUP)
    wait_until(lambda: node.log().count(" reloaded") > before, "the node reloads")


def start_mosquitto(mesh, text):
    """Its ports are fixed, so the test needs its own network."""
    path = write(mesh, "running.conf", f"user {getpass.getuser()}\nset_tcp_nodelay true\n{text}")
    broker = mesh.run("mosquitto", [MOSQUITTO, "-c", path], cwd=mesh.folder)
    broker.wait_log(r"mosquitto version \S+ running")
    broker.mqtt = "127.0.0.1", 1883
    return broker
