"""Logins by token: what other programs sign opens sessions, each with its own rights; what is
forged does not. The log says why, and has no token."""

import base64
import hashlib
import hmac
import json
import os
import re
import signal
import subprocess
import time

import jwt

import _shared as shared
from _mesh import SOURCE, check, run_tests, wait_until
from _web import need_port, start
from _websocket import HELLO, WebSocket, frame, wait_message, wire

RULES = {"auth": {"chain": ["jwt", "users", "anonymous"], "users_file": "users"},
         "jwt": {"keys": "keys", "audience": "live", "default_roles": "customer",
                 "allowed_roles": ["staff"], "properties": ["tier"]},
         "permissions": {"customer": ["read:users/$Principal/**", "update:users/$Principal/**"],
                         "staff": ["view_session"], "feeder": ["update", "modify", "read"],
                         "*": ["send_to_handler"]}}


def write(mesh, name, content, mode=0o644):
    path = os.path.join(mesh.folder, name)
    with open(path, "w") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))
    os.chmod(path, mode)
    return path


def openssl(*words, data=b""):
    return subprocess.run(["openssl", *words], input=data, capture_output=True, check=True).stdout


class Service:
    """A login service with a key of OpenSSL."""

    def __init__(self, *kind):
        self.private = openssl("genpkey", *(kind or ("-algorithm", "ED25519")))
        self.public = openssl("pkey", "-pubout", data=self.private).decode()

    def token(self, algorithm="EdDSA", headers=None, **claims):
        now = int(time.time())
        said = {"sub": "ada", "aud": "live", "iat": now, "exp": now + 600, **claims}
        key = None if algorithm == "none" else self.private
        return jwt.encode(said, key, algorithm, headers=headers)


def configure(mesh, **changes):
    """Writes the configuration of a node. Its paths begin where the node is started."""
    rules = json.dumps({**RULES, **changes})
    for name in ("keys", "users"):
        rules = rules.replace(f": \"{name}\"", f": \"{os.path.join(mesh.folder, name)}\"")
    return write(mesh, "a.json", rules)


def begin(mesh, service, **changes):
    """A node that takes the service's tokens."""
    write(mesh, "keys", service.public)
    write(mesh, "users", "", 0o600)
    return start(mesh, "a", "-c", configure(mesh, **changes))


def ctl(mesh, node, token, *words, code=0):
    """weftctl with the token as its password."""
    path = write(mesh, "token", token + "\n", 0o600)
    out, error = mesh.ctl(node, "--password-file", path, *words, code=code)
    return out + error


def enters(mesh, node, token):
    """Whether the node lets the token in: a request then fails only because nobody serves it."""
    said = ctl(mesh, node, token, "req", "no/body", code=1)
    check(("NO_HANDLER" in said) != ("ACCESS_DENIED" in said), said)
    return "NO_HANDLER" in said


def reload(node):
    before = node.log().count(" reload")
    node.signal(signal.SIGHUP)
    wait_until(lambda: node.log().count(" reload") > before, "HUP is done")


def what_others_sign_opens_sessions(mesh):
    services = {"EdDSA": Service(), "ES256": Service("-algorithm", "EC", "-pkeyopt",
                                                     "ec_paramgen_curve:P-256"),
                "RS256": Service("-algorithm", "RSA")}
    a = begin(mesh, services["EdDSA"])
    a.wait_log(r" token-keys keys=1 shared=0 left_out=0\n")
    write(mesh, "keys", "".join(service.public for service in services.values()))
    reload(a)
    a.wait_log(r" token-keys keys=3 ")
    for algorithm, service in services.items():
        token = service.token(algorithm, roles=["staff", "admin"], tier="gold")
        row = json.loads(ctl(mesh, a, token, "-o", "json", "session", "ls", "--keys",
                             "$Principal,$Roles,tier"))["sessions"][0]["properties"]
        check(row == {"$Principal": "ada", "$Roles": '"customer","staff"', "tier": "gold"},
              f"{algorithm}: {row}")
        mesh.ctl(a, "--user", "ada", "--password-file", os.path.join(mesh.folder, "token"),
                 "session", "ls")
        mesh.ctl(a, "--user", "bob", "--password-file", os.path.join(mesh.folder, "token"),
                 "session", "ls", code=1)
        check(token not in a.log(), "no token is logged")
    a.wait_log(r" login-denied .*why=\"the client's principal differs from .*step=jwt")


def forged(header, claims, key):
    """Signed by HMAC, whatever the key is."""
    parts = [base64.urlsafe_b64encode(json.dumps(part).encode()).rstrip(b"=")
             for part in (header, claims)]
    text = b".".join(parts)
    signature = base64.urlsafe_b64encode(hmac.digest(key, text, hashlib.sha256)).rstrip(b"=")
    return (text + b"." + signature).decode()


def what_is_forged_does_not(mesh):
    service = Service("-algorithm", "RSA")
    a = begin(mesh, service)
    good = service.token("RS256")
    claims = {"sub": "ada", "aud": "live", "exp": int(time.time()) + 600}
    head, body, signature = good.split(".")
    other = service.token("RS256", sub="eve").split(".")[1]
    for token, why in ((service.token("none"), "no key for alg none"),
                       (forged({"alg": "HS256"}, claims, service.public.encode()),
                        "no key for alg HS256"),
                       (f"{head}.{other}.{signature}", "signature"),
                       (Service("-algorithm", "RSA").token("RS256"), "signature"),
                       (service.token("RS256", aud="shop"), "audience: aud is"),
                       (service.token("RS256", exp=1), "expired ")):
        said = ctl(mesh, a, token, "session", "ls", code=1)
        check("ACCESS_DENIED" in said, said)
        check(("the token has expired" in said) == (why == "expired "), said)
        a.wait_log(rf" login-denied .*why=\"?{why}")
    check(good not in a.log() and signature not in a.log(), "the log has no token")


def each_user_has_topics_of_their_own(mesh):
    service = Service()
    a = begin(mesh, service)
    feeder = service.token(sub="feed", roles=["feeder"])
    configure(mesh, jwt={**RULES["jwt"], "allowed_roles": ["feeder"]})
    reload(a)
    for name in ("ada", "bob"):
        ctl(mesh, a, feeder, "topic", "set", f"users/{name}/cart", f"of {name}")
    said = ctl(mesh, a, service.token(), "-o", "json", "topic", "ls", "users/+/cart")
    check("users/ada/cart" in said and "bob" not in said, f"ada's alone: {said}")
    ctl(mesh, a, service.token(), "topic", "set", "users/ada/cart", "full")
    said = ctl(mesh, a, service.token(), "topic", "set", "users/bob/cart", "mine", code=1)
    check("ACCESS_DENIED" in said, said)
    path = write(mesh, "token", service.token() + "\n", 0o600)
    stream = mesh.ctl_stream(a, "--password-file", path, "topic", "sub", "users/+/cart")
    for name in ("bob", "ada"):
        ctl(mesh, a, feeder, "topic", "set", f"users/{name}/cart", "new")
    wait_until(lambda: "new" in stream.out(), "ada hears of hers")
    check("bob" not in stream.out(), f"and of hers alone: {stream.out()}")
    for selector in ("users/bob/diary", "users/ada/diary", "users/+/cart"):
        ctl(mesh, a, feeder, "topic", "keep", selector, "--last", "5")
    said = ctl(mesh, a, service.token(), "topic", "rules")
    check("users/ada/diary" in said and "users/+/cart" in said and "bob" not in said,
          f"only rules for paths that she may read: {said}")
    for name in ("+", "**", "a/b"):
        said = ctl(mesh, a, service.token(sub=name), "-o", "json", "topic", "ls", "users/**",
                   code=None)
        check("cart" not in said, f"{name} can be no segment: {said}")


def new_keys_need_no_restart_and_bad_ones_change_nothing(mesh):
    old, new = Service(), Service()
    a = begin(mesh, old)
    check(enters(mesh, a, old.token()), "the old key holds")
    held = mesh.ctl_stream(a, "--password-file", os.path.join(mesh.folder, "token"), "session",
                           "open")
    write(mesh, "keys", new.public[:60])
    reload(a)
    a.wait_log(r" reload-failed why=.*jwt.keys.*truncated")
    check(enters(mesh, a, old.token()), "the old key holds")
    write(mesh, "keys", old.public + new.public)
    reload(a)
    for service in (old, new):
        check(enters(mesh, a, service.token()), "both hold")
    check("was lost" not in held.log(), "a session stays while its key does")
    write(mesh, "keys", new.public)
    reload(a)
    wait_until(lambda: len({json.loads(line)["id"] for line in held.out().splitlines()}) == 2,
               "it ends with its key, and the client logs in with the new token in its file")
    check(not enters(mesh, a, old.token()), "the old one is gone")


def a_token_has_no_name_of_an_operator(mesh):
    service = Service()
    a = begin(mesh, service)
    hashed = subprocess.run([os.path.join(os.environ["WEFT_BIN"], "weftctl"), "passwd", "root"],
                            input="lovelace\n", capture_output=True, text=True, check=True).stdout
    write(mesh, "users", hashed, 0o600)
    reload(a)
    ctl(mesh, a, service.token(sub="root"), "session", "ls", code=1)
    a.wait_log(r" login-denied .*has a password or key on this node")
    path = write(mesh, "password", "lovelace\n", 0o600)
    said = mesh.ctl(a, "--user", "root", "--password-file", path, "req", "no/body", code=1)[1]
    check("NO_HANDLER" in said, f"its password opens: {said}")


def login(node, secret=None, **headers):
    sock = WebSocket(node, **headers)
    sock.send(frame(wire.HELLO, {**HELLO, **({7: secret} if secret else {})}, correlation=1))
    return wait_message(lambda: sock.receive()[1], wire.WELCOME, wire.REFUSED)[0] == wire.WELCOME


def pages_bring_it_in_a_cookie_or_say_it(mesh):
    service = Service()
    chain = {**RULES["auth"], "chain": ["jwt"]}
    a = begin(mesh, service, auth=chain, web={"cookie": "sid"})
    mesh.wait_ready(a)
    check(login(a, Cookie=f"theme=dark; sid={service.token()}"), "a cookie")
    for form in ("{}", "{}\n", "Bearer {}"):
        check(login(a, form.format(service.token())), f"credentials as {form!r}")
    check(not login(a, service.token().rsplit(".", 1)[0]), "half a token")
    a.wait_log(r" login-denied .*step=end why=.the credentials are not a well-formed JWT")
    check(not login(a) and not login(a, "password"), "without a token nobody")


def the_shared_configuration_has_keys_for_all_nodes(mesh):
    service, path = Service(), write(mesh, "rules.json", {
        "auth": {"chain": ["jwt", "anonymous"], "anonymous_roles": "ops"},
        "jwt": {"audience": "any"}, "permissions": {"ops": shared.OPERATORS}})
    a = mesh.start("a", "-c", path, "--set", f"shared.file={shared.stored(mesh, 'a')}")
    b = mesh.start("b", "-c", path, "--set", f"shared.file={shared.stored(mesh, 'b')}", seeds=[a])
    mesh.wait_ready(a, b)
    word = "".join(service.public.splitlines()[1:-1])
    check(not enters(mesh, a, service.token()), "there is no key yet")
    said = shared.push(mesh, a, f"#+ jwt k1 {word[:-9]}\n", code=1)
    check("pushed:1:" in said and "not a public key" in said, said)
    shared.push(mesh, a, "role * send_to_handler\n")
    shared.put(mesh, a, f"#+ jwt k1 {word}")
    for headers in (None, {"kid": "k1"}, {"kid": "k2"}):
        is_known = headers != {"kid": "k2"}
        check(enters(mesh, a, service.token(headers=headers)) == is_known, f"with {headers}")
    wait_until(lambda: enters(mesh, b, service.token()), "b has it, too")
    shared.push(mesh, a, "role * send_to_handler\n")
    check(not enters(mesh, a, service.token()), "the key is withdrawn")


def the_manuals_page_lets_ada_in(mesh):
    """With its own lines, but for the places of files."""
    with open(os.path.join(SOURCE, "docs", "operations", "authentication.md")) as file:
        lines = re.search(r"\n## JWT\n.*?```json\n(.*?)```", file.read(), re.DOTALL).group(1)
    service = Service()
    own = write(mesh, "keys", service.public)
    check("/etc/weft/jwt.pem" in lines, lines)
    path = write(mesh, "a.json", "{" + lines.replace("/etc/weft/jwt.pem", own) + "}")
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)
    said = ctl(mesh, a, service.token(token_type="access"), "topic", "ls", "users/+/cart",
               code=None)
    check("0 of 0 topics" in said, f"she may look: {said}")
    check(not enters(mesh, a, service.token(token_type="refresh")), "a refresh token is refused")


def settings_that_let_strangers_in_are_refused(mesh):
    service = Service()
    write(mesh, "keys", service.public)
    write(mesh, "secret", "0123456789abcdef0123456789abcdef\n", 0o644)
    chain = {"chain": ["jwt"]}
    own, secret = os.path.join(mesh.folder, "keys"), os.path.join(mesh.folder, "secret")
    for rules, why in (({}, "set jwt.keys to the file with its keys"),
                       ({"keys": own}, '"audience": "live"'),
                       ({"keys": secret, "audience": "any"}, "others can access it; chmod 600"),
                       ({"keys": "none", "audience": "any"}, "none"),
                       ({"keys": own, "audience": "any", "allowed_roles": "*"}, "not *")):
        path = write(mesh, "bad.json", {"auth": chain, "jwt": rules, "permissions": {}})
        node = mesh.spawn("a", "-c", path)
        check(node.wait_exit() == 2 and why in node.log(), f"{rules}: {node.log()}")
    for roles in ({}, {"default_roles": "a"}, {"allowed_roles": "a,b"},
                  {"default_roles": "a", "allowed_roles": ["b"]}):
        path = write(mesh, "good.json", {"auth": chain, "permissions": {},
                                         "jwt": {"keys": own, "audience": "any", **roles}})
        node = mesh.spawn("a", "-c", path, "--check-config")
        check(node.wait_exit() == 0, f"{roles}: {node.log()}")
    node = mesh.spawn("a", "--set", "auth.chain=allow", "--set",
                      'permissions={"*": ["read:users/$Principal"]}', "--check-config")
    check(node.wait_exit() == 0 and "warning: permissions uses $Principal" in node.log(),
          node.log())


if __name__ == "__main__":
    need_port()
    run_tests([what_others_sign_opens_sessions, what_is_forged_does_not,
               each_user_has_topics_of_their_own,
               new_keys_need_no_restart_and_bad_ones_change_nothing,
               a_token_has_no_name_of_an_operator, pages_bring_it_in_a_cookie_or_say_it,
               the_shared_configuration_has_keys_for_all_nodes,
               settings_that_let_strangers_in_are_refused, the_manuals_page_lets_ada_in])
