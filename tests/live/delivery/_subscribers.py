"""_subscribers.py - slow subscribers to a price, in each library and style, with default options.

Each callback prints the price, the length of the value and the time. A value is large enough to
arrive as a delta, and ends with the price."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import NamedTuple

from _mesh import SOURCE, Mesh, Node, Process, Skipped, check
from _python import until, weft

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")
STYLES = ("sync", "async", "loop", "blocking-loop", "pushed")
PROGRAMS = ["c sync", "c-ws sync", "python-ws sync",
            *(f"{library} {style}" for library in ("python", "node") for style in STYLES)]


class Seen(NamedTuple):
    price: int
    length: int
    at_ms: int


def seen_by(subscriber: Process) -> list[Seen]:
    check(subscriber.process.poll() is None, f"the subscriber runs: {subscriber.log()}")
    return [Seen(*map(int, row)) for row in re.findall(r"(\d{8}) (\d+) (\d+)\n", subscriber.out())]


def command(mesh: Mesh, node: Node, name: str, callback_ms: int) -> list[str]:
    library, style = name.split()
    server = node.clients if library in ("c", "python") else f"ws://127.0.0.1:{node.web}/weft"
    source, words = os.path.join(HERE, "_subscriber"), [server, str(callback_ms)]
    if library.startswith("python"):
        return [sys.executable, "-B", f"{source}.py", *words, style]
    if library == "node":
        return ["node", f"{source}.mjs", *words, style]
    if library == "browser":
        if shutil.which("chromium") is None:
            raise Skipped("chromium is not installed")
        return ["node", f"{source}.mjs", *words, style, "chromium"]
    program = os.path.join(mesh.folder, library)
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", "-o", program,
                    "-I", os.path.join(SOURCE, "client"), f"{source}.c",
                    os.path.join(LIBRARY, "libweft.so"), f"-Wl,-rpath,{LIBRARY}"], check=True)
    return [program, *words]


@contextlib.contextmanager
def subscribers(mesh: Mesh, node: Node, names: list[str], callback_ms: int
                ) -> Iterator[dict[str, Process]]:
    running = {name: mesh.run(name.replace(" ", "-"), command(mesh, node, name, callback_ms))
               for name in names}
    try:
        yield running
    finally:
        for each in running.values():
            each.signal(signal.SIGTERM)  # which also closes the browser
            each.wait_exit()


class Prices:
    """Writes ascending prices, and remembers the length and time of each."""

    def __init__(self, client: weft.Client, running: dict[str, Process]) -> None:
        self.client, self.running = client, running
        self.written: list[Seen] = []

    async def write(self, is_piece: bool = False) -> None:
        price = len(self.written)
        before = self.written[-1].length if is_piece else 5000 + price
        self.written.append(Seen(price, before + 8, int(time.time() * 1000)))
        if is_piece:
            await self.client.append("price", f"{price:08}")
        else:
            await self.client.set("price", f"{'x' * before}{price:08}", policy=weft.Policy.ALWAYS)

    async def settle(self) -> dict[str, list[Seen]]:
        """Waits until all have the last price. Returns what each has seen."""
        last = len(self.written) - 1
        for name, each in self.running.items():
            await until(lambda: any(seen.price == last for seen in seen_by(each)),
                        f"{name} gets the last price")
        found = {name: seen_by(each) for name, each in self.running.items()}
        for name, rows in found.items():
            prices = [seen.price for seen in rows]
            check(prices == sorted(set(prices)), f"{name}: in order, and once: {prices}")
            check(all(seen.length == self.written[seen.price].length for seen in rows),
                  f"{name}: deltas and pieces are applied: {rows}")
        return found
