"""Upgrades and scales the chart under checked load. Helm, etcd, the API server, and the StatefulSet
and autoscaler controllers are real. The kubelet, DNS, volumes and images are stand-ins. There are
no metrics, so `kubectl scale` makes the autoscaler's decisions, and nothing enforces a
NetworkPolicy or serves an Ingress."""

import json
import pathlib
import re

from _helm import BUILD, CHART, need_helm, need_program
from _kubernetes import ControlPlane, Kubelet
from _load import Load
from _mesh import SOURCE, check, run_tests, wait_until
from _pods import Admin, make_keys, run_manual, run_shell
from _releases import VERSION, releases
from _runtime import enter_own_network


class Release:
    def __init__(self, kubelet, admin):
        self.kubelet, self.plane, self.admin, self.load = kubelet, kubelet.plane, admin, None

    def upgrade(self, values, *flags):
        self.plane.run("helm", "upgrade", "weft", CHART, "--reuse-values", "--values", "-", *flags,
                       stdin=json.dumps(values))

    def expect(self, count, started, min_members):
        """Waits for that size, requires that only these pods have started, and parks sessions."""
        names = self.kubelet.wait_settled(count)
        check(names == [f"weft-{index}" for index in started], f"{names} have started")
        first = self.kubelet.nodes["weft-0"]
        self.admin(first, "check", "cluster", "--nodes", str(count))
        for name in list(self.kubelet.nodes):
            wait_until(lambda: re.search(rf"writes\.min_members +{min_members} ",
                                         self.admin(first, "node", "config", name)),
                       f"{name} requires {min_members} members")
        if self.load is not None:
            self.load.park(*(self.kubelet.addresses[name] for name in names))
            self.load.check_progress()
        print(f"  {count} replicas, writes.min_members {min_members}, started: {names}", flush=True)


def migrate(release, public_key):
    for values in ({"keys": {"serverKey": "server", "peers": "weft-peers"},
                    "config": {"curve": {"cluster_keys": [public_key]}}},
                   {"keys": {"clusterKey": "cluster"}},
                   {"keys": {"peers": ""}, "config": {"curve": {"cluster_keys": []}}}):
        release.upgrade(values)
        release.expect(3, range(3), 2)


def scale(release):
    release.upgrade({"autoscaling": {"enabled": True}, "networkPolicy": {"enabled": True}})
    release.expect(3, [], 1)
    release.plane.run("kubectl", "scale", "statefulset", "weft", "--replicas=8")
    release.expect(8, range(3, 8), 1)
    release.upgrade({"autoscaling": {"maxReplicas": 9}})
    release.expect(8, [], 1)
    release.plane.run("kubectl", "scale", "statefulset", "weft", "--replicas=3")
    release.expect(3, [], 1)
    is_helm_3 = release.plane.run("helm", "version", "--short").startswith("v3.")
    force = [] if is_helm_3 else ["--force-conflicts"]  # the autoscaler still owns the field
    for count, started, *flags in ((3, []), (5, [3, 4], *force), (4, []), (3, [])):
        release.upgrade({"autoscaling": {"enabled": False}, "replicas": count}, *flags)
        release.expect(count, started, count // 2 + 1)


def the_previous_chart_upgrades_and_scales(mesh):
    folder = pathlib.Path(mesh.folder)
    old = releases.latest()
    make_keys(folder)
    run_shell(folder, f"git -C '{SOURCE}' archive {old.commit} packaging/helm | tar -x\n"
                      "for key in cluster server; do weftctl key new $key --folder secret; done")
    keys = f"{folder}/secret/server.key,{folder}/peers"
    images = {old.version: pathlib.Path(old.programs), VERSION: BUILD / "bin"}
    with ControlPlane(mesh) as plane, Kubelet(mesh, plane, images) as kubelet:
        release = Release(kubelet, Admin(mesh, keys, folder / "password"))
        plane.run("kubectl", "create", "secret", "generic", "weft", f"--from-file={folder}/secret")
        plane.run("kubectl", "create", "configmap", "weft-peers", f"--from-file={folder}/peers")
        plane.run("helm", "install", "weft", folder / "packaging/helm")
        release.expect(3, range(3), 2)
        release.load = Load("weft", keys, folder / "password")
        release.load.park(*kubelet.addresses.values())
        release.upgrade({})
        release.expect(3, range(3), 2)
        migrate(release,
                re.search(r'public-key = "(.*)"', (folder / "secret/cluster.key").read_text())[1])
        scale(release)
        release.load.finish()


def a_new_release_starts_from_weftctl_init_with_an_autoscaler(mesh):
    prod = pathlib.Path(mesh.folder, "prod")
    run_manual(prod.parent, "weftctl init prod --helm")
    with ControlPlane(mesh) as plane, Kubelet(mesh, plane, {VERSION: BUILD / "bin"}) as kubelet:
        release = Release(kubelet, Admin(mesh, prod / "admin/server.key", prod / "admin/password"))
        plane.run("kubectl", "create", "-f", prod / "secrets.yaml")
        notes = plane.run("helm", "install", "weft", CHART, "-f", prod / "values.yaml", "--set",
                          "autoscaling.enabled=true,service.ports={mqtts}")
        check("NOT a majority of 8" in notes, notes)
        release.expect(3, range(3), 1)


need_helm()
for program, package in (("etcd", "etcd"), ("kube-apiserver", "kubernetes-server"),
                         ("kubectl", "kubernetes-client")):
    need_program(program, package)
enter_own_network()
run_tests([the_previous_chart_upgrades_and_scales,
           a_new_release_starts_from_weftctl_init_with_an_autoscaler])
