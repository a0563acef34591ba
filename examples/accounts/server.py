"""server.py - the command `serve`: keeps the handler registered, and reports on its health."""

import argparse
import asyncio
import logging
import signal
from collections.abc import Callable

import weft
from handler import Handler
from store import Store
from weft._service import Metric, event, explain, has_handler, monitor

log = logging.getLogger("accounts")


class Server:
    def __init__(self, store: Store, args: argparse.Namespace,
                 make_client: Callable[..., weft.Client]) -> None:
        self.args, self.label, self.handler = args, store.label, Handler(store)
        self.client = make_client(args, wait=True, opened=self.opened, lost=self.lost,
                                  ended=self.withdrawn)
        if args.log_format:  # lost() logs this as an event
            logging.getLogger("weft").addFilter(lambda record: record.msg != "no connection: %s")
        self.connections = 0
        self.why_lost = "connecting"

    def opened(self, opened: weft.Opened) -> None:
        self.connections += 1
        self.why_lost = "connecting"
        if self.connections > 1:
            log.info("reconnected to node %s", opened.node,
                     extra=event("reconnected", node=opened.node))

    def lost(self, why: str) -> None:
        self.why_lost = explain(why, self.args.server_key)
        if self.args.log_format:
            log.warning("%s", self.why_lost, extra=event("connection-lost", why=self.why_lost))
        elif self.why_lost != why:  # the library has logged the rest
            log.warning("not connected: %s", self.why_lost)

    def withdrawn(self, end: weft.Withdrawn) -> None:
        log.error("the handler was withdrawn: %s", end.error,
                  extra=event("handler-withdrawn", why=end.error or "ended by the node"))

    def problem(self) -> str:
        if not self.client.is_open:
            return f"not connected: {self.why_lost}"
        if not has_handler(self.client):
            return f"the handler is not registered at node {self.client.node}"
        return self.handler.problem

    def metrics(self) -> list[Metric]:
        return [
            Metric("weft_accounts_connected", "gauge", "1 while connected to a node.",
                   self.client.is_open),
            Metric("weft_accounts_reconnects_total", "counter", "Connections after the first one.",
                   max(self.connections - 1, 0)),
            Metric("weft_accounts_database_up", "gauge", "1 if the last query succeeded.",
                   not self.handler.outage),
            Metric("weft_accounts_logins_total", "counter", "Logins that this copy received.",
                   self.handler.logins, "result")]

    async def run(self) -> None:
        """Returns after SIGTERM."""
        task = asyncio.current_task()
        assert task is not None
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
        try:
            await self.handler.probe()  # creates the table
            async with monitor(self.args.monitor, self.problem, self.metrics):
                probes = asyncio.create_task(self.handler.keep_probing())
                try:
                    await self.serve()
                finally:
                    probes.cancel()
        except asyncio.CancelledError:
            log.info("stopped", extra=event("stopped"))
        except weft.Error as error:
            if error.code == weft.Code.ACCESS_DENIED:  # its text may blame the missing handler
                log.error("check the password and the role of %s in the nodes' users file",
                          self.args.user)
            raise

    async def serve(self) -> None:
        async with self.client as client:
            await client.handle_logins("accounts", self.handler.decide)
            log.info("serving logins from %s at node %s", self.label, client.node,
                     extra=event("ready", database=self.label, node=client.node))
            try:
                raise await client.wait_closed()
            except asyncio.CancelledError:
                await client.shutdown()  # decides the logins that it has received
                raise
