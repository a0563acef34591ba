"""Claims, grants, explanations and long tokens through weftctl and libweft, on three nodes."""

import base64
import hmac
import json
import time

from _hooks import write
from _mesh import check, run_tests, wait_until

SECRET = "0123456789abcdef0123456789abcdef!"
TOKEN_BYTES_MAX = 16384
SET = ("grant", "set", "--retry")  # a busy node may not confirm the first attempt in time
PERMISSIONS = {"member": ["read:teams/*{claim.team}/ch/*{grant.channel}"], "admin": ["*"]}


def start(mesh):
    """Anonymous clients are admins; the others are members of the teams acme and 12."""
    config = {"auth": {"chain": ["jwt", "anonymous", "handler:teams"], "step_timeout": "30s",
                       "anonymous_roles": ["admin"]},
              "jwt": {"keys": write(mesh, "secret", SECRET), "audience": "live",
                      "default_roles": "member"},
              "permissions": PERMISSIONS}
    nodes = mesh.trio("-c", write(mesh, "weft.json", json.dumps(config)))
    mesh.ctl_stream(nodes[0], "handler", "auth", "teams", "--allow", "--role", "member",
                    "--claim", "team=acme", "--claim", "team=12")
    for node in nodes:
        wait_until(lambda: mesh.json(node, "handler", "ls")["handlers"], "the handler is known")
    return nodes


def grants_apply_to_an_open_session(mesh, a, b, c):
    for path in ("teams/acme/ch/7", "teams/acme/ch/9", "teams/beta/ch/7"):
        mesh.ctl(c, "topic", "set", path, "x")
    ada = mesh.ctl_stream(c, "--user", "ada", "topic", "sub", "teams/+/ch/+")
    properties = mesh.json(c, "session", "get", ada.session)["properties"]
    check(json.loads(properties["$Claims"]) == {"team": ["12", "acme"]}, f"{properties}")
    check(mesh.json(a, *SET, "ada", "channel=7,8") ==
          {"principal": "ada", "revision": 1}, "the first revision is 1")
    wait_until(lambda: "teams/acme/ch/7" in ada.out(), "the granted channel is delivered")
    records = mesh.json(b, "grant", "ls", "ada")["records"]
    check(records == [{"principal": "ada", "revision": 1, "grants": {"channel": ["7", "8"]}}],
          f"another node has the record: {records}")
    wait_until(lambda: ada.session in mesh.ctl(a, "session", "ls")[0], "a knows the session")
    out, _ = mesh.ctl(a, "auth", "can-i", "read", "teams/acme/ch/9", "--session", ada.session,
                      code=1)
    check(out.startswith("no (node c, principal ada, roles member)\n") and "grant.channel" in out,
          out)
    mesh.ctl(a, "auth", "can-i", "read", "teams/acme/ch/7", "--session", ada.session)
    check(mesh.json(b, *SET, "ada", "channel=")["revision"] == 2, "stored plus 1")
    wait_until(lambda: '"authorization"' in ada.out(), "the subscriber loses the channel")
    check("beta" not in ada.out() and "ch/9" not in ada.out(), f"nothing else: {ada.out()}")


def questions_are_answered(mesh, a, b, c):
    mesh.ctl(a, *SET, "bob", "channel=7")
    for team, code in (("acme", 0), ("beta", 1)):
        answer = mesh.json(b, "auth", "can-i", "read", "teams/acme/ch/7", "--as", "bob", "--role",
                           "member", "--claim", f"team={team}", code=code)
        check(answer["allowed"] == (code == 0) and answer["roles"] == ["member"] and
              "claim.team" in answer["details"], f"{answer}")
    out, _ = mesh.ctl(c, "--user", "bob", "auth", "can-i", "read", "teams/12/ch/7")
    check(out == "yes (node c)\n", f"without view_session there are no details: {out}")


def errors_are_reported(mesh, a, b, c):
    mesh.ctl(a, *SET, "eve", "channel=7", "--revision", str(2 ** 52))
    mesh.ctl(b, *SET, "eve", "channel=7", "--revision", str(2 ** 52))
    for words, code, wanted in (
            ((*SET, "eve", "channel=9", "--revision", "5"), 1, "is stale"),
            ((*SET, "eve", "channel=9", "--revision", str(2 ** 52)), 1, "UNSATISFIED"),
            ((*SET, "eve", "a=9", "--revision", str(2 ** 52 + 2)), 1, "INVALID_ARGUMENT"),
            ((*SET, "eve", "a=" + ",".join(map(str, range(10001)))), 1, "INVALID_ARG"),
            (("grant", "ls", "nobody"), 3, ""),
            (("--user", "eve", "grant", "ls"), 1, "view_session"),
            (("--user", "eve", *SET, "eve", "a=1", "--revision", "9"), 1, "modify_grants"),
            (("--user", "eve", "auth", "can-i", "read", "a", "--as", "ada"), 1, "ACCESS_DENIED"),
            (("auth", "can-i", "fly"), 1, "INVALID_ARGUMENT"),
            (("auth", "can-i", "read", "a", "--session", "1" * 16 + "-" + "1" * 16), 3, "NO_SUCH")):
        check(wanted in mesh.ctl(c, *words, code=code)[1], f"{words[:5]} reports {wanted}")
    check(mesh.json(c, *SET, "eve", "channel=")["revision"] == 2 ** 52 + 1,
          "the highest revision can be superseded")


def longest_token():
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = json.dumps({"sub": "ada", "aud": "live", "exp": int(time.time()) + 3600, "pad": ""})
    claims = claims.replace('""', '"' + "x" * (12239 - len(claims)) + '"')
    text = encode(b'{"alg":"HS256"}') + b"." + encode(claims.encode())
    token = (text + b"." + encode(hmac.digest(SECRET.encode(), text, "sha256"))).decode()
    check(len(token) == TOKEN_BYTES_MAX, f"the token has {len(token)} bytes")
    return token


def long_tokens_log_in(mesh, a, *_):
    token = longest_token()
    mesh.ctl(a, "--password-file", write(mesh, "token", token + "\r\n"), "topic", "ls")
    error = mesh.ctl(a, "--password-file", write(mesh, "token", token + "x\n"), "topic", "ls",
                     code=2)[1]
    check(str(TOKEN_BYTES_MAX) in error, error)


def claims_and_grants(mesh):
    nodes = start(mesh)
    for part in (long_tokens_log_in, grants_apply_to_an_open_session, questions_are_answered,
                 errors_are_reported):
        part(mesh, *nodes)


run_tests([claims_and_grants])
