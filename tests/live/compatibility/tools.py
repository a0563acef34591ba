"""What scripts see stays: the weftctl of the latest release and of this build print the same about
nodes of both, in every form that scripts read. JSON may have more keys. All flags are still there.
_differences.py has the exceptions."""

import csv
import io
import json
import os
import re
import shlex
import signal
import subprocess
import sys

from _differences import FLAGS, KEYS, OUTPUT
from _mesh import BIN, check, wait_until
from _releases import VERSION, run_with_release, start

# Run in this order, in each form; ID is a session with the property tier=gold, FILE has sessions.
COMMANDS = [line.strip() for line in """
    cluster status
    cluster status --expect 1
    cluster status --expect 2
    check cluster --nodes 1
    check cluster
    node ls
    node ls --all
    node stats
    node stats a
    node why a
    node why nobody
    session ls -f "tier is 'gold'"
    session ls -f "tier is 'gold'" --keys tier --sort tier --limit 1
    session ls -f "has nothing"
    session ls -f "tier is"
    session get ID
    session get ID --keys tier
    session get 0123456789abcdef-0123456789abcdef
    session set ID desk=7
    session set ID --unset desk
    session set -f "tier is 'gold'" desk=7
    session set ID
    session roles ID --add x --remove y
    session roles -f "tier is 'gold'" --remove x
    session conflate ID off
    session conflate -f "tier is 'gold'" on
    session subscribe ID news
    session unsubscribe ID news
    session subscribe -f "tier is 'gold'" news
    session unsubscribe -f "tier is 'gold'" news
    session close -f "tier is 'gold'" --dry-run
    session close -f "has nothing" --expect-max 3
    session close 0123456789abcdef-0123456789abcdef
    session close all
    session open --number 2 --count 2
    handler ls
    handler stats
    handler auth corporate --allow --role x --for 20s
    handler missing old --for 50ms
    req echo tea
    req echo --type int64 7
    req echo --type json "[1]" --idempotent --wait 5s
    req nobody/here
    req --to 0123456789abcdef-0123456789abcdef chat x
    req -f "has nothing" chat x
    topic ls old/**
    topic set old/a 1
    topic set old/b 2.5 --type double --policy always
    topic set old/a 2 --if-value 1
    topic set old/a 3 --if-absent
    topic ls old/** --limit 1
    topic get old/b
    topic get old/no
    topic sub old/b --count 1
    topic rm old/**
    topic rm old/**
    events --kind member --count 1
    events --kind session -f "tier is 'gold'" --keys tier --count 1
    filter check "TIER IS 'gold' And not has desk"
    filter check "tier is"
    filter match "tier is 'gold'" --sessions FILE
    no such verb
    topic keep chat/** --last 1 --authors
    topic rules
    topic publish chat/7 one
    topic history chat/8
    topic unkeep chat/**
    topic append text/a one
    topic export text/**
    topic rm text/**
    room ls
    room users nobody
    room count nobody
    cluster plan --nodes 3
    check cluster --nodes 1 --strict
    session set -f "tier is 'gold'" --until-complete desk=7
    session disconnect -f "has nothing"
    topic emit --delivery 1 news one
    topic subscribers news
    grant set ada channel=7 --revision 1
    grant ls
    auth can-i read news
""".strip().splitlines()]
# Numbers that are the same each time; of all others only the type is compared.
EXACT = {"matched", "applied", "failed", "total", "removed", "bytes", "sent", "answered", "shown",
         "nodes_asked", "nodes_answered", "line", "column", "value", "conflated_total"}
# Strings that are others each time, and what stands for them.
PATTERNS = [(re.compile(pattern), stand_in) for pattern, stand_in in (
    (r"\b\d+-[0-9a-f]{16}-\d+\b", "TOPIC-VERSION"), (r"\b[0-9a-f]{16}-[0-9a-f]{16}\b", "SESSION"),
    (r"\b[0-9a-f]{32}\b", "COMMAND"), (r"\b[0-9a-f]{16}\b", "HEX"),
    (r"127\.0\.0\.1:\d+", "ADDRESS"), (r"\b\d{13}\b", "MILLISECONDS"),
    (r"\b\d{4}-\d\d-\d\dT[0-9:.]+Z", "TIME"))]


def plain(text, version):
    for pattern, stand_in in PATTERNS:
        text = pattern.sub(stand_in, text)
    return text.replace(version, "VERSION") if version else text


def shape(value, key=None, versions=()):
    """A JSON value with what changes each time left out."""
    if isinstance(value, dict):
        return {name: shape(inner, name, versions) for name, inner in value.items()}
    if isinstance(value, list):
        return [shape(inner, key, versions) for inner in value]
    if isinstance(value, str):
        for version in versions:
            value = plain(value, version)
        return value
    if isinstance(value, bool) or value is None or key in EXACT:
        return value
    return "NUMBER"


def holds_all(old, new):
    """Whether new has all that old has, apart from KEYS; an object may have more keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(holds_all(inner, new[key]) if key in new else key in KEYS
                   for key, inner in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(old) == len(new) and all(map(holds_all, old, new))
    return old == new


def read_csv(text, versions):
    """Rows of cells; a number stays only in a column of EXACT ones."""
    rows = list(csv.reader(io.StringIO(text)))
    heads = list(rows[0]) if rows else []
    for row in rows:
        for at, cell in enumerate(row):
            head = heads[at] if at < len(heads) else ""
            is_number = re.fullmatch(r"-?\d{1,13}(\.\d+)?", cell) and head not in EXACT
            row[at] = "NUMBER" if is_number else shape(cell, head, versions)
    return rows


class Tool:
    """A weftctl of one build that asks a node of one build."""

    def __init__(self, mesh, programs, node, versions):
        self.mesh, self.programs, self.node, self.versions = mesh, programs, node, versions
        self.session = mesh.ctl_stream(node, "--prop", "tier=gold", "session", "open",
                                       programs=programs)
        self.echo = mesh.ctl_stream(node, "reply", "echo", "--echo", programs=programs)
        self.sessions = os.path.join(mesh.folder, "sessions")
        with open(self.sessions, "w") as file:
            file.write(json.dumps({"$SessionId": self.session.session, "tier": "gold"}) + "\n")

    def run(self, form, words):
        """What a script sees: exit code, codes of problems, and the output as it reads it."""
        given = {"ID": self.session.session, "FILE": self.sessions}
        line = [os.path.join(self.programs, "weftctl"), "-s", self.node.clients, "-o", form]
        done = subprocess.run(line + [given.get(word, word) for word in words],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60,
                              check=False)
        problems = re.findall(r"^weftctl: ([A-Z_]+):", done.stderr, re.MULTILINE)
        if form == "csv":
            out = read_csv(done.stdout, self.versions)
            if words[:2] == ["node", "stats"]:  # a row a counter: there may be more
                out = {row[0]: row[1:] for row in out}
        elif form == "json" and not re.search(r"^\}\n\{|^\{.*\}$", done.stdout, re.MULTILINE):
            out = shape(json.loads(done.stdout or "null"), None, self.versions)
        else:
            out = [shape(json.loads(row), None, self.versions)
                   for row in done.stdout.splitlines() if row]
        return {"exit": done.returncode, "problems": problems, "out": out}

    def end(self):
        for stream in (self.session, self.echo):
            stream.signal(signal.SIGTERM)
            stream.wait_exit()
        wait_until(lambda: not self.mesh.json(self.node, "handler", "ls", code=None)["handlers"],
                   "its handler is gone")


def scripts_see_the_same(mesh, release):
    versions = (release.version, VERSION)
    nodes = [start(mesh, release, kind, "a") for kind in ("old", "new")]
    mesh.wait_ready(*nodes)
    seen = {}
    for node in nodes:
        for programs in (release.programs, BIN):
            tool = Tool(mesh, programs, node, versions)
            for form in ("json", "jsonl", "csv"):
                for number, line in enumerate(COMMANDS):
                    now = tool.run(form, shlex.split(line))
                    is_exempt = line in OUTPUT and (programs == BIN or node is nodes[1])
                    before = now if is_exempt else seen.setdefault((form, number), now)
                    check(holds_all(before, now),
                          f"weftctl of {programs} asks {node.version}: -o {form} {line}: was\n"
                          f"{json.dumps(before)}\nis\n{json.dumps(now)}")
            tool.end()


def flags(program, *words):
    """The long flags in a program's help, and its short ones."""
    done = subprocess.run([str(program), *words, "--help"], capture_output=True, text=True,
                          check=False)
    check(done.returncode == 0, f"{program} {words} has a help: {done.stderr}")
    return set(re.findall(r"^ {1,8}(?:(-\w), )?(--[a-z-]+)", done.stdout, re.MULTILINE))


def subcommands(release):
    """Returns the command line of each subcommand that the help of the release's tools lists."""
    def listed(program, pattern):
        text = subprocess.run([release.programs / program, "--help"], capture_output=True,
                              text=True, check=True).stdout.partition("Global options:")[0]
        found = re.findall(pattern, text, re.MULTILINE)
        check(found, f"{program} lists its subcommands")
        return [(program, *words.split()) for words in found]
    return (listed("weftctl", r"^  ([a-z]+(?: [a-z-]+)?)  ") +
            listed("weftbench", r"weftbench \[OPTION\.\.\.\] ([a-z]+)"))


def all_flags_are_there(_, release):
    verbs = {tuple(words[:1 if words[0] in ("req", "events") else 2])
             for words in map(shlex.split, COMMANDS) if words[0] != "no"}
    verbs |= {("reply",), ("key", "new"), ("passwd",)}
    calls = [("weftctl", *verb) for verb in sorted(verbs)] + [("weftctl",), ("weftd",)]
    calls += [("weftbench",), ("weftbench", "req"), ("weftbench", "conn"), ("weftbench", "pubsub")]
    calls += [("weft-hooks",), ("weftctl", "apikey"), ("weftctl", "topic", "import"),
              ("weftctl", "room", "watch"), ("weftctl", "room", "enter")]
    gone = {}
    for program, *words in dict.fromkeys(calls + subcommands(release)):
        old = flags(release.programs / program, *words)
        check(old, f"{program} {words} has flags")
        if missing := old - flags(os.path.join(BIN, program), *words):
            gone[" ".join([program, *words])] = {long for _, long in missing}
    check(gone == FLAGS, f"_differences.FLAGS is {gone}, not {FLAGS}")


def an_old_python_client_works(mesh, release):
    """The example of that release, which speaks the wire protocol by itself."""
    a = mesh.start("a")
    mesh.wait_ready(a)
    client = [sys.executable, str(release.source / "examples" / "client.py"), a.clients]
    server = mesh.run("python-serve", [*client, "serve", "py"])
    server.wait_log(r"serving py")
    asker = mesh.run("python-ask", [*client, "ask", "py", "Bob"])
    check(asker.wait_exit() == 0 and asker.out() == "hello Bob, this is Python\n", asker.out())


PYTHON_PROGRAM = """
import asyncio, sys, weft

async def main():
    async with weft.Client(sys.argv[1]) as client:
        await client.set("tea", {"eur": 4.2})
        print(await client.request("echo", "Ada"))

asyncio.run(main())
"""


def the_old_python_package_works(mesh, release):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "echo", "--echo")
    program = mesh.run("python", [sys.executable, "-B", "-c", PYTHON_PROGRAM, a.clients],
                       cwd=release.source / "python")
    check(program.wait_exit() == 0 and program.out() == "Ada\n", program.out())
    check(json.loads(mesh.ctl(a, "topic", "get", "tea")[0]) == {"eur": 4.2}, "it sets a topic")


if __name__ == "__main__":
    run_with_release([scripts_see_the_same, all_flags_are_there, an_old_python_client_works,
                      the_old_python_package_works])
