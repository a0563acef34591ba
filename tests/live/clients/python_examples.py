"""The examples in docs/guides/python.md run unchanged, with another node's address."""

import asyncio
import json
import os
import re
import signal
import sys
import textwrap

import _web
from _mesh import SOURCE, check, run_tests, wait_until
from _tls import ECDSA, Pair

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402

FOLDER = os.path.join(SOURCE, "python")
PAGE = os.path.join(SOURCE, "docs", "guides", "python.md")
PLACE = '        print("on node", client.node)\n'  # where the other examples go


def text_below(heading):
    """A section of the page."""
    with open(PAGE, encoding="utf-8") as file:
        return file.read().split(f"\n## {heading}\n")[1].split("\n## ")[0]


def examples(node):
    """The page's programs: {subject: text}, each whole."""
    found = dict(re.findall(r"^\*\*(\w+)\b.*?^```python\n(.*?)^```", text_below("Basic usage"),
                            re.MULTILINE | re.DOTALL))
    check(list(found) == ["Connect", "Request", "Handle", "Subscribe", "Set", "Control"],
          f"the six examples are there: {list(found)}")
    program = found["Connect"]
    check(program.count('"127.0.0.1:7310"') == program.count(PLACE) == 1, "others can stand in it")
    program = program.replace("127.0.0.1:7310", node.clients)
    return {subject: program if subject == "Connect" else
            program.replace(PLACE, textwrap.indent(text, " " * 8))
            for subject, text in found.items()}


def section(heading, address, given="", more=""):
    """The first example of a section as a program. given: what it takes for granted; more: what
    follows it in its block."""
    text = text_below(heading).split("```python\n")[1].split("```")[0]
    if "weft.Client(" not in text:
        text = "async with weft.Client(servers, principal='ada', credentials='open sesame') " \
               "as client:\n" + textwrap.indent(text, "    ")
    text = re.sub('"wss://.*?"', "servers", text) + textwrap.indent(more, "    ")
    return (f"import asyncio\nimport weft\n\nservers = {address!r}\n{given}\n"
            f"async def main():\n{textwrap.indent(text, '    ')}\nasyncio.run(main())\n")


def run(mesh, programs, subject, **more):
    """Starts an example. more: of its environment"""
    path = os.path.join(mesh.folder, subject + ".py")
    with open(path, "w", encoding="utf-8") as file:
        file.write(programs[subject])
    return mesh.run(subject, [sys.executable, "-u", path],
                    env=dict(os.environ, PYTHONPATH=FOLDER, PYTHONDONTWRITEBYTECODE="1", **more))


def printed(program):
    """What an example that ends has printed."""
    check(program.wait_exit() == 0, f"{program.name} ends well: {program.log()}")
    return program.out()


def all_six_run_as_they_stand(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    programs = examples(a)
    check(printed(run(mesh, programs, "Connect")) == "on node a\n", "it connects")

    serves = run(mesh, programs, "Handle")
    out, _ = mesh.ctl(a, "req", "--wait", "20s", "hello", "Bob")
    check(out == "hello Bob\n", f"it answers: {out}")
    check(printed(run(mesh, programs, "Request")) == "hello Ada\n", "it asks")

    watches = run(mesh, programs, "Subscribe")
    check(printed(run(mesh, programs, "Set")) == "", "it sets a price")
    wait_until(lambda: watches.out() == "prices/tea 4.2\n", "the value comes")
    mesh.ctl(a, "topic", "rm", "prices/tea")
    wait_until(lambda: len(watches.out().split("\n")) == 3, "its end comes")

    trial = mesh.ctl_stream(a, "--prop", "tier=trial", "events")
    out = printed(run(mesh, programs, "Control"))
    check(out == f"{trial.session} on node a\n1 closed\n", f"it closes one: {out}")
    trial.wait_log("the trial is over")
    for program in (serves, watches):
        program.signal(signal.SIGINT)
        program.wait_exit()


def the_worker_stops_on_sigterm(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    program = section("Graceful shutdown", a.clients)
    program = program.replace("principal='ada', credentials='open sesame'", "")
    worker = run(mesh, {"worker": program}, "worker")
    check(mesh.ctl(a, "req", "--wait", "20s", "jobs", "1")[0] == "done\n", "it answers")
    worker.signal(signal.SIGTERM)
    check(printed(worker) == "finished\n", "it shuts down")
    worker = run(mesh, {"worker": program}, "worker")
    mesh.ctl(a, "req", "--wait", "20s", "jobs", "1")
    mesh.ctl(a, "session", "close", "--filter", "$ClientType is 'python'", "--yes")
    check(worker.wait_exit() == 1 and "weft.errors.Closed" in worker.log(), worker.log())


def the_examples_of_handlers_run(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    for heading, expected in (("Concurrency", "['report 0', 'report 1', 'report 2']\n"),
                              ("Affinity and headers", "tea for ada {'language': 'fr'}\n"),
                              ("Streams", "{'row': 0}\n{'row': 1}\n{'row': 2}\n"),
                              ("Errors in handlers", "REJECTED OUT_OF_STOCK tea is sold out\n"),
                              ("Canary releases", ""), ("Hooks", "orders served for acme\n")):
        program = section(heading, a.clients)
        program = program.replace("principal='ada', credentials='open sesame'", "")
        out = printed(run(mesh, {"worker": program}, "worker"))
        check(out == expected, f"{heading}: {out}")


def those_of_the_sections_run_too(mesh):
    """They log in by a handler, which is itself an example."""
    pair, path = Pair(mesh, "live", ECDSA), os.path.join(mesh.folder, "auth.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:shop"]}, "permissions": {"*": ["*"]}},
                  file)
    a = _web.start(mesh, "a", "-c", path, *pair.words())
    mesh.wait_ready(a)
    programs = {
        "logins": section("Authentication handlers", a.clients, """
class Desk:
    roles = ["desk"]

async def find_user(principal, secret):
    print(principal, secret)
    return Desk if secret == "open sesame" else None
""", "await client.wait_closed()").replace("principal='ada', credentials='open sesame'", ""),
        "websocket": section("Encryption", f"wss://localhost:{a.web}",
                             "token = 'open sesame'", "print(client.node)"),
        "messages": section("Messages", a.clients),
        "rooms": section("Presence", a.clients),
        "asks": section("Token refresh", a.clients, """
item = "tea"

async def fetch_token():
    return "open sesame"
""", "print(order)").replace("(servers,", "(servers, principal='eve',")}
    logins = run(mesh, programs, "logins")
    wait_until(lambda: "shop" in mesh.ctl(a, "handler", "ls")[0], "it decides logins")
    check(printed(run(mesh, programs, "websocket", SSL_CERT_FILE=pair.certificate)) == "a\n",
          "it connects with TLS")

    async def serve():
        async with weft.Client(a.clients) as client:
            await client.handle("orders", lambda request: f"{request.value} is on its way")
            return await asyncio.to_thread(printed, run(mesh, programs, "asks"))

    check(asyncio.run(serve()) == "tea is on its way\n", "it asks with a token")
    for subject, out in (("messages", "ada: hello\n"), ("rooms", "list ['ada'] 1\n")):
        program = run(mesh, programs, subject)
        wait_until(lambda: program.out() == out, f"{subject}: {program.out()}")
        program.signal(signal.SIGINT)
        program.wait_exit()
    check(sorted(set(logins.out().split("\n")))[1:] == ["ada open sesame", "eve open sesame"],
          f"the handler is asked: {logins.out()}")


if __name__ == "__main__":
    _web.need_port()
    run_tests([all_six_run_as_they_stand, the_worker_stops_on_sigterm,
               the_examples_of_handlers_run, those_of_the_sections_run_too])
