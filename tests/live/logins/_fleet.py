"""_fleet.py - devices with their own passwords, which reconnect after a 4 s connect timeout."""

import asyncio
import random
import signal
import time

from _mesh import check, goal
from _mqtt import V3, Will, cluster, connect, connect_packet, remaining_messages, settings
from _users import as_root, hash_of, write_users

POSTPONED_S = 120  # the longest that pending logins postpone a will


async def log_in(node, number):
    """A third of the devices has durable sessions, and a third picks a new name each time."""
    user = f"d{number}"
    while True:
        reader, writer = await asyncio.open_connection(*node.mqtt)
        writer.write(connect_packet(V3, user if number % 3 else "", clean=number % 3 < 2, user=user,
                                    password=user, will=Will(f"status/{user}")))
        try:
            if (await asyncio.wait_for(reader.readexactly(4), 4))[3] == 0:
                return reader, writer
        except asyncio.TimeoutError:
            pass
        writer.close()
        await asyncio.sleep(random.uniform(0.5, 1.5))


async def fail_over(mesh, first, second, count):
    """Returns how long each device took to get into the second node, by its will's topic."""
    async def move(number, reader, writer):
        await reader.read()
        writer.close()
        streams = await log_in(second, number)
        took[f"status/d{number}"] = time.monotonic() - began
        return streams

    took = {}
    devices = await asyncio.gather(*(log_in(first, number) for number in range(count)))
    began = time.monotonic()
    first.signal(signal.SIGTERM)
    moves = asyncio.gather(*(move(number, *device) for number, device in enumerate(devices)))
    await asyncio.sleep(1)
    await asyncio.to_thread(mesh.ctl, second, *as_root(mesh), "node", "stats")
    devices = await moves
    while mesh.counters(second)["sessions_offline"] > 0:  # these still have wills
        await asyncio.sleep(0.5)
    return took


def stop_node_of_fleet(mesh, count, *pairs):
    began = time.process_time()
    hashes = {f"d{number}": hash_of(f"d{number}", 65536) for number in range(count)}
    hashing_s = time.process_time() - began
    first, second = cluster(mesh, 2, *write_users(mesh, hashes), *settings(*pairs))
    watcher = connect(second, "watcher")
    watcher.subscribe("status/#")
    took = asyncio.run(asyncio.wait_for(fail_over(mesh, first, second, count), 120 + count))
    counters = mesh.counters(second)
    print(f"  {count} devices, with {counters['passwords_hashed']} hashes and "
          f"{counters['cpu_ms'] / 1000:.1f} s of CPU; hashing alone takes {hashing_s:.1f} s")
    goal(f"{count} devices log in again", max(took.values()), "s", at_most=POSTPONED_S)
    wills = [got.topic for got in remaining_messages(watcher, watcher)
             if took[got.topic] < POSTPONED_S]
    check(not wills, f"no device that got in within {POSTPONED_S} s has caused a will: {wills}")
    check(count >= 0.8 * counters["passwords_hashed"], "at least 80% of the hashes admit a device")
    check(counters["wills_postponed"] > 0, "the logins outlast the grace period")
