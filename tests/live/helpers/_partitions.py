"""_partitions.py - nodes on separate loopback addresses, and partitions between them.

    enter_own_network()
    a, b = cluster(mesh, 2)
    cut([a], [b]); ...; heal()

A cut is a routing rule that discards packets, so established connections go silent. Clients connect
from 127.0.0.1 and are not affected."""

import os
import subprocess
import sys

from _cluster import Cluster
from _mesh import check

CLIENT_PORT, WEB_PORT = 7310, 8310
MARK = "WEFT_PARTITIONS"  # holds the id of the process that has the namespace
# The rule for local addresses comes first by default, which would bypass every cut.
SETUP = "ip link set lo up && ip rule add pref 100 lookup local && ip rule del pref 0"


def enter_own_network():
    """Executes this script again in a new network namespace, or ends it as skipped."""
    if os.environ.get(MARK) == str(os.getpid()):
        return
    inside = ["unshare", "-rn", "sh", "-c", f'{SETUP} && exec "$@"', "sh"]
    if subprocess.run([*inside, "true"], capture_output=True, check=False).returncode != 0:
        print("SKIPPED: no network namespaces with routing rules here")
        sys.exit(77)
    os.execvpe("unshare", [*inside, sys.executable, "-B", *sys.argv],
               {**os.environ, MARK: str(os.getpid())})


def require_own_network():
    check(os.environ.get(MARK) == str(os.getpid()), "enter_own_network() was called")


def change_rules(lines):
    require_own_network()
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def cut(side, other):
    change_rules(f"rule add pref 10 from {source.host} to {target.host} blackhole"
                 for a in side for b in other for source, target in ((a, b), (b, a)))


def heal():
    change_rules(["rule flush pref 10"])


def host_of(index):
    return f"127.0.0.{11 + index}"


def start(mesh, index, count, has_file=False, more=()):
    """Starts or restarts one of `count` nodes. All of them are its seeds. more: settings"""
    name, host = "abcdefgh"[index], host_of(index)
    settings = [f"host={host}", f"web.host={host}", f"web.port={WEB_PORT}", "web.api=true",
                "web.threads=1", *more]
    if has_file:
        settings.append(f"topics.file={os.path.join(mesh.folder, name)}.topics")
    node = mesh.start(name, "--web", *(word for each in settings for word in ("--set", each)),
                      port=CLIENT_PORT, seeds=[host_of(each) for each in range(count)])
    node.host, node.url = host, f"ws://{host}:{WEB_PORT}/weft"
    return node


def cluster(mesh, count, has_files=False, more=()):
    return Cluster(mesh, lambda index: start(mesh, index, count, has_files, more), count)
