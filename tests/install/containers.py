"""Runs the clusters that the Helm chart and compose.yaml describe, in network namespaces. Commands,
environment, configuration, mounts and probes come from those files; the test takes the place of the
kubelet and of Docker. No Kubernetes cluster and no image is involved; guest.py has Docker."""

import json
import pathlib
import re
import shutil
import signal
import socket

import yaml

from _helm import BUILD, CONTAINER, need_helm, parse, render
from _http import api_key
from _mesh import check, run_tests, wait_until
from _mqtt import BAD_LOGIN, Client, connect
from _pods import PATIENCE_S, Admin, StatefulSet, fetch, make_keys, run_manual
from _runtime import GATEWAY, Runtime, enter_own_network
from _tls import ECDSA, NAME, Pair


def stop(nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        check(node.wait_exit(PATIENCE_S) == 0, f"{node.name} stops cleanly")


def check_safety_settings(process):
    """Checks a run of `weftd --check-config` against the production checklist."""
    check(process.wait_exit() == 0 and
          all(line.startswith("weftd: note: ") for line in process.log().splitlines()),
          f"there is no warning or advice: {process.log()}")


def deploy(mesh, values=None, sources=None):
    folder = pathlib.Path(mesh.folder)
    make_keys(folder)
    sources = {("Secret", "weft"): folder / "secret", ("ConfigMap", "weft-peers"): folder / "peers",
               **(sources or {})}
    admin = Admin(mesh, folder / "peers", folder / "password")
    return StatefulSet(mesh, render(values), sources), admin


def the_default_chart_refuses_anonymous_clients_and_keeps_data(mesh):
    pods, admin = deploy(mesh)
    nodes = pods.start(*pods.names)
    admin.check_cluster(nodes)
    for node in nodes:
        admin.check_anonymous_is_refused(node)
    check(fetch(nodes[0].address, "/api/members")[0] in (403, 404), "the HTTP API is off")
    admin.write(nodes[0])

    subscriber = mesh.run("subscriber", [str(BUILD / "bin" / "weftctl"), "-s", nodes[2].address,
                                         *admin.login, "topic", "sub", "prices/**"])
    subscriber.wait_log("weftctl: ready")
    stop(nodes[2:])
    check(" drained moved=1 " in nodes[2].log(), "the subscriber moves to another node")
    admin(nodes[0], "topic", "set", "--retry", "prices/milk", "1.25")
    wait_until(lambda: "1.25" in subscriber.out(), "two nodes accept and deliver writes")
    subscriber.kill()
    nodes = pods.start(pods.names[2])
    admin.check_cluster(nodes)

    stop(nodes)
    nodes = pods.start(*pods.names)
    admin.check_cluster(nodes)
    admin.check_data(nodes[2])
    admin.check_anonymous_is_refused(nodes[2])

    backup = pods.execute(pods.names[0], "cluster backup", stdin=f"{mesh.folder}/password").out_path
    for node in nodes:
        node.kill()
    for volumes in pods.volumes.values():
        shutil.rmtree(volumes["data"])
    idle = StatefulSet(mesh, render({"maintenance": True}), pods.sources)
    check(not {"startupProbe", "livenessProbe"} & set(idle.pod["containers"][0]), "no restarts")
    idle.create(*idle.names)
    for pod in idle.names:
        idle.execute(pod, "--restore", stdin=backup)
        idle.nodes[pod].kill()
    nodes = pods.start(*pods.names)
    admin.check_data(nodes[1])
    stop(nodes)


def pods_with_only_ipv6_form_a_cluster(mesh):
    pods, admin = deploy(mesh, {"replicas": 2, "shutdown": {"delaySeconds": 0}})
    if not pods.runtime.use_only_ipv6():
        print("  not run: this kernel has no IPv6")
        return
    nodes = pods.start(*pods.names)
    check("weft-1" in admin(nodes[0], "node", "ls"), "the pods are members")
    check(" warn config " not in nodes[0].log(), nodes[0].log())
    stop(nodes)


def tls_serves_an_ingress_clients_prometheus_and_mqtt(mesh):
    folder, pair = pathlib.Path(mesh.folder), Pair(mesh, "live", ECDSA)
    (folder / "tls").mkdir()
    shutil.copy(pair.certificate, folder / "tls/tls.crt")
    shutil.copy(pair.key, folder / "tls/tls.key")
    values = {"replicas": 1, "shutdown": {"delaySeconds": 0},
              "web": {"tlsSecret": "tls", "proxies": [GATEWAY]}, "mqtt": {"tlsSecret": "tls"},
              "ingress": {"enabled": True, "host": NAME},
              "serviceMonitor": {"enabled": True, "tlsConfig": {"serverName": NAME}},
              "config": {"permissions": {"shop": ["update:prices/**", "modify:prices/**"]}}}
    pods, _ = deploy(mesh, values, {("Secret", "tls"): folder / "tls"})
    key, users = api_key(mesh, "shop")
    shutil.copy(users, folder / "secret/users")
    address = pods.start(*pods.names)[0].address

    body = json.dumps({"path": "prices/tea", "value": 4.2})
    for way in ({"Host": NAME, "X-Forwarded-Proto": "https"}, {"tls": pair, "Host": "weft:8310"}):
        check(fetch(address, "/api/set", body, **way)[0] == 401, f"a call without a key: {way}")
        result = fetch(address, "/api/set", body, Authorization=f"Bearer {key}", **way)
        check(result[0] == 200, f"a call with a key: {way}: {result}")
    check(fetch(address, "/weft.js", Host=NAME)[0] == 200, "the JavaScript client is served")
    endpoint = pods.objects["ServiceMonitor", "weft"]["spec"]["endpoints"][0]
    credentials = endpoint["authorization"]["credentials"]
    token = (pods.sources["Secret", credentials["name"]] / credentials["key"]).read_text()
    check(endpoint["scheme"] == "https", endpoint)
    check(fetch(address, endpoint["path"], tls=pair)[0] == 401, "metrics require the token")
    result = fetch(address, endpoint["path"], tls=pair, Authorization=f"Bearer {token}")
    check(result[0] == 200 and "weft_ready" in result[1], f"{result}")

    def dial():
        return pair.context.wrap_socket(socket.create_connection((address, 8883), 30),
                                        server_hostname=NAME)

    check(Client(None, sock=dial()).login("anonymous").code == BAD_LOGIN, "MQTT requires a login")
    connect(None, user="shop", password=key, sock=dial()).publish("prices/tea", b"4.3", retain=True)
    check(fetch(address, "/", port=1883)[0] == 0, "the unencrypted port is closed")


def the_files_of_weftctl_init_serve_any_number_of_pods(mesh):
    prod = pathlib.Path(mesh.folder, "prod")
    run_manual(prod.parent, "weftctl init prod --helm")
    values = yaml.safe_load((prod / "values.yaml").read_text()) | {"shutdown": {"delaySeconds": 0}}
    pods = StatefulSet(mesh, render(values) | parse((prod / "secrets.yaml").read_text()), {})
    pods.start(*pods.names)
    nodes = pods.start("weft-3")
    for node in nodes:
        check(" warn config " not in node.log(), "the configuration causes no warning")
    listing = pods.execute("weft-0", "node ls", stdin=prod / "admin/password").out()
    check("weft-3" in listing, f"a pod that was not foreseen has joined: {listing}")
    container = pods.pod["containers"][0]
    *shell, script = container["command"]
    command = [*shell, f"{script.rstrip()} --check-config"]
    check_safety_settings(pods.run("weft-0", {**container, "command": command}))
    stop(nodes)


class Compose:
    """The services of compose.yaml that use weft's image."""

    def __init__(self, mesh):
        self.runtime = Runtime(mesh)
        file = yaml.safe_load((CONTAINER / "compose.yaml").read_text())
        self.services = file["services"]
        self.volumes = {name: self.runtime.folder / name for name in file["volumes"]}
        for folder in self.volumes.values():
            folder.mkdir(mode=0o700)
        image = (CONTAINER / "Dockerfile").read_text()
        self.default_command = [word for line in re.findall(r"^(?:ENTRYPOINT|CMD) (.*)", image,
                                                            re.MULTILINE)
                                for word in json.loads(line)]

    def run(self, name, *options, **variables):
        def interpolate(text):
            return re.sub(r"\$(?:\$|\{(\w+):-\})",
                          lambda match: variables.get(match[1], "") if match[1] else "$", text)

        service = self.services[name]
        entries = [item.split(":") if isinstance(item, str) else (item["source"], item["target"])
                   for item in service["volumes"]]
        mounts = [(self.volumes.get(source, CONTAINER / source), target, mode == ["ro"])
                  for source, target, *mode in entries]
        command = service.get("entrypoint", self.default_command) + service.get("command", [])
        environment = {key: interpolate(value) for key, value in service["environment"].items()}
        return self.runtime.run(name, self.runtime.add_host(),
                                [*map(interpolate, command), *options], environment, mounts)

    def up(self, **variables):
        check(self.run("keys", **variables).wait_exit() == 0, "the keys are created")
        nodes = {name: self.run(name) for name in "abc"}
        self.runtime.publish((node.address, name) for name, node in nodes.items())
        for node in nodes.values():
            node.wait_log(r" ready\b", PATIENCE_S)
        return list(nodes.values())


def compose_refuses_anonymous_clients_and_keeps_data(mesh):
    compose, password = Compose(mesh), pathlib.Path(mesh.folder, "password")
    unset = compose.run("keys")
    check(unset.wait_exit() != 0 and "WEFT_ADMIN_PASSWORD" in unset.log(), unset.log())
    password.touch(0o600)
    password.write_text("open $esame\n")
    admin = Admin(mesh, compose.volumes["keys"] / "peers", password)
    nodes = compose.up(WEFT_ADMIN_PASSWORD="open $esame")
    admin.check_cluster(nodes)
    admin.check_anonymous_is_refused(nodes[0])
    admin.write(nodes[0])
    stop(nodes)
    check_safety_settings(compose.run("a", "--check-config"))
    nodes = compose.up()
    admin.check_data(nodes[1])
    stop(nodes)


need_helm()
enter_own_network()
run_tests([the_default_chart_refuses_anonymous_clients_and_keeps_data,
           pods_with_only_ipv6_form_a_cluster, tls_serves_an_ingress_clients_prometheus_and_mqtt,
           the_files_of_weftctl_init_serve_any_number_of_pods,
           compose_refuses_anonymous_clients_and_keeps_data])
