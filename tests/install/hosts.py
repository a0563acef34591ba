"""Follows the manual's setup of a secure cluster, and its procedures for cluster keys. Each host is
a network namespace, and the test takes the place of ssh and systemd."""

import json
import pathlib
import re
import shutil
import signal
import socket
import ssl

from _helm import CHART
from _load import Load
from _mesh import check, run_tests, wait_until
from _mqtt import BAD_LOGIN, Client, connect
from _pods import PATIENCE_S, Admin, fetch, run_shell
from _runtime import Runtime, enter_own_network

MANUAL = (CHART.parents[1] / "docs/operations/deployment.md").read_text()
COMMANDS = re.search(r"(weftctl init prod --hosts.*?\n)(for .*?done\n)(.*?)```", MANUAL, re.DOTALL)
SERVICE = re.search(r"ExecStart=/usr/bin/(.*)", (CHART.parent / "weftd.service").read_text())[1]
SSH = """
export TAR_OPTIONS=--no-same-owner
systemctl() { :; }
ssh() { etc=etc-${1#root@}; mkdir $etc; eval "$(echo "$2" | sed "s|/etc/weft|$etc|")"; }
"""


class Hosts:
    def __init__(self, mesh):
        self.runtime, self.folder, self.nodes = Runtime(mesh), pathlib.Path(mesh.folder), {}
        self.first = [self.runtime.add_host() for _ in range(3)]
        self.secrets = self.folder / "prod/admin"
        self.admin = Admin(mesh, self.secrets / "server.key", self.secrets / "password")
        run_shell(self.folder, re.sub(r"10\.\S+", ",".join(self.first), COMMANDS[1]))
        self.install(*self.first)

    def install(self, *hosts):
        run_shell(self.folder, SSH + re.sub(r"10\.[^;]+", " ".join(hosts), COMMANDS[2]))

    def etc(self, host):
        return self.folder / f"etc-{host}"

    def start(self, *hosts):
        for host in hosts:
            data = self.folder / f"data-{host}"
            data.mkdir(exist_ok=True)
            self.nodes[host] = self.runtime.run(
                host, host, SERVICE.split(), {},
                [(self.etc(host), "/etc/weft", True), (data, "/var/lib/weft", False)])

    def check_cluster(self):
        for node in self.nodes.values():
            node.wait_log(r" ready\b", PATIENCE_S)
        self.admin.check_cluster(list(self.nodes.values()))

    def configure(self, host, curve, **settings):
        """Changes settings; None removes one of `curve`."""
        path = self.etc(host) / "weft.json"
        config = json.loads(re.sub(r"// .*", "", path.read_text())) | settings
        config["curve"] = {key: value for key, value in (config["curve"] | curve).items() if value}
        path.write_text(json.dumps(config))

    def reload(self, **curve):
        for host, node in self.nodes.items():
            self.configure(host, curve)
            before = node.log().count(" reloaded ")
            node.signal(signal.SIGHUP)
            wait_until(lambda: node.log().count(" reloaded ") > before, f"{host} reloads")

    def restart(self, host):
        self.nodes[host].signal(signal.SIGTERM)
        check(self.nodes[host].wait_exit(PATIENCE_S) == 0, f"{host} stops cleanly")
        self.start(host)
        self.check_cluster()

    def check_refused(self, host):
        self.start(host)
        node = self.nodes.pop(host)
        node.wait_log(" link-failed .*it does not have our cluster key")
        for seed in self.first:
            self.nodes[seed].wait_log(f" key-mismatch address=({host}|unknown) .*another cluster")
        check(" joined " not in node.log(), "a node with another key does not join")
        node.kill()
        self.check_cluster()


def public_key(path):
    return re.search(r'public-key = "(.*)"', path.read_text())[1]


def four_commands_start_a_secure_cluster_that_can_grow(mesh):
    hosts = Hosts(mesh)
    hosts.start(*hosts.first)
    check(run_shell(hosts.folder, COMMANDS[3]).startswith("OK: 3 nodes"), "the cluster is ready")
    fourth = hosts.runtime.add_host()
    hosts.install(fourth)
    hosts.start(fourth)
    hosts.check_cluster()
    check(not any(" reloaded " in node.log() for node in hosts.nodes.values()), "no other changed")

    def dial():
        return ssl.create_default_context(cafile=hosts.secrets / "ca.crt").wrap_socket(
            socket.create_connection((fourth, 8883), 30), server_hostname="live.example.org")

    password = hosts.secrets / "password"
    connect(None, user="admin", password=password.read_text().strip(), sock=dial()).publish("t")
    check(Client(None, sock=dial()).login("anonymous").code == BAD_LOGIN, "MQTT requires a login")
    check(fetch(fourth, "/", port=1883)[0] == 0, "the unencrypted port is closed")
    mesh.ctl(f"wss://{hosts.first[0]}:8310/weft", "--ca", str(hosts.secrets / "ca.crt"), "--user",
             "admin", "--password-file", str(password), "node", "ls")
    error = mesh.ctl(fourth, *hosts.admin.keys, "-t", "30s", "topic", "ls", code=1)[1]
    check("ACCESS_DENIED" in error, f"an anonymous client is refused: {error}")


def migration_and_rotation_fail_no_request(mesh):
    hosts = Hosts(mesh)
    run_shell(hosts.folder, f"""mkdir peers
        for host in {' '.join(hosts.first)}; do
            weftctl key new $host --folder etc-$host; mv etc-$host/$host.key peers
        done
        for etc in etc-*; do cp -r peers $etc; done
        weftctl key new next""")
    for host in hosts.first:
        hosts.configure(host, {"cluster_key_file": None, "key_file": f"{host}.key_secret",
                               "peers": "peers"}, stop={})
    hosts.start(*hosts.first)
    hosts.check_cluster()
    load = Load(",".join(hosts.first), hosts.secrets / "server.key", hosts.secrets / "password")
    load.park(*hosts.first)
    old, new = public_key(hosts.secrets / "cluster.key"), public_key(hosts.folder / "next.key")

    hosts.reload(cluster_keys=[old])
    for host in hosts.first:
        hosts.configure(host, {"cluster_key_file": "cluster.key_secret", "key_file": None},
                        name=host)
        hosts.restart(host)
        load.check_progress()
    hosts.reload(peers=None, cluster_keys=None)

    for host in hosts.first:
        shutil.copy(hosts.folder / "next.key_secret", hosts.etc(host) / "cluster.key_secret")
    hosts.reload()  # too early, which must not revoke the key in use
    hosts.nodes[hosts.first[0]].wait_log(" needs_restart=curve.cluster_key_file")
    hosts.check_cluster()
    hosts.reload(cluster_keys=[old, new])
    for host in hosts.first:
        hosts.restart(host)
        load.check_progress()
    hosts.reload(cluster_keys=None)

    outdated = hosts.runtime.add_host()
    hosts.install(outdated)
    hosts.check_refused(outdated)
    load.finish()


def resizing_needs_no_edit_of_any_machine(mesh):
    hosts = Hosts(mesh)
    hosts.start(*hosts.first)
    hosts.check_cluster()
    load = Load(",".join(hosts.first), hosts.secrets / "server.key", hosts.secrets / "password")
    load.park(*hosts.first)

    def admin(command):
        return run_shell(hosts.folder, f". prod/admin/env; {command}")

    def check_size():
        admin(f"weftctl -t {PATIENCE_S}s check cluster --nodes {len(hosts.nodes)} --strict")
        step, = json.loads(admin(f"weftctl -t 30s -o json cluster plan --nodes "
                                 f"{len(hosts.nodes)}"))["steps"]
        check(step["action"] == "verify" and step["expect"] == len(hosts.nodes), f"{step}")

    def set_size():
        plan = json.loads(admin(f"weftctl -t 30s -o json cluster plan --nodes {len(hosts.nodes)}"))
        admin(plan["steps"][0]["command"] + " -t 30s")
        check_size()

    def stop(*addresses):
        for host in addresses:
            hosts.nodes[host].signal(signal.SIGTERM)
        for host in addresses:
            check(hosts.nodes.pop(host).wait_exit(PATIENCE_S) == 0, f"{host} stops cleanly")

    added = [hosts.runtime.add_host() for _ in range(2)]
    hosts.install(*added)
    hosts.start(*added)
    hosts.check_cluster()
    set_size()
    load.park(*added)
    stop(*added)
    set_size()
    load.stop()
    stop(*hosts.first)
    hosts.start(*reversed(hosts.first))
    check_size()
    load.finish()


enter_own_network()
run_tests([four_commands_start_a_secure_cluster_that_can_grow,
           resizing_needs_no_edit_of_any_machine,
           migration_and_rotation_fail_no_request])
