"""examples/archive under load: its rate, and failures amid 200,000 messages at full size."""

import time
from concurrent.futures import ThreadPoolExecutor

from _archive import Store, emit, start_cluster
from _mesh import Mesh, check, goal, run_tests, sized, wait_until
from _postgres import Postgres

COUNT, RATE_GOAL = sized(5000, 100_000), 5000
STORED_S = 120


def readings(count: int) -> list[str]:
    return [f"{number:0100}" for number in range(count)]


def measure(store: Store) -> None:
    a, _, c = start_cluster(store.mesh)
    store.start_copy("one", a)
    values, began = readings(COUNT), time.monotonic()
    emit(c, values)
    wait_until(lambda: time.sleep(0.2) or store.count("*") >= COUNT, "all are stored", STORED_S)
    rate = COUNT / (time.monotonic() - began)
    goal(f"{COUNT} messages of 100 bytes, published and stored in "
         f"{'PostgreSQL' if store.postgres else 'SQLite'}", rate, "per second", at_least=RATE_GOAL)
    check([row[0] for row in store.query("SELECT value FROM messages ORDER BY id")] == values,
          "one copy stores each message once, in order")


def disturb(store: Store) -> None:
    """Publishes in five parts, so that messages follow each failure however fast the copies are."""
    a, b, c = start_cluster(store.mesh)
    one, two = store.start_copy("one", a), store.start_copy("two", b)
    values, size = readings(2 * COUNT), 2 * COUNT // 5
    parts, published = [values[at:at + size] for at in range(0, len(values), size)], []

    def publish_part() -> None:
        published.append(pool.submit(emit, c, parts.pop(0)))

    def wait_progress() -> None:
        wanted = store.count("*") + COUNT // 20
        publish_part()
        wait_until(lambda: store.count("*") >= wanted, "more messages are stored", STORED_S)

    with ThreadPoolExecutor(1) as pool:
        wait_progress()
        one.kill()
        wait_progress()
        with store.outage():
            publish_part()
            two.wait_log("cannot write")
        wait_progress()
        b.kill()
        publish_part()
        for part in published:
            part.result()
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
