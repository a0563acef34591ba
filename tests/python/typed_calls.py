"""typed_calls.py - is only checked by mypy, in lint.py. SyncClient derives its signatures from
Client, so this shows that they arrive. mypy also reports an `ignore` on a line without an error."""

from typing import assert_type

import weft


def calls(client: weft.SyncClient) -> None:
    assert_type(client.call("a", 1, idempotent=True), weft.Response)
    assert_type(client.fetch("a/**", limit=3), list[weft.TopicRow])
    assert_type(client.stream("a", window=100), weft.SyncStream)
    assert_type(client.subscribe("a").get(5), weft.Update)
    client.handle("a", lambda request: request.value, sticky=True)()
    client.subscribe("a", print, emitted=True)()


def mistakes(client: weft.SyncClient) -> None:
    client.request("a", idempotnet=True)  # type: ignore[call-arg]
    client.request("a", timeout="5s")  # type: ignore[arg-type]
    client.handle("a", lambda request: request.body)  # type: ignore[attr-defined]
    client.subscribe("a", emited=True)  # type: ignore[call-overload]
    weft.Overloaded("busy", app_code="BUSY")  # type: ignore[call-arg]
