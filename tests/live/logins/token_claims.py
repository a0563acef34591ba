"""token_claims.py - what identity providers put into tokens: token types, algorithms, roles, claims
and sheer length; weftd --check-token; and the wildcard origins of tenants' sites."""

import json
import os
import re
import time

import jwt
from cryptography.hazmat.primitives import serialization

from _http import Connection, Stream, api_key
from _identity import Key, KeyServer, check_token, configure, key_set, start_node, status, write
from _mesh import SOURCE, check, run_tests
from _web import need_port
from _websocket import HELLO, WebSocket, frame, wait_message, wire
from tokens import forged, login, reload

KEY = Key("k")
LIMIT = 16 * 1024


def keys(mesh):
    return {"keys": write(mesh, "keys", key_set(KEY.jwk()))}


def refresh_tokens_are_denied_unless_required(mesh):
    a = start_node(mesh, keys(mesh))
    refresh = KEY.token(token_type="refresh")
    check(status(a, KEY.token()) == 200, "a token without a type")
    for token in (refresh, KEY.token(token_use="refresh"), KEY.token(typ="Offline"),
                  KEY.sign({"sub": "ada", "aud": "live"}, typ="refresh+jwt")):
        check(status(a, token) == 401 and not login(a, token), token)
    a.wait_log(" login-denied .*token_type marks a refresh token")
    code, said = check_token(mesh, configure(mesh, keys(mesh)), refresh)
    check(code == 1 and "denied: token_type marks a refresh token" in said, said)
    configure(mesh, {**keys(mesh), "require": ["token_type=access|refresh"]})
    reload(a)
    check(status(a, refresh) == 200, "jwt.require asks for it")


def tokens_must_meet_every_condition(mesh):
    a = start_node(mesh, keys(mesh))
    configure(mesh, {**keys(mesh), "require": ["token_type=access", "azp=web|mobile"]})
    reload(a)
    check(status(a, KEY.token(token_type="access", azp="mobile")) == 200, "an access token")
    for claims, why in (({"token_type": "refresh", "azp": "web"}, "token_type=access, .*refresh"),
                        ({"token_type": "access", "azp": "cli"}, "azp=web.mobile, .*cli"),
                        ({"token_type": "access"}, "azp=web.mobile, and the claim is missing")):
        check(status(a, KEY.token(**claims)) == 401, f"{claims}")
        a.wait_log(f" login-denied .*jwt.require has {why}")


def only_listed_algorithms_with_the_right_key_verify(mesh):
    rsa, secret = Key("rsa", "RS256"), "s" * 64
    curves = [Key(name, name) for name in ("ES256", "ES384", "ES512", "EdDSA")]
    claims = {"sub": "ada", "aud": "live", "exp": int(time.time()) + 900}
    tokens = {key.algorithm: key.token() for key in curves}
    for bits in (256, 384, 512):
        tokens |= {name: rsa.token(name) for name in (f"RS{bits}", f"PS{bits}")}
        tokens[f"HS{bits}"] = jwt.encode(claims, secret, f"HS{bits}")
    path = write(mesh, "keys", key_set(
        rsa.jwk(), rsa.jwk(kid="pinned", alg="PS256"), *(key.jwk() for key in curves),
        json.loads(jwt.algorithms.HMACAlgorithm.to_jwk(secret))))
    a = start_node(mesh, {"keys": path})
    for listed in (None, ["PS256", "HS512"], list(tokens)):
        if listed:
            configure(mesh, {"keys": path, "algorithms": listed})
            reload(a)
        accepted = {name for name, token in tokens.items() if login(a, token)}
        check(accepted == set(listed or ["RS256", "ES256", "EdDSA", "HS256"]), f"{accepted}")
    for name, token in tokens.items():
        head, _, signature = token.split(".")
        check(not login(a, f"{head}.{KEY.token(sub='eve').split('.')[1]}.{signature}"), name)
    check(login(a, rsa.sign(claims, "PS256", kid="pinned")), "a JWK's own algorithm")
    public = rsa.private.public_key().public_bytes(serialization.Encoding.PEM,
                                                   serialization.PublicFormat.SubjectPublicKeyInfo)
    for token in (rsa.sign(claims, "RS256", kid="pinned"), jwt.encode(claims, None, "none"),
                  forged({"alg": "HS256", "kid": "rsa"}, claims, public)):
        check(not login(a, token), f"{jwt.get_unverified_header(token)}")
    node = mesh.spawn("b", "-c", configure(mesh, {"keys": path, "algorithms": ["none"]}))
    check(node.wait_exit() == 2 and "jwt.algorithms has 'none'" in node.log(), node.log())


def roles_may_be_the_keys_of_an_object(mesh):
    claim = "urn:zitadel:iam:org:project:roles"
    settings = {**keys(mesh), "allowed_roles": ["editor"], "roles_claim": claim}
    a = start_node(mesh, settings)

    def stream(roles):
        return Connection(a).request("GET", "/api/events?selector=drafts/7",
                                     f"Authorization: Bearer {KEY.token(**{claim: roles})}").status
    check(stream({"editor": {"1": "x"}}) == 403, "without the asterisk no token gains a role")
    a.wait_log(rf" warn token-claim principal=ada why=\"jwt.roles_claim: {claim} .*append \.\*")
    configure(mesh, {**settings, "roles_claim": f"{claim}.*"})
    reload(a)
    check(stream({"editor": {"1": "x"}, "b": False}) == 200, "with it")
    check(stream({"editor": False}) == 403, "false is no role")


def token_of(size):
    """Returns a valid token of exactly that length."""
    tokens = (KEY.sign({"sub": "ada", "aud": "live", "pad": "x" * padding}, x="x" * more)
              for padding in range(size * 3 // 4 - 190, size) for more in range(3))
    return next(token for token in tokens if len(token) == size)


def tokens_may_have_16_kib_on_every_transport(mesh):
    users = api_key(mesh, "shop")[1]
    a = start_node(mesh, keys(mesh), auth={"chain": ["users", "jwt"], "users_file": users})
    longest, too_long = token_of(LIMIT), token_of(LIMIT + 1)
    check(login(a, longest), "WebSocket")
    check(status(a, longest) == 200, "HTTP")
    Stream(a, "selector=public/a", key=longest).wait_ready()
    for name in ((), ("--user", "ada")):
        text = "".join(mesh.ctl(a, *name, "--password-file", write(mesh, "token", longest), "topic",
                                "ls", "public/**", code=None))
        check("0 of 0 topics" in text, f"ZeroMQ {name}: {text}")
    answer = Connection(a).request("GET", "/api/fetch?selector=public/a",
                                   f"Authorization: Bearer {too_long}")
    check(answer.status == 401 and b"too long" in answer.body, f"{answer}")
    sock = WebSocket(a)
    sock.send(frame(wire.HELLO, {**HELLO, 7: too_long}, correlation=1))
    reply = wait_message(lambda: sock.receive()[1], wire.WELCOME, wire.REFUSED)
    check(reply[0] == wire.REFUSED, f"{reply}")
    configure(mesh, keys(mesh), auth={"chain": ["handler:ban", "jwt"], "on_missing": "abstain"})
    reload(a)
    check(login(a, token_of(4096)), "an absent handler abstains")
    check(not login(a, token_of(5 * 1024)), "padding does not bypass a handler")
    a.wait_log(r" login-denied .*exceed 4 KiB")


def check_token_explains_a_login(mesh):
    server, users = KeyServer(KEY), api_key(mesh, "shop")[1]
    config = configure(mesh, {"jwks_url": server.url, "require": ["typ=Bearer"],
                              "claims": ["team=org.id", "desk"], "allowed_roles": ["editor"],
                              "properties": ["tier"]},
                       auth={"chain": ["users", "jwt"], "users_file": users})
    token = KEY.token(typ="Bearer", roles=["editor", "admin"], org={"id": [7, "a/b"]}, tier="\x1b")
    code, text = check_token(mesh, config, f"Bearer {token}")
    for line in ("accepted", "principal  ada", "roles      member,editor", "property   tier=?",
                 'claims     {"team":["7"]}', "claim.team has a value that is not a path segment",
                 "claim.desk has no value"):
        check(code == 0 and line in text and token[-20:] not in text, f"{line}: {code} {text}")
    for given, why in ((KEY.token(typ="ID"), 'jwt.require has typ=Bearer, and the claim is "ID"'),
                       (KEY.token(typ="Bearer", exp=1), "expired"),
                       (KEY.token(typ="Bearer", sub="shop"), "has a password or key"),
                       (KEY.token(typ="Bearer", desk=list(range(900))), "exceed 4 KiB"),
                       (Key("other").token(), "no key for alg EdDSA and kid other"),
                       (json.dumps({"access_token": token}), "not a well-formed JWT"),
                       (token_of(LIMIT + 1), "longer than 16 KiB")):
        code, text = check_token(mesh, config, given)
        check(code == 1 and text.startswith("denied: ") and why in text, f"{why}: {code} {text}")
    for words, why in ((["-c", config, "--check-token", token], "takes a file"),
                       (["--check-token", "-"], "auth.chain has no step jwt")):
        node = mesh.spawn("check", *words)
        check(node.wait_exit() == 2 and why in node.log(), node.log())


def wildcard_origins_match_one_label(mesh):
    web = {"origins": ["https://*.example.org"], "names": ["*.org"], "cookie": "sid"}
    a = start_node(mesh, keys(mesh), web=web)
    a.wait_log(r" config why=\"web.origins has https://\*.example.org, and web.cookie is set")
    a.wait_log(r" config why=\"web.names has '\*.org', which matches no name")
    check("matches no origin" not in a.log(), a.log())
    for origin in ("https://a.example.org", "https://example.org", "https://a.b.example.org",
                   "https://evilexample.org", "https://a.example.org.evil.com",
                   "http://a.example.org"):
        answer = Connection(a).request("GET", "/api/fetch?selector=public/a", f"Origin: {origin}",
                                       f"Cookie: sid={KEY.token()}",
                                       f"Authorization: Bearer {KEY.token()}")
        if origin == "https://a.example.org":
            check(answer.headers["Access-Control-Allow-Origin"] == origin and
                  answer.headers["Vary"] == "Origin", f"{answer}")
            check(login(a, KEY.token(), Origin=origin), origin)
        else:
            check("Access-Control-Allow-Origin" not in answer.headers, f"{origin}: {answer}")
            check("web.origins" in WebSocket(a, Origin=origin).refusal()[1], origin)


# For each provider: the claims of a token in its documented shape, and changes that make it one
# which must not log in.
PROVIDERS = {
    "Auth0": ({"iss": "https://TENANT.auth0.com/", "sub": "auth0|ada", "azp": "CLIENT_ID",
               "aud": ["https://live.example.org", "https://TENANT.auth0.com/userinfo"],
               "scope": "openid profile", "org_id": "acme", "permissions": ["editor"]},
              [{"aud": "CLIENT_ID", "azp": None}, {"azp": "other"}, {"org_id": None}]),
    "Keycloak": ({"iss": "https://HOST/realms/REALM", "sub": "ada", "aud": ["live", "account"],
                  "typ": "Bearer", "azp": "CLIENT_ID", "organization": ["acme"],
                  "realm_access": {"roles": ["offline_access", "editor"]}},
                 [{"typ": "ID"}, {"typ": "Refresh"}, {"azp": "other"}]),
    "Cognito": ({"iss": "https://cognito-idp.REGION.amazonaws.com/POOL_ID", "sub": "ada",
                 "token_use": "access", "client_id": "CLIENT_ID", "cognito:groups": ["editor"],
                 "scope": "openid", "team": "acme"},
                [{"token_use": "id", "aud": "CLIENT_ID", "client_id": None}, {"client_id": "b"}]),
    "Firebase": ({"iss": "https://securetoken.google.com/PROJECT", "aud": "PROJECT", "sub": "ada",
                  "user_id": "ada", "email_verified": True, "team": "acme", "roles": ["editor"],
                  "firebase": {"identities": {}, "sign_in_provider": "password"}},
                 [{"aud": "other", "iss": "https://securetoken.google.com/other"},
                  {"email_verified": None, "firebase": {"sign_in_provider": "anonymous"}}]),
    "Entra": ({"iss": "https://login.microsoftonline.com/TENANT_ID/v2.0", "aud": "API_CLIENT_ID",
               "sub": "pairwise", "oid": "ada", "tid": "acme", "azp": "CLIENT_ID", "ver": "2.0",
               "scp": "profile live", "roles": ["editor"]},
              [{"scp": None}, {"iss": "https://login.microsoftonline.com/other/v2.0"}]),
    "Supabase": ({"iss": "https://PROJECT.supabase.co/auth/v1", "aud": "authenticated",
                  "sub": "ada", "role": "authenticated", "is_anonymous": False, "aal": "aal1",
                  "app_metadata": {"provider": "email", "team": "acme", "roles": ["editor"]},
                  "user_metadata": {"team": "beta"}},
                 [{"is_anonymous": True}, {"role": "service_role"}]),
}


def the_guides_settings_fit_each_providers_tokens(mesh):
    with open(os.path.join(SOURCE, "docs", "guides", "multi-tenancy.md"), encoding="utf-8") as file:
        blocks = dict(re.findall(r"^### (\w+)\n[^#]*?```json\n(.*?)```", file.read(), re.M | re.S))
    check(blocks.keys() == PROVIDERS.keys(), f"{blocks.keys()}")
    rsa, p256 = Key("rsa", "RS256"), Key("p256", "ES256")
    server = KeyServer(rsa, p256)
    for name, (claims, changes) in PROVIDERS.items():
        settings = json.loads(f"{{{blocks[name]}}}")["jwt"]
        check(settings["jwks_url"].startswith("https://") and settings["require"], name)
        config = configure(mesh, {**settings, "jwks_url": server.url, "allowed_roles": "editor"})
        key = p256 if name == "Supabase" else rsa
        code, text = check_token(mesh, config, key.sign(claims))
        check(code == 0 and '{"team":["acme"]}' in text and "member,editor" in text and
              "ada\n" in text and "warning" not in text, f"{name}: {text}")
        for change in changes:
            other = {name: value for name, value in (claims | change).items() if value is not None}
            code, text = check_token(mesh, config, key.sign(other))
            check(code == 1, f"{name} with {change}: {text}")


if __name__ == "__main__":
    need_port()
    run_tests([refresh_tokens_are_denied_unless_required, tokens_must_meet_every_condition,
               only_listed_algorithms_with_the_right_key_verify, roles_may_be_the_keys_of_an_object,
               tokens_may_have_16_kib_on_every_transport, check_token_explains_a_login,
               wildcard_origins_match_one_label, the_guides_settings_fit_each_providers_tokens])
