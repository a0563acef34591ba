"""A node advertises an address of a family on which it listens, or warns that it does not."""

import os
import re
import signal
import socket
import subprocess
import sys

import _partitions
from _machines import HOSTS_BYTES, Machines
from _mesh import check, run_tests

OPEN = ("--insecure", "--set", "auth.anonymous_roles=admin",
        "--set", 'permissions={"admin": ["*"]}')
WARNING = r" warn config .*advertise is .* host "


def start(mesh, name, host, *words, **options):
    node = mesh.start(name, *OPEN, "--host", host, *words, **options)
    node.advertised = re.search(r" listening clients=(\S+):\d+", node.log())[1]
    return node


def has_warned(node):
    """Ends the node first, because it logs its warnings after it has begun to listen."""
    node.signal(signal.SIGINT)
    node.wait_exit()
    return re.search(WARNING, node.log()) is not None


def a_name_stands_for_an_address_on_which_the_node_listens(mesh):
    Machines(mesh)
    names = "::1 both.test\n127.0.0.1 both.test\n::1 six.test\n"
    os.pwrite(Machines.hosts, names.ljust(HOSTS_BYTES, "\n").encode(), 0)
    a = start(mesh, "a", "0.0.0.0", "--advertise", "both.test")
    b = start(mesh, "b", "::1", "--advertise", "both.test", seeds=[f"tcp://{a.gossip}"])
    check((a.advertised, b.advertised) == ("127.0.0.1", "[::1]"), a.log() + b.log())
    mesh.wait_agreed(a, b)
    with socket.socket(socket.AF_INET6) as probe:
        check(probe.connect_ex(("::1", a.port("clients"))) != 0, "0.0.0.0 opens no IPv6 port")
    check(not has_warned(a) and not has_warned(b), a.log() + b.log())
    c = start(mesh, "c", "0.0.0.0", "--advertise", "six.test")
    check(c.advertised == "[::1]" and has_warned(c), c.log())


def a_literal_of_another_family_is_kept_with_a_warning(mesh):
    for number, (host, advertise, must_warn) in enumerate((
            ("0.0.0.0", "[::1]", True), ("::1", "127.0.0.1", True), ("::", "127.0.0.1", False),
            ("0.0.0.0", "[::ffff:127.0.0.1]", False), ("0.0.0.0", "127.0.0.9", False))):
        node = start(mesh, f"n{number}", host, "--advertise", f"{advertise}:17310")
        check(node.advertised == advertise and has_warned(node) == must_warn, node.log())


def a_literal_that_begins_with_colons_needs_no_brackets(mesh):
    for number, advertise in enumerate(("::1", "::2")):
        node = start(mesh, f"n{number}", "::", "--advertise", advertise)
        check(node.advertised == f"[{advertise}]", node.log())
        node.kill()


def all_interfaces_stand_for_an_address_that_the_machine_has(mesh):
    def ip(line):
        subprocess.run(["ip", *line.split()], check=True)

    Machines(mesh)
    ip("address add 192.0.2.7/32 dev void")
    check(start(mesh, "a", "::").advertised == "192.0.2.7", ":: falls back to IPv4")
    ip("address del 192.0.2.7/32 dev void")
    ip("address add 2001:db8::7/128 dev void nodad")
    start(mesh, "b", "0.0.0.0").wait_log(r" warn config .*only IPv6 .* advertises 127.0.0.1; set ")
    check(start(mesh, "c", "::").advertised == "[2001:db8::7]", "the advice works")


_partitions.enter_own_network()
try:
    socket.create_server(("::1", 0), family=socket.AF_INET6).close()
except OSError:
    print("SKIPPED: no IPv6 here")
    sys.exit(77)
run_tests([a_name_stands_for_an_address_on_which_the_node_listens,
           a_literal_of_another_family_is_kept_with_a_warning,
           a_literal_that_begins_with_colons_needs_no_brackets,
           all_interfaces_stand_for_an_address_that_the_machine_has])
