"""_runtime.py - runs the commands of container specifications without a container engine.

Each host is a network namespace on a bridge, inside a namespace that reaches nothing else. Each
container has a read-only root with this machine's /usr and the programs under test, runs as user
7310 without capabilities, and resolves names from a shared hosts file."""

import os
import pathlib
import shlex
import subprocess
import sys

from _helm import BUILD
from _mesh import check

NETWORK, GATEWAY = "192.0.2.", "192.0.2.1"  # the test itself connects from the gateway
NETWORK_V6 = "2001:db8::"
MARK = "WEFT_CONTAINERS"  # holds the id of the process that has the namespace
SETUP = ("mount -t tmpfs run /run && ip link set lo up && ip link add hosts type bridge && "
         f"ip addr add {GATEWAY}/24 dev hosts && ip link set hosts up")


def enter_own_network():
    """Executes this script again in new namespaces, or ends it as skipped."""
    if os.environ.get(MARK) == str(os.getpid()):
        return
    inside = ["unshare", "-rnm", "sh", "-c", f'{SETUP} && exec "$@"', "sh"]
    if subprocess.run([*inside, "true"], capture_output=True, check=False).returncode != 0:
        print("SKIPPED: no network namespaces with bridges here")
        sys.exit(77)
    os.execvpe("unshare", [*inside, sys.executable, "-B", *sys.argv],
               {**os.environ, MARK: str(os.getpid())})


class Runtime:
    hosts = 1  # no address is used twice

    def __init__(self, mesh):
        check(os.environ.get(MARK) == str(os.getpid()), "enter_own_network() was called")
        self.mesh, self.folder = mesh, pathlib.Path(mesh.folder)
        self.names = self.folder / "hosts"
        self.names.touch()
        self.network = NETWORK

    def use_only_ipv6(self):
        """Gives later hosts an IPv6 address instead. Returns False if the kernel has no IPv6."""
        self.network = NETWORK_V6
        return subprocess.run(["ip", "addr", "replace", f"{NETWORK_V6}1/64", "dev", "hosts",
                               "nodad"], check=False).returncode == 0

    def add_host(self):
        """Creates a network namespace, which is named after its address. Returns the address."""
        Runtime.hosts += 1
        address, link = f"{self.network}{Runtime.hosts}", f"host{Runtime.hosts}"
        prefix = "24" if self.network == NETWORK else "64 nodad"
        subprocess.run(["sh", "-ec", f"""
            ip netns add {address}
            ip link add {link} type veth peer name eth0 netns {address}
            ip link set {link} master hosts up
            nsenter --net=/run/netns/{address} sh -ec '
                ip link set lo up; ip addr add {address}/{prefix} dev eth0; ip link set eth0 up'
            """], check=True)
        return address

    def publish(self, records):
        """Replaces the name service's (address, name) records."""
        self.names.write_text("".join(f"{address} {name}\n" for address, name in records))

    def run(self, name, address, command, environment, mounts, stdin=os.devnull,
            programs=BUILD / "bin"):
        """Starts a container. mounts: (source, target, is_read_only). stdin: a file."""
        root = self.folder / f"root-{len(self.mesh.processes)}"
        mounts = [(programs, "/opt/bin", True), (self.names, "/etc/hosts", True), *mounts]
        for source, target, _ in mounts:
            point = root / target.lstrip("/")
            point.parent.mkdir(parents=True, exist_ok=True)
            (point.mkdir if source.is_dir() else point.touch)()
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (root / "etc/host.conf").write_text("multi on\n")
        steps = [["hostname", f"host{address.removeprefix(self.network)}"],
                 ["mount", "--bind", "-o", "ro", root, root]]
        for entry in ("usr", "dev", "proc", "bin", "lib", "lib64"):
            system = pathlib.Path("/", entry)
            if system.is_symlink():
                (root / entry).symlink_to(os.readlink(system))
            elif system.exists():
                (root / entry).mkdir()
                steps.append(["mount", "--rbind", system, root / entry])
        steps += [["mount", "--bind", *(["-o", "ro"] if is_read_only else []), source,
                   root / target.lstrip("/")] for source, target, is_read_only in mounts]
        variables = {"PATH": "/opt/bin:/usr/bin:/bin", **environment}
        steps.append(["exec", "unshare", "--map-user=7310", "--map-group=7310", f"--root={root}",
                      "env", "-i", *(f"{key}={value}" for key, value in variables.items()),
                      *command])
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        script += f" <{shlex.quote(str(stdin))}"
        process = self.mesh.run(name, ["nsenter", f"--net=/run/netns/{address}", "unshare", "-mu",
                                       "sh", "-ec", script])
        process.address = address
        return process
