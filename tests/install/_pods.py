"""_pods.py - runs the pods of a StatefulSet as a kubelet would, and administers their cluster."""

import http.client
import pathlib
import re
import shlex
import subprocess

from _helm import BUILD
from _mesh import SOURCE, check, wait_until
from _runtime import Runtime
from _tls import NAME

MANUAL = pathlib.Path(SOURCE, "packaging/helm/README.md").read_text()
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


def run_shell(folder, commands):
    done = subprocess.run(["sh", "-ec", f'PATH="$0:$PATH"\n{commands}', BUILD / "bin"], cwd=folder,
                          check=False, capture_output=True, text=True)
    check(done.returncode == 0, f"{commands}: {done.stdout}{done.stderr}")
    return done.stdout


def run_manual(folder, start):
    """Runs the manual's line that begins in this way."""
    run_shell(folder, re.search(f"^{start}.*", MANUAL, re.MULTILINE)[0])


def make_keys(folder):
    """Runs the manual's commands that create secret/, peers/ and password."""
    run_shell(folder, re.search(r"```\n([^`]*weftctl key new weft-[^`]*)```", MANUAL)[1])


class StatefulSet:
    """The pods of a rendered chart. sources: {(kind, name): directory} of existing objects."""

    def __init__(self, mesh, objects, sources):
        self.runtime, self.objects, self.sources = Runtime(mesh), objects, sources
        self.spec = objects["StatefulSet", "weft"]["spec"]
        self.pod = self.spec["template"]["spec"]
        self.names = [f"weft-{index}" for index in range(self.spec["replicas"])]
        self.addresses, self.volumes, self.nodes = {}, {}, {}

    def read_object(self, kind, name):
        if found := self.objects.get((kind, name)):
            return found.get("stringData") or found["data"]
        return {path.name: path.read_text() for path in self.sources[kind, name].iterdir()}

    def project(self, volume, folder):
        """Lays out or updates a Secret or ConfigMap as the kubelet does: links in a world-writable
        folder, of which one is replaced atomically."""
        kind, source = (("Secret", volume["secret"]) if "secret" in volume else
                        ("ConfigMap", volume["configMap"]))
        files = self.read_object(kind, source.get("secretName") or source["name"])
        if files == {path.name: path.read_text() for path in folder.glob("[!.]*")}:
            return folder
        version = folder / f"..{len(list(folder.glob('*')))}"
        version.mkdir(parents=True)
        for name, text in files.items():
            (version / name).write_text(text)
            (version / name).chmod(source.get("defaultMode", 0o644))
            if not (folder / name).is_symlink():
                (folder / name).symlink_to(f"..data/{name}")
        (folder / "..new").symlink_to(version.name)
        (folder / "..new").rename(folder / "..data")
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
        """Runs the manual's `kubectl exec` command that has these words."""
        found = re.search(rf"kubectl exec .* -- ([^<>]*(?:>backup[^<]*)?{option} [^<>\\]*)", MANUAL)
        command = shlex.split(found[1].replace("$i", str(self.names.index(pod))))
        process = self.run(pod, {**self.pod["containers"][0], "command": command}, **options)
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
