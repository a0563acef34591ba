"""_access_lists.py - compares mosquitto with the conversion of generated access lists (I113)."""

import collections
import itertools
import random

from _brokers import convert, password_line, reload, start_mosquitto, start_node, write
from _mesh import check
from _mqtt import PUBACK, connect, publish_packet

CONF = "listener 1883 127.0.0.1\nallow_anonymous true\npassword_file passwords\nacl_file acl\n"
ODD_USERS = ["b", "a/b", "x*", "x#s", "a b", "a+", "$app", "%c"]
ODD_IDS = ["ada", "b", "a/b", "x*", "**", "$app", "%u"]
LEVELS = ["a", "a", "b", "b", "+", "+", "", "ada", "x*", "$app", "a b", "%u", "$Principal"]
VARIABLES = ["%u", "%u", "%u", "%c", "%c", "%c", "d-%u", "d-%c"]
BRIDGES = "$SYS/broker/connection"
SYSTEM = ["$SYS/#", "$SYS/broker/#", "$SYS/+/connection/#", f"{BRIDGES}/#", f"{BRIDGES}/+/state",
          f"{BRIDGES}/%c/state", f"{BRIDGES}/ada/state"]
ACCESS = ["read", "write", "readwrite"] * 3 + ["deny"]
Rule = collections.namedtuple("Rule", "line user is_pattern access filter")


def generate(rng, users):
    lines, rules = [], []
    for user in users:
        lines += [f"user {user}" if user else "# anonymous clients", "topic read $sync"]
        for _ in range(rng.randrange(5)):
            is_pattern, access = rng.random() < 0.35, rng.choice(ACCESS)
            levels = rng.choices(LEVELS + VARIABLES * is_pattern, k=rng.randrange(4))
            text = "/".join(levels + ["#"] * rng.randrange(2)) or "#"
            if rng.random() < 0.15:
                text = rng.choice(SYSTEM)
            word = "" if access == "readwrite" and " " not in text and rng.randrange(2) else access
            lines.append(f"{'pattern' if is_pattern else 'topic'} {word} {text}")
            rules.append(Rule(len(lines), user, is_pattern, access, text))
    lines += ["user root", "topic #", "topic $app/#", "topic $SYS/#", "topic $sync", ""]
    return "\n".join(lines), rules


def filter_of(rule, user, name):
    if not rule.is_pattern:
        return rule.filter
    return (user or "").join(part.replace("%c", name) for part in rule.filter.split("%u"))


def choose_topics(rng, rules, clients):
    """Returns topics in and around each rule."""
    topics = {"a", "/a", "$app/a"}
    for rule in rules * 4:
        text = filter_of(rule, *rng.choice(clients)).replace("#s", "*")
        text = text.replace("+", rng.choice(["a", "b", "", "$app"]))
        text = text.replace("/#", rng.choice(["", "/", "/a", "/b/a"])).replace("#", "b")
        topics.add(rng.choice([text, text, text, f"{text}/a", f"/{text}", text.strip("/")]))
    return [f"{BRIDGES}/ada/state", f"{BRIDGES}/c1/state", *sorted(
        topic for topic in topics if topic and (topic[0] != "$" or topic.split("/")[0] == "$app"))]


def observe(broker, clients, topics):
    """Returns each (user, identifier, operation, topic) that the broker permits."""
    root, permitted = connect(broker, "root", user="root", password="secret"), set()
    for topic in [*topics, "$sync"]:
        root.publish(topic, retain=True)
    for user, name in clients:
        client = connect(broker, name, user=user, password=user and "secret")
        writes = list(enumerate(itertools.product(("write", "write retained"), topics), 1))
        for batch in (writes[at:at + 20] for at in range(0, len(writes), 20)):  # Receive Maximum
            client.send(b"".join(publish_packet(5, topic, b"x", 1, id, retain=kind != "write")
                                 for id, (kind, topic) in batch))
            permitted |= {(user, name, *what) for id, what in batch
                          if client.expect(PUBACK, id).code < 0x80}
        client.try_subscribe([("#", 0), ("$app/#", 0), (f"{BRIDGES}/#", 0)])
        for kind in ("read retained", "read"):
            if kind == "read":
                root.publish_many([(topic, b"x") for topic in topics])
            client.subscribe("$sync", 0)
            while (got := client.message()).topic != "$sync":
                permitted.add((user, name, kind, got.topic))
        client.disconnect()
    root.publish_many([(topic, b"") for topic in topics], retain=True)
    root.disconnect()
    return permitted


def matches(text, topic):
    for wanted, level in itertools.zip_longest(text.split("/"), topic.split("/")):
        if wanted == "#" or level is None or wanted not in ("+", level):
            return wanted == "#"
    return True


def is_reported(findings, rules, user, name, operation, topic):
    lines = {row["line"] for row in findings if row["file"] == "acl" and (
        row["result"] in ("omitted", "narrowed") or
        ("identifiers" in row["why"] and set(name) & set("/*")))}
    return any(rule.line in lines and (rule.is_pattern or rule.user == user) and
               operation.split()[0] in rule.access and matches(filter_of(rule, user, name), topic)
               for rule in rules)


def compare(mesh, seeds):
    node, totals = None, collections.Counter()
    for seed in seeds:
        rng = random.Random(seed)
        users = [None, "ada", *rng.sample(ODD_USERS, 2)]
        clients = list(itertools.product(users, ["c1", rng.choice(ODD_IDS)]))
        text, rules = generate(rng, users)
        topics = choose_topics(rng, rules, clients)
        write(mesh, "acl", text)
        write(mesh, "passwords", "".join(map(password_line, ["root", *users[1:]])))
        findings = convert(mesh, CONF)
        if node is None:
            mesh.wait_ready(node := start_node(mesh, "out/weft.json"))
        reload(node)
        broker = start_mosquitto(mesh, CONF + "log_type information\nlog_type error\n")
        theirs, ours = observe(broker, clients, topics), observe(node, clients, topics)
        broker.kill()
        mesh.processes.remove(broker)
        write(mesh, broker.log_path, "")
        silent = [case for case in theirs - ours if not is_reported(findings, rules, *case)]
        check(ours <= theirs, f"seed {seed}: only weft permits {ours - theirs}\n{text}")
        check(not silent, f"seed {seed}: denied without a report: {silent}\n{text}{findings}")
        totals.update(decisions=4 * len(clients) * len(topics), theirs=len(theirs), ours=len(ours))
    print(f"  {dict(totals)}")
    check(totals["ours"] > 0.7 * totals["theirs"], "reporting every rule is no translation")
