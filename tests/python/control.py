"""control.py - commands of the Python client that repeat until they are complete. Against nodes in
this process."""

import asyncio
import unittest
from collections.abc import Awaitable
from typing import Any

from _client import ClientTest, until

import weft
from weft import wire
from weft.numbers import Code, Kind

ALL = weft.Matching("all", until_complete=True)
COMPLETE = {"is_complete": True}


class UntilComplete(ClientTest):
    async def verdict(self, call: Awaitable[Any], *results: dict[str, Any]) -> Any:
        """Answers each attempt, with `row` as a node's part. Returns the result or the error."""
        node, task = self.nodes[0], asyncio.ensure_future(call)
        for fields in map(dict, results):
            await until(lambda: node.count(Kind.COMMAND))
            (command,) = await self.taken(node, Kind.COMMAND)
            rows = [{"node": "b", "code": 0, **fields.pop("row", {})}]
            node.say(Kind.RESULT, "result", wire.groups_encode("node_answer", rows),
                     command.correlation, **{"code": 0, **fields})
        return (await asyncio.gather(task, return_exceptions=True))[0]

    async def test_it_repeats_until_no_session_can_have_been_missed(self) -> None:
        result = await self.verdict(
            self.client.set_conflated(ALL, True), {}, {"code": Code.CLUSTER_ROUTING},
            {**COMPLETE, "failed": 1}, {**COMPLETE, "row": {"code": Code.LIMIT_REACHED}},
            {**COMPLETE, "failed": 1, "ended": 1, "presumed_crashed": "c,d"})
        self.assertEqual(result.presumed_crashed, ("c", "d"))

    async def test_the_counts_cover_all_attempts(self) -> None:
        attempts = {"matched": 3, "applied": 3}, {**COMPLETE, "matched": 2, "applied": 2}
        closed = await self.verdict(self.client.close_sessions(ALL), *attempts)
        changed = await self.verdict(self.client.subscribe_sessions(ALL, "a"), *attempts)
        self.assertEqual((closed.matched, closed.applied, changed.applied), (5, 5, 3))

    async def test_a_failure_shows_whether_an_attempt_may_have_run(self) -> None:
        denied = {"code": Code.ACCESS_DENIED}
        silent = {"row": {"code": Code.CLUSTER_ROUTING, "text": "silent"}}
        for results, code in (([denied], Code.ACCESS_DENIED), ([{}, denied], Code.OUTCOME_UNKNOWN),
                              ([{}, silent], Code.TIMEOUT)):
            error = await self.verdict(self.client.close_sessions(ALL, timeout=0.3), *results)
            self.assertEqual((error.code, error.may_have_run), (code, len(results) > 1))
        self.assertIn("b: silent", error.text)

    async def test_a_later_attempt_does_not_hide_overtaken_writes(self) -> None:
        early = {"row": {"code": Code.OUTCOME_UNKNOWN, "text": "lags"}}
        error = await self.verdict(self.client.close_sessions(ALL), early, COMPLETE)
        self.assertEqual((error.code, error.text), (Code.OUTCOME_UNKNOWN, "b: lags"))

    async def test_what_must_not_repeat_is_refused(self) -> None:
        limited = weft.Matching("all", expect_max=1, until_complete=True)
        for call in (self.client.disconnect_sessions(ALL), self.client.close_sessions(limited),
                     self.client.close_sessions(ALL, expect_max=0)):
            self.assertEqual((await self.verdict(call)).code, Code.INVALID_ARGUMENT)
        self.assertEqual(self.nodes[0].count(Kind.COMMAND), 0)

    async def test_a_filter_that_is_only_valid_in_parentheses_is_refused(self) -> None:
        invalid = weft.Matching("a is '(') or (has b", until_complete=True)
        valid = weft.Matching("(a is '\\'))') or b is \"')\"", until_complete=True)
        error = await self.verdict(self.client.close_sessions(invalid))
        self.assertEqual(error.code, Code.INVALID_FILTER)
        result = await self.verdict(self.client.close_sessions(valid), COMPLETE)
        self.assertTrue(result.is_complete)


if __name__ == "__main__":
    unittest.main()
