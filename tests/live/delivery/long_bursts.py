"""The bursts of bursts.py at a larger size. A client that stops reading is still closed."""

import asyncio

from _mesh import check, run_tests, sized
from _bursts import Pair, tests_at
from _topics import Party


def stalled_subscriber_is_closed(mesh):
    pair = Pair(mesh)
    reader = Party(pair.b)
    reader.subscribe("prices/**")
    asyncio.run(pair.write(30000, value=1))
    pair.b.wait_log(" queue-full ", 80)
    check(pair.total("queues_extended") == pair.total("clients_too_slow") == 1, "it is counted")


run_tests([], loads=[*tests_at(sized(2, 10)), stalled_subscriber_is_closed])
