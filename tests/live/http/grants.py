"""grants.py - writing and listing grants over HTTP, and their effect on event streams."""

import json
import signal

from _http import OPEN, Api, Stream, api_key, two
from _mesh import check, run_tests, wait_until
from _web import need_port, start

PERMISSIONS = {"backend": ["modify_grants", "view_session", "update:**", "modify:**", "read:**"],
               "ada": ["read:ch/*{grant.channel}", "view_room:ch/*{grant.channel}"]}


def record(principal, revision, *channels):
    return {"principal": principal, "revision": revision, "grants": {"channel": list(channels)}}


def set_grants(call, *records):
    """Repeats the call after 504, as a backend does: a busy node may need more than a second."""
    def attempt():
        status, result = call("grants/set", records=records)
        check(status in (200, 504), f"{status} {result}")
        return status == 200 and result
    return wait_until(attempt, "all nodes confirm the records")


def with_users(mesh):
    """Returns the API keys of backend and ada, and the settings of a node."""
    backend, users = api_key(mesh, "backend")
    ada, _ = api_key(mesh, "ada")
    return backend, ada, ["--set", "auth.chain=users", "--set", f"auth.users_file={users}",
                          "--set", f"permissions={json.dumps(PERMISSIONS)}"]


def records_are_written_and_listed(mesh):
    a, b = two(mesh)
    call, other = Api(a), Api(b)
    result = set_grants(call, record("ada", 6, "9", 7), record(42, 2**52, 'caf\u00e9 "1"'))
    check(result == {"applied": 2, "stale": []}, f"{result}")
    check(other.get("grants") == (200, {"total": 2, "more": False, "records": [
        record("42", 2**52, 'caf\u00e9 "1"'), record("ada", 6, "7", "9")]}), "at the other node")
    result = set_grants(other, record("ada", 5, "1"), record("ben", 1, "1"))
    check(result == {"applied": 1, "stale": [{"principal": "ada", "revision": 6}]}, f"{result}")
    check(set_grants(other, record("ada", 6, "7", "9"))["applied"] == 1, "a repeat succeeds")
    other.fails(409, "UNSATISFIED_CONSTRAINT", "grants/set", records=[record("ada", 6, "8")])

    page = call.get("grants?limit=2")[1]
    check([row["principal"] for row in page["records"]] == ["42", "ada"] and page["more"], page)
    page = call.ok("grants", after="ada", limit=2)
    check(page == {"total": 3, "more": False, "records": [record("ben", 1, "1")]}, page)
    check(call.get("grants?principal=nobody")[1]["records"] == [], "an unknown principal")
    for revision, empty in ((7, {}), (8, [])):
        set_grants(call, {"principal": "ada", "revision": revision, "grants": empty})
        check(other.get("grants?principal=ada")[1]["records"] ==
              [{"principal": "ada", "revision": revision, "grants": {}}], f"{empty} revokes all")


def a_revocation_ends_delivery_on_an_event_stream(mesh):
    backend, ada, settings = with_users(mesh)
    a, b = two(mesh, *settings)
    call, user = Api(a, backend), Api(b, ada)
    call.ok("keep", selector="ch/+", last=10)
    set_grants(call, record("ada", 1, "7", "end"))
    stream = Stream(b, "selector=ch/%2B", key=ada).wait_ready()

    def publish(*pairs):
        for channel, text in pairs:
            call.ok("publish", path=f"ch/{channel}", value=text)
        wait_until(lambda: pairs[-1][1] in stream.values(), f"{pairs[-1]} arrives")

    publish((9, "never granted"), (7, "before"))
    check(user.ok("history", path="ch/7")["updates"], "history is granted too")
    set_grants(call, record("ada", 2, "end"))
    publish((7, "revoked"), ("end", "first mark"))
    user.fails(403, "ACCESS_DENIED", "history", path="ch/7")
    user.fails(403, "ACCESS_DENIED", "rooms/users", room="ch/7")
    wait_until(lambda: ("gone", {"path": "ch/7", "reason": "authorization"}) in
               [event[:2] for event in stream.events], "the stream reports the revocation")
    resumed = Stream(a, "selector=ch/%2B", last_id=stream.last_id(), key=ada).wait_ready()
    check("revoked" not in resumed.values(), f"nor after a reconnect: {resumed.events}")
    check(stream.values() == ["before", "first mark"], f"{stream.events}")

    set_grants(call, record("ada", 3, "7", "end"))
    wait_until(lambda: "revoked" in stream.values(), "a returning member gets retained messages")
    publish((7, "after"))
    check(stream.values() == ["before", "first mark", "revoked", "after"], f"{stream.events}")


def wrong_input_writes_nothing(mesh):
    backend, ada, settings = with_users(mesh)
    a = start(mesh, "a", *OPEN, *settings)
    mesh.wait_ready(a)
    call, good = Api(a, backend), record("ben", 1, "7")
    for wrong, expected in (
            ("ada", "records[1]: a record must have"),
            ({"principal": "ada", "revision": 1}, "records[1]: a record must have"),
            ({**good, "team": "a"}, "records[1]: a record must have"),
            (record(None, 1), "records[1]: principal must be"),
            (record("\0", 1), "records[1]: principal must be"),
            (record("", 1), "principal"),
            *((record("ada", revision), "revision") for revision in
              (0, -1, 1.5, "1", None, 2**52 + 1, 2**64, 10**40)),
            ({**good, "grants": ["7"]}, "grants must be an object"),
            ({**good, "grants": None}, "grants must be an object"),
            ({**good, "grants": {"channel": "7"}}, "must be a list"),
            *((record("ada", 1, value), "must be a list") for value in (1.5, True, None, ["7"])),
            *((record("ada", 1, value), "ada") for value in ("", "+", "**", "a/b", "x" * 256)),
            ({"principal": "ada", "revision": 1, "grants": {"a b": ["7"]}}, "ada"),
            (record("ada", 1, *range(10001)), "ada")):
        error = call.fails(400, "INVALID_ARGUMENT", "grants/set", records=[good, wrong])
        check(expected in error["message"], f"{str(wrong)[:80]}: {error}")
    for records in (good, None, [], [record(name, 1) for name in range(1001)]):
        call.fails(400, "INVALID_ARGUMENT", "grants/set", records=records)
    dense = [record(name, 1, *[1] * 9000) for name in range(30)]
    error = call.fails(400, "INVALID_ARGUMENT", "grants/set", records=dense)
    check("send fewer" in error["message"], f"JSON under 1 MiB that encodes to more: {error}")
    check(Api(a, backend).send("grants/set", None, **{"Content-Length": "1048577"})[0] == 413,
          "a body over 1 MiB")
    for query in ("principal=", "limit=0", "records=[]"):
        check(call.get(f"grants?{query}")[0] == 400, query)
    Api(a, ada).fails(403, "ACCESS_DENIED", "grants/set", records=[record("ada", 1, "7")])
    Api(a, ada).fails(403, "ACCESS_DENIED", "grants")
    check(call.ok("grants")["total"] == 0, "nothing was written")
    result = set_grants(call, record("ada", 1, *range(10000)),
                        *(record(name, 1, "7") for name in range(999)))
    check(result["applied"] == 1000, "a call at both limits succeeds")


def failures_of_the_cluster_have_their_statuses(mesh):
    """Slow gossip keeps the paused node from being declared dead."""
    settings = ["--set", "writes.min_members=2", "--set", "gossip.period_ms=60000"]
    a, b = two(mesh, *settings)
    call, body = Api(a), json.dumps({"records": [record("ada", 1, "7")]})
    key = {"Idempotency-Key": "grant-1"}
    b.signal(signal.SIGSTOP)
    status, result = call.send("grants/set", body, **key)
    b.signal(signal.SIGCONT)
    error = result.get("error", {})
    check((status, error.get("code"), error.get("mayHaveRun")) == (504, "OUTCOME_UNKNOWN", True),
          f"{status} {result}")
    check("b" in error["message"].replace(",", " ").replace(";", " ").split(), f"{error}")
    wait_until(lambda: call.send("grants/set", body, **key)[0] == 200,
               "a retry with the same key runs again")
    b.signal(signal.SIGTERM)
    b.wait_exit()
    a.wait_log(r" member .*state=left")
    call.fails(503, "CLUSTER_REPARTITION", "grants/set", records=[record("ada", 2)])


def a_full_node_accepts_only_revocations(mesh):
    a = start(mesh, "a", *OPEN, "--set", "memory.grants=1MiB")
    mesh.wait_ready(a)
    call, channels = Api(a), [f"{index:0200}" for index in range(1000)]
    statuses = [call("grants/set", records=[record(name, 1, *channels)])[0] for name in range(8)]
    check(statuses[0] == 200 and statuses[-1] == 429, f"{statuses}")
    check(set_grants(call, record(0, 2))["applied"] == 1, "a record can shrink")


if __name__ == "__main__":
    need_port()
    run_tests([records_are_written_and_listed, a_revocation_ends_delivery_on_an_event_stream,
               wrong_input_writes_nothing, failures_of_the_cluster_have_their_statuses,
               a_full_node_accepts_only_revocations])
