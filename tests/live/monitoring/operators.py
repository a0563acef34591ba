"""What an operator can learn from running nodes: what they use, which settings are in force, and
what happened to whom."""

import json
import os
import signal
import subprocess

from _mesh import BIN, check, descriptors, resident_bytes, run_tests, wait_until

MIB = 1 << 20
SECRET = "open-sesame-4711"


def write(mesh, name, content):
    path = os.path.join(mesh.folder, name)
    with open(path, "w") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))
    return path


def log_lines(mesh, node, event):
    """The lines of that event in the logs of all nodes, as weftctl tells them."""
    out, _ = mesh.ctl(node, "-o", "jsonl", "events", "--past")
    return [line for line in map(json.loads, out.splitlines()) if line["event"] == event]


def wait_line(mesh, node, event):
    return wait_until(lambda: log_lines(mesh, node, event), f"{event} is told")[-1]


# ---- what a node uses ----

def stats_tell_what_a_node_uses(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    wait_until(lambda: mesh.counters(b)["uptime_s"] > 0, "it counts seconds")
    used = mesh.counters(b)
    check(abs(used["memory_bytes"] - resident_bytes(b.pid)) < 64 * MIB, f"its memory: {used}")
    check(0 < used["cpu_ms"] < 1000 * 60, f"its CPU time: {used}")
    wait_until(lambda: mesh.counters(a)["descriptors"] == descriptors(a), "its descriptors")
    before = descriptors(a)
    mesh.ctl_stream(a, "session", "open", "--number", "50")
    wait_until(lambda: mesh.counters(a)["descriptors"] >= before + 50, "and those of its clients")
    check(mesh.counters(a)["descriptors_max"] > 1000, "and how many it may have")


def stats_of_one_node_have_zeros(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    for words, has_zeros in ((("a",), True), ((), False)):
        rows = dict(line.split()[:2] for line in
                    mesh.ctl(b, "node", "stats", *words)[0].splitlines())
        check("memory_bytes" in rows, f"{words}: {rows}")
        check((rows.get("queues_given_up") == "0") == has_zeros, f"{words}: {rows}")


# ---- settings ----

def config_tells_the_settings_in_force(mesh):
    config = {"memory.topics": "64MiB", "random_seed": 4711,
              "permissions": {"*": ["view_mesh"], "desk": ["read:prices/**"]}}
    path = write(mesh, "b.json", config)
    a = mesh.start("a")
    b = mesh.start("b", "-c", path, "--zone", "az1", seeds=[a])
    mesh.wait_agreed(a, b)

    def settings():
        return {row["key"]: (row["value"], row["from"])
                for row in mesh.json(a, "node", "config", "b")["settings"]}
    told = settings()
    check(told["memory.topics"] == ("64MiB", "file") and told["zone"] == ("az1", "flag") and
          told["name"] == ("b", "flag") and told["requests.timeout"] == ("10s", "default"),
          f"each with its value and where it was set: {told}")
    check(told["random_seed"] == ("(secret)", "file"), "what tokens come from is not told")
    known = json.loads(subprocess.run([os.path.join(BIN, "weftd"), "--print-config"], check=True,
                                      capture_output=True).stdout)
    check(set(told) == set(known), "all are there")
    write(mesh, "b.json", dict(config, **{"memory.topics": "128MiB", "auth.step_timeout": "3s"}))
    b.signal(signal.SIGHUP)
    b.wait_log(" reloaded ")
    b.wait_log(rf" info signal name=HUP uid={os.getuid()} pid={os.getpid()}\n")
    told = settings()
    check(told["auth.step_timeout"] == ("3s", "file"), "after HUP the new ones")
    check(told["memory.topics"] == ("64MiB", "file"), "but not those that need a restart")
    out, _ = mesh.ctl(a, "node", "config", "b")
    check("memory.topics" in out and "64MiB" in out, f"a table: {out}")
    check("no member nobody is alive" in mesh.ctl(a, "node", "config", "nobody", code=3)[1],
          "a wrong name")


# ---- what happened ----

def open_mesh(mesh):
    """Two nodes that let everybody in under any name."""
    config = {"auth.chain": ["allow"], "auth.client_properties": ["tier"],
              "permissions": {"*": ["*"]}}
    a = mesh.start("a", "-c", write(mesh, "open.json", config))
    b = mesh.start("b", "-c", write(mesh, "open.json", config), seeds=[a])
    mesh.wait_agreed(a, b)
    return a, b


def who_ended_sessions_is_told(mesh):
    a, b = open_mesh(mesh)
    eve = mesh.ctl_stream(b, "--user", "eve", "session", "open")
    for node in (a, b):
        mesh.ctl_stream(node, "--prop", "tier=trial", "session", "open", "--number", "3")
    mesh.ctl(a, "--user", "ana", "session", "roles", eve.session, "--add", "desk")
    mesh.ctl(a, "--user", "ana", "session", "close", eve.session, "--reason", "see you")
    mesh.ctl(a, "--user", "ana", "session", "close", "-f", "tier is 'trial'", "--reason", "over")
    line = wait_line(mesh, a, "roles-changed")
    check(line["node"] == "b" and line["properties"]["roles"] == "+desk", f"{line}")
    b.wait_log(rf" info closed by=ana principal=eve reason=\"see you\" asker=\S+ "
               rf"session={eve.session} address=127.0.0.1:\d+\n")
    for node in (a, b):
        node.wait_log(r" info closed by=ana filter=\"tier is 'trial'\" reason=over sessions=3 ")
    told = log_lines(mesh, a, "closed")
    check([line["properties"].get("sessions") for line in told] == [None, 3, 3],
          f"all nodes' lines, in their order: {told}")
    check(told[0]["session"] == eve.session and told[0]["level"] == "info", f"{told[0]}")


def a_node_that_hangs_is_named_and_delays_the_others_little(mesh):
    a, b, _ = mesh.trio()
    b.signal(signal.SIGSTOP)
    out, said = mesh.ctl(a, "events", "--past", code=4)
    check("PARTIAL: b" in said, f"who is missing: {said}")
    check("  a  info  ready" in out and "  c  info  ready" in out, f"the others are there: {out}")


def a_stream_goes_on_with_new_lines(mesh):
    a, b = open_mesh(mesh)
    stream = mesh.ctl_stream(a, "events", "--kind", "log,member")
    b.signal(signal.SIGHUP)
    wait_until(lambda: '"event":"reloaded"' in stream.out(), "a change of settings is told")
    lines = [json.loads(line) for line in stream.out().splitlines()]
    check(not any(line["event"] == "start" for line in lines), "what was before is not")
    first = mesh.ctl(a, "-o", "jsonl", "events", "--kind", "log", "--count", "1")[0]
    check(json.loads(first)["event"] == "start", f"it is if it is asked for alone: {first}")


def scripts_that_name_no_kind_get_no_lines_of_the_log(mesh):
    a, b = open_mesh(mesh)
    script = mesh.ctl_stream(a, "events")
    people = mesh.run("people", [os.path.join(BIN, "weftctl"), "-s", a.clients, "events"])
    people.wait_log("ready")

    def is_told():
        b.signal(signal.SIGHUP)
        return " reloaded " in people.out()
    wait_until(is_told, "a table has all kinds")
    late = mesh.ctl_stream(b, "session", "open")
    wait_until(lambda: late.session in script.out(), "the script hears of a session")
    check('"log"' not in script.out(), script.out())


def failed_logins_are_told_without_secrets(mesh):
    users = subprocess.run([os.path.join(BIN, "weftctl"), "passwd", "ada"], input=SECRET + "\n",
                           capture_output=True, text=True, check=True).stdout
    config = {"auth": {"chain": ["anonymous", "users"], "users_file": write(mesh, "users", users)},
              "permissions": {"*": ["*"]}}
    a = mesh.start("a", "-c", write(mesh, "a.json", config))
    mesh.wait_ready(a)
    wrong = write(mesh, "wrong", "guess-no-0815\n")
    for name in ("ada", SECRET):  # the password in the field for the name
        mesh.ctl(a, "--user", name, "--password-file", wrong, "node", "ls", code=1)
    a.wait_log(r" info login-denied principal=ada address=\S+ step=users why=.wrong password")
    a.wait_log(r" info login-denied principal=\? address=\S+ step=end why=.no step .* knows")
    told = log_lines(mesh, a, "login-denied")
    check([line["properties"]["principal"] for line in told] == ["ada", "?"], f"{told}")
    for secret in (SECRET, "guess-no-0815", users.split()[1]):
        check(secret not in a.log() + json.dumps(told), "no secret is in any line")


def who_may_not_see_sessions_gets_no_log(mesh):
    path = write(mesh, "a.json", {"permissions": {"*": ["view_mesh"]}})
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)
    said = mesh.ctl(a, "events", "--kind", "log", code=1)[1]
    check("ACCESS_DENIED: the session has no permission view_session" in said, said)
    mesh.ctl(a, "events", "--kind", "member", "--count", "1")


if __name__ == "__main__":
    run_tests([stats_tell_what_a_node_uses, stats_of_one_node_have_zeros,
               config_tells_the_settings_in_force, who_ended_sessions_is_told,
               a_node_that_hangs_is_named_and_delays_the_others_little,
               a_stream_goes_on_with_new_lines,
               scripts_that_name_no_kind_get_no_lines_of_the_log,
               failed_logins_are_told_without_secrets, who_may_not_see_sessions_gets_no_log])
