"""Runs the image and compose.yaml under Docker, and the packages' services under systemd, in the
guests of _guest.py.

The Dockerfile and compose.yaml are used unchanged, but a guest can neither pull nor download. So
its base images are made by debootstrap, apt has a local repository, and packaging/build.sh only
copies packages that were built outside. WEFT_BUILD is the build to make them of, or WEFT_PACKAGES
a folder that has them. WEFT_COMPOSE is the program of Compose 2, which Debian 12 lacks. Without
that variable, `micromamba` installs it."""

import contextlib
import os
import pathlib
import platform
import re
import shutil
import sys
from collections.abc import Iterator

from _guest import CACHE, Guest, make_mirror, make_root, run
from _helm import BUILD, CONTAINER, install_program
from _mesh import EXIT_SKIPPED, Failed, Mesh, check, run_tests, wait_until

PATIENCE_S = 600
COMPOSE = "docker compose -f sources/packaging/container/compose.yaml"
LOCAL_ADMIN = "weftctl --user admin --password-file password -t 120s"
ADMIN = f"{LOCAL_ADMIN} --server-key sources/peers"  # through the balancer
UNITS = ("weftd", "weft-hooks", "weft-accounts", "weft-archive", "weft-bridge")
# The user and the command are those of the official image.
HAPROXY = """\
FROM debian:12-slim
ADD haproxy.tar /
USER haproxy
STOPSIGNAL SIGUSR1
CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]
"""


@contextlib.contextmanager
def boot(mesh: Mesh, diagnosis: str) -> Iterator[Guest]:
    """Starts a guest with the packages in ./packages, and their dependencies in apt's reach.
    Prints the output of the command `diagnosis` if the test fails."""
    files = pathlib.Path(mesh.folder, "files")
    packages = files / "packages"
    packages.mkdir(parents=True)
    source = pathlib.Path(os.environ.get("WEFT_PACKAGES", f"{mesh.folder}/made"))
    if "WEFT_PACKAGES" not in os.environ:
        run("cmake", "--build", BUILD, "--target", "weft_bridge_modules")
        run("cpack", "--config", BUILD / "CPackConfig.cmake", "-B", source)
    debs = [pathlib.Path(shutil.copy(path, packages)) for path in source.glob("*.deb")
            if not path.name.startswith("libweft")]

    shutil.copytree(CONTAINER, files / "sources/packaging/container")
    shutil.copy(pathlib.Path(__file__).with_name("guest_services.sh"), files)

    overlay = files / "overlay"
    (overlay / "etc/apt").mkdir(parents=True)
    (overlay / "etc/apt/sources.list").write_text("deb [trusted=yes] file:/mirror ./\n")
    make_mirror(overlay / "mirror", debs)
    run("tar", "-cf", files / "base.tar", "-C", CACHE / "base", "--exclude=./var/cache/apt/*",
        "--exclude=./var/lib/apt/lists/*", "--exclude=./etc/apt/sources.list", ".",
        "-C", overlay, "etc/apt/sources.list", "mirror")
    (files / "haproxy").mkdir()
    shutil.copy(CACHE / "haproxy.tar", files / "haproxy")
    (files / "haproxy/Dockerfile").write_text(HAPROXY)
    compose = os.getenv("WEFT_COMPOSE") or install_program("docker-compose", "docker-compose=2")
    (files / ".docker/cli-plugins").mkdir(parents=True)
    shutil.copy(compose, files / ".docker/cli-plugins/docker-compose")

    with contextlib.closing(Guest(files)) as guest:
        guest("cp -r overlay/* / && apt-get update && apt-get install -y ./packages/weft_*.deb")
        try:
            yield guest
        except Failed:
            print(guest.attempt(diagnosis)[1], flush=True)
            raise


def wait_for(guest: Guest, command: str, output: str) -> None:
    wait_until(lambda: guest.attempt(command) == (0, output), f"{command} prints {output!r}",
               PATIENCE_S)


def opening_commands(name: str) -> list[str]:
    """Returns the commands in the first comment of a file in packaging/container."""
    comment = (CONTAINER / name).read_text().split("\n\n")[0]
    return re.findall(r"^#     (.*?)(?: +#.*)?$", comment, re.MULTILINE)


def prepare_docker(guest: Guest) -> None:
    """Makes the base images, and replaces the compilation with a copy of the packages."""
    guest("""docker import base.tar debian:12-slim && docker build -t haproxy:2.8 haproxy
             docker tag debian:12-slim mambaorg/micromamba:debian12-slim
             cd sources && cp -r ../packages . && echo true >packaging/toolchain.sh
             echo 'mkdir -p build/release && cp -r packages build/release' >packaging/build.sh
             chmod +x packaging/build.sh packaging/toolchain.sh""")


def check_clean_stop(guest: Guest, command: str, containers: int) -> None:
    since = guest("date +%s.%N")
    guest(command)
    codes = guest(f"docker events --since {since} --until 0s --filter event=die "
                  "--format '{{.Actor.Attributes.exitCode}}'")
    check(codes.split() == ["0"] * containers, f"the exit codes after {command}: {codes}")


def check_image(guest: Guest) -> None:
    build, *runs = opening_commands("Dockerfile")
    guest(f"cd sources && {build}")
    guest("""echo '{ "name": "mounted", "web": { "on": true } }' >weft.json""")
    for command, name in zip(runs, ("", "mounted"), strict=True):
        container = guest(command.replace("docker run", "docker run --detach"))
        wait_for(guest, f"docker inspect -f '{{{{.State.Health.Status}}}}' {container}", "healthy")
        check(name in guest(f"docker exec {container} weftctl -t 60s node ls"), command)
        check_clean_stop(guest, f"docker stop {container}", 1)


def check_compose(guest: Guest) -> None:
    def ctl(node: str, words: str) -> str:
        """Returns a command that runs weftctl in the guest, connected to one node."""
        address = guest(f"docker inspect weft-{node}-1 "
                        "-f '{{.NetworkSettings.Networks.weft_default.IPAddress}}'")
        return f"{ADMIN} -s {address} {words}"

    def check_requests(*nodes: str) -> None:
        for node in nodes:
            check(guest(ctl(node, "req --wait 60s hello")) == "hi", f"a request through {node}")

    output = guest("\n".join(["cd sources", *opening_commands("compose.yaml"),
                              "umask 077; echo $WEFT_ADMIN_PASSWORD >../password"]))
    check("OK: 3 nodes ready" in output, output)
    _, refusal = guest.attempt("weftctl --server-key sources/peers -t 60s topic ls")
    check("ACCESS_DENIED" in refusal, f"an anonymous client is refused: {refusal}")
    guest(f"systemd-run --same-dir --unit=handler {ctl('a', 'reply hello hi')}")
    check_requests("b", "c")
    guest(f"""{ADMIN} topic set --retry prices/tea 4.2
              {ADMIN} topic keep chat --last 10
              {ADMIN} topic publish --retry chat hello""")

    # Docker does not restart what it has killed itself.
    guest("docker kill weft-b-1")
    check_requests("c")
    guest(f"{ADMIN} topic set --retry prices/milk 1.25")
    guest(f"{COMPOSE} up --detach --wait a b c")
    guest(f"{ADMIN} check cluster --nodes 3")
    check(guest(ctl("b", "topic get prices/milk")) == "1.25", "the node has caught up")
    guest("kill -KILL $(docker inspect -f '{{.State.Pid}}' weft-c-1)")
    wait_for(guest, "docker inspect -f '{{.RestartCount}} {{.State.Health.Status}}' weft-c-1",
             "1 healthy")
    guest(f"{ADMIN} check cluster --nodes 3")
    check_requests("b", "c")

    guest("systemctl stop handler")
    check_clean_stop(guest, f"{COMPOSE} down", 4)
    guest(f"{COMPOSE} up --detach")  # without the password
    guest(f"{ADMIN} check cluster --nodes 3")
    for node in "abc":
        values = [guest(ctl(node, f"topic get prices/{name}")) for name in ("tea", "milk")]
        check(values == ["4.2", "1.25"], f"{node} has the values: {values}")
        check("hello" in guest(ctl(node, "topic history chat")), f"{node} has the message")

    guest("systemctl restart docker")  # as an upgrade of Docker or a reboot does
    running = guest("docker ps --format '{{.Names}}'").split()
    check(len(running) == 4, f"the nodes and the balancer are restarted: {running}")
    guest(f"{ADMIN} check cluster --nodes 3")
    check(guest(f"{ADMIN} topic get prices/tea") == "4.2", "the value is restored")


def docker_runs_the_image_and_the_compose_file(mesh: Mesh) -> None:
    health = "docker inspect -f '{{json .State.Health}}' $(docker ps -q)"
    with boot(mesh, f"docker ps -a; {COMPOSE} logs --tail 40; {health}") as guest:
        prepare_docker(guest)
        check_image(guest)
        check_compose(guest)


def check_services(guest: Guest, value: int) -> None:
    """Uses all five: a device logs in and publishes, and a web server answers a request."""
    for port in (8310, 7301, 7302, 7303):
        wait_for(guest, f"curl -fs -o /dev/null http://127.0.0.1:{port}/healthz", "")
    wait_for(guest, f"mosquitto_pub -h 127.0.0.1 -u pump-7 -P $(cat device-password) -q 1 -r "
             f"-t devices/pump-7 -m {value}", "")
    wait_for(guest, "mosquitto_sub -h 127.0.0.1 -p 1884 -t site7/devices/pump-7 -C 1 -W 10",
             str(value))
    query = f"SELECT DISTINCT path FROM messages WHERE value::text = '{value}'"
    wait_for(guest, f'cd / && runuser -u weft-archive -- psql -Atc "{query}"', "devices/pump-7")
    wait_for(guest, f"{LOCAL_ADMIN} req --wait 60s cart/total 1", "8.4")


def systemd_runs_the_services(mesh: Mesh) -> None:
    def show(unit: str, properties: str) -> str:
        return f"systemctl show --value -p {properties} {unit} | sort | xargs"

    def check_units(expected: str, *units: str) -> None:
        for unit in units:
            wait_for(guest, show(unit, "NRestarts,ActiveState,Result"), expected)

    with boot(mesh, "journalctl -n 150 -u 'weft*'") as guest:
        guest("apt-get install -y ./packages/{weft-,python3-}*.deb")
        guest("systemctl start weftd && weftctl -t 60s node ls && systemctl stop weftd")
        guest("bash -e guest_services.sh")
        guest(f"systemctl enable --now {' '.join(UNITS)}")
        check_services(guest, 1)
        guest("systemctl reload weftd")
        guest("cp /etc/weft/weft.json good.json && echo wrong >>/etc/weft/weft.json")
        check(guest.attempt("systemctl reload weftd")[0] != 0, "an invalid file fails the reload")
        guest("cp good.json /etc/weft/weft.json")
        check_units("0 active success", *UNITS)

        guest(f"systemctl kill --signal=KILL {' '.join(UNITS[1:])}")
        check_units("1 active success", *UNITS[1:])
        check_services(guest, 2)
        for restarts, signal in enumerate(("KILL", "STOP"), 1):  # the second is for the watchdog
            guest(f"systemctl kill --signal={signal} weftd")
            check_units(f"{restarts} active success", "weftd")
            check_services(guest, 2 + restarts)

        for unit in reversed(UNITS):
            guest(f"systemctl stop {unit}")
            state = guest(show(unit, "ExecMainStatus,Result"))
            check(state == "0 success", f"{unit} stops cleanly: {state}")
        guest("systemctl start weftd")
        check(guest(f"{LOCAL_ADMIN} topic get devices/pump-7") == "4", "the value is restored")

        # No service is restarted after a mistake in its configuration.
        guest("""echo wrong | tee -a /etc/weft*/*.json
                 echo WEFT_LOG_FORMAT=wrong | tee -a /etc/weft-*/*.env
                 systemctl start weft-{hooks,accounts,archive,bridge}""")
        check_units("0 exit-code failed", *UNITS[1:])
        guest.attempt("systemctl restart weftd")
        check_units("0 exit-code failed", "weftd")


if os.geteuid() != 0 or not shutil.which("qemu-system-x86_64") or (
        platform.freedesktop_os_release().get("VERSION_CODENAME"),
        platform.machine()) != ("bookworm", "x86_64"):
    print("SKIPPED: this needs root, QEMU, and packages built on Debian 12 for amd64")
    sys.exit(EXIT_SKIPPED)
make_root()
run_tests([docker_runs_the_image_and_the_compose_file, systemd_runs_the_services])
