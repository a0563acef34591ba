"""Runs the clusters that the Helm chart and compose.yaml describe, in network namespaces. Commands,
environment, configuration, mounts and probes come from those files; the test takes the place of the
kubelet and of Docker. No Kubernetes cluster and no image is involved."""

import http.client
import json
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess

import yaml

from _helm import BUILD, CONTAINER, need_helm, render
from _http import api_key
from _mesh import SOURCE, check, run_tests, wait_until
from _mqtt import BAD_LOGIN, Client, connect
from _runtime import GATEWAY, Runtime, enter_own_network
from _tls import ECDSA, NAME, Pair

MANUAL = pathlib.Path(SOURCE, "docs/operations/deployment.md").read_text()
PATIENCE_S = 120  # a graceful shutdown takes up to 30 s


def fetch(address, path, body=None, port=8310, tls=None, **headers):
    """Returns (status, text); the status is 0 if the port is closed."""
    connection = http.client.HTTPConnection(address, port, timeout=30)
    try:
        connection.connect()
        if tls is not None:
            connection.sock = tls.context.wrap_socket(connection.sock, server_hostname=NAME)
        connection.request("GET" if body is None else "POST", path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except ConnectionError:
        return 0, ""
    finally:
        connection.close()


def make_keys(folder):
    """Runs the manual's commands that create secret/, peers/ and password."""
    commands = re.search(r"```\n([^`]*weftctl key new weft-[^`]*)```", MANUAL).group(1)
    subprocess.run(["sh", "-ec", f'PATH="$0:$PATH"\n{commands}', BUILD / "bin"], cwd=folder,
                   check=True, capture_output=True)


class StatefulSet:
    """The pods of a rendered chart. sources: {(kind, name): directory} of existing objects."""

    def __init__(self, mesh, objects, sources):
        self.runtime, self.objects, self.sources = Runtime(mesh), objects, sources
        self.spec = objects["StatefulSet", "weft"]["spec"]
        self.pod = self.spec["template"]["spec"]
        self.names = [f"weft-{index}" for index in range(self.spec["replicas"])]
        self.addresses, self.volumes, self.nodes = {}, {}, {}

    def project(self, volume, folder):
        """Lays out a Secret or ConfigMap as the kubelet does: links in a world-writable folder."""
        kind, source = (("Secret", volume["secret"]) if "secret" in volume else
                        ("ConfigMap", volume["configMap"]))
        key = kind, source.get("secretName") or source["name"]
        files = (self.objects[key]["data"] if key in self.objects else
                 {path.name: path.read_text() for path in self.sources[key].iterdir()})
        (folder / "..1").mkdir(parents=True)
        (folder / "..data").symlink_to("..1")
        for name, text in files.items():
            (folder / "..1" / name).write_text(text)
            (folder / "..1" / name).chmod(source.get("defaultMode", 0o644))
            (folder / name).symlink_to(f"..data/{name}")
        folder.chmod(0o3777)
        return folder

    def claim(self, pod, template):
        """Returns the pod's persistent volume, with the modes that fsGroup leaves."""
        folder = self.runtime.folder / f"{template['metadata']['name']}-{pod}"
        folder.mkdir(exist_ok=True)
        subprocess.run(["chmod", "-R", "g+rwX", folder], check=True)
        return folder

    def run(self, pod, container, **options):
        fields, environment = {"metadata.name": pod, "status.podIP": self.addresses[pod]}, {}
        for entry in container.get("env", ()):
            environment[entry["name"]] = (
                re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], entry["value"])
                if "value" in entry else fields[entry["valueFrom"]["fieldRef"]["fieldPath"]])
        volumes = self.volumes[pod]
        mounts = [(volumes[mount["name"]], mount["mountPath"], mount.get("readOnly", False))
                  for mount in container["volumeMounts"]]
        return self.runtime.run(f"{pod}-{container['name']}", self.addresses[pod],
                                container["command"], environment, mounts, **options)

    def execute(self, pod, option, **options):
        """Runs the manual's `kubectl exec` command that has this option of weftd."""
        command = re.search(rf"kubectl exec .* -- ([^<>]*(?:>backup[^<]*)?{option} [^<>]*)", MANUAL)
        process = self.run(pod, {**self.pod["containers"][0], "command": shlex.split(command[1])},
                           **options)
        check(process.wait_exit(PATIENCE_S) == 0, f"{option}: {process.log()}")
        return process

    def probe(self, pod, name):
        container = self.pod["containers"][0]
        get = container[name]["httpGet"]
        port = next(port for port in container["ports"] if port["name"] == get["port"])
        return fetch(self.addresses[pod], get["path"], port=port["containerPort"])[0]

    def create(self, *pods):
        """Starts pods with new addresses."""
        for pod in pods:
            self.addresses[pod] = self.runtime.add_host()
            folder = self.runtime.folder / self.addresses[pod]
            volumes = {volume["name"]: self.project(volume, folder / volume["name"])
                       for volume in self.pod["volumes"]}
            volumes |= {template["metadata"]["name"]: self.claim(pod, template)
                        for template in self.spec["volumeClaimTemplates"]}
            self.volumes[pod] = volumes
            for container in self.pod["initContainers"]:
                check(self.run(pod, container).wait_exit() == 0, container["name"])
            self.nodes[pod] = self.run(pod, self.pod["containers"][0])

    def start(self, *pods):
        """Creates pods, publishes their addresses only afterwards, and waits until they are ready.
        Returns all nodes."""
        self.create(*pods)
        service = self.objects["Service", self.spec["serviceName"]]
        check(service["spec"]["publishNotReadyAddresses"], "nodes meet before they are ready")
        self.runtime.publish((address, service["metadata"]["name"])
                             for address in self.addresses.values())
        for pod in pods:
            self.nodes[pod].wait_log(r" ready\b", PATIENCE_S)
            for name in ("startupProbe", "readinessProbe", "livenessProbe"):
                wait_until(lambda: self.probe(pod, name) == 200, f"{name} of {pod} succeeds")
        return list(self.nodes.values())


class Admin:
    """Runs weftctl as the user admin."""

    def __init__(self, mesh, peers, password):
        self.mesh, self.keys = mesh, ["--server-key", str(peers)]
        self.login = [*self.keys, "--user", "admin", "--password-file", str(password), "-t", "30s"]

    def __call__(self, node, *words):
        return self.mesh.ctl(node.address, *self.login, *words)[0]

    def check_cluster(self, nodes):
        self(nodes[0], "check", "cluster", "--nodes", str(len(nodes)))
        for node in nodes:
            warnings = re.findall(r".* warn (?:config|open|stray\S*) .*", node.log())
            check(not warnings, f"the configuration causes no warning: {warnings}")

    def check_anonymous_is_refused(self, node):
        _, error = self.mesh.ctl(node.address, *self.keys, "-t", "30s", "topic", "ls", code=1)
        check("ACCESS_DENIED" in error, f"an anonymous client is refused: {error}")
        check(fetch(node.address, "/metrics")[0] in (401, 403), "metrics are not public")

    def write(self, node):
        self(node, "topic", "set", "--retry", "prices/tea", "4.2")
        self(node, "topic", "keep", "chat", "--last", "10")
        self(node, "topic", "publish", "--retry", "chat", "hello")
        # The exit code is 4 if a busy node needs over a second to confirm, so check the result.
        self.mesh.ctl(node.address, *self.login, "config", "set", "role trader read:prices/**",
                      code=None)
        check("role trader" in self(node, "config", "pull"), "the role is stored")

    def check_data(self, node):
        check(self(node, "topic", "get", "prices/tea").strip() == "4.2", "the value is restored")
        check("hello" in self(node, "topic", "history", "chat"), "the message is restored")
        check("role trader" in self(node, "config", "pull"), "the role is restored")


def stop(nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        check(node.wait_exit(PATIENCE_S) == 0, f"{node.name} stops cleanly")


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

    backup = pods.execute(pods.names[0], "--backup").out_path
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

    def run(self, name, **variables):
        def interpolate(text):
            return re.sub(r"\$(?:\$|\{(\w+):-\})",
                          lambda match: variables.get(match[1], "") if match[1] else "$", text)

        service = self.services[name]
        mounts = [(self.volumes.get(source, CONTAINER / source), target, mode == ["ro"])
                  for source, target, *mode in (entry.split(":") for entry in service["volumes"])]
        command = service.get("entrypoint", self.default_command) + service.get("command", [])
        environment = {key: interpolate(value) for key, value in service["environment"].items()}
        return self.runtime.run(name, self.runtime.add_host(), map(interpolate, command),
                                environment, mounts)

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
    nodes = compose.up()
    admin.check_data(nodes[1])
    stop(nodes)


need_helm()
enter_own_network()
run_tests([the_default_chart_refuses_anonymous_clients_and_keeps_data,
           tls_serves_an_ingress_clients_prometheus_and_mqtt,
           compose_refuses_anonymous_clients_and_keeps_data])
