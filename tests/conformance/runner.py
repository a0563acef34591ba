"""runner.py - the conformance test's runner for the Python client."""

import asyncio
import itertools
import json
import os
import sys
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "python"))
import weft  # noqa: E402

NAMES = {weft.Type.JSON: "json", weft.Type.STRING: "string", weft.Type.BINARY: "binary",
         weft.Type.INT64: "int64", weft.Type.DOUBLE: "double"}


def read(value):
    """A step's value as the client takes it."""
    (kind, data), = value.items()
    return {"json": weft.Json, "binary": bytes.fromhex}.get(kind, lambda same: same)(data)


def write(value):
    """A value of the client's as answers have it."""
    kind = {str: "string", bytes: "binary", int: "int64", float: "double"}.get(type(value), "json")
    return {kind: value.hex() if kind == "binary" else value}


def write_update(update: weft.Update) -> dict:
    return {"path": update.path, "delivery": update.delivery, "headers": update.headers,
            "is_replay": update.is_snapshot, "is_resync": update.is_resync,
            **({"missed": update.missed} if update.missed else
               {"value": write(update.value)} if update.ended is None else
               {"ended": str(update.ended).lower()})}


def write_event(event: weft.SessionEvent) -> dict:
    return {"event": str(event.event).lower(), "session": str(event.session)}


def write_request(request: weft.Request) -> dict:
    return {"path": request.path, "value": write(request.value)}


def write_error(why: weft.Error) -> dict:
    return {"error": str(why.code), "text": why.text, "may_have_run": why.may_have_run,
            **write_app_code(why)}


def write_app_code(failure: weft.Error | weft.Part) -> dict:
    return {} if failure.app_code is None else {"app_code": failure.app_code}


class Printer(asyncio.Queue):
    """Prints what a callback receives, instead of keeping it for a later step."""

    def __init__(self, client: str, callback: str, convert: Callable[..., dict]) -> None:
        super().__init__()
        self.head, self.convert = {"client": client, "callback": callback}, convert

    def put_nowait(self, item: object) -> None:
        print(json.dumps({**self.head, **self.convert(item)}), flush=True)


class Client:
    """A client, and what it has heard."""

    def __init__(self, step):
        will = step.get("will")
        self.weft = weft.Client(step["address"], weft.Options(
            properties=step["properties"], name=step.get("name", ""),
            expiry=step.get("expiry_s", 0), retry=step.get("retry", False),
            timeout=step.get("timeout_ms", 10000) / 1000,
            will=will and weft.Will(will["path"], read(will["value"]), delivery=1)))
        self.updates, self.events, self.rooms = asyncio.Queue(), asyncio.Queue(), {}
        self.requests, self.open_streams = asyncio.Queue(), 0
        if "id" in step:
            self.updates = Printer(step["client"], "update", write_update)
            self.events = Printer(step["client"], "event", write_event)
            self.requests = Printer(step["client"], "request", write_request)


class Runner:
    """What a step does: the method of its name."""

    def __init__(self):
        self.clients = {}

    async def open(self, step):
        client = self.clients[step["client"]] = Client(step)
        await client.weft.open()
        return await self.where(client, step)

    async def where(self, client, _):
        return {"session": str(client.weft.session), "node": client.weft.node,
                "principal": client.weft.principal, "resumed": client.weft.resumed}

    async def detach(self, client, _):
        await client.weft.detach()

    async def close(self, client, _):
        await client.weft.close()

    async def closed(self, client, _):
        why = await client.weft.wait_closed()
        return {"reason": str(why.reason).lower(), "text": why.text}

    async def handle(self, client, step):
        answer = step["answer"]

        async def handler(request):
            client.requests.put_nowait(request)
            if answer == "echo":
                return request.value if request.type != weft.Type.JSON else weft.Json(request.value)
            if answer == "never":
                await asyncio.Event().wait()
            if "reject" in answer:
                raise weft.Reject(answer["reject"], app_code=answer.get("app_code"))
            if "fail" in answer:
                raise weft.Fail(answer["fail"], app_code=answer.get("app_code"))
            if "overloaded" in answer:
                raise weft.Overloaded(answer["overloaded"])
            if "throw" in answer:
                raise RuntimeError(answer["throw"])
            if "forward" in answer:
                return await client.weft.request(answer["forward"], request.value)
            return read(answer["value"])

        async def generate(request):
            client.requests.put_nowait(request)
            client.open_streams += 1
            try:
                request.response_headers = answer.get("headers", ())
                end, pieces = answer.get("end"), map(read, answer["pieces"])
                for piece in itertools.cycle(pieces) if end == "repeat" else pieces:
                    yield piece
                if end == "never":
                    await asyncio.Event().wait()
                if end == "fail":
                    raise weft.Fail("no paper")
                if end == "reject":
                    raise weft.Reject("out of stock", app_code=answer.get("app_code"))
            finally:
                client.open_streams -= 1

        options = {key: step[key] for key in ("is_direct", "share", "version", "concurrency")
                   if key in step}
        await client.weft.handle(step["path"], generate if "pieces" in answer else handler,
                                 **options)

    async def unhandle(self, client, step):
        await client.weft.unhandle(step["path"])

    stop_handler = unhandle

    async def request(self, client, step):
        to = weft.SessionId.parse(step["to"]) if "to" in step else None
        return {"value": write(await client.weft.request(
            step["path"], read(step["value"]), to=to, timeout=step.get("timeout_ms", 0) / 1000))}

    async def stream(self, client, step):
        to, pieces = weft.SessionId.parse(step["to"]) if "to" in step else None, []
        try:
            stream = client.weft.stream(
                step["path"], read(step["value"]), to=to, timeout=step.get("timeout_ms", 0) / 1000,
                total_timeout=step.get("total_timeout_ms", 0) / 1000,
                idempotent=step.get("idempotent", False),
                **{key: step[key] for key in ("window",) if key in step})
            async for piece in stream:
                pieces.append(write(piece))
                if len(pieces) == step.get("take"):
                    break
        except weft.Error as why:
            return {**write_error(why), "pieces": pieces, "incomplete": why.incomplete}
        return {"pieces": pieces, "headers": stream.headers}

    async def open_streams(self, client, _):
        return {"count": client.open_streams}

    async def request_matching(self, client, step):
        result = await client.weft.request_matching(step["filter"], step["path"],
                                                    read(step["value"]))
        return {"sent": result.sent, "parts": [
            {"session": str(part.session), **write_app_code(part),
             **({"value": write(part.value)} if part.code == 0 else {"error": str(part.code)})}
            for part in result.parts]}

    async def set(self, client, step):
        expected = {"if_value": read(step["if_value"])} if "if_value" in step else {}
        await client.weft.set(step["path"], read(step["value"]), **expected,
                              if_absent=step.get("if_absent", False))

    async def append(self, client, step):
        await client.weft.append(step["path"], read(step["value"]))

    async def publish(self, client, step):
        await client.weft.publish(step["path"], read(step["value"]))

    async def keep(self, client, step):
        await client.weft.keep(step["selector"], last=step["last"], authors=step["authors"])

    async def history(self, client, step):
        messages = await client.weft.history(step["path"])
        return {"messages": [{"path": str(at + 1), "number": message.number,
                              "value": write(message.value)}
                             for at, message in enumerate(messages)]}

    async def remove(self, client, step):
        return {"removed": await client.weft.remove(step["selector"])}

    async def fetch(self, client, step):
        return {"topics": [{"path": row.path, "value": write(row.value)}
                           for row in await client.weft.fetch(step["selector"])]}

    async def subscribe(self, client, step):
        await client.weft.subscribe(step["selector"], client.updates.put, last=step.get("last"))

    async def unsubscribe(self, client, step):
        await client.weft.unsubscribe(step["selector"])

    async def updates(self, client, step):
        updates = [await client.updates.get() for _ in range(step["count"])]
        return {"updates": [write_update(update) for update in updates]}

    async def emit(self, client, step):
        value = [read(step["value"])] if "value" in step else []
        options = {key: step[key] for key in ("delivery", "retain", "headers") if key in step}
        return {"dropped": await client.weft.emit(step["path"], *value, **options)}

    async def subscribe_emitted(self, client, step):
        options = {key: step[key] for key in ("delivery", "group", "skip_own") if key in step}
        await client.weft.subscribe(step["selector"], client.updates.put_nowait, emitted=True,
                                    **options)

    async def unsubscribe_emitted(self, client, step):
        await client.weft.unsubscribe(step["selector"])

    async def drop_stale(self, client, _):
        return {"dropped": [each._asdict()
                            for each in await client.weft.drop_stale_subscriptions()]}

    async def listen_sessions(self, client, step):
        await client.weft.listen_sessions(client.events.put, matching=step["filter"])

    async def session_events(self, client, step):
        events = [await client.events.get() for _ in range(step["count"])]
        return {"events": [write_event(event) for event in events]}

    async def set_properties(self, client, step):
        result = await client.weft.set_properties(weft.SessionId.parse(step["session"]),
                                                  step["properties"])
        return {"is_complete": result.is_complete, "applied": result.applied}

    async def change_roles(self, client, step):
        await client.weft.change_roles(weft.SessionId.parse(step["session"]), add=step["add"])

    async def get_properties(self, client, step):
        row = await client.weft.get_session(weft.SessionId.parse(step["session"]),
                                            keys=step["keys"])
        return {"properties": row.properties}

    async def session(self, client, step):
        row = await client.weft.get_session(weft.SessionId.parse(step["session"]),
                                            subscriptions=10)
        return {"subscriptions": list(row.subscriptions), "rooms": list(row.rooms),
                "subscriptions_total": row.subscriptions_total}

    async def log(self, client, step):
        lines = await client.weft.log(age=60)
        return {"lines": [{"node": line.node, "level": line.level, "fields": line.fields}
                          for line in lines if line.event == step["event"]]}

    async def enter_room(self, client, step):
        client.rooms[step["room"]] = client.weft.room(step["room"])
        await client.rooms[step["room"]].enter(step["data"])

    async def leave_room(self, client, step):
        await client.rooms[step["room"]].leave()

    async def room_users(self, client, step):
        room = client.weft.room(step["room"])
        return {"count": await room.count(), "users": [
            {"sessions": user.sessions, "data": user.data} for user in await room.users()]}

    async def rooms(self, client, step):
        result = await client.weft.rooms(step["selector"])
        return {"total": result.total,
                "rooms": [{"path": row.room, "users": row.users} for row in result.rows]}

    async def list_sessions(self, client, step):
        result = await client.weft.list_sessions(step["filter"], keys=step["keys"])
        return {"sessions": [{"session": str(row.id), "node": row.node,
                              "properties": row.properties} for row in result.rows]}

    async def close_session(self, client, step):
        await client.weft.close_sessions(weft.SessionId.parse(step["session"]), step["text"])

    async def close_matching(self, client, step):
        result = await client.weft.close_sessions(
            weft.Matching(step["filter"], expect_max=step.get("expect_max", 0)))
        return {"matched": result.matched}


async def execute(runner: Runner, step: dict) -> None:
    try:
        words = [step] if step["do"] == "open" else [runner.clients[step["client"]], step]
        answer = await getattr(runner, step["do"])(*words) or {}
    except weft.Error as why:
        answer = write_error(why)
    if "id" in step:
        answer.update(client=step["client"], id=step["id"])
    print(json.dumps(answer), flush=True)


async def main():
    """Carries out each line, until there are no more."""
    runner = Runner()
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            step = json.loads(line)
            task = tasks.create_task(execute(runner, step))
            if "id" not in step:
                await task
        for client in runner.clients.values():
            await client.weft.close()


if __name__ == "__main__":
    asyncio.run(main())
