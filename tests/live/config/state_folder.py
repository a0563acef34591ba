"""A node keeps its data in a folder of its own unless it is asked to have no files."""

import json
import os
import pathlib
import signal
import subprocess
from typing import Any

import _mqtt
from _mesh import BIN, Mesh, Node, check, in_own_network, run_tests

FOLDER = "weft_127.0.0.1_7310"
GUESTS = "--set", "auth.anonymous_roles=guest", "--set", 'permissions={"guest": ["*"]}'


def home(mesh: Mesh) -> pathlib.Path:
    path = pathlib.Path(mesh.folder, "home")
    path.mkdir(exist_ok=True)
    return path


def base(mesh: Mesh) -> pathlib.Path:
    return home(mesh) / ".local/state/weft"


def environment(**variables: Any) -> dict[str, str]:
    kept = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
    return kept | {name: str(value) for name, value in variables.items()}


def weftd(mesh: Mesh, *words: str, code: int = 0, **variables: Any) -> str:
    done = subprocess.run([f"{BIN}/weftd", *words], capture_output=True, text=True, check=False,
                          env=environment(**(variables or {"HOME": home(mesh)})), timeout=60)
    check(done.returncode == code, f"{done}")
    return done.stdout + done.stderr


def values(mesh: Mesh, *words: str, **variables: Any) -> dict[str, Any]:
    printed = json.loads(weftd(mesh, *words, "--print-config", **variables))
    return {key: entry["value"] for key, entry in printed.items()}


def start(mesh: Mesh, *words: str) -> Node:
    """Mesh.start would ask for a node without files."""
    node = Node(mesh.folder, f"{len(mesh.processes):02d}-node", [f"{BIN}/weftd", *words],
                env=environment(HOME=home(mesh)))
    mesh.processes.append(node)
    node.wait_listening()
    mesh.wait_ready(node)
    return node


def start_broker(mesh: Mesh) -> Node:
    node = start(mesh, "--mqtt")
    node.mqtt = "127.0.0.1", 1883
    return node


def stop(node: Node) -> None:
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, node.log())


def a_plain_node_keeps_its_data(mesh: Mesh) -> None:
    if not in_own_network(a_plain_node_keeps_its_data):
        return
    node = start_broker(mesh)
    check(f"file={base(mesh) / FOLDER}/topics " in node.log(), "the log names the folder")
    check((base(mesh) / FOLDER).stat().st_mode & 0o777 == 0o700, "it is private")
    device = _mqtt.connect(node, "pump", persistent=True)
    device.subscribe("jobs", 1)
    device.disconnect()
    _mqtt.connect(node).publish("jobs", b"queued", 1)
    mesh.ctl(node, "topic", "set", "limit", "80")
    mesh.ctl(node, "config", "set", "role guest view_mesh")
    check("another node runs there" in weftd(mesh, code=3), "a second one explains its failure")
    stop(node)

    def check_contents() -> None:
        node = start_broker(mesh)
        check("80" in mesh.ctl(node, "topic", "get", "limit")[0], "the topic is kept")
        check("role guest view_mesh" in mesh.ctl(node, "config", "pull")[0], "so is the document")
        check(_mqtt.resume(node, "pump").message().payload == b"queued", "and the message")
        stop(node)

    weftd(mesh, "--backup", f"{mesh.folder}/backup")
    check_contents()
    home(mesh).rename(f"{mesh.folder}/former")
    check("does not exist" in weftd(mesh, "--backup", f"{mesh.folder}/none", code=2), "no node")
    weftd(mesh, "--restore", f"{mesh.folder}/backup")
    check_contents()


def only_nodes_with_files_get_a_folder(mesh: Mesh) -> None:
    if not in_own_network(only_nodes_with_files_get_a_folder):
        return
    for words in (["--memory"], ["--port", "0"], ["--set", "topics.file="]):
        stop(start(mesh, *words))
        check(values(mesh, *words)["shared.file"] == "", f"{words}")
    weftd(mesh, "--check-config")
    check(not list(home(mesh).iterdir()), "nothing is left")
    start(mesh)
    start(mesh, "--port", "7320")
    found = sorted(path.name for path in base(mesh).iterdir())
    check(found == [FOLDER, "weft_127.0.0.1_7320"], f"{found}")


def the_folder_follows_the_settings(mesh: Mesh) -> None:
    public = "--host", "0.0.0.0:7400", "--insecure", *GUESTS
    cases: list[tuple[tuple[str, ...], dict[str, str], str, str]] = [
        ((), {"STATE_DIRECTORY": "/s:/t", "XDG_STATE_HOME": "/x"}, f"/s/{FOLDER}/topics", "shared"),
        ((), {"XDG_STATE_HOME": "/x"}, f"/x/weft/{FOLDER}/topics", "shared"),
        ((), {"XDG_STATE_HOME": "x"}, f"/h/.local/state/weft/{FOLDER}/topics", "shared"),
        (("--cluster", "../a%"), {"STATE_DIRECTORY": "/s"},
         "/s/..%2Fa%25_127.0.0.1_7310/topics", "shared"),
        (public, {"STATE_DIRECTORY": "/s"}, "/s/weft_0.0.0.0_7400/topics", ""),
        (("--set", "topics.file=/d/t", "--port", "0"), {}, "/d/t", "t.shared"),
        (("--set", "topics.file=/d/t", "--set", "shared.file="), {}, "/d/t", "")]
    for words, variables, topics, shared in cases:
        found = values(mesh, *words, HOME="/h", **variables)
        wanted = topics, shared and f"{os.path.dirname(topics)}/{shared}"
        check((found["topics.file"], found["shared.file"]) == wanted, f"{words}: {found}")


def a_node_without_a_usable_folder_does_not_start(mesh: Mesh) -> None:
    blocked = pathlib.Path(mesh.folder, "file")  # unlike a mode, this also stops root
    blocked.touch()
    for variables in ({"HOME": blocked}, {"HOME": ""}, {"HOME": "/" + 250 * "h"}):
        for words in ((), ("--check-config",)):
            error = weftd(mesh, *words, code=2, **variables)
            check("set topics.file" in error and "--memory" in error, error)
        weftd(mesh, "--memory", "--check-config", **variables)


def the_check_announces_the_files(mesh: Mesh) -> None:
    notes = weftd(mesh, "--check-config")
    check(f"its data in {base(mesh) / FOLDER}, " in notes and "will begin to apply" in notes and
          "warning" not in notes, notes)
    check("note" not in weftd(mesh, "--memory", "--check-config"), "nothing changes for this one")
    notes = weftd(mesh, "--set", f"topics.file={mesh.folder}/t", "--check-config")
    check("its data in" not in notes and f"{mesh.folder}/t.shared" in notes, notes)


def the_default_shared_file_adds_no_login_step(mesh: Mesh) -> None:
    for words, chain in (((), "anonymous"), (("--set", "shared.file=s"), "users,anonymous")):
        printed = json.loads(weftd(mesh, *GUESTS, *words, "--print-config"))
        check(printed["shared.file"]["value"] and printed["auth.chain"]["effective"] == chain,
              f"{printed['auth.chain']}")


def the_printed_values_mean_the_same(mesh: Mesh) -> None:
    keys = "topics.file", "shared.file", "topics.fsync", "expect", "writes.require_larger_side"
    printed = {key: value for key, value in values(mesh).items() if key in keys}
    check([printed[key] for key in keys[2:]] == ["auto", "auto", True], f"{printed}")
    path = pathlib.Path(mesh.folder, "printed.json")
    path.write_text(json.dumps(printed), encoding="utf-8")
    check(values(mesh, "-c", str(path), HOME="/elsewhere") == values(mesh), "they are read back")


run_tests([a_plain_node_keeps_its_data, only_nodes_with_files_get_a_folder,
           the_folder_follows_the_settings, a_node_without_a_usable_folder_does_not_start,
           the_check_announces_the_files, the_default_shared_file_adds_no_login_step,
           the_printed_values_mean_the_same])
