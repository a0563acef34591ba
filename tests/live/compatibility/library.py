"""Programs that were built for the released libweft run with today's, on old and new nodes."""

import json
import os
import subprocess

from _mesh import SOURCE, check, wait_until
from _releases import VERSION, run_with_release, start_mesh

LIBRARIES = os.path.join(os.environ["WEFT_BUILD"], "lib")
CHAIN = {"auth": {"chain": ["anonymous", "handler:corporate"], "trust_anonymous": True},
         "permissions": {"*": ["*"]}}
# The program has one file a subject, and may use only what that release has.
PROGRAM = os.path.join(SOURCE, "tests", "release", "program")


def compile_program(mesh, headers, library):
    """Builds the program for that library; returns its path."""
    path = os.path.join(mesh.folder, "program")
    files = [os.path.join(PROGRAM, name) for name in os.listdir(PROGRAM) if name.endswith(".c")]
    done = subprocess.run(["cc", "-std=c17", "-Wall", "-Wextra", "-Werror", "-I", str(headers),
                           "-I", SOURCE, "-o", path, *files, str(library)],
                          capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"the program can be built: {done.stderr}")
    return path


def run_program(mesh, path, library, *nodes):
    done = subprocess.run([path, *(node.clients for node in nodes)], capture_output=True, text=True,
                          env=dict(os.environ, LD_LIBRARY_PATH=str(library)), timeout=120,
                          check=False)
    check(done.returncode == 0, f"it does all that it did, on {[n.version for n in nodes]}: "
          f"{done.returncode} {done.stdout}{done.stderr}")
    # The program counts the sessions that match, so those of this run must end before the next.
    wait_until(lambda: not mesh.json(nodes[0], "session", "ls", "-f", "seat in ['near', 'far']",
                                     code=None)["sessions"], "the program's sessions have ended")
    return done.stdout


def an_old_program_runs_with_the_new_library(mesh, release):
    program = compile_program(mesh, release.source, release.library)
    chain = os.path.join(mesh.folder, "chain.json")
    with open(chain, "w") as file:
        json.dump(CHAIN, file)
    old, new = start_mesh(mesh, release, ["old", "new"], "-c", chain)
    out = run_program(mesh, program, release.library.parent, old, old)
    check(f"libweft {release.version} " in out, f"it does so with its own library: {out!r}")
    for nodes in ((new, new), (old, new), (new, old)):
        out = run_program(mesh, program, LIBRARIES, *nodes)
        check(f"libweft {VERSION} " in out, f"the new library was used: {out!r}")


def an_old_program_compiles_with_the_new_headers(mesh, release):
    compile_program(mesh, SOURCE, os.path.join(LIBRARIES, "libweft.so"))


if __name__ == "__main__":
    run_with_release([an_old_program_runs_with_the_new_library,
                      an_old_program_compiles_with_the_new_headers])
