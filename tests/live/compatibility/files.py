"""Files that were made for an earlier release open in this build: configuration with every key set,
users, keys, the shared configuration, topics and their export. What a node does without a
configuration is the same, too."""

import asyncio
import functools
import json
import os
import shutil
import signal
import subprocess

import _shared as shared
from _mesh import BIN, check, wait_until
from _python import LIMIT_S, weft
from _releases import for_releases, run_with_releases, start, stored_files

PASSWORD = "open-sesame-4711"
# PASSWORD at the lowest cost. weftctl gives a login 5 s whatever its timeout, and on a busy machine
# a node's hashing thread, which has a low priority, can take longer for a hash of the usual cost.
CHEAP_HASH = ("$argon2id$v=19$m=8,t=1,p=1$8PIQRNrWB5gLs9grcU5/3g$"
              "TZgHoiSY5AJ2W1oMEHMpB09KmEP5NkQELpKVkBBQ+Ig")
# Every key of the first release, each with another value than its default. FOLDER is the test's.
EVERY_KEY = {
    "name": "a", "cluster": "prod", "zone": "az1", "host": "localhost", "insecure": True,
    "curve": {"key_file": "FOLDER/own/a.key_secret", "peers": "FOLDER/peers",
              "clients": "FOLDER/clients"},
    "port": 7410, "advertise": "127.0.0.1", "seeds": ["127.0.0.1:7411", "localhost"], "expect": 2,
    "log": {"level": "debug", "json": True}, "random_seed": "18446744073709551615",
    "auth": {"chain": ["curve", "users", "handler:corporate", "anonymous"],
             "anonymous_roles": ["guest"], "users_file": "FOLDER/users", "step_timeout": "3s",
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
ADDED_KEYS = {
    "0.2.0": {
        "curve.group_reads_key": True, "curve.client_key_file": "FOLDER/own/a.key_secret",
        "auth.client_properties": ["tier"], "shared.file": "FOLDER/shared",
        "memory.copies": "32MiB", "copies.number": 2, "stop.delay": "10ms", "drain.limit": "1s",
        "web": {"on": True, "port": 8410, "host": "localhost", "names": ["weft.example.org"],
                "clients": False, "origins": ["https://shop.example.org"], "cookie": "login",
                "proxies": ["127.0.0.2"], "token_file": "FOLDER/token"}},
    "0.3.0": {
        "auth.grace": "20s", "limits": {"desk": {"calls_per_second": 500}},
        "topics": {"file": "FOLDER/topics", "wait": "20s"}, "memory.history": "16MiB",
        "sessions.calls_per_second": 900, "sessions.bytes_per_second": "4MiB",
        "sessions.limits_only_count": True,
        "rooms": {"grace": "3s", "node_grace": "1m", "users_max": 50, "everyone": "online"},
        "jwt": {"keys": "FOLDER/token", "audience": ["shop"], "issuer": ["login"],
                "principal_claim": "email", "roles_claim": "groups", "default_roles": ["guest"],
                "allowed_roles": ["desk"], "properties": ["tier"]},
        "web.threads": 2, "web.api": True, "web.certificate": "FOLDER/web.pem",
        "web.certificate_key": "FOLDER/web.key"},
    "0.4.0": {
        "topics.purge": "24h", "writes.min_members": 2, "sessions.expiry_max": "48h",
        "sessions.will_grace": "20s", "sessions.inbox_messages": 5000,
        "sessions.inbox_bytes": "8MiB", "memory.inboxes": "128MiB", "memory.grants": "64MiB",
        "emit": {"window": 4096, "timeout": "20s", "link_delay": "1ms"},
        "jwt.jwks_url": "https://127.0.0.1:8411/keys", "jwt.ca_file": "FOLDER/web.pem",
        "jwt.algorithms": ["HS256", "ES384"], "jwt.require": ["token_type=access"],
        "jwt.claims": ["team=org.id"], "web.inline": False, "web.proxy_protocol": True,
        "mqtt": {"on": True, "host": "localhost", "port": 1893, "tls_port": 8893,
                 "certificate": "FOLDER/web.pem", "certificate_key": "FOLDER/web.key",
                 "client_ca": "FOLDER/web.pem", "proxies": ["127.0.0.2"], "websocket": False,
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
}
# A cluster key excludes a node's own, so it is set in a second configuration. None removes a key.
CLUSTER_KEY = {"curve": None, "curve.cluster_key_file": "FOLDER/own/b.key_secret",
               "curve.clients": "FOLDER/clients"}


def run_ctl(programs, *words, **options):
    done = subprocess.run([os.path.join(programs, "weftctl"), *words], capture_output=True,
                          text=True, timeout=60, check=False, **options)
    check(done.returncode == 0, f"{programs}: weftctl {words}: {done.stderr}")
    return done.stdout


def make_files(mesh, release):
    """Writes configuration, users and keys as the release's own tools make them."""
    ctl = functools.partial(run_ctl, release.programs)
    own, peers, clients = (os.path.join(mesh.folder, name) for name in ("own", "peers", "clients"))
    for folder in (own, peers, clients):
        os.mkdir(folder, 0o755)
    for name, folder, *roles in (("a", peers), ("b", peers), ("ana", clients, "--roles", "desk"),
                                 ("app", clients)):
        ctl("key", "new", name, "--folder", own, *roles)
        shutil.copy(os.path.join(own, name + ".key"), folder)
    with open(os.path.join(mesh.folder, "users"), "w") as file:
        file.write("# made by an earlier release\n" +
                   ctl("passwd", "ada", "--role", "desk", input=PASSWORD + "\n") +
                   f"bob {CHEAP_HASH} desk\n")
    with open(os.path.join(mesh.folder, "password"), "w") as file:
        file.write(PASSWORD + "\n")
    path = os.path.join(mesh.folder, "weft.json")
    with open(path, "w") as file:
        file.write("// with every key\n" +
                   json.dumps(EVERY_KEY, indent=2).replace("FOLDER", mesh.folder))
    return path


def add_later_keys(mesh, release, path, changes):
    """Rewrites the configuration with all keys of the release, and the files that they name."""
    keys = dict(EVERY_KEY)
    for version, added in ADDED_KEYS.items():
        keys.update(added if release.is_at_least(version) else {})
    keys = {key: value for key, value in (keys | changes).items() if value is not None}
    with open(path, "w") as file:
        file.write(json.dumps(keys, indent=2).replace("FOLDER", mesh.folder))
    token, key = (os.path.join(mesh.folder, name) for name in ("token", "web.key"))
    with open(token, "w") as file:
        file.write(os.urandom(32).hex() + "\n")
    os.chmod(token, 0o600)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                    "-keyout", key, "-out", os.path.join(mesh.folder, "web.pem")],
                   capture_output=True, check=True)


def settings(programs, *words):
    """Each key with its value and its origin, as weftd shows them."""
    done = subprocess.run([os.path.join(programs, "weftd"), *words, "--print-config"],
                          capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"{programs}: {words}: {done.stderr}")
    return {key: (entry["value"], entry["from"]) for key, entry in json.loads(done.stdout).items()}


def check_kept(old, new):
    gone = {key: (value, new.get(key)) for key, value in old.items() if new.get(key) != value}
    if gone.get("drain.limit") == (("0", "default"), ("auto", "default")):  # changed in 0.8.0
        del gone["drain.limit"]
    check(not gone, f"each setting is what it was (key: was, is): {gone}")


@stored_files
def defaults_are_the_same(_, release):
    old = settings(release.programs)
    check(old["port"] == (7310, "default"), f"the known port: {old['port']}")
    check_kept(old, settings(BIN))


@stored_files
def a_configuration_with_every_key_is_read_the_same(mesh, release):
    path = make_files(mesh, release)
    unset = set(settings(release.programs))
    for changes in [{}, CLUSTER_KEY] if release.is_at_least("0.5.0") else [{}]:
        add_later_keys(mesh, release, path, changes)
        old = settings(release.programs, "-c", path)
        check_kept(old, settings(BIN, "-c", path))
        unset -= {key for key, (_, origin) in old.items() if origin == "file"}
        for programs in (release.programs, BIN):
            done = subprocess.run([os.path.join(programs, "weftd"), "-c", path, "--check-config"],
                                  capture_output=True, text=True, check=False)
            check(done.returncode == 0, f"{programs}: it is good: {done.stderr}")
    check(not unset, f"the file sets every key, but not {unset}")


async def roles_of_ada(node, **keys):
    """Logs in with the hash that the release has made, however long the node takes to verify it."""
    async with weft.Client(node.clients, principal="ada", credentials=PASSWORD, timeout=LIMIT_S,
                           connect_timeout=LIMIT_S, **keys) as client:
        return (await client.get_session(client.session, keys="$Roles")).properties["$Roles"]


@stored_files
def old_files_let_old_and_new_in(mesh, release):
    """A node of each kind runs on them in one encrypted mesh. Clients of both come in by a key, or
    by a password."""
    path = make_files(mesh, release)
    # Only what must differ on one machine, or what the tests read, is set anew.
    words = ["-c", path, "--host", "127.0.0.1", "--set", "log.json=false", "--set", "random_seed=0"]
    key = [os.path.join(mesh.folder, "own", name + ".key_secret") for name in ("a", "b")]
    # The seeds in the file are nobody's that this test started: a has none.
    a = start(mesh, release, "new", "a", *words, "--key", key[0], "--set", "seeds=")
    b = start(mesh, release, "old", "b", *words, "--key", key[1], seeds=[a])
    mesh.wait_ready(a, b)
    peers = os.path.join(mesh.folder, "peers")
    ana, app = (os.path.join(mesh.folder, "own", name + ".key_secret") for name in ("ana", "app"))
    user = ["--user", "bob", "--password-file", os.path.join(mesh.folder, "password")]
    for node in (a, b):
        roles = asyncio.run(roles_of_ada(node, key_file=app, server_keys=peers))
        check('"desk"' in roles, f"ada comes in as desk: {roles}")
        for programs in (release.programs, BIN):
            def ask(*words, node=node, programs=programs):
                line = [os.path.join(programs, "weftctl"), "-s", node.clients, "--server-key",
                        peers, "-t", f"{LIMIT_S}s", "-o", "json", *words]
                done = subprocess.run(line, capture_output=True, text=True, timeout=2 * LIMIT_S,
                                      check=False)
                return done.returncode, done.stdout + done.stderr
            for who in (["--key", ana], ["--key", app, *user]):
                code, said = ask(*who, "session", "ls", "--keys", "$Principal,$Roles")
                check(code == 0 and '\\"desk\\"' in said, f"{who} comes in as desk: {said}")
            code, said = ask("node", "ls")
            check(code != 0, f"without a key nobody does: {said}")
    names = [node["name"] for node in json.loads(ask("--key", ana, "node", "ls")[1])["nodes"]]
    check(sorted(names) == ["a", "b"], f"both are members: {names}")


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, f"{node.name} stops cleanly")


@for_releases(since="0.2.0")
@stored_files
def the_shared_configuration_is_read(mesh, release):
    words = shared.words(mesh, "a")
    old = start(mesh, release, "old", "a", *words)
    mesh.wait_ready(old)
    run_ctl(release.programs, "-s", old.clients, "config", "push", "--force", "-",
            input="role * send_to_handler:x\n")
    version = shared.version(mesh, old)
    stop(old)
    new = start(mesh, release, "new", "a", *words)
    mesh.wait_ready(new)
    check(shared.version(mesh, new) == version, f"it has version {version}")
    shared.wait_rights(mesh, [new], {"x": True, "y": False})


def fill(ctl):
    """Makes topics of each type, a removed one, one that was appended to, rules and messages."""
    for words in (("bin", "AP8=", "--type", "binary", "--policy", "always"),
                  ("json", '{"n":12345678901234567890}', "--type", "json"), ("empty", ""),
                  ("int", "9007199254740993", "--type", "int64"), ("gone", "1"),
                  ("price", "4.20", "--type", "double"), ("text", 'two "lines"\nand ü')):
        ctl("topic", "set", *words)
    ctl("topic", "rm", "gone")
    ctl("topic", "append", "text", ", and more")
    ctl("topic", "keep", "chat/**", "--last", "5", "--age", "1d", "--authors")
    for text in ("one", "two"):
        ctl("topic", "publish", "chat/7", text)


def contents(ctl):
    """Topics and rules, the topics' versions, and the messages, as a weftctl prints them."""
    rows = map(json.loads, ctl("-o", "jsonl", "topic", "ls").splitlines())
    return (ctl("topic", "export"), {row["path"]: row["version"] for row in rows},
            ctl("-o", "jsonl", "topic", "history", "chat/7"))


@for_releases(since="0.3.0")
@stored_files
def the_topics_file_is_read_and_continued(mesh, release):
    path = os.path.join(mesh.folder, "topics")

    def open_file(kind):
        node = start(mesh, release, kind, "a", "--set", f"topics.file={path}")
        mesh.wait_ready(node)
        return node, functools.partial(run_ctl, release.programs, "-s", node.clients)

    def is_written(text):
        with open(path, "rb") as file:
            return text in file.read()

    node, ctl = open_file("old")
    fill(ctl)
    ctl("topic", "set", "last", "before the crash")
    before = contents(ctl)
    check(len(before[1]) == 7 and len(before[2].splitlines()) == 2, f"all is there: {before}")
    wait_until(lambda: is_written(b"before the crash"), "the old node has written all")
    node.kill()
    subprocess.run([os.path.join(BIN, "weftd"), "--verify", path], check=True)
    node, ctl = open_file("new")
    check(" warn topics" not in node.log(), "no part of the file counts as damaged")
    check(contents(ctl) == before, f"all is as it was: {before}, not {contents(ctl)}")
    ctl("topic", "publish", "chat/7", "three")
    after = contents(ctl)
    # A state file reveals the crash, and then the numbers of messages that may be lost are skipped.
    third = 10_000_003 if release.is_at_least("0.4.0") else 3
    check([json.loads(line)["number"] for line in after[2].splitlines()] == [1, 2, third],
          f"numbers continue: {after[2]}")
    stop(node)
    check(contents(open_file("new")[1]) == after, "old and new records survive a restart")


@for_releases(since="0.3.0")
@stored_files
def an_old_export_is_imported(mesh, release):
    old, new = (start(mesh, release, kind, "a") for kind in ("old", "new"))
    mesh.wait_ready(old, new)
    fill(functools.partial(run_ctl, release.programs, "-s", old.clients))
    export = run_ctl(release.programs, "-s", old.clients, "topic", "export")
    done = json.loads(run_ctl(BIN, "-s", new.clients, "-o", "json", "topic", "import", "-",
                              input=export))
    check(done["set"] == 7 and done["refused"] == 0, f"six topics and a rule are set: {done}")
    copy = run_ctl(release.programs, "-s", new.clients, "topic", "export")
    check(copy == export, f"the copy equals the original: {export}, not {copy}")


if __name__ == "__main__":
    run_with_releases([defaults_are_the_same, a_configuration_with_every_key_is_read_the_same,
                       old_files_let_old_and_new_in, the_shared_configuration_is_read,
                       the_topics_file_is_read_and_continued, an_old_export_is_imported])
