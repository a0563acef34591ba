"""examples/archive at full size: its rate, and 200,000 messages through failures under load."""

import time
from concurrent.futures import ThreadPoolExecutor

from _archive import Store, emit, start_cluster
from _mesh import Mesh, check, run_tests, wait_until
from _postgres import Postgres

COUNT, RATE_MIN = 100_000, 5000


def readings(count: int) -> list[str]:
    return [f"{number:0100}" for number in range(count)]


def measure(store: Store) -> None:
    a, _, c = start_cluster(store.mesh)
    store.start_copy("one", a)
    values, began = readings(COUNT), time.monotonic()
    emit(c, values)
    wait_until(lambda: time.sleep(0.2) or store.count("*") >= COUNT, "all are stored")
    rate = COUNT / (time.monotonic() - began)
    print(f"{COUNT} messages of 100 bytes, published and stored: {rate:.0f} per second")
    check([row[0] for row in store.query("SELECT value FROM messages ORDER BY id")] == values,
          "one copy stores each message once, in order")
    check(rate >= RATE_MIN, f"at least {RATE_MIN} per second")


def disturb(store: Store) -> None:
    a, b, c = start_cluster(store.mesh)
    one, two = store.start_copy("one", a), store.start_copy("two", b)

    def wait_progress() -> None:
        goal = store.count("*") + 5000
        wait_until(lambda: store.count("*") >= goal, "more messages are stored")

    with ThreadPoolExecutor() as pool:
        publisher = pool.submit(emit, c, readings(2 * COUNT))
        wait_progress()
        one.kill()
        wait_progress()
        with store.outage():
            two.wait_log("cannot write")
        wait_progress()
        b.kill()
        publisher.result()
    store.wait_count(2 * COUNT)
    print(f"{2 * COUNT} messages: none lost, {store.count('*') - 2 * COUNT} repeated")


def sqlite_rate(mesh: Mesh) -> None:
    measure(Store(mesh))


def postgres_rate(mesh: Mesh) -> None:
    with Postgres() as postgres:
        postgres.restart(fsync=True)
        measure(Store(mesh, postgres))


def sqlite_failures(mesh: Mesh) -> None:
    disturb(Store(mesh))


def postgres_failures(mesh: Mesh) -> None:
    with Postgres() as postgres:
        disturb(Store(mesh, postgres))


if __name__ == "__main__":
    run_tests([sqlite_rate, postgres_rate, sqlite_failures, postgres_failures])
