"""The call `batch`: order, a result for each write, limits, rate limiting and Idempotency-Key."""

import json
import signal
from typing import Any

from _http import ALLOW, OPEN, Api, Connection, encode, meanwhile, two
from _mesh import check, outlast_cold_start, run_tests, wait_until
from _web import start

ADA = "weft_ada_1"
Write = dict[str, Any]


def write(op: str, path: str, value: Any, **more: Any) -> Write:
    return {"op": op, "path": path, "value": value, **more}


def codes(answer: Any) -> list[str]:
    found = [result.get("error", {"code": "OK"})["code"] for result in answer["results"]]
    check(answer["failed"] == len(found) - found.count("OK"), f"`failed` counts errors: {answer}")
    return found


def values(call: Api, selector: str) -> dict[str, Any]:
    return {row["path"]: row["value"]
            for row in call.ok("fetch", selector=selector, limit=2000)["topics"]}


def keyed(node: Any, key: str, writes: list[Write]) -> Any:
    return Api(node, ADA).send("batch", json.dumps({"writes": writes}), **{"Idempotency-Key": key})


def writes_take_effect_in_order(mesh: Any) -> None:
    a, _ = two(mesh)
    call, paths = Api(a), [f"t/{i}" for i in range(10)]  # each node sequences some
    writes = [write("append", path, f"{turn},") for turn in range(49) for path in paths]
    answer = call.ok("batch", writes=[
        *(write("set", path, "old") for path in paths), {"op": "remove", "selector": "t/**"},
        *writes, *writes, *[write("publish", "news", 1)] * 9])
    check(codes(answer) == ["OK"] * 1000, f"1,000 results: {answer}")
    check(answer["results"][10] == {"removed": 10}, "the removal follows the earlier writes")
    text = "".join(f"{turn}," for turn in range(49)) * 2
    check(values(call, "t/**") == dict.fromkeys(paths, text), "and precedes the later ones")


def each_write_has_its_own_result(mesh: Any) -> None:
    a = start(mesh, "a", *OPEN, "--set",
              'permissions={"*": ["read", "update:t/**", "modify:t/**"]}')
    mesh.wait_ready(a)
    call = Api(a)
    answer = call.ok("batch", writes=[
        write("set", "t/a", 1), write("set", "t/a", 2, ifAbsent=True), write("set", "secret", 1),
        write("set", "t//b", 1), write("publish", "t/a", 1), write("set", "t/b", "AP8=",
                                                                   type="binary")])
    check(codes(answer) == ["OK", "UNSATISFIED_CONSTRAINT", "ACCESS_DENIED", "INVALID_PATH",
                            "TOPIC_EXISTS_MISMATCH", "OK"], str(answer))
    good = write("set", "t/c", 1)
    for bad, words in [(7, "`op`"), ({"op": "fetch", "selector": "t"}, "`op`"),
                       ({"op": "set", "path": "t/d"}, "needs: value"),
                       (write("publish", "t/d", 1, ttl=5), "unknown field 'ttl'"),
                       (write("set", "t" * 1025, 1), "1024 bytes")]:
        said = call.fails(400, "INVALID_ARGUMENT", "batch", writes=[good, bad])["message"]
        check(said.startswith("writes[1]: ") and words in said, said)
    for writes in ([], good, [good] * 1001):
        said = call.fails(400, "INVALID_ARGUMENT", "batch", writes=writes)["message"]
        check("1 to 1,000" in said, said)
    check(values(call, "t/**") == {"t/a": 1, "t/b": "AP8="}, "a malformed batch changes nothing")


def rate_limits_count_each_write(mesh: Any) -> None:
    a = start(mesh, "a", *OPEN, *ALLOW, "--set", "sessions.calls_per_second=2")
    mesh.wait_ready(a)
    answer = Api(a, ADA).ok("batch", writes=[write("set", f"t/{i}", i) for i in range(500)])
    found = codes(answer)
    check(found[:2] == ["OK"] * 2 and found[128:] == ["LIMIT_REACHED"] * 372, str(found))
    errors = [result["error"] for result in answer["results"] if "error" in result]
    check(all(error["retryAfter"] > 0 and not error["mayHaveRun"] for error in errors), str(errors))
    check(values(Api(a, "weft_bob_1"), "t/**") ==
          {f"t/{i}": i for i, code in enumerate(found) if code == "OK"}, "the results are true")


def concurrent_batches_share_a_session(mesh: Any) -> None:
    a = start(mesh, "a", *OPEN, *ALLOW)
    mesh.wait_ready(a)
    connections = [Connection(a) for _ in range(16)]
    for i, connection in enumerate(connections):
        body = json.dumps({"writes": [write("append", f"t/{i}", "x")] * 300}).encode()
        connection.send(encode("POST", "/api/batch", f"Authorization: Bearer {ADA}", body=body))
    for connection in connections:
        check(codes(connection.response().json()) == ["OK"] * 300, "none is refused")
    check(list(values(Api(a, ADA), "t/**").values()) == ["x" * 300] * 16, "each ran once")


def a_key_holds_on_all_nodes(mesh: Any) -> None:
    a, b = two(mesh, *ALLOW)
    writes = [write("append", f"t/{i % 4}", "ab"[i // 8]) for i in range(16)]  # some are equal
    first = keyed(a, "k", writes)
    check(codes(first[1]) == ["OK"] * 16, str(first))
    check(keyed(a, "k", writes) == first == keyed(b, "k", writes), "retries get the first results")
    check(list(values(Api(a, ADA), "t/**").values()) == ["aabb"] * 4, "each write ran once")
    check(keyed(a, "k", writes[1:])[0] == 400, "other writes under that key")
    writes = [{"op": "remove", "selector": "u"}, write("set", "u", 1)]
    for node in (a, b):
        wait_until(lambda node=node: node is a or values(Api(node, ADA), "u"), "b has the topic")
        check(codes(keyed(node, "r", writes)[1]) == ["OK"] * 2, "a batch with a removal")
    check(values(Api(b, ADA), "u") == {"u": 1}, "its repetition does not undo the later write")


def a_keyed_batch_survives_the_loss_of_a_sequencer(mesh: Any) -> None:
    a, b = two(mesh, *ALLOW)
    outlast_cold_start()
    b.signal(signal.SIGSTOP)
    result = meanwhile(lambda: keyed(a, "k", [
        write("append", f"t/{i}", letter) for letter in "abc" for i in range(16)]))
    wait_until(lambda: mesh.members(a)["b"] != "alive", "a suspects b")
    b.kill()
    check(codes(result()[1]) == ["OK"] * 48, f"no write fails: {result()}")
    check(list(values(Api(a, ADA), "t/**").values()) == ["abc"] * 16, "once, and in order")


def begin_stalled(mesh: Any) -> tuple[Any, Any, Connection, str]:
    """Begins a batch whose writes wait for the stopped node b. Returns a, b, the connection, and
    the batch's session."""
    a, b = two(mesh, *ALLOW, "--set", "gossip.period_ms=10000")
    call = Api(a, ADA)
    call.ok("keep", selector="who", last=1, authors=True)  # `sessions` omits those behind calls
    call.ok("publish", path="who", value=1)
    session = call.ok("history", path="who")["updates"][0]["session"]
    b.signal(signal.SIGSTOP)
    body = json.dumps({"writes": [write("set", f"t/{i}", i) for i in range(300)]}).encode()
    connection = Connection(a).send(
        encode("POST", "/api/batch", f"Authorization: Bearer {ADA}", body=body))
    wait_until(lambda: values(Api(a, ADA), "t/**"), "the batch has begun")
    return a, b, connection, session


def a_batch_outlives_its_connection(mesh: Any) -> None:
    a, b, connection, _ = begin_stalled(mesh)
    connection.close()
    b.signal(signal.SIGCONT)
    wait_until(lambda: len(values(Api(a, ADA), "t/**")) == 300, "all writes are executed")


def a_closed_session_leaves_true_results(mesh: Any) -> None:
    a, b, connection, session = begin_stalled(mesh)
    Api(a, "weft_bob_1").ok("sessions/close", session=session)
    answer = connection.response().json()
    b.signal(signal.SIGCONT)
    check(codes(answer)[128:] == ["NOT_READY"] * 172, str(answer))
    check([result["error"]["mayHaveRun"] for result in answer["results"]] ==
          [True] * 128 + [False] * 172, "only the first wave may have run")


if __name__ == "__main__":
    run_tests([writes_take_effect_in_order,
               each_write_has_its_own_result,
               rate_limits_count_each_write,
               concurrent_batches_share_a_session,
               a_key_holds_on_all_nodes,
               a_keyed_batch_survives_the_loss_of_a_sequencer,
               a_batch_outlives_its_connection,
               a_closed_session_leaves_true_results])
