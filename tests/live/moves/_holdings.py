"""_holdings.py - what a session can hold. To add a holding, add a class to HOLDINGS.

Each case has its own instances. A round, with or without a move, calls begin(), makes the move,
calls end(), and then asks for losses() until there are none that the manual does not list."""

import asyncio
import contextlib
import time
from typing import NamedTuple

from _commands import Broadcasts, Commands
from _mesh import check
from _python import until, weft
from _world import PERIOD_S, eventually

# How long the cluster bridges a client's absence. An overloaded machine can exceed these times, so
# only a loss that comes earlier is a fault. Load can delay an observation, but not advance it.
HANDLER_WAIT_S, ROOM_WAIT_S = 5, 3


class Loss(NamedTuple):
    what: str  # as in the manual's table, if it can be an exception
    detail: str
    report: str = ""  # how the client learned of it, as in that table
    may_heal: bool = True
    is_overdue: bool = False  # the client was away for longer than the manual bridges


class Holding:
    libraries = ("c", "javascript", "python")
    per_run = None  # the most sessions of one run that can hold it

    def __init__(self, case):
        self.case, self.world, self.remote = case, case.world, case.remote
        self.path = f"{case.id}/{self.name}"

    def configure(self):
        """Adjusts the world before its nodes start."""

    async def acquire(self):
        pass

    async def begin(self):
        pass

    async def release(self):
        """Lets calls in flight finish, at some time during the move."""

    def end(self):
        pass

    async def losses(self):
        """Yields what differs now from an undisturbed session."""
        raise NotImplementedError
        yield


class Streamed(Holding):
    """A holding that a stream of calls uses throughout. It is intact if a call that began after the
    move has had its effect, and so have all calls of the round before that one."""

    command = ""  # of the agent
    failures = ""  # what a failed call counts as; empty if the move is not to blame for it
    gaps = ""  # what a successful call without an effect counts as; empty if that is normal

    async def acquire(self):
        await self.remote.do(self.command, self.path)

    async def begin(self):
        self.world.stream(self.path, self.act)
        self.calls = self.world.streams[self.path].calls
        self.first = self.after = len(self.calls)
        self.missed = len(self.remote.events["missed"])
        await eventually(self.witness, f"{self.case.name}: {self.name} works before the move")
        self.first = self.witness().number

    def end(self):
        self.after = len(self.calls)

    def effects(self):
        return {call.number for call in self.calls if call.ended and not call.error}

    def witness(self):
        effects = self.effects()
        return next((call for call in self.calls[self.after:] if call.number in effects), None)

    async def losses(self):
        if (witness := self.witness()) is None:
            yield Loss(self.name, f"nothing since call {self.after}: {self.calls[-2:]}")
            return
        calls, effects = self.calls[self.first:witness.number], self.effects()
        served = calls[0]
        for call in calls[1:] if self.failures else ():
            if call.error is None:
                served = call
            else:
                # A refused login does not show whether a handler had it.
                was_sent = getattr(call.error, "may_have_run", call.began < self.world.interrupted)
                what = "calls in flight" if was_sent else self.failure_of(call.error)
                yield Loss(what, repr(call.error), "An error", may_heal=False,
                           is_overdue=call.ended - served.began >= HANDLER_WAIT_S)
        gaps = [call for call in calls if not call.error and call.number not in effects]
        if self.gaps and gaps:
            yield Loss(self.gaps, f"{[call.number for call in gaps]} did not arrive", self.report(),
                       is_overdue=bool(self.report()) and self.is_overdue(gaps[0]))

    def failure_of(self, error: Exception) -> str:
        return self.failures

    def is_overdue(self, first_gap):
        return False

    def report(self):
        return "`missed`" if [self.path] in self.remote.events["missed"][self.missed:] else ""


class RequestHandler(Streamed):
    name, command, failures = "handler", "handle", "requests"

    async def act(self, number):
        await self.world.controller.request(self.path, str(number))


class DirectHandler(Streamed):
    """It receives requests by ID, and requests to a filter."""

    name, command = "direct", "direct"

    def configure(self):
        self.failures = "session ID" if self.case.row["kind"] == "named" else "requests"
        self.broadcasts = self.world.shared.setdefault(self.name, Broadcasts(self.world))
        self.broadcasts.cases.append(self.case)

    async def acquire(self):
        await super().acquire()
        await self.remote.do(self.command, Broadcasts.PATH)

    async def begin(self):
        self.world.stream(Broadcasts.PATH, self.broadcasts.act)
        await super().begin()

    def end(self):
        super().end()
        self.broadcasts_before = len(self.world.streams[Broadcasts.PATH].calls)
        self.broadcasts.is_awaited = True

    async def losses(self):
        async for loss in super().losses():
            yield loss
        if self.broadcasts.answered.get(self.case.session(), -1) < self.broadcasts_before:
            self.broadcasts.is_awaited = True
            yield Loss("broadcasts", "none has been answered since the move")
        # A request does not report the durable sessions in the files of stopped nodes.
        parts = self.broadcasts.miscounted.get(self.case.session())
        if parts or (parts == 0 and not self.case.row["cause"].endswith("restart")):
            yield Loss("broadcasts", f"one was OK with {parts} parts of it", may_heal=False)

    async def act(self, number):
        await self.world.controller.request(self.path, str(number), to=self.case.session())


class MissingTopicHandler(Streamed):
    name, command, gaps = "missing", "missing", "missing-topic notices"

    def report(self):
        return "A reconnection" if self.case.moves() else ""

    def is_overdue(self, first_gap):
        """Whether the next notice arrived that long after the last one before the gap began."""
        arrivals = self.remote.times["missing"]
        back = next(at for at, words in zip(arrivals, self.remote.events["missing"])
                    if int(words[0].rpartition("/")[2]) > first_gap.number)
        return back - self.calls[first_gap.number - 1].began >= HANDLER_WAIT_S

    async def act(self, number):
        await self.world.controller.subscribe(f"{self.path}/{number}", lambda _: None)

    def effects(self):
        return {int(words[0].rpartition("/")[2]) for words in self.remote.events["missing"]}


class AuthenticationHandler(Streamed):
    """Each has its own step of auth.chain, so a login passes through all earlier ones."""

    name, command, failures, per_run = "logins", "logins", "logins", 8

    def configure(self):
        self.path = self.case.id
        self.world.settings["auth.chain"].append(f"handler:{self.path}")

    async def act(self, _):
        (await self.world.log_in(self.world.nodes[-1], self.path))[1].close()
        await asyncio.sleep(0.3)  # logins cost more than other calls


class Subscription(Streamed):
    """All sessions of a run subscribe to the same path."""

    name, command, libraries = "values", "subscribe", (*Holding.libraries, "mqtt")

    def configure(self):
        self.path = self.name

    def value(self, number):
        return str(number)

    async def act(self, number):
        await self.world.controller.set(self.path, self.value(number))

    def received(self):
        return [(int(words[1]), int(words[2])) for words in self.remote.events["value"]
                if words[0] == self.path and words[1].isdigit()]

    def effects(self):
        return {number for number, size in self.received() if size == len(self.value(number))}


class PushedSubscription(Subscription):
    name, libraries = "pushed", Holding.libraries
    visited = None  # how many values had arrived before visit()

    async def acquire(self):
        await self.world.controller.subscribe_sessions(self.case.session(), self.path)

    async def losses(self):
        is_intact = True
        async for loss in super().losses():
            is_intact = False
            yield loss._replace(what="pushed subscriptions")
        # The current value can come again after each move, but the two nodes' streams must merge.
        numbers = [number for number, _ in self.received()[:self.visited]]
        if len(numbers) - len(set(numbers)) > self.case.moves():
            yield Loss("order of pushed values", f"{numbers}", may_heal=False)
        if is_intact and self.case.moves() and self.visited is None:
            await self.visit()
            yield Loss(self.name, "nothing since the client's own subscription")

    async def visit(self):
        """Subscribes the client to the same selector and stops again, which ends only its own
        subscription. Each of the two steps repeats the current value."""
        self.visited = len(self.received())
        await self.remote.do("visit", self.path)
        self.after = len(self.calls) + 1


class RecoveringSubscription(Subscription):
    name, command, gaps, libraries = "messages", "recover", "published messages", Holding.libraries

    async def acquire(self):
        await self.world.controller.keep(self.path, last=10000)
        if self.case.row["cause"] == "lagging-drain" and self.case.row["emitted"]:
            self.command = "subscribe"  # in such a move, it needs no recovery
        await super().acquire()

    async def act(self, number):
        await self.world.controller.publish(self.path, self.value(number))

    async def losses(self):
        async for loss in super().losses():
            yield loss
        numbers = [number for number, _ in self.received()]
        if numbers != sorted(set(numbers)):
            yield Loss("order of messages", f"{numbers}", may_heal=False)


class EmittedSubscription(Subscription):
    name, command, gaps = "emitted", "emitted", "emitted messages"

    def is_overdue(self, first_gap):
        """A draining node waits only so long for a client to move or to acknowledge."""
        return self.remote.times["open"][-1] - self.world.move_began >= HANDLER_WAIT_S

    async def act(self, number):
        await self.world.controller.emit(self.path, self.value(number), delivery=1)

    async def losses(self):
        async for loss in super().losses():
            yield loss
        numbers = [number for number, _ in self.received()]
        if self.case.row["cause"] == "lagging-drain" and numbers != sorted(set(numbers)):
            yield Loss("order of emitted messages", f"{numbers}", may_heal=False)


class RetainedMessages(Streamed):
    """Each call retains a message at a new path, and clears the previous one.

    A message with an unknown outcome can be delivered without being stored. It would look like one
    whose removal was not reported, so it is cleared even if the next call fails too."""

    name = "retained"

    def configure(self):
        self.path, self.uncertain = self.name, []

    async def acquire(self):
        await self.remote.do("emitted", f"{self.path}/+")

    async def act(self, number):
        emit = self.world.controller.emit
        while self.uncertain:
            await emit(f"{self.path}/{self.uncertain[-1]}", delivery=1, retain=True)
            self.uncertain.pop()
        try:
            await emit(f"{self.path}/{number}", str(number), delivery=1, retain=True)
        except weft.Error as why:
            if why.may_have_run:
                self.uncertain.append(number)
            raise
        await emit(f"{self.path}/{number - 1}", delivery=1, retain=True)

    def numbers(self, paths):
        return {int(path.rpartition("/")[2]) for path in paths if path.startswith(f"{self.path}/")}

    def reported(self, event):
        return self.numbers(words[0] for words in self.remote.events[event])

    def effects(self):
        return self.reported("value") & self.reported("removed")

    async def losses(self):
        async for loss in super().losses():
            yield loss
        rows = await self.world.controller.fetch(f"{self.path}/+")
        present = self.numbers(row.path for row in rows)
        stale = self.reported("value") - self.reported("removed") - present
        if stale := {number for number in stale if number < self.after}:
            yield Loss("removal of retained messages", f"{sorted(stale)} were not reported")
        values, removals = ({words[0]: at for words, at in zip(
            self.remote.events[event], self.remote.times[event])} for event in ("value", "removed"))
        late = self.numbers(path for path in removals if values.get(path, 0) > removals[path])
        has_two_nodes = self.case.row["cause"] == "drain" and self.case.row["kind"] == "unnamed"
        if late - present and has_two_nodes:
            yield Loss("order of retained messages", f"{sorted(late)} came back", may_heal=False)


class RoomWatcher(Subscription):
    name, command, libraries = "watcher", "watch", Holding.libraries

    async def act(self, number):
        await self.world.controller.room(self.path).enter(self.value(number))


class RoomMember(Holding):
    name = "room"

    async def acquire(self):
        self.departures, self.room = [], self.world.controller.room(self.path)
        await self.remote.do("enter", self.path)
        await eventually(self.room.count, "the user is in the room")
        await self.room.watch(self.on_event)

    def on_event(self, event):
        if event.event == "left":
            self.departures.append(time.monotonic() - self.world.move_began)

    async def losses(self):
        users = [user.data for user in await self.room.users()]
        row = await self.world.controller.get_session(self.case.session(), subscriptions=1)
        rooms = row.rooms
        if users != ["here"] or self.path not in rooms:
            yield Loss("room", f"it has the users {users}, and the session is in {rooms}")
        for after_s in self.departures:
            yield Loss("presence", f"the user left after {after_s:.1f} s", "`left`", may_heal=False,
                       is_overdue=after_s >= ROOM_WAIT_S)


class Listener(Holding):
    """A listener's events must add up to the true set."""

    restarts = False  # whether the program must discard its set at sequence number 1

    async def losses(self):
        known = set()
        for event, key, sequence in self.remote.events[self.event]:
            if sequence == "1" and self.restarts:
                known.clear()
            (known.discard if event in self.departures else known.add)(key)
        if known != (truth := await self.truth()):
            yield Loss(self.name, f"it has {sorted(known)} instead of {sorted(truth)}")


class SessionListener(Listener):
    """It listens to visitors, one of which replaces another until the move is over."""

    name, event, departures = "sessions", "session", ("closed", "left", "gone")

    async def acquire(self):
        await self.remote.do("sessions", "visitor")

    def configure(self):
        self.world.users["visitor"] = "worker"

    async def begin(self):
        async def replace(_):
            if self.world.is_moving or not await self.truth():
                await self.world.log_in(self.world.nodes[-1], "visitor", "visitor")

        self.world.stream(self.name, replace)
        await eventually(self.truth, "a visitor has a session")

    async def truth(self):
        rows = (await self.world.controller.list_sessions("$Principal is 'visitor'")).rows
        return {str(row.id) for row in rows}


class MemberListener(Listener):
    name, event, departures, restarts = "members", "member", ("failed", "left"), True

    async def acquire(self):
        await self.remote.do("members")

    async def truth(self):
        return {node.node_name for node in self.world.live()}


class EphemeralTopic(Holding):
    name = "ephemeral"

    async def acquire(self):
        await self.remote.do("own", self.path)

    async def losses(self):
        owners = [row.creator for row in await self.world.controller.fetch(self.path)]
        if owners != [self.case.session()]:
            yield Loss("ephemeral topics", f"the topic belongs to {owners}")


class ControllersChanges(Holding):
    """Changes by ID before the move, and by filter throughout."""

    name, libraries = "changes", Subscription.libraries

    def configure(self):
        self.commands = self.world.shared.setdefault(self.name, Commands(self.world))
        self.commands.cases.append(self.case)

    async def begin(self):
        self.world.stream(self.name, self.commands.act)

    def end(self):
        self.after, self.commands.is_awaited = self.commands.step, True

    async def acquire(self):
        await self.world.controller.change_roles(self.case.session(), remove=["extra"])
        await self.world.controller.set_properties(self.case.session(), {"tier": "gold"})

    async def losses(self):
        got = (await self.world.controller.get_session(self.case.session())).properties
        roles = [role for role in got["$Roles"].split(",") if not role.startswith('"step')]
        if (roles, got.get("tier")) != (['"worker"'], "gold"):
            yield Loss("controllers' changes", f"{got['$Roles']}, tier {got.get('tier')}")
        if how := self.commands.undone.get(self.case.id):
            yield Loss("confirmed changes", how, may_heal=False)
        if self.commands.verified.get(self.case.id, -1) < self.after:
            self.commands.is_awaited = True
            yield Loss("commands", f"none is complete: {self.world.streams[self.name].calls[-2:]}")


class CallInFlight(Holding):
    """A request of the session, which the controller holds."""

    name = "calling"

    async def acquire(self):
        async def serve(_):
            self.runs += 1
            await self.released.wait()
            return " " * self.world.large_bytes

        await self.world.controller.handle(self.path, serve)

    async def begin(self):
        self.runs, self.released, self.outcomes = 0, asyncio.Event(), self.remote.events["called"]
        self.outcomes.clear()

        async def is_held():
            if self.outcomes[:1] == [["NO_HANDLER", "0"]]:  # the registration is still on its way
                self.outcomes.clear()
                self.remote.send("call", self.path)
            return self.runs

        self.remote.send("call", self.path)
        await eventually(is_held, f"{self.case.name}: its call arrives")

    async def release(self):
        self.released.set()

    async def losses(self):
        if not self.outcomes:
            yield Loss("outcome of a call", "none")
        elif self.runs > 1 or len(self.outcomes) > 1:
            yield Loss("outcome of a call", f"{self.runs} runs, {self.outcomes}", may_heal=False)
        elif self.outcomes != [["OK", str(self.world.large_bytes)]]:
            code, may_have_run = self.outcomes[0]
            is_honest = code != "OK" and may_have_run == "1"
            yield Loss("calls in flight" if is_honest else "outcome of a call", code, "An error",
                       may_heal=False)


class RequestInFlight(CallInFlight):
    """A request of the controller, which the session holds."""

    name = "serving"

    async def acquire(self):
        await self.remote.do("handle", self.path)

    @property
    def runs(self):
        return len(self.remote.events["holding"])

    def address(self) -> dict[str, object]:
        return {"wait": 60}

    async def begin(self):
        async def call():
            with contextlib.suppress(asyncio.CancelledError):
                try:
                    self.outcomes.append(["OK", str(len(await self.world.controller.request(
                        f"{self.path}/hold", " " * self.world.large_bytes, **self.address())))])
                except weft.Error as why:
                    self.outcomes.append([why.code.name, str(int(why.may_have_run))])

        self.remote.events["holding"].clear()
        async with self.world.sending:  # dozens of large requests would exceed queue_bytes
            self.outcomes, self.task = [], asyncio.create_task(call())
            await until(lambda: self.runs or self.outcomes, f"{self.case.name}: a request arrives")
        check(self.runs, f"{self.case.name}: a request arrives: {self.outcomes}")

    async def release(self):
        self.remote.send("release")


class OverlappingCalls(Streamed):
    """Each request of the session outlasts the start of the next one, so it is never idle."""

    name = "busy"

    async def acquire(self):
        async def serve(request):
            self.runs.append(int(request.path.rpartition("/")[2]))
            await asyncio.sleep(2.5 * PERIOD_S)

        self.runs = []
        await self.world.controller.handle(self.path, serve)

    async def act(self, number):
        self.remote.send("ask", f"{self.path}/{number}")

    def effects(self):
        return set(self.runs)

    async def losses(self):
        async for loss in super().losses():
            yield loss
        if len(self.runs) > len(self.effects()):
            yield Loss("outcome of a call", f"some ran twice: {self.runs}", may_heal=False)
        errors, witness = self.remote.events["unanswered"], self.witness()
        if witness and len(gaps := set(range(witness.number)) - self.effects()) > len(errors):
            yield Loss("outcome of a call", f"{gaps} have neither run nor failed")
        if errors:
            yield Loss("calls in flight", f"{errors}", "An error", may_heal=False)


HOLDINGS = {each.name: each for each in (
    RequestHandler, DirectHandler, MissingTopicHandler, AuthenticationHandler, SessionListener,
    MemberListener, Subscription, RecoveringSubscription, EmittedSubscription, PushedSubscription,
    RetainedMessages, RoomMember, RoomWatcher, EphemeralTopic, ControllersChanges, CallInFlight,
    RequestInFlight, OverlappingCalls)}
