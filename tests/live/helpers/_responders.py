"""A cluster in which devices receive requests and call handlers, and its clients."""

import concurrent.futures
import json

import _http
import _mqtt

SELECTORS = _mqtt.settings("mqtt.requests=rpc/**,devices/+/rpc", "mqtt.calls=services/**")
PERMISSIONS = {
    "*": ["read:rpc/open/**", "read:devices/*{name}/**", "send_to_handler:services/open/**"],
    "admin": ["*"], "blind": ["send_to_session:rpc/**"], "meter": ["update:telemetry/**"]}


def cluster(mesh, count=2):
    return _mqtt.cluster(mesh, count, *SELECTORS, "--set", "web.api=true")


def secured(mesh):
    """Returns a node with PERMISSIONS, and the API keys of its users."""
    keys = {name: _http.api_key(mesh, name)[0] for name in PERMISSIONS if name != "*"}
    node = _mqtt.start(mesh, "a", *SELECTORS, *_mqtt.settings(
        "web.api=true", "auth.chain=users,anonymous", f"permissions={json.dumps(PERMISSIONS)}",
        f"auth.users_file={mesh.folder}/users"))
    node.wait_log(" ready")
    return node, keys


def device(node, name, topic_filter="rpc/#", **options):
    client = _mqtt.connect(node, name, **options)
    client.subscribe(topic_filter)
    return client


def answer(client, request, payload=b"done", qos=1, **properties):
    client.publish(request.properties["response_topic"], payload, qos,
                   correlation=request.properties["correlation"], **properties)


def begin_request(node, path, key=None, **fields):
    """Sends a request through the HTTP API. Returns a future of its JSON."""
    fields = {"value": "go", "timeout": 60000, **fields}
    return concurrent.futures.ThreadPoolExecutor(1).submit(
        lambda: _http.Api(node, key)("request", path=path, **fields)[1])


def outcome(result):
    return result["error"]["code"] if "error" in result else result["value"]


def outcomes(future):
    return {part.get("name"): outcome(part) for part in future.result()["answers"]}


def session_of(node, name):
    return _http.Api(node).ok("sessions", filter=f"$Name is '{name}'")["sessions"][0]["id"]
