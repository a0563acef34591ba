"""The examples in docs/guides/c.md run unchanged, with another node's address."""

import os
import re
import signal
import subprocess
import textwrap

from _mesh import BIN, SOURCE, check, run_tests, wait_until

FOLDER = os.path.join(SOURCE, "client")
PAGE = os.path.join(SOURCE, "docs", "guides", "c.md")
LIBRARIES = os.path.join(os.environ.get("WEFT_BUILD", ""), "lib")
PLACE = '    printf("on node %s\\n", weft_node(client));\n'  # where the other examples go
FRAGMENTS = "\n## Event loop and threads\n"  # from here on, the code is only compiled


def stand_in(program, text):
    """The whole program of an example: its functions before `main`, the rest in place of a line."""
    end = text.index("\n}\n", text.rfind("\n{\n")) + len("\n}\n") if "\n{\n" in text else 0
    program = program.replace(PLACE, textwrap.indent(text[end:], " " * 4))
    return program.replace("int main(void)", text[:end] + "\nint main(void)")


def examples(node):
    """The page's programs: {subject: text}, each whole."""
    with open(PAGE, encoding="utf-8") as file:
        page = file.read()
    blocks = re.findall(r"^#+ ([^\n]+)\n(?:(?!^#).)*?^```c\n(.*?)^```",
                        page.split(FRAGMENTS)[0], re.MULTILINE | re.DOTALL)
    found = {re.sub(r"^(A|The) ", "", title).split()[0].lower(): text for title, text in blocks}
    check(list(found) == ["connecting", "worker", "caller", "streams", "courier", "controller",
                          "office", "manual"], f"the programs are there: {list(found)}")
    check(page.split(FRAGMENTS)[0].count("```c\n") == len(found), "and no other")
    program = found["connecting"]
    check(program.count('"127.0.0.1:7310"') == program.count(PLACE) == 1, "others can stand in it")
    program = program.replace("127.0.0.1:7310", node.clients)
    return {subject: program if subject == "connecting" else stand_in(program, text)
            for subject, text in found.items()}


def run(mesh, programs, subject):
    """Builds and starts an example."""
    path = os.path.join(mesh.folder, subject)
    with open(path + ".c", "w", encoding="utf-8") as file:
        file.write(programs[subject])
    done = subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", path + ".c", "-I", FOLDER, "-L",
                           LIBRARIES, "-lweft", "-o", path], capture_output=True, text=True,
                          check=False)
    check(done.returncode == 0, f"{subject} can be built: {done.stderr}")
    return mesh.run(subject, ["stdbuf", "-oL", path],
                    env=dict(os.environ, LD_LIBRARY_PATH=LIBRARIES))


def printed(program):
    """What an example that ends has printed."""
    check(program.wait_exit() == 0, f"{program.name} ends well: {program.log()}")
    return program.out()


def all_run_as_they_stand(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    programs = examples(a)
    check(printed(run(mesh, programs, "connecting")) == "on node a\n", "it connects")

    check(printed(run(mesh, programs, "caller")).startswith("NO_HANDLER: "), "no worker yet")
    worker = run(mesh, programs, "worker")
    out, _ = mesh.ctl(a, "req", "--wait", "20s", "--type", "int64", "routes", "1")
    check(out == "take the bridge\n", f"the worker answers: {out}")
    check(printed(run(mesh, programs, "caller")) == "take the bridge\n", "the caller asks")
    worker.signal(signal.SIGTERM)
    check(worker.wait_exit() == 0 and worker.log() == "", f"the worker stops: {worker.log()}")

    check(printed(run(mesh, programs, "streams")) == "the last stop is 99999\n", "it streams")

    run(mesh, programs, "office").wait_log("does not pass logins")
    alone = run(mesh, programs, "controller")
    check(alone.wait_exit() == 1 and alone.log() == "no courier answered\n", "no courier yet")
    courier = run(mesh, programs, "courier")
    wait_until(lambda: courier.out() == "zones/north: roads are clear\n", "the topic is created")
    out = printed(run(mesh, programs, "controller"))
    check(out.splitlines() == [
        "a courier is at the harbor", "again: OK", "van: OK, 1 applied",
        "conflation: OK, 1 applied", "its van is electric", "roles: OK, 1 applied",
        "close: OK, 1 applied"], f"the controller reaches the courier: {out}")
    printed(courier)

    lines = sorted(printed(run(mesh, programs, "manual")).splitlines())
    check(lines == ["giving up on readings/8: not a number", "stored 21"], f"it sorts: {lines}")


def the_office_decides_logins(mesh):
    a = mesh.start("a", "--set", "auth.chain=handler:couriers,anonymous",
                   "--set", 'permissions={"*": ["*"]}')
    mesh.wait_ready(a)
    run(mesh, examples(a), "office")

    def log_in(pin):
        path = os.path.join(mesh.folder, "pin")
        with open(path, "w", encoding="utf-8") as file:
            file.write(pin)
        return "".join(mesh.ctl(a, "--user", "ada", "--password-file", path, "session", "ls",
                                "--keys", "$Roles", "-o", "json", code=None))
    wait_until(lambda: "courier" in log_in("1111"), "ada gets her role")
    check("ACCESS_DENIED" in log_in("1112"), "a wrong PIN is denied")


def they_work_together_with_the_configuration_of_dispatch(mesh):
    users = os.path.join(mesh.folder, "users")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
        for user in "office", "controller":
            subprocess.run([os.path.join(BIN, "weftctl"), "passwd", user, "--role", user],
                           input="1111\n", text=True, stdout=file, check=True)
    a = mesh.start("a", "-c", os.path.join(SOURCE, "examples/dispatch/weftd.json"),
                   "--set", f"auth.users_file={users}")
    mesh.wait_ready(a)
    programs = examples(a)
    for subject, user in ("office", "office"), ("courier", "ada"), ("controller", "controller"):
        programs[subject] = programs[subject].replace(
            "options = {0}",
            f'options = {{.principal = "{user}", .credentials = "1111", .credentials_bytes = 4}}')
    programs["office"] = programs["office"].replace("while (!", 'puts("up");\nwhile (!')
    office = run(mesh, programs, "office")
    wait_until(lambda: office.out() == "up\n", "the office has registered")
    courier = run(mesh, programs, "courier")
    wait_until(lambda: "roads are clear" in courier.out(), "the topic is created")
    out = printed(run(mesh, programs, "controller"))
    check(out.count("OK, 1 applied") == 4 and office.log() == "", f"all is allowed: {out}")


STUBS = """
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <weft_auth.h>
#include <weft_topics.h>
static inline int64_t compute(int64_t number) { return number; }
static inline void start_thread(void *(*work)(void *), void *job) { work(job); }
"""


def the_others_can_be_built(mesh):
    """The examples for threads and CURVE are program fragments."""
    with open(PAGE, encoding="utf-8") as file:
        rest = file.read().split(FRAGMENTS)[1]
    parts = re.findall(r"^```c\n(.*?)^```", rest, re.MULTILINE | re.DOTALL)
    check(len(parts) == 2, f"they are there: {len(parts)}")
    path = os.path.join(mesh.folder, "part.c")
    for part in parts:
        end = part.rfind("\n}\n") + len("\n}\n") if "\n}\n" in part else 0
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"{STUBS}{part[:end]}\nvoid use(struct weft_options options, "
                       f"struct weft_client *client)\n{{\n(void)options; (void)client;\n"
                       f"{{\n{part[end:]}\n}}\n}}\n")
        done = subprocess.run(["cc", "-fsyntax-only", "-Wall", "-Werror", "-Wno-unused-function",
                               "-I", FOLDER, path], capture_output=True, text=True, check=False)
        check(done.returncode == 0, f"{part}\n{done.stderr}")


if __name__ == "__main__":
    run_tests([all_run_as_they_stand, the_office_decides_logins,
               they_work_together_with_the_configuration_of_dispatch, the_others_can_be_built])
