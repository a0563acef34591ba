"""Two tenants with a backend and a client each, for tests of who may receive a request."""

import json

import _http
import _mqtt
from _python import weft

PERMISSIONS = {
    "acme": ["read:rpc/acme/**", "read:chat/acme/**"], "beta": ["read:rpc/beta/**"],
    "backend": ["send_to_session:+/acme/**"], "admin": ["*"], "*": ["view_mesh"]}


class Tenants:
    """Each role is also a user. `words` are the flags of a node that admits them."""

    def __init__(self, mesh):
        self.keys = {name: _http.api_key(mesh, name)[0] for name in PERMISSIONS if name != "*"}
        self.words = _mqtt.settings(
            "web.api=true", "auth.chain=users,anonymous", f"auth.users_file={mesh.folder}/users",
            f"permissions={json.dumps(PERMISSIONS)}", "mqtt.requests=rpc/**")

    def client(self, server, user, **options):
        return weft.Client(server, principal=user, credentials=self.keys[user], **options)


async def listen(client, path, answer):
    """Registers a direct handler. Returns the list of the values that it receives."""
    received = []
    await client.handle(path, lambda request: received.append(request.value) or answer, direct=True)
    return received


async def parts(caller, path, matching="has $Name"):
    """Returns the principal and outcome of each part, after checking the counts."""
    result = await caller.request_matching(matching, path, "4711")
    assert result.code == weft.Code.OK and result.sent == len(result.parts), result
    return sorted((part.principal, part.code.name) for part in result.parts)


async def failure(caller, path, session):
    """Returns the code and text of a request by ID; None if it succeeds."""
    try:
        await caller.request(path, "4711", to=session)
    except weft.Error as error:
        return error.code.name, str(error)
    return None
