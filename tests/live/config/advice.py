"""`weftd --check-config` advises on the deployment settings that `weftctl init` writes."""

import json
import pathlib
import re
import subprocess
from typing import Any

from _mesh import BIN, SOURCE, Mesh, check, run_tests

SEEDS = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]  # never dialed


def weftd(path: pathlib.Path, *words: str, **env: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([f"{BIN}/weftd", "-c", str(path), *words], capture_output=True,
                          text=True, check=False, env={"HOME": str(path.parent), **env})
    check(done.returncode == 0, f"{done}")
    return done


def advice(path: pathlib.Path, *words: str, **env: str) -> str:
    """Returns the lines to paste."""
    done = weftd(path, "--check-config", *words, **env)
    check(done.stdout == "the configuration is good\n", f"scripts read the same: {done}")
    return done.stderr.partition("weftd: advice: ")[2].partition("\n")[2]


def parse(lines: str) -> dict[str, Any]:
    return {key: json.loads(value) for key, value in re.findall(r'"([\w.]+)": ([^,{]+),', lines)}


def checklist() -> dict[str, Any]:
    return parse(pathlib.Path(SOURCE, "docs/operations/production-checklist.md").read_text())


def write(mesh: Mesh, name: str, config: dict[str, Any]) -> pathlib.Path:
    path = pathlib.Path(mesh.folder, f"{name}.json")
    path.write_text(json.dumps(config))
    return path


def paste(path: pathlib.Path, *words: str) -> dict[str, Any]:
    lines = advice(path, *words)
    path.write_text(path.read_text().replace("{", "{\n" + lines, 1))
    check(advice(path, *words) == "", f"no advice is left: {path.read_text()}")
    return parse(lines)


def a_cluster_starts_with_the_pasted_lines(mesh: Mesh) -> None:
    sections = {"mqtt": {"port": 0}, "sessions": {"max": 100}, "topics": {"fsync": "interval"}}
    paths = [write(mesh, name, sections) for name in ("a", 'b "quoted"')]
    for path in paths:
        pasted = paste(path, "--seed", SEEDS[0])
        check(pasted.keys() == checklist().keys(), f"{pasted}")
    quick_stop = "--set", "stop.delay=0", "--set", "drain.limit=0"
    a = mesh.start("a", "-c", str(paths[0]), *quick_stop)
    mesh.wait_agreed(a, mesh.start("b", "-c", str(paths[1]), *quick_stop, seeds=[a]))
    check("advice:" not in a.log(), "a start prints none")


def init_writes_the_checklist(mesh: Mesh) -> None:
    subprocess.run([f"{BIN}/weftctl", "init", "new", "--hosts", "127.0.0.1,127.0.0.2,127.0.0.3",
                    "--dns-name", "localhost"], cwd=mesh.folder, capture_output=True, check=True)
    path = pathlib.Path(mesh.folder, "new/node/weft.json")
    written = json.loads(weftd(path, "--print-config").stdout)
    check(len(checklist()) >= 3, f"{checklist()}")
    for key, value in checklist().items():
        check(written[key]["value"] == value, f"{key}: {written[key]}")


def only_a_clustered_node_gets_advice(mesh: Mesh) -> None:
    path = write(mesh, "a", {})
    check(advice(path) == "", "a single node gets none")
    for setting in ("expect=2", "writes.min_members=2", f"seeds={SEEDS[0]}"):
        check("stop.delay" in parse(advice(path, "--set", setting)), setting)


def an_explicit_default_declines_it(mesh: Mesh) -> None:
    path = write(mesh, "a", {"seeds": SEEDS, "mqtt.on": True, "rebalance": {"auto": False}})
    left = parse(advice(path, "--set", "drain.limit=0"))
    check(checklist().keys() - left.keys() == {"rebalance.auto", "drain.limit"}, f"{left}")
    check(advice(path, "--set", "drain.limit=0", WEFT_STOP_DELAY="0") == "", "so does a variable")


run_tests([a_cluster_starts_with_the_pasted_lines, init_writes_the_checklist,
           only_a_clustered_node_gets_advice, an_explicit_default_declines_it])
