"""On protected paths, only sessions that may read the path receive requests or have parts."""

import asyncio
import json
import pathlib
import signal

import _mqtt
from _mesh import check, run_tests
from _responders import answer, begin_request, device
from _tenants import Tenants, failure, listen, parts

PATH = "rpc/acme/unlock"


def another_tenant_receives_nothing_over_any_transport(mesh):
    tenants = Tenants(mesh)
    a, b = _mqtt.cluster(mesh, 2, *tenants.words)
    login = {"user": "beta", "password": tenants.keys["beta"]}
    online = device(b, "online", **login)
    device(b, "offline", persistent=True, **login).disconnect()

    async def story():
        async with (tenants.client(b.clients, "acme", name="pump") as own,
                    tenants.client(f"ws://127.0.0.1:{b.web}", "beta", name="pump") as page,
                    tenants.client(a.clients, "beta", name="native") as native,
                    tenants.client(a.clients, "backend") as backend,
                    tenants.client(a.clients, "admin") as admin):
            await listen(own, PATH, "open")
            stolen = [await listen(client, PATH, "forged") for client in (page, native)]
            check(await parts(backend, PATH) == [("", "OK")], "only its own tenant has a part")
            check(await parts(backend, PATH, "$Principal is 'beta'") == [], "a probe finds nothing")
            everyone = await parts(admin, PATH)
            check(everyone == [("acme", "OK"), *4 * [("beta", "UNHANDLED")]], everyone)
            foreign = await admin.request_matching("$Principal is 'beta'", PATH)
            async with tenants.client(b.clients, "beta") as gone:
                closed = gone.session
            absent = await failure(backend, PATH, closed)
            check(absent[0] == "NO_SUCH_SESSION", absent)
            for part in foreign.parts:
                check(await failure(backend, PATH, part.session) == absent, part)
                check("read_topic" in (await failure(admin, PATH, part.session))[1], part)
            check(stolen == [[], []], stolen)

    asyncio.run(story())
    online.disconnect()
    a.wait_log(f"recipient-denied principal=beta path={PATH} why=.*read_topic.* name=native")
    b.wait_log("recipient-denied principal=beta .* name=online")


def all_paths_are_protected_until_a_reload_turns_that_off(mesh):
    tenants, file = Tenants(mesh), pathlib.Path(mesh.folder, "a.json")
    file.write_text("{}")
    a = _mqtt.start(mesh, "a", "-c", str(file), *tenants.words)
    b = _mqtt.start(mesh, "b", *tenants.words, seeds=[a])
    mesh.wait_agreed(a, b)
    check("read" not in mesh.ctl(a, "check", "cluster", "--nodes", "2")[1].split(), "no note")

    async def story():
        async with (tenants.client(f"ws://127.0.0.1:{a.web}", "beta", name="page") as page,
                    tenants.client(a.clients, "acme", name="own") as own,
                    tenants.client(b.clients, "backend") as backend):
            received = await listen(page, "chat/acme/1", "seen")
            await listen(own, "chat/acme/1", "seen")
            check(await parts(backend, "chat/acme/1") == [("", "OK")], "only its own tenant")
            refusal = await failure(backend, "chat/acme/1", page.session)
            check(refusal[0] == "NO_SUCH_SESSION" and received == [], f"{refusal}, {received}")
            a.wait_log('recipient-denied principal=beta .* why="[^"]*read_topic[^"]*chat/acme/1')
            file.write_text(json.dumps({"requests.require_read": False}))
            a.signal(signal.SIGHUP)
            a.wait_log("reloaded .*requests.require_read")
            check(await parts(backend, "chat/acme/1") == 2 * [("", "OK")], received)

    asyncio.run(story())
    notes = mesh.ctl(a, "check", "cluster", "--nodes", "2")[1]
    check("requests.require_read is off on a," in notes, notes)


def tools_show_the_principal_of_a_part(mesh):
    tenants = Tenants(mesh)
    [a] = _mqtt.cluster(mesh, 1, *tenants.words)
    pump = device(a, "pump", user="acme", password=tenants.keys["acme"])
    for user, principal in ("admin", "acme"), ("backend", None):
        result = begin_request(a, PATH, tenants.keys[user], filter="has $Name")
        answer(pump, pump.message())
        [part] = result.result()["answers"]
        check(part.get("principal") == principal, part)
    key = pathlib.Path(mesh.folder, "admin.key")
    key.touch(0o600)
    key.write_text(tenants.keys["admin"])

    def first_line(form):
        return mesh.ctl(a, "--user", "admin", "--password-file", str(key), "-o", form, "req", "-f",
                        "has $Name", "unhandled")[0].splitlines()[0]

    check(json.loads(first_line("jsonl"))["principal"] == "acme", "JSON has the principal")
    check("pump  acme" in first_line("table"), "the table has the principal")
    check(first_line("csv") == "session,outcome,type,value,message", "CSV keeps its columns")


run_tests([another_tenant_receives_nothing_over_any_transport,
           all_paths_are_protected_until_a_reload_turns_that_off,
           tools_show_the_principal_of_a_part])
