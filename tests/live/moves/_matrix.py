"""_matrix.py - tests the rule that after a move, a session has what it had before, and that its
client learns of whatever could not be kept.

The sessions of a run go through the same round twice, first without a move and then with one. The
first round must show no loss at all, and the second only those in the manual's table. Arguments
replay single cases or runs by name, and print the exceptions that they need."""

import asyncio
import collections
import sys
import time

import _exceptions
from _agents import PROGRAMS, Agent, Remote
from _causes import CAUSES, SETTINGS
from _holdings import HOLDINGS, Loss
from _mesh import SEED, Failed, Mesh, check
from _plan import (CLIENTS, KINDS, case_name, check_coverage, holdings_of, parse, plan, run_name,
                   sample)
from _python import LIMIT_S, until, weft
from _world import PERIOD_S, PORTS, World, eventually

CONCURRENT_RUNS = 4  # a run mostly waits


class Case:
    """One session under test."""

    def __init__(self, world, agents, row, index):
        self.world, self.row, self.name, self.id = world, row, case_name(row), f"s{index}"
        self.library, self.port, self.scheme = CLIENTS[row["client"]]
        self.remote = Remote(agents[self.library])
        self.opens, self.listed = self.remote.events["open"], None
        self.holdings = [holdings_of(row["client"])[name](self) for name in HOLDINGS if row[name]]

    async def open(self):
        world, expiry = self.world, KINDS[self.row["kind"]]
        is_direct = self.port == "zmq" and not CAUSES[self.row["cause"]].proxies_zmq
        await self.remote.do(
            "open", f"{self.scheme}{world.host(0 if is_direct else 250)}:{PORTS[self.port]}",
            self.row["kind"], "-" if expiry is None else self.id, expiry or 0,
            self.port == "zmq" and world.key or "-")
        await until(lambda: self.opens or self.has_failed(), f"{self.name} connects")
        check(self.opens, f"{self.name} connects: {self.remote.events['failed']}")
        check((await eventually(self.look_up, f"{self.name} is listed")).node == "n0",
              f"{self.name} begins on the first node")
        for holding in self.holdings:
            await holding.acquire()

    async def look_up(self):
        """Returns the session as a controller sees it, if it is connected."""
        rows = (await self.world.controller.list_sessions(
            f"$Name is '{self.id}'" if self.library == "mqtt" else
            f"$SessionId is '{self.session()}'")).rows
        if len(rows) == 1 and rows[0].state == weft.SessionState.ACTIVE:
            self.listed = rows[0]
            return self.listed

    def session(self):
        """MQTT clients do not learn their session's ID."""
        if self.library == "mqtt":
            return self.listed.id
        return weft.SessionId.parse(self.opens[-1][1])

    def moves(self):
        return len(self.opens) - 1

    def has_failed(self):
        return bool(self.remote.events["failed"])

    async def has_left(self):
        return await self.look_up() and self.listed.node != "n0"

    async def is_replicated(self):
        return self.row["kind"] == "named" or await self.look_up() and self.listed.copies

    async def begin(self):
        await eventually(self.look_up, f"{self.name} is listed")
        self.before = self.listed
        await asyncio.gather(*(holding.begin() for holding in self.holdings))

    def reports(self, loss):
        """Returns the ways in which the client has learned of a loss."""
        if self.opens[-1][1] == self.opens[0][1]:
            return [loss.report]
        return [loss.report, "Session Present 0" if self.library == "mqtt" else "A new session"]

    async def losses(self):
        if self.has_failed():
            return [Loss("client", f"{self.remote.events['failed']}", may_heal=False)]
        try:
            if not await self.look_up():
                return [Loss("connection", "a controller does not find the session connected")]
            found = [loss for holding in self.holdings async for loss in holding.losses()]
        except weft.Error as why:
            return [Loss("observation", repr(why))]
        if self.listed.id != self.before.id:
            found.append(Loss("session ID", f"{self.before.id} became {self.listed.id}"))
        if self.listed.properties["$Principal"] != self.before.properties["$Principal"]:
            found.append(Loss("principal", f"{self.listed.properties}"))
        return found


class Matrix:
    def __init__(self, agents):
        self.agents, self.table = agents, _exceptions.read()
        self.needed = collections.defaultdict(set)  # row of the table -> (kind, cause)
        self.judged, self.faults = [], []

    async def judge(self, case, table):
        """Waits until all losses of a case are exceptions, or can no longer heal."""
        def excuses(loss):
            return [row for row in table if row.excuses(case.row, loss.what, case.reports(loss))]

        end = time.monotonic() + LIMIT_S
        while True:
            losses = await case.losses()
            faults = [loss for loss in losses if not excuses(loss) and not loss.is_overdue]
            if not any(loss.may_heal for loss in faults) or time.monotonic() > end:
                for what in {loss.what for loss in losses if loss.is_overdue and not excuses(loss)}:
                    print(f"OVERDUE {case.name}: {what} lost beyond the manual's bound", flush=True)
                return faults, [row for loss in losses for row in excuses(loss)]
            await asyncio.sleep(2 * PERIOD_S)

    async def round(self, world, cases, cause):
        """Runs the traffic of all holdings across a move, or without one if cause is None."""
        async def release():
            await asyncio.sleep(cause.hold_s if cause else 0)
            for holding in holdings:
                await holding.release()

        holdings = [holding for case in cases for holding in case.holdings]
        world.is_moving = True
        await asyncio.gather(*(case.begin() for case in cases))
        if cause:
            for case in cases:
                await eventually(case.is_replicated, f"{case.name} has a replica")
            world.move_began = time.monotonic()
            await asyncio.gather(release(), cause.move(world, cases),
                                 *(action() for action in world.on_move))
            await world.wait_members()
        else:
            await release()
        world.is_moving = False
        for holding in holdings:
            holding.end()
        verdicts = await asyncio.gather(*(self.judge(case, self.table if cause else [])
                                          for case in cases))
        for case, (faults, rows) in zip(cases, verdicts):
            for loss in {loss.what: loss for loss in reversed(faults)}.values():
                self.fail(case.name, f"{loss.what}{'' if cause else ', without a move'}: "
                          f"{loss.detail}; reported by {list(filter(None, case.reports(loss)))}")
            for row in rows:
                self.needed[row].add((case.row["kind"], case.row["cause"]))

    def fail(self, name, why):
        self.faults.append(name)
        print(f"FAILED {name}: {why}", flush=True)

    async def run(self, mesh, number, rows):
        cause = CAUSES[rows[0]["cause"]]
        world = World(mesh, number, cause.nodes)
        world.has_files = cause.needs_files
        for name in filter(rows[0].get, SETTINGS):
            SETTINGS[name](world)
        cases = [Case(world, self.agents, row, index) for index, row in enumerate(rows)]
        for holding in (holding for case in cases for holding in case.holdings):
            holding.configure()
        opened = []
        try:
            await world.start()
            opened = cases
            await asyncio.gather(*(case.open() for case in cases))
            for action in world.on_held:
                await action()
            await self.round(world, cases, None)
            await self.round(world, cases, cause)
            self.judged += rows
        finally:
            world.stop_streams()
            for case in opened:
                case.remote.send("close")
            await world.stop()

    async def work(self, runs):
        for number, rows in runs:
            name, started = run_name(rows[0]), time.monotonic()
            try:
                with Mesh() as mesh:
                    await self.run(mesh, number, rows)
            except (Failed, weft.Error, OSError) as why:
                self.fail(name, repr(why))
            print(f"{name}: {len(rows)} cases ({time.monotonic() - started:.1f} s)", flush=True)


async def run_all(runs):
    matrix = Matrix({library: await Agent().start(library) for library in PROGRAMS})
    queue = enumerate(runs)
    await asyncio.gather(*(matrix.work(queue) for _ in range(CONCURRENT_RUNS)))
    for agent in matrix.agents.values():
        await agent.stop()
    return matrix


def main(strength, sample_cases=None):
    """With `sample_cases`, each cause gets that many random cases instead of the whole plan."""
    names = sys.argv[1:]
    runs = [[parse(name)] for name in names if "/" in name]
    if sample_cases and not names:
        print(f"WEFT_SEED={SEED}", flush=True)
        runs = [sample(cause, sample_cases) for cause in CAUSES]
    elif not runs or len(runs) < len(names):
        runs += [rows for rows in plan(strength) if not names or
                 {run_name(rows[0]), rows[0]["cause"]} & set(names)]
    check(runs, f"{names} are cases, runs or causes")
    matrix = asyncio.run(run_all(runs))
    for row in matrix.table:
        print(f"{row.what}: lost in {sorted(matrix.needed[row])}")
    check(not matrix.faults, f"{len(set(matrix.faults))} cases or runs have failed")
    if not names and not sample_cases:
        unneeded = [row for row in matrix.table if not matrix.needed[row]]
        check(not unneeded, f"no case needs these exceptions of {_exceptions.PAGE}: {unneeded}")
        count = check_coverage(matrix.judged, strength)
        print(f"{len(matrix.judged)} cases in {len(runs)} runs cover all {count} combinations of "
              f"{strength} values")
