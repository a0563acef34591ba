"""The archive's programs work under the system call filters of their systemd units.

The test lays out this build's programs behind the archive's launcher, with this machine's loader
and libraries. It derives the seccomp filters from each unit's SystemCallFilter and
MemoryDenyWriteExecute as systemd does, so it needs neither root nor a running systemd."""

import ctypes
import errno
import functools
import json
import mmap
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
from typing import Callable

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "live", "helpers"))
import _hooks  # noqa: E402
import _mqtt  # noqa: E402
from _mesh import BIN, SOURCE, Mesh, check, run_tests  # noqa: E402

PACKAGING = pathlib.Path(SOURCE, "packaging")
COMPILED = ("weftd", "weft-hooks")
# From <seccomp.h> and <sys/shm.h>.
ALLOW, KILL_PROCESS, REFUSE = 0x7FFF0000, 0x80000000, 0x50000 | errno.EPERM
MASKED_EQUAL, SHM_EXEC = 7, 0o100000
# MemoryDenyWriteExecute refuses these calls if their third argument has all of these bits. From
# systemd 254 and Linux 6.3 on, a check in the kernel replaces the filter, and permits more.
WRITE_EXECUTE = {"mmap": mmap.PROT_WRITE | mmap.PROT_EXEC, "mprotect": mmap.PROT_EXEC,
                 "pkey_mprotect": mmap.PROT_EXEC, "shmat": SHM_EXEC}


class Comparison(ctypes.Structure):
    _fields_ = [("argument", ctypes.c_uint), ("operator", ctypes.c_int),
                ("mask", ctypes.c_uint64), ("value", ctypes.c_uint64)]


@functools.cache
def expand(name: str) -> set[str]:
    """Returns the system calls that a name or a group such as @privileged stands for."""
    if not name.startswith("@"):
        return {name}
    text = subprocess.check_output(["systemd-analyze", "syscall-filter", name], text=True)
    return {call for each in re.findall(r"^ +([@\w-]+)$", text, re.M) for call in expand(each)}


def compile_filter(default: int, action: int, calls: dict[str, int]) -> Callable[[], None]:
    """Returns a function that installs the filter. calls: as in WRITE_EXECUTE; 0 always matches."""
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(seccomp.seccomp_init(ctypes.c_uint32(default)))
    for name, bits in calls.items():
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        if number >= 0:  # the groups also list the calls of other architectures
            comparison = ctypes.byref(Comparison(2, MASKED_EQUAL, bits, bits))
            check(seccomp.seccomp_rule_add_array(context, action, number, int(bits != 0),
                                                 comparison) == 0, f"a rule for {name}")
    return lambda: check(seccomp.seccomp_load(context) == 0, "the kernel accepts the filter")


def restriction(program: str) -> Callable[[], None]:
    """Returns a function that puts its process under the filters of the program's unit."""
    unit = (PACKAGING / f"{program}.service").read_text()
    allowed = expand("@default")
    for is_denied, names in re.findall(r"^SystemCallFilter=(~?)(.*)", unit, re.M):
        calls = {call for name in names.split() for call in expand(name)}
        allowed = allowed - calls if is_denied else allowed | calls
    filters = []
    if "MemoryDenyWriteExecute=yes" in unit.splitlines():
        filters.append(compile_filter(ALLOW, REFUSE, WRITE_EXECUTE))
    filters.append(compile_filter(KILL_PROCESS, ALLOW, dict.fromkeys(allowed, 0)))

    def restrict() -> None:
        for install in filters:
            install()
    return restrict


def lay_out_archive(tree: pathlib.Path) -> pathlib.Path:
    """Returns the folder of the launchers."""
    headers = subprocess.check_output(["readelf", "-l", f"{BIN}/weftd"], text=True)
    loader = pathlib.Path(re.findall(r"(/\S+)\]", headers)[0])
    for folder in ("bin", "lib"):
        (tree / folder).mkdir(parents=True)
    shutil.copy(loader, tree / "lib")
    for words in (["-static-pie", f'-DLOADER="{loader.name}"', "launcher.c", f"-o{tree}/launcher"],
                  ["-shared", "-fPIC", "preload.c", f"-o{tree}/lib/libweft-preload.so"]):
        subprocess.run(["cc", "-std=c23", "-D_GNU_SOURCE", "-O2", *words], check=True,
                       cwd=PACKAGING / "archive")
    for program in COMPILED:
        os.link(tree / "launcher", tree / "bin" / program)
        shutil.copy(f"{BIN}/{program}", tree / "lib")
    return tree / "bin"


def the_filters_take_effect(mesh: Mesh) -> None:
    for program in COMPILED:
        for call, code in ((f"mprotect(0, 0, {mmap.PROT_READ})", 0),
                           (f"mprotect(0, 0, {mmap.PROT_EXEC})", 255),
                           ("fchown(-1, -1, -1)", -signal.SIGSYS)):
            script = f"import ctypes; exit(ctypes.CDLL(None).{call})"
            probe = mesh.run("probe", [sys.executable, "-c", script], cwd=mesh.folder,
                             preexec_fn=restriction(program))
            check(probe.wait_exit() == code, f"{call} gives {code} under {program}'s unit")


def the_services_start_serve_and_stop(mesh: Mesh) -> None:
    programs = lay_out_archive(pathlib.Path(mesh.folder, "archive"))
    node = _mqtt.start(mesh, "a", "--set", f"topics.file={mesh.folder}/topics", programs=programs,
                       preexec_fn=restriction("weftd"))
    mesh.wait_ready(node)
    _mqtt.connect(node).publish("price", b"4", retain=True)
    shop = _hooks.open_shop(mesh)
    shop.answers = {"/cart": (200, "application/json", "7")}
    config = _hooks.write(mesh, "hooks.json", json.dumps({
        "servers": node.clients, "sign_file": f"{mesh.folder}/sign",
        "hooks": {"request cart": shop.url("/cart")}}))
    hooks = mesh.run("weft-hooks", [f"{programs}/weft-hooks", config],
                     preexec_fn=restriction("weft-hooks"))
    hooks.wait_log("serves request cart")
    check(mesh.ctl(node, "req", "--wait", "5s", "cart")[0] == "7\n", "a request is posted")
    node.signal(signal.SIGHUP)
    node.wait_log(" reloaded")
    for service in (hooks, node):
        service.signal(signal.SIGTERM)
        check(service.wait_exit() == 0, f"{service.name} stops cleanly")


_hooks.need_hooks()
if shutil.which("systemd-analyze") is None:
    print("SKIPPED: systemd-analyze is not installed")
    sys.exit(77)
run_tests([the_filters_take_effect, the_services_start_serve_and_stop])
