"""request_traces.py - weftctl trace explains requests, as they happen and afterwards."""

import asyncio

from _http import Api
from _mesh import check, run_tests, wait_until
from _mqtt import V5
from _pools import Pool, outcome, send, with_pool
from _python import weft
from _traced_plant import DEVICE, device, listed, open_plant, rows, wait_event

TRACE_ID = "0af7651916cd43dd8448eb211c80319c"
PARENT = f"00-{TRACE_ID}-b7ad6b7169203331-01"
HEADERS = {"traceparent": PARENT}
WORKERS = {"operator": ["*"], "*": [*DEVICE, "register_handler:plant/**",
                                    "send_to_handler:plant/**"]}


def past(mesh, node, *words):
    return listed(mesh, node, "trace", "--past", *words)


@with_pool
async def a_rare_timeout_is_found_behind_a_flood(pool: Pool):
    mesh = pool.mesh
    a, b = open_plant(mesh, permissions=WORKERS)
    worker = await pool.client(b, name="w1", principal="billing", credentials="x")
    await worker.handle("plant/job", lambda request: asyncio.sleep(600))
    caller = await pool.client(a, name="desk")
    check(await send(caller, "s3cret", "plant/job/7", timeout=0.5, headers=HEADERS)
          == weft.Code.TIMEOUT, "it times out")
    for batch in range(10):
        await asyncio.gather(*(send(caller, "", f"absent/{batch}/{i}") for i in range(500)))

    def explained():
        return [row for row in past(mesh, b, "--reason", "timeout") if "ran_ms" in row]

    [row] = await asyncio.to_thread(wait_until, explained, "the worker's node reports")
    check({"event": "call_failed", "name": "desk", "path": "plant/job/7", "worker_name": "w1",
           "worker_principal": "billing", "worker_node": "b", "traceparent": PARENT}.items()
          <= row.items() and row["ran_ms"] > row["waited_ms"], f"{row}")
    for words in (["--request", row["request"]], ["--trace-id", TRACE_ID.upper()],
                  ["--traceparent", PARENT], ["--path", "plant/#"], ["--failed", "--client", "w1"]):
        check(past(mesh, a, *words) == [row], f"{words}")
    flood = past(mesh, a, "--reason", "NO_HANDLER", "--limit", "5000")
    check(sum(each["count"] for each in flood) == 5000, "the flood is counted")
    line = mesh.ctl(a, "trace", "--past", "--slow", "100ms", "--client", "billing")[0]
    check(" worker_name=w1 " in line and " ran=" in line and "s3cret" not in line, line)
    for words in (["--request", "12"], ["--trace-id", "x" * 32], ["--slow", "soon"],
                  ["--reason", ""]):
        mesh.ctl(a, "trace", "--past", *words, code=2)
    check("ACCESS_DENIED" in mesh.ctl(a, "--user", "billing", "trace", "--past", "--failed",
                                      code=1)[1], "a tenant sees no requests")


@with_pool
async def every_kind_of_request_ends_once(pool: Pool):
    mesh = pool.mesh
    a, b = open_plant(mesh, permissions=WORKERS)
    trace = mesh.ctl_stream(a, "trace", "--trace-id", TRACE_ID)
    caller, worker = await pool.client(a), await pool.client(b, name="w1")
    tenant = await pool.client(a, principal="eve", credentials="x")

    async def pieces(request):
        for piece in range(3):
            yield piece
        if request.value == "break":
            raise OSError("no paper")

    async def read(value):
        return [piece async for piece in caller.stream(f"pieces/{value}", value, headers=HEADERS)]

    await worker.handle("pieces", pieces)
    await worker.handle("direct", lambda request: "ok", direct=True)
    await asyncio.to_thread(mesh.wait_agreed, a, b)
    await read("whole")
    await outcome(read("break"))
    await caller.request("direct", "", to=worker.session, headers=HEADERS)
    await caller.request_matching("$Name is 'w1'", "direct", "", headers=HEADERS)
    await send(tenant, "", "vault", headers=HEADERS)

    def ends():
        found = [row for row in rows(trace.out()) if row["event"] in ("response", "call_failed")]
        return len(found) >= 5 and found

    found = await asyncio.to_thread(wait_until, ends, "all requests end")
    check([(row["path"], row["reason"]) for row in found] == [
        ("pieces/whole", "OK"), ("pieces/break", "HANDLER_ERROR"), ("direct", "OK"),
        ("direct", "OK"), ("vault", "DENIED")], f"{found}")
    for row in found[:4]:
        for event in ("request", "deliver_request", "served"):
            await asyncio.to_thread(wait_event, trace, event=event, request=row["request"])
    check(all(row["worker_name"] == "w1" and "ran_ms" in row for row in found[:3]), f"{found}")


def mqtt_and_http_callers_are_named(mesh):
    [a] = open_plant(mesh, 1, permissions=WORKERS,
                     **{"mqtt.calls": ["plant/**"], "web.api": True})
    pump = device(a, "pump", "plant/replies", version=V5)
    pump.publish("plant/absent", response_topic="plant/replies", user=[("traceparent", PARENT)])
    pump.message()
    Api(a)("request", path="absent", value=1, headers=HEADERS)
    found = past(mesh, a, "--failed", "--trace-id", TRACE_ID)
    check([(row["transport"], row["reason"]) for row in found]
          == [("mqtt", "NO_HANDLER"), ("http", "NO_HANDLER")], f"{found}")


run_tests([a_rare_timeout_is_found_behind_a_flood, every_kind_of_request_ends_once,
           mqtt_and_http_callers_are_named])
