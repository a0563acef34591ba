"""The examples in docs/guides/c.md run unchanged, with another node's address."""

import os
import re
import subprocess
import textwrap

from _mesh import SOURCE, check, run_tests, wait_until

FOLDER = os.path.join(SOURCE, "client")
PAGE = os.path.join(SOURCE, "docs", "guides", "c.md")
LIBRARIES = os.path.join(os.environ.get("WEFT_BUILD", ""), "lib")
PLACE = '    printf("on node %s\\n", weft_node(client));\n'  # where the other examples go


def stand_in(program, text):
    """The whole program of an example: its functions before `main`, the rest in place of a line."""
    end = text.rfind("\n}\n") + len("\n}\n") if "\n}\n" in text else 0
    program = program.replace(PLACE, textwrap.indent(text[end:], " " * 4))
    return program.replace("int main(void)", text[:end] + "\nint main(void)")


def examples(node):
    """The page's programs: {subject: text}, each whole."""
    with open(PAGE, encoding="utf-8") as file:
        page = file.read()
    found = dict(re.findall(r"^\*\*(\w+)\b.*?^```c\n(.*?)^```", page, re.MULTILINE | re.DOTALL))
    check(list(found) == ["Connect", "Request", "Handle", "Subscribe", "Set", "Control"],
          f"the six examples are there: {list(found)}")
    for subject in "Workers", "Messages", "Emitted", "Manual":
        found[subject] = re.search(rf"^## {subject}.*?^```c\n(.*?)^```", page,
                                   re.MULTILINE | re.DOTALL).group(1)
    program = found["Connect"]
    check(program.count('"127.0.0.1:7310"') == program.count(PLACE) == 1, "others can stand in it")
    program = program.replace("127.0.0.1:7310", node.clients)
    return {subject: program if subject == "Connect" else stand_in(program, text)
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
    check(printed(run(mesh, programs, "Connect")) == "on node a\n", "it connects")

    run(mesh, programs, "Handle")
    out, _ = mesh.ctl(a, "req", "--wait", "20s", "hello", "Bob")
    check(out == "hello to you\n", f"it answers: {out}")
    check(printed(run(mesh, programs, "Request")) == "OK: hello to you\n", "it asks")

    out = printed(run(mesh, programs, "Workers"))
    check(out == "cart of ada\ncache: miss\n", f"the key and the header arrive: {out}")

    watches = run(mesh, programs, "Subscribe")
    check(printed(run(mesh, programs, "Set")) == "", "it publishes")
    wait_until(lambda: watches.out() == "prices/tea 4.20\n", "the value comes")

    chats = run(mesh, programs, "Messages")
    wait_until(lambda: chats.out() == ": hello\n", "the message comes, from nobody in particular")

    check(printed(run(mesh, programs, "Emitted")) == "resize 7\n", "the worker gets the job")

    lines = sorted(printed(run(mesh, programs, "Manual")).splitlines())
    check(lines == ["giving up on readings/8: not a number", "stored 21"], f"it sorts: {lines}")

    trial = mesh.ctl_stream(a, "--prop", "tier=trial", "events")
    out = printed(run(mesh, programs, "Control"))
    check(out == "1 closed\n", f"it closes one: {out}")
    trial.wait_log("the trial is over")


STUBS = """
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <weft_auth.h>
#include <weft_topics.h>
static inline int64_t compute(int64_t number) { return number; }
static inline void start_thread(void *(*work)(void *), void *job) { work(job); }
static inline const char *fetch_token(void) { return "token"; }
"""


def the_others_can_be_built(mesh):
    """The examples for threads, shutdown, appending, TLS and CURVE are program fragments."""
    with open(PAGE, encoding="utf-8") as file:
        rest = file.read().split("\n## Event loop and threads\n")[1]
    parts = re.findall(r"^```c\n(.*?)^```", rest, re.MULTILINE | re.DOTALL)
    check(len(parts) >= 5, f"they are there: {len(parts)}")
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
    run_tests([all_run_as_they_stand, the_others_can_be_built])
