"""_mqtt_cases.py - runs cases for the normative statements of MQTT concurrently on one cluster."""

import concurrent.futures
import itertools
import traceback
from typing import Any, Callable, Iterable, NamedTuple, Sequence

from _mesh import Failed, check
from _mqtt import V3, V5, Client, connect, resume


class Context:
    """Gives a case its own topics and client identifiers. Each connection goes to the next node."""

    def __init__(self, nodes: Sequence[Any], version: int, number: int) -> None:
        self.version, self.root = version, f"case{number}"
        self.nodes = itertools.islice(itertools.cycle(nodes), number % len(nodes), None)
        self.clients: list[Client] = []
        self.topic = f"{self.root}/t"

    def add(self, client: Client) -> Client:
        self.clients.append(client)
        return client

    def open(self) -> Client:
        """Returns a connection that has not sent CONNECT."""
        return self.add(Client(next(self.nodes), self.version))

    def connect(self, name: str = "", **options: Any) -> Client:
        name = self.root + (name or f"n{len(self.clients)}")
        return self.add(connect(next(self.nodes), name, self.version, **options))

    def resume(self, name: str, **options: Any) -> Client:
        return self.add(resume(next(self.nodes), self.root + name, self.version, **options))

    def pair(self, options: int = 1, **settings: Any) -> tuple[Client, Client]:
        """Returns the client `reader`, which subscribes to all the case's topics, and a writer."""
        reader = self.connect("reader", **settings)
        reader.subscribe(f"{self.root}/#", options)
        return reader, self.connect()


class Case(NamedTuple):
    name: str
    version: int
    statements: list[str]  # without the prefix MQTT-
    run: Callable[[Context], None]


CASES: list[Case] = []


def add_case(name: str, v3: str, v5: str, run: Callable[[Context], None]) -> None:
    """Registers a case for each version that has statement numbers."""
    CASES.extend(Case(name, version, numbers.split(), run)
                 for version, numbers in ((V3, v3), (V5, v5)) if numbers)


def statements(v3: str = "", v5: str = "") -> Callable[[Callable[[Context], None]], None]:
    return lambda run: add_case(run.__name__, v3, v5, run)


def run_cases(nodes: Sequence[Any], cases: Iterable[Case]) -> None:
    def run(number: int, case: Case) -> str:
        context = Context(nodes, case.version, number)
        try:
            case.run(context)
            return ""
        except (Failed, OSError, KeyError, IndexError, ValueError) as error:
            lines = [f"{frame.name}:{frame.lineno}"
                     for frame in traceback.extract_tb(error.__traceback__)[1:3]]
            return f"  level {case.version} {case.name} {case.statements} {lines}: {error!r}"
        finally:
            for client in context.clients:
                client.close()

    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        failures = [text for text in pool.map(run, itertools.count(), cases) if text]
    print("".join(f"{text}\n" for text in failures), end="")
    check(not failures, f"{len(failures)} cases failed")
