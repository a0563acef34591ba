"""weftctl as people and scripts meet it: whole listings, plain bytes, a question on a terminal."""

import base64
import csv
import io
import json
import os
import pty
import re
import signal
import subprocess
import time

from _mesh import BIN, LIMIT_S, check, run_tests, unsearched, wait_until
from _topics import OK, Party, fill

EVERY_BYTE = bytes(range(256)) * 2 + b"\n"


def rows_of(mesh, node, form, *words):
    """The rows of a listing, and what it said on stderr."""
    out, said = mesh.ctl(node, "-o", form, *words)
    rows = csv.DictReader(io.StringIO(out)) if form == "csv" else map(json.loads, out.splitlines())
    return list(rows), said


def forms_without_a_total_are_whole(mesh):
    a, b, _ = mesh.trio()
    mesh.ctl_stream(a, "session", "open", "--number", "70")
    mesh.ctl_stream(b, "session", "open", "--number", "70")
    fill(Party(a), 1100)
    wait_until(lambda: mesh.json(b, "topic", "ls", "--limit", "1")["total"] == 1100, "all topics")
    for form in ("csv", "jsonl"):
        sessions, said = rows_of(mesh, b, form, "session", "ls")
        check(len({row["id"] for row in sessions}) >= 140 and said == "",
              f"{form}: all sessions: {len(sessions)}, {said!r}")
        topics, said = rows_of(mesh, b, form, "topic", "ls")
        check(len({row["path"] for row in topics}) == 1100 and said == "",
              f"{form}: all topics: {len(topics)}, {said!r}")
        for listing in ("session", "topic"):
            few, said = rows_of(mesh, b, form, listing, "ls", "--limit", "7")
            check(len(few) == 7 and said == "", f"{form}: what --limit says: {len(few)}, {said!r}")
    sessions = mesh.json(b, "session", "ls")
    check(sessions["shown"] == len(sessions["sessions"]) == 100 and sessions["total"] >= 140,
          "JSON tells how many there are")
    topics = mesh.json(b, "topic", "ls")
    check((topics["shown"], len(topics["topics"]), topics["total"]) == (1000, 1000, 1100),
          "of topics too")


def a_listing_beyond_one_result_is_paged(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    notes = [word for number in range(10) for word in ("--prop", f"note{number}=" + 4000 * "x")]
    mesh.ctl_stream(a, *notes, "session", "open", "--number", "30")
    for words, count in (((), 30), (("--limit", "29"), 29)):
        rows, said = rows_of(mesh, a, "jsonl", "session", "ls", "--keys", "*U",
                             "-f", "has note0", *words)
        check(len(rows) == count and not said, f"{len(rows)}: {said!r}")


def the_slowest_session_of_all_nodes_comes_first(mesh):
    a, b, _ = mesh.trio()
    stopped = mesh.ctl_stream(b, "topic", "sub", "feed/**")
    stopped.signal(signal.SIGSTOP)
    publisher = Party(a)
    for number in range(10):  # more than the 2 MiB that a client takes before it has to read
        check(publisher.set_now(f"feed/{number}", "x" * 500_000) == OK, "a topic is set")

    def slowest():
        return mesh.json(a, "session", "ls", "--sort", "$Lag", "--limit", "1")["sessions"][0]["id"]
    wait_until(lambda: slowest() == stopped.session, "it stands first, and is not cut off")


def raw_values_are_the_bytes(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    def run(*words, given=b""):
        done = subprocess.run([os.path.join(BIN, "weftctl"), "-s", a.clients, *words], input=given,
                              capture_output=True, timeout=2 * LIMIT_S, check=False,
                              env=unsearched())
        check(done.returncode == 0, f"{words}: {done.stderr}")
        return done.stdout

    run("topic", "set", "logo", "-", "--type", "binary", given=EVERY_BYTE)
    check(run("topic", "get", "logo", "--raw") == EVERY_BYTE, "a topic's bytes")
    run("topic", "set", "logo", "-", given=EVERY_BYTE[::-1])
    check(run("topic", "get", "logo", "--raw") == EVERY_BYTE[::-1], "also without --type")
    check(run("topic", "get", "logo") == base64.b64encode(EVERY_BYTE[::-1]) + b"\n",
          "base64 without --raw")
    mesh.ctl_stream(a, "reply", "echo", "--echo")
    check(run("req", "echo", "-", "--type", "binary", "--raw", given=EVERY_BYTE) == EVERY_BYTE,
          "an answer's bytes")
    for kind, text in (("int64", "-7"), ("double", "2.5"), ("json", '{"a": 1}'), ("string", "x\n")):
        check(run("req", "--raw", "--type", kind, "echo", "--", text) == text.encode(), kind)


def csv_has_no_formulas_unless_it_is_raw(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl(a, "topic", "set", "sum", "=1+1")
    mesh.ctl_stream(a, "reply", "sum", "=1+1")
    mesh.ctl_stream(a, "--prop", "sum==1+1", "reply", "--direct", "sum", "=1+1")
    for words in (("topic", "get", "sum"), ("req", "sum"),
                  ("req", "-f", "has sum", "sum"), ("topic", "sub", "sum", "--count", "1"),
                  ("session", "ls", "--keys", "sum")):
        safe, raw = (mesh.ctl(a, "-o", "csv", *words, *more)[0] for more in ((), ("--raw",)))
        check(",'=1+1" in safe and ",=1+1" in raw, f"{words}: {safe} and {raw}")


def a_topic_gives_its_type_to_a_value(mesh):
    a, b, _ = mesh.trio()
    for kind, first, second, wrong in (("int64", "1", "2", "x"), ("double", "1.5", "3", "x"),
                                       ("json", "[1]", '{"a":2}', "{"),
                                       ("binary", "AAAA", "AAEC", "!")):
        path = f"typed/{kind}"
        mesh.ctl(a, "topic", "set", path, first, "--type", kind)
        mesh.ctl(a, "topic", "set", path, second, "--if-value", first)
        now = mesh.json(a, "topic", "get", path)
        value = json.dumps(now["value"], separators=(",", ":")).strip('"')
        check((now["type"], value) == (kind, second), f"{path}: {now}")
        for words in ((wrong,), (second, "--type", "string")):
            said = mesh.ctl(b, "topic", "set", path, *words, code=1)[1]
            check("TOPIC_EXISTS_MISMATCH" in said, f"{path} {words}: {said}")
    mesh.ctl(a, "topic", "set", "typed/new", "1")
    check(mesh.json(a, "topic", "get", "typed/new")["type"] == "string", "a new one is a string")


def at_terminal(node, words, typed):
    """Runs weftctl on a terminal and types. Returns its exit code and what the terminal showed."""
    ours, theirs = pty.openpty()
    with subprocess.Popen([os.path.join(BIN, "weftctl"), "-s", node.clients, *words], stdin=theirs,
                          stdout=theirs, stderr=theirs, env=unsearched()) as tool:
        os.close(theirs)
        shown = b""
        try:
            while more := os.read(ours, 4096):
                shown += more
                if typed and shown.endswith(b"[y/N] "):
                    os.write(ours, typed)
                    typed = b""
        except OSError:  # the terminal's other end is closed
            pass
        os.close(ours)
    return tool.returncode, shown.decode()


def only_a_terminal_shows_principals_by_default(mesh):
    a = mesh.start("a", "--set", "auth.chain=allow", "--set", 'permissions={"*": ["*"]}')
    mesh.wait_ready(a)
    heading, row = at_terminal(a, ("--user", "ada", "session", "ls"), b"")[1].splitlines()[:2]
    check("$Principal" in heading and "ada" in row, f"{heading}\n{row}")
    heading = mesh.ctl(a, "--user", "ada", "session", "ls")[0].splitlines()[0]
    check("$Principal" not in heading, f"a pipe gets the same columns: {heading}")


def control_characters_do_not_reach_a_terminal(mesh):
    text = "a\x1b]0;title\x07\u009b2J\x7f\rb\n\t\"Ü€\""
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl(a, "topic", "set", "text", text)
    mesh.ctl(a, "topic", "set", "json", '"\u009b2J"', "--type", "json")
    mesh.ctl_stream(a, "--prop", f"k\x1b2J={text}", "reply", "bad", text)
    for words in (("topic", "get", "text"), ("topic", "get", "json"), ("req", "bad"),
                  ("topic", "sub", "text", "--count", "1"), ("topic", "export"),
                  ("session", "ls", "--keys", "*U"), ("filter", "check", "a is '\u009b2J'")):
        for form in ("table", "csv", "json", "jsonl"):
            code, shown = at_terminal(a, ["--no-color", "-o", form, *words], b"")
            control = re.search("[\x1b\x07\x7f\u009b]|\r[^\n]", shown)
            check(code == 0 and "2J" in shown and not control, f"{form} {words}: {shown!r}")
    shown = at_terminal(a, ["topic", "get", "text"], b"")[1]
    check(shown.endswith('\\x0db\r\n\t"Ü€"\r\n'), f"lines, tabs and letters stay: {shown!r}")
    shown = at_terminal(a, ["-o", "json", "topic", "get", "text"], b"")[1]
    check(json.loads(shown)["value"] == text, f"JSON keeps its meaning: {shown!r}")
    check("\x1b]0" in at_terminal(a, ["topic", "get", "text", "--raw"], b"")[1], "--raw is raw")
    check(mesh.ctl(a, "topic", "get", "text")[0].startswith(text[:14]), "a pipe gets the value")


def a_check_that_fails_itself_does_not_blame_the_cluster(mesh):
    denies = mesh.start("a", "--set", "auth.chain=anonymous", "--set", 'permissions={"*": []}')
    mesh.wait_ready(denies)
    missing = os.path.join(mesh.folder, "missing")
    for words, said in ((("--user", "ada"), "ACCESS_DENIED"), (("-t", "2s"), "view_mesh"),
                        (("--key", missing), "USAGE"),
                        (("--user", "ada", "--password-file", missing), missing)):
        out, _ = mesh.ctl(denies, *words, "check", "cluster", "--nodes", "1", code=3)
        check(out.startswith("UNKNOWN: ") and said in out and out.count("\n") == 1,
              f"{words}: {out}")
    mesh.ctl(denies, "-t", "soon", "check", "cluster", "--nodes", "1", code=3)


def removing_many_asks_on_a_terminal_only(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    def there():
        return [row["path"] for row in mesh.json(a, "topic", "ls")["topics"]]

    for path in ("a/1", "a/2", "b"):
        mesh.ctl(a, "topic", "set", path, "x")
    check(mesh.ctl(a, "topic", "rm", "a/**", "--dry-run")[0] == "WOULD REMOVE 2: a/1, a/2\n", "dry")
    check(mesh.json(a, "topic", "rm", "a/**", "--dry-run") ==
          {"dry_run": True, "matched": 2, "removed": 0}, "dry, as JSON")
    mesh.ctl(a, "topic", "rm", "c/**", "--dry-run", code=3)
    code, shown = at_terminal(a, ["topic", "rm", "a/**"], b"n\n")
    check(code == 1 and "WOULD REMOVE 2: a/1, a/2" in shown and "Nothing was changed" in shown,
          f"no: {code} {shown!r}")
    check(at_terminal(a, ["topic", "rm", "c/**"], b"")[0] == 3, "nothing to ask about")
    check(there() == ["a/1", "a/2", "b"], "all stay")
    code, shown = at_terminal(a, ["topic", "rm", "a/**"], b"y\n")
    check(code == 0 and there() == ["b"], f"yes: {code} {shown!r}")
    code, shown = at_terminal(a, ["topic", "rm", "b"], b"")
    check(code == 0 and "WOULD" not in shown and there() == [], f"one path: {code} {shown!r}")
    for words, way in ((("--yes",), at_terminal), ((), None)):
        mesh.ctl(a, "topic", "set", "a/1", "x")
        line = ["topic", "rm", "a/**", *words]
        code = way(a, line, b"")[0] if way else mesh.ctl(a, *line) and 0
        check(code == 0 and there() == [], f"no question: {line}")


def other_systems_words_get_a_hint(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl(a, "topic", "set", "a/b", "x")
    for selector in ("a/#", "a/>", "a/*"):
        for words in (("topic", "ls"), ("topic", "rm"), ("topic", "get"),
                      ("session", "subscribe", "-f", "all"),
                      ("topic", "sub", "--for", "50ms")):
            said = mesh.ctl(a, *words, selector, code=None)[1]
            check(said.count("weftctl: HINT: ") == 1 and 'Use "a/' in said,
                  f"{words} {selector}: {said!r}")
    for selector in ("prices.>", "prices.*", "prices.*.eu"):
        said = mesh.ctl(a, "topic", "ls", selector, code=None)[1]
        check("weftctl: HINT: " in said and 'Use "prices/' in said, f"{selector}: {said!r}")
    check("HINT" not in mesh.ctl(a, "topic", "ls", "v1.2", code=None)[1], "a dot alone is a name")
    for words in (("emit", "/lead", "5"), ("get", "/lead")):
        check("use '#e/lead'" in mesh.ctl(a, "topic", *words, code=None)[1], f"{words}: a hint")
    check('Use "a/+/c"' in mesh.ctl(a, "topic", "ls", "a/*/c", code=1)[1], "in the middle")
    check(mesh.ctl(a, "topic", "ls", "a/**")[1] == "", "none without need")


def an_import_takes_the_time_that_its_session_is_given(mesh):
    """A file has more lines than a session may say at once."""
    a = mesh.start("a", "--set", "sessions.calls_per_second=20")
    mesh.wait_ready(a)
    path = os.path.join(mesh.folder, "topics")
    with open(path, "w", encoding="utf-8") as file:
        for number in range(60):
            file.write(json.dumps({"path": f"t/{number}", "type": "int64", "value": number}) + "\n")
        file.write(json.dumps({"selector": "chat/**", "last": 5}) + "\n")
    for flags, expected in (((), (61, 0, 0)), (("--if-absent",), (0, 61, 0))):
        done = mesh.json(a, "topic", "import", path, *flags)
        check((done["set"], done["kept"], done["refused"]) == expected, f"{flags}: {done}")


def a_session_shows_what_it_subscribes_to(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    stream = mesh.ctl_stream(a, "topic", "sub", "prices/**", "news")
    seen = mesh.json(a, "session", "get", stream.session)
    check((sorted(seen["subscriptions"]), seen["rooms"]) == (["news", "prices/**"], []), f"{seen}")
    check(re.search(r"subscription +news\n", mesh.ctl(a, "session", "get", stream.session)[0]),
          "also in the table")


def a_lost_node_is_named_once(mesh):
    """However often a stream tries to reach it again."""
    a = mesh.start("a")
    mesh.wait_ready(a)
    streams = [mesh.ctl_stream(a, *words) for words in (
        ("session", "open"), ("topic", "sub", "x"), ("reply", "x", "--echo"))]
    a.kill()
    for stream in streams:
        stream.wait_log(r"looking for another node")
    time.sleep(1)  # there are some attempts in a second
    for stream in streams:
        check(stream.log().count("another node") == 1, stream.log())


def a_service_ends_when_its_commands_have_answered(mesh):
    """Two requests wait for the one that is at work; a third is rejected. None of them is lost when
    weftctl is told to end."""
    a = mesh.start("a")
    mesh.wait_ready(a)
    gate = os.path.join(mesh.folder, "gate")
    service = mesh.ctl_stream(a, "reply", "slow", "--jobs", "1", "--queue", "2", "--command",
                              f"while [ ! -e {gate} ]; do sleep 0.05; done; cat")
    callers = [mesh.run("req", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "60s", "req",
                                "slow", str(number)]) for number in range(4)]
    wait_until(lambda: any(caller.process.poll() is not None for caller in callers), "one is full")
    service.signal(signal.SIGTERM)
    wait_until(lambda: mesh.json(a, "handler", "ls")["handlers"] == [], "it takes no more")
    open(gate, "w").close()
    check(service.wait_exit() == 0, service.log())
    check(sorted(caller.wait_exit() for caller in callers) == [0, 0, 0, 1],
          "\n".join(caller.out() + caller.log() for caller in callers))
    check("REJECTED: 1 commands are already running, and 2 requests are queued" in
          "".join(caller.log() for caller in callers), "the fourth hears why")


if __name__ == "__main__":
    run_tests([forms_without_a_total_are_whole, a_listing_beyond_one_result_is_paged,
               the_slowest_session_of_all_nodes_comes_first, raw_values_are_the_bytes,
               csv_has_no_formulas_unless_it_is_raw,
               a_topic_gives_its_type_to_a_value, removing_many_asks_on_a_terminal_only,
               other_systems_words_get_a_hint, a_session_shows_what_it_subscribes_to,
               a_lost_node_is_named_once, an_import_takes_the_time_that_its_session_is_given,
               a_service_ends_when_its_commands_have_answered,
               control_characters_do_not_reach_a_terminal,
               only_a_terminal_shows_principals_by_default,
               a_check_that_fails_itself_does_not_blame_the_cluster])
