"""_guest.py - a QEMU guest with systemd and Docker. It has no network device: files reach it on a
second disk, and commands through a serial port. guest_root.sh makes its root, which is kept in the
build directory. What a guest writes is discarded."""

import base64
import hashlib
import os
import pathlib
import select
import shutil
import subprocess
import time

from _helm import BUILD
from _mesh import Failed, check

RECIPE = pathlib.Path(__file__).resolve().with_name("guest_root.sh")
CACHE = BUILD / "guest"
COMMAND_LIMIT_S = 1800  # emulation is about ten times slower than the host


def run(*words: object, folder: pathlib.Path | None = None) -> str:
    """Runs a program on the host, and returns its output."""
    done = subprocess.run(list(map(str, words)), cwd=folder, stdin=subprocess.DEVNULL, text=True,
                          capture_output=True, check=False)
    check(done.returncode == 0, f"{words}: {done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def make_root() -> None:
    """Fills the cache, unless it was made by the present recipe."""
    stamp = CACHE / hashlib.sha256(RECIPE.read_bytes()).hexdigest()
    if not stamp.exists():
        shutil.rmtree(CACHE, ignore_errors=True)
        CACHE.mkdir()
        run("bash", RECIPE, CACHE)
        stamp.touch()


def make_mirror(folder: pathlib.Path, packages: list[pathlib.Path]) -> None:
    """Makes a repository with all that a minimal Debian needs to install these files."""
    base = CACHE / "base"
    own = {run("dpkg-deb", "-f", path, "Package").strip() for path in packages}
    needs = [need.strip() for path in packages for field in ("Depends", "Recommends")
             for need in run("dpkg-deb", "-f", path, field).split(",")
             if need.strip() and need.split()[0] not in own]
    run("chroot", base, "apt-get", "update")
    run("chroot", base, "apt-get", "satisfy", "-y", "--download-only", "--no-install-recommends",
        *needs)
    folder.mkdir()
    for path in (base / "var/cache/apt/archives").glob("*.deb"):
        shutil.copy(path, folder / path.name.replace("%3a", "-"))
    (folder / "Packages").write_text(run("dpkg-scanpackages", "--multiversion", ".", folder=folder))


class Guest:
    """Boots with the contents of `files` in /root. Call it with a shell command."""

    def __init__(self, files: pathlib.Path) -> None:
        self.disk, self.console = files.with_suffix(".tar"), files.with_suffix(".console")
        run("tar", "-C", files, "-cf", self.disk, ".")
        # Inside another virtual machine, /dev/kvm can exist and still not run a guest.
        if not (os.access("/dev/kvm", os.W_OK) and self.boot("kvm", 30)):
            check(self.boot("tcg", COMMAND_LIMIT_S), f"no boot: {self.console.read_text()[-3000:]}")
        self("tar -xf /dev/vdb")

    def boot(self, accelerator: str, limit_s: float) -> bool:
        self.qemu = subprocess.Popen([
            "qemu-system-x86_64", "-nodefaults", "-nic", "none", "-display", "none", "-no-reboot",
            "-accel", accelerator, "-smp", "2", "-m", "4G", "-snapshot",
            "-kernel", f"{CACHE}/vmlinuz", "-initrd", f"{CACHE}/initrd.img",
            "-append", "root=/dev/vda rw console=ttyS0 panic=-1 mitigations=off",
            "-drive", f"file={CACHE}/root.img,format=raw,if=virtio",
            "-drive", f"file={self.disk},format=raw,if=virtio",
            "-serial", f"file:{self.console}", "-device", "virtio-rng", "-device", "virtio-serial",
            "-chardev", "stdio,id=agent", "-device", "virtserialport,chardev=agent,name=agent"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            self.attempt("true", limit_s)
        except (Failed, BrokenPipeError):
            self.close()
            return False
        print(f"the guest runs with {accelerator}", flush=True)
        return True

    def close(self) -> None:
        self.qemu.kill()
        self.qemu.wait()

    def attempt(self, command: str, limit_s: float = COMMAND_LIMIT_S) -> tuple[int, str]:
        """Returns the exit code, and both outputs. The first command that fails ends the shell."""
        assert self.qemu.stdin and self.qemu.stdout
        self.qemu.stdin.write(base64.b64encode(command.encode()) + b"\n")
        self.qemu.stdin.flush()
        line, end = b"", time.monotonic() + limit_s
        while not line.endswith(b"\n"):
            ready, _, _ = select.select([self.qemu.stdout], [], [], max(0, end - time.monotonic()))
            chunk = os.read(self.qemu.stdout.fileno(), 65536) if ready else b""
            check(chunk, f"the guest does not answer: {command}")
            line += chunk
        code, output = line.split(b" ")
        return int(code), base64.b64decode(output).decode(errors="replace").strip()

    def __call__(self, command: str) -> str:
        print(time.strftime("%X"), command.splitlines()[0], flush=True)  # a run takes half an hour
        code, output = self.attempt(command)
        check(code == 0, f"exit code {code} of {command}: {output[-3000:]}")
        return output
