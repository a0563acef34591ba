"""_workers.py - a Python client on a thread of its own, for tests that otherwise block."""

import asyncio
import logging
import threading
from collections.abc import Coroutine
from concurrent.futures import Future
from typing import Any

from _mesh import Mesh, Node
from _python import LIMIT_S, weft

logging.getLogger("weft").setLevel(logging.CRITICAL)  # handlers fail, and nodes stop, on purpose


class Worker:
    """A connected client. It is closed with the mesh."""

    def __init__(self, mesh: Mesh, node: Node) -> None:
        connected: Future[weft.Client] = Future()

        async def serve() -> None:
            self.loop, self.closing = asyncio.get_running_loop(), asyncio.Event()
            async with weft.Client(node.clients) as client:
                connected.set_result(client)
                await self.closing.wait()
                for task in asyncio.all_tasks() - {asyncio.current_task()}:
                    task.cancel()  # closing would wait for the handlers that never end

        self.thread = threading.Thread(target=lambda: asyncio.run(serve()), daemon=True)
        self.thread.start()
        self.client = connected.result(LIMIT_S)
        mesh.proxies.append(self)

    def run(self, call: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(call, self.loop).result(LIMIT_S)

    def handle(self, path: str, handler: Any, **options: Any) -> Any:
        return self.run(self.client.handle(path, handler, **options))

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self.closing.set)
        self.thread.join(LIMIT_S)
