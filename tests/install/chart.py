"""Checks the Helm chart without running it: lint, schemas, defaults and invalid values, and that
the files rendered from it are current. `chart.py --write` renders them again:

    WEFT_BIN=build/release/bin python3 tests/install/chart.py --write
"""

import copy
import json
import pathlib
import re
import subprocess
import sys

from _helm import BUILD, CHART, CONTAINER, helm, need_helm, parse, render, render_text
from _mesh import SOURCE, check, run_tests

sys.path.insert(0, str(pathlib.Path(SOURCE, "tests", "lint")))
from npm import install  # noqa: E402

SCHEMAS = BUILD / "kubernetes-schemas"
MANIFEST_HEAD = """\
# Generated from packaging/helm with its default values by tests/install/chart.py. Do not edit.
# Create the keys as packaging/helm/README.md describes, then:
#
#     kubectl apply -f packaging/container/kubernetes.yaml
"""
CONFIG_HEAD = """\
// The configuration of the nodes in compose.yaml. Generated from packaging/helm by
// tests/install/chart.py.
"""
# The safety settings that the chart's defaults lack, because an upgrade must not change them.
COMPOSE = {"config": {"expect_strict": True, "rebalance": {"auto": True}}}
LABELS = {"team": "live"}
EVERYTHING = {
    "fullnameOverride": "live", "replicas": 5,
    "image": {"repository": "example.org/weft", "tag": "1", "pullSecrets": ["registry"]},
    "keys": {"secret": "a", "peers": "b"},
    "config": {"web": {"api": False}, "sessions": {"max": 1000000}},
    "web": {"tlsSecret": "tls", "proxies": ["192.0.2.0/24"], "names": ["other.example.org"]},
    "mqtt": {"tlsSecret": "devices", "proxies": ["192.0.2.0/24"]},
    "service": {"type": "LoadBalancer", "annotations": LABELS},
    "ingress": {"enabled": True, "className": "nginx", "host": "live.example.org",
                "tlsSecret": "public", "annotations": LABELS},
    "serviceMonitor": {"enabled": True, "labels": LABELS,
                       "tlsConfig": {"serverName": "live.example.org"}},
    "persistence": {"size": "20Gi", "storageClass": "fast"},
    "shutdown": {"delaySeconds": 10, "drainSeconds": 120},
    "zones": {"enabled": True}, "updateStrategy": {"type": "OnDelete"},
    "extraEnv": [{"name": "TZ", "valueFrom": {"configMapKeyRef": {"name": "a", "key": "b"}}}],
    "antiAffinity": "required", "nodeSelector": LABELS, "podAnnotations": LABELS,
    "podLabels": LABELS, "tolerations": [{"key": "dedicated", "operator": "Exists"}],
    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone",
                                   "whenUnsatisfiable": "ScheduleAnyway"}],
}
ELASTIC = {"keys": {"clusterKey": "cluster"}, "autoscaling": {"enabled": True},
           "networkPolicy": {"enabled": True, "from": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]},
           "zones": {"enabled": True, "spread": "required"},
           "service": {"ports": ["clients"]}, "web": {"proxies": ["192.0.2.0/24"]},
           "ingress": {"enabled": True, "host": "live.example.org", "mqtt": True}}
MINIMAL = {"replicas": 1, "maintenance": True, "affinity": {"nodeAffinity": {}},
           "podDisruptionBudget": {"enabled": False}}


def config_of(objects, name="weft"):
    return json.loads(objects["ConfigMap", name]["data"]["weft.json"])


def pod_of(objects, name="weft"):
    return objects["StatefulSet", name]["spec"]["template"]["spec"]


def schema_errors(objects):
    done = subprocess.run(["node", SCHEMAS / "validate.mjs"], input=json.dumps(objects),
                          capture_output=True, text=True, check=False)
    check(done.returncode == 0, done.stderr)
    return json.loads(done.stdout)


def rendered_files():
    """Returns the texts of kubernetes.yaml and weft.json."""
    text = render_text({"image": {"tag": "latest"}})  # the tag of `docker build -t weft`
    lines = [line for line in text.splitlines(True) if line.strip() and "# Source:" not in line]
    return (MANIFEST_HEAD + "".join(lines),
            CONFIG_HEAD + render(COMPOSE)["ConfigMap", "weft"]["data"]["weft.json"])


def the_chart_passes_helm_lint(mesh):
    for values in ({}, EVERYTHING, ELASTIC, MINIMAL):
        done = helm("lint", "--strict", values=values)
        check(done.returncode == 0, f"{values}: {done.stdout}{done.stderr}")
    version = re.search(r"project\(weft VERSION (\S+)",
                        pathlib.Path(SOURCE, "CMakeLists.txt").read_text()).group(1)
    versions = re.findall(r"^(?:version|appVersion): (.*)", (CHART / "Chart.yaml").read_text(),
                          re.MULTILINE)
    check(versions == [version, version], f"Chart.yaml has {versions}, and weft is {version}")


def all_objects_match_their_schemas(mesh):
    objects = [item for values in ({}, EVERYTHING, ELASTIC, MINIMAL)
               for item in render(values).values()]
    kinds = {item["kind"] for item in objects}
    check(kinds == {"ConfigMap", "Service", "StatefulSet", "PodDisruptionBudget", "Ingress",
                    "ServiceMonitor", "HorizontalPodAutoscaler", "NetworkPolicy"}, f"{kinds}")
    for item, errors in zip(objects, schema_errors(objects), strict=True):
        check(not errors, f"{item['kind']} {item['metadata']['name']}: {errors}")


def the_schemas_reject_planted_mistakes(mesh):
    objects = render(EVERYTHING)
    plants = [
        ("StatefulSet", lambda spec: spec.update(replicas="3"), "/spec/replicas type integer"),
        ("StatefulSet", lambda spec: spec.pop("selector"), "/spec required selector"),
        ("StatefulSet", lambda spec: spec["template"]["spec"]["containers"][0].update(probe={}),
         "/containers/0/probe is unknown"),
        ("ServiceMonitor", lambda spec: spec["endpoints"][0].update(token="x"), "token is unknown"),
    ]
    planted = [copy.deepcopy(objects[kind, "live"]) for kind, _, _ in plants]
    for item, (_, plant, _) in zip(planted, plants):
        plant(item["spec"])
    for errors, (_, _, expected) in zip(schema_errors(planted), plants, strict=True):
        check(any(expected in error for error in errors), f"{expected}: {errors}")


def the_defaults_are_restrictive(mesh):
    objects = render()
    check(sorted(kind for kind, _ in objects) ==
          ["ConfigMap", "PodDisruptionBudget", "Service", "Service", "StatefulSet"], f"{objects}")
    pod, config = pod_of(objects), config_of(objects)
    check(pod["securityContext"]["runAsNonRoot"] and not pod["automountServiceAccountToken"], pod)
    check(pod["affinity"]["podAntiAffinity"], pod)
    for container in pod["initContainers"] + pod["containers"]:
        check(container["securityContext"] == {
            "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]}}, container)
        check(container["resources"]["limits"]["memory"] == "2Gi", container)
    budgets = sum(int(size.removesuffix("MiB")) for size in config["memory"].values())
    check(budgets <= 1024, f"the budgets leave half of the memory limit: {config['memory']}")
    done = subprocess.run([BUILD / "bin" / "weftd", "--print-config"], capture_output=True,
                          text=True, check=True)
    known = set(re.findall(r'"memory\.(\w+)"', done.stdout))
    in_environment = {name.lower() for name in re.findall(r"WEFT_MEMORY_(\w+)", str(pod))}
    check(set(config["memory"]) | in_environment == known,
          f"the chart sets each of the budgets {known}")


def values_reach_the_objects(mesh):
    objects = render(EVERYTHING)
    config = config_of(objects, "live")
    check((config["expect"], config["writes"]) == (5, {"min_members": 3}), config)
    check(config["web"]["clients"] and not config["web"]["api"], f"`config` overrides: {config}")
    check(config["mqtt"]["proxies"] == ["192.0.2.0/24"], config)
    for rendered, name, expected in ((objects, "live", [1883, 8883]), (render(), "weft", [])):
        ports = [port["port"] for port in rendered["Service", name]["spec"]["ports"]]
        check(ports == [7310, 8310, *expected], f"MQTT's ports are open only if enabled: {ports}")
    check(config["sessions"] == {"max": 1000000}, config)
    check({"live", "live.default.svc", "live.example.org", "other.example.org"} <=
          set(config["web"]["names"]), config)
    check((config["stop"]["delay"], config["drain"]["limit"]) == ("10s", "120s"), config)
    check(pod_of(objects, "live")["terminationGracePeriodSeconds"] == 160, "the drain can finish")
    check(config_of(render({"replicas": 2}))["writes"] == {"min_members": 1},
          "one of two nodes accepts writes while the other restarts")
    selector = objects["ServiceMonitor", "live"]["spec"]["selector"]["matchLabels"]
    scraped = [name for (kind, name), item in objects.items()
               if kind == "Service" and selector.items() <= item["metadata"]["labels"].items()]
    check(scraped == ["live-nodes"], f"each node is scraped once: {scraped}")
    template = objects["StatefulSet", "live"]["spec"]["template"]
    changed = render({**EVERYTHING, "config": {"log": {"level": "debug"}}})
    check(changed["StatefulSet", "live"]["spec"]["template"] != template,
          "a changed setting restarts the pods")


def one_value_selects_majority_safety(mesh):
    three, five = (render({"safety": "majority", "replicas": count}) for count in (3, 5))
    config = config_of(five)
    check((config["expect"], config["writes"], config["sessions"], config["topics"]["fsync"]) ==
          (5, {"min_members": 3}, {"safety": "majority"}, "always"), config)
    check(three["StatefulSet", "weft"]["spec"]["template"] ==
          five["StatefulSet", "weft"]["spec"]["template"], "scaling restarts no pod")
    check(render({"safety": None}) == render(), "--reuse-values keeps the default")


def scaling_restarts_no_pod(mesh):
    templates = [render({"keys": ELASTIC["keys"], **values})["StatefulSet", "weft"]["spec"]
                 ["template"] for values in (
        {}, {"replicas": 2}, {"replicas": 8}, {"config": {"writes": {"min_members": 3}}},
        {"autoscaling": {"enabled": True, "minReplicas": 5}},
        {"autoscaling": None, "networkPolicy": None})]  # as --reuse-values leaves them
    check(all(template == templates[0] for template in templates), f"{templates}")
    pod = pod_of(render({"config": {"reload": {"interval": "1m"}}}))
    check("WEFT_RELOAD_INTERVAL" in str(templates[0]) and "WEFT_RELOAD_INTERVAL" not in str(pod),
          "the environment does not override `config`")


def optional_objects_fit_together(mesh):
    objects = render(ELASTIC)
    config = config_of(objects)
    check((config["expect"], config["writes"]) == (3, {"min_members": 1}), config)
    check("replicas" not in objects["StatefulSet", "weft"]["spec"], "the autoscaler sets the size")
    check(config["mqtt"] == {"websocket": True} and "peers" not in config["curve"], config)
    ports = [[port["port"] for port in rule["ports"]] for rule in (
        objects["Service", "weft"]["spec"], objects["Service", "weft-internal"]["spec"],
        objects["NetworkPolicy", "weft"]["spec"]["ingress"][1])]
    check(ports == [[7310], [7310, 8310], [7310, 8310]], f"{ports}")
    routes = {route["path"]: route["backend"]["service"]["name"]
              for route in objects["Ingress", "weft"]["spec"]["rules"][0]["http"]["paths"]}
    check(routes["/mqtt"] == "weft-internal", f"the Ingress uses a Service with HTTP: {routes}")


def zones_environment_and_update_strategy_reach_the_pods(mesh):
    def environment(values):
        entries = pod_of(render(values))["containers"][0]["env"]
        found = {entry.pop("name"): entry for entry in entries}
        check(len(found) == len(entries), f"no name appears twice: {entries}")
        return found

    check(render(dict.fromkeys(("zones", "extraEnv", "updateStrategy"))) == render(),
          "--reuse-values keeps the defaults")
    zones = {"zones": {"enabled": True, "label": "example.org/rack", "spread": "required"}}
    check(environment(zones)["WEFT_ZONE"]["valueFrom"]["fieldRef"]["fieldPath"] ==
          "metadata.labels['example.org/rack']" and "WEFT_ZONE" not in environment({}), "the zone")
    spread, = pod_of(render(zones))["topologySpreadConstraints"]
    check((spread["topologyKey"], spread["whenUnsatisfiable"]) ==
          ("example.org/rack", "DoNotSchedule"), spread)
    objects = render(EVERYTHING)
    check(pod_of(objects, "live")["topologySpreadConstraints"] ==
          EVERYTHING["topologySpreadConstraints"], "explicit constraints replace the chart's")
    check(objects["StatefulSet", "live"]["spec"]["updateStrategy"] == {"type": "OnDelete"}, objects)
    extra = {"WEFT_ADVERTISE": {"value": "$(WEFT_NAME).example.org"}, "TZ": {"value": "7"}}
    found = environment({"extraEnv": [{"name": name, **rest} for name, rest in extra.items()]})
    check(found == environment({}) | extra and list(found)[-2:] == list(extra), found)


def the_pods_address_selects_the_family(mesh):
    weftd = pathlib.Path(mesh.folder, "weftd")
    weftd.write_text('#!/bin/sh\necho "$WEFT_HOST,$WEFT_WEB_HOST,$WEFT_MQTT_HOST"\n')
    weftd.chmod(0o755)
    mqtt, own = {"mqtt": {"tlsSecret": "tls"}}, {"config": {"host": "a", "web.host": "b"}}
    for values, variables, expected in (
            (mqtt, {"POD_IP": "192.0.2.7"}, ",,"), (mqtt, {}, "::,::,::"), ({}, {}, "::,::,"),
            (own, {}, ",,"), ({"config": {"web": {"host": "b"}}}, {"WEFT_HOST": "a"}, "a,,")):
        done = subprocess.run(pod_of(render(values))["containers"][0]["command"], text=True,
                              env={"PATH": f"{mesh.folder}:/bin", "POD_IP": "fd00::7", **variables},
                              capture_output=True, check=True)
        check(done.stdout.strip() == expected, f"{values}, {variables}: {done.stdout}")


def quotas_keep_their_order_or_cause_a_warning(mesh):
    roles = ["service", "member"]
    listed = {"config": {"quotas": [{"role": role, "sessions": 2000000} for role in roles]}}
    done = subprocess.run([BUILD / "bin" / "weftd", "--print-config", "-c", "-"], text=True,
                          input=json.dumps({"quotas": config_of(render(listed))["quotas"]}),
                          capture_output=True, check=True)
    check(json.loads(done.stdout)["quotas"]["value"] == listed["config"]["quotas"], done.stdout)
    for quotas, is_ambiguous in (({role: {"sessions": 2} for role in roles}, True),
                                 ({"*": {"sessions": 1}, "member": {"sessions": 2}}, False),
                                 (listed["config"]["quotas"], False)):
        values = {"config": {"quotas": quotas}}
        manifest, notes = helm("install", "weft", "--dry-run=client",
                               values=values).stdout.split("NOTES:")
        for text in (manifest, notes):
            check(("in this order: member, service." in text) == is_ambiguous, text)
        check(config_of(render(values))["quotas"] == quotas, "the quotas are passed on")


def the_rolling_restart_example_names_the_pods(mesh):
    folder, examples = pathlib.Path(mesh.folder), pathlib.Path(SOURCE, "examples")
    for program in ("kubectl", "weftctl"):
        (folder / program).write_text(f'#!/bin/sh\necho {program} "$@"\n')
        (folder / program).chmod(0o755)
    line = re.search(r"# +(RESTART=.*kubectl.*)", (examples / "rolling-restart.sh").read_text())[1]
    out = subprocess.run(["sh", "-c", f'PATH="$0:$PATH"; {line}', folder], cwd=examples, text=True,
                         capture_output=True, check=True).stdout
    spec = render()["StatefulSet", "weft"]["spec"]
    pods = [f"weft-{index}" for index in range(spec["replicas"])]
    check(re.findall("kubectl delete pod (.*)", out) == pods, out)
    check(re.findall(r"weftctl -s (\S+) .* --nodes 3", out)[1:] ==
          [f"{pod}.{spec['serviceName']}:7310" for pod in pods], out)


def invalid_values_are_explained(mesh):
    for values, expected in (
            ({"autoscaling": {"enabled": True}}, "requires keys.clusterKey"),
            ({**ELASTIC, "config": {"writes": {"min_members": 3}}}, "must be below"),
            ({**ELASTIC, "autoscaling": {"enabled": True, "minReplicas": 9}}, "must not exceed"),
            ({"service": {"ports": ["mqtts"]}}, "service.ports has mqtts"),
            ({"safety": "quorum"}, "safety"),
            *(({"safety": "majority", **values}, "3 to 7 replicas")
              for values in (ELASTIC, {"replicas": 2}, {"replicas": 8})),
            ({"safety": "majority", "config": {"writes": {"min_members": 1}}}, "be a majority"),
            ({"replicas": 0}, "replicas"),
            ({"zones": {"spread": "hard"}}, "spread"),
            ({"extraEnv": [{"value": "a"}]}, "extraEnv"),
            ({"extraEnv": [{"name": "WEFT_PORT", "value": "80"}]}, "must not set WEFT_PORT"),
            ({"replicaCount": 3}, "replicaCount"),
            ({"antiAffinity": "hard"}, "antiAffinity"),
            ({"fullnameOverride": "Weft.1"}, "set fullnameOverride to at most 52"),
            ({"ingress": {"enabled": True}}, "requires ingress.host"),
            ({"ingress": {"enabled": True, "host": "live.example.org"}}, "requires web.proxies"),
            ({"serviceMonitor": {"enabled": True}, "web": {"tlsSecret": "tls"}},
             "requires serviceMonitor.tlsConfig"),
            ({"config": {"port": 7000}}, "config must not set port"),
            ({"config": {"web": {"port": 80}}}, "config must not set web.port"),
            ({"config": {"mqtt": {"tls_port": 443}}}, "config must not set mqtt.tls_port"),
            ({"config": {"drain.limit": "5m"}}, "config must not set drain.limit")):
        done = helm("template", "weft", values=values)
        check(done.returncode != 0 and expected in done.stderr, f"{values}: {done.stderr}")


def the_rendered_files_are_current(mesh):
    manifest, config = rendered_files()
    hint = "is current; run tests/install/chart.py --write"
    check(parse((CONTAINER / "kubernetes.yaml").read_text()) == parse(manifest),
          f"kubernetes.yaml {hint}")
    check((CONTAINER / "weft.json").read_text() == config, f"weft.json {hint}")


need_helm()
if sys.argv[1:] == ["--write"]:
    for file_name, content in zip(("kubernetes.yaml", "weft.json"), rendered_files()):
        (CONTAINER / file_name).write_text(content)
    sys.exit(0)
if failure := install(pathlib.Path(__file__).parent / "schemas", SCHEMAS):
    sys.exit(f"FAILED: {failure}")
run_tests([the_chart_passes_helm_lint, all_objects_match_their_schemas,
           the_schemas_reject_planted_mistakes, the_defaults_are_restrictive,
           scaling_restarts_no_pod, optional_objects_fit_together,
           one_value_selects_majority_safety, zones_environment_and_update_strategy_reach_the_pods,
           quotas_keep_their_order_or_cause_a_warning, the_rolling_restart_example_names_the_pods,
           the_pods_address_selects_the_family,
           values_reach_the_objects, invalid_values_are_explained, the_rendered_files_are_current])
