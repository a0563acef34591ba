"""_agents.py - the processes that run the matrix's clients, one for each library.

An agent reads lines `LABEL COMMAND WORD..` and prints lines `LABEL EVENT WORD..`. The label is a
number that stands for one client. A command ends with the event `done` or `failed`; `failed` also
reports a registration or a client that has ended. Values are a number, padded with spaces.

    Command                           Events
    open SERVER USER NAME EXPIRY KEY  open NODE SESSION, for each connection; "-" means none
    handle PATH, direct PATH          holding, for PATH/hold, which `release` answers; others echo
    missing PATH                      missing SELECTOR
    logins NAME                       none; it admits the principal NAME, and otherwise abstains
    sessions USER, members            session EVENT ID SEQUENCE, member EVENT NODE SEQUENCE
    subscribe, recover, emitted PATH  value PATH NUMBER BYTES, missed PATH, removed PATH,
                                      resync PATH; also if it was pushed
    watch ROOM                        value ROOM NUMBER BYTES, for the data of a user
    call PATH                         called OK BYTES, or called ERROR MAY_HAVE_RUN
    ask PATH                          unanswered ERROR, only if that request fails
    enter ROOM, own PATH, close       none

MQTT 5 clients differ in these commands. A call ends as DISCONNECTED if it loses its connection.

    direct PATH                       asked PATH NUMBER, or holding as above
    responses PATH                    none; it subscribes to the Response Topic for calls to PATH
    ask PATH NUMBER QOS               outcome NUMBER, and then the words of `called`;
                                      resent PATH/NUMBER, for each connection that repeats it"""

import asyncio
import collections
import itertools
import os
import sys
import time

from _mesh import BIN, check
from _python import until

HERE = os.path.dirname(os.path.abspath(__file__))
PROGRAMS = {
    "c": [os.path.join(BIN, "..", "tests", "moves_agent")],
    "javascript": [os.environ.get("WEFT_NODE", "node"), os.path.join(HERE, "_agent.mjs")],
    "python": [sys.executable, "-B", os.path.join(HERE, "_agent.py")],
    "mqtt": [sys.executable, "-B", os.path.join(HERE, "_agent_mqtt.py")],
}
LABELS = 10000  # SESSIONS_MAX in agent.c


class Agent:
    async def start(self, library):
        self.clients, self.labels = {}, itertools.cycle(range(LABELS))
        self.process = await asyncio.create_subprocess_exec(
            *PROGRAMS[library], stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE)
        self.reading = asyncio.create_task(self.read())
        return self

    async def read(self):
        async for line in self.process.stdout:
            label, event, *words = line.decode().split()
            if event == "failed" and " ".join(words).startswith("subscription step"):
                event = "unsubscribed"  # _commands.py has asked for that
            self.clients[label].events[event].append(words)
            self.clients[label].times[event].append(time.monotonic())

    async def stop(self):
        self.process.stdin.close()
        check(await self.process.wait() == 0, "the agent exits with 0")
        await self.reading


class Remote:
    """One client in an agent. events[NAME] lists the words of each such event, and
    times[NAME] when they arrived."""

    def __init__(self, agent):
        self.agent, self.label = agent, str(next(agent.labels))
        self.events, self.times = collections.defaultdict(list), collections.defaultdict(list)
        agent.clients[self.label] = self

    def send(self, *words):
        self.agent.process.stdin.write(" ".join(map(str, [self.label, *words])).encode() + b"\n")

    async def do(self, *words):
        count = len(self.events["done"])
        self.send(*words)
        await until(lambda: len(self.events["done"]) > count or self.events["failed"], f"{words}")
        check(not self.events["failed"], f"{words} succeeds: {self.events['failed']}")
