"""_delay.py LISTEN TARGET SECONDS - a proxy for a node's peer ports that delays both directions.

It replaces netem, which many kernels lack. Unlike netem, it does not delay TCP's acknowledgements.
"""

import asyncio
import contextlib
import sys
import time

from _partitions import CLIENT_PORT

LISTEN, TARGET, DELAY_S = sys.argv[1], sys.argv[2], float(sys.argv[3])


async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    pieces: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 20):
                pieces.put_nowait((time.monotonic() + DELAY_S, data))
        pieces.put_nowait((time.monotonic() + DELAY_S, b""))

    async def send() -> None:
        with contextlib.closing(writer):
            while True:
                due, data = await pieces.get()
                await asyncio.sleep(due - time.monotonic())
                if not data or writer.is_closing():
                    return
                writer.write(data)

    await asyncio.gather(receive(), send())


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        source, target = await asyncio.open_connection(TARGET, writer.get_extra_info("sockname")[1])
        await asyncio.gather(relay(reader, target), relay(source, writer))


async def main() -> None:
    servers = [await asyncio.start_server(serve, LISTEN, CLIENT_PORT + at) for at in (1, 2)]
    print("ready", file=sys.stderr, flush=True)
    await asyncio.gather(*(server.serve_forever() for server in servers))


asyncio.run(main())
