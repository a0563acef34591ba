"""A node protects its sessions, also among older nodes that check only MQTT recipients."""

import asyncio

import _mqtt
from _mesh import check
from _releases import for_releases, run_with_releases
from _tenants import Tenants, failure, listen, parts

PATH = "rpc/acme/unlock"


@for_releases(since="0.7.0", before="0.8.0")
def callers_of_an_old_node_reach_only_permitted_sessions(mesh, release):
    tenants = Tenants(mesh)
    old = _mqtt.start(mesh, "a", *tenants.words, programs=release.programs)
    mesh.wait_ready(old)
    note = "do not need the permission read on a, despite mqtt.requests"
    check(note in mesh.ctl(old, "check", "cluster", "--nodes", "1")[1], "a single node is named")
    new = _mqtt.start(mesh, "b", *tenants.words, seeds=[old])
    mesh.wait_agreed(old, new)
    check(note in mesh.ctl(new, "check", "cluster", "--nodes", "2")[1], "the old node is named")

    async def story(node):
        async with (tenants.client(new.clients, "acme", name="new") as own,
                    tenants.client(old.clients, "acme", name="old") as earlier,
                    tenants.client(new.clients, "beta", name="other") as other,
                    tenants.client(node.clients, "backend") as backend,
                    tenants.client(node.clients, "admin") as admin):
            await listen(own, PATH, "open")
            await listen(earlier, PATH, "open")
            stolen = await listen(other, PATH, "forged")
            check(await parts(backend, PATH) == 2 * [("", "OK")], "the other tenant is hidden")
            acme, beta = ("acme", "beta") if node is new else ("", "")
            everyone = await parts(admin, PATH)
            check(everyone == [("", "OK"), (acme, "OK"), (beta, "UNHANDLED")], everyone)
            for caller, code in (backend, "NO_SUCH_SESSION"), (admin, "UNHANDLED"):
                check((await failure(caller, PATH, other.session))[0] == code, code)
            check(stolen == [], stolen)

    for node in old, new:
        asyncio.run(story(node))


run_with_releases([callers_of_an_old_node_reach_only_permitted_sessions])
