"""jwks.py - signing keys from jwt.jwks_url: rotation, withdrawal, throttling, outages and TLS."""

import asyncio
import base64
import json
import os
import signal
import socket
import time

from _http import Api, Connection, Stream, api_key
from _identity import Key, KeyServer, check_token, configure, key_set, start_node, status, write
from _mesh import check, run_tests, wait_until
from _python import until, weft
from _tls import ECDSA, Pair
from _web import metrics, need_port


def wait_status(node, token, wanted, claim):
    wait_until(lambda: status(node, token) == wanted, claim)


def rotation_needs_no_restart_and_withdrawal_ends_sessions(mesh):
    old, new, local = Key("old"), Key("new"), Key("local")
    server = KeyServer(old)
    a = start_node(mesh, {"jwks_url": server.url,
                          "keys": write(mesh, "keys", key_set(local.jwk()))})
    a.wait_log(r" info jwks-keys url=\S+ keys=1 left_out=0\n")
    server.publish(old, new)
    wait_status(a, new.token(), 200, "the new key is fetched on demand")
    streams = [Stream(a, "selector=public/a", key=key.token()).wait_ready()
               for key in (old, new, local)]
    server.publish(new)
    a.signal(signal.SIGHUP)
    streams[0].wait_ended("the withdrawn key's session ends")
    check(status(a, old.token()) in (401, 503), "the withdrawn key verifies nothing")
    wait_until(lambda: metrics(a)["weft_sessions_revoked_total"] >= 1, "it is counted")
    check(all(stream.reader.is_alive() for stream in streams[1:]), "the other sessions stay")
    configure(mesh, {"keys": os.path.join(mesh.folder, "keys")})
    a.signal(signal.SIGHUP)
    streams[1].wait_ended("removing the URL withdraws its keys")
    check(status(a, new.token()) == 401 and status(a, local.token()) == 200, "jwt.keys remains")


def a_new_key_needs_no_new_kid(mesh):
    for kid in ("main", ""):
        server, new = KeyServer(Key(kid)), Key(kid)
        a = start_node(mesh, {"jwks_url": server.url})
        a.wait_log(" jwks-keys ")
        server.publish(new)
        wait_status(a, new.token(), 200, "a bad signature causes a fetch")
        check(status(a, Key(kid).token()) == 401, "a forged token is denied, not deferred")


def unknown_keys_are_throttled(mesh):
    key = Key("k")
    server = KeyServer(key)
    a = start_node(mesh, {"jwks_url": server.url})
    a.wait_log(" jwks-keys ")
    rest, connection, statuses = key.token().split(".", 1)[1], Connection(a), set()
    before, began = len(server.paths), time.monotonic()
    for number in range(1000):
        header = json.dumps({"alg": "EdDSA", "kid": str(number), "jku": f"{server.url}/other"})
        token = f"{base64.urlsafe_b64encode(header.encode()).decode().rstrip('=')}.{rest}"
        statuses.add(connection.request("GET", "/api/fetch?selector=public/a",
                                        f"Authorization: Bearer {token}").status)
    fetches = len(server.paths) - before
    allowed = 1 + (time.monotonic() - began) // 10 + a.log().count(" jwks-failed ") * 10
    check(fetches <= allowed, f"{fetches} fetches, and at most {allowed}")
    check(statuses <= {401, 503} and set(server.paths) == {"/keys"}, f"{statuses} {server.paths}")
    check(status(a, key.token()) == 200, "known keys are unaffected")


def cached_keys_outlast_bad_responses(mesh):
    key = Key("k")
    server = KeyServer(key)
    a = start_node(mesh, {"jwks_url": server.url})
    a.wait_log(" jwks-keys ")
    for number, (answer, why) in enumerate((
            ((503, "busy"), "HTTP status 503"),
            ((302, ""), "redirects are not followed"),
            ((200, "<html>"), "is not valid JSON"),
            ((200, '{"jwks_uri": "/keys"}'), "use the URL in its jwks_uri"),
            ((200, " " * 262145), "larger than 256 KiB"),
            ((200, key_set(*(key.jwk(kid=str(i)) for i in range(65)))), "more than 64 keys"))):
        server.answer = answer

        def is_logged():
            a.signal(signal.SIGHUP)  # fetches and logs again
            time.sleep(0.1)
            return why in a.log()
        wait_until(is_logged, why)
        check(status(a, key.token(sub=f"user{number}")) == 200, f"the old key works after: {why}")
    check(set(server.paths) == {"/keys"}, f"{server.paths}")
    wait_until(lambda: metrics(a)["weft_jwks_fetches_failed_total"] >= 6, "failures are counted")
    wait_until(lambda: metrics(a)["weft_jwks_age_seconds"] >= 1, "the keys age")


def a_node_that_starts_during_an_outage_defers_token_logins(mesh):
    key, server = Key("k"), KeyServer()
    server.answer = 500, ""
    secret, users = api_key(mesh, "shop")
    a = start_node(mesh, {"jwks_url": server.url}, permissions={"*": ["read:public/**"]},
                   auth={"chain": ["jwt", "users", "allow"], "users_file": users})
    a.wait_log(r" warn jwks-failed .* keys=0 ")
    Api(a, key.token()).fails(503, "NOT_READY", "set", path="public/a", value=1)
    events = Connection(a).request("GET", "/api/events?selector=public/a",
                                   f"Authorization: Bearer {key.token()}")
    check(events.status == 503, f"an event stream: {events}")
    check(status(a, secret) == 200, "other logins work")

    async def connect():
        async with weft.Client(a.clients, credentials=key.token(), wait=True) as client:
            return client.node

    async def recover():
        opening = asyncio.create_task(connect())
        await until(lambda: metrics(a)["weft_tokens_deferred_total"] > 2, "NOT_READY")
        server.publish(key)
        check(await asyncio.wait_for(opening, 120) == "a", "it retries until it is admitted")
    asyncio.run(recover())
    check("login-denied" not in a.log(), "no login has failed")


def https_needs_a_trusted_certificate(mesh):
    key, pair, other = Key("k"), Pair(mesh, "provider", ECDSA), Pair(mesh, "other", ECDSA)
    server = KeyServer(key, tls=pair)
    for settings in ({}, {"ca_file": other.certificate}):
        code, text = check_token(mesh, configure(mesh, {"jwks_url": server.url, **settings}),
                                 key.token())
        check(code == 2 and "cannot fetch" in text and not server.paths, f"{settings}: {text}")
    a = start_node(mesh, {"jwks_url": server.url, "ca_file": pair.certificate})
    wait_status(a, key.token(), 200, "jwt.ca_file is trusted")
    node = mesh.spawn("b", "--check-config", "-c",
                      configure(mesh, {"jwks_url": server.url, "ca_file": pair.key}))
    check(node.wait_exit() == 2 and "with PEM certificates" in node.log(), node.log())


def a_silent_provider_delays_neither_other_keys_nor_the_shutdown(mesh):
    local = Key("local")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        a = start_node(mesh, {"jwks_url": f"http://127.0.0.1:{silent.getsockname()[1]}/keys",
                              "keys": write(mesh, "keys", key_set(local.jwk()))})
        check(status(a, local.token()) == 200, "a key of jwt.keys")
        check(status(a, Key("k").token()) == 503, "an unknown key")
        a.signal(signal.SIGTERM)
        check(a.wait_exit() == 0, a.log())


def a_missing_libcurl_is_reported_at_startup(mesh):
    for name in ("libcurl.so.4", "libcurl-gnutls.so.4"):
        write(mesh, name, "")
    environment = {**os.environ, "LD_LIBRARY_PATH": mesh.folder}
    node = mesh.spawn("a", "-c", configure(mesh, {"jwks_url": KeyServer().url}), env=environment)
    check(node.wait_exit() == 2 and "install libcurl4" in node.log(), node.log())
    config = configure(mesh, {"keys": write(mesh, "keys", key_set(Key("k").jwk()))})
    mesh.start("b", "-c", config, env=environment).wait_log(r" ready\n")


if __name__ == "__main__":
    need_port()
    run_tests([a_new_key_needs_no_new_kid,
               rotation_needs_no_restart_and_withdrawal_ends_sessions, unknown_keys_are_throttled,
               cached_keys_outlast_bad_responses,
               a_node_that_starts_during_an_outage_defers_token_logins,
               https_needs_a_trusted_certificate,
               a_silent_provider_delays_neither_other_keys_nor_the_shutdown,
               a_missing_libcurl_is_reported_at_startup])
