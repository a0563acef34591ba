"""A node that is ready consults the authentication handler, enforces bans and has all grants."""

import asyncio

from _mesh import check
from _python import weft
from _soak import Workload, eventually


async def is_admitted(node, user, password):
    try:
        async with weft.Client(node.url, principal=user, credentials=password):
            return True
    except weft.Error as error:
        check(error.code == weft.Code.ACCESS_DENIED, f"the login of {user} failed: {error!r}")
        return False


class Logins(Workload):
    settings = ["auth.chain=anonymous,handler:gate", "auth.step_timeout=20s",
                'permissions={"*": ["*"]}']

    async def start(self):
        self.backend, self.revision = await self.cluster.connect(), 0
        await self.backend.handle_logins(
            "gate", lambda login: login.allow() if login.secret == "right" else login.deny())
        await asyncio.to_thread(self.cluster.mesh.ctl, self.cluster.nodes[0], "config", "set",
                                "user bob")
        await self.replaced()

    async def joined(self, node, client):
        check(not await is_admitted(node, "bob", "right"), f"{node.name} enforces the ban")
        check(await is_admitted(node, "ada", "right"), f"{node.name} consults the handler")
        check(not await is_admitted(node, "ada", "wrong"), f"{node.name} obeys the handler")
        revisions = [record.revision for record in (await client.grants("ada")).records]
        check(revisions == [self.revision], f"{node.name} has the latest grants: {revisions}")

    async def replaced(self):
        await eventually(lambda: is_admitted(self.cluster.nodes[0], "ada", "right"),
                         "the authentication handler is registered")
        self.revision += 1
        await self.backend.set_grants(
            [{"principal": "ada", "revision": self.revision, "grants": {"team": [self.revision]}}])

    async def finish(self):
        return f"the handler, the ban and the grants applied on {self.revision - 1} new nodes"
