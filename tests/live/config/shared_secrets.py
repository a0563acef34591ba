"""No password's hash and no client's key of the shared configuration is in a log line, an error, a
metric, or an answer to anybody who may not `configure`."""

import os
import subprocess
import urllib.request

import _shared as shared
from _keys import Keys
from _mesh import BIN, check, run_tests


def said_by(*line):
    """All that a weftctl says, whatever comes of it."""
    done = subprocess.run([os.path.join(BIN, "weftctl"), "-t", "5s", *line], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    return done.stdout + done.stderr


def nothing_tells_a_hash_or_a_key(mesh):
    keys = Keys(mesh, "a", "b")
    keys.make("ana", "clients", "--roles", "viewer")
    keys.make("boss", "clients", "--roles", "admin")
    os.environ["WEFT_KEY"] = keys.secret("boss")
    keys.make("eva")
    with open(keys.public("eva")) as file:
        key = file.read().split('public-key = "')[1].split('"')[0]
    good = shared.hash_of("geheim")
    damaged = good[:-6] + "!" + good[-5:]
    rights = ["--set", "auth.chain=curve", "--set",
              'permissions={"admin":["*"],"viewer":["view_mesh","view_session"]}',
              "--set", "web.on=true", "--set", "web.port=0", "--log-level", "debug"]
    nodes = []
    for name in "ab":
        nodes.append(keys.start(name, *rights, "--set", f"shared.file={shared.stored(mesh, name)}",
                                seeds=nodes))
    a, b = nodes
    mesh.wait_agreed(a, b)
    heard = []
    text = f"user ada {good} desk\nkey {key} eva trader\nrole desk view_session\n"
    heard.append(shared.push(mesh, a, text))
    for line in (f"user bob {damaged}", f"user bob {good} a b", f"user ada {good}\nuser ada {good}",
                 f"key {key} eva trader more", f"key {key}x eva", f"key {key} eva/x", f"usr {good}",
                 f"key {key} eva\nkey {key} eva",
                 f"user bob {good.replace('m=65536', 'm=99999999')}"):
        heard.append(shared.push(mesh, a, text + line + "\n", code=1))
    heard.append(shared.push(mesh, b, f"user ada = desk\nkey {key} eva guest\n"))
    heard.append(shared.push(mesh, b, "user ada\n"))
    for node in nodes:
        heard.append(mesh.ctl(node, "config", "log")[0])
        check("+key " in heard[-1] and "user ada = desk" in heard[-1],
              f"changes are told: {heard[-1]}")
        own = ["-s", node.clients, "--key", keys.secret("ana"), "--server-key", keys.path("peers")]
        for words in (["config", "pull"], ["config", "log"], ["config", "set", "user bob"],
                      ["node", "config"], ["node", "stats"], ["events", "--past"],
                      ["-o", "json", "cluster", "status"], ["session", "ls"], ["node", "ls"]):
            heard.append(said_by(*own, *words))
            if words[0] == "config":
                check("ACCESS_DENIED" in heard[-1], f"{words}: {heard[-1]}")
        web = node.wait_log(r" listening .* web=(\S+)").group(1)
        for page in ("metrics", "status.json"):
            with urllib.request.urlopen(f"http://{web}/{page}", timeout=30) as answer:
                heard.append(answer.read().decode())
        heard.append(node.log())
    shown = shared.push(mesh, a, text) + shared.pull(mesh, a)
    check(key in shown and "user ada = desk" in shown, "who may configure sees keys, but no hash")
    salt, digest = good.split("$")[-2:]
    for said in heard:
        for secret in (salt, digest[:20], key[:12], key[-12:]):
            check(secret not in said, f"{secret} is in {said}")
    check(digest[:20] not in shown, "nobody sees a hash")


run_tests([nothing_tells_a_hash_or_a_key])
