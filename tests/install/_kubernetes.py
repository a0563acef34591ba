"""_kubernetes.py - a real Kubernetes control plane on the loopback interface of the test's network
namespace, and a stand-in for the scheduler, the kubelet and DNS."""

import base64
import concurrent.futures
import json
import os
import pathlib
import secrets
import signal
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

from _mesh import check, wait_until
from _pods import PATIENCE_S, StatefulSet, run_shell

SERVER, ETCD = "https://127.0.0.1:6443", "http://127.0.0.1:2379"
CORE, APPS = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"


class ControlPlane:
    def __init__(self, mesh):
        self.folder, self.token = pathlib.Path(mesh.folder, "kubernetes"), secrets.token_hex()
        self.folder.mkdir()
        run_shell(self.folder, "openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out crt "
                               "-subj /CN=api -addext subjectAltName=IP:127.0.0.1")
        (self.folder / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        (self.folder / "config").touch(0o600)
        (self.folder / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test",
                          "cluster": {"server": SERVER, "certificate-authority": "crt"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        # Nothing else is inherited, so that no tool can find a developer's own cluster.
        self.options = {"cwd": self.folder, "env": {
            "PATH": os.environ["PATH"], "HOME": str(self.folder),
            "KUBECONFIG": str(self.folder / "config")}}
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
                context=ssl.create_default_context(cafile=self.folder / "crt")))
        self.mesh, self.processes = mesh, []
        self.start(f"etcd --unsafe-no-fsync --listen-client-urls={ETCD} "
                   f"--advertise-client-urls={ETCD} --listen-peer-urls=http://127.0.0.1:2380")
        self.start(f"kube-apiserver --etcd-servers={ETCD} --bind-address=127.0.0.1 "
                   "--secure-port=6443 --advertise-address=192.0.2.1 --token-auth-file=tokens "
                   "--tls-cert-file=crt --tls-private-key-file=key --service-account-issuer=test "
                   "--service-account-key-file=key --service-account-signing-key-file=key "
                   "--service-cluster-ip-range=198.51.100.0/24")
        wait_until(self.is_up, "the API server starts", PATIENCE_S)
        self.start("kube-controller-manager --kubeconfig=config --leader-elect=false "
                   "--secure-port=0 "
                   "--controllers=statefulset,serviceaccount,horizontalpodautoscaling")

    def __enter__(self):
        return self

    def __exit__(self, *error):
        for process in reversed(self.processes):
            process.kill()

    def start(self, line):
        self.processes.append(self.mesh.run(line.split()[0], line.split(), **self.options))

    def is_up(self):
        try:
            return self.call(f"{CORE}/services/kubernetes")
        except urllib.error.URLError:
            return False

    def call(self, path, method="GET", body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(
            SERVER + path, body and json.dumps(body).encode(),
            {"Authorization": f"Bearer {self.token}", "Content-Type": kind}, method=method)
        with self.opener.open(request, timeout=60) as response:
            return json.load(response)

    def run(self, *words, stdin=""):
        """Runs kubectl or Helm."""
        done = subprocess.run(words, input=stdin, capture_output=True, text=True, check=False,
                              **self.options)
        check(done.returncode == 0, f"{words}: {done.stderr}")
        return done.stdout


class Kubelet(StatefulSet):
    """Runs the pods that the controller creates. images: {tag: directory of programs}."""

    def __init__(self, mesh, plane, images):
        super().__init__(mesh, {("StatefulSet", "weft"): {"spec": {
            "replicas": 0, "template": {"spec": {}},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}}}, {})
        self.plane, self.images, self.is_over = plane, images, threading.Event()
        self.ready, self.deadlines, self.started, self.records = {}, {}, [], None
        subprocess.run(["mount", "--bind", self.runtime.names, "/etc/hosts"], check=True)
        self.running = concurrent.futures.ThreadPoolExecutor(1).submit(self.reconcile)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.is_over.set()
        self.running.result()
        for node in self.nodes.values():
            node.kill()
        subprocess.run(["umount", "/etc/hosts"], check=True)

    def read_object(self, kind, name):
        data = self.plane.call(f"{CORE}/{kind.lower()}s/{name}")["data"]
        return {key: base64.b64decode(text).decode() if kind == "Secret" else text
                for key, text in data.items()}

    def run(self, pod, container, **options):
        return super().run(pod, container, programs=self.images[container["image"].split(":")[1]])

    def reconcile(self):
        while not self.is_over.wait(1):
            for pod in self.plane.call(f"{CORE}/pods")["items"]:
                self.update(pod["metadata"]["name"], pod)
            records = [(self.addresses[pod], "weft-nodes weft" if self.ready[pod] else "weft-nodes")
                       for pod in self.nodes]
            if records != self.records:
                self.runtime.publish(records)
            self.records = records

    def update(self, name, pod):
        path = f"{CORE}/pods/{name}"
        self.pod = {**pod["spec"], "volumes": [volume for volume in pod["spec"]["volumes"]
                                               if "persistentVolumeClaim" not in volume]}
        if "deletionTimestamp" in pod["metadata"]:
            self.terminate(name, pod["metadata"]["deletionGracePeriodSeconds"])
            return
        if name not in self.nodes:
            self.plane.call(f"{path}/binding", "POST",
                            {"metadata": {"name": name}, "target": {"name": "machine"}})
            self.ready[name] = None
            self.create(name)
            self.started.append(name)
        check(self.nodes[name].process.poll() is None, f"{name} does not crash")
        config = next(volume for volume in self.pod["volumes"] if volume["name"] == "config")
        self.project(config, self.volumes[name]["config"])
        is_ready = self.probe(name, "readinessProbe") == 200
        if is_ready != self.ready[name]:
            self.ready[name] = is_ready
            self.plane.call(f"{path}/status", "PATCH", {"status": {
                "phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}})

    def terminate(self, name, grace_s):
        node, self.ready[name] = self.nodes[name], False
        if name not in self.deadlines:
            self.deadlines[name] = time.monotonic() + grace_s
            node.signal(signal.SIGTERM)
        if node.process.poll() is None:
            check(time.monotonic() < self.deadlines[name], f"{name} stops within its grace period")
            return
        check(node.process.returncode == 0, f"{name} stops cleanly")
        del self.nodes[name], self.deadlines[name]
        self.plane.call(f"{CORE}/pods/{name}?gracePeriodSeconds=0", "DELETE")

    def wait_settled(self, count):
        """Waits until the rollout has finished. Returns the pods that it has started."""
        def is_settled():
            check(not self.running.done() or self.running.result(), "the kubelet is running")
            time.sleep(0.5)
            found = self.plane.call(f"{APPS}/statefulsets/weft")
            status = found["status"]
            return (status.get("observedGeneration") == found["metadata"]["generation"] and
                    all(status.get(key) == count
                        for key in ("replicas", "readyReplicas", "updatedReplicas")))

        wait_until(is_settled, f"{count} current pods are ready", 3 * PATIENCE_S)
        started, self.started = sorted(self.started), []
        return started
