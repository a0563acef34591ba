"""The chain that follows from the settings on every protocol, across reloads and pushes, and the
notes of `weftd --check-config` on the access rules that apply by default."""

import asyncio
import json
import subprocess
from typing import Any

import _mqtt
import _shared
from _gated_logins import HASH
from _http import Api, api_key
from _identity import write
from _mesh import BIN, Mesh, Node, check, run_tests
from _python import weft

EVERYONE = {"*": ["read", "view_mesh"], "admin": ["*"]}


def weftd(mesh: Mesh, config: dict[str, Any], action: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([f"{BIN}/weftd", "-c", write(mesh, "checked.json", config), action],
                          capture_output=True, text=True, check=False, env={"HOME": mesh.folder})
    check(done.returncode == 0, f"{done}")
    return done


async def opens(address: str, user: str, password: str) -> bool:
    login = {"principal": user, "credentials": password} if user else {}
    try:
        async with weft.Client(address, **login):
            return True
    except weft.Error as why:
        check(why.code == weft.Code.ACCESS_DENIED, f"{why}")
        return False


def admits(node: Node, user: str = "", password: str = "") -> bool:
    """Returns the result that ZeroMQ, WebSocket and MQTT must agree on."""
    device = _mqtt.Client(node)
    login = {"user": user, "password": password} if user else {}
    results = [device.login("pump", **login).code == 0]
    device.close()
    results += [asyncio.run(opens(address, user, password))
                for address in (node.clients, f"ws://127.0.0.1:{node.web}")]
    check(len(set(results)) == 1, f"{user}: {results}")
    return results[0]


def start(mesh: Mesh, config: dict[str, Any]) -> Node:
    node = _mqtt.start(mesh, "a", "-c", write(mesh, "a.json", config))
    node.wait_log(" ready")
    return node


def a_users_file_is_consulted_on_every_protocol(mesh: Mesh) -> None:
    key, users = api_key(mesh, "admin")
    config = {"auth.users_file": users, "permissions": EVERYONE, "web.api": True}
    a = start(mesh, config)
    check(admits(a, "admin", key), "the right password")
    check(not admits(a, "admin", "guess") and not admits(a), "a wrong one, or none")
    Api(a, key).ok("members")
    Api(a).fails(401, "ACCESS_DENIED", "members")
    write(mesh, "a.json", {**config, "auth.anonymous_roles": "admin"})
    _shared.reload(a)
    check(admits(a) and not admits(a, "admin", "guess"), "guests have roles now")
    write(mesh, "a.json", {**config, "auth.chain": "anonymous"})
    _shared.reload(a)
    check(admits(a), "an explicit chain stays as it is")


def a_reload_closes_an_open_node(mesh: Mesh) -> None:
    a = start(mesh, {})
    check(admits(a), "a node without settings is open")
    users = write(mesh, "users", f"ada {HASH} admin\n")
    write(mesh, "a.json", {"auth.users_file": users, "permissions": EVERYONE})
    _shared.reload(a)
    check(admits(a, "ada", "secret") and not admits(a), "the chain follows the file")


def a_reload_does_not_open_a_public_node(mesh: Mesh) -> None:
    users = write(mesh, "users", f"ada {HASH} admin\n")
    config = {"mqtt.host": "0.0.0.0", "insecure": True, "permissions": EVERYONE}
    a = start(mesh, {**config, "auth.users_file": users})
    for changed in config, {**config, "mqtt.host": "127.0.0.1"}:  # the host needs a restart
        write(mesh, "a.json", {**changed, "auth.threads": 1})
        _shared.reload(a, "reload-failed")
        check(admits(a, "ada", "secret") and not admits(a), f"{changed}")


def pushed_users_can_log_in(mesh: Mesh) -> None:
    a = _mqtt.start(mesh, "a", *_shared.words(mesh, "a"))
    mesh.wait_ready(a)
    check(not admits(a, "ada", "secret") and " warn empty " not in a.log(), a.log())
    _shared.push(mesh, a, f"user ada {HASH} ops\n")
    check(admits(a, "ada", "secret") and not admits(a, "ada", "guess"), "the password is checked")


def the_printed_values_mean_the_same(mesh: Mesh) -> None:
    config = {"auth.users_file": write(mesh, "users", ""), "permissions": EVERYONE}
    printed = json.loads(weftd(mesh, config, "--print-config").stdout)
    values = {key: printed[key]["value"]
              for key in ("auth.chain", "auth.on_missing", "requests.require_read",
                          "sessions.will_grace", "rebalance.auto")}
    check(list(values.values()) == ["auto", "auto", True, "auto", "default"], f"{values}")
    done = weftd(mesh, {**config, **values}, "--print-config")
    again = json.loads(done.stdout)
    check(all(again[key]["value"] == values[key] for key in values) and not done.stderr, f"{done}")
    check(printed["auth.chain"]["effective"] == again["auth.chain"]["effective"] == "users",
          f"{again['auth.chain']}")


def check_config_notes_the_rules_that_apply(mesh: Mesh) -> None:
    notes = {"chain": "auth.chain follows", "handler": "auth.on_missing", "read": "require_read",
             "roles": "roles of open sessions", "refresh": "refresh or offline",
             "refuses": "refuses a new node", "joins": "cannot join", "metrics": "/metrics omits"}
    tokens = write(mesh, "tokens", 64 * "t")
    users = {"auth.users_file": write(mesh, "users", ""), "permissions": {"a": ["read"]}}
    jwt = {"auth.chain": "jwt", "jwt.keys": write(mesh, "secret", 64 * "s"), "jwt.audience": "a",
           "permissions": {"a": ["read"]}}
    guests = {"auth.chain": "anonymous", "permissions": {"*": ["send_to_session"]}}
    cases: list[tuple[dict[str, Any], str]] = [
        ({"web.on": True}, ""), ({"seeds": "127.0.0.1:1"}, "joins"),
        (users, "chain roles refuses"),
        ({**users, "auth.chain": "users", "web.on": True}, "roles refuses metrics"),
        ({**users, "auth.chain": "users", "web.token_file": tokens}, "roles refuses"),
        ({**users, "auth.chain": "users,handler:a"}, "roles refuses"),
        ({**users, "auth.chain": "handler:a,users"}, "handler roles refuses"),
        ({**users, "auth.chain": "handler:a,users", "auth.on_missing": "abstain"}, "roles refuses"),
        (jwt, "refresh refuses"), ({**jwt, "jwt.require": "typ=Bearer"}, "refuses"),
        (guests, "read"), ({**guests, "requests.require_read": False}, ""),
        ({**guests, "permissions": {"*": ["send_to_session", "read"]}}, ""),
        ({**guests, "web.on": True}, "read metrics"),
        ({**guests, "web.on": True, "permissions": {"*": ["view_mesh"]}}, "")]
    for config, expected in cases:
        said = weftd(mesh, config, "--check-config").stderr.partition("weftd: advice: ")[0]
        found = [name for name, text in notes.items() if text in said]
        check(found == expected.split() and "warning" not in said, f"{config}: {said}")


run_tests([a_users_file_is_consulted_on_every_protocol, a_reload_closes_an_open_node,
           a_reload_does_not_open_a_public_node, pushed_users_can_log_in,
           the_printed_values_mean_the_same, check_config_notes_the_rules_that_apply])
