"""examples/dispatch builds against the installed library, and its script does what it says."""

import os
import re
import subprocess

from _mesh import BIN, SANITIZE, SOURCE, Mesh, check, run_tests

WARNINGS = ["-O1", "-Werror", "-Wpedantic", "-Wshadow", "-Wconversion"]
CLOSED = "closed by the controller: the shift is over"
CHANGED = 'roles="courier","express" van=electric conflation=off'
UNCHANGED = 'roles="courier" van= conflation=on'
APPLIED = ("promote", "assign", "unconflate")


def admitted(name: str, node: str) -> list[str]:
    return [f"office: admits {name}", f"{name}: ready on node {node} as session ID"]


def orders(node: str, first: int, last: int, worker: str) -> list[str]:
    numbers = [str(number) for number in range(first, last + 1)]
    return [f"controller on {node}: order {' '.join(numbers)}",
            *(f"order {number} planned on node {worker}" for number in numbers)]


# For each step, the beginning of its title and a pattern for each of its lines. Their order is not
# compared, because answers from several nodes arrive in any order.
STEPS = {
    "Build": [],
    "Start three nodes": [f"node {node} is ready" for node in "abc"],
    "The office connects": [
        "office: ready on node a as session ID", *admitted("ada", "b"), *admitted("bob", "c"),
        *admitted("cy", "b"), "office: denies mallory",
        "mallory: cannot log in: .*ACCESS_DENIED.*"],
    "The couriers have subscribed": [
        "office: creates zones/north", "ada: zones/north: roads are clear",
        "bob: zones/north: roads are clear", "office: creates zones/south",
        "cy: zones/south: roads are clear"],
    "Workers start": [
        *(f"worker-{node}: ready on node {node} as session ID" for node in "bc"),
        *orders("c", 1, 1, "c")],
    "Each worker": orders("c", 2, 5, "[bc]"),
    "The worker on c is stopped": [
        *orders("c", 6, 13, "[bc]"), "worker-c: stopped with nothing unanswered"],
    "By session ID": [
        *(f"controller on c: {command} id ID" for command in ("ask", "show", *APPLIED, "show")),
        "ada is on node b", f"ada on node b: {UNCHANGED}", *["applied to 1"] * 3,
        f"ada on node b: {CHANGED}"],
    "By filter": [
        *(f"controller on c: {command} filter zone is 'north'" for command in ("ask", *APPLIED)),
        "ada is on node b", "bob is on node c", "2 of 2 answered", *["applied to 2"] * 3,
        "controller on c: show filter has zone", f"ada on node b: {CHANGED}",
        f"bob on node c: {CHANGED}", f"cy on node b: {UNCHANGED}"],
    "Add node d": [
        "node d is ready", *admitted("dee", "d"), "dee: zones/east: roads are clear",
        *orders("d", 14, 14, "b")],
    "Kill node a": [
        "office: resumed its session on node b", *admitted("eve", "d"),
        "eve: zones/west: roads are clear", "controller on c: ask filter has zone",
        "ada is on node b", "bob is on node c", "cy is on node b", "dee is on node d",
        "eve is on node d", "5 of 5 answered"],
    "Close": [
        "controller on c: close id ID", "applied to 1", "controller on c: close filter has zone",
        "applied to 4", *(f"{name}: {CLOSED}" for name in ("ada", "bob", "cy", "dee", "eve"))],
    "Stop": [f"{name}: stopped with nothing unanswered" for name in ("worker-b", "office")],
}


def install_library(prefix: str) -> str:
    """Installs libweft and its headers. Returns the directory of weft.pc."""
    for component in "library", "development":
        subprocess.run(["cmake", "--install", os.environ["WEFT_BUILD"], "--prefix", prefix,
                        "--component", component], check=True, stdout=subprocess.DEVNULL)
    return next(folder for folder, _, files in os.walk(prefix) if "weft.pc" in files)


def every_step_prints_its_results(mesh: Mesh) -> None:
    temporary = os.path.join(mesh.folder, "tmp")
    os.mkdir(temporary)
    packages = install_library(os.path.join(mesh.folder, "usr"))
    environment = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", TMPDIR=temporary,
                       PKG_CONFIG_PATH=os.path.relpath(packages, mesh.folder),
                       CFLAGS=" ".join(WARNINGS + SANITIZE))
    script = mesh.run("run.sh", ["env", "-C", mesh.folder,
                                 os.path.join(SOURCE, "examples/dispatch/run.sh")], env=environment)
    check(script.wait_exit(240) == 0 and script.log() == "", "the script ends without complaints")
    check(os.listdir(temporary) == [], "it removes its files")

    out = re.sub(r"[0-9a-f]{16}-[0-9a-f]{16}", "ID", script.out())
    steps = re.findall(r"^== (.*(?:\n   \w.*)*)\n((?:.+\n)*)", out, re.MULTILINE)
    check(len(steps) == len(STEPS), f"it has {len(STEPS)} steps, not {len(steps)}")
    for (title, text), (beginning, patterns) in zip(steps, STEPS.items()):
        lines = sorted(line.strip() for line in text.splitlines())
        check(title.startswith(beginning) and len(lines) == len(patterns)
              and all(map(re.fullmatch, sorted(patterns), lines)), f"{beginning}: {lines}")
        if beginning == "Each worker":
            check("node b" in text and "node c" in text, f"both workers take orders: {lines}")


if __name__ == "__main__":
    run_tests([every_step_prints_its_results])
