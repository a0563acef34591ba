"""_stored.py - a table of everything that a node persists, and the cluster that stores it.

    site = Site(mesh, "always", limit=16 * MIB)
    site.write(); site.stop(); site.verify("a")

Each row returns two functions: one writes its data, and the other looks for the data on a
restarted node. They can run in different processes, because compatibility/stored_kinds.py verifies
the files that releases have written. A new kind of persistent data gets a row in KINDS."""

import asyncio
import concurrent.futures
import ctypes
import dataclasses
import functools
import hashlib
import mmap
import os
import signal
import subprocess

import _mqtt
import _shared
from _mesh import BIN, Failed, Mesh, check, wait_until
from _mqtt_nodes import return_to
from _python import LIMIT_S, weft

KIB, MIB = 1 << 10, 1 << 20
MQTT_MARGIN = 8 * KIB + 64  # the largest packet is 8 KiB below the limit, and has a header
VALUE_MARGIN = 64  # the header of a native write, without its path

# By default, each copy of a large payload is mapped anew, and page faults take much of the time.
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
for parameter in (M_TRIM_THRESHOLD, 1024 * MIB), (M_MMAP_THRESHOLD, 32 * MIB), (M_ARENA_MAX, 1):
    ctypes.CDLL(None).mallopt(*parameter)


@dataclasses.dataclass
class Case:
    """One row at one size. Its name is the prefix of its paths and of its sessions' names."""

    site: "Site"
    name: str
    is_maximal: bool
    limit: int  # of a message with its header

    def pick(self, small, maximal):
        return maximal if self.is_maximal else small

    def noise(self, size):
        return noise(self.name, size, self.site.period or size)

    def payload(self, overhead=MQTT_MARGIN):
        return self.noise(self.pick(10, self.limit - overhead))

    def park(self, node, options=1):
        """Leaves an offline session that subscribes to the case's name."""
        device = _mqtt.connect(node, self.name, persistent=True)
        device.subscribe(self.name, options)
        device.disconnect()


@functools.cache
def noise(name, size, period):
    """Returns bytes in which a misplaced piece shows. 0xFF keeps them from being text."""
    return (b"\xff" + hashlib.shake_128(name.encode()).digest(period) * -(-size // period))[:size]


def call(node, action, **options):
    async def run():
        async with weft.Client(node.clients, timeout=LIMIT_S, queue_bytes=64 * MIB,
                               **options) as client:
            return await action(client)
    return asyncio.run(run())


def check_same(got, expected):
    """Compares lists whose items are too large to print."""
    check(len(got) == len(expected), f"{len(expected)} items, not {len(got)}")
    for index, (item, wanted) in enumerate(zip(got, expected)):
        if item != wanted:
            raise Failed(f"item {index} is {wanted!r:.300}, not {item!r:.300}")


def check_inbox(device, payloads):
    """Requires exactly these queued payloads, and returns their messages."""
    found = _mqtt.remaining_messages(device, device)
    device.disconnect()
    check_same([got.payload for got in found], payloads)
    return found


# ---- the topics file and the shared configuration ----

def value(case):
    path = case.pick(case.name, (case.name + ("/" + "p" * 255) * 4)[:KIB])
    data = case.payload(len(path) + VALUE_MARGIN)
    notes, ttl_s = case.site.notes, case.site.ttl_s

    def write():
        version = call(case.site.node, lambda client: client.set(path, data, ttl=ttl_s))
        notes[case.name] = [version.term, version.instance, version.n]

    def verify(node):
        rows = call(node, lambda client: client.fetch(path))
        check_same([(row.version, row.value) for row in rows],
                   [(weft.Version(*notes[case.name]), data)])
        check(0 < rows[0].ttl <= ttl_s, f"the TTL runs: {rows[0].ttl}")
    return write, verify


def appended_and_removed_values(case):
    piece = case.noise(case.pick(10, MIB // 4 - KIB))

    async def fill(client):
        for _ in range(4):
            await client.append(f"{case.name}/appended", piece)
        await client.set(f"{case.name}/removed", piece)
        await client.remove(f"{case.name}/removed")

    def write():
        call(case.site.node, fill)

    def verify(node):
        rows = call(node, lambda client: client.fetch(f"{case.name}/**"))
        check_same([row.value for row in rows], [piece * 4])
    return write, verify


def write_with_receipt(case):
    """Every reader of the file must accept the receipt. http/idempotency.py tests its effect."""
    def write():
        call(case.site.node, lambda client: client.append(case.name, b"\xff"), retry=True)

    def verify(node):
        rows = call(node, lambda client: client.fetch(case.name))
        check_same([row.value for row in rows], [b"\xff"])
    return write, verify


def amended_history(case):
    data = case.payload(len(case.name) + VALUE_MARGIN)

    async def fill(client):
        await client.keep(case.name, last=3, authors=True)
        await client.publish(case.name, "trimmed")
        await client.publish(case.name, data, author="ada")
        await client.replace(case.name, await client.publish(case.name, "draft"), "final")
        await client.erase(case.name, await client.publish(case.name, "secret"))

    def write():
        call(case.site.node, fill)

    def verify(node):
        entries = call(node, lambda client: client.history(case.name))
        check_same([(entry.number, entry.principal, entry.value) for entry in entries],
                   [(2, "ada", data), (3, "", "final")])
        rules = {rule.selector: rule.last for rule in call(node, weft.Client.rules)}
        check(rules.get(case.name) == 3, f"the rule is kept: {rules}")
    return write, verify


def long_history(case):
    count = case.pick(2, 10_000)

    async def fill(client):
        await client.keep(case.name, last=count)
        for first in range(0, count, 1000):
            await asyncio.gather(*(client.publish(case.name, number)
                                   for number in range(first, count)[:1000]))

    def write():
        call(case.site.node, fill)

    def verify(node):
        entries = call(node, lambda client: client.history(case.name, limit=0))
        check_same([entry.value for entry in entries], range(count))
    return write, verify


def retained_message(case):
    headers = [("unit", "u" * case.pick(1, 3 * KIB - 64))]
    data = case.payload(MQTT_MARGIN + 3 * KIB)

    def write():
        case.site.writer.publish(case.name, data, 2, retain=True, user=headers)

    def verify(node):
        reader = _mqtt.connect(node)
        reader.subscribe(case.name, 2)
        got, = check_inbox(reader, [data])
        check(got.retain and got.qos == 2 and got.properties["user"] == headers, f"{got!r:.300}")
    return write, verify


def grants(case):
    granted = {"channel": [f"{number:025}" for number in range(case.pick(1, 10_000))]}
    record = weft.GrantRecord(case.name, 7, granted)

    def is_confirmed():
        """A grant write waits only 3 s for the disk, and its caller must then repeat it."""
        try:
            return call(case.site.node, lambda client: client.set_grants([record])).applied == 1
        except weft.Error as why:
            check(why.may_have_run, f"the record is accepted: {why}")
            return False

    def write():
        wait_until(is_confirmed, "the record is confirmed")

    def verify(node):
        check_same(call(node, lambda client: client.grants(case.name)).records, [record])
    return write, verify


def shared_configuration(case):
    """A cluster has one document, so each size adds its lines to those before."""
    mesh = case.site.mesh
    case.site.document += f"role {case.name} read:prices/**\n"
    while case.is_maximal and len(case.site.document) <= 256 * KIB - 100:
        case.site.document += f"# {len(case.site.document):097}\n"
    document = case.site.document

    def write():
        _shared.push(mesh, case.site.node, document)

    def verify(node):
        check(case.site.document in _shared.pull(mesh, node), "the document is complete")
    return write, verify


# ---- the sessions file ----

def subscriptions(case):
    """At the limit, the session's record is larger than a message of 1 MiB."""
    filters = [f"{case.name}/{number}/".ljust(104, "f") for number in range(case.pick(2, 9_999))]

    def write():
        device = _mqtt.connect(case.site.node, case.name, persistent=True)
        for first in range(0, len(filters), 1000):
            codes = device.try_subscribe([(each, 2) for each in filters[first:first + 1000]],
                                         subscription_id=7)
            check(set(codes) == {2}, f"the subscriptions are granted: {set(codes)}")
        device.disconnect()

    def verify(node):
        device = return_to(node, case.name)
        device.publish(filters[-1], b"new", 2)
        for first in range(0, len(filters), 1000):
            check(set(device.unsubscribe(*filters[first:first + 1000])) == {0}, "each one exists")
        got, = check_inbox(device, [b"new"])
        check(got.qos == 2 and got.properties["subscription_id"] == [7], f"with its options: {got}")
    return write, verify


def inbox(case, level):
    headers = [("unit", "u" * case.pick(1, 32 * KIB - 128))]
    payloads = [b"before", case.payload(MQTT_MARGIN + 32 * KIB), b"after"]

    def write():
        case.park(case.site.node, level)
        for payload in payloads:
            case.site.writer.publish(case.name, payload, level, user=headers,
                                     message_expiry=case.site.ttl_s)

    def verify(node):
        for got in check_inbox(return_to(node, case.name), payloads):
            check(got.qos == level and got.properties["user"] == headers and
                  0 < got.properties["message_expiry"] <= case.site.ttl_s, f"{got!r:.300}")
    return write, verify


def inbox_at_level_1(case):
    return inbox(case, 1)


def inbox_at_level_2(case):
    return inbox(case, 2)


def full_inbox(case):
    payloads = [b"%d" % number for number in range(case.pick(2, 10_000))]

    def write():
        case.park(case.site.node)
        case.site.writer.publish_many([(case.name, payload) for payload in payloads])

    def verify(node):
        device = return_to(node, case.name)
        check_same([device.message().payload for _ in payloads], payloads)
        check_inbox(device, [])
    return write, verify


def unreleased_messages(case):
    """A publisher that repeats level 2 messages before PUBREL causes no duplicates."""
    ids = range(1, case.pick(1, 1024) + 1)

    def send(publisher, **options):
        publisher.send(b"".join(_mqtt.publish_packet(_mqtt.V5, case.name, b"%d" % id, 2, id,
                                                     **options) for id in ids))
        check(all(publisher.expect(_mqtt.PUBREC, id).code < 0x80 for id in ids), "all are accepted")
        publisher.disconnect()

    def write():
        case.park(case.site.node, 2)
        send(_mqtt.connect(case.site.node, f"{case.name}-publisher", persistent=True))

    def verify(node):
        send(return_to(node, f"{case.name}-publisher"), dup=True)
        check_inbox(return_to(node, case.name), [b"%d" % id for id in ids])
    return write, verify


def will(case):
    """Its delay outlasts the test, so only the end of the restored session can publish it."""
    data = case.noise(case.pick(10, 32 * KIB))
    headers = [("cause", "c" * case.pick(1, 7 * KIB))]
    connected = []

    def write():
        connected.append(_mqtt.connect(case.site.node, case.name, persistent=True, will=_mqtt.Will(
            case.name, data, properties={"user": headers, "will_delay": 1800})))

    def verify(node):
        for device in connected:
            device.close()
        witness = _mqtt.connect(node)
        witness.subscribe(case.name)
        _mqtt.connect(node, case.name).disconnect()
        got = witness.message()
        check_same([(got.payload, got.properties["user"])], [(data, headers)])
    return write, verify


def controller_changes(case):
    properties = {f"{number}".ljust(case.pick(1, 128), "k"): "v" * case.pick(1, 4 * KIB)
                  for number in range(case.pick(1, 128))}
    roles = [f"role{number}" for number in range(case.pick(1, 31))]

    async def find(client):
        rows = (await client.list_sessions(f"$Name is '{case.name}'")).rows
        check(len(rows) == 1, f"the session exists: {rows}")
        return await client.get_session(rows[0].id, keys="$Roles,*U")

    async def fill(client):
        session = (await find(client)).id
        await client.set_properties(session, properties)
        await client.change_roles(session, add=roles, remove=["guest"])
        await client.set_conflated(session, False)

    def write():
        case.park(case.site.node)
        call(case.site.node, fill)

    def verify(node):
        device = return_to(node, case.name)  # this login would grant the role `guest` again
        row = call(node, find)
        device.disconnect()
        found = row.properties.pop("$Roles").replace('"', "").split(",")
        check_same(sorted(found), sorted(roles))
        check_same([row.properties, row.is_conflated], [properties, False])
    return write, verify


def closed_session(case):
    """It leaves a tombstone with the reason. The unit tests show what that prevents."""
    async def close(client):
        row, = (await client.list_sessions(f"$Name is '{case.name}'")).rows
        await client.close_sessions(row.id, "r" * case.pick(1, 128))

    def write():
        case.park(case.site.node)
        call(case.site.node, close)

    def verify(node):
        rows = call(node, lambda client: client.list_sessions(f"$Name is '{case.name}'")).rows
        check(not rows, f"the session stays closed: {rows}")
    return write, verify


def replica(case):
    data = case.payload()

    def write():
        case.park(case.site.peer)
        case.site.writer.publish(case.name, data)

    def verify(node):
        check_inbox(return_to(node, case.name), [data])
    return write, verify


def hint(case):
    """Site.lose_sessions has left the only copy of this session on a node that never returns."""
    site, data = case.site, case.payload()

    def write():
        before = site.mesh.counters(site.node)["hints"]
        site.writer.publish(case.name, data)
        check(site.mesh.counters(site.node)["hints"] == before + 1, "the message becomes a hint")

    def verify(node):
        device = _mqtt.connect(node, case.name, persistent=True)
        if not site.is_past_hint_window:
            wait_until(lambda: device.ping() or device.messages, "the hint is delivered")
        check_inbox(device, [] if site.is_past_hint_window else [data])
    return write, verify


# Each kind, and whether messages.max_bytes is what limits its size.
KINDS = {
    value: True, appended_and_removed_values: False, amended_history: True, long_history: False,
    retained_message: True, grants: False, shared_configuration: False, subscriptions: False,
    inbox_at_level_1: True, inbox_at_level_2: True, full_inbox: False, unreleased_messages: False,
    will: False, controller_changes: False, closed_session: False, replica: True, hint: True,
    write_with_receipt: False,
}


class Site:
    """The node `a`, whose files are tested, and a peer whose sessions it replicates.

    limit: messages.max_bytes. Every kind is stored small. With the default limit, every kind is
    also stored at its maximum; with a higher one, those that the limit affects."""

    ttl_s = 3600  # of values and queued messages
    period = 0  # after which payloads repeat; 0: never
    is_past_hint_window = False

    def __init__(self, mesh, fsync, limit, *settings, programs=BIN, folder=None):
        self.mesh, self.limit, self.document, self.folder = mesh, limit, "", folder or mesh.folder
        self.notes = {}  # what a row has learned while writing, as JSON
        self.settings = [f"topics.fsync={fsync}", f"messages.max_bytes={limit}", "topics.wait=1s",
                         'permissions={"*": ["*"]}', "auth.anonymous_roles=guest",
                         "sessions.will_grace=0"]
        self.syncs_always, self.backup = fsync == "always", self.path("cluster", "backup")
        self.own_settings, self.programs = settings, programs
        self.node = self.peer = self.writer = None

    def path(self, name, suffix="topics"):
        return os.path.join(self.folder, f"{name}.{suffix}")

    def files(self, name):
        return _mqtt.settings(f"topics.file={self.path(name)}",
                              f"shared.file={self.path(name, 'shared')}")

    def start(self, name, *settings, **options):
        return _mqtt.start(self.mesh, name, *self.files(name),
                           *_mqtt.settings(*self.settings, *settings), **options)

    @functools.cached_property
    def rows(self):
        """Each kind at each size, with its case and its two functions."""
        cases = [(kind, Case(self, f"{kind.__name__}-{size}", size == "maximal", self.limit))
                 for size in ("small", "maximal") for kind, has_payload in KINDS.items()
                 if size == "small" or has_payload or self.limit == MIB]
        return [(kind, case, *kind(case)) for kind, case in cases]

    def write_kinds(self, *kinds):
        for kind, _, write, _ in self.rows:
            if kind in kinds:
                write()

    def write(self):
        self.lose_sessions([case for kind, case, *_ in self.rows if kind is hint])
        self.node = self.start("a", "copies.number=0", *self.own_settings, programs=self.programs)
        self.mesh.wait_ready(self.node)
        self.writer = _mqtt.connect(self.node)
        # The peer joins late, because a topic write gives up on a peer that takes seconds to sync
        # a large value. Hints come last, because a node keeps none during its first 10 s.
        self.write_kinds(*KINDS.keys() - {replica, hint})
        self.peer = self.start("peer", seeds=[self.node], programs=self.programs)
        self.mesh.wait_agreed(self.node, self.peer)
        self.write_kinds(replica)
        self.write_kinds(hint)

    def lose_sessions(self, cases):
        """Leaves the subscriptions of a lost node's sessions in the file of `a`. Only if its next
        run reads them does it keep hints for these sessions."""
        node = self.start("a", "copies.number=0", programs=self.programs)
        lost = self.start("lost", "copies.number=0", seeds=[node], programs=self.programs)
        self.mesh.wait_ready(node, lost)
        for case in cases:
            case.park(lost)
        self.mesh.wait_agreed(node, lost)
        stop(lost)
        stop(node)

    def stop(self):
        """The peer goes first, or it would take over the sessions."""
        self.peer.kill()
        stop(self.node)

    def kill(self):
        self.node.kill()
        self.peer.kill()

    def touch(self, marker):
        """Writes the text into both files: as a value, and as the name of a session."""
        device = _mqtt.connect(self.node, marker, persistent=True)
        device.publish("marker", marker.encode(), retain=True)
        device.disconnect()

    def wait_written(self):
        """Waits until a round of writes that began after this call has ended. The round with the
        first marker may have further blocks, but the second marker is in a later one."""
        if self.syncs_always:
            return  # everything that was acknowledged is on the disk
        for marker in ("first marker", "second marker"):
            self.touch(marker)
            for suffix in ("topics", "topics.sessions"):
                wait_until(lambda: has_bytes(self.path("a", suffix), marker), "it is written")

    def verify(self, *names, programs=BIN):
        """Starts a separate node on the files of each name, and reports all that they lack."""
        failures = []
        for node in [self.start(name, programs=programs) for name in names]:
            self.mesh.wait_ready(node)
            for _, case, _, verify in self.rows:
                try:
                    verify(node)
                except (Failed, weft.Error) as why:
                    failures.append(f"{case.name} on {node.node_name}: {why}")
            check("-damaged" not in node.log(), "no file counts as damaged")
        check(not failures, "; ".join(failures))

    def back_up_cluster(self):
        run_program(self.programs, "weftctl", "-s", self.node.clients, "-t", "30s", "cluster",
                    "backup", self.backup, "--nodes", "2")

    def back_up_node(self):
        run_program(self.programs, "weftd", *self.files("a"), "--backup", self.backup)

    def restore(self, name, *words, programs=BIN):
        run_program(programs, "weftd", *self.files(name), "--restore", self.backup, *words)

    def formats(self):
        """Returns those of the topics file, the sessions file and the backup."""
        paths = self.path("a"), self.path("a", "topics.sessions"), self.backup
        return [format_of(path) for path in paths]


def side_by_side(scenarios):
    """Runs each scenario(mesh) of a dict in a thread, because each waits 15 s for its nodes."""
    def run(name):
        try:
            with Mesh() as mesh:
                scenarios[name](mesh)
        except (Failed, weft.Error) as why:
            return f"{name}: {why}"
        return None

    with concurrent.futures.ThreadPoolExecutor(len(scenarios)) as pool:
        failures = [each for each in pool.map(run, scenarios) if each]
    check(not failures, failures)


def run_program(programs, name, *words):
    done = subprocess.run([os.path.join(programs, name), *words], capture_output=True, text=True,
                          timeout=2 * LIMIT_S, check=False)
    check(done.returncode == 0, f"{name} {words}: {done.stderr}")


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, f"{node.name} stops cleanly")


def format_of(path):
    with open(path, "rb") as file:
        return file.read(8).decode()


def has_bytes(path, text):
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
        return content.rfind(text.encode()) >= 0
