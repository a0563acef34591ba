"""Checks which files include which, on the text of the sources.

proto depends only on ISO C; mesh on ISO C, proto, two headers of common and (in one file) PCRE2.
The daemon sees only the core's interface. Inside mesh, a directory includes only those below it.
mesh/durable sees mesh/emit through mesh/emit/api, and uses only the modules that are listed there.
Includes start at the repository root, cycles are refused, and a source begins with its own header.
"""

import pathlib
import re
from typing import Iterator

from common import PUBLIC_HEADERS, ROOMS, Finding, code_only, line_of, main, read, sources

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', re.MULTILINE)

ISO_C = {f"{name}.h" for name in (
    "float inttypes iso646 limits stdalign stdarg stdbool stddef stdint stdlib stdnoreturn "
    "string").split()}

# Inside the mesh: what each room may use beside itself and proto.
MESH_ROOMS = {
    "base": set(),
    "queue": {"base"},
    "node": {"base", "queue"},
    "replication": {"base", "queue", "node"},
    "filter": {"base"},
    "membership": {"base", "queue", "node"},
    "directory": {"base", "queue", "node", "replication"},
    "sessions": {"base", "queue", "node", "filter"},
    "topics": {"base", "queue", "node", "replication", "sessions"},
    "service_base": {"base", "queue", "node", "filter", "sessions", "directory", "topics"},
    "shared_config": {"base", "queue", "node", "filter", "sessions", "membership"},
}
for service, used in {"requests": set(), "commands": {"requests", "failover", "durable", "emit"},
                      "events": set(), "presence": set(), "auth": {"requests", "durable"},
                      "failover": {"emit"}, "grants": set(), "emit": set(),
                      "durable": {"emit"}}.items():
    MESH_ROOMS[service] = MESH_ROOMS["service_base"] | {"service_base"} | used
DOOR = "mesh/mesh.h"
EMIT_API = "mesh/emit/api/"  # what mesh/emit offers to mesh/durable
DECLARED = re.compile(r"^(?!typedef)\w[^;{(\n]*?\b(\w+)\(", re.MULTILINE)
PATTERNS = "mesh/filter/regex.c"  # the one file that knows PCRE2
PURE_COMMON = ("common/list.h", "common/loglinear.h")  # ISO C only, so the core may use them
KEY_FILES = ("common/keyfile.h", "common/keystore.h", "common/text_file.h")  # linked into libweft
FRAMES = "client/lib/net/websocket_frames.h"  # for what measures servers of others
TLS = "client/lib/net/tls.h"  # likewise
CLUSTER = "client/lib/cluster.h"  # no public call lists the addresses that nodes advertise
SODIUM = ("client/ctl/cmd_key.c", "client/ctl/values.c")  # weftctl: password hashes, base64
STANDSTILL = "daemon/base/stall.h"  # for weftsim too: its processes stop as the daemon does
# For weftctl too: it judges filters without a node.
FILTER = ("mesh/filter/filter.h", "mesh/filter/advice.h")
BACKUP = "daemon/storage/backup_file.h"  # for weftctl too: both write backups
# For weftctl, the daemon and weftsim too: all read the shared configuration with the same code.
SHARED = tuple(f"mesh/shared_config/shared_{name}.h" for name in ("acl", "text", "versions"))
# For the daemon's JWT code too: weftd --check-token reads a login as the core does, without a node.
TOKENS = ("mesh/sessions/auth_chain.h", "mesh/sessions/claims.h")
# For the daemon's configuration too: it warns of settings by the core's own formula.
SUSPICION = "mesh/membership/suspicion.h"
# The simulator's files that read a core's private state: to narrow waivers, and to print it.
CORE_READERS = ("tests/sim/checkers/devices/inspect.c", "tests/sim/checkers/devices/name_trace.c")

PROGRAM_HEADERS_REFUSED = {
    "proto": None,  # ISO C only
    "mesh": None,
    "common": ("czmq.h", "pcre2.h", "libsmartcols/", "argp.h"),
    "daemon": ("weft.h", "pcre2.h", "libsmartcols/"),
    "client": ("czmq.h", "pcre2.h", "sodium.h", "cjson/", "cJSON.h", "libsmartcols/", "argp.h"),
    "client/ctl": ("czmq.h", "pcre2.h", "sodium.h", "zmq.h"),
    "client/hooks": ("czmq.h", "pcre2.h", "libsmartcols/", "zmq.h"),
    "bench": ("czmq.h", "pcre2.h", "sodium.h", "libsmartcols/"),
}


def room_of(path):
    """proto, daemon, client, client/ctl, bench, ..; inside the mesh: mesh or mesh/ROOM."""
    parts = path.split("/")
    if path.startswith("mesh/loop/"):  # the top layer, together with mesh/mesh.c
        return "mesh"
    if parts[0] in ("mesh", "client", "tests") and len(parts) > 2 and parts[1] != "lib":
        return "/".join(parts[:2])
    return parts[0]


def is_vocabulary(root, path):
    """The words of the door (config, counters, orders): headers in mesh/ itself, the door apart,
    that stand on proto and on each other only. Every room and the daemon may speak them."""
    if not re.fullmatch(r"mesh/\w+\.h", path) or path == DOOR:
        return False
    targets = [target for kind, target in INCLUDE.findall(read(root, path)) if kind == '"']
    return all(target.startswith("proto/") or (target != path and (root / target).exists()
                                               and is_vocabulary(root, target))
               for target in targets)


def is_door(root, path):
    return path == DOOR or is_vocabulary(root, path)


def system_refused(path, header):
    room = room_of(path)
    if room == "proto" or room.startswith("mesh"):
        if header == "pcre2.h" and path == PATTERNS:
            return None
        if header == "stdlib.h" and room != "mesh/base":
            return "<stdlib.h> is for mesh/base: memory and abort() come from there"
        if header == "stdio.h" and path == "mesh/base/require.c":
            return None  # it says why the process stops
        return None if header in ISO_C else f"<{header}> is not among the pure headers of ISO C"
    if header == "sodium.h" and path in SODIUM:
        return None
    for refused in PROGRAM_HEADERS_REFUSED.get(room, ()):
        if header.startswith(refused):
            return f"<{header}> is not for {room}"
    return None


def mesh_refused(root, room, target):
    """The reason why a file of mesh/ROOM may not include the target, a file of the mesh."""
    own = room.split("/")[1]
    if is_vocabulary(root, target):
        return None
    if room_of(target) == "mesh":
        return f"mesh/{own} may not include {target}: that points up"
    used = room_of(target).split("/")[1]
    if own == "durable" and used == "emit" and not target.startswith(EMIT_API):
        return f"mesh/durable may include mesh/emit only through {EMIT_API}"
    if own == "emit" and target.startswith(EMIT_API):
        return f"mesh/emit may not include {target}: that is for mesh/durable"
    if used == own or used in MESH_ROOMS.get(own, set()):
        return None
    return f"mesh/{own} may not include mesh/{used}"


def ours_refused(root, path, target):
    """The reason why path may not include the target, both of this repository; or None."""
    room, top = room_of(path), target.split("/")[0]
    if room == "proto":
        allowed = top == "proto"
    elif room == "common":
        allowed = top in ("proto", "common")
    elif room.startswith("mesh") and target in PURE_COMMON:
        allowed = True
    elif room == "mesh":
        allowed = top in ("proto", "mesh")
    elif room.startswith("mesh/"):
        if top == "mesh":
            return mesh_refused(root, room, target)
        allowed = top == "proto"
    elif room == "daemon":
        allowed = (top in ("proto", "common", "daemon") or is_door(root, target)
                   or target in SHARED or (path.startswith("daemon/auth/jwt") and target in TOKENS)
                   or (path == "daemon/config/config_gossip.c" and target == SUSPICION))
    elif room == "client":
        allowed = (top == "proto" or room_of(target) == "client"
                   or target in (*KEY_FILES, "common/array.h", "common/list.h"))
    elif room == "client/ctl":
        allowed = (top in ("proto", "common") or room_of(target) in ("client", room)
                   or target in (*FILTER, BACKUP, *SHARED))
    elif room == "client/hooks":
        allowed = top in ("proto", "common") or room_of(target) == room or target in PUBLIC_HEADERS
    elif room == "bench":
        allowed = (top in ("bench", "common") or target in PUBLIC_HEADERS or
                   target in (TLS, CLUSTER) or
                   (path.startswith("bench/peers/") and target == FRAMES))
    elif room == "examples":
        allowed = False
    elif room == "tests/sim":
        allowed = (top == "proto" or is_door(root, target)
                   or room_of(target) in ("tests/sim", "mesh/base", "mesh/node")
                   or target in (STANDSTILL, "daemon/mqtt/mqtt_session.h", *SHARED, *PURE_COMMON)
                   or (path in CORE_READERS and top == "mesh")
                   or (path == "tests/sim/simulator/core.c"  # nodes that are membership alone
                       and target in ("mesh/membership/membership.h",
                                      "mesh/membership/descriptors.h",
                                      "mesh/queue/scheduler.h")))
    else:
        allowed = True
    return None if allowed else f"{room} may not include {target}"


def own_header_first(root, path, first):
    header = path[:-2] + ".h"
    if path.endswith(".c") and (root / header).exists() and first != header:
        return Finding(path, 1, f'the first include must be its own header, "{header}"')
    return None


def check_file(root, path, graph):
    text = read(root, path)
    first = None
    for match in INCLUDE.finditer(text):
        line = text.count("\n", 0, match.start()) + 1
        is_system, target = match.group(1) == "<", match.group(2)
        first = first or target
        if is_system:
            reason = system_refused(path, target)
        elif target == "weft_commit.h" and path == "tests/sim/main.c":
            continue  # made by the build: the commit that a replay line names
        elif f"client/{target}" in PUBLIC_HEADERS and path in PUBLIC_HEADERS:
            continue  # all are installed: they find each other where they lie
        elif target == "common.h" and path.startswith("examples/dispatch/"):
            continue  # users copy this folder, and build it outside the repository
        elif target.split("/")[0] not in ROOMS or "/" not in target:
            reason = f'"{target}" is not rooted at the top of the repository'
        elif ".." in target or not (root / target).exists():
            reason = f'"{target}" does not exist'
        else:
            graph.setdefault(path, []).append((target, line))
            reason = ours_refused(root, path, target)
        if reason:
            yield Finding(path, line, reason)
    finding = own_header_first(root, path, first)
    if finding:
        yield finding


def circles(graph):
    """Each header that includes itself over others, once."""
    done, trail = set(), []

    def visit(path):
        if path in trail:
            circle = trail[trail.index(path):] + [path]
            yield Finding(trail[-1], 1, "includes in a circle: " + " -> ".join(circle))
        elif path not in done:
            trail.append(path)
            for target, _ in graph.get(path, ()):
                yield from visit(target)
            trail.pop()
            done.add(path)

    for path in sorted(graph):
        yield from visit(path)


def unoffered_uses(root: pathlib.Path,
                   graph: dict[str, list[tuple[str, int]]]) -> Iterator[Finding]:
    """Finds the functions of mesh/emit that mesh/durable reaches only through nested includes."""
    offered = {target for path, targets in graph.items() if path.startswith(EMIT_API)
               for target, _ in targets}
    private = {name: path for path in sources(root, "mesh")
               if path.startswith("mesh/emit/") and path.endswith(".h") and path not in offered
               for name in DECLARED.findall(code_only(read(root, path)))}
    for path in sources(root, "mesh"):
        code = code_only(read(root, path)) if path.startswith("mesh/durable/") else ""
        for word in re.finditer(r"\w+", code):
            if word[0] in private:
                yield Finding(path, line_of(code, word.start()),
                              f"{word[0]} is in {private[word[0]]}, which {EMIT_API} does not list")


def check(root: pathlib.Path):
    graph = {}
    for path in sources(root):
        yield from check_file(root, path, graph)
    yield from circles(graph)
    yield from unoffered_uses(root, graph)


if __name__ == "__main__":
    main(check)
