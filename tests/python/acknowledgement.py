"""acknowledgement.py - manual_ack, max_attempts and dead_letter in the Python client, against nodes
in this process."""

import asyncio
import contextlib
import logging
import pickle
import threading
import unittest

from emit import EmitTest, deliver, job, stub

import weft
from weft.credit import INBOX_WINDOW
from weft.numbers import Code


class AckTest(EmitTest):
    welcome = {"expiry_s": 600}
    options = {"name": "worker", "expiry": 600}

    async def hold(self, count: int, **more: int) -> list[weft.Update]:
        """Subscribes with manual_ack, and returns the updates of so many deliveries."""
        await self.subscribe("jobs/+", delivery=2, manual_ack=True)
        for position in range(1, count + 1):
            job(self.nodes[0], position, **more)
        await self.expect_acks()
        return list(self.seen)

    async def expect_acks(self, *wanted: str, at: int = 0) -> None:
        self.assertEqual(await self.acks(self.nodes[at]), list(wanted))

    def refuse(self, update: weft.Update) -> None:
        self.seen.append(update)
        raise ValueError(len(self.seen))


class Manual(AckTest):
    async def test_in_any_order_and_only_once(self) -> None:
        one, two, three = await self.hold(3)
        for call in (three.ack, one.ack, one.ack, one.nack, two.nack, two.nack, two.ack):
            call()
        await asyncio.sleep(1.5)
        two.ack()
        await self.expect_acks("3", "1")
        again, = self.seen[3:]
        self.assertEqual((again.value, again.is_redelivery), ("j2", True))
        again.ack()
        await self.expect_acks("2")

    async def test_from_another_thread(self) -> None:
        one, = await self.hold(1)
        thread = threading.Thread(target=one.ack)
        thread.start()
        thread.join()
        await self.expect_acks("1")

    async def test_level_2_is_not_repeated_while_held_through_a_failover(self) -> None:
        one, = await self.hold(1, delivery=2)
        self.mesh.welcome["is_resumed"] = True
        b = await self.fail_over()
        job(b, 1, delivery=2, is_redelivery=True)
        one.ack()
        await self.expect_acks("r1", at=1)
        stub(b, 1)
        await self.expect_acks("1", at=1)
        self.assertEqual(self.values(), ["j1"])

    async def check_reused_position(self, is_resumed: bool) -> None:
        old, = await self.hold(1)
        self.mesh.welcome["is_resumed"] = is_resumed
        job(await self.fail_over(), 1, seq=77)
        old.ack()
        await self.expect_acks(at=1)
        for update in self.seen:
            update.ack()
        await self.expect_acks("1", at=1)

    async def test_a_position_of_a_new_session_is_not_acknowledged(self) -> None:
        await self.check_reused_position(False)

    async def test_a_position_of_another_copy_is_not_acknowledged(self) -> None:
        await self.check_reused_position(True)

    async def test_overlapping_subscriptions_must_all_acknowledge(self) -> None:
        await self.subscribe("jobs/**", delivery=1, manual_ack=True)
        first, second = await self.hold(1)
        first.ack()
        first.ack()
        await self.expect_acks()
        second.ack()
        await self.expect_acks("1")

    async def test_no_effect_at_level_0_or_after_a_detach(self) -> None:
        one, two, three = await self.hold(3)
        deliver(self.nodes[0], "level 0")
        self.seen[3].nack()
        self.seen[3].ack()
        one.ack()
        await self.client.detach()
        two.ack()
        three.nack()
        await asyncio.sleep(2)
        await self.expect_acks("1")
        self.assertEqual(len(self.seen), 4)

    async def test_what_a_loop_holds_goes_to_the_next_subscription(self) -> None:
        updates = self.client.subscribe("jobs/+", emitted=True, delivery=1, manual_ack=True)
        async with contextlib.aclosing(updates):
            first = asyncio.ensure_future(anext(updates))
            await asyncio.sleep(0.1)
            job(self.nodes[0], 1)
            job(self.nodes[0], 2)
            one = await first
            (await anext(updates)).ack()
        one.ack()
        await self.expect_acks("2")
        await self.subscribe("jobs/+", delivery=1)
        self.assertEqual([(each.value, each.is_redelivery) for each in self.seen], [("j1", True)])

    async def test_a_callback_that_unsubscribes_frees_the_window(self) -> None:
        async def take(update: weft.Update) -> None:
            if update.value == "j2":
                await stop()

        stop = await self.subscribe("jobs/+", take, delivery=1, manual_ack=True)
        job(self.nodes[0], 1)
        job(self.nodes[0], 2)
        await asyncio.sleep(0.1)
        await self.expect_acks("1", "2")

    async def test_without_the_option_an_update_is_plain_data(self) -> None:
        await self.subscribe("jobs/+", delivery=1)
        job(self.nodes[0], 1)
        self.assertEqual(pickle.loads(pickle.dumps(self.seen)), self.seen)
        self.assertRaisesRegex(weft.Error, "manual_ack", self.seen[0].nack)


class Attempts(AckTest):
    async def test_a_dead_letter_is_acknowledged_only_when_it_succeeds(self) -> None:
        letters = []

        async def bury(update: weft.Update, error: BaseException) -> None:
            letters.append((update.value, repr(error)))
            if len(letters) == 1:
                raise OSError

        await self.subscribe("jobs/+", self.refuse, delivery=1, max_attempts=2, dead_letter=bury)
        job(self.nodes[0], 1)
        await asyncio.sleep(1.5)
        await self.expect_acks()
        await asyncio.sleep(4)
        await self.expect_acks("1")
        self.assertEqual((letters, self.values()), ([("j1", "ValueError(2)")] * 2, ["j1"] * 2))

    async def test_the_pauses_of_dead_letter_start_again_at_1_s(self) -> None:
        times = []

        def bury(*_: object) -> None:
            times.append(asyncio.get_running_loop().time())
            raise OSError

        await self.subscribe("jobs/+", self.refuse, delivery=1, max_attempts=2, dead_letter=bury)
        job(self.nodes[0], 1)
        await asyncio.sleep(10)
        self.assertEqual([round(each - times[0]) for each in times], [0, 1, 3, 7])

    async def test_nack_counts_as_an_attempt(self) -> None:
        await self.subscribe("jobs/+", lambda update: update.nack("bad"), delivery=1,
                             manual_ack=True, max_attempts=1,
                             dead_letter=lambda _, error: self.seen.append(repr(error)))
        job(self.nodes[0], 1)
        await self.expect_acks("1")
        self.assertEqual(self.seen, ["RuntimeError('bad')"])

    async def test_a_blocked_window_is_logged_once(self) -> None:
        await self.subscribe("jobs/+", lambda update: update.nack(), delivery=1, manual_ack=True)
        logging.disable(logging.NOTSET)
        with self.assertNoLogs("weft", "WARNING"):
            for position in range(1, INBOX_WINDOW):
                job(self.nodes[0], position)
        with self.assertLogs("weft", "WARNING") as logged:
            job(self.nodes[0], INBOX_WINDOW)
            await asyncio.sleep(1.5)
        line, = logged.output
        self.assertIn("max_attempts", line)

    async def test_invalid_options(self) -> None:
        for options in ({"max_attempts": 1}, {"dead_letter": print},
                        {"max_attempts": 1, "dead_letter": "path"},
                        *({"max_attempts": n, "dead_letter": print} for n in (0, 1.5, "2", True))):
            await self.fails(lambda: self.subscribe("a", **options), Code.INVALID_ARGUMENT)
        for options in ({"manual_ack": True},
                        {"emitted": True, "max_attempts": 1, "dead_letter": print}):
            await self.fails(lambda: self.client.subscribe("a", **options), Code.INVALID_ARGUMENT)


if __name__ == "__main__":
    unittest.main()
