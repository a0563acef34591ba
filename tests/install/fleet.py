"""Runs the commands of docs/guides/fleet.md, with the packages' units and configuration files. Each
node's host is a network namespace, and the test takes the place of ssh and systemd. The namespace
has only one user, so machine.sh checks that the services work under their own."""

import os
import pathlib
import re
import shutil
import signal
import subprocess

from _helm import BUILD
from _mesh import SOURCE, Mesh, Process, Skipped, check, run_tests, wait_until
from _pods import PATIENCE_S
from _runtime import Runtime, enter_own_network

ROOT = pathlib.Path(SOURCE)
GUIDE = (ROOT / "docs/guides/fleet.md").read_text()
SERVICES = ("accounts", "archive")
# systemctl leaves a file for the test, which then starts the unit.
STAND_INS = """
export TAR_OPTIONS=--no-same-owner
systemctl() { shift 2; for unit; do touch "start/$unit${host:+@$host}"; done; }
ssh() { mkdir etc-$host; eval "$(echo "$2" | sed "s|/etc/weft|etc-$host|")"; }
runuser() { shift 3; "$@"; }
"""


def install_packages(folder: pathlib.Path) -> dict[str, str]:
    """Replaces /etc and /var/lib in this mount namespace. Returns the programs' environment."""
    for name in ("etc", "lib", "bin", "start"):
        (folder / name).mkdir()
    (folder / "etc/passwd").write_text("".join(f"weft-{name}:x:0:0::/:\n" for name in SERVICES))
    shutil.copy("/etc/ld.so.cache", folder / "etc")
    for name in SERVICES:
        for parent in ("lib", "etc"):
            (folder / parent / f"weft-{name}").mkdir()
        shutil.copy(ROOT / f"packaging/{name}.env", folder / f"etc/weft-{name}")
        (folder / f"bin/weft-{name}").symlink_to(ROOT / f"examples/{name}/{name}.py")
    for source, target in (("etc", "/etc"), ("lib", "/var/lib")):
        subprocess.run(["mount", "--bind", folder / source, target], check=True)
    return {"PATH": f"{folder}/bin:{BUILD}/bin:/usr/bin:/bin", "PYTHONPATH": str(ROOT / "python"),
            "PYTHONDONTWRITEBYTECODE": "1"}


def unit_setting(unit: str, key: str) -> str:
    text = (ROOT / f"packaging/{unit}.service").read_text().replace("\\\n", "")
    return re.findall(f"^{key}=(.*)", text, re.MULTILINE)[0].removeprefix("/usr/bin/")


def the_guide_leads_to_a_stored_message(mesh: Mesh) -> None:
    for program in ("curl", "mosquitto_pub", "sqlite3"):
        if shutil.which(program, path="/usr/bin") is None:
            raise Skipped(f"{program} is not installed")
    runtime, folder = Runtime(mesh), pathlib.Path(mesh.folder)
    hosts = {f"10.0.0.{number}": runtime.add_host() for number in (11, 12, 13)}
    environment = install_packages(folder)
    *steps, query, row = re.findall(r"^```\w*\n(.*?)^```", GUIDE, re.DOTALL | re.MULTILINE)
    script = re.sub(r"10\.0\.0\.\d+", lambda found: hosts[found[0]], "unset host\n".join(steps))
    shell = mesh.run("guide", ["bash", "-eo", "pipefail", "-c", STAND_INS + script], cwd=folder,
                     env=environment)
    started: dict[str, Process] = {}

    def start(unit: str, host: str = "") -> Process:
        command = unit_setting(unit, "ExecStart")
        if not host:
            variables = unit_setting(unit, "EnvironmentFile")
            return mesh.run(unit, ["sh", "-afec", f". {variables}; exec {command}"],
                            cwd=unit_setting(unit, "WorkingDirectory"), env=environment)
        (data := folder / f"data-{host}").mkdir()
        return runtime.run(host, host, command.split(), {}, [
            (folder / f"etc-{host}", "/etc/weft", True), (data, "/var/lib/weft", False)])

    def has_ended() -> bool:
        for name in set(os.listdir(folder / "start")) - set(started):
            started[name] = start(*name.split("@"))
        return shell.process.poll() is not None

    wait_until(has_ended, "the guide's commands end", PATIENCE_S)
    check(shell.wait_exit() == 0, shell.out() + shell.log())
    check(shell.out().split()[-2:] == ["ok", "ok"], f"both services are healthy: {shell.out()}")
    wait_until(lambda: subprocess.run(["sh", "-c", query], capture_output=True, text=True,
                                      env=environment).stdout == row, "the message is stored")
    for name in SERVICES:
        started[f"weft-{name}"].signal(signal.SIGTERM)
        check(started[f"weft-{name}"].wait_exit() == 0, f"weft-{name} stops cleanly")


enter_own_network()
run_tests([the_guide_leads_to_a_stored_message])
