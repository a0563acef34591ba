"""_tenants.py - a cluster whose tokens confine each team to t/TEAM, and the ways in which a
careless team uses up its resources."""

import base64
import hmac
import json
import os
import signal
import time

import _mqtt
from _mesh import check, wait_until

SECRET = os.urandom(32).hex()
QUOTA_EXCEEDED = 0x97
MIB = 1 << 20


def token(user, team):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = {"sub": user, "team": team, "aud": "live", "exp": int(time.time()) + 3600}
    body = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return (body + b"." + encode(hmac.digest(SECRET.encode(), body, "sha256"))).decode()


def configure(mesh, settings):
    """Writes the configuration and returns its path. Anonymous clients are the operators."""
    secret, path = (os.path.join(mesh.folder, name) for name in ("secret", "tenants.json"))
    with open(secret, "w") as file:
        file.write(SECRET)
    os.chmod(secret, 0o600)
    own = [f"{what}:{where}/**" for where in ("t/*{claim.team}", "marker")
           for what in ("read", "update", "modify", "register_handler", "send_to_handler")]
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["jwt", "anonymous"], "anonymous_roles": "admin"},
                   "jwt": {"keys": secret, "audience": "live", "claims": ["team"],
                           "default_roles": "member"},
                   "permissions": {"admin": ["*"], "member": own}, **settings}, file)
    return path


def start(mesh, count, settings):
    # Under sanitizers the harness sets these by flags, which take precedence over the file.
    pairs = [f"{key}={settings[key]}" for key in ("sessions.max", "requests.in_flight")
             if key in settings]
    return _mqtt.cluster(mesh, count, "-c", configure(mesh, settings), *_mqtt.settings(*pairs),
                         *_mqtt.WITH_REASONS)


def reload(mesh, node, settings):
    configure(mesh, settings)
    before = node.log().count(" reloaded ")
    node.signal(signal.SIGHUP)
    wait_until(lambda: node.log().count(" reloaded ") > before, "the node reloads")


def eve(node, name="", user="eve", **options):
    return _mqtt.connect(node, name, password=token(user, "acme"), **options)


def bob(node, name="", **options):
    return _mqtt.connect(node, name, password=token("bob", "beta"), **options)


def go_offline(client, selector):
    client.subscribe(selector)
    client.disconnect()


def fill_sessions(node, most=200):
    """Leaves offline sessions of different users until one is refused. Returns their number."""
    for i in range(most):
        client = _mqtt.Client(node)
        code = client.login(f"{node.node_name}-random{i}", password=token(f"eve{i}", "acme"),
                            clean=False, session_expiry=3600).code
        if code != 0:
            check(code == QUOTA_EXCEEDED, f"{client.connack}")
            client.close()
            return i
        client.disconnect()
    return most


def fill_inboxes(node, sessions, size):
    sender = eve(node)
    for i in range(sessions):
        topic = f"t/acme/{node.node_name}/{i}"
        go_offline(eve(node, topic, persistent=True), topic)
        sender.publish_many([(topic, b"\xff" * (size // 4))] * 4)
    sender.disconnect()


def fill_shapes(node):
    """Returns how many filters with distinct placements of `+` were granted."""
    granted = 0
    for i in range(5):
        client = eve(node, f"{node.node_name}-shapes{i}", persistent=True)
        granted += client.try_subscribe([
            ("t/acme/" + "/".join("+" if bits >> k & 1 else "a" for k in range(9)), 1)
            for bits in range(300 + 32 * i, 332 + 32 * i)]).count(1)
        client.disconnect()
    return granted


def fill_subscriptions(node):
    """Subscribes to filters of 490 levels until one is refused."""
    for i in range(20):
        client = eve(node, f"{node.node_name}-deep{i}", persistent=True)
        codes = client.try_subscribe([(f"t/acme/{node.node_name}{i}-{k}" + "/a" * 487, 1)
                                      for k in range(500)])
        client.disconnect()
        if QUOTA_EXCEEDED in codes:
            return
    check(False, "a subscription is refused")


def retain(client, topic, payload, qos=1):
    """Publishes a retained message. Returns whether it was refused for lack of space."""
    code = client.try_publish(topic, payload, qos, retain=True)
    check(code in (0, 0x97), f"{topic} is accepted, or exceeds a quota: {code:#x}")
    return code != 0


def fill_store(node):
    """Retains messages until not even one of 100 bytes is stored."""
    def is_refused(client, topic, size):
        """If another node takes the last space first, the refusal closes the connection."""
        client.send(_mqtt.publish_packet(_mqtt.V5, topic, b"x" * size, 1, 1, retain=True))
        return client.step().code != 0

    for size in (20000, 100):
        client = eve(node)
        check(any(is_refused(client, f"t/acme/old/{node.node_name}/{size}/{i}", size)
                  for i in range(300)), "a value is not stored")
        client.close()
