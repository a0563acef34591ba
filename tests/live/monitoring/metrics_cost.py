"""A scrape each second of a large node is cheap. The goal is to delay no request by more than 1 ms.

This is shown by what the node does, not by how long requests take. Scrapes never wake the loop.
Once a second, scraped or not, the loop tells its figures to the thread that answers. Both costs are
CPU time, so other work on the machine does not count."""

import os
import statistics

from _directory import Holders, crowd_size
from _mesh import BIN, check, goal, run_tests, wait_until
from _topics import Party, fill
from _web import ask, metrics, need_port, start

TOPICS, SESSIONS, SCRAPES, REPORTS = 100000, 10000, 500, 5
DELAY_S = 0.001  # the most that a scrape may delay a request; it is 0.1 % of a core a second
TURNS = "weft_loop_turn_seconds_count"


def threads_cpu_s(pid):
    """CPU time of all threads of a process, from the scheduler's own nanoseconds."""
    total = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/schedstat") as file:
            total += int(file.read().split()[0])
    return total / 1e9


def start_measured(mesh, name):
    """A node that writes down what each report of its figures cost the loop."""
    programs = os.path.join(mesh.folder, "programs")
    os.mkdir(programs)
    os.symlink(os.path.join(BIN, "..", "tests", "bench_node"), os.path.join(programs, "weftd"))
    path = os.path.join(mesh.folder, "reports")
    node = start(mesh, name, programs=programs, env={**os.environ, "WEFT_NODE_REPORTS": path})

    def reports_s():
        with open(path) as file:
            return [int(line) / 1e9 for line in file.read().splitlines()]
    return node, reports_s


def a_scrape_a_second_costs_next_to_nothing(mesh):
    a, reports_s = start_measured(mesh, "a")
    mesh.wait_ready(a)
    fill(Party(a), TOPICS)
    sessions = crowd_size(SESSIONS)
    holders = Holders(mesh, [a], sessions)
    wait_until(lambda: metrics(a)["weft_sessions"] >= sessions, "all sessions are there")
    check(metrics(a)["weft_topics"] == TOPICS, "and all topics")

    told = len(reports_s())
    wait_until(lambda: len(reports_s()) >= told + REPORTS, "the loop tells its figures each second")
    report_s = statistics.median(reports_s()[told:])

    turns, cpu_s = metrics(a)[TURNS], threads_cpu_s(a.pid)
    for _ in range(SCRAPES):
        check(ask(a, "/metrics")[0] == 200, "each scrape is answered")
    scrape_s = (threads_cpu_s(a.pid) - cpu_s) / SCRAPES
    told = len(reports_s())
    wait_until(lambda: len(reports_s()) > told, "the figures after the scrapes are there")
    turns = metrics(a)[TURNS] - turns

    print(f"  {sessions} sessions, {TOPICS} topics: telling the figures takes the loop "
          f"{1e6 * report_s:.0f} us a second; a scrape takes {1e6 * scrape_s:.0f} us of other "
          f"threads; {turns:.0f} turns of the loop during {SCRAPES} scrapes", flush=True)
    check(turns < SCRAPES / 2, "scrapes do not wake the loop")
    goal("CPU time of a report and a scrape, for which a request may wait on one core",
         1000 * (report_s + scrape_s), "ms", at_most=1000 * DELAY_S)
    holders.finish()


need_port()
run_tests([a_scrape_a_second_costs_next_to_nothing])
