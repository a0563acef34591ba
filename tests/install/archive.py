"""The self-contained archives run in read-only chroots that have no other program or library, as a
user without privileges. The foreign architecture runs under QEMU. archive.sh starts this file."""

import os
import pathlib
import platform
import re
import shlex
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
from typing import Any, Callable, Optional

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "live", "helpers"))
import _hooks  # noqa: E402
import _identity  # noqa: E402
import _mqtt  # noqa: E402
import _web  # noqa: E402
from _mesh import BIN, SOURCE, Mesh, check, run_tests, wait_until  # noqa: E402
from _stored import MIB, Site  # noqa: E402
from _tls import ECDSA, NAME, Pair  # noqa: E402

ARCHIVES = pathlib.Path(os.environ["WEFT_ARCHIVES"])
PROCESSORS = {"amd64": "x86_64", "arm64": "aarch64"}
PROGRAMS = "weftd", "weftctl", "weftbench", "weftsim", "weft-hooks"
FOLDER = "opt/it's: $LIB; here"  # the loader treats these characters specially in its search paths
NAME_SERVER = "127.0.0.53"

# Neither would work: the modules are missing, and so is the provider.
FOREIGN_FILES = {
    "etc/nsswitch.conf": "hosts: myhostname resolve [!UNAVAIL=return]\n",
    "usr/lib/ssl/openssl.cnf": "config_diagnostics = 1\nopenssl_conf = init\n[init]\n"
                               "providers = list\n[list]\nfips = fips\n[fips]\nactivate = 1\n"}
CA_FILES = ("etc/ssl/certs/ca-certificates.crt", "etc/ssl/ca-bundle.pem", "etc/ssl/cert.pem",
            "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "etc/pki/tls/certs/ca-bundle.crt")


def run(*words: Any, code: int = 0, **options: Any) -> str:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=300, check=False, **options)
    check(done.returncode == code, f"it exits with {code}: {done}")
    return done.stdout if code == 0 else done.stderr


class System:
    """A chroot with one archive, the given files and the tests' writable folder. `programs` is a
    folder outside with a script for each program that runs it inside."""

    def __init__(self, architecture: str, files: Optional[dict[str, str]] = None) -> None:
        self.programs = tempfile.mkdtemp(dir=ARCHIVES)
        self.root = pathlib.Path(self.programs, "root")
        shutil.copytree(ARCHIVES / architecture, self.root / FOLDER, copy_function=os.link)
        for name, text in (files or {}).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).unlink(missing_ok=True)  # it may be a hard link
            (self.root / name).write_text(text)
        self.enter = ["unshare", "--map-user=1000", "--map-group=1000", f"--root={self.root}"]
        if PROCESSORS[architecture] != platform.machine():
            shutil.copy(f"/usr/bin/qemu-{PROCESSORS[architecture]}-static", self.root / "qemu")
            self.enter.append("/qemu")
        writable = pathlib.Path(f"{self.root}{tempfile.gettempdir()}")
        writable.mkdir(parents=True)
        (self.root / "link").symlink_to(f"{FOLDER}/bin/weftctl")
        run("mount", "--bind", "-o", "ro", self.root, self.root)
        run("mount", "--bind", tempfile.gettempdir(), writable)
        for name in PROGRAMS:
            script = pathlib.Path(self.program(name))
            command = shlex.join([*self.enter, f"/{FOLDER}/bin/{name}"])
            script.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
            script.chmod(0o755)

    def program(self, name: str) -> str:
        return os.path.join(self.programs, name)


def serve_names() -> None:
    """Answers DNS queries for NAME with 127.0.0.1, and all others with no address."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((NAME_SERVER, 53))
    known = b"".join(bytes([len(label)]) + label.encode() for label in NAME.split(".")) + b"\0\0\1"
    record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1)
    while True:
        query, client = server.recvfrom(512)
        question = query[12:query.index(b"\0", 12) + 5]
        is_known = question.startswith(known)
        header = query[:2] + struct.pack(">5H", 0x8180, 1, is_known, 0, 0)
        server.sendto(header + question + record * is_known, client)


def every_program_starts_and_has_its_licenses(_: Mesh, architecture: str) -> None:
    system, folder = System(architecture), ARCHIVES / architecture
    for name in PROGRAMS:
        check(run(system.program(name), "--version").startswith(f"{name} "), f"{name} starts")
    check(run(*system.enter, "/link", "--version").startswith("weftctl "), "a link works")
    packages = [line.split("\t")[0]
                for line in (folder / "licenses/packages.tsv").read_text().splitlines()[1:]]
    check({"libc6", "libzmq5", "ca-certificates"} <= set(packages) and
          all((folder / f"licenses/{name}.txt").stat().st_size for name in packages), packages)
    check((folder / "docs/install.md").exists(), "the manual is there")
    check(not any(file.stat().st_mode & 0o222 for file in (folder / "lib").iterdir()),
          "cp cannot overwrite the code of running programs")
    authorities = ssl.create_default_context(cafile=folder / "lib/ca-certificates.crt")
    check(len(authorities.get_ca_certs()) > 100, "the public certificate authorities are there")


def the_launcher_is_invisible(mesh: Mesh) -> None:
    """Runs outside a chroot, because it needs /proc and a shell."""
    node = mesh.run("weftd", ["weftd", "--port", "0"], env={"PATH": BIN})
    node.wait_log(r" ready\b")
    process = pathlib.Path(f"/proc/{node.pid}")
    seen = [(process / name).read_text() for name in ("comm", "cmdline")]
    check(seen == ["weftd\n", "weftd\0--port\0" "0\0"], f"ps shows {seen}")
    check((process / "exe").samefile(f"{BIN}/weftd"), "/proc/self/exe starts it again")
    server = node.wait_log(r" clients=(\S+)")[1]
    mesh.run("reply", [f"{BIN}/weftctl", "-s", server, "reply", "env", "--command", "env"],
             env={}).wait_log("weftctl: ready")
    names = mesh.ctl(server, "req", "env")[0].strip().splitlines()
    check(all(name.startswith(("WEFT_", "PWD=")) for name in names), f"a command gets {names}")
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, "it stops cleanly")
    run(f"{BIN}/weftbench", "req", "--spawn", "2", "-d", "1s", "--check")
    error = run(shutil.copy(f"{BIN}/weftd", mesh.folder), code=127)
    check("keep this program in its archive" in error, f"a copy is refused: {error}")
    check("That was weft" in run(f"{BIN}/../quickstart.sh"), "the demonstration runs")


def a_secure_cluster_survives_a_killed_node(mesh: Mesh, *architectures: str) -> None:
    systems, folder = [System(each) for each in architectures], pathlib.Path(mesh.folder, "prod")
    hosts, weftctl = ["127.0.0.1", "127.0.0.2", "127.0.0.3"], systems[-1].program("weftctl")
    run(weftctl, "init", folder, "--hosts", ",".join(hosts), "--dns-name", NAME)
    nodes = []
    for name, host, system in zip("abc", hosts, systems):
        settings = _mqtt.settings(*(f"{part}host={host}" for part in ("", "web.", "mqtt.")),
                                  f"topics.file={folder}/{name}.topics",
                                  f"shared.file={folder}/{name}.shared", "stop.delay=0",
                                  "drain.limit=0")
        nodes.append(mesh.start(name, "-c", f"{folder}/node/weft.json", *settings, port=7310,
                                programs=system.programs))
    mesh.wait_ready(*nodes)
    login = "--user", "admin", "--password-file", f"{folder}/admin/password", "-t", "30s"
    a, b, c = ([weftctl, "-s", host, "--server-key", f"{folder}/admin/server.key", *login]
               for host in hosts)
    run(*a, "check", "cluster", "--nodes", "3")
    mesh.run("reply", [*b, "reply", "hello", "hi"]).wait_log("weftctl: ready")
    secure_web = weftctl, "-s", "wss://127.0.0.3:8310/weft", "--ca", f"{folder}/admin/ca.crt"
    for caller in a, c, [*secure_web, *login]:
        check(run(*caller, "req", "--wait", "30s", "hello") == "hi\n", f"{caller} gets the reply")

    def connect(host: str, name: str) -> _mqtt.Client:
        sock = ssl.create_default_context(cafile=folder / "admin/ca.crt").wrap_socket(
            socket.create_connection((host, 8883), 30), server_hostname=NAME)
        return _mqtt.connect(None, name, persistent=True, sock=sock, user="admin",
                             password=(folder / "admin/password").read_text().strip())

    reader, writer = connect(hosts[2], "reader"), connect(hosts[0], "writer")
    reader.subscribe("data", 1)
    writer.publish("data", b"first", 1)
    check(reader.message().payload == b"first", "MQTT over TLS crosses the cluster")
    reader.disconnect()
    writer.publish("data", b"queued", 1)
    nodes[2].kill()
    for survivor in a, b:
        wait_until(lambda: len(run(*survivor, "-o", "jsonl", "node", "ls").splitlines()) == 2,
                   "the crash is detected")
    check(run(*a, "req", "hello") == "hi\n", "requests still cross the cluster")
    reader = connect(hosts[1], "reader")
    check(reader.connack.is_present, "the killed node's session resumes")
    wait_until(lambda: reader.message().payload == b"queued", "its queued message arrives")


def check_https(mesh: Mesh, system: System, pair: Pair, is_trusted: bool) -> None:
    """Uses NAME for a seed, a JWKS URL, a webhook and wss://, with the default authorities."""
    key = _identity.Key("k")
    url = _identity.KeyServer(key, tls=pair).url.replace("127.0.0.1", NAME)
    config = _identity.configure(mesh, {"jwks_url": url})
    node = _web.start(mesh, "jwt", *_identity.OPEN, "-c", config, programs=system.programs)
    node.wait_log(" jwks-keys " if is_trusted else "jwks.*self.signed certificate")
    mesh.wait_ready(node)
    check((_identity.status(node, key.token()) == 200) == is_trusted, "the keys verify a token")

    a = _web.start(mesh, "a", *pair.words(), programs=system.programs)
    b = mesh.start("b", seeds=[f"{NAME}:{a.port('gossip')}"], programs=system.programs)
    mesh.wait_agreed(a, b)
    out = run(system.program("weftctl"), "-s", f"wss://{NAME}:{a.web}/weft", "node", "ls",
              code=0 if is_trusted else 1)
    check(is_trusted or "certificate" in out, f"wss:// refuses the certificate: {out}")

    tls, hooks = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), system.program("weft-hooks")
    tls.load_cert_chain(pair.certificate, pair.key)
    shop = _hooks.Shop(_hooks.open_shop(mesh, hooks).secret, tls=tls)
    shop.answers["/cart"] = 200, "application/json", "7"
    bridge = _hooks.serve(mesh, shop, a, {"request cart": f"https://{NAME}:{shop.port}/cart"},
                          hooks)
    out, error = mesh.ctl(b, "req", "--wait", "30s", "cart", code=None)
    check(out == "7\n" if is_trusted else "certificate" in error, f"the webhook: {out}{error}")
    for process in node, a, b, bridge:
        process.kill()


def names_and_authorities_work_on_any_host(mesh: Mesh, architecture: str) -> None:
    pair = Pair(mesh, "mock", ECDSA)
    mock = pathlib.Path(pair.certificate).read_text()
    other = pathlib.Path(Pair(mesh, "other", ECDSA).certificate).read_text()
    hosts = {"etc/hosts": f"127.0.0.1 {NAME}\n", **FOREIGN_FILES}
    dns = {"etc/resolv.conf": f"nameserver {NAME_SERVER}\n", **FOREIGN_FILES}
    bundled = {f"{FOLDER}/lib/ca-certificates.crt": mock}
    for path in CA_FILES:
        check_https(mesh, System(architecture, {**dns, path: mock}), pair, True)
    check_https(mesh, System(architecture, {**hosts, **bundled}), pair, True)
    # The archive's authorities must not add to those that the host's operator has chosen.
    check_https(mesh, System(architecture, {**hosts, **bundled, CA_FILES[1]: other}), pair, False)


def files_open_on_the_other_architecture(mesh: Mesh, writer: str, reader: str, limit: int) -> None:
    """The limit on messages selects the version of the formats."""
    site = Site(mesh, "interval", limit, programs=System(writer).programs)
    site.write()
    site.stop()
    site.back_up_node()
    programs = System(reader).programs
    site.restore("restored", programs=programs)
    site.verify("a", "restored", programs=programs)


def a_seed_gives_the_same_simulation(_: Mesh) -> None:
    programs = [System(architecture).program("weftsim") for architecture in PROCESSORS]
    differences = []
    for line in pathlib.Path(SOURCE, "tests/sim/workloads.txt").read_text().splitlines():
        if not line or line.startswith("#") or "--minutes" in line:  # those take long under QEMU
            continue
        name, _seeds, *options = line.split()
        hashes = {re.search(r" hash=(\w+)", run(program, "--seed", "1", "--runs", "1", "--minutes",
                                                "0.5", *options))[1] for program in programs}
        if len(hashes) > 1:
            differences.append(name)
    check(not differences, f"these workloads differ: {differences}")


def given(test: Callable[..., None], *arguments: Any) -> Callable[[Mesh], None]:
    def bound(mesh: Mesh) -> None:
        test(mesh, *arguments)
    bound.__name__ = "_".join([test.__name__, *map(str, arguments)])
    return bound


threading.Thread(target=serve_names, daemon=True).start()
run_tests([
    the_launcher_is_invisible, a_seed_gives_the_same_simulation,
    *(given(test, architecture) for architecture in PROCESSORS
      for test in (every_program_starts_and_has_its_licenses,
                   names_and_authorities_work_on_any_host)),
    *(given(a_secure_cluster_survives_a_killed_node, *architectures)
      for architectures in (["amd64"] * 3, ["arm64"] * 3, ["arm64", "amd64", "arm64"])),
    *(given(files_open_on_the_other_architecture, *direction, limit) for limit in (MIB, 4 * MIB)
      for direction in (("amd64", "arm64"), ("arm64", "amd64")))])
