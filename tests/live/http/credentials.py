"""credentials.py - Bearer tokens and cookies of the HTTP API, and the Host and Origin checks
that only a verified token skips."""

import os
import time

import jwt

from _http import OPEN, Api, Connection, Stream, api_key
from _mesh import check, run_tests
from _web import need_port, start

SECRET = "s" * 40
SET = b'{"path": "public/a", "value": 1}'
REQUESTS = (("POST", "/api/set", SET), ("GET", "/api/fetch?selector=public/a", None),
            ("GET", "/api/events?selector=public/a", None))
FOREIGN = (("Host: other.example", "Origin: http://other.example"),  # DNS rebinding
           ("Host: other.example",), ("Origin: https://other.example",),
           ("Sec-Fetch-Site: cross-site",))


def start_with_guests(mesh):
    """Returns a node that accepts JWTs, API keys and guests, and one of its keys."""
    key, users = api_key(mesh, "shop")
    keys = os.path.join(mesh.folder, "keys")
    with open(keys, "w", encoding="utf-8") as file:
        file.write(SECRET)
    os.chmod(keys, 0o600)
    settings = ("auth.chain=jwt,users,anonymous", f"auth.users_file={users}", f"jwt.keys={keys}",
                "jwt.audience=live", "jwt.default_roles=shop", "web.cookie=sid",
                'permissions={"shop": ["*"], '
                '"*": ["read:public/**", "update:public/**", "modify:public/**"]}')
    node = start(mesh, "a", *OPEN, *(word for one in settings for word in ("--set", one)))
    mesh.wait_ready(node)
    return node, key


def token(padding=0, secret=SECRET):
    return jwt.encode({"sub": "ada", "aud": "live", "exp": int(time.time()) + 600,
                       "groups": "x" * padding}, secret)


def statuses(node, *headers):
    """Returns the statuses of a write, a read and an event stream."""
    return {Connection(node).request(method, target, *headers, body=body).status
            for method, target, body in REQUESTS}


def a_token_may_have_16_kib(mesh):
    a, _ = start_with_guests(mesh)
    longest = max((one for one in map(token, range(12100, 12200)) if len(one) <= 16384), key=len)
    check(len(longest) >= 16383, f"{len(longest)} bytes")
    for given in (token(), token(350), token(900), token(2950), longest):
        Api(a, given).ok("set", path="private", value=len(given))
        check(Stream(a, "selector=private", key=given).wait_ready().values() == [len(given)],
              f"a stream with a token of {len(given)} bytes")
    check(statuses(a, f"Authorization: bearer {longest}") == {200}, "the scheme ignores case")
    check(statuses(a, f"Authorization: Bearer {token(15000)}") == {401}, "one that is too long")


def a_token_that_no_step_accepts_is_not_anonymous(mesh):
    a, key = start_with_guests(mesh)
    plain = start(mesh, "plain", *OPEN)
    mesh.wait_ready(plain)
    for node in (a, plain):
        check(statuses(node) == {200}, "guests are welcome")
        for wrong in ("Bearer x", f"Bearer {key}0", "Bearer weft_nobody_x", "Bearer", "Basic eA==",
                      f"Bearer {token(secret='t' * 40)}"):
            found = statuses(node, f"Authorization: {wrong}")
            check(found == {401}, f"{node.node_name}, {wrong}: {found}")
    response = Connection(a).request("GET", "/api/events?selector=public/a",
                                     "Accept: text/event-stream", "Authorization: Bearer x")
    check((response.status, response.headers["WWW-Authenticate"]) == (401, "Bearer"),
          f"an EventSource is not asked to retry: {response}")


def only_a_verified_token_skips_the_host_and_origin_checks(mesh):
    a, key = start_with_guests(mesh)
    for headers in FOREIGN:
        for credentials in ((), ("Authorization: Bearer x",), ("Authorization: Bearer",),
                            ("Authorization:",), (f"Cookie: sid={token()}",)):
            found = statuses(a, *headers, *credentials)
            check(found <= {401, 403}, f"{headers} with {credentials}: {found}")
    check(Api(a).ok("fetch", selector="public/**")["total"] == 0, "nothing was written")
    for headers in FOREIGN:
        for given in (key, token()):
            found = statuses(a, *headers, f"Authorization: Bearer {given}")
            check(found == {200}, f"{headers} with a valid token: {found}")


def a_cookie_that_no_step_accepts_is_anonymous(mesh):
    """Browsers send cookies unasked, also stale ones."""
    a, _ = start_with_guests(mesh)
    others = "; ".join(f"other{number}={'x' * 3000}" for number in range(8))
    for cookie, wanted in ((token(), [200, 200]), (token(2000), [200, 200]), ("stale", [200, 403])):
        found = [Connection(a).request("GET", f"/api/events?selector={selector}",
                                       f"Cookie: {others}; sid={cookie}").status
                 for selector in ("public/a", "private")]
        check(found == wanted, f"{cookie[:20]}: {found}")


if __name__ == "__main__":
    need_port()
    run_tests([a_token_may_have_16_kib,
               a_token_that_no_step_accepts_is_not_anonymous,
               only_a_verified_token_skips_the_host_and_origin_checks,
               a_cookie_that_no_step_accepts_is_anonymous])
