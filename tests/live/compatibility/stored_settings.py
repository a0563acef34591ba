"""The configuration, users file, keys, shared configuration and configuration of weft-hooks of each
release work with this build (_samples.py)."""

import asyncio
import json
import pathlib
import shutil
import subprocess
from collections.abc import Sequence
from typing import Any

import _shared as shared
from _hooks import EVERYONE, OPEN, Online, Shop, need_hooks
from _mesh import Mesh, Node, check, run_tests, wait_until
from _partitions import enter_own_network
from _python import LIMIT_S, weft
from _samples import Sample, opens, writer
from _stored import stop

PASSWORD = "open-sesame-4711"
# PASSWORD at the lowest cost. weftctl gives a login 5 s whatever its timeout, and on a busy machine
# a node's hashing thread, which has a low priority, can take longer for a hash of the usual cost.
CHEAP_HASH = ("$argon2id$v=19$m=8,t=1,p=1$8PIQRNrWB5gLs9grcU5/3g$"
              "TZgHoiSY5AJ2W1oMEHMpB09KmEP5NkQELpKVkBBQ+Ig")
# Every key of the first release, each with another value than its default.
EVERY_KEY: dict[str, Any] = {
    "name": "a", "cluster": "prod", "zone": "az1", "host": "localhost", "insecure": True,
    "curve": {"key_file": "own/a.key_secret", "peers": "peers",
              "clients": "clients"},
    "port": 7410, "advertise": "127.0.0.1", "seeds": ["127.0.0.1:7411", "localhost"], "expect": 2,
    "log": {"level": "debug", "json": True}, "random_seed": "18446744073709551615",
    "auth": {"chain": ["curve", "users", "handler:corporate", "anonymous"],
             "anonymous_roles": ["guest"], "users_file": "users", "step_timeout": "3s",
             "on_timeout": "abstain", "failures_per_address": 50, "trust_anonymous": True},
    "permissions": {"guest": ["view_mesh"], "desk": ["*"],
                    "worker": ["register_handler:orders/+", "send_to_handler"]},
    "sessions": {"max": 5000, "per_address": 4000, "connects_per_address": 300, "reconnect": "2m",
                 "queue_messages": 9000, "queue_bytes": "8MiB"},
    "memory": {"queues": "512MiB", "properties": "256MiB", "topics": "128MiB"},
    "requests": {"timeout": "5s", "in_flight": 5000, "sync_grace": "100ms"},
    "gossip.period_ms": 400, "gossip.tries": 4, "gossip.gap_min_ms": 25, "gossip.gap_max_ms": 200,
    "gossip.direct_min_ms": 150, "gossip.helpers": 4, "gossip.nack_percent": 70,
    "gossip.health_max": 6, "gossip.suspicion_factor": 2.5, "gossip.suspicion_max": 5,
    "gossip.observers": 4, "gossip.crash_wait_ms": 150, "gossip.interval_ms": 80,
    "gossip.fanout": 4, "gossip.resend": 5, "gossip.piggyback_bytes": 1100, "gossip.sync_ms": 1500,
    "gossip.redial_ms": 900, "gossip.pause_ms": 300, "gossip.tombstone_h": 12,
    "gossip.tombstones_max": 1000, "gossip.members_max": 100,
}
# The keys that later releases added.
ADDED_KEYS: dict[str, dict[str, Any]] = {
    "0.2.0": {
        "curve.group_reads_key": True, "curve.client_key_file": "own/a.key_secret",
        "auth.client_properties": ["tier"], "shared.file": "shared",
        "memory.copies": "32MiB", "copies.number": 2, "stop.delay": "10ms", "drain.limit": "1s",
        "web": {"on": True, "port": 8410, "host": "localhost", "names": ["weft.example.org"],
                "clients": False, "origins": ["https://shop.example.org"], "cookie": "login",
                "proxies": ["127.0.0.2"], "token_file": "token"}},
    "0.3.0": {
        "auth.grace": "20s", "limits": {"desk": {"calls_per_second": 500}},
        "topics": {"file": "topics", "wait": "20s"}, "memory.history": "16MiB",
        "sessions.calls_per_second": 900, "sessions.bytes_per_second": "4MiB",
        "sessions.limits_only_count": True,
        "rooms": {"grace": "3s", "node_grace": "1m", "users_max": 50, "everyone": "online"},
        "jwt": {"keys": "token", "audience": ["shop"], "issuer": ["login"],
                "principal_claim": "email", "roles_claim": "groups", "default_roles": ["guest"],
                "allowed_roles": ["desk"], "properties": ["tier"]},
        "web.threads": 2, "web.api": True, "web.certificate": "web.pem",
        "web.certificate_key": "web.key"},
    "0.4.0": {
        "topics.purge": "24h", "writes.min_members": 2, "sessions.expiry_max": "48h",
        "sessions.will_grace": "20s", "sessions.inbox_messages": 5000,
        "sessions.inbox_bytes": "8MiB", "memory.inboxes": "128MiB", "memory.grants": "64MiB",
        "emit": {"window": 4096, "timeout": "20s", "link_delay": "1ms"},
        "jwt.jwks_url": "https://127.0.0.1:8411/keys", "jwt.ca_file": "web.pem",
        "jwt.algorithms": ["HS256", "ES384"], "jwt.require": ["token_type=access"],
        "jwt.claims": ["team=org.id"], "web.inline": False, "web.proxy_protocol": True,
        "mqtt": {"on": True, "host": "localhost", "port": 1893, "tls_port": 8893,
                 "certificate": "web.pem", "certificate_key": "web.key",
                 "client_ca": "web.pem", "proxies": ["127.0.0.2"], "websocket": False,
                 "keepalive_max": 120, "receive_max": 100, "inflight_max": 200, "aliases_max": 8},
        "mqtt.payloads": "binary"},
    "0.5.0": {
        "curve.cluster_keys": ["A" * 40],
        "reload.interval": "5s", "log.connections": True, "auth.non_mqtt_roles": ["desk"],
        "auth.on_missing": "deny", "auth.threads": 2, "quotas": {"desk": {"sessions": 100}},
        "topics.max": 100000, "topics.fsync": "always", "topics.quotas": ["teams/+=64MiB"],
        "messages.max_bytes": "2MiB", "sessions.hint_window": "2h",
        "sessions.inbox_overflow": "drop_oldest", "memory.hints": "64MiB",
        "memory.subscriptions": "1GiB",
        "rebalance": {"auto": True, "rate": 50, "exclude": "has pinned"},
        "mqtt.plain_host": "127.0.0.1", "mqtt.ws_address": "127.0.0.1:1894",
        "mqtt.wss_address": "127.0.0.1:8894", "mqtt.require_certificate": True,
        "mqtt.use_identity_as_username": True},
    "0.6.0": {
        "expect_strict": True, "auth.users_grace": "2h", "topics.fsync_delay": "2ms",
        "sessions.safety": "majority", "mqtt.ciphers": ["ECDHE-ECDSA-AES128-GCM-SHA256"],
        "mqtt.silent_close": True, "quotas": [{"role": "desk", "sessions": 100}]},
    "0.7.0": {
        "trust_loopback": False, "links.step_out": False, "sessions.dormant_after": "12h",
        "mqtt.requests": ["rpc/**"], "mqtt.calls": ["services/**"], "mqtt.payloads": "content_type",
        "limits": {"desk": {"calls_per_second": 500, "inbox_messages": 20000,
                            "inbox_bytes": "32MiB", "dormant_after": "30d"}}},
    "0.8.0": {"requests.require_read": True, "rebalance.by_zone": True},
}
# A cluster key excludes a node's own, so it is set in a second configuration. None removes a key.
CLUSTER_KEY = {"curve": None, "curve.cluster_key_file": "own/b.key_secret",
               "curve.clients": "clients"}


def settings(sample: Sample, *words: str) -> dict[str, Any]:
    """Returns each setting with its value and its origin."""
    return json.loads(sample.run("weftd", *words, "--print-config"))


def settings_from(sample: Sample, file: str) -> dict[str, Any]:
    sample.run("weftd", "-c", file, "--check-config")
    return {key: entry["value"] for key, entry in settings(sample, "-c", file).items()
            if entry["from"] == "file"}


def write_credentials(sample: Sample) -> None:
    folder = sample.folder
    for name in ("own", "peers", "clients"):
        (folder / name).mkdir()
    for name, public, *roles in (("a", "peers"), ("b", "peers"), ("app", "clients"),
                                 ("ana", "clients", "--roles", "desk")):
        sample.run("weftctl", "key", "new", name, "--folder", "own", *roles)
        shutil.copy(folder / "own" / f"{name}.key", folder / public)
    ada = sample.run("weftctl", "passwd", "ada", "--role", "desk", input=PASSWORD + "\n")
    (folder / "users").write_text(f"# the desk\n{ada}bob {CHEAP_HASH} desk\n")
    for name, text in ("password", PASSWORD), ("token", "0123456789abcdef" * 4):
        (folder / name).touch(0o600)
        (folder / name).write_text(text + "\n")


def make_certificate(sample: Sample) -> None:
    """No release writes certificates, so the archives hold none that could expire."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                    "-keyout", "web.key", "-out", "web.pem"], cwd=sample.folder,
                   capture_output=True, check=True)


@writer(since="0.1.0")
def configuration(_: Mesh, sample: Sample) -> None:
    """`first.json` has the first release's keys. The other files together set all keys."""
    write_credentials(sample)
    make_certificate(sample)
    keys = dict(EVERY_KEY)
    for version, added in ADDED_KEYS.items():
        keys.update(added if sample.is_at_least(version) else {})
    files = {"first.json": EVERY_KEY, "all.json": keys}
    if sample.is_at_least("0.5.0"):
        files["cluster_key.json"] = keys | CLUSTER_KEY
    unset, sample.notes["settings"] = set(settings(sample)), {}
    for name, content in files.items():
        content = {key: value for key, value in content.items() if value is not None}
        (sample.folder / name).write_text(f"// a comment\n{json.dumps(content, indent=2)}\n")
        sample.notes["settings"][name] = settings_from(sample, name)
        unset -= sample.notes["settings"][name].keys()
    check(not unset, f"ADDED_KEYS has every key, but not {unset}")
    for name in ("web.key", "web.pem"):
        (sample.folder / name).unlink()


@opens(configuration)
def a_configuration_with_every_key_is_read_the_same(_: Mesh, sample: Sample) -> None:
    make_certificate(sample)
    for name, old in sample.notes["settings"].items():
        new = settings_from(sample, name)
        changed = {key: (old.get(key), new.get(key)) for key in old | new
                   if old.get(key) != new.get(key)}
        check(len(old) > 40 and not changed, f"{name} means the same (key: was, is): {changed}")


async def roles_of_ada(node: Node, **keys: Any) -> str:
    """Logs in with the hash that the release has made, however long the node takes to verify it."""
    async with weft.Client(node.clients, principal="ada", credentials=PASSWORD, timeout=LIMIT_S,
                           connect_timeout=LIMIT_S, **keys) as client:
        return (await client.get_session(client.session, keys="$Roles")).properties["$Roles"]


def check_logins(mesh: Mesh, folder: pathlib.Path, builds: Sequence[pathlib.Path]) -> None:
    """Runs an encrypted cluster of two nodes, one from each folder of programs, on the files of the
    sample `configuration`. The weftctl of each logs in at each, by key and by password."""
    nodes: list[Node] = []
    for name, programs in zip("ab", builds):
        # Only what must differ on one machine, or what the tests read, is overridden.
        nodes.append(mesh.start(
            name, "-c", "first.json", "--host", "127.0.0.1", "--set", "log.json=false", "--set",
            "random_seed=0", "--key", f"own/{name}.key_secret",
            *([] if nodes else ["--set", "seeds="]), seeds=nodes[:1], programs=programs,
            cwd=folder))
    mesh.wait_ready(*nodes)

    def ask(programs: pathlib.Path, node: Node, *words: str) -> tuple[int, str]:
        done = subprocess.run([programs / "weftctl", "-s", node.clients, "--server-key", "peers",
                               "-t", f"{LIMIT_S}s", "-o", "json", *words], cwd=folder, text=True,
                              capture_output=True, timeout=2 * LIMIT_S, check=False)
        return done.returncode, done.stdout + done.stderr

    ana = ["--key", "own/ana.key_secret"]
    bob = ["--key", "own/app.key_secret", "--user", "bob", "--password-file", "password"]
    for node in nodes:
        roles = asyncio.run(roles_of_ada(node, key_file=f"{folder}/own/app.key_secret",
                                         server_keys=f"{folder}/peers"))
        check('"desk"' in roles, f"ada logs in as desk: {roles}")
        for programs in dict.fromkeys(builds):
            for who in ana, bob:
                code, out = ask(programs, node, *who, "session", "ls", "--keys",
                                "$Principal,$Roles")
                check(code == 0 and '\\"desk\\"' in out, f"{who} logs in as desk: {out}")
            code, out = ask(programs, node, "node", "ls")
            check(code != 0, f"without a key nobody does: {out}")
    members = json.loads(ask(builds[0], nodes[0], *ana, "node", "ls")[1])["nodes"]
    check(sorted(row["name"] for row in members) == ["a", "b"], f"both are members: {members}")


@opens(configuration)
def keys_and_passwords_are_accepted(mesh: Mesh, sample: Sample) -> None:
    check_logins(mesh, sample.folder, [sample.programs] * 2)


JWT_KEY = "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE="
# The lines of the shared configuration, each with the first release that has it.
SHARED_LINES = {"role * send_to_handler:x read:** view_mesh": "0.2.0",
                f"user bob {CHEAP_HASH} desk": "0.2.0", f"#+ jwt k1 {JWT_KEY}": "0.3.0",
                "#+ keep chat/** last=7 authors": "0.3.0", "#+ set expect 1": "0.8.0"}


def shared_text(sample: Sample) -> str:
    return "".join(f"{line}\n" for line, since in SHARED_LINES.items() if sample.is_at_least(since))


def start_with_shared_file(mesh: Mesh, sample: Sample, *words: str) -> Node:
    node = mesh.start("a", *shared.OPEN, "--set", "shared.file=shared", *words, **sample.options)
    mesh.wait_ready(node)
    return node


@writer(since="0.2.0")
def shared_file(mesh: Mesh, sample: Sample) -> None:
    node = start_with_shared_file(mesh, sample)
    sample.ctl(node, "config", "push", "--force", "-", input=shared_text(sample))
    sample.notes["version"] = shared.version(mesh, node)
    stop(node)


@opens(shared_file)
def the_shared_configuration_is_in_force(mesh: Mesh, sample: Sample) -> None:
    check((sample.folder / "shared").read_bytes().startswith(b"WEFTSHD1"), "it has that format")
    # A node with this file would wait for a second one, unless the shared value overrides it.
    (sample.folder / "weft.json").write_text(
        json.dumps({"expect": 2 if sample.is_at_least("0.8.0") else 1}))
    permissions = json.dumps({"ops": shared.OPERATORS, "desk": ["view_session"]})
    node = start_with_shared_file(mesh, sample, "-c", "weft.json", "--set",
                                  f"permissions={permissions}", "--set",
                                  "auth.chain=users,anonymous")
    check(shared.version(mesh, node) == sample.notes["version"], "it has the same version")
    check(shared_text(sample).replace(CHEAP_HASH, "=") in shared.pull(mesh, node), "and every line")
    (sample.folder / "password").touch(0o600)
    (sample.folder / "password").write_text(PASSWORD + "\n")
    sessions = sample.ctl(node, "--user", "bob", "--password-file", "password", "session", "ls",
                          "--keys", "$Principal,$Roles")
    check("bob" in sessions and "desk" in sessions, f"the user logs in: {sessions}")
    for path, is_allowed in ("x", True), ("y", False):
        check(shared.may_send(mesh, node, path) == is_allowed, f"the role decides about {path}")
    if sample.is_at_least("0.3.0"):
        rules = [(row["selector"], row["last"]) for row in sample.rows(node, "topic", "rules")]
        check(rules == [("chat/**", 7)], f"the retention rule applies: {rules}")
    if sample.is_at_least("0.8.0"):
        rows = [line.split()[:2] for line in sample.ctl(node, "node", "config", "a").splitlines()]
        check(["expect", "1"] in rows, "the shared `expect` applies")


HOOK_PATHS = {"request cart": "/cart", "login shop": "/login", "missing prices": "/missing",
              "room online": "/online"}


def check_hooks(mesh: Mesh, sample: Sample) -> None:
    """Each hook posts with a signature that the stored secret verifies."""
    port = sample.notes["port"]
    node = mesh.start("a", "--set", "auth.chain=handler:shop,allow", *OPEN[2:], *EVERYONE,
                      port=port, **sample.options)
    mesh.wait_ready(node)
    mesh.ctl_stream(node, "--user=ada", "session", "open")
    online = Online()
    with Shop((sample.folder / "sign").read_text().split()[-1], port + 5) as shop:
        shop.answers = {"/cart": (200, "application/json", "7"), "/online": online,
                        "/login": (200, "application/json", '{"decision": "abstain"}'),
                        "/missing": (204, None, "")}
        hooks = mesh.run("weft-hooks", [str(sample.programs / "weft-hooks"), "hooks.json"],
                         cwd=sample.folder)
        for name in list(HOOK_PATHS)[:3]:
            hooks.wait_log(f"serves {name}\n")
        check(sample.ctl(node, "req", "--wait", "5s", "cart") == "7\n", "a request is posted")
        mesh.ctl_stream(node, "--user=bob", "topic", "sub", "prices/tea")
        wait_until(lambda: shop.posted("/missing"), "so is a missing topic")
        check("bob" in [post["principal"] for post in shop.posted("/login")], "and a login")
        wait_until(lambda: {"ada", "bob"} <= set(online.users), "and the room")
        stop(hooks)
        shop.shutdown()


@writer(since="0.3.0")
def hooks(mesh: Mesh, sample: Sample) -> None:
    """The file names ports, so each release has its own."""
    major, minor, patch = map(int, sample.version.split("."))
    port = sample.notes["port"] = 10_000 + 5000 * major + 100 * minor + 10 * patch
    content = {"servers": f"127.0.0.1:{port}", "sign_file": "sign", "principal": "hooks",
               "password_file": "password", "networks": ["172.18.0.0/16"],
               "hooks": {name: f"http://127.0.0.1:{port + 5}{path}"
                         for name, path in HOOK_PATHS.items()}}
    for name, text in (("sign", "# ours\n" + sample.run("weft-hooks", "--new-secret")),
                       ("password", PASSWORD + "\n"),
                       ("hooks.json", f"// the shop's\n{json.dumps(content, indent=2)}\n")):
        (sample.folder / name).touch(0o600)
        (sample.folder / name).write_text(text)
    check_hooks(mesh, sample)


@opens(hooks)
def weft_hooks_runs_with_the_same_files(mesh: Mesh, sample: Sample) -> None:
    check_hooks(mesh, sample)


if __name__ == "__main__":
    need_hooks()
    enter_own_network()
    run_tests([a_configuration_with_every_key_is_read_the_same, keys_and_passwords_are_accepted,
               the_shared_configuration_is_in_force, weft_hooks_runs_with_the_same_files])
