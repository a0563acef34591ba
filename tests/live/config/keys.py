"""The shared configuration with keys: a stolen one is shut out everywhere, and a CI job pushes what
is in git, as the manual says."""

import os
import subprocess

from _config import new_key, start, write
from _mesh import BIN, check, run_tests, unsearched

OPERATOR = """metadata
    name = "{}"
    roles = "admin"
curve
    public-key = "{}"
"""


def secured(mesh):
    """Three nodes that know the client key `ci` alone, with the role admin."""
    for folder in ("peers", "clients"):
        os.mkdir(os.path.join(mesh.folder, folder))
    write(mesh, "clients/ci.key", OPERATOR.format("ci", new_key(mesh, "ci")))
    nodes = []
    for name in "abc":
        new_key(mesh, name)
        os.rename(os.path.join(mesh.folder, name + ".key"),
                  os.path.join(mesh.folder, "peers", name + ".key"))
    for name in "abc":
        nodes.append(start(mesh, name, {
            "curve": {"key_file": os.path.join(mesh.folder, name + ".key_secret"),
                      "peers": os.path.join(mesh.folder, "peers"),
                      "clients": os.path.join(mesh.folder, "clients")},
            "auth.chain": ["curve"], "permissions": {"admin": ["*"], "desk": ["view_mesh"]},
        }, seeds=nodes[:1]))
    mesh.wait_ready(*nodes)
    return nodes


def line_of(mesh, node, key):
    return [os.path.join(BIN, "weftctl"), "-s", node.clients, "--server-key",
            os.path.join(mesh.folder, "peers"), "--key",
            os.path.join(mesh.folder, key + ".key_secret")]


def ctl(mesh, node, key, *words, code=0):
    done = subprocess.run([*line_of(mesh, node, key), *words], capture_output=True, text=True,
                          timeout=60, check=False, env=unsearched())
    check(code in (None, done.returncode), f"{words}: {done.returncode} {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def a_stolen_key_is_shut_out_everywhere(mesh):
    a, b, c = secured(mesh)
    key = new_key(mesh, "ana")
    said = ctl(mesh, b, "ana", "-t", "2s", "node", "ls", code=1)
    check("key" in said, f"nobody knows that key: {said}")
    said = ctl(mesh, a, "ci", "config", "set", f"key {key} ana desk")
    check("in force on 3 nodes" in said, said)
    stream = mesh.run("ana", [*line_of(mesh, c, "ana"), "session", "open"])
    stream.wait_log("ready")
    said = ctl(mesh, a, "ci", "session", "ls", "-f", "$Principal is 'ana'")
    check("1 of 1" in said, f"the key's owner is the principal: {said}")
    ctl(mesh, b, "ci", "config", "set", f"key {key}")
    stream.wait_exit()
    check("access_denied" in stream.log() + stream.out(), stream.log())
    for node in (a, b, c):
        check("key" in ctl(mesh, node, "ana", "-t", "2s", "node", "ls", code=1), "it stays out")
        lines = [line for line in node.log().splitlines() if " keys-refused " not in line]
        check(not any(key in line for line in lines), "only whom it has refused is named in full")


def a_job_pushes_what_is_in_git(mesh):
    a, _, c = secured(mesh)
    path = write(mesh, "mesh.conf", f"# from git\nkey {new_key(mesh, 'ana')} ana desk\n")
    job = [*line_of(mesh, a, "ci"), "config", "push", "--force", "-m", "3fa9c1d2", path]
    script = ' '.join(f"'{word}'" for word in job) + ' || [ $? = 4 ]'
    first = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout
    check("in force on 3 nodes" in first, first)
    check(subprocess.run(["sh", "-c", script], capture_output=True, text=True,
                         check=True).stdout == first, "the same text makes no new version")
    c.kill()
    write(mesh, "mesh.conf", "# from git\nrole desk\n")
    second = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout
    check("missing: c (" in second, second)
    write(mesh, "mesh.conf", "role desk fly\n")
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
    check(done.returncode != 0 and "mesh.conf:1: " in done.stderr, "a fault fails the job")
    check("3fa9c1d2" in ctl(mesh, a, "ci", "config", "log"), "the log names the commit")


if __name__ == "__main__":
    run_tests([a_stolen_key_is_shut_out_everywhere, a_job_pushes_what_is_in_git])
